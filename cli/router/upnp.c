/* The UPnP Internet Gateway Device, through miniupnpc. The error codes are those of its service WANIPConnection. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/router/protocols.h"

#define SEARCH_MS 1500 /* A device may delay its response by one second. */
#define SEARCH_HOPS 2
#define DESCRIPTION "shoal"
#define TEXT_SIZE 80 /* the largest buffer that upnpcommands.h demands for an output */

enum {
    UPNP_INVALID_ARGS = 402,
    UPNP_CONFLICT = 718,
    UPNP_ONLY_PERMANENT_LEASES = 725,
    UPNP_NO_PORT_MAPS_AVAILABLE = 728,
    UPNP_CONFLICT_WITH_OTHER_MECHANISM = 729,
};

/* The router's entry for an outer port. */
enum upnp_entry {
    ENTRY_UNKNOWN, /* no response */
    ENTRY_ABSENT,
    ENTRY_OWN,     /* made by a mapper of this node */
    ENTRY_MANUAL,  /* leads to this node, but must be neither replaced nor removed */
    ENTRY_FOREIGN, /* leads elsewhere, perhaps to another node of this machine, or is disabled */
};

/* The arguments of a request, as the library takes them. */
struct upnp_call {
    const char *url, *service;
    char own_host[TEXT_SIZE];
    char inner_port[TEXT_SIZE], outer_port[TEXT_SIZE], lifetime_s[TEXT_SIZE];
};

static int choose_router(struct protocols *p, struct UPNPDev *devices) {
    char own_host[TEXT_SIZE];
#if MINIUPNPC_API_VERSION >= 18
    return p->UPNP_GetValidIGD(devices, &p->upnp_urls, &p->upnp_services, own_host, sizeof(own_host), NULL, 0);
#else
    return p->UPNP_GetValidIGD(devices, &p->upnp_urls, &p->upnp_services, own_host, sizeof(own_host));
#endif
}

/* upnpDiscover() would search for one type after the other, and then for every device of the home. */
static void search(struct protocols *p) {
    static const char *const types[] = {"urn:schemas-upnp-org:device:InternetGatewayDevice:1",
                                        "urn:schemas-upnp-org:service:WANIPConnection:1",
                                        "urn:schemas-upnp-org:service:WANPPPConnection:1", NULL};
    p->FreeUPNPUrls(&p->upnp_urls);
    struct UPNPDev *devices =
        p->upnpDiscoverDevices(types, SEARCH_MS, NULL, "", UPNP_LOCAL_PORT_ANY, false, SEARCH_HOPS, NULL, true);
    if (choose_router(p, devices) <= 0 || p->upnp_services.first.servicetype[0] == '\0') {
        p->FreeUPNPUrls(&p->upnp_urls);
    }
    p->freeUPNPDevlist(devices);
}

/* Fails if the known router does not respond. The download shows this machine's address, which DHCP may change. */
static bool prepare(const struct protocols *p, const struct port_request *request, struct upnp_call *out) {
    int size, status;
    if (!p->upnp_urls.rootdescURL || !p->upnp_urls.controlURL) {
        return false;
    }
    *out = (struct upnp_call){.url = p->upnp_urls.controlURL, .service = p->upnp_services.first.servicetype};
    (void)snprintf(out->inner_port, TEXT_SIZE, "%u", request->inner_port);
    (void)snprintf(out->outer_port, TEXT_SIZE, "%u", request->outer_port);
    (void)snprintf(out->lifetime_s, TEXT_SIZE, "%u", request->lifetime_s);
    void *description = p->miniwget_getaddr(p->upnp_urls.rootdescURL, &size, out->own_host, TEXT_SIZE, 0, &status);
    const bool has_responded = description != NULL;
    free(description);
    return has_responded;
}

