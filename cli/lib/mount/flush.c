/* Buffers the writes of a file, and commits them in batches. One batch takes writes while the one before it is sent:
 *
 *   dirty ──full, old or synced──▶ flushing ──▶ store the large blocks as chunks ──▶ FS_WRITE ──▶ done
 *                                                  ▲───────────── FS_FOLD ──────────────┘
 *
 * A failure drops both batches, so the file has a prefix of its writes. */
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/mount/internal.h"

#define BATCH_BYTES_MAX ((size_t)32 << 20)
#define DIRTY_BYTES_MAX (3 * BATCH_BYTES_MAX) /* of the mount */
#define BATCH_AGE_MS 5000
#define STORES_MAX 16 /* of the mount, but each file may have one */
#define EXTENT_OVERHEAD 128

static void dirty_block_free(struct mount_file *f, struct write_batch *b, struct dirty_block *d) {
    struct mount *m = f->mount;
    CHECK(b->count > 0 && b->bytes >= d->patches.capacity && m->now.dirty_bytes >= d->patches.capacity);
    f->stores -= d->store != NULL;
    m->now.stores -= d->store != NULL;
    client_op_free(d->store);
    TAILQ_REMOVE(&b->blocks, d, link);
    b->count--;
    b->bytes -= d->patches.capacity;
    m->now.dirty_bytes -= d->patches.capacity;
    buf_release(&d->patches);
    free(d);
}

void batch_clear(struct mount_file *f, struct write_batch *b) {
    for (struct dirty_block *d = TAILQ_FIRST(&b->blocks), *next; d; d = next) {
        next = TAILQ_NEXT(d, link);
        dirty_block_free(f, b, d);
    }
    *b = (struct write_batch){0};
    TAILQ_INIT(&b->blocks);
}

static void overlay(const struct write_batch *b, struct fs_inode *inode) {
    const struct dirty_block *last = TAILQ_LAST(&b->blocks, dirty_blocks);
    if (last) {
        const uint64_t end = last->index * FS_BLOCK + fs_patches_end(fs_bytes_of(&last->patches));
        const uint64_t growth = end > inode->size ? end - inode->size : 0;
        inode->stored += growth < b->bytes ? growth : b->bytes; /* an estimate */
        inode->size += growth;
        inode->changed_ns = b->now_ns;
        fs_set_apply(&b->set, inode);
    }
}

struct fs_inode file_inode(const struct mount_file *f) {
    struct fs_inode inode = f->inode;
    overlay(f->flushing, &inode);
    overlay(f->dirty, &inode);
    return inode;
}

/* ---- buffering ---- */

/* Returns the number of the batch that has the last write. */
static uint64_t want_flush(struct mount_file *f) {
    const uint64_t batch = f->started + (f->dirty->count > 0);
    if (batch > f->wanted) {
        f->wanted = batch;
        client_op_schedule(&f->op);
    }
    return batch;
}

bool call_sync(struct mount_call *c, struct mount_file *f) {
    c->batch = c->batch ? c->batch : 1 + want_flush(f);
    c->waits = f->ended + 1 < c->batch;
    return !c->waits;
}

static bool has_space(struct mount_file *f, const struct dirty_block *d) {
    const struct write_batch *b = f->dirty;
    if (f->mount->now.dirty_bytes >= DIRTY_BYTES_MAX) {
        struct mount_file *other;
        LIST_FOREACH(other, &f->mount->files, link) {
            (void)want_flush(other);
        }
        return false;
    }
    if (d ? fs_patches_count(fs_bytes_of(&d->patches)) >= FS_PATCHES_MAX
          : b->count == FS_PAGE_MAX || b->bytes >= BATCH_BYTES_MAX) {
        (void)want_flush(f);
        return false;
    }
    return true;
}

static struct dirty_block *dirty_block_new(struct write_batch *b, struct dirty_block *before, uint64_t index) {
    struct dirty_block *d = calloc(1, sizeof(*d));
    if (!d) {
        return NULL;
    }
    d->index = index;
    buf_init(&d->patches, FS_PATCHES_SIZE_MAX);
    if (before) {
        TAILQ_INSERT_AFTER(&b->blocks, before, d, link);
    } else {
        TAILQ_INSERT_HEAD(&b->blocks, d, link);
    }
    b->count++;
    return d;
}

