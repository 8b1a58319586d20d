/* Removes the rules on a deleted bucket from the keys; see grant_sweep.h. */
#include "cli/gateways/s3/auth/grant_sweep.h"

#include <stdlib.h>
#include <string.h>

#include "cli/gateways/s3/auth/key_admin.h"
#include "cli/term/command.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define AFTER_ALL_KEYS "key0"
#define CONFLICTS_MAX 100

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

static int key_stored(struct s3_grant_sweep *s, struct shoal_op *op) {
    const int rc = shoal_wait(op);
    if (rc == 0 || (rc == SHOAL_ERR_PRECONDITION && ++s->conflicts < CONFLICTS_MAX)) {
        return list_keys(s);
    }
    return rc;
}

/* Returns NULL if the key has no right on the bucket. */
static struct shoal_op *update_key(const struct s3_grant_sweep *s, const struct shoal_key *row) {
    char summary[sizeof("no rights on the deleted bucket ") + SHOAL_BUCKET_MAX];
    struct shoal_op *op = NULL;
    struct s3_key key;
    if (s3_key_decode(row->value, row->value_size, &key) && s3_key_leave_bucket(&key, s->bucket)) {
        char *record = s3_key_encode(&key);
        CHECK(record);
        (void)snprintf(summary, sizeof(summary), "no rights on the deleted bucket %s", s->bucket);
        op = s3_key_update(s->shoal, &key, record, &(const struct s3_key_change){.summary = summary}, row->revision);
        CHECK(op);
        free(record);
    }
    s3_key_release(&key);
    return op;
}

static int keys_listed(struct s3_grant_sweep *s, struct shoal_op *op) {
    const struct shoal_key *row;
    int rc;
    while ((rc = shoal_key_next(op, &row)) == 0) {
        struct shoal_op *update = update_key(s, row);
        if (update) {
            (void)snprintf(s->row, sizeof(s->row), "%s", row->key);
            return follow(s, update, key_stored);
        }
    }
    return rc == SHOAL_ERR_NOT_FOUND ? SHOAL_DONE : rc;
}

void s3_grant_sweep_init(struct s3_grant_sweep *s, struct shoal *shoal, const char *bucket, uint64_t created_ms) {
    *s = (struct s3_grant_sweep){.shoal = shoal, .created_ms = created_ms, .row = S3_KEY_ROW};
    (void)snprintf(s->bucket, sizeof(s->bucket), "%s", bucket);
}

struct shoal_op *s3_grant_sweep_start(struct s3_grant_sweep *s) {
    (void)list_keys(s);
    return s->next;
}

int s3_grant_sweep_step(struct s3_grant_sweep *s, struct shoal_op *op) {
    return s->step(s, op);
}

int s3_grant_sweep_run(struct shoal *shoal, const char *bucket) {
    struct s3_grant_sweep sweep;
    int rc = 0;
    s3_grant_sweep_init(&sweep, shoal, bucket, 0);
    for (struct shoal_op *op = s3_grant_sweep_start(&sweep); rc == 0; op = sweep.next) {
        rc = s3_grant_sweep_step(&sweep, op);
        shoal_op_free(op);
    }
    return rc == SHOAL_DONE ? 0 : rc;
}

/* ---- without a request ------------------------------------------------------------------------------------------ */

static int record_read(struct s3_grant_sweep *s, struct shoal_op *op) {
    const struct shoal_bucket *bucket;
    const int rc = shoal_bucket_next(op, &bucket);
    if (rc == 0 && bucket->record.created_ms == s->created_ms) {
        return SHOAL_DONE;
    }
    return rc == 0 || rc == SHOAL_ERR_NO_BUCKET ? list_keys(s) : rc;
}

static void detached_op_ready(struct shoal_op *op, void *ctx) {
    struct s3_grant_sweep *s = ctx;
    const int rc = s3_grant_sweep_step(s, op);
    if (rc == SHOAL_PENDING) {
        return;
    }
    shoal_op_free(op);
    if (rc == 0) {
        (void)shoal_op_notify(s->next, detached_op_ready, s);
        return;
    }
    if (rc < 0) {
        cli_error("keys may still have rights on the deleted bucket %s: %s; see 'shoal key review'", s->bucket,
                  err_text(rc));
    }
    free(s);
}

void s3_grant_sweep_detach(const struct s3_grant_sweep *s) {
    struct s3_grant_sweep *copy = malloc(sizeof(*copy));
    CHECK(copy);
    *copy = *s;
    (void)follow(copy, shoal_bucket_head(s->shoal, s->bucket), record_read);
    (void)shoal_op_notify(copy->next, detached_op_ready, copy);
}
