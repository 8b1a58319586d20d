/*
 * A fixture for tests of the replica life cycle. Host 1 runs node/groups, and host 2 sends it the requests of a leader.
 */
#ifndef SHOAL_TEST_GROUP_HOST_H
#define SHOAL_TEST_GROUP_HOST_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/groups/groups.h"
#include "node/groups/recovery/passive.h"
#include "node/groups/storage/journal.h"
#include "node/groups/storage/rows.h"
#include "node/store/store.h"
#include "simnet/world/sim.h"
#include "tests/unit/test.h"

#define HOSTS 2
#define SOLE_VOTER_WAIT_MS 5000 /* No member confirms the founder here, so it leads only after this time. */
#define LEADER 2                /* the host that sends the requests */
#define BITS 0
#define ARC 1 /* the only group that is not the root */
#define RESPONSES_MAX 8
#define BODY_MAX 65536

struct response {
    struct fixture *fixture;
    bool here;
    int status;
    uint8_t body[BODY_MAX];
    size_t size;
};

struct group_host {
    struct fixture *fixture;
    struct sim_ports ports;
    struct timers timers;
    struct corruption_counts corruption;
    struct metrics metrics;
    struct identity identity;
    struct peers *peers;
    struct groups *groups;
    bool started;
    int removed;
    int requests;        /* queries whether a replica is still a member */
    const int *statuses; /* host 2's responses to successive proposals */
    int status_count;
    bool gone;          /* host 2 reports every queried replica as removed */
    bool agrees;        /* host 2 plays replica 2, which votes for replica 1 and acknowledges everything */
    bool missing_state; /* that replica reports a corrupt state */
    struct learner {
        bool here;               /* host 2 plays an empty replica 2 */
        int drop_at;             /* this snapshot piece, counted from 1, gets no response */
        int pieces;              /* pieces received */
        uint32_t first, highest; /* piece numbers: the first after the unanswered one, and the highest */
    } learner;
};

struct fixture {
    bool is_founded;
    struct sim *sim;
    struct members *members;
    uint8_t swarm[32];
    struct group_host hosts[HOSTS + 1];
    struct response responses[RESPONSES_MAX];
    int requested;
    struct response local;
    uint32_t piece_bytes, log_bytes_max, logs_bytes_max;
    struct placement *placement;
};

/* ---- an empty replica -------------------------------------------------------------------------------------------- */

/* Rejects every append. */
static inline void learner_receives(struct group_host *h, const uint8_t *frame, size_t size) {
    struct raft_batch_reader *reader;
    struct raft_message *m;
    uint32_t group;
    struct buf *out = peers_control(h->peers, 1);
    assert_int_equal(raft_batch_open(frame, size, &reader), 0);
    while (out && raft_batch_next(reader, &group, &m) == 0) {
        struct raft_message no = {.kind = RAFT_APPEND_REPLY, .reject = true, .from = 2, .to = 1, .term = m->term};
        struct raft_batch batch;
        if (m->kind == RAFT_APPEND) {
            no.context = m->context;
            peer_raft_begin(&batch, out);
            assert_true(peer_raft_add(&batch, group, &no));
            peer_raft_end(&batch);
        }
    }
    raft_batch_close(reader);
}

/* ---- a replica that accepts everything --------------------------------------------------------------------------- */

static inline bool agrees_to(const struct raft_message *m, struct raft_message *out) {
    static const enum raft_message_kind responses[RAFT_MESSAGE_KINDS] = {[RAFT_PREVOTE] = RAFT_PREVOTE_REPLY,
                                                                         [RAFT_VOTE] = RAFT_VOTE_REPLY,
                                                                         [RAFT_APPEND] = RAFT_APPEND_REPLY,
                                                                         [RAFT_HEARTBEAT] = RAFT_HEARTBEAT_REPLY};
    *out =
        (struct raft_message){.kind = responses[m->kind], .from = 2, .to = 1, .term = m->term, .context = m->context};
    out->commit = m->commit;
    out->index = m->kind == RAFT_APPEND ? m->index + m->entry_count : 0;
    return responses[m->kind] != RAFT_PREVOTE;
}

