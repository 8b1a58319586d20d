/* The scheduler of operations, and their deadlines and lifetimes. */
#include "cli/lib/core/link/op.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "cli/lib/core/link/internal.h"

#define OP_TIMERS 2

uint64_t client_now_ms(const struct client *client) {
    return client->now_ms;
}

void client_random(struct client *client, void *out, size_t size) {
    uint8_t counter[8];
    struct digest digest;
    CHECK(size <= sizeof(digest.bytes));
    client->draws++;
    put_u64(counter, client->draws);
    digest_keyed(client->seed, counter, sizeof(counter), &digest);
    memcpy(out, digest.bytes, size);
}

bool client_may_retry(const struct client *client) {
    return client->node_count > 1 || client->retry_ms > 0 || client->restart_wait_ms > 0;
}

bool client_is_node_failure(int status) {
    return status == ERR_UNAVAILABLE || status == ERR_TIMEOUT || status == ERR_BUSY || status == ERR_NOT_LEADER ||
           status == ERR_MOVED || status == ERR_UNREACHABLE || status == ERR_CLOSED || status == ERR_UNSURE;
}

uint64_t client_charge(struct client *client, uint64_t bytes) {
    throttle_charge(&client->throttle, client->now_ms, bytes);
    return client->now_ms + throttle_wait_ms(&client->throttle, client->now_ms);
}

int client_reserve_timers(struct client *client, size_t count) {
    TRY(timers_reserve(&client->timers, client->timers_reserved + count));
    client->timers_reserved += count;
    return 0;
}

/* ---- scheduling ------------------------------------------------------------------------------------------------- */

static void enqueue(struct client_op *op) {
    if (!op->runnable) {
        op->runnable = true;
        TAILQ_INSERT_TAIL(&op->client->runnable, op, run_link);
    }
}

void client_op_schedule(struct client_op *op) {
    if (op->status == CLIENT_PENDING) {
        enqueue(op);
    }
}

void client_op_schedule_at(struct client_op *op, uint64_t at_ms) {
    if (at_ms == CLIENT_NEVER || op->status != CLIENT_PENDING) {
        timer_stop(&op->client->timers, &op->timer);
    } else {
        timer_start(&op->client->timers, &op->timer, at_ms);
    }
}

void client_op_notify(struct client_op *op) {
    if (op->parent) {
        client_op_schedule(op->parent);
    } else if (op->detached) {
        if (op->status != CLIENT_PENDING) {
            enqueue(op); /* client_run_ops frees it */
        }
    } else if (!op->ready) {
        op->ready = true;
        TAILQ_INSERT_TAIL(&op->client->ready, op, ready_link);
    }
}

void client_run_ops(struct client *client) {
    struct client_op *op;
    while ((op = TAILQ_FIRST(&client->runnable)) != NULL) {
        TAILQ_REMOVE(&client->runnable, op, run_link);
        op->runnable = false;
        if (op->status == CLIENT_PENDING) {
            op->type->step(op);
        } else if (op->detached) {
            client_op_free(op);
        }
    }
}

/* ---- finishing -------------------------------------------------------------------------------------------------- */

/* The recursion is as deep as operations are nested, which the program determines. */
static void stop(struct client_op *op, int status) {
    struct client_op *child;
    CHECK(status <= 0);
    if (op->status != CLIENT_PENDING) {
        return;
    }

    op->status = status;
    if (op->undoes) {
        CHECK(op->client->undo_count > 0);
        op->client->undo_count--;
    }
    timer_stop(&op->client->timers, &op->timer);
    timer_stop(&op->client->timers, &op->deadline);
    if (op->type->stop) {
        op->type->stop(op);
    }
    LIST_FOREACH(child, &op->children, sibling) {
        stop(child, ERR_ABORTED);
    }
}

void client_op_finish(struct client_op *op) {
    if (op->status == CLIENT_PENDING) {
        stop(op, 0);
        client_op_notify(op);
    }
}

void client_op_fail(struct client_op *op, int status, const char *format, ...) {
    char line[CLIENT_ERROR_MAX];
    va_list list;
    CHECK(status < 0);
    if (op->status != CLIENT_PENDING) {
        return;
    }
    va_start(list, format);
    (void)vsnprintf(line, sizeof(line), format, list);
    va_end(list);
    op->error = strdup(line); /* without memory, client_op_error returns the text of the status */
    stop(op, status);
    client_op_notify(op);
}

