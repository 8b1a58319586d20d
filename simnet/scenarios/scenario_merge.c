/* A swarm is rescued from copies of its five disks that were taken at different times (`shoal rescue --from`). The
 * merge runs in a world of its own, which has one host for each copy and one for the target. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/runtime/merge.h"
#include "node/store/store.h"
#include "simnet/scenarios/space_exchange.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"

#define NODES 5
#define TARGET (NODES + 1)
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
#define CAPACITY_BYTES ((uint64_t)1 << 32)

/* ---- the merge --------------------------------------------------------------------------------------------------- */

struct merge_fixture {
    struct sim *sim;
    struct sim_ports ports[TARGET + 1];
    struct merge *merge;
    bool is_done;
    int status;
    uint32_t lost;
};

static void host_booted(void *ctx, struct sim_host *h, const struct sim_ports *ports) {
    struct merge_fixture *w = ctx;
    w->ports[sim_host_number(h)] = *ports;
    sim_disk_make(h);
}

static void host_died(void *ctx, struct sim_host *h) {
    (void)ctx;
    sim_host_abandon_ops(h);
}

static void file_lost(void *ctx, enum file_loss kind, const struct name *name) {
    (void)name;
    ((struct merge_fixture *)ctx)->lost += kind == FILE_UNREADABLE;
}

static bool progress_made(void *ctx, uint64_t size_bytes) {
    (void)ctx;
    (void)size_bytes;
    return true;
}

static void step_done(void *ctx, int status) {
    struct merge_fixture *w = ctx;
    w->is_done = true;
    w->status = status;
}

/* Returns false if the step fails or uses up the events. */
static bool run_step(struct merge_fixture *w, uint64_t *events_left) {
    w->is_done = false;
    while (!w->is_done && *events_left > 0 && sim_step(w->sim, SIM_FOREVER)) {
        --*events_left;
    }
    return w->is_done && w->status == 0;
}

/* Runs the merge, and cuts the power after at most `events` events. Returns whether it completed. */
static bool attempt_merge(struct merge_fixture *w, const struct identity *identity, uint64_t events) {
    struct merge_params params = {
        .source_count = NODES, .events = {.lost = file_lost, .progress = progress_made, .done = step_done, .ctx = w}};
    sim_disk_lose(sim_host(w->sim, TARGET), DISK_LOG);
    sim_disk_lose(sim_host(w->sim, TARGET), DISK_META);
    for (uint32_t host = 1; host <= TARGET; host++) {
        sim_host_start(sim_host(w->sim, host));
        params.sources[host - 1] = w->ports[host].disk;
    }
    params.random = w->ports[TARGET].random;
    w->lost = 0;
    CHECK(merge_new(&params, &w->merge) == 0);
    bool is_complete = run_step(w, &events);
    if (is_complete) {
        merge_build(w->merge, w->ports[TARGET].disk, false);
        is_complete = run_step(w, &events) && merge_commit(w->merge, identity) == 0 && run_step(w, &events);
    }
    merge_stop(w->merge);
    for (uint32_t host = 1; host <= TARGET; host++) {
        sim_host_crash(sim_host(w->sim, host), SIM_CRASH_POWER);
    }
    merge_free(w->merge);
    return is_complete;
}

/* Repeats the merge with a later power cut each time, until it completes. Returns a copy of the target's stores. */
static struct sim_copy *merge_copies(struct script *s, struct sim_copy *const *copies,
                                     const struct identity *identity) {
    struct merge_fixture w = {0};
    uint32_t cuts = 0;
    w.sim = sim_new(&(const struct sim_options){.seed = s->seed, .hosts = TARGET, .capacity_bytes = CAPACITY_BYTES},
                    &(const struct sim_program){.boot = host_booted, .dead = host_died, .ctx = &w});
    for (uint32_t i = 0; i < NODES; i++) {
        sim_disk_restore(sim_host(w.sim, i + 1), copies[i], SIM_ENVS_ALL);
    }
    while (w.status == 0 && !attempt_merge(&w, identity, (uint64_t)(cuts + 1) * CUT_STEP_EVENTS)) {
        cuts++;
    }
    script_expect(s, w.status == 0, "the merge fails: %s", err_name(w.status));
    script_expect(s, w.lost == 0, "the merge loses %" PRIu32 " files whose chunks are on the disks", w.lost);
    script_require(s, cuts > 1, "the merge is interrupted");
    struct sim_copy *merged = sim_disk_copy(sim_host(w.sim, TARGET));
    sim_free(w.sim);
    return merged;
}

