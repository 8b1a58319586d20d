/* Creates the access key and the buckets that the settings of 'shoal serve' declare. */
#include "cli/serve/declared.h"

#include "cli/gateways/s3/auth/key_import.h"
#include "cli/gateways/s3/buckets/bucket.h"
#include "cli/term/connect.h"
#include "crypto/errors.h"

int serve_declared_check(const struct serve_declared *d) {
    struct serve_settings *settings = d->settings;
    const char *problem = NULL;
    if (settings->access_key) {
        problem = s3_key_import_problem(settings->access_key, settings->secret_key);
    }
    const char *list = settings->buckets ? settings->buckets : "";
    if (problem) {
        return cli_refuse(d->args, "serve: %s", problem);
    }

    if (settings->access_key && s3_key_secret_is_padded(settings->secret_key)) {
        cli_error("serve: warning: " S3_PADDED_SECRET "; if that is a mistake, remove it and restart");
    }
    for (const char *name = serve_next_item(&settings->arena, &list); name;
         name = serve_next_item(&settings->arena, &list)) {
        if (!s3_bucket_name_is_valid(name)) {
            return cli_refuse(d->args,
                              "serve: '%s' is not a bucket name; use 3 to 63 lowercase letters, digits, dots and "
                              "hyphens, with a letter or a digit at both ends",
                              name);
        }
    }
    return CLI_END;
}

/* A changed secret replaces the stored one: an operator who changes it expects the old one to stop working. */
static int declare_key(struct shoal *shoal, const struct serve_settings *settings, struct s3_key_imported *out) {
    const struct s3_key_import import = {.access_key = settings->access_key,
                                         .secret_key = settings->secret_key,
                                         .creator = "shoal serve",
                                         .rights = S3_RIGHTS_ALL,
                                         .replaces = true};
    const int rc = s3_key_import(shoal, &import, out);
    if (rc != 0) {
        cli_error("serve: cannot create the key %s: %s", settings->access_key, out->why);
    }
    return rc == SHOAL_ERR_PRECONDITION ? CLI_FAILED : cli_exit_of(rc);
}

/* Most starts only read, so they also succeed on a full disk. */
static int declare_bucket(struct shoal *shoal, const char *name, const char *owner) {
    const struct shoal_bucket *bucket;
    struct shoal_op *head = shoal_bucket_head(shoal, name);
    int rc = shoal_bucket_next(head, &bucket);
    if (rc != SHOAL_ERR_NO_BUCKET) {
        const int exit_code = cli_report(head, rc);
        shoal_op_free(head);
        return exit_code;
    }
    shoal_op_free(head);
    rc = shoal_finish(
        shoal_bucket_create(shoal, name, SHOAL_OPTIONS(shoal_bucket_options, .owner = owner, .adopt = true)));
    return cli_report_last(rc == SHOAL_ERR_EXISTS ? 0 : rc);
}

static int declare_all(struct shoal *shoal, struct serve_settings *settings) {
    struct s3_key_imported key = {0};
    const char *list = settings->buckets ? settings->buckets : "";
    if (settings->access_key) {
        TRY(declare_key(shoal, settings, &key));
    }
    for (const char *name = serve_next_item(&settings->arena, &list); name;
         name = serve_next_item(&settings->arena, &list)) {
        TRY(declare_bucket(shoal, name, key.name));
    }
    return CLI_DONE;
}

int serve_declared_apply(const struct serve_declared *d) {
    struct shoal *shoal;
    TRY(cli_connect(d->args, NULL, -1, &shoal));
    const int exit_code = declare_all(shoal, d->settings);
    shoal_close(shoal);
    return exit_code;
}
