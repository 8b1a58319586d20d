/* A local directory as a tree: its root, its listing, and its files as a source. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/tree/copy/directory_internal.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/copy/ignore_files.h"
#include "cli/tree/copy/last_copy.h"
#include "cli/tree/disk/live_files.h"
#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/list/scan.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/system/system.h"

struct tree tree_of_directory(const char *path) {
    return (struct tree){.kind = &tree_directory_kind, .root = path};
}

static bool is_source(const struct tree_side *side) {
    return side == &side->transfer->source_side;
}

static struct tree_side *other_side(const struct tree_side *side) {
    return is_source(side) ? &side->transfer->target_side : &side->transfer->source_side;
}

/* ---- the root ---------------------------------------------------------------------------------------------------- */

static int fail_root(const struct tree_side *side, const char *cause) {
    return transfer_error(side->transfer, side->tree->root, "", cause);
}

static int refuse_data_directory(const struct tree_side *side, int directory) {
    if (!node_guard_encloses(&side->guard, directory)) {
        return CLI_DONE;
    }
    if (is_source(side)) {
        return fail_root(side, "belongs to the data directory of a Shoal node, which is never stored");
    }
    return fail_root(side, "inside the data directory of a Shoal node: restore elsewhere");
}

int directory_open_parent(const struct tree_side *side, int flags) {
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof(copy), "%s", side->tree->root);
    return open(dirname(copy), flags | O_DIRECTORY | O_CLOEXEC);
}

static int check_parent(const struct tree_side *side) {
    const int parent = directory_open_parent(side, O_PATH);
    if (parent < 0 && side->transfer->options->dry_run) {
        return CLI_DONE;
    }
    if (parent < 0 && errno == ENOENT) {
        return fail_root(side, "its parent directory does not exist; create that first");
    }
    if (parent < 0) {
        return fail_root(side, strerror(errno));
    }
    const int exit_code = refuse_data_directory(side, parent);
    sys_close(parent);
    return exit_code;
}

