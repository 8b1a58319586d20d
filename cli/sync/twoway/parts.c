/* See parts_internal.h. */
#include "cli/sync/twoway/parts_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/sync/twoway/flush_internal.h"
#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/list/scan.h"
#include "crypto/minmax.h"
#include "crypto/prefix.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define PART_START ".part-"

bool part_is_resumable(const struct two_way *sync, const struct merge_item *item) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    return sync->has_lock && stored && !flush_is_small(stored->size);
}

/* The lock of a network disk may not exclude other machines. */
static uint64_t tag_of(const struct two_way *sync, const struct merge_item *item) {
    return item->key ^ item->stamp[SIDE_STORED] ^ base_path_key(sync->host);
}

void part_name(const struct two_way *sync, const struct merge_item *item, char out[PARTIAL_NAME_SIZE]) {
    (void)snprintf(out, PARTIAL_NAME_SIZE, PART_START "%016" PRIx64 "-%016" PRIx64, item->key, tag_of(sync, item));
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static bool has_same_acl(int a, int b) {
    struct file_metadata of_a = {0}, of_b = {0};
    const int error = metadata_read_acl((struct metadata_file){.fd = a}, &of_a);
    const bool is_same =
        metadata_read_acl((struct metadata_file){.fd = b}, &of_b) == error && metadata_same_xattrs(&of_a, &of_b);
    metadata_release(&of_a);
    metadata_release(&of_b);
    return is_same;
}

/* The directory may pass on another group or ACL by now, and a complete part has the access of the file that it was to
 * replace. Returns whether the part is like a new file. */
static bool reset_access(int part, int new_file) {
    struct stat st, wanted;
    if (fstat(part, &st) != 0 || fstat(new_file, &wanted) != 0 || !S_ISREG(st.st_mode)) {
        return false;
    }
    if (st.st_mode != wanted.st_mode && (!SYS_HAS_MODES || fchmod(part, wanted.st_mode & ALLPERMS) != 0)) {
        return false;
    }
    return st.st_uid == wanted.st_uid && st.st_gid == wanted.st_gid && has_same_acl(part, new_file);
}

static int open_by_name(const struct temp_file *part) {
    return openat(part->directory, part->name, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
}

int part_open(const struct two_way *sync, const struct merge_item *item, struct temp_file *temp) {
    struct temp_file part = {.directory = sync->swap, .is_named = true};
    part_name(sync, item, part.name);
    part.fd = open_by_name(&part);
    if (part.fd < 0 || !reset_access(part.fd, temp->fd)) {
        sys_close(part.fd);
        const int error = temp_file_commit(temp, sync->swap, part.name);
        if (error != 0) {
            return error;
        }
        part.fd = open_by_name(&part);
    }
    const int error = part.fd < 0 ? errno : 0;
    temp_file_close(temp);
    *temp = part;
    return error;
}

void part_keep(struct temp_file *temp) {
    temp->is_named = false;
}

/* ---- removing ---------------------------------------------------------------------------------------------------- */

void part_remove(const struct two_way *sync, const struct merge_item *item) {
    char name[PARTIAL_NAME_SIZE];
    part_name(sync, item, name);
    (void)unlinkat(sync->swap, name, 0);
}

struct part_sweep {
    const struct two_way *sync;
    struct key_set *own_claims; /* or NULL */
    struct key_set *judged;     /* Only the parts with these keys may go; NULL stands for all. */
    struct key_set kept;        /* tags */
};

static bool must_stay(struct part_sweep *sweep, const char *name) {
    char *rest;
    const uint64_t key = strtoull(name + strlen(PART_START), &rest, 16);
    const bool is_own = sweep->own_claims && key_set_has(sweep->own_claims, key);
    if (!is_own && background_has_claimed(sweep->sync, key)) {
        return true;
    }
    if (sweep->judged && !key_set_has(sweep->judged, key)) {
        return true;
    }
    return *rest == '-' && key_set_has(&sweep->kept, strtoull(rest + 1, NULL, 16));
}

static uint64_t remove_parts(struct part_sweep *sweep) {
    const int swap = sweep->sync->swap;
    struct tree_entries names = {0};
    uint64_t bytes = 0;
    (void)scan_names(swap, &names);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.all[i]->path;
        struct stat st;
        if (!starts_with(name, PART_START) || must_stay(sweep, name)) {
            continue;
        }
        if (fstatat(swap, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && unlinkat(swap, name, 0) == 0) {
            bytes += (uint64_t)st.st_blocks * STAT_BLOCK_SIZE;
        }
    }
    entries_release(&names);
    key_set_clear(&sweep->kept);
    return bytes;
}

static bool resumes_now(const struct two_way *sync, struct merge_item *item) {
    return merge_is_due(item, false) && step_downloads(item->step) && part_is_resumable(sync, item);
}

static bool may_resume_later(const struct two_way *sync, const struct merge_item *item) {
    if (item->state == ITEM_DONE || item->state == ITEM_LEFT_OUT || item->state == ITEM_FORBIDDEN) {
        return false;
    }
    const bool has_other_step = item->state == ITEM_OPEN && item->step != STEP_WAIT && !step_downloads(item->step);
    return !has_other_step && part_is_resumable(sync, item);
}

/* A path that both sides lack has no item. */
static void remove_needless(struct two_way_pass *pass) {
    struct key_set listed = {0};
    struct part_sweep sweep = {.sync = pass->sync, .judged = pass->up.is_partial ? &listed : NULL};
    EACH_ITEM(item, pass) {
        if (sweep.judged) {
            key_set_add(&listed, item->key);
        }
        if (may_resume_later(pass->sync, item)) {
            key_set_add(&sweep.kept, tag_of(pass->sync, item));
        }
    }
    for (size_t i = 0; sweep.judged && i < pass->scope.paths.count; i++) {
        key_set_add(&listed, rows_key((struct row_path){pass->scope.paths.all[i]->path, false}));
    }
    (void)remove_parts(&sweep);
    key_set_clear(&listed);
}

static uint64_t size_of_part(const struct two_way *sync, const struct merge_item *item) {
    char name[PARTIAL_NAME_SIZE];
    struct stat st;
    part_name(sync, item, name);
    if (fstatat(sync->swap, name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return 0;
    }
    return MIN((uint64_t)st.st_size, item->entry[SIDE_STORED]->size);
}

/* A pass in the background has an old listing, which lacks most files. */
void parts_review(struct two_way_pass *pass) {
    if (!pass->is_background) {
        remove_needless(pass);
    }
    EACH_ITEM(item, pass) {
        if (resumes_now(pass->sync, item)) {
            item->received_bytes = size_of_part(pass->sync, item);
        }
    }
}

uint64_t parts_remove_idle(struct two_way_pass *pass) {
    struct part_sweep sweep = {.sync = pass->sync, .own_claims = &pass->claimed};
    EACH_ITEM(item, pass) {
        if (resumes_now(pass->sync, item)) {
            key_set_add(&sweep.kept, tag_of(pass->sync, item));
        }
    }
    return remove_parts(&sweep);
}

uint64_t parts_remove_all(const struct two_way *sync) {
    return remove_parts(&(struct part_sweep){.sync = sync});
}
