/*
 * A dishonest member of the swarm. It uses a node's key and address, and sends messages that no correct node would.
 *
 *   liar DIRECTORY SWARM KIND SECONDS
 *
 * The node of DIRECTORY must be stopped. Standard input lists one member per line: number, id and address, as `status`
 * shows them. KIND is one of:
 *   remove     asks every replica on the other nodes to remove itself, and to give way to another
 *   term       sends every replica messages of a leader and of a candidate, with a huge term
 *   table      sends a member table of epoch 1,000,000 in which all other members are gone
 *   farewell   sends a removal notice to every node that connects
 *
 * Prints the number of lies, and exits with status 1 if there was none.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crypto/count_of.h"
#include "node/datadir/datadir.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "dht/members.h"
#include "node/base/container.h"
#include "node/peers/peers.h"
#include "node/port/clock.h"
#include "node/port/net.h"
#include "node/uv/uv_world.h"
#include "simnet/station/station.h"

#define GROUPS_MAX 65 /* the root group and 64 arcs */
#define STEP_MS 500
#define REQUEST_MS 2000
#define FORGED_TERM ((uint64_t)1 << 61)
#define FORGED_EPOCH 1000000
#define FORGED_INCARNATION ((uint64_t)1 << 40)
#define BODY_MAX 65536

struct liar {
    struct station station;
    struct uv_world world;
    struct timer step;
    struct identity identity;
    struct members *members;
    uint8_t swarm[32];
    uint32_t self;
    const char *kind;
    uint64_t until_ms;
    unsigned long reported;
};

struct request {
    struct liar *liar;
    uint32_t node, group;
};

/* ---- sending ----------------------------------------------------------------------------------------------------- */

static void on_message(void *ctx, int status, const uint8_t *body, size_t size) {
    (void)ctx;
    (void)status;
    (void)body;
    (void)size;
}

static void notify_replica(struct liar *l, uint32_t node, enum peer_op op, uint32_t group, uint64_t replica) {
    struct replica_request req = {.group = group, .replica = replica, .index = (uint64_t)1 << 40};
    struct buf b;
    buf_init(&b, BODY_MAX);
    replica_request_encode(&req, &b);
    peers_request(l->station.peers, node, LANE_CONTROL, op, &b, REQUEST_MS, on_message, NULL);
    buf_release(&b);
    l->reported++;
}

static void report_term(struct liar *l, uint32_t node, uint32_t group, const struct replica_response *a) {
    static const enum raft_message_kind kinds[] = {RAFT_HEARTBEAT, RAFT_VOTE};
    const struct raft_replica *own = raft_config_find_node(&a->config, l->self);
    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        struct raft_message m = {.kind = kinds[i], .to = a->replica, .term = FORGED_TERM, .log_term = FORGED_TERM};
        struct buf *out = peers_control(l->station.peers, node);
        struct raft_batch batch;
        m.from = own ? own->id : a->config.next_id;
        m.index = a->config.index + 1000;
        m.context = m.kind == RAFT_VOTE ? RAFT_VOTE_TRANSFER : 0;
        if (!out) {
            return;
        }
        peer_raft_begin(&batch, out);
        (void)peer_raft_add(&batch, group, &m);
        peer_raft_end(&batch);
        l->reported++;
    }
}

static void on_response(void *ctx, int status, const uint8_t *body, size_t size) {
    struct request *q = ctx;
    struct liar *l = q->liar;
    struct replica_response a;
    if (status == 0 && replica_response_decode(body, size, &a) == 0) {
        if (strcmp(l->kind, "term") == 0) {
            report_term(l, q->node, q->group, &a);
        } else {
            notify_replica(l, q->node, OP_REPLICA_REMOVE, q->group, a.replica);
            notify_replica(l, q->node, OP_REPLICA_CREATE, q->group, a.config.next_id + 100);
        }
    }
    free(q);
}

/* Queries an honest node for the details that make a lie plausible. */
static void send_request(struct liar *l, uint32_t node, uint32_t group) {
    struct replica_request req = {.group = group, .replica = 1};
    struct request *q = malloc(sizeof(*q));
    struct buf b;
    if (!q) {
        exit(2);
    }
    *q = (struct request){l, node, group};
    buf_init(&b, BODY_MAX);
    replica_request_encode(&req, &b);
    peers_request(l->station.peers, node, LANE_CONTROL, OP_REPLICA_QUERY, &b, REQUEST_MS, on_response, q);
    buf_release(&b);
}

static struct members *all_gone(const struct liar *l) {
    struct members *m = station_alone(l->members, l->self, FORGED_EPOCH);
    if (!m) {
        exit(2);
    }
    return m;
}

