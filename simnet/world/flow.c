/*
 * One direction of a TCP-like connection. Bytes are sent within a window, delayed by the path and delivered in order.
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "simnet/world/stream.h"

#define SIM_RESEND_US (200 * SIM_MS)
#define SIM_RESENDS_MAX 6
#define SIM_BYTES_PER_US 125 /* 1 Gbit/s. */
#define SIM_LOCAL_US 15
#define SIM_LOCAL_JITTER_US 15
#define SIM_LOCAL_BYTES_PER_US 2000
#define SIM_RETRY_US_MAX (60 * SIM_SECOND) /* Longest retransmission backoff after a path reopens. */

static struct path *stream_path(const struct stream *st, const struct net_conn *from) {
    const struct net_conn *to = from == &st->ends[0] ? &st->ends[1] : &st->ends[0];
    return st->kind == NET_LOCAL ? NULL : sim_path(st->sim, from->host, to->host);
}

/* Returns NULL for a local client. */
static const struct sim_link *stream_link(const struct stream *st, const struct net_conn *from) {
    if (st->kind != NET_LOCAL) {
        return &stream_path(st, from)->link;
    }
    return st->port != 0 ? &st->sim->hosts[st->ends[1].host - 1].client_link : NULL;
}

bool stream_blocked(const struct stream *st, const struct net_conn *from) {
    const struct net_conn *to = from == &st->ends[0] ? &st->ends[1] : &st->ends[0];
    const struct path *p = stream_path(st, from);
    return p && (p->blocked || !st->sim->hosts[to->host - 1].powered || st->forgotten || stream_has_moved(st));
}

uint64_t stream_clogged_until(const struct stream *st, const struct net_conn *from) {
    const struct path *p = stream_path(st, from);
    return p && p->clogged_until_us > st->sim->now_us ? p->clogged_until_us : 0;
}

uint64_t stream_delay(struct stream *st, const struct net_conn *from, size_t size) {
    struct path *p = stream_path(st, from);
    if (!p) {
        return SIM_LOCAL_US + prng_exponential(prng_at(&st->sim->local_prng, st->sim->now_us), SIM_LOCAL_JITTER_US) +
               size / SIM_LOCAL_BYTES_PER_US + (st->port != 0 ? stream_link(st, from)->delay_us : 0);
    }
    uint64_t delay = p->link.delay_us + prng_exponential(prng_at(&p->delay, st->sim->now_us), p->link.jitter_us) +
                     size / SIM_BYTES_PER_US;
    uint64_t resend = SIM_RESEND_US;
    for (int i = 0; i < SIM_RESENDS_MAX && prng_chance(prng_at(&p->loss, st->sim->now_us), p->link.loss_millionths);
         i++) {
        delay += resend;
        resend *= 2;
    }
    return delay;
}

/* ---- sending ----------------------------------------------------------------------------------------------------- */

static void segment_free(struct segment *g) {
    free(g->bytes);
    free(g);
}

static struct segment *segment_new(struct flow *f, size_t size, uint64_t now_us) {
    struct segment *g = calloc(1, sizeof(*g));
    CHECK(g);
    g->capacity = size < 512 ? 512 : size;
    g->bytes = malloc(g->capacity);
    CHECK(g->bytes);
    g->made_us = now_us;
    STAILQ_INSERT_TAIL(&f->segments, g, next);
    if (!f->waiting) {
        f->waiting = g;
    }
    return g;
}

/* Returns the segment for the next bytes: the last one if it was created at this instant and they fit, or a new one. */
static struct segment *segment_for(struct flow *f, size_t size, uint64_t now_us) {
    struct segment *g = STAILQ_LAST(&f->segments, segment, next);
    if (!g || g->made_us != now_us || g->taken > 0 || g->size + size > SIM_SEGMENT_MAX) {
        return segment_new(f, size, now_us);
    }
    if (g->size + size > g->capacity) {
        size_t capacity = g->capacity * 2 > g->size + size ? g->capacity * 2 : g->size + size;
        uint8_t *bytes = realloc(g->bytes, capacity);
        CHECK(bytes);
        g->bytes = bytes;
        g->capacity = capacity;
    }
    return g;
}

