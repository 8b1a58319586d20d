#include "simnet/scenarios/cores.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "simnet/judges/quorum.h"
#include "simnet/world/sim.h"

#define PASSES_MAX 64 /* Rounds of message delivery per millisecond. */
#define ELECT_MS_MAX 120000

static const struct raft_timing timing = {
    .heartbeat_ms = 100, .election_min_ms = 1000, .election_max_ms = 2000, .vote_embargo_ms = 1000};

static struct core *core_at(const struct cores *c, uint64_t id) {
    CHECK(id >= 1 && id <= CORES_MAX);
    return &c->cores[id];
}

static bool running(const struct cores *c, uint64_t id) {
    return core_at(c, id)->raft != NULL;
}

/* ---- safety checks ----------------------------------------------------------------------------------------------- */

static void judge(struct cores *c, uint64_t id, const char *violation) {
    if (violation) {
        script_fail(c->script, RUN_INVARIANT, "core %" PRIu64 ": %s", id, violation);
    }
}

static uint64_t term_before(const struct core *n, uint64_t index) {
    uint64_t base_index, base_term;
    const struct raft_config *config;
    raft_base(n->raft, &base_index, &base_term, &config);
    return index - 1 == base_index ? base_term : raft_entry_at(n->raft, index - 1)->term;
}

/* Context for quorum_has: the entry to look for on the disks. */
struct on_disk {
    const struct cores *cores;
    uint64_t index, term;
};

static bool has_on_disk(void *ctx, uint64_t id) {
    const struct on_disk *e = ctx;
    const struct core *n = core_at(e->cores, id);
    if (e->index <= n->disk.base_index) {
        return true;
    }
    return e->index <= core_disk_last(&n->disk) && n->disk.entries[e->index - n->disk.base_index - 1]->term == e->term;
}

/* These scenarios never tombstone a replica. */
static bool none_tombstoned(void *ctx, uint64_t id) {
    (void)ctx;
    (void)id;
    return false;
}

static void show(struct cores *c, struct core *n, const struct raft_update *u) {
    uint64_t base_index, base_term;
    const struct raft_config *config;
    raft_invariant(n->raft);
    struct raft_status status;
    raft_status(n->raft, &status);
    raft_base(n->raft, &base_index, &base_term, &config);
    for (uint64_t i = u->append_from; i != 0 && i <= u->append_to; i++) {
        judge(c, n->id, ledger_entry(&c->ledger, raft_entry_at(n->raft, i), term_before(n, i)));
    }
    for (uint64_t i = n->commit + 1; i <= u->commit && !c->script->failed; i++) {
        if (i > base_index) {
            judge(c, n->id, ledger_commit(&c->ledger, raft_entry_at(n->raft, i), status.term));
        }
    }
    if (status.role == RAFT_LEADER && u->commit > n->commit && u->commit > base_index) {
        struct on_disk e = {c, u->commit, raft_entry_at(n->raft, u->commit)->term};
        bool durable = quorum_has(raft_config(n->raft), has_on_disk, none_tombstoned, &e);
        judge(c, n->id, durable ? NULL : "it commits an entry that is not durable on a quorum");
        judge(c, n->id, e.term == status.term ? NULL : "it commits an entry of an earlier term by counting replicas");
    }
    if (status.role == RAFT_LEADER && u->role_changed) {
        judge(c, n->id, ledger_lead(&c->ledger, status.term, (uint32_t)n->id, c->boots));
        judge(c, n->id, ledger_complete(&c->ledger, status.term, n->raft));
        script_log(c->script, "%" PRIu64 " leads in term %" PRIu64, n->id, status.term);
    }
    n->commit = u->commit > n->commit ? u->commit : n->commit;
}

/* ---- steps ------------------------------------------------------------------------------------------------------- */

static void send_message(struct cores *c, const struct raft_message *m) {
    CHECK(c->packet_count < CORES_PACKETS_MAX);
    c->packets[c->packet_count++] = core_message_copy(m);
    const uint64_t words[] = {c->now_ms, m->from, m->to, m->kind, m->term, m->index, m->commit};
    c->script->hash = sim_fold(c->script->hash, words, sizeof(words));
}

