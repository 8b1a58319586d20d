/* Scenarios about one space: its revisions, its limits, and the locks and fencing tokens built on it. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "simnet/scenarios/space_exchange.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/rot.h"
#include "simnet/world/disk_space.h"

#define SPACE "drill/keys"
#define WAITERS 4
#define LARGE_KEYS (SPACE_REMOVE_MAX + SPACE_LARGE_STEPS_MAX)
#define NO_NAMES ((uint64_t)56 << 20) /* With this much free space, a node accepts only removals. */
#define SCARCE ((uint64_t)200 << 20)  /* With this much, it accepts all but the largest removals. */
#define DAY_MS ((int64_t)24 * 3600 * 1000)

void scenario_space_recreated(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 1);
    uint64_t old = space_put_wait(d, 1, SPACE, "a", "1");
    space_remove_wait(d, 1, SPACE);
    (void)space_put_wait(d, 1, SPACE, "a", "2");
    const struct space_exchange *q = space_send_keys(d, 1, SPACE, 0);
    space_exchange_expect_text(q, "a=2 ");
    script_expect(s, q->created > old && q->response.incarnation > old, "a recreated space reuses revisions");
    script_expect(s, space_exchange_status(space_send_keys(d, 1, SPACE, old)) == ERR_STALE,
                  "a recreated space serves a revision of the old one");
    fixture_end(d);
}

/* The space holds far more than its new limit, even after the first removals. A removal and the expiry of a lease must
 * succeed anyway. */
void scenario_space_full(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 1);
    const struct client_message set = {.kind = CLIENT_SPACE_SET,
                                       .u.space = {.name = space_test_text(SPACE), .bytes_max = 70}};
    const struct space_step fill[] = {step_put("a", "1", 0), step_put("b", "1", 0), step_put("c", "1", 0)};
    (void)space_exchange_revision(space_send_steps(d, 1, SPACE, 0, fill, 3));
    (void)space_grant_wait(d, 1, SPACE, 2000);
    (void)space_exchange_revision(space_send_message(d, 1, &set));
    const struct space_exchange *q = space_send_step(d, 1, SPACE, step_put("d", "1", 0));
    script_expect(s, space_exchange_status(q) == ERR_FULL, "a full space accepts a write");
    script_expect(s, strstr(q->text, "335 bytes, and the limit is 70") != NULL, "a full space returns the message: %s",
                  q->text);
    (void)space_exchange_revision(space_send_step(d, 1, SPACE, step_of(SPACE_REMOVE, "a", 0)));
    fixture_run_for(d, 3000);
    space_exchange_expect_text(space_send_keys(d, 1, SPACE, 0), "b=1 c=1 ");
    (void)space_exchange_revision(space_send_step(d, 1, SPACE, step_of(SPACE_REMOVE, "", 0)));
    (void)space_put_wait(d, 1, SPACE, "d", "1");
    fixture_end(d);
}

/*
 * The last change trimmed from the history is a removal. A watch from just before it would miss it, so it must reset.
 */
void scenario_space_trimmed(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 1);
    (void)space_put_wait(d, 1, SPACE, "a", "1");
    uint64_t removed = space_exchange_revision(space_send_step(d, 1, SPACE, step_of(SPACE_REMOVE, "a", 0)));
    fixture_pause(d, SPACE_HISTORY_MS + 1000);
    (void)space_put_wait(d, 1, SPACE, "b", "1");
    space_exchange_expect_text(space_send_watch(d, 1, SPACE, "", removed - 1), "reset b=1 ");
    space_exchange_expect_text(space_send_watch(d, 1, SPACE, "", removed), "b=1 ");
    space_exchange_expect_text(space_send_keys(d, 1, SPACE, removed), "");
    script_expect(s, space_exchange_status(space_send_keys(d, 1, SPACE, removed - 1)) == ERR_STALE,
                  "a trimmed revision can be read");
    fixture_end(d);
}

static struct space_exchange *send_compaction(struct sim_fixture *d, uint32_t node, uint64_t revision) {
    return space_send_message(
        d, node,
        &(const struct client_message){.kind = CLIENT_SPACE_COMPACT,
                                       .u.space = {.name = space_test_text(SPACE), .revision = revision}});
}

