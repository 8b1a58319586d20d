/* Builds the keys of the state machine's rows; see rows_internal.h. */
#include <string.h>

#include "crypto/check.h"
#include "dht/ring.h"
#include "node/machine/rows/rows_internal.h"
#include "node/machine/tables.h"

#define POSITION_SIZE 8

_Static_assert(POSITION_SIZE + 1 + NAME_BUCKET_MAX + NAME_INDEX_KEY + DIGEST_SIZE + 5 <= TXN_KEY_MAX,
               "the longest key fits, also behind group and table in STAGE");
_Static_assert(POSITION_SIZE + 1 + NAME_BUCKET_MAX + NAME_OLD_VERSION_KEY + DIGEST_SIZE + 1 + OLD_VERSIONS_TAIL + 5 <=
                   TXN_KEY_MAX,
               "likewise");

bool slice_equal(struct slice a, struct slice b) {
    return a.size == b.size && (a.size == 0 || memcmp(a.bytes, b.bytes, a.size) == 0);
}

bool slice_starts(struct slice s, struct slice prefix) {
    return s.size >= prefix.size && (prefix.size == 0 || memcmp(s.bytes, prefix.bytes, prefix.size) == 0);
}

bool slice_ends(struct slice s, struct slice end) {
    return s.size >= end.size && (end.size == 0 || memcmp(s.bytes + s.size - end.size, end.bytes, end.size) == 0);
}

int slice_compare(struct slice a, struct slice b) {
    size_t common = a.size < b.size ? a.size : b.size;
    int order = common > 0 ? memcmp(a.bytes, b.bytes, common) : 0;
    return order != 0 ? order : (a.size > b.size) - (a.size < b.size);
}

void row_key_set(struct row_key *k, struct slice bytes) {
    CHECK(bytes.size <= sizeof(k->bytes));
    memcpy(k->bytes, bytes.bytes, bytes.size);
    k->size = bytes.size;
}

bool machine_arc_holds(const struct machine_arc *arc, uint64_t position) {
    CHECK(arc->root || arc->first <= arc->last);
    return !arc->root && position >= arc->first && position <= arc->last;
}

static void add_bytes(struct row_key *k, const void *bytes, size_t size) {
    CHECK(size <= sizeof(k->bytes) - k->size);
    memcpy(k->bytes + k->size, bytes, size);
    k->size += size;
}

static void add_u8(struct row_key *k, uint8_t v) {
    add_bytes(k, &v, sizeof(v));
}

static void add_u64(struct row_key *k, uint64_t v) {
    uint8_t bytes[8];
    put_u64(bytes, v);
    add_bytes(k, bytes, sizeof(bytes));
}

static void key_bucket(uint64_t position, const char *bucket, size_t bucket_size, struct row_key *out) {
    CHECK(bucket_size > 0 && bucket_size <= NAME_BUCKET_MAX);
    out->size = 0;
    add_u64(out, position);
    add_u8(out, (uint8_t)bucket_size);
    add_bytes(out, bucket, bucket_size);
}

void row_key_bucket(const char *bucket, size_t bucket_size, unsigned partition, struct row_key *out) {
    key_bucket(name_partition_position(bucket, bucket_size, partition), bucket, bucket_size, out);
}

void row_key_name_in(struct slice key, struct row_key *out) {
    CHECK(key.size > 0 && key.size <= NAME_KEY_MAX);
    if (key.size <= NAME_INDEX_KEY) {
        add_bytes(out, key.bytes, key.size);
        return;
    }
    struct digest d;
    digest_of(key.bytes, key.size, &d);
    add_bytes(out, key.bytes, NAME_INDEX_KEY);
    add_bytes(out, d.bytes, sizeof(d.bytes));
}

void row_key_name(const struct name *n, struct row_key *out) {
    const struct slice key = {(const uint8_t *)n->key, n->key_size};
    key_bucket(name_position(n), n->bucket, n->bucket_size, out);
    if (!name_is_upload(n)) {
        row_key_name_in(key, out);
    } else if (n->part == 0) {
        out->bytes[POSITION_SIZE] |= REGION_UPLOADS;
        row_key_upload_in(key, n->upload, out);
    } else {
        row_key_part(n, n->part, out);
    }
}

_Static_assert(NAME_BUCKET_MAX < REGION_UPLOADS, "a region leaves the length of the bucket intact");

uint8_t row_key_region(struct slice key) {
    return key.size > POSITION_SIZE ? key.bytes[POSITION_SIZE] & (REGION_UPLOADS | REGION_PARTS) : REGION_FILES;
}

void row_key_uploads(const char *bucket, size_t bucket_size, unsigned partition, struct row_key *out) {
    row_key_bucket(bucket, bucket_size, partition, out);
    out->bytes[POSITION_SIZE] |= REGION_UPLOADS;
}

void row_key_upload_in(struct slice key, const uint8_t id[UPLOAD_ID_SIZE], struct row_key *out) {
    row_key_old_version_in(key, out);
    add_bytes(out, id, UPLOAD_ID_SIZE);
}

/* With the digest, an id gives no access to the upload of another key. */
void row_key_part(const struct name *upload, uint32_t part, struct row_key *out) {
    struct digest d;
    uint8_t number[PART_NUMBER_SIZE];
    digest_of(upload->key, upload->key_size, &d);
    put_u32(number, part);
    key_bucket(name_position(upload), upload->bucket, upload->bucket_size, out);
    out->bytes[POSITION_SIZE] |= REGION_PARTS;
    add_bytes(out, d.bytes, sizeof(d.bytes));
    add_bytes(out, upload->upload, sizeof(upload->upload));
    add_bytes(out, number, sizeof(number));
}

