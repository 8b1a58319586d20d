#include "node/service/local.h"

#include <bsd/sys/queue.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/wire/client_reader.h"

#define KEPT_SHARE 8  /* of the places, one in so many is kept for whoever looks after the node, */
#define KEPT_MAX 64   /* and no more than these */
#define FRESH_MS 1000 /* in which whoever came will have asked something */

struct local_conn {
    struct asker asker;
    struct local_server *server;
    struct net_conn *net;
    TAILQ_ENTRY(local_conn) link;
    struct client_reader reader;
    bool paused;   /* it is not read */
    size_t unsent; /* of its answers, as far as the server has counted */
    bool closing;  /* net_close was called */
    bool heard;
    uint64_t since_ms;
};

struct local_server {
    struct service *service;
    const struct clock *clock;
    uint32_t conns_max, open; /* closing ones do not count */
    size_t unsent;            /* of all */
    bool stopped;
    TAILQ_HEAD(, local_conn) conns; /* whoever was silent for longest is first */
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
    c->heard = true;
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
    TAILQ_REMOVE(&s->conns, c, link);
    client_reader_release(&c->reader);
    free(c);
}

static void conn_closed(void *owner, struct net_conn *net, int status) {
    struct local_conn *c = owner;
    (void)net;
    (void)status;
    c->server->open -= !c->closing;
    c->closing = true;
    asker_gone(&c->asker);
    conn_free(c);
}

/* Whoever asks nothing and has been silent for longest makes place for somebody who comes: but not one that came just
 * now, and whose question may be in the socket. */
static void make_places(struct local_server *s, uint32_t most) {
    struct local_conn *c;
    uint64_t now = clock_now_ms(s->clock);
    TAILQ_FOREACH(c, &s->conns, link) {
        bool asks = c->asker.request || (!c->heard && now < c->since_ms + FRESH_MS);
        if (s->open < most) {
            break;
        }
        if (!c->closing && !asks && net_unsent(c->net) == 0) {
            conn_close(c);
        }
    }
}

void local_server_accepted(struct local_server *s, struct net_conn *net) {
    static const struct net_handler handler = {
        .received = conn_received, .drained = conn_drained, .closed = conn_closed};
    static const struct asker_events events = {
        .answer = conn_answer, .is_full = conn_is_full, .read = conn_read, .cut_off = conn_cut_off};
    uint32_t share = s->conns_max / KEPT_SHARE, kept = share < KEPT_MAX ? share : KEPT_MAX;
    make_places(s, s->conns_max - kept);
    bool room = s->open < s->conns_max && !s->stopped;
    struct local_conn *c = room ? calloc(1, sizeof(*c)) : NULL;
    if (!c) {
        return; /* the port closes it */
    }
    c->server = s;
    c->net = net;
    client_reader_init(&c->reader);
    asker_init(&c->asker, s->service, &events, RIGHT_ALL); /* the socket is its owner's alone */
    c->asker.crowded = s->open >= s->conns_max - kept;
    c->asker.watches_max = SERVICE_WATCHES_OF(s->conns_max - kept);
    c->since_ms = clock_now_ms(s->clock);
    TAILQ_INSERT_TAIL(&s->conns, c, link);
    s->open++;
    net_set_owner(net, &handler, c);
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
    s->conns_max = conns_max > 0 ? conns_max : LOCAL_CONNS_MAX;
    TAILQ_INIT(&s->conns);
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
    free(s);
}
