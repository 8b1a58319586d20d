/* The lifecycle rules of a bucket, and when they remove something. Pure. */
#ifndef SHOAL_S3_LIFECYCLE_H
#define SHOAL_S3_LIFECYCLE_H

#include "cli/gateways/s3/xml/document.h"
#include "cli/gateways/s3/request.h"

#define S3_NEVER UINT64_MAX
#define S3_LIFECYCLE_ELECTION "s3-system/lifecycle" /* of the gateway that applies the rules */
#define S3_LIFECYCLE_CLOCK "s3 lifecycle"           /* the purpose of an attestation that only reads the swarm's time */

/* A count of days is 0 if the rule has no such action. */
struct lifecycle_rule {
    const struct s3_element *element;
    const char *id, *prefix;
    bool enabled;
    const struct s3_element *tags; /* the first <Tag> */
    uint64_t size_above, size_below;
    bool has_size_above;
    uint64_t days, date_ms;
    bool removes_markers;
    uint64_t noncurrent_days, newer_kept;
    uint64_t upload_days;
};

struct s3_lifecycle {
    struct lifecycle_rule *rules;
    size_t count;
};

/* Returns NULL if the <LifecycleConfiguration> is refused. The result points into `root`, and lives in the arena. */
const struct s3_lifecycle *s3_lifecycle_parse(struct http_arena *arena, const struct s3_element *root,
                                              struct s3_refusal *why);
/* Writes the rules, each with an ID. */
void s3_lifecycle_write(struct s3_xml *xml, const struct s3_lifecycle *l);

enum s3_item_kind {
    S3_ITEM_CURRENT,
    S3_ITEM_NONCURRENT,
    S3_ITEM_LONE_MARKER, /* a delete marker without older versions */
    S3_ITEM_UPLOAD
};
struct s3_lifecycle_item {
    enum s3_item_kind kind;
    const char *key;
    uint64_t size;
    uint64_t since_ms; /* its creation; for a noncurrent version, the creation of its successor */
    uint64_t newer;    /* noncurrent versions of the key that are newer than this one */
    const char *tags;  /* encoded as in x-amz-tagging; may be NULL */
    bool any_tags;     /* assume that every tag filter matches */
};
/* Returns the time from which a rule removes the item, or S3_NEVER. `l` and `ret_rule_id` may be NULL. */
uint64_t s3_lifecycle_due_ms(const struct s3_lifecycle *l, const struct s3_lifecycle_item *item,
                             const char **ret_rule_id);
/* Whether the rule is enabled, and has no filter. */
bool s3_lifecycle_selects_all(const struct lifecycle_rule *rule);
/* Whether an enabled rule removes current or old versions. `l` may be NULL. */
bool s3_lifecycle_deletes_files(const struct s3_lifecycle *l);
/* Returns the longest prefix of all keys whose uploads, or else whose objects, a rule can remove; NULL if none can. */
const char *s3_lifecycle_prefix(struct http_arena *arena, const struct s3_lifecycle *l, bool uploads);

/* Adds x-amz-expiration to the response if a rule of the request's bucket will expire this current version. */
void s3_lifecycle_add_header(struct s3_request *r, const char *key, uint64_t size, uint64_t modified_ms,
                             const char *tags);

#endif
