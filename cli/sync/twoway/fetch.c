/* Downloads the listed version of a file into a slot, where it is complete and durable. local.c then installs it. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/tree/disk/digest_file.h"
#include "cli/tree/plan/file_time.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/disk/replace.h"
#include "cli/sync/twoway/internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define SPACE_CHECK_BYTES ((uint64_t)1 << 20)
#define HOLE_SIZE ((size_t)4096)

struct file_fetch {
    struct two_way_pass *pass;
    struct pool_worker *worker;
    struct merge_item *item;
    struct tree_entry *stored;
    int parent;
    const char *name;
    char slot[SLOT_NAME_SIZE];
    struct temp_file temp; /* fd -1: the content is the target of a link, and goes into the worker's block */
    struct shoal_hasher *hasher;
    uint64_t size;
    int space_error;      /* The rest of a sparse file is only measured. */
    uint64_t trash_bytes; /* at that error */
};

/* Returns an errno. Other programs and passes may take the space that was planned for this file. */
static int write_bytes(const struct file_fetch *f, const uint8_t *bytes, size_t size) {
    const bool must_check = (f->size + size) / SPACE_CHECK_BYTES > f->size / SPACE_CHECK_BYTES && !f->item->is_heir;
    if (must_check && space_is_exhausted(f->pass->sync)) {
        return ENOSPC;
    }
    if (f->temp.fd < 0) {
        memcpy(f->worker->block + f->size, bytes, size);
        return 0;
    }
    return file_write(f->temp.fd, bytes, size, f->stored->metadata.flags & METADATA_SPARSE);
}

/* Returns the bytes of the blocks that are not holes. */
static uint64_t count_data(const uint8_t *bytes, size_t size) {
    static const uint8_t hole[HOLE_SIZE];
    uint64_t count = 0;
    for (size_t at = 0; at < size; at += HOLE_SIZE) {
        if (memcmp(bytes + at, hole, MIN(size - at, HOLE_SIZE)) != 0) {
            count += HOLE_SIZE;
        }
    }
    return count;
}

/* The size of a sparse file does not show whether the trash can make room for it. So its download goes on without
 * writing, until it has more data than the trash has bytes. Returns an errno if the download must end. */
static int write_or_measure(struct file_fetch *f, const uint8_t *bytes, size_t size) {
    if (f->space_error == 0) {
        const int error = write_bytes(f, bytes, size);
        const bool is_sparse = f->temp.fd >= 0 && (f->stored->metadata.flags & METADATA_SPARSE);
        if (!is_sparse || !space_is_error(error)) {
            return error;
        }
        if (ftruncate(f->temp.fd, 0) != 0) {
            return error;
        }
        f->space_error = error;
        f->trash_bytes = trash_measure(f->pass->sync, UINT64_MAX);
        f->item->missing_bytes = space_reserve(f->pass->sync, error);
    }
    f->item->missing_bytes += count_data(bytes, size);
    return f->item->missing_bytes > f->trash_bytes ? f->space_error : 0;
}

static int take_bytes(void *ctx, const uint8_t *bytes, size_t size) {
    struct file_fetch *f = ctx;
    if (size > f->stored->size - f->size) {
        return item_fail(f->item, ESTALE);
    }
    const int error = write_or_measure(f, bytes, size);
    if (error != 0) {
        return item_fail(f->item, error);
    }
    shoal_hasher_add(f->hasher, bytes, size);
    progress_add(&f->pass->down.progress, size);
    f->size += size;
    return CLI_DONE;
}

/* A later version could be newer than the bookmark. */
static int get_listed_version(struct file_fetch *f) {
    struct shoal_op *op =
        shoal_get(f->worker->shoal, f->stored->name, SHOAL_OPTIONS(shoal_get_options, .version = f->stored->version));
    const uint8_t *bytes;
    size_t size;
    int rc = 0, exit_code = CLI_DONE;
    while (exit_code == CLI_DONE && (rc = shoal_read(op, &bytes, &size)) == 0) {
        exit_code = take_bytes(f, bytes, size);
    }
    if (exit_code == CLI_DONE) {
        exit_code = rc == SHOAL_ERR_NOT_FOUND ? item_fail(f->item, ESTALE) : transfer_report(&f->pass->down, op, rc);
    }
    shoal_op_free(op);
    return exit_code;
}

/* It sets the digest of the content, which the listing may lack. */
static int receive(struct file_fetch *f, struct folder_delta *delta) {
    struct shoal_digest digest;
    f->size = f->item->missing_bytes = 0;
    f->space_error = 0;
    f->hasher = shoal_hasher_new();
    CHECK(f->hasher);
    const int exit_code = delta ? folder_delta_read(delta, take_bytes, f) : get_listed_version(f);
    CHECK(shoal_hasher_finish(f->hasher, &digest) == 0);
    TRY(exit_code);
    if (f->space_error != 0) {
        return item_fail(f->item, f->space_error);
    }
    if (f->size != f->stored->size) {
        return item_fail(f->item, ESTALE);
    }
    memcpy(f->stored->digest.bytes, digest.bytes, sizeof(digest.bytes));
    return CLI_DONE;
}

