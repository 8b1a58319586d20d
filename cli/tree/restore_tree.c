/* get -r and sync --back: executes a plan whose destination is a local directory.
 *
 *   unlock and create directories -> files -> hard links -> syncfs -> delete, swap -> directory metadata -> syncfs */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/interrupt.h"
#include "cli/term/name_args.h"
#include "cli/tree/metadata_io.h"
#include "cli/tree/remote_index.h"
#include "cli/tree/restore_internal.h"
#include "cli/tree/scan.h"
#include "cli/tree/sse.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/system/libc.h"
#include "node/system/system.h"

static void fail_if(struct tree_restoring *r, const struct tree_entry *entry, int error) {
    if (error) {
        (void)transfer_error(&r->transfer, r->transfer.to, entry->path, strerror(error));
        r->transfer.failed++;
    }
}

/* Runs one system call on the last component of a path. Returns 0 or an errno. */
static int at_parent(const struct tree_restoring *r, const char *path,
                     int (*call)(int parent, const char *base, const struct tree_entry *entry),
                     const struct tree_entry *entry) {
    const char *base;
    int parent = safe_open_parent(r->root, path, &base);
    if (parent < 0) {
        return errno;
    }
    int error = 0;
    if (call(parent, base, entry) != 0) {
        error = errno;
    }
    sys_close(parent);
    return error;
}

/* ---- directories ------------------------------------------------------------------------------------------------- */

static int change_mode(const struct tree_restoring *r, const struct tree_entry *entry, mode_t mode) {
    int fd = safe_open(r->root, entry->path, O_RDONLY | O_DIRECTORY);
    if (fd < 0) {
        return errno;
    }
    int error = 0;
    if (fchmod(fd, mode & ALLPERMS) != 0) {
        error = errno;
    }
    sys_close(fd);
    return error;
}

/* An earlier restore may have made a directory read-only. If unlocking fails, writing reports the error. */
static void unlock_directories(struct tree_restoring *r) {
    const struct transfer *t = &r->transfer;
    for (size_t i = 0; i < t->destination.count && !t->options->policy.nothing; i++) {
        struct tree_entry *entry = t->destination.all[i];
        const struct tree_entry *stored = entry->counterpart;
        bool is_written = stored ? stored->changes && stored->metadata.mode != 0 : entry->taken;
        if (!entry->is_directory || entry->is_implied || entry->state != ENTRY_PRESENT) {
            continue;
        }
        const bool is_locked = (entry->metadata.mode & S_IRWXU) != S_IRWXU;
        if (is_written && is_locked && (stored || t->options->plan.delete_extra)) {
            entry->is_unlocked = change_mode(r, entry, entry->metadata.mode | S_IRWXU) == 0;
        }
    }
}

static void relock_directories(struct tree_restoring *r) {
    for (size_t i = r->transfer.destination.count; i-- > 0;) {
        const struct tree_entry *entry = r->transfer.destination.all[i];
        if (!entry->is_unlocked) {
            continue;
        }
        const int error = change_mode(r, entry, entry->metadata.mode);
        if (error != ENOENT && error != ENOTDIR && error != ELOOP) {
            fail_if(r, entry, error);
        }
    }
}

/* A directory stays private until it gets its own mode. */
static int make_directory(int parent, const char *base, const struct tree_entry *entry) {
    if (!sys_make_directory(parent, base, entry->metadata.mode != 0 ? S_IRWXU : ACCESSPERMS)) {
        return -1;
    }
    return 0;
}

static void create_directories(struct tree_restoring *r) {
    const struct tree_plan *plan = &r->transfer.plan;
    for (size_t i = 0; i < plan->count; i++) {
        struct tree_entry *entry = plan->actions[i].entry;
        char path[PATH_MAX];
        if (plan->actions[i].kind == ACTION_DIRECTORY && entry->parent && !entry->counterpart) {
            int error = at_parent(r, restore_path(r, entry, path), make_directory, entry);
            fail_if(r, entry, error);
            entry->blocked = error != 0;
        }
    }
}

