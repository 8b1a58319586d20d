#include "simnet/swarm/checker.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/base/phrase.h"
#include "node/groups/storage/rows.h"
#include "node/machine/machine.h"
#include "node/store/store.h"
#include "node/store/repair/store_report.h"
#include "node/wire/rescue.h"
#include "simnet/judges/quorum.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/steps.h"
#include "simnet/world/sim.h"

/* ---- setup ------------------------------------------------------------------------------------------------------- */

void checker_init(struct raft_checker *w, struct swarm *swarm, unsigned bits) {
    *w = (struct raft_checker){.swarm = swarm, .groups = (1u << bits) + 1};
    w->ledgers = calloc(w->groups, sizeof(*w->ledgers));
    w->tables = calloc(w->groups, sizeof(*w->tables));
    w->hosts = calloc(swarm->count, sizeof(*w->hosts));
    w->steps = calloc(w->groups, sizeof(*w->steps));
    CHECK(w->ledgers && w->tables && w->hosts && w->steps);
    for (uint32_t i = 0; i < swarm->count; i++) {
        w->hosts[i].views = calloc(w->groups, sizeof(*w->hosts[i].views));
        w->hosts[i].dead = calloc(w->groups, sizeof(*w->hosts[i].dead));
        w->hosts[i].held = calloc(w->groups, sizeof(*w->hosts[i].held));
        w->hosts[i].forgotten = calloc(w->groups, sizeof(*w->hosts[i].forgotten));
        w->hosts[i].logs = calloc(w->groups, sizeof(*w->hosts[i].logs));
        w->hosts[i].sampled = calloc(w->groups, sizeof(*w->hosts[i].sampled));
        w->hosts[i].states = calloc(w->groups, sizeof(*w->hosts[i].states));
        journal_init(&w->hosts[i].journal);
        CHECK(w->hosts[i].views && w->hosts[i].dead && w->hosts[i].held && w->hosts[i].forgotten && w->hosts[i].logs &&
              w->hosts[i].states && w->hosts[i].sampled);
    }
}

void checker_release(struct raft_checker *w) {
    for (uint32_t i = 0; w->hosts && i < w->swarm->count; i++) {
        free(w->hosts[i].views);
        free(w->hosts[i].dead);
        free(w->hosts[i].held);
        free(w->hosts[i].forgotten);
        free(w->hosts[i].logs);
        free(w->hosts[i].states);
        free(w->hosts[i].sampled);
        journal_release(&w->hosts[i].journal);
    }
    for (uint32_t i = 0; i < w->groups; i++) {
        ledger_release(&w->ledgers[i]);
    }
    free(w->hosts);
    free(w->tables);
    free(w->steps);
    free(w->ledgers);
    *w = (struct raft_checker){0};
}

static void violation(struct raft_checker *w, uint32_t host, uint32_t group, const char *description) {
    if (description) {
        swarm_fail(w->swarm, "group %" PRIu32 ", node %" PRIu32 ": %s", group, host, description);
    }
}

void checker_discard_missed(struct raft_checker *w, uint32_t host) {
    for (uint32_t i = 0; i < w->groups; i++) {
        const struct checker_view *v = &w->hosts[host - 1].views[i];
        ledger_cut(&w->ledgers[i], v->last, v->hard.term);
        w->tables[i] = (struct checker_tables){0};
    }
}

void checker_rescued(struct raft_checker *w) {
    for (uint32_t i = 0; i < w->groups; i++) {
        ledger_rescued(&w->ledgers[i]);
    }
}

void checker_forget_states(struct raft_checker *w) {
    memset(w->tables, 0, w->groups * sizeof(*w->tables));
}

const struct raft_config *checker_config(const struct raft_checker *w, uint32_t group) {
    CHECK(group < w->groups);
    return ledger_config(&w->ledgers[group]);
}

/* ---- reading the disks ------------------------------------------------------------------------------------------- */

static struct txn *read_disk(struct raft_checker *w, uint32_t host, enum disk_env env) {
    struct txn *t;
    CHECK(store_begin(sim_host_store(sim_host(w->swarm->sim, host), env), false, &t) == 0);
    return t;
}

/* Returns whether a fault has removed or replaced parts of the host's directory. Its real data returns later. */
static bool is_elsewhere(const struct raft_checker *w, uint32_t host) {
    return w->swarm->nodes[host - 1].unfit;
}

