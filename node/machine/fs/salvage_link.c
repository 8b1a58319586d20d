/*
 * Makes everything that is left of a tree reachable again, after salvage_check.c has repaired its head.
 *
 *   lost row                repair
 *   inode of a directory    a new one that only root may enter; the paths below it stay
 *   entry                   written again from the directory's name or a backlink; otherwise lost+found/INODE
 *   inode of a file         its blocks become lost+found/INODE.partial, because its size is unknown
 *   marker                  written again, or the bucket would pass for a flat one
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/machine/fs/salvage_internal.h"

#define NUMBER_SIZE sizeof(uint64_t)
#define LOST_AND_FOUND "lost+found"
#define NEW_NAME_SIZE 64
#define CLAIMED_BYTES_MAX ((size_t)1 << 30)

struct relinking {
    struct fs_tree tree;
    struct buf claimed;  /* the numbers of the inodes that an entry or an orphan's row refers to */
    uint64_t lost_found; /* that directory, or 0 until it is needed */
};

/* `number` follows the tag in the key, and `rest` follows that. */
typedef int row_visitor(struct relinking *r, const struct row_key *key, uint64_t number, struct space_bytes rest);

static int each_row(struct relinking *r, enum fs_tag tag, row_visitor *visit) {
    struct row_key at;
    fs_key(&r->tree, tag, &at);
    const size_t number_at = at.size, rest_at = number_at + NUMBER_SIZE;
    for (;;) {
        const int rc = fs_plain_seek(&r->tree, number_at, &at, NULL);
        if (rc != 0) {
            return ignore_not_found(rc);
        }
        if (at.size < rest_at || !fs_key_can_grow(&at)) {
            return ERR_CORRUPT;
        }
        TRY(visit(r, &at, get_u64(at.bytes + number_at), (struct space_bytes){at.bytes + rest_at, at.size - rest_at}));
        txn_forget(r->tree.txn);
        fs_key_add(&at, "", 1);
    }
}

static int compare_numbers(const void *a, const void *b) {
    return memcmp(a, b, NUMBER_SIZE);
}

static bool is_claimed(const struct relinking *r, uint64_t inode) {
    uint8_t number[NUMBER_SIZE];
    if (inode == FS_ROOT || inode < r->tree.head.first_inode) {
        return true;
    }
    put_u64(number, inode);
    return r->claimed.size > 0 &&
           bsearch(number, r->claimed.bytes, r->claimed.size / NUMBER_SIZE, NUMBER_SIZE, compare_numbers) != NULL;
}

/* ---- writing rows; no time of an inode changes ---- */

static int put_inode(struct fs_tree *tree, const struct fs_inode *inode) {
    struct row_key key;
    fs_key_of(tree, FS_TAG_INODE, inode->number, &key);
    TRY(fs_row_retire(tree, &key, NULL));
    schema_encode(&fs_inode_schema, inode, fs_row_begin(tree));
    return apply_put_row(tree->context, TABLE_FS_IN_HARD, &key);
}

/* ERR_EXISTS if the name is taken, and ERR_NOT_FOUND if the directory is gone. */
static int link_as(struct fs_tree *tree, uint64_t directory, struct space_bytes name, struct fs_inode inode) {
    struct fs_inode parent;
    struct row_key of_file, of_directory;
    bool has_file, has_directory;
    TRY(fs_inode_find(tree, directory, &parent));
    if (!fs_is_directory(&parent) || parent.links == 0 || !fs_name_valid(name)) {
        return ERR_NOT_FOUND;
    }
    fs_key_of(tree, FS_TAG_ENTRY, directory, &of_file);
    fs_key_add(&of_file, name.bytes, name.size);
    of_directory = of_file;
    fs_key_add(&of_directory, "/", 1);
    TRY(row_exists(tree->txn, TABLE_FS_IN_HARD, &of_file, &has_file));
    TRY(row_exists(tree->txn, TABLE_FS_IN_HARD, &of_directory, &has_directory));
    if (has_file || has_directory) {
        return ERR_EXISTS;
    }

    if (!fs_is_directory(&inode)) {
        inode.links = 1;
        TRY(put_inode(tree, &inode));
        return fs_entry_put(tree, &of_file, inode.number);
    }
    if (inode.parent != directory) {
        inode.parent = directory;
        parent.links++;
        TRY(put_inode(tree, &parent));
        TRY(put_inode(tree, &inode));
    }
    TRY(fs_directory_named(tree, &inode, name));
    return fs_entry_put(tree, &of_directory, inode.number);
}