static enum upnp_entry find_entry(const struct protocols *p, const struct upnp_call *call) {
    char host[TEXT_SIZE] = "", port[TEXT_SIZE] = "", description[TEXT_SIZE] = "", enabled[TEXT_SIZE] = "";
    const int rc = p->UPNP_GetSpecificPortMappingEntry(call->url, call->service, call->outer_port, "TCP", NULL, host,
                                                       port, description, enabled, NULL);
    if (rc != 0) {
        return rc == UPNPCOMMAND_HTTP_ERROR ? ENTRY_UNKNOWN : ENTRY_ABSENT;
    }
    if (strcmp(host, call->own_host) != 0 || strcmp(port, call->inner_port) != 0 || strcmp(enabled, "0") == 0) {
        return ENTRY_FOREIGN;
    }
    return strcmp(description, DESCRIPTION) == 0 ? ENTRY_OWN : ENTRY_MANUAL;
}

static enum router_status add_entry(const struct protocols *p, const struct upnp_call *call) {
    const int rc = p->UPNP_AddPortMapping(call->url, call->service, call->outer_port, call->inner_port, call->own_host,
                                          DESCRIPTION, "TCP", NULL, call->lifetime_s);
    switch (rc) {
    case 0:
        return ROUTER_MAPPED;
    case UPNP_CONFLICT:
    case UPNP_NO_PORT_MAPS_AVAILABLE:
    case UPNP_CONFLICT_WITH_OTHER_MECHANISM:
        return ROUTER_PORT_TAKEN;
    case UPNP_ONLY_PERMANENT_LEASES:
    case UPNP_INVALID_ARGS: /* The lifetime is the only argument that a router may not expect. */
        return ROUTER_ONLY_PERMANENT;
    default:
        return rc < 0 ? ROUTER_SILENT : ROUTER_REFUSED;
    }
}

/* A router replaces any entry of the same machine without an error, so the look-up comes first. */
static enum router_status ensure_entry(const struct protocols *p, const struct upnp_call *call, bool renews) {
    const enum upnp_entry entry = find_entry(p, call);
    if (entry == ENTRY_UNKNOWN) {
        return ROUTER_SILENT;
    }
    if (entry == ENTRY_FOREIGN) {
        return ROUTER_PORT_TAKEN;
    }
    if (entry == ENTRY_ABSENT) {
        return add_entry(p, call);
    }
    if (entry == ENTRY_OWN && renews) {
        (void)add_entry(p, call); /* If the router refuses that, the round after the expiry adds it again. */
    }
    return ROUTER_MAPPED;
}

static struct router_report map_at_known_router(const struct protocols *p, const struct port_request *request) {
    struct upnp_call call;
    struct in_addr outer;
    char text[TEXT_SIZE] = "";
    if (!prepare(p, request, &call)) {
        return router_failure(ROUTER_SILENT);
    }
    if (p->UPNP_GetExternalIPAddress(call.url, call.service, text) == UPNPCOMMAND_HTTP_ERROR) {
        return router_failure(ROUTER_SILENT);
    }
    if (inet_pton(AF_INET, text, &outer) != 1 || !router_host_is_public(ntohl(outer.s_addr))) {
        return router_failure(ROUTER_NO_PUBLIC_ADDRESS);
    }

    const enum router_status status = ensure_entry(p, &call, request->renews);
    if (status != ROUTER_MAPPED) {
        return router_failure(status);
    }
    return router_success(ROUTER_UPNP, ntohl(outer.s_addr), request->outer_port);
}

/* A router may have another URL after a restart, and another of its services may have the connection. */
struct router_report upnp_map(struct protocols *p, const struct port_request *request) {
    const struct router_report report = map_at_known_router(p, request);
    if (report.status != ROUTER_SILENT && report.status != ROUTER_NO_PUBLIC_ADDRESS) {
        return report;
    }
    search(p);
    return map_at_known_router(p, request);
}

void upnp_unmap(struct protocols *p, const struct port_request *request) {
    struct upnp_call call;
    if (!prepare(p, request, &call)) {
        return;
    }
    if (find_entry(p, &call) == ENTRY_OWN) {
        (void)p->UPNP_DeletePortMapping(call.url, call.service, call.outer_port, "TCP", NULL);
    }
}
