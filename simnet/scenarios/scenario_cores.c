/*
 * Raft safety scenarios that depend on one particular late message or lost batch. They run on bare cores (cores.h),
 * where the script controls both.
 */
#include <inttypes.h>

#include "crypto/errors.h"
#include "simnet/scenarios/cores.h"
#include "simnet/scenarios/scenarios.h"

#define LONG_MS 20000    /* Enough for the group to recover fully. */
#define ELECTION_MS 4500 /* Two elections at their slowest. */

static struct raft_config joint_of_five(void) {
    struct raft_config config = {0};
    cores_row(&config, 1, RAFT_VOTER | RAFT_VOTER_OLD);
    cores_row(&config, 2, RAFT_VOTER_OLD);
    cores_row(&config, 3, RAFT_VOTER_OLD);
    cores_row(&config, 4, RAFT_VOTER);
    cores_row(&config, 5, RAFT_VOTER);
    return config;
}

/* Creates voters 1, 2 and 3 with leader 1, and up-to-date learners 4 and 5. */
static struct cores *three_and_two(struct script *s) {
    struct cores *c = cores_new(s, 3);
    struct raft_config config = {0};
    cores_create(c, 4);
    cores_create(c, 5);
    cores_elect(c, 1);
    for (uint64_t id = 1; id <= 5; id++) {
        cores_row(&config, id, id <= 3 ? RAFT_VOTER : RAFT_LEARNER);
    }
    script_expect(s, cores_change(c, 1, &config) == 0, "a stable leader rejects learners");
    cores_pass(c, LONG_MS);
    for (uint64_t id = 4; id <= 5; id++) {
        if (c->cores[1].wanted_snapshot[id]) {
            (void)cores_snapshot(c, 1, id, cores_status(c, 1).term);
            cores_pass(c, ELECTION_MS);
            cores_snapshot_sent(c, 1, id, c->cores[1].disk.applied, true);
        }
    }
    cores_pass(c, LONG_MS);
    script_require(s, cores_status(c, 5).last == cores_status(c, 1).last, "the learners are up to date");
    cores_elect(c, 1);
    return c;
}

static uint64_t count_voters(const struct cores *c, uint64_t id) {
    uint64_t count = 0;
    const struct raft_config *config = c->cores[id].raft ? raft_config(c->cores[id].raft) : NULL;
    for (uint32_t i = 0; config && i < config->count; i++) {
        count += (config->replicas[i].flags & RAFT_VOTER) != 0;
    }
    return count;
}

/* Returns the term of the entry at this index, or 0 if there is none. */
static uint64_t term_at(const struct cores *c, uint64_t id, uint64_t index) {
    const struct raft_entry *e = c->cores[id].raft ? raft_entry_at(c->cores[id].raft, index) : NULL;
    return e ? e->term : 0;
}

static bool is_joint(const struct cores *c, uint64_t id) {
    return c->cores[id].raft && raft_config_joint(raft_config(c->cores[id].raft));
}

/* Checks liveness: a leader is elected, it commits a new entry, and every running replica learns of the commit. */
static void expect_recovery(struct script *s, struct cores *c) {
    cores_pass(c, LONG_MS);
    uint64_t leader = cores_leader(c);
    script_expect(s, leader != 0, "no leader is elected after the faults");
    if (leader == 0) {
        return;
    }
    uint64_t index = cores_propose(c, leader, "at the end");
    cores_pass(c, ELECTION_MS);
    script_expect(s, index != 0 && cores_status(c, leader).commit >= index, "nothing is committed at the end");
    const struct raft_config *config = c->cores[leader].raft ? raft_config(c->cores[leader].raft) : NULL;
    for (uint32_t i = 0; config && i < config->count; i++) {
        uint64_t id = config->replicas[i].id;
        struct raft_status status = cores_status(c, id);
        script_expect(s, !c->cores[id].raft || status.commit >= index,
                      "replica %" PRIu64 " does not learn of the commit", id);
    }
}

/* Reconnects cores 1 to 5, then checks liveness. */
static void expect_recovery_reconnected(struct script *s, struct cores *c) {
    for (uint64_t id = 1; id <= 5; id++) {
        cores_isolate(c, id, false);
    }
    expect_recovery(s, c);
}

/* ---- configurations ---------------------------------------------------------------------------------------------- */

