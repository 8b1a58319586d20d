/* Converts between an object and the S3 record that is stored with its file. */
#include "cli/gateways/s3/objects/object_record.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "crypto/sealed_file.h"
#include "node/base/codec.h"
#include "node/base/s3_record.h"

static size_t checksum_size(enum s3_algorithm algorithm) {
    if (algorithm == S3_NO_CHECKSUM) {
        return 0;
    }
    return s3_algorithm_info(algorithm)->size;
}

static size_t encryption_size(const struct s3_object *o) {
    if (!o->summary.encrypted) {
        return 0;
    }
    return sse_record_size(&o->encryption);
}

/* ---- decoding --------------------------------------------------------------------------------------------------- */

static int decode_error(int rc) {
    return rc == ERR_VERSION ? SHOAL_ERR_VERSION : SHOAL_ERR_CORRUPT;
}

static void copy_bytes(void *out, struct s3_record_bytes from) {
    if (from.size > 0) {
        memcpy(out, from.bytes, from.size);
    }
}

/* A file without an S3 record has no MD5, so its ETag comes from its digest. A part count of 1 adds the suffix "-1",
 * which keeps clients from comparing that ETag with the MD5 of the content. */
static void summarize_plain_file(const struct shoal_file *file, struct s3_summary *out) {
    *out = (struct s3_summary){.size = file->size, .part_count = 1};
    memcpy(out->md5, file->digest.bytes, sizeof(out->md5));
}

/* A file in an encrypted bucket has a seal instead, and is served as it is stored. */
static bool has_record(const struct shoal_file *file) {
    return file->system.summary_size > 0 && !seal_is_present(file->system.summary, file->system.summary_size, NULL);
}

int s3_summary_decode(const struct shoal_file *file, struct s3_summary *out) {
    struct s3_record_summary stored;
    if (!has_record(file)) {
        summarize_plain_file(file, out);
        return 0;
    }

    *out = (struct s3_summary){0};
    int rc = s3_record_summary_decode(file->system.summary, file->system.summary_size, &stored);
    if (rc != 0) {
        return decode_error(rc);
    }
    if (stored.algorithm >= S3_ALGORITHMS) {
        return SHOAL_ERR_VERSION;
    }
    const bool digests_fit = stored.md5.size == sizeof(out->md5) &&
                             stored.checksum.size == checksum_size((enum s3_algorithm)stored.algorithm);
    if (!digests_fit || stored.owner.size >= sizeof(out->owner)) {
        return SHOAL_ERR_CORRUPT;
    }
    if (stored.part_count > S3_PARTS_MAX || stored.size > file->size) {
        return SHOAL_ERR_CORRUPT;
    }
    if (!stored.encrypted && stored.size != file->size) {
        return SHOAL_ERR_CORRUPT;
    }

    *out = (struct s3_summary){.size = stored.size,
                               .part_count = (uint32_t)stored.part_count,
                               .checksum.algorithm = (enum s3_algorithm)stored.algorithm,
                               .composite = stored.composite,
                               .encrypted = stored.encrypted,
                               .copy_mark = stored.copy_mark,
                               .copies_content = stored.copies_content};
    copy_bytes(out->md5, stored.md5);
    copy_bytes(out->checksum.bytes, stored.checksum);
    copy_bytes(out->owner, stored.owner);
    return 0;
}

static const char *get_string(struct http_arena *arena, struct cbor_reader *reader) {
    size_t size = 0;
    const uint8_t *bytes = cbor_get_bytes(reader, reader->size, &size);
    if (reader->error || size == 0) {
        return "";
    }
    return http_arena_copy(arena, bytes, size);
}

