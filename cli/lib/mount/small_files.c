/* Reads small files ahead, by the rule of read_ahead.c. The contents need no lease, because each is used only with the
 * `change` counter at which it was read. */
#include "cli/lib/mount/internal.h"

#define AHEAD_BYTES_MAX (128 * 1024)
#define MEDIUM_BYTES_MAX (512 * 1024)             /* of a batch, before its last file */
#define MEDIUM_FILES_MAX (MOUNT_MEDIUM_FILES / 3) /* two batches and the rest of a third may be unread */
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

/* The open of a larger file needs a request only if its attributes may say that it is encrypted. */
static bool needs_contents(const struct fs_inode *inode) {
    const bool may_be_encrypted = (inode->mode & FS_TYPE) == FS_FILE && inode->xattr_bytes != 0;
    return is_small(inode) || may_be_encrypted;
}

static bool is_unread(const struct mount *mount, const struct mount_slot *slot) {
    const bool needs_request = needs_contents(&slot->inode) || is_medium_file(mount, &slot->inode);
    return needs_request && !seems_paged(mount, slot) && !is_ahead(mount, slot);
}

struct choice {
    uint8_t inodes[CHOSEN_BYTES_MAX];
    size_t size;
    uint64_t bytes;
    uint64_t medium_files, medium_bytes;
};

static void add_file(struct mount *mount, struct mount_slot *slot, struct choice *choice) {
    if (needs_contents(&slot->inode)) {
        put_u64(choice->inodes + choice->size, slot->inode.number);
        choice->size += sizeof(uint64_t);
        choice->bytes += is_small(&slot->inode) ? slot->inode.size : 0;
    }
    if (is_medium_file(mount, &slot->inode)) {
        medium_file_load(mount, slot->inode.number);
        choice->medium_files++;
        choice->medium_bytes += slot->inode.size;
    }
    slot->ahead = mount->batches_ahead + 1;
}

/* Assigns the file to the next batch, if it is unread. Returns false once that is full. Accepts NULL. */
static bool choose(struct mount *mount, struct mount_slot *slot, struct choice *choice) {
    if (slot && is_unread(mount, slot)) {
        add_file(mount, slot, choice);
    }
    if (choice->medium_files == MEDIUM_FILES_MAX || choice->medium_bytes >= MEDIUM_BYTES_MAX) {
        return false;
    }
    return choice->bytes < AHEAD_BYTES_MAX && choice->size < CHOSEN_BYTES_MAX;
}

/* The files of the same directory come first, because a program may take them in any order. */
static void choose_files(struct mount *mount, const struct mount_slot *first, struct choice *choice) {
    struct cache_walk walk = cache_walk_from(mount, first);
    const size_t count = walk.names ? names_count(walk.names) : 0;
    for (size_t i = 0; i < count; i++) {
        if (!choose(mount, slot_find(mount, names_at(walk.names, (walk.at + i) % count)->inode), choice)) {
            return;
        }
    }
    struct mount_slot *slot = cache_walk_next(mount, &walk);
    while (slot && choose(mount, slot, choice)) {
        slot = cache_walk_next(mount, &walk);
    }
}

/* If the request fails, each of its files is opened singly. */
static void begin_batch(struct mount *mount, const struct mount_slot *first) {
    struct choice choice = {0};
    choose_files(mount, first, &choice);
    if (choice.size == 0 && choice.medium_files == 0) {
        return;
    }
    mount->batches_ahead++;
    struct ahead_batch *batch = &mount->ahead[mount->batches_ahead % MOUNT_BATCHES_AHEAD];
    if (batch->is_loading) {
        mount_wake(mount);
    }
    client_op_free(batch->request);
    const struct fs_request request = {.op = FS_CONTENTS, .name = {choice.inodes, choice.size}};
    *batch = (struct ahead_batch){.request = choice.size > 0 ? mount_request(mount, &mount->op, &request) : NULL};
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

bool call_read_ahead(struct mount_call *call) {
    struct mount *mount = call->mount;
    const struct mount_slot *slot = slot_current(mount, call->in.inode);
    if (!slot || (call->in.flags & SHOAL_FS_WRITES)) {
        return true;
    }
    if (is_unread(mount, slot) && count_miss(names_current(mount, slot->directory, NULL), MISS_OPEN)) {
        begin_batch(mount, slot);
    }
    if (!is_ahead(mount, slot)) {
        return true;
    }

    /* The misses that a batch has saved count too, so the next one loads while the program reads this one. More at a
     * time would delay the polls on a slow link. */
    struct ahead_batch *batch = &mount->ahead[slot->ahead % MOUNT_BATCHES_AHEAD];
    call->waits = batch->is_loading;
    if (!call->waits && !seems_paged(mount, slot) && ++batch->opens == AHEAD_MISSES) {
        begin_batch(mount, slot);
    }
    return !call->waits;
}
