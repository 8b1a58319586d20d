/* A swarm is rescued from copies of its five disks that were taken at different times (`shoal rescue --from`). */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/store/store.h"
#include "simnet/disasters/combine.h"
#include "simnet/scenarios/space_exchange.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"

#define NODES 5
#define FILES 16
#define FILE_BYTES 100000            /* Too large to be stored inline. */
#define MANY_CHUNKS_BYTES (5u << 20) /* With LIST_CHUNKS, this needs a tree of chunk lists. */
#define LIST_CHUNKS 4
#define REPLACED "merge/replaced"
#define REPLICATED_MS 50 /* An entry has reached all logs, but its state is not yet durable. */
#define SOON_MS 20000
#define SETTLE_MS 20000
#define SETTLED_MS 150000 /* Every pending reference is confirmed or dropped. */
#define SCRUB_MS 10000
#define CUT_STEP_EVENTS 37

/* Repeats the merge with a later power cut each time, and starts node 1 from its result. */
static void start_merged(struct sim_fixture *d, struct sim_copy *const *copies) {
    struct script *s = d->script;
    const struct combine_request params = {
        .copies = copies, .count = NODES, .seed = s->seed, .cut_events = CUT_STEP_EVENTS};
    const struct combine_result merged = combine_into(&d->stage.swarm, &params);
    script_expect(s, merged.status == 0, "the merge fails: %s", err_name(merged.status));
    script_expect(s, merged.unreadable_files == 0, "the merge loses %" PRIu32 " files whose chunks are on the disks",
                  merged.unreadable_files);
    script_require(s, merged.cuts > 1, "the merge is interrupted");
    fixture_start(d, 1);
    script_expect(d->script, fixture_ready(d, 1, SOON_MS), "the merged node does not start");
}

/* ---- the swarm --------------------------------------------------------------------------------------------------- */

static void each_file(struct sim_fixture *d, bool stores, uint32_t first, uint32_t end) {
    for (uint32_t i = first; i < end; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "file %" PRIu32, i);
        int rc = stores ? fixture_put(d, 1, name, FILE_BYTES + i) : fixture_get(d, 1, name);
        script_expect(d->script, rc == 0, "%s cannot be %s: %s", name, stores ? "stored" : "read", err_name(rc));
    }
}

/* The rescue rolls this name back, so its requests are kept out of the linearizability history. */
static void request_replaced(struct sim_fixture *d, enum user_kind kind, uint64_t content) {
    const struct user_request request = {
        .kind = kind, .name = REPLACED, .content = content, .size = MANY_CHUNKS_BYTES, .now = true};
    struct fixture_untracked *a = fixture_alloc(d, sizeof(*a));
    if (!d->script->failed) {
        fixture_untracked(d, 1, &request, a);
        fixture_wait_untracked(d, a);
        script_expect(d->script, a->result.status == 0 && !a->result.broken, "a request for " REPLACED " fails: %s",
                      err_name(a->result.status));
    }
}

/* The three replicas of the name REPLACED come first. */
static void choose_order(struct sim_fixture *d, uint32_t order[NODES]) {
    uint32_t early = 0, late = NODES, group = fixture_group(d, REPLACED);
    for (uint32_t node = 1; node <= NODES; node++) {
        order[fixture_info(d, node, group).here ? early++ : --late] = node;
    }
    script_require(d->script, early == 3, "the name has three replicas");
}

/* Starts the put of an inline file in the group of REPLACED. On return, the node has it only in its log. */
static const struct fixture_call *put_unapplied(struct sim_fixture *d, uint32_t node) {
    char name[USER_NAME_SIZE];
    uint32_t number = 0;
    do {
        (void)snprintf(name, sizeof(name), "logged %" PRIu32, number++);
    } while (fixture_group(d, name) != fixture_group(d, REPLACED));
    fixture_hang_one(d, node, DISK_META, 2 * (uint64_t)REPLICATED_MS);
    const struct fixture_call *call = fixture_send(d, 1, USER_PUT, name, 100, CLIENT_ANY);
    fixture_run_for(d, REPLICATED_MS);
    return call;
}

/* Every arc has a replica among the last three copies, so all files are on the disks. The newest copy of REPLACED's
 * name is older than its replacement, whereas newer copies of its chunks' arcs have dropped it and reference the new
 * one. */
