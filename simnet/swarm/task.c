#include "simnet/swarm/task.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "simnet/swarm/switches.h"
#include "simnet/world/driver.h"

#define POOL_STREAM ((uint64_t)7 << 48)
#define FAULT_GAP_MIN_US (4 * SIM_SECOND)
#define FAULT_GAP_MAX_US (30 * SIM_SECOND)
#define SUSPEND_MAX_US (10 * SIM_SECOND)
#define CUT_CHANCE_MAX 100000
#define UNRELIABLE_CUT_CHANCE 250000
#define UNRELIABLE_PROCESS (TASK_PROCESSES - 1)
#define TTL_MAX_MS 9000

static struct sim *sim_of(const struct task_process *p) {
    return p->pool->swarm->sim;
}

uint64_t task_now_us(const struct task *t) {
    return sim_now_us(sim_of(t->process));
}

uint64_t task_draw_ttl_ms(struct task *t) {
    return prng_range(&t->prng, LEASE_LEAST_MS, TTL_MAX_MS);
}

int64_t task_parse_number(struct space_bytes decimal) {
    char digits[24] = "";
    if (decimal.size > 0) {
        memcpy(digits, decimal.bytes, decimal.size < sizeof(digits) ? decimal.size : sizeof(digits) - 1);
    }
    return strtoll(digits, NULL, 10);
}

void task_group_fail(struct task_group *g, const char *format, ...) {
    char line[SWARM_MESSAGE_SIZE];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(line, sizeof(line), format, list);
    va_end(list);
    swarm_fail(g->pool->swarm, "%s: %s", g->type->name, line);
}

void task_expect_fault(struct task *t, int status) {
    if (status == ERR_ABORTED && sim_wall_clocks_were_ahead(sim_of(t->process))) {
        return; /* A put during which the date jumps seems to exceed VERSION_LATE_MS. */
    }
    if (status != ERR_UNSURE && status != ERR_UNAVAILABLE && status != ERR_BUSY && status != ERR_TIMEOUT &&
        status != ERR_UNREACHABLE && status != ERR_CLOSED && status != ERR_NO_SPACE) {
        task_group_fail(t->group, "no fault explains %s: %s", err_name(status), t->op ? client_op_error(t->op) : "");
    }
}

/* ---- tasks ------------------------------------------------------------------------------------------------------- */

void task_set_timer(struct task *t, uint64_t after_us) {
    sim_at(sim_of(t->process), &t->timer, task_now_us(t) + 1 + after_us);
}

static void pause_task(struct task *t) {
    task_set_timer(t, prng_exponential(&t->prng, t->type->pause_us));
}

static void end_operation(struct task *t, int status) {
    sim_note(sim_of(t->process), "%s %" PRIu32 ": %s %s", t->group->type->name, t->number, err_name(status),
             t->op ? client_op_error(t->op) : "(abandoned)");
    t->type->ended(t, status);
    client_op_free(t->op);
    t->op = NULL;
    t->group->busy -= !t->type->background;
    pause_task(t);
}

void task_abandon(struct task *t) {
    client_op_free(t->op);
    t->op = NULL;
    end_operation(t, ERR_UNSURE);
}

static void op_ready(void *ctx, struct client_op *op) {
    struct task *t = op->owner;
    CHECK(t->op == op && t->process == ctx);
    if (t->type->progress) {
        t->type->progress(t);
    }
    if (t->op && t->op->status != CLIENT_PENDING) {
        end_operation(t, t->op->status);
    }
}

static void start_operation(struct task *t) {
    t->op = t->type->start(t, sim_driver_client(t->process->driver));
    if (!t->op) {
        pause_task(t);
        return;
    }
    sim_note(sim_of(t->process), "%s %" PRIu32 ": starts in process %d", t->group->type->name, t->number,
             (int)(t->process - t->process->pool->processes));
    t->op->owner = t;
    t->group->busy += !t->type->background;
}

/* After a suspension the client runs before its tasks do, as it does in an event loop. */
static void timer_fired(struct event *e) {
    struct task *t = CONTAINER(e, struct task, timer);
    if (task_now_us(t) <= t->process->resumes_us) {
        task_set_timer(t, t->process->resumes_us - task_now_us(t));
    } else if (t->op) {
        (void)sim_driver_client(t->process->driver);
        t->type->timer(t);
    } else if (t->group->working || t->type->background) {
        start_operation(t);
    }
}

void task_add_to(struct task_group *g, struct task *t, const struct task_type *type, uint32_t process) {
    *t = (struct task){.type = type, .group = g, .number = g->task_count++};
    t->process = &g->pool->processes[process];
    prng_init(&t->prng, prng_u64(&g->prng), PRNG_SCENARIO, 0);
    sim_event_init(&t->timer, timer_fired, 0);
    SLIST_INSERT_HEAD(&t->process->tasks, t, link);
}

void task_add(struct task_group *g, struct task *t, const struct task_type *type) {
    task_add_to(g, t, type, type->unreliable ? UNRELIABLE_PROCESS : (uint32_t)prng_below(&g->prng, UNRELIABLE_PROCESS));
}

/* ---- processes --------------------------------------------------------------------------------------------------- */

static void start_unreliable_process(struct task_process *p) {
    const uint32_t count = p->pool->swarm->count, first = (uint32_t)prng_below(&p->prng, count);
    p->host_count = COUNT_OF(p->hosts);
    for (uint32_t i = 0; i < p->host_count; i++) {
        p->hosts[i] = 1 + (first + i) % count;
    }
    const struct sim_driver_params params = {
        .hosts = p->hosts, .host_count = p->host_count, .retry_ms = CLIENT_RETRY_MS, .ready = op_ready, .ctx = p};
    p->driver = sim_driver_new(sim_of(p), &params);
    sim_driver_cut(p->driver, UNRELIABLE_CUT_CHANCE, p->pool->faulty ? UINT32_MAX : 0);
}