/*
 * Returns the id of the replica in this row if it can have voted or acknowledged, or 0. A replica that awaits its first
 * snapshot cannot have, nor can a forged one that the group never had.
 */
static uint64_t voted_replica(const struct raft_checker *w, uint32_t group, const struct hard_row *hard) {
    const struct raft_config *c = checker_config(w, group);
    return hard->config.count > 0 && c && hard->replica < c->next_id ? hard->replica : 0;
}

/* Checks that no tombstone disappears from the host's disk, and that no replica disappears without one. */
static void read_tombstones(struct raft_checker *w, uint32_t host) {
    if (is_elsewhere(w, host)) {
        return;
    }
    struct txn *t = read_disk(w, host, DISK_LOG);
    bool lossy = sim_host_report(sim_host(w->swarm->sim, host), DISK_LOG)->last_record > 0;
    for (uint32_t group = 0; group < w->groups; group++) {
        struct hard_row hard;
        uint64_t *dead = &w->hosts[host - 1].dead[group];
        uint64_t *held = &w->hosts[host - 1].held[group];
        int rc = hard_row_get(t, group, &hard);
        if (rc == ERR_NOT_FOUND) {
            hard = (struct hard_row){0};
        }
        if (rc == ERR_DAMAGED || (rc == ERR_NOT_FOUND && lossy)) {
            continue; /* A fault has destroyed the row. The replica must still get a tombstone later. */
        }
        if (rc != 0 && rc != ERR_NOT_FOUND) {
            violation(w, host, group, "its hard state cannot be decoded");
        } else if (hard.tombstone < *dead) {
            violation(w, host, group, "a tombstone is gone");
        } else if (hard.replica != *held && hard.tombstone < *held) {
            violation(w, host, group, "a replica is gone without a tombstone");
        } else {
            *dead = hard.tombstone;
            uint64_t replica = voted_replica(w, group, &hard);
            *held = replica > *held ? replica : *held;
        }
    }
    store_abort(t);
}

struct journal_reading {
    struct raft_checker *raft_checker;
    uint32_t host;
};

static int read_run(void *ctx, const struct journal_run *run, uint64_t cut) {
    const struct journal_reading *j = ctx;
    if (run->group >= j->raft_checker->groups) {
        return ERR_CORRUPT;
    }
    struct checker_log *log = &j->raft_checker->hosts[j->host - 1].logs[run->group];
    if (log->replica != run->replica) {
        *log = (struct checker_log){.replica = run->replica};
    }
    for (size_t i = 0; i < CHECKER_ENTRIES && cut > 0; i++) {
        if (log->entries[i].index >= cut) {
            log->entries[i].index = 0;
        }
    }
    return 0;
}

static int read_entry(void *ctx, const struct journal_run *run, struct raft_entry *e) {
    const struct journal_reading *j = ctx;
    struct checker_log *log = &j->raft_checker->hosts[j->host - 1].logs[run->group];
    size_t at = e->index % CHECKER_ENTRIES;
    if (log->entries[at].index <= e->index) { /* A rewritten old entry must not displace a newer one. */
        log->entries[at].index = e->index;
        log->entries[at].term = e->term;
    }
    raft_entry_unref(e);
    return 0;
}

/* Reads the records that were added to the host's journal since the last call. */
static void read_journal(struct raft_checker *w, uint32_t host, struct txn *t) {
    struct journal_reading reading = {.raft_checker = w, .host = host};
    const struct journal_visitor visitor = {.run = read_run, .entry = read_entry, .ctx = &reading};
    struct journal *j = &w->hosts[host - 1].journal;
    if (journal_load(t, j, &visitor) != 0) {
        swarm_fail(w->swarm, "node %" PRIu32 ": its journal cannot be decoded", host);
    }
    journal_release(j);
}

/* Discards the cached journal, because a restarted node may begin a new one. */
static void forget_journal(struct raft_checker *w, uint32_t host) {
    struct checker_host *h = &w->hosts[host - 1];
    for (uint32_t group = 0; group < w->groups; group++) {
        h->logs[group] = (struct checker_log){0};
    }
    journal_init(&h->journal);
}