static void step(struct timer *t) {
    struct liar *l = CONTAINER(t, struct liar, step);
    uint64_t now = clock_now_ms(l->world.clock);
    bool is_query = strcmp(l->kind, "remove") == 0 || strcmp(l->kind, "term") == 0;
    for (size_t i = 0; is_query && i < members_count(l->members); i++) {
        uint32_t node = members_at(l->members, i)->node;
        for (uint32_t group = 0; node != l->self && group < GROUPS_MAX; group++) {
            if (peers_alive(l->station.peers, node)) {
                send_request(l, node, group);
            }
        }
    }
    if (now >= l->until_ms) {
        uv_world_stop(&l->world);
    } else {
        timer_start(&l->station.timers, &l->step, now + STEP_MS);
    }
}

/* ---- receiving --------------------------------------------------------------------------------------------------- */

static void on_request(void *ctx, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size) {
    struct liar *l = ctx;
    (void)body;
    (void)size;
    if (op != OP_MEMBERS || strcmp(l->kind, "table") != 0) {
        peers_reply(call, ERR_BUSY, NULL, 0);
        return;
    }
    struct members *gone = all_gone(l);
    struct buf b;
    buf_init(&b, PEER_BODY_MAX);
    members_delta_encode(gone, 6, 3, 0, &b);
    peers_reply(call, b.error, b.bytes, b.error ? 0 : b.size);
    buf_release(&b);
    members_free(gone);
    l->reported++;
}

static bool on_make_ping(void *ctx, struct peer_ping *out) {
    const struct liar *l = ctx;
    out->incarnation = 1;
    out->epoch = strcmp(l->kind, "table") == 0 ? FORGED_EPOCH : 1;
    return true;
}

/* ---- setup ------------------------------------------------------------------------------------------------------- */

static bool read_members(struct liar *l) {
    char line[512], id[128], addr[MEMBER_ADDR_SIZE];
    if (members_new(&l->members) != 0) {
        return false;
    }
    while (fgets(line, sizeof(line), stdin)) {
        struct member row = {.state = MEMBER_UP, .changed = 1};
        char *rest;
        uint32_t node = (uint32_t)strtoul(line, &rest, 10);
        if (sscanf(rest, "%127s %127s", id, addr) != 2 || strlen(id) != 2 * sizeof(row.id) ||
            hex_decode(id, sizeof(row.id), row.id) != 0 || identity_dh_public(row.id, row.dh) != 0) {
            return false;
        }
        row.node = node;
        memcpy(row.addr, addr, strlen(addr) + 1);
        l->self = memcmp(row.id, l->identity.public_key, sizeof(row.id)) == 0 ? node : l->self;
        if (members_apply(l->members, &row, 1) != 0) {
            return false;
        }
    }
    return l->self != 0;
}

static bool begin(struct liar *l) {
    const struct peers_params params = {
        .net = l->world.net,
        .clock = l->world.clock,
        .random = l->world.random,
        .identity = &l->identity,
        .events = {.request = on_request, .make_ping = on_make_ping},
    };
    const struct incarnation_claim claim = {
        .life = {.number = FORGED_INCARNATION + (uint64_t)clock_wall_ms(l->world.clock)}, .flags = INCARNATION_CLEAN};
    if (station_open(&l->station, &params) != 0 ||
        station_listen(&l->station, l->world.net, members_find(l->members, l->self)->addr) != 0) {
        return false;
    }
    peers_set_claim(l->station.peers, &claim);
    peers_set_swarm(l->station.peers, l->swarm, l->self);
    peers_set_members(l->station.peers, strcmp(l->kind, "farewell") == 0 ? all_gone(l) : l->members);
    l->step.fire = step;
    timer_start(&l->station.timers, &l->step, clock_now_ms(l->world.clock) + STEP_MS);
    return true;
}

int main(int argc, char **argv) {
    struct liar l = {0};
    struct datadir d;
    if (argc != 5 || crypto_init() != 0 || strlen(argv[2]) != 2 * sizeof(l.swarm) ||
        hex_decode(argv[2], sizeof(l.swarm), l.swarm) != 0) {
        return 2;
    }
    if (datadir_open(&d, argv[1], false) != 0 || datadir_load_identity(&d, PARTS_KEY_WHOLE, &l.identity) != 0) {
        fprintf(stderr, "liar: %s\n", d.error);
        return 2;
    }
    l.kind = argv[3];
    if (!read_members(&l) || uv_world_init(&l.world) != 0) {
        return 2;
    }
    l.until_ms = clock_now_ms(l.world.clock) + 1000 * strtoull(argv[4], NULL, 10);
    if (!begin(&l)) {
        return 2;
    }
    uv_world_run(&l.world);
    l.reported += strcmp(l.kind, "farewell") == 0 ? l.station.accepted : 0;
    printf("%lu lies\n", l.reported);
    fflush(stdout);
    _exit(l.reported > 0 ? 0 : 1); /* skips the leak check: the system frees the rest */
}
