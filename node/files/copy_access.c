/* Removes the S3 owner and ACL from the attributes of a copy. The rest of the S3 record must stay, because it includes
 * the ETag and the data that decrypts the content. */
#include "node/base/s3_record.h"
#include "node/files/internal.h"

void put_describe_private(struct files_put *p, const struct attributes *source) {
    const struct system_part *s = &source->system;
    struct attributes copy = *source;
    struct buf b;
    buf_init(&b, SYSTEM_SUMMARY_MAX + SYSTEM_DETAILS_MAX);
    const bool has_summary = s->summary_size > 0 && s3_record_append_without_owner(s->summary, s->summary_size, &b);
    const size_t summary_size = b.size;
    if (has_summary && s3_record_append_without_acl(s->details, s->details_size, &b) && !b.error) {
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

bool compose_hides_encryption(const struct files_compose_params *request, const struct attributes *source) {
    return request->kind != FILES_COPY && request->kind != FILES_MOVE && !request->as_object &&
           s3_record_is_encrypted(source->system.summary, source->system.summary_size);
}
