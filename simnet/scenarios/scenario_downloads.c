/* Many downloads on one connection, with the windows of an S3 gateway. */
#include <inttypes.h>

#include "crypto/check.h"
#include "cli/lib/core/files/files.h"
#include "node/files/files.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/driver.h"

#define MIB ((uint64_t)CHUNK_PLAIN_MAX)
#define LARGE_WINDOWS 4
#define SMALL_WINDOW (MIB / 4)
#define PARALLEL 48
#define SHARE (4 * MIB)
#define STALLED 200
#define WAIT_MS 60000

struct downloads {
    struct sim_driver *driver;
    struct download {
        struct client_op *op;
        uint64_t read, limit;
    } all[STALLED + 2];
    uint32_t count, begun;
    uint64_t read;
};

static void download_ready(void *ctx, struct client_op *op) {
    struct downloads *x = ctx;
    struct download *g = x->all;
    const uint8_t *bytes;
    size_t size;
    while (g->op != op) {
        g++;
    }
    while (g->read < g->limit && client_get_read(op, &bytes, &size) == 0) {
        x->begun += g->read == 0;
        g->read += size;
        x->read += size;
    }
}

/* The caller stops reading after `limit` bytes. It requests a range, so that the client waits for no batch of chunks.
 */
static const struct client_op *download(struct downloads *x, const char *name, bool is_large, uint64_t limit) {
    const struct client_message get = {.kind = CLIENT_GET,
                                       .u.get = {.name = client_text_of(name), .length = 4 * SHARE}};
    const struct client_get_params p = {.request = &get, .window = is_large ? 0 : SMALL_WINDOW};
    struct download *g = &x->all[x->count++];
    *g = (struct download){.op = client_get(sim_driver_client(x->driver), NULL, &p), .limit = limit};
    CHECK(g->op);
    return g->op;
}

static struct sim_fixture *fixture_with_file(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .unique = true});
    script_expect(s, fixture_put(d, 1, "large", 4 * SHARE) == 0, "a file cannot be stored");
    return d;
}

static struct downloads *downloads_new(struct sim_fixture *d) {
    struct downloads *x = fixture_alloc(d, sizeof(*x));
    const struct sim_driver_params p = {
        .hosts = (const uint32_t[]){1}, .host_count = 1, .ready = download_ready, .ctx = x};
    x->driver = sim_driver_new(d->stage.swarm.sim, &p);
    return x;
}

/* The node hashes a chunk each time that it fetches it for a small window. */
static uint64_t fetched_chunks(struct sim_fixture *d) {
    struct metrics all = {0};
    swarm_metrics(&d->stage.swarm, &all);
    return all.digest_chunks;
}

static bool has_read_shares(const void *ctx) {
    const struct downloads *x = ctx;
    return x->read >= x->count * SHARE;
}

static bool have_all_begun(const void *ctx) {
    const struct downloads *x = ctx;
    return x->begun == x->count;
}

/* The large windows come last, because the file is too short to even out a head start. */
static void expect_equal_shares(struct sim_fixture *d, uint32_t count) {
    struct downloads *x = downloads_new(d);
    uint64_t fetched = fetched_chunks(d);
    while (x->count < count - LARGE_WINDOWS) {
        (void)download(x, "large", false, UINT64_MAX);
    }
    script_expect(d->script, fixture_run_until(d, WAIT_MS, have_all_begun, x), "a download never begins");
    while (x->count < count) {
        (void)download(x, "large", true, UINT64_MAX);
    }
    script_expect(d->script, fixture_run_until(d, WAIT_MS, has_read_shares, x), "the downloads stall");
    for (const struct download *g = x->all; g < x->all + count; g++) {
        script_expect(d->script, g->read >= SHARE / 2 && g->read <= SHARE + FILES_GET_WINDOW * MIB,
                      "one of %" PRIu32 " downloads has got %" PRIu64 " bytes", count, g->read);
    }
    fetched = fetched_chunks(d) - fetched;
    script_expect(d->script, fetched <= x->read / MIB + 2 * (uint64_t)count, "the node has fetched %" PRIu64 " chunks",
                  fetched);
    sim_driver_free(x->driver);
}

/* Only the larger number has to queue for the node's chunk slots. */
void scenario_downloads_fair(struct script *s) {
    struct sim_fixture *d = fixture_with_file(s);
    expect_equal_shares(d, PARALLEL / 3);
    expect_equal_shares(d, PARALLEL);
    fixture_end(d);
}

static bool has_ended(const void *ctx) {
    return ((const struct client_op *)ctx)->status != CLIENT_PENDING;
}

static void expect_small_read(struct sim_fixture *d, struct downloads *x, uint64_t fetched_max) {
    const uint64_t before = fetched_chunks(d);
    const struct client_op *op = download(x, "small", false, UINT64_MAX);
    script_expect(d->script, fixture_run_until(d, WAIT_MS, has_ended, op) && op->status == 0, "a small read fails");
    const uint64_t fetched = fetched_chunks(d) - before;
    script_expect(d->script, fetched <= fetched_max, "a small read waits for %" PRIu64 " chunks", fetched);
}

/* Each caller takes a little more than a chunk, as a socket's buffers do, so most still queue at the first read. */
void scenario_downloads_stalled(struct script *s) {
    struct sim_fixture *d = fixture_with_file(s);
    struct downloads *x = downloads_new(d);
    script_expect(s, fixture_put(d, 1, "small", MIB) == 0, "a file cannot be stored");
    while (x->count < STALLED) {
        (void)download(x, "large", x->count < LARGE_WINDOWS, 2 * MIB + 1);
    }
    script_expect(s, fixture_run_until(d, WAIT_MS, have_all_begun, x), "a download never begins");
    expect_small_read(d, x, STALLED / 3);
    fixture_run_for(d, 10000);
    expect_small_read(d, x, 1);
    sim_driver_free(x->driver);
    fixture_end(d);
}