static inline void agreeing_receives(struct group_host *h, const uint8_t *frame, size_t size) {
    struct raft_batch_reader *reader;
    struct raft_message *m, response;
    uint32_t group;
    struct buf *out = peers_control(h->peers, 1);
    assert_int_equal(raft_batch_open(frame, size, &reader), 0);
    while (out && raft_batch_next(reader, &group, &m) == 0) {
        struct raft_batch batch;
        if (agrees_to(m, &response)) {
            bool reports =
                h->missing_state && (response.kind == RAFT_APPEND_REPLY || response.kind == RAFT_HEARTBEAT_REPLY);
            response.missing = reports ? RAFT_CORRUPT : RAFT_INTACT;
            peer_raft_begin(&batch, out);
            assert_true(peer_raft_add(&batch, group, &response));
            peer_raft_end(&batch);
        }
    }
    raft_batch_close(reader);
}

/* If h->gone, responds with a very new configuration that contains only host 2. */
static inline void reports_gone(const struct group_host *h, struct peers_call *call) {
    struct replica_response response = {.replica = 40, .term = 1, .config = {.index = 1000, .next_id = 50, .count = 1}};
    struct buf b;
    response.config.replicas[0] = (struct raft_replica){.id = 40, .node = LEADER, .flags = RAFT_VOTER};
    if (!h->gone) {
        peers_reply(call, ERR_MOVED, NULL, 0);
        return;
    }
    buf_init(&b, BODY_MAX);
    replica_response_encode(&response, &b);
    peers_reply(call, b.error, b.bytes, b.size);
    buf_release(&b);
}

static inline void learner_is_requested(struct group_host *h, struct peers_call *call, enum peer_op op,
                                        const uint8_t *body, size_t size) {
    struct learner *learner = &h->learner;
    struct snapshot_piece piece;
    if (op == OP_SNAPSHOT) {
        assert_int_equal(snapshot_piece_decode(body, size, &piece), 0);
    }
    if (op != OP_SNAPSHOT || piece.group != ARC) {
        peers_reply(call, op == OP_REPLICA_CREATE ? 0 : ERR_BUSY, NULL, 0);
        return;
    }
    learner->pieces++;
    learner->first = learner->pieces == learner->drop_at + 1 ? piece.number : learner->first;
    learner->highest = piece.number > learner->highest ? piece.number : learner->highest;
    if (learner->pieces != learner->drop_at) {
        peers_reply(call, 0, NULL, 0);
    }
}

/* ---- the hosts: node/peers on both, and node/groups on host 1 ---------------------------------------------------- */

static inline void on_ping(void *ctx, uint32_t from, const struct peer_ping *ping) {
    (void)ctx;
    (void)from;
    (void)ping;
}

static inline void on_raft(void *ctx, uint32_t from, const uint8_t *frame, size_t size) {
    struct group_host *h = ctx;
    if (h->groups) {
        groups_raft(h->groups, from, frame, size);
    } else if (h->learner.here) {
        learner_receives(h, frame, size);
    } else if (h->agrees) {
        agreeing_receives(h, frame, size);
    }
}

static inline void on_routes(void *ctx, uint32_t from, const uint8_t *frame, size_t size) {
    struct group_host *h = ctx;
    if (h->groups) {
        groups_routes(h->groups, from, frame, size);
    }
}

static inline void on_request(void *ctx, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size) {
    struct group_host *h = ctx;
    h->requests += op == OP_REPLICA_QUERY;
    if (h->groups && h->started) {
        groups_request(h->groups, call, op, body, size);
    } else if (op == OP_REPLICA_QUERY) {
        reports_gone(h, call);
    } else if (h->learner.here) {
        learner_is_requested(h, call, op, body, size);
    } else if (op == OP_PROPOSE && h->status_count > 0) {
        h->status_count--;
        peers_reply(call, *h->statuses++, NULL, 0);
    } else {
        peers_reply(call, ERR_BUSY, NULL, 0);
    }
}

