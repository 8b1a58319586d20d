/* NAT-PMP (RFC 6886), through libnatpmp. */
#include <arpa/inet.h>
#include <poll.h>

#include "cli/router/protocols.h"
#include "node/system/system.h"

bool nat_pmp_open(const struct protocols *p, natpmp_t *out) {
    if (p->initnatpmp(out, false, 0) != 0) {
        sys_close(out->s); /* The library leaves it open if there is no default route. */
        return false;
    }
    return true;
}

/* Returns 0, or an error of the library. */
static int await_response(const struct protocols *p, natpmp_t *pmp, uint16_t type, natpmpresp_t *out) {
    int rc = NATPMP_TRYAGAIN;
    for (int i = 0; i < DATAGRAM_WAITS_MAX && rc == NATPMP_TRYAGAIN; i++) {
        (void)poll(&(struct pollfd){.fd = pmp->s, .events = POLLIN}, 1, DATAGRAM_WAIT_MS);
        rc = p->readnatpmpresponseorretry(pmp, out);
    }
    if (rc == 0 && out->type != type) {
        return NATPMP_ERR_UNSUPPORTEDOPCODE;
    }
    return rc;
}

static struct router_report failure_of(int rc) {
    switch (rc) {
    case NATPMP_ERR_NOTAUTHORIZED:
        return router_failure(ROUTER_REFUSED);
    case NATPMP_ERR_OUTOFRESOURCES:
        return router_failure(ROUTER_PORT_TAKEN);
    case NATPMP_ERR_NETWORKFAILURE:
        return router_failure(ROUTER_NO_PUBLIC_ADDRESS);
    default:
        return router_failure(ROUTER_SILENT);
    }
}

static int read_host(const struct protocols *p, natpmp_t *pmp, uint32_t *ret_host) {
    natpmpresp_t response;
    (void)p->sendpublicaddressrequest(pmp); /* The library repeats it. */
    const int rc = await_response(p, pmp, NATPMP_RESPTYPE_PUBLICADDRESS, &response);
    if (rc == 0) {
        *ret_host = ntohl(response.pnu.publicaddress.addr.s_addr);
    }
    return rc;
}

static struct router_report map(const struct protocols *p, natpmp_t *pmp, const struct port_request *request) {
    natpmpresp_t response;
    uint32_t host;
    int rc = read_host(p, pmp, &host);
    if (rc != 0) {
        return failure_of(rc);
    }
    if (!router_host_is_public(host)) {
        return router_failure(ROUTER_NO_PUBLIC_ADDRESS);
    }

    (void)p->sendnewportmappingrequest(pmp, NATPMP_PROTOCOL_TCP, request->inner_port, request->outer_port,
                                       request->lifetime_s);
    rc = await_response(p, pmp, NATPMP_RESPTYPE_TCPPORTMAPPING, &response);
    if (rc != 0) {
        return failure_of(rc);
    }
    if (response.pnu.newportmapping.privateport != request->inner_port || response.pnu.newportmapping.lifetime == 0) {
        return router_failure(ROUTER_SILENT);
    }
    return router_success(ROUTER_NAT_PMP, host, response.pnu.newportmapping.mappedpublicport);
}

struct router_report nat_pmp_map(struct protocols *p, const struct port_request *request) {
    natpmp_t pmp;
    if (!nat_pmp_open(p, &pmp)) {
        return router_failure(ROUTER_SILENT);
    }
    const struct router_report report = map(p, &pmp, request);
    (void)p->closenatpmp(&pmp);
    return report;
}

/* RFC 6886 §3.4 */
void nat_pmp_unmap(struct protocols *p, const struct port_request *request) {
    natpmp_t pmp;
    natpmpresp_t response;
    if (!nat_pmp_open(p, &pmp)) {
        return;
    }
    (void)p->sendnewportmappingrequest(&pmp, NATPMP_PROTOCOL_TCP, request->inner_port, 0, 0);
    (void)await_response(p, &pmp, NATPMP_RESPTYPE_TCPPORTMAPPING, &response);
    (void)p->closenatpmp(&pmp);
}
