/* The rows of blocks, and the holds that count the uses of their chunks. A chunk's reference lives as long as its hold,
 * and then leaves through the outbox like the version of a file. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"
#include "crypto/minmax.h"
#include "crypto/check.h"

#define USER_ROWS_MAX 65536 /* a longer file is taken to use the chunk */

/* ---- holds ---- */

static void hold_key(const struct fs_tree *tree, const struct fs_chunk *chunk, struct version *ret_id,
                     struct row_key *out) {
    CHECK(chunk->size > 0);
    fs_reference_id(tree->name, chunk, ret_id->bytes);
    fs_key(tree, FS_TAG_HOLD, out);
    fs_key_add(out, ret_id->bytes, sizeof(ret_id->bytes));
}

static int hold_add(struct fs_tree *tree, const struct fs_chunk *chunk, uint64_t inode) {
    struct version id;
    struct row_key key;
    struct fs_hold hold;

    hold_key(tree, chunk, &id, &key);
    int rc = fs_plain_get(tree, &key, &fs_hold_schema, &hold);
    if (rc == ERR_NOT_FOUND) {
        const struct fs_hold first = {.digest = chunk->digest, .size = chunk->size, .blocks = 1, .inode = inode};
        TRY(fs_plain_put(tree, &key, &fs_hold_schema, &first));
        row_key_version(name_position(tree->name), &id,
                        &key); /* An earlier extent of this write may have released it. */
        return apply_del_row(tree->context, TABLE_OUTBOX, &key);
    }
    if (rc != 0) {
        return apply_ignore_corruption(tree->context, rc); /* A corrupt hold keeps its chunk for ever. */
    }
    hold.blocks++;
    return fs_plain_put(tree, &key, &fs_hold_schema, &hold);
}

static int queue_release(struct fs_tree *tree, const struct version *id, const struct fs_hold *hold) {
    struct buf list;
    CHECK(hold->blocks == 0);
    buf_init(&list, MACHINE_ROW_MAX);
    fields_put_chunks(&list, &(const struct chunk_ref){hold->digest, hold->size}, 1);
    int rc = list.error;
    if (rc == 0) {
        rc = machine_outbox_add(tree->context, tree->name, id, (struct slice){list.bytes, list.size});
    }
    buf_release(&list);
    return rc;
}

static int hold_drop(struct fs_tree *tree, const struct fs_chunk *chunk) {
    struct version id;
    struct row_key key;
    struct fs_hold hold;
    hold_key(tree, chunk, &id, &key);
    const int rc = fs_plain_get(tree, &key, &fs_hold_schema, &hold);
    if (rc != 0) {
        return apply_ignore_corruption(tree->context, ignore_not_found(rc));
    }
    hold.blocks--;
    if (hold.blocks > 0) {
        return fs_plain_put(tree, &key, &fs_hold_schema, &hold);
    }
    TRY(queue_release(tree, &id, &hold));
    return apply_del_row(tree->context, TABLE_FS_IN_HARD, &key);
}

/* ---- blocks ---- */

void fs_block_key(const struct fs_tree *tree, uint64_t inode, uint64_t index, struct row_key *out) {
    fs_key_of(tree, FS_TAG_BLOCK, inode, out);
    fs_key_add_number(out, index);
}

