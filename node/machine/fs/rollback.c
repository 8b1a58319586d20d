/* Makes the tree equal to a snapshot, in commands of bounded cost. Other requests wait until the last one.
 *
 * Any change of a block, an entry or an attribute also writes its inode. So the walk skips the inodes that were written
 * before the snapshot. For the others, its cursor passes through these rows:
 *
 *   inode ──▶ blocks ──▶ entries ──▶ attributes ──▶ write the inode ──▶ next inode
 *
 * The writes are ordinary changes, so all snapshots stay as they are, and repeating any of them does no harm.
 *
 * The walk needs free space, and no client can remove files meanwhile. On full disks, a second cursor therefore sheds
 * the blocks that the walk would replace or leave to an orphan (I21). sharing.c frees its copies of past rows. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/time_units.h"
#include "node/machine/files/old_versions_internal.h"
#include "node/machine/fs/fs_internal.h"

/* Reading a row costs 1. A command writes about FS_PAGE_MAX rows, or compares 1 MiB. */
#define WRITE_COST 16
#define BYTES_PER_COST 256
#define SAVING_BYTES_PER_COST 32 /* It copies 128 KiB, which cannot use up the reserve of a small disk. */
#define COST_MAX ((size_t)WRITE_COST * FS_PAGE_MAX)

#define ROLLBACKS_MAX (UINT64_C(1) << (63 - FS_COUNTER_BITS))

struct rollback {
    struct fs_tree *tree;
    struct fs_tree snapshot; /* only for reading rows */
    struct row_key at;
    size_t cost;
};

static size_t inode_prefix_size(const struct rollback *r) {
    return r->tree->base.size + 1 + sizeof(uint64_t);
}

static uint8_t tag_of(const struct rollback *r) {
    return r->at.bytes[r->tree->base.size];
}

static uint64_t number_of(const struct rollback *r) {
    return get_u64(r->at.bytes + r->tree->base.size + 1);
}

/* A corrupt last copy must not block the tree for ever (I18). The response reports it. */
static int skip_corruption(struct rollback *r, int rc) {
    if (!apply_tolerates_corruption(r->tree->context, rc)) {
        return rc;
    }
    buf_clear(&r->tree->context->row);
    r->tree->head.rollback_skips++;
    return 0;
}

/* These two give a blank result for a missing row. */
static int row_get(const struct fs_tree *tree, const struct row_key *key, struct slice *out) {
    const int rc = fs_row_get(tree, key, out);
    if (rc != 0) {
        *out = (struct slice){0};
    }
    return ignore_not_found(rc);
}

static int inode_get(const struct fs_tree *tree, uint64_t number, struct fs_inode *out) {
    const int rc = fs_inode_find(tree, number, out);
    if (rc != 0) {
        *out = (struct fs_inode){0};
    }
    return ignore_not_found(rc);
}

/* ---- the rows of an inode: `wanted` is NULL if the snapshot lacks the row ---- */

/* The block keeps its revision, which stands for this very content. Its bytes are counted with its inode. */
static int restore_block(struct rollback *r, const struct slice *wanted) {
    const struct bucket_count count = r->tree->partition.value.count;
    struct fs_block block = {0};
    if (r->at.size != inode_prefix_size(r) + sizeof(uint64_t)) {
        return ERR_CORRUPT;
    }
    if (wanted) {
        TRY(fs_block_decode(*wanted, &block));
    }
    struct fs_inode owner = {.number = number_of(r), .content = block.revision};
    const int rc = fs_block_set(r->tree, &owner, get_u64(r->at.bytes + inode_prefix_size(r)), &block);
    r->tree->partition.value.count = count;
    return rc;
}

static int restore_entry(struct rollback *r, struct slice present, const struct slice *wanted) {
    if (r->at.size == inode_prefix_size(r) || (wanted && wanted->size != sizeof(uint64_t))) {
        return ERR_CORRUPT;
    }
    const bool has_child = present.bytes && present.size == sizeof(uint64_t);
    TRY(fs_entry_delete(r->tree, &r->at, has_child ? get_u64(present.bytes) : 0));
    if (!wanted) {
        return 0;
    }
    const uint64_t child = get_u64(wanted->bytes);
    if (r->at.bytes[r->at.size - 1] == '/') {
        const struct space_bytes name = {r->at.bytes + inode_prefix_size(r), r->at.size - inode_prefix_size(r) - 1};
        TRY(fs_directory_named(r->tree, &(const struct fs_inode){.number = child, .mode = FS_DIRECTORY}, name));
    }
    return fs_entry_put(r->tree, &r->at, child);
}

