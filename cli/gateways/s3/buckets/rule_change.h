/* Stores the settings public= and expire= as one policy statement and one lifecycle rule, which have fixed names.
 * public=no also makes the public access block ignore public ACLs.
 * Everything else in those documents stays, and so does a statement or a rule that a client has given another meaning.
 *
 * A command and the dashboard's event loop run the same steps, each of which takes the result of one operation:
 *
 *     kind_read -> record_read -> rows_read -> [clock_read -> files_listed] -> stored -> [election_changed]
 *
 * The change begins again after it has given the bucket a record, or if a client has changed the rules meanwhile. */
#ifndef SHOAL_S3_RULE_CHANGE_H
#define SHOAL_S3_RULE_CHANGE_H

#include "cli/bucket/text.h"
#include "cli/gateways/s3/buckets/bucket.h"
#include "cli/gateways/s3/buckets/lifecycle_expiry.h"

#define S3_RULE_WARNINGS_MAX 4
#define S3_NO_EXPIRY_GATEWAY "no S3 gateway applies the lifecycle rules at present, so no file expires"

enum s3_rule_mode {
    S3_RULES_COMPARE, /* only sets `differs` */
    S3_RULES_CHECK,   /* also sets `deletion` */
    S3_RULES_APPLY    /* fails instead of setting `deletion`, unless the change is confirmed */
};

struct s3_rule_change {
    /* The caller sets these, and the other members start as zeros. */
    struct shoal *shoal; /* with admin access */
    const char *name;
    struct bucket_rule_settings wanted;
    enum s3_rule_mode mode;
    bool is_confirmed, awaits_gateway;

    /* The results. Their texts last until the release. */
    bool differs;
    const char *deletion; /* NULL, or the effect on existing files, which needs a confirmation */
    const char *error;
    const char *warnings[S3_RULE_WARNINGS_MAX + 1]; /* NULL ends them */

    struct http_arena arena;
    int (*step)(struct s3_rule_change *c, struct shoal_op *op);
    struct shoal_op *next;
    unsigned attempts;
    struct s3_bucket *bucket; /* with the new rules, once they are planned */
    uint64_t revisions[S3_SETTINGS];
    bool changes[S3_SETTINGS];
    const char *shortfall; /* why the rules of others keep an effect that the change was to end */
    struct s3_expiry expiry;
    uint64_t files, due_files, due_bytes;
};

/* Returns the first operation. The caller owns each operation, and must not change its timeout. */
struct shoal_op *s3_rule_change_start(struct s3_rule_change *c);
/* Returns SHOAL_PENDING while the operation needs more time, 0 with the next one in `c->next`, SHOAL_DONE, or an error
 * that `c->error` explains. */
int s3_rule_change_step(struct s3_rule_change *c, struct shoal_op *op);
/* Runs all steps, and returns 0 or an error. */
int s3_rule_change_run(struct s3_rule_change *c);
void s3_rule_change_release(struct s3_rule_change *c);

#endif