static int step(struct cores *c, uint64_t id, struct raft_event event) {
    struct core *n = core_at(c, id);
    struct raft_update *u = &c->update;
    if (c->script->failed || !n->raft) {
        return ERR_CLOSED;
    }
    event.now_ms = c->now_ms;
    event.random = prng_u64(&c->prng);
    int rc = raft_step(n->raft, &event, u);
    show(c, n, u);
    if (u->persist_seq != 0) {
        (void)core_disk_submit(&n->disk, n->raft, u);
    }
    for (uint32_t i = 0; i < u->message_count; i++) {
        send_message(c, &u->messages[i]);
    }
    for (uint32_t i = 0; i < u->read_count && n->read_count < CORES_READS_MAX; i++) {
        n->reads[n->read_count++] = u->reads[i];
    }
    for (uint32_t i = 0; i < u->snapshot_count; i++) {
        CHECK(u->snapshot_to[i] <= CORES_MAX);
        n->wanted_snapshot[u->snapshot_to[i]] = true;
    }
    return rc;
}

bool cores_persist_one(struct cores *c, uint64_t id) {
    struct core *n = core_at(c, id);
    if (c->script->failed || !n->raft || n->disk.batch_count == 0) {
        return false;
    }
    struct raft_event event = {.kind = RAFT_EV_PERSISTED, .seq = core_disk_persist(&n->disk, 1)};
    script_expect(c->script, step(c, id, event) == 0, "core %" PRIu64 " rejects RAFT_EV_PERSISTED", id);
    return true;
}

/* Applies the entries that are committed and durable. Returns whether there were any. */
static bool apply(struct cores *c, uint64_t id) {
    struct core *n = core_at(c, id);
    uint64_t upto = core_disk_last(&n->disk);
    upto = n->commit < upto ? n->commit : upto;
    if (!n->raft || n->disk.batch_count > 0 || upto <= n->disk.applied) {
        return false;
    }
    n->disk.applied = upto;
    struct raft_event event = {.kind = RAFT_EV_APPLIED};
    event.index = upto;
    script_expect(c->script, step(c, id, event) == 0, "core %" PRIu64 " rejects RAFT_EV_APPLIED", id);
    return true;
}

/* ---- messages ---------------------------------------------------------------------------------------------------- */

static struct raft_message take_packet(struct cores *c, size_t i) {
    struct raft_message m = c->packets[i];
    c->packet_count--;
    memmove(c->packets + i, c->packets + i + 1, (c->packet_count - i) * sizeof(m));
    return m;
}

static void arrive(struct cores *c, struct raft_message *m) {
    struct raft_event event = {.kind = RAFT_EV_MESSAGE};
    event.message = m;
    int rc = c->cut[m->from][m->to] ? ERR_CLOSED : step(c, m->to, event);
    script_expect(c->script, rc == 0 || rc == ERR_CLOSED,
                  "core %" PRIu64 " rejects a message from %" PRIu64 " as invalid", m->to, m->from);
    core_message_release(m);
}

/* Delivers the messages now in flight, except those that are held. Returns whether there were any. */
static bool deliver(struct cores *c) {
    bool any = false;
    size_t left = c->packet_count;
    for (size_t i = 0; left > 0; left--) {
        const struct raft_message *m = &c->packets[i];
        if ((c->held[m->from][m->to] >> m->kind & 1) != 0) {
            i++;
            continue;
        }
        struct raft_message taken = take_packet(c, i);
        arrive(c, &taken);
        any = true;
    }
    return any;
}

void cores_lose(struct cores *c, uint64_t from, uint64_t to) {
    for (size_t i = 0; i < c->packet_count;) {
        if (c->packets[i].from == from && c->packets[i].to == to) {
            struct raft_message m = take_packet(c, i);
            core_message_release(&m);
        } else {
            i++;
        }
    }
}

