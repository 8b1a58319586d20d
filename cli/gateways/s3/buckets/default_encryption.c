/* Keeps the encryption mode in a bucket's record equal to its S3 setting. */
#include "cli/gateways/s3/buckets/default_encryption.h"

#include <stdio.h>
#include <stdlib.h>

#include "cli/gateways/http/handle.h"
#include "cli/gateways/s3/buckets/lookup.h"
#include "cli/gateways/s3/objects/encryption.h"
#include "cli/lib/shoal_encryption.h"
#include "crypto/check.h"

#define TICK_MS 1000
#define RETRY_MS 5000
#define REPEAT_MS 2000

static struct shoal_op *set_mode(struct shoal *shoal, const char *bucket, uint64_t created_ms, enum shoal_sse sse) {
    return shoal_bucket_update(shoal, bucket,
                               SHOAL_OPTIONS(shoal_bucket_options, .if_created_ms = created_ms, .sse = sse));
}

/* ---- requests. Their state is the document. ---------------------------------------------------------------------- */

static void store_row(struct s3_request *r) {
    s3_config_record_changed(r->config, r->bucket);
    s3_store_setting(r, S3_SETTING_ENCRYPTION, r->state, r->state ? 200 : 204);
}

/* A removal has taken the row with it, which the cache must have seen before the response. */
static void mode_stored(struct s3_request *r, struct shoal_op *op, int status) {
    if (status == 0) {
        s3_refresh_config(r, store_row);
    } else {
        s3_fail_op(r, op, status);
    }
}

static void mode_read(struct s3_request *r, struct shoal_op *op, int status) {
    const int wanted = r->state ? SHOAL_SSE_DEFAULT : SHOAL_SSE_OFF;
    int sse;
    status = shoal_bucket_sse_result(op, &sse);
    if (status != 0) {
        s3_fail_op(r, op, status);
    } else if (sse == SHOAL_SSE_REQUIRED && wanted == SHOAL_SSE_OFF) {
        s3_failf(r, S3_AccessDenied, "The bucket requires encryption; an admin can run 'shoal bucket set %s sse=off'.",
                 r->bucket);
    } else if (sse == SHOAL_SSE_REQUIRED || sse == wanted) {
        store_row(r);
    } else {
        s3_await(r, set_mode(r->shoal, r->bucket, r->settings->record.created_ms, wanted), mode_stored);
    }
}

void s3_change_default_encryption(struct s3_request *r, const char *document) {
    if (document && r->settings->is_encrypted) {
        s3_failf(r, S3_InvalidRequest,
                 "The bucket is encrypted by its clients, so it cannot also have server-side encryption.");
        return;
    }

    r->state = NULL;
    if (document) {
        if (!s3_require_master_key(r)) {
            return;
        }
        r->state = s3_printf(r, "%s", document);
    }
    s3_await(r, shoal_bucket_key_id(r->shoal, r->bucket), mode_read);
}

/* ---- the migration ----------------------------------------------------------------------------------------------- */

/* A pass visits the buckets that have a row. For each it reads the mode, the date and the row, and sets the mode.
 *
 * A client that turns the default off also has a row without the mode, for a moment. The mode is therefore set only in
 * a repeated pass, if no row has changed since the first. */
struct s3_default_migration {
    struct shoal *shoal;
    struct s3_config *config;
    uv_timer_t tick;
    uint64_t changes, retry_at_ms;
    bool is_repeated;
    struct shoal_op *op; /* NULL between passes */
    char bucket[SHOAL_BUCKET_MAX + 1];
    uint64_t created_ms;
};

static void start_op(struct s3_default_migration *m, struct shoal_op *op, shoal_callback *callback) {
    shoal_op_free(m->op);
    m->op = shoal_op_notify(op, callback, m);
    CHECK(m->op);
}

static shoal_callback old_mode_read;

/* `status` is the last result for the present bucket. */
static void next_bucket(struct s3_default_migration *m, int status) {
    if (status == SHOAL_PENDING) {
        return;
    }
    const bool needs_no_mode =
        status == SHOAL_ERR_NOT_FOUND || status == SHOAL_ERR_NO_BUCKET || status == SHOAL_ERR_ENCRYPTED;
    if (status < 0 && !needs_no_mode) {
        m->retry_at_ms = shoal_now_ms() + RETRY_MS;
    }
    shoal_op_free(m->op);
    m->op = NULL;
    if (s3_config_next_with(m->config, S3_SETTING_ENCRYPTION, m->bucket)) {
        start_op(m, shoal_bucket_key_id(m->shoal, m->bucket), old_mode_read);
    }
}

static void bucket_migrated(struct shoal_op *op, void *ctx) {
    next_bucket(ctx, shoal_wait(op));
}

static void row_confirmed(struct shoal_op *op, void *ctx) {
    struct s3_default_migration *m = ctx;
    const struct shoal_key *row;
    const int rc = shoal_key_next(op, &row);
    if (rc != 0) {
        next_bucket(m, rc);
        return;
    }
    if (!m->is_repeated) {
        m->retry_at_ms = shoal_now_ms() + REPEAT_MS;
        next_bucket(m, 0);
        return;
    }
    start_op(m, set_mode(m->shoal, m->bucket, m->created_ms, SHOAL_SSE_DEFAULT), bucket_migrated);
}

/* The cached row may be that of an earlier bucket of this name, or may just have been removed. */
static void date_read(struct shoal_op *op, void *ctx) {
    struct s3_default_migration *m = ctx;
    const struct shoal_bucket *found;
    char row[SHOAL_KEY_MAX];
    const int rc = shoal_bucket_next(op, &found);
    if (rc != 0) {
        next_bucket(m, rc);
        return;
    }
    m->created_ms = found->record.created_ms;
    (void)snprintf(row, sizeof(row), S3_BUCKET_ROW_FORMAT, m->bucket, m->created_ms, S3_ENCRYPTION_SETTING);
    start_op(m, shoal_kv_get(m->shoal, S3_CONFIG_SPACE, row, NULL), row_confirmed);
}

static void old_mode_read(struct shoal_op *op, void *ctx) {
    struct s3_default_migration *m = ctx;
    int sse;
    const int rc = shoal_bucket_sse_result(op, &sse);
    if (rc != 0 || sse != SHOAL_SSE_OFF) {
        next_bucket(m, rc);
        return;
    }
    start_op(m, shoal_bucket_head(m->shoal, m->bucket), date_read);
}

static void tick(uv_timer_t *timer) {
    struct s3_default_migration *m = timer->data;
    const uint64_t changes = s3_config_changes_of(m->config, S3_SETTING_ENCRYPTION);
    const bool is_due = changes != m->changes || shoal_now_ms() >= m->retry_at_ms;
    if (m->op || !is_due) {
        return;
    }
    m->is_repeated = changes == m->changes;
    m->changes = changes;
    m->retry_at_ms = UINT64_MAX;
    m->bucket[0] = '\0';
    next_bucket(m, 0);
}

struct s3_default_migration *s3_default_migration_open(struct shoal *shoal, struct s3_config *config, uv_loop_t *loop) {
    struct s3_default_migration *m = calloc(1, sizeof(*m));
    CHECK(m);
    m->shoal = shoal;
    m->config = config;
    (void)uv_timer_init(loop, &m->tick);
    m->tick.data = m;
    (void)uv_timer_start(&m->tick, tick, TICK_MS, TICK_MS);
    return m;
}

void s3_default_migration_close(struct s3_default_migration *m) {
    shoal_op_free(m->op);
    uv_close((uv_handle_t *)&m->tick, handle_free_owner);
}
