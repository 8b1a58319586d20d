/* The contract of node/port/net.h. Both ends of every connection belong to this node. */
#include "crypto/count_of.h"
#include "tests/port/world.h"
#include "tests/unit/linux_forms.h"
#include "tests/unit/net_ends.h"

struct fixture {
    struct world *w;
    struct ends *all;
    char addr[64];
    size_t fillers; /* not released yet */
};

static int set_up(void **state) {
    struct fixture *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    f->w = world_new();
    f->all = ends_new();
    *state = f;
    return 0;
}

static int tear_down(void **state) {
    struct fixture *f = *state;
    world_free(f->w);
    assert_int_equal(f->fillers, 0);
    free(f->all);
    free(f);
    return 0;
}

static void listen_peer(struct fixture *f, enum end_behaviour behaviour) {
    f->all->behaviour = behaviour;
    assert_int_equal(net_listen(f->w->net, NET_PEER, f->w->peer_addr, ends_accept, f->all, f->addr, sizeof(f->addr)),
                     0);
}

/* Connects; the other end is the next one accepted. */
static struct end *join(struct fixture *f, struct end **ret_far) {
    struct end *near = end_dial(f->all, f->w->net, f->addr);
    size_t at = f->all->count;
    WORLD_WAIT(f->w, near->connected == 1 && f->all->count > at);
    *ret_far = &f->all->ends[at];
    assert_true((*ret_far)->accepted);
    return near;
}

/* ---- moving bytes ------------------------------------------------------------------------------------------------ */

TEST(bytes_come_back_whole_however_they_were_cut_and_written, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *far;
    listen_peer(f, SEND_BACK);
    struct end *near = join(f, &far);
    size_t turn = 0;
    for (size_t size = 1; near->sent < 3 * MIB; size = size * 7 % 100003) {
        static void (*const senders[])(struct end *, size_t) = {end_send,       end_extend, end_extend,
                                                                end_send_owned, end_send,   end_send_owned};
        senders[turn++ % COUNT_OF(senders)](near, size);
        if (net_unsent(near->conn) > 512 * 1024) {
            WORLD_WAIT(f->w, net_unsent(near->conn) < 100 * 1024); /* later sends queue behind unsent bytes */
        }
    }
    end_extend(near, NET_EXTEND_MAX);
    WORLD_WAIT(f->w, near->received == near->sent);
    assert_int_equal(far->received, near->sent);
}

TEST(bytes_sent_before_the_connection_is_there_are_kept, set_up, tear_down) {
    struct fixture *f = *state;
    listen_peer(f, STAY_QUIET);
    struct end *near = end_dial(f->all, f->w->net, f->addr);
    end_send(near, 3000);
    end_extend(near, 2000);
    assert_int_equal(net_unsent(near->conn), 5000);
    WORLD_WAIT(f->w, f->all->count == 2 && f->all->ends[1].received == 5000 && near->drains == 1);
}

TEST(a_reader_that_pauses_holds_the_writer_back, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *far;
    listen_peer(f, STAY_PAUSED);
    struct end *near = join(f, &far);
    end_send(near, 24 * MIB);
    world_run_for(f->w, 200);
    assert_true(net_unsent(near->conn) > MIB);
    assert_int_equal(near->drains, 0);
    assert_int_equal(far->received, 0);
    net_resume(far->conn);
    WORLD_WAIT(f->w, far->received == 24 * MIB && near->drains == 1);
    assert_int_equal(net_unsent(near->conn), 0);
    net_pause(far->conn);
    end_send(near, 1000);
    world_run_for(f->w, 50);
    assert_int_equal(far->received, 24 * MIB);
    net_resume(far->conn);
    WORLD_WAIT(f->w, far->received == near->sent);
}

TEST(a_reader_that_stalls_does_not_lengthen_the_round_trip, set_up, tear_down) {
    need_linux_forms();
    struct fixture *f = *state;
    struct end *far;
    listen_peer(f, STAY_PAUSED);
    struct end *near = join(f, &far);
    const uint32_t first_us = net_round_trip_us(near->conn);
    for (int i = 0; i < 30; i++) {
        end_send(near, 100);
        world_run_for(f->w, 10);
    }
    assert_int_equal(far->received, 0);
    assert_in_range(net_round_trip_us(near->conn), 1, first_us);
}