static struct space_state state_of(struct sim_fixture *d, uint32_t node) {
    const struct space_exchange *q = space_send_message(
        d, node, &(const struct client_message){.kind = CLIENT_SPACE_STAT, .u.space.name = space_test_text(SPACE)});
    (void)space_exchange_revision(q);
    return q->state;
}

static void fill_disks(struct sim_fixture *d, uint64_t free_bytes) {
    d->stage.swarm.low_on_disk = true;
    for (uint32_t node = 1; node <= 3; node++) {
        sim_disk_fill(fixture_host(d, node), free_bytes);
    }
    fixture_run_for(d, 3000);
}

/* The leader's responses to the compacting node are lost, so that node repeats a compaction that has been applied. All
 * disks are full. */
void scenario_space_compacted(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    const uint32_t leader = fixture_leader(d, space_test_group(d, SPACE)), other = fixture_other(d, leader, 0);
    const struct client_message set = {
        .kind = CLIENT_SPACE_SET, .u.space = {.name = space_test_text(SPACE), .trims = true, .history.ms = UINT64_MAX}};
    char keys[SPACE_STEPS_MAX][12];
    struct space_step steps[SPACE_STEPS_MAX];
    uint64_t revision = 0;
    for (int i = 0; i < SPACE_STEPS_MAX; i++) {
        (void)snprintf(keys[i], sizeof(keys[i]), "%d", i);
        steps[i] = step_put(keys[i], "1", 0);
    }
    (void)space_exchange_revision(space_send_message(d, leader, &set));
    for (int i = 0; i < 20; i++) {
        revision = space_exchange_revision(space_send_steps(d, leader, SPACE, 0, steps, SPACE_STEPS_MAX));
    }
    (void)space_put_wait(d, leader, SPACE, "a", "1");

    fill_disks(d, NO_NAMES);
    script_require(s, space_exchange_status(space_send_step(d, leader, SPACE, steps[0])) == ERR_NO_SPACE,
                   "the disks are full");

    fixture_block(d, leader, other, true);
    const struct space_exchange *q = send_compaction(d, other, revision);
    fixture_run_for(d, 500);
    const struct space_state first = state_of(d, leader);
    script_require(s, first.changes > 1 && first.changes < 20 * SPACE_STEPS_MAX, "one batch is deleted");
    script_expect(s, first.trimmed == revision, "a compaction takes effect in steps");
    fixture_block(d, leader, other, false);
    script_expect(s, space_exchange_status(q) == 0, "a repeated compaction returns: %s", q->text);
    const struct space_state last = state_of(d, leader);
    script_expect(s, last.changes == 1 && last.trimmed == revision, "a compaction leaves the wrong changes");
    script_expect(s, space_exchange_status(send_compaction(d, other, revision)) == ERR_STALE,
                  "a second compaction succeeds");
    fixture_end(d);
}

static void raise_revisions(struct sim_fixture *d, uint32_t node, const char *space) {
    const struct client_message raise = {.kind = CLIENT_SPACE_RAISE, .u.space.name = space_test_text(space)};
    (void)space_exchange_revision(space_send_message(d, node, &raise));
}

