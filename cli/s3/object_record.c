#include "cli/s3/object_record.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/base/codec.h"

#define FORMAT 1
#define SUMMARY_ITEMS 9
#define DETAILS_ITEMS 7

static size_t checksum_size(enum s3_algorithm algorithm) {
    return algorithm == S3_NO_CHECKSUM ? 0 : s3_algorithm_info(algorithm)->size;
}

/* ---- decoding --------------------------------------------------------------------------------------------------- */

static int begin_array(struct cbor_reader *c, const uint8_t *bytes, size_t size, uint64_t items_min) {
    cbor_reader_init(c, bytes, size);
    uint64_t items = cbor_get_array(c, size);
    if (cbor_get_uint(c, UINT64_MAX) > FORMAT) {
        return SHOAL_ERR_VERSION;
    }
    return c->error || items < items_min ? SHOAL_ERR_CORRUPT : 0;
}

/* Clients compare an ETag of 32 digits with the MD5 of the content, and do not check one with a suffix. */
static void summarize_plain_file(const struct shoal_file *file, struct s3_summary *out) {
    *out = (struct s3_summary){.size = file->size, .part_count = 1};
    memcpy(out->md5, file->digest.bytes, sizeof(out->md5));
}

int s3_summary_decode(const struct shoal_file *file, struct s3_summary *out) {
    struct cbor_reader c;
    size_t owner_size = 0;
    if (file->system.summary_size == 0) {
        summarize_plain_file(file, out);
        return 0;
    }
    *out = (struct s3_summary){0};
    int rc = begin_array(&c, file->system.summary, file->system.summary_size, SUMMARY_ITEMS);
    if (rc != 0) {
        return rc;
    }
    cbor_get_fixed(&c, out->md5, sizeof(out->md5));
    out->part_count = (uint32_t)cbor_get_uint(&c, S3_PARTS_MAX);
    out->checksum.algorithm = (enum s3_algorithm)cbor_get_uint(&c, S3_ALGORITHMS - 1);
    cbor_get_fixed(&c, out->checksum.bytes, checksum_size(out->checksum.algorithm));
    out->composite = cbor_get_bool(&c);
    const char *owner = cbor_get_text(&c, sizeof(out->owner) - 1, &owner_size);
    out->encrypted = cbor_get_bool(&c);
    out->size = cbor_get_uint(&c, file->size);
    if (c.error || (!out->encrypted && out->size != file->size)) {
        return SHOAL_ERR_CORRUPT;
    }
    if (owner_size > 0) {
        memcpy(out->owner, owner, owner_size);
    }
    return 0;
}

static const char *get_string(struct s3_arena *a, struct cbor_reader *c) {
    size_t size = 0;
    const uint8_t *bytes = cbor_get_bytes(c, c->size, &size);
    return c->error || size == 0 ? "" : s3_arena_copy(a, bytes, size);
}

static const struct s3_pair *get_pairs(struct s3_arena *a, struct cbor_reader *c, size_t *ret_count) {
    size_t items = (size_t)cbor_get_array(c, c->size);
    cbor_require(c, items % 2 == 0);
    *ret_count = items / 2;
    struct s3_pair *pairs = *ret_count > 0 ? s3_arena_alloc(a, *ret_count * sizeof(*pairs)) : NULL;
    for (size_t i = 0; i < *ret_count; i++) {
        pairs[i].name = get_string(a, c);
        pairs[i].value = get_string(a, c);
    }
    return pairs;
}

static int decode_details(struct s3_arena *a, const struct shoal_system *system, struct s3_object *o) {
    struct cbor_reader c;
    int rc = begin_array(&c, system->details, system->details_size, DETAILS_ITEMS);
    if (rc != 0) {
        return rc;
    }
    o->headers = get_pairs(a, &c, &o->header_count);
    o->tags = get_pairs(a, &c, &o->tag_count);
    o->acl = get_string(a, &c);
    cbor_get_fixed(&c, &o->encryption, o->summary.encrypted ? sizeof(o->encryption) : 0);
    size_t upload_size = 0;
    const uint8_t *upload = cbor_get_bytes(&c, sizeof(o->upload), &upload_size);
    const uint8_t *table = cbor_get_bytes(&c, c.size, &o->part_table_size);
    if (c.error) {
        return SHOAL_ERR_CORRUPT;
    }
    if (upload_size > 0) {
        memcpy(o->upload.bytes, upload, upload_size);
    }
    if (o->part_table_size > 0) {
        o->part_table = (const uint8_t *)s3_arena_copy(a, table, o->part_table_size);
    }
    return 0;
}

int s3_object_decode(struct s3_arena *a, const struct shoal_file *file, struct s3_object *out) {
    *out = (struct s3_object){.acl = "",
                              .attributes = file->attributes,
                              .lock = file->lock,
                              .version = file->version,
                              .modified_ms = file->modified_ms,
                              .revision = file->revision,
                              .is_versioned = file->is_versioned};
    size_t user_size = file->attributes.user_size;
    out->attributes.user = user_size > 0 ? (const uint8_t *)s3_arena_copy(a, file->attributes.user, user_size) : NULL;
    int rc = s3_summary_decode(file, &out->summary);
    return rc != 0 || file->system.summary_size == 0 ? rc : decode_details(a, &file->system, out);
}

