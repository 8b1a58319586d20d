/* Downloads the listed version of a file into a slot, where it is complete and durable. local.c then installs it.
 *
 *   a file in its directory ──────────────────────────────────────────flush──▶ slot
 *                    ├──if it is large──▶ part, which a later pass resumes──flush──▶ slot
 *                    └──if it is one of many──▶ part ────────a flush for all──▶ slot */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/interrupt.h"
#include "cli/tree/disk/digest_file.h"
#include "cli/tree/plan/file_time.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/disk/replace.h"
#include "cli/sync/twoway/flush_internal.h"
#include "cli/sync/twoway/parts_internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define SPACE_CHECK_BYTES ((uint64_t)1 << 20)
#define HOLE_SIZE ((size_t)4096)
#define GROUP_BYTES ((uint64_t)32 << 20) /* of the files that share a flush, all of which a kill loses */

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
    bool is_resumable;
    uint64_t kept_bytes;  /* of its part, which this attempt has not downloaded */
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

static int count_bytes(void *ctx, const uint8_t *bytes, size_t size) {
    struct file_fetch *f = ctx;
    shoal_hasher_add(f->hasher, bytes, size);
    progress_add(&f->pass->down.progress, size);
    f->size += size;
    return CLI_DONE;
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
    return count_bytes(f, bytes, size);
}

/* The download continues behind the bytes that are counted. */
static int cut_part(struct file_fetch *f) {
    if (interrupt_came(f->pass->down.interrupt_fd)) {
        return CLI_FAILED; /* The rest of the part has not been examined. */
    }
    f->kept_bytes = f->size;
    if (ftruncate(f->temp.fd, (off_t)f->size) != 0 || lseek(f->temp.fd, (off_t)f->size, SEEK_SET) < 0) {
        return item_fail(f->item, errno);
    }
    return CLI_DONE;
}

/* After a power cut, any block of a part may be wrong. It serves up to the first chunk that is. */
static int read_delta(struct file_fetch *f, struct folder_delta *delta) {
    if (f->is_resumable) {
        folder_delta_resume(delta, f->temp.fd, count_bytes, f);
        TRY(cut_part(f));
    }
    return folder_delta_read(delta, take_bytes, f);
}

/* Without a list of chunks, only the digest of the whole file verifies a part. That of a composed file cannot. */
static int pass_part_to_get(struct file_fetch *f, struct shoal_op *get, uint64_t size) {
    const struct shoal_file *file;
    if (shoal_file_info(get, &file) != 0) {
        return CLI_DONE; /* The first read returns that error. */
    }
    if (file->composed && !file->has_sse && !file->is_sealed) {
        return DELTA_UNUSABLE;
    }
    while (f->size < size && !interrupt_came(f->pass->down.interrupt_fd)) {
        const ssize_t got = pread(f->temp.fd, f->worker->block, MIN(size - f->size, UPLOAD_BLOCK), (off_t)f->size);
        if (got <= 0) {
            return DELTA_UNUSABLE;
        }
        TRY(transfer_report(&f->pass->down, get, shoal_get_have(get, f->worker->block, (size_t)got)));
        TRY(count_bytes(f, f->worker->block, (size_t)got));
    }
    return cut_part(f);
}

static int read_get(struct file_fetch *f, struct shoal_op *get) {
    const uint8_t *bytes;
    size_t size;
    int rc;
    while ((rc = shoal_read(get, &bytes, &size)) == 0) {
        TRY(take_bytes(f, bytes, size));
    }
    if (rc == SHOAL_ERR_CORRUPT && f->kept_bytes > 0) {
        return DELTA_UNUSABLE;
    }
    return rc == SHOAL_ERR_NOT_FOUND ? item_fail(f->item, ESTALE) : transfer_report(&f->pass->down, get, rc);
}

