/* Finds and deletes the root group's records of remote clients. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/root/root_clients_internal.h"

void machine_client_key(const uint8_t key[ACCESS_KEY_SIZE], struct row_key *out) {
    row_key_root(ROOT_ACCESS, key, ACCESS_KEY_SIZE, out);
}

int access_row_decode(struct slice key, struct slice value, struct access_record *out) {
    bool valid = key.size == 1 + ACCESS_KEY_SIZE &&
                 schema_decode(&access_record_schema, value.bytes, value.size, out) == 0 &&
                 memcmp(out->key, key.bytes + 1, ACCESS_KEY_SIZE) == 0;
    return valid ? 0 : ERR_PROTOCOL;
}

/* The log index never repeats, so a node can detect from it whether any client has lost rights since its last check. */
int machine_note_revocation(struct apply_context *a) {
    struct row_key key;
    row_key_root(ROOT_REVOCATION, NULL, 0, &key);
    stamp_value_encode(a->index, &a->row);
    return apply_put_row(a, TABLE_ROOT, &key);
}

static bool is_expired(const struct apply_context *a, const struct access_record *record) {
    return record->expires_stamp_ms != 0 && record->expires_stamp_ms <= a->stamp_ms;
}

static bool matches(const struct record_search *s, const struct access_record *record) {
    return s->name ? strcmp(s->name, record->grant.name) == 0
                   : s->key && memcmp(s->key, record->key, ACCESS_KEY_SIZE) == 0;
}

int machine_client_search(struct apply_context *a, struct record_search *s) {
    struct row_key at, tag;
    struct slice key = {0}, value;
    row_key_root(ROOT_ACCESS, NULL, 0, &tag);
    int rc = txn_seek(a->t, TABLE_ROOT, row_key_slice(&tag), &key, &value);
    while ((rc == 0 || rc == ERR_DAMAGED) && slice_starts(key, row_key_slice(&tag))) {
        struct access_record record;
        bool corrupt = apply_tolerates_corruption(a, rc);
        if (rc != 0 && !corrupt) {
            return rc;
        }
        if (!corrupt && access_row_decode(key, value, &record) != 0) {
            return ERR_CORRUPT;
        }
        row_key_set(&at, key);
        if (corrupt || s->clears || is_expired(a, &record)) {
            rc = apply_del_row(a, TABLE_ROOT, &at);
            rc = rc ? rc : machine_note_revocation(a);
        } else {
            s->count++;
            if (matches(s, &record)) {
                s->found = true;
                s->record = record;
            }
        }
        rc = rc ? rc : txn_next(a->t, TABLE_ROOT, row_key_slice(&at), &key, &value);
    }
    return rc == ERR_NOT_FOUND || rc == ERR_DAMAGED ? 0 : rc; /* Here, a corrupt row is beyond the records. */
}

int machine_clients_clear(struct apply_context *a) {
    return machine_client_search(a, &(struct record_search){.clears = true});
}

int machine_client_name_taken(struct apply_context *a, const char *name, bool *ret_taken) {
    struct record_search s = {.name = name};
    int rc = machine_client_search(a, &s);
    *ret_taken = s.found;
    return rc;
}
