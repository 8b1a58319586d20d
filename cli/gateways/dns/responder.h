/* Turns a query into its response. It has no IO, and the caller seeds its random numbers. */
#ifndef SHOAL_DNS_RESPONDER_H
#define SHOAL_DNS_RESPONDER_H

#include "cli/gateways/dns/message.h"
#include "cli/gateways/dns/zone.h"

struct dns_responder {
    struct libldns ldns;
    const struct dns_zone *zone;
    struct dns_name domain;
    uint32_t ttl_s;
    unsigned short random[3]; /* for nrand48 */

    uint64_t responses[DNS_RCODES], truncated;
    struct dns_target targets[DNS_INSTANCES_MAX]; /* of the current query */
};

/* Replaces the content of `out`, whose limit must be at least DNS_TCP_MAX. Returns false if there is no response. */
bool dns_respond(struct dns_responder *responder, const uint8_t *message, size_t size, bool is_tcp, struct buf *out);

#endif
