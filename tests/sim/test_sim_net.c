/* The simulated network keeps the guarantees of a byte stream under every link fault. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "simnet/world/sim.h"
#include "tests/unit/test.h"
#include "tests/unit/net_ends.h"

#define HOSTS 3

struct fixture {
    struct sim *sim;
    struct net *nets[HOSTS + 1];
    struct ends *peers[HOSTS + 1]; /* the connections of each host */
};

static void boot(void *ctx, struct sim_host *h, const struct sim_ports *ports) {
    struct fixture *f = ctx;
    uint32_t n = sim_host_number(h);
    char bound[SIM_ADDR_SIZE];
    f->nets[n] = ports->net;
    assert_int_equal(net_listen(ports->net, NET_PEER, sim_host_addr(h), ends_accept, f->peers[n], bound, sizeof(bound)),
                     0);
    assert_string_equal(bound, sim_host_addr(h));
}

/* Every call on a dead port must be harmless. */
static void dead(void *ctx, struct sim_host *h) {
    struct fixture *f = ctx;
    struct ends *all = f->peers[sim_host_number(h)];
    for (size_t i = 0; i < all->count; i++) {
        struct net_conn *c = all->ends[i].conn;
        if (c) {
            assert_int_equal(net_send(c, (const uint8_t *)"x", 1), ERR_CLOSED);
            net_pause(c);
            net_resume(c);
            net_close(c);
            all->ends[i].conn = NULL;
        }
    }
}

static void open_world(struct fixture *f, uint64_t seed) {
    memset(f, 0, sizeof(*f));
    const struct sim_options options = {.seed = seed, .hosts = HOSTS, .capacity_bytes = 1u << 20};
    const struct sim_program program = {.boot = boot, .dead = dead, .ctx = f};
    f->sim = sim_new(&options, &program);
    for (uint32_t n = 1; n <= HOSTS; n++) {
        f->peers[n] = ends_new();
        sim_host_start(sim_host(f->sim, n));
    }
}

static void close_world(struct fixture *f) {
    sim_free(f->sim);
    for (uint32_t n = 1; n <= HOSTS; n++) {
        free(f->peers[n]);
    }
}

static struct end *dial(struct fixture *f, uint32_t from, const char *addr) {
    return end_dial(f->peers[from], f->nets[from], addr);
}

static void run_for(struct fixture *f, uint64_t us) {
    sim_run_until(f->sim, sim_now_us(f->sim) + us);
}

/* Both ends of a fresh connection 1 -> 2. */
static struct end *join(struct fixture *f, struct end **ret_far) {
    size_t before = f->peers[2]->count;
    struct end *near = dial(f, 1, "node2:7440");
    run_for(f, SIM_SECOND);
    assert_int_equal(near->connected, 1);
    assert_int_equal(f->peers[2]->count, before + 1);
    *ret_far = &f->peers[2]->ends[before];
    return near;
}

static void set_links(struct fixture *f, const struct sim_link *link) {
    for (uint32_t from = 1; from <= HOSTS; from++) {
        for (uint32_t to = 1; to <= HOSTS; to++) {
            sim_link_set(f->sim, from, to, link);
        }
    }
}

TEST(bytes_arrive_once_and_in_order) {
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct fixture f;
        open_world(&f, seed);
        struct end *far, *near = join(&f, &far);
        f.peers[2]->behaviour = SEND_BACK;
        set_links(&f, &(struct sim_link){.delay_us = 100, .jitter_us = 20000, .loss_millionths = 100000});
        for (int i = 0; i < 200; i++) {
            end_send(near, (size_t)i * 37 + 1);
            end_extend(near, (size_t)i * 337 + 1);
            run_for(&f, 3 * SIM_MS);
        }
        run_for(&f, 120 * SIM_SECOND);
        assert_int_equal(far->received, near->sent);
        assert_int_equal(near->received, near->sent);
        close_world(&f);
    }
}

