#include "simnet/swarm/forger.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/members.h"
#include "node/port/net.h"
#include "simnet/station/station.h"

struct forger {
    struct station station;
    struct swarm_node *node;
    struct forger_script script;
    struct members *members;
};

static void on_request(void *ctx, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size) {
    struct forger *f = ctx;
    if (!f->script.response || !f->script.response(f->script.ctx, call, op, body, size)) {
        peers_reply(call, ERR_BUSY, NULL, 0);
    }
}

static bool on_make_ping(void *ctx, struct peer_ping *out) {
    const struct forger *f = ctx;
    out->epoch = f->script.epoch != 0 ? f->script.epoch : members_epoch(f->members);
    out->incarnation = 1;
    return true;
}

/* Copies the newest member table of any node, which a real member could also have. */
static void copy_table(struct forger *f) {
    struct swarm *w = f->node->swarm;
    const struct members *newest = NULL;
    for (uint32_t number = 1; number <= w->count; number++) {
        const struct swarm_node *n = swarm_node(w, number);
        const struct members *m = n->node && n->ready ? node_members(n->node) : NULL;
        if (m && (!newest || members_epoch(m) > members_epoch(newest))) {
            newest = m;
        }
    }
    CHECK(newest);
    uint64_t epoch = members_epoch(newest);
    if (f->script.sends_removal) {
        f->members = station_alone(newest, f->node->number, epoch + 1);
        CHECK(f->members);
        return;
    }
    CHECK(members_new(&f->members) == 0);
    for (size_t i = 0; i < members_count(newest); i++) {
        CHECK(members_apply(f->members, members_at(newest, i), epoch) == 0);
    }
}

/* Sets the forged incarnation mark for all members, so that each appears to have lost writes. */
static void remember_others(struct forger *f) {
    for (size_t i = 0; i < members_count(f->members) && f->script.heard.life.number != 0; i++) {
        peers_set_incarnation_mark(f->station.peers, members_at(f->members, i)->node, &f->script.heard);
    }
}

struct forger *forger_new(const struct sim_ports *ports, struct swarm_node *n, const struct forger_script *script) {
    struct forger *f = calloc(1, sizeof(*f));
    CHECK(f);
    f->node = n;
    f->script = *script;
    copy_table(f);
    const struct peers_params params = {.net = ports->net,
                                        .clock = ports->clock,
                                        .random = ports->random,
                                        .identity = &n->identity,
                                        .events = {.request = on_request, .make_ping = on_make_ping}};
    CHECK(station_open(&f->station, &params) == 0);
    CHECK(station_listen(&f->station, ports->net, sim_host_addr(n->host)) == 0);
    peers_set_claim(f->station.peers,
                    &(const struct incarnation_claim){.life = {.number = 1000}, .flags = INCARNATION_CLEAN});
    peers_set_swarm(f->station.peers, n->swarm->id, n->number);
    peers_set_members(f->station.peers, f->members);
    remember_others(f);
    return f;
}

void forger_free(struct forger *f) {
    station_close(&f->station);
    members_free(f->members);
    free(f);
}

struct peers *forger_peers(struct forger *f) {
    return f->station.peers;
}
