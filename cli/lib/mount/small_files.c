/* Reads small files ahead. A program that opens several in one directory is likely to open the others too. The
 * contents need no lease, because each is used only with the `change` counter at which it was read. */
#include "cli/lib/mount/internal.h"

#define SINGLE_OPENS 2 /* in a directory, before it is read ahead */
#define STREAK_OPENS 8 /* of files that were read ahead, after which the next directory is read ahead at once */
#define AHEAD_BYTES_MAX (128 * 1024)
#define CHOSEN_BYTES_MAX (FS_CONTENTS_MAX * sizeof(uint64_t))

bool small_file_find(const struct mount *mount, const struct fs_inode *inode, struct space_bytes *ret_patches) {
    const struct mount_slot *slot = slot_find(mount, inode->number);
    struct fs_content content;
    if (!slot || slot->ahead == 0) {
        return false;
    }
    const struct ahead_batch *batch = &mount->ahead[slot->ahead % MOUNT_BATCHES_AHEAD];
    struct rows_reader rows = fs_rows(&fs_content_schema, batch->contents, FS_CONTENTS_MAX);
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

static bool is_ahead(const struct mount *mount, const struct mount_slot *slot) {
    return slot->ahead != 0 && slot->ahead + MOUNT_BATCHES_AHEAD > mount->batches_ahead;
}

static bool is_unread(const struct mount *mount, const struct mount_slot *slot) {
    return is_small(&slot->inode) && !seems_paged(mount, slot) && !is_ahead(mount, slot);
}

/* Chooses the first unread files from this one on, and assigns them to the next batch. Returns the size of `out`. */
static size_t choose_files(struct mount *mount, const struct cached_names *names, uint64_t inode,
                           uint8_t out[CHOSEN_BYTES_MAX]) {
    const size_t count = names_count(names);
    uint64_t bytes = 0;
    size_t first = 0, size = 0;
    while (first < count && names_at(names, first)->inode != inode) {
        first++;
    }
    for (size_t i = 0; i < count && bytes < AHEAD_BYTES_MAX && size < CHOSEN_BYTES_MAX; i++) {
        struct mount_slot *slot = slot_find(mount, names_at(names, (first + i) % count)->inode);
        if (slot && is_unread(mount, slot)) {
            put_u64(out + size, slot->inode.number);
            size += sizeof(uint64_t);
            bytes += slot->inode.size;
            slot->ahead = mount->batches_ahead + 1;
        }
    }
    return size;
}

/* If the request fails, each of its files is opened singly. */
static void begin_batch(struct mount *mount, const struct cached_names *names, uint64_t inode) {
    uint8_t chosen[CHOSEN_BYTES_MAX];
    const size_t size = choose_files(mount, names, inode, chosen);
    if (size == 0) {
        return;
    }
    mount->batches_ahead++;
    struct ahead_batch *batch = &mount->ahead[mount->batches_ahead % MOUNT_BATCHES_AHEAD];
    if (batch->is_loading) {
        mount_wake(mount);
    }
    client_op_free(batch->request);
    const struct fs_request request = {.op = FS_CONTENTS, .name = {chosen, size}};
    *batch = (struct ahead_batch){.request = mount_request(mount, &mount->op, &request)};
    batch->is_loading = batch->request && batch->request->status == CLIENT_PENDING;
}

void small_files_step(struct mount *mount) {
    for (struct ahead_batch *batch = mount->ahead; batch < mount->ahead + MOUNT_BATCHES_AHEAD; batch++) {
        const struct fs_response *response = NULL;
        if (!batch->is_loading || batch->request->status == CLIENT_PENDING) {
            continue;
        }
        batch->is_loading = false;
        if (mount_take_response(mount, batch->request, &response) == 0 && response->refusal == FS_OK) {
            batch->contents = response->data;
        }
        mount_wake(mount);
    }
}

/* A program that has used one batch well is likely to read the next directory too. */
static void open_missed(struct mount *mount, struct cached_names *names, uint64_t inode) {
    names->opens++;
    if (names->opens > SINGLE_OPENS || mount->opens_ahead >= STREAK_OPENS) {
        begin_batch(mount, names, inode);
    }
    mount->opens_ahead = 0;
}

/* The next batch loads while the program reads this one. More at a time would delay the polls on a slow link. */
static void open_hit(struct mount *mount, const struct cached_names *names, const struct mount_slot *slot) {
    struct ahead_batch *batch = &mount->ahead[slot->ahead % MOUNT_BATCHES_AHEAD];
    mount->opens_ahead++;
    batch->opens++;
    if (batch->opens == SINGLE_OPENS) {
        begin_batch(mount, names, slot->inode.number);
    }
}

bool call_read_ahead(struct mount_call *call) {
    struct mount *mount = call->mount;
    const struct mount_slot *slot = slot_current(mount, call->in.inode);
    if (!slot || (call->in.flags & SHOAL_FS_WRITES)) {
        return true;
    }
    struct cached_names *names = names_current(mount, slot->directory, NULL);
    if (names && is_unread(mount, slot)) {
        open_missed(mount, names, call->in.inode);
    }
    if (!is_ahead(mount, slot)) {
        return true;
    }
    call->waits = mount->ahead[slot->ahead % MOUNT_BATCHES_AHEAD].is_loading;
    if (names && !call->waits && !seems_paged(mount, slot)) {
        open_hit(mount, names, slot);
    }
    return !call->waits;
}
