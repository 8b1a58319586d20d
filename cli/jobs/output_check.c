/* Refuses an output in an encrypted bucket, because a node cannot move a file into one. */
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
