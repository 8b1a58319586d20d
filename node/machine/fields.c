/* Codecs of the shared fields; see fields_internal.h. */
#include <string.h>

#include "crypto/check.h"
#include "dht/placement.h"
#include "dht/ring.h"
#include "node/machine/fields_internal.h"
#include "node/wire/name.h"
#include "node/store/chunks.h"

/* ---- names ---- */

/* The row of an upload has [id, part, bucket] in place of the bucket. */
#define UPLOAD_NAME_FIELDS 3

void fields_put_name(struct buf *b, const struct name *n) {
    CHECK(n->bucket_size <= NAME_BUCKET_MAX);
    CHECK(n->key_size <= NAME_KEY_MAX);
    if (name_is_upload(n)) {
        cbor_put_array(b, UPLOAD_NAME_FIELDS);
        cbor_put_bytes(b, n->upload, sizeof(n->upload));
        cbor_put_uint(b, n->part);
    }
    cbor_put_text(b, n->bucket, n->bucket_size);
    cbor_put_text(b, n->key, n->key_size);
}

void fields_get_bucket(struct cbor_reader *r, struct name *out) {
    size_t size = 0;
    const char *bucket = cbor_get_text(r, NAME_BUCKET_MAX, &size);
    cbor_require(r, !r->error && name_set_bucket(out, bucket, size) == 0);
}

static void get_name(struct cbor_reader *r, void *member) {
    struct name *out = member;
    size_t size = 0;
    *out = (struct name){0};
    fields_get_bucket(r, out);
    const char *key = cbor_get_text(r, NAME_KEY_MAX, &size);
    cbor_require(r, !r->error && name_set_key(out, key, size) == 0);
}

void fields_get_any_name(struct cbor_reader *r, struct name *out) {
    uint8_t id[UPLOAD_ID_SIZE];
    if (!cbor_next_is_array(r)) {
        get_name(r, out);
        return;
    }
    cbor_expect_array(r, UPLOAD_NAME_FIELDS);
    cbor_get_fixed(r, id, sizeof(id));
    uint32_t part = (uint32_t)cbor_get_uint(r, UPLOAD_STATE_PART);
    get_name(r, out);
    cbor_require(r, name_set_upload(out, id, part) == 0);
}

static void put_name(const void *member, struct buf *out) {
    fields_put_name(out, member);
}

static void get_any_name(struct cbor_reader *r, void *member) {
    fields_get_any_name(r, member);
}

static void get_prefix(struct cbor_reader *r, void *member) {
    struct name *out = member;
    *out = (struct name){0};
    fields_get_bucket(r, out);
    fields_get_key(r, out->key, &out->key_size);
}

static void put_bucket(const void *member, struct buf *out) {
    const struct name *n = member;
    cbor_put_text(out, n->bucket, n->bucket_size);
}

static void get_bucket(struct cbor_reader *r, void *member) {
    fields_get_bucket(r, member);
}

const struct field_codec field_name = {"name", FIELDS_NAME, put_name, get_name};
const struct field_codec field_any_name = {"name or upload", FIELDS_NAME, put_name, get_any_name};
const struct field_codec field_prefix = {"prefix", FIELDS_NAME, put_name, get_prefix};
const struct field_codec field_bucket = {"bucket", 1, put_bucket, get_bucket};

void fields_get_key(struct cbor_reader *r, char out[NAME_KEY_MAX + 1], size_t *ret_size) {
    size_t size = 0;
    const char *key = cbor_get_text(r, NAME_KEY_MAX, &size);
    CHECK(size <= NAME_KEY_MAX);
    if (size > 0) {
        memcpy(out, key, size);
    }
    out[size] = 0;
    *ret_size = size;
}

/* ---- versions, digests, chunks ---- */

void fields_put_version(struct buf *b, const struct version *v) {
    cbor_put_bytes(b, v->bytes, sizeof(v->bytes));
}

void fields_get_version(struct cbor_reader *r, struct version *out) {
    cbor_get_fixed(r, out->bytes, sizeof(out->bytes));
}

