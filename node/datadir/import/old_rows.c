/* The keys and encodings of the old format's rows, and their lookup in a store file. */
#include "node/datadir/import/old_rows_internal.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/ring.h"
#include "node/store/repair/pages.h"

#define KEY_PREFIX_MAX 400 /* a longer key is stored as this prefix and its digest */
#define NAME_ROW_FIELDS 6
#define HEAP_PLAIN 0
#define HEAP_POINTER 1
#define HEAP_POINTER_SIZE 17
#define HEAP_RECORD_HEADER 7
#define SCAN_STOP 1
#define HEAP_POINTER_OFFSET_AT 9 /* after the kind and the segment */
#define HEAP_POINTER_LENGTH_AT 13

void old_key_append(struct old_key *key, const void *bytes, size_t size) {
    CHECK(size <= sizeof(key->bytes) - key->size);
    memcpy(key->bytes + key->size, bytes, size);
    key->size += size;
}

void old_key_append_u64(struct old_key *key, uint64_t number) {
    uint8_t bytes[sizeof(number)];
    put_u64(bytes, number);
    old_key_append(key, bytes, sizeof(bytes));
}

struct slice old_key_slice(const struct old_key *key) {
    return (struct slice){key->bytes, key->size};
}

bool old_slices_equal(struct slice a, struct slice b) {
    return a.size == b.size && (a.size == 0 || memcmp(a.bytes, b.bytes, a.size) == 0);
}

uint64_t old_partition_position(const char *bucket, unsigned partition) {
    const uint8_t number = (uint8_t)partition;
    const struct digest_part parts[] = {{bucket, strlen(bucket)}, {&number, sizeof(number)}};
    struct digest digest;
    CHECK(partition < OLD_PARTITIONS);
    digest_of_parts(parts, COUNT_OF(parts), &digest);
    return ring_position(&digest);
}

void old_name_key(const struct old_name *name, struct old_key *out) {
    const uint8_t bucket_size = (uint8_t)strlen(name->bucket);
    size_t key_size = strlen(name->key);
    struct digest digest;
    digest_of(name->key, key_size, &digest);
    out->size = 0;
    old_key_append_u64(out, old_partition_position(name->bucket, (unsigned)(ring_position(&digest) % OLD_PARTITIONS)));
    old_key_append(out, &bucket_size, sizeof(bucket_size));
    old_key_append(out, name->bucket, bucket_size);
    old_key_append(out, name->key, MIN(key_size, KEY_PREFIX_MAX));
    if (key_size > KEY_PREFIX_MAX) {
        old_key_append(out, digest.bytes, sizeof(digest.bytes));
    }
}

/* `out` has space for max + 1 bytes. */
static void get_text(struct cbor_reader *r, size_t max, char *out) {
    size_t size = 0;
    const char *text = cbor_get_text(r, max, &size);
    cbor_require(r, size > 0);
    out[0] = '\0';
    if (!r->error) {
        memcpy(out, text, size);
        out[size] = '\0';
    }
}

static bool bucket_is_valid(const char *bucket) {
    return bucket[0] != '\0' && bucket[strspn(bucket, "abcdefghijklmnopqrstuvwxyz0123456789.-")] == '\0';
}

void old_get_name(struct cbor_reader *r, struct old_name *out) {
    get_text(r, OLD_BUCKET_MAX, out->bucket);
    cbor_require(r, bucket_is_valid(out->bucket));
    get_text(r, OLD_KEY_MAX, out->key);
}

void old_get_chunk(struct cbor_reader *r, struct digest *ret_digest, uint32_t *ret_size) {
    cbor_expect_array(r, 2);
    cbor_get_fixed(r, ret_digest->bytes, sizeof(ret_digest->bytes));
    *ret_size = (uint32_t)cbor_get_uint(r, OLD_CHUNK_MAX);
}

void old_get_content(struct cbor_reader *r, struct old_file *file) {
    size_t total = 0;
    file->is_inline = cbor_get_bool(r);
    size_t start = r->offset;
    if (file->is_inline) {
        (void)cbor_get_bytes(r, OLD_INLINE_MAX, &total);
    } else {
        for (uint64_t left = cbor_get_array(r, OLD_CHUNKS_MAX); left > 0; left--) {
            struct digest digest;
            uint32_t size;
            old_get_chunk(r, &digest, &size);
            total += size;
        }
    }
    cbor_require(r, total == file->size);
    file->content = (struct slice){r->bytes + start, r->offset - start};
}

