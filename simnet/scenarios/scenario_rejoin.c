/* Scenarios in which a member returns after the members that it knew were replaced, or without one of its stores. */
#include <inttypes.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/forger.h"

#define ABSENT 3
#define FILE_SIZE 300000 /* Bytes. One chunk, too large to be stored inline. */
#define DRAIN_MS 120000
#define REJOIN_MS 60000
#define OUT_MS 20000
#define FORGED_EPOCH 1000
#define PUPPETS 2 /* Members that the forger invents. */
#define FIRST_PUPPET 6

static struct swarm_node *node_of(struct sim_fixture *d, uint32_t host) {
    return swarm_node(&d->stage.swarm, host);
}

static uint64_t epoch_of(const struct swarm_node *n) {
    return n->node && n->ready ? members_epoch(node_members(n->node)) : 0;
}

static bool has_left(const void *ctx) {
    return ((const struct swarm_node *)ctx)->left;
}

static void add_member(struct sim_fixture *d, uint32_t host, uint32_t inviter) {
    fixture_join(d, host, inviter);
    script_require(d->script, fixture_ready(d, host, 20000), "node %" PRIu32 " joins", host);
    ticket_release(&node_of(d, host)->ticket);
}

/* The hosts `first` and `first + 1` take the places of `old` and `old + 1`. Each drain begins before the join, so that
 * placement never takes an arc from the absent node. */
static void replace_pair(struct sim_fixture *d, uint32_t old, uint32_t first) {
    for (uint32_t i = 0; i < 2 && !d->script->failed; i++) {
        struct swarm_node *leaver = node_of(d, old + i);
        leaver->leaving = true;
        int rc = fixture_member(d, old + i, CLIENT_DRAIN, leaver->number, false);
        add_member(d, first + i, old + i);
        script_require(d->script, rc == 0 && fixture_run_until(d, DRAIN_MS, has_left, leaver),
                       "node %" PRIu32 " drains", old + i);
    }
    fixture_run_for(d, 3000);
}

/* Returns the id of the absent node's replica of the file's arc. */
static uint64_t stop_absent(struct sim_fixture *d) {
    script_require(d->script, fixture_put(d, 1, "before", FILE_SIZE) == 0, "a file is stored");
    fixture_run_for(d, 3000);
    uint64_t replica = fixture_info(d, ABSENT, fixture_group(d, "before")).replica;
    fixture_crash(d, ABSENT, SIM_CRASH_POWER);
    ticket_release(&node_of(d, ABSENT)->ticket);
    fixture_run_for(d, 5000); /* Until the others count it as unreachable. */
    return replica;
}

static bool knows_new_members(const void *ctx) {
    const struct swarm_node *n = ctx;
    return epoch_of(n) > 0 && members_find(node_members(n->node), ABSENT + 1) != NULL;
}

static void expect_back(struct sim_fixture *d, uint64_t replica) {
    struct script *s = d->script;
    script_expect(s, fixture_run_until(d, REJOIN_MS, knows_new_members, node_of(d, ABSENT)),
                  "the node does not learn the new members");
    fixture_run_for(d, 10000);
    script_expect(s, fixture_get(d, ABSENT, "before") == 0, "the node cannot read its file");
    script_expect(s, fixture_put(d, ABSENT, "after", FILE_SIZE) == 0, "the node cannot store a file");
    script_expect(s, s->failed || fixture_info(d, ABSENT, fixture_group(d, "before")).replica == replica,
                  "the node has not kept its replica");
}

/* The proof spans two generations and comes from the disk of the only other running member, which has no quorum. */
void scenario_rejoin_by_proof(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 7, .founders = 3, .bits = 2});
    uint64_t replica = stop_absent(d);
    replace_pair(d, 1, 4);
    replace_pair(d, 4, 6);
    fixture_crash(d, 7, SIM_CRASH_POWER);
    fixture_crash(d, 6, SIM_CRASH_POWER);
    fixture_start(d, 6);
    fixture_start(d, ABSENT);
    expect_back(d, replica);
    fixture_end(d);
}

/* No member can dial the node, and it knows only addresses from --peer, without their keys. */
void scenario_rejoin_by_address(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .founders = 3, .bits = 2, .named = true});
    uint64_t replica = stop_absent(d);
    replace_pair(d, 1, 4);
    fixture_readdress(d, ABSENT, 20);
    fixture_start(d, ABSENT);
    expect_back(d, replica);
    fixture_end(d);
}