void checker_started(struct raft_checker *w, uint32_t host) {
    struct checker_host *h = &w->hosts[host - 1];
    h->boots++;
    h->steps = 0;
    for (uint32_t group = 0; group < w->groups; group++) {
        h->views[group] = (struct checker_view){0};
    }
    read_tombstones(w, host);
    forget_journal(w, host);
}

void checker_lost(struct raft_checker *w) {
    w->lost_us = sim_now_us(w->swarm->sim);
}

void checker_wiped(struct raft_checker *w, uint32_t host) {
    checker_lost(w);
    for (uint32_t group = 0; group < w->groups; group++) {
        w->hosts[host - 1].dead[group] = w->hosts[host - 1].held[group] = 0;
        w->hosts[host - 1].states[group] = CHECKER_GOOD;
    }
}

static int read_state(struct raft_checker *w, uint32_t host, uint32_t group, struct applied_row *ret_applied,
                      struct digest *ret_digest);

/* The disk is read only every few seconds, so the node may have run a newer replica than was seen there. */
static uint64_t newest_replica(const struct raft_checker *w, const struct checker_host *h, uint32_t group) {
    const struct raft_config *c = checker_config(w, group);
    const uint64_t running = h->views[group].replica;
    return c && running < c->next_id && running > h->held[group] ? running : h->held[group];
}

void checker_restored(struct raft_checker *w, uint32_t host) {
    struct checker_host *h = &w->hosts[host - 1];
    struct txn *t = read_disk(w, host, DISK_LOG);
    checker_lost(w);
    for (uint32_t group = 0; group < w->groups; group++) {
        struct hard_row hard;
        if (hard_row_get(t, group, &hard) != 0) {
            hard = (struct hard_row){0};
        }
        const uint64_t newest = newest_replica(w, h, group);
        h->forgotten[group] = newest > h->forgotten[group] ? newest : h->forgotten[group];
        h->dead[group] = hard.tombstone;
        h->held[group] = voted_replica(w, group, &hard);
        struct applied_row applied;
        struct digest digest;
        int rc = read_state(w, host, group, &applied, &digest);
        if (rc != 0 && rc != ERR_NOT_FOUND) {
            h->states[group] = CHECKER_CORRUPT; /* The copy was already corrupt. */
        }
    }
    store_abort(t);
}

void checker_outlived_clone(struct raft_checker *w, uint32_t host) {
    checker_lost(w);
    w->hosts[host - 1].outlived = true;
}

static bool has_tombstone(struct raft_checker *w, uint32_t host, uint32_t group, uint64_t replica) {
    struct hard_row hard;
    struct txn *t = read_disk(w, host, DISK_LOG);
    bool found = hard_row_get(t, group, &hard) == 0 && hard.tombstone >= replica;
    store_abort(t);
    return found;
}

bool checker_lost_writes(struct raft_checker *w, uint32_t host, uint32_t group, uint64_t replica) {
    CHECK(host >= 1 && host <= w->swarm->count && group < w->groups);
    const struct checker_host *h = &w->hosts[host - 1];
    return replica <= h->forgotten[group] || (h->outlived && has_tombstone(w, host, group, replica));
}

/* ---- one replica ------------------------------------------------------------------------------------------------- */

static void see_replica(struct raft_checker *w, uint32_t host, uint32_t group, const struct groups_summary *now) {
    struct ledger *l = &w->ledgers[group];
    struct checker_view *v = &w->hosts[host - 1].views[group];
    uint64_t base, base_term;
    const struct raft_config *config;
    struct hard_row disk;
    *v = (struct checker_view){.replica = now->replica};
    raft_base(now->raft, &base, &base_term, &config);
    if (!ledger_config(l)) {
        ledger_begin(l, base, base_term, config);
    }
    if (now->replica <= w->hosts[host - 1].dead[group]) {
        violation(w, host, group, "a tombstoned replica is running");
    }
    /* After a restart, the term and vote must not fall behind those on the disk. */
    struct txn *t = read_disk(w, host, DISK_LOG);
    if (hard_row_get(t, group, &disk) == 0 && disk.replica == now->replica && disk.config.count > 0) {
        v->hard = disk.hard;
    }
    store_abort(t);
}

