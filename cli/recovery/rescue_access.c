/* Explains the losses of a rescue that concern S3 keys and bucket rules. */
#include <stdio.h>
#include <string.h>

#include "cli/recovery/rescue_internal.h"
#include "node/base/s3_config.h"

void rescue_name_s3_row(const char *row, struct name *out) {
    const char *kind = row + strlen(S3_CONFIG_SPACE "/");
    const char *name = strchr(kind, '/') + 1;
    *out = (struct name){0};
    if (strncmp(kind, S3_BUCKET_ROW, strlen(S3_BUCKET_ROW)) == 0) {
        (void)snprintf(out->key, sizeof(out->key), "bucket %.*s: its %s", (int)strcspn(name, "/"), name,
                       strrchr(row, '/') + 1);
    } else {
        (void)snprintf(out->key, sizeof(out->key), "key %s", name);
    }
    out->key_size = strlen(out->key);
}

void rescue_print_lost_rules(void) {
    printf("S3 keys or bucket policies are lost. A missing policy could widen access, so the S3 gateways will refuse\n"
           "all requests for objects until you have set them again, and have confirmed 'shoal key review'.\n");
}
