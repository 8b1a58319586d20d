/* Scenarios about the scrub, which must find corruption in data that no client reads. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/holdings.h"
#include "simnet/swarm/rot.h"

#define CHUNKY 300000 /* Bytes. Large enough to be stored in chunks. */
#define SMALL 4600    /* Stored inline, in the name's row. */
#define FILES 12
#define PERIOD_MS 30000
#define ROTS 4
#define SLOW_RATE (CHUNKY / 3) /* Bytes per second. */
#define CRAWL_RATE 2000        /* Keeps a pass in its first table for a moment. */
#define PASS_MS 3000           /* Enough for a pass at full speed. */

static const struct fixture_options three = {.nodes = 3, .bits = 1, .scrub_ms = PERIOD_MS};
static const struct fixture_options rarely = {.nodes = 3, .bits = 1, .scrub_ms = 1000 * PERIOD_MS};

struct rotten {
    struct sim_fixture *sim_fixture;
    uint32_t count;
    struct {
        uint32_t node;
        struct digest digest;
    } copies[ROTS];
};

static struct swarm *swarm_of(struct sim_fixture *d) {
    return &d->stage.swarm;
}

static struct sim_fixture *with_files_in(struct script *s, const struct fixture_options *options, uint64_t size) {
    struct sim_fixture *d = sim_fixture_new(s, options);
    for (uint32_t i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), "still %" PRIu32, i);
        script_expect(s, fixture_put(d, 1 + i % 3, name, size) == 0, "a put fails without faults");
    }
    fixture_run_for(d, 5000);
    return d;
}

static struct sim_fixture *with_files(struct script *s, uint64_t size) {
    return with_files_in(s, &three, size);
}

/* Corrupts the node's first expendable copy whose digest begins with `from_byte` or higher, if there is one. */
static void rot_copy(struct rotten *r, uint32_t node, uint8_t from_byte) {
    struct swarm *w = swarm_of(r->sim_fixture);
    struct digest from, found;
    memset(from.bytes, 0, sizeof(from.bytes));
    from.bytes[0] = from_byte;
    if (!r->sim_fixture->script->failed && copies_find_expendable(w, node, &from, &found) &&
        found.bytes[0] >= from_byte && sim_disk_rot(fixture_host(r->sim_fixture, node), &found, 12345 + from_byte)) {
        swarm_note_corrupt(w, node, &found);
        r->copies[r->count].node = node;
        r->copies[r->count++].digest = found;
    }
}

static bool all_good(const void *ctx) {
    const struct rotten *r = ctx;
    for (uint32_t i = 0; i < r->count; i++) {
        if (!holdings_verify(swarm_of(r->sim_fixture), r->copies[i].node, &r->copies[i].digest)) {
            return false;
        }
    }
    return true;
}

/* Waits for the repair. It polls only twice a second, because each check reads all bytes. */
static bool good_within(struct rotten *r, uint64_t ms) {
    for (uint64_t passed = 0; passed < ms; passed += 500) {
        if (all_good(r)) {
            return true;
        }
        fixture_run_for(r->sim_fixture, 500);
    }
    return all_good(r);
}

void scenario_scrub_chunks(struct script *s) {
    struct rotten r = {.sim_fixture = with_files(s, CHUNKY)};
    for (uint32_t i = 0; i < ROTS; i++) {
        rot_copy(&r, 1 + i % 3, (uint8_t)(i * 64));
    }
    script_require(s, r.count > 1 && !all_good(&r), "bits rot in unread chunks");
    script_expect(s, good_within(&r, PERIOD_MS), "an unread chunk stays corrupt for longer than the scrub period");
    fixture_end(r.sim_fixture);
}

