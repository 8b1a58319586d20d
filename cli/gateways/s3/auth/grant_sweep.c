/* Removes the rules on a bucket that has ended from the keys; see grant_sweep.h. */
#include "cli/gateways/s3/auth/grant_sweep.h"

#include <stdlib.h>
#include <string.h>

#include "cli/gateways/s3/auth/key_admin.h"
#include "cli/gateways/s3/buckets/existence.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"

#define AFTER_ALL_KEYS "key0"
#define CONFLICTS_MAX 100
#define MARK_SIZE (sizeof(S3_AWAITED_ROW) + SHOAL_BUCKET_MAX)

static int follow(struct s3_grant_sweep *s, struct shoal_op *op,
                  int (*step)(struct s3_grant_sweep *s, struct shoal_op *op)) {
    CHECK(op);
    s->next = op;
    s->step = step;
    return 0;
}

static int keys_listed(struct s3_grant_sweep *s, struct shoal_op *op);

static int list_keys(struct s3_grant_sweep *s) {
    const struct shoal_read_options *options = SHOAL_OPTIONS(shoal_read_options, .end = AFTER_ALL_KEYS);
    return follow(s, shoal_kv_list(s->shoal, S3_CONFIG_SPACE, s->row, options), keys_listed);
}

/* ---- whether the bucket has ended ------------------------------------------------------------------------------- */

static const char *mark_of(const struct s3_grant_sweep *s, char out[MARK_SIZE]) {
    (void)snprintf(out, MARK_SIZE, S3_AWAITED_ROW "%s", s->bucket);
    return out;
}

static int mark_stored(struct s3_grant_sweep *s, struct shoal_op *op) {
    (void)s;
    const int rc = shoal_wait(op);
    return rc == 0 ? SHOAL_DONE : rc;
}

static int files_counted(struct s3_grant_sweep *s, struct shoal_op *op) {
    char mark[MARK_SIZE];
    const struct shoal_bucket *bucket;
    const int rc = shoal_bucket_next(op, &bucket);
    if (rc == 0 && s3_bucket_is_visible(bucket)) {
        return SHOAL_DONE;
    }
    if (rc != 0 && rc != SHOAL_DONE && rc != SHOAL_ERR_NOT_FOUND) {
        return rc;
    }
    if (!s->has_seen_all_keys) {
        return list_keys(s);
    }
    return follow(s, shoal_kv_put(s->shoal, S3_CONFIG_SPACE, mark_of(s, mark), "", 0, NULL), mark_stored);
}

/* The record is in one arc, and counting the files needs all of them. */
static int record_read(struct s3_grant_sweep *s, struct shoal_op *op) {
    const struct shoal_bucket *bucket;
    const int rc = shoal_bucket_next(op, &bucket);
    if (rc == SHOAL_ERR_NO_BUCKET) {
        return follow(s, shoal_bucket_list(s->shoal, s->bucket), files_counted);
    }
    return rc == 0 ? SHOAL_DONE : rc;
}

static int mark_read(struct s3_grant_sweep *s, struct shoal_op *op) {
    const struct shoal_key *row;
    const int rc = shoal_key_next(op, &row);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        return follow(s, shoal_bucket_head(s->shoal, s->bucket), record_read);
    }
    return rc == 0 ? SHOAL_DONE : rc;
}

/* The mark is read first, because it is removed only after the bucket exists. */
static int check_bucket(struct s3_grant_sweep *s) {
    char mark[MARK_SIZE];
    return follow(s, shoal_kv_get(s->shoal, S3_CONFIG_SPACE, mark_of(s, mark), NULL), mark_read);
}

/* ---- the keys --------------------------------------------------------------------------------------------------- */

static int key_stored(struct s3_grant_sweep *s, struct shoal_op *op) {
    const int rc = shoal_wait(op);
    if (rc == 0 || (rc == SHOAL_ERR_PRECONDITION && ++s->conflicts < CONFLICTS_MAX)) {
        return list_keys(s);
    }
    return rc;
}

