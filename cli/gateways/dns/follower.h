/* Keeps a zone equal to the service registry: it lists the spaces to find the services, and watches each of them. */
#ifndef SHOAL_DNS_FOLLOWER_H
#define SHOAL_DNS_FOLLOWER_H

#include "cli/gateways/dns/zone.h"

#define DNS_SERVICES_MAX 4096
#define DNS_ZONE_BYTES_MAX ((size_t)64 << 20)

struct dns_follower {
    struct dns_zone zone;
    size_t service_count;
    bool is_current; /* at the last tick, the zone was complete and no change was missing */
    int error;       /* 0, or the error that has ended it; it is logged */

    struct shoal *shoal;
    struct followed_service *services;
    struct shoal_op *listing; /* or NULL */
    uint64_t listing_began_ms, listing_due_ms;
    bool has_skipped; /* the listing has more than DNS_SERVICES_MAX services */
    bool has_failed;  /* the last listing did */
    bool has_logged_outage, has_logged_excess;
};

/* The callbacks of the handle do the work, so the follower must not move. */
void dns_follower_init(struct dns_follower *follower, struct shoal *shoal);
void dns_follower_release(struct dns_follower *follower);
/* Call it about once a second. */
void dns_follower_tick(struct dns_follower *follower);

#endif