TEST(a_reader_may_take_little_at_a_time, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *far;
    listen_peer(f, STAY_PAUSED);
    struct end *near = join(f, &far);
    end_send(near, MIB);
    net_set_read_limit(far->conn, 1000);
    net_resume(far->conn);
    WORLD_WAIT(f->w, far->received >= 10000);
    assert_in_range(far->largest, 1, 1000);
    net_set_read_limit(far->conn, SIZE_MAX);
    WORLD_WAIT(f->w, far->received == MIB);
    assert_true(far->largest > 1000);
}

TEST(local_programs_connect_and_get_responses, set_up, tear_down) {
    struct fixture *f = *state;
    uint8_t bytes[50];
    f->all->behaviour = SEND_BACK;
    assert_int_equal(net_listen(f->w->net, NET_LOCAL, f->w->local_addr, ends_accept, f->all, NULL, 0), 0);
    world_user_connect(f->w);
    WORLD_WAIT(f->w, f->all->count == 1);
    assert_string_equal(net_peer_name(f->all->ends[0].conn), "local");
    pattern_copy(f->all, 0, bytes, sizeof(bytes));
    world_user_send(f->w, bytes, sizeof(bytes));
    WORLD_WAIT(f->w, f->w->user.size == sizeof(bytes));
    assert_memory_equal(f->w->user.bytes, bytes, sizeof(bytes));
    world_user_close(f->w);
    WORLD_WAIT(f->w, f->all->ends[0].closes == 1);
    assert_int_equal(f->all->ends[0].status, ERR_CLOSED);
}

/* ---- addresses and listeners ------------------------------------------------------------------------------------- */

TEST(text_that_is_no_address_is_refused, set_up, tear_down) {
    struct fixture *f = *state;
    static const char *const bad[] = {"", ":", "nonsense", "1.2.3.4", "host:", ":7440", "host:x", "host:70000"};
    struct net_conn *c = NULL;
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        assert_int_equal(net_connect(f->w->net, bad[i], &c), ERR_INVALID);
        assert_int_equal(net_listen(f->w->net, NET_PEER, bad[i], ends_accept, f->all, NULL, 0), ERR_INVALID);
    }
    assert_int_equal(net_connect(f->w->net, f->w->peer_addr, &c), ERR_INVALID); /* port 0 */
    assert_null(c);
}

TEST(a_listener_is_reachable_at_its_reported_address, set_up, tear_down) {
    struct fixture *f = *state;
    struct net_addresses all;
    assert_int_equal(net_addresses(f->w->net, &all), ERR_NOT_FOUND);
    listen_peer(f, STAY_QUIET);
    assert_int_equal(net_addresses(f->w->net, &all), 0);
    assert_int_equal(all.count, 1);
    assert_string_equal(all.addrs[0], f->addr);
}

TEST(a_port_in_use_is_refused, set_up, tear_down) {
    struct fixture *f = *state;
    listen_peer(f, STAY_QUIET);
    assert_int_equal(net_listen(f->w->net, NET_PEER, f->addr, ends_accept, f->all, NULL, 0), ERR_IN_USE);
}

TEST(a_connection_to_an_unused_address_closes_without_connecting, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *near = end_dial(f->all, f->w->net, f->w->unused_addr);
    assert_string_equal(net_peer_name(near->conn), f->w->unused_addr);
    end_send(near, 100);
    WORLD_WAIT(f->w, near->closes == 1);
    assert_int_equal(near->connected + near->drains, 0);
    assert_int_equal(near->status, ERR_UNREACHABLE);
}

static void refused(void *owner, struct net_conn *c, int status) {
    (void)c;
    assert_int_equal(status, ERR_UNREACHABLE);
    ++*(uint32_t *)owner;
}

TEST(there_are_no_more_connections_than_may_be, set_up, tear_down) {
    static const struct net_handler handler = {
        .connected = end_on_connected, .received = end_on_received, .closed = refused};
    struct fixture *f = *state;
    struct net_conn *c = NULL;
    uint32_t count = 0;
    for (uint32_t i = 0; i < f->w->conns_max; i++) {
        assert_int_equal(net_connect(f->w->net, f->w->unused_addr, &c), 0);
        net_set_owner(c, &handler, &count);
    }
    c = NULL;
    assert_int_equal(net_connect(f->w->net, f->w->unused_addr, &c), ERR_BUSY);
    assert_null(c);
    WORLD_WAIT(f->w, count == f->w->conns_max);
    listen_peer(f, STAY_QUIET);
    struct end *far;
    (void)join(f, &far);
}

/* ---- closing ----------------------------------------------------------------------------------------------------- */

