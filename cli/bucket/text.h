/* The settings of a bucket as people type them, and a bucket as JSON, for 'shoal bucket' and the dashboard. */
#ifndef SHOAL_CLI_BUCKET_TEXT_H
#define SHOAL_CLI_BUCKET_TEXT_H

#include <stdio.h>

#include "cli/lib/shoal_storage.h"
#include "cli/term/json.h"

#define BUCKET_RULES_NEED_PLAIN \
    "public= and expire= are applied by an S3 gateway, which has no key for an encrypted bucket"

#define BUCKET_AUTOMATIC_ALONE "automatic applies to both versions and keep: give it without a value for the other"

/* The settings that are stored as S3 rules (cli/gateways/s3/buckets/rule_change.h). */
struct bucket_rule_settings {
    bool sets_public, sets_expiry;
    bool is_public;
    uint32_t expire_days; /* 0: never */
};

struct bucket_setting {
    const char *key, *remedy;
    /* Prints the value in a form that the setting accepts, or "off". It is NULL with `take_rule`. */
    void (*show)(FILE *out, const struct shoal_bucket *b, const struct shoal_storage_policy *p);
    /* One of these is set. Each returns 0 or ERR_INVALID. */
    int (*take)(const char *text, struct shoal_bucket_settings *s);
    int (*take_record)(const char *text, struct shoal_bucket_options *o);
    int (*take_storage)(const char *text, struct shoal_storage_policy *p);
    int (*take_rule)(const char *text, struct bucket_rule_settings *r);
};

/* Returns NULL if there is none. */
const struct bucket_setting *bucket_setting_named(const char *key, size_t size);
/* The keys of the settings that 'shoal bucket set' takes, in turn; NULL after the last. */
const char *bucket_setting_key(size_t index);
/* Completes settings that have taken the texts of versions= and keep=, each of which is NULL if it was not given.
 * Returns false if only one of the two is "automatic". */
bool bucket_retention_complete(bool was_automatic, const char *versions, const char *keep,
                               struct shoal_bucket_settings *out);
/* Enables versioning for an object lock. Returns false if it was given as suspended. */
bool bucket_record_complete(struct shoal_bucket_options *given);
/* The options of shoal_bucket_update that change what was given, and keep the rest of the record. */
struct shoal_bucket_options bucket_record_change(const struct shoal_bucket_options *given,
                                                 const struct shoal_bucket_record *has);

const char *bucket_retention_name(int retention);
const char *bucket_compression_name(int compression);

/* Prints the members of a JSON object, without its braces. */
void bucket_print_members(struct json_writer *w, const struct shoal_bucket *bucket,
                          const struct shoal_storage_policy *policy);
/* Adds the member "settings", an object with the text of each setting that has `show`. */
void bucket_print_settings(struct json_writer *w, const struct shoal_bucket *bucket,
                           const struct shoal_storage_policy *policy);

#endif
