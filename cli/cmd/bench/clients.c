/* One client of the benchmark. Each of its handles has one node, so that the benchmark sees and counts every failure
 * that the library's failover would hide. */
#include <string.h>

#include "cli/cmd/bench/internal.h"
#include "crypto/check.h"

#define PAUSE_NS 10000000    /* after a failed operation, and when no node accepts a connection */
#define AWAY_NS 1000000000ul /* before a client that has left its own node tries it again */

static void set_state(struct bench_client *c, enum bench_client_state state) {
    if (c->state == BENCH_BUSY) {
        c->bench->busy--;
    }
    if (state == BENCH_BUSY) {
        c->bench->busy++;
    }
    c->state = state;
}

static void rest(struct bench_client *c, uint64_t ns) {
    set_state(c, BENCH_RESTING);
    c->wake_ns = c->bench->now_ns + ns;
}

static void use_next_node(struct bench_client *c) {
    c->node = (c->node + 1) % c->bench->params->dir_count;
    c->strayed_ns = c->bench->now_ns;
}

static void free_op(struct bench_client *c) {
    shoal_op_free(c->op);
    c->op = NULL;
    c->watches = false;
    set_state(c, BENCH_PARKED);
}

/* ---- the end of an operation ------------------------------------------------------------------------------------ */

static const char *result_of(const struct bench_client *c, int status) {
    switch (status) {
    case SHOAL_ERR_NOT_FOUND:
        return c->writes ? "unknown" : "absent";
    case SHOAL_ERR_INVALID:
    case SHOAL_ERR_TOO_LARGE:
    case SHOAL_ERR_PRECONDITION:
        return "fail";
    default:
        return c->writes ? "unknown" : "fail";
    }
}

/* After an unknown outcome the client takes a new number, so that each number has one operation at a time. */
static void fail(struct bench_client *c, int status, const char *message) {
    struct bench *b = c->bench;
    const char *result = result_of(c, status);
    if (b->fatal == 0) {
        b->result->status = status;
        (void)snprintf(b->result->error, sizeof(b->result->error), "%s", message);
    }
    free_op(c);
    bench_ended(b, c, result);
    if (strcmp(result, "unknown") == 0) {
        c->number += b->params->clients;
    }
    use_next_node(c);
    rest(c, status == SHOAL_ERR_CLOSED || status == SHOAL_ERR_TIMEOUT ? 0 : PAUSE_NS);
}

/* The request was never sent, so it is no operation. */
static void skip_node(struct bench_client *c) {
    free_op(c);
    c->refill = c->bench->phase == BENCH_FILLING;
    use_next_node(c);
    c->skipped++;
    const bool has_tried_all = c->skipped % c->bench->params->dir_count == 0;
    rest(c, has_tried_all ? PAUSE_NS : 0);
}

static void op_ready(struct shoal_op *op, void *client) {
    struct bench_client *c = client;
    struct bench *b = c->bench;
    CHECK(c->magic == BENCH_MAGIC && c->op == op);
    b->now_ns = bench_clock_ns();
    int rc = bench_workload(b->params->mode)->advance(c);
    if (rc == SHOAL_PENDING || b->fatal != 0) {
        return;
    }
    if (rc == SHOAL_ERR_UNREACHABLE) {
        skip_node(c);
    } else if (rc == SHOAL_ERR_DENIED || rc == SHOAL_ERR_AUTH) {
        bench_abort(b, rc, shoal_op_error(op)); /* no retry can succeed */
    } else if (rc < 0) {
        fail(c, rc, shoal_op_error(op));
    } else {
        free_op(c);
        bench_ended(b, c, "ok");
        bench_client_start(c);
    }
}

/* ---- starting and stopping -------------------------------------------------------------------------------------- */

void bench_client_start(struct bench_client *c) {
    struct bench *b = c->bench;
    CHECK(c->magic == BENCH_MAGIC && c->state != BENCH_BUSY);
    if (b->now_ns < c->due_ns) {
        rest(c, c->due_ns - b->now_ns);
        return;
    }
    if (!bench_pick(b, c)) {
        set_state(c, BENCH_PARKED);
        return;
    }

    if (b->now_ns - c->strayed_ns >= AWAY_NS) {
        c->node = c->home;
    }
    c->call_ns = b->now_ns;
    struct shoal *shoal = bench_handle(b, c->node, bench_client_index(c));
    if (shoal) {
        struct shoal_op *op = bench_workload(b->params->mode)->start(c, shoal);
        c->op = shoal_op_notify(op, op_ready, c);
    } else {
        c->op = NULL;
    }
    if (!c->op) {
        bench_abort(b, SHOAL_ERR_NOMEM, shoal ? shoal_op_error(NULL) : shoal_error());
    }
    set_state(c, c->op ? BENCH_BUSY : BENCH_PARKED);
}

void bench_client_tick(struct bench_client *c) {
    const struct bench *b = c->bench;
    if (c->state == BENCH_BUSY && !c->watches && b->now_ns - c->call_ns >= b->params->timeout_ns) {
        fail(c, SHOAL_ERR_TIMEOUT, "an operation timed out");
    } else if (c->state == BENCH_RESTING && b->now_ns >= c->wake_ns) {
        bench_client_start(c);
    }
}

void bench_client_stop(struct bench_client *c) {
    if (c->state == BENCH_BUSY && !c->watches) {
        fail(c, SHOAL_ERR_ABORTED, "the run ended before the operation completed");
    }
    free_op(c);
}

void bench_client_init(struct bench_client *c, struct bench *b, uint32_t number) {
    *c = (struct bench_client){.magic = BENCH_MAGIC, .bench = b, .number = number};
    c->home = c->node = number % b->params->dir_count;
}