static void finish_directories(struct tree_restoring *r) {
    struct transfer *t = &r->transfer;
    for (size_t i = t->plan.count; i-- > 0;) {
        const struct tree_entry *entry = t->plan.actions[i].entry;
        char shown[2 * PATH_MAX];
        const bool was_discarded = entry->staged && !r->swapped;
        if (t->plan.actions[i].kind != ACTION_DIRECTORY) {
            continue;
        }
        if (entry->blocked || entry->metadata.mode == 0 || was_discarded) {
            continue;
        }
        int fd = safe_open(r->root, entry->path, O_RDONLY | O_DIRECTORY);
        if (fd < 0) {
            fail_if(r, entry, errno);
            continue;
        }

        (void)snprintf(shown, sizeof(shown), "%s/%s", t->to, entry->path);
        const struct metadata_failure failure = metadata_apply(fd, &entry->metadata);
        if (metadata_report_failure(shown, failure) != CLI_DONE) {
            t->failed++;
        }
        close(fd);
    }
}

/* Flushes the file system of the root, and those that are mounted below it. */
static void sync_file_systems(struct tree_restoring *r) {
    struct transfer *t = &r->transfer;
    for (size_t i = 0; i < t->destination.count; i++) {
        const struct tree_entry *entry = t->destination.all[i];
        char cause[128];
        const bool is_mounted = entry->parent && entry->is_directory && entry->state == ENTRY_PRESENT &&
                                entry->device != entry->parent->device;
        if (entry->parent && !is_mounted) {
            continue;
        }

        int fd;
        if (entry->parent) {
            fd = safe_open(r->root, entry->path, O_RDONLY | O_DIRECTORY);
        } else {
            fd = r->root;
        }
        if (fd < 0 || syncfs(fd) != 0) {
            (void)snprintf(cause, sizeof(cause), "cannot flush to disk: %s; check the disk and retry", strerror(errno));
            (void)transfer_error(t, t->to, entry->path, cause);
            t->failed++;
        }
        if (fd >= 0 && fd != r->root) {
            close(fd);
        }
    }
}

/* ---- deleting ---------------------------------------------------------------------------------------------------- */

static int remove_entry(int parent, const char *base, const struct tree_entry *entry) {
    return unlinkat(parent, base, entry->is_directory ? AT_REMOVEDIR : 0);
}

/* Fails with ESTALE if the file is not the one that the scan saw. It may have been written since, or, on a file system
 * that ignores case, it may be a file that this run has just restored under another spelling. */