void scenario_config_on_append(struct script *s) {
    struct cores *c = three_and_two(s);
    const struct raft_config joint = joint_of_five();
    for (uint64_t old = 1; old <= 3; old++) {
        cores_cut(c, old, 4, true);
        cores_cut(c, old, 5, true);
    }
    script_expect(s, cores_change(c, 1, &joint) == 0, "a stable leader rejects a joint configuration");
    uint64_t index = c->update.ret_index;
    cores_pass(c, 50);
    script_require(s, is_joint(c, 2) && is_joint(c, 3), "the old majority holds the joint configuration");
    script_expect(s, cores_status(c, 1).commit < index, "a joint configuration is committed by its old half alone");
    uint64_t command = cores_propose(c, 1, "by the old half");
    cores_pass(c, ELECTION_MS);
    script_expect(s, cores_status(c, 1).commit < index && (command == 0 || cores_status(c, 1).commit < command),
                  "the old half commits while the joint configuration is in its logs");
    cores_isolate(c, 1, true);
    cores_pass(c, LONG_MS);
    script_expect(s, !cores_leads(c, 2) && !cores_leads(c, 3), "the old half elects a leader by itself");
    script_expect(s, !cores_leads(c, 4) && !cores_leads(c, 5), "the new half elects a leader by itself");
    expect_recovery_reconnected(s, c);
    cores_free(c);
}

/* The leader and the new voters have the joint configuration, but two of the three old voters do not. */
void scenario_new_half_alone(struct script *s) {
    struct cores *c = three_and_two(s);
    const struct raft_config joint = joint_of_five();
    for (uint64_t old = 2; old <= 3; old++) {
        cores_cut(c, old, 1, true);
        cores_cut(c, old, 4, true);
        cores_cut(c, old, 5, true);
    }
    script_expect(s, cores_change(c, 1, &joint) == 0, "a stable leader rejects a joint configuration");
    uint64_t index = c->update.ret_index;
    cores_pass(c, 50);
    script_expect(s, cores_status(c, 1).commit < index, "a joint configuration is committed by its new half alone");
    script_require(s, is_joint(c, 4) && is_joint(c, 5) && !is_joint(c, 2),
                   "the new half holds the joint configuration");
    cores_isolate(c, 1, true);
    cores_pass(c, LONG_MS);
    script_expect(s, !cores_leads(c, 4) && !cores_leads(c, 5), "the new half elects a leader by itself");
    expect_recovery_reconnected(s, c);
    cores_free(c);
}

void scenario_single_step(struct script *s) {
    struct cores *c = cores_new(s, 4);
    cores_create(c, 5);
    cores_elect(c, 1);
    /* 1 appends a configuration that adds 5. No other voter receives it. */
    struct raft_config wider = {0}, narrower = {0};
    for (uint64_t id = 1; id <= 5; id++) {
        cores_row(&wider, id, id == 5 ? RAFT_VOTER : RAFT_VOTER | RAFT_VOTER_OLD);
    }
    cores_isolate(c, 1, true);
    cores_cut(c, 1, 5, false);
    script_require(s, cores_change(c, 1, &wider) == 0, "the first leader appends its configuration");
    cores_pass(c, 50);
    /* 2 is elected, but cannot commit an entry of its term yet. */
    for (uint64_t to = 3; to <= 4; to++) {
        cores_hold(c, 2, to, 1u << RAFT_APPEND);
    }
    cores_win(c, 2);
    script_require(s, cores_leads(c, 2) && !cores_status(c, 2).own_term_committed,
                   "a leader that has committed nothing of its term");
    for (uint64_t id = 1; id <= 4; id++) {
        cores_row(&narrower, id, id == 1 ? RAFT_VOTER_OLD : RAFT_VOTER | RAFT_VOTER_OLD);
    }
    narrower.next_id = 6;
    script_expect(s, cores_change(c, 2, &narrower) == ERR_BUSY,
                  "a leader changes the configuration before it has committed an entry of its own term");
    cores_hold(c, 2, 3, 0);
    cores_hold(c, 2, 4, 0);
    cores_pass(c, 500);
    cores_elect(c, 2);
    script_expect(s, cores_change(c, 2, &narrower) == 0, "a stable leader rejects a configuration");
    cores_pass(c, ELECTION_MS);
    script_expect(s, cores_status(c, 2).commit >= c->cores[2].disk.applied && count_voters(c, 2) == 3,
                  "the second configuration is not reached");
    cores_pass(c, LONG_MS);
    cores_isolate(c, 1, false);
    expect_recovery(s, c);
    script_expect(s, count_voters(c, 2) == 3, "the uncommitted configuration returns");
    cores_free(c);
}

