/* The commands on chunk references. A reference records that a version needs a chunk. It is pending until the version
 * is confirmed as live, and the chunk is dropped with its last reference. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/files/marks_internal.h"
#include "node/store/chunks.h"

static int ref_put(struct apply_context *a, const struct row_key *key, const struct ref_value *v) {
    ref_value_encode(v, &a->row);
    return apply_put_row(a, TABLE_REFS, key);
}

static int ref_get(struct apply_context *a, const struct row_key *key, struct ref_value *out) {
    struct slice value;
    int rc = apply_get_row(a, TABLE_REFS, key, &value);
    return rc == 0 && ref_value_decode(value, out) != 0 ? ERR_CORRUPT : rc;
}

static int report_coded(struct apply_context *a, const struct digest *d, const struct ref_value *v,
                        struct command_result *r) {
    uint8_t k = 0;
    int rc = machine_chunk_mark(a->t, d, &k);
    r->node = k;
    r->epoch = v->coded_index;
    return rc;
}

/* An existing reference does not become pending again, unless its row is corrupt: the name's group then decides whether
 * its version lives. Nor does it become coded, because this command may be a late copy of one that the writer has
 * replaced with a demand for whole copies. */
static int ref_add(struct apply_context *a, const struct command *c, const struct chunk_ref *chunk,
                   struct command_result *r) {
    const bool coded = c->u.refs.coded;
    struct row_key key;
    struct ref_value v;
    row_key_ref(&chunk->digest, &c->u.refs.version, &key);
    int rc = ref_get(a, &key, &v);
    if (rc == ERR_NOT_FOUND || apply_tolerates_corruption(a, rc)) {
        v = (struct ref_value){.size = (uint32_t)chunk->size,
                               .pending = true,
                               .stamp_ms = a->stamp_ms,
                               .name = c->u.refs.name,
                               .coded_index = coded ? a->index : 0};
        rc = ref_put(a, &key, &v);
    } else if (rc == 0 && !coded && v.coded_index > 0) {
        v.coded_index = 0;
        rc = ref_put(a, &key, &v);
    }
    if (rc == 0) {
        rc = v.coded_index > 0 ? report_coded(a, &chunk->digest, &v, r) : mark_remove(a, &chunk->digest, true);
    }
    return rc == 0 ? apply_add_effect(a, EFFECT_REF_ADDED, &chunk->digest, &c->u.refs.version) : rc;
}

static int refs_add(struct apply_context *a, const struct command *c, struct command_result *r) {
    CHECK(c->kind == COMMAND_REF_ADD);
    CHECK(r->status == 0);
    int rc = 0;
    r->modified_ms = a->wall_ms;
    for (uint32_t i = 0; i < c->u.refs.chunk_count && rc == 0; i++) {
        rc = ref_add(a, c, &c->u.refs.chunks[i], r);
    }
    return rc;
}

static int ref_del(struct apply_context *a, const struct command *c, const struct digest *d) {
    struct row_key key;
    struct slice found;
    row_key_ref(d, &c->u.refs.version, &key);
    int rc = apply_del_row(a, TABLE_REFS, &key);
    if (rc != 0) {
        return rc;
    }
    row_key_digest(d, &key);
    rc = txn_seek(a->t, TABLE_REFS, row_key_slice(&key), &found, NULL);
    if (rc == ERR_NOT_FOUND || (rc == 0 && !slice_starts(found, row_key_slice(&key)))) {
        rc = mark_remove(a, d, false);
        rc = rc ? rc : apply_add_effect(a, EFFECT_CHUNK_DROPPED, d, NULL);
    }
    return rc;
}

static int refs_del(struct apply_context *a, const struct command *c, struct command_result *r) {
    CHECK(c->kind == COMMAND_REF_DEL);
    CHECK(r->status == 0);
    int rc = 0;
    for (uint32_t i = 0; i < c->u.refs.chunk_count && rc == 0; i++) {
        rc = ref_del(a, c, &c->u.refs.chunks[i].digest);
    }
    return rc;
}

static int ref_confirm(struct apply_context *a, const struct command *c, const struct digest *d) {
    struct row_key key;
    struct ref_value v;
    row_key_ref(d, &c->u.refs.version, &key);
    int rc = ref_get(a, &key, &v);
    if (rc == ERR_NOT_FOUND) {
        return 0; /* Already deleted: a version may be replaced before its confirmation arrives. */
    }
    if (rc != 0 || !v.pending) {
        return rc;
    }
    v.pending = false;
    return ref_put(a, &key, &v);
}

