/* What the mount knows of the group's state: recent inodes, and blocks of the open files. Responses may arrive out of
 * order, so the counters in an inode decide which one is newer. */
#include <stdlib.h>

#include "crypto/check.h"
#include "cli/lib/mount/internal.h"

#define CACHED_BYTES_MAX ((size_t)48 << 20) /* blocks that are being loaded may exceed it */

/* ---- blocks ---- */

struct cached_block *block_find(const struct mount_file *f, uint64_t index) {
    struct cached_block *b = LIST_FIRST(&f->cached);
    while (b && b->index != index) {
        b = LIST_NEXT(b, file_link);
    }
    return b;
}

void block_used(struct cached_block *b) {
    struct mount *m = b->file->mount;
    m->now.blocks_ahead -= b->is_ahead;
    b->is_ahead = false;
    TAILQ_REMOVE(&m->cached, b, link);
    TAILQ_INSERT_TAIL(&m->cached, b, link);
}

void block_free(struct cached_block *b) {
    if (!b) {
        return;
    }
    struct mount *m = b->file->mount;
    CHECK(m->now.cached_bytes >= b->cost);
    m->now.cached_bytes -= b->cost;
    m->now.blocks_ahead -= b->is_ahead;
    TAILQ_REMOVE(&m->cached, b, link);
    LIST_REMOVE(b, file_link);
    client_op_free(b->load);
    buf_release(&b->copy);
    free(b);
}

struct cached_block *block_new(struct mount_file *f, uint64_t index, size_t cost) {
    struct mount *m = f->mount;
    struct cached_block *b = TAILQ_FIRST(&m->cached), *next;
    cost += sizeof(*b);
    for (; b && m->now.cached_bytes + cost > CACHED_BYTES_MAX; b = next) {
        next = TAILQ_NEXT(b, link);
        block_free(b->is_loaded ? b : NULL);
    }
    b = calloc(1, sizeof(*b));
    if (b) {
        *b = (struct cached_block){.file = f, .index = index, .cost = cost};
        buf_init(&b->copy, FS_PATCHES_SIZE_MAX);
        TAILQ_INSERT_TAIL(&m->cached, b, link);
        LIST_INSERT_HEAD(&f->cached, b, file_link);
        m->now.cached_bytes += cost;
    }
    return b;
}

void block_update(struct cached_block *b, struct space_bytes patches) {
    if (!b || !b->is_loaded || b->error != 0) {
        block_free(b); /* its response may be from before the commit */
        return;
    }
    struct mount *m = b->file->mount;
    if (b->load) {
        buf_append(&b->copy, b->patches.bytes, b->patches.size);
        client_op_free(b->load);
        b->load = NULL;
    }
    fs_patches_merge(&b->copy, patches);
    b->patches = fs_bytes_of(&b->copy);
    m->now.cached_bytes += sizeof(*b) + b->copy.capacity - b->cost;
    b->cost = sizeof(*b) + b->copy.capacity;
    block_free(b->copy.error || m->now.cached_bytes > CACHED_BYTES_MAX ? b : NULL);
}

void blocks_drop(struct mount_file *f) {
    for (struct cached_block *b = LIST_FIRST(&f->cached), *next; b; b = next) {
        next = LIST_NEXT(b, file_link);
        block_free(b);
    }
    mount_wake(f->mount); /* reads start their loads again */
}

/* ---- inodes ---- */

struct mount_slot *slot_find(const struct mount *m, uint64_t number) {
    struct mount_slot *s = &m->slots[number % MOUNT_SLOTS];
    return number != 0 && s->inode.number == number ? s : NULL;
}

static void file_learn(struct mount_file *f, const struct fs_inode *inode, unsigned own) {
    if (inode->change <= f->inode.change) {
        return;
    }
    if (inode->content > f->inode.content + own) {
        blocks_drop(f);
    } else if (f->paged == f->inode.content) {
        f->paged = inode->content; /* the caller's pages have its own writes */
    }
    f->inode = *inode;
}

/* A slot stays with its inode while the caller may have a name of that, because an open needs it. */
struct fs_inode mount_learn(struct mount *m, const struct fs_inode *inode, uint64_t asked_ms, unsigned own) {
    const struct fs_inode learned = *inode; /* dropping a block may free the response */
    struct mount_file *f = file_find(m, learned.number);
    struct mount_slot *s = &m->slots[learned.number % MOUNT_SLOTS];
    if (f) {
        file_learn(f, &learned, own);
    }
    const struct fs_inode *newest = f ? &f->inode : &learned;
    if (learned.number == 0 || (s->inode.number != learned.number && s->named_until_ms > mount_now_ms(m))) {
        return *newest;
    }
    if (s->inode.number != learned.number) {
        *s = (struct mount_slot){0};
    }
    s->inode = newest->change >= s->inode.change ? *newest : s->inode;
    s->valid_until_ms = asked_ms + MOUNT_VALID_MS > s->valid_until_ms ? asked_ms + MOUNT_VALID_MS : s->valid_until_ms;
    return s->inode;
}
