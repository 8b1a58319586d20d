/*
 * crowd SOCKET IDLE PUTS GETS NAME SECONDS: imitates clients that hold a node's resources and make no progress.
 *
 * Opens IDLE connections that send nothing, PUTS connections that send half of a 3 MiB file and stall, and GETS
 * connections that request NAME and read nothing. Prints "there" when all have sent as much as the node accepts; a node
 * with full buffers grants no credit. After SECONDS, prints how many of each kind are still open, and exits.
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

#include "crypto/minmax.h"
#include "node/wire/client.h"

#define HALF ((size_t)3 * 1024 * 1024 / 2)
#define FEED_MS 100
#define BLOCK 8192

struct visitor {
    int fd;
    size_t sent;
    const struct buf *payload; /* the bytes to send */
    size_t blocks;             /* DATA frames at the end of the payload */
    uint64_t credit;           /* for their content, in total */
    struct frame_reader responses;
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

static void open_request(const struct client_message *request, struct buf *out) {
    const struct multiplex_open open = {.id = 1, .window = UINT32_MAX, .protocol = SOCKET_PROTOCOL_NEWEST};
    client_encode(&(const struct client_message){.kind = CLIENT_MULTIPLEX}, out);
    client_encode(&(const struct client_message){.kind = CLIENT_OPEN, .u.open = open}, out);
    client_encode(request, out);
}

/* Returns the size of a DATA frame. */
static size_t send_put(struct buf *out) {
    static const uint8_t block[BLOCK];
    open_request(
        &(const struct client_message){.kind = CLIENT_PUT, .u.put = {.name = client_text_of("half"), .size = 2 * HALF}},
        out);
    const size_t start = out->size;
    for (size_t i = 0; i < HALF / BLOCK; i++) {
        client_encode(&(const struct client_message){.kind = CLIENT_DATA, .u.data = {block, BLOCK}}, out);
    }
    return (out->size - start) / (HALF / BLOCK);
}

static void send_get(const char *name, struct buf *out) {
    open_request(&(const struct client_message){.kind = CLIENT_GET,
                                                .u.get = {.name = client_text_of(name), .length = CLIENT_SIZE_UNKNOWN}},
                 out);
}

static int take_credit(void *ctx, const uint8_t *frame, size_t size) {
    struct client_message m;
    if (client_decode(frame, size, &m, NULL) == 0 && m.kind == CLIENT_CREDIT) {
        ((struct visitor *)ctx)->credit += m.u.control.bytes;
    }
    return 0;
}

static void read_credit(struct visitor *g) {
    uint8_t bytes[256];
    const ssize_t n = recv(g->fd, bytes, sizeof(bytes), 0);
    if (n > 0) {
        (void)frame_read(&g->responses, bytes, (size_t)n, take_credit, g);
    }
}

static void feed(struct visitor *g, size_t frame_size) {
    const size_t withheld = saturating_sub(g->blocks, g->credit / BLOCK) * frame_size;
    while (g->payload && g->sent < g->payload->size - withheld) {
        ssize_t n = send(g->fd, g->payload->bytes + g->sent, g->payload->size - withheld - g->sent, MSG_NOSIGNAL);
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
    const size_t frame_size = send_put(&put);
    send_get(argv[5], &get);
    for (size_t i = 0; i < idle + puts + gets; i++) {
        visitors[i].fd = dial(argv[1]);
        visitors[i].payload = i < idle ? NULL : i < idle + puts ? &put : &get;
        visitors[i].blocks = visitors[i].payload == &put ? HALF / BLOCK : 0;
        visitors[i].credit = MULTIPLEX_INITIAL_CREDIT;
        frame_reader_init(&visitors[i].responses, FRAME_MAX);
        feed(&visitors[i], frame_size);
    }
    printf("there\n");
    (void)fflush(stdout);
    for (long i = 0; i < rounds; i++) {
        const struct timespec pause = {.tv_nsec = FEED_MS * 1000000L};
        (void)nanosleep(&pause, NULL);
        for (size_t k = idle; k < idle + puts; k++) {
            read_credit(&visitors[k]);
            feed(&visitors[k], frame_size);
        }
    }
    printf("open: %u idle, %u puts, %u gets\n", count_open(visitors, idle), count_open(visitors + idle, puts),
           count_open(visitors + idle + puts, gets));
    return 0;
}
