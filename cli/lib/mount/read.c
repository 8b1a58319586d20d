/* Reads a file: its blocks as the group has them, overlaid with the buffered writes. */
#include <string.h>

#include "crypto/errors.h"
#include "cli/lib/mount/internal.h"

#define READ_MAX ((uint64_t)16 << 20) /* of one call */
#define FILE_AHEAD_MAX 8              /* blocks */
#define MOUNT_AHEAD_MAX 24

/* Returns NULL if memory runs out. */
static struct cached_block *load(struct mount_file *f, uint64_t index) {
    const uint64_t rest = f->inode.size - index * FS_BLOCK;
    const struct fs_request q = {.op = FS_READ, .inode = f->inode.number, .offset = index};
    struct cached_block *b = block_new(f, index, rest < FS_BLOCK ? rest : FS_BLOCK);
    if (b) {
        b->load = mount_request(f->mount, &f->op, &q);
    }
    if (b && (!b->load || b->load->status != CLIENT_PENDING)) {
        block_free(b);
        return NULL;
    }
    return b;
}

/* If the response shows a newer content, the file's other blocks are dropped. While a commit runs, the next content is
 * taken to be its own; its response will show otherwise. */
static void loaded(struct cached_block *b) {
    struct mount_file *f = b->file;
    const struct fs_response *r = NULL;
    int rc = mount_response(f->mount, b->load, &r);
    b->error = rc == 0 && !fs_patches_valid(r->data) ? EIO : mount_errno(rc, rc ? FS_OK : r->refusal);
    b->is_loaded = true;
    if (rc != 0 || b->error != 0) {
        return;
    }
    b->patches = r->data;
    if (r->inode.number == f->inode.number && r->inode.content > f->inode.content + (f->commit != NULL)) {
        LIST_REMOVE(b, file_link);
        (void)mount_learn(f->mount, &r->inode, 0, 0);
        LIST_INSERT_HEAD(&f->cached, b, file_link);
    }
}

void loads_step(struct mount_file *f) {
    for (struct cached_block *b = LIST_FIRST(&f->cached); b; b = LIST_NEXT(b, file_link)) {
        if (!b->is_loaded && b->load->status != CLIENT_PENDING) {
            loaded(b);
            mount_wake(f->mount);
        }
    }
}

/* The window doubles with each block that follows the last one, and closes after a seek. */
static void read_ahead(struct mount_file *f, uint64_t index) {
    if (index + 1 == f->read_end || index + 2 == f->read_end) {
        return; /* the kernel's own read-ahead may arrive out of order */
    }
    const uint32_t doubled = f->read_ahead == 0 ? 1 : 2 * f->read_ahead;
    f->read_ahead = index != f->read_end ? 0 : doubled < FILE_AHEAD_MAX ? doubled : FILE_AHEAD_MAX;
    f->read_end = index + 1;
    for (uint64_t i = index + 1; i <= index + f->read_ahead && i * FS_BLOCK < f->inode.size; i++) {
        struct cached_block *b = f->mount->now.blocks_ahead < MOUNT_AHEAD_MAX && !block_find(f, i) ? load(f, i) : NULL;
        if (b) {
            b->is_ahead = true;
            f->mount->now.blocks_ahead++;
        }
    }
}

static void overlay(const struct write_batch *batch, uint64_t offset, uint32_t size, uint8_t *out) {
    const struct dirty_block *d;
    TAILQ_FOREACH(d, &batch->blocks, link) {
        if (d->index == offset / FS_BLOCK) {
            fs_patches_read(fs_bytes_of(&d->patches), (uint32_t)(offset % FS_BLOCK), size, out);
        }
    }
}

/* Appends a range within one block. Returns 0, a value of errno, or EAGAIN until mount_wake. */
static int read_part(struct mount_call *c, uint64_t offset, uint32_t size) {
    struct mount_file *f = c->file;
    const uint64_t index = offset / FS_BLOCK;
    struct cached_block *b = block_find(f, index);
    if (index * FS_BLOCK < f->inode.size) {
        b = b ? b : load(f, index);
        if (!b || !b->is_loaded) {
            read_ahead(f, index);
            return b ? EAGAIN : ENOMEM;
        }
        block_used(b);
    }
    if (b && b->error != 0) {
        const int error = b->error;
        c->result.status = b->load->status;
        block_free(b);
        return error;
    }
    uint8_t *out = buf_extend(&c->out, size);
    if (!out) {
        return ENOMEM;
    }
    memset(out, 0, size);
    fs_patches_read(b ? b->patches : (struct space_bytes){0}, (uint32_t)(offset % FS_BLOCK), size, out);
    overlay(f->flushing, offset, size, out);
    overlay(f->dirty, offset, size, out);
    read_ahead(f, index);
    return 0;
}

static bool has_lower_read(const struct mount_call *c) {
    const struct mount_call *other;
    LIST_FOREACH(other, &c->mount->calls, link) {
        if (other->file == c->file && other->in.kind == SHOAL_FS_READ && other->in.offset < c->in.offset) {
            return true;
        }
    }
    return false;
}

/* If another mount has shortened the file, the kernel takes the new size from the first short read that ends, and
 * fills the rest with zeros. A read beyond the end therefore must not overtake the read that contains the end. */
void read_step(struct mount_call *c) {
    const uint64_t size = file_inode(c->file).size, rest = size > c->in.offset ? size - c->in.offset : 0;
    uint64_t length = c->in.length < READ_MAX ? c->in.length : READ_MAX;
    int rc = rest == 0 && has_lower_read(c) ? EAGAIN : 0;
    length = length < rest ? length : rest;
    while (rc == 0 && c->out.size < length) {
        const uint64_t offset = c->in.offset + c->out.size, space = FS_BLOCK - offset % FS_BLOCK;
        rc = read_part(c, offset, (uint32_t)(length - c->out.size < space ? length - c->out.size : space));
    }
    c->waits = rc == EAGAIN;
    if (!c->waits) {
        c->result.data = c->out.bytes;
        c->result.data_size = c->out.size;
        call_finish(c, rc);
    }
}
