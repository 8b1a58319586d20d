/* The dashboard's process: its loop, its parts, and its start and stop. */
#ifndef SHOAL_WEB_SERVER_H
#define SHOAL_WEB_SERVER_H

#include "cli/gateways/http/server.h"
#include "cli/lib/shoal.h"

struct web_options {
    struct http_options http; /* without its handlers */
    const char *const *hosts;
    size_t host_count;
    const char *base_path; /* "", or a path without a slash at its end */
    const char *s3_url;    /* of a gateway, without a slash at its end; or NULL */
    bool open_metrics, sse_for_clients;
    const char *assets_dir; /* or NULL */
};

/* Serves until SIGINT or SIGTERM. Takes over the handle, which was opened with `no_thread`. Returns an exit code. */
int web_server_run(struct shoal *shoal, const struct web_options *options);

#endif