static int remove_if_unchanged(int parent, const char *base, const struct tree_entry *entry) {
    struct stat st;
    if (fstatat(parent, base, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return -1;
    }
    const bool has_changed = st.st_ino != entry->inode || (uint64_t)st.st_size != entry->size ||
                             metadata_time_of(&st.st_mtim) != entry->metadata.mtime_ns;
    if (!entry->is_directory && has_changed) {
        errno = ESTALE;
        return -1;
    }
    return remove_entry(parent, base, entry);
}

static int rename_to_final(int parent, const char *base, const struct tree_entry *entry) {
    const char *slash = strrchr(entry->path, '/');
    return renameat(parent, base, parent, slash ? slash + 1 : entry->path);
}

static void delete_entry(struct tree_restoring *r, const struct plan_action *action) {
    struct transfer *t = &r->transfer;
    const struct tree_entry *entry = action->entry;
    CHECK(!entry->is_protected);
    const int error = at_parent(r, entry->path, remove_if_unchanged, entry);
    if (error == 0) {
        transfer_done(t, action);
    } else if (error == ESTALE || error == ENOTEMPTY || error == EEXIST) {
        (void)transfer_error(t, t->to, entry->path, "changed during the run: not deleted");
        t->skipped++;
    } else if (error != ENOENT) {
        fail_if(r, entry, error);
    }
}

/* Signals wait until the end: the old entry of a swap must not go without the new one taking its name. */
static void delete_and_swap(struct tree_restoring *r) {
    struct transfer *t = &r->transfer;
    for (size_t i = 0; i < t->plan.count; i++) {
        const struct plan_action *action = &t->plan.actions[i];
        char path[PATH_MAX];
        if (action->kind == ACTION_DELETE) {
            delete_entry(r, action);
        } else if (action->kind == ACTION_SWAP) {
            const int error = at_parent(r, restore_path(r, action->entry, path), rename_to_final, action->entry);
            fail_if(r, action->entry, error);
        }
    }
    r->swapped = true;
}

static void discard_staged(struct tree_restoring *r) {
    const struct tree_entries *source = &r->transfer.source;
    for (size_t i = source->count; i-- > 0;) {
        const struct tree_entry *entry = source->all[i];
        char path[PATH_MAX];
        if (!entry->staged || !entry->changes) {
            continue;
        }
        const int error = at_parent(r, restore_path(r, entry, path), remove_entry, entry);
        if (error != ENOENT) {
            fail_if(r, entry, error);
        }
    }
}

/* ---- the run ----------------------------------------------------------------------------------------------------- */

/* The planner emits the destructive actions last, and their kinds are the last of enum action_kind. */
static bool has_destructive_actions(const struct tree_plan *plan) {
    return plan->count > 0 && plan->actions[plan->count - 1].kind >= ACTION_DELETE;
}

static void execute(struct tree_restoring *r) {
    struct transfer *t = &r->transfer;
    struct interrupt interrupt;

    interrupt_open(&interrupt);
    t->interrupt_fd = interrupt.fd;
    temp_name(r->stage);
    unlock_directories(r);
    create_directories(r);
    transfer_run(t, 1 << ACTION_TRANSFER, restore_file, r);
    transfer_run(t, 1 << ACTION_LINK, restore_hard_link, r);
    /* The new files must be durable before old ones are deleted, or a crash could lose both. */
    if (has_destructive_actions(&t->plan)) {
        sync_file_systems(r);
    }
    if (transfer_may_delete(t)) {
        delete_and_swap(r);
    } else {
        discard_staged(r);
    }

    relock_directories(r);
    finish_directories(r);
    sync_file_systems(r);
    if (r->withheld) {
        cli_error("warning: set-user-ID bits, capabilities or privileged extended attributes were not restored%s",
                  t->options->source ? "" : "; if you trust the stored tree, restore as root with --setuid");
    }
    interrupt_close(&interrupt);
}

/* Opens the destination, and refuses one inside a node's data directory. If it does not exist yet, its parent is
 * checked instead, and r->root stays negative until create_root. */
static int open_root(struct tree_restoring *r, const struct node_guard *guard) {
    struct transfer *t = &r->transfer;
    char copy[PATH_MAX];

    (void)snprintf(copy, sizeof(copy), "%s", t->to);
    r->root = open(t->to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_missing = r->root < 0 && errno == ENOENT && t->to[0] != '\0';
    int nearest;
    if (is_missing) {
        nearest = open(dirname(copy), O_PATH | O_DIRECTORY | O_CLOEXEC);
    } else {
        nearest = r->root;
    }
    if (nearest < 0) {
        if (is_missing && t->options->dry_run) {
            return CLI_DONE;
        }
        return transfer_error(t, t->to, "", strerror(errno));
    }

    bool is_guarded = node_guard_encloses(guard, nearest);
    if (is_missing) {
        close(nearest);
    }
    if (is_guarded) {
        return transfer_error(t, t->to, "", "inside the data directory of a Shoal node: restore elsewhere");
    }
    return CLI_DONE;
}

static int create_root(struct tree_restoring *r) {
    struct transfer *t = &r->transfer;
    if (make_directory(AT_FDCWD, t->to, t->source.all[0]) == 0) {
        r->root = open(t->to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    }
    if (r->root < 0) {
        return transfer_error(t, t->to, "", strerror(errno));
    }
    return CLI_DONE;
}

/* An existing root keeps its own metadata. The exception is an empty directory, such as the mount point of a new disk,
 * in a restore with owners. A shared directory like /tmp is never changed. */
static bool is_blank_root(const struct tree_restoring *r) {
    const struct transfer *t = &r->transfer;
    if (!(t->source.all[0]->metadata.flags & METADATA_OWNER)) {
        return false;
    }
    if (t->destination.all[0]->metadata.mode & S_ISVTX) {
        return false;
    }
    DIR *directory = opendir(t->to);
    if (!directory) {
        return false;
    }

    bool is_blank = true;
    for (const struct dirent *entry; is_blank && (entry = readdir(directory)) != NULL;) {
        is_blank = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
                   strcmp(entry->d_name, "lost+found") == 0;
    }
    (void)closedir(directory);
    return is_blank;
}

static int read_destination(struct tree_restoring *r) {
    struct transfer *t = &r->transfer;
    struct tree_options *options = t->options;
    struct node_guard guard;

    node_guard_init(&guard, options->args->dir);
    TRY(open_root(r, &guard));
    struct scan_params scan = {.root = r->root,
                               .root_path = t->to,
                               .prefix = options->source ? NULL : t->from,
                               .filter = &options->filter,
                               .guard = &guard,
                               .only = options->plan.delete_extra ? NULL : &t->source,
                               .policy = options->policy,
                               .one_file_system = options->one_file_system,
                               .interrupt_fd = -1};
    scan.policy.xattrs &= options->plan.skip_unchanged && !options->policy.nothing;
    if (r->root >= 0) {
        scan_tree(&scan, &t->destination);
        scan_secrets(&scan, &t->destination, &t->source);
    } else {
        entries_finish(&t->destination);
    }
    if (options->plan.delete_extra) {
        TRY(remote_index_find_unlisted(options, t->from, &t->destination));
    }

    TRY(remote_index_load_records(options, &t->source, &t->destination));
    for (size_t i = 0; i < t->source.count; i++) {
        struct tree_entry *entry = t->source.all[i];
        (void)metadata_restrict(&entry->metadata, entry->is_directory,
                                &options->policy); /* fetching gives the notice */
    }
    if (r->root < 0) {
        return CLI_DONE;
    }

    t->destination.all[0]->is_implied = is_blank_root(r);
    if (!options->plan.skip_unchanged) {
        return CLI_DONE;
    }
    scan_digests(&scan, &t->destination, &t->source, &options->filter, &options->plan);
    const int exit_code = sse_compare(options, &scan, &t->destination, &t->source);
    scan_precision(r->root, &t->destination, &t->source);
    return exit_code;
}

static int read_source(struct transfer *transfer) {
    TRY(remote_index_read(transfer->options, transfer->from, &transfer->source));
    if (remote_index_is_empty(&transfer->source) && !transfer->options->plan.allow_empty) {
        return names_report_empty_folder(transfer->options->command, transfer->from);
    }
    return CLI_DONE;
}

static int plan_and_execute(struct tree_restoring *r) {
    TRY(read_destination(r));
    if (transfer_plan(&r->transfer)) {
        if (r->root < 0) {
            TRY(create_root(r));
        }
        execute(r);
    }
    return transfer_finish(&r->transfer);
}

/* Without `entries` it lists the folder. */
static int restore(struct tree_options *options, struct tree_entries *entries, const char *folder,
                   const char *directory) {
    struct tree_restoring *r = calloc(1, sizeof(*r));
    CHECK(r);
    struct transfer *t = &r->transfer;
    transfer_init(t, options, folder, directory);
    r->root = -1;

    int exit_code = CLI_DONE;
    if (entries) {
        t->source = *entries;
    } else {
        exit_code = read_source(t);
    }

    remote_index_make_restorable(&t->source);
    if (exit_code == CLI_DONE) {
        exit_code = plan_and_execute(r);
    }
    sys_close(r->root);
    transfer_release(t);
    free(r);
    return exit_code;
}

int tree_restore(struct tree_options *options, const char *folder, const char *directory) {
    return restore(options, NULL, folder, directory);
}

int tree_restore_entries(struct tree_options *options, struct tree_entries *entries, const char *directory) {
    return restore(options, entries, "", directory);
}