/* Only a start can repair a B-tree, so the node must exit even if only the scrub hits the broken page. */
void scenario_scrub_page(struct script *s) {
    struct rotten r = {.sim_fixture = with_files(s, CHUNKY), .count = 1, .copies[0].node = 2};
    struct sim_fixture *d = r.sim_fixture;
    struct digest *chunk = &r.copies[0].digest;
    const struct digest from = {{(uint8_t)(s->seed * 37)}};
    script_require(s, s->failed || copies_find_expendable(swarm_of(d), 2, &from, chunk),
                   "a page of the tree of chunks breaks");
    if (!s->failed) {
        swarm_note_corrupt(swarm_of(d), 2, chunk);
        sim_disk_break_page(fixture_host(d, 2), chunk);
        fixture_run_for(d, 2 * PERIOD_MS);
        script_expect(s, !sim_host_up(fixture_host(d, 2)),
                      "a node keeps running with chunks that it can neither read nor repair");
    }
    fixture_start(d, 2);
    script_require(s, s->failed || !all_good(&r), "the next start finds the page");
    script_expect(s, s->failed || good_within(&r, PERIOD_MS / 6), "a chunk on a broken page is not fetched again");
    fixture_end(d);
}

/* A get finds the broken page, so no pass is running or due when the node starts again. */
void scenario_scrub_page_read(struct script *s) {
    struct rotten r = {.sim_fixture = with_files_in(s, &rarely, CHUNKY), .count = 1, .copies[0].node = 2};
    struct sim_fixture *d = r.sim_fixture;
    struct digest *chunk = &r.copies[0].digest;
    script_require(s, s->failed || copies_find_expendable(swarm_of(d), 2, &(const struct digest){0}, chunk),
                   "a page of the tree of chunks breaks");
    if (!s->failed) {
        swarm_note_corrupt(swarm_of(d), 2, chunk);
        sim_disk_break_page(fixture_host(d, 2), chunk);
    }
    for (uint32_t i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), "still %" PRIu32, i);
        (void)fixture_send(d, 2, USER_GET, name, 0, CLIENT_ANY);
    }
    fixture_run_for(d, 4 * PERIOD_MS);
    script_require(s, !sim_host_up(fixture_host(d, 2)), "the repair of the chunk ends the node");
    fixture_start(d, 2);
    script_require(s, s->failed || !all_good(&r), "the next start finds the page");
    script_expect(s, s->failed || good_within(&r, PERIOD_MS), "a chunk on a broken page is not fetched again");
    fixture_end(d);
}

/* Without the scrub, a follower never reads the row of an unused name. */
void scenario_scrub_rows(struct script *s) {
    struct sim_fixture *d = with_files(s, SMALL);
    const uint32_t group = 1u << three.bits, victim = fixture_other(d, fixture_leader(d, group), 0);
    script_require(s, s->failed || rot_first(swarm_of(d), victim, TABLE_NAMES, group), "a bit rots in an unread row");
    bool good = false;
    for (uint64_t passed = 0; passed < PERIOD_MS && !good && !s->failed; passed += 100) {
        fixture_run_for(d, 100);
        script_expect(s, fixture_info(d, victim, group - 1).missing == RAFT_INTACT,
                      "an arc is rebuilt because the first row of the next one is corrupt");
        good = fixture_info(d, victim, group).missing == RAFT_INTACT &&
               checker_state_good(swarm_of(d)->raft_checker, victim, group);
    }
    script_expect(s, good, "an unread row stays corrupt for longer than the scrub period");
    fixture_end(d);
}

static void start_pass(struct sim_fixture *d, uint32_t node, uint64_t rate_bytes) {
    const struct client_message m = {.kind = CLIENT_SCRUB, .u.scrub = {.now = true, .rate_bytes = rate_bytes}};
    (void)fixture_exchange(d, node, &m);
}

static void rot_local_row(struct sim_fixture *d, const char *name) {
    const struct slice key = {(const uint8_t *)name, strlen(name)};
    script_require(d->script, sim_disk_rot_row(fixture_host(d, 1), DISK_LOG, TABLE_LOCAL, key, d->script->seed),
                   "the local row '%s' rots", name);
}

