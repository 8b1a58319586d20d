/*
 * crowd SOCKET IDLE PUTS GETS NAME SECONDS: imitates clients that hold a node's resources and make no progress.
 *
 * Opens IDLE connections that send nothing, PUTS connections that send half of a 3 MiB file and stall, and GETS
 * connections that request NAME and read nothing. Prints "there" when all have sent as much as the node accepts; a node
 * with full buffers stops reading. After SECONDS, prints how many of each kind are still open, and exits.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "node/wire/client.h"

#define HALF ((size_t)3 * 1024 * 1024 / 2)
#define FEED_MS 100

struct visitor {
    int fd;
    size_t sent;
    const struct buf *payload; /* the bytes to send */
};

static int dial(const char *path) {
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    (void)snprintf(sa.sun_path, sizeof(sa.sun_path), "%s", path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&sa, sizeof(sa)) != 0) {
        perror("crowd");
        exit(1);
    }
    (void)fcntl(fd, F_SETFL, O_NONBLOCK);
    return fd;
}

static void send_put(struct buf *out) {
    struct client_message m = {.kind = CLIENT_PUT};
    m.u.put.name = client_text_of("half");
    m.u.put.size = 2 * HALF;
    client_encode(&m, out);
    uint8_t *block = calloc(1, CLIENT_DATA_MAX);
    struct client_message d = {.kind = CLIENT_DATA};
    d.u.data.bytes = block;
    d.u.data.size = CLIENT_DATA_MAX;
    client_encode(&d, out);
    client_encode(&d, out);
    free(block);
    out->size = out->size < HALF ? out->size : HALF;
}

static void send_get(const char *name, struct buf *out) {
    struct client_message m = {.kind = CLIENT_GET};
    m.u.get.name = client_text_of(name);
    m.u.get.length = CLIENT_SIZE_UNKNOWN;
    client_encode(&m, out);
}

static void feed(struct visitor *g) {
    while (g->payload && g->sent < g->payload->size) {
        ssize_t n = send(g->fd, g->payload->bytes + g->sent, g->payload->size - g->sent, MSG_NOSIGNAL);
        if (n <= 0) {
            return;
        }
        g->sent += (size_t)n;
    }
}

static int is_open(const struct visitor *g) {
    struct pollfd p = {.fd = g->fd, .events = POLLRDHUP};
    return poll(&p, 1, 0) == 0 || !(p.revents & (POLLHUP | POLLERR | POLLRDHUP));
}

static unsigned count_open(const struct visitor *g, size_t count) {
    unsigned open = 0;
    for (size_t i = 0; i < count; i++) {
        open += is_open(&g[i]) != 0;
    }
    return open;
}

int main(int argc, char **argv) {
    struct rlimit files;
    if (argc != 7) {
        return 2;
    }
    (void)getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &files);
    size_t idle = strtoul(argv[2], NULL, 10), puts = strtoul(argv[3], NULL, 10), gets = strtoul(argv[4], NULL, 10);
    long rounds = strtol(argv[6], NULL, 10) * 1000 / FEED_MS;
    struct visitor *visitors = calloc(idle + puts + gets + 1, sizeof(*visitors));
    struct buf put, get;
    buf_init(&put, 4 * HALF);
    buf_init(&get, CLIENT_NAME_MAX * 2);
    send_put(&put);
    send_get(argv[5], &get);
    for (size_t i = 0; i < idle + puts + gets; i++) {
        visitors[i].fd = dial(argv[1]);
        visitors[i].payload = i < idle ? NULL : i < idle + puts ? &put : &get;
        feed(&visitors[i]);
    }
    printf("there\n");
    (void)fflush(stdout);
    for (long i = 0; i < rounds; i++) {
        const struct timespec pause = {.tv_nsec = FEED_MS * 1000000L};
        (void)nanosleep(&pause, NULL);
        for (size_t k = idle; k < idle + puts; k++) {
            feed(&visitors[k]);
        }
    }
    printf("open: %u idle, %u puts, %u gets\n", count_open(visitors, idle), count_open(visitors + idle, puts),
           count_open(visitors + idle + puts, gets));
    return 0;
}
