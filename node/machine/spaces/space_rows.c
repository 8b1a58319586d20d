/* The keys, values and validation of the rows of spaces and leases; see space_internal.h. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/spaces/space_internal.h"

#define TAG_AT DIGEST_SIZE
#define KEY_AT (DIGEST_SIZE + 1)
#define REVISION_SIZE 8
#define NUMBER_SIZE 4

_Static_assert(KEY_AT + SPACE_KEY_MAX + 1 + REVISION_SIZE + 5 <= TXN_KEY_MAX,
               "the longest key fits, also behind group and table in STAGE");

/* ---- values ---- */

static const struct field head_fields[] = {F_TEXT(struct space_head, name, SPACE_NAME_MAX),
                                           F_PART(struct space_head, state, space_state_schema),
                                           F_UINT(struct space_head, state.late_ends)};
const struct schema space_head_schema = {SCHEMA(struct space_head, head_fields), .later = 1};

static const struct field item_fields[] = {F_BYTES(struct space_item, value.bytes, value.size, SPACE_VALUE_MAX),
                                           F_NONZERO(struct space_item, created),
                                           F_NONZERO(struct space_item, changed),
                                           F_NONZERO(struct space_item, version),
                                           F_UINT(struct space_item, lease),
                                           F_UINT(struct space_item, until)};
const struct schema space_item_schema = {SCHEMA(struct space_item, item_fields), .later = 2};

static const struct field change_fields[] = {
    F_TEXT(struct space_change, key, SPACE_KEY_MAX), F_UINT(struct space_change, before),
    F_UINT(struct space_change, bytes), F_UINT(struct space_change, stamp_ms), F_BOOL(struct space_change, removed)};
const struct schema space_change_schema = {SCHEMA(struct space_change, change_fields)};

static const struct field value_fields[] = {F_RANGE(struct lease_value, lasts_ms, LEASE_LEAST_MS, LEASE_MOST_MS),
                                            F_RANGE(struct lease_value, keys, 0, LEASE_KEYS_MAX),
                                            F_UINT(struct lease_value, doubted_ms),
                                            F_RANGE(struct lease_value, bytes, 0, SPACE_REMOVE_BYTES)};
const struct schema lease_value_schema = {SCHEMA(struct lease_value, value_fields)};

uint64_t space_cost(struct space_text key, size_t value) {
    return SPACE_ENTRY_BYTES + key.size + value;
}

/* ---- keys ---- */

static void add(struct row_key *k, const void *bytes, size_t size) {
    CHECK(size <= sizeof(k->bytes) - k->size);
    if (size > 0) {
        memcpy(k->bytes + k->size, bytes, size);
    }
    k->size += size;
}

static void add_revision(struct row_key *k, uint64_t revision) {
    uint8_t bytes[REVISION_SIZE];
    put_u64(bytes, revision);
    add(k, bytes, sizeof(bytes));
}

void space_key_of(const struct digest *id, enum space_tag tag, struct row_key *out) {
    const uint8_t byte = (uint8_t)tag;
    row_key_digest(id, out);
    add(out, &byte, sizeof(byte));
}

void space_key_item(const struct digest *id, struct space_text key, struct row_key *out) {
    space_key_of(id, SPACE_TAG_KEY, out);
    add(out, key.bytes, key.size);
}

/* No key contains a zero byte, so the terminator keeps one key's prefix from matching another key's rows. */
void space_key_old_version(const struct digest *id, struct space_text key, uint64_t revision, struct row_key *out) {
    space_key_of(id, SPACE_TAG_OLD_VERSION, out);
    add(out, key.bytes, key.size);
    add(out, "", 1);
    add_revision(out, revision);
}

void space_key_change(const struct digest *id, uint64_t revision, uint32_t number, struct row_key *out) {
    uint8_t bytes[NUMBER_SIZE];
    put_u32(bytes, number);
    space_key_of(id, SPACE_TAG_HISTORY, out);
    add_revision(out, revision);
    add(out, bytes, sizeof(bytes));
}

struct space_text space_key_text(enum space_tag tag, struct slice row) {
    size_t tail = tag == SPACE_TAG_OLD_VERSION ? 1 + REVISION_SIZE : 0;
    CHECK(row.size > KEY_AT + tail);
    return (struct space_text){(const char *)row.bytes + KEY_AT, row.size - KEY_AT - tail};
}

void lease_key_of(const struct digest *space, uint64_t lease, struct row_key *out) {
    row_key_digest(space, out);
    put_u64(out->bytes + out->size, lease);
    out->size += sizeof(lease);
}