/* Starts node 1 from the merged stores. The ledgers are reset, because the new groups share no history with the old. */
static void start_merged(struct sim_fixture *d, struct sim_copy *const *copies) {
    struct swarm *swarm = &d->stage.swarm;
    const struct raft_checker old = *swarm->raft_checker;
    for (uint32_t node = 1; node <= NODES; node++) {
        swarm_wipe_host(swarm, node);
    }
    checker_release(swarm->raft_checker);
    checker_init(swarm->raft_checker, swarm, swarm->bits);
    swarm->raft_checker->promoted = old.promoted;
    swarm->raft_checker->ctx = old.ctx;
    struct sim_copy *merged = merge_copies(d->script, copies, &swarm_node(swarm, 1)->identity);
    sim_disk_restore(fixture_host(d, 1), merged, SIM_ENVS_ALL);
    sim_copy_free(merged);
    swarm_node(swarm, 1)->key = PARTS_KEY_WHOLE;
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
    fixture_run_for(d, SETTLED_MS);
    size_t references = 0;
    for (uint32_t i = 0; i < NODES; i++) {
        references += fixture_rows(d, i + 1, DISK_META, TABLE_REFS);
        sim_copy_free(copies[i]);
    }
    script_expect(s, references == (size_t)3 * FILES, "%zu references are left for %d files", references, FILES);
    fixture_end(d);
}

/* ---- a corrupt row in each table --------------------------------------------------------------------------------- */

/* A new table counts as part of an arc's state unless it is listed here. */
static bool belongs_to_arcs(enum txn_table table) {
    return table != TABLE_LOCAL && table != TABLE_LOG && table != TABLE_APPLIED && table != TABLE_ROOT &&
           table != TABLE_STAGE && table != TABLE_CHUNKS;
}

static void add_corrupt_row(struct sim_host *h, enum txn_table table) {
    static const uint8_t bytes[48] = {0xff};
    const struct slice row = {bytes, sizeof(bytes)};
    struct txn *t;
    CHECK(store_begin(sim_host_store(h, DISK_META), true, &t) == 0);
    CHECK(txn_put(t, table, row, row) == 0);
    CHECK(store_commit(t) == 0);
    CHECK(sim_disk_rot_row(h, DISK_META, table, row, 0));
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
    struct merge_fixture w = {0};
    struct sim_copy *copy = sim_disk_copy(h);
    uint64_t events = UINT64_MAX;
    w.sim = sim_new(&(const struct sim_options){.seed = 1, .hosts = 2, .capacity_bytes = CAPACITY_BYTES},
                    &(const struct sim_program){.boot = host_booted, .dead = host_died, .ctx = &w});
    sim_disk_restore(sim_host(w.sim, 1), copy, SIM_ENVS_ALL);
    sim_copy_free(copy);
    sim_host_start(sim_host(w.sim, 1));
    sim_host_start(sim_host(w.sim, 2));
    const struct merge_params params = {
        .sources = {w.ports[1].disk},
        .source_count = 1,
        .random = w.ports[2].random,
        .events = {.lost = file_lost, .progress = progress_made, .done = step_done, .ctx = &w}};
    CHECK(merge_new(&params, &w.merge) == 0);
    CHECK(run_step(&w, &events));
    merge_build(w.merge, w.ports[2].disk, true);
    const bool notices = run_step(&w, &events) && merge_report(w.merge)->corrupt_count == 1;
    merge_stop(w.merge);
    sim_host_crash(sim_host(w.sim, 1), SIM_CRASH_POWER);
    sim_host_crash(sim_host(w.sim, 2), SIM_CRASH_POWER);
    merge_free(w.merge);
    sim_free(w.sim);
    return notices;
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