/* The root of a target that does not exist yet stays negative until the plan is applied. */
static int open_root(struct tree_side *side) {
    const struct tree *tree = side->tree;
    if (side->root >= 0) {
        return CLI_DONE;
    }
    if (tree->is_scratch) {
        side->root = tree->fd;
        return CLI_DONE;
    }

    node_guard_init(&side->guard, side->transfer->options->args->dir);
    side->root = open(tree->root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (side->root >= 0) {
        return refuse_data_directory(side, side->root);
    }
    if (errno == ENOENT && !is_source(side) && tree->root[0] != '\0') {
        return check_parent(side);
    }
    if (errno == ENOENT && side->transfer->options->args->command == &command_sync && !side->transfer->pass) {
        return fail_root(side, "No such file or directory; the local directory comes first, and --back downloads");
    }
    return fail_root(side, strerror(errno));
}

/* ---- listing ----------------------------------------------------------------------------------------------------- */

static struct tree_entries *other_listing(const struct tree_side *side) {
    return is_source(side) ? &side->transfer->destination : &side->transfer->source;
}

static struct scan_params scan_params_of(const struct tree_side *side) {
    const struct transfer *t = side->transfer;
    struct tree_options *options = t->options;
    const struct tree *other = other_side(side)->tree;
    struct scan_params scan = {.root = side->root,
                               .root_path = side->tree->root,
                               .prefix = other->kind == &tree_folder_kind ? other->root : NULL,
                               .filter = t->filter,
                               .guard = side->tree->is_scratch ? NULL : &side->guard,
                               .stored = other_listing(side),
                               .policy = options->policy,
                               .one_file_system = options->one_file_system,
                               .interrupt_fd = t->interrupt_fd};
    if (is_source(side)) {
        scan.defers_xattrs = !options->plan.skip_unchanged;
        scan.accepts_vanished = options->plan.skip_unchanged;
        scan.omits_bases = options->plan.skip_unchanged;
        scan.drops_acls = !options->policy.xattrs;
    } else {
        scan.removes_abandoned = !options->dry_run;
        scan.only_stored = !options->plan.delete_extra;
        scan.policy.xattrs &= options->plan.skip_unchanged && !options->policy.nothing;
    }
    return scan;
}

static int list_directory(struct tree_side *side, const struct tree_scope *scope, struct tree_entries *out) {
    struct scan_params scan = scan_params_of(side);
    scan.enters = ignore_files_enter;
    scan.ctx = side;
    if (!side->tree->is_scratch && !scope->needs_one_file) {
        directory_fit(side, scope, other_listing(side));
    }
    if (side->root >= 0) {
        scan_tree(&scan, scope, out);
    } else {
        entries_finish(out);
    }
    return ignore_files_read(side, scope, out);
}

int directory_compare(const struct tree_side *side, struct tree_entries *local, const struct tree_entries *stored) {
    struct tree_options *options = side->transfer->options;
    const struct scan_params scan = scan_params_of(side);
    if (!side->tree->is_scratch) {
        scan_secrets(&scan, local);
    }
    for (size_t i = 0; is_source(side) && i < local->count; i++) {
        metadata_fit(&local->all[i]->metadata, &options->pairs);
    }
    struct progress progress;
    progress_init(&progress, "comparing", PROGRESS_SIZE_UNKNOWN);
    progress.enabled = side->transfer->progress.enabled;
    scan_digests(&scan, local, &options->plan, &progress);
    if (!options->plan.checksum) {
        TRY(remote_records_find_composed(side->transfer, stored, local));
    }
    return sse_compare(side->transfer, side->root, local, stored);
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static int fail_file(const struct tree_file *file, const char *cause) {
    return transfer_error(file->side->transfer, file->side->tree->root, file->entry->path, cause);
}

static int fail_to_open(const struct tree_file *file, int error) {
    if (error == ENOENT && transfer_accept_vanished(file->side->transfer, file->entry)) {
        return CLI_NOT_FOUND;
    }
    return fail_file(file, strerror(error));
}

static void warn_of_database(const struct tree_file *file) {
    struct transfer *t = file->side->transfer;
    if (file->side->tree->is_scratch || t->options->has_warned_of_database) {
        return;
    }
    const char *remedy = live_database_remedy(file->side->root, file->entry, file->upload.fd);
    if (remedy && !atomic_exchange(&t->options->has_warned_of_database, true)) {
        progress_clear(&t->progress);
        cli_warning("%s belongs to a database that is in use, so its copy may be corrupt; exclude such databases, "
                    "and store the output of %s",
                    file->upload.path, remedy);
    }
}

static int open_regular(struct tree_file *file) {
    const struct tree_options *options = file->side->transfer->options;
    struct tree_entry *entry = file->entry;
    struct upload *upload = &file->upload;
    upload->fd = safe_open(file->side->root, entry->path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (upload->fd < 0 || fstat(upload->fd, &upload->opened) != 0) {
        return fail_to_open(file, errno);
    }
    warn_of_database(file);
    const bool is_sync = options->plan.skip_unchanged && !file->side->tree->is_scratch;
    if (is_sync && live_is_rewritten(file->side->root, entry, &upload->opened)) {
        return fail_file(file, "it is being written anew, so it is not stored yet");
    }
    uint32_t mode = metadata_mode_of(&upload->opened);
    const bool may_lack_acl = (entry->metadata.flags & METADATA_MORE_XATTRS) && mode != entry->metadata.mode;
    if (!options->policy.xattrs || may_lack_acl) {
        mode = metadata_narrow_mode((struct metadata_file){.fd = upload->fd}, mode);
    }
    if (mode != entry->metadata.mode || upload->opened.st_uid != entry->metadata.uid) {
        return fail_file(file, "its type, mode or owner just changed; retry");
    }

    if (!options->plan.skip_unchanged) {
        upload->xattr_error =
            metadata_read_xattrs((struct metadata_file){.fd = upload->fd}, &options->policy, &entry->metadata);
    }
    entry->metadata.mtime_ns = metadata_time_of(&upload->opened.st_mtim);
    file->size = entry->size = upload->expected_size = (uint64_t)upload->opened.st_size;
    return CLI_DONE;
}

/* The content of a symbolic link is its target. */
static int open_link(struct tree_file *file) {
    const ssize_t size = safe_read_link(file->side->root, file->entry->path, (char *)file->worker->block, PATH_MAX);
    if (size < 0) {
        return fail_to_open(file, errno);
    }
    file->size = (uint64_t)size;
    return CLI_DONE;
}

/* New content gets no capabilities, as it gets no set-ID bits. */
static void keep_stored_xattrs(const struct file_metadata *stored, struct file_metadata *m) {
    if (stored->xattrs_size == 0 || !metadata_knows_xattrs(stored)) {
        return;
    }
    metadata_release(m);
    m->mode = stored->mode;
    m->flags = (m->flags & ~METADATA_NO_XATTRS) | (stored->flags & METADATA_MORE_XATTRS);
    m->xattrs = malloc(stored->xattrs_size);
    CHECK(m->xattrs);
    memcpy(m->xattrs, stored->xattrs, stored->xattrs_size);
    m->xattrs_size = stored->xattrs_size;
    file_xattrs_remove(m->xattrs, &m->xattrs_size, "security.capability");
}

/* A file system without modes invents them, so a changed or renamed file keeps the access of its stored copy. */
static void keep_stored_access(struct tree_entry *entry) {
    const struct tree_entry *stored = entry->counterpart ? entry->counterpart : entry->origin;
    struct file_metadata *m = &entry->metadata;
    const bool is_shown_private = !(m->mode & S_IROTH);
    if (entry->hints.has_lost_mode || entry->hints.has_unclear_origin) {
        m->mode = entry->is_directory ? S_IFDIR | S_IRWXU : S_IFREG | S_IRUSR | S_IWUSR;
    }
    if (!stored || !(stored->volume.limits & VOLUME_NO_MODES) || ((stored->metadata.mode ^ m->mode) & S_IFMT)) {
        return;
    }
    if (!entry->counterpart && is_shown_private) { /* An origin is a guess, so it may only narrow that. */
        m->mode &= metadata_mode_without_acl(&stored->metadata) | S_IRWXU;
        if ((stored->metadata.flags & METADATA_OWNER) && stored->metadata.gid != m->gid) {
            m->mode &= ~(uint32_t)S_IRWXG;
        }
        return;
    }
    if (!entry->hints.has_unclear_origin) {
        m->mode = metadata_mode_without_acl(&stored->metadata);
        if (stored->volume.limits & VOLUME_NO_XATTRS) {
            keep_stored_xattrs(&stored->metadata, m);
        }
    }
    if (!entry->is_directory) {
        m->mode &= ~(uint32_t)(S_ISUID | S_ISGID);
    }
    if ((stored->volume.limits & VOLUME_NO_OWNERS) && (stored->metadata.flags & METADATA_OWNER)) {
        m->flags |= METADATA_OWNER;
        m->uid = stored->metadata.uid;
        m->gid = stored->metadata.gid;
    }
}

static int open_file(struct tree_file *file) {
    struct tree_entry *entry = file->entry;
    struct upload *upload = &file->upload;
    char *path;
    CHECK(asprintf(&path, "%s/%s", file->side->tree->root, entry->path) >= 0);
    upload->path = file->ctx = path;
    upload->in_tree = true;
    upload->may_omit_xattrs = file->side->transfer->options->plan.skip_unchanged;
    upload->metadata = &entry->metadata;
    upload->xattr_error = entry->error;
    upload->options.attributes = file->side->transfer->options->pairs;
    if (entry->is_mount) {
        entry->metadata.flags |= METADATA_MOUNT;
    }

    if (S_ISREG(entry->metadata.mode)) {
        TRY(open_regular(file));
    } else if (!entry->is_directory) {
        TRY(open_link(file));
    }
    if (entry->hints.has_unclear_origin) {
        cli_warning("%s is stored as private, because its possible earlier names differ in their permissions", path);
    }
    keep_stored_access(entry);
    return upload_describe(upload, &file->space, &file->attributes);
}

static int read_file(struct tree_file *file, tree_sink *sink, void *ctx) {
    if (file->upload.fd >= 0) {
        return upload_read(&file->upload, sink, ctx);
    }
    return sink(ctx, file->worker->block, (size_t)file->size);
}

const struct tree_kind_ops tree_directory_kind = {.begin = open_root,
                                                  .list = list_directory,
                                                  .open = open_file,
                                                  .read = read_file,
                                                  .examine = directory_examine,
                                                  .review = last_copy_review_plan,
                                                  .apply = directory_apply};