/* Returns false if the list has a name without a value. */
static bool get_pairs(struct http_arena *arena, struct s3_record_bytes list, const struct http_pair **ret_pairs,
                      size_t *ret_count) {
    struct cbor_reader reader;
    cbor_reader_init(&reader, list.bytes, list.size);
    const size_t items = (size_t)cbor_get_array(&reader, reader.size), count = items / 2;
    struct http_pair *pairs = NULL;
    if (count > 0) {
        pairs = http_arena_alloc(arena, count * sizeof(*pairs));
    }
    for (size_t i = 0; i < count; i++) {
        pairs[i].name = get_string(arena, &reader);
        pairs[i].value = get_string(arena, &reader);
    }
    *ret_pairs = pairs;
    *ret_count = count;
    return items % 2 == 0;
}

static int decode_details(struct http_arena *arena, const struct shoal_system *system, struct s3_object *o) {
    struct s3_record_details stored;
    int rc = s3_record_details_decode(system->details, system->details_size, &stored);
    if (rc != 0) {
        return decode_error(rc);
    }
    if (!get_pairs(arena, stored.headers, &o->headers, &o->header_count)) {
        return SHOAL_ERR_CORRUPT;
    }
    if (!get_pairs(arena, stored.tags, &o->tags, &o->tag_count)) {
        return SHOAL_ERR_CORRUPT;
    }
    const size_t encryption_size_max = o->summary.encrypted ? sizeof(o->encryption) - 1 : 0;
    if (stored.encryption.size > encryption_size_max || stored.upload.size > sizeof(o->upload)) {
        return SHOAL_ERR_CORRUPT;
    }

    if (stored.acl.size > 0) {
        o->acl = http_arena_copy(arena, stored.acl.bytes, stored.acl.size);
    } else {
        o->acl = "";
    }
    copy_bytes(&o->encryption, stored.encryption);
    copy_bytes(o->upload.bytes, stored.upload);
    o->part_table_size = stored.part_table.size;
    if (stored.part_table.size > 0) {
        o->part_table = (const uint8_t *)http_arena_copy(arena, stored.part_table.bytes, stored.part_table.size);
    }
    if (stored.encryption.size != encryption_size(o)) {
        return SHOAL_ERR_CORRUPT;
    }
    return 0;
}

int s3_object_decode(struct http_arena *arena, const struct shoal_file *file, struct s3_object *out) {
    *out = (struct s3_object){.acl = "",
                              .attributes = file->attributes,
                              .lock = file->lock,
                              .version = file->version,
                              .modified_ms = file->modified_ms,
                              .revision = file->revision,
                              .is_versioned = file->is_versioned};
    size_t user_size = file->attributes.user_size;
    if (user_size > 0) {
        out->attributes.user = (const uint8_t *)http_arena_copy(arena, file->attributes.user, user_size);
    } else {
        out->attributes.user = NULL;
    }
    TRY(s3_summary_decode(file, &out->summary));
    if (!has_record(file)) {
        return 0;
    }
    return decode_details(arena, &file->system, out);
}

/* ---- encoding --------------------------------------------------------------------------------------------------- */

static void encode_summary(struct buf *buf, const struct s3_summary *summary) {
    const struct s3_record_summary record = {
        .md5 = {summary->md5, sizeof(summary->md5)},
        .part_count = summary->part_count,
        .algorithm = summary->checksum.algorithm,
        .checksum = {summary->checksum.bytes, checksum_size(summary->checksum.algorithm)},
        .composite = summary->composite,
        .owner = {(const uint8_t *)summary->owner, strlen(summary->owner)},
        .encrypted = summary->encrypted,
        .size = summary->size,
        .copy_mark = summary->copy_mark,
        .copies_content = summary->copies_content};
    s3_record_summary_encode(&record, buf);
}

/* Header values need not be UTF-8, so they are byte strings. */
static void put_pairs(struct buf *buf, const struct http_pair *pairs, size_t count) {
    cbor_put_array(buf, 2 * (uint64_t)count);
    for (size_t i = 0; i < count; i++) {
        cbor_put_bytes(buf, pairs[i].name, strlen(pairs[i].name));
        cbor_put_bytes(buf, pairs[i].value, strlen(pairs[i].value));
    }
}

