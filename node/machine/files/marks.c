/* The marks of coded chunks, their counts for each arc, and the command that sets one. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/files/marks_internal.h"
#include "crypto/minmax.h"

#define MARK_TAG 'm' /* Follows the digest, so that the key's length differs from that of a pin. */
#define MARK_KEY_SIZE (DIGEST_SIZE + 1)
#define COUNTS_KEY_SIZE sizeof(uint64_t)
#define K_MIN 2

/* ---- rows ---- */

struct mark_value {
    uint8_t k;
    uint32_t size;
};
static const struct field mark_fields[] = {F_RANGE(struct mark_value, k, K_MIN, SHARD_K_MAX),
                                           F_RANGE(struct mark_value, size, 0, CHUNK_PLAIN_MAX)};
static const struct schema mark_schema = {SCHEMA(struct mark_value, mark_fields)};

static void mark_key(const struct digest *digest, struct row_key *out) {
    row_key_digest(digest, out);
    out->bytes[out->size++] = MARK_TAG;
}

static void counts_key(const struct machine_arc *arc, struct row_key *out) {
    CHECK(!arc->root);
    put_u64(out->bytes, arc->first);
    out->size = COUNTS_KEY_SIZE;
}

/* The value lists [k, chunks, bytes] for each k that has marks, in rising order. */
static void counts_encode(const struct mark_counts *counts, struct buf *out) {
    unsigned rows = 0;
    for (unsigned k = K_MIN; k <= SHARD_K_MAX; k++) {
        if (counts->chunks[k] > 0) {
            rows++;
        }
    }

    cbor_put_array(out, rows);
    for (unsigned k = K_MIN; k <= SHARD_K_MAX; k++) {
        if (counts->chunks[k] > 0) {
            cbor_put_array(out, 3);
            cbor_put_uint(out, k);
            cbor_put_uint(out, counts->chunks[k]);
            cbor_put_uint(out, counts->bytes[k]);
        }
    }
}

static int counts_decode(struct slice value, struct mark_counts *out) {
    struct mark_counts counts = {0};
    struct cbor_reader reader;
    uint64_t last = K_MIN - 1;
    cbor_reader_init(&reader, value.bytes, value.size);
    for (uint64_t rows = cbor_get_array(&reader, SHARD_K_MAX); rows > 0 && !reader.error; rows--) {
        cbor_expect_array(&reader, 3);
        uint64_t k = cbor_get_uint(&reader, SHARD_K_MAX);
        cbor_require(&reader, k > last);
        counts.chunks[k] = cbor_get_uint(&reader, UINT64_MAX);
        counts.bytes[k] = cbor_get_uint(&reader, UINT64_MAX);
        last = k;
    }
    TRY(cbor_finish(&reader));
    *out = counts;
    return 0;
}

bool mark_is_key(struct slice key) {
    return key.size == COUNTS_KEY_SIZE || (key.size == MARK_KEY_SIZE && key.bytes[DIGEST_SIZE] == MARK_TAG);
}

int mark_row_check(const struct machine_arc *arc, struct slice key, struct slice value) {
    struct mark_counts counts;
    struct mark_value mark;
    CHECK(mark_is_key(key));
    if (key.size == COUNTS_KEY_SIZE) {
        if (get_u64(key.bytes) != arc->first) {
            return ERR_PROTOCOL;
        }
        return counts_decode(value, &counts);
    }
    return schema_decode(&mark_schema, value.bytes, value.size, &mark);
}

/* ---- reading ---- */

/* out->k is 0 if the chunk has no mark, or the row cannot be read. */
static int mark_get(struct txn *txn, const struct digest *digest, struct mark_value *out) {
    struct row_key key;
    struct slice value;
    mark_key(digest, &key);
    int rc = txn_get(txn, TABLE_ABORTED, row_key_slice(&key), &value);
    if (rc == 0 && schema_decode(&mark_schema, value.bytes, value.size, out) != 0) {
        rc = ERR_CORRUPT;
    }
    if (rc != 0) {
        *out = (struct mark_value){0};
    }
    return ignore_not_found(rc);
}

int machine_chunk_mark(struct txn *txn, const struct digest *digest, uint8_t *ret_k) {
    struct mark_value mark;
    TRY(mark_get(txn, digest, &mark));
    *ret_k = mark.k;
    return 0;
}