static int restore_xattr(struct rollback *r, const struct slice *wanted) {
    TRY(fs_row_delete(r->tree, &r->at));
    if (!wanted) {
        return 0;
    }
    buf_append(fs_row_begin(r->tree), wanted->bytes, wanted->size);
    return apply_put_row(r->tree->context, TABLE_FS_IN_HARD, &r->at);
}

/* Both values point into the transaction. */
static int compare_row(struct rollback *r, struct slice *ret_old, struct slice *ret_present, bool *ret_equal) {
    TRY(row_get(&r->snapshot, &r->at, ret_old));
    TRY(row_get(r->tree, &r->at, ret_present));
    r->cost += (ret_old->size + ret_present->size) / BYTES_PER_COST;
    *ret_equal = !ret_old->bytes == !ret_present->bytes && slice_equal(*ret_old, *ret_present);
    return 0;
}

static int restore_row(struct rollback *r) {
    struct buf *copy = &r->tree->data;
    struct slice old, present;
    bool is_equal;
    TRY(compare_row(r, &old, &present, &is_equal));
    if (is_equal) {
        return 0;
    }

    buf_clear(copy);
    buf_append(copy, old.bytes, old.size);
    TRY(copy->error);
    const struct slice value = {copy->bytes, copy->size};
    const struct slice *wanted = old.bytes ? &value : NULL;
    r->cost += WRITE_COST + (r->tree->saves_space ? value.size / SAVING_BYTES_PER_COST : 0);
    switch (tag_of(r)) {
    case FS_TAG_BLOCK:
        return restore_block(r, wanted);
    case FS_TAG_ENTRY:
        return restore_entry(r, present, wanted);
    default:
        return restore_xattr(r, wanted);
    }
}

/* ---- inodes ---- */

/* It becomes an orphan, so FS_REAP deletes its content. */
static int remove_inode(struct fs_tree *tree, struct fs_inode *inode) {
    inode->change++;
    inode->moves++;
    if (fs_is_directory(inode)) {
        inode->content++;
    }
    TRY(fs_orphan_add(tree, inode, 0, (struct space_bytes){0}));
    return fs_orphan_discard(tree, inode);
}

static int restore_inode(struct rollback *r) {
    struct fs_tree *tree = r->tree;
    const uint64_t counter = fs_rollback_counter(tree);
    struct fs_inode wanted, present;
    TRY(inode_get(&r->snapshot, number_of(r), &wanted));
    TRY(inode_get(tree, number_of(r), &present));
    r->cost += WRITE_COST;
    if (wanted.links == 0 && present.links == 0) {
        return 0;
    }
    if (wanted.links == 0) {
        return remove_inode(tree, &present);
    }

    if (present.number == 0) {
        tree->partition.value.count.names++;
        present.links = 1;
    } else if (present.links == 0) {
        TRY(fs_orphan_adopt(tree, &present));
    }
    fs_count_stored(tree, &present, wanted.stored);
    if (wanted.content != present.content) {
        uint32_t locks = 0;
        wanted.content = counter;
        TRY(apply_ignore_corruption(tree->context, fs_locks_break(tree, wanted.number, &locks)));
        r->cost += locks;
    }
    wanted.change = wanted.moves = counter;
    wanted.changed_ns = (int64_t)(tree->context->wall_ms * NS_PER_MS);
    return fs_inode_put(tree, &wanted);
}

/* ---- the walk ---- */

/* Finds the kind of row with which the inode at the cursor begins. It leaves *ret_tag alone if there is no work. */
static int find_first_tag(const struct rollback *r, enum fs_tag *ret_tag) {
    struct fs_inode wanted;
    struct slice row;
    const int rc = txn_get(r->tree->txn, TABLE_FS_IN_HARD, row_key_slice(&r->at), &row);
    TRY(ignore_not_found(rc));
    if (rc == 0 && row.size >= FS_EPOCH_SIZE && get_u64(row.bytes) <= r->tree->head.rollback_epoch) {
        return 0;
    }
    TRY(inode_get(&r->snapshot, number_of(r), &wanted));
    *ret_tag = wanted.links > 0 ? FS_TAG_BLOCK : FS_TAG_ENTRY;
    return 0;
}

