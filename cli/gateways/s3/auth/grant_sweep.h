/* Takes the rights on a bucket that has ended from all keys, so that none reaches the next bucket of that name.
 *
 * A bucket can end without a sweep: the C library deletes only its record, and one without a record ends with its last
 * file. So a sweep also precedes each creation. It must spare the rights that an admin has given in advance. A grant
 * on a missing bucket therefore sweeps too, and then marks the bucket as awaited until it exists.
 *
 * Commands and event loops run the same steps, each of which takes the result of one operation:
 *
 *     keys_listed -> [mark_read -> record_read -> files_counted -> keys_listed] -> key_stored -> keys_listed -> ...
 *                 -> [mark_read -> record_read -> files_counted -> mark_stored], at the end of S3_SWEEP_BEFORE_GRANT
 *
 * A key changes only at a revision that was read before the bucket was found missing. So a slow sweep takes no right
 * on a bucket that another process has created meanwhile. */
#ifndef SHOAL_S3_GRANT_SWEEP_H
#define SHOAL_S3_GRANT_SWEEP_H

#include "cli/gateways/s3/auth/access_key.h"
#include "cli/lib/shoal.h"

#define S3_AWAITED_ROW "awaited/" /* and a bucket; it is empty, and may be removed once that bucket exists */

enum s3_sweep_occasion { S3_SWEEP_AFTER_DELETION, S3_SWEEP_BEFORE_CREATION, S3_SWEEP_BEFORE_GRANT };

struct s3_grant_sweep {
    struct shoal *shoal; /* with admin access */
    char bucket[SHOAL_BUCKET_MAX + 1];
    enum s3_sweep_occasion occasion;
    char row[sizeof(S3_KEY_ROW) + S3_USER_MAX]; /* The keys before this one are done. */
    uint64_t checked_revision;                  /* of a key, before the bucket was found missing */
    bool has_seen_all_keys;
    unsigned conflicts;
    int (*step)(struct s3_grant_sweep *s, struct shoal_op *op);
    struct shoal_op *next;
};

/* Initializes the sweep, and returns its first operation. The caller owns each operation. */
struct shoal_op *s3_grant_sweep_start(struct s3_grant_sweep *s, struct shoal *shoal, const char *bucket,
                                      enum s3_sweep_occasion occasion);
/* Returns SHOAL_PENDING while the operation needs more time, 0 with the next one in `s->next`, SHOAL_DONE, or the
 * operation's error. */
int s3_grant_sweep_step(struct s3_grant_sweep *s, struct shoal_op *op);

/* These two block, and return 0 or an error. The first runs all steps. The second removes the marks of the awaited
 * buckets that now exist. */
int s3_grant_sweep_run(struct shoal *shoal, const char *bucket, enum s3_sweep_occasion occasion);
int s3_unmark_arrived_buckets(struct shoal *shoal);

#endif
