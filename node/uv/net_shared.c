/* The memory that a local connection shares with its client: a memfd, whose descriptor travels with a byte of the
 * stream. The node keeps only the mapping, so the memory costs it no descriptor. */
#include <errno.h>

#include "crypto/check.h"
#include "node/system/sharing.h"
#include "node/system/system.h"
#include "node/uv/net_internal.h"

void net_share(struct net_conn *c, size_t size) {
    CHECK(c->magic == CONN_MAGIC && c->kind == NET_LOCAL && c->shared_size == 0);
    if (sys_can_share_memory()) {
        c->shared_size = size;
    }
}

uint8_t *net_shared(const struct net_conn *c) {
    CHECK(c->magic == CONN_MAGIC);
    return c->shared;
}

void net_discard_shared(struct net_conn *c, size_t offset, size_t size) {
    CHECK(c->shared && offset <= c->shared_size && size <= c->shared_size - offset);
    sys_shared_discard(c->shared + offset, size);
}

/* Sends the first queued byte with the descriptor. Returns 0 or a value of errno. */
static int send_memory(struct net_conn *c) {
    const struct net_segment *first = STAILQ_FIRST(&c->out);
    int fd;
    c->shared = sys_shared_create(c->shared_size, &fd);
    if (!c->shared) {
        return ENOMEM;
    }
    const ssize_t sent = sys_send_descriptors(net_fd_of(&c->handle.base), first->bytes + first->start, 1, &fd, 1);
    sys_close(fd);
    return sent < 0 ? errno : 0;
}

size_t conn_offer_shared(struct net_conn *c) {
    const bool is_due = c->shared_size > 0 && !c->shared;
    if (!is_due || c->unsent == 0) {
        return 0;
    }
    const int error = send_memory(c);
    if (error == 0) {
        return 1;
    }
    conn_unmap_shared(c);
    if (error != EAGAIN) {
        c->shared_size = 0; /* the connection works without it */
    }
    return 0;
}

void conn_unmap_shared(struct net_conn *c) {
    if (c->shared) {
        sys_shared_unmap(c->shared, c->shared_size);
        c->shared = NULL;
    }
}
