/* The lingering close of RFC 9112 §9.6. Closing a socket with unread input resets the connection, and a client that is
 * still sending would then never see the response that refused its body. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/gateways/http/handle.h"
#include "cli/gateways/http/internal.h"
#include "node/system/system.h"

#define LINGER_MS 10000
#define LINGERERS_MAX 256
#define DISCARD_SIZE 65536

struct http_lingerer {
    LIST_ENTRY(http_lingerer) link;
    struct http_lingering *owner;
    uv_poll_t poll;
    int fd;
    uint64_t until_ms;
};

static void lingerer_close(struct http_lingerer *lingerer) {
    LIST_REMOVE(lingerer, link);
    atomic_fetch_sub(lingerer->owner->count, 1);
    uv_close((uv_handle_t *)&lingerer->poll, handle_free_owner);
    close(lingerer->fd);
}

static void input_arrived(uv_poll_t *poll, int status, int events) {
    struct http_lingerer *lingerer = poll->data;
    char discarded[DISCARD_SIZE];
    (void)events;
    ssize_t size = 0;
    if (status >= 0) {
        size = recv(lingerer->fd, discarded, sizeof(discarded), MSG_DONTWAIT);
    }
    if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR)) {
        lingerer_close(lingerer);
    }
}

void http_linger(struct http_lingering *l, uv_loop_t *loop, int fd) {
    if (atomic_load(l->count) >= LINGERERS_MAX) {
        return;
    }
    struct http_lingerer *lingerer = malloc(sizeof(*lingerer));
    if (!lingerer) {
        return;
    }
    *lingerer =
        (struct http_lingerer){.owner = l, .fd = fcntl(fd, F_DUPFD_CLOEXEC, 0), .until_ms = uv_now(loop) + LINGER_MS};
    if (lingerer->fd < 0 || http_poll_init(loop, &lingerer->poll, lingerer->fd) != 0) {
        sys_close(lingerer->fd);
        free(lingerer);
        return;
    }
    (void)shutdown(lingerer->fd, SHUT_WR);
    lingerer->poll.data = lingerer;
    (void)uv_poll_start(&lingerer->poll, UV_READABLE, input_arrived);
    LIST_INSERT_HEAD(&l->list, lingerer, link);
    atomic_fetch_add(l->count, 1);
}

void http_linger_expire(struct http_lingering *l, uint64_t now_ms) {
    struct http_lingerer *lingerer, *next;
    LIST_FOREACH_SAFE(lingerer, &l->list, link, next) {
        if (lingerer->until_ms <= now_ms) {
            lingerer_close(lingerer);
        }
    }
}
