/*
 * The three protocols. Their functions block, and only the mapper calls them.
 *
 * A function ..._map creates or confirms a mapping of a TCP port. It leaves none on a router without a public address.
 * A function ..._unmap removes the mapping, if the router still responds.
 */
#ifndef SHOAL_ROUTER_PROTOCOLS_H
#define SHOAL_ROUTER_PROTOCOLS_H

#include <miniupnpc/miniupnpc.h>
#include <miniupnpc/miniwget.h>
#include <miniupnpc/upnpcommands.h>
#include <natpmp.h>

#include "cli/router/port_lease.h"

/* RFC 6886 §3.1 retries for two minutes. The next round does that here, and the other protocols need not wait. */
#define DATAGRAM_WAIT_MS 250
#define DATAGRAM_WAITS_MAX 3
#define PCP_NONCE_SIZE 12

#define NATPMP_FUNCTIONS(X) \
    X(initnatpmp) X(closenatpmp) X(sendpublicaddressrequest) X(sendnewportmappingrequest) X(readnatpmpresponseorretry)
#define MINIUPNPC_FUNCTIONS(X)          \
    X(upnpDiscoverDevices)              \
    X(freeUPNPDevlist)                  \
    X(UPNP_GetValidIGD)                 \
    X(FreeUPNPUrls)                     \
    X(miniwget_getaddr)                 \
    X(UPNP_GetExternalIPAddress)        \
    X(UPNP_GetSpecificPortMappingEntry) \
    X(UPNP_AddPortMapping) X(UPNP_DeletePortMapping)

struct protocols {
#define PROTOCOLS_DECLARE(name) __typeof__(name) *name;
    NATPMP_FUNCTIONS(PROTOCOLS_DECLARE)
    MINIUPNPC_FUNCTIONS(PROTOCOLS_DECLARE)
#undef PROTOCOLS_DECLARE
    uint8_t pcp_nonce[PCP_NONCE_SIZE]; /* identifies the owner of a mapping */
    struct UPNPUrls upnp_urls;         /* of the router that the last search has found; all NULL without one */
    struct IGDdatas upnp_services;
};

struct router_report nat_pmp_map(struct protocols *p, const struct port_request *request);
void nat_pmp_unmap(struct protocols *p, const struct port_request *request);
/* Opens a UDP socket that is connected to the default gateway, at the port of NAT-PMP and PCP. */
bool nat_pmp_open(const struct protocols *p, natpmp_t *out);

struct router_report pcp_map(struct protocols *p, const struct port_request *request);
void pcp_unmap(struct protocols *p, const struct port_request *request);

struct router_report upnp_map(struct protocols *p, const struct port_request *request);
void upnp_unmap(struct protocols *p, const struct port_request *request);

#endif
