/* Elects one gateway, which sweeps the buckets that have lifecycle rules. A pass first updates the record of the
 * swarm's time: begin_pass -> time_loaded -> clock_read -> time_saved. If a sweep is due, it then
 * repeats next_bucket -> record_read -> bucket_swept. A failed reading or sweep is retried after RETRY_MS. */
#include "cli/gateways/s3/buckets/lifecycle_worker.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "cli/gateways/http/handle.h"
#include "cli/gateways/s3/buckets/lifecycle.h"
#include "cli/gateways/s3/buckets/lifecycle_sweep.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/term/command.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

#define TIME_SPACE "s3-system/time"
#define TIME_KEY "lifecycle"
#define RESET_REMEDY "run 'shoal kv rm " TIME_SPACE " " TIME_KEY "'"
#define GAP_WARNING_MS (2 * HOUR_MS)
#define READING_MS 600000 /* A restart loses the time since the last reading. */
#define TICK_MS 500
#define RETRY_MS 600000
#define HOUR_MS UINT64_C(3600000)
#define DAY_MS (24 * HOUR_MS)

struct s3_lifecycle_worker {
    struct shoal *shoal;
    struct s3_config *config;
    uv_timer_t tick;
    struct shoal_op *election;
    uint64_t changes, next_pass_at_ms, next_reading_at_ms;

    /* A pass reads the swarm's clock, and then the record and the contents of one bucket after another. A pass that
     * is not due only reads the clock. */
    bool in_pass, is_due;
    struct shoal_op *op;
    struct s3_sweep *sweep;
    struct s3_lifecycle_time time;
    char bucket[SHOAL_BUCKET_MAX + 1];
};

static void cancel_work(struct s3_lifecycle_worker *w) {
    shoal_op_free(w->op);
    s3_sweep_free(w->sweep);
    w->op = NULL;
    w->sweep = NULL;
}

static void start_op(struct s3_lifecycle_worker *w, struct shoal_op *op, shoal_callback *callback) {
    cancel_work(w);
    w->op = shoal_op_notify(op, callback, w);
    CHECK(w->op);
}

static void schedule_pass(struct s3_lifecycle_worker *w, uint64_t delay_ms) {
    uint64_t at_ms = shoal_now_ms() + delay_ms;
    w->next_pass_at_ms = MIN(at_ms, w->next_pass_at_ms);
}

static void record_read(struct shoal_op *op, void *ctx);

static void next_bucket(struct s3_lifecycle_worker *w) {
    cancel_work(w);
    w->in_pass = w->is_due && s3_config_next_with(w->config, S3_SETTING_LIFECYCLE, w->bucket);
    if (w->in_pass) {
        start_op(w, shoal_bucket_head(w->shoal, w->bucket), record_read);
    }
}

static void bucket_swept(void *ctx, bool complete) {
    if (!complete) {
        schedule_pass(ctx, RETRY_MS);
    }
    next_bucket(ctx);
}

static void record_read(struct shoal_op *op, void *ctx) {
    struct s3_lifecycle_worker *w = ctx;
    const struct shoal_bucket *found;
    int rc = shoal_bucket_next(op, &found);
    if (rc == 0) {
        struct s3_bucket *bucket = s3_config_new_bucket(w->config, found);
        cancel_work(w);
        w->sweep = s3_sweep_new(w->shoal, bucket, &w->time, bucket_swept, w);
        if (!w->sweep) {
            next_bucket(w);
        }
    } else if (rc != SHOAL_PENDING) {
        bucket_swept(w, rc == SHOAL_ERR_NO_BUCKET);
    }
}

static void reading_failed(struct s3_lifecycle_worker *w, const char *cause) {
    cli_error("s3: lifecycle: cannot read the swarm's time, and will retry: %s", cause);
    cancel_work(w);
    w->in_pass = false;
    schedule_pass(w, RETRY_MS);
}

/* The pass also runs if the record cannot be saved: the disks may be full, and an older record only delays removals. */
static void time_saved(struct shoal_op *op, void *ctx) {
    if (shoal_wait(op) != SHOAL_PENDING) {
        next_bucket(ctx);
    }
}

static void save_time(struct s3_lifecycle_worker *w) {
    struct buf record;
    buf_init(&record, S3_TIME_RECORD_MAX);
    s3_lifecycle_time_encode(&w->time, &record);
    CHECK(record.error == 0);
    start_op(w, shoal_kv_put(w->shoal, TIME_SPACE, TIME_KEY, record.bytes, record.size, NULL), time_saved);
    buf_release(&record);
}

static void warn_of_gap(uint64_t gap_ms) {
    if (gap_ms >= GAP_WARNING_MS) {
        cli_warning_for("s3: lifecycle",
                        "no gateway has measured the last %" PRIu64 " hours, so existing objects "
                        "expire that much later; if the clocks are right, " RESET_REMEDY,
                        gap_ms / HOUR_MS);
    }
}

