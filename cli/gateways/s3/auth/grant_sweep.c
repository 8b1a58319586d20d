/* Dates the rights of keys on a bucket, and removes them when it has ended; see grant_sweep.h. */
#include "cli/gateways/s3/auth/grant_sweep.h"

#include <stdlib.h>
#include <string.h>

#include "cli/gateways/s3/auth/key_admin.h"
#include "cli/gateways/s3/buckets/existence.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"

#define AFTER_ALL_KEYS "key0"
#define RESTARTS_MAX 100

uint64_t s3_granted_date(const struct shoal_key *row) {
    return strtoull(row->value, NULL, 10);
}

static bool always_exists(const char *bucket) {
    return strcmp(bucket, S3_ALL_BUCKETS) == 0 || s3_bucket_is_reserved(bucket);
}

static int follow(struct s3_grant_sweep *s, struct shoal_op *op,
                  int (*step)(struct s3_grant_sweep *s, struct shoal_op *op)) {
    CHECK(op);
    s->next = op;
    s->step = step;
    return 0;
}

static int row_read(struct s3_grant_sweep *s, struct shoal_op *op);

static int restart(struct s3_grant_sweep *s) {
    if (s->restarts++ == RESTARTS_MAX) {
        return SHOAL_ERR_PRECONDITION;
    }
    memcpy(s->next_key, S3_KEY_ROW, sizeof(S3_KEY_ROW));
    return follow(s, shoal_kv_get(s->shoal, S3_CONFIG_SPACE, s->row, NULL), row_read);
}

/* ---- the row ---------------------------------------------------------------------------------------------------- */

static int row_stored(struct s3_grant_sweep *s, struct shoal_op *op) {
    const int rc = shoal_wait(op);
    if (rc == SHOAL_ERR_PRECONDITION) {
        return restart(s);
    }
    return rc == 0 ? SHOAL_DONE : rc;
}

static int store_row(struct s3_grant_sweep *s) {
    char date[sizeof("18446744073709551615")];
    struct shoal_step steps[] = {{.kind = SHOAL_IF_REVISION, .key = s->row, .number = s->revision},
                                 {.kind = SHOAL_STEP_REMOVE, .key = s->row}};
    if (s->created_ms != 0 || s->occasion == S3_SWEEP_BEFORE_GRANT) {
        (void)snprintf(date, sizeof(date), "%" PRIu64, s->created_ms);
        steps[1] =
            (struct shoal_step){.kind = SHOAL_STEP_PUT, .key = s->row, .value = date, .value_size = strlen(date)};
    } else if (s->revision == 0) {
        return SHOAL_DONE;
    }
    return follow(s, shoal_txn(s->shoal, S3_CONFIG_SPACE, steps, COUNT_OF(steps), NULL), row_stored);
}

/* ---- the keys --------------------------------------------------------------------------------------------------- */

static int keys_listed(struct s3_grant_sweep *s, struct shoal_op *op);

static int list_keys(struct s3_grant_sweep *s) {
    const struct shoal_read_options *options = SHOAL_OPTIONS(shoal_read_options, .end = AFTER_ALL_KEYS);
    return follow(s, shoal_kv_list(s->shoal, S3_CONFIG_SPACE, s->next_key, options), keys_listed);
}

static int key_stored(struct s3_grant_sweep *s, struct shoal_op *op) {
    const int rc = shoal_wait(op);
    if (rc == SHOAL_ERR_PRECONDITION) {
        return restart(s);
    }
    return rc == 0 ? list_keys(s) : rc;
}

/* `key` is that of the row, without its rights on the bucket. */
static int store_key(struct s3_grant_sweep *s, const struct shoal_key *row, const struct s3_key *key) {
    char summary[sizeof("no rights on the deleted bucket ") + SHOAL_BUCKET_MAX];
    const struct s3_key_change change = {.summary = summary, .guard_row = s->row, .guard_revision = s->revision};
    char *record = s3_key_encode(key);
    CHECK(record);
    (void)snprintf(s->next_key, sizeof(s->next_key), "%s", row->key);
    (void)snprintf(summary, sizeof(summary), "no rights on the deleted bucket %s", s->bucket);
    struct shoal_op *op = s3_key_update(s->shoal, key, record, &change, row->revision);
    free(record);
    return follow(s, op, key_stored);
}

static int keys_listed(struct s3_grant_sweep *s, struct shoal_op *op) {
    const struct shoal_key *row;
    int rc;
    while ((rc = shoal_key_next(op, &row)) == 0) {
        struct s3_key key;
        const bool had_rights =
            s3_key_decode(row->value, row->value_size, &key) && s3_key_leave_bucket(&key, s->bucket);
        if (had_rights) {
            rc = store_key(s, row, &key);
        }
        s3_key_release(&key);
        if (had_rights) {
            return rc;
        }
    }
    return rc == SHOAL_DONE || rc == SHOAL_ERR_NOT_FOUND ? store_row(s) : rc;
}

/* ---- the bucket ------------------------------------------------------------------------------------------------- */