void client_op_fail_as(struct client_op *op, const struct client_op *child) {
    if (child) {
        client_op_fail(op, child->status, "%s", client_op_error(child));
    } else {
        client_op_fail(op, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
}

int client_op_stream_status(const struct client_op *op) {
    return op->status == 0 ? CLIENT_DONE : op->status;
}

void client_op_fail_protocol(struct client_op *op) {
    client_op_fail(op, ERR_PROTOCOL,
                   "unexpected response from the node; check that the node and this program are the same version");
}

void client_op_warn(struct client_op *op, const char *text, size_t size) {
    while (op->parent) {
        op = op->parent;
    }
    if (!op->warning) {
        op->warning = strndup(text, size);
    }
}

const char *client_op_error(const struct client_op *op) {
    if (op->error) {
        return op->error;
    }
    if (op->status >= 0) {
        return "";
    }
    return err_text(op->status);
}

static void deadline_passed(struct timer *timer) {
    struct client_op *op = CONTAINER(timer, struct client_op, deadline);
    if (op->changes) {
        client_op_fail(op, ERR_UNSURE, "the deadline has passed; the change may have been applied, or may still be");
    } else {
        client_op_fail(op, ERR_TIMEOUT, "timeout: the deadline has passed");
    }
}

void client_op_set_deadline(struct client_op *op, uint64_t at_ms) {
    if (at_ms == CLIENT_NEVER || op->status != CLIENT_PENDING) {
        timer_stop(&op->client->timers, &op->deadline);
    } else {
        timer_start(&op->client->timers, &op->deadline, at_ms);
    }
}

/* ---- lifetime --------------------------------------------------------------------------------------------------- */

static void timer_fired(struct timer *t) {
    client_op_schedule(CONTAINER(t, struct client_op, timer));
}

void *client_op_new(struct client *client, struct client_op *parent, const struct client_op_type *type, size_t size) {
    CHECK(size >= sizeof(struct client_op) && type->step);
    struct client_op *op = calloc(1, size);
    if (!op) {
        return NULL;
    }
    if (client_reserve_timers(client, OP_TIMERS) != 0) {
        free(op);
        return NULL;
    }

    *op = (struct client_op){.status = CLIENT_PENDING,
                             .type = type,
                             .client = client,
                             .parent = parent,
                             .is_gated = parent && parent->is_gated,
                             .keeps_history = parent ? parent->keeps_history : client->keeps_history,
                             .timer.fire = timer_fired,
                             .deadline.fire = deadline_passed};

    if (parent) {
        LIST_INSERT_HEAD(&parent->children, op, sibling);
    } else {
        LIST_INSERT_HEAD(&client->ops, op, sibling);
    }
    enqueue(op);
    return op;
}

static void forget_ready(struct client_op *op) {
    if (op->ready) {
        op->ready = false;
        TAILQ_REMOVE(&op->client->ready, op, ready_link);
    }
}

void client_op_detach(struct client_op *op) {
    if (!op) {
        return;
    }
    LIST_REMOVE(op, sibling);
    LIST_INSERT_HEAD(&op->client->ops, op, sibling);
    forget_ready(op);
    op->parent = NULL;
    op->detached = true;
    enqueue(op);
}

struct client_op *client_op_begin_undo(struct client_op *op, struct client_op **request) {
    CHECK(op->status == CLIENT_PENDING && !op->undoes);
    struct client_op *child = request ? *request : NULL;
    op->undoes = true;
    op->client->undo_count++;
    client_op_detach(op);
    if (!child) {
        return NULL;
    }
    *request = NULL;
    LIST_REMOVE(child, sibling);
    LIST_INSERT_HEAD(&op->children, child, sibling);
    child->parent = op;
    return child;
}

bool client_is_undoing(const struct client *client) {
    return client->undo_count > 0;
}

void client_op_free(struct client_op *op) {
    if (!op) {
        return;
    }
    struct client *client = op->client;
    stop(op, ERR_ABORTED);
    for (struct client_op *child = LIST_FIRST(&op->children), *next; child; child = next) {
        next = LIST_NEXT(child, sibling);
        client_op_free(child);
    }

    if (op->type->release) {
        op->type->release(op);
    }
    if (op->runnable) {
        TAILQ_REMOVE(&client->runnable, op, run_link);
    }
    forget_ready(op);
    LIST_REMOVE(op, sibling);
    client->timers_reserved -= OP_TIMERS;
    free(op->error);
    free(op->warning);
    free(op);
}

bool client_op_replace(struct client_op *op, struct client_op **slot, struct client_op *child) {
    client_op_free(*slot);
    *slot = child;
    if (!child) {
        client_op_fail_as(op, NULL);
    }
    return child != NULL;
}

bool client_op_await(struct client_op *op, const struct client_op *child) {
    if (child->status < 0) {
        client_op_fail_as(op, child);
    }
    return child->status == 0;
}
