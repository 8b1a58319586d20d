#include "node/service/local.h"

#include <bsd/sys/queue.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/wire/client_reader.h"

#define KEPT_SHARE 8      /* of the places, one in so many is kept for whoever looks after the node, */
#define KEPT_MAX 64       /* and no more than these */
#define IDLE_MS 1000      /* without a request or a byte, after which a connection may be evicted */
#define ADMIT_RETRY_MS 10 /* between attempts to find a slot for a waiting connection */

struct local_conn {
    struct asker asker;
    struct local_server *server;
    struct net_conn *net;
    TAILQ_ENTRY(local_conn) link;
    struct client_reader reader;
    bool paused;        /* it is not read */
    size_t unsent;      /* of its answers, as far as the server has counted */
    bool closing;       /* net_close was called */
    bool waiting;       /* for a slot: it is in the server's `waiting`, and is not read */
    uint64_t active_ms; /* when it arrived, got its slot or last sent bytes */
};

struct local_server {
    struct service *service;
    const struct clock *clock;
    struct timers *timers;
    struct timer admit_timer; /* runs while connections wait */
    uint32_t conns_max, open; /* closing and waiting ones do not count */
    size_t unsent;            /* of all */
    bool stopped;
    TAILQ_HEAD(, local_conn) conns;   /* whoever was silent for longest is first */
    TAILQ_HEAD(, local_conn) waiting; /* in the order of arrival */
};

/* `closed` follows, and ends what is asked. */
static void conn_close(struct local_conn *c) {
    if (!c->closing) {
        c->closing = true;
        c->server->open--;
        net_close(c->net);
    }
}

static void count_unsent(struct local_conn *c, size_t unsent) {
    CHECK(c->server->unsent >= c->unsent);
    c->server->unsent += unsent - c->unsent;
    c->unsent = unsent;
}

/* ---- the asker -------------------------------------------------------------------------------------------------- */

/* A program that cannot be answered is cut off: it must not take silence for anything else. */
static void conn_answer(struct asker *a, const struct client_message *m, const void *rows, uint32_t count) {
    struct local_conn *c = CONTAINER(a, struct local_conn, asker);
    struct buf b;
    if (c->closing) {
        return;
    }
    buf_init(&b, FRAME_PREFIX_SIZE + FRAME_MAX);
    if (client_schema(m->kind)->rows) {
        client_encode_rows(m, rows, count, &b);
    } else {
        client_encode(m, &b);
    }
    if (b.error || net_send(c->net, b.bytes, b.size)) {
        conn_close(c);
    } else {
        count_unsent(c, net_unsent(c->net));
    }
    buf_release(&b);
}

/* One that is being closed takes nothing more. */
static bool conn_is_full(struct asker *a) {
    const struct local_conn *c = CONTAINER(a, struct local_conn, asker);
    size_t all = c->server->unsent, free = all < LOCAL_UNSENT_ALL ? LOCAL_UNSENT_ALL - all : 0;
    return c->closing || c->unsent > (free < LOCAL_UNSENT_MAX ? free : LOCAL_UNSENT_MAX);
}

static void conn_read(struct asker *a, size_t most) {
    struct local_conn *c = CONTAINER(a, struct local_conn, asker);
    bool was_paused = c->paused;
    c->paused = most == 0;
    if (c->closing) {
        return;
    }
    if (c->paused) {
        net_pause(c->net);
        return;
    }
    net_read_most(c->net, most);
    if (was_paused) {
        net_resume(c->net);
    }
}

static void conn_cut_off(struct asker *a) {
    conn_close(CONTAINER(a, struct local_conn, asker));
}

/* ---- events of the net port ------------------------------------------------------------------------------------- */

static int conn_message(void *ctx, const struct client_message *m) {
    struct local_conn *c = ctx;
    if (c->closing) {
        return ERR_CLOSED; /* by an answer to a message of the same read */
    }
    if (!c->asker.request && !c->asker.streams && net_unsent(c->net) > LOCAL_UNSENT_MAX) {
        return ERR_PROTOCOL; /* it asks on without reading what it asked for: answers must not pile up */
    }
    return asker_says(&c->asker, m);
}

static void conn_received(void *owner, struct net_conn *net, const uint8_t *bytes, size_t size) {
    struct local_conn *c = owner;
    struct local_server *s = c->server;
    (void)net;
    if (c->closing || s->stopped) {
        return;
    }
    CHECK(!c->waiting);
    c->active_ms = clock_now_ms(s->clock);
    TAILQ_REMOVE(&s->conns, c, link);
    TAILQ_INSERT_TAIL(&s->conns, c, link);
    if (client_reader_add(&c->reader, bytes, size, conn_message, c)) {
        conn_close(c);
    } else {
        asker_heard(&c->asker, c->reader.frames.partial.size);
    }
}

static void conn_drained(void *owner, struct net_conn *net) {
    struct local_conn *c = owner;
    (void)net;
    count_unsent(c, 0);
    asker_drained(&c->asker);
}