static const char *check_hard(const struct checker_view *v, const struct raft_hard *hard) {
    if (hard->term < v->hard.term) {
        return "a term decreases";
    }
    bool changed = hard->term == v->hard.term && v->hard.vote != 0 && hard->vote != v->hard.vote;
    return changed ? "a vote changes within a term" : NULL;
}

/*
 * Returns the first index to check. If the log was truncated since the last check, it resumes after the commit index.
 */
static uint64_t first_unseen(const struct checker_view *v, const struct raft *r, uint64_t base) {
    const struct raft_entry *e = v->last > base ? raft_entry_at(r, v->last) : NULL;
    uint64_t seen = e && e->term == v->last_term ? v->last : v->commit;
    return (seen > base ? seen : base) + 1;
}

static const char *check_log(struct ledger *l, struct checker_view *v, const struct raft *r, uint64_t base,
                             uint64_t base_term, uint64_t last) {
    const char *wrong = NULL;
    uint64_t from = first_unseen(v, r, base);
    uint64_t before = from == base + 1 ? base_term : from <= last ? raft_entry_at(r, from - 1)->term : 0;
    for (uint64_t i = from; i <= last && !wrong; i++) {
        const struct raft_entry *e = raft_entry_at(r, i);
        wrong = ledger_entry(l, e, before);
        before = e->term;
    }
    v->last = last;
    v->last_term = last > base ? raft_entry_at(r, last)->term : base_term;
    return wrong;
}

/* Two uncommitted configurations in one log could each decide without the other (Raft thesis §4.1). */
static const char *check_pending_configs(const struct ledger *l, const struct raft *r, uint64_t last) {
    uint32_t configs = 0;
    for (uint64_t i = last; i > l->committed; i--) {
        const struct raft_entry *e = raft_entry_at(r, i);
        configs += e && e->kind == RAFT_ENTRY_CONFIG && i != l->forced;
    }
    return configs <= 1 ? NULL : "a log holds two configurations that are not committed";
}

static const char *check_commits(struct ledger *l, struct checker_view *v, const struct raft *r, uint64_t base,
                                 uint64_t commit, uint64_t term) {
    const char *wrong = commit < v->commit ? "a commit index decreases" : NULL;
    for (uint64_t i = (v->commit > base ? v->commit : base) + 1; i <= commit && !wrong; i++) {
        const struct raft_entry *e = raft_entry_at(r, i);
        wrong = !e ? "an entry is committed that the log lacks" : ledger_commit(l, e, term);
    }
    v->commit = commit;
    return wrong;
}

static void report_config(const struct raft_checker *w, uint32_t group) {
    const struct ledger *l = &w->ledgers[group];
    const struct raft_config *now = &l->configs[l->config_count - 1], *before = now - 1;
    for (uint32_t i = 0; i < now->count && w->promoted; i++) {
        const struct raft_replica *old = raft_config_find(before, now->replicas[i].id);
        if ((now->replicas[i].flags & RAFT_VOTER) != 0 && old && old->flags == RAFT_LEARNER) {
            w->promoted(w->ctx, group, now->replicas[i].node);
        }
    }
    if (w->configured) {
        w->configured(w->ctx, group);
    }
}

/* ---- leaders ----------------------------------------------------------------------------------------------------- */

struct durable { /* Context for quorum_has: the vote or entry to look for on the disks. */
    struct raft_checker *raft_checker;
    const struct raft_config *config;
    uint32_t group;
    uint64_t index, term;
    uint64_t leader; /* The candidate, or 0 to look for an entry. */
};

/*
 * Returns whether the replica has the entry on disk. A tombstoned replica counts if its journal had the entry, because
 * a paused old leader may count an acknowledgement from before a removal that it does not know of.
 */
static bool entry_held(struct txn *t, const struct checker_log *log, uint32_t group, uint64_t replica, uint64_t index,
                       uint64_t term) {
    struct hard_row hard;
    size_t at = index % CHECKER_ENTRIES;
    /* A later entry of the same term may have taken its slot: a log that has that one has this one (Raft §5.3). */
    bool found = log->replica == replica && log->entries[at].index >= index && log->entries[at].term == term;
    if (hard_row_get(t, group, &hard) != 0) {
        return false;
    }
    if (hard.replica != replica) {
        return found && hard.tombstone >= replica;
    }
    return hard.base_index >= index || found;
}