bool version_is_zero(const struct version *v) {
    static const struct version zero;
    return version_equal(v, &zero);
}

bool version_equal(const struct version *a, const struct version *b) {
    return memcmp(a->bytes, b->bytes, sizeof(a->bytes)) == 0;
}

void fields_put_digest(struct buf *b, const struct digest *d) {
    cbor_put_bytes(b, d->bytes, sizeof(d->bytes));
}

void fields_get_digest(struct cbor_reader *r, struct digest *out) {
    cbor_get_fixed(r, out->bytes, sizeof(out->bytes));
}

void fields_put_chunks(struct buf *b, const struct chunk_ref *chunks, uint32_t count) {
    CHECK(count <= COMMAND_CHUNKS_MAX);
    CHECK(chunks || count == 0);
    cbor_put_array(b, count);
    for (uint32_t i = 0; i < count; i++) {
        cbor_put_array(b, 2);
        fields_put_digest(b, &chunks[i].digest);
        cbor_put_uint(b, chunks[i].size);
    }
}

uint32_t fields_get_chunks(struct cbor_reader *r, uint64_t size, struct chunk_ref *space) {
    uint32_t count = (uint32_t)cbor_get_array(r, COMMAND_CHUNKS_MAX);
    uint64_t left = size;
    CHECK(count <= COMMAND_CHUNKS_MAX);
    for (uint32_t i = 0; i < count && !r->error; i++) {
        cbor_expect_array(r, 2);
        fields_get_digest(r, &space[i].digest);
        space[i].size = cbor_get_uint(r, left);
        left -= size == FIELDS_ANY_SIZE ? 0 : space[i].size;
    }
    cbor_require(r, size == FIELDS_ANY_SIZE || left == 0);
    return r->error ? 0 : count;
}

void fields_put_content(struct buf *b, const struct content *c, uint64_t size) {
    cbor_put_bool(b, c->is_inline);
    if (c->is_inline) {
        CHECK(size <= INLINE_MAX);
        cbor_put_bytes(b, c->bytes, (size_t)size);
        return;
    }
    fields_put_chunks(b, c->chunks, c->chunk_count);
}

static void get_inline(struct cbor_reader *r, uint64_t size, struct content *out) {
    size_t got = 0;
    out->bytes = cbor_get_bytes(r, INLINE_MAX, &got);
    cbor_require(r, got == size);
}

void fields_get_content(struct cbor_reader *r, uint64_t size, struct chunk_ref *space, struct content *out) {
    *out = (struct content){.is_inline = cbor_get_bool(r)};
    if (out->is_inline) {
        get_inline(r, size, out);
        return;
    }
    cbor_require(r, size != FIELDS_ANY_SIZE);
    out->chunk_count = fields_get_chunks(r, size, space);
    out->chunks = space;
    cbor_require(r, out->chunk_count > 0);
}

void fields_put_attributes(struct buf *b, const struct attributes *a) {
    schema_encode(&attributes_schema, a, b);
}

void fields_get_attributes(struct cbor_reader *r, struct attributes *out) {
    cbor_expect_array(r, attributes_schema.count);
    schema_get(&attributes_schema, r, out);
    out->system = (struct system_part){0};
}

void fields_get_system(struct cbor_reader *r, struct system_part *out) {
    schema_get_array(&system_schema, r, out);
    cbor_require(r, !system_is_blank(out));
}

/* ---- settings and leases ---- */

static const struct field settings_fields[] = {F_FIXED(struct swarm_settings, swarm),
                                               F_RANGE(struct swarm_settings, bits, 0, RING_BITS_MAX),
                                               F_RANGE(struct swarm_settings, replicas, 1, PLACEMENT_REPLICAS_MAX)};
const struct schema swarm_settings_schema = {SCHEMA(struct swarm_settings, settings_fields)};

bool fields_are_leases(struct space_bytes encoded) {
    struct lease_name all[LEASES_MAX];
    uint32_t count = 0;
    return leases_decode(encoded, all, &count) == 0 && count > 0;
}