static void conn_free(struct local_conn *c) {
    struct local_server *s = c->server;
    count_unsent(c, 0);
    if (c->waiting) {
        TAILQ_REMOVE(&s->waiting, c, link);
    } else {
        TAILQ_REMOVE(&s->conns, c, link);
    }
    client_reader_release(&c->reader);
    free(c);
}

static void conn_closed(void *owner, struct net_conn *net, int status) {
    struct local_conn *c = owner;
    (void)net;
    (void)status;
    c->server->open -= !c->closing && !c->waiting;
    c->closing = true;
    asker_gone(&c->asker);
    conn_free(c);
}

/* ---- slots ------------------------------------------------------------------------------------------------------ */

static uint32_t ordinary_slots(const struct local_server *s) {
    uint32_t share = s->conns_max / KEPT_SHARE;
    return s->conns_max - (share < KEPT_MAX ? share : KEPT_MAX);
}

/* Closes idle connections, oldest first, until an ordinary slot is free. A connection that was active within IDLE_MS
 * stays, because its next request may be in the socket. Returns true if only such connections prevent a free slot. */
static bool evict_idle(struct local_server *s, uint64_t now_ms) {
    struct local_conn *c;
    TAILQ_FOREACH(c, &s->conns, link) {
        if (s->open < ordinary_slots(s)) {
            break;
        }
        if (c->closing || c->asker.request || net_unsent(c->net) > 0) {
            continue;
        }
        if (now_ms < c->active_ms + IDLE_MS) {
            return true;
        }
        conn_close(c);
    }
    return false;
}

/* Gives the connection an ordinary slot, or else one of the operator's, or else closes it. */
static void conn_admit(struct local_conn *c, uint64_t now_ms) {
    struct local_server *s = c->server;
    CHECK(c->waiting && !c->closing);
    TAILQ_REMOVE(&s->waiting, c, link);
    TAILQ_INSERT_TAIL(&s->conns, c, link);
    c->waiting = false;
    c->active_ms = now_ms;
    c->asker.crowded = s->open >= ordinary_slots(s);
    s->open++;
    if (s->open > s->conns_max) {
        conn_close(c);
    } else {
        net_resume(c->net);
    }
}

/* A new connection waits at most IDLE_MS: by then each connection ahead of it has been active or can be evicted.
 * Without the wait, a burst of idle connections would lock out the clients that arrive just behind it. */
static void admit_waiting(struct local_server *s) {
    uint64_t now_ms = clock_now_ms(s->clock);
    struct local_conn *c;
    while (!s->stopped && (c = TAILQ_FIRST(&s->waiting)) != NULL) {
        if (evict_idle(s, now_ms) && now_ms < c->active_ms + IDLE_MS) {
            timer_start(s->timers, &s->admit_timer, now_ms + ADMIT_RETRY_MS);
            return;
        }
        conn_admit(c, now_ms);
    }
}

static void admit_timer_fire(struct timer *t) {
    admit_waiting(CONTAINER(t, struct local_server, admit_timer));
}

void local_server_accepted(struct local_server *s, struct net_conn *net) {
    static const struct net_handler handler = {
        .received = conn_received, .drained = conn_drained, .closed = conn_closed};
    static const struct asker_events events = {
        .answer = conn_answer, .is_full = conn_is_full, .read = conn_read, .cut_off = conn_cut_off};
    struct local_conn *c = s->stopped ? NULL : calloc(1, sizeof(*c));
    if (!c) {
        return; /* the port closes it */
    }
    c->server = s;
    c->net = net;
    client_reader_init(&c->reader);
    asker_init(&c->asker, s->service, &events, RIGHT_ALL); /* the socket is its owner's alone */
    c->asker.watches_max = SERVICE_WATCHES_OF(ordinary_slots(s));
    c->active_ms = clock_now_ms(s->clock);
    c->waiting = true;
    TAILQ_INSERT_TAIL(&s->waiting, c, link);
    net_set_owner(net, &handler, c);
    net_pause(net);
    admit_waiting(s);
}

/* ---- life ------------------------------------------------------------------------------------------------------- */

int local_server_new(struct service *service, const struct clock *clock, uint32_t conns_max,
                     struct local_server **ret_server) {
    struct local_server *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->service = service;
    s->clock = clock;
    s->timers = service_timers(service);
    s->admit_timer.fire = admit_timer_fire;
    s->conns_max = conns_max > 0 ? conns_max : LOCAL_CONNS_MAX;
    TAILQ_INIT(&s->conns);
    TAILQ_INIT(&s->waiting);
    *ret_server = s;
    return 0;
}

void local_server_stop(struct local_server *s) {
    s->stopped = true;
}

void local_server_free(struct local_server *s) {
    if (!s) {
        return;
    }
    while (!TAILQ_EMPTY(&s->conns)) {
        conn_free(TAILQ_FIRST(&s->conns));
    }
    while (!TAILQ_EMPTY(&s->waiting)) {
        conn_free(TAILQ_FIRST(&s->waiting));
    }
    timer_stop(s->timers, &s->admit_timer);
    free(s);
}