static uint64_t transmission_us(const struct net_conn *from, size_t size) {
    const struct sim_link *link = stream_link(from->stream, from);
    return link && link->bytes_per_ms > 0 ? (uint64_t)size * SIM_MS / link->bytes_per_ms : 0;
}

/* Returns the delay for these bytes by the node's send rate. Only bulk connections are charged. */
static uint64_t throttle_us(const struct net_conn *from, size_t size) {
    const uint64_t now_ms = from->stream->sim->now_us / SIM_MS;
    if (!from->bulk || !from->net) {
        return 0;
    }
    throttle_charge(&from->net->throttle, now_ms, size);
    return throttle_wait_ms(&from->net->throttle, now_ms) * SIM_MS;
}

static void launch(struct net_conn *from, struct segment *g) {
    struct flow *f = &from->out;
    struct stream *st = from->stream;
    uint64_t at = st->sim->now_us + throttle_us(from, g->size) + stream_delay(st, from, g->size) + 1;
    struct path *p = stream_path(st, from);
    g->at_us = at > f->last_at_us ? at : f->last_at_us;
    g->at_us += transmission_us(from, g->size);
    CHECK(g->at_us > 0);
    f->last_at_us = g->at_us;
    f->flying += g->size;
    f->unsent -= g->size;
    f->waiting = STAILQ_NEXT(g, next);
    if (p && prng_chance(prng_at(&p->loss, st->sim->now_us), p->link.reset_millionths)) {
        end_fail(from, ERR_IO, g->at_us);
        end_fail(end_peer(from), ERR_IO, g->at_us);
    }
}

/* Returns whether data or the FIN is in flight. */
static bool pending(const struct flow *f) {
    const struct segment *first = STAILQ_FIRST(&f->segments);
    return first ? first->at_us != 0 : f->fin;
}

static void schedule_arrival(struct net_conn *from) {
    struct flow *f = &from->out;
    struct sim *s = from->stream->sim;
    const struct segment *first = STAILQ_FIRST(&f->segments);
    if (!pending(f) || f->stalled || f->held || f->arrive.slot != 0 || end_peer(from)->state == END_NONE) {
        return;
    }
    uint64_t at = first ? first->at_us : f->last_at_us;
    events_add(&s->events, &f->arrive, at > s->now_us ? at : s->now_us + 1);
}

void flow_push(struct net_conn *from) {
    struct flow *f = &from->out;
    struct sim *s = from->stream->sim;
    while (f->waiting && f->flying < SIM_WINDOW && from->state != END_CONNECTING) {
        launch(from, f->waiting);
    }
    if (f->unsent > 0) {
        from->backed_up = true;
    } else if (from->backed_up) {
        from->backed_up = false;
        if (from->state == END_OPEN) {
            events_add(&s->events, &from->drained, s->now_us + SIM_TURN_US);
        } else if (from->state == END_CLOSING) {
            end_fail(from, 0, s->now_us + SIM_TURN_US);
        }
    }
    schedule_arrival(from);
}

uint8_t *flow_extend(struct net_conn *from, size_t size) {
    struct flow *f = &from->out;
    CHECK(!f->fin);
    CHECK(f->unsent + size <= SIM_UNSENT_MAX);
    struct segment *g = segment_for(f, size, from->stream->sim->now_us);
    uint8_t *buffer = g->bytes + g->size;
    g->size += size;
    if (g->at_us == 0) {
        f->unsent += size;
    } else {
        f->flying += size;
        (void)throttle_us(from, size);
        f->last_at_us += transmission_us(from, size); /* Delays the next segment. */
    }
    flow_push(from);
    return buffer;
}

