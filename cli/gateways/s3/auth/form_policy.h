/* The policy of a POST form: a signed JSON document that limits its fields. */
#ifndef SHOAL_S3_FORM_POLICY_H
#define SHOAL_S3_FORM_POLICY_H

#include "cli/gateways/s3/errors.h"
#include "cli/gateways/http/encoding.h"

struct s3_form_check {
    struct http_arena *arena;
    const char *bucket;
    const struct http_pair *fields; /* with names in lowercase */
    size_t field_count;
    bool has_v2_signature; /* the fields of version 4 then have no effect, and need no condition */
    uint64_t time_ms;
    uint64_t size_min, size_max; /* of the file; the policy narrows them */
};

/* `policy` is in base64. Every condition must hold, and every field must have a condition. */
struct s3_verdict s3_check_form_policy(struct s3_form_check *check, const char *policy);

#endif
