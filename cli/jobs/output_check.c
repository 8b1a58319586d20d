#include "cli/jobs/output_check.h"

#include <stdio.h>
#include <string.h>

int output_check(struct output_check *c, struct shoal *s, const char *name) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    struct shoal_key_id id;
    (void)snprintf(bucket, sizeof(bucket), "%.*s", (int)strcspn(name, "/"), name);
    if (!strchr(name, '/') || strcmp(bucket, c->plain) == 0) {
        return 0;
    }
    struct shoal_op *op = shoal_bucket_key_id(s, bucket);
    int rc = shoal_bucket_key_id_result(op, &id);
    if (rc != 0) {
        (void)snprintf(c->error, sizeof(c->error), "%s", shoal_op_error(op));
    } else if (memcmp(&id, &(const struct shoal_key_id){0}, sizeof(id)) != 0) {
        rc = SHOAL_ERR_ENCRYPTED;
        (void)snprintf(c->error, sizeof(c->error),
                       "an output cannot be in the encrypted bucket %s; run 'shoal put' in the task instead", bucket);
    } else {
        memcpy(c->plain, bucket, sizeof(c->plain));
    }
    shoal_op_free(op);
    return rc;
}