static inline void on_node(void *ctx, uint32_t node) {
    (void)ctx;
    (void)node;
}

static inline void on_noted(void *ctx, uint32_t node) {
    struct group_host *h = ctx;
    (void)node;
    if (h->groups) {
        groups_incarnation_confirmed(h->groups);
    }
}

static inline void on_doubted(void *ctx, uint32_t node, const struct peer_incarnation *why) {
    (void)ctx;
    fail_msg("node %u doubts a life: %d", (unsigned)node, (int)why->verdict);
}

static inline void on_located(void *ctx, uint32_t node) {
    (void)ctx;
    (void)node;
}

static inline void on_restarted(void *ctx, uint32_t node, const struct incarnation *incarnation) {
    peers_incarnation_durable(((struct group_host *)ctx)->peers, node, incarnation);
}

static inline void on_peer_missing_chunks(void *ctx, uint32_t from, const uint8_t *frame, size_t size) {
    struct group_host *h = ctx;
    if (h->groups) {
        groups_receive_missing(h->groups, from, frame, size);
    }
}

static inline void on_led(void *ctx, uint32_t from, const uint8_t *frame, size_t size) {
    struct group_host *h = ctx;
    if (h->groups) {
        groups_receive_led(h->groups, from, frame, size);
    }
}

static inline void on_alive(void *ctx, uint32_t node) {
    struct group_host *h = ctx;
    if (h->groups) {
        groups_peer_alive(h->groups, node);
    }
}

static inline void on_suspected(void *ctx, uint32_t node, uint64_t contact_ms) {
    struct group_host *h = ctx;
    if (h->groups) {
        groups_peer_suspected(h->groups, node, contact_ms);
    }
}

static inline bool on_make_ping(void *ctx, struct peer_ping *out) {
    const struct group_host *h = ctx;
    out->incarnation = 1;
    return !h->groups || !groups_disk_stuck(h->groups);
}

static inline void on_accepted(void *ctx, struct net_conn *c) {
    peers_accepted(((struct group_host *)ctx)->peers, c);
}

static inline void on_wake(void *ctx) {
    struct group_host *h = ctx;
    timers_run(&h->timers, clock_now_ms(h->ports.clock));
    clock_wake_at(h->ports.clock, timers_next(&h->timers));
}

static inline void on_arm(void *ctx, uint64_t at_ms) {
    clock_wake_at(((struct group_host *)ctx)->ports.clock, at_ms);
}

static inline void hook_applied(void *ctx, uint32_t group, const struct machine_effect *effects, size_t count) {
    (void)ctx;
    (void)group;
    (void)effects;
    (void)count;
}

static inline void hook_installed(void *ctx, uint32_t group, uint64_t index) {
    (void)ctx;
    (void)group;
    (void)index;
}

static inline void hook_removed(void *ctx, uint32_t group) {
    (void)group;
    ((struct group_host *)ctx)->removed++;
}

static inline void hook_leader(void *ctx, uint32_t group, bool leading) {
    (void)ctx;
    (void)group;
    (void)leading;
}

static inline bool hook_missing(void *ctx, uint32_t group) {
    (void)ctx;
    (void)group;
    return false;
}

static inline bool hook_complete(void *ctx, uint32_t group, uint64_t index) {
    (void)ctx;
    (void)group;
    (void)index;
    return true;
}

static inline void hook_root_changed(void *ctx) {
    (void)ctx;
}

static inline void hook_failed(void *ctx, int status, const char *description) {
    (void)ctx;
    fail_msg("%s: %s", description, err_text(status));
}

static inline void hook_retired(void *ctx, uint32_t group, uint64_t replica) {
    (void)ctx;
    fail_msg("group %u: replica %u is retired", (unsigned)group, (unsigned)replica);
}

