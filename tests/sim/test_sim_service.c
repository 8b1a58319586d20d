/* The rights and the order of requests, with a client that only records responses and an otherwise idle node. */
#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/service/service.h"
#include "simnet/world/sim.h"
#include "tests/unit/test.h"

/* Replaces the node's roster, and responds when the test decides. */
struct roster {
    roster_invited_cb *invited;
    void *ctx;
};

void roster_invite(struct roster *r, const struct invitation *invitation, roster_invited_cb *done, void *ctx) {
    (void)invitation;
    *r = (struct roster){done, ctx};
}

int roster_status(struct roster *r, struct client_message *out, struct client_member *rows, uint32_t *ret_count) {
    (void)r;
    (void)out;
    (void)rows;
    *ret_count = 0;
    return ERR_UNAVAILABLE;
}

void roster_status_set_local(const struct roster *r, struct client_message *out) {
    (void)r;
    out->u.status_reply.self = 1;
}

void roster_peers(const struct roster *r, uint32_t after, struct client_peer *rows, uint32_t max, uint32_t *ret_count,
                  bool *ret_more) {
    (void)r;
    (void)after;
    (void)rows;
    (void)max;
    *ret_count = 0;
    *ret_more = false;
}

int roster_arcs(struct roster *r, uint32_t first, struct arc_view out[TELEMETRY_ARCS_MAX], uint32_t *ret_count,
                bool *ret_more) {
    (void)r;
    (void)first;
    (void)out;
    *ret_count = 0;
    *ret_more = false;
    return ERR_UNAVAILABLE;
}

uint32_t roster_self(const struct roster *r) {
    (void)r;
    return 1;
}

void roster_tickets(struct roster *r, const struct client_message *m, roster_tickets_cb *done, void *ctx) {
    (void)r;
    (void)m;
    done(ctx, ERR_UNAVAILABLE, NULL, 0, false);
}

void roster_revoke(struct roster *r, const uint8_t id[TICKET_ID_SIZE], roster_changed_cb *done, void *ctx) {
    (void)r;
    (void)id;
    done(ctx, ERR_UNAVAILABLE, "");
}

void roster_change(struct roster *r, const struct client_message *m, roster_changed_cb *done, void *ctx) {
    (void)r;
    (void)m;
    done(ctx, ERR_UNAVAILABLE, "");
}

void roster_abandon(struct roster *r, const struct client_abandon *request, roster_changed_cb *done, void *ctx) {
    (void)r;
    (void)request;
    done(ctx, ERR_UNAVAILABLE, "");
}

void roster_repeat_walks(struct roster *r) {
    (void)r;
}

void roster_set_replicas(struct roster *r, uint32_t count, bool dry_run, roster_replicas_cb *done, void *ctx) {
    (void)r;
    (void)count;
    (void)dry_run;
    done(ctx, ERR_UNAVAILABLE, "", NULL);
}

struct fixture {
    struct channel channel;
    struct principal principal;
    struct roster roster;
    struct service *service;
    struct metrics metrics;
    struct clock *clock;
    struct sim *sim;
    int responses, status;
    bool cut_off;
    struct timers timers;
};

static void note_response(struct channel *a, const struct client_message *m, const void *rows, uint32_t count) {
    struct fixture *f = CONTAINER(a, struct fixture, channel);
    (void)rows;
    (void)count;
    f->responses++;
    f->status = m->kind == CLIENT_RESULT ? m->u.result.status : 0;
}

static int admit_all(struct channel *c, const struct client_message *m, char *why, size_t why_size) {
    (void)c;
    (void)m;
    (void)why_size;
    why[0] = '\0';
    return 0;
}

static bool never_full(struct channel *a) {
    (void)a;
    return false;
}

static void note_end(struct channel *a) {
    CONTAINER(a, struct fixture, channel)->cut_off = true;
}

static void boot_clock(void *ctx, struct sim_host *h, const struct sim_ports *ports) {
    struct fixture *f = ctx;
    (void)h;
    f->clock = ports->clock;
}

static void end_nothing(void *ctx, struct sim_host *h) {
    (void)ctx;
    (void)h;
}

static void begin(struct fixture *f, enum access_class access) {
    static const struct channel_events events = {
        .admit = admit_all, .respond = note_response, .is_full = never_full, .cut_off = note_end};
    const struct sim_program program = {.boot = boot_clock, .dead = end_nothing, .ctx = f};
    *f = (struct fixture){.principal.rights.access = access};
    f->sim = sim_new(&(const struct sim_options){.hosts = 1, .capacity_bytes = 1 << 20}, &program);
    sim_host_start(sim_host(f->sim, 1));
    const struct service_params params = {
        .clock = f->clock, .timers = &f->timers, .metrics = &f->metrics, .roster = &f->roster};
    assert_int_equal(service_new(&params, &f->service), 0);
    channel_init(&f->channel, f->service, &events, &f->principal, "test");
}

