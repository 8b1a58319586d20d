/* Lists a local tree, and reads the further facts that a comparison needs. */
#include "cli/tree/list/scan.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/tree/plan/base.h"
#include "cli/tree/disk/digest_file.h"
#include "cli/term/interrupt.h"
#include "cli/tree/plan/file_time.h"
#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/list/remote_index.h"
#include "cli/tree/disk/safe_path.h"
#include "cli/tree/disk/secret_file.h"
#include "cli/tree/disk/volume_probe.h"
#include "cli/tree/plan/only_copy.h"
#include "crypto/check.h"
#include "node/system/kernel.h"
#include "node/system/libc.h"
#include "node/system/system.h"

static void mark_unreadable(struct tree_entry *entry, int error) {
    entry->state = ENTRY_UNREADABLE;
    entry->error = error;
}

static void describe(const struct scan_params *params, struct tree_entry *entry, const struct stat *st, int fd) {
    char path[2 * PATH_MAX];
    struct metadata_policy policy = params->policy;
    policy.xattrs &= !params->defers_xattrs || !S_ISREG(st->st_mode);
    if (policy.xattrs || params->drops_acls) {
        (void)snprintf(path, sizeof(path), "%s/%s", params->root_path, entry->path);
    }
    entry->size = entry->is_directory ? 0 : (uint64_t)st->st_size;
    entry->device = st->st_dev;
    entry->inode = st->st_ino;
    entry->ctime_ns = metadata_time_of(&st->st_ctim);
    entry->link_count = st->st_nlink;
    entry->error = metadata_read((struct metadata_file){.fd = fd, .path = path}, st, &policy, &entry->metadata);
    if (params->drops_acls) {
        entry->metadata.mode =
            metadata_narrow_mode((struct metadata_file){.fd = fd, .path = path}, metadata_mode_of(st));
    }
}

static bool can_be_stored(const char *prefix, const struct tree_entry *entry) {
    char name[REMOTE_NAME_SIZE];
    return remote_name(prefix, entry, name) && remote_name_fits_encrypted(name);
}

static const struct tree_entry *find_stored(const struct scan_params *params, const char *path) {
    const struct tree_entry *file = entries_find(params->stored, path, false);
    return file ? file : entries_find(params->stored, path, true);
}

static struct tree_entry *add_entry(const struct scan_params *params, struct tree_entries *entries,
                                    const struct tree_entry *above, const char *path, bool is_directory) {
    struct tree_entry *entry = entries_add(entries, path, is_directory);
    const struct tree_entry *stored = params->stored->has_moved ? find_stored(params, path) : NULL;
    if (stored && stored->stored_path) {
        entry->stored_path = strdup(stored->stored_path);
        CHECK(entry->stored_path);
    } else if (above->stored_path) {
        entry->stored_path = entries_join(above->stored_path, sys_base_name(path));
    }
    return entry;
}