size_t cores_waiting(const struct cores *c, uint64_t from, uint64_t to, enum raft_message_kind kind) {
    size_t count = 0;
    for (size_t i = 0; i < c->packet_count; i++) {
        const struct raft_message *m = &c->packets[i];
        count += m->from == from && m->to == to && m->kind == kind && !m->reject;
    }
    return count;
}

uint64_t cores_acknowledged(const struct cores *c, uint64_t from, uint64_t to) {
    uint64_t index = 0;
    for (size_t i = 0; i < c->packet_count; i++) {
        const struct raft_message *m = &c->packets[i];
        if (m->from == from && m->to == to && m->kind == RAFT_APPEND_REPLY && !m->reject && m->index > index) {
            index = m->index;
        }
    }
    return index;
}

void cores_cut(struct cores *c, uint64_t a, uint64_t b, bool cut) {
    script_log(c->script, "%s between %" PRIu64 " and %" PRIu64, cut ? "messages are dropped" : "messages pass again",
               a, b);
    c->cut[a][b] = c->cut[b][a] = cut;
}

void cores_isolate(struct cores *c, uint64_t id, bool cut) {
    script_log(c->script, "%" PRIu64 " %s", id, cut ? "is isolated" : "is reconnected");
    for (uint64_t other = 1; other <= CORES_MAX; other++) {
        c->cut[id][other] = c->cut[other][id] = cut;
    }
}

void cores_hold(struct cores *c, uint64_t from, uint64_t to, unsigned kinds) {
    c->held[from][to] = kinds;
}

/* ---- time -------------------------------------------------------------------------------------------------------- */

static void tick(struct cores *c) {
    for (uint64_t id = 1; id <= CORES_MAX; id++) {
        bool ticks = c->favourite == 0 || c->favourite == id;
        if (ticks && running(c, id) && raft_wake_ms(core_at(c, id)->raft) <= c->now_ms) {
            (void)step(c, id, (struct raft_event){.kind = RAFT_EV_TICK});
        }
    }
}

static bool work(struct cores *c) {
    bool any = deliver(c);
    for (uint64_t id = 1; id <= CORES_MAX; id++) {
        while (!core_at(c, id)->stuck && cores_persist_one(c, id)) {
            any = true;
        }
        any = apply(c, id) || any;
    }
    return any;
}

void cores_pass(struct cores *c, uint64_t ms) {
    for (uint64_t until = c->now_ms + ms; c->now_ms < until && !c->script->failed;) {
        c->now_ms++;
        tick(c);
        for (int i = 0; i < PASSES_MAX && work(c); i++) {
        }
    }
}

/* ---- start and crash --------------------------------------------------------------------------------------------- */

void cores_boot(struct cores *c, uint64_t id) {
    struct core *n = core_at(c, id);
    CHECK(!n->raft);
    struct raft_start start = {.self = n->id,
                               .timing = c->timing,
                               .nodes = n->nodes,
                               .stays_joint = c->stays_joint,
                               .now_ms = c->now_ms,
                               .random = prng_u64(&c->prng)};
    start = core_disk_load(&n->disk, start);
    c->boots++;
    script_expect(c->script, raft_new(&start, &n->raft) == 0, "core %" PRIu64 " does not start from its disk", id);
    n->commit = n->disk.applied;
}

void cores_crash(struct cores *c, uint64_t id) {
    struct core *n = core_at(c, id);
    script_log(c->script, "%" PRIu64 " crashes, %zu batches are lost", id, n->disk.batch_count);
    raft_free(n->raft);
    n->raft = NULL;
    core_disk_crash(&n->disk);
    n->read_count = 0;
    memset(n->wanted_snapshot, 0, sizeof(n->wanted_snapshot));
}

static void create(struct cores *c, uint64_t id, const struct raft_config *config) {
    struct core *n = core_at(c, id);
    CHECK(n->id == 0);
    n->id = id;
    core_disk_init(&n->disk, config);
    cores_boot(c, id);
}

void cores_create(struct cores *c, uint64_t id) {
    create(c, id, &(const struct raft_config){0});
}