/* Both spaces are in one arc. The other one has only settings. */
void scenario_space_raised(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    const uint64_t high = (uint64_t)1 << 40;
    char unused[32];
    uint32_t number = 0;
    do {
        (void)snprintf(unused, sizeof(unused), "drill/%" PRIu32, number++);
    } while (!s->failed && space_test_group(d, unused) != space_test_group(d, SPACE));
    const struct client_message set = {.kind = CLIENT_SPACE_SET,
                                       .u.space = {.name = space_test_text(unused), .bytes_max = 1000}};
    (void)space_exchange_revision(space_send_message(d, 1, &set));
    const uint64_t old = space_put_wait(d, 1, SPACE, "a", "1");
    const struct space_exchange *watch = space_send_watch(d, 2, SPACE, "", old);

    raise_revisions(d, 1, unused);
    raise_revisions(d, 2, SPACE);
    script_expect(s, space_exchange_status(space_send_keys(d, 1, unused, old)) == ERR_STALE,
                  "an unused space serves a low revision");
    const uint64_t raised = space_put_wait(d, 3, SPACE, "a", "2");
    script_expect(s, raised > high, "a raised space has a low revision");
    space_exchange_expect_text(watch, "a=2 ");
    space_exchange_expect_text(space_send_keys(d, 1, SPACE, old), "a=1 ");

    const struct client_message restore = {.kind = CLIENT_ERA, .u.era.number = 2};
    (void)fixture_exchange(d, 1, &restore);
    raise_revisions(d, 1, SPACE);
    script_expect(s, space_put_wait(d, 3, SPACE, "a", "3") > 2 * high, "a raise takes an arc back to an earlier era");
    fixture_end(d);
}

/* Returns the last revision. */
static uint64_t fill_large(struct sim_fixture *d, uint32_t node) {
    char(*keys)[32] = fixture_alloc(d, SPACE_LARGE_STEPS_MAX * sizeof(*keys));
    struct space_step *steps = fixture_alloc(d, SPACE_LARGE_STEPS_MAX * sizeof(*steps));
    uint64_t revision = 0;
    for (int batch = 0; batch < LARGE_KEYS / SPACE_LARGE_STEPS_MAX; batch++) {
        for (int i = 0; i < SPACE_LARGE_STEPS_MAX; i++) {
            (void)snprintf(keys[i], sizeof(keys[i]), "many/%d/%d", batch, i);
            steps[i] = step_put(keys[i], "1", 0);
        }
        revision = space_exchange_revision(space_send_large(d, node, SPACE, steps, SPACE_LARGE_STEPS_MAX));
    }
    return revision;
}

static uint32_t count_changes_in_pieces(struct sim_fixture *d, uint32_t node, uint64_t revision) {
    struct client_message m = {
        .kind = CLIENT_SPACE_CHANGES,
        .u.space = {
            .name = space_test_text(SPACE), .keys.span = SPACE_PREFIX, .revision = revision - 1, .position = 1}};
    uint32_t count = 0;
    while (m.u.space.position > 0 && !d->script->failed) {
        const struct space_exchange *piece = space_send_message(d, node, &m);
        (void)space_exchange_revision(piece);
        count += piece->rows;
        m.u.space.position = (uint32_t)piece->response.summary.count;
    }
    return count;
}

/* The removal depends on a range. Its lease outlasts the leader. */
void scenario_space_large(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    const uint32_t leader = fixture_leader(d, space_test_group(d, SPACE)), other = fixture_other(d, leader, 0);
    struct space_step steps[] = {
        {.kind = SPACE_IF_UNCHANGED, .keys = {.span = SPACE_PREFIX, .key = space_test_text("many/")}},
        step_of(SPACE_REMOVE, "many/", 0),
        step_of(SPACE_GRANT, "", LEASE_LARGE_MOST_MS),
        step_put("kept", "1", LEASE_NEW)};
    steps[0].number = fill_large(d, other);
    steps[1].number = SPACE_LARGE_REMOVE_MAX;
    const uint64_t put = space_put_wait(d, other, SPACE, "many/late", "1");
    const struct space_exchange *q = space_send_large(d, other, SPACE, steps, COUNT_OF(steps));
    script_expect(s, space_exchange_revision(q) == put && !q->response.held, "a condition misses a new key");

    steps[0].number = put;
    const struct space_exchange *watch = space_send_watch(d, other, SPACE, "", put);
    fixture_run_for(d, 1000);
    q = space_send_large(d, other, SPACE, steps, COUNT_OF(steps));
    fixture_run_for(d, 2);
    fixture_crash(d, leader, SIM_CRASH_POWER);
    const uint64_t revision = space_exchange_revision(q);
    script_expect(s, q->response.changes == LARGE_KEYS + 2, "a large removal changes %u keys", q->response.changes);
    space_exchange_expect_text(watch, "reset kept=1 ");
    script_expect(s, count_changes_in_pieces(d, other, revision) == LARGE_KEYS + 2, "the pieces miss changes");

    fixture_start(d, leader);
    fixture_run_for(d, 10000);
    const struct client_message lease = {.kind = CLIENT_LEASE,
                                         .u.space = {.name = space_test_text(SPACE), .lease = revision}};
    q = space_send_message(d, leader, &lease);
    script_expect(s, space_exchange_status(q) == 0 && q->response.summary.left_ms > LEASE_LARGE_MOST_MS - DAY_MS,
                  "a long lease loses its time");
    space_exchange_expect_text(space_send_keys(d, leader, SPACE, 0), "kept=1 ");
    (void)space_exchange_revision(space_send_step(d, other, SPACE, step_of(SPACE_RELEASE, "", revision)));

    /* The removal of the lease's key leaves the history, so it can no longer fail the condition by itself. */
    const uint64_t last = space_put_wait(d, other, SPACE, "a", "1");
    script_require(s, space_exchange_status(send_compaction(d, other, last)) == 0, "the history is compacted");
    steps[0] = (struct space_step){.kind = SPACE_IF_UNCHANGED, .keys.key = space_test_text("kept"), .number = revision};
    q = space_send_large(d, other, SPACE, steps, 1);
    script_expect(s, space_exchange_status(q) == 0 && !q->response.held, "a condition misses a compacted change");
    fixture_end(d);
}

