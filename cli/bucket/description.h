/* Everything about a bucket except its files.
 *
 * In this folder, a function that returns an int has printed its error, and returns an exit code of command.h. */
#ifndef SHOAL_BUCKET_DESCRIPTION_H
#define SHOAL_BUCKET_DESCRIPTION_H

#include <jansson.h>

#include "cli/lib/shoal_storage.h"
#include "node/base/s3_config.h"

#define BUCKET_RULE_LIFECYCLE "lifecycle"
#define BUCKET_RULE_EVENTS "notifications"

/* The part of the record that can change. */
struct bucket_modes {
    int versioning;
    bool object_lock;
    int retention; /* this and the next two are the default for new versions */
    uint32_t days, years;
    int sse; /* never SHOAL_SSE_UNCHANGED */
};

struct bucket_description {
    char name[SHOAL_BUCKET_MAX + 1];
    struct shoal_bucket_settings settings;
    struct shoal_storage_policy storage;

    bool has_record;     /* without one, the remaining members have their defaults */
    uint64_t created_ms; /* 0 gives a new record the present time */
    char owner[SHOAL_OWNER_MAX + 1];
    bool is_fs;
    struct shoal_key_id key_id;
    struct bucket_modes modes;
    json_t *rules; /* the documents of S3 by name, such as "policy"; NULL: unknown, because they need admin access */
};

/* A bucket as a client finds it in a swarm. */
struct found_bucket {
    struct bucket_description description;
    bool has_files, has_old_versions, exceeds_quota;
    int access; /* of the client */
};

/* Describes the bucket that a first put creates. */
void bucket_description_init(struct bucket_description *bucket, const char *name);
void bucket_description_release(struct bucket_description *bucket);
bool bucket_is_encrypted(const struct bucket_description *bucket);
bool bucket_has_default_storage(const struct bucket_description *bucket);

/* Reads the client's enum shoal_access. */
int bucket_read_access(struct shoal *shoal, int *ret_access);
/* For a command that would change something before the node refuses it. `action` starts the error. */
int bucket_require_admin(struct shoal *shoal, const char *action);
/* Completes a row of shoal_bucket_list. Release the description also after a failure, here and below. */
int bucket_describe(struct shoal *shoal, const struct shoal_bucket *listed, int access, struct bucket_description *out);
/* It is no error if the bucket is missing. A client with a part of it sees no files. */
int bucket_find(struct shoal *shoal, const char *name, struct found_bucket *out);
/* A deletion through S3 leaves the settings and the versions that are kept for `undo`, so those do not count. */
bool bucket_is_missing(const struct found_bucket *found);

/* Each writes one part, and can be repeated. */
int bucket_write_settings(struct shoal *shoal, const char *name, const struct shoal_bucket_settings *settings);
int bucket_write_storage(struct shoal *shoal, const struct bucket_description *bucket);
int bucket_write_modes(struct shoal *shoal, const struct bucket_description *bucket); /* it turns none off */
/* It fails if the bucket has another record, or files that do not fit its kind. */
int bucket_create_record(struct shoal *shoal, const struct bucket_description *bucket);

/* ---- rules.c ---- */

/* The rules that decide on access, with those that only restrict it first. NULL ends the list. */
extern const char *const bucket_access_rules[];
#define BUCKET_BLOCK_SIZE 384
/* Writes a public access block that also ignores public ACLs. `block` is a stored one, or NULL. */
void bucket_block_ignoring_acls(const char *block, char out[BUCKET_BLOCK_SIZE]);
bool bucket_block_ignores_acls(const char *block);

/* The key of a rule in S3_CONFIG_SPACE. That of "" is the prefix of all except BUCKET_RULE_EVENTS. */
const char *bucket_rule_row(const struct bucket_description *bucket, const char *rule, char out[SHOAL_KEY_MAX + 1]);
/* Adds a row of that space to the known rules, if it is one of this bucket's. */
void bucket_add_row(struct bucket_description *bucket, const char *row, const char *document, size_t size);
/* Prints an indented line with the label and the document, unless that is NULL. */
void bucket_print_rule(FILE *out, const char *label, const json_t *document);
int bucket_read_rules(struct shoal *shoal, struct bucket_description *bucket);
/* Returns an operation that removes the rules of a deleted bucket. No later bucket gets them, so it may fail. */
struct shoal_op *bucket_remove_rules(struct shoal *shoal, const char *name, uint64_t created_ms);
/* Makes the swarm's rules equal to these, unless they are unknown. The record need not exist yet. */
int bucket_write_rules(struct shoal *shoal, const struct bucket_description *bucket);

#endif
