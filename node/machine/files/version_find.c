/* Finds one version of a name: the current one, one that versioning retains, or one that is kept for undo. */
#include "crypto/errors.h"
#include "node/machine/files/old_versions_internal.h"

int machine_retained_find(struct txn *t, const struct name *n, const struct version *v, struct row_key *ret_key) {
    struct row_key key;
    struct slice value;
    struct retained_value entry;
    row_key_retained(n, v, &key);
    int rc = txn_get(t, TABLE_ABORTED, row_key_slice(&key), &value);
    if (rc != 0) {
        return rc;
    }
    if (schema_decode(&retained_value_schema, value.bytes, value.size, &entry) != 0) {
        return ERR_CORRUPT;
    }
    row_key_old_version(n, entry.ended | OLD_VERSIONS_RETAINED, &entry.version, ret_key);
    return 0;
}

int machine_retained_next(struct txn *t, const struct name *n, const struct row_key *after, struct row_key *ret_key) {
    struct row_key name;
    struct slice key = {0};
    row_key_old_version_name(n, &name);
    int rc = txn_next(t, TABLE_OLD_VERSIONS, row_key_slice(after ? after : &name), &key, NULL);
    if (rc == 0 && (!slice_starts(key, row_key_slice(&name)) || !old_version_key_is_retained(key))) {
        rc = ERR_NOT_FOUND;
    }
    if (rc == 0) {
        row_key_set(ret_key, key);
    }
    return rc;
}

/* A name has at most BUCKET_VERSIONS_MAX undo versions. */
int machine_undo_find(struct txn *t, const struct name *n, const struct version *v, struct row_key *ret_key) {
    struct row_key name, from;
    struct slice key = {0};
    row_key_old_version_name(n, &name);
    row_key_undo(n, &from);
    int rc = txn_seek(t, TABLE_OLD_VERSIONS, row_key_slice(&from), &key, NULL);
    while (rc == 0 && slice_starts(key, row_key_slice(&name))) {
        if (version_is_zero(v) || slice_ends(key, (struct slice){v->bytes, sizeof(v->bytes)})) {
            row_key_set(ret_key, key);
            return 0;
        }
        rc = txn_next(t, TABLE_OLD_VERSIONS, key, &key, NULL);
    }
    return rc == 0 ? ERR_NOT_FOUND : rc;
}

bool name_head_is(const struct name_head *head, const struct version *v) {
    return version_equal(v, &VERSION_NULL) ? !(head->attributes.system.flags & SYSTEM_VERSIONED)
                                           : version_equal(&head->version, v);
}

static int read_row(struct txn *t, enum txn_table table, const struct row_key *key, struct slice *ret_value,
                    struct name_head *ret_head) {
    int rc = txn_get(t, table, row_key_slice(key), ret_value);
    return rc == 0 && name_head_decode(*ret_value, ret_head) != 0 ? ERR_CORRUPT : rc;
}

/* A name without a current row has no retained row, or the newest one is a marker. */
static int find_visible(struct txn *t, const struct name *n, const struct version *v, struct slice *ret_value,
                        struct name_head *ret_head) {
    struct row_key key;
    row_key_name(n, &key);
    int rc = read_row(t, TABLE_NAMES, &key, ret_value, ret_head);
    if (rc == 0 ? version_is_zero(v) || name_head_is(ret_head, v) : rc != ERR_NOT_FOUND) {
        return rc;
    }
    rc = version_is_zero(v) ? machine_retained_next(t, n, NULL, &key) : machine_retained_find(t, n, v, &key);
    return rc ? rc : read_row(t, TABLE_OLD_VERSIONS, &key, ret_value, ret_head);
}

int machine_version_find(struct txn *t, const struct name *n, const struct version *v, struct slice *ret_value) {
    struct row_key key;
    struct name_head head;
    if (version_is_zero(v)) {
        return ERR_NOT_FOUND;
    }
    int rc = find_visible(t, n, v, ret_value, &head);
    if (rc != ERR_NOT_FOUND) {
        return rc == 0 && (head.attributes.system.flags & SYSTEM_MARKER) ? ERR_NOT_FOUND : rc;
    }
    rc = machine_undo_find(t, n, v, &key);
    return rc ? rc : txn_get(t, TABLE_OLD_VERSIONS, row_key_slice(&key), ret_value);
}

int machine_object_find(struct txn *t, const struct name *n, const struct version *v, struct slice *ret_value) {
    struct row_key key;
    struct name_head head;
    struct slice value;
    struct bucket_value bucket = {0};
    int rc = find_visible(t, n, v, ret_value, &head);
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }
    row_key_bucket(n->bucket, n->bucket_size, name_partition(n), &key);
    rc = txn_get(t, TABLE_BUCKETS, row_key_slice(&key), &value);
    rc = rc == 0 && bucket_value_decode(value, &bucket) != 0 ? ERR_CORRUPT : rc;
    if (rc != 0 && rc != ERR_NOT_FOUND) {
        return rc;
    }
    return bucket.record.created_ms == 0 ? ERR_NO_BUCKET : ERR_NOT_FOUND;
}
