/* Signed requests that concern an existing job. The signature covers the job's own signature and a revision. */
#include "node/wire/job_request.h"

#include <string.h>

#define T struct jobs_request_record
static const struct field request_fields[] = {F_BOOL(T, restarts), F_FIXED(T, job), F_UINT(T, revision),
                                              F_FIXED(T, key), F_FIXED(T, signature)};
const struct schema jobs_request_schema = {SCHEMA(T, request_fields)};
#undef T

struct jobs_request_message {
    char purpose[16];
    uint8_t job[IDENTITY_SIGNATURE_SIZE], revision[8];
};

/* The kind of the job determines `restarts`. */
static struct jobs_request_message message_of(const struct jobs_request_record *r) {
    struct jobs_request_message message = {.purpose = "shoal request 1"};
    memcpy(message.job, r->job, sizeof(message.job));
    put_u64(message.revision, r->revision);
    return message;
}

void jobs_request_sign(struct jobs_request_record *r, const struct jobs_signed *job, uint64_t revision,
                       const struct identity *signer) {
    memcpy(r->job, job->signature, sizeof(r->job));
    r->revision = revision;
    memcpy(r->key, signer->public_key, sizeof(r->key));
    const struct jobs_request_message message = message_of(r);
    identity_sign(signer, (const uint8_t *)&message, sizeof(message), r->signature);
}

bool jobs_request_is_signed(const struct jobs_request_record *r) {
    const struct jobs_request_message message = message_of(r);
    return r->revision != 0 && identity_verify(r->key, (const uint8_t *)&message, sizeof(message), r->signature);
}
