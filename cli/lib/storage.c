/* The operations of shoal_storage.h. */
#include "cli/lib/shoal_storage.h"

#include <string.h>

#include "cli/lib/files_internal.h"
#include "crypto/errors.h"

_Static_assert((int)SHOAL_CLASS_CODED == STORAGE_CODED && (int)SHOAL_COMPRESS_ZSTD == COMPRESSION_ZSTD,
               "the public constants are those of the protocol");

struct lib_policy_op {
    struct shoal_op base;
    struct shoal_storage_policy policy; /* its size is 0 until the response is taken */
};

static const struct lib_family policy_family = {.size = sizeof(struct lib_policy_op)};

struct shoal_op *shoal_bucket_storage(struct shoal *s, const char *name) {
    const struct client_message request = {.kind = CLIENT_BUCKET_STORAGE,
                                           .u.bucket.bucket = client_text_of(lib_or_empty(name))};
    struct shoal_op *op = lib_begin(s, &policy_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_file_request(s->core, NULL, &request, NULL));
}

static int take_policy(struct shoal_op *op, void *ret_policy) {
    struct shoal_storage_policy *policy = &((struct lib_policy_op *)op)->policy;
    const struct client_message *message;
    if (policy->size == 0) {
        TRY(client_file_response(op->core, &message));
        const struct storage_policy *stored = &message->u.bucket.storage;
        *policy = (struct shoal_storage_policy){.size = sizeof(*policy),
                                                .changed_ms = stored->changed_ms,
                                                .storage_class = stored->storage_class,
                                                .after_ms = stored->after_ms,
                                                .compression = stored->compression};
    }
    *(const struct shoal_storage_policy **)ret_policy = policy;
    return 0;
}

int shoal_bucket_storage_result(struct shoal_op *op, const struct shoal_storage_policy **ret_policy) {
    return lib_wait(op, &policy_family, take_policy, (void *)ret_policy);
}

static const char *check_policy(const struct shoal_storage_policy *policy) {
    const bool knows_class = policy->storage_class >= 0 && policy->storage_class <= STORAGE_CODED;
    const bool knows_compression = policy->compression >= 0 && policy->compression <= COMPRESSION_ZSTD;
    if (!knows_class || !knows_compression) {
        return "the storage class or the compression is unknown";
    }
    const bool has_stray_delay = policy->after_ms > 0 && policy->storage_class != STORAGE_CODED;
    if (policy->after_ms > STORAGE_AFTER_MS_MAX || has_stray_delay) {
        return "a delay needs the coded class, and may be at most 100 years";
    }
    if (policy->changed_ms == UINT64_MAX) {
        return "pass the changed_ms that was read, or 0";
    }
    return NULL;
}

struct shoal_op *shoal_bucket_set_storage(struct shoal *s, const char *name,
                                          const struct shoal_storage_policy *policy) {
    struct shoal_storage_policy given;
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    const char *reason = LIB_BAD_OPTIONS;
    if (lib_options(policy, &given, sizeof(given))) {
        reason = check_policy(&given);
    }
    if (reason) {
        return lib_refuse(op, ERR_INVALID, "bucket set: %s", reason);
    }

    const struct client_message request = {.kind = CLIENT_BUCKET_STORAGE_SET,
                                           .u.bucket = {.bucket = client_text_of(lib_or_empty(name)),
                                                        .storage = {.changed_ms = given.changed_ms + 1,
                                                                    .storage_class = (uint8_t)given.storage_class,
                                                                    .after_ms = given.after_ms,
                                                                    .compression = (uint8_t)given.compression}}};
    return lib_started(op, client_file_request(s->core, NULL, &request, NULL));
}

struct lib_stored_op {
    struct shoal_op base;
    bool known, partial;
    uint64_t bytes;
};

static const struct lib_family stored_family = {.size = sizeof(struct lib_stored_op)};

struct shoal_op *shoal_stored_size(struct shoal *s, const char *name, const struct shoal_version *version) {
    struct client_message request = {.kind = CLIENT_STORED_SIZE, .u.get.name = client_text_of(lib_or_empty(name))};
    struct shoal_op *op = lib_begin(s, &stored_family);
    if (version) {
        memcpy(request.u.get.version, version->bytes, sizeof(request.u.get.version));
    }
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_file_request(s->core, NULL, &request, NULL));
}

static int take_stored_size(struct shoal_op *op, void *unused) {
    struct lib_stored_op *s = (struct lib_stored_op *)op;
    const struct client_message *message;
    (void)unused;
    if (s->known) {
        return 0;
    }
    TRY(client_file_response(op->core, &message));
    s->known = true;
    s->bytes = message->u.stored.bytes;
    s->partial = message->u.stored.partial;
    return 0;
}

int shoal_stored_size_result(struct shoal_op *op, uint64_t *ret_bytes, bool *ret_partial) {
    TRY(lib_wait(op, &stored_family, take_stored_size, NULL));
    *ret_bytes = ((const struct lib_stored_op *)op)->bytes;
    *ret_partial = ((const struct lib_stored_op *)op)->partial;
    return 0;
}
