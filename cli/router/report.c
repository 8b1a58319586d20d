#include "cli/router/report.h"

#include <stdio.h>

#include "crypto/check.h"
#include "node/base/address_text.h"

#define DS_LITE_NETWORK 0xc00000u /* 192.0.0.0/24, RFC 6333 §5.7 */
#define MULTICAST_FIRST 224

static void format_address(uint32_t host, uint32_t port, char out[NET_ADDRESS_SIZE]) {
    (void)snprintf(out, NET_ADDRESS_SIZE, "%u.%u.%u.%u:%u", host >> 24, (uint8_t)(host >> 16), (uint8_t)(host >> 8),
                   (uint8_t)host, port);
}

/* A router without an IPv4 connection reports 0.0.0.0, or its end of a tunnel to the carrier's NAT. */
bool router_host_is_public(uint32_t host) {
    char address[NET_ADDRESS_SIZE];
    if (host >> 24 == 0 || host >> 24 >= MULTICAST_FIRST || host >> 8 == DS_LITE_NETWORK) {
        return false;
    }
    format_address(host, 0, address);
    return address_is_public(address);
}

bool router_report_is_valid(const struct router_report *report) {
    if (report->status != ROUTER_MAPPED) {
        return report->status < ROUTER_MAPPED;
    }
    const bool has_port = report->port > 0 && report->port <= UINT16_MAX;
    return has_port && report->protocol < ROUTER_PROTOCOLS && router_host_is_public(report->host);
}

void router_report_address(const struct router_report *report, char out[NET_ADDRESS_SIZE]) {
    out[0] = '\0';
    if (report->status == ROUTER_MAPPED) {
        format_address(report->host, report->port, out);
    }
}

static const char *explain(enum router_status status) {
    switch (status) {
    case ROUTER_SILENT:
        return "no router responds to NAT-PMP, PCP or UPnP; enable one of them in the router";
    case ROUTER_NO_LIBRARY:
        return "cannot load miniupnpc or libnatpmp; install both libraries";
    case ROUTER_PORT_TAKEN:
        return "the router has no free port; delete its unused port forwards";
    default:
        return "the router refuses to forward a port; allow that for this machine in the router";
    }
}

void router_report_log(const struct router_report *report, uint16_t inner_port, struct log *log) {
    static const char *const names[ROUTER_PROTOCOLS] = {
        [ROUTER_NAT_PMP] = "NAT-PMP", [ROUTER_PCP] = "PCP", [ROUTER_UPNP] = "UPnP"};
    char address[NET_ADDRESS_SIZE];
    CHECK(router_report_is_valid(report));
    if (report->status == ROUTER_MAPPED) {
        router_report_address(report, address);
        log_event(log, LOG_RELAY, NULL, "the router forwards %s to this node (%s)", address, names[report->protocol]);
    } else if (report->status == ROUTER_NO_PUBLIC_ADDRESS) {
        log_event_as(log, LOG_RELAY, LOG_WARNING, NULL,
                     "the router has no public address: it is offline, or behind a carrier's NAT or another router; "
                     "make the nodes of two other homes reachable");
    } else {
        log_event_as(log, LOG_RELAY, LOG_WARNING, NULL, "%s, or forward TCP port %u to this machine",
                     explain(report->status), inner_port);
    }
}