void cores_row(struct raft_config *config, uint64_t id, unsigned flags) {
    CHECK(config->count < RAFT_REPLICAS_MAX);
    config->replicas[config->count++] = (struct raft_replica){.id = id, .node = CORE_NODE(id), .flags = (uint8_t)flags};
    config->next_id = id >= config->next_id ? id + 1 : config->next_id;
}

static uint64_t now_us(void *ctx) {
    return ((const struct cores *)ctx)->now_ms * SIM_MS;
}

static void meet_all(struct cores *c, uint64_t id) {
    struct core *n = core_at(c, id);
    CHECK(raft_nodes_new(&n->nodes) == 0);
    for (uint64_t other = 1; other <= CORES_MAX; other++) {
        CHECK(raft_nodes_set(n->nodes, CORE_NODE(other), true, c->now_ms) == 0);
    }
}

struct cores *cores_new(struct script *s, uint64_t voters) {
    return cores_new_leased(s, voters, 0);
}

struct cores *cores_new_leased(struct script *s, uint64_t voters, uint32_t lease_ms) {
    struct cores *c = calloc(1, sizeof(*c));
    CHECK(c);
    c->cores = calloc(CORES_MAX + 1, sizeof(*c->cores));
    CHECK(c->cores);
    c->script = s;
    c->timing = timing;
    c->timing.lease_ms = lease_ms;
    c->now_ms = 10000;
    prng_init(&c->prng, s->seed, PRNG_SCENARIO, 3);
    s->now_us = now_us;
    s->now_ctx = c;
    struct raft_config config = {.next_id = 1};
    for (uint64_t id = 1; id <= voters; id++) {
        cores_row(&config, id, RAFT_VOTER);
    }
    ledger_begin(&c->ledger, 0, 0, &config);
    for (uint64_t id = 1; id <= voters; id++) {
        if (lease_ms > 0) {
            meet_all(c, id);
        }
        create(c, id, &config);
    }
    return c;
}

void cores_free(struct cores *c) {
    c->script->result->simulated_us = c->now_ms * SIM_MS;
    c->script->now_us = NULL;
    for (size_t i = 0; i < c->packet_count; i++) {
        core_message_release(&c->packets[i]);
    }
    for (uint64_t id = 1; id <= CORES_MAX; id++) {
        struct core *n = core_at(c, id);
        raft_free(n->raft);
        raft_nodes_free(n->nodes);
        core_disk_release(&n->disk);
    }
    ledger_release(&c->ledger);
    free(c->cores);
    free(c);
}

void cores_set_reachable(struct cores *c, uint64_t id, uint64_t other, bool alive) {
    uint32_t node = CORE_NODE(other);
    CHECK(raft_nodes_set(core_at(c, id)->nodes, node, alive, c->now_ms) == 0);
    (void)step(c, id, (struct raft_event){.kind = RAFT_EV_NODE, .liveness = {.node = node, .alive = alive}});
}

/* ---- operations -------------------------------------------------------------------------------------------------- */

void cores_campaign(struct cores *c, uint64_t id) {
    (void)step(c, id, (struct raft_event){.kind = RAFT_EV_CAMPAIGN});
}

static bool settled(const struct cores *c, uint64_t id) {
    return cores_leads(c, id) && cores_status(c, id).own_term_committed && cores_leader(c) == id;
}

static void favour(struct cores *c, uint64_t id, bool (*done)(const struct cores *c, uint64_t id)) {
    c->favourite = id;
    for (uint64_t until = c->now_ms + ELECT_MS_MAX; c->now_ms < until && !c->script->failed && !done(c, id);) {
        if (cores_status(c, id).role == RAFT_FOLLOWER) {
            cores_campaign(c, id);
        }
        cores_pass(c, timing.election_min_ms / 4);
    }
    c->favourite = 0;
    script_require(c->script, done(c, id), "core %" PRIu64 " is elected", id);
}

void cores_win(struct cores *c, uint64_t id) {
    favour(c, id, cores_leads);
}

void cores_elect(struct cores *c, uint64_t id) {
    favour(c, id, settled);
}

