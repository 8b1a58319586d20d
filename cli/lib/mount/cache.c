/* What the mount knows of the group's state: recent inodes, and blocks of the open files. Responses may arrive out of
 * order, so the counters in an inode decide which one is newer. */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"

#define CACHED_BYTES_MAX ((size_t)48 << 20) /* blocks that are being loaded may exceed it */

/* ---- blocks ---- */

struct cached_block *block_find(const struct mount_file *file, uint64_t offset, uint32_t size) {
    const uint64_t index = offset / FS_BLOCK, from = offset % FS_BLOCK;
    struct cached_block *block = LIST_FIRST(&file->cached);
    while (block && (block->index != index || from < block->from || from + size > block->to)) {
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
    *block = (struct cached_block){.file = file, .index = index, .to = FS_BLOCK, .cost = cost};
    buf_init(&block->copy, FS_PATCHES_SIZE_MAX);
    TAILQ_INSERT_TAIL(&mount->cached, block, link);
    LIST_INSERT_HEAD(&file->cached, block, file_link);
    mount->now.cached_bytes += cost;
    return block;
}

static void block_update(struct cached_block *block, struct space_bytes patches) {
    if (!block->is_loaded || block->error != 0) {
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

/* A part gets the patches beyond its bytes too, so it is dropped if they are much larger. */
void blocks_update(struct mount_file *file, uint64_t index, const struct buf *patches) {
    for (struct cached_block *block = LIST_FIRST(&file->cached), *next; block; block = next) {
        next = LIST_NEXT(block, file_link);
        if (block->index != index) {
            continue;
        }
        if (patches && patches->size <= 2 * (size_t)(block->to - block->from)) {
            block_update(block, fs_bytes_of(patches));
        } else {
            block_free(block);
        }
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

static bool is_undropped(const struct mount *mount, const struct mount_slot *slot, uint64_t tick) {
    return tick > MAX(slot->dropped_tick, mount->leases.dropped_tick);
}

/* The mount's own changes recall none of its leases, and other clients may see them before their responses arrive. */
static bool is_changing(const struct mount_call *call) {
    return call->is_requesting && call->sent.holder != 0 && fs_is_change(&call->sent);
}

static bool changes_names(const struct mount_call *call) {
    const uint8_t op = call->sent.op;
    return op == FS_CREATE || op == FS_LINK || op == FS_REMOVE || op == FS_RENAME;
}

struct mount_slot *slot_current(const struct mount *mount, uint64_t number) {
    struct mount_slot *slot = slot_find(mount, number);
    const struct mount_call *call;
    if (!slot || mount_now_ms(mount) < slot->valid_until_ms) {
        return slot;
    }
    if (!leases_are_valid(mount) || !is_undropped(mount, slot, slot->leased_tick)) {
        return NULL;
    }
    LIST_FOREACH(call, &mount->calls, link) {
        if (is_changing(call) && !changes_names(call) && call->sent.inode == number) {
            return NULL;
        }
    }
    return slot;
}

static bool concerns(const struct mount_call *call, uint64_t directory, const char *name) {
    const bool is_source = call->sent.inode == directory && (!name || strcmp(name, call->names[0]) == 0);
    const bool is_target = call->sent.to_inode == directory && (!name || strcmp(name, call->names[1]) == 0);
    return is_source || is_target;
}

struct cached_names *names_current(const struct mount *mount, uint64_t directory, const char *name) {
    const struct mount_slot *slot = slot_current(mount, directory);
    const struct mount_call *call;
    if (!slot || slot->inode.links == 0) {
        return NULL;
    }
    LIST_FOREACH(call, &mount->calls, link) {
        if (is_changing(call) && concerns(call, directory, name)) {
            return NULL;
        }
    }
    return slot->names;
}

const struct fs_inode *call_cached_inode(const struct mount_call *call) {
    if (call->is_requesting) {
        return NULL;
    }
    const struct mount_slot *slot = slot_current(call->mount, call->in.inode);
    return slot ? &slot->inode : NULL;
}

/* Updates an open file from a newer inode. `own` is the number of content changes that this mount's request has made.
 * If the counter has grown by more, the cached blocks lack some change, and are dropped. */
static void file_learn(struct mount_file *file, const struct fs_inode *inode, unsigned own) {
    if (inode->change <= file->inode.change) {
        return;
    }
    file->has_rival |= inode->content > file->inode.content + (file->commit ? 1 : own);
    if (inode->content > file->inode.content + own) {
        blocks_drop(file);
    } else { /* The caller's pages have its own writes. */
        file->paged = file->paged == file->inode.content ? inode->content : file->paged;
        file->pages.content = file->pages.content == file->inode.content ? inode->content : file->pages.content;
    }
    file->inode = *inode;
    file->mount->keep.has_orphans |= inode->links == 0;
    /* The commit of earlier writes must not set the change time back. */
    file->dirty->now_ns = MAX(file->dirty->now_ns, inode->changed_ns);
}

/* Without the inode's counters, a late response could pass for current, so this counts as a drop. */
static void slot_evict(struct mount *mount, struct mount_slot *slot) {
    if (slot->inode.number != 0) {
        lease_drop(mount, slot->inode.number);
    }
    names_drop(mount, slot);
    xattr_names_drop(mount, slot);
    *slot =
        (struct mount_slot){.dropped_tick = slot->dropped_tick, .was_open = slot->was_open, .had_acl = slot->had_acl};
}

void root_forget(struct mount *mount) {
    slot_evict(mount, &mount->slots[FS_ROOT]);
}

struct fs_inode mount_learn(struct mount *mount, const struct fs_inode *inode, unsigned own) {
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
        slot_evict(mount, slot);
    }
    if (newest->content > slot->inode.content + own) {
        names_drop(mount, slot);
        slot->ahead = 0;
    }
    if (newest->change >= slot->inode.change) {
        slot->inode = *newest;
    }
    return slot->inode;
}

/* A recall may overtake the response that carries its lease. */
struct fs_inode mount_learn_leased(struct mount *mount, const struct fs_inode *inode, uint64_t holder, uint64_t tick) {
    const bool is_leased = holder != 0 && is_undropped(mount, &mount->slots[inode->number % MOUNT_SLOTS], tick);
    const struct fs_inode newest = mount_learn(mount, inode, 0);
    struct mount_slot *slot = slot_find(mount, newest.number);
    if (slot && is_leased && newest.change == inode->change) {
        slot->leased_tick = ++mount->leases.tick;
    }
    return newest;
}

struct fs_inode call_learn(struct mount_call *call, const struct fs_inode *inode) {
    struct mount *mount = call->mount;
    const struct fs_inode newest = mount_learn_leased(mount, inode, call->sent.holder, call->sent_tick);
    struct mount_slot *slot = slot_find(mount, newest.number);
    if (slot && mount->options.snapshot != 0) {
        slot->valid_until_ms = UINT64_MAX;
    } else if (slot && mount->flat) {
        slot->valid_until_ms = MAX(call->sent_ms + MOUNT_VALID_MS, slot->valid_until_ms);
    }
    return newest;
}
