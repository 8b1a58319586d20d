/* Reads the kind of a bucket (node/wire/bucket_kind.h) from a partition's row and its layout marker. */
#include "crypto/errors.h"
#include "node/machine/apply_internal.h"

int machine_layout_get(struct txn *txn, const struct row_key *partition, struct bucket_kind *kind) {
    const int rc = txn_get(txn, TABLE_FS_IN_HARD, row_key_slice(partition), NULL);
    kind->layout = rc == 0 ? LAYOUT_FS : LAYOUT_FLAT;
    return ignore_not_found(rc);
}

int machine_kind_get(struct txn *txn, const char *bucket, size_t size, unsigned partition, struct bucket_kind *out) {
    struct row_key key;

    struct bucket_value value;
    *out = (struct bucket_kind){0};
    row_key_bucket(bucket, size, partition, &key);
    if (bucket_value_get(txn, row_key_slice(&key), &value) == 0) {
        *out = value.kind;
    }
    return machine_layout_get(txn, &key, out);
}

int machine_flat_check(struct txn *txn, const struct name *name, int *ret_status) {
    struct bucket_kind kind;
    TRY(machine_kind_get(txn, name->bucket, name->bucket_size, name_partition(name), &kind));
    *ret_status = bucket_kind_refusal(&kind, BUCKET_OP_FLAT_NAMES);
    return 0;
}
