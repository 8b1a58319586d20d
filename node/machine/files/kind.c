/* Reads the kind of a bucket (node/wire/bucket_kind.h) from a partition's row in BUCKETS and its marker in FS. */
#include "crypto/errors.h"
#include "node/machine/apply_internal.h"

int machine_layout_get(struct txn *t, const struct row_key *partition, struct bucket_kind *kind) {
    const int rc = txn_get(t, TABLE_FS_IN_HARD, row_key_slice(partition), NULL);
    kind->layout = rc == 0 ? LAYOUT_FS : LAYOUT_FLAT;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int machine_kind_get(struct txn *t, const char *bucket, size_t size, unsigned partition, struct bucket_kind *out) {
    struct row_key key;
    struct slice row;
    struct bucket_value value;
    *out = (struct bucket_kind){0};
    row_key_bucket(bucket, size, partition, &key);
    if (txn_get(t, TABLE_BUCKETS, row_key_slice(&key), &row) == 0 && bucket_value_decode(row, &value) == 0) {
        *out = value.kind;
    }
    return machine_layout_get(t, &key, out);
}

int machine_flat_check(struct txn *t, const struct name *n, int *ret_status) {
    struct bucket_kind kind;
    TRY(machine_kind_get(t, n->bucket, n->bucket_size, name_partition(n), &kind));
    *ret_status = bucket_kind_refusal(&kind, BUCKET_OP_FLAT_NAMES);
    return 0;
}