/* No name contains a zero byte, so the terminator keeps one name's prefix from matching another name's rows. */
void row_key_old_version_in(struct slice key, struct row_key *out) {
    CHECK(key.size > 0 && key.size <= NAME_KEY_MAX);
    bool whole = key.size < NAME_OLD_VERSION_KEY;
    add_bytes(out, key.bytes, whole ? key.size : NAME_OLD_VERSION_KEY);
    if (!whole) {
        struct digest d;
        digest_of(key.bytes, key.size, &d);
        add_bytes(out, d.bytes, sizeof(d.bytes));
    }
    add_u8(out, 0);
}

void row_key_old_version_name(const struct name *n, struct row_key *out) {
    key_bucket(name_position(n), n->bucket, n->bucket_size, out);
    row_key_old_version_in((struct slice){(const uint8_t *)n->key, n->key_size}, out);
}

/* The rows of a key that continues with this byte sort after it. */
void row_key_behind_old_versions(const struct name *n, struct row_key *out) {
    row_key_old_version_name(n, out);
    out->bytes[out->size - 1] = 1;
}

void row_key_old_version(const struct name *n, uint64_t ended, const struct version *v, struct row_key *out) {
    row_key_old_version_name(n, out);
    add_u64(out, UINT64_MAX - ended);
    add_bytes(out, v->bytes, sizeof(v->bytes));
}

uint64_t old_version_key_ended(struct slice key) {
    CHECK(key.size > OLD_VERSIONS_TAIL);
    return (UINT64_MAX - get_u64(key.bytes + key.size - OLD_VERSIONS_TAIL)) & ~OLD_VERSIONS_RETAINED;
}

bool old_version_key_is_retained(struct slice key) {
    return key.size > OLD_VERSIONS_TAIL &&
           (get_u64(key.bytes + key.size - OLD_VERSIONS_TAIL) & OLD_VERSIONS_RETAINED) == 0;
}

void row_key_undo(const struct name *n, struct row_key *out) {
    row_key_old_version_name(n, out);
    add_u64(out, OLD_VERSIONS_RETAINED);
}

void row_key_retained(const struct name *n, const struct version *v, struct row_key *out) {
    const struct digest_part parts[] = {
        {v->bytes, sizeof(v->bytes)}, {n->bucket, n->bucket_size}, {"/", 1}, {n->key, n->key_size}};
    struct digest d;
    digest_of_parts(parts, sizeof(parts) / sizeof(parts[0]), &d);
    row_key_version(name_position(n), &VERSION_NULL, out);
    add_bytes(out, d.bytes, sizeof(d.bytes));
}

void row_key_digest(const struct digest *d, struct row_key *out) {
    out->size = 0;
    add_bytes(out, d->bytes, sizeof(d->bytes));
}

void row_key_ref(const struct digest *d, const struct version *v, struct row_key *out) {
    row_key_digest(d, out);
    add_bytes(out, v->bytes, sizeof(v->bytes));
}

void row_key_version(uint64_t position, const struct version *v, struct row_key *out) {
    out->size = 0;
    add_u64(out, position);
    add_bytes(out, v->bytes, sizeof(v->bytes));
}

enum txn_table row_client_table(const struct machine_arc *arc) {
    return arc->root ? TABLE_ROOT : TABLE_CLIENTS;
}

void row_key_clients(const struct machine_arc *arc, struct row_key *out) {
    out->size = 0;
    if (arc->root) {
        add_u8(out, ROOT_CLIENT);
    } else {
        add_u64(out, arc->first);
    }
}

void row_key_client(const struct machine_arc *arc, uint64_t client, struct row_key *out) {
    row_key_clients(arc, out);
    add_u64(out, client);
}

void row_key_result(const struct machine_arc *arc, uint64_t client, uint64_t seq, struct row_key *out) {
    row_key_client(arc, client, out);
    add_u64(out, seq);
}

void row_key_root(enum root_tag tag, const void *id, size_t id_size, struct row_key *out) {
    out->size = 0;
    add_u8(out, (uint8_t)tag);
    if (id_size > 0) {
        add_bytes(out, id, id_size);
    }
}

const enum txn_table *machine_tables(const struct machine_arc *arc, size_t *ret_count) {
#define ARC_TABLE(id, name) TABLE_##id,
    static const enum txn_table of_arc[] = {ARC_TABLES(ARC_TABLE)};
#undef ARC_TABLE
    static const enum txn_table of_root[] = {TABLE_ROOT};
    *ret_count = arc->root ? sizeof(of_root) / sizeof(of_root[0]) : sizeof(of_arc) / sizeof(of_arc[0]);
    return arc->root ? of_root : of_arc;
}

void machine_range(const struct machine_arc *arc, struct row_key *ret_first, struct row_key *ret_last) {
    ret_first->size = 0;
    ret_last->size = 0;
    if (arc->root) {
        add_u8(ret_first, 0);
        add_u8(ret_last, UINT8_MAX);
        return;
    }
    CHECK(arc->first <= arc->last);
    add_u64(ret_first, arc->first);
    add_u64(ret_last, arc->last);
}
