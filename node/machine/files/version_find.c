/* Finds one version of a name: the current one, one that versioning retains, or one that is kept for undo. */
#include "crypto/errors.h"
#include "node/machine/files/old_versions_internal.h"

int machine_retained_find(struct txn *txn, const struct name *name, const struct version *version,
                          struct row_key *ret_key) {
    struct row_key key;
    struct slice value;
    struct retained_value entry;
    row_key_retained(name, version, &key);
    TRY(txn_get(txn, TABLE_ABORTED, row_key_slice(&key), &value));
    if (schema_decode(&retained_value_schema, value.bytes, value.size, &entry) != 0) {
        return ERR_CORRUPT;
    }
    row_key_old_version(name, entry.ended | OLD_VERSIONS_RETAINED, &entry.version, ret_key);
    return 0;
}

int machine_retained_next(struct txn *txn, const struct name *file, const struct row_key *after,
                          struct row_key *ret_key) {
    struct row_key name;
    struct slice key = {0};
    row_key_old_version_name(file, &name);
    TRY(txn_next(txn, TABLE_OLD_VERSIONS, row_key_slice(after ? after : &name), &key, NULL));
    if (!slice_starts(key, row_key_slice(&name)) || !old_version_key_is_retained(key)) {
        return ERR_NOT_FOUND;
    }
    row_key_set(ret_key, key);
    return 0;
}

/* A name has at most BUCKET_VERSIONS_MAX undo versions. */
int machine_undo_find(struct txn *txn, const struct name *file, const struct version *version,
                      struct row_key *ret_key) {
    struct row_key name, from;
    struct slice key = {0};
    row_key_old_version_name(file, &name);
    row_key_undo(file, &from);
    TRY(txn_seek(txn, TABLE_OLD_VERSIONS, row_key_slice(&from), &key, NULL));
    while (slice_starts(key, row_key_slice(&name))) {
        if (version_is_zero(version) || slice_ends(key, (struct slice){version->bytes, sizeof(version->bytes)})) {
            row_key_set(ret_key, key);
            return 0;
        }
        TRY(txn_next(txn, TABLE_OLD_VERSIONS, key, &key, NULL));
    }
    return ERR_NOT_FOUND;
}

bool name_head_is(const struct name_head *head, const struct version *version) {
    if (version_equal(version, &VERSION_NULL)) {
        return !(head->attributes.system.flags & SYSTEM_VERSIONED);
    }
    return version_equal(&head->version, version);
}

/* A name without a current row has no retained row, or the newest one is a marker. */
static int find_visible(struct txn *txn, const struct name *name, const struct version *version,
                        struct slice *ret_value, struct name_head *ret_head) {
    struct row_key key;
    row_key_name(name, &key);
    const int rc = name_head_get(txn, TABLE_NAMES, row_key_slice(&key), ret_value, ret_head);
    TRY(ignore_not_found(rc));
    if (rc == 0 && (version_is_zero(version) || name_head_is(ret_head, version))) {
        return 0;
    }
    if (version_is_zero(version)) {
        TRY(machine_retained_next(txn, name, NULL, &key));
    } else {
        TRY(machine_retained_find(txn, name, version, &key));
    }
    return name_head_get(txn, TABLE_OLD_VERSIONS, row_key_slice(&key), ret_value, ret_head);
}

int machine_version_find(struct txn *txn, const struct name *name, const struct version *version,
                         struct slice *ret_value) {
    struct row_key key;
    struct name_head head;
    if (version_is_zero(version)) {
        return ERR_NOT_FOUND;
    }
    int rc = find_visible(txn, name, version, ret_value, &head);
    if (rc == 0 && (head.attributes.system.flags & SYSTEM_MARKER)) {
        return ERR_NOT_FOUND;
    }
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }
    TRY(machine_undo_find(txn, name, version, &key));
    return txn_get(txn, TABLE_OLD_VERSIONS, row_key_slice(&key), ret_value);
}

int machine_object_find(struct txn *txn, const struct name *name, const struct version *version,
                        struct slice *ret_value) {
    struct row_key key;
    struct name_head head;
    struct bucket_value bucket = {0};
    int rc = find_visible(txn, name, version, ret_value, &head);
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }
    row_key_bucket_of(name, &key);
    TRY(ignore_not_found(bucket_value_get(txn, row_key_slice(&key), &bucket)));
    if (bucket.record.created_ms == 0) {
        return ERR_NO_BUCKET;
    }
    return ERR_NOT_FOUND;
}