TEST(either_end_may_close_from_any_callback, set_up, tear_down) {
    struct fixture *f = *state;
    static const enum end_event events[] = {ON_CONNECTED, ON_DRAINED, ON_RECEIVED, ON_ACCEPTED};
    listen_peer(f, SEND_BACK);
    for (size_t i = 0; i < 4; i++) {
        bool far_closes = events[i] == ON_ACCEPTED;
        f->all->close_accepted_on = far_closes ? ON_ACCEPTED : NEVER;
        struct end *near = end_dial(f->all, f->w->net, f->addr), *far = near + 1;
        near->close_on = far_closes ? NEVER : events[i];
        end_send(near, 1000);
        WORLD_WAIT(f->w, near->closes == 1 && far->closes == 1);
        assert_int_equal((far_closes ? far : near)->status, 0);
        assert_int_equal((far_closes ? near : far)->status, ERR_CLOSED);
    }
    f->all->close_accepted_on = ON_RECEIVED;
    struct end *near = end_dial(f->all, f->w->net, f->addr), *far = near + 1;
    end_send(near, 1000);
    WORLD_WAIT(f->w, near->closes == 1 && far->closes == 1);
    assert_int_equal(far->receives, 1);
}

TEST(an_unaccepted_connection_is_closed, set_up, tear_down) {
    struct fixture *f = *state;
    listen_peer(f, STAY_ALONE);
    struct end *near = end_dial(f->all, f->w->net, f->addr);
    WORLD_WAIT(f->w, near->closes == 1);
    assert_int_equal(near->status, ERR_CLOSED);
    assert_int_equal(near->connected, 1);
}

TEST(closing_sends_queued_data, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *far;
    listen_peer(f, STAY_QUIET);
    struct end *near = join(f, &far);
    end_send(near, 8 * MIB);
    end_close(near);
    assert_int_equal(net_send(near->conn, (const uint8_t *)"x", 1), ERR_CLOSED);
    end_close(near);
    WORLD_WAIT(f->w, near->closes == 1 && far->closes == 1);
    assert_int_equal(far->received, 8 * MIB);
    assert_int_equal(far->status, ERR_CLOSED);
    assert_int_equal(near->status, 0);
    assert_int_equal(near->received + (size_t)near->drains, 0);
}

/* Data from the other end must not cause a reset that discards the last bytes. */
TEST(closing_sends_queued_data_while_the_peer_sends, set_up, tear_down) {
    struct fixture *f = *state;
    listen_peer(f, STAY_QUIET);
    for (size_t size = 1000; size < 8 * MIB; size *= 20) {
        struct end *far, *near = join(f, &far);
        end_send(near, size);
        end_send(far, 3 * MIB);
        end_close(near);
        WORLD_WAIT(f->w, near->closes == 1 && far->closes == 1);
        assert_int_equal(far->received, size);
        assert_int_equal(far->status, ERR_CLOSED);
        assert_int_equal(near->received, 0);
    }
}

TEST(closing_does_not_wait_for_a_peer_that_does_not_read, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *far;
    listen_peer(f, STAY_PAUSED);
    struct end *near = join(f, &far);
    end_send(near, 24 * MIB);
    world_run_for(f->w, 200);
    uint64_t before_us = clock_exact_us(f->w->clock);
    end_close(near);
    WORLD_WAIT(f->w, near->closes == 1);
    assert_true(clock_exact_us(f->w->clock) - before_us >= 900000); /* the upper bound depends on the machine */
    assert_int_equal(near->status, 0);
    net_resume(far->conn);
    WORLD_WAIT(f->w, far->closes == 1);
    assert_true(far->received < 24 * MIB);
}

TEST(closing_before_connected_is_just_closed, set_up, tear_down) {
    struct fixture *f = *state;
    listen_peer(f, STAY_QUIET);
    struct end *near = end_dial(f->all, f->w->net, f->addr);
    end_send(near, 100);
    end_close(near);
    WORLD_WAIT(f->w, near->closes == 1);
    assert_int_equal(near->connected, 0);
    assert_int_equal(near->status, 0);
}

/* ---- off the loop ------------------------------------------------------------------------------------------------ */

struct pattern_filler {
    struct net_filler filler;
    struct fixture *fixture;
    size_t at, size;
};

static void filler_fill(struct net_filler *filler, uint8_t *out) {
    const struct pattern_filler *p = (const struct pattern_filler *)filler;
    pattern_copy(p->fixture->all, p->at, out, p->size);
}

