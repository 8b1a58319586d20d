/* The addresses of the hosts and of their routers, and the host that a dial reaches. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "simnet/world/stream.h"

#define NAME_PLAIN "node"
#define NAME_VPN "vpn"
#define NAME_HOME "10.0.0."
#define NAME_OUTER "198.51.100."

static void format_addr(const char *prefix, uint32_t number, uint16_t port, char *out, size_t size) {
    snprintf(out, size, "%s%u:%u", prefix, (unsigned)number, (unsigned)port);
}

void sim_host_format_addr(const struct sim_host *h, uint16_t port, char *out, size_t size) {
    format_addr(h->home.outer != 0 ? NAME_HOME : NAME_PLAIN, h->place, port, out, size);
}

/* Returns N for a name such as "nodeN", or 0 for any other name. */
static uint32_t place_by_name(const char *name, const char *prefix) {
    char expected[SIM_ADDR_SIZE];
    if (strncmp(name, prefix, strlen(prefix)) != 0) {
        return 0;
    }
    unsigned long place = strtoul(name + strlen(prefix), NULL, 10);
    if (place < 1 || place > UINT32_MAX) {
        return 0;
    }
    snprintf(expected, sizeof(expected), "%s%lu", prefix, place);
    return strcmp(expected, name) == 0 ? (uint32_t)place : 0;
}

/* Returns the number of the host with this address, or 0. */
static uint32_t host_at(const struct sim *s, uint32_t place) {
    for (uint32_t i = 0; place != 0 && i < s->host_count; i++) {
        if (s->hosts[i].place == place) {
            return s->hosts[i].number;
        }
    }
    return 0;
}

static uint32_t host_behind(const struct sim *s, uint32_t outer) {
    for (uint32_t i = 0; outer != 0 && i < s->host_count; i++) {
        if (s->hosts[i].home.outer == outer && s->hosts[i].place != 0) {
            return s->hosts[i].number;
        }
    }
    return 0;
}

/* ---- hosts ------------------------------------------------------------------------------------------------------- */

uint32_t sim_host_place(const struct sim_host *h) {
    return h->place;
}

void sim_host_hide(struct sim_host *h) {
    h->hidden = true;
}

bool sim_host_hidden(const struct sim_host *h) {
    return h->hidden;
}

void sim_host_set_router(struct sim_host *h, uint32_t router) {
    sim_record_event(h->sim, SIM_FAULT, h->number, router, "router", 6);
    h->router = router;
}

uint32_t sim_host_router(const struct sim_host *h) {
    return h->router;
}

void sim_host_set_vpn(struct sim_host *h, bool has_vpn) {
    sim_record_event(h->sim, SIM_FAULT, h->number, has_vpn, "vpn", 3);
    h->has_vpn = has_vpn;
}

void sim_host_readdress(struct sim_host *h, uint32_t place, uint16_t port) {
    CHECK(place == h->place || host_at(h->sim, place) == 0);
    CHECK(port == 0 || !h->up);
    sim_record_event(h->sim, SIM_FAULT, h->number, (uint64_t)place << 16 | port, "readdress", 9);
    h->place = place;
    h->port = port != 0 ? port : h->port;
    sim_host_format_addr(h, h->port, h->addr, sizeof(h->addr));
    sim_net_paths_changed(h->sim);
}

void sim_host_set_home(struct sim_host *h, struct sim_home home) {
    CHECK(h->router != 0 && home.outer != 0);
    CHECK(home.outer == h->home.outer || host_behind(h->sim, home.outer) == 0);
    sim_record_event(h->sim, SIM_FAULT, h->number, (uint64_t)home.outer << 1 | home.is_forwarded, "home", 4);
    h->home = home;
    sim_host_format_addr(h, h->port, h->addr, sizeof(h->addr));
    sim_net_paths_changed(h->sim);
}

struct sim_home sim_host_home(const struct sim_host *h) {
    return h->home;
}

void sim_host_outer_addr(const struct sim_host *h, char out[SIM_ADDR_SIZE]) {
    format_addr(NAME_OUTER, h->home.outer, h->port, out, SIM_ADDR_SIZE);
}