static inline void on_started(void *ctx, int status) {
    assert_int_equal(status, 0);
    ((struct group_host *)ctx)->started = true;
}

static inline void boot_peers(struct group_host *h) {
    struct peers_params pp = {.net = h->ports.net,
                              .clock = h->ports.clock,
                              .random = h->ports.random,
                              .timers = &h->timers,
                              .metrics = &h->metrics,
                              .identity = &h->identity,
                              .events = {.ping = on_ping,
                                         .raft = on_raft,
                                         .routes = on_routes,
                                         .led = on_led,
                                         .on_missing_chunks = on_peer_missing_chunks,
                                         .request = on_request,
                                         .opened = on_node,
                                         .lost = on_node,
                                         .alive = on_alive,
                                         .suspected = on_suspected,
                                         .noted = on_noted,
                                         .doubted = on_doubted,
                                         .restarted = on_restarted,
                                         .histories_changed = on_located,
                                         .located = on_located,
                                         .make_ping = on_make_ping,
                                         .ctx = h}};
    /* Each start is a new incarnation, which is not bound by votes of the previous one. */
    const struct incarnation_claim claim = {.life = {.number = 1 + sim_now_us(h->fixture->sim)},
                                            .flags = INCARNATION_CLEAN};
    timers_init(&h->timers, on_arm, h);
    clock_on_wake(h->ports.clock, on_wake, h);
    assert_int_equal(peers_new(&pp, &h->peers), 0);
    peers_set_claim(h->peers, &claim);
}

static inline void boot_groups(struct group_host *h) {
    corruption_init(&h->corruption, NULL);
    struct groups_params gp = {.clock = h->ports.clock,
                               .random = h->ports.random,
                               .timers = &h->timers,
                               .disk = h->ports.disk,
                               .peers = h->peers,
                               .corruption = &h->corruption,
                               .metrics = &h->metrics,
                               .tuning = {.timing = {.heartbeat_ms = 150,
                                                     .election_min_ms = 500,
                                                     .election_max_ms = 1000,
                                                     .vote_embargo_ms = 150},
                                          .compact_entries = 256,
                                          .compact_bytes = 65536,
                                          .log_bytes_max = h->fixture->log_bytes_max,
                                          .logs_bytes_max = h->fixture->logs_bytes_max,
                                          .moves_max = 4,
                                          .snapshots_max = 6,
                                          .piece_bytes = h->fixture->piece_bytes,
                                          .apply_max = 512},
                               .hooks = {.applied = hook_applied,
                                         .installed = hook_installed,
                                         .removed = hook_removed,
                                         .leader = hook_leader,
                                         .complete = hook_complete,
                                         .missing_chunks = hook_missing,
                                         .root_changed = hook_root_changed,
                                         .failed = hook_failed,
                                         .retired = hook_retired,
                                         .ctx = h}};
    assert_int_equal(groups_new(&gp, &h->groups), 0);
    groups_start(h->groups, BITS, 1, on_started, h);
}

static inline void boot(void *ctx, struct sim_host *host, const struct sim_ports *ports) {
    struct fixture *f = ctx;
    uint32_t number = sim_host_number(host);
    struct group_host *h = &f->hosts[number];
    h->ports = *ports;
    boot_peers(h);
    assert_int_equal(net_listen(ports->net, NET_PEER, sim_host_addr(host), on_accepted, h, NULL, 0), 0);
    peers_set_swarm(h->peers, f->swarm, number);
    peers_set_members(h->peers, f->members);
    if (number != LEADER) {
        boot_groups(h);
    }
}

static inline void dead(void *ctx, struct sim_host *host) {
    struct fixture *f = ctx;
    struct group_host *h = &f->hosts[sim_host_number(host)];
    if (h->groups) {
        groups_stop(h->groups);
        sim_host_abandon_ops(host);
    }
    while (h->timers.count > 0) {
        timer_stop(&h->timers, h->timers.heap[0]);
    }
    groups_free(h->groups);
    peers_free(h->peers);
    timers_release(&h->timers);
    h->groups = NULL;
    h->peers = NULL;
    h->started = false;
}

