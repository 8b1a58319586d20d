/* Takes the rights on a deleted bucket from all keys, so that none reaches the next bucket of that name.
 *
 * Commands and event loops run the same steps, each of which takes the result of one operation:
 *
 *     keys_listed -> key_stored -> keys_listed, from that key on -> ... */
#ifndef SHOAL_S3_GRANT_SWEEP_H
#define SHOAL_S3_GRANT_SWEEP_H

#include "cli/gateways/s3/auth/access_key.h"
#include "cli/lib/shoal.h"

struct s3_grant_sweep {
    struct shoal *shoal; /* with admin access */
    char bucket[SHOAL_BUCKET_MAX + 1];
    uint64_t created_ms;
    char row[sizeof(S3_KEY_ROW) + S3_USER_MAX]; /* The keys before this one are done. */
    unsigned conflicts;
    int (*step)(struct s3_grant_sweep *s, struct shoal_op *op);
    struct shoal_op *next;
};

void s3_grant_sweep_init(struct s3_grant_sweep *s, struct shoal *shoal, const char *bucket, uint64_t created_ms);
/* Returns the first operation. The caller owns each operation. */
struct shoal_op *s3_grant_sweep_start(struct s3_grant_sweep *s);
/* Returns SHOAL_PENDING while the operation needs more time, 0 with the next one in `s->next`, SHOAL_DONE, or the
 * operation's error. */
int s3_grant_sweep_step(struct s3_grant_sweep *s, struct shoal_op *op);
/* Runs all steps, and returns 0 or an error. */
int s3_grant_sweep_run(struct shoal *shoal, const char *bucket);
/* For a deletion whose request has ended early. A copy of the sweep runs on the handle's loop, unless the bucket with
 * that date still exists. */
void s3_grant_sweep_detach(const struct s3_grant_sweep *s);

#endif