/* No proof verifies, as if a release without signatures had replaced the members. The node therefore needs an
 * operator's consent. */
static void rejoin_by_ticket(struct script *s, uint64_t behind_nat) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 5, .founders = 3, .bits = 2, .behind_nat = behind_nat});
    uint64_t replica = stop_absent(d);
    replace_pair(d, 1, 4);
    fixture_spoil_proof(d, 4, 4);
    fixture_spoil_proof(d, 5, 4);
    fixture_start(d, 4);
    fixture_start(d, 5);
    fixture_run_for(d, 5000);
    fixture_start(d, ABSENT);
    script_expect(s, !fixture_run_until(d, 30000, knows_new_members, node_of(d, ABSENT)),
                  "the node takes a table from unknown nodes without a proof");
    script_expect(s, node_of(d, ABSENT)->wants_ticket || behind_nat, "the node does not log the command to run");
    fixture_crash(d, ABSENT, SIM_CRASH_PROCESS);
    fixture_invite(d, ABSENT, 4, 0);
    fixture_start(d, ABSENT);
    expect_back(d, replica);
    fixture_end(d);
}

void scenario_rejoin_by_ticket(struct script *s) {
    rejoin_by_ticket(s, 0);
}

/* The node still announces its local address, which the inviter cannot dial. No new member can dial it either,
 * so it has no reason to advise a ticket. */
void scenario_rejoin_behind_nat(struct script *s) {
    rejoin_by_ticket(s, (uint64_t)1 << ABSENT);
}

/* ---- two members return to a sole voter -------------------------------------------------------------------------- */

static void drain_pair(struct sim_fixture *d, uint32_t first) {
    for (uint32_t host = first; host <= first + 1; host++) {
        node_of(d, host)->leaving = true;
        const int rc = fixture_member(d, 1, CLIENT_DRAIN, node_of(d, host)->number, false);
        script_require(d->script, rc == 0 && fixture_run_until(d, DRAIN_MS, has_left, node_of(d, host)),
                       "a node drains");
    }
}

/* Hosts 4 and 5 are out while 2 and 3 drain. They return with replicas whose removal only host 1 can report. */
static void return_to_sole_voter(struct sim_fixture *d) {
    drain_pair(d, 2);
    for (uint32_t host = 4; host <= 5; host++) {
        fixture_invite(d, host, 1, 0);
        fixture_start(d, host);
    }
}

static void stop_in_turn(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 3, .out_after_ms = OUT_MS});
    script_require(s, fixture_put(d, 1, "before", FILE_SIZE) == 0, "a file is stored");
    for (uint32_t host = 4; host <= 5; host++) {
        fixture_go_out(d, host);
    }
    return_to_sole_voter(d);
    fixture_end(d);
}

static struct sim_fixture *stop_together(struct script *s, uint32_t hosts) {
    const struct fixture_options options = {
        .nodes = hosts, .founders = 5, .bits = 3, .replicas = 5, .out_after_ms = OUT_MS};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    script_require(s, fixture_put(d, 1, "before", FILE_SIZE) == 0, "a file is stored");
    fixture_crash(d, 5, SIM_CRASH_POWER);
    fixture_go_out(d, 4);
    fixture_go_out(d, 5);
    return d;
}

static void return_as_learners(struct script *s) {
    struct sim_fixture *d = stop_together(s, 5);
    return_to_sole_voter(d);
    fixture_end(d);
}

/* Hosts 6 and 7 replace both replicas, and leave again. Each of the two still lists the other, so one must be removed.
 */
static void remove_one_of_two(struct script *s) {
    struct sim_fixture *d = stop_together(s, 7);
    add_member(d, 6, 1);
    add_member(d, 7, 1);
    fixture_run_for(d, OUT_MS);
    drain_pair(d, 6);
    return_to_sole_voter(d);
    fixture_run_for(d, REJOIN_MS);

    fixture_crash(d, 5, SIM_CRASH_PROCESS);
    node_of(d, 5)->left = true;
    fixture_run_for(d, 5000); /* Until the others count it as unreachable. */
    script_expect(s, fixture_member(d, 1, CLIENT_DISMISS, node_of(d, 5)->number, false) == 0, "the removal is refused");
    fixture_crash(d, 4, SIM_CRASH_PROCESS);
    fixture_invite(d, 4, 1, 0);
    fixture_start(d, 4);
    fixture_end(d);
}

