/* Finds and deletes the root group's records of remote clients. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/root/root_clients_internal.h"

void machine_client_key(const uint8_t key[ACCESS_KEY_SIZE], struct row_key *out) {
    row_key_root(ROOT_ACCESS, key, ACCESS_KEY_SIZE, out);
}

int access_row_decode(struct slice key, struct slice value, struct access_record *out) {
    if (key.size != 1 + ACCESS_KEY_SIZE) {
        return ERR_PROTOCOL;
    }
    if (schema_decode(&access_record_schema, value.bytes, value.size, out) != 0) {
        return ERR_PROTOCOL;
    }
    if (memcmp(out->key, key.bytes + 1, ACCESS_KEY_SIZE) != 0) {
        return ERR_PROTOCOL;
    }
    return 0;
}

/* The log index never repeats, so a node can detect from it whether any client has lost rights since its last check. */
int machine_note_revocation(struct apply_context *context) {
    struct row_key key;
    row_key_root(ROOT_REVOCATION, NULL, 0, &key);
    stamp_value_encode(context->index, &context->row);
    return apply_put_row(context, TABLE_ROOT, &key);
}

static bool is_expired(const struct apply_context *context, const struct access_record *record) {
    return record->expires_stamp_ms != 0 && record->expires_stamp_ms <= context->stamp_ms;
}

static bool matches(const struct record_search *search, const struct access_record *record) {
    if (search->name) {
        return strcmp(search->name, record->grant.name) == 0;
    }
    return search->key && memcmp(search->key, record->key, ACCESS_KEY_SIZE) == 0;
}

int machine_client_search(struct apply_context *context, struct record_search *search) {
    struct row_key at, tag;
    struct slice key = {0}, value;
    row_key_root(ROOT_ACCESS, NULL, 0, &tag);
    int rc = txn_seek(context->txn, TABLE_ROOT, row_key_slice(&tag), &key, &value);
    while (seek_has_row(rc) && slice_starts(key, row_key_slice(&tag))) {
        struct access_record record;
        TRY(apply_ignore_corruption(context, rc));
        const bool corrupt = rc != 0;
        if (!corrupt && access_row_decode(key, value, &record) != 0) {
            return ERR_CORRUPT;
        }
        row_key_set(&at, key);
        if (corrupt || search->clears || is_expired(context, &record)) {
            TRY(apply_del_row(context, TABLE_ROOT, &at));
            TRY(machine_note_revocation(context));
        } else {
            search->count++;
            if (matches(search, &record)) {
                search->found = true;
                search->record = record;
            }
        }
        rc = txn_next(context->txn, TABLE_ROOT, row_key_slice(&at), &key, &value);
    }
    return scan_end(rc); /* Here, a corrupt row is beyond the records. */
}

int machine_clients_clear(struct apply_context *context) {
    return machine_client_search(context, &(struct record_search){.clears = true});
}

int machine_client_name_taken(struct apply_context *context, const char *name, bool *ret_taken) {
    struct record_search search = {.name = name};
    int rc = machine_client_search(context, &search);
    *ret_taken = search.found;
    return rc;
}
