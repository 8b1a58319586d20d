#include "simnet/swarm/storage.h"

#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "node/machine/command.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/holdings.h"
#include "simnet/swarm/roles.h"
#include "simnet/swarm/tuning.h"

#define STORAGE_STREAM 41
#define CODED_RUNS (PRNG_MILLION / 20 * 19)
#define CODED_BUCKETS (PRNG_MILLION / 10 * 7)
#define AT_WRITE (PRNG_MILLION / 2) /* Among the coded buckets. */
#define COMPRESSED_BUCKETS (PRNG_MILLION / 4)
#define AFTER_MS_MAX 20000
#define CODED_VOTERS_MIN 3

/* The buckets of workload.c, of the pieces of composed files, and of uploaders.c. */
static const char *const buckets[STORAGE_BUCKETS] = {"default", "photos", "a.b-c", "pieces", "uploaders"};

void storage_init(struct swarm *w, const struct swarm_options *options) {
    struct node_tuning usual;
    struct prng prng;
    tuning_usual(&usual);
    prng_init(&prng, options->seed, PRNG_SCENARIO, STORAGE_STREAM);
    w->coded = options->seeded_tuning && prng_chance(&prng, CODED_RUNS);
    w->code_min_bytes = w->coded ? INLINE_MAX : usual.chunks.code_min_bytes; /* Most simulated files are small. */
}

void storage_draw(uint32_t index, struct prng *prng, struct user_request *out) {
    CHECK(index < STORAGE_BUCKETS);
    out->kind = USER_STORAGE;
    out->storage = (struct storage_policy){0};
    snprintf(out->name, sizeof(out->name), "%s/", buckets[index]);
    if (prng_chance(prng, CODED_BUCKETS)) {
        out->storage.storage_class = STORAGE_CODED;
        out->storage.after_ms = prng_chance(prng, AT_WRITE) ? 0 : prng_range(prng, 1, AFTER_MS_MAX);
    }
    out->storage.compression = prng_chance(prng, COMPRESSED_BUCKETS) ? COMPRESSION_ZSTD : COMPRESSION_NONE;
}

/* Returns w->policy_count if the bucket has no record. */
static uint32_t find_bucket(const struct swarm *w, const char *bucket, size_t size) {
    uint32_t i = 0;
    while (i < w->policy_count &&
           (strlen(w->policies[i].bucket) != size || memcmp(w->policies[i].bucket, bucket, size) != 0)) {
        i++;
    }
    return i;
}

void storage_record(struct swarm *w, const struct user_request *request, int status) {
    size_t size = strcspn(request->name, "/");
    uint32_t i = find_bucket(w, request->name, size);
    CHECK(request->kind == USER_STORAGE && i < SWARM_POLICIES_MAX && size < sizeof(w->policies[i].bucket));
    w->policy_count += i == w->policy_count;
    w->policies[i] =
        (struct swarm_policy){.known = status == 0, .coded = request->storage.storage_class == STORAGE_CODED};
    memcpy(w->policies[i].bucket, request->name, size);
}

enum storage_need storage_need_of(const struct swarm *w, const char *bucket, size_t bucket_size, uint64_t size) {
    uint32_t i = find_bucket(w, bucket, bucket_size);
    if (i == w->policy_count || size < w->code_min_bytes) {
        return STORAGE_NEEDS_COPIES;
    }
    if (!w->policies[i].known) {
        return STORAGE_NEEDS_EITHER;
    }
    return w->policies[i].coded ? STORAGE_NEEDS_SHARDS : STORAGE_NEEDS_COPIES;
}

const char *storage_check_forms(struct swarm *w, const struct raft_config *config, const struct digest *d,
                                enum storage_need need) {
    struct erasure_tally tally = {0};
    const uint32_t voters = sim_roles_voters(w, config, MEMBER_STEADY) + sim_roles_voters(w, config, MEMBER_PART_TIME);
    if (voters < CODED_VOTERS_MIN || sim_roles_voters(w, config, MEMBER_WITNESS) > 0) {
        need = STORAGE_NEEDS_COPIES;
    }
    for (uint32_t i = 0; i < config->count; i++) {
        uint32_t host = copies_host(w, config->replicas[i].node);
        enum holding_form form = host == 0 ? HOLDING_NONE : holdings_form(w, host, d);
        if (form == HOLDING_SHARD && need == STORAGE_NEEDS_COPIES) {
            return "has a shard where a full copy is required";
        }
        if (need == STORAGE_NEEDS_COPIES || form == HOLDING_NONE) {
            continue;
        }
        struct disk_holding h = holdings_read(w, host, d);
        if (form == HOLDING_FULL && need == STORAGE_NEEDS_SHARDS && !h.compressed) {
            return "is still not coded";
        }
        if (form == HOLDING_SHARD && h.intact && (h.k != voters / 2 + 1 || tally.seen[h.k][h.index])) {
            return "has a shard of another code, or one shard twice";
        }
        if (form == HOLDING_SHARD && h.intact) {
            erasure_count(&tally, h.k, h.index);
        }
    }
    return NULL;
}