uint64_t cores_propose(struct cores *c, uint64_t id, const char *text) {
    struct raft_event event = {.kind = RAFT_EV_PROPOSE};
    event.propose.data = text;
    event.propose.size = strlen(text);
    int rc = step(c, id, event);
    script_log(c->script, "%" PRIu64 " gets the proposal '%s': %s", id, text, rc == 0 ? "appended" : err_name(rc));
    return rc == 0 ? c->update.ret_index : 0;
}

int cores_change(struct cores *c, uint64_t id, const struct raft_config *config) {
    struct raft_event event = {.kind = RAFT_EV_CONFIG};
    event.config = config;
    int rc = step(c, id, event);
    script_log(c->script, "%" PRIu64 " gets a configuration change: %s", id, rc == 0 ? "appended" : err_name(rc));
    return rc;
}

int cores_read(struct cores *c, uint64_t id, uint64_t handle) {
    struct raft_event event = {.kind = RAFT_EV_READ};
    event.read = handle;
    script_log(c->script, "%" PRIu64 " gets read %" PRIu64, id, handle);
    return step(c, id, event);
}

int cores_transfer(struct cores *c, uint64_t id, uint64_t to) {
    struct raft_event event = {.kind = RAFT_EV_TRANSFER};
    event.transfer = to;
    script_log(c->script, "%" PRIu64 " transfers leadership to %" PRIu64, id, to);
    return step(c, id, event);
}

int cores_compact(struct cores *c, uint64_t id, uint64_t index) {
    struct raft_event event = {.kind = RAFT_EV_COMPACT};
    struct core *n = core_at(c, id);
    event.index = index;
    int rc = step(c, id, event);
    if (rc == 0) {
        core_disk_compact(&n->disk, n->raft);
    }
    return rc;
}

int cores_snapshot_at(struct cores *c, uint64_t from, uint64_t to, uint64_t index, uint64_t leader_term) {
    const struct core *n = core_at(c, from);
    struct raft_event event = {.kind = RAFT_EV_SNAPSHOT};
    if (!n->raft || index < n->disk.base_index || index > n->disk.applied) {
        script_fail(c->script, RUN_SITUATION, "core %" PRIu64 " has no state at index %" PRIu64, from, index);
        return ERR_CLOSED;
    }
    event.snapshot.index = index;
    event.snapshot.term =
        index == n->disk.base_index ? n->disk.base_term : n->disk.entries[index - n->disk.base_index - 1]->term;
    event.snapshot.config = raft_config_committed(n->raft);
    event.snapshot.from = from;
    event.snapshot.from_node = CORE_NODE(from);
    event.snapshot.leader_term = leader_term;
    script_log(c->script, "%" PRIu64 " receives a snapshot at index %" PRIu64, to, index);
    return step(c, to, event);
}

int cores_snapshot(struct cores *c, uint64_t from, uint64_t to, uint64_t leader_term) {
    return cores_snapshot_at(c, from, to, core_at(c, from)->disk.applied, leader_term);
}

void cores_snapshot_sent(struct cores *c, uint64_t leader, uint64_t to, uint64_t index, bool ok) {
    struct raft_event event = {.kind = RAFT_EV_SNAPSHOT_SENT};
    event.sent.replica = to;
    event.sent.index = index;
    event.sent.ok = ok;
    core_at(c, leader)->wanted_snapshot[to] = false;
    (void)step(c, leader, event);
}

/* ---- inspection -------------------------------------------------------------------------------------------------- */

struct raft_status cores_status(const struct cores *c, uint64_t id) {
    struct raft_status status = {0};
    if (running(c, id)) {
        raft_status(core_at(c, id)->raft, &status);
    }
    return status;
}

bool cores_leads(const struct cores *c, uint64_t id) {
    return running(c, id) && cores_status(c, id).role == RAFT_LEADER;
}

uint64_t cores_leader(const struct cores *c) {
    uint64_t leader = 0, term = 0;
    for (uint64_t id = 1; id <= CORES_MAX; id++) {
        struct raft_status status = cores_status(c, id);
        if (running(c, id) && status.role == RAFT_LEADER && status.term > term) {
            leader = id;
            term = status.term;
        }
    }
    return leader;
}
