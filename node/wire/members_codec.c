/* Encodes the member table as a delta: the rows that changed since an epoch, as far as they fit into a message. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/wire/peer.h"

#define ROW_BYTES_MAX 189 /* without its texts: two 34-byte keys, heads, and integers of at most 9 bytes */
#define DELTA_BYTES_MAX (PEER_BODY_MAX - 64) /* the rest is for the heads of a delta and of a join reply around it */

struct span {
    uint64_t oldest; /* epoch of the oldest change among the rows */
    size_t rows;
    size_t bytes; /* upper bound of their encoded size */
};

/* The rows that changed after `since` and not after `until`. */
static struct span measure(const struct members *table, uint64_t since, uint64_t until) {
    struct span span = {.oldest = until};
    size_t count = members_count(table);
    CHECK(count <= MEMBERS_MAX);
    for (size_t i = 0; i < count; i++) {
        const struct member *row = members_at(table, i);
        if (row->changed > since && row->changed <= until) {
            span.oldest = MIN(row->changed, span.oldest);
            span.rows++;
            span.bytes += ROW_BYTES_MAX + strlen(row->addr) + strlen(row->zone) + strlen(row->name) + strlen(row->host);
        }
    }
    return span;
}

/*
 * Finds an epoch up to which the changes fit into one message, by halving the range. The oldest change is always
 * included, so every response makes progress.
 */
static struct span choose_span(const struct members *table, uint64_t since, uint64_t *ret_until) {
    uint64_t until = members_epoch(table);
    struct span span = measure(table, since, until);
    while (span.bytes > DELTA_BYTES_MAX && span.oldest < until) {
        until = span.oldest + (until - span.oldest) / 2;
        span = measure(table, since, until);
    }
    CHECK(until <= members_epoch(table));
    *ret_until = until;
    return span;
}

void members_delta_encode(const struct members *m, uint32_t bits, uint32_t replicas, uint64_t since, struct buf *out) {
    struct members_delta delta = {.bits = bits, .replicas = replicas};
    struct span span = choose_span(m, since, &delta.epoch);
    uint64_t until = delta.epoch;
    cbor_put_array(out, schema_items(&members_delta_schema));
    schema_put(&members_delta_schema, &delta, out);
    cbor_put_array(out, span.rows);
    size_t encoded = 0;
    for (size_t i = 0; i < members_count(m); i++) {
        const struct member *row = members_at(m, i);
        if (row->changed > since && row->changed <= until) {
            member_row_encode(row, out);
            encoded++;
        }
    }
    CHECK(encoded == span.rows);
}

int members_delta_open(const uint8_t *bytes, size_t size, struct members_delta *out, struct rows_reader *ret_rows) {
    struct cbor_reader r;
    struct members_delta delta = {0};
    struct rows_reader rows;
    cbor_reader_init(&r, bytes, size);
    cbor_expect_array(&r, schema_items(&members_delta_schema));
    schema_get(&members_delta_schema, &r, &delta);
    schema_get_rows(&members_delta_schema, &r, &rows);
    if (r.error) {
        return r.error;
    }
    *out = delta;
    *ret_rows = rows;
    return 0;
}
