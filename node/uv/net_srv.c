/* Looks up the nodes of a domain: the SRV records (RFC 2782) of _shoal._tcp.DOMAIN. The nodes of a swarm are equal, so
 * priorities and weights are ignored.
 *
 * c-ares sends the query with EDNS0 and repeats it over TCP if the response is truncated. The C library can do both
 * too, but its TCP queries have no timeout. */
#define CARES_NO_DEPRECATED /* the replacements need a newer c-ares than Debian 12 has */
#include <ares.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/base/container.h"
#include "node/uv/net_internal.h"

#define SERVICE "_shoal._tcp."
#define CLASS_IN 1             /* RFC 1035 §3.2.4 */
#define TYPE_SRV 33            /* RFC 2782 */
#define FOUND_MAX 64           /* records that are used */
#define SERVER_TIMEOUT_MS 2000 /* for each name server, in the first round */
#define ROUNDS 2
#define POLL_MS 100 /* between checks for timeouts and for a shutdown */

struct net_lookup {
    uv_work_t work;
    LIST_ENTRY(net_lookup) link;
    struct net *net;
    net_found_cb *found;
    net_not_found_cb *not_found;
    void *ctx;
    atomic_bool cancelled;
    bool finished;
    int status; /* a c-ares status code */
    size_t count;
    char name[sizeof(SERVICE) + NET_HOST_SIZE];
    char addrs[FOUND_MAX][NET_ADDR_SIZE];
};

static const char *domain_of(const struct net_lookup *l) {
    return l->name + strlen(SERVICE);
}

/* The target "." means that the domain does not offer the service. It is no valid host, so it is skipped. */
static void response_received(void *ctx, int status, int timeouts, unsigned char *bytes, int size) {
    struct net_lookup *l = ctx;
    struct ares_srv_reply *records = NULL;
    struct net_addr addr;
    (void)timeouts;
    l->finished = true;
    if (status == ARES_SUCCESS) {
        l->status = ares_parse_srv_reply(bytes, size, &records);
    } else {
        l->status = status;
    }
    for (const struct ares_srv_reply *r = records; r && l->count < FOUND_MAX; r = r->next) {
        (void)snprintf(l->addrs[l->count], NET_ADDR_SIZE, "%s:%u", r->host, r->port);
        const int rc = net_addr_parse(l->addrs[l->count], &addr);
        if (rc == 0 && addr.port_number != 0) {
            l->count++;
        }
    }
    ares_free_data(records);
}

static void poll_sockets(ares_channel channel) {
    ares_socket_t sockets[ARES_GETSOCK_MAXNUM];
    struct pollfd fds[ARES_GETSOCK_MAXNUM];
    unsigned bits = (unsigned)ares_getsock(channel, sockets, ARES_GETSOCK_MAXNUM);
    nfds_t count = 0;
    for (unsigned i = 0; i < ARES_GETSOCK_MAXNUM; i++) {
        int events = 0;
        if (bits >> i & 1) {
            events |= POLLIN;
        }
        if (bits >> (ARES_GETSOCK_MAXNUM + i) & 1) {
            events |= POLLOUT;
        }
        if (events != 0) {
            fds[count++] = (struct pollfd){.fd = sockets[i], .events = (short)events};
        }
    }

    (void)poll(fds, count, POLL_MS);
    for (nfds_t i = 0; i < count; i++) {
        const ares_socket_t readable = fds[i].revents & ~POLLOUT ? fds[i].fd : ARES_SOCKET_BAD;
        const ares_socket_t writable = fds[i].revents & POLLOUT ? fds[i].fd : ARES_SOCKET_BAD;
        ares_process_fd(channel, readable, writable);
    }
    ares_process_fd(channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
}

/* Runs on libuv's pool. A new channel reads resolv.conf again. */
static void lookup_run(uv_work_t *work) {
    struct net_lookup *l = CONTAINER(work, struct net_lookup, work);
    struct ares_options options = {.flags = ARES_FLAG_EDNS, .timeout = SERVER_TIMEOUT_MS, .tries = ROUNDS};
    ares_channel channel;
    l->status = ares_init_options(&channel, &options, ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES);
    if (l->status != ARES_SUCCESS) {
        return;
    }
    ares_query(channel, l->name, CLASS_IN, TYPE_SRV, response_received, l);
    while (!l->finished && !atomic_load(&l->cancelled)) {
        poll_sockets(channel);
    }
    ares_destroy(channel);
}

static const char *failure_text(int status) {
    switch (status) {
    case ARES_SUCCESS:
        return "no record has a usable host and port";
    case ARES_ENOTFOUND:
    case ARES_ENODATA:
        return "there are no such records";
    case ARES_ETIMEOUT:
        return "no name server responded before the timeout";
    case ARES_ECONNREFUSED:
        return "the name servers are unreachable, or refused the query";
    default:
        return ares_strerror(status);
    }
}

static void lookup_finished(uv_work_t *work, int status) {
    struct net_lookup *l = CONTAINER(work, struct net_lookup, work);
    (void)status; /* only a shutdown cancels a lookup */
    for (size_t i = 0; i < l->count && !l->net->shut; i++) {
        l->found(l->ctx, l->addrs[i]);
    }
    if (l->count == 0 && !l->net->shut) {
        l->not_found(l->ctx, l->name, failure_text(l->status));
    }
    LIST_REMOVE(l, link);
    free(l);
}

void net_find(struct net *n, const char *domain, net_found_cb *found, net_not_found_cb *not_found, void *ctx) {
    CHECK(n->magic == NET_MAGIC && !n->shut && found && not_found);
    struct net_lookup *l;
    LIST_FOREACH(l, &n->lookups, link) {
        if (strcmp(domain_of(l), domain) == 0) {
            return;
        }
    }

    l = calloc(1, sizeof(*l));
    if (!l) {
        return;
    }
    l->net = n;
    l->found = found;
    l->not_found = not_found;
    l->ctx = ctx;
    int size = snprintf(l->name, sizeof(l->name), SERVICE "%s", domain);
    if (size < 0 || (size_t)size >= sizeof(l->name)) {
        free(l);
        return;
    }
    if (uv_queue_work(n->loop, &l->work, lookup_run, lookup_finished) != 0) {
        free(l);
        return;
    }
    LIST_INSERT_HEAD(&n->lookups, l, link);
}

void net_find_shut(struct net *n) {
    struct net_lookup *l;
    LIST_FOREACH(l, &n->lookups, link) {
        atomic_store(&l->cancelled, true);
        (void)uv_cancel((uv_req_t *)&l->work);
    }
}
