/* The client of a request that comes through reverse proxies. Pure. */
#ifndef SHOAL_S3_PROXY_H
#define SHOAL_S3_PROXY_H

#include "cli/gateways/http/network.h"
#include "cli/gateways/s3/request.h"

#define S3_PROXIES_MAX 64

struct s3_proxies {
    struct http_network trusted[S3_PROXIES_MAX];
    size_t count;
};

/* If a trusted proxy has sent the request, replaces its client address and its TLS version with those in the
 * X-Forwarded- headers. An address that cannot be read is refused, because the proxy's own may have more rights. */
struct s3_verdict s3_take_forwarded(struct s3_request *r, const struct s3_proxies *proxies);

#endif