/* ---- the world --------------------------------------------------------------------------------------------------- */

static inline void run_ms(struct fixture *f, uint64_t ms) {
    sim_run_until(f->sim, sim_now_us(f->sim) + ms * SIM_MS);
}

static inline void add_member(struct fixture *f, uint32_t node) {
    struct member m = {.node = node, .state = MEMBER_UP, .capacity = 1, .changed = 1};
    uint8_t seed[IDENTITY_SEED_SIZE];
    memset(seed, (int)node, sizeof(seed));
    struct identity *id = &f->hosts[node].identity;
    assert_int_equal(identity_from_seed(seed, id), 0);
    memcpy(m.id, id->public_key, sizeof(m.id));
    memcpy(m.dh, id->dh_public, sizeof(m.dh));
    assert_true(snprintf(m.addr, sizeof(m.addr), "%s", sim_host_addr(sim_host(f->sim, node))) > 0);
    assert_int_equal(members_apply(f->members, &m, 1), 0);
}

/* With `founder`, host 1 has founded the swarm and leads both groups as replica 1. Otherwise it has no replica. */
static inline struct fixture *world(void **state, bool founder) {
    struct fixture *f = *state;
    struct txn *t;
    assert_int_equal(store_begin(sim_host_store(sim_host(f->sim, 1), DISK_META), true, &t), 0);
    assert_int_equal(founder ? groups_create_state(t, BITS, 1) : 0, 0);
    assert_int_equal(store_commit(t), 0);
    assert_int_equal(store_begin(sim_host_store(sim_host(f->sim, 1), DISK_LOG), true, &t), 0);
    assert_int_equal(founder ? groups_create_logs(t, BITS, 1) : 0, 0);
    assert_int_equal(store_commit(t), 0);
    f->is_founded = founder;
    sim_host_start(sim_host(f->sim, 1));
    sim_host_start(sim_host(f->sim, LEADER));
    run_ms(f, 1500 + (founder ? SOLE_VOTER_WAIT_MS : 0));
    assert_true(f->hosts[1].started);
    assert_true(peers_alive(f->hosts[LEADER].peers, 1));
    return f;
}

static inline int setup(void **state) {
    struct fixture *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    *state = f;
    assert_int_equal(crypto_init(), 0);
    f->piece_bytes = MACHINE_PIECE_MAX;
    f->log_bytes_max = 1u << 20;
    f->logs_bytes_max = 64u << 20;
    const struct sim_options options = {.seed = 1, .hosts = HOSTS, .capacity_bytes = 1u << 30};
    const struct sim_program program = {.boot = boot, .dead = dead, .ctx = f};
    f->sim = sim_new(&options, &program);
    assert_int_equal(members_new(&f->members), 0);
    for (uint32_t i = 1; i <= HOSTS; i++) {
        f->hosts[i].fixture = f;
        add_member(f, i);
    }
    return 0;
}

static inline int teardown(void **state) {
    struct fixture *f = *state;
    sim_free(f->sim);
    members_free(f->members);
    placement_free(f->placement);
    free(f);
    return 0;
}

/* ---- requests of the leader -------------------------------------------------------------------------------------- */

static inline void on_response(void *ctx, int status, const uint8_t *body, size_t size) {
    struct response *a = ctx;
    assert_false(a->here);
    assert_true(size <= sizeof(a->body));
    a->here = true;
    a->status = status;
    a->size = size;
    if (size > 0) {
        memcpy(a->body, body, size);
    }
}

/* Requests that are sent in one loop iteration arrive in one iteration, in order. */
static inline struct response *send_request(struct fixture *f, enum peer_op op, const struct buf *body) {
    struct response *a = &f->responses[f->requested++ % RESPONSES_MAX];
    *a = (struct response){.fixture = f};
    peers_request(f->hosts[LEADER].peers, 1, LANE_CONTROL, op, body, 10000, on_response, a);
    return a;
}

