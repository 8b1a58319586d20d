/* Recognises a file with server-side encryption by its S3 record. */
#include "cli/lib/core/files/content.h"

#include "cli/lib/core/link/internal.h"
#include "cli/lib/core/files/keyring.h"
#include "node/base/s3_record.h"

static bool has_customer_key(const struct system_part *system) {
    struct s3_record_details details;
    if (system->details_size == 0) {
        return false;
    }
    if (s3_record_details_decode(system->details, system->details_size, &details) != 0) {
        return false;
    }
    /* The record of SSE-C ends before the wrapped key. */
    return details.encryption.size == offsetof(struct s3_encryption, wrapped_key);
}

struct client_content client_content_of(const struct client *client, uint64_t stored_size,
                                        const struct system_part *system) {
    struct s3_record_summary summary;
    const struct client_content plain = {.size = stored_size};

    if (system->summary_size == 0) {
        return plain;
    }
    const int rc = s3_record_summary_decode(system->summary, system->summary_size, &summary);
    if (rc != 0 || !summary.encrypted) {
        return plain;
    }

    const bool sees_stored = !client->keyring || client->keyring->reads_ciphertext;
    return (struct client_content){.has_sse = true,
                                   .has_customer_key = has_customer_key(system),
                                   .size = sees_stored ? stored_size : summary.size};
}

const char *client_content_refusal(struct client_content content) {
    if (content.has_customer_key) {
        return S3_RECORD_ENCRYPTED " with its SSE-C key";
    }
    return S3_RECORD_ENCRYPTED ", or set " S3_KEYS_FILE_VARIABLE " to the gateways' key file";
}
