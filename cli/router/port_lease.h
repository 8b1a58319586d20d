/*
 * Decides which request goes to the router next, and when. It makes no system call.
 *
 *     request = port_lease_request(&lease, now_ms);
 *     response = ...;
 *     pause_ms = port_lease_step(&lease, &request, &response, now_ms);
 *
 * A round is a run of requests without a pause. Without a mapping, it tries each protocol. With one, it uses only the
 * protocol of that mapping, so that a lost datagram does not cause a second mapping.
 */
#ifndef SHOAL_ROUTER_PORT_LEASE_H
#define SHOAL_ROUTER_PORT_LEASE_H

#include "cli/router/report.h"

#define PORT_LEASE_S 600          /* The router closes the port this long after a power cut. */
#define PORT_LEASE_CHECK_MS 15000 /* A router reports neither a restart nor a new address reliably. */
#define PORT_LEASE_RETRY_FIRST_MS 2000
#define PORT_LEASE_RETRY_MAX_MS 30000
#define PORT_LEASE_MISSES_MAX 6 /* failed rounds until the address is given up; a router restarts in that time */
#define PORT_LEASE_PORTS_MAX 16 /* outer ports that one protocol tries in a round */

struct port_request {
    enum router_protocol protocol;
    uint16_t inner_port, outer_port; /* The router may choose another outer port. */
    uint32_t lifetime_s;             /* 0: permanent */
    bool renews;                     /* false: a mapping that exists may stay as it is */
};

struct port_lease {
    struct router_report report; /* the result so far; it changes only at the end of a round */
    uint16_t inner_port;
    uint16_t outer_port; /* the last one that the router granted; peers remember it */
    uint64_t renewal_ms;
    uint32_t misses;
    uint64_t retry_ms;
    struct {
        enum router_protocol protocol;
        uint32_t ports_tried;
        bool is_permanent;
        enum router_status failure; /* the highest */
    } round;
};

void port_lease_init(struct port_lease *l, uint16_t inner_port);
struct port_request port_lease_request(const struct port_lease *l, uint64_t now_ms);
/* Takes the response to a request. Returns the pause before the next one, which is 0 until the round has ended. */
uint64_t port_lease_step(struct port_lease *l, const struct port_request *request, const struct router_report *response,
                         uint64_t now_ms);

#endif
