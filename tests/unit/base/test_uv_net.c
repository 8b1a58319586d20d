/*
 * Behaviour that only the real network port has; tests/port/net.c covers the common contract. Both ends of every
 * connection are in this process, on one loop.
 */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include <uv.h>

#include "crypto/errors.h"
#include "node/port/clock.h"
#include "node/uv/net_internal.h"
#include "node/uv/uv_world.h"
#include "tests/unit/test.h"
#include "tests/unit/net_ends.h"

#define LIMIT_MS 60000 /* a test that takes this long has hung */

struct fixture {
    struct uv_world w;
    uv_timer_t tick;
    uint64_t deadline;
    int wakes;
    size_t received_at_wake;
    struct ends *all;
    char dir[64];
    char path[96];
    char addr[64];
};

static void on_tick(uv_timer_t *timer) {
    (void)timer; /* wakes the loop, so that RUN checks its condition and its deadline */
}

static int set_up(void **state) {
    struct fixture *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    f->all = ends_new();
    assert_int_equal(uv_world_init(&f->w), 0);
    uv_timer_init(f->w.loop, &f->tick);
    uv_timer_start(&f->tick, on_tick, 20, 20);
    f->deadline = uv_hrtime() / 1000000 + LIMIT_MS;
    snprintf(f->dir, sizeof(f->dir), "/tmp/shoal-net-XXXXXX");
    assert_non_null(mkdtemp(f->dir));
    snprintf(f->path, sizeof(f->path), "%s/sock", f->dir);
    *state = f;
    return 0;
}

static int tear_down(void **state) {
    struct fixture *f = *state;
    uv_close((uv_handle_t *)&f->tick, NULL);
    uv_world_release(&f->w);
    unlink(f->path);
    assert_int_equal(rmdir(f->dir), 0);
    free(f->all);
    free(f);
    return 0;
}

#define RUN(f, condition)                                       \
    do {                                                        \
        while (!(condition)) {                                  \
            assert_true(uv_hrtime() / 1000000 < (f)->deadline); \
            uv_run((f)->w.loop, UV_RUN_ONCE);                   \
        }                                                       \
    } while (0)

static void listen_peer(struct fixture *f, enum end_behaviour behaviour) {
    f->all->behaviour = behaviour;
    assert_int_equal(net_listen(f->w.net, NET_PEER, "127.0.0.1:0", ends_accept, f->all, f->addr, sizeof(f->addr)), 0);
}

static struct end *dial_to(struct fixture *f, const char *addr) {
    return end_dial(f->all, f->w.net, addr);
}

/* Connects; the other end is the next one accepted. */
static void pair(struct fixture *f, struct end **ret_client, struct end **ret_server) {
    struct end *client = dial_to(f, f->addr);
    size_t at = f->all->count;
    RUN(f, client->connected == 1 && f->all->count > at);
    *ret_client = client;
    *ret_server = &f->all->ends[at];
    assert_true((*ret_server)->accepted);
}