/* Returns whether the replica has stored this vote. A replica in a later term may have cast it, so it counts. */
static bool vote_held(struct txn *t, uint32_t group, uint64_t replica, uint64_t leader, uint64_t term) {
    struct hard_row hard;
    if (hard_row_get(t, group, &hard) != 0 || hard.replica != replica) {
        return false;
    }
    return hard.hard.term > term || (hard.hard.term == term && hard.hard.vote == leader);
}

static bool held_by(struct durable *d, uint32_t host, uint64_t id) {
    struct txn *t = read_disk(d->raft_checker, host, DISK_LOG);
    read_journal(d->raft_checker, host, t);
    const struct checker_log *log = &d->raft_checker->hosts[host - 1].logs[d->group];
    bool held = d->leader != 0 ? vote_held(t, d->group, id, d->leader, d->term)
                               : entry_held(t, log, d->group, id, d->index, d->term);
    store_abort(t);
    return held;
}

static bool on_disk(void *ctx, uint64_t id) {
    struct durable *d = ctx;
    const struct raft_replica *row = raft_config_find(d->config, id);
    const struct swarm *w = d->raft_checker->swarm;
    uint32_t host = row ? copies_host(w, row->node) : 0;
    if (host == 0 || is_elsewhere(d->raft_checker, host) || checker_lost_writes(d->raft_checker, host, d->group, id)) {
        return true; /* Its disk was wiped or rolled back, so this cannot be verified. */
    }
    bool held = held_by(d, host, id);
    for (uint32_t clone = 1; clone <= w->count && !held; clone++) {
        held = w->nodes[clone - 1].clone_of == host && held_by(d, clone, id);
    }
    return held;
}

static bool is_tombstoned(void *ctx, uint64_t id) {
    struct durable *d = ctx;
    const struct raft_replica *row = raft_config_find(d->config, id);
    uint32_t host = row ? copies_host(d->raft_checker->swarm, row->node) : 0;
    return host != 0 && has_tombstone(d->raft_checker, host, d->group, id);
}

/* Checks that a quorum has stored its votes for the leader, so that no crash can revoke them. */
static const char *check_votes(struct raft_checker *w, uint32_t group, const struct raft *r,
                               const struct raft_status *st) {
    struct durable d = {
        .raft_checker = w, .config = raft_config(r), .group = group, .leader = st->self, .term = st->term};
    return quorum_has(d.config, on_disk, is_tombstoned, &d) ? NULL : "a leader has no quorum of votes on disk";
}

/* Checks a leader's new commit index: the entry must be of its own term (Raft §5.4.2), and durable on a quorum. */
static const char *check_counting(struct raft_checker *w, uint32_t group, const struct raft *r, uint64_t commit,
                                  uint64_t term) {
    const struct raft_entry *e = raft_entry_at(r, commit);
    if (!e || e->term != term) {
        return "a leader commits an entry of an earlier term by counting";
    }
    struct durable d = {.raft_checker = w, .config = raft_config(r), .group = group, .index = commit, .term = term};
    bool durable = quorum_has(d.config, on_disk, is_tombstoned, &d);
    if (!durable && d.config->index > commit) {
        d.config = raft_config_committed(r); /* The newer one may have been appended after the commit. */
        durable = quorum_has(d.config, on_disk, is_tombstoned, &d);
    }
    return durable ? NULL : "an entry is committed that no quorum has on disk";
}

static bool has_lost_replica(struct raft_checker *w, uint32_t group, const struct raft_config *joint) {
    struct durable d = {.raft_checker = w, .config = joint, .group = group};
    for (const struct raft_replica *row = joint->replicas; row < joint->replicas + joint->count; row++) {
        const uint32_t holder = copies_host(w->swarm, row->node);
        if (holder == 0 || is_elsewhere(w, holder) || checker_lost_writes(w, holder, group, row->id) ||
            is_tombstoned(&d, row->id)) {
            return true;
        }
        const uint32_t clone = copies_clone_host(w->swarm, holder);
        if (clone != 0 && has_tombstone(w, clone, group, row->id)) {
            return true;
        }
    }
    return false;
}

/* The removal of a voter that has lost its replica is no planned step. */
static const char *check_step(struct raft_checker *w, uint32_t host, uint32_t group, const struct raft_config *joint,
                              struct group_steps *steps) {
    if (has_lost_replica(w, group, joint)) {
        *steps = (struct group_steps){0};
        return NULL;
    }
    return steps_check(w->swarm, host, group, joint, steps);
}

