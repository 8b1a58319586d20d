/* Ties the rights of keys to one bucket, so that none reaches the next bucket of that name.
 *
 * A key's rules have only the name. S3_GRANTED_ROW adds the date of the record that they refer to, or 0 while they
 * await their bucket. A gateway compares the two dates before it serves a bucket, so the rights end however the bucket
 * was deleted. A bucket without a record gets one, and then no longer disappears with its last file.
 *
 * A sweep takes ended rights from the keys, and updates the row. Commands and event loops run the same steps, each of
 * which takes the result of one operation:
 *
 *     row_read -> record_read -> [files_counted -> [bucket_adopted -> row_read]]
 *              -> [keys_listed -> key_stored -> keys_listed -> ...] -> row_stored
 *
 * Each change requires that the row is unchanged. So a slow sweep takes no right that was granted on the next bucket.
 */
#ifndef SHOAL_S3_GRANT_SWEEP_H
#define SHOAL_S3_GRANT_SWEEP_H

#include "cli/gateways/s3/auth/access_key.h"
#include "cli/lib/shoal.h"

/* Only the last one creates a missing row. The first also ends the rights that have awaited the bucket. */
enum s3_sweep_occasion { S3_SWEEP_AFTER_DELETION, S3_SWEEP_BEFORE_USE, S3_SWEEP_BEFORE_GRANT };

struct s3_grant_sweep {
    struct shoal *shoal; /* with admin access */
    char bucket[SHOAL_BUCKET_MAX + 1];
    enum s3_sweep_occasion occasion;
    char row[sizeof(S3_GRANTED_ROW) + SHOAL_BUCKET_MAX];
    uint64_t revision, granted_ms;                   /* of the row */
    uint64_t created_ms;                             /* 0: the bucket is missing */
    char next_key[sizeof(S3_KEY_ROW) + S3_USER_MAX]; /* The keys before this one are done. */
    unsigned restarts;
    int (*step)(struct s3_grant_sweep *s, struct shoal_op *op);
    struct shoal_op *next;
};

uint64_t s3_granted_date(const struct shoal_key *row);
/* Whether the rights with this date are those on an earlier bucket than the one with `created_ms`, which may be 0. */
static inline bool s3_grants_have_ended(uint64_t granted_ms, uint64_t created_ms) {
    return granted_ms != 0 && granted_ms != created_ms;
}

/* Initializes the sweep, and returns its first operation. The caller owns each operation. */
struct shoal_op *s3_grant_sweep_start(struct s3_grant_sweep *s, struct shoal *shoal, const char *bucket,
                                      enum s3_sweep_occasion occasion);
/* Returns SHOAL_PENDING while the operation needs more time, 0 with the next one in `s->next`, SHOAL_DONE, or the
 * operation's error. */
int s3_grant_sweep_step(struct s3_grant_sweep *s, struct shoal_op *op);

/* These two block, and return 0 or an error. The first runs all steps. The second dates the rights whose bucket has
 * arrived, and those that a restore or release 0.9.0 has stored without a row. */
int s3_grant_sweep_run(struct shoal *shoal, const char *bucket, enum s3_sweep_occasion occasion);
int s3_date_grants(struct shoal *shoal);

#endif