void scenario_joint_leaderless(struct script *s) {
    struct cores *c = three_and_two(s);
    const struct raft_config joint = joint_of_five();
    cores_cut(c, 1, 3, true);
    cores_cut(c, 1, 5, true);
    cores_hold(c, 2, 1, CORES_ALL_KINDS);
    cores_hold(c, 4, 1, CORES_ALL_KINDS);
    script_expect(s, cores_change(c, 1, &joint) == 0, "a stable leader rejects a joint configuration");
    cores_pass(c, 20);
    cores_crash(c, 1);
    cores_hold(c, 2, 1, 0);
    cores_hold(c, 4, 1, 0);
    script_require(s, is_joint(c, 2) && is_joint(c, 4), "a part of each half holds the joint configuration");
    script_require(s, !is_joint(c, 3) && !is_joint(c, 5), "another part does not");
    script_require(s, cores_leader(c) == 0, "there is no leader");
    cores_pass(c, 2 * LONG_MS);
    uint64_t leader = cores_leader(c);
    script_expect(s, leader == 2 || leader == 4 || leader == 5, "the joint configuration stays without a leader");
    expect_recovery(s, c);
    leader = cores_leader(c);
    script_expect(s, (leader == 4 || leader == 5) && !is_joint(c, leader) && count_voters(c, leader) == 3,
                  "the new configuration is not reached");
    cores_free(c);
}

/* ---- elections --------------------------------------------------------------------------------------------------- */

/* Makes 1 and 4 candidates of the same term, with their vote requests held back. Returns the term. */
static uint64_t two_candidates(struct script *s, struct cores *c) {
    const unsigned votes = 1u << RAFT_VOTE | 1u << RAFT_VOTE_REPLY;
    for (uint64_t from = 1; from <= 5; from++) {
        for (uint64_t to = 1; to <= 5; to++) {
            cores_hold(c, from, to, votes);
        }
    }
    cores_hold(c, 1, 4, CORES_ALL_KINDS);
    cores_hold(c, 4, 1, CORES_ALL_KINDS);
    for (int i = 0; i < 40 && !s->failed; i++) {
        cores_campaign(c, 1);
        cores_campaign(c, 4);
        cores_pass(c, 2);
        struct raft_status one = cores_status(c, 1), four = cores_status(c, 4);
        if (one.role == RAFT_CANDIDATE && four.role == RAFT_CANDIDATE && one.term == four.term) {
            return one.term;
        }
        cores_pass(c, 700);
    }
    script_require(s, false, "two candidates of one term");
    return 0;
}

void scenario_vote_forgotten(struct script *s) {
    struct cores *c = cores_new(s, 5);
    cores_elect(c, 1);
    cores_pass(c, 300);
    cores_crash(c, 1);
    cores_boot(c, 1);
    uint64_t term = two_candidates(s, c);
    /* 3 learns the term from a rejected pre-vote, so its later vote changes only the vote and not the term. */
    for (uint64_t to = 1; to <= 5; to++) {
        cores_hold(c, 3, to, to == 1 ? 0 : CORES_ALL_KINDS);
    }
    cores_campaign(c, 3);
    cores_pass(c, 3);
    script_require(
        s, cores_status(c, 3).term == term && c->cores[3].disk.hard.term == term && c->cores[3].disk.hard.vote == 0,
        "a voter in the term that has not voted");
    /* 3 votes for 1 while its disk is stuck. The vote must not be sent before it is durable. */
    c->cores[3].stuck = true;
    cores_hold(c, 3, 1, CORES_ALL_KINDS);
    cores_hold(c, 3, 4, CORES_ALL_KINDS);
    cores_hold(c, 1, 3, 0);
    cores_pass(c, 3);
    script_require(s, c->cores[3].raft && raft_hard(c->cores[3].raft).vote == 1, "a vote without a new term");
    script_require(s, c->cores[3].disk.batch_count > 0, "a vote that is not durable");
    script_expect(s, cores_waiting(c, 3, 1, RAFT_VOTE_REPLY) == 0, "a vote is sent before it is durable");
    (void)cores_persist_one(c, 3);
    cores_pass(c, 1);
    script_require(s, cores_waiting(c, 3, 1, RAFT_VOTE_REPLY) == 1, "a vote that is durable");
    cores_crash(c, 3);
    c->cores[3].stuck = false;
    cores_boot(c, 3);
    script_expect(s, c->cores[3].raft && raft_hard(c->cores[3].raft).vote == 1, "a vote is forgotten by a restart");
    /* Freezes all timers while 3 waits out the time after a restart in which it may not vote. */
    c->favourite = UINT64_MAX;
    cores_pass(c, ELECTION_MS);
    c->favourite = 0;
    script_require(s, cores_waiting(c, 4, 3, RAFT_VOTE) == 1, "a second candidate of the term");
    cores_hold(c, 4, 3, 0);
    cores_pass(c, 3);
    script_require(s, cores_waiting(c, 4, 3, RAFT_VOTE) == 0, "the second candidate's request arrives");
    script_expect(s, cores_waiting(c, 3, 4, RAFT_VOTE_REPLY) == 0, "a voter votes twice in one term");
    for (uint64_t from = 1; from <= 5; from++) {
        for (uint64_t to = 1; to <= 5; to++) {
            cores_hold(c, from, to, 0);
        }
    }
    expect_recovery(s, c);
    cores_free(c);
}

