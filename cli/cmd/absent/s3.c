/* Replaces rule_commands.c in a build that cannot parse S3 rules. It prints them as they are stored. */
#include "cli/bucket/description.h"
#include "cli/gateways/s3/buckets/rule_commands.h"
#include "cli/term/command.h"

bool s3_rules_print(struct shoal *shoal, const struct shoal_bucket *bucket, struct json_writer *w) {
    struct bucket_description found;
    const char *rule;
    json_t *document;
    if (w) {
        return false;
    }
    bucket_description_init(&found, bucket->name);
    found.created_ms = bucket->record.created_ms;
    const bool is_known = bucket_read_rules(shoal, &found) == CLI_DONE;
    json_object_foreach(found.rules, rule, document) {
        bucket_print_rule(stdout, rule, document);
    }
    bucket_description_release(&found);
    return is_known;
}

struct s3_bucket *s3_rules_read_expiry(struct shoal *shoal, const char *name) {
    (void)shoal, (void)name;
    return NULL;
}

void s3_rules_free(struct s3_bucket *bucket) {
    (void)bucket;
}

bool s3_rules_would_delete(const struct s3_bucket *bucket, const struct shoal_file *file) {
    (void)bucket, (void)file;
    return false;
}

void s3_rules_convert_old(struct shoal *shoal) {
    (void)shoal;
}

int s3_rules_check(struct shoal *shoal, const char *bucket, struct bucket_rule_settings wanted, bool is_confirmed) {
    (void)shoal, (void)wanted, (void)is_confirmed;
    cli_error("bucket %s: public= and expire= need a program that is built with the S3 gateway", bucket);
    return CLI_FAILED;
}

int s3_rules_apply(struct shoal *shoal, const char *bucket, struct bucket_rule_settings wanted, bool is_confirmed) {
    return s3_rules_check(shoal, bucket, wanted, is_confirmed);
}