bool sim_host_has_addr(const struct sim_host *h, const char *addr) {
    char outer[SIM_ADDR_SIZE];
    sim_host_outer_addr(h, outer);
    return strcmp(addr, h->addr) == 0 || strcmp(addr, outer) == 0;
}

/* ---- connections ------------------------------------------------------------------------------------------------- */

static bool admits(const struct sim_host *to, const struct sim_host *from, bool is_in_vpn, bool is_outer) {
    if (to->hidden) {
        return false;
    }
    if (is_in_vpn) {
        return to->has_vpn && from->has_vpn;
    }
    if (is_outer) {
        return to->home.is_forwarded && to->router != from->router;
    }
    return to->router == 0 || to->router == from->router;
}

struct sim_route sim_route_to(const struct sim_host *from, const char *name) {
    const struct sim *s = from->sim;
    const uint32_t outer = place_by_name(name, NAME_OUTER), in_vpn = place_by_name(name, NAME_VPN);
    const uint32_t place = in_vpn | place_by_name(name, NAME_PLAIN) | place_by_name(name, NAME_HOME);
    struct sim_route route = {.is_in_vpn = in_vpn != 0, .is_unknown = place == 0 && outer == 0};
    uint32_t to = outer != 0 ? host_behind(s, outer) : host_at(s, place);
    if (to != 0 && sim_path(s, from->number, to)->instead != 0) {
        to = sim_path(s, from->number, to)->instead;
    }
    if (to != 0 && admits(&s->hosts[to - 1], from, route.is_in_vpn, outer != 0)) {
        route.host = to;
    }
    return route;
}

static const struct sim_host *host_of_end(const struct stream *st, int end) {
    return &st->sim->hosts[st->ends[end].host - 1];
}

void stream_bind_route(struct stream *st, struct sim_route route) {
    const bool leaves_lan = !route.is_in_vpn && host_of_end(st, 0)->router != host_of_end(st, 1)->router;
    st->is_in_vpn = route.is_in_vpn;
    for (int i = 0; leaves_lan && i < 2; i++) {
        st->outers[i] = host_of_end(st, i)->home.outer;
    }
}

bool stream_has_moved(const struct stream *st) {
    for (int i = 0; i < 2; i++) {
        const struct sim_host *h = host_of_end(st, i);
        if (h->place == 0 || h->place != st->places[i] || (st->outers[i] != 0 && st->outers[i] != h->home.outer)) {
            return true;
        }
    }
    return false;
}

void stream_name_source(const struct stream *st, uint16_t port, char out[SIM_ADDR_SIZE]) {
    if (st->outers[0] != 0) {
        format_addr(NAME_OUTER, st->outers[0], port, out, SIM_ADDR_SIZE);
    } else if (st->is_in_vpn) {
        format_addr(NAME_VPN, st->places[0], port, out, SIM_ADDR_SIZE);
    } else {
        sim_host_format_addr(host_of_end(st, 0), port, out, SIM_ADDR_SIZE);
    }
}

/* ---- the port ---------------------------------------------------------------------------------------------------- */

static int format_own(const struct net *n, bool is_in_vpn, char out[NET_ADDRESS_SIZE]) {
    if (n->dead || !n->accept[NET_PEER].cb || n->host->place == 0) {
        return ERR_NOT_FOUND;
    }
    if (is_in_vpn) {
        format_addr(NAME_VPN, n->host->place, n->peer_port, out, NET_ADDRESS_SIZE);
    } else {
        sim_host_format_addr(n->host, n->peer_port, out, NET_ADDRESS_SIZE);
    }
    return 0;
}

int net_addresses(struct net *n, struct net_addresses *out) {
    memset(out, 0, sizeof(*out));
    out->has_mapped = n->host->home.is_mapped;
    if (out->has_mapped) {
        format_addr(NAME_OUTER, n->host->home.outer, n->peer_port, out->addrs[out->count++], NET_ADDRESS_SIZE);
    }
    TRY(format_own(n, false, out->addrs[out->count++]));
    return n->host->has_vpn ? format_own(n, true, out->addrs[out->count++]) : 0;
}

int net_local_address(const struct net_conn *c, char out[NET_ADDRESS_SIZE]) {
    return format_own(c->net, c->stream->is_in_vpn, out);
}
