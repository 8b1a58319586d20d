/* A disk that is merely busy keeps its commits short by making them smaller (disk_budget_next_chunk_txn). Commits that
 * stay long therefore show a slow disk, where the time that a chunk waits would also show a long queue. */
#include "node/chunks/slow_disk.h"

#include <inttypes.h>

#include "crypto/majority.h"
#include "crypto/minmax.h"
#include "node/base/remedy.h"
#include "node/base/time_units.h"
#include "node/chunks/internal.h"
#include "node/groups/placement/slots.h"

#define SLOW_COMMIT_MS 1000 /* a coded write waits so long for its last shard */
#define RECOVERED_COMMIT_MS 700
#define SLOW_SAMPLES 3 /* in a row; a single pause, such as a spin-up, does not count */

/* A lower bound for the longest commit between two readings. The mean alone would be diluted by the commits of claims,
 * which write nothing. */
static uint64_t longest_ms(const struct durations *before, const struct durations *now) {
    uint64_t count = 0, least_us = 0;
    for (unsigned i = 0; i < DURATIONS_BUCKETS; i++) {
        count += now->buckets[i] - before->buckets[i];
        if (i > 0 && now->buckets[i] > before->buckets[i]) {
            least_us = UINT64_C(1) << (DURATIONS_FIRST_BITS + i - 1);
        }
    }
    const uint64_t mean_us = (now->sum_us - before->sum_us) / MAX(count, 1);
    return MAX(least_us, mean_us) / US_PER_MS;
}

static void add_sample(struct chunks *c, uint64_t commit_ms) {
    const bool was_slow = c->slow_disk.samples == SLOW_SAMPLES;
    c->slow_disk.commit_ms = commit_ms;
    if (commit_ms < (was_slow ? RECOVERED_COMMIT_MS : SLOW_COMMIT_MS)) {
        c->slow_disk.samples = 0;
        if (was_slow) {
            log_event_as(c->params.log, LOG_SLOW, LOG_INFO, NULL, "the disk under chunks/ is no longer slow");
        }
        return;
    }
    if (was_slow) {
        return;
    }

    c->slow_disk.samples++;
    if (c->slow_disk.samples == SLOW_SAMPLES) {
        log_event(c->params.log, LOG_SLOW, LOG_FIELDS({"commit_ms", commit_ms}),
                  "the disk under chunks/ is slow: a commit takes at least %" PRIu64 " ms; %s", commit_ms,
                  remedy_template(REMEDY_CHECK_SLOW_DISK));
    }
}

void slow_disk_check(struct chunks *c) {
    struct metrics now = {0};
    disk_measure(c->params.disk, &now);
    if (now.disk_commit_bytes[DISK_CHUNKS] > c->slow_disk.committed_bytes) {
        add_sample(c, longest_ms(&c->slow_disk.commits, &now.disk_commit_duration[DISK_CHUNKS]));
    }
    c->slow_disk.commits = now.disk_commit_duration[DISK_CHUNKS];
    c->slow_disk.committed_bytes = now.disk_commit_bytes[DISK_CHUNKS];
}

uint64_t slow_disk_commit_ms(const struct chunks *c) {
    return c->slow_disk.samples == SLOW_SAMPLES ? c->slow_disk.commit_ms : 0;
}

bool slow_disk_at(const struct chunks *c, uint32_t node) {
    if (node == groups_self(c->params.groups)) {
        return slow_disk_commit_ms(c) > 0;
    }
    const struct peer_ping *ping = peers_last_ping(c->params.peers, node);
    return ping && ping->has_slow_disk;
}

bool slow_disk_delays_shards(const struct chunks *c, const struct shard_holders *holders) {
    uint32_t slow = 0;
    for (uint32_t i = 0; i < holders->count; i++) {
        if (slow_disk_at(c, holders->all[i].node)) {
            slow++;
        }
    }
    return slow > 0 && is_minority(slow, holders->count);
}