/* The end of a joint configuration was judged at its beginning. A learner that has lost its replica holds nothing. */
static const char *check_change(struct raft_checker *w, uint32_t host, uint32_t group, const struct raft_config *config,
                                struct group_steps *steps) {
    if (w->skips_steps) {
        return NULL;
    }
    if (raft_config_joint(config)) {
        return check_step(w, host, group, config, steps);
    }
    const struct raft_config *before = checker_config(w, group);
    if (!before || raft_config_joint(before) || has_lost_replica(w, group, before)) {
        return NULL;
    }
    return steps_check_learners(w->swarm, host, group, before, config, steps);
}

static void trace_config(const struct raft_checker *w, uint32_t group, const struct raft_config *config) {
    char text[PHRASE_SIZE] = "";
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        phrase_add(text, " %" PRIu32 ":%s%s%s", row->node, row->flags & RAFT_VOTER_OLD ? "O" : "",
                   row->flags & RAFT_VOTER ? "V" : "", row->flags & RAFT_LEARNER ? "L" : "");
    }
    sim_remark(w->swarm->sim, "group %" PRIu32 " proposes the configuration%s", group, text);
}

/* Whether a later term has committed an entry, and the group has left the configuration from which the leader starts.
 * Its proposal can then never commit (Raft §5.4), and does not follow the group's history of steps. */
static bool is_overtaken(const struct ledger *l, uint64_t term, uint64_t config_index) {
    if (l->committed == 0 || ledger_config(l)->index <= config_index) {
        return false;
    }
    return l->slots[l->committed - 1].committed->term > term;
}

static const char *check_leader(struct raft_checker *w, uint32_t host, uint32_t group, const struct groups_summary *now,
                                const struct raft_status *st, uint64_t commit_before) {
    struct ledger *l = &w->ledgers[group];
    struct checker_view *v = &w->hosts[host - 1].views[group];
    const char *wrong = NULL;
    bool again = v->leading && v->led_term == now->led_term;
    v->leading = st->role == RAFT_LEADER;
    if (now->led_term > v->led_term) {
        v->led_term = now->led_term;
        wrong = ledger_lead(l, now->led_term, host, w->hosts[host - 1].boots);
    }
    if (!wrong && v->leading && !again) {
        wrong = ledger_complete(l, st->term, now->raft);
        wrong = wrong ? wrong : check_votes(w, group, now->raft, st);
    }
    if (!wrong && v->leading && again && v->commit > commit_before) {
        wrong = check_counting(w, group, now->raft, v->commit, st->term);
    }
    const struct raft_config *config = raft_config(now->raft);
    if (!wrong && v->leading && again && config->index > v->led_config) {
        trace_config(w, group, config);
        struct group_steps no_history = {0};
        struct group_steps *steps = is_overtaken(l, st->term, v->led_config) ? &no_history : &w->steps[group];
        wrong = check_change(w, host, group, config, steps);
    }
    v->led_config = config->index;
    return wrong;
}

bool checker_has_committed(struct raft_checker *w, uint32_t host, uint32_t group) {
    const struct ledger *l = &w->ledgers[group];
    const struct checker_view *v = &w->hosts[host - 1].views[group];
    if (l->committed == 0 || v->replica == 0) {
        return false;
    }
    struct txn *t = read_disk(w, host, DISK_LOG);
    read_journal(w, host, t);
    bool whole = entry_held(t, &w->hosts[host - 1].logs[group], group, v->replica, l->committed,
                            l->slots[l->committed - 1].committed->term);
    store_abort(t);
    return whole;
}

/* ---- the check after each step ----------------------------------------------------------------------------------- */

/* Forgets the entries that an heir lacks. No survivor with a state may have known them as committed. A second heir of
 * the same era gets no such exception. */