void flow_append(struct net_conn *from, const uint8_t *bytes, size_t size) {
    while (size > 0) {
        size_t part = size < SIM_SEGMENT_MAX ? size : SIM_SEGMENT_MAX;
        memcpy(flow_extend(from, part), bytes, part);
        bytes += part;
        size -= part;
    }
}

/* Discards the bytes that are not yet in flight. */
static void drop_unsent(struct flow *f) {
    struct segment *g;
    while ((g = f->waiting) != NULL) {
        f->waiting = STAILQ_NEXT(g, next);
        f->unsent -= g->size;
        STAILQ_REMOVE(&f->segments, g, segment, next);
        segment_free(g);
    }
    CHECK(f->unsent == 0);
}

void flow_finish(struct net_conn *from) {
    struct flow *f = &from->out;
    struct stream *st = from->stream;
    if (!f->fin) {
        f->fin = true;
        uint64_t at = st->sim->now_us + stream_delay(st, from, 0);
        f->last_at_us = at > f->last_at_us ? at : f->last_at_us;
    }
    schedule_arrival(from);
}

void flow_cut(struct net_conn *from, bool silently) {
    drop_unsent(&from->out);
    from->out.unattended = silently;
    if (!silently) {
        flow_finish(from);
    } else if (from->out.stalled || STAILQ_EMPTY(&from->out.segments)) {
        flow_drop(from);
    }
}

void flow_drop(struct net_conn *from) {
    struct flow *f = &from->out;
    struct segment *g;
    while ((g = STAILQ_FIRST(&f->segments)) != NULL) {
        STAILQ_REMOVE_HEAD(&f->segments, next);
        segment_free(g);
    }
    f->waiting = NULL;
    f->unsent = 0;
    f->flying = 0;
    f->unacknowledged = 0;
    f->fin = false;
    f->stalled = false;
    f->held = false;
    events_cancel(&from->stream->sim->events, &f->arrive);
}

/* ---- delivery ---------------------------------------------------------------------------------------------------- */

static void stall_arm(struct net_conn *from) {
    struct sim *s = from->stream->sim;
    if ((from->state == END_OPEN || from->state == END_CLOSING) && from->stall.slot == 0) {
        events_add(&s->events, &from->stall, s->now_us + (from->stall_us ? from->stall_us : from->stream->timeout_us));
    }
}

/* Acknowledges `size` more bytes to the sender. While the return path is blocked, the stall timer runs instead. */
static void acknowledge(struct net_conn *from, size_t size) {
    struct flow *f = &from->out;
    f->unacknowledged += size;
    if (stream_blocked(from->stream, end_peer(from))) {
        stall_arm(from);
        return;
    }
    CHECK(f->flying >= f->unacknowledged);
    f->flying -= f->unacknowledged;
    f->unacknowledged = 0;
    events_cancel(&from->stream->sim->events, &from->stall);
    flow_push(from);
}

