/* The network port: its creation, and the timer and loop callbacks that all connections and listeners share. */
#include "node/port/net.h"

#include <stdlib.h>

#include "crypto/aligned.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/uv/net_internal.h"
#include "node/uv/uv_ports_internal.h"

/* --- deadlines -------------------------------------------------------------------------------------------------- */

/* Whether any queued bytes were sent since the last call. */
static bool conn_made_progress(struct net_conn *c) {
    size_t left = c->unsent - c->in_flight + uv_stream_get_write_queue_size(&c->handle.stream);
    bool less = left < c->left;
    c->left = left;
    return less;
}

/* A closing connection gets a limited number of further periods, as long as it makes progress. */
static void conn_on_close_deadline(struct net_conn *c) {
    if (!conn_made_progress(c)) {
        conn_destroy(c, 0);
        return;
    }
    c->close_periods++;
    if (c->close_periods < NET_CLOSE_PERIODS) {
        conn_set_deadline(c, &c->net->closings, NET_CLOSE_MS);
    } else {
        conn_destroy(c, 0);
    }
}

static void conn_on_deadline(struct net_conn *c) {
    if (c->state == CONN_OPEN) {
        conn_flush(c);
    } else if (c->state == CONN_CONNECTING) {
        conn_attempt_failed(c, UV_ETIMEDOUT);
    } else if (c->state == CONN_FLUSHING) {
        conn_on_close_deadline(c);
    } else {
        conn_destroy(c, c->state == CONN_RESOLVING ? ERR_UNREACHABLE : 0);
    }
}

void net_on_timer(uv_timer_t *timer) {
    struct net *n = timer->data;
    CHECK(n->magic == NET_MAGIC);
    uint64_t now = uv_now(n->loop);
    struct conn_queue *queues[] = {&n->attempts, &n->closings, &n->throttled};
    for (size_t i = 0; i < COUNT_OF(queues); i++) {
        struct net_conn *c;
        while ((c = TAILQ_FIRST(queues[i])) != NULL && c->deadline_ms <= now) {
            conn_clear_deadline(c);
            conn_on_deadline(c);
        }
    }
    struct net_listener *l;
    SLIST_FOREACH(l, &n->listeners, link) {
        if (l->starved) {
            listener_accept(l);
        }
    }
    net_arm(n);
}

/* --- sending ---------------------------------------------------------------------------------------------------- */

static void net_on_idle(uv_idle_t *idle) {
    (void)idle; /* an active idle handle only has to keep the poll from blocking */
}

/*
 * Sends the bytes queued during this loop iteration, normally with one system call per connection. Bytes that a
 * `drained` callback queues here wait for the next iteration, so that a fast receiver cannot monopolize the loop.
 */
static void net_on_prepare(uv_prepare_t *prepare) {
    struct net *n = prepare->data;
    CHECK(n->magic == NET_MAGIC);
    for (uint32_t left = n->turn_count; left > 0 && !TAILQ_EMPTY(&n->turn); left--) {
        struct net_conn *c = TAILQ_FIRST(&n->turn);
        TAILQ_REMOVE(&n->turn, c, turn_link);
        n->turn_count--;
        c->in_turn = false;
        conn_flush(c);
    }
    if (TAILQ_EMPTY(&n->turn)) {
        CHECK(uv_idle_stop(&n->idle) == 0);
    } else {
        CHECK(uv_idle_start(&n->idle, net_on_idle) == 0);
    }
}

/* --- the port --------------------------------------------------------------------------------------------------- */

int net_new(uv_loop_t *loop, unsigned cores, struct net **ret_net) {
    CHECK(loop);
    struct net *n = calloc(1, sizeof(*n));
    if (!n) {
        return ERR_NOMEM;
    }
    /* The kernel copies from the start of pages. On AMD Zen 3, that is nine times slower if the destination lies 1 to
     * 31 bytes into a page, as a large block of malloc does. */
    n->read_buffer = aligned_new(NET_READ_ALIGNMENT, NET_READ_MAX);
    if (!n->read_buffer) {
        free(n);
        return ERR_NOMEM;
    }

    n->magic = NET_MAGIC;
    n->loop = loop;
    net_limit(n, NET_CONNS_MAX, NET_CONNS_MAX);
    TAILQ_INIT(&n->conns);
    TAILQ_INIT(&n->turn);
    TAILQ_INIT(&n->attempts);
    TAILQ_INIT(&n->closings);
    TAILQ_INIT(&n->throttled);
    SLIST_INIT(&n->listeners);

    workers_init(&n->workers, loop, cores);
    CHECK(uv_prepare_init(loop, &n->prepare) == 0);
    CHECK(uv_idle_init(loop, &n->idle) == 0);
    CHECK(uv_timer_init(loop, &n->timer) == 0);
    n->prepare.data = n;
    n->timer.data = n;
    CHECK(uv_prepare_start(&n->prepare, net_on_prepare) == 0);
    *ret_net = n;
    return 0;
}

void net_limit(struct net *n, uint32_t conns_max, uint32_t locals_max) {
    CHECK(n->magic == NET_MAGIC);
    CHECK(locals_max > 0 && locals_max <= conns_max && conns_max <= NET_CONNS_MAX);
    n->conns_max = conns_max;
    n->locals_max = locals_max;
}

void net_set_send_rate(struct net *n, uint64_t rate) {
    CHECK(n->magic == NET_MAGIC);
    n->throttle = (struct throttle){.rate = rate};
}

void net_share_local(struct net *n, gid_t group) {
    CHECK(n->magic == NET_MAGIC && n->listener_count == 0);
    n->local_shared = true;
    n->local_group = group;
}

void net_disable_discovery(struct net *n) {
    CHECK(n->magic == NET_MAGIC && !n->discovery.cb);
    n->discovery.disabled = true;
}

void net_shut(struct net *n) {
    CHECK(n->magic == NET_MAGIC);
    if (n->shut) {
        return;
    }
    n->shut = true;
    struct net_conn *c;
    TAILQ_FOREACH(c, &n->conns, link) {
        if (c->state < CONN_CLOSING) {
            conn_destroy(c, 0);
        }
    }
    struct net_listener *l;
    SLIST_FOREACH(l, &n->listeners, link) {
        uv_close(&l->handle.base, NULL);
    }
    net_discovery_shut(n);
    net_find_shut(n);
    workers_shut(&n->workers);
    uv_close((uv_handle_t *)&n->prepare, NULL);
    uv_close((uv_handle_t *)&n->idle, NULL);
    uv_close((uv_handle_t *)&n->timer, NULL);
}

void net_free(struct net *n) {
    CHECK(n->magic == NET_MAGIC && n->shut);
    CHECK(TAILQ_EMPTY(&n->conns) && n->conn_count == 0);
    while (!SLIST_EMPTY(&n->listeners)) {
        struct net_listener *l = SLIST_FIRST(&n->listeners);
        SLIST_REMOVE_HEAD(&n->listeners, link);
        free(l);
    }
    while (n->spare_count > 0) {
        free(n->spare[--n->spare_count]);
    }
    workers_release(&n->workers);
    aligned_free(n->read_buffer);
    n->magic = 0;
    free(n);
}