static const char *admit_heir(struct raft_checker *w, uint32_t host, uint32_t group, const struct raft_status *st,
                              const struct raft *r) {
    struct ledger *l = &w->ledgers[group];
    struct checker_view *v = &w->hosts[host - 1].views[group];
    uint64_t kept = st->first - 1;
    while (kept < l->committed && kept < st->last &&
           raft_entry_at(r, kept + 1)->term == l->slots[kept].committed->term) {
        kept++;
    }
    for (uint32_t other = 1; other <= w->swarm->count; other++) {
        const bool is_ahead = swarm_node(w->swarm, other)->ready && w->hosts[other - 1].views[group].commit > kept;
        if (is_ahead && checker_state_good(w, other, group)) {
            return "an heir lacks an entry that a survivor has committed";
        }
    }
    ledger_cut(l, kept, st->term - 1);
    l->forced = raft_config(r)->index;
    w->tables[group] = (struct checker_tables){0};
    v->last = 0;
    return NULL;
}

static bool is_new_heir(const struct raft_checker *w, uint32_t group, const struct raft *r) {
    return w->allows_heirs && rescue_era_of(raft_config(r)) > rescue_era_of(checker_config(w, group));
}

static const char *look(struct raft_checker *w, uint32_t host, uint32_t group, const struct groups_summary *now) {
    struct ledger *l = &w->ledgers[group];
    struct checker_view *v = &w->hosts[host - 1].views[group];
    const struct raft *r = now->raft;
    struct raft_hard hard = raft_hard(r);
    struct raft_status st;
    uint64_t base, base_term, commit_before = v->commit;
    const struct raft_config *config;
    raft_status(r, &st);
    raft_base(r, &base, &base_term, &config);
    const char *wrong = check_hard(v, &hard);
    v->hard = hard;
    if (!wrong && st.role == RAFT_FOLLOWER && st.leader == 0 && is_new_heir(w, group, r)) {
        wrong = admit_heir(w, host, group, &st, r);
    }
    if (!wrong && base != v->base) {
        /* Only a replica with a snapshot is bound to its host. Until then its id may be forged. */
        uint32_t original = swarm_node(w->swarm, host)->clone_of;
        wrong = ledger_holder(l, now->replica, original != 0 ? original : host);
        wrong = wrong ? wrong : ledger_base(l, base, base_term, config);
        v->base = base;
    }
    wrong = wrong ? wrong : check_log(l, v, r, base, base_term, st.last);
    size_t configs = l->config_count;
    wrong = wrong ? wrong : check_commits(l, v, r, base, st.commit, hard.term);
    if (l->config_count > configs && configs > 0) {
        report_config(w, group);
    }
    wrong = wrong ? wrong : check_pending_configs(l, r, st.last);
    if (!wrong && (now->led_term > v->led_term || v->leading)) {
        wrong = check_leader(w, host, group, now, &st, commit_before);
    }
    return wrong;
}

void checker_check_host(struct raft_checker *w, uint32_t host) {
    const struct node *node = swarm_node(w->swarm, host)->node;
    struct checker_host *h = &w->hosts[host - 1];
    const struct groups *g = node ? node_groups(node) : NULL;
    if (!g || host == w->revived_host || w->is_suspended || groups_steps(g) == h->steps ||
        w->swarm->failure[0] != '\0') {
        return;
    }
    h->steps = groups_steps(g);
    for (uint32_t group = 0; group < w->groups; group++) {
        struct groups_summary now;
        struct checker_view *v = &h->views[group];
        groups_summary(g, group, &now);
        if (!now.raft || (v->replica == now.replica && v->steps == now.steps)) {
            continue;
        }
        if (v->replica != now.replica) {
            see_replica(w, host, group, &now);
        }
        v->steps = now.steps;
        violation(w, host, group, look(w, host, group, &now));
    }
}

/* ---- replicated state -------------------------------------------------------------------------------------------- */

void checker_note_corruption(struct raft_checker *w, uint32_t host, uint32_t group, enum checker_state how) {
    CHECK(group < w->groups);
    w->hosts[host - 1].states[group] = (uint8_t)how;
}

/* Reads the group's applied row from the host's disk, and the digest of its state if that is complete. */
static int read_state(struct raft_checker *w, uint32_t host, uint32_t group, struct applied_row *ret_applied,
                      struct digest *ret_digest) {
    struct machine_arc arc = {.root = group == GROUPS_ROOT};
    struct txn *t = read_disk(w, host, DISK_META);
    if (!arc.root) {
        ring_arc_range(group - 1, w->swarm->bits, &arc.first, &arc.last);
    }
    int rc = applied_row_get(t, group, ret_applied);
    if (rc == 0 && ret_applied->missing == RAFT_INTACT) {
        rc = machine_digest(t, &arc, ret_digest);
    }
    store_abort(t);
    return rc;
}

