/* The MAP request of the Port Control Protocol (RFC 6887), for routers that have dropped NAT-PMP. Debian 12 has no
 * library for it. */
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#include "cli/router/protocols.h"
#include "node/base/buf.h"

#define PCP_VERSION 2
#define PCP_MAP 1
#define PCP_RESPONSE 0x80

/* RFC 6887 §7.4 */
enum { PCP_SUCCESS = 0, PCP_NETWORK_FAILURE = 7, PCP_NO_RESOURCES = 8 };

struct pcp_address {
    uint8_t prefix[12]; /* IPv4 is mapped into IPv6 (§5). */
    uint8_t ipv4[4];
};

/* A request or a response, without options (§7.1, §7.2, §11.1). Numbers are big-endian. */
struct pcp_packet {
    uint8_t version, opcode, reserved, result;
    uint8_t lifetime_s[4];
    struct pcp_address client; /* A response has the router's epoch here. */
    uint8_t nonce[PCP_NONCE_SIZE];
    uint8_t protocol, padding[3];
    uint8_t inner_port[2], outer_port[2];
    struct pcp_address outer;
};
_Static_assert(sizeof(struct pcp_packet) == 60, "the struct has the layout of the packet");

static const struct pcp_address any_ipv4 = {.prefix = {[10] = 0xff, [11] = 0xff}};

static bool encode(const struct protocols *p, int fd, const struct port_request *request, struct pcp_packet *out) {
    struct sockaddr_in own;
    if (getsockname(fd, (struct sockaddr *)&own, &(socklen_t){sizeof(own)}) != 0) {
        return false;
    }
    *out = (struct pcp_packet){
        .version = PCP_VERSION, .opcode = PCP_MAP, .client = any_ipv4, .protocol = IPPROTO_TCP, .outer = any_ipv4};
    put_u32(out->lifetime_s, request->lifetime_s);
    memcpy(out->client.ipv4, &own.sin_addr, sizeof(out->client.ipv4));
    memcpy(out->nonce, p->pcp_nonce, sizeof(out->nonce));
    put_u16(out->inner_port, request->inner_port);
    put_u16(out->outer_port, request->outer_port);
    return true;
}

/* §11.4 */
static bool is_response_to(const struct pcp_packet *response, const struct pcp_packet *sent) {
    return response->version == PCP_VERSION && response->opcode == (PCP_RESPONSE | PCP_MAP) &&
           memcmp(response->nonce, sent->nonce, sizeof(sent->nonce)) == 0 && response->protocol == sent->protocol &&
           get_u16(response->inner_port) == get_u16(sent->inner_port);
}

static bool send_until_response(int fd, const struct pcp_packet *sent, struct pcp_packet *out) {
    for (int i = 0; i < DATAGRAM_WAITS_MAX; i++) {
        (void)send(fd, sent, sizeof(*sent), 0);
        (void)poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, DATAGRAM_WAIT_MS);
        if (recv(fd, out, sizeof(*out), MSG_DONTWAIT) == sizeof(*out) && is_response_to(out, sent)) {
            return true;
        }
    }
    return false;
}

static bool exchange(const struct protocols *p, const struct port_request *request, struct pcp_packet *out) {
    natpmp_t gateway;
    struct pcp_packet sent;
    bool has_response = false;
    if (!nat_pmp_open(p, &gateway)) {
        return false;
    }
    if (encode(p, gateway.s, request, &sent)) {
        has_response = send_until_response(gateway.s, &sent, out);
    }
    (void)p->closenatpmp(&gateway);
    return has_response;
}

static struct router_report failure_of(uint8_t result) {
    switch (result) {
    case PCP_NETWORK_FAILURE:
        return router_failure(ROUTER_NO_PUBLIC_ADDRESS);
    case PCP_NO_RESOURCES:
        return router_failure(ROUTER_PORT_TAKEN);
    default:
        return router_failure(ROUTER_REFUSED);
    }
}

struct router_report pcp_map(struct protocols *p, const struct port_request *request) {
    struct pcp_packet response;
    if (!exchange(p, request, &response)) {
        return router_failure(ROUTER_SILENT);
    }
    if (response.result != PCP_SUCCESS) {
        return failure_of(response.result);
    }
    const bool is_ipv4 = memcmp(response.outer.prefix, any_ipv4.prefix, sizeof(any_ipv4.prefix)) == 0;
    const uint32_t host = get_u32(response.outer.ipv4);
    if (!is_ipv4 || !router_host_is_public(host)) {
        pcp_unmap(p, request);
        return router_failure(ROUTER_NO_PUBLIC_ADDRESS);
    }
    return router_success(ROUTER_PCP, host, get_u16(response.outer_port));
}

/* §15.1 */
void pcp_unmap(struct protocols *p, const struct port_request *request) {
    struct pcp_packet response;
    (void)exchange(p, &(const struct port_request){.inner_port = request->inner_port}, &response);
}