int machine_marks(struct txn *txn, const struct machine_arc *arc, struct mark_counts *out) {
    struct row_key key;
    struct slice value;
    counts_key(arc, &key);
    int rc = txn_get(txn, TABLE_ABORTED, row_key_slice(&key), &value);
    if (rc == ERR_NOT_FOUND) {
        *out = (struct mark_counts){0};
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    if (counts_decode(value, out) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

uint8_t mark_counts_k_max(const struct mark_counts *counts) {
    uint8_t k = SHARD_K_MAX;
    while (k > 0 && counts->chunks[k] == 0) {
        k--;
    }
    return k;
}

/* *ret_since is as in struct chunk_mark. A chunk with more than REFS_SCAN_MAX references stays whole, which bounds the
 * work of one command and costs little for each reference. */
static int scan_references(struct txn *txn, const struct digest *digest, uint64_t *ret_since, uint32_t *ret_size) {
    struct row_key prefix;
    struct slice key = {0}, value;
    uint64_t since = 0;
    *ret_since = 0;
    row_key_digest(digest, &prefix);
    int rc = txn_seek(txn, TABLE_REFS, row_key_slice(&prefix), &key, &value);
    for (uint32_t seen = 0; seek_has_row(rc) && slice_starts(key, row_key_slice(&prefix)); seen++) {
        struct ref_value ref;
        if (rc != 0) {
            return rc;
        }
        if (ref_value_decode(value, &ref) != 0) {
            return ERR_CORRUPT;
        }
        if (ref.coded_index == 0 || seen == REFS_SCAN_MAX) {
            return 0;
        }
        since = MAX(ref.coded_index, since);
        *ret_size = ref.size;
        rc = txn_next(txn, TABLE_REFS, key, &key, &value);
    }
    *ret_since = since;
    return scan_end(rc);
}

/* ---- queries ---- */

int mark_fill_page(struct txn *txn, const struct digest *digest, struct page *page) {
    struct chunk_mark mark = {0};
    uint32_t size = 0;
    TRY(machine_chunk_mark(txn, digest, &mark.k));
    if (mark.k == 0) {
        TRY(scan_references(txn, digest, &mark.since, &size));
    }
    page_put_number(page, mark.k);
    page_put_number(page, mark.since);
    return 0;
}

int machine_mark_response(const uint8_t *bytes, size_t size, struct chunk_mark *out) {
    struct page_reader page;
    uint64_t k = 0, since = 0;
    if (page_open(bytes, size, &page) != 0) {
        return ERR_PROTOCOL;
    }
    if (page_number_next(&page, &k) != 0 || page_number_next(&page, &since) != 0) {
        return ERR_PROTOCOL;
    }
    if (k != 0 && (k < K_MIN || k > SHARD_K_MAX)) {
        return ERR_PROTOCOL;
    }
    *out = (struct chunk_mark){.k = (uint8_t)k, .since = since};
    return 0;
}

int mark_counts_fill_page(struct txn *txn, const struct machine_arc *arc, struct page *page) {
    struct mark_counts counts = {0};
    TRY(machine_marks(txn, arc, &counts));
    for (unsigned k = 0; k <= SHARD_K_MAX; k++) {
        page_put_number(page, counts.chunks[k]);
        page_put_number(page, counts.bytes[k]);
    }
    return 0;
}

int machine_marks_response(const uint8_t *bytes, size_t size, struct mark_counts *out) {
    struct page_reader page;
    struct mark_counts counts;
    if (page_open(bytes, size, &page) != 0) {
        return ERR_PROTOCOL;
    }
    for (unsigned k = 0; k <= SHARD_K_MAX; k++) {
        if (page_number_next(&page, &counts.chunks[k]) != 0 || page_number_next(&page, &counts.bytes[k]) != 0) {
            return ERR_PROTOCOL;
        }
    }
    *out = counts;
    return 0;
}

/* ---- changing ---- */

static int count_mark(struct apply_context *context, const struct mark_value *mark, bool added) {
    struct mark_counts counts = {0};
    struct row_key key;
    CHECK(mark->k >= K_MIN && mark->k <= SHARD_K_MAX);
    TRY(apply_ignore_corruption(context, machine_marks(context->txn, context->arc, &counts)));
    if (added) {
        counts.chunks[mark->k]++;
        counts.bytes[mark->k] += mark->size;
    } else {
        machine_count_subtract(&counts.chunks[mark->k], 1);
        machine_count_subtract(&counts.bytes[mark->k], mark->size);
    }

    counts_key(context->arc, &key);
    if (mark_counts_k_max(&counts) == 0) {
        return apply_del_row(context, TABLE_ABORTED, &key);
    }
    counts_encode(&counts, &context->row);
    return apply_put_row(context, TABLE_ABORTED, &key);
}

int mark_remove(struct apply_context *context, const struct digest *digest, bool still_used) {
    struct mark_value mark;
    struct row_key key;
    int rc = mark_get(context->txn, digest, &mark);
    if (rc == 0 && mark.k == 0) {
        return 0;
    }
    TRY(apply_ignore_corruption(context, rc));
    mark_key(digest, &key);
    if (mark.k) {
        TRY(count_mark(context, &mark, false));
    }
    TRY(apply_del_row(context, TABLE_ABORTED, &key));
    if (!still_used) {
        return 0;
    }
    return apply_add_effect(context, EFFECT_CHUNK_UNMARKED, digest, NULL);
}

/* The proposer has seen that every voter of one configuration holds the chunk. That proves nothing about another
 * configuration, nor about a newer reference: replicas may have deleted the chunk before that one was added. */
static int chunk_mark(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct digest *digest = &command->u.mark.digest;
    struct mark_value mark;
    struct row_key key;
    uint64_t since = 0;
    CHECK(command->kind == COMMAND_CHUNK_MARK);
    TRY(mark_get(context->txn, digest, &mark));
    if (mark.k != 0) {
        result->status = mark.k == command->u.mark.k ? 0 : ERR_STALE;
        return 0;
    }
    TRY(scan_references(context->txn, digest, &since, &mark.size));
    if (since == 0 || since > command->u.mark.since || context->config_index != command->u.mark.config_index) {
        result->status = ERR_STALE;
        return 0;
    }

    mark.k = command->u.mark.k;
    TRY(count_mark(context, &mark, true));
    mark_key(digest, &key);
    schema_encode(&mark_schema, &mark, &context->row);
    TRY(apply_put_row(context, TABLE_ABORTED, &key));
    return apply_add_effect(context, EFFECT_CHUNK_MARKED, digest, NULL);
}

static const struct field command_fields[] = {
    F_FIXED(struct command, u.mark.digest), F_RANGE(struct command, u.mark.k, K_MIN, SHARD_K_MAX),
    F_UINT(struct command, u.mark.config_index), F_UINT(struct command, u.mark.since)};

static bool mark_belongs(const struct machine_arc *arc, const struct command *command) {
    return machine_arc_holds(arc, ring_position(&command->u.mark.digest));
}

const struct command_row command_chunk_mark = {COMMAND_FIELDS(command_fields), .belongs = mark_belongs,
                                               .apply = chunk_mark, .traits = COMMAND_KEEPS_PRECEDENTS};
