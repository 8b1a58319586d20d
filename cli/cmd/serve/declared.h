/* The access keys and the buckets that the options of `shoal serve` declare. */
#ifndef SHOAL_SERVE_DECLARED_H
#define SHOAL_SERVE_DECLARED_H

#include <jansson.h>

#include "cli/cmd/serve/settings.h"

struct serve_declared {
    struct cli_args *args;
    struct serve_settings *settings;
    const struct serve_key *keys; /* of the applications */
    struct serve_bucket *buckets;
    json_t *subjects; /* that serve_declared_apply has recorded (cli/gateways/s3/auth/declarations.h) */
};

/* Checks the names and the secrets, and sets `keys` and `buckets`. Returns CLI_END, or prints an error and returns
 * CLI_STOP. */
int serve_declared_check(struct serve_declared *d);
/* Creates the missing ones, and ends those that no member declares. Several processes may do this at once. Prints any
 * error, and returns an exit code. */
int serve_declared_apply(struct serve_declared *d);

#endif