/* Connects a plain socket, which the test reads and writes itself. */
static int connect_socket(struct fixture *f) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    sa.sin_port = htons((uint16_t)strtoul(strrchr(f->addr, ':') + 1, NULL, 10));
    assert_int_equal(connect(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    RUN(f, f->all->count == 1);
    return fd;
}

/* --- moving bytes ----------------------------------------------------------------------------------------------- */

TEST(sends_of_one_loop_iteration_leave_together, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *client, *server;
    listen_peer(f, STAY_QUIET);
    pair(f, &client, &server);
    for (size_t i = 0; i < 1000; i++) {
        end_send(client, 20);
    }
    assert_int_equal(net_unsent(client->conn), 20000);
    RUN(f, server->received == 20000);
    assert_in_range(server->receives, 1, 10);
    assert_int_equal(client->drains, 1);
}

static int tcp_option(const struct end *e, int name) {
    int value = -1;
    socklen_t size = sizeof(value);
    assert_int_equal(getsockopt(net_fd_of(&e->conn->handle.base), IPPROTO_TCP, name, &value, &size), 0);
    return value;
}

TEST(a_longer_stall_limit_makes_keepalives_rarer, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *client, *server;
    listen_peer(f, STAY_QUIET);
    pair(f, &client, &server);
    assert_int_equal(tcp_option(server, TCP_KEEPIDLE), 1);
    net_set_stall_ms(server->conn, 60000);
    assert_int_equal(tcp_option(server, TCP_KEEPIDLE), 15);
    assert_int_equal(tcp_option(server, TCP_KEEPINTVL), 1);
}

TEST(a_local_socket_is_for_its_owner_alone, set_up, tear_down) {
    struct fixture *f = *state;
    char addr[128];
    struct stat st;
    assert_int_equal(net_listen(f->w.net, NET_LOCAL, f->path, ends_accept, f->all, addr, sizeof(addr)), 0);
    assert_string_equal(addr, f->path);
    assert_int_equal(stat(f->path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
}

/* --- addresses and listeners ------------------------------------------------------------------------------------ */

TEST(the_address_of_another_machine_cannot_be_listened_on, set_up, tear_down) {
    struct fixture *f = *state;
    assert_int_equal(net_listen(f->w.net, NET_PEER, "192.0.2.1:0", ends_accept, f->all, NULL, 0), ERR_INVALID);
}

TEST(a_name_with_several_addresses_is_tried_until_one_connects, set_up, tear_down) {
    struct fixture *f = *state;
    char addr[80];
    listen_peer(f, STAY_QUIET); /* IPv4 only: if localhost is also ::1, one attempt fails first */
    snprintf(addr, sizeof(addr), "localhost:%s", strrchr(f->addr, ':') + 1);
    struct end *client = dial_to(f, addr);
    RUN(f, client->connected == 1);
    assert_string_equal(net_peer_name(client->conn), f->addr);
}

TEST(a_name_without_a_listening_address_is_unreachable, set_up, tear_down) {
    struct fixture *f = *state;
    char addr[64];
    struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(sa);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&sa, &size), 0);
    snprintf(addr, sizeof(addr), "localhost:%u", ntohs(sa.sin_port));
    struct end *client = dial_to(f, addr);
    RUN(f, client->closes == 1);
    assert_int_equal(client->connected, 0);
    assert_int_equal(client->status, ERR_UNREACHABLE);
    close(fd);
}

TEST(a_socket_file_is_replaced_only_without_a_listener, set_up, tear_down) {
    struct fixture *f = *state;
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    memcpy(sa.sun_path, f->path, strlen(f->path) + 1);
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    assert_int_equal(listen(fd, 1), 0);
    assert_int_equal(net_listen(f->w.net, NET_LOCAL, f->path, ends_accept, f->all, NULL, 0), ERR_IN_USE);
    close(fd);
    assert_int_equal(net_listen(f->w.net, NET_LOCAL, f->path, ends_accept, f->all, NULL, 0), 0);
}

TEST(a_file_that_is_no_socket_is_never_removed, set_up, tear_down) {
    struct fixture *f = *state;
    int fd = open(f->path, O_CREAT | O_WRONLY, 0600);
    assert_true(fd >= 0);
    close(fd);
    assert_int_equal(net_listen(f->w.net, NET_LOCAL, f->path, ends_accept, f->all, NULL, 0), ERR_IN_USE);
    assert_int_equal(access(f->path, F_OK), 0);
}

TEST(a_socket_path_that_does_not_fit_is_refused, set_up, tear_down) {
    struct fixture *f = *state;
    char path[200];
    memset(path, 'a', sizeof(path));
    path[0] = '/';
    path[sizeof(path) - 1] = '\0';
    assert_int_equal(net_listen(f->w.net, NET_LOCAL, path, ends_accept, f->all, NULL, 0), ERR_INVALID);
    assert_int_equal(net_listen(f->w.net, NET_LOCAL, "", ends_accept, f->all, NULL, 0), ERR_INVALID);
}

/* At this rate the bulk connections would need far longer than the test may take. */
TEST(only_bulk_connections_wait_for_the_send_rate, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *clients[3], *servers[3];
    listen_peer(f, STAY_QUIET);
    for (size_t i = 0; i < 3; i++) {
        pair(f, &clients[i], &servers[i]);
    }
    net_set_send_rate(f->w.net, 10000);
    net_set_bulk(clients[0]->conn);
    net_set_bulk(clients[1]->conn);
    for (size_t i = 0; i < 3; i++) {
        end_send(clients[i], MIB);
    }
    RUN(f, servers[2]->received == MIB && servers[0]->received > 2048 && servers[1]->received > 2048);
    assert_true(servers[0]->received < MIB && servers[1]->received < MIB);
    end_close(clients[1]);
    RUN(f, servers[1]->closes == 1);
    assert_int_equal(servers[1]->received, MIB);
    net_set_send_rate(f->w.net, 0);
    RUN(f, servers[0]->received == MIB);
}

static void fill_zero(struct net_filler *filler, uint8_t *out) {
    (void)filler;
    *out = 0;
}

static void keep_filler(struct net_filler *filler) {
    (void)filler;
}

/* A job takes only a few segments. If each job paid for a full step of the rate, this would never end in time. */
TEST(only_sent_bytes_count_against_the_send_rate, set_up, tear_down) {
    static struct net_filler filler = {fill_zero, keep_filler};
    const size_t count = 40000;
    struct fixture *f = *state;
    struct end *client, *server;
    listen_peer(f, STAY_QUIET);
    pair(f, &client, &server);
    server->may_be_wrong = true; /* zeros are not the pattern */
    net_set_send_rate(f->w.net, 100000);
    net_set_bulk(client->conn);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(net_send_later(client->conn, &filler, 1), 0);
    }
    RUN(f, server->received == count);
}

/* --- closing ---------------------------------------------------------------------------------------------------- */