static void expect_after_pass(struct sim_fixture *d, uint64_t found, uint64_t repaired) {
    start_pass(d, 1, 0);
    fixture_run_for(d, PASS_MS);
    if (d->script->failed) {
        return;
    }
    const struct corruption_tally tally = node_corruption(swarm_node(swarm_of(d), 1)->node);
    script_expect(d->script, tally.found == found && tally.mended == repaired,
                  "%" PRIu64 " corrupt and %" PRIu64 " repaired rows are reported, not %" PRIu64 " and %" PRIu64,
                  tally.found, tally.mended, found, repaired);
}

/* No other node has a local row. It counts as corrupt once, until it is written again. */
void scenario_scrub_local(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    const struct client_message limit = {.kind = CLIENT_BANDWIDTH, .u.bandwidth.background = 1u << 30};
    (void)fixture_exchange(d, 1, &limit);
    rot_local_row(d, "bandwidth");
    expect_after_pass(d, 1, 0);
    expect_after_pass(d, 1, 0);
    (void)fixture_exchange(d, 1, &limit);
    expect_after_pass(d, 1, 1);
    fixture_end(d);
}

/* The page breaks after the audit that begins a pass, and before the listing of the chunks, so only that hits it.
 * Later it is readable again. */
void scenario_scrub_unreadable(struct script *s) {
    struct sim_fixture *d = with_files_in(s, &rarely, CHUNKY);
    struct digest chunk;
    struct chunks_scrub scrub;
    start_pass(d, 1, CRAWL_RATE);
    fixture_run_for(d, 200);
    script_require(s, s->failed || copies_find_expendable(swarm_of(d), 1, &(const struct digest){{0x80}}, &chunk),
                   "a page of the tree of chunks breaks");
    if (s->failed) {
        fixture_end(d);
        return;
    }
    sim_disk_break_page(fixture_host(d, 1), &chunk);
    (void)fixture_exchange(d, 1, &(const struct client_message){.kind = CLIENT_SCRUB, .u.scrub.rate_bytes = SLOW_RATE});
    fixture_run_for(d, 2 * PERIOD_MS);
    script_require(s, sim_host_up(fixture_host(d, 1)), "no writer hits the page");
    if (!s->failed) {
        chunks_scrub_info(node_chunks(swarm_node(swarm_of(d), 1)->node), &scrub);
        script_expect(s, !scrub.running, "a pass never gets past a table that it cannot read");
        script_expect(s, scrub.found == 1 && scrub.last_chunks < FILES, "a pass does not report an unreadable table");
    }
    sim_disk_repair(fixture_host(d, 1));
    expect_after_pass(d, 1, 1);
    fixture_end(d);
}

/* A chunk late in the scrub's order is corrupt, and the node never runs long enough for half of a pass. */
void scenario_scrub_restarts(struct script *s) {
    struct rotten r = {.sim_fixture = with_files(s, CHUNKY)};
    uint32_t restarts = 0;
    for (uint8_t byte = 0xf0; byte >= 0x80 && r.count == 0; byte -= 0x10) {
        rot_copy(&r, 2, byte);
    }
    script_require(s, r.count == 1 && !all_good(&r), "a bit rots in an unread chunk");
    start_pass(r.sim_fixture, 2, SLOW_RATE);
    while (restarts < 16 && !s->failed && !all_good(&r)) {
        fixture_run_for(r.sim_fixture, 5000);
        fixture_crash(r.sim_fixture, 2, restarts % 2 == 0 ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        fixture_run_for(r.sim_fixture, 200);
        fixture_start(r.sim_fixture, 2);
        restarts++;
    }
    script_require(s, restarts > 1, "%" PRIu32 " restarts during a pass", restarts);
    script_expect(s, all_good(&r), "a node that restarts often never finishes a scrub");
    fixture_end(r.sim_fixture);
}