static int write_link(struct file_fetch *f) {
    char *target = (char *)f->worker->block;
    if (f->stored->size >= PATH_MAX) {
        return item_fail(f->item, ENAMETOOLONG);
    }
    TRY(receive(f, NULL));
    target[f->size] = '\0';
    if (strlen(target) != f->size) {
        return item_fail(f->item, EINVAL);
    }
    return symlinkat(target, f->pass->sync->swap, f->slot) == 0 ? CLI_DONE : item_fail(f->item, errno);
}

/* The owner, the ACL and the extended attributes belong to this machine. Returns an errno. */
static int inherit_access(const struct file_fetch *f, struct file_metadata *metadata) {
    char path[2 * PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", f->pass->up.from, f->stored->path);
    const struct replaced_file old = {f->parent, f->name, path, f->item->mode == f->item->local_mode, true, false};
    return replace_inherit(&old, f->temp.fd, metadata);
}

/* Returns an errno. */
static int describe_file(struct file_fetch *f) {
    const struct volume *volume = &f->pass->merge.volume;
    struct file_metadata metadata = {.flags = METADATA_NO_XATTRS};
    struct merge_item *item = f->item;
    struct stat st;
    int error = 0;
    if (item->mode != MODE_UNKNOWN && !(volume->limits & VOLUME_NO_MODES)) {
        metadata.mode = S_IFREG | item->mode;
    }
    if (item->local_mode != MODE_UNKNOWN) {
        error = inherit_access(f, &metadata);
    }
    metadata.mtime_ns = (uint64_t)entry_modified_ns(f->stored);
    if (error == 0) {
        error = metadata_apply(f->temp.fd, &metadata).error;
    }
    metadata_release(&metadata);
    if (error != 0 && !(volume->limits & VOLUME_NO_TIMES)) {
        return error;
    }
    if (fsync(f->temp.fd) != 0 || fstat(f->temp.fd, &st) != 0) {
        return errno;
    }
    if (item->mode == MODE_UNKNOWN && !(volume->limits & VOLUME_NO_MODES)) {
        item->mode = st.st_mode & ACCESSPERMS;
    }
    return 0;
}

/* The file begins in its own directory, whose default ACL and group it then inherits. */
static int write_file(struct file_fetch *f, struct folder_delta *delta) {
    const bool starts_private = SYS_HAS_MODES && f->item->mode != MODE_UNKNOWN;
    int error = temp_file_open(&f->temp, f->parent, starts_private ? 0600 : 0666);
    int exit_code = error ? item_fail(f->item, error) : receive(f, delta);
    if (exit_code == CLI_DONE) {
        const bool has_holes = f->stored->metadata.flags & METADATA_SPARSE;
        error = has_holes && ftruncate(f->temp.fd, (off_t)f->size) != 0 ? errno : describe_file(f);
        error = error ? error : temp_file_commit(&f->temp, f->pass->sync->swap, f->slot);
        exit_code = error ? item_fail(f->item, error) : CLI_DONE;
    }
    temp_file_close(&f->temp);
    return exit_code;
}

static int reuse_or_download(struct file_fetch *f) {
    const struct reuse_candidates candidates = reuse_find(&f->pass->reusable, f->stored);
    struct folder_delta delta;
    int exit_code = DELTA_UNUSABLE;
    if (folder_delta_plan(&delta, &f->pass->down, f->worker, f->stored, &candidates)) {
        exit_code = write_file(f, &delta);
    }
    if (exit_code == CLI_DONE) {
        f->pass->down.already_stored += f->size - delta.downloaded;
    }
    folder_delta_release(&delta);
    return exit_code == DELTA_UNUSABLE ? write_file(f, NULL) : exit_code;
}

static int fetch_file(struct two_way_pass *pass, struct pool_worker *worker, struct merge_item *item) {
    struct file_fetch f = {
        .pass = pass, .worker = worker, .item = item, .stored = item->entry[SIDE_STORED], .temp.fd = -1};
    int exit_code = CLI_DONE;
    local_name_slot(item, f.slot);
    f.parent = safe_open_parent(pass->sync->root, f.stored->path, &f.name);
    if (f.parent < 0) {
        (void)item_fail(item, errno);
    } else if (local_check(pass, item, f.parent, f.name)) {
        exit_code = S_ISLNK(f.stored->metadata.mode) ? write_link(&f) : reuse_or_download(&f);
    }
    sys_close(f.parent);
    item->received_bytes = f.size;
    if (item->state != ITEM_OPEN) {
        (void)unlinkat(pass->sync->swap, f.slot, 0);
    } else if (exit_code != CLI_DONE) {
        item->state = ITEM_FAILED;
    } else {
        local_install(pass, item, f.slot);
        progress_add_file(&pass->down.progress, f.size);
    }
    return exit_code;
}

static bool is_download(struct merge_item *item) {
    return merge_is_due(item, false) && step_downloads(item->step) && !item_entry(item)->is_directory;
}

int fetch_files(struct two_way_pass *pass) {
    struct transfer *down = &pass->down;
    plan_free_actions(&down->plan);
    EACH_ITEM(item, pass) {
        if (is_download(item)) {
            plan_add_action(&down->plan, ACTION_TRANSFER, item->entry[SIDE_STORED]);
        }
    }
    if (down->plan.count == 0) {
        return CLI_DONE;
    }
    reuse_index_init(&pass->reusable, down, true);
    const int exit_code = pass_run_workers(pass, is_download, fetch_file);
    reuse_index_release(&pass->reusable);
    progress_clear(&down->progress);
    return exit_code;
}
