/*
 * Makes a tree that has lost rows safe to use. Each remaining row shows which others must exist:
 *
 *   lost row   danger                              repair
 *   block      it reads as zeros                   the holes of the file become blocks that cannot be read
 *   inode      its directory cannot be listed      the entry is deleted
 *   hold       its chunk is settled as dead        a hold that is never released
 *   head       new files overwrite old inodes      its numbers rise above all that are in use
 *   marker     the bucket passes for a flat one    it is written again
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/ring.h"
#include "node/machine/fs/fs_internal.h"
#include "node/machine/salvage.h"

#define NUMBER_SIZE sizeof(uint64_t)
#define HOLES_MAX 65536 /* of one file; a sparse one may have billions */
#define HOLD_FOR_EVER UINT32_MAX

struct tree_row {
    const struct salvage_tree_check *check;
    struct fs_tree tree;
    struct row_key key;
    uint8_t tag; /* for a past row, that of its original */
    bool is_past;
    uint64_t number; /* it follows the tag */
    struct name *lost;
};

static bool covers(const struct salvage_tree_check *check, struct slice key) {
    return check->arcs[ring_arc(get_u64(key.bytes), check->bits)];
}

/* Returns ERR_DAMAGED. A name that is no text is left out. */
static int report_lost(const struct tree_row *row, struct slice entry) {
    char text[NAME_KEY_MAX + 1];
    const int inode_size = snprintf(text, sizeof(text), "(inode %" PRIu64 ")", row->number);
    *row->lost = *row->tree.name;
    if (entry.size > 0) {
        (void)snprintf(text + inode_size, sizeof(text) - (size_t)inode_size, "/%.*s", (int)entry.size,
                       (const char *)entry.bytes);
    }
    if (name_set_key(row->lost, text, strlen(text)) != 0) {
        CHECK(name_set_key(row->lost, text, (size_t)inode_size) == 0);
    }
    return ERR_DAMAGED;
}

/* ---- inodes ---- */

static int sum_blocks(struct fs_tree *tree, uint64_t inode, uint64_t *ret_bytes) {
    *ret_bytes = 0;
    for (uint64_t index = 0;; index++) {
        struct fs_block block;
        int rc = fs_block_next(tree, inode, &index);
        if (rc != 0) {
            return ignore_not_found(rc);
        }
        rc = fs_block_get(tree, inode, index, &block);
        if (rc == 0) {
            *ret_bytes += fs_block_end(&block);
        } else if (rc != ERR_DAMAGED) {
            return rc;
        }
        txn_forget(tree->txn);
    }
}

/* The blocks date from the first epoch, so that snapshots do not show holes either. */
static int fill_holes(struct fs_tree *tree, const struct fs_inode *inode) {
    uint32_t filled = 0;
    for (uint64_t index = 0; index * FS_BLOCK < inode->size && filled < HOLES_MAX; index++) {
        const struct fs_block lost = {
            .revision = 1, .chunk.size = FS_BLOCK, .valid = (uint32_t)MIN(inode->size - index * FS_BLOCK, FS_BLOCK)};
        uint8_t epoch[FS_EPOCH_SIZE];
        struct row_key key;
        bool exists;
        fs_block_key(tree, inode->number, index, &key);
        TRY(row_exists(tree->txn, TABLE_FS_IN_HARD, &key, &exists));
        if (exists) {
            continue;
        }
        put_u64(epoch, 1);
        buf_append(&tree->context->row, epoch, sizeof(epoch));
        schema_encode(&fs_block_schema, &lost, &tree->context->row);
        TRY(apply_put_row(tree->context, TABLE_FS_IN_HARD, &key));
        filled++;
    }
    return 0;
}

static int check_inode(struct tree_row *row) {
    struct fs_inode inode;
    uint64_t bytes;
    TRY(fs_inode_find(&row->tree, row->number, &inode));
    if (fs_is_directory(&inode)) {
        return 0;
    }
    TRY(sum_blocks(&row->tree, inode.number, &bytes));
    if (bytes >= inode.stored) {
        return 0;
    }
    if (row->check->repairs) {
        TRY(fill_holes(&row->tree, &inode));
    }
    return report_lost(row, (struct slice){0});
}

/* ---- entries ---- */

static int restore_markers(const struct tree_row *row) {
    const struct name *name = row->tree.name;
    for (unsigned partition = 0; partition < NAME_PARTITIONS; partition++) {
        struct row_key key;
        bool exists;
        row_key_bucket(name->bucket, name->bucket_size, partition, &key);
        TRY(row_exists(row->tree.txn, TABLE_FS_IN_HARD, &key, &exists));
        if (!exists && covers(row->check, row_key_slice(&key))) {
            cbor_put_uint(&row->tree.context->row, LAYOUT_FS);
            TRY(apply_put_row(row->tree.context, TABLE_FS_IN_HARD, &key));
        }
    }
    return 0;
}

static int check_entry(struct tree_row *row) {
    const size_t name_at = row->tree.base.size + 1 + NUMBER_SIZE;
    struct fs_inode inode;
    const int rc = fs_entry_get(&row->tree, &row->key, &inode);
    if (rc != ERR_CORRUPT && rc != ERR_DAMAGED) {
        return rc;
    }
    if (row->check->repairs) {
        TRY(apply_del_row(row->tree.context, TABLE_FS_IN_HARD, &row->key));
    }
    return report_lost(row, (struct slice){row->key.bytes + name_at, row->key.size - name_at});
}

/* ---- holds and the head ---- */