void scenario_stale_read(struct script *s) {
    struct cores *c = cores_new(s, 3);
    cores_elect(c, 1);
    cores_pass(c, 300);
    /* 1 commits an entry, which it may then acknowledge. 2 has the entry, but does not know that it is committed. */
    cores_cut(c, 1, 3, true);
    c->cores[2].stuck = true;
    uint64_t index = cores_propose(c, 1, "acknowledged");
    cores_pass(c, 5);
    cores_hold(c, 1, 2, CORES_ALL_KINDS);
    c->cores[2].stuck = false;
    cores_pass(c, 5);
    cores_isolate(c, 1, true);
    cores_lose(c, 1, 2);
    cores_hold(c, 1, 2, 0);
    script_require(s, cores_status(c, 1).commit >= index && cores_status(c, 2).commit < index,
                   "only the leader knows that an acknowledged entry is committed");
    cores_hold(c, 2, 3, 1u << RAFT_APPEND);
    cores_win(c, 2);
    script_require(s, cores_leads(c, 2) && cores_status(c, 2).commit < index,
                   "a leader that does not know the last commit");
    script_expect(s, cores_read(c, 2, 77) == 0, "a leader refuses a read");
    cores_pass(c, 800); /* A quorum confirms 2's leadership by heartbeat. */
    script_expect(s, c->cores[2].read_count == 0, "a read is served before an entry of the term is committed");
    cores_hold(c, 2, 3, 0);
    cores_pass(c, 800);
    script_expect(
        s, c->cores[2].read_count == 1 && c->cores[2].reads[0].status == 0 && c->cores[2].reads[0].index >= index,
        "a read misses an acknowledged entry");
    cores_isolate(c, 1, false);
    expect_recovery(s, c);
    cores_free(c);
}

/*
 * A candidate's disk completes a batch from before the candidacy. If that triggered the vote requests, the candidate
 * could win, lose its own vote in a crash, and then vote for another core.
 */
void scenario_candidacy_forgotten(struct script *s) {
    struct cores *c = cores_new(s, 3);
    cores_elect(c, 1);
    cores_pass(c, 300);
    c->cores[2].stuck = true;
    cores_propose(c, 1, "occupies the disk");
    cores_pass(c, 20);
    script_require(s, c->cores[2].disk.batch_count == 1, "a batch is in flight");
    cores_isolate(c, 1, true);
    for (int i = 0; i < 4000 && cores_status(c, 2).role != RAFT_CANDIDATE && !s->failed; i++) {
        c->favourite = 2;
        cores_pass(c, 1);
    }
    script_require(s, cores_status(c, 2).role == RAFT_CANDIDATE && c->cores[2].disk.batch_count == 2,
                   "a candidate has two batches in flight");
    cores_hold(c, 2, 3, 1u << RAFT_VOTE);
    (void)cores_persist_one(c, 2);
    cores_pass(c, 5);
    script_expect(s, cores_waiting(c, 2, 3, RAFT_VOTE) == 0, "a candidate requests votes before its own is durable");
    (void)cores_persist_one(c, 2);
    cores_pass(c, 5);
    script_expect(s, cores_waiting(c, 2, 3, RAFT_VOTE) == 1, "a candidate requests no votes after its own is durable");
    c->cores[2].stuck = false;
    c->favourite = 0;
    cores_hold(c, 2, 3, 0);
    cores_isolate(c, 1, false);
    expect_recovery(s, c);
    cores_free(c);
}

static void failed_campaigns(struct script *s, struct cores *c, uint64_t id, const char *why) {
    cores_isolate(c, id, false);
    c->favourite = id;
    for (int i = 0; i < 10; i++) {
        cores_campaign(c, id);
        cores_pass(c, ELECTION_MS);
        script_expect(s, !cores_leads(c, id), "%s leads", why);
    }
    c->favourite = 0;
    cores_isolate(c, id, true);
}