void scenario_space_large_full(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    const uint32_t leader = fixture_leader(d, space_test_group(d, SPACE));
    const struct space_step many = step_of(SPACE_REMOVE, "many/", SPACE_LARGE_REMOVE_MAX);
    struct space_step steps[] = {
        {.kind = SPACE_IF_UNCHANGED, .keys = {.span = SPACE_PREFIX, .key = space_test_text("many/")}},
        step_of(SPACE_REMOVE, "many/", 0)};
    steps[0].number = fill_large(d, leader);
    fill_disks(d, SCARCE);
    (void)space_put_wait(d, leader, SPACE, "a", "1");
    script_expect(s, space_exchange_status(space_send_large(d, leader, SPACE, &many, 1)) == ERR_NO_SPACE,
                  "a removal is accepted that may not fit");

    fill_disks(d, NO_NAMES);
    script_require(s, space_exchange_status(space_send_step(d, leader, SPACE, step_put("a", "2", 0))) == ERR_NO_SPACE,
                   "the disks are full");
    script_expect(s, space_exchange_status(space_send_large(d, leader, SPACE, steps, 2)) == ERR_TOO_LARGE,
                  "a transaction has higher limits on removals than it has requested");
    steps[1] = step_of(SPACE_REMOVE, "many/0/", 0);
    const struct space_exchange *q = space_send_large(d, leader, SPACE, steps, 2);
    script_expect(s, space_exchange_status(q) == 0 && q->response.changes == SPACE_LARGE_STEPS_MAX,
                  "a small removal fails on full disks: %s", q->text);
    fixture_end(d);
}

/* A retry with the same idempotency key (7) returns the first result, even from a new leader. */
void scenario_space_once(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    const struct space_step add = step_add("n", 1);
    uint32_t leader = fixture_leader(d, space_test_group(d, SPACE)), other = fixture_other(d, leader, 0);
    space_exchange_expect_text(space_send_steps(d, leader, SPACE, 7, &add, 1), "n=1 ");
    fixture_crash(d, leader, SIM_CRASH_POWER);
    space_exchange_expect_text(space_send_steps(d, other, SPACE, 9, &add, 1), "n=2 ");
    space_exchange_expect_text(space_send_steps(d, other, SPACE, 7, &add, 1), "n=1 ");
    space_exchange_expect_text(space_send_keys(d, other, SPACE, 0), "n=2 ");
    fixture_end(d);
}