int fs_block_decode(struct slice value, struct fs_block *out) {
    if (schema_decode(&fs_block_schema, value.bytes, value.size, out) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

int fs_chunk_admit(struct fs_tree *tree, const struct fs_extent *extent, bool *ret_gone) {
    struct version id;
    struct row_key key;
    struct fs_hold hold;
    hold_key(tree, &extent->chunk, &id, &key);
    const int rc = fs_plain_get(tree, &key, &fs_hold_schema, &hold);
    if (rc == 0) {
        *ret_gone = !digest_equal(&hold.digest, &extent->chunk.digest);
        return 0;
    }
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }

    *ret_gone = machine_version_is_late(tree->context, extent->since_ms);
    if (!*ret_gone) {
        TRY(machine_put_is_void(tree->context, extent->since_ms, ret_gone));
    }
    if (*ret_gone) {
        return 0;
    }
    return machine_version_close(tree->context, tree->name, &id, ret_gone);
}

/* The patches point into the transaction. */
static int block_read(const struct fs_tree *tree, const struct row_key *key, struct fs_block *out) {
    struct slice value;
    *out = (struct fs_block){0};
    const int rc = fs_row_get(tree, key, &value);
    if (rc != 0) {
        return ignore_not_found(rc);
    }
    return fs_block_decode(value, out);
}

int fs_block_get(struct fs_tree *tree, uint64_t inode, uint64_t index, struct fs_block *out) {
    struct row_key key;
    fs_block_key(tree, inode, index, &key);
    buf_clear(&tree->patches);
    TRY(block_read(tree, &key, out));
    buf_append(&tree->patches, out->patches.bytes, out->patches.size);
    out->patches = fs_bytes_of(&tree->patches);
    return tree->patches.error;
}

int fs_block_next(const struct fs_tree *tree, uint64_t inode, uint64_t *index) {
    struct row_key at;
    fs_block_key(tree, inode, *index, &at);
    const size_t size = at.size;
    TRY(fs_row_seek(tree, size - sizeof(*index), &at));
    if (at.size != size) {
        return ERR_CORRUPT;
    }
    *index = get_u64(at.bytes + size - sizeof(*index));
    return 0;
}

/* Refuses unless the chunk's first user still has a block with it. */
static int check_first_user(struct fs_tree *tree, const struct fs_hold *hold) {
    struct fs_block block = {0};
    uint64_t index = 0;
    for (uint32_t rows = 0; rows < USER_ROWS_MAX && !digest_equal(&block.chunk.digest, &hold->digest); rows++) {
        const int rc = fs_block_next(tree, hold->inode, &index);
        if (rc != 0) {
            return rc == ERR_NOT_FOUND ? ERR_FS_NO_INODE : rc;
        }
        TRY(fs_block_get(tree, hold->inode, index, &block));
        index++;
    }
    return 0;
}

int fs_find_user(struct fs_tree *tree) {
    char text[HEX_SIZE(VERSION_SIZE)] = "";
    struct version id;
    struct row_key key;
    struct fs_hold hold;
    CHECK(tree->request->name.size == sizeof(text) - 1);
    memcpy(text, tree->request->name.bytes, sizeof(text) - 1);
    if (hex_decode(text, VERSION_SIZE, id.bytes) != 0) {
        return ERR_FS_INVALID;
    }

    fs_key(tree, FS_TAG_HOLD, &key);
    fs_key_add(&key, id.bytes, sizeof(id.bytes));
    const int rc = fs_plain_get(tree, &key, &fs_hold_schema, &hold);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? ERR_FS_NO_ENTRY : rc;
    }
    TRY(fs_inode_get(tree, hold.inode, &tree->response.inode));
    return check_first_user(tree, &hold);
}

uint32_t fs_block_end(const struct fs_block *block) {
    const uint32_t end = fs_patches_end(block->patches);
    return MAX(end, block->valid);
}

int fs_block_release(struct fs_tree *tree, const struct fs_chunk *chunk, size_t patch_bytes) {
    machine_count_subtract(&tree->head.patch_bytes, patch_bytes);
    if (chunk->size > 0) {
        return hold_drop(tree, chunk);
    }
    return 0;
}

/* Snapshots must not show a corrupt block as a hole, so they get one whose chunk does not exist. */
static int retire_corrupt(struct fs_tree *tree, const struct row_key *key) {
    const struct fs_block lost = {.revision = 1, .chunk.size = FS_BLOCK, .valid = FS_BLOCK};
    return fs_row_retire_as(tree, key, &fs_block_schema, &lost);
}

int fs_block_set(struct fs_tree *tree, struct fs_inode *inode, uint64_t index, const struct fs_block *block) {
    struct row_key key;
    struct fs_block old;
    bool kept = false;
    CHECK(block->valid <= block->chunk.size);
    CHECK(block->valid > 0 || block->chunk.size == 0); /* A hole has no row, so nothing would release its hold. */
    fs_block_key(tree, inode->number, index, &key);
    const int rc = block_read(tree, &key, &old);
    if (rc != 0) {
        TRY(apply_ignore_corruption(tree->context, rc));
        old = (struct fs_block){0};
    }

    const uint32_t end = fs_block_end(block);
    fs_count_stored(tree, inode, saturating_sub(inode->stored, fs_block_end(&old)) + end);
    if (rc == ERR_DAMAGED) {
        TRY(retire_corrupt(tree, &key));
    } else {
        TRY(fs_row_retire(tree, &key, &kept));
    }

    if (block->chunk.size > 0) {
        TRY(hold_add(tree, &block->chunk, inode->number));
    }
    if (end > 0) {
        struct fs_block next = *block;
        next.revision = inode->content;
        tree->head.patch_bytes += block->patches.size;
        schema_encode(&fs_block_schema, &next, fs_row_begin(tree));
        TRY(apply_put_row(tree->context, TABLE_FS_IN_HARD, &key));
    } else {
        TRY(apply_del_row(tree->context, TABLE_FS_IN_HARD, &key));
    }
    /* A row that a snapshot keeps still needs its chunk. fs_sweep releases it later. */
    if (kept) {
        return 0;
    }
    return fs_block_release(tree, &old.chunk, old.patches.size);
}