/* Reads the applied index and the digest. Returns false if the host has no complete, readable state of the group. */
static bool read_table(struct raft_checker *w, uint32_t host, uint32_t group, uint64_t *ret_index,
                       struct digest *ret_digest) {
    struct applied_row applied;
    uint8_t *state = &w->hosts[host - 1].states[group];
    int rc = read_state(w, host, group, &applied, ret_digest);
    bool there = rc == 0 && applied.missing == RAFT_INTACT;
    if (rc != 0 && rc != ERR_NOT_FOUND && *state == CHECKER_GOOD) {
        violation(w, host, group, "its tables cannot be read");
    }
    *state = there && *state == CHECKER_CORRUPT ? CHECKER_GOOD : *state;
    *ret_index = there ? applied.index : 0;
    return there;
}

bool checker_state_good(struct raft_checker *w, uint32_t host, uint32_t group) {
    uint64_t index;
    struct digest digest;
    return read_table(w, host, group, &index, &digest) && index > 0 && w->hosts[host - 1].states[group] == CHECKER_GOOD;
}

static const char *compare_table(struct checker_tables *known, uint64_t index, const struct digest *digest,
                                 uint8_t *state) {
    for (uint32_t i = 0; i < CHECKER_DIGESTS; i++) {
        if (known->index[i] == index) {
            bool equal = digest_equal(&known->digest[i], digest);
            bool forged = *state == CHECKER_FORGED;
            *state = equal ? CHECKER_GOOD : *state;
            return equal || forged ? NULL : "two replicas differ at the same applied index";
        }
    }
    if (*state == CHECKER_FORGED) {
        return NULL;
    }
    known->index[known->next] = index;
    known->digest[known->next] = *digest;
    known->next = (known->next + 1) % CHECKER_DIGESTS;
    return NULL;
}

/* A state is digested whenever a sample finds a new applied index or a known fault, and otherwise at intervals. */
static bool is_due(struct raft_checker *w, uint32_t host, uint32_t group) {
    struct checker_host *h = &w->hosts[host - 1];
    struct checker_sampled *last = &h->sampled[group];
    struct applied_row applied = {0};
    struct txn *t = read_disk(w, host, DISK_META);
    const int rc = applied_row_get(t, group, &applied);
    store_abort(t);
    if (rc != 0 || applied.missing != RAFT_INTACT || h->states[group] != CHECKER_GOOD) {
        *last = (struct checker_sampled){0};
        return true;
    }
    if (applied.index != last->index || h->boots != last->boots) {
        *last = (struct checker_sampled){.index = applied.index, .boots = h->boots};
        return true;
    }
    return ++last->repeats % CHECKER_REPEATS == 0;
}

/* A deposed leader may still have an older configuration. */
static void observe_leader(struct raft_checker *w, uint32_t host, uint32_t group) {
    const struct swarm_node *n = swarm_node(w->swarm, host);
    const struct raft_config *newest = checker_config(w, group);
    struct groups_info info;
    if (!n->ready || !newest) {
        return;
    }
    groups_info(node_groups(n->node), group, &info);
    if (info.leading && info.config.index == newest->index) {
        steps_observe(w->swarm, host, group, newest, &w->steps[group]);
    }
}

void checker_sample(struct raft_checker *w) {
    if (w->is_suspended) {
        return;
    }
    uint32_t group = w->next_table;
    w->next_table = (w->next_table + 1) % w->groups;
    for (uint32_t host = 1; host <= w->swarm->count; host++) {
        uint64_t index;
        struct digest digest;
        if (swarm_node(w->swarm, host)->repairs || host == w->revived_host) {
            continue; /* Its state changes without log entries. */
        }
        observe_leader(w, host, group);
        if (is_due(w, host, group) && read_table(w, host, group, &index, &digest) && index > 0) {
            violation(w, host, group,
                      compare_table(&w->tables[group], index, &digest, &w->hosts[host - 1].states[group]));
        }
        if (group == 0 && sim_host_up(swarm_node(w->swarm, host)->host)) {
            read_tombstones(w, host);
        }
    }
}
