/* The rows of leases and of their attached keys. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/spaces/space_internal.h"

static void lease_key_item(const struct digest *space, uint64_t lease, struct space_text key, struct row_key *out) {
    lease_key_of(space, lease, out);
    CHECK(key.size <= sizeof(out->bytes) - out->size);
    memcpy(out->bytes + out->size, key.bytes, key.size);
    out->size += key.size;
}

int lease_get(struct apply_context *a, const struct digest *space, uint64_t lease, struct lease_value *out) {
    struct row_key key;
    struct slice value;
    lease_key_of(space, lease, &key);
    int rc = apply_get_row(a, TABLE_LEASES, &key, &value);
    if (rc == 0 && schema_decode(&lease_value_schema, value.bytes, value.size, out) != 0) {
        rc = ERR_CORRUPT;
    }
    return rc;
}

int lease_put(struct apply_context *a, const struct digest *space, uint64_t lease, const struct lease_value *v) {
    struct row_key key;
    lease_key_of(space, lease, &key);
    schema_encode(&lease_value_schema, v, &a->row);
    return apply_put_row(a, TABLE_LEASES, &key);
}

int lease_add_effect(struct apply_context *a, const struct digest *space, uint64_t lease, const struct lease_value *v) {
    struct version which;
    put_u64(which.bytes, lease);
    put_u64(which.bytes + sizeof(lease), v ? v->lasts_ms | (v->doubted_ms > 0 ? EFFECT_DOUBTED : 0) : 0);
    return apply_add_effect(a, EFFECT_LEASE, space, &which);
}

int lease_grant(struct apply_context *a, const struct digest *space, uint64_t lasts_ms) {
    const struct lease_value v = {.lasts_ms = lasts_ms};
    int rc = lease_put(a, space, a->revision, &v);
    return rc ? rc : lease_add_effect(a, space, a->revision, &v);
}

int lease_hold(struct apply_context *a, const struct digest *space, uint64_t lease, struct space_text key, bool held) {
    struct lease_value v;
    struct row_key at;
    int rc = lease_get(a, space, lease, &v);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc; /* A lease is deleted only after its keys. */
    }
    lease_key_item(space, lease, key, &at);
    uint32_t size = (uint32_t)key.size;
    v.keys = held ? v.keys + 1 : v.keys > 0 ? v.keys - 1 : 0;
    v.bytes = held ? v.bytes + size : v.bytes > size ? v.bytes - size : 0;
    rc = lease_put(a, space, lease, &v);
    if (rc == 0 && held) {
        cbor_put_bool(&a->row, true);
        rc = apply_put_row(a, TABLE_LEASES, &at);
    } else if (rc == 0) {
        rc = apply_del_row(a, TABLE_LEASES, &at);
    }
    return rc;
}

int lease_first_key(struct apply_context *a, const struct digest *space, uint64_t lease, struct row_key *at,
                    struct space_text *ret_key) {
    struct row_key all;
    struct slice row;
    lease_key_of(space, lease, &all);
    int rc = txn_next(a->t, TABLE_LEASES, row_key_slice(&all), &row, NULL);
    if (rc != 0 || !slice_starts(row, row_key_slice(&all))) {
        return rc ? rc : ERR_NOT_FOUND;
    }
    row_key_set(at, row);
    *ret_key = (struct space_text){(const char *)at->bytes + all.size, at->size - all.size};
    return 0;
}

int lease_end(struct apply_context *a, const struct digest *space, uint64_t lease) {
    struct row_key key;
    lease_key_of(space, lease, &key);
    int rc = apply_del_row(a, TABLE_LEASES, &key);
    return rc ? rc : lease_add_effect(a, space, lease, NULL);
}