TEST(dialling_an_unused_address_fails) {
    struct fixture f;
    open_world(&f, 1);
    struct end *port = dial(&f, 1, "node2:7441");
    struct end *name = dial(&f, 1, "elsewhere:7440");
    struct end *padded = dial(&f, 1, "node02:7440");
    sim_host_crash(sim_host(f.sim, 2), SIM_CRASH_PROCESS);
    sim_host_crash(sim_host(f.sim, 3), SIM_CRASH_POWER);
    struct end *refused = dial(&f, 1, "node2:7440");
    struct end *idle = dial(&f, 1, "node3:7440");
    run_for(&f, SIM_SECOND);
    assert_int_equal(port->closes + name->closes + padded->closes + refused->closes, 4);
    assert_int_equal(idle->closes, 0); /* no machine is there to refuse */
    run_for(&f, 20 * SIM_SECOND);
    assert_int_equal(idle->closes, 1);
    assert_int_equal(idle->status, ERR_UNREACHABLE);
    assert_int_equal(refused->status, ERR_UNREACHABLE);
    assert_int_equal(name->status, ERR_UNREACHABLE);
    assert_int_equal(port->status, ERR_UNREACHABLE);
    assert_int_equal(refused->connected + idle->connected, 0);
    close_world(&f);
}

TEST(a_short_partition_only_delays) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    const bool first_part[HOSTS + 1] = {[1] = true};
    sim_partition(f.sim, first_part);
    end_send(near, 1000);
    run_for(&f, 2 * SIM_SECOND);
    assert_int_equal(far->received, 0);
    sim_heal(f.sim);
    run_for(&f, 5 * SIM_SECOND);
    assert_int_equal(far->received, 1000);
    run_for(&f, 120 * SIM_SECOND);
    assert_int_equal(near->closes + far->closes, 0);
    close_world(&f);
}

TEST(a_long_partition_breaks_quiet_connections_too) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    const bool first_part[HOSTS + 1] = {[1] = true};
    sim_partition(f.sim, first_part);
    end_send(near, 1000);
    run_for(&f, 2 * SIM_SECOND);
    assert_int_equal(near->closes + far->closes, 0);
    run_for(&f, 3 * SIM_SECOND);
    assert_int_equal(near->status, ERR_IO);
    assert_int_equal(far->status, ERR_IO); /* although it sent nothing */
    close_world(&f);
}

TEST(a_forgotten_connection_breaks_and_another_one_works) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    assert_int_equal(sim_host_forget(sim_host(f.sim, 2), PRNG_MILLION), 1);
    end_send(near, 1000);
    run_for(&f, 5 * SIM_SECOND);
    assert_int_equal(far->received, 0);
    assert_int_equal(near->status, ERR_IO);
    assert_int_equal(far->status, ERR_IO);
    near = join(&f, &far);
    end_send(near, 1000);
    run_for(&f, SIM_SECOND);
    assert_int_equal(far->received, 1000);
    close_world(&f);
}

TEST(an_asymmetric_block_lets_the_other_way_pass) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    sim_link_block(f.sim, 1, 2, true);
    end_send(near, 1000);
    end_send(far, 1000);
    run_for(&f, 5 * SIM_SECOND);
    assert_int_equal(far->received, 0);
    assert_int_equal(near->received, 1000);
    run_for(&f, 100 * SIM_SECOND);
    assert_int_equal(near->status, ERR_IO); /* its bytes never arrived */
    assert_int_equal(far->status, ERR_IO);  /* no acknowledgement came back */
    close_world(&f);
}