/* The transaction's condition is that both keys are absent. */
void scenario_space_compared(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 1);
    struct space_step steps[] = {{.kind = SPACE_IF_CREATED, .keys.key = {"a", 1}},
                                 {.kind = SPACE_IF_CREATED, .keys.key = {"b", 1}},
                                 step_add("b", 1),
                                 step_add("c", 1)};
    steps[3].when = SPACE_ELSE;
    space_exchange_expect_text(space_send_steps(d, 1, SPACE, 0, steps, 4), "b=1 ");
    space_exchange_expect_text(space_send_steps(d, 1, SPACE, 0, steps, 4), "c=1 ");
    fixture_end(d);
}

void scenario_space_pages(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 1);
    const struct space_step fill[] = {step_put("a", "1", 0), step_put("b", "1", 0), step_put("c", "1", 0),
                                      step_put("d", "1", 0)};
    const struct space_step change[] = {step_put("bb", "2", 0), step_put("c", "2", 0), step_of(SPACE_REMOVE, "d", 0)};
    struct client_message page = {.kind = CLIENT_KEYS,
                                  .u.space = {.name = space_test_text(SPACE), .keys.span = SPACE_PREFIX, .limit = 2}};
    (void)space_exchange_revision(space_send_steps(d, 1, SPACE, 0, fill, 4));
    const struct space_exchange *first = space_send_message(d, 1, &page);
    space_exchange_expect_text(first, "a=1 b=1 ");
    uint64_t last = space_exchange_revision(space_send_steps(d, 1, SPACE, 0, change, 3));
    page.u.space.revision = first->response.revision;
    page.u.space.after = space_test_text("b");
    space_exchange_expect_text(space_send_message(d, 1, &page), "c=1 d=1 ");
    script_expect(s, space_exchange_status(space_send_keys(d, 1, SPACE, last + 1)) == ERR_INVALID,
                  "a future revision is read");
    fixture_end(d);
}

static void expect_age(struct sim_fixture *d, uint32_t node, const char *state, uint64_t least_ms, uint64_t most_ms) {
    const struct client_message m = {
        .kind = CLIENT_KEYS, .u.space = {.name = space_test_text(SPACE), .keys.span = SPACE_PREFIX, .stale = true}};
    const struct space_exchange *read = space_send_message(d, node, &m);
    space_exchange_expect_text(read, "a=1 ");
    script_expect(d->script, read->response.age_ms >= least_ms && read->response.age_ms <= most_ms,
                  "%s node %" PRIu32 " reports an age of %" PRIu64 " ms", state, node, read->response.age_ms);
}

/* Each node is isolated in turn, including the leader. The agreed time of node 1 falls as it loses its peers. */
void scenario_space_stale(struct script *s) {
    const uint64_t isolated_ms = 5000, drift_ms = 3;
    const uint64_t fresh_ms = PEERS_IDLE_PING_MS + 1100; /* An age counts from a whole second. */
    struct sim_fixture *d = space_fixture_new(s, 3);
    fixture_set_clock(d, 1, -4000);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_run_for(d, 10000);
        (void)space_put_wait(d, 1, SPACE, "a", "1");
        fixture_run_for(d, 500);
        expect_age(d, node, "after a write,", 0, fresh_ms);
        fixture_isolate(d, node, true);
        fixture_run_for(d, isolated_ms);
        expect_age(d, node, "the isolated", isolated_ms - drift_ms, isolated_ms + fresh_ms);
        fixture_isolate(d, node, false);
    }

    fixture_run_for(d, 30000);
    for (uint32_t node = 1; node <= 3; node++) {
        expect_age(d, node, "the idle", 0, fresh_ms);
    }

    /* Reads keep the leader from falling silent. */
    for (int i = 0; i < 20; i++) {
        fixture_run_for(d, 500);
        space_exchange_expect_text(space_send_keys(d, 1, SPACE, 0), "a=1 ");
    }
    for (uint32_t node = 1; node <= 3; node++) {
        expect_age(d, node, "beside readers,", 0, fresh_ms);
    }
    fixture_end(d);
}

