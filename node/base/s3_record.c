/* The summary and the details that the S3 gateway stores in a file's system part. */
#include "node/base/s3_record.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/s3_parts.h"
#include "node/base/schema.h"

#define FORMAT 1

static void put_strings(const void *member, struct buf *out) {
    const struct s3_record_bytes *list = member;
    buf_append(out, list->bytes, list->size);
}

static void get_strings(struct cbor_reader *reader, void *member) {
    const size_t start = reader->offset;
    size_t size = 0;
    for (uint64_t left = cbor_get_array(reader, reader->size); left > 0 && !reader->error; left--) {
        (void)cbor_get_bytes(reader, reader->size, &size);
    }
    if (!reader->error) {
        *(struct s3_record_bytes *)member = (struct s3_record_bytes){reader->bytes + start, reader->offset - start};
    }
}

static const struct field_codec strings_codec = {"[bytes]", 1, put_strings, get_strings};

#define F_ANY_BYTES(owner, member) F_BYTES(owner, member.bytes, member.size, SIZE_MAX)

static const struct field summary_fields[] = {
    F_ANY_BYTES(struct s3_record_summary, md5),  F_UINT(struct s3_record_summary, part_count),
    F_UINT(struct s3_record_summary, algorithm), F_ANY_BYTES(struct s3_record_summary, checksum),
    F_BOOL(struct s3_record_summary, composite), F_TEXT(struct s3_record_summary, owner, SIZE_MAX),
    F_BOOL(struct s3_record_summary, encrypted), F_UINT(struct s3_record_summary, size)};
static const struct schema summary_schema = {SCHEMA(struct s3_record_summary, summary_fields)};

static const struct field details_fields[] = {F_OWN(struct s3_record_details, headers, strings_codec),
                                              F_OWN(struct s3_record_details, tags, strings_codec),
                                              F_ANY_BYTES(struct s3_record_details, acl),
                                              F_ANY_BYTES(struct s3_record_details, encryption),
                                              F_ANY_BYTES(struct s3_record_details, upload),
                                              F_ANY_BYTES(struct s3_record_details, part_table)};
static const struct schema details_schema = {SCHEMA(struct s3_record_details, details_fields)};

/* The caller appends `appended_count` further items. */
static void encode(const struct schema *schema, const void *value, size_t appended_count, struct buf *out) {
    cbor_put_array(out, 1 + schema_items(schema) + appended_count);
    cbor_put_uint(out, FORMAT);
    schema_put(schema, value, out);
}

/* Leaves the reader before the appended items. */
static int decode(const struct schema *schema, struct cbor_reader *reader, void *out, uint64_t *ret_appended_count) {
    const uint64_t items = cbor_get_array(reader, reader->size);
    if (cbor_get_uint(reader, UINT64_MAX) > FORMAT) {
        return ERR_VERSION;
    }
    schema_get(schema, reader, out);
    if (reader->error || items < 1 + schema_items(schema)) {
        return ERR_CORRUPT;
    }
    *ret_appended_count = items - 1 - schema_items(schema);
    return 0;
}

/* Copies a record, and empties the string whose member is at `offset`. `scratch` is a struct of the schema's type. */
static bool append_without(const struct schema *schema, size_t offset, void *scratch, struct s3_record_bytes record,
                           struct buf *out) {
    struct cbor_reader reader;
    struct schema before = {.fields = schema->fields};
    while (schema->fields[before.count].at != offset) {
        before.count++;
        CHECK(before.count < schema->count);
    }

    const struct schema emptied = {.fields = &schema->fields[before.count], .count = 1};
    cbor_reader_init(&reader, record.bytes, record.size);
    (void)cbor_get_array(&reader, record.size);
    cbor_require(&reader, cbor_get_uint(&reader, UINT64_MAX) == FORMAT);
    schema_get(&before, &reader, scratch);
    const size_t start = reader.offset;
    schema_get(&emptied, &reader, scratch);
    if (reader.error) {
        return false;
    }

    memset(scratch, 0, schema->size);
    buf_append(out, record.bytes, start);
    schema_put(&emptied, scratch, out);
    buf_append(out, record.bytes + reader.offset, record.size - reader.offset);
    return true;
}

