/* What the mount knows of the group's state: recent inodes, and blocks of the open files. Responses may arrive out of
 * order, so the counters in an inode decide which one is newer. */
#include <stdlib.h>

#include "crypto/check.h"
#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"

#define CACHED_BYTES_MAX ((size_t)48 << 20) /* blocks that are being loaded may exceed it */

/* ---- blocks ---- */

struct cached_block *block_find(const struct mount_file *file, uint64_t index) {
    struct cached_block *block = LIST_FIRST(&file->cached);
    while (block && block->index != index) {
        block = LIST_NEXT(block, file_link);
    }
    return block;
}

void block_used(struct cached_block *block) {
    struct mount *mount = block->file->mount;
    if (block->is_ahead) {
        mount->now.blocks_ahead--;
    }
    block->is_ahead = false;
    TAILQ_REMOVE(&mount->cached, block, link);
    TAILQ_INSERT_TAIL(&mount->cached, block, link);
}

void block_free(struct cached_block *block) {
    if (!block) {
        return;
    }

    struct mount *mount = block->file->mount;
    CHECK(mount->now.cached_bytes >= block->cost);
    mount->now.cached_bytes -= block->cost;
    if (block->is_ahead) {
        mount->now.blocks_ahead--;
    }
    TAILQ_REMOVE(&mount->cached, block, link);
    LIST_REMOVE(block, file_link);
    client_op_free(block->load);
    buf_release(&block->copy);
    free(block);
}

struct cached_block *block_new(struct mount_file *file, uint64_t index, size_t cost) {
    struct mount *mount = file->mount;
    struct cached_block *block = TAILQ_FIRST(&mount->cached);
    struct cached_block *next;
    cost += sizeof(*block);

    /* Evict the least recently used blocks, except those that are still loading. */
    for (; block && mount->now.cached_bytes + cost > CACHED_BYTES_MAX; block = next) {
        next = TAILQ_NEXT(block, link);
        if (block->is_loaded) {
            block_free(block);
        }
    }

    block = calloc(1, sizeof(*block));
    if (!block) {
        return NULL;
    }
    *block = (struct cached_block){.file = file, .index = index, .cost = cost};
    buf_init(&block->copy, FS_PATCHES_SIZE_MAX);
    TAILQ_INSERT_TAIL(&mount->cached, block, link);
    LIST_INSERT_HEAD(&file->cached, block, file_link);
    mount->now.cached_bytes += cost;
    return block;
}

void block_update(struct cached_block *block, struct space_bytes patches) {
    if (!block || !block->is_loaded || block->error != 0) {
        block_free(block); /* its response may be from before the commit */
        return;
    }

    struct mount *mount = block->file->mount;
    if (block->load) {
        buf_append(&block->copy, block->patches.bytes, block->patches.size);
        client_op_free(block->load);
        block->load = NULL;
    }
    fs_patches_merge(&block->copy, patches);
    block->patches = fs_bytes_of(&block->copy);
    mount->now.cached_bytes += sizeof(*block) + block->copy.capacity - block->cost;
    block->cost = sizeof(*block) + block->copy.capacity;
    if (block->copy.error || mount->now.cached_bytes > CACHED_BYTES_MAX) {
        block_free(block);
    }
}

void blocks_drop(struct mount_file *file) {
    for (struct cached_block *block = LIST_FIRST(&file->cached), *next; block; block = next) {
        next = LIST_NEXT(block, file_link);
        block_free(block);
    }
    mount_wake(file->mount); /* reads start their loads again */
}

/* ---- inodes ---- */

struct mount_slot *slot_find(const struct mount *mount, uint64_t number) {
    struct mount_slot *slot = &mount->slots[number % MOUNT_SLOTS];
    if (number == 0 || slot->inode.number != number) {
        return NULL;
    }
    return slot;
}

const struct fs_inode *call_cached_inode(const struct mount_call *call) {
    if (call->is_requesting) {
        return NULL;
    }
    const struct mount_slot *slot = slot_find(call->mount, call->in.inode);
    if (!slot || slot->valid_until_ms <= mount_now_ms(call->mount)) {
        return NULL;
    }
    return &slot->inode;
}

/* Updates an open file from a newer inode. `own` is the number of content changes that this mount's request has made.
 * If the counter has grown by more, the cached blocks lack some change, and are dropped. */
static void file_learn(struct mount_file *file, const struct fs_inode *inode, unsigned own) {
    if (inode->change <= file->inode.change) {
        return;
    }
    if (inode->content > file->inode.content + own) {
        blocks_drop(file);
    } else if (file->paged == file->inode.content) {
        file->paged = inode->content; /* the caller's pages have its own writes */
    }
    file->inode = *inode;
    /* The commit of earlier writes must not set the change time back. */
    file->dirty->now_ns = MAX(file->dirty->now_ns, inode->changed_ns);
}

struct fs_inode mount_learn(struct mount *mount, const struct fs_inode *inode, uint64_t sent_ms, unsigned own) {
    const struct fs_inode learned = *inode; /* dropping a block may free the response */
    struct mount_file *file = file_find(mount, learned.number);
    struct mount_slot *slot = &mount->slots[learned.number % MOUNT_SLOTS];
    if (file) {
        file_learn(file, &learned, own);
    }
    const struct fs_inode *newest = file ? &file->inode : &learned;
    if (learned.number == 0) {
        return *newest;
    }
    /* Do not evict another inode while the caller may have its name cached, because an open needs the slot. */
    if (slot->inode.number != learned.number && slot->named_until_ms > mount_now_ms(mount)) {
        return *newest;
    }

    if (slot->inode.number != learned.number) {
        *slot = (struct mount_slot){0};
    } else if (newest->content > slot->inode.content + own && newest->size != slot->inode.size) {
        slot->is_resized = true;
    }
    if (newest->change >= slot->inode.change) {
        slot->inode = *newest;
    }
    slot->valid_until_ms = MAX(sent_ms + MOUNT_VALID_MS, slot->valid_until_ms);
    return slot->inode;
}