/* Adds a number to the name until it is free. */
static int link_uniquely(struct fs_tree *tree, uint64_t directory, const char *stem, struct fs_inode inode) {
    char name[2 * NEW_NAME_SIZE];
    int rc = link_as(tree, directory, (struct space_bytes){(const uint8_t *)stem, strlen(stem)}, inode);
    for (uint32_t i = 2; rc == ERR_EXISTS && i < FS_INODES_MAX; i++) {
        const int size = snprintf(name, sizeof(name), "%s-%" PRIu32, stem, i);
        rc = link_as(tree, directory, (struct space_bytes){(const uint8_t *)name, (size_t)size}, inode);
    }
    return rc;
}

static struct fs_inode private_directory(uint64_t number, uint64_t parent) {
    return (struct fs_inode){
        .number = number, .mode = FS_DIRECTORY | 0700u, .links = 2, .content = 1, .parent = parent};
}

/* The directory is always new, because a user may own an existing one. */
static int link_as_found(struct relinking *r, struct fs_inode inode, const char *suffix) {
    struct fs_tree *tree = &r->tree;
    char name[NEW_NAME_SIZE];
    if (r->lost_found == 0) {
        struct row_key head;
        r->lost_found = tree->head.next_inode++;
        fs_key(tree, FS_TAG_HEAD, &head);
        TRY(fs_plain_put(tree, &head, &fs_head_schema, &tree->head));
        TRY(link_uniquely(tree, FS_ROOT, LOST_AND_FOUND, private_directory(r->lost_found, 0)));
    }
    (void)snprintf(name, sizeof(name), "%" PRIu64 "%s", inode.number, suffix);
    return link_uniquely(tree, r->lost_found, name, inode);
}

/* ---- directories without an inode ---- */

static int restore_directory(struct fs_tree *tree, uint64_t number, uint64_t parent) {
    struct fs_inode inode;
    struct row_key key;
    int rc = fs_inode_find(tree, number, &inode);
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }

    /* Programs such as find(1) take the number of subdirectories from the links. */
    inode = private_directory(number, parent);
    fs_key_of(tree, FS_TAG_ENTRY, number, &key);
    const size_t prefix_size = key.size;
    while ((rc = fs_plain_seek(tree, prefix_size, &key, NULL)) == 0 && fs_key_can_grow(&key)) {
        inode.links += key.bytes[key.size - 1] == '/';
        fs_key_add(&key, "", 1);
    }
    TRY(ignore_not_found(rc));
    fs_key_of(tree, FS_TAG_INODE, number, &key);
    return fs_salvage_replace(tree, &key, &fs_inode_schema, &inode);
}

static int claim_by_entry(struct relinking *r, const struct row_key *key, uint64_t directory, struct space_bytes name) {
    struct row_key name_key;
    struct slice value;
    bool has_name;
    TRY(fs_row_get(&r->tree, key, &value));
    if (value.size != NUMBER_SIZE) {
        return ERR_CORRUPT;
    }
    buf_append(&r->claimed, value.bytes, NUMBER_SIZE);
    if (name.size < 2 || name.bytes[name.size - 1] != '/') {
        return 0;
    }

    const struct fs_inode child = private_directory(get_u64(value.bytes), directory);
    fs_key_of(&r->tree, FS_TAG_NAME, child.number, &name_key);
    TRY(row_exists(r->tree.txn, TABLE_FS_IN_HARD, &name_key, &has_name));
    if (!has_name) {
        TRY(fs_directory_named(&r->tree, &child, (struct space_bytes){name.bytes, name.size - 1}));
    }
    return restore_directory(&r->tree, child.number, directory);
}

