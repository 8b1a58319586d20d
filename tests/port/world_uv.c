/* The real world: node/uv, a scratch directory, and sockets of this machine. */
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include <uv.h>

#include "node/uv/uv_disk.h"
#include "node/uv/uv_world.h"
#include "tests/port/world.h"
#include "tests/unit/scratch.h"

#define LIMIT_MS 60000 /* a test that takes this long has hung */
#define TICK_MS 5
#define CONNS_MAX 64
#define LOCALS_MAX 16

struct place {
    struct world pub;
    struct uv_world uv;
    uv_timer_t tick;
    uint64_t limit_ms;
    char directory[SCRATCH_SIZE];
    bool disk_open;
    int placeholder; /* a socket that holds the port without listening */
    int user;        /* -1: none */
};

const int world_rounds = 1;

static void on_tick(uv_timer_t *timer) {
    (void)timer; /* only wakes the loop, so that a waiting test checks its condition */
}

static void disk_open(struct place *p) {
    const struct uv_disk_options options = {.dir = p->directory, .capacity = WORLD_CAPACITY};
    assert_int_equal(uv_disk_open(p->uv.loop, &options, &p->pub.disk), 0);
    p->disk_open = true;
}

static void on_disk_closed(void *ctx) {
    struct place *p = ctx;
    p->disk_open = false;
}

static void disk_close(struct place *p) {
    uv_disk_close(p->pub.disk, on_disk_closed, p);
    WORLD_WAIT(&p->pub, !p->disk_open);
}

static int bind_placeholder(char *out, size_t size) {
    struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t sa_size = sizeof(sa);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&sa, &sa_size), 0);
    (void)snprintf(out, size, "127.0.0.1:%u", ntohs(sa.sin_port));
    return fd;
}

struct world *world_new(void) {
    struct place *p = calloc(1, sizeof(*p));
    assert_non_null(p);
    assert_int_equal(uv_world_init(&p->uv), 0);
    uv_world_limit(&p->uv, CONNS_MAX, LOCALS_MAX);
    uv_timer_init(p->uv.loop, &p->tick);
    uv_timer_start(&p->tick, on_tick, TICK_MS, TICK_MS);
    p->limit_ms = uv_hrtime() / 1000000 + LIMIT_MS;
    p->user = -1;
    scratch_make(p->directory);
    p->placeholder = bind_placeholder(p->pub.unused_addr, sizeof(p->pub.unused_addr));
    (void)snprintf(p->pub.peer_addr, sizeof(p->pub.peer_addr), "127.0.0.1:0");
    (void)snprintf(p->pub.local_addr, sizeof(p->pub.local_addr), "%s/socket", p->directory);
    p->pub.conns_max = CONNS_MAX;
    p->pub.clock = p->uv.clock;
    p->pub.random = p->uv.random;
    p->pub.net = p->uv.net;
    disk_open(p);
    return &p->pub;
}

void world_free(struct world *w) {
    struct place *p = (struct place *)w;
    if (w->turning) {
        return;
    }
    disk_close(p);
    uv_close((uv_handle_t *)&p->tick, NULL);
    uv_world_release(&p->uv);
    world_user_close(w);
    close(p->placeholder);
    scratch_remove(p->directory);
    free(p);
}

static void user_read(struct place *p) {
    ssize_t got = recv(p->user, p->pub.user.bytes + p->pub.user.size, WORLD_USER_MAX - p->pub.user.size, MSG_DONTWAIT);
    p->pub.user.size += got > 0 ? (size_t)got : 0;
    p->pub.user.closed = got == 0;
}

void world_turn(struct world *w) {
    struct place *p = (struct place *)w;
    assert_true(uv_hrtime() / 1000000 < p->limit_ms);
    w->turning = true;
    uv_run(p->uv.loop, UV_RUN_ONCE);
    w->turning = false;
    if (p->user >= 0 && !w->user.closed) {
        user_read(p);
    }
}

void world_reopen(struct world *w) {
    struct place *p = (struct place *)w;
    disk_close(p);
    disk_open(p);
}

void world_user_connect(struct world *w) {
    struct place *p = (struct place *)w;
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    memcpy(sa.sun_path, w->local_addr, strlen(w->local_addr) + 1);
    p->user = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(connect(p->user, (struct sockaddr *)&sa, sizeof(sa)), 0);
}

void world_user_send(struct world *w, const uint8_t *bytes, size_t size) {
    assert_int_equal(write(((struct place *)w)->user, bytes, size), size);
}

void world_user_close(struct world *w) {
    struct place *p = (struct place *)w;
    if (p->user >= 0) {
        close(p->user);
        p->user = -1;
    }
}
