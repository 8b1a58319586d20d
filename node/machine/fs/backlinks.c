/* The rows that lead from a file to its directories. Only scopes need them, so a tree has none before FS_INDEX.
 *
 * A backlink has the epochs of its entry, and therefore belongs to the same snapshots. FS_INDEX walks the current
 * entries and then the past ones, so it also finds an entry that is removed meanwhile. A sweep meets the past backlinks
 * after the past entries, and so misses none that FS_INDEX adds. */
#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"

#define INDEX_ROWS_MAX (4 * FS_PAGE_MAX) /* of one command; these rows are small */

/* Works for a current and a past entry. Returns false for that of a directory, whose inode names its parent. */
static bool backlink_key(const struct fs_tree *tree, const struct row_key *entry, uint64_t inode, struct row_key *out) {
    const bool is_past = entry->bytes[tree->base.size] == FS_TAG_PAST;
    const size_t tag_at = tree->base.size + (is_past ? 1 : 0);
    const size_t name_end = entry->size - (is_past ? FS_PAST_TAIL : 0);
    if (entry->bytes[name_end - 1] == '/') {
        return false;
    }
    row_key_set(out, (struct slice){entry->bytes, tag_at});
    out->bytes[out->size++] = FS_TAG_BACKLINK;
    fs_key_add_number(out, inode);
    fs_key_add(out, entry->bytes + tag_at + 1, entry->size - tag_at - 1);
    return true;
}

int fs_entry_put(struct fs_tree *tree, const struct row_key *key, uint64_t inode) {
    struct row_key backlink;
    uint8_t number[sizeof(inode)];
    put_u64(number, inode);
    buf_append(fs_row_begin(tree), number, sizeof(number));
    TRY(apply_put_row(tree->context, TABLE_FS_IN_HARD, key));
    if (tree->head.backlinks == FS_BACKLINKS_NONE || !backlink_key(tree, key, inode, &backlink)) {
        return 0;
    }
    (void)fs_row_begin(tree);
    return apply_put_row(tree->context, TABLE_FS_IN_HARD, &backlink);
}

int fs_entry_delete(struct fs_tree *tree, const struct row_key *key, uint64_t inode) {
    struct row_key backlink;
    TRY(fs_row_delete(tree, key));
    if (tree->head.backlinks == FS_BACKLINKS_NONE || !backlink_key(tree, key, inode, &backlink)) {
        return 0;
    }
    return fs_row_delete(tree, &backlink);
}

static int index_entry(struct fs_tree *tree, const struct row_key *entry) {
    struct row_key backlink;
    struct slice value;
    TRY(txn_get(tree->txn, TABLE_FS_IN_HARD, row_key_slice(entry), &value));
    if (value.size != FS_EPOCH_SIZE + sizeof(uint64_t)) {
        return ERR_CORRUPT;
    }
    if (!backlink_key(tree, entry, get_u64(value.bytes + FS_EPOCH_SIZE), &backlink)) {
        return 0;
    }
    buf_append(&tree->context->row, value.bytes, FS_EPOCH_SIZE);
    return apply_put_row(tree->context, TABLE_FS_IN_HARD, &backlink);
}

/* Moves *at to the first current or past entry at or after it. ERR_NOT_FOUND. */
static int seek_entry(const struct fs_tree *tree, struct row_key *at) {
    struct row_key past;
    fs_key(tree, FS_TAG_PAST, &past);
    past.bytes[past.size++] = FS_TAG_ENTRY;
    if (!slice_starts(row_key_slice(at), row_key_slice(&past))) {
        if (at->bytes[tree->base.size] != FS_TAG_ENTRY) {
            fs_key(tree, FS_TAG_ENTRY, at);
        }
        const int rc = fs_plain_seek(tree, tree->base.size + 1, at, NULL);
        if (rc != ERR_NOT_FOUND) {
            return rc;
        }
        *at = past;
    }
    return fs_plain_seek(tree, past.size, at, NULL);
}

int fs_index(struct fs_tree *tree) {
    struct row_key at;
    if (tree->head.backlinks == FS_BACKLINKS_ALL) {
        return 0;
    }
    const int scope_rc = fs_scope_resolve(tree);
    if (scope_rc != 0 && scope_rc != ERR_FS_UNINDEXED) {
        return scope_rc;
    }
    tree->head.backlinks = FS_BACKLINKS_SOME;
    TRY(ignore_not_found(fs_cursor_get(tree, FS_TAG_INDEXING, &at)));
    for (uint32_t rows = 0; rows < INDEX_ROWS_MAX; rows++) {
        const int rc = seek_entry(tree, &at);
        if (rc == ERR_NOT_FOUND) {
            tree->head.backlinks = FS_BACKLINKS_ALL;
            return fs_cursor_delete(tree, FS_TAG_INDEXING);
        }
        if (rc != 0) {
            return rc;
        }
        if (!fs_key_can_grow(&at)) {
            return ERR_CORRUPT;
        }
        TRY(apply_ignore_corruption(tree->context, index_entry(tree, &at)));
        fs_key_add(&at, "", 1);
    }
    tree->response.more = true;
    return fs_cursor_put(tree, FS_TAG_INDEXING, &at);
}