TEST(a_partition_leaves_others_alone) {
    struct fixture f;
    open_world(&f, 1);
    const bool first_part[HOSTS + 1] = {[3] = true};
    sim_partition(f.sim, first_part);
    struct end *far, *near = join(&f, &far);
    struct end *cut_off = dial(&f, 1, "node3:7440");
    end_send(near, 10);
    run_for(&f, 20 * SIM_SECOND);
    assert_int_equal(far->received, 10);
    assert_int_equal(cut_off->connected, 0);
    assert_int_equal(cut_off->status, ERR_UNREACHABLE);
    close_world(&f);
}

TEST(a_clogged_path_holds_back) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    sim_link_clog(f.sim, 1, 2, 30 * SIM_SECOND);
    end_send(near, 10);
    sim_run_until(f.sim, 30 * SIM_SECOND - 1);
    assert_int_equal(far->received, 0);
    run_for(&f, SIM_SECOND);
    assert_int_equal(far->received, 10);
    close_world(&f);
}

TEST(connections_overtake_each_other) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far[20], *near[20];
    for (int i = 0; i < 20; i++) {
        near[i] = join(&f, &far[i]);
    }
    set_links(&f, &(struct sim_link){.delay_us = 100, .jitter_us = 10000});
    for (int i = 0; i < 20; i++) {
        end_send(near[i], 1);
    }
    run_for(&f, SIM_SECOND);
    int overtaken = 0;
    for (int i = 1; i < 20; i++) {
        overtaken += far[i]->last < far[i - 1]->last;
    }
    assert_true(overtaken > 3);
    close_world(&f);
}

TEST(resets_are_seen_at_both_ends) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    set_links(&f, &(struct sim_link){.delay_us = 100, .reset_millionths = PRNG_MILLION});
    end_send(near, 1);
    run_for(&f, SIM_SECOND);
    assert_int_equal(near->status, ERR_IO);
    assert_int_equal(far->status, ERR_IO);
    close_world(&f);
}

TEST(a_garbled_link_changes_single_bits) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    set_links(&f, &(struct sim_link){.delay_us = 100, .garble_millionths = PRNG_MILLION});
    far->may_be_wrong = true;
    for (int i = 0; i < 50; i++) {
        end_send(near, 100);
        run_for(&f, 10 * SIM_MS);
    }
    assert_int_equal(far->received, 5000);
    assert_in_range(far->wrong, 50, 60); /* one for each delivery, and some come in two */
    close_world(&f);
}

TEST(a_reset_host_loses_every_connection_and_may_redial) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    struct end *other_far, *other = join(&f, &other_far);
    sim_host_reset(sim_host(f.sim, 2));
    run_for(&f, SIM_SECOND);
    assert_int_equal(near->status, ERR_IO);
    assert_int_equal(far->status, ERR_IO);
    assert_int_equal(other->status, ERR_IO);
    assert_int_equal(other_far->status, ERR_IO);
    near = join(&f, &far);
    end_send(near, 1000);
    run_for(&f, SIM_SECOND);
    assert_int_equal(far->received, 1000);
    close_world(&f);
}

TEST(a_killed_process_closes_its_connections) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    end_send(far, 1000);
    sim_host_crash(sim_host(f.sim, 2), SIM_CRASH_PROCESS);
    run_for(&f, SIM_SECOND);
    assert_int_equal(near->received, 1000); /* was on the wire */
    assert_int_equal(near->status, ERR_CLOSED);
    assert_int_equal(far->closes, 0); /* a dead process gets no callback */
    close_world(&f);
}