static void start_ordinary_process(struct task_process *p) {
    const bool fails_over = prng_chance(&p->prng, PRNG_MILLION / 2);
    p->host_count = fails_over ? (uint32_t)prng_range(&p->prng, 2, 3) : 1;
    for (uint32_t i = 0; i < p->host_count; i++) {
        p->hosts[i] = 1 + (uint32_t)prng_below(&p->prng, p->pool->swarm->count);
    }
    struct sim_driver_params params = {.hosts = p->hosts, .host_count = p->host_count, .ready = op_ready, .ctx = p};
    params.retry_ms = fails_over || prng_chance(&p->prng, PRNG_MILLION / 2) ? CLIENT_RETRY_MS : 0;
    p->driver = sim_driver_new(sim_of(p), &params);
    if (p->keyring) {
        client_set_keyring(sim_driver_client(p->driver), p->keyring);
    }
    if (p->pool->faulty && prng_chance(&p->prng, PRNG_MILLION / 2)) {
        sim_driver_cut(p->driver, (uint32_t)prng_below(&p->prng, CUT_CHANCE_MAX), UINT32_MAX);
    }
}

static void start_process(struct task_process *p) {
    p->resumes_us = 0;
    p->starts++;
    (p == &p->pool->processes[UNRELIABLE_PROCESS] ? start_unreliable_process : start_ordinary_process)(p);
}

static void crash_process(struct task_process *p) {
    struct task *t;
    sim_note(sim_of(p), "process %d crashes", (int)(p - p->pool->processes));
    sim_driver_free(p->driver);
    start_process(p);
    SLIST_FOREACH(t, &p->tasks, link) {
        if (t->op) {
            t->op = NULL;
            end_operation(t, ERR_UNSURE);
        }
    }
}

static void suspend_for(struct task_process *p, uint64_t for_us) {
    p->resumes_us = sim_now_us(sim_of(p)) + for_us;
    sim_note(sim_of(p), "process %d is suspended until %" PRIu64, (int)(p - p->pool->processes), p->resumes_us);
    sim_driver_suspend(p->driver, p->resumes_us);
}

static void suspend_process(struct task_process *p) {
    if (sim_now_us(sim_of(p)) > p->resumes_us) {
        suspend_for(p, prng_below(&p->prng, SUSPEND_MAX_US));
    }
}

void task_suspend(struct task *t, uint64_t for_us) {
    if (t->process->pool->faulty) {
        suspend_for(t->process, for_us);
    }
}

static bool has_member(const struct task_process *p) {
    bool found = false;
    for (uint32_t i = 0; i < p->host_count; i++) {
        found = found || swarm_present(p->pool->swarm, p->hosts[i]);
    }
    return found;
}

/* A process whose hosts are no members moves to others, also after the faults have ended. */
static void fault_due(struct event *e) {
    struct task_process *p = CONTAINER(e, struct task_process, fault);
    const uint64_t now_us = sim_now_us(sim_of(p));
    const bool strikes = p->pool->faulty && prng_below(&p->prng, p->pool->fault_gap_us) < SIM_SECOND;
    if (!has_member(p) || (strikes && prng_chance(&p->prng, PRNG_MILLION / 2))) {
        crash_process(p);
    } else if (strikes) {
        suspend_process(p);
    }
    sim_at(sim_of(p), &p->fault, now_us + 1 + prng_below(&p->prng, 2 * SIM_SECOND));
}

void task_pool_init(struct task_pool *pool, struct swarm *w) {
    struct prng prng;
    prng_init(&prng, sim_seed(w->sim), PRNG_SCENARIO, POOL_STREAM);
    *pool = (struct task_pool){.swarm = w, .fault_gap_us = prng_range(&prng, FAULT_GAP_MIN_US, FAULT_GAP_MAX_US)};
    for (uint32_t i = 0; i < TASK_PROCESSES; i++) {
        struct task_process *p = &pool->processes[i];
        p->pool = pool;
        prng_init(&p->prng, sim_seed(w->sim), PRNG_SCENARIO, POOL_STREAM + 1 + i);
        sim_event_init(&p->fault, fault_due, 0);
    }
}

void task_pool_start(struct task_pool *pool) {
    struct task *t;
    pool->faulty = true;
    for (struct task_process *p = pool->processes; p < pool->processes + TASK_PROCESSES; p++) {
        if (!SLIST_EMPTY(&p->tasks)) {
            start_process(p);
            sim_at(sim_of(p), &p->fault, sim_now_us(sim_of(p)) + 1);
        }
        SLIST_FOREACH(t, &p->tasks, link) {
            pause_task(t);
        }
    }
}

void task_pool_heal(struct task_pool *pool) {
    pool->faulty = false;
    for (struct task_process *p = pool->processes; p < pool->processes + TASK_PROCESSES; p++) {
        if (p->driver) {
            sim_driver_cut(p->driver, 0, 0);
            suspend_process(p);
        }
    }
}

void task_pool_stop(struct task_pool *pool) {
    struct task *t;
    for (struct task_process *p = pool->processes; p < pool->processes + TASK_PROCESSES; p++) {
        sim_driver_free(p->driver);
        p->driver = NULL;
        sim_cancel(sim_of(p), &p->fault);
        SLIST_FOREACH(t, &p->tasks, link) {
            t->op = NULL;
            sim_cancel(sim_of(p), &t->timer);
        }
    }
}
