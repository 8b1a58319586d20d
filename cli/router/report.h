/* The result of a request to the router. The mapper sends it to the node as one packet, in this layout. */
#ifndef SHOAL_ROUTER_REPORT_H
#define SHOAL_ROUTER_REPORT_H

#include <stdbool.h>
#include <stdint.h>

#include "node/base/log.h"
#include "node/port/net.h"

/* In the order in which they are tried. A router refuses the first two at once, but UPnP needs a search. */
enum router_protocol { ROUTER_NAT_PMP, ROUTER_PCP, ROUTER_UPNP, ROUTER_PROTOCOLS };

/* If all protocols fail, the highest status explains the failure best. */
enum router_status {
    ROUTER_SILENT, /* no valid response */
    ROUTER_NO_LIBRARY,
    ROUTER_REFUSED,
    ROUTER_ONLY_PERMANENT, /* it refuses a mapping that expires */
    ROUTER_PORT_TAKEN,
    ROUTER_NO_PUBLIC_ADDRESS,
    ROUTER_MAPPED,
};

/* Only ROUTER_MAPPED has the fields after the status. They are zero otherwise. */
struct router_report {
    uint32_t status;   /* enum router_status */
    uint32_t protocol; /* enum router_protocol */
    uint32_t host;     /* the outer IPv4 address, in host byte order */
    uint32_t port;     /* the outer port */
};

static inline struct router_report router_failure(enum router_status status) {
    return (struct router_report){.status = status};
}

static inline struct router_report router_success(enum router_protocol protocol, uint32_t host, uint16_t port) {
    return (struct router_report){.status = ROUTER_MAPPED, .protocol = protocol, .host = host, .port = port};
}

bool router_host_is_public(uint32_t host);
bool router_report_is_valid(const struct router_report *report);
/* These need a valid report. The address is "host:port", or "" without a mapping. */
void router_report_address(const struct router_report *report, char out[NET_ADDRESS_SIZE]);
void router_report_log(const struct router_report *report, uint16_t inner_port, struct log *log);

#endif