static int refs_confirm(struct apply_context *a, const struct command *c, struct command_result *r) {
    CHECK(c->kind == COMMAND_REF_CONFIRM);
    CHECK(r->status == 0);
    int rc = 0;
    for (uint32_t i = 0; i < c->u.refs.chunk_count && rc == 0; i++) {
        rc = ref_confirm(a, c, &c->u.refs.chunks[i].digest);
    }
    return rc;
}

static int ref_class(struct apply_context *a, const struct command *c, const struct digest *d) {
    struct row_key key;
    struct ref_value v;
    row_key_ref(d, &c->u.refs.version, &key);
    int rc = ref_get(a, &key, &v);
    if (rc != 0 || (v.coded_index > 0) == c->u.refs.coded) {
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }
    v.coded_index = c->u.refs.coded ? a->index : 0;
    rc = ref_put(a, &key, &v);
    return rc || c->u.refs.coded ? rc : mark_remove(a, d, true);
}

static int refs_class(struct apply_context *a, const struct command *c, struct command_result *r) {
    CHECK(c->kind == COMMAND_REF_CLASS);
    CHECK(r->status == 0);
    int rc = 0;
    for (uint32_t i = 0; i < c->u.refs.chunk_count && rc == 0; i++) {
        rc = ref_class(a, c, &c->u.refs.chunks[i].digest);
    }
    return rc;
}

/* ---- encodings and command rows ---- */

static void put_refs(const struct command *c, struct buf *out) {
    fields_put_version(out, &c->u.refs.version);
    fields_put_chunks(out, c->u.refs.chunks, c->u.refs.chunk_count);
    if (c->kind == COMMAND_REF_ADD) {
        fields_put_name(out, &c->u.refs.name);
    }
}

static void get_refs(struct cbor_reader *r, struct chunk_ref *space, struct command *out) {
    fields_get_version(r, &out->u.refs.version);
    cbor_require(r, !version_is_zero(&out->u.refs.version));
    out->u.refs.chunk_count = fields_get_chunks(r, FIELDS_ANY_SIZE, space);
    cbor_require(r, out->u.refs.chunk_count > 0);
    for (uint32_t i = 0; i < out->u.refs.chunk_count; i++) {
        cbor_require(r, space[i].size <= CHUNK_PLAIN_MAX);
    }
    out->u.refs.chunks = space;
    if (out->kind == COMMAND_REF_ADD) {
        fields_get_any_name(r, &out->u.refs.name);
    }
}

static const struct command_optional coded_later_fields[] = {{F_BOOL(struct command, u.refs.coded), NULL},
                                                             COMMAND_LATER_END};

static bool refs_belong(const struct machine_arc *arc, const struct command *c) {
    for (uint32_t i = 0; i < c->u.refs.chunk_count; i++) {
        if (!machine_arc_holds(arc, ring_position(&c->u.refs.chunks[i].digest))) {
            return false;
        }
    }
    return true;
}

const struct command_row command_ref_add = {.items = 2 + FIELDS_NAME,
                                            .later = coded_later_fields,
                                            .put = put_refs,
                                            .get = get_refs,
                                            .belongs = refs_belong,
                                            .apply = refs_add,
                                            .traits = COMMAND_KEEPS_PRECEDENTS | COMMAND_ADDS_BYTES};
const struct command_row command_ref_del = {.items = 2,
                                            .put = put_refs,
                                            .get = get_refs,
                                            .belongs = refs_belong,
                                            .apply = refs_del,
                                            .traits = COMMAND_KEEPS_PRECEDENTS};
const struct command_row command_ref_confirm = {.items = 2,
                                                .put = put_refs,
                                                .get = get_refs,
                                                .belongs = refs_belong,
                                                .apply = refs_confirm,
                                                .traits = COMMAND_KEEPS_PRECEDENTS};
const struct command_row command_ref_class = {.items = 2,
                                              .later = coded_later_fields,
                                              .put = put_refs,
                                              .get = get_refs,
                                              .belongs = refs_belong,
                                              .apply = refs_class,
                                              .traits = COMMAND_KEEPS_PRECEDENTS};
