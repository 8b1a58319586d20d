/*
 * Verifies that a node's key responds at its advertised address. A probe is one handshake, with no messages after it.
 */
#include <string.h>

#include "node/base/container.h"
#include "node/peers/internal.h"

#define PROBE_MS 3000 /* retry for this long, because a connection can fail for unrelated reasons */
#define PROBE_PAUSE_MS 250

static void probe_dial(struct peers_probe *probe);

static void probe_fire(struct timer *timer) {
    struct peers_probe *probe = CONTAINER(timer, struct peers_probe, timer);
    if (clock_now_ms(probe->peers->params.clock) >= probe->until_ms) {
        probe->done(probe, ERR_NOT_THERE);
    } else {
        probe_dial(probe);
    }
}

static void try_again(struct peers_probe *probe) {
    struct peers *p = probe->peers;
    timer_start(p->params.timers, &probe->timer, clock_now_ms(p->params.clock) + PROBE_PAUSE_MS);
}

static int probe_opened(struct link *link, const struct hello *hello, const uint8_t *key) {
    struct peers_probe *probe = link->ctx;
    (void)hello;
    if (memcmp(probe->dh, key, sizeof(probe->dh)) != 0) {
        return ERR_AUTH;
    }
    probe->met = true;
    link_open_as(link, LINK_PROBING, FRAME_UNAUTHENTICATED_MAX);
    link_close(link, NULL);
    return 0;
}

static int probe_frame(struct link *link, enum peer_kind kind, const uint8_t *frame, size_t size) {
    (void)link;
    (void)kind;
    (void)frame;
    (void)size;
    return ERR_PROTOCOL;
}

static void probe_closed(struct link *link, int status) {
    struct peers_probe *probe = link->ctx;
    (void)status;
    if (probe->met) {
        probe->done(probe, 0);
    } else {
        try_again(probe);
    }
}

static const struct link_events probe_events = {.opened = probe_opened, .frame = probe_frame, .closed = probe_closed};

static void probe_dial(struct peers_probe *probe) {
    struct link *link;
    if (link_dial(probe->peers, probe->addr, &probe_events, &link)) {
        try_again(probe);
        return;
    }
    link->role = LINK_PROBING;
    link->ctx = probe;
    memcpy(link->called, probe->dh, sizeof(link->called));
}

void peers_probe(struct peers *p, struct peers_probe *probe, const struct member *row,
                 void (*done)(struct peers_probe *probe, int status)) {
    *probe = (struct peers_probe){
        .peers = p, .done = done, .timer = {.fire = probe_fire}, .until_ms = clock_now_ms(p->params.clock) + PROBE_MS};
    memcpy(probe->dh, row->dh, sizeof(probe->dh));
    memcpy(probe->addr, row->addr, sizeof(probe->addr));
    probe_dial(probe);
}