int file_buffer(struct mount_file *f, uint64_t offset, const uint8_t *bytes, uint32_t size, int64_t now_ns) {
    struct write_batch *b = f->dirty;
    const uint64_t index = offset / FS_BLOCK;
    struct dirty_block *before = TAILQ_LAST(&b->blocks, dirty_blocks);
    while (before && before->index > index) {
        before = TAILQ_PREV(before, dirty_blocks, link);
    }
    struct dirty_block *d = before && before->index == index ? before : NULL;
    if (!has_space(f, d)) {
        return EAGAIN;
    }
    if (b->count == 0) {
        b->since_ms = mount_now_ms(f->mount);
        client_op_schedule_at(&f->op, b->since_ms + BATCH_AGE_MS);
    }
    d = d ? d : dirty_block_new(b, before, index);
    if (!d) {
        return ENOMEM;
    }
    const size_t capacity = d->patches.capacity;
    fs_patches_write(&d->patches, (uint32_t)(offset % FS_BLOCK), bytes, size);
    b->bytes += d->patches.capacity - capacity;
    f->mount->now.dirty_bytes += d->patches.capacity - capacity;
    if (d->patches.error) {
        d->patches.error = 0;
        if (d->patches.size == 0) {
            dirty_block_free(f, b, d);
        }
        return ENOMEM;
    }
    b->set.parts |= FS_SET_MODIFIED;
    b->set.modified_ns = b->now_ns = now_ns;
    b->lease = f->lease ? f->lease : b->lease;
    return 0;
}

/* ---- failures ---- */

static void flush_failed(struct mount_file *f, int status, enum fs_refusal refusal) {
    struct shoal_fs_handle *h;
    if (status == 0 ? refusal == FS_LEASE_ENDED : client_is_node_failure(status)) {
        mount_lease_ended(f->mount, f->flushing->lease);
    }
    LIST_FOREACH(h, &f->handles, link) {
        h->error = h->writes ? mount_errno(status, refusal) : 0;
        h->status = h->writes ? status : 0;
    }
    f->mount->has_dropped_writes = true;
    f->started += f->dirty->count > 0;
    f->ended = f->started;
    f->paged = 0;
    batch_clear(f, f->flushing);
    batch_clear(f, f->dirty);
    blocks_drop(f);
}

/* ---- chunks ---- */

/* The group checks that the block has no bytes beyond these, so a wrong guess costs only time. */
static bool seems_whole(const struct mount_file *f, const struct dirty_block *d) {
    struct space_bytes rest = fs_bytes_of(&d->patches);
    struct fs_patch p = {0};
    CHECK(fs_patches_next(&rest, &p));
    return p.size == FS_BLOCK ||
           (!d->must_fold && p.offset == 0 && rest.size == 0 && d->index * FS_BLOCK + p.size >= f->inode.size);
}

/* A change of a part of a block stays a patch for longer, because its chunk would be read and stored again. */
static bool needs_chunk(const struct mount_file *f, const struct dirty_block *d) {
    const size_t most = seems_whole(f, d) ? FS_PATCH_BYTES + FS_PATCH_HEAD : FS_ROW_BYTES_MAX / 2;
    return d->must_fold || d->patches.size > most || fs_patches_count(fs_bytes_of(&d->patches)) > FS_ROW_PATCHES_MAX;
}

static bool is_ready(const struct mount_file *f, const struct dirty_block *d) {
    return d->stored.chunk.size > 0 || !needs_chunk(f, d);
}

/* Starts or ends the block's FS_STORE. Returns false after a failure. */
static bool store_step(struct mount_file *f, struct dirty_block *d) {
    struct mount *m = f->mount;
    const struct fs_response *r = NULL;
    if (!d->store) {
        const struct fs_request q = {.op = FS_STORE,
                                     .flags = seems_whole(f, d) ? FS_WHOLE : 0,
                                     .inode = f->inode.number,
                                     .offset = d->index,
                                     .data = fs_bytes_of(&d->patches)};
        d->store = mount_request(m, &f->op, &q);
        f->stores += d->store != NULL;
        m->now.stores += d->store != NULL;
    }
    if (d->store && d->store->status == CLIENT_PENDING) {
        return true;
    }
    int rc = mount_response(m, d->store, &r);
    if (rc == 0 && r->refusal == FS_OK) {
        rc = schema_decode(&fs_extent_schema, r->data.bytes, r->data.size, &d->stored);
        rc = rc == 0 && (d->stored.chunk.size == 0 || d->stored.index != d->index) ? ERR_PROTOCOL : rc;
    }
    if (rc != 0 || r->refusal != FS_OK) {
        flush_failed(f, rc, rc ? FS_OK : r->refusal);
        return false;
    }
    client_op_free(d->store);
    d->store = NULL;
    f->stores--;
    m->now.stores--;
    return true;
}