static void filler_release(struct net_filler *filler) {
    ((struct pattern_filler *)filler)->fixture->fillers--;
    free(filler);
}

static int send_later(struct fixture *f, struct end *e, size_t size) {
    struct pattern_filler *p = malloc(sizeof(*p));
    assert_non_null(p);
    *p = (struct pattern_filler){{filler_fill, filler_release}, f, e->sent, size};
    f->fillers++;
    const int rc = net_send_later(e->conn, &p->filler, size);
    if (rc == 0) {
        e->sent += size;
    }
    return rc;
}

static void send_mixed(struct fixture *f, struct end *e, size_t least) {
    const size_t until = e->sent + least;
    for (size_t size = 1; e->sent < until; size = size * 7 % 1000003) {
        end_extend(e, size % 100 + 1);
        assert_int_equal(send_later(f, e, size), 0);
        end_send(e, size / 3 + 1);
    }
}

static bool end_decode(void *owner, const uint8_t *bytes, size_t size) {
    struct end *e = owner;
    e->wrong += pattern_differs(e->all, e->decoded, bytes, size);
    e->decoded += size;
    return e->decoded - e->received > MIB / 2;
}

static void end_decoded(void *owner, struct net_conn *c, size_t size) {
    struct end *e = end_reported(owner, c, ON_RECEIVED);
    assert_in_range(size, 1, MIB / 2 + RECEIVED_MAX);
    e->received += size;
    assert_int_equal(e->received, e->decoded);
    assert_int_equal(e->wrong, 0);
}

static struct end *join_decoding(struct fixture *f, struct end **ret_far) {
    static const struct net_handler handler = {.decode = end_decode, .decoded = end_decoded, .closed = end_on_closed};
    struct end *near = join(f, ret_far);
    net_set_bulk(near->conn);
    net_set_owner((*ret_far)->conn, &handler, *ret_far);
    return near;
}

TEST(bytes_keep_their_order_off_the_loop, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *far;
    listen_peer(f, STAY_QUIET);
    struct end *near = join_decoding(f, &far);
    for (int i = 0; i < 8; i++) {
        send_mixed(f, near, MIB);
        end_send(far, 100);
        world_turn(f->w); /* The next bytes are appended while these are being sent. */
    }
    WORLD_WAIT(f->w, far->received == near->sent && near->received == far->sent && f->fillers == 0);
}

TEST(a_full_socket_and_a_send_rate_only_delay_fillers, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *far;
    listen_peer(f, STAY_PAUSED);
    struct end *near = join(f, &far);
    net_set_bulk(near->conn);
    send_mixed(f, near, 16 * MIB);
    world_run_for(f->w, 100);
    assert_true(net_unsent(near->conn) > MIB);
    net_set_send_rate(f->w->net, 50 * MIB);
    net_resume(far->conn);
    WORLD_WAIT(f->w, far->received == near->sent && near->drains > 0);
}

TEST(closing_sends_the_bytes_of_fillers, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *far;
    listen_peer(f, STAY_QUIET);
    struct end *near = join_decoding(f, &far);
    send_mixed(f, near, 3 * MIB);
    world_turn(f->w);
    end_close(near);
    assert_int_equal(send_later(f, near, 1), ERR_CLOSED);
    WORLD_WAIT(f->w, near->closes == 1 && far->closes == 1);
    assert_int_equal(far->received, near->sent);
}

TEST(a_reader_may_close_during_a_transfer, set_up, tear_down) {
    struct fixture *f = *state;
    listen_peer(f, STAY_QUIET);
    for (size_t i = 0; i < 6; i++) {
        struct end *far, *near = join_decoding(f, &far);
        send_mixed(f, near, 4 * MIB);
        WORLD_WAIT(f->w, far->received > i * 100000);
        end_send(near, 1);
        if (i % 3 == 0) {
            far->close_on = ON_RECEIVED;
        } else if (i % 3 == 1) {
            end_close(far);
        } else {
            end_send(far, 1); /* It lingers. */
            end_close(far);
        }
        WORLD_WAIT(f->w, near->closes == 1 && far->closes == 1);
        assert_int_equal(f->fillers, 0);
    }
}

/* tear_down checks that the fillers are released. */
TEST(the_world_may_end_during_a_transfer, set_up, tear_down) {
    struct fixture *f = *state;
    struct end *far;
    listen_peer(f, STAY_QUIET);
    send_mixed(f, join_decoding(f, &far), 8 * MIB);
    WORLD_WAIT(f->w, far->received > 0);
}

WORLD_MAIN