static inline struct response *request_replica(struct fixture *f, enum peer_op op, uint64_t id, uint64_t index) {
    struct replica_request req = {.group = ARC, .replica = id, .index = index};
    struct buf b;
    buf_init(&b, BODY_MAX);
    replica_request_encode(&req, &b);
    struct response *a = send_request(f, op, &b);
    buf_release(&b);
    return a;
}

static inline void expect(struct fixture *f, const struct response *a, int status) {
    run_ms(f, 500);
    assert_true(a->here);
    assert_int_equal(a->status, status);
}

static inline void expect_create(struct fixture *f, uint64_t id, int status) {
    expect(f, request_replica(f, OP_REPLICA_CREATE, id, 1), status);
}

static inline void expect_remove(struct fixture *f, uint64_t id, int status) {
    expect(f, request_replica(f, OP_REPLICA_REMOVE, id, 100), status);
}

static inline uint64_t replica_here(struct fixture *f) {
    struct groups_info info;
    groups_info(f->hosts[1].groups, ARC, &info);
    return info.here ? info.replica : 0;
}

/* Encodes a root group's state with a founded swarm as one snapshot piece for replica `to`. */
static inline void root_piece(struct fixture *f, uint64_t from, uint64_t to, struct buf *out) {
    const struct machine_arc arc = {.root = true};
    struct command c = {.kind = COMMAND_ROOT_INIT};
    struct machine_effects effects = {0};
    struct machine_cursor cursor;
    struct store *store;
    struct txn *t;
    struct buf bytes, result, rows;
    buf_init(&bytes, BODY_MAX);
    buf_init(&result, BODY_MAX);
    buf_init(&rows, BODY_MAX);
    c.u.init.settings = (struct swarm_settings){.bits = BITS, .replicas = 1};
    memcpy(c.u.init.settings.swarm, f->swarm, sizeof(f->swarm));
    c.u.init.settings.swarm[0] = 1;
    c.u.init.founder = *members_find(f->members, 1);
    command_encode(&c, &bytes);
    assert_int_equal(store_open_mem(&store), 0);
    assert_int_equal(store_begin(store, true, &t), 0);
    assert_int_equal(machine_apply(t, &arc, (struct machine_time){1000, 1000},
                                   (struct machine_place){.index = 1, .term = 1}, bytes.bytes, bytes.size, &result,
                                   &effects),
                     0);
    machine_cursor_init(&cursor);
    assert_int_equal(machine_export(t, &arc, &cursor, MACHINE_PIECE_MAX, &rows), 0);
    assert_true(cursor.done && rows.size > 0 && !rows.error);
    struct snapshot_piece piece = {.from = from,
                                   .to = to,
                                   .term = 3,
                                   .index = 10,
                                   .index_term = 2,
                                   .stamp_ms = 1000,
                                   .config = {.index = 7, .next_id = 20, .count = 2},
                                   .last = true,
                                   .bytes = rows.bytes,
                                   .size = rows.size};
    piece.config.replicas[0] = (struct raft_replica){.id = from == to ? 1 : from, .node = LEADER, .flags = RAFT_VOTER};
    piece.config.replicas[1] = (struct raft_replica){.id = to, .node = 1, .flags = RAFT_LEARNER};
    snapshot_piece_encode(&piece, out);
    store_abort(t);
    store_close(store);
    machine_effects_release(&effects);
    buf_release(&bytes);
    buf_release(&result);
    buf_release(&rows);
}

static inline void restart(struct fixture *f) {
    sim_host_crash(sim_host(f->sim, 1), SIM_CRASH_PROCESS);
    sim_host_start(sim_host(f->sim, 1));
    run_ms(f, 3000 + (f->is_founded ? SOLE_VOTER_WAIT_MS : 0));
    assert_true(f->hosts[1].started);
    assert_true(peers_alive(f->hosts[LEADER].peers, 1));
}

#endif