/*
 * The committed entries are on 1, 2 and 3. 4 has a longer log that ends in an earlier term, and 5 has a shorter log of
 * the same term. Neither may be elected.
 */
void scenario_unfit(struct script *s) {
    struct cores *c = cores_new(s, 5);
    cores_elect(c, 4);
    cores_pass(c, 300);
    cores_isolate(c, 4, true);
    for (int i = 0; i < 10; i++) {
        (void)cores_propose(c, 4, "reaches no other replica");
    }
    cores_elect(c, 1);
    cores_pass(c, 300);
    cores_isolate(c, 5, true);
    cores_propose(c, 1, "does not reach 4 and 5");
    cores_pass(c, 300);
    script_require(
        s, cores_status(c, 4).last > cores_status(c, 2).last && cores_status(c, 5).last < cores_status(c, 2).last,
        "one log that is longer, and one that is shorter");
    cores_crash(c, 1);
    failed_campaigns(s, c, 4, "a log that ends in an earlier term");
    failed_campaigns(s, c, 5, "a log that lacks committed entries");
    cores_boot(c, 1);
    cores_isolate(c, 4, false);
    cores_isolate(c, 5, false);
    expect_recovery(s, c);
    cores_free(c);
}

/* ---- leases ------------------------------------------------------------------------------------------------------ */

#define LEASE_MS 800 /* The minimum election timeout is 1000 ms. */

/* Returns whether a read result from position `from` on succeeded with an index below `index`. */
static bool stale_response(const struct core *n, size_t from, uint64_t index) {
    for (size_t i = from; i < n->read_count; i++) {
        if (n->reads[i].status == 0 && n->reads[i].index < index) {
            return true;
        }
    }
    return false;
}

/* Acquires the lease: the first read of an idle group needs a quorum round. */
static void read_first(struct cores *c) {
    (void)cores_read(c, 1, 0);
    cores_pass(c, 10);
    c->cores[1].read_count = 0;
}

/* After a leadership transfer, the new leader is elected at once, long before the old leader's lease would expire. */
void scenario_lease_handed_over(struct script *s) {
    struct cores *c = cores_new_leased(s, 3, LEASE_MS);
    cores_elect(c, 1);
    cores_propose(c, 1, "before");
    cores_pass(c, 300);
    read_first(c);
    script_expect(s, cores_read(c, 1, 1) == 0, "a leader refuses a read");
    script_require(s, c->cores[1].read_count == 1 && c->cores[1].reads[0].status == 0,
                   "the lease serves a read at once");
    cores_pass(c, 100);
    size_t responded = c->cores[1].read_count;
    script_expect(s, cores_transfer(c, 1, 2) == 0, "a leader does not transfer leadership");
    for (uint64_t id = 2; id <= 3; id++) {
        cores_hold(c, id, 1, CORES_ALL_KINDS);
    }
    uint64_t index = 0;
    for (int ms = 0; ms < LEASE_MS / 2 && index == 0; ms++) {
        cores_pass(c, 1);
        index = cores_leads(c, 2) ? cores_propose(c, 2, "after") : 0;
    }
    cores_pass(c, 5);
    script_require(s, cores_status(c, 2).commit >= index && index > 0 && cores_leads(c, 1),
                   "another leader commits while the lease of the first would hold");
    (void)cores_read(c, 1, 2);
    cores_pass(c, 5);
    script_expect(s, !stale_response(&c->cores[1], responded, index),
                  "a leader serves a read under its lease after a transfer");
    for (uint64_t id = 2; id <= 3; id++) {
        cores_hold(c, id, 1, 0);
    }
    expect_recovery(s, c);
    cores_free(c);
}

/*
 * The leader is isolated, and keeps getting reads before and after another core takes over. With leases, the others
 * learn at once that its node is unreachable.
 */