/* An attestation shows the swarm's time without a write, which full disks would refuse. */
static void clock_read(struct shoal_op *op, void *ctx) {
    struct s3_lifecycle_worker *w = ctx;
    const struct shoal_attestation *probe;
    int rc = shoal_attestation_result(op, &probe);
    if (rc == 0) {
        const uint64_t own_ms = (uint64_t)time(NULL) * 1000;
        warn_of_gap(s3_lifecycle_time_advance(&w->time, probe->issued_ms, own_ms, shoal_now_ms()));
        /* Rules fall due at midnight UTC, so the next pass runs shortly after that. */
        schedule_pass(w, DAY_MS - s3_lifecycle_time_now(&w->time, probe->issued_ms) % DAY_MS + RETRY_MS);
        save_time(w);
    } else if (rc != SHOAL_PENDING) {
        reading_failed(w, shoal_op_error(op));
    }
}

static void time_loaded(struct shoal_op *op, void *ctx) {
    struct s3_lifecycle_worker *w = ctx;
    const struct shoal_key *record;
    int rc = shoal_key_next(op, &record);
    if (rc == SHOAL_PENDING) {
        return;
    }
    if (rc == SHOAL_ERR_NOT_FOUND) {
        w->time = (struct s3_lifecycle_time){0};
    } else if (rc != 0) {
        reading_failed(w, shoal_op_error(op));
        return;
    } else if (!s3_lifecycle_time_load(&w->time, record->value, record->value_size)) {
        reading_failed(w, "its record is malformed; check the clocks, and " RESET_REMEDY);
        return;
    }
    start_op(w, shoal_attest(w->shoal, S3_LIFECYCLE_CLOCK, 1), clock_read);
}

static void begin_pass(struct s3_lifecycle_worker *w, uint64_t now_ms) {
    w->in_pass = true;
    w->is_due = now_ms >= w->next_pass_at_ms;
    w->bucket[0] = '\0';
    w->next_reading_at_ms = now_ms + READING_MS;
    if (w->is_due) {
        w->next_pass_at_ms = UINT64_MAX;
    }
    start_op(w, shoal_kv_get(w->shoal, TIME_SPACE, TIME_KEY, NULL), time_loaded);
}

static void stop_pass(struct s3_lifecycle_worker *w) {
    cancel_work(w);
    if (w->in_pass) {
        w->next_pass_at_ms = 0;
    }
    w->in_pass = false;
}

/* Joins or leaves the election, and returns whether this gateway leads. It is a candidate only while some bucket has
 * rules, so that an idle gateway renews no lease. */
static bool run_election(struct s3_lifecycle_worker *w) {
    const struct shoal_lease *lease;
    bool wanted = s3_config_is_current(w->config) &&
                  s3_config_next_with(w->config, S3_SETTING_LIFECYCLE, (char[SHOAL_BUCKET_MAX + 1]){""});
    if (wanted && !w->election) {
        w->election = shoal_op_set_wait(shoal_elect(w->shoal, S3_LIFECYCLE_ELECTION, SHOAL_FOREVER, NULL), 0);
    }
    int rc = SHOAL_DONE;
    if (wanted) {
        rc = shoal_lease_state(w->election, &lease);
    }
    if (rc != 0 && rc != SHOAL_PENDING) {
        shoal_op_free(w->election);
        w->election = NULL;
    }
    return rc == 0;
}

static void tick(uv_timer_t *timer) {
    struct s3_lifecycle_worker *w = timer->data;
    uint64_t changes = s3_config_changes_of(w->config, S3_SETTING_LIFECYCLE);
    if (!run_election(w)) {
        stop_pass(w);
        return;
    }
    if (changes != w->changes) {
        w->changes = changes;
        w->next_pass_at_ms = 0;
        if (w->sweep) { /* its rules may have been withdrawn */
            next_bucket(w);
        }
    }
    const uint64_t now_ms = shoal_now_ms();
    if (!w->in_pass && (now_ms >= w->next_pass_at_ms || now_ms >= w->next_reading_at_ms)) {
        begin_pass(w, now_ms);
    }
}

struct s3_lifecycle_worker *s3_lifecycle_worker_open(struct shoal *shoal, struct s3_config *config, uv_loop_t *loop) {
    struct s3_lifecycle_worker *w = calloc(1, sizeof(*w));
    CHECK(w);
    w->shoal = shoal;
    w->config = config;
    (void)uv_timer_init(loop, &w->tick);
    w->tick.data = w;
    (void)uv_timer_start(&w->tick, tick, TICK_MS, TICK_MS);
    return w;
}

void s3_lifecycle_worker_close(struct s3_lifecycle_worker *w) {
    cancel_work(w);
    shoal_op_free(w->election);
    uv_close((uv_handle_t *)&w->tick, handle_free_owner);
}
