/* Serves a responder on one port, over UDP and over TCP (RFC 7766). The caller polls its descriptors. */
#ifndef SHOAL_DNS_SERVER_H
#define SHOAL_DNS_SERVER_H

#include <poll.h>

#include "cli/gateways/dns/responder.h"
#include "cli/gateways/http/server.h"

#define DNS_CONNECTIONS_MAX 256
#define DNS_SERVER_FDS_MAX (2 + DNS_CONNECTIONS_MAX)

struct dns_server {
    struct dns_responder *responder;
    char address[HTTP_ADDRESS_SIZE]; /* numeric HOST:PORT */
    int udp_fd, tcp_fd;
    bool is_accepting;
    struct buf response;
    struct dns_connection *connections[DNS_CONNECTIONS_MAX];
    size_t connection_count;
};

/* Prints the error and returns false if it cannot listen. */
bool dns_server_open(struct dns_server *server, const char *listen, struct dns_responder *responder);
void dns_server_close(struct dns_server *server);
/* Returns the number of descriptors. Pass the result of poll(2) to dns_server_run before any other call. */
size_t dns_server_fds(const struct dns_server *server, struct pollfd out[DNS_SERVER_FDS_MAX]);
void dns_server_run(struct dns_server *server, const struct pollfd *fds, uint64_t now_ms);
/* Closes idle connections. Call it about once a second. */
void dns_server_tick(struct dns_server *server, uint64_t now_ms);

#endif