static int restore_parent(struct relinking *r, const struct row_key *key, uint64_t directory, struct space_bytes name) {
    (void)key;
    (void)name;
    return restore_directory(&r->tree, directory, 0);
}

/* A rollback can leave the row of an orphan that has links again. Once the head is lost, FS_REAP would delete it. */
static int claim_by_orphan(struct relinking *r, const struct row_key *key, uint64_t time, struct space_bytes number) {
    struct fs_inode inode = {0};
    (void)time;
    if (number.size != NUMBER_SIZE) {
        return ERR_CORRUPT;
    }
    TRY(ignore_not_found(fs_inode_find(&r->tree, get_u64(number.bytes), &inode)));
    if (inode.links > 0) {
        return apply_del_row(r->tree.context, TABLE_FS_IN_HARD, key);
    }
    buf_append(&r->claimed, number.bytes, NUMBER_SIZE);
    return 0;
}

/* ---- inodes without an entry ---- */

static int link_by_name(struct fs_tree *tree, const struct fs_inode *directory) {
    uint8_t name[FS_NAME_MAX];
    struct row_key key;
    struct slice value;
    fs_key_of(tree, FS_TAG_NAME, directory->number, &key);
    TRY(txn_get(tree->txn, TABLE_FS_IN_HARD, row_key_slice(&key), &value));
    const size_t size = MIN(value.size, sizeof(name));
    memcpy(name, value.bytes, size); /* a write may move the row */
    return link_as(tree, directory->parent, (struct space_bytes){name, size}, *directory);
}

static int link_by_backlink(struct fs_tree *tree, const struct fs_inode *file) {
    struct row_key key;
    fs_key_of(tree, FS_TAG_BACKLINK, file->number, &key);
    const size_t directory_at = key.size, name_at = directory_at + NUMBER_SIZE;
    TRY(fs_plain_seek(tree, directory_at, &key, NULL));
    if (key.size <= name_at) {
        return ERR_NOT_FOUND;
    }
    const struct space_bytes name = {key.bytes + name_at, key.size - name_at};
    return link_as(tree, get_u64(key.bytes + directory_at), name, *file);
}

static int relink_inode(struct relinking *r, const struct row_key *key, uint64_t number, struct space_bytes rest) {
    struct fs_inode inode;
    (void)key;
    (void)rest;
    if (is_claimed(r, number) || number == r->lost_found) {
        return 0;
    }
    TRY(fs_inode_find(&r->tree, number, &inode));
    if (inode.links == 0) {
        return 0;
    }

    int rc;
    if (fs_is_directory(&inode)) {
        rc = link_by_name(&r->tree, &inode);
    } else {
        rc = link_by_backlink(&r->tree, &inode);
    }
    if (rc != ERR_NOT_FOUND && rc != ERR_EXISTS) {
        return rc;
    }
    return link_as_found(r, inode, "");
}

/* ---- blocks without an inode ---- */

static int adopt_blocks(struct relinking *r, const struct row_key *key, uint64_t number, struct space_bytes rest) {
    struct fs_inode inode;
    (void)key;
    (void)rest;
    if (is_claimed(r, number)) {
        return 0;
    }
    int rc = fs_inode_find(&r->tree, number, &inode);
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }

    /* With `xattr_bytes`, readers look for the description, which has the key of an encrypted file. */
    inode = (struct fs_inode){.number = number, .mode = FS_FILE | 0600u, .xattr_bytes = FS_XATTR_OVERHEAD};
    for (uint64_t index = 0; (rc = fs_block_next(&r->tree, number, &index)) == 0; index++) {
        struct fs_block block;
        TRY(fs_block_get(&r->tree, number, index, &block));
        inode.size = index * FS_BLOCK + fs_block_end(&block);
        inode.stored += fs_block_end(&block);
        inode.content = MAX(inode.content, block.revision);
        txn_forget(r->tree.txn);
    }
    TRY(ignore_not_found(rc));
    return link_as_found(r, inode, ".partial");
}