/* Returns ERR_NOT_FOUND after the last inode. */
static int visit_inode(struct rollback *r) {
    enum fs_tag tag = FS_TAG_INODE;
    TRY(fs_row_seek(&r->snapshot, r->tree->base.size + 1, &r->at));
    if (r->at.size != inode_prefix_size(r) || number_of(r) == UINT64_MAX) {
        return ERR_CORRUPT;
    }
    TRY(skip_corruption(r, find_first_tag(r, &tag)));
    fs_key_of(r->tree, tag, number_of(r) + (tag == FS_TAG_INODE ? 1 : 0), &r->at);
    return 0;
}

/* An inode without links in the snapshot loses only its entries, because an orphan keeps its content. */
static int end_tag(struct rollback *r) {
    struct fs_inode wanted;
    if (tag_of(r) == FS_TAG_BLOCK) {
        fs_key_of(r->tree, FS_TAG_ENTRY, number_of(r), &r->at);
        return 0;
    }
    TRY(skip_corruption(r, inode_get(&r->snapshot, number_of(r), &wanted)));
    if (tag_of(r) == FS_TAG_ENTRY && wanted.links > 0) {
        fs_key_of(r->tree, FS_TAG_XATTR, number_of(r), &r->at);
        return 0;
    }
    TRY(skip_corruption(r, restore_inode(r)));
    fs_key_of(r->tree, FS_TAG_INODE, number_of(r) + 1, &r->at);
    return 0;
}

static int advance(struct rollback *r) {
    r->cost++;
    if (tag_of(r) == FS_TAG_INODE) {
        return visit_inode(r);
    }
    const int rc = fs_row_seek(&r->snapshot, inode_prefix_size(r), &r->at);
    if (rc == ERR_NOT_FOUND) {
        return end_tag(r);
    }
    if (rc != 0) {
        return rc;
    }
    if (!fs_key_can_grow(&r->at)) {
        return ERR_CORRUPT;
    }
    TRY(skip_corruption(r, restore_row(r)));
    buf_clear(&r->tree->data);
    fs_key_add(&r->at, "\1", 1); /* the least later key, also among the past rows */
    return 0;
}

static bool has_cursor(const struct rollback *r) {
    const uint8_t tag = tag_of(r);
    const bool is_walked = tag == FS_TAG_INODE || tag == FS_TAG_BLOCK || tag == FS_TAG_ENTRY || tag == FS_TAG_XATTR;
    return is_walked && r->at.size >= inode_prefix_size(r) && fs_key_can_grow(&r->at);
}

static int walk(struct fs_tree *tree) {
    const struct fs_request past = {.snapshot = tree->head.rollback_epoch};
    struct rollback r = {.tree = tree, .snapshot = {.txn = tree->txn, .base = tree->base, .request = &past}};
    CHECK(fs_is_rolling_back(tree));
    r.snapshot.has_mount_rules = tree->has_mount_rules; /* A root that the snapshot lacks stays unset. */
    fs_history_restart(tree);
    TRY(fs_cursor_delete(tree, FS_TAG_SHARING)); /* It must see the rows of this step too. */
    TRY(ignore_not_found(fs_cursor_get(tree, FS_TAG_ROLLBACK, &r.at)));
    if (!has_cursor(&r)) {
        fs_key_of(tree, FS_TAG_INODE, FS_ROOT, &r.at);
    }
    while (r.cost < COST_MAX) {
        const uint64_t number = number_of(&r);
        const int rc = advance(&r);
        TRY(skip_corruption(&r, ignore_not_found(rc)));
        if (rc == ERR_NOT_FOUND || number >= tree->head.next_inode) {
            tree->head.rollback_epoch = 0;
            tree->head.rolled_back_ms = tree->context->stamp_ms;
            TRY(fs_cursor_delete(tree, FS_TAG_SHEDDING));
            return fs_cursor_delete(tree, FS_TAG_ROLLBACK);
        }
        if (rc != 0) {
            fs_key_of(tree, FS_TAG_INODE, number + 1, &r.at);
        }
    }
    tree->response.more = true;
    return fs_cursor_put(tree, FS_TAG_ROLLBACK, &r.at);
}