static void deposed(struct script *s, uint32_t lease_ms) {
    struct cores *c = cores_new_leased(s, 3, lease_ms);
    cores_elect(c, 1);
    cores_propose(c, 1, "before");
    cores_pass(c, 300);
    read_first(c);
    cores_isolate(c, 1, true);
    for (uint64_t id = 2; id <= 3 && lease_ms > 0; id++) {
        cores_set_reachable(c, id, 1, false);
    }
    uint64_t index = 0, responses = 0, taken_ms = 0;
    for (int ms = 0; ms < ELECTION_MS && !s->failed; ms += 10) {
        size_t responded = c->cores[1].read_count = 0;
        (void)cores_read(c, 1, (uint64_t)ms);
        responses += c->cores[1].read_count > 0 && c->cores[1].reads[0].status == 0;
        script_expect(s, !stale_response(&c->cores[1], responded, index),
                      "a deposed leader serves a read %" PRIu64 " ms after another took over", c->now_ms - taken_ms);
        if (ms % 100 == 0 && index == 0) {
            cores_campaign(c, 2); /* Too early: a recent follower of the leader must refuse its vote. */
        }
        cores_pass(c, 10);
        if (index == 0 && cores_leader(c) > 1) {
            index = cores_propose(c, cores_leader(c), "after");
            taken_ms = c->now_ms;
        }
    }
    script_require(s, lease_ms == 0 || responses > 10, "the lease serves reads");
    script_expect(s, lease_ms > 0 || responses == 0, "a leader without a quorum serves reads");
    script_require(s, index > 0, "another leader takes over");
    cores_isolate(c, 1, false);
    for (uint64_t id = 2; id <= 3 && lease_ms > 0; id++) {
        cores_set_reachable(c, id, 1, true);
    }
    expect_recovery(s, c);
    cores_free(c);
}

void scenario_lease_deposed(struct script *s) {
    deposed(s, LEASE_MS);
}

void scenario_read_deposed(struct script *s) {
    deposed(s, 0);
}

/* ---- logs -------------------------------------------------------------------------------------------------------- */

void scenario_single_node_ack(struct script *s) {
    struct cores *c = cores_new(s, 1);
    cores_elect(c, 1);
    c->cores[1].stuck = true;
    uint64_t index = cores_propose(c, 1, "not durable");
    cores_pass(c, ELECTION_MS);
    script_require(s, c->cores[1].disk.batch_count > 0, "an entry that is not durable");
    script_expect(s, cores_status(c, 1).commit < index, "a single node commits an entry before it is durable");
    cores_crash(c, 1);
    c->cores[1].stuck = false;
    cores_boot(c, 1);
    expect_recovery(s, c);
    script_require(s, index > 0 && term_at(c, 1, index) != 0, "the log continues at that index");
    cores_free(c);
}

void scenario_heartbeat_commit(struct script *s) {
    struct cores *c = cores_new(s, 3);
    cores_elect(c, 1);
    cores_isolate(c, 1, true);
    uint64_t own = 0;
    for (int i = 0; i < 3; i++) {
        own = cores_propose(c, 1, "reaches no replica");
    }
    cores_elect(c, 2);
    uint64_t common = own - 3;
    for (int i = 0; i < 5; i++) {
        cores_propose(c, 2, "reaches all other replicas");
    }
    cores_pass(c, 300);
    script_require(s, cores_status(c, 2).commit > own, "the others have committed past the end of its log");
    /* 1 receives the leader's heartbeats with their commit index, but no append that would compare the logs. */
    cores_hold(c, 2, 1, 1u << RAFT_APPEND);
    cores_isolate(c, 1, false);
    cores_cut(c, 1, 3, true);
    cores_pass(c, ELECTION_MS);
    script_require(s,
                   cores_status(c, 1).term == cores_status(c, 2).term && cores_status(c, 1).leader == 2 &&
                       cores_status(c, 1).last == own,
                   "a follower with a diverged log receives only heartbeats");
    script_expect(s, cores_status(c, 1).commit <= common, "a heartbeat commits entries that were never compared");
    cores_hold(c, 2, 1, 0);
    cores_cut(c, 1, 3, false);
    expect_recovery(s, c);
    cores_free(c);
}