TEST(a_long_turn_leaves_closing_its_time, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *client, *server;
    listen_peer(f, STAY_QUIET);
    pair(f, &client, &server);
    usleep(1200 * 1000); /* imitates a slow loop iteration */
    end_send(client, 100000);
    end_close(client);
    RUN(f, client->closes == 1 && server->closes == 1);
    assert_int_equal(server->received, 100000);
}

TEST(closing_goes_on_while_the_peer_reads, set_up, tear_down) {
    struct fixture *f = *state;
    listen_peer(f, STAY_QUIET);
    int fd = connect_socket(f);
    for (size_t i = 0; i < 24; i++) {
        end_send(&f->all->ends[0], MIB);
    }
    end_close(&f->all->ends[0]);
    uint8_t *bytes = malloc(MIB);
    assert_non_null(bytes);
    size_t received = 0;
    ssize_t got;
    do { /* about 10 MiB/s, so the whole takes far longer than a second */
        usleep(100 * 1000);
        uv_run(f->w.loop, UV_RUN_NOWAIT);
        got = recv(fd, bytes, MIB, MSG_DONTWAIT);
        received += got > 0 ? (size_t)got : 0;
        assert_true(uv_hrtime() / 1000000 < f->deadline);
    } while (got != 0 && (got > 0 || errno == EAGAIN));
    free(bytes);
    close(fd);
    assert_int_equal(received, 24 * MIB);
    RUN(f, f->all->ends[0].closes == 1);
}

TEST(closing_before_the_name_is_resolved_is_just_closed, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *client = dial_to(f, "localhost:1");
    end_send(client, 100);
    end_close(client);
    RUN(f, client->closes == 1);
    assert_int_equal(client->connected, 0);
    assert_int_equal(client->status, 0);
}

TEST(a_peer_that_resets_is_closed_with_an_error, set_up, tear_down) {
    struct fixture *f = *state;
    listen_peer(f, STAY_QUIET);
    int fd = connect_socket(f);
    struct linger reset = {.l_onoff = 1, .l_linger = 0};
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)), 0);
    close(fd);
    end_send(&f->all->ends[0], MIB);
    RUN(f, f->all->ends[0].closes == 1);
    assert_int_equal(f->all->ends[0].status, ERR_CLOSED);
}

TEST(releasing_the_world_runs_no_callback, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *client, *server;
    listen_peer(f, STAY_PAUSED);
    pair(f, &client, &server);
    for (size_t i = 0; i < 16; i++) {
        end_send(client, MIB);
    }
    uv_run(f->w.loop, UV_RUN_NOWAIT);
    dial_to(f, "localhost:1");
    dial_to(f, f->addr);
    f->all->inside = true; /* any callback now fails the test; tear_down does the release */
}

/* --- running out ------------------------------------------------------------------------------------------------ */

static int lowest_free_fd(void) {
    int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    assert_true(fd >= 0);
    close(fd);
    return fd;
}

TEST(running_out_of_file_descriptors_is_survived, set_up, tear_down) {
    struct fixture *f = *state;
    struct rlimit old, low;
    listen_peer(f, SEND_BACK);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &old), 0);
    low = old;
    low.rlim_cur = (rlim_t)lowest_free_fd() + 21;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &low), 0);
    struct end *clients[40];
    for (int i = 0; i < 40; i++) {
        clients[i] = dial_to(f, f->addr);
    }
    int settled;
    do {
        settled = 0;
        for (int i = 0; i < 40; i++) {
            settled += clients[i]->connected || clients[i]->closes;
        }
        uv_run(f->w.loop, UV_RUN_ONCE);
        assert_true(uv_hrtime() / 1000000 < f->deadline);
    } while (settled < 40);
    int failed = 0;
    for (int i = 0; i < 40; i++) {
        failed += clients[i]->connected == 0 && clients[i]->status == ERR_IO;
        if (clients[i]->conn) {
            end_close(clients[i]);
        }
    }
    assert_true(failed >= 19);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &old), 0);
    struct end *again = dial_to(f, f->addr);
    end_send(again, 100);
    RUN(f, again->received == 100);
}

/* --- lateness --------------------------------------------------------------------------------------------------- */

static void on_wake(void *ctx) {
    struct fixture *f = ctx;
    f->wakes++;
    f->received_at_wake = f->all->ends[0].received;
}

TEST(pending_input_is_delivered_before_a_late_wakeup, set_up, tear_down) {
    struct fixture *f = *state;
    uint8_t bytes[100];
    listen_peer(f, STAY_QUIET);
    int fd = connect_socket(f);
    clock_on_wake(f->w.clock, on_wake, f);
    clock_wake_at(f->w.clock, clock_now_ms(f->w.clock) + 50);
    pattern_copy(f->all, 0, bytes, sizeof(bytes));
    assert_int_equal(write(fd, bytes, sizeof(bytes)), sizeof(bytes));
    usleep(200 * 1000); /* imitates a stalled process */
    RUN(f, f->wakes == 1);
    assert_int_equal(f->received_at_wake, sizeof(bytes));
    close(fd);
}