static void add_child(const struct scan_params *params, struct tree_entries *entries, const struct tree_entry *above,
                      int at, const char *name, bool seems_directory) {
    char path[PATH_MAX];
    struct stat st;
    (void)snprintf(path, sizeof(path), "%s%s%s", above->path, above->path[0] != '\0' ? "/" : "", name);
    if (params->removes_abandoned && temp_file_remove_abandoned(at, name)) {
        return;
    }
    if (params->omits_bases && base_path_is_base(path)) {
        return;
    }
    if (params->only_stored && !find_stored(params, path)) {
        return;
    }
    if (fstatat(at, name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        int error = errno;
        if (error != ENOENT) {
            mark_unreadable(add_entry(params, entries, above, path, seems_directory), error);
        }
        return;
    }

    struct tree_entry *entry = add_entry(params, entries, above, path, S_ISDIR(st.st_mode));
    describe(params, entry, &st, -1);
    entry->is_mount = entry->is_directory && (entry->device != above->device || sys_is_mount_point(at, name));
    if (!entry->is_directory && !S_ISREG(st.st_mode) && !S_ISLNK(st.st_mode)) {
        entry->state = ENTRY_SPECIAL;
    } else if (params->prefix && !can_be_stored(params->prefix, entry)) {
        entry->state = ENTRY_UNNAMEABLE;
    } else if (entry->is_directory && !filter_descends(params->filter, entry_stored_path(entry))) {
        entry->state = ENTRY_NOT_WALKED;
    } else if (strcmp(name, TWO_WAY_HOME) == 0 && faccessat(at, TWO_WAY_HOME "/" TWO_WAY_BASE, F_OK, 0) == 0) {
        entry->state = ENTRY_TWO_WAY;
    } else if (entry->is_directory && only_copy_is_in_trash(above, name)) {
        entry->state = ENTRY_TRASH;
    } else if (entry->is_directory && params->one_file_system && entry->device != entries->all[0]->device) {
        entry->state = ENTRY_MOUNT;
    }
    if (params->omits && !entry->is_directory && params->omits(params->ctx, entry)) {
        entries_remove_last(entries);
    }
}

static int read_names(int directory, struct tree_entries *out) {
    DIR *listing = safe_open_listing(directory, "");
    if (!listing) {
        return errno;
    }
    errno = 0;
    for (const struct dirent *child; (child = readdir(listing)) != NULL; errno = 0) {
        (void)entries_add(out, child->d_name, false);
    }
    const int error = errno;
    (void)closedir(listing);
    return error;
}

int scan_names(int directory, struct tree_entries *out) {
    int error = 0;
    if (directory >= 0) {
        error = read_names(directory, out);
    }
    entries_finish(out);
    return error;
}

bool scan_is_real_name(const char *name) {
    return name[0] != '\0' && strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
}

/* Looks up the paths of the scope in a directory. Those below it directly follow its own. The directory is read only if
 * a lookup could find another spelling. */
static void add_marked(const struct scan_params *params, const struct tree_entries *paths, struct tree_entries *entries,
                       struct tree_entry *directory, int fd) {
    const size_t first = entries_position(paths, directory->path, true);
    const size_t size = strlen(directory->path);
    const struct tree_entry *stored = entries_find(params->stored, directory->path, true);
    const bool is_exact = !stored || !volume_limits_names(&stored->volume);
    struct tree_entries names = {0};
    const int error = scan_names(is_exact ? -1 : fd, &names);
    if (error != 0) {
        mark_unreadable(directory, error);
    }
    for (size_t i = first + 1; i < paths->count && strncmp(paths->all[i]->path, directory->path, size) == 0; i++) {
        const char *name = sys_base_name(paths->all[i]->path);
        if (paths->all[i]->parent == paths->all[first] && (is_exact || entries_find(&names, name, false))) {
            add_child(params, entries, directory, fd, name, false);
        }
    }
    entries_release(&names);
}

static bool has_enough(const struct scan_params *params, const struct tree_scope *scope,
                       const struct tree_entries *entries) {
    if (params->count_max > 0 && entries->count >= params->count_max) {
        return true;
    }
    return scope->needs_one_file && plan_takes_file(params->filter, entries->all[entries->count - 1]);
}

static void read_directory(const struct scan_params *params, const struct tree_scope *scope,
                           struct tree_entries *entries, struct tree_entry *entry) {
    DIR *directory = safe_open_listing(params->root, entry->path);
    if (!directory) {
        mark_unreadable(entry, errno);
        return;
    }
    const int fd = dirfd(directory);
    if (params->guard &&
        node_guard_matches(params->guard, fd, &(const struct stat){.st_dev = entry->device, .st_ino = entry->inode})) {
        entry->state = ENTRY_NODE;
    }

    const int error = params->enters && entry->state == ENTRY_PRESENT ? params->enters(params->ctx, entry, fd) : 0;
    if (error != 0) {
        mark_unreadable(entry, error);
    }

    const bool is_partial = scope_is_partial(scope, entry->path);
    if (is_partial && entry->state == ENTRY_PRESENT) {
        add_marked(params, &scope->paths, entries, entry, fd);
    }
    while (!is_partial && entry->state == ENTRY_PRESENT && !has_enough(params, scope, entries)) {
        errno = 0;
        const struct dirent *child = readdir(directory);
        if (!child && errno != 0) {
            mark_unreadable(entry, errno);
        } else if (!child) {
            break;
        } else if (strcmp(child->d_name, ".") != 0 && strcmp(child->d_name, "..") != 0) {
            add_child(params, entries, entry, fd, child->d_name, child->d_type == DT_DIR);
        }
    }
    (void)closedir(directory);
}

/* The listing is its own queue, so only one directory is open at a time. */
void scan_tree(const struct scan_params *params, const struct tree_scope *scope, struct tree_entries *out) {
    struct tree_entry *root = entries_add(out, "", true);
    struct stat st;

    if (fstat(params->root, &st) != 0) {
        mark_unreadable(root, errno);
    } else {
        describe(params, root, &st, params->root);
    }

    for (size_t i = 0; i < out->count && !has_enough(params, scope, out); i++) {
        struct tree_entry *entry = out->all[i];
        if (!entry->is_directory || entry->state != ENTRY_PRESENT) {
            continue;
        }
        if (interrupt_came(params->interrupt_fd)) {
            mark_unreadable(entry, EINTR);
        } else {
            read_directory(params, scope, out, entry);
        }
    }
    for (size_t i = 1; params->accepts_vanished && i < out->count; i++) {
        if (out->all[i]->error == ENOENT) {
            out->all[i]->state = ENTRY_VANISHED;
        }
    }
    entries_finish(out);
}

/* Shoal creates its secrets as private files. To keep an idle run cheap, other files are read only if they differ from
 * their stored copy. */
void scan_secrets(const struct scan_params *params, struct tree_entries *local) {
    for (size_t i = 0; i < local->count; i++) {
        struct tree_entry *entry = local->all[i];
        const struct tree_entry *other = entries_find(params->stored, entry->path, false);
        bool is_known = other && other->size == entry->size && entries_have_same_time(other, entry) &&
                        (entry->metadata.mode & (S_IRWXG | S_IRWXO)) != 0;
        if (entry->state != ENTRY_PRESENT || !S_ISREG(entry->metadata.mode) || is_known) {
            continue;
        }
        if (secret_file_at(params->root, entry->path, entry->size)) {
            entry->state = ENTRY_SECRET;
        }
    }
}

bool scan_digest(int root, const struct tree_entry *entry, struct digest *out) {
    if (S_ISLNK(entry->metadata.mode)) {
        char target[PATH_MAX];
        ssize_t size = safe_read_link(root, entry->path, target, sizeof(target));
        if (size < 0) {
            return false;
        }
        digest_bytes((const uint8_t *)target, (size_t)size, out);
        return true;
    }
    int fd = safe_open(root, entry->path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (fd < 0) {
        return false;
    }

    const bool is_read = digest_file(fd, entry->size, out) == 0;
    sys_close(fd);
    return is_read;
}

bool scan_compares_content(const struct tree_entry *local, const struct tree_entry *stored, struct filter *filter,
                           const struct plan_options *options) {
    const bool stores = options->direction == PLAN_STORE;
    if (!local || !stored || local->state != ENTRY_PRESENT) {
        return false;
    }
    return plan_compares_digests(stores ? local : stored, stores ? stored : local, options) &&
           filter_judge(filter, entry_stored_path(local), false) == FILTER_TAKEN;
}

static bool needs_digest(const struct scan_params *params, const struct tree_entry *entry,
                         const struct plan_options *options) {
    const struct tree_entry *other = entries_find(params->stored, entry->path, entry->is_directory);
    return scan_compares_content(entry, other, params->filter, options) && !other->listed.has_sse;
}

void scan_digests(const struct scan_params *params, struct tree_entries *local, const struct plan_options *options,
                  struct progress *progress) {
    struct progress_amount total = {0};
    for (size_t i = 0; progress->enabled && i < local->count; i++) {
        if (needs_digest(params, local->all[i], options)) {
            total.files++;
            total.bytes += local->all[i]->size;
        }
    }
    progress_begin(progress, total);
    for (size_t i = 0; i < local->count; i++) {
        struct tree_entry *entry = local->all[i];
        if (needs_digest(params, entry, options) && !interrupt_came(params->interrupt_fd)) {
            entry->has_digest = scan_digest(params->root, entry, &entry->digest);
            progress_finish(progress, (struct progress_amount){1, entry->size});
        }
    }
    progress_clear(progress);
}

void scan_precision(int root, const struct tree_entries *local, struct tree_entries *stored) {
    struct volume last = {0};
    for (size_t i = 0; i < local->count; i++) {
        const struct tree_entry *entry = local->all[i];
        struct tree_entry *other = entries_find(stored, entry->path, entry->is_directory);
        if (!other || other->volume.basis != VOLUME_NATIVE || entry->state != ENTRY_PRESENT) {
            continue;
        }
        const uint64_t ahead_ns = other->metadata.mtime_ns - entry->metadata.mtime_ns;
        if (ahead_ns == 0 || ahead_ns >= VOLUME_COARSEST_NS) {
            continue;
        }
        if (last.time_unit_ns == 0 || last.device != entry->device) {
            const int fd =
                safe_open(root, entry->is_directory ? entry->path : entry->parent->path, O_PATH | O_DIRECTORY);
            last = (struct volume){.device = entry->device, .time_unit_ns = volume_probe_time_unit(fd)};
            sys_close(fd);
        }
        other->volume.time_unit_ns = last.time_unit_ns;
    }
}