/* `key` is that of the row, without its rights on the bucket. */
static int store_if_checked(struct s3_grant_sweep *s, const struct shoal_key *row, const struct s3_key *key) {
    char summary[sizeof("no rights on the deleted bucket ") + SHOAL_BUCKET_MAX];
    (void)snprintf(s->row, sizeof(s->row), "%s", row->key);
    if (s->occasion != S3_SWEEP_AFTER_DELETION && row->revision != s->checked_revision) {
        s->checked_revision = row->revision;
        return check_bucket(s);
    }

    char *record = s3_key_encode(key);
    CHECK(record);
    (void)snprintf(summary, sizeof(summary), "no rights on the deleted bucket %s", s->bucket);
    struct shoal_op *op =
        s3_key_update(s->shoal, key, record, &(const struct s3_key_change){.summary = summary}, row->revision);
    free(record);
    return follow(s, op, key_stored);
}

static bool always_exists(const char *bucket) {
    return strcmp(bucket, S3_ALL_BUCKETS) == 0 || s3_bucket_is_reserved(bucket);
}

static int keys_listed(struct s3_grant_sweep *s, struct shoal_op *op) {
    const struct shoal_key *row;
    int rc;
    if (s->occasion != S3_SWEEP_AFTER_DELETION && always_exists(s->bucket)) {
        return SHOAL_DONE;
    }
    while ((rc = shoal_key_next(op, &row)) == 0) {
        struct s3_key key;
        const bool had_rights =
            s3_key_decode(row->value, row->value_size, &key) && s3_key_leave_bucket(&key, s->bucket);
        if (had_rights) {
            rc = store_if_checked(s, row, &key);
        }
        s3_key_release(&key);
        if (had_rights) {
            return rc;
        }
    }
    if (rc != SHOAL_DONE && rc != SHOAL_ERR_NOT_FOUND) {
        return rc;
    }
    s->has_seen_all_keys = true;
    return s->occasion == S3_SWEEP_BEFORE_GRANT ? check_bucket(s) : SHOAL_DONE;
}

struct shoal_op *s3_grant_sweep_start(struct s3_grant_sweep *s, struct shoal *shoal, const char *bucket,
                                      enum s3_sweep_occasion occasion) {
    *s = (struct s3_grant_sweep){.shoal = shoal, .occasion = occasion, .row = S3_KEY_ROW};
    (void)snprintf(s->bucket, sizeof(s->bucket), "%s", bucket);
    (void)list_keys(s);
    return s->next;
}

int s3_grant_sweep_step(struct s3_grant_sweep *s, struct shoal_op *op) {
    return s->step(s, op);
}

int s3_grant_sweep_run(struct shoal *shoal, const char *bucket, enum s3_sweep_occasion occasion) {
    struct s3_grant_sweep sweep;
    int rc = 0;
    for (struct shoal_op *op = s3_grant_sweep_start(&sweep, shoal, bucket, occasion); rc == 0; op = sweep.next) {
        rc = s3_grant_sweep_step(&sweep, op);
        shoal_op_free(op);
    }
    return rc == SHOAL_DONE ? 0 : rc;
}

/* ---- awaited buckets -------------------------------------------------------------------------------------------- */

/* A mark that stays after a failure is examined again by the next call. */
static void unmark_if_arrived(struct shoal *shoal, const struct shoal_key *mark) {
    const struct shoal_step steps[] = {{.kind = SHOAL_IF_REVISION, .key = mark->key, .number = mark->revision},
                                       {.kind = SHOAL_STEP_REMOVE, .key = mark->key}};
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_bucket_head(shoal, mark->key + strlen(S3_AWAITED_ROW));
    if (shoal_bucket_next(op, &bucket) == 0) {
        (void)shoal_finish(shoal_txn(shoal, S3_CONFIG_SPACE, steps, COUNT_OF(steps), NULL));
    }
    shoal_op_free(op);
}

int s3_unmark_arrived_buckets(struct shoal *shoal) {
    const struct shoal_key *mark;
    struct shoal_op *op = shoal_kv_list(shoal, S3_CONFIG_SPACE, S3_AWAITED_ROW, NULL);
    int rc;
    while ((rc = shoal_key_next(op, &mark)) == 0) {
        unmark_if_arrived(shoal, mark);
    }
    shoal_op_free(op);
    return rc == SHOAL_DONE || rc == SHOAL_ERR_NOT_FOUND ? 0 : rc;
}