/* A later version could be newer than the bookmark. Returns DELTA_UNUSABLE if the part is wrong. */
static int get_listed_version(struct file_fetch *f) {
    struct stat st = {0};
    if (f->is_resumable && fstat(f->temp.fd, &st) != 0) {
        return item_fail(f->item, errno);
    }
    const uint64_t offset = MIN((uint64_t)st.st_size, f->stored->size);
    struct shoal_op *get = shoal_get(
        f->worker->shoal, f->stored->name,
        SHOAL_OPTIONS(shoal_get_options, .version = f->stored->version, .offset = offset, .resume = offset > 0));
    int exit_code = offset > 0 ? pass_part_to_get(f, get, offset) : CLI_DONE;
    if (exit_code == CLI_DONE) {
        exit_code = read_get(f, get);
    }
    shoal_op_free(get);
    return exit_code;
}

/* It sets the digest of the content, which the listing may lack. */
static int receive(struct file_fetch *f, struct folder_delta *delta) {
    struct shoal_digest digest;
    f->size = f->kept_bytes = f->item->missing_bytes = 0;
    f->space_error = 0;
    f->hasher = shoal_hasher_new();
    CHECK(f->hasher);
    const int exit_code = delta ? read_delta(f, delta) : get_listed_version(f);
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
    error = flush_file(item->flush, f->temp.fd);
    if (error != 0) {
        return error;
    }
    if (fstat(f->temp.fd, &st) != 0) {
        return errno;
    }
    if (item->mode == MODE_UNKNOWN && !(volume->limits & VOLUME_NO_MODES)) {
        item->mode = st.st_mode & ACCESSPERMS;
    }
    return 0;
}

/* The file begins in its own directory, whose default ACL and group it then inherits. Returns an errno. */
static int open_file(struct file_fetch *f) {
    const bool starts_private = SYS_HAS_MODES && f->item->mode != MODE_UNKNOWN;
    const int error = temp_file_open(&f->temp, f->parent, starts_private ? 0600 : 0666);
    if (error != 0 || !f->is_resumable) {
        return error;
    }
    return part_open(f->pass->sync, f->item, &f->temp);
}

/* Returns an errno. */
static int finish_file(struct file_fetch *f) {
    if ((f->stored->metadata.flags & METADATA_SPARSE) && ftruncate(f->temp.fd, (off_t)f->size) != 0) {
        return errno;
    }
    const int error = describe_file(f);
    if (error != 0) {
        return error;
    }
    char part[PARTIAL_NAME_SIZE];
    part_name(f->pass->sync, f->item, part);
    return temp_file_commit(&f->temp, f->pass->sync->swap, f->item->flush == FLUSH_SHARED ? part : f->slot);
}

static int write_file(struct file_fetch *f, struct folder_delta *delta) {
    int error = open_file(f);
    int exit_code = error ? item_fail(f->item, error) : receive(f, delta);
    if (exit_code == CLI_DONE) {
        error = finish_file(f);
        exit_code = error ? item_fail(f->item, error) : CLI_DONE;
    }
    const bool is_part_wrong = exit_code == DELTA_UNUSABLE && !delta;
    if (f->is_resumable && f->item->state == ITEM_OPEN && !is_part_wrong) {
        part_keep(&f->temp);
    }
    temp_file_close(&f->temp);
    return exit_code;
}

static int download(struct file_fetch *f) {
    int exit_code = write_file(f, NULL);
    if (exit_code == DELTA_UNUSABLE) {
        f->is_resumable = false;
        exit_code = write_file(f, NULL);
    }
    if (exit_code == CLI_DONE) {
        f->pass->down.already_stored += f->kept_bytes;
    }
    return exit_code;
}

static int reuse_or_download(struct file_fetch *f) {
    struct reuse_candidates candidates = reuse_find(&f->pass->reusable, f->stored);
    struct folder_delta delta;
    int exit_code = DELTA_UNUSABLE;
    f->is_resumable = part_is_resumable(f->pass->sync, f->item);
    candidates.has_start = f->item->received_bytes > 0;
    if (folder_delta_plan(&delta, &f->pass->down, f->worker, f->stored, &candidates)) {
        exit_code = write_file(f, &delta);
    }
    if (exit_code == CLI_DONE) {
        f->pass->down.already_stored += f->size - delta.downloaded;
    }
    folder_delta_release(&delta);
    return exit_code == DELTA_UNUSABLE ? download(f) : exit_code;
}

