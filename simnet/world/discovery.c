/* The net port's discovery functions: LAN broadcast datagrams, and DNS look-ups of SIM_DOMAIN. */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/base/container.h"
#include "simnet/world/internal.h"

#define DELAY_US 300
#define RESPONSE_US (20 * SIM_MS)

struct datagram {
    struct event event;
    struct sim *sim;
    uint32_t from; /* Sending host, or 0 for a DNS response, whose bytes are an address. */
    size_t size;
    TAILQ_ENTRY(datagram) link;
    uint8_t bytes[NET_DISCOVERY_MAX];
};

void sim_enable_lan(struct sim *s) {
    s->near = true;
}

void sim_enable_dns(struct sim *s) {
    s->named = true;
}

static void datagram_free(struct datagram *d) {
    TAILQ_REMOVE(&d->sim->datagrams, d, link);
    free(d);
}

static void arrive(struct event *e) {
    struct datagram *d = CONTAINER(e, struct datagram, event);
    struct sim *s = d->sim;
    const struct sim_host *h = &s->hosts[e->host - 1];
    bool there = h->up && h->net && h->place != 0;
    if (there && d->from == 0 && h->net->found) {
        sim_record_event(s, SIM_RECEIVED, e->host, 0, d->bytes, d->size);
        h->net->found(h->net->found_ctx, (const char *)d->bytes);
    } else if (there && d->from != 0 && h->net->on_discovery &&
               (d->from == e->host || !sim_path(s, d->from, e->host)->blocked)) {
        sim_record_event(s, SIM_RECEIVED, e->host, d->from, d->bytes, d->size);
        h->net->on_discovery(h->net->discovery_ctx, d->bytes, d->size);
    }
    datagram_free(d);
}

static void send_datagram(struct sim *s, uint32_t from, uint32_t to, uint64_t delay_us, const void *bytes,
                          size_t size) {
    struct datagram *d = calloc(1, sizeof(*d));
    CHECK(d && size <= sizeof(d->bytes));
    d->event = (struct event){.fire = arrive, .host = to};
    d->sim = s;
    d->from = from;
    d->size = size;
    memcpy(d->bytes, bytes, size);
    TAILQ_INSERT_TAIL(&s->datagrams, d, link);
    events_add(&s->events, &d->event, s->now_us + delay_us);
}

void net_discovery_listen(struct net *n, net_discovery_cb *on_datagram, void *ctx) {
    CHECK(n->host && on_datagram);
    n->on_discovery = on_datagram;
    n->discovery_ctx = ctx;
}

void net_discovery_send(struct net *n, const uint8_t *bytes, size_t size) {
    struct sim *s = n->sim;
    CHECK(n->on_discovery && size <= NET_DISCOVERY_MAX);
    for (uint32_t to = 1; s->near && !n->dead && n->host->place != 0 && to <= s->host_count; to++) {
        if (s->hosts[to - 1].router == n->host->router) {
            send_datagram(s, n->host->number, to, DELAY_US, bytes, size);
        }
    }
}

/* The simulated DNS records are always current. Each host's address arrives as a separate response. */
void net_find(struct net *n, const char *domain, net_found_cb *found, net_not_found_cb *not_found, void *ctx) {
    struct sim *s = n->sim;
    CHECK(n->host && found && not_found);
    n->found = found;
    n->found_ctx = ctx;
    for (uint32_t i = 0; s->named && strcmp(domain, SIM_DOMAIN) == 0 && !n->dead && i < s->host_count; i++) {
        send_datagram(s, 0, n->host->number, RESPONSE_US, s->hosts[i].addr, strlen(s->hosts[i].addr) + 1);
    }
}

void sim_datagrams_release(struct sim *s) {
    while (!TAILQ_EMPTY(&s->datagrams)) {
        datagram_free(TAILQ_FIRST(&s->datagrams));
    }
}