/* An acknowledgement of an earlier term arrives when the same index holds another entry. */
void scenario_ack_aba(struct script *s) {
    struct cores *c = cores_new(s, 5);
    cores_elect(c, 1);
    cores_pass(c, 300);
    for (uint64_t id = 2; id <= 5; id++) {
        cores_cut(c, 1, id, id != 3);
    }
    cores_hold(c, 3, 1, CORES_ALL_KINDS);
    uint64_t term = cores_status(c, 1).term;
    cores_propose(c, 1, "first");
    uint64_t index = cores_propose(c, 1, "second");
    cores_pass(c, 20);
    script_require(s, cores_waiting(c, 3, 1, RAFT_APPEND_REPLY) > 0 && cores_status(c, 3).last == index,
                   "an acknowledgement is in flight");
    cores_isolate(c, 1, true);
    cores_elect(c, 2);
    cores_pass(c, 500);
    script_require(s, term_at(c, 3, index) != term, "the acknowledged entries are gone");
    cores_isolate(c, 1, false);
    cores_pass(c, 500);
    /*
     * 1 leads again, but only itself and 2 receive its new entries. The old acknowledgement of 3 would make a majority.
     */
    cores_cut(c, 1, 3, true);
    cores_elect(c, 1);
    cores_cut(c, 1, 4, true);
    cores_cut(c, 1, 5, true);
    uint64_t again = 0;
    while (again < index && !s->failed) {
        again = cores_propose(c, 1, "again");
        script_require(s, again != 0, "the first leader leads again");
    }
    uint64_t before = cores_status(c, 1).commit;
    cores_cut(c, 1, 3, false);
    cores_hold(c, 1, 3, CORES_ALL_KINDS);
    cores_pass(c, 20);
    script_require(s, before < again && cores_status(c, 2).last >= again && cores_status(c, 3).last < again,
                   "an entry at the acknowledged index that only a minority has");
    cores_hold(c, 3, 1, 0);
    cores_pass(c, 20);
    script_require(s, cores_waiting(c, 3, 1, RAFT_APPEND_REPLY) == 0 && cores_leads(c, 1),
                   "the old acknowledgement arrives");
    script_expect(s, cores_status(c, 1).commit == before, "an acknowledgement of an earlier term counts");
    cores_hold(c, 1, 3, 0);
    expect_recovery_reconnected(s, c);
    cores_free(c);
}

/* A batch becomes durable after its entry was replaced by another at the same index, which is not yet durable. */
void scenario_durable_aba(struct script *s) {
    struct cores *c = cores_new(s, 5);
    cores_elect(c, 1);
    cores_pass(c, 300);
    for (uint64_t id = 2; id <= 5; id++) {
        cores_cut(c, 1, id, id != 3);
    }
    c->cores[3].stuck = true;
    uint64_t index = cores_propose(c, 1, "first");
    cores_pass(c, 20);
    script_require(s, cores_status(c, 3).last == index && c->cores[3].disk.batch_count == 1, "a batch is in flight");
    cores_isolate(c, 1, true);
    cores_hold(c, 3, 2, 1u << RAFT_APPEND_REPLY);
    cores_elect(c, 2);
    cores_pass(c, 300);
    /* Lets 3's rejections through until 2 has replaced the entry, then holds back its acknowledgements. */
    for (int i = 0;
         i < 10 && cores_status(c, 3).last >= index && term_at(c, 3, index) != cores_status(c, 2).term && !s->failed;
         i++) {
        cores_hold(c, 3, 2, 0);
        cores_pass(c, 100);
    }
    cores_hold(c, 3, 2, 1u << RAFT_APPEND_REPLY);
    script_require(s, term_at(c, 3, index) == cores_status(c, 2).term && c->cores[3].disk.batch_count >= 2,
                   "another entry at that index");
    while (c->cores[3].disk.batch_count > 1) {
        (void)cores_persist_one(c, 3);
    }
    cores_pass(c, 300);
    script_expect(s, cores_acknowledged(c, 3, 2) < index,
                  "the durability of a truncated entry counts for its replacement");
    c->cores[3].stuck = false;
    cores_pass(c, 300);
    script_expect(s, cores_acknowledged(c, 3, 2) >= index, "a durable entry is not acknowledged");
    cores_hold(c, 3, 2, 0);
    cores_isolate(c, 1, false);
    expect_recovery(s, c);
    cores_free(c);
}

/* 2 becomes leader, replicates its log to 3, and appends more entries. */
static void follows_another(struct cores *c, bool rebooted) {
    cores_isolate(c, 1, true);
    if (!rebooted) {
        cores_elect(c, 2);
        cores_pass(c, 500);
    } else {
        cores_hold(c, 2, 3, 1u << RAFT_APPEND | 1u << RAFT_HEARTBEAT);
        cores_win(c, 2);
        c->cores[3].stuck = true; /* 3 applies nothing before it crashes. */
        cores_hold(c, 2, 3, 0);
        cores_pass(c, 300);
    }
    for (int i = 0; i < 10; i++) {
        cores_propose(c, 2, "after the snapshot was begun");
    }
    c->cores[3].stuck = true;
    cores_pass(c, 50);
    if (rebooted) { /* 3 keeps its log, but forgets that most of it is committed. */
        while (cores_persist_one(c, 3)) {
        }
        cores_crash(c, 3);
        cores_boot(c, 3);
    }
}

