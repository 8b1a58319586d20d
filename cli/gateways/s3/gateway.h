/* The S3 gateway as a whole. */
#ifndef SHOAL_S3_GATEWAY_H
#define SHOAL_S3_GATEWAY_H

#include "cli/gateways/http/server.h"
#include "cli/gateways/s3/events/webhook.h"
#include "cli/gateways/s3/head.h"
#include "cli/gateways/s3/objects/master_keys.h"
#include "cli/gateways/s3/proxy.h"
#include "cli/lib/shoal.h"

#define S3_THREADS_MAX HTTP_LOOPS_MAX

struct s3_gateway_options {
    struct http_options http;   /* without handlers */
    const char *website_listen; /* of a second server with the same options, or NULL */
    struct s3_webhooks webhooks;
    const char *region;
    const struct s3_element *default_cors; /* from s3_cors_for_origins, or NULL */
    struct s3_hosts hosts;
    struct s3_proxies proxies;
    struct s3_master_keys *master_keys; /* may be empty */
    const char *master_keys_path;       /* from which SIGHUP reloads them, or NULL */
};

/* Takes over the handles, which have no threads of their own, and runs a loop for each. Prints the ready line, and
 * serves until SIGINT or SIGTERM. Returns an exit code. */
int s3_gateway_run(struct shoal *const *handles, size_t count, const struct s3_gateway_options *options);

#endif
