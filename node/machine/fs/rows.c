/* The keys of a tree's rows, and the old values that its snapshots keep.
 *
 * A row that snapshots keep begins with the epoch in which it was written. Its first change after a snapshot copies it
 * to a past row, whose key ends with the epoch of that change. A snapshot sees the value whose two epochs enclose its
 * own. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"

static const struct field head_fields[] = {
    F_NONZERO(struct fs_head, next_inode), F_UINT(struct fs_head, first_inode), F_UINT(struct fs_head, patch_bytes),
    F_UINT(struct fs_head, orphanings),    F_NONZERO(struct fs_head, epoch),    F_UINT(struct fs_head, newest_snapshot),
    F_UINT(struct fs_head, history_ms)};
const struct schema fs_head_schema = {SCHEMA(struct fs_head, head_fields), .later = 1};

static const struct field hold_fields[] = {F_FIXED(struct fs_hold, digest), F_RANGE(struct fs_hold, size, 1, FS_BLOCK),
                                           F_NONZERO(struct fs_hold, blocks), F_UINT(struct fs_hold, inode)};
const struct schema fs_hold_schema = {SCHEMA(struct fs_hold, hold_fields)};

static const struct field orphan_fields[] = {
    F_UINT(struct fs_orphan, directory), F_BYTES(struct fs_orphan, name.bytes, name.size, FS_NAME_MAX),
    F_BYTES(struct fs_orphan, old.bytes, old.size, NAME_OLD_VERSION_KEY + sizeof(uint64_t))};
const struct schema fs_orphan_schema = {SCHEMA(struct fs_orphan, orphan_fields), .later = 1};

/* ---- keys ---- */

void fs_key_add(struct row_key *key, const void *bytes, size_t size) {
    CHECK(size <= sizeof(key->bytes) - key->size);
    if (size > 0) {
        memcpy(key->bytes + key->size, bytes, size);
    }
    key->size += size;
}

void fs_key_add_number(struct row_key *key, uint64_t number) {
    uint8_t bytes[sizeof(number)];
    put_u64(bytes, number);
    fs_key_add(key, bytes, sizeof(bytes));
}

void fs_key(const struct fs_tree *x, enum fs_tag tag, struct row_key *out) {
    row_key_set(out, row_key_slice(&x->base));
    out->bytes[out->size++] = (uint8_t)tag;
}

void fs_key_of(const struct fs_tree *x, enum fs_tag tag, uint64_t number, struct row_key *out) {
    fs_key(x, tag, out);
    fs_key_add_number(out, number);
}

/* The common prefix of the past rows of `key`, without the zero. */
static void past_key(const struct fs_tree *x, const struct row_key *key, struct row_key *out) {
    fs_key(x, FS_TAG_PAST, out);
    fs_key_add(out, key->bytes + x->base.size, key->size - x->base.size);
}

static void past_key_until(const struct fs_tree *x, const struct row_key *key, uint64_t epoch, struct row_key *out) {
    past_key(x, key, out);
    fs_key_add(out, "", 1);
    fs_key_add_number(out, epoch);
}

/* ---- the request ---- */

int fs_tree_init(struct fs_tree *x, struct txn *t, const struct name *name, const struct fs_request *q) {
    struct row_key key;
    *x = (struct fs_tree){.t = t, .name = name, .q = q};
    buf_init(&x->data, MACHINE_ROW_MAX);
    buf_init(&x->patches, FS_PATCHES_SIZE_MAX);
    put_u64(x->base.bytes, name_position(name));
    x->base.bytes[sizeof(uint64_t)] = (uint8_t)name->bucket_size;
    x->base.size = sizeof(uint64_t) + 1;
    fs_key_add(&x->base, name->bucket, name->bucket_size);
    fs_key(x, FS_TAG_HEAD, &key);
    int rc = fs_plain_get(x, &key, &fs_head_schema, &x->head);
    if (rc == ERR_NOT_FOUND) {
        x->head = (struct fs_head){.next_inode = FS_ROOT + 1, .epoch = 1};
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

void fs_tree_release(struct fs_tree *x) {
    buf_release(&x->data);
    buf_release(&x->patches);
}

/* ---- plain rows ---- */

int fs_plain_seek(const struct fs_tree *x, size_t prefix_size, struct row_key *at, struct slice *ret_value) {
    struct slice key;
    int rc = txn_seek(x->t, TABLE_FS_IN_HARD, row_key_slice(at), &key, NULL);
    if (rc != 0 || !slice_starts(key, (struct slice){at->bytes, prefix_size})) {
        return rc ? rc : ERR_NOT_FOUND;
    }
    row_key_set(at, key);
    return ret_value ? txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(at), ret_value) : 0;
}

int fs_plain_get(const struct fs_tree *x, const struct row_key *key, const struct schema *s, void *out) {
    struct slice value;
    int rc = txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(key), &value);
    return rc == 0 && schema_decode(s, value.bytes, value.size, out) != 0 ? ERR_CORRUPT : rc;
}

