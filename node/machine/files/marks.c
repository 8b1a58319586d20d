/* The marks of coded chunks, their counts for each arc, and the command that sets one. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/files/marks_internal.h"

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
        rows += counts->chunks[k] > 0;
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
    struct cbor_reader r;
    uint64_t last = K_MIN - 1;
    cbor_reader_init(&r, value.bytes, value.size);
    for (uint64_t rows = cbor_get_array(&r, SHARD_K_MAX); rows > 0 && !r.error; rows--) {
        cbor_expect_array(&r, 3);
        uint64_t k = cbor_get_uint(&r, SHARD_K_MAX);
        cbor_require(&r, k > last);
        counts.chunks[k] = cbor_get_uint(&r, UINT64_MAX);
        counts.bytes[k] = cbor_get_uint(&r, UINT64_MAX);
        last = k;
    }
    int rc = cbor_finish(&r);
    if (rc == 0) {
        *out = counts;
    }
    return rc;
}

bool mark_is_key(struct slice key) {
    return key.size == COUNTS_KEY_SIZE || (key.size == MARK_KEY_SIZE && key.bytes[DIGEST_SIZE] == MARK_TAG);
}

int mark_row_check(const struct machine_arc *arc, struct slice key, struct slice value) {
    struct mark_counts counts;
    struct mark_value mark;
    CHECK(mark_is_key(key));
    if (key.size == COUNTS_KEY_SIZE) {
        return get_u64(key.bytes) == arc->first ? counts_decode(value, &counts) : ERR_PROTOCOL;
    }
    return schema_decode(&mark_schema, value.bytes, value.size, &mark);
}

/* ---- reading ---- */

