/* Reads the encryption of an output's bucket. A node cannot move a file into a bucket that its clients encrypt. */
#include "cli/jobs/output_check.h"

#include <stdio.h>
#include <string.h>

int output_check(struct output_check *c, struct shoal *shoal, const char *name) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    (void)snprintf(bucket, sizeof(bucket), "%.*s", (int)strcspn(name, "/"), name);
    if (!strchr(name, '/')) {
        return 0;
    }
    if (strcmp(bucket, c->plain) == 0) {
        return 0;
    }

    struct shoal_op *op = shoal_check_plain(shoal, name);
    const int rc = shoal_wait(op);
    if (rc == SHOAL_ERR_ENCRYPTED) {
        (void)snprintf(c->error, sizeof(c->error),
                       "an output cannot be in the encrypted bucket %s; run 'shoal put' in the task instead", bucket);
    } else if (rc != 0) {
        (void)snprintf(c->error, sizeof(c->error), "%s", shoal_op_error(op));
    } else {
        memcpy(c->plain, bucket, sizeof(c->plain));
    }
    shoal_op_free(op);
    return rc;
}

int output_find_sse(struct output_check *c, struct shoal *shoal, const char *name, int *ret_sse) {
    char whole[SHOAL_NAME_MAX + 1];
    (void)snprintf(whole, sizeof(whole), "%s%s", strchr(name, '/') ? "" : "default/", name);
    struct shoal_op *op = shoal_bucket_key_id(shoal, whole);
    const int rc = shoal_bucket_sse_result(op, ret_sse);
    if (rc != 0) {
        (void)snprintf(c->error, sizeof(c->error), "%s", shoal_op_error(op));
    }
    shoal_op_free(op);
    return rc;
}
