/* Reads small files ahead. A program that opens several in one directory is likely to open the others too. The
 * contents need no lease, because each is used only with the `change` counter at which it was read. */
#include "cli/lib/mount/internal.h"

#define SINGLE_OPENS 2 /* in a directory, before it is read ahead */
#define AHEAD_BYTES_MAX (128 * 1024)

bool small_file_find(const struct mount *mount, const struct fs_inode *inode, struct space_bytes *ret_patches) {
    const struct mount_slot *slot = slot_find(mount, inode->number);
    struct fs_content content;
    if (!slot || slot->ahead == 0) {
        return false;
    }
    const struct buf *batch = &mount->ahead[slot->ahead % MOUNT_BATCHES_AHEAD];
    struct rows_reader rows = fs_rows(&fs_content_schema, fs_bytes_of(batch), FS_CONTENTS_MAX);
    while (rows.offset < rows.size && rows_next(&rows, &content) == 0) {
        if (content.inode == inode->number && content.change == inode->change) {
            *ret_patches = content.patches;
            return true;
        }
    }
    return false;
}

static bool is_small(const struct fs_inode *inode) {
    return (inode->mode & FS_TYPE) == FS_FILE && inode->size > 0 && inode->size <= FS_PATCH_BYTES;
}

static bool seems_paged(const struct mount *mount, const struct mount_slot *slot) {
    return slot->paged == slot->inode.content && slot->page_losses == mount->page_losses;
}

/* The kernel drops pages without notice. If it lacks those of one file, it probably lacks those of the others too. */
void small_file_missed(const struct mount_file *file) {
    const struct mount_slot *slot = slot_find(file->mount, file->inode.number);
    if (slot && is_small(&slot->inode) && seems_paged(file->mount, slot)) {
        file->mount->page_losses++;
    }
}

static bool is_unread(const struct mount *mount, const struct mount_slot *slot) {
    const bool is_ahead = slot->ahead != 0 && slot->ahead + MOUNT_BATCHES_AHEAD > mount->batches_ahead;
    return is_small(&slot->inode) && !seems_paged(mount, slot) && !is_ahead;
}

/* Leaves the call's file and the unread ones after it in call->out. */
static void choose_files(struct mount_call *call, const struct cached_names *names) {
    const size_t count = names_count(names);
    uint64_t bytes = 0;
    size_t first = 0;
    while (first < count && names_at(names, first)->inode != call->in.inode) {
        first++;
    }
    for (size_t i = 0; i < count && bytes < AHEAD_BYTES_MAX && call->out.size < FS_CONTENTS_MAX * sizeof(uint64_t);
         i++) {
        struct mount_slot *slot = slot_find(call->mount, names_at(names, (first + i) % count)->inode);
        uint8_t number[sizeof(uint64_t)];
        if (slot && is_unread(call->mount, slot)) {
            put_u64(number, slot->inode.number);
            buf_append(&call->out, number, sizeof(number));
            bytes += slot->inode.size;
            slot->ahead = call->done;
        }
    }
}

/* Returns false if the open should fetch only its own file. `done` keeps the number of the batch. */
static bool begin_batch(struct mount_call *call) {
    const struct mount_slot *slot = slot_current(call->mount, call->in.inode);
    if (!slot || !is_unread(call->mount, slot) || (call->in.flags & SHOAL_FS_WRITES)) {
        return false;
    }
    struct cached_names *names = names_current(call->mount, slot->directory, NULL);
    if (!names) {
        return false;
    }
    names->opens++;
    if (names->opens <= SINGLE_OPENS) {
        return false;
    }
    call->done = ++call->mount->batches_ahead;
    choose_files(call, names);
    return true;
}

static void batch_failed(const struct mount_call *call) {
    for (size_t at = 0; at < call->out.size; at += sizeof(uint64_t)) {
        struct mount_slot *slot = slot_find(call->mount, get_u64(call->out.bytes + at));
        if (slot) {
            slot->ahead = 0;
        }
    }
}

bool call_read_ahead(struct mount_call *call) {
    if (!call->is_requesting && !begin_batch(call)) {
        return true;
    }
    if (!call_try(call, &(const struct fs_request){.op = FS_CONTENTS, .name = fs_bytes_of(&call->out)})) {
        return false;
    }
    if (call->response) {
        struct buf *batch = &call->mount->ahead[call->done % MOUNT_BATCHES_AHEAD];
        buf_release(batch);
        buf_init(batch, FS_DATA_MAX + FS_ROW_BYTES_MAX);
        buf_append(batch, call->response->data.bytes, call->response->data.size);
    } else {
        batch_failed(call);
    }
    return true;
}