int fs_plain_put(struct fs_tree *x, const struct row_key *key, const struct schema *s, const void *value) {
    schema_encode(s, value, &x->a->row);
    return apply_put_row(x->a, TABLE_FS_IN_HARD, key);
}

/* ---- rows that snapshots keep ---- */

int fs_row_seek(const struct fs_tree *x, size_t prefix_size, struct row_key *at) {
    struct row_key past, found;
    if (x->q->snapshot == 0) {
        return fs_plain_seek(x, prefix_size, at, NULL);
    }
    past_key(x, at, &past);
    int rc = fs_plain_seek(x, prefix_size, at, NULL), past_rc = fs_plain_seek(x, prefix_size + 1, &past, NULL);
    if (past_rc == ERR_NOT_FOUND || (rc != 0 && rc != ERR_NOT_FOUND)) {
        return rc;
    }
    if (past_rc != 0 || past.size < prefix_size + 1 + FS_PAST_TAIL) {
        return past_rc ? past_rc : ERR_CORRUPT;
    }
    found = x->base;
    fs_key_add(&found, past.bytes + x->base.size + 1, past.size - x->base.size - 1 - FS_PAST_TAIL);
    if (rc == ERR_NOT_FOUND || slice_compare(row_key_slice(&found), row_key_slice(at)) < 0) {
        *at = found;
    }
    return 0;
}

/* `rc` is the result of reading the row. Returns ERR_NOT_FOUND if it was written after the request's snapshot. */
static int strip_epoch(const struct fs_tree *x, int rc, struct slice *value) {
    if (rc != 0 || value->size < FS_EPOCH_SIZE) {
        return rc ? rc : ERR_CORRUPT;
    }
    const bool is_later = x->q->snapshot != 0 && get_u64(value->bytes) > x->q->snapshot;
    *value = (struct slice){value->bytes + FS_EPOCH_SIZE, value->size - FS_EPOCH_SIZE};
    return is_later ? ERR_NOT_FOUND : 0;
}

int fs_row_get(const struct fs_tree *x, const struct row_key *key, struct slice *ret_value) {
    struct row_key past;
    int rc = strip_epoch(x, txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(key), ret_value), ret_value);
    if (rc != ERR_NOT_FOUND || x->q->snapshot == 0) {
        return rc;
    }
    past_key_until(x, key, x->q->snapshot + 1, &past);
    return strip_epoch(x, fs_plain_seek(x, past.size - FS_EPOCH_SIZE, &past, ret_value), ret_value);
}

int fs_row_retire(struct fs_tree *x, const struct row_key *key, bool *ret_kept) {
    struct row_key past;
    struct slice value = {0};
    int rc = x->head.newest_snapshot ? txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(key), &value) : ERR_NOT_FOUND;
    const bool kept = rc == 0 && value.size >= FS_EPOCH_SIZE && get_u64(value.bytes) <= x->head.newest_snapshot;
    if (ret_kept) {
        *ret_kept = kept;
    }
    if (!kept) {
        return rc == ERR_NOT_FOUND || apply_tolerates_corruption(x->a, rc) ? 0 : rc;
    }
    past_key_until(x, key, x->head.epoch, &past);
    buf_append(&x->a->row, value.bytes, value.size);
    return apply_put_row(x->a, TABLE_FS_IN_HARD, &past);
}

int fs_row_retire_as(struct fs_tree *x, const struct row_key *key, const struct schema *s, const void *value) {
    static const uint8_t first_epoch[FS_EPOCH_SIZE];
    struct row_key past;
    past_key_until(x, key, x->head.epoch, &past);
    int rc = x->head.newest_snapshot ? txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(&past), NULL) : 0;
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }
    buf_append(&x->a->row, first_epoch, sizeof(first_epoch));
    return fs_plain_put(x, &past, s, value);
}

struct buf *fs_row_begin(struct fs_tree *x) {
    uint8_t epoch[FS_EPOCH_SIZE];
    CHECK(x->a->row.size == 0);
    put_u64(epoch, x->head.epoch);
    buf_append(&x->a->row, epoch, sizeof(epoch));
    return &x->a->row;
}

int fs_row_delete(struct fs_tree *x, const struct row_key *key) {
    int rc = fs_row_retire(x, key, NULL);
    return rc ? rc : apply_del_row(x->a, TABLE_FS_IN_HARD, key);
}