void scenario_space_stale_corrupt(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    (void)space_put_wait(d, 1, SPACE, "a", "1");
    fixture_run_for(d, 10000);
    bool has_rotted = false;
    for (uint32_t group = 1; group <= 1u << d->stage.swarm.bits && !s->failed; group++) {
        has_rotted |= rot_first(&d->stage.swarm, 2, TABLE_SPACES, group);
    }
    script_require(s, has_rotted, "a row of the space rots");
    expect_age(d, 2, "the corrupt", 0, 0);
    fixture_end(d);
}

/*
 * Waiters join the lock's queue through different nodes. The lock is used twice, and its space is removed in between.
 */
void scenario_lock_fair(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    uint64_t token = 0, leases[WAITERS];
    for (int round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < WAITERS; i++) {
            const char client[] = {(char)('0' + i), '\0'};
            struct space_step steps[] = {step_put("line/", client, LEASE_NEW), step_of(SPACE_GRANT, "", 60000)};
            steps[0].kind = SPACE_PUT_SEQUENTIAL;
            leases[i] = space_exchange_revision(space_send_steps(d, 1 + i % 3, SPACE, 0, steps, 2));
        }
        for (uint32_t i = 0; i < WAITERS; i++) {
            const struct space_exchange *holder = space_send_step(d, 1, SPACE, step_of(SPACE_GET, "line/", 1));
            (void)space_exchange_revision(holder);
            script_expect(s, holder->values[0] == i, "a waiter gets the lock out of turn");
            script_expect(s, holder->created > token, "the token of a lock does not rise");
            token = holder->created;
            (void)space_exchange_revision(space_send_step(d, 2, SPACE, step_of(SPACE_RELEASE, "", leases[i])));
        }
        space_remove_wait(d, 3, SPACE);
    }
    fixture_end(d);
}

static void expect_fenced(struct sim_fixture *d, enum client_kind kind, uint8_t lock, uint64_t token, int expected) {
    const struct client_message m = {
        .kind = kind, .u.put = {.name = client_text_of("fenced/file"), .fence = {.lock = {{lock}}, .token = token}}};
    const struct space_exchange *q = space_send_message(d, 1, &m);
    if (q->talk && kind == CLIENT_PUT) {
        talk_send(q->talk, &(const struct client_message){.kind = CLIENT_END});
    }
    int status = space_exchange_status(q);
    script_expect(d->script, status == expected, "%s with token %u returns %s instead of %s", client_kind_name(kind),
                  (unsigned)token, err_name(status), err_name(expected));
}

/* A name refuses older tokens, other locks and writes without a token. Its fence outlasts a removal, a restart and 40
 * days, and ends only with FENCE_NONE. */
static void check_fence(struct sim_fixture *d) {
    expect_fenced(d, CLIENT_PUT, 1, 10, 0);
    expect_fenced(d, CLIENT_GUARD, 1, 11, 0);
    expect_fenced(d, CLIENT_PUT, 1, 10, ERR_STALE); /* Before the new holder has written anything. */
    expect_fenced(d, CLIENT_RM, 1, 10, ERR_STALE);
    expect_fenced(d, CLIENT_PUT, 2, 99, ERR_IN_USE);
    expect_fenced(d, CLIENT_PUT, 1, 11, 0);
    expect_fenced(d, CLIENT_RM, 1, 12, 0);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_set_clock(d, 1, 40 * DAY_MS);
    fixture_start(d, 1);
    (void)fixture_ready(d, 1, SPACE_TEST_TIMEOUT_MS);
    expect_fenced(d, CLIENT_PUT, 1, 11, ERR_STALE);
    expect_fenced(d, CLIENT_PUT, 0, 0, ERR_REFUSED);
    expect_fenced(d, CLIENT_PUT, 0, FENCE_NONE, 0);
    expect_fenced(d, CLIENT_RM, 0, 0, 0);
    fixture_end(d);
}

void scenario_lock_fenced(struct script *s) {
    check_fence(space_fixture_new(s, 1));
}

/* Only before protocol 11 do the 40 days of downtime advance an arc's own time. */
void scenario_lock_fence_aged(struct script *s) {
    const struct fixture_options options = {.nodes = 1, .protocol_cap = STORED_CLOCK_JUMPS - 1};
    check_fence(sim_fixture_new(s, &options));
}