static int compare_dates(struct s3_grant_sweep *s, uint64_t created_ms) {
    s->created_ms = created_ms;
    if (s3_grants_have_ended(s->granted_ms, created_ms)) {
        return list_keys(s);
    }
    if (s->revision != 0 && s->granted_ms == created_ms) {
        return SHOAL_DONE;
    }
    return store_row(s);
}

static int bucket_adopted(struct s3_grant_sweep *s, struct shoal_op *op) {
    const int rc = shoal_wait(op);
    return rc == 0 || rc == SHOAL_ERR_EXISTS ? restart(s) : rc;
}

static int files_counted(struct s3_grant_sweep *s, struct shoal_op *op) {
    const struct shoal_bucket *bucket;
    const int rc = shoal_bucket_next(op, &bucket);
    if (rc == 0 && s3_bucket_is_visible(bucket)) {
        const struct shoal_bucket_options *options = SHOAL_OPTIONS(shoal_bucket_options, .adopt = true);
        return follow(s, shoal_bucket_create(s->shoal, s->bucket, options), bucket_adopted);
    }
    return rc == 0 || rc == SHOAL_DONE || rc == SHOAL_ERR_NOT_FOUND ? compare_dates(s, 0) : rc;
}

/* The record is in one arc, and counting the files needs all of them. */
static int record_read(struct s3_grant_sweep *s, struct shoal_op *op) {
    const struct shoal_bucket *bucket;
    const int rc = shoal_bucket_next(op, &bucket);
    if (rc == SHOAL_ERR_NO_BUCKET) {
        return follow(s, shoal_bucket_list(s->shoal, s->bucket), files_counted);
    }
    return rc == 0 ? compare_dates(s, bucket->record.created_ms) : rc;
}

static int row_read(struct s3_grant_sweep *s, struct shoal_op *op) {
    const struct shoal_key *row;
    const int rc = shoal_key_next(op, &row);
    if (rc != 0 && rc != SHOAL_ERR_NOT_FOUND) {
        return rc;
    }
    s->revision = rc == 0 ? row->revision : 0;
    s->granted_ms = rc == 0 ? s3_granted_date(row) : 0;
    if (s->occasion == S3_SWEEP_AFTER_DELETION) {
        return list_keys(s);
    }
    if (always_exists(s->bucket) || (s->revision == 0 && s->occasion == S3_SWEEP_BEFORE_USE)) {
        return SHOAL_DONE;
    }
    return follow(s, shoal_bucket_head(s->shoal, s->bucket), record_read);
}

struct shoal_op *s3_grant_sweep_start(struct s3_grant_sweep *s, struct shoal *shoal, const char *bucket,
                                      enum s3_sweep_occasion occasion) {
    *s = (struct s3_grant_sweep){.shoal = shoal, .occasion = occasion};
    (void)snprintf(s->bucket, sizeof(s->bucket), "%s", bucket);
    (void)snprintf(s->row, sizeof(s->row), S3_GRANTED_ROW "%s", bucket);
    (void)restart(s);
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

/* ---- all buckets ------------------------------------------------------------------------------------------------ */

static void add_granted_buckets(const struct shoal_key *row, json_t *buckets) {
    struct s3_key key;
    const bool is_valid = s3_key_decode(row->value, row->value_size, &key);
    for (size_t i = 0; is_valid && i < key.rule_count; i++) {
        const char *bucket = key.rules[i].bucket;
        if (key.rules[i].allowed != 0 && strcmp(bucket, S3_NEW_BUCKET) != 0 && !always_exists(bucket)) {
            CHECK(json_object_set_new(buckets, bucket, json_true()) == 0);
        }
    }
    s3_key_release(&key);
}

static void drop_dated_bucket(const struct shoal_key *row, json_t *buckets) {
    if (s3_granted_date(row) != 0) {
        (void)json_object_del(buckets, row->key + strlen(S3_GRANTED_ROW));
    }
}

static int each_row(struct shoal *shoal, const char *prefix,
                    void (*visit)(const struct shoal_key *row, json_t *buckets), json_t *buckets) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(shoal, S3_CONFIG_SPACE, prefix, NULL);
    int rc;
    while ((rc = shoal_key_next(op, &row)) == 0) {
        visit(row, buckets);
    }
    shoal_op_free(op);
    return rc == SHOAL_DONE || rc == SHOAL_ERR_NOT_FOUND ? 0 : rc;
}

static int date_grants(struct shoal *shoal, json_t *buckets) {
    const char *bucket;
    json_t *value;
    TRY(each_row(shoal, S3_KEY_ROW, add_granted_buckets, buckets));
    TRY(each_row(shoal, S3_GRANTED_ROW, drop_dated_bucket, buckets));
    json_object_foreach(buckets, bucket, value) {
        TRY(s3_grant_sweep_run(shoal, bucket, S3_SWEEP_BEFORE_GRANT));
    }
    return 0;
}

int s3_date_grants(struct shoal *shoal) {
    json_t *buckets = json_object();
    const int rc = date_grants(shoal, buckets);
    json_decref(buckets);
    return rc;
}