void s3_record_summary_encode(const struct s3_record_summary *summary, struct buf *out) {
    if (summary->copy_mark == 0) {
        encode(&summary_schema, summary, 0, out);
        return;
    }
    encode(&summary_schema, summary, 2, out);
    cbor_put_uint(out, summary->copy_mark);
    cbor_put_bool(out, summary->copies_content);
}

void s3_record_details_encode(const struct s3_record_details *details, struct buf *out) {
    encode(&details_schema, details, 0, out);
}

int s3_record_summary_decode(const uint8_t *bytes, size_t size, struct s3_record_summary *out) {
    struct cbor_reader reader;
    uint64_t appended_count;
    cbor_reader_init(&reader, bytes, size);
    TRY(decode(&summary_schema, &reader, out, &appended_count));

    /* An appended item never causes an error, so that nodes of all releases accept the same records. */
    out->copy_mark = 0;
    out->copies_content = false;
    if (appended_count >= 1) {
        out->copy_mark = cbor_get_uint(&reader, UINT64_MAX);
    }
    if (appended_count >= 2) {
        out->copies_content = cbor_get_bool(&reader);
    }
    return 0;
}

int s3_record_details_decode(const uint8_t *bytes, size_t size, struct s3_record_details *out) {
    struct cbor_reader reader;
    cbor_reader_init(&reader, bytes, size);
    return decode(&details_schema, &reader, out, &(uint64_t){0});
}

void s3_record_renew(struct s3_record_summary *summary, struct s3_record_details *details, struct s3_record_bytes etag,
                     uint64_t size) {
    *summary = (struct s3_record_summary){.md5 = etag, .part_count = 1, .owner = summary->owner, .size = size};
    *details = (struct s3_record_details){.headers = details->headers, .tags = details->tags, .acl = details->acl};
}

bool s3_record_is_encrypted(const uint8_t *summary, size_t size) {
    struct s3_record_summary decoded;
    if (size == 0) {
        return false;
    }
    if (s3_record_summary_decode(summary, size, &decoded) != 0) {
        return false;
    }
    return decoded.encrypted;
}

bool sse_object_decode(struct s3_record_bytes summary, struct s3_record_bytes details, struct sse_object *out) {
    struct s3_record_summary head;
    struct s3_record_details rest;
    if (summary.size == 0 || details.size == 0) {
        return false;
    }
    if (s3_record_summary_decode(summary.bytes, summary.size, &head) != 0) {
        return false;
    }
    if (s3_record_details_decode(details.bytes, details.size, &rest) != 0) {
        return false;
    }
    if (!head.encrypted) {
        return false;
    }
    if (head.md5.size != sizeof(out->md5) || head.part_count > S3_PARTS_MAX) {
        return false;
    }
    if (rest.encryption.size == 0 || rest.encryption.size >= sizeof(out->encryption)) {
        return false;
    }

    const uint8_t *table = rest.part_table.size > 0 ? rest.part_table.bytes : NULL;
    *out = (struct sse_object){.layout = {head.size, (uint32_t)head.part_count, table, rest.part_table.size}};
    memcpy(out->md5, head.md5.bytes, head.md5.size);
    memcpy(&out->encryption, rest.encryption.bytes, rest.encryption.size);
    return rest.encryption.size == sse_record_size(&out->encryption);
}

bool s3_record_append_without_owner(const uint8_t *summary, size_t size, struct buf *out) {
    struct s3_record_summary scratch;
    return append_without(&summary_schema, offsetof(struct s3_record_summary, owner), &scratch,
                          (struct s3_record_bytes){summary, size}, out);
}

bool s3_record_append_without_acl(const uint8_t *details, size_t size, struct buf *out) {
    struct s3_record_details scratch;
    return append_without(&details_schema, offsetof(struct s3_record_details, acl), &scratch,
                          (struct s3_record_bytes){details, size}, out);
}