static void install_or_await_flush(const struct two_way_pass *pass, struct merge_item *item, const char *slot) {
    if (item->flush == FLUSH_SHARED) {
        item->flush = FLUSH_AWAITED;
    } else {
        local_install(pass, item, slot);
    }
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
    if (item->state == ITEM_FAILED && part_is_resumable(pass->sync, item)) {
        part_remove(pass->sync, item); /* This disk may never take the file. */
    }
    item->received_bytes = f.size;
    progress_finish(&pass->down.progress, (struct progress_amount){1, f.stored->size});
    if (item->state != ITEM_OPEN) {
        (void)unlinkat(pass->sync->swap, f.slot, 0);
    } else if (exit_code != CLI_DONE) {
        item->state = ITEM_FAILED;
    } else {
        install_or_await_flush(pass, item, f.slot);
    }
    return exit_code;
}

static bool is_download(struct merge_item *item) {
    return merge_is_due(item, false) && step_downloads(item->step) && !item_entry(item)->is_directory;
}

/* ---- small files that share a flush ------------------------------------------------------------------------------ */

static bool is_in_group(struct merge_item *item) {
    return is_download(item) && item->flush == FLUSH_SHARED;
}

/* Returns the end of the group that begins at `first`. */
static struct merge_item *choose_group(struct two_way_pass *pass, struct merge_item *first, size_t *ret_count) {
    struct merge_item *item = first;
    *ret_count = 0;
    for (uint64_t bytes = 0; item != merge_end(&pass->merge) && bytes < GROUP_BYTES; item++) {
        const struct tree_entry *stored = item->entry[SIDE_STORED];
        if (is_download(item) && !S_ISLNK(stored->metadata.mode) && flush_is_small(stored->size)) {
            item->flush = FLUSH_SHARED;
            bytes += stored->size;
            ++*ret_count;
        }
    }
    return item;
}

/* Takes the errno of its flush. */
static void install_part(const struct two_way_pass *pass, struct merge_item *item, int error) {
    const struct two_way *sync = pass->sync;
    char part[PARTIAL_NAME_SIZE], slot[SLOT_NAME_SIZE];
    part_name(sync, item, part);
    local_name_slot(item, slot);
    if (error == 0 && renameat(sync->swap, part, sync->swap, slot) == 0) {
        local_install(pass, item, slot);
        return;
    }
    (void)item_fail(item, error != 0 ? error : errno);
    part_remove(sync, item);
}

/* It installs the complete files even if the rest was not tried. */
static int fetch_group(struct two_way_pass *pass, struct merge_item **next) {
    struct merge_item *first = *next;
    size_t count;
    *next = choose_group(pass, first, &count);
    const struct shared_flush flush = flush_begin(pass->sync, count);
    const int exit_code =
        flush_kind(flush) == FLUSH_SHARED ? pass_run_workers(pass, is_in_group, fetch_file) : CLI_DONE;
    const int error = flush_end(flush);
    for (struct merge_item *item = first; item != *next; item++) {
        if (item->flush == FLUSH_AWAITED) {
            install_part(pass, item, error);
        }
        item->flush = FLUSH_OWN;
    }
    return exit_code;
}

static int fetch_all(struct two_way_pass *pass) {
    for (struct merge_item *next = merge_first(&pass->merge); next != merge_end(&pass->merge);) {
        TRY(fetch_group(pass, &next));
    }
    return pass_run_workers(pass, is_download, fetch_file);
}

int fetch_files(struct two_way_pass *pass) {
    struct transfer *down = &pass->down;
    plan_free_actions(&down->plan);
    EACH_ITEM(item, pass) {
        item->flush = FLUSH_OWN;
        if (is_download(item)) {
            plan_add_action(&down->plan, ACTION_TRANSFER, item->entry[SIDE_STORED]);
        }
    }
    if (down->plan.count == 0) {
        return CLI_DONE;
    }
    reuse_index_init(&pass->reusable, down, reuse_may_help(down), true);
    const int exit_code = fetch_all(pass);
    reuse_index_release(&pass->reusable);
    progress_clear(&down->progress);
    return exit_code;
}