void scenario_rejoin_sole_voter(struct script *s) {
    stop_in_turn(s);
    return_as_learners(s);
    remove_one_of_two(s);
}

/* ---- a drained member forges a table ----------------------------------------------------------------------------- */

struct forgery {
    struct sim_fixture *sim_fixture;
    struct forger_script script;
    struct identity puppets[PUPPETS];
    struct buf table, records;
    uint32_t served;
};

/* The layout is that of struct statement in node/swarm/table/endorsements.c. */
static void add_signature(struct forgery *f, uint32_t subject, const uint8_t value[32], uint32_t signer,
                          const struct identity *key) {
    static const char context[] = "shoal endorsement 1";
    uint8_t statement[sizeof(context) + SWARM_ID_SIZE + 4 + 32], record[PROOF_SIGNATURE_SIZE];
    memcpy(statement, context, sizeof(context));
    memcpy(statement + sizeof(context), f->sim_fixture->stage.swarm.id, SWARM_ID_SIZE);
    put_u32(statement + sizeof(context) + SWARM_ID_SIZE, subject);
    memcpy(statement + sizeof(statement) - 32, value, 32);
    put_u32(record, subject);
    put_u32(record + 4, signer);
    identity_sign(key, statement, sizeof(statement), record + 8);
    buf_append(&f->records, record, sizeof(record));
}

static void sign_table(struct forgery *f, uint32_t signer, const struct identity *key) {
    struct digest digest;
    digest_of(f->table.bytes, f->table.size, &digest);
    add_signature(f, 0, digest.bytes, signer, key);
}

static void encode_table(struct forgery *f, const struct members *table) {
    buf_clear(&f->table);
    members_delta_encode(table, f->sim_fixture->stage.swarm.bits, f->sim_fixture->stage.swarm.replicas, 0, &f->table);
}

/* The true table, with the puppets as additional members. */
static void forge_table(struct forgery *f) {
    const struct members *real = node_members(node_of(f->sim_fixture, 4)->node);
    struct members *table;
    CHECK(members_new(&table) == 0);
    for (size_t i = 0; i < members_count(real); i++) {
        CHECK(members_apply(table, members_at(real, i), FORGED_EPOCH) == 0);
    }
    for (uint32_t i = 0; i < PUPPETS; i++) {
        const uint8_t seed[IDENTITY_SEED_SIZE] = {(uint8_t)(i + 1)};
        struct member row = {
            .node = FIRST_PUPPET + i, .state = MEMBER_UP, .changed = FORGED_EPOCH, .addr = MEMBER_ADDR_NONE};
        CHECK(identity_from_seed(seed, &f->puppets[i]) == 0);
        memcpy(row.id, f->puppets[i].public_key, sizeof(row.id));
        memcpy(row.dh, f->puppets[i].dh_public, sizeof(row.dh));
        CHECK(members_apply(table, &row, FORGED_EPOCH) == 0);
    }
    encode_table(f, table);
    members_free(table);
}

static bool serve_forgery(void *ctx, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size) {
    struct forgery *f = ctx;
    const struct swarm *w = &f->sim_fixture->stage.swarm;
    struct buf out;
    (void)body;
    (void)size;
    if (op != OP_TABLE_PROOF && op != OP_JOIN) {
        return false;
    }
    buf_init(&out, PEER_BODY_MAX);
    if (op == OP_JOIN) {
        join_reply_encode(&(const struct join_reply){.node = node_of(f->sim_fixture, ABSENT)->number,
                                                     .bits = w->bits,
                                                     .replicas = w->replicas,
                                                     .members = f->table.bytes,
                                                     .members_size = f->table.size},
                          &out);
    } else {
        table_proof_encode(&(const struct table_proof){.epoch = FORGED_EPOCH,
                                                       .table = f->table.bytes,
                                                       .table_size = f->table.size,
                                                       .signatures = f->records.bytes,
                                                       .signatures_size = f->records.size},
                           &out);
    }
    f->served++;
    peers_reply(call, 0, out.bytes, out.size);
    buf_release(&out);
    return true;
}

static void expect_refused(struct forgery *f, const char *forgery) {
    struct sim_fixture *d = f->sim_fixture;
    f->served = 0;
    script_expect(d->script, !fixture_run_until(d, 10000, knows_new_members, node_of(d, ABSENT)),
                  "the node takes a table with %s", forgery);
    script_require(d->script, f->served > 0, "the node receives a table with %s", forgery);
    buf_clear(&f->records);
}