static void garble(struct stream *st, const struct net_conn *from, uint8_t *bytes, size_t size) {
    struct path *p = stream_path(st, from);
    if (p && p->link.garble_millionths > 0 &&
        prng_chance(prng_at(&p->loss, st->sim->now_us), p->link.garble_millionths)) {
        uint64_t bit = prng_below(prng_at(&p->loss, st->sim->now_us), (uint64_t)size * 8);
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
}

static void deliver(struct net_conn *from, struct net_conn *to) {
    struct flow *f = &from->out;
    struct sim *s = from->stream->sim;
    struct segment *g = STAILQ_FIRST(&f->segments);
    size_t size = g->size - g->taken;
    CHECK(g->at_us != 0 && size > 0);
    size = to->read_most > 0 && to->read_most < size ? to->read_most : size;
    if (prng_chance(prng_at(&s->stream_prng, s->now_us), SIM_CUT_MILLIONTHS)) {
        size = 1 + prng_below(prng_at(&s->stream_prng, s->now_us), size);
    }
    uint8_t *bytes = g->bytes + g->taken;
    garble(from->stream, from, bytes, size);
    g->taken += size;
    bool finished = g->taken == g->size;
    if (finished) {
        STAILQ_REMOVE_HEAD(&f->segments, next);
    }
    acknowledge(from, size);
    schedule_arrival(from);
    if (to->state == END_OPEN) {
        sim_record_event(s, SIM_RECEIVED, to->host, from->host, bytes, size);
        if (to->handler->decode) {
            (void)to->handler->decode(to->owner, bytes, size);
            to->handler->decoded(to->owner, to, size);
        } else {
            to->handler->received(to->owner, to, bytes, size);
        }
    }
    if (finished) {
        segment_free(g);
    }
}

static bool drops_next(const struct net_conn *from) {
    const struct path *p = stream_path(from->stream, from);
    const struct segment *g = STAILQ_FIRST(&from->out.segments);
    return stream_blocked(from->stream, from) || (p && g && p->packet_max > 0 && g->size > p->packet_max);
}

static void flow_arrive(struct event *e) {
    struct flow *f = CONTAINER(e, struct flow, arrive);
    struct net_conn *from = CONTAINER(f, struct net_conn, out);
    struct net_conn *to = end_peer(from);
    struct stream *st = from->stream;
    struct sim *s = st->sim;
    uint64_t clogged_until = stream_clogged_until(st, from);
    if (to->state == END_CONNECTING || to->paused) {
        f->held = true;
    } else if (drops_next(from) && f->unattended) {
        flow_drop(from);
    } else if (drops_next(from)) {
        f->stalled = true;
        f->stalled_us = s->now_us;
        stall_arm(from);
    } else if (clogged_until > 0) {
        events_add(&s->events, e, clogged_until);
    } else if (to->state == END_CLOSED && s->now_us >= to->lingers_until_us) {
        /* The kernel resets a connection whose socket is gone. */
        flow_drop(from);
        end_fail(from, ERR_IO, s->now_us + stream_delay(st, to, 0));
    } else if (!STAILQ_EMPTY(&f->segments)) {
        deliver(from, to);
    } else {
        CHECK(f->fin);
        end_fail(to, ERR_CLOSED, s->now_us);
    }
}

void flow_init(struct net_conn *from, uint32_t to_host) {
    struct flow *f = &from->out;
    *f = (struct flow){0};
    STAILQ_INIT(&f->segments);
    sim_event_init(&f->arrive, flow_arrive, to_host);
}

/* Models TCP keepalive: an idle connection also times out when its path is blocked. */
static void keep_alive(struct net_conn *from) {
    const struct stream *st = from->stream;
    if (stream_blocked(st, from) || stream_blocked(st, end_peer(from))) {
        stall_arm(from);
    } else if (!from->out.stalled && from->out.unacknowledged == 0) {
        events_cancel(&st->sim->events, &from->stall);
    }
}

void flow_retry(struct net_conn *from) {
    struct flow *f = &from->out;
    struct stream *st = from->stream;
    struct sim *s = st->sim;
    if (f->stalled && !drops_next(from)) {
        /* The retransmission backoff grows with the length of the outage (RFC 6298 §5.5). */
        uint64_t lasted = s->now_us - f->stalled_us;
        uint64_t longest = lasted < SIM_RETRY_US_MAX ? lasted : SIM_RETRY_US_MAX;
        f->stalled = false;
        CHECK(pending(f));
        events_add(&s->events, &f->arrive,
                   s->now_us + 1 + prng_below(prng_at(&s->stream_prng, s->now_us), longest + 1));
    }
    if (f->unacknowledged > 0) {
        acknowledge(from, 0);
    }
    keep_alive(from);
}

void flow_unhold(struct net_conn *from) {
    struct flow *f = &from->out;
    if (f->held) {
        f->held = false;
        schedule_arrival(from);
    }
}