/* ---- shedding ---- */

/* A retention that the user has set holds on full disks too, for a file that was removed before the rollback. */
static bool is_retained(const struct fs_tree *tree, const struct fs_inode *inode) {
    const struct bucket_settings *settings = &tree->partition.value.settings;
    return inode->links == 0 && !fs_orphan_is_discarded(inode) && settings->versions > 0 &&
           !bucket_is_automatic(settings);
}

/* The walk will not refill a file that the snapshot lacks, so no client may read it once a block is gone. */
static int shed_inode(struct rollback *r, bool *ret_stays) {
    struct fs_inode wanted, present;
    TRY(inode_get(&r->snapshot, number_of(r), &wanted));
    TRY(inode_get(r->tree, number_of(r), &present));
    const bool is_newer = wanted.links == 0 && present.number != 0;
    *ret_stays = is_newer && is_retained(r->tree, &present);
    if (!is_newer || *ret_stays) {
        return 0;
    }
    r->cost += WRITE_COST;
    if (present.links > 0) {
        TRY(remove_inode(r->tree, &present));
    }
    return fs_orphan_delete(r->tree, &present);
}

/* Deleting a block that a snapshot keeps would only add rows. */
static int shed_block(struct rollback *r) {
    struct slice row, old, present;
    bool is_equal, stays;
    TRY(txn_get(r->tree->txn, TABLE_FS_IN_HARD, row_key_slice(&r->at), &row));
    if (row.size < FS_EPOCH_SIZE || get_u64(row.bytes) <= r->tree->head.newest_snapshot) {
        return 0;
    }
    TRY(compare_row(r, &old, &present, &is_equal));
    if (is_equal) {
        return 0;
    }
    TRY(shed_inode(r, &stays));
    if (stays) {
        return 0;
    }
    r->cost += WRITE_COST;
    return restore_block(r, NULL);
}

/* The cursor stays after the last block, so a rollback that waits for space does not read them all again. */
int fs_rollback_shed(struct fs_tree *tree) {
    const struct fs_request past = {.snapshot = tree->head.rollback_epoch};
    struct rollback r = {.tree = tree, .snapshot = {.txn = tree->txn, .base = tree->base, .request = &past}};
    CHECK(fs_is_rolling_back(tree));
    TRY(ignore_not_found(fs_cursor_get(tree, FS_TAG_SHEDDING, &r.at)));
    if (tag_of(&r) != FS_TAG_BLOCK) {
        fs_key(tree, FS_TAG_BLOCK, &r.at);
    }
    for (; r.cost < COST_MAX; r.cost++) {
        const int rc = fs_plain_seek(tree, tree->base.size + 1, &r.at, NULL);
        TRY(apply_ignore_corruption(tree->context, ignore_not_found(rc)));
        if (rc != 0 || r.at.size != inode_prefix_size(&r) + sizeof(uint64_t)) {
            break;
        }
        TRY(apply_ignore_corruption(tree->context, shed_block(&r))); /* The walk reports it. */
        buf_clear(&tree->context->row);
        fs_key_add(&r.at, "", 1);
    }
    tree->response.more = r.cost >= COST_MAX;
    return fs_cursor_put(tree, FS_TAG_SHEDDING, &r.at);
}

/* ---- requests ---- */

int fs_rollback_step(struct fs_tree *tree) {
    if (fs_is_rolling_back(tree)) {
        TRY(walk(tree));
    }
    tree->response.number = tree->head.rollback_skips;
    return 0;
}

int fs_rollback(struct fs_tree *tree) {
    uint64_t epoch;
    CHECK(!fs_is_rolling_back(tree));
    if (fs_has_scope(tree->request)) {
        return ERR_FS_INVALID;
    }
    TRY(fs_snapshot_find(tree, &epoch));
    if (tree->head.rollbacks >= ROLLBACKS_MAX) {
        return ERR_FS_TOO_LARGE;
    }
    tree->head.rollbacks++;
    tree->head.rollback_epoch = epoch;
    tree->head.rollback_skips = 0;
    tree->response.more = true;
    return fs_inode_report(tree, FS_ALL_INODES);
}