/* ---- encoding --------------------------------------------------------------------------------------------------- */

static void encode_summary(struct buf *b, const struct s3_summary *s) {
    cbor_put_array(b, SUMMARY_ITEMS);
    cbor_put_uint(b, FORMAT);
    cbor_put_bytes(b, s->md5, sizeof(s->md5));
    cbor_put_uint(b, s->part_count);
    cbor_put_uint(b, s->checksum.algorithm);
    cbor_put_bytes(b, s->checksum.bytes, checksum_size(s->checksum.algorithm));
    cbor_put_bool(b, s->composite);
    cbor_put_text(b, s->owner, strlen(s->owner));
    cbor_put_bool(b, s->encrypted);
    cbor_put_uint(b, s->size);
}

/* Header values need not be UTF-8, so they are byte strings. */
static void put_pairs(struct buf *b, const struct s3_pair *pairs, size_t count) {
    cbor_put_array(b, 2 * (uint64_t)count);
    for (size_t i = 0; i < count; i++) {
        cbor_put_bytes(b, pairs[i].name, strlen(pairs[i].name));
        cbor_put_bytes(b, pairs[i].value, strlen(pairs[i].value));
    }
}

static void encode_details(struct buf *b, const struct s3_object *o) {
    const char *acl = o->acl ? o->acl : "";
    bool has_upload = memcmp(&o->upload, &(const struct shoal_version){0}, sizeof(o->upload)) != 0;
    cbor_put_array(b, DETAILS_ITEMS);
    cbor_put_uint(b, FORMAT);
    put_pairs(b, o->headers, o->header_count);
    put_pairs(b, o->tags, o->tag_count);
    cbor_put_bytes(b, acl, strlen(acl));
    cbor_put_bytes(b, &o->encryption, o->summary.encrypted ? sizeof(o->encryption) : 0);
    cbor_put_bytes(b, o->upload.bytes, has_upload ? sizeof(o->upload) : 0);
    cbor_put_bytes(b, o->part_table, o->part_table_size);
}

bool s3_object_encode(struct s3_arena *a, const struct s3_object *o, struct shoal_system *out) {
    struct buf b;
    buf_init(&b, SHOAL_SUMMARY_MAX + SHOAL_DETAILS_MAX);
    encode_summary(&b, &o->summary);
    size_t summary_size = b.size;
    encode_details(&b, o);
    bool fits = !b.error && summary_size <= SHOAL_SUMMARY_MAX && b.size - summary_size <= SHOAL_DETAILS_MAX;
    if (fits) {
        const uint8_t *bytes = (const uint8_t *)s3_arena_copy(a, b.bytes, b.size);
        *out = (struct shoal_system){.summary = bytes,
                                     .summary_size = summary_size,
                                     .details = bytes + summary_size,
                                     .details_size = b.size - summary_size};
    }
    buf_release(&b);
    return fits;
}

/* ---- texts ------------------------------------------------------------------------------------------------------ */

void s3_etag_text(const struct s3_summary *summary, char out[S3_ETAG_SIZE]) {
    char digits[2 * S3_MD5_SIZE + 1];
    s3_hex(summary->md5, sizeof(summary->md5), digits);
    if (summary->part_count > 0) {
        (void)snprintf(out, S3_ETAG_SIZE, "\"%s-%" PRIu32 "\"", digits, summary->part_count);
    } else {
        (void)snprintf(out, S3_ETAG_SIZE, "\"%s\"", digits);
    }
}

void s3_version_id_text(const struct shoal_version *version, bool is_versioned, char out[S3_VERSION_ID_SIZE]) {
    if (is_versioned) {
        s3_hex(version->bytes, sizeof(version->bytes), out);
    } else {
        memcpy(out, "null", sizeof("null"));
    }
}

/* The library takes a version of zeros for the current one, which no version id may select. */
bool s3_version_id_parse(const char *text, struct shoal_version *out) {
    if (strcmp(text, "null") == 0) {
        *out = SHOAL_VERSION_NULL;
        return true;
    }
    return strlen(text) == 2 * sizeof(out->bytes) && s3_parse_hex(text, sizeof(out->bytes), out->bytes) &&
           text[strspn(text, "0")] != '\0';
}

const char *s3_checksum_text(struct s3_arena *a, const struct s3_summary *summary) {
    char text[S3_BASE64_SIZE(S3_HASH_MAX)];
    if (summary->checksum.algorithm == S3_NO_CHECKSUM) {
        return NULL;
    }
    s3_base64(summary->checksum.bytes, checksum_size(summary->checksum.algorithm), text);
    return summary->composite ? s3_arena_printf(a, "%s-%" PRIu32, text, summary->part_count)
                              : s3_arena_copy(a, text, strlen(text));
}

const char *s3_checksum_type(const struct s3_summary *summary) {
    return summary->composite ? "COMPOSITE" : "FULL_OBJECT";
}
