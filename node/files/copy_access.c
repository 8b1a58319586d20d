/* Removes the S3 owner and ACL from the attributes of a copy. The format is that of cli/s3/object_record.h. The rest of
 * it must stay, because it includes the ETag and what is needed to decrypt the content. */
#include "node/base/codec.h"
#include "node/files/internal.h"

#define S3_FORMAT 1

static void begin_record(struct cbor_reader *r, const uint8_t *bytes, size_t size) {
    cbor_reader_init(r, bytes, size);
    (void)cbor_get_array(r, size);
    cbor_require(r, cbor_get_uint(r, UINT64_MAX) == S3_FORMAT);
}

static void skip_bytes(struct cbor_reader *r, uint64_t count) {
    size_t size;
    for (uint64_t i = 0; i < count && !r->error; i++) {
        (void)cbor_get_bytes(r, r->size, &size);
    }
}

static bool append_without_owner(struct buf *out, const struct system_part *s) {
    struct cbor_reader r;
    size_t size;
    begin_record(&r, s->summary, s->summary_size);
    skip_bytes(&r, 1);                   /* MD5 */
    (void)cbor_get_uint(&r, UINT64_MAX); /* part count */
    (void)cbor_get_uint(&r, UINT64_MAX); /* checksum algorithm */
    skip_bytes(&r, 1);                   /* checksum */
    (void)cbor_get_bool(&r);             /* composite */
    const size_t start = r.offset;
    (void)cbor_get_text(&r, r.size, &size);
    if (!r.error) {
        buf_append(out, r.bytes, start);
        cbor_put_text(out, "", 0);
        buf_append(out, r.bytes + r.offset, r.size - r.offset);
    }
    return !r.error;
}

static bool append_without_acl(struct buf *out, const struct system_part *s) {
    struct cbor_reader r;
    begin_record(&r, s->details, s->details_size);
    skip_bytes(&r, cbor_get_array(&r, r.size)); /* headers */
    skip_bytes(&r, cbor_get_array(&r, r.size)); /* tags */
    const size_t start = r.offset;
    skip_bytes(&r, 1);
    if (!r.error) {
        buf_append(out, r.bytes, start);
        cbor_put_bytes(out, "", 0);
        buf_append(out, r.bytes + r.offset, r.size - r.offset);
    }
    return !r.error;
}

void put_describe_private(struct files_put *p, const struct attributes *source) {
    struct attributes copy = *source;
    struct buf b;
    buf_init(&b, SYSTEM_SUMMARY_MAX + SYSTEM_DETAILS_MAX);
    const bool has_summary = source->system.summary_size > 0 && append_without_owner(&b, &source->system);
    const size_t summary_size = b.size;
    if (has_summary && append_without_acl(&b, &source->system) && !b.error) {
        copy.system.summary = b.bytes;
        copy.system.summary_size = summary_size;
        copy.system.details = b.bytes + summary_size;
        copy.system.details_size = b.size - summary_size;
    }
    if (b.error) {
        put_fail(p, b.error, NULL);
    } else {
        put_describe(p, &copy);
    }
    buf_release(&b);
}