TEST(an_address_is_where_a_host_is_by_now) {
    struct fixture f;
    struct net_addresses all;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    sim_host_readdress(sim_host(f.sim, 2), 9, 0);
    assert_string_equal(sim_host_addr(sim_host(f.sim, 2)), "node9:7440");
    assert_int_equal(net_addresses(f.nets[2], &all), 0);
    assert_string_equal(all.addrs[0], "node9:7440");
    end_send(near, 100);
    end_send(far, 100);
    struct end *old = dial(&f, 1, "node2:7440"), *new = dial(&f, 1, "node9:7440");
    run_for(&f, SIM_SECOND);
    assert_int_equal(near->received + far->received, 0);
    assert_int_equal(new->connected, 1);
    assert_int_equal(old->connected + old->closes, 0);
    sim_host_readdress(sim_host(f.sim, 3), 2, 0);
    struct end *other = dial(&f, 1, "node2:7440");
    run_for(&f, 100 * SIM_SECOND);
    assert_int_equal(old->status, ERR_UNREACHABLE);
    assert_int_equal(other->connected, 1);
    assert_int_equal(near->status, ERR_IO);
    assert_int_equal(far->status, ERR_IO);
    sim_host_readdress(sim_host(f.sim, 2), 0, 0);
    assert_int_equal(net_addresses(f.nets[2], &all), ERR_NOT_FOUND);
    struct end *lost = dial(&f, 2, "node1:7440");
    run_for(&f, 20 * SIM_SECOND);
    assert_int_equal(lost->status, ERR_UNREACHABLE);
    close_world(&f);
}

TEST(a_power_cut_leaves_half_a_connection) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    struct end *far_idle, *near_idle = join(&f, &far_idle);
    sim_host_crash(sim_host(f.sim, 2), SIM_CRASH_POWER);
    run_for(&f, 200 * SIM_SECOND);
    assert_int_equal(near->closes, 0);
    sim_host_start(sim_host(f.sim, 2));
    end_send(near, 1);
    run_for(&f, SIM_SECOND);
    assert_int_equal(near->status, ERR_IO); /* the new kernel knows no such connection */
    sim_host_crash(sim_host(f.sim, 2), SIM_CRASH_POWER);
    end_send(near_idle, 1);
    run_for(&f, SIM_SECOND);
    assert_int_equal(near_idle->closes, 0);
    run_for(&f, 100 * SIM_SECOND);
    assert_int_equal(near_idle->status, ERR_IO); /* its bytes were never acknowledged */
    assert_int_equal(far->closes + far_idle->closes, 0);
    close_world(&f);
}

TEST(a_paused_host_loses_nothing) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    uint64_t until = sim_now_us(f.sim) + 30 * SIM_SECOND;
    sim_host_pause(sim_host(f.sim, 2), until);
    for (int i = 0; i < 100; i++) {
        end_send(near, 100);
        run_for(&f, 10 * SIM_MS);
    }
    sim_run_until(f.sim, until - 1);
    assert_int_equal(far->received, 0);
    run_for(&f, SIM_SECOND);
    assert_int_equal(far->received, 10000);
    close_world(&f);
}

TEST(healing_does_not_revive_a_dropped_stream) {
    struct fixture f;
    open_world(&f, 1);
    struct end *far, *near = join(&f, &far);
    const bool first_part[HOSTS + 1] = {[1] = true};
    sim_partition(f.sim, first_part);
    end_send(near, 1000);
    run_for(&f, SIM_SECOND);
    net_close(near->conn);
    run_for(&f, SIM_SECOND);
    sim_host_crash(sim_host(f.sim, 1), SIM_CRASH_POWER);
    sim_host_start(sim_host(f.sim, 1));
    sim_heal(f.sim);
    end_send(far, 1);
    run_for(&f, 100 * SIM_SECOND);
    assert_int_equal(near->closes, 1);
    assert_int_equal(far->closes, 1);
    assert_int_equal(far->received, 0); /* the sender is gone and cannot retransmit */
    close_world(&f);
}

TEST(a_pause_may_outlast_the_dial_timeout) {
    struct fixture f;
    open_world(&f, 1);
    sim_link_block(f.sim, 1, 2, true);
    struct end *near = dial(&f, 1, "node2:7440");
    sim_host_pause(sim_host(f.sim, 2), 60 * SIM_SECOND);
    run_for(&f, 100 * SIM_SECOND);
    assert_int_equal(near->status, ERR_UNREACHABLE);
    close_world(&f);
}
