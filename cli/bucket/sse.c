/* Finds a bucket's setting for server-side encryption. */
#include "cli/bucket/sse.h"

#include <stdio.h>
#include <string.h>

#include "cli/term/connect.h"
#include "crypto/check.h"
#include "node/base/s3_config.h"

#define ROW_LOOKUP_MS 1000 /* The row is in an arc that the command does not need otherwise. */

static const char *const names[] = {
    [SHOAL_SSE_OFF] = "off", [SHOAL_SSE_DEFAULT] = "default", [SHOAL_SSE_REQUIRED] = "required"};

const char *bucket_sse_name(int sse) {
    CHECK(sse >= SHOAL_SSE_OFF && sse <= SHOAL_SSE_REQUIRED);
    return names[sse];
}

int bucket_sse_named(const char *name) {
    for (int sse = SHOAL_SSE_OFF; sse <= SHOAL_SSE_REQUIRED; sse++) {
        if (strcasecmp(name, names[sse]) == 0) {
            return sse;
        }
    }
    return SHOAL_SSE_UNCHANGED;
}

/* A default that no gateway has copied into the record yet. Most logins may not read the gateways' space. */
static bool has_default_row(struct shoal *s, const char *bucket) {
    const struct shoal_bucket *found;
    const struct shoal_key *key;
    char row[SHOAL_KEY_MAX];
    if (shoal_is_remote(s)) {
        return false;
    }

    struct shoal_op *op = shoal_op_set_timeout(shoal_bucket_head(s, bucket), ROW_LOOKUP_MS);
    uint64_t created_ms = 0;
    if (shoal_bucket_next(op, &found) == 0) {
        created_ms = found->record.created_ms;
    }
    shoal_op_free(op);
    if (created_ms == 0) {
        return false;
    }
    (void)snprintf(row, sizeof(row), S3_BUCKET_ROW_FORMAT, bucket, created_ms, S3_ENCRYPTION_SETTING);
    op = shoal_op_set_timeout(shoal_kv_get(s, S3_CONFIG_SPACE, row, NULL), ROW_LOOKUP_MS);
    const bool exists = shoal_key_next(op, &key) == 0;
    shoal_op_free(op);
    return exists;
}

int bucket_sse_find(struct shoal *s, const char *bucket, int *ret_sse) {
    struct shoal_op *op = shoal_bucket_key_id(s, bucket);
    const int rc = shoal_bucket_sse_result(op, ret_sse);
    const int exit_code = cli_report(op, rc);
    shoal_op_free(op);
    if (exit_code == CLI_DONE && *ret_sse == SHOAL_SSE_OFF && has_default_row(s, bucket)) {
        *ret_sse = SHOAL_SSE_DEFAULT;
    }
    return exit_code;
}