void scenario_rescued_copies(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){
               .nodes = NODES, .bits = 4, .settle_ms = SETTLE_MS, .list_chunks = LIST_CHUNKS, .unique = true});
    struct sim_copy *copies[NODES] = {0};
    uint32_t order[NODES];
    uint64_t revision = 0;
    each_file(d, true, 0, FILES / 2);
    request_replaced(d, USER_PUT, 1);
    fixture_run_for(d, SOON_MS);
    choose_order(d, order);
    copies[0] = fixture_copy(d, order[0]);
    copies[1] = fixture_copy(d, order[1]);
    each_file(d, true, FILES / 2, FILES);
    const struct fixture_call *logged = put_unapplied(d, order[2]);
    copies[2] = fixture_copy(d, order[2]);
    script_expect(s, fixture_wait_response(d, logged, SOON_MS) && logged->result.status == 0, "a put fails");
    request_replaced(d, USER_REMOVE, 0);
    request_replaced(d, USER_PUT, 2);
    fixture_run_for(d, SETTLED_MS);
    copies[3] = fixture_copy(d, order[3]);
    copies[4] = fixture_copy(d, order[4]);
    for (uint32_t i = 0; i < FILES; i++) {
        revision = space_put_wait(d, 1, "tokens", "key", "lost");
    }
    for (uint32_t node = 1; node <= NODES; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    if (!s->failed) {
        start_merged(d, copies);
    }
    script_expect(s, space_put_wait(d, 1, "tokens", "key", "new") > revision,
                  "a revision is used again after a rescue");
    for (uint32_t node = 2; node <= NODES; node++) {
        fixture_join(d, node, 1);
    }
    fixture_run_for(d, SETTLED_MS);
    each_file(d, false, 0, FILES);
    script_expect(s, s->failed || fixture_get(d, 1, logged->request.name) == 0, "a file that was only logged is lost");
    request_replaced(d, USER_GET, 0);
    request_replaced(d, USER_REMOVE, 0);
    (void)fixture_exchange(d, 1, &(const struct client_message){.kind = CLIENT_LOSS_ACCEPT});
    fixture_run_for(d, SETTLED_MS);
    size_t references = 0;
    for (uint32_t i = 0; i < NODES; i++) {
        references += fixture_rows(d, i + 1, DISK_META, TABLE_REFS);
        sim_copy_free(copies[i]);
    }
    script_expect(s, references == (size_t)3 * FILES, "%zu references are left for %d files", references, FILES);
    fixture_end(d);
}

/* ---- two histories ---- */

static void add_corrupt_row(struct sim_host *h, enum txn_table table) {
    static const uint8_t bytes[48] = {0xff};
    const struct slice row = {bytes, sizeof(bytes)};
    struct txn *t;
    CHECK(store_begin(sim_host_store(h, DISK_META), true, &t) == 0);
    CHECK(txn_put(t, table, row, row) == 0);
    CHECK(store_commit(t) == 0);
    CHECK(sim_disk_rot_row(h, DISK_META, table, row, 0));
}

static void count_left_behind(void *count, enum file_loss kind, const struct name *name) {
    (void)name;
    *(uint32_t *)count += kind == FILE_LEFT_BEHIND;
}

static void expect_left_behind(struct script *s, struct sim_copy *first, struct sim_copy *second, uint32_t expected) {
    struct sim_copy *const copies[] = {first, second};
    uint32_t count = 0;
    const struct combine_request params = {
        .copies = copies, .count = 2, .seed = s->seed, .lost = count_left_behind, .ctx = &count};
    const int status = combine_preview(&params).status;
    script_expect(s, status == 0, "the merge fails: %s", err_name(status));
    script_expect(s, count == expected, "%" PRIu32 " files are left behind, not %" PRIu32, count, expected);
}

/* Both histories end at the same index and term, so the second replaces the first once that proves corrupt. */
static void check_equal_histories(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .bits = 0});
    struct sim_copy *copies[2];
    fixture_run_for(d, SOON_MS);
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    struct sim_copy *old = fixture_copy(d, 1);
    d->stage.swarm.raft_checker->is_suspended = true;
    for (uint32_t i = 0; i < 2; i++) {
        fixture_roll_back(d, 1, old, SIM_ENVS_ALL);
        fixture_start(d, 1);
        fixture_run_for(d, SOON_MS);
        each_file(d, true, 2 * i, 2 * i + 2);
        fixture_run_for(d, SOON_MS);
        fixture_crash(d, 1, SIM_CRASH_PROCESS);
        if (i == 0) {
            add_corrupt_row(fixture_host(d, 1), TABLE_NAMES);
        }
        copies[i] = fixture_copy(d, 1);
    }
    expect_left_behind(s, copies[0], copies[1], 2);
    sim_copy_free(old);
    sim_copy_free(copies[0]);
    sim_copy_free(copies[1]);
    fixture_abandon(d);
}

