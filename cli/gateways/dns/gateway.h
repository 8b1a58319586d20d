/* The DNS gateway, which answers queries for the instances of services. */
#ifndef SHOAL_DNS_GATEWAY_H
#define SHOAL_DNS_GATEWAY_H

#include "cli/gateways/dns/name.h"
#include "cli/lib/shoal.h"

struct dns_gateway_options {
    const char *listen;
    const char *metrics_listen; /* or NULL */
    struct dns_name domain;
    uint32_t ttl_s;
};

/* Serves until SIGINT or SIGTERM, and returns the exit status. The handle must have no thread. */
int dns_gateway_run(struct shoal *shoal, const struct dns_gateway_options *options);

#endif