/* A snapshot from an old leader arrives after the follower's log has moved past it. */
static void snapshot_late(struct script *s, bool rebooted) {
    struct cores *c = cores_new(s, 3);
    cores_elect(c, 1);
    cores_isolate(c, 3, true);
    for (int i = 0; i < 20; i++) {
        cores_propose(c, 1, "before the snapshot");
    }
    cores_pass(c, 500);
    uint64_t covered = c->cores[1].disk.applied, term = cores_status(c, 1).term;
    script_expect(s, rebooted || cores_compact(c, 1, covered) == 0, "applied entries cannot be compacted");
    cores_isolate(c, 3, false);
    cores_hold(c, 1, 3, 1u << RAFT_APPEND);
    cores_pass(c, ELECTION_MS);
    script_require(s, rebooted || c->cores[1].wanted_snapshot[3], "a follower needs a snapshot");
    follows_another(c, rebooted);
    script_require(s, cores_status(c, 3).term > term && cores_status(c, 3).last > covered,
                   "a log that is ahead of the snapshot");
    script_require(s, !rebooted || cores_status(c, 3).commit < covered, "a log is ahead of its known commit index");
    uint64_t last = cores_status(c, 3).last, commit = cores_status(c, 3).commit;
    (void)cores_snapshot_at(c, 1, 3, covered, term);
    script_expect(s, cores_status(c, 3).last == last && cores_status(c, 3).commit >= commit,
                  "a late snapshot discards later entries");
    for (int i = 0; i < 3; i++) {
        (void)cores_persist_one(c, 3);
    }
    cores_crash(c, 3);
    cores_boot(c, 3);
    c->cores[3].stuck = false;
    cores_pass(c, 500);
    cores_isolate(c, 1, false);
    cores_hold(c, 1, 3, 0);
    expect_recovery(s, c);
    cores_free(c);
}

void scenario_snapshot_truncation(struct script *s) {
    snapshot_late(s, false);
    if (!s->failed) {
        snapshot_late(s, true);
    }
}

/*
 * A core crashes with a snapshot installation and later entries queued for its disk. It must be able to restart,
 * however many of these batches are durable.
 */
void scenario_snapshot_crash(struct script *s) {
    for (int kept = 0; kept <= 3 && !s->failed; kept++) {
        struct cores *c = cores_new(s, 3);
        cores_elect(c, 1);
        cores_isolate(c, 3, true);
        for (int i = 0; i < 20; i++) {
            cores_propose(c, 1, "before the snapshot");
        }
        cores_pass(c, 500);
        uint64_t covered = c->cores[1].disk.applied;
        script_expect(s, cores_compact(c, 1, covered) == 0, "applied entries cannot be compacted");
        cores_isolate(c, 3, false);
        cores_pass(c, ELECTION_MS);
        cores_elect(c, 1);
        script_require(s, c->cores[1].wanted_snapshot[3], "a follower needs a snapshot");
        c->cores[3].stuck = true;
        script_expect(s, cores_snapshot(c, 1, 3, cores_status(c, 1).term) == 0, "a snapshot is refused");
        cores_pass(c, 50);
        script_require(s, c->cores[3].disk.batch_count >= 1, "the installation waits for the disk");
        script_expect(s, cores_acknowledged(c, 3, 1) == 0, "an entry is acknowledged before it is durable");
        cores_hold(c, 3, 1, kept == 1 ? CORES_ALL_KINDS : 0);
        for (int i = 0; i < kept; i++) {
            script_require(s, cores_persist_one(c, 3), "a batch waits for the disk");
            cores_propose(c, 1, "behind the snapshot");
            cores_snapshot_sent(c, 1, 3, covered, true);
            cores_pass(c, 500);
        }
        script_require(s, kept < 2 || cores_status(c, 3).last > covered, "entries follow the snapshot");
        cores_crash(c, 3);
        c->cores[3].stuck = false;
        cores_boot(c, 3);
        cores_hold(c, 3, 1, 0);
        script_expect(s, kept == 0 || c->cores[3].disk.base_index == covered, "an installed snapshot is lost");
        if (kept == 0) {
            cores_pass(c, ELECTION_MS);
            cores_elect(c, 1);
            (void)cores_snapshot(c, 1, 3, cores_status(c, 1).term);
            cores_pass(c, 10);
            cores_snapshot_sent(c, 1, 3, c->cores[1].disk.applied, true);
        }
        expect_recovery(s, c);
        cores_free(c);
    }
}