static void end(struct fixture *f) {
    service_free(f->service);
    sim_free(f->sim);
}

static int send_message(struct fixture *f, enum client_kind kind) {
    return channel_receive(&f->channel, &(const struct client_message){.kind = kind, .u.invite = {1000, 1}});
}

TEST(test_a_right_is_needed) {
    struct fixture f;
    begin(&f, ACCESS_READ);
    assert_int_equal(send_message(&f, CLIENT_INVITE), 0);
    assert_int_equal(f.status, ERR_DENIED);
    assert_null(f.roster.invited);
    end(&f);
}

TEST(test_the_last_slots_are_reserved_for_operators) {
    struct fixture f;
    begin(&f, ACCESS_ADMIN);
    f.channel.crowded = true;
    assert_int_equal(send_message(&f, CLIENT_INVITE), 0);
    f.roster.invited(f.roster.ctx, 0, "ticket");
    assert_int_equal(f.status, 0);
    assert_false(f.cut_off);
    assert_int_equal(send_message(&f, CLIENT_PUT), 0);
    assert_int_equal(f.status, ERR_BUSY);
    assert_true(f.cut_off);
    end(&f);
}

TEST(test_responses_to_closed_connections_are_dropped) {
    struct fixture f;
    begin(&f, ACCESS_ADMIN);
    assert_int_equal(send_message(&f, CLIENT_INVITE), 0);
    channel_close(&f.channel);
    f.roster.invited(f.roster.ctx, ERR_TIMEOUT, NULL);
    assert_int_equal(f.responses, 0);
    end(&f);
}

/* A request that cannot be cancelled continues without its client, and still counts against the limit. */
TEST(test_askers_that_go_away_are_counted) {
    struct fixture f;
    begin(&f, ACCESS_ADMIN);
    for (int i = 0; i < SERVICE_REQUESTS_MAX; i++) {
        assert_int_equal(send_message(&f, CLIENT_INVITE), 0);
        channel_close(&f.channel);
    }
    assert_int_equal(f.responses, 0);
    struct roster last = f.roster;
    assert_int_equal(send_message(&f, CLIENT_INVITE), 0);
    assert_int_equal(f.responses, 1);
    assert_int_equal(f.status, ERR_BUSY);
    last.invited(last.ctx, ERR_TIMEOUT, NULL);
    assert_int_equal(send_message(&f, CLIENT_INVITE), 0);
    assert_int_equal(f.responses, 1);
    f.roster.invited(f.roster.ctx, 0, "ticket");
    assert_int_equal(f.responses, 2);
    assert_int_equal(f.status, 0);
    end(&f);
}

TEST(test_requests_are_counted_by_their_result_and_timed) {
    struct fixture f;
    begin(&f, ACCESS_READ);
    assert_int_equal(send_message(&f, CLIENT_SCRUB), 0);
    f.principal.rights.access = ACCESS_ADMIN;
    assert_int_equal(send_message(&f, CLIENT_INVITE), 0);
    assert_int_equal(f.metrics.operations_waiting, 1);
    sim_run_until(f.sim, SIM_SECOND);
    f.roster.invited(f.roster.ctx, 0, "ticket");
    assert_int_equal(send_message(&f, CLIENT_INVITE), 0);
    f.roster.invited(f.roster.ctx, ERR_BUSY, NULL);
    assert_int_equal(f.metrics.operations_waiting, 0);
    assert_int_equal(f.metrics.operations[CLIENT_SCRUB][metric_result(ERR_DENIED)], 1);
    assert_int_equal(f.metrics.operations[CLIENT_INVITE][metric_result(0)], 1);
    assert_int_equal(f.metrics.operations[CLIENT_INVITE][metric_result(ERR_BUSY)], 1);
    assert_int_equal(durations_count(&f.metrics.operation_duration[CLIENT_INVITE]), 2);
    assert_in_range(f.metrics.operation_duration[CLIENT_INVITE].sum_us, SIM_SECOND * 99 / 100, SIM_SECOND * 101 / 100);
    end(&f);
}

TEST(test_responses_are_not_accepted_as_requests) {
    struct fixture f;
    begin(&f, ACCESS_ADMIN);
    for (int kind = 0; kind < CLIENT_KINDS; kind++) {
        if (client_response_kind((enum client_kind)kind) == CLIENT_NOTHING) {
            assert_int_equal(send_message(&f, (enum client_kind)kind), ERR_PROTOCOL);
        }
    }
    assert_int_equal(f.responses, 0);
    end(&f);
}
