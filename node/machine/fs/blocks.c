/* The rows of blocks, and the holds that count the uses of their chunks. A chunk's reference lives as long as its hold,
 * and then leaves through the outbox like the version of a file. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"

#define USER_ROWS_MAX 65536 /* a longer file is taken to use the chunk */

/* ---- holds ---- */

static void hold_key(const struct fs_tree *x, const struct fs_chunk *chunk, struct version *ret_id,
                     struct row_key *out) {
    fs_reference_id(x->name, chunk, ret_id->bytes);
    fs_key(x, FS_TAG_HOLD, out);
    fs_key_add(out, ret_id->bytes, sizeof(ret_id->bytes));
}

int fs_chunk_check(struct fs_tree *x, const struct fs_extent *e) {
    struct version id;
    struct row_key key;
    struct fs_hold hold;
    bool closed = machine_version_is_late(x->a, e->since_ms);
    hold_key(x, &e->chunk, &id, &key);
    int rc = fs_plain_get(x, &key, &fs_hold_schema, &hold);
    if (rc == 0) {
        closed = !digest_equal(&hold.digest, &e->chunk.digest);
    } else if (rc == ERR_NOT_FOUND) {
        rc = closed ? 0 : machine_version_close(x->a, x->name, &id, &closed);
    }
    return rc == 0 && closed ? fs_refuse(x, FS_CHUNK_GONE) : rc;
}

static int hold_add(struct fs_tree *x, const struct fs_chunk *chunk, uint64_t inode) {
    struct version id;
    struct row_key key;
    struct fs_hold hold;
    hold_key(x, chunk, &id, &key);
    int rc = fs_plain_get(x, &key, &fs_hold_schema, &hold);
    if (rc == ERR_NOT_FOUND) {
        const struct fs_hold first = {.digest = chunk->digest, .size = chunk->size, .blocks = 1, .inode = inode};
        rc = fs_plain_put(x, &key, &fs_hold_schema, &first);
        row_key_version(name_position(x->name), &id, &key); /* An earlier extent of this write may have released it. */
        return rc ? rc : apply_del_row(x->a, TABLE_OUTBOX, &key);
    }
    if (rc != 0) {
        return apply_tolerates_corruption(x->a, rc) ? 0 : rc; /* A corrupt hold keeps its chunk for ever. */
    }
    hold.blocks++;
    return fs_plain_put(x, &key, &fs_hold_schema, &hold);
}

static int hold_drop(struct fs_tree *x, const struct fs_chunk *chunk) {
    struct version id;
    struct row_key key;
    struct fs_hold hold;
    struct buf list;
    hold_key(x, chunk, &id, &key);
    int rc = fs_plain_get(x, &key, &fs_hold_schema, &hold);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND || apply_tolerates_corruption(x->a, rc) ? 0 : rc;
    }
    if (--hold.blocks > 0) {
        return fs_plain_put(x, &key, &fs_hold_schema, &hold);
    }
    buf_init(&list, MACHINE_ROW_MAX);
    fields_put_chunks(&list, &(const struct chunk_ref){hold.digest, hold.size}, 1);
    rc = list.error ? list.error : machine_outbox_add(x->a, x->name, &id, (struct slice){list.bytes, list.size});
    buf_release(&list);
    return rc ? rc : apply_del_row(x->a, TABLE_FS_IN_HARD, &key);
}

/* ---- blocks ---- */

void fs_block_key(const struct fs_tree *x, uint64_t inode, uint64_t index, struct row_key *out) {
    fs_key_of(x, FS_TAG_BLOCK, inode, out);
    fs_key_add_number(out, index);
}

int fs_block_decode(struct slice value, struct fs_block *out) {
    return schema_decode(&fs_block_schema, value.bytes, value.size, out) != 0 ? ERR_CORRUPT : 0;
}

/* The patches point into the transaction. */
static int block_read(const struct fs_tree *x, const struct row_key *key, struct fs_block *out) {
    struct slice value;
    *out = (struct fs_block){0};
    int rc = fs_row_get(x, key, &value);
    return rc == 0 ? fs_block_decode(value, out) : rc == ERR_NOT_FOUND ? 0 : rc;
}