/* ---- reading ---- */

static int decode(const struct schema *s, struct slice value, void *out) {
    return schema_decode(s, value.bytes, value.size, out) == 0 ? 0 : ERR_CORRUPT;
}

int space_head_get(struct txn *t, const struct digest *id, struct space_head *out) {
    struct row_key key;
    struct slice value;
    space_key_of(id, SPACE_TAG_HEAD, &key);
    int rc = txn_get(t, TABLE_SPACES, row_key_slice(&key), &value);
    return rc ? rc : decode(&space_head_schema, value, out);
}

int space_item_get(struct txn *t, const struct row_key *key, struct space_item *out) {
    struct slice value;
    int rc = txn_get(t, TABLE_SPACES, row_key_slice(key), &value);
    return rc ? rc : decode(&space_item_schema, value, out);
}

int space_walk_next(struct space_walk *w, struct space_text *ret_key, struct space_item *out) {
    struct row_key all;
    struct slice row, value;
    if (!w->begun) {
        space_key_item(w->id, w->keys->key, &w->at);
    }
    int rc = w->begun ? txn_next(w->t, TABLE_SPACES, row_key_slice(&w->at), &row, out ? &value : NULL)
                      : txn_seek(w->t, TABLE_SPACES, row_key_slice(&w->at), &row, out ? &value : NULL);
    space_key_of(w->id, SPACE_TAG_KEY, &all);
    bool is_key = (rc == 0 || rc == ERR_DAMAGED) && row.size > KEY_AT && slice_starts(row, row_key_slice(&all));
    if (!is_key || !space_keys_contain(w->keys, space_key_text(SPACE_TAG_KEY, row))) {
        return rc == 0 || rc == ERR_DAMAGED ? ERR_NOT_FOUND : rc;
    }
    w->begun = true;
    row_key_set(&w->at, row);
    *ret_key = space_key_text(SPACE_TAG_KEY, row_key_slice(&w->at));
    return rc == 0 && out ? decode(&space_item_schema, value, out) : rc;
}

/* ---- rows that a peer sends ---- */

static int check_change(struct slice key, struct slice value) {
    struct space_change c;
    return key.size == KEY_AT + REVISION_SIZE + NUMBER_SIZE ? decode(&space_change_schema, value, &c) : ERR_PROTOCOL;
}

static int check_head(struct slice key, struct slice value) {
    struct space_head head;
    struct digest id;
    if (key.size != KEY_AT || decode(&space_head_schema, value, &head) != 0) {
        return ERR_PROTOCOL;
    }
    space_id_of(head.name, &id);
    return memcmp(id.bytes, key.bytes, sizeof(id.bytes)) == 0 ? 0 : ERR_PROTOCOL;
}

static int check_item(struct slice key, struct slice value, size_t tail) {
    struct space_item item;
    bool fits = key.size > KEY_AT + tail && key.size <= KEY_AT + SPACE_KEY_MAX + tail;
    return fits && cbor_is_text(key.bytes + KEY_AT, key.size - KEY_AT - tail) &&
                   decode(&space_item_schema, value, &item) == 0 && (item.until != 0) == (tail > 0)
               ? 0
               : ERR_PROTOCOL;
}

int space_row_check(struct slice key, struct slice value) {
    int rc = ERR_PROTOCOL;
    if (key.size >= KEY_AT) {
        switch (key.bytes[TAG_AT]) {
        case SPACE_TAG_HEAD:
            rc = check_head(key, value);
            break;
        case SPACE_TAG_HISTORY:
            rc = check_change(key, value);
            break;
        case SPACE_TAG_KEY:
            rc = check_item(key, value, 0);
            break;
        case SPACE_TAG_OLD_VERSION:
            rc = check_item(key, value, 1 + REVISION_SIZE);
            break;
        default:
            break;
        }
    }
    return rc == 0 ? 0 : ERR_PROTOCOL;
}

int lease_row_check(struct slice key, struct slice value) {
    struct lease_value v;
    struct cbor_reader r;
    size_t head = sizeof(struct digest) + sizeof(uint64_t);
    if (key.size == head) {
        return schema_decode(&lease_value_schema, value.bytes, value.size, &v);
    }
    cbor_reader_init(&r, value.bytes, value.size);
    cbor_require(&r, cbor_get_bool(&r));
    return key.size > head && cbor_is_text(key.bytes + head, key.size - head) ? cbor_finish(&r) : ERR_PROTOCOL;
}