/* All files are in one arc, and each history adds two. An ancestor has a file that was removed later. */
void scenario_rescued_fork(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 0});
    each_file(d, true, 0, 1);
    request_replaced(d, USER_PUT, 1);
    fixture_run_for(d, SOON_MS);
    struct sim_copy *old[] = {fixture_copy(d, 1), fixture_copy(d, 2)};
    request_replaced(d, USER_REMOVE, 0);
    each_file(d, true, 1, 3);
    fixture_run_for(d, SOON_MS);
    struct sim_copy *abandoned = fixture_copy(d, 3);
    expect_left_behind(s, old[0], abandoned, 0);

    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    d->stage.swarm.raft_checker->is_suspended = true;
    for (uint32_t node = 1; node <= 2; node++) {
        fixture_roll_back(d, node, old[node - 1], SIM_ENVS_ALL);
        fixture_start(d, node);
        sim_copy_free(old[node - 1]);
    }
    fixture_run_for(d, SOON_MS);
    request_replaced(d, USER_REMOVE, 0);
    each_file(d, true, 3, 5);
    fixture_run_for(d, SOON_MS);
    struct sim_copy *current = fixture_copy(d, 1);
    expect_left_behind(s, current, abandoned, 2);
    sim_copy_free(current);
    sim_copy_free(abandoned);
    fixture_abandon(d);
    check_equal_histories(s);
}

/* ---- a corrupt row in each table --------------------------------------------------------------------------------- */

/* A new table counts as part of an arc's state unless it is listed here. */
static bool belongs_to_arcs(enum txn_table table) {
    return table != TABLE_LOCAL && table != TABLE_LOG && table != TABLE_APPLIED && table != TABLE_ROOT &&
           table != TABLE_STAGE && table != TABLE_CHUNKS;
}

static bool snapshot_notices(struct sim_host *h) {
    struct machine_cursor cursor;
    struct buf piece;
    struct txn *t;
    machine_cursor_init(&cursor);
    buf_init(&piece, MACHINE_PIECE_MAX);
    CHECK(store_begin(sim_host_store(h, DISK_META), false, &t) == 0);
    int rc = machine_export(t, &(const struct machine_arc){.last = UINT64_MAX}, &cursor, MACHINE_PIECE_MAX, &piece);
    store_abort(t);
    buf_release(&piece);
    return rc == ERR_DAMAGED;
}

static bool rescue_notices(struct sim_host *h) {
    struct sim_copy *copy = sim_disk_copy(h);
    const struct combine_result preview =
        combine_preview(&(const struct combine_request){.copies = &copy, .count = 1, .seed = 1});
    sim_copy_free(copy);
    return preview.status == 0 && preview.corrupt_arcs == 1;
}

/* The arc is idle and its replicas are not compared, so only the scrub reads a follower's rows. */
void scenario_corrupt_tables(struct script *s) {
    enum { LAST_GROUP = 2 };
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 3, .bits = 1, .scrub_ms = SCRUB_MS, .compare_ms = UINT32_MAX});
    struct raft_checker *checker = d->stage.swarm.raft_checker;
    fixture_run_for(d, SOON_MS);
    const uint32_t victim = fixture_other(d, fixture_leader(d, LAST_GROUP), 0);
    for (enum txn_table table = 0; table < TABLE_COUNT && !s->failed; table++) {
        if (!belongs_to_arcs(table)) {
            continue;
        }
        struct sim_host *h = fixture_host(d, victim);
        fixture_crash(d, victim, SIM_CRASH_PROCESS);
        checker_note_corruption(checker, victim, LAST_GROUP, CHECKER_CORRUPT);
        add_corrupt_row(h, table);
        script_expect(s, snapshot_notices(h), "a snapshot misses a corrupt row of table %d", table);
        script_expect(s, rescue_notices(h), "a rescue misses a corrupt row of table %d", table);
        fixture_start(d, victim);
        fixture_run_for(d, SCRUB_MS + SOON_MS);
        script_expect(s, checker_state_good(checker, victim, LAST_GROUP), "the scrub misses a corrupt row of table %d",
                      table);
    }
    fixture_end(d);
}
