#include "cli/router/port_lease.h"

#include <string.h>

#include "crypto/check.h"
#include "node/base/backoff.h"
#include "node/base/time_units.h"

#define PORT_STRIDE 1000 /* The nodes of a machine with many disks have consecutive ports. */
#define PORT_FIRST 1024  /* Routers reserve the lower ones. */
#define PORT_COUNT (UINT16_MAX + 1 - PORT_FIRST)

static bool is_mapped(const struct port_lease *l) {
    return l->report.status == ROUTER_MAPPED;
}

void port_lease_init(struct port_lease *l, uint16_t inner_port) {
    CHECK(inner_port != 0);
    *l = (struct port_lease){.inner_port = inner_port, .outer_port = MAX(inner_port, PORT_FIRST)};
}

static uint16_t choose_port(const struct port_lease *l) {
    const uint32_t port = l->outer_port + l->round.ports_tried * PORT_STRIDE;
    return (uint16_t)(port > UINT16_MAX ? port - PORT_COUNT : port);
}

struct port_request port_lease_request(const struct port_lease *l, uint64_t now_ms) {
    return (struct port_request){.protocol = l->round.protocol,
                                 .inner_port = l->inner_port,
                                 .outer_port = choose_port(l),
                                 .lifetime_s = l->round.is_permanent ? 0 : PORT_LEASE_S,
                                 .renews = now_ms >= l->renewal_ms};
}

static void begin_round(struct port_lease *l) {
    memset(&l->round, 0, sizeof(l->round));
    if (is_mapped(l)) {
        l->round.protocol = l->report.protocol;
    }
}

static uint64_t round_succeeded(struct port_lease *l, const struct port_request *request,
                                const struct router_report *response, uint64_t now_ms) {
    l->report = *response;
    l->outer_port = (uint16_t)response->port;
    l->misses = 0;
    l->retry_ms = 0;
    if (request->renews) {
        l->renewal_ms = now_ms + PORT_LEASE_S * MS_PER_SECOND / 2; /* RFC 6886 §3.3 */
    }
    begin_round(l);
    return PORT_LEASE_CHECK_MS;
}

static uint64_t round_failed(struct port_lease *l) {
    if (is_mapped(l)) {
        l->misses++;
    }
    if (!is_mapped(l) || l->misses == PORT_LEASE_MISSES_MAX) {
        l->report = router_failure(l->round.failure);
    }
    l->retry_ms = backoff_next_ms(l->retry_ms, PORT_LEASE_RETRY_FIRST_MS, PORT_LEASE_RETRY_MAX_MS);
    begin_round(l);
    return l->retry_ms;
}

uint64_t port_lease_step(struct port_lease *l, const struct port_request *request, const struct router_report *response,
                         uint64_t now_ms) {
    const enum router_status status = router_report_is_valid(response) ? response->status : ROUTER_SILENT;
    CHECK(request->protocol == l->round.protocol);
    if (status == ROUTER_MAPPED) {
        return round_succeeded(l, request, response, now_ms);
    }
    if (status == ROUTER_ONLY_PERMANENT && !l->round.is_permanent) {
        l->round.is_permanent = true;
        return 0;
    }
    if (status == ROUTER_PORT_TAKEN && l->round.ports_tried + 1 < PORT_LEASE_PORTS_MAX) {
        l->round.ports_tried++;
        return 0;
    }

    l->round.failure = MAX(l->round.failure, status);
    if (is_mapped(l) || l->round.protocol + 1 == ROUTER_PROTOCOLS) {
        return round_failed(l);
    }
    l->round.protocol++;
    l->round.ports_tried = 0;
    l->round.is_permanent = false;
    return 0;
}
