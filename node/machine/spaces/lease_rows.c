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

int lease_get(struct apply_context *context, const struct digest *space, uint64_t lease, struct lease_value *out) {
    struct row_key key;
    struct slice value;
    lease_key_of(space, lease, &key);
    TRY(apply_get_row(context, TABLE_LEASES, &key, &value));
    if (schema_decode(&lease_value_schema, value.bytes, value.size, out) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

int lease_put(struct apply_context *context, const struct digest *space, uint64_t lease,
              const struct lease_value *value) {
    struct row_key key;
    lease_key_of(space, lease, &key);
    schema_encode(&lease_value_schema, value, &context->row);
    return apply_put_row(context, TABLE_LEASES, &key);
}

int lease_add_effect(struct apply_context *context, const struct digest *space, uint64_t lease,
                     const struct lease_value *value) {
    struct version which;
    uint64_t state = 0;
    if (value) {
        state = value->lasts_ms;
        if (value->doubted_ms > 0) {
            state |= EFFECT_DOUBTED;
        }
    }
    put_u64(which.bytes, lease);
    put_u64(which.bytes + sizeof(lease), state);
    return apply_add_effect(context, EFFECT_LEASE, space, &which);
}

int lease_grant(struct apply_context *context, const struct digest *space, uint64_t lasts_ms) {
    const struct lease_value value = {.lasts_ms = lasts_ms};
    TRY(lease_put(context, space, context->revision, &value));
    return lease_add_effect(context, space, context->revision, &value);
}

int lease_hold(struct apply_context *context, const struct digest *space, uint64_t lease, struct space_text key,
               bool held) {
    struct lease_value value;
    struct row_key at;
    int rc = lease_get(context, space, lease, &value);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc; /* A lease is deleted only after its keys. */
    }

    lease_key_item(space, lease, key, &at);
    if (!held) {
        value.keys = (uint32_t)saturating_sub(value.keys, 1);
        value.bytes = (uint32_t)saturating_sub(value.bytes, key.size);
        TRY(lease_put(context, space, lease, &value));
        return apply_del_row(context, TABLE_LEASES, &at);
    }
    value.keys++;
    value.bytes += (uint32_t)key.size;
    TRY(lease_put(context, space, lease, &value));
    cbor_put_bool(&context->row, true);
    return apply_put_row(context, TABLE_LEASES, &at);
}

int lease_first_key(struct apply_context *context, const struct digest *space, uint64_t lease, struct row_key *at,
                    struct space_text *ret_key) {
    struct row_key all;
    struct slice row;
    lease_key_of(space, lease, &all);
    TRY(txn_next(context->txn, TABLE_LEASES, row_key_slice(&all), &row, NULL));
    if (!slice_starts(row, row_key_slice(&all))) {
        return ERR_NOT_FOUND;
    }
    row_key_set(at, row);
    *ret_key = (struct space_text){(const char *)at->bytes + all.size, at->size - all.size};
    return 0;
}

int lease_end(struct apply_context *context, const struct digest *space, uint64_t lease) {
    struct row_key key;
    lease_key_of(space, lease, &key);
    TRY(apply_del_row(context, TABLE_LEASES, &key));
    return lease_add_effect(context, space, lease, NULL);
}