int old_file_decode(struct slice key, struct slice value, struct old_file *out) {
    struct cbor_reader r;
    struct old_key expected;
    if (key.size <= OLD_POSITION_SIZE) {
        return ERR_CORRUPT;
    }

    size_t bucket_size = key.bytes[OLD_POSITION_SIZE];
    if (bucket_size == 0 || bucket_size > OLD_BUCKET_MAX || key.size < OLD_POSITION_SIZE + 1 + bucket_size) {
        return ERR_CORRUPT;
    }

    *out = (struct old_file){0};
    memcpy(out->name.bucket, key.bytes + OLD_POSITION_SIZE + 1, bucket_size);
    cbor_reader_init(&r, value.bytes, value.size);
    cbor_expect_array(&r, NAME_ROW_FIELDS);
    get_text(&r, OLD_KEY_MAX, out->name.key);
    cbor_get_fixed(&r, out->version, sizeof(out->version));
    out->size = cbor_get_uint(&r, UINT64_MAX);
    out->modified_ms = cbor_get_uint(&r, UINT64_MAX);
    old_get_content(&r, out);
    if (cbor_finish(&r) != 0 || !bucket_is_valid(out->name.bucket)) {
        return ERR_CORRUPT;
    }

    old_name_key(&out->name, &expected);
    if (!old_slices_equal(key, old_key_slice(&expected))) {
        return ERR_CORRUPT;
    }
    return 0;
}

int old_config_decode(struct slice bytes, struct old_config *out) {
    struct cbor_reader r;
    cbor_reader_init(&r, bytes.bytes, bytes.size);
    cbor_expect_array(&r, 2);
    (void)cbor_get_uint(&r, UINT64_MAX); /* the next replica id */
    out->count = (uint32_t)cbor_get_array(&r, OLD_REPLICAS_MAX);
    for (uint32_t i = 0; i < out->count; i++) {
        cbor_expect_array(&r, 3);
        out->rows[i].replica = cbor_get_uint(&r, UINT64_MAX);
        out->rows[i].node = (uint32_t)cbor_get_uint(&r, UINT32_MAX);
        out->rows[i].flags = (uint8_t)cbor_get_uint(&r, UINT8_MAX);
    }
    if (cbor_finish(&r) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

struct row_lookup {
    struct slice key;
    struct buf *value;
    bool found;
};

/* The first row of the range is the wanted one, or a row whose key only starts with the wanted key. */
static int first_row_found(void *ctx, const struct pages_row *row) {
    struct row_lookup *lookup = ctx;
    lookup->found = old_slices_equal(row->key, lookup->key);
    if (lookup->found) {
        buf_append(lookup->value, row->stored.bytes, row->stored.size);
    }
    return SCAN_STOP;
}

int old_table_get(const char *file, const char *table, struct slice key, struct buf *out) {
    const struct pages_range range = {.table = table, .first = key, .last = key};
    struct row_lookup lookup = {.key = key, .value = out};
    buf_clear(out);
    int rc = pages_scan(file, &range, first_row_found, &lookup);
    if (rc == ERR_NOT_FOUND) {
        return ERR_IO; /* the file is missing, not the row */
    }
    if (rc < 0) {
        return rc;
    }
    if (!lookup.found) {
        return ERR_NOT_FOUND;
    }
    return out->error;
}

/* `stored` may lie in `buffer`. */
int old_file_load(const char *file, struct slice key, struct slice stored, struct buf *buffer, struct old_file *out) {
    uint8_t segment[sizeof(uint64_t)];
    if (stored.size > 0 && stored.bytes[0] == HEAP_PLAIN) {
        return old_file_decode(key, (struct slice){stored.bytes + 1, stored.size - 1}, out);
    }
    if (stored.size != HEAP_POINTER_SIZE || stored.bytes[0] != HEAP_POINTER) {
        return ERR_CORRUPT;
    }

    memcpy(segment, stored.bytes + 1, sizeof(segment));
    uint64_t start = (uint64_t)get_u32(stored.bytes + HEAP_POINTER_OFFSET_AT) + HEAP_RECORD_HEADER + key.size;
    uint32_t size = get_u32(stored.bytes + HEAP_POINTER_LENGTH_AT);
    int rc = old_table_get(file, "heap", (struct slice){segment, sizeof(segment)}, buffer);
    if (rc == ERR_NOMEM) {
        return rc;
    }
    if (rc != 0 || start + size > buffer->size) {
        return ERR_CORRUPT;
    }
    return old_file_decode(key, (struct slice){buffer->bytes + start, size}, out);
}

int old_file_get(const char *file, struct slice key, struct buf *buffer, struct old_file *out) {
    TRY(old_table_get(file, "names", key, buffer));
    return old_file_load(file, key, (struct slice){buffer->bytes, buffer->size}, buffer, out);
}