int fs_block_get(struct fs_tree *x, uint64_t inode, uint64_t index, struct fs_block *out) {
    struct row_key key;
    fs_block_key(x, inode, index, &key);
    int rc = block_read(x, &key, out);
    buf_clear(&x->patches);
    if (rc == 0) {
        buf_append(&x->patches, out->patches.bytes, out->patches.size);
        out->patches = fs_bytes_of(&x->patches);
    }
    return rc ? rc : x->patches.error;
}

int fs_block_next(const struct fs_tree *x, uint64_t inode, uint64_t *index) {
    struct row_key at;
    fs_block_key(x, inode, *index, &at);
    const size_t size = at.size;
    int rc = fs_row_seek(x, size - sizeof(*index), &at);
    if (rc != 0 || at.size != size) {
        return rc ? rc : ERR_CORRUPT;
    }
    *index = get_u64(at.bytes + size - sizeof(*index));
    return 0;
}

int fs_find_user(struct fs_tree *x) {
    char text[HEX_SIZE(VERSION_SIZE)] = "";
    struct version id;
    struct row_key key;
    struct fs_hold hold;
    if (hex_decode(memcpy(text, x->q->name.bytes, sizeof(text) - 1), VERSION_SIZE, id.bytes) != 0) {
        return fs_refuse(x, FS_INVALID);
    }
    fs_key(x, FS_TAG_HOLD, &key);
    fs_key_add(&key, id.bytes, sizeof(id.bytes));
    int rc = fs_plain_get(x, &key, &fs_hold_schema, &hold);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? fs_refuse(x, FS_NO_ENTRY) : rc;
    }
    rc = fs_inode_get(x, hold.inode, &x->response.inode);
    struct fs_block b = {0};
    for (uint64_t index = 0, rows = 0;
         !fs_stops(x, rc) && rows < USER_ROWS_MAX && !digest_equal(&b.chunk.digest, &hold.digest); index++, rows++) {
        rc = fs_block_next(x, hold.inode, &index);
        rc = rc ? rc : fs_block_get(x, hold.inode, index, &b);
    }
    return rc == ERR_NOT_FOUND ? fs_refuse(x, FS_NO_INODE) : rc;
}

uint32_t fs_block_end(const struct fs_block *b) {
    const uint32_t end = fs_patches_end(b->patches);
    return end > b->valid ? end : b->valid;
}

int fs_block_release(struct fs_tree *x, const struct fs_chunk *chunk, size_t patch_bytes) {
    machine_count_subtract(&x->head.patch_bytes, patch_bytes);
    return chunk->size > 0 ? hold_drop(x, chunk) : 0;
}

/* Snapshots must not show a corrupt block as a hole, so they get one whose chunk does not exist. */
static int retire_corrupt(struct fs_tree *x, const struct row_key *key) {
    const struct fs_block lost = {.revision = 1, .chunk.size = FS_BLOCK, .valid = FS_BLOCK};
    return fs_row_retire_as(x, key, &fs_block_schema, &lost);
}

int fs_block_set(struct fs_tree *x, struct fs_inode *inode, uint64_t index, const struct fs_block *b) {
    struct row_key key;
    struct fs_block old, next = *b;
    bool kept = false;
    fs_block_key(x, inode->number, index, &key);
    int rc = block_read(x, &key, &old);
    if (rc != 0 && !apply_tolerates_corruption(x->a, rc)) {
        return rc;
    }
    const bool is_damaged = rc == ERR_DAMAGED;
    old = rc == 0 ? old : (struct fs_block){0};
    const uint32_t old_end = fs_block_end(&old), end = fs_block_end(b);
    fs_count_stored(x, inode, (inode->stored > old_end ? inode->stored - old_end : 0) + end);
    rc = is_damaged ? retire_corrupt(x, &key) : fs_row_retire(x, &key, &kept);
    rc = rc == 0 && b->chunk.size > 0 ? hold_add(x, &b->chunk, inode->number) : rc;
    if (rc == 0 && end > 0) {
        next.revision = inode->content;
        x->head.patch_bytes += b->patches.size;
        schema_encode(&fs_block_schema, &next, fs_row_begin(x));
        rc = apply_put_row(x->a, TABLE_FS_IN_HARD, &key);
    } else if (rc == 0) {
        rc = apply_del_row(x->a, TABLE_FS_IN_HARD, &key);
    }
    return rc || kept ? rc : fs_block_release(x, &old.chunk, old.patches.size);
}