/* Returns true when every block of the batch can be committed, or the first one of a slow batch. */
static bool stores_step(struct mount_file *f) {
    struct dirty_block *d;
    bool ready = true;
    TAILQ_FOREACH(d, &f->flushing->blocks, link) {
        if (d->store && !store_step(f, d)) {
            return false;
        }
    }
    TAILQ_FOREACH(d, &f->flushing->blocks, link) {
        const bool is_needed = !is_ready(f, d);
        if (is_needed && !d->store && (f->stores == 0 || f->mount->now.stores < STORES_MAX) && !store_step(f, d)) {
            return false;
        }
        ready = ready && !is_needed;
    }
    return ready || (f->flushing->is_slow && is_ready(f, TAILQ_FIRST(&f->flushing->blocks)));
}

/* ---- commits ---- */

static void commit_begin(struct mount_file *f) {
    const struct write_batch *b = f->flushing;
    const struct dirty_block *d;
    struct buf data;
    buf_init(&data, FS_DATA_MAX);
    f->committing = 0;
    TAILQ_FOREACH(d, &b->blocks, link) {
        const struct fs_extent patched = {.index = d->index, .patches = fs_bytes_of(&d->patches)};
        const struct fs_extent *e = d->stored.chunk.size > 0 ? &d->stored : &patched;
        if (!is_ready(f, d) || data.size + e->patches.size + EXTENT_OVERHEAD > FS_DATA_MAX) {
            break;
        }
        schema_encode(&fs_extent_schema, e, &data);
        f->committing++;
    }
    const struct fs_request q = {.op = FS_WRITE,
                                 .lease = b->lease,
                                 .now_ns = b->now_ns,
                                 .inode = f->inode.number,
                                 .set = b->set,
                                 .data = fs_bytes_of(&data)};
    f->commit = data.error ? NULL : mount_request(f->mount, &f->op, &q);
    buf_release(&data);
}

/* Returns whether the refusal names a block that can be sent differently. */
static bool prepare_retry(struct mount_file *f, const struct fs_response *r) {
    struct cbor_reader indexes;
    struct dirty_block *d;
    bool retries = false;
    f->flushing->is_slow |= r->refusal == FS_CHUNK_GONE;
    cbor_reader_init(&indexes, r->data.bytes, r->data.size);
    uint64_t index = cbor_get_uint(&indexes, UINT64_MAX);
    TAILQ_FOREACH(d, &f->flushing->blocks, link) {
        const bool folds = !indexes.error && d->index == index;
        if (folds || r->refusal == FS_CHUNK_GONE) {
            d->stored = (struct fs_extent){0};
            d->must_fold |= folds;
            retries = true;
        }
        index = folds ? cbor_get_uint(&indexes, UINT64_MAX) : index;
    }
    return retries;
}

static void commit_ended(struct mount_file *f) {
    const struct fs_response *r = NULL;
    int rc = mount_response(f->mount, f->commit, &r);
    if (rc == 0 && r->refusal == FS_OK) {
        /* A block that was loaded after a later commit must not get these writes again. */
        const bool is_last = mount_learn(f->mount, &r->inode, f->flushing->since_ms, 1).content == r->inode.content;
        for (struct dirty_block *d = TAILQ_FIRST(&f->flushing->blocks), *next; f->committing-- > 0; d = next) {
            next = TAILQ_NEXT(d, link);
            block_free(is_last ? NULL : block_find(f, d->index));
            block_update(block_find(f, d->index), fs_bytes_of(&d->patches));
            dirty_block_free(f, f->flushing, d);
        }
        f->ended += f->flushing->count == 0;
        mount_wake(f->mount);
    } else if (rc != 0 || (r->refusal != FS_FOLD && r->refusal != FS_CHUNK_GONE) || !prepare_retry(f, r)) {
        flush_failed(f, rc, rc ? FS_OK : r->refusal);
    }
    client_op_free(f->commit);
    f->commit = NULL;
}

void flush_step(struct mount_file *f) {
    if (f->commit && f->commit->status != CLIENT_PENDING) {
        commit_ended(f);
    }
    if (f->flushing->count == 0 && f->dirty->count > 0) {
        struct write_batch *next = f->flushing;
        if (f->wanted <= f->started && mount_now_ms(f->mount) < f->dirty->since_ms + BATCH_AGE_MS) {
            client_op_schedule_at(&f->op, f->dirty->since_ms + BATCH_AGE_MS);
            return;
        }
        batch_clear(f, next);
        f->flushing = f->dirty;
        f->dirty = next;
        f->started++;
        mount_wake(f->mount);
    }
    if (f->flushing->count > 0 && !f->commit && stores_step(f)) {
        commit_begin(f);
        if (!f->commit || f->commit->status != CLIENT_PENDING) {
            commit_ended(f);
        }
    }
}