/* ---- whole trees ---- */

static int relink(struct relinking *r) {
    if (fs_is_rolling_back(&r->tree)) {
        return 0; /* its entries and inodes are of different ages */
    }
    TRY(each_row(r, FS_TAG_ENTRY, claim_by_entry));
    TRY(each_row(r, FS_TAG_ENTRY, restore_parent));
    TRY(each_row(r, FS_TAG_ORPHAN, claim_by_orphan));
    TRY(r->claimed.error);
    if (r->claimed.size > 0) {
        qsort(r->claimed.bytes, r->claimed.size / NUMBER_SIZE, NUMBER_SIZE, compare_numbers);
    }
    TRY(each_row(r, FS_TAG_INODE, relink_inode));
    return each_row(r, FS_TAG_BLOCK, adopt_blocks);
}

/* Moves the cursor behind the next partition that holds a tree. */
static int next_tree(struct txn *txn, struct salvage_cursor *cursor, struct name *out) {
    struct row_key base;
    struct slice key;
    do {
        TRY(txn_next(txn, TABLE_FS_IN_HARD, (struct slice){cursor->key, cursor->key_size}, &key, NULL));
        salvage_cursor_set(cursor, key);
    } while (!fs_salvage_tree_of(key, out) || name_position(out) != get_u64(key.bytes));
    row_key_bucket_of(out, &base);
    base.bytes[base.size++] = FS_TAG_END;
    if (slice_compare(key, row_key_slice(&base)) < 0) {
        salvage_cursor_set(cursor, row_key_slice(&base));
    }
    return 0;
}

int salvage_relink_tree(struct txn *txn, const struct salvage_scope *scope, struct salvage_cursor *cursor) {
    const struct fs_request request = {0};
    struct apply_context context = {.txn = txn, .effects = &(struct machine_effects){0}};
    struct relinking r = {0};
    struct name name;
    TRY(next_tree(txn, cursor, &name));
    if (!salvage_covers(scope, name_position(&name))) {
        return 0;
    }

    TRY(fs_tree_init(&r.tree, txn, &name, &request));
    r.tree.context = &context;
    buf_init(&context.row, MACHINE_ROW_MAX);
    buf_init(&r.claimed, CLAIMED_BYTES_MAX);
    const int rc = relink(&r);
    buf_release(&r.claimed);
    buf_release(&context.row);
    fs_tree_release(&r.tree);
    return rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc;
}

/* The deletion of a bucket leaves some rows for later, but none of its root directory. ERR_NOT_FOUND. */
static int find_root(struct txn *txn, const struct name *name) {
    struct fs_tree tree = {.txn = txn};
    struct row_key key;
    row_key_bucket_of(name, &tree.base);
    fs_key_of(&tree, FS_TAG_INODE, FS_ROOT, &key);
    const int rc = fs_plain_seek(&tree, key.size, &key, NULL);
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }
    fs_key_of(&tree, FS_TAG_ENTRY, FS_ROOT, &key);
    return fs_plain_seek(&tree, key.size, &key, NULL);
}

int salvage_restore_markers(struct txn *txn, const struct salvage_scope *scope, struct salvage_cursor *cursor) {
    struct name name;
    struct buf marker;
    TRY(next_tree(txn, cursor, &name));
    int rc = find_root(txn, &name);
    buf_init(&marker, MACHINE_ROW_MAX);
    cbor_put_uint(&marker, LAYOUT_FS);
    for (unsigned partition = 0; partition < NAME_PARTITIONS && rc == 0; partition++) {
        struct row_key key;
        bool exists;
        row_key_bucket(name.bucket, name.bucket_size, partition, &key);
        rc = row_exists(txn, TABLE_FS_IN_HARD, &key, &exists);
        if (rc == 0 && !exists && salvage_covers(scope, get_u64(key.bytes))) {
            rc = row_put_encoded(txn, TABLE_FS_IN_HARD, row_key_slice(&key), &marker);
        }
    }
    buf_release(&marker);
    return ignore_not_found(rc);
}
