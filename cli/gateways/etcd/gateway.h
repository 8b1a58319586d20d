/* The etcd gateway: serves etcd's v3 API from one space. */
#ifndef SHOAL_ETCD_GATEWAY_H
#define SHOAL_ETCD_GATEWAY_H

#include "cli/lib/shoal.h"

struct etcd_gateway_options {
    const char *space;
    const char *listen;
    const char *advertise;            /* the URL in the list of members; NULL: derived from `listen` */
    const char *cert_path, *key_path; /* NULL without TLS */
    const char *client_ca_path;       /* or NULL */
    bool is_insecure;                 /* serve other machines without `client_ca_path` */
};

/* Serves until SIGTERM or SIGINT, and returns the exit code. It takes over the handle, which must have no thread. */
int etcd_gateway_run(struct shoal *shoal, const struct etcd_gateway_options *options);

#endif