/* out->k is 0 if the chunk has no mark, or the row cannot be read. */
static int mark_get(struct txn *t, const struct digest *digest, struct mark_value *out) {
    struct row_key key;
    struct slice value;
    mark_key(digest, &key);
    int rc = txn_get(t, TABLE_ABORTED, row_key_slice(&key), &value);
    if (rc == 0 && schema_decode(&mark_schema, value.bytes, value.size, out) != 0) {
        rc = ERR_CORRUPT;
    }
    if (rc != 0) {
        *out = (struct mark_value){0};
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int machine_chunk_mark(struct txn *t, const struct digest *digest, uint8_t *ret_k) {
    struct mark_value mark;
    int rc = mark_get(t, digest, &mark);
    if (rc == 0) {
        *ret_k = mark.k;
    }
    return rc;
}

int machine_marks(struct txn *t, const struct machine_arc *arc, struct mark_counts *out) {
    struct row_key key;
    struct slice value;
    counts_key(arc, &key);
    int rc = txn_get(t, TABLE_ABORTED, row_key_slice(&key), &value);
    if (rc == ERR_NOT_FOUND) {
        *out = (struct mark_counts){0};
        return 0;
    }
    return rc == 0 && counts_decode(value, out) != 0 ? ERR_CORRUPT : rc;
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
static int scan_references(struct txn *t, const struct digest *digest, uint64_t *ret_since, uint32_t *ret_size) {
    struct row_key prefix;
    struct slice key = {0}, value;
    uint64_t since = 0;
    *ret_since = 0;
    row_key_digest(digest, &prefix);
    int rc = txn_seek(t, TABLE_REFS, row_key_slice(&prefix), &key, &value);
    for (uint32_t seen = 0; (rc == 0 || rc == ERR_DAMAGED) && slice_starts(key, row_key_slice(&prefix)); seen++) {
        struct ref_value ref;
        if (rc != 0 || ref_value_decode(value, &ref) != 0) {
            return rc ? rc : ERR_CORRUPT;
        }
        if (ref.coded_index == 0 || seen == REFS_SCAN_MAX) {
            return 0;
        }
        since = ref.coded_index > since ? ref.coded_index : since;
        *ret_size = ref.size;
        rc = txn_next(t, TABLE_REFS, key, &key, &value);
    }
    *ret_since = since;
    return rc == ERR_NOT_FOUND || rc == ERR_DAMAGED ? 0 : rc;
}

/* ---- queries ---- */

int mark_fill_page(struct txn *t, const struct digest *digest, struct page *page) {
    struct chunk_mark mark = {0};
    uint32_t size = 0;
    int rc = machine_chunk_mark(t, digest, &mark.k);
    rc = rc || mark.k ? rc : scan_references(t, digest, &mark.since, &size);
    page_put_number(page, mark.k);
    page_put_number(page, mark.since);
    return rc;
}

int machine_mark_response(const uint8_t *bytes, size_t size, struct chunk_mark *out) {
    struct page_reader page;
    uint64_t k = 0, since = 0;
    if (page_open(bytes, size, &page) || page_number_next(&page, &k) || page_number_next(&page, &since) ||
        (k != 0 && (k < K_MIN || k > SHARD_K_MAX))) {
        return ERR_PROTOCOL;
    }
    *out = (struct chunk_mark){.k = (uint8_t)k, .since = since};
    return 0;
}

int mark_counts_fill_page(struct txn *t, const struct machine_arc *arc, struct page *page) {
    struct mark_counts counts = {0};
    int rc = machine_marks(t, arc, &counts);
    for (unsigned k = 0; k <= SHARD_K_MAX; k++) {
        page_put_number(page, counts.chunks[k]);
        page_put_number(page, counts.bytes[k]);
    }
    return rc;
}

int machine_marks_response(const uint8_t *bytes, size_t size, struct mark_counts *out) {
    struct page_reader page;
    struct mark_counts counts;
    int rc = page_open(bytes, size, &page);
    for (unsigned k = 0; k <= SHARD_K_MAX && rc == 0; k++) {
        rc = page_number_next(&page, &counts.chunks[k]);
        rc = rc ? rc : page_number_next(&page, &counts.bytes[k]);
    }
    if (rc != 0) {
        return ERR_PROTOCOL;
    }
    *out = counts;
    return 0;
}

/* ---- changing ---- */

static int count_mark(struct apply_context *a, const struct mark_value *mark, bool added) {
    struct mark_counts counts = {0};
    struct row_key key;
    int rc = machine_marks(a->t, a->arc, &counts);
    if (rc != 0 && !apply_tolerates_corruption(a, rc)) {
        return rc;
    }
    if (added) {
        counts.chunks[mark->k]++;
        counts.bytes[mark->k] += mark->size;
    } else {
        machine_count_subtract(&counts.chunks[mark->k], 1);
        machine_count_subtract(&counts.bytes[mark->k], mark->size);
    }
    counts_key(a->arc, &key);
    if (mark_counts_k_max(&counts) == 0) {
        return apply_del_row(a, TABLE_ABORTED, &key);
    }
    counts_encode(&counts, &a->row);
    return apply_put_row(a, TABLE_ABORTED, &key);
}

int mark_remove(struct apply_context *a, const struct digest *digest, bool still_used) {
    struct mark_value mark;
    struct row_key key;
    int rc = mark_get(a->t, digest, &mark);
    if (mark.k == 0 && !apply_tolerates_corruption(a, rc)) {
        return rc;
    }
    mark_key(digest, &key);
    rc = mark.k ? count_mark(a, &mark, false) : 0;
    rc = rc ? rc : apply_del_row(a, TABLE_ABORTED, &key);
    return rc || !still_used ? rc : apply_add_effect(a, EFFECT_CHUNK_UNMARKED, digest, NULL);
}

/* The proposer has seen that every voter of one configuration holds the chunk. That proves nothing about another
 * configuration, nor about a newer reference: replicas may have deleted the chunk before that one was added. */
static int chunk_mark(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct digest *digest = &c->u.mark.digest;
    struct mark_value mark;
    struct row_key key;
    uint64_t since = 0;
    CHECK(c->kind == COMMAND_CHUNK_MARK);
    int rc = mark_get(a->t, digest, &mark);
    if (rc != 0 || mark.k != 0) {
        r->status = mark.k == c->u.mark.k ? 0 : ERR_STALE;
        return rc;
    }
    rc = scan_references(a->t, digest, &since, &mark.size);
    if (rc != 0 || since == 0 || since > c->u.mark.since || a->config_index != c->u.mark.config_index) {
        r->status = ERR_STALE;
        return rc;
    }
    mark.k = c->u.mark.k;
    rc = count_mark(a, &mark, true);
    if (rc == 0) {
        mark_key(digest, &key);
        schema_encode(&mark_schema, &mark, &a->row);
        rc = apply_put_row(a, TABLE_ABORTED, &key);
    }
    return rc ? rc : apply_add_effect(a, EFFECT_CHUNK_MARKED, digest, NULL);
}

static const struct field command_fields[] = {
    F_FIXED(struct command, u.mark.digest), F_RANGE(struct command, u.mark.k, K_MIN, SHARD_K_MAX),
    F_UINT(struct command, u.mark.config_index), F_UINT(struct command, u.mark.since)};

static bool mark_belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, ring_position(&c->u.mark.digest));
}

const struct command_row command_chunk_mark = {COMMAND_FIELDS(command_fields), .belongs = mark_belongs,
                                               .apply = chunk_mark, .traits = COMMAND_KEEPS_PRECEDENTS};
