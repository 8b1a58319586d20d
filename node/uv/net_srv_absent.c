/* Takes the place of net_srv.c in a program that is built without c-ares. */
#include "node/uv/net_internal.h"

void net_find(struct net *n, const char *domain, net_found_cb *found, net_not_found_cb *not_found, void *ctx) {
    (void)n, (void)found;
    not_found(ctx, domain, "this program was built without c-ares, so it cannot look up SRV records");
}

void net_find_shut(struct net *n) {
    (void)n;
}
