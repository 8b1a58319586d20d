/* Measures how much metadata three simulated nodes read under a trickle of puts and removals (I19).
 *
 *     bench_trickle REFERENCES...
 *
 * Copies of one file fill a bucket up to each number of references, in rising order. Half of the copies are old
 * versions. Another bucket is coded, so that conversion runs. The trickle goes to a third bucket, and each of its files
 * is settled, expires and is deleted within the measured time. The figure includes the reads of the requests
 * themselves. */
#include <err.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "crypto/identity.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/swarm/checker.h"
#include "simnet/world/stores.h"

#define NODES 3
#define ARC_BITS 2
#define MINUTE_MS UINT64_C(60000)
#define RARELY_MS (100000 * MINUTE_MS) /* For scrubs and comparisons, which read everything. */
#define QUIET_MS (5 * MINUTE_MS)
#define SOURCE_CHUNKS 100
#define SOURCE_BYTES ((uint64_t)SOURCE_CHUNKS << 20)
#define COPY_PAUSE_MS 400
#define TRICKLE_FILES 60
#define TRICKLE_BYTES 40000
#define TRICKLE_PAUSE_MS 10000
#define SIZES_MAX 4 /* The fixture limits the number of puts. */

static void keep_versions(struct sim_fixture *d, const char *bucket, uint64_t lasts_ms) {
    const struct bucket_settings settings = {.changed_ms = 1, .versions = 1, .lasts_ms = lasts_ms};
    script_expect(d->script, fixture_bucket(d, 1, bucket, &settings) == 0, "a bucket's settings cannot be changed");
}

/* The checkers cannot model copies and large files. */
static void run_untracked(struct sim_fixture *d, const struct user_request *request, struct fixture_untracked *call) {
    fixture_untracked(d, 1, request, call);
    fixture_wait_untracked(d, call);
    script_expect(d->script, call->received && call->result.status == 0, "the source cannot be stored or copied");
    fixture_run_for(d, COPY_PAUSE_MS);
}

static uint64_t read_bytes(struct sim_fixture *d) {
    uint64_t total = 0;
    for (uint32_t node = 1; node <= NODES; node++) {
        total += sim_disk_work(fixture_host(d, node), DISK_META).read_bytes;
    }
    return total;
}

static void measure(struct sim_fixture *d) {
    fixture_run_for(d, QUIET_MS);
    const size_t references = fixture_rows(d, 1, DISK_META, TABLE_REFS);
    const size_t versions = fixture_rows(d, 1, DISK_META, TABLE_OLD_VERSIONS);
    const uint64_t converted_before = coded_metrics(d).conversion_references;
    const uint64_t bytes_before = read_bytes(d);
    for (uint32_t i = 0; i < TRICKLE_FILES; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), "trickle/%" PRIu32, i);
        script_expect(d->script, fixture_put(d, 1, name, TRICKLE_BYTES) == 0, "a put fails");
        script_expect(d->script, fixture_remove_kept(d, 1, name) == 0, "a removal fails");
        fixture_run_for(d, TRICKLE_PAUSE_MS);
    }
    fixture_run_for(d, QUIET_MS);
    const uint64_t bytes = read_bytes(d) - bytes_before;
    script_expect(d->script, fixture_rows(d, 1, DISK_META, TABLE_REFS) == references, "the trickle leaves references");
    if (!d->script->failed) {
        printf("%zu references, %zu old versions: %" PRIu64 " bytes read; conversion read %" PRIu64 " references\n",
               references, versions, bytes, coded_metrics(d).conversion_references - converted_before);
        fflush(stdout);
    }
}

int main(int argc, char **argv) {
    struct run_result result = {0};
    struct script s = {.options = &(const struct run_options){0}, .seed = 1, .result = &result};
    if (argc < 2 || argc > 1 + SIZES_MAX) {
        errx(2, "usage: bench_trickle REFERENCES...");
    }
    if (crypto_init() != 0) {
        errx(1, "libsodium failed to initialize");
    }
    const struct fixture_options options = {
        .nodes = NODES, .bits = ARC_BITS, .near = true, .unique = true, .scrub_ms = RARELY_MS, .compare_ms = RARELY_MS};
    struct sim_fixture *d = sim_fixture_new(&s, &options);
    d->stage.swarm.raft_checker->is_suspended = true; /* It would hash all rows after each copy. */
    keep_versions(d, "data/", RARELY_MS);
    keep_versions(d, "trickle/", 2 * MINUTE_MS);
    struct fixture_untracked *call = fixture_alloc(d, sizeof(*call));
    run_untracked(d, &(const struct user_request){.kind = USER_PUT, .name = "data/source", .size = SOURCE_BYTES}, call);
    coded_set_class(d, STORAGE_CODED, 0);

    uint64_t files = 1;
    for (int i = 1; i < argc; i++) {
        const uint64_t references = strtoull(argv[i], NULL, 10);
        for (; files * SOURCE_CHUNKS < references && !s.failed; files++) {
            struct user_request copy = {.kind = USER_COPY, .name = "data/source"};
            snprintf(copy.after, sizeof(copy.after), "data/%" PRIu64, files / 2);
            run_untracked(d, &copy, call);
        }
        measure(d);
    }
    fixture_abandon(d);
    if (s.failed) {
        errx(1, "%s", result.reason);
    }
    return 0;
}