static int restore_hold(struct tree_row *row, struct slice value) {
    struct fs_block block;
    struct version id;
    struct row_key key;
    bool exists;
    TRY(fs_block_decode((struct slice){value.bytes + FS_EPOCH_SIZE, value.size - FS_EPOCH_SIZE}, &block));
    if (block.chunk.size == 0) {
        return 0;
    }
    fs_reference_id(row->tree.name, &block.chunk, id.bytes);
    fs_key(&row->tree, FS_TAG_HOLD, &key);
    fs_key_add(&key, id.bytes, sizeof(id.bytes));
    TRY(row_exists(row->tree.txn, TABLE_FS_IN_HARD, &key, &exists));
    if (exists) {
        return 0;
    }
    const struct fs_hold hold = {block.chunk.digest, block.chunk.size, HOLD_FOR_EVER, row->number};
    return fs_plain_put(&row->tree, &key, &fs_hold_schema, &hold);
}

static int restore_head_and_hold(struct tree_row *row, struct slice value) {
    const bool is_of_inode =
        row->tag == FS_TAG_BLOCK || row->tag == FS_TAG_ENTRY || row->tag == FS_TAG_INODE || row->tag == FS_TAG_XATTR;
    struct fs_head head = row->tree.head;
    struct row_key key;
    if (row->tag == FS_TAG_SNAPSHOT) {
        head.newest_snapshot = MAX(head.newest_snapshot, row->number);
        head.epoch = MAX(head.epoch, row->number + 1);
    } else if (is_of_inode && value.size >= FS_EPOCH_SIZE) {
        const uint64_t epoch = get_u64(value.bytes);
        head.next_inode = MAX(head.next_inode, row->number + 1);
        head.epoch = MAX(head.epoch, epoch);
    }
    if (row->tag == FS_TAG_BLOCK && value.size > FS_EPOCH_SIZE) {
        TRY(restore_hold(row, value));
    }
    if (memcmp(&head, &row->tree.head, sizeof(head)) == 0) {
        return 0;
    }
    fs_key(&row->tree, FS_TAG_HEAD, &key);
    return fs_plain_put(&row->tree, &key, &fs_head_schema, &head);
}

/* ---- the walk ---- */

/* Returns false for a row without a number, such as a marker or the head. */
static bool parse_key(struct tree_row *row, struct name *ret_tree) {
    const struct row_key *key = &row->key;
    if (key->size <= NUMBER_SIZE) {
        return false;
    }
    size_t at = NUMBER_SIZE + 1 + key->bytes[NUMBER_SIZE];
    row->is_past = at < key->size && key->bytes[at] == FS_TAG_PAST;
    if (row->is_past) {
        at++;
    }
    if (key->size <= at + NUMBER_SIZE) {
        return false;
    }
    row->tag = key->bytes[at];
    row->number = get_u64(key->bytes + at + 1);
    return fs_name_of((const char *)key->bytes + NUMBER_SIZE + 1, key->bytes[NUMBER_SIZE], ret_tree) == 0;
}

static int check_row(struct tree_row *row) {
    struct slice value;
    const int rc = txn_get(row->tree.txn, TABLE_FS_IN_HARD, row_key_slice(&row->key), &value);
    if (rc != 0) {
        return scan_end(rc); /* the rows that depend on a corrupt one report it */
    }
    if (row->check->repairs) {
        TRY(restore_head_and_hold(row, value));
    }
    /* The deletion of a bucket leaves some rows for later, but none of its root directory. */
    const bool is_of_root = (row->tag == FS_TAG_INODE || row->tag == FS_TAG_ENTRY) && row->number == FS_ROOT;
    if (row->check->repairs && is_of_root && !row->is_past) {
        TRY(restore_markers(row));
    }
    if (row->tag == FS_TAG_INODE && !row->is_past) {
        return check_inode(row);
    }
    if (row->tag == FS_TAG_ENTRY && !row->is_past) {
        return check_entry(row);
    }
    return 0;
}

int salvage_check_tree(struct txn *txn, const struct salvage_tree_check *check, struct salvage_cursor *cursor,
                       struct name *ret_lost) {
    const struct fs_request request = {0};
    struct apply_context context = {.txn = txn, .effects = &(struct machine_effects){0}};
    struct tree_row row = {.check = check, .lost = ret_lost};
    struct name name;
    struct slice key;
    TRY(txn_next(txn, TABLE_FS_IN_HARD, (struct slice){cursor->key, cursor->key_size}, &key, NULL));
    row_key_set(&row.key, key);
    memcpy(cursor->key, key.bytes, key.size);
    cursor->key_size = key.size;
    if (!parse_key(&row, &name) || !covers(check, key)) {
        return 0;
    }

    TRY(scan_end(fs_tree_init(&row.tree, txn, &name, &request))); /* only a repair needs the head */
    buf_init(&context.row, MACHINE_ROW_MAX);
    row.tree.context = &context;
    const int rc = check_row(&row);
    buf_release(&context.row);
    fs_tree_release(&row.tree);
    return ignore_not_found(rc);
}

int salvage_tree_entries(struct txn *txn, struct slice partition, uint64_t *ret_count) {
    struct row_key entries;
    struct slice key, value;
    row_key_set(&entries, partition);
    entries.bytes[entries.size++] = FS_TAG_ENTRY;
    *ret_count = 0;
    int rc = txn_seek(txn, TABLE_FS_IN_HARD, row_key_slice(&entries), &key, &value);
    while (seek_has_row(rc) && slice_starts(key, row_key_slice(&entries))) {
        if (rc == 0) {
            (*ret_count)++;
        }
        rc = txn_next(txn, TABLE_FS_IN_HARD, key, &key, &value);
    }
    return scan_end(rc);
}