static void encode_details(struct buf *buf, const struct s3_object *o) {
    struct buf headers, tags;
    bool has_upload = memcmp(&o->upload, &(const struct shoal_version){0}, sizeof(o->upload)) != 0;
    buf_init(&headers, SHOAL_DETAILS_MAX);
    buf_init(&tags, SHOAL_DETAILS_MAX);
    put_pairs(&headers, o->headers, o->header_count);
    put_pairs(&tags, o->tags, o->tag_count);

    const char *acl = o->acl ? o->acl : "";
    const struct s3_record_details record = {.headers = {headers.bytes, headers.size},
                                             .tags = {tags.bytes, tags.size},
                                             .acl = {(const uint8_t *)acl, strlen(acl)},
                                             .encryption = {(const uint8_t *)&o->encryption, encryption_size(o)},
                                             .upload = {o->upload.bytes, has_upload ? sizeof(o->upload) : 0},
                                             .part_table = {o->part_table, o->part_table_size}};
    s3_record_details_encode(&record, buf);
    if (headers.error || tags.error) {
        buf->error = ERR_TOO_LARGE;
    }
    buf_release(&headers);
    buf_release(&tags);
}

bool s3_object_encode(struct http_arena *arena, const struct s3_object *o, struct shoal_system *out) {
    struct buf b;
    buf_init(&b, SHOAL_SUMMARY_MAX + SHOAL_DETAILS_MAX);
    encode_summary(&b, &o->summary);
    size_t summary_size = b.size;
    encode_details(&b, o);
    bool fits = !b.error && summary_size <= SHOAL_SUMMARY_MAX && b.size - summary_size <= SHOAL_DETAILS_MAX;
    if (fits) {
        const uint8_t *bytes = (const uint8_t *)http_arena_copy(arena, b.bytes, b.size);
        *out = (struct shoal_system){.summary = bytes,
                                     .summary_size = summary_size,
                                     .details = bytes + summary_size,
                                     .details_size = b.size - summary_size};
    }
    buf_release(&b);
    return fits;
}

uint64_t s3_copy_mark(const char *name) {
    uint8_t hash[S3_HASH_MAX];
    s3_hash_bytes(S3_CRC64NVME, name, strlen(name), hash);
    return get_u64(hash) | 1;
}

/* ---- texts ------------------------------------------------------------------------------------------------------ */

void s3_etag_text(const struct s3_summary *summary, char out[S3_ETAG_SIZE]) {
    char digits[2 * S3_MD5_SIZE + 1];
    http_hex(summary->md5, sizeof(summary->md5), digits);
    if (summary->part_count > 0) {
        (void)snprintf(out, S3_ETAG_SIZE, "\"%s-%" PRIu32 "\"", digits, summary->part_count);
    } else {
        (void)snprintf(out, S3_ETAG_SIZE, "\"%s\"", digits);
    }
}

void s3_version_id_text(const struct shoal_version *version, bool is_versioned, char out[S3_VERSION_ID_SIZE]) {
    if (is_versioned) {
        http_hex(version->bytes, sizeof(version->bytes), out);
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
    return strlen(text) == 2 * sizeof(out->bytes) && http_parse_hex(text, sizeof(out->bytes), out->bytes) &&
           text[strspn(text, "0")] != '\0';
}

const char *s3_checksum_text(struct http_arena *arena, const struct s3_summary *summary) {
    char text[HTTP_BASE64_SIZE(S3_HASH_MAX)];
    if (summary->checksum.algorithm == S3_NO_CHECKSUM) {
        return NULL;
    }
    http_base64(summary->checksum.bytes, checksum_size(summary->checksum.algorithm), text);
    if (summary->composite) {
        return http_arena_printf(arena, "%s-%" PRIu32, text, summary->part_count);
    }
    return http_arena_copy(arena, text, strlen(text));
}

const char *s3_checksum_type(const struct s3_summary *summary) {
    return summary->composite ? "COMPOSITE" : "FULL_OBJECT";
}