static void try_forgeries(struct forgery *f) {
    struct sim_fixture *d = f->sim_fixture;
    const struct swarm_node *intruder = node_of(d, 1), *other = node_of(d, 2);
    expect_refused(f, "no signature");
    sign_table(f, intruder->number, &intruder->identity);
    sign_table(f, intruder->number, &intruder->identity);
    expect_refused(f, "one signature twice");
    sign_table(f, intruder->number, &intruder->identity);
    sign_table(f, other->number, &intruder->identity);
    expect_refused(f, "a signature in another member's name");
    add_signature(f, FIRST_PUPPET, f->puppets[0].public_key, intruder->number, &intruder->identity);
    add_signature(f, FIRST_PUPPET + 1, f->puppets[1].public_key, intruder->number, &intruder->identity);
    add_signature(f, FIRST_PUPPET + 1, f->puppets[1].public_key, FIRST_PUPPET, &f->puppets[0]);
    sign_table(f, FIRST_PUPPET, &f->puppets[0]);
    sign_table(f, FIRST_PUPPET + 1, &f->puppets[1]);
    expect_refused(f, "the signatures of invented members");
    /* The same code with two keys makes a valid proof, so the forgeries above fail only for their flaws. */
    encode_table(f, node_members(node_of(d, 4)->node));
    sign_table(f, intruder->number, &intruder->identity);
    sign_table(f, other->number, &other->identity);
    script_require(d->script, fixture_run_until(d, 10000, knows_new_members, node_of(d, ABSENT)),
                   "the node takes the true table with two signatures");
}

/* Node 1 has kept its key, and is the only node that the absent one reaches. That node still has an expired ticket from
 * node 1 among its options. */
void scenario_rejoin_forged(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .founders = 3, .bits = 2});
    struct forgery *f = fixture_alloc(d, sizeof(*f));
    *f = (struct forgery){.sim_fixture = d, .script = {.epoch = FORGED_EPOCH, .response = serve_forgery, .ctx = f}};
    buf_init(&f->table, PEER_BODY_MAX);
    buf_init(&f->records, PEER_BODY_MAX);
    uint64_t replica = stop_absent(d);
    fixture_invite(d, ABSENT, 1, 1000);
    replace_pair(d, 1, 4);
    fixture_run_for(d, 60000); /* Longer than the clocks differ. */
    if (!s->failed) {
        forge_table(f);
        fixture_cut(d, ABSENT, 4, true);
        fixture_cut(d, ABSENT, 5, true);
        node_of(d, 1)->forges = &f->script;
        sim_host_start(fixture_host(d, 1));
        fixture_start(d, ABSENT);
        try_forgeries(f);
        sim_host_crash(fixture_host(d, 1), SIM_CRASH_PROCESS);
        node_of(d, 1)->forges = NULL;
        fixture_cut(d, ABSENT, 4, false);
        fixture_cut(d, ABSENT, 5, false);
    }
    buf_release(&f->table);
    buf_release(&f->records);
    expect_back(d, replica);
    fixture_end(d);
}

/* ---- a store has lost everything --------------------------------------------------------------------------------- */

/* The node has no replica of the root group, which would give it the member table, and no ticket. */
static void rebuild_store(struct script *s, enum disk_env env) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 3});
    uint32_t host = 0;
    script_require(s, fixture_put(d, 1, "before", FILE_SIZE) == 0, "a file is stored");
    fixture_run_for(d, 20000);
    for (uint32_t i = 1; i <= 5; i++) {
        host = fixture_info(d, i, GROUPS_ROOT).here ? host : i;
    }
    script_require(s, host != 0, "a node has no replica of the root group");
    fixture_crash(d, host, SIM_CRASH_POWER);
    if (!s->failed) {
        ticket_release(&node_of(d, host)->ticket);
        swarm_empty_store(&d->stage.swarm, host, env);
        fixture_start(d, host);
        script_expect(s, fixture_ready(d, host, 20000), "the node does not start");
        fixture_run_for(d, 20000);
        script_expect(s, fixture_get(d, host, "before") == 0, "the node cannot read a file");
    }
    fixture_end(d);
}

void scenario_journal_emptied(struct script *s) {
    rebuild_store(s, DISK_LOG);
}

void scenario_state_emptied(struct script *s) {
    rebuild_store(s, DISK_META);
}
