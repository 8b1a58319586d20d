/* Warnings about settings that have no effect in a bucket of this kind. */
#include "cli/bucket/warnings.h"

#include <string.h>

#include "cli/bucket/text.h"
#include "crypto/errors.h"

struct bucket_traits bucket_traits_of(const struct shoal_bucket *bucket, const struct shoal_bucket_options *change,
                                      const struct shoal_storage_policy *policy) {
    return (struct bucket_traits){.has_versioning = bucket_record_change(change, &bucket->record).versioning ==
                                                    SHOAL_VERSIONING_ENABLED,
                                  .keeps_versions = bucket->settings.versions > 0,
                                  .compresses = policy->compression != SHOAL_COMPRESS_NONE};
}

int bucket_encrypts_result(struct shoal_op *op, bool *ret_encrypts) {
    struct shoal_key_id id;
    int sse;
    TRY(shoal_bucket_key_id_result(op, &id));
    TRY(shoal_bucket_sse_result(op, &sse));
    *ret_encrypts = sse != SHOAL_SSE_OFF || memcmp(&id, &(const struct shoal_key_id){0}, sizeof(id)) != 0;
    return 0;
}

const char *bucket_setting_warning(const struct bucket_traits *b, const char *key) {
    const bool is_versions = strcmp(key, "versions") == 0;
    const bool is_keep = strcmp(key, "keep") == 0;
    if ((is_versions || is_keep) && b->has_versioning) {
        return "has no effect while versioning is enabled, which keeps every version; remove old ones with 'shoal rm "
               "--version' or a lifecycle rule";
    }
    if (is_versions && b->is_fs && b->keeps_versions) {
        return "has no effect as a limit with the layout fs, which keeps every version for the keep time; set keep=";
    }
    if (is_keep && !b->keeps_versions) {
        return "has no effect with versions=0; raise versions=";
    }
    if (strcmp(key, "compress") == 0 && b->compresses && b->encrypts) {
        return "has no effect on encrypted files; compress them before you store them";
    }
    return NULL;
}
