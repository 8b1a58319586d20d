#include "node/chunks/runs_internal.h"

#include "crypto/check.h"
#include "node/base/container.h"

static void start_within(struct chunk_runs *r, uint64_t wait_ms) {
    if (r->is_stopped) {
        return;
    }
    const uint64_t at_ms = clock_now_ms(r->params->clock) + wait_ms;
    if (TAILQ_EMPTY(&r->queue)) {
        timer_stop(r->params->timers, &r->timer);
    } else if (r->timer.slot == 0 || at_ms < r->timer.at_ms) {
        timer_start(r->params->timers, &r->timer, at_ms);
    }
}

static void schedule(struct chunk_runs *r) {
    if (r->started == 0 || r->waiting >= RUN_CHUNKS) {
        start_within(r, 0);
    } else if (r->waiting >= r->started) {
        start_within(r, RUN_FILL_MS);
    } else {
        start_within(r, RUN_WAIT_MS);
    }
}

static void run_due(struct timer *t) {
    struct chunk_runs *r = CONTAINER(t, struct chunk_runs, timer);
    struct run_member *m;
    while ((m = TAILQ_FIRST(&r->queue)) != NULL) {
        TAILQ_REMOVE(&r->queue, m, link);
        if (m->state == RUN_RIDING) {
            m->state = RUN_OUTSIDE;
        } else {
            CHECK(m->state == RUN_WAITING && r->waiting > 0);
            r->waiting--;
            r->started++;
            m->state = RUN_STARTED;
        }
        m->start(m);
    }
    schedule(r);
}

void runs_init(struct chunk_runs *r, const struct chunks_params *params) {
    *r = (struct chunk_runs){.params = params, .timer.fire = run_due};
    TAILQ_INIT(&r->queue);
}

void runs_stop(struct chunk_runs *r) {
    r->is_stopped = true;
    timer_stop(r->params->timers, &r->timer);
}

void runs_join(struct chunk_runs *r, struct run_member *m) {
    CHECK(m->state == RUN_OUTSIDE && m->start);
    m->state = RUN_WAITING;
    TAILQ_INSERT_TAIL(&r->queue, m, link);
    r->waiting++;
    schedule(r);
}

void runs_ride(struct chunk_runs *r, struct run_member *m) {
    CHECK(m->state == RUN_OUTSIDE && m->start);
    m->state = RUN_RIDING;
    TAILQ_INSERT_TAIL(&r->queue, m, link);
    schedule(r);
}

void runs_leave(struct chunk_runs *r, struct run_member *m) {
    if (m->state == RUN_OUTSIDE) {
        return;
    }
    if (m->state == RUN_RIDING) {
        TAILQ_REMOVE(&r->queue, m, link);
    } else if (m->state == RUN_WAITING) {
        CHECK(r->waiting > 0);
        TAILQ_REMOVE(&r->queue, m, link);
        r->waiting--;
    } else {
        CHECK(r->started > 0);
        r->started--;
    }
    m->state = RUN_OUTSIDE;
    schedule(r);
}

void runs_flush(struct chunk_runs *r) {
    start_within(r, 0);
}
