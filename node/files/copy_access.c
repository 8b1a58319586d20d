/* Removes the S3 owner and ACL from the attributes of a copy. The rest of the S3 record must stay, because it includes
 * the ETag and the data that decrypts the content. */
#include "node/base/s3_record.h"
#include "node/files/internal.h"

/* Points `system` into `record`, unless it has no S3 record. */
static void remove_access(struct system_part *system, struct buf *record) {
    if (system->summary_size == 0) {
        return;
    }
    if (!s3_record_append_without_owner(system->summary, system->summary_size, record)) {
        return;
    }
    const size_t summary_size = record->size;
    const bool has_details = s3_record_append_without_acl(system->details, system->details_size, record);
    if (!has_details || record->error) {
        return;
    }
    system->summary = record->bytes;
    system->summary_size = summary_size;
    system->details = record->bytes + summary_size;
    system->details_size = record->size - summary_size;
}

void put_describe_private(struct files_put *p, const struct attributes *source) {
    struct attributes copy = *source;
    struct buf record;
    buf_init(&record, SYSTEM_SUMMARY_MAX + SYSTEM_DETAILS_MAX);
    remove_access(&copy.system, &record);
    if (record.error) {
        put_fail(p, record.error, NULL);
    } else {
        put_describe(p, &copy);
    }
    buf_release(&record);
}

bool compose_hides_encryption(const struct files_compose_params *request, const struct attributes *source) {
    return request->kind != FILES_COPY && request->kind != FILES_MOVE && !request->as_object &&
           s3_record_is_encrypted(source->system.summary, source->system.summary_size);
}
