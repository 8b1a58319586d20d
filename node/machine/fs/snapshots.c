/* Snapshots. Taking one only ends the epoch; rows.c keeps the old values. Removing one starts a sweep over them. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"

#define SWEEP_ROWS_MAX (4 * FS_PAGE_MAX) /* read by one command */

/* Finds the first snapshot whose epoch is at least `least`. ERR_NOT_FOUND. */
static int snapshot_from(const struct fs_tree *x, uint64_t least, struct fs_snapshot *out) {
    struct row_key at;
    fs_key_of(x, FS_TAG_SNAPSHOT, least, &at);
    int rc = fs_plain_seek(x, x->base.size + 1, &at, NULL);
    rc = rc ? rc : fs_plain_get(x, &at, &fs_snapshot_schema, out);
    return rc == 0 && (out->epoch < least || out->epoch == UINT64_MAX) ? ERR_CORRUPT : rc;
}

int fs_snapshots(struct fs_tree *x) {
    struct fs_snapshot s = {0};
    int rc = 0;
    while (x->response.number < FS_SNAPSHOTS_MAX && (rc = snapshot_from(x, s.epoch + 1, &s)) == 0) {
        schema_encode(&fs_snapshot_schema, &s, &x->data);
        x->response.number++;
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

struct snapshot_survey {
    uint64_t named;        /* the epoch of the snapshot with the request's name, or 0 */
    uint64_t newest_other; /* the same of the newest other one */
    uint32_t count;
};

static int survey(const struct fs_tree *x, struct snapshot_survey *out) {
    const struct space_bytes name = x->q->name;
    struct fs_snapshot s = {0};
    int rc = 0;
    *out = (struct snapshot_survey){0};
    for (; out->count < FS_SNAPSHOTS_MAX && (rc = snapshot_from(x, s.epoch + 1, &s)) == 0; out->count++) {
        const bool is_named =
            name.size > 0 && strlen(s.name) == name.size && memcmp(s.name, name.bytes, name.size) == 0;
        *(is_named ? &out->named : &out->newest_other) = s.epoch;
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int fs_snapshot(struct fs_tree *x) {
    const struct space_bytes name = x->q->name;
    const struct bucket_count *count = &x->partition.value.count;
    struct fs_snapshot s = {
        .epoch = x->head.epoch, .created_ms = x->a->wall_ms, .inodes = count->names, .bytes = count->bytes};
    struct snapshot_survey all;
    struct row_key key;
    if (!fs_name_valid(name) || name.size > FS_SNAPSHOT_NAME_MAX || !cbor_is_text(name.bytes, name.size)) {
        return fs_refuse(x, FS_INVALID);
    }
    int rc = survey(x, &all);
    if (rc != 0 || all.named != 0 || all.count == FS_SNAPSHOTS_MAX) {
        return rc ? rc : fs_refuse(x, all.named != 0 ? FS_EXISTS : FS_NO_SPACE);
    }
    memcpy(s.name, name.bytes, name.size);
    x->response.number = x->head.newest_snapshot = x->head.epoch++;
    fs_key_of(x, FS_TAG_SNAPSHOT, s.epoch, &key);
    return fs_plain_put(x, &key, &fs_snapshot_schema, &s);
}

/* The sweep's row holds the key at which it continues, without the bucket. */
static int sweep_from(struct fs_tree *x, const struct row_key *at) {
    struct row_key key;
    fs_key(x, FS_TAG_SWEEP, &key);
    buf_append(&x->a->row, at->bytes + x->base.size, at->size - x->base.size);
    return apply_put_row(x->a, TABLE_FS_IN_HARD, &key);
}

int fs_snapshot_remove(struct fs_tree *x) {
    struct snapshot_survey all;
    struct row_key key;
    int rc = survey(x, &all);
    if (rc != 0 || all.named == 0) {
        return rc ? rc : fs_refuse(x, FS_NO_ENTRY);
    }
    x->head.newest_snapshot = all.newest_other;
    fs_key_of(x, FS_TAG_SNAPSHOT, all.named, &key);
    rc = apply_del_row(x->a, TABLE_FS_IN_HARD, &key);
    fs_key(x, FS_TAG_PAST, &key);
    return rc ? rc : sweep_from(x, &key);
}

/* Deletes a past row unless a snapshot lies between its two epochs. A corrupt last copy stays. */
static int sweep_row(struct fs_tree *x, const struct row_key *key, uint32_t *deleted) {
    struct fs_snapshot s = {0};
    struct fs_block b = {0};
    struct slice value;
    int rc = txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(key), &value);
    if (rc == 0 && (value.size < FS_EPOCH_SIZE || key->size < x->base.size + 2 + FS_EPOCH_SIZE)) {
        rc = ERR_CORRUPT;
    }
    if (rc == 0 && key->bytes[x->base.size + 1] == FS_TAG_BLOCK) {
        rc = fs_block_decode((struct slice){value.bytes + FS_EPOCH_SIZE, value.size - FS_EPOCH_SIZE}, &b);
    }
    rc = rc ? rc : snapshot_from(x, get_u64(value.bytes), &s);
    if (rc != ERR_NOT_FOUND && (rc != 0 || s.epoch < get_u64(key->bytes + key->size - FS_EPOCH_SIZE))) {
        return apply_tolerates_corruption(x->a, rc) ? 0 : rc;
    }
    ++*deleted;
    rc = apply_del_row(x->a, TABLE_FS_IN_HARD, key);
    return rc ? rc : fs_block_release(x, &b.chunk, b.patches.size);
}

int fs_sweep(struct fs_tree *x) {
    struct row_key sweep, at = x->base;
    struct slice cursor;
    uint32_t deleted = 0;
    fs_key(x, FS_TAG_SWEEP, &sweep);
    int rc = txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(&sweep), &cursor);
    if (rc == 0 && cursor.size > 0 && cursor.bytes[0] == FS_TAG_PAST && cursor.size < sizeof(at.bytes) - at.size) {
        fs_key_add(&at, cursor.bytes, cursor.size);
    } else if (rc == 0 || apply_tolerates_corruption(x->a, rc)) {
        fs_key(x, FS_TAG_PAST, &at);
    } else {
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }
    for (uint32_t rows = 0; (rc = fs_plain_seek(x, x->base.size + 1, &at, NULL)) == 0; rows++) {
        if (rows == SWEEP_ROWS_MAX || deleted == FS_PAGE_MAX) {
            x->response.more = true;
            return sweep_from(x, &at);
        }
        rc = at.size < sizeof(at.bytes) ? sweep_row(x, &at, &deleted) : ERR_CORRUPT;
        if (rc != 0) {
            return rc;
        }
        fs_key_add(&at, "", 1);
    }
    return rc == ERR_NOT_FOUND ? apply_del_row(x->a, TABLE_FS_IN_HARD, &sweep) : rc;
}
