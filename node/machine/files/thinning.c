/* Chooses the undo version that makes room for a new one, so that the rest still cover the bucket's keep time. */
#include "crypto/check.h"
#include "node/base/thinning.h"
#include "node/machine/files/old_versions_internal.h"

_Static_assert(THINNING_VERSIONS == BUCKET_VERSIONS_MAX, "keep= alone sets the highest count");

#define COST_SCALE 65536 /* Replicas must agree, so the ratio is an integer. */

/* The period that one version would cover afterwards, relative to its age. The removed version's own part counts twice,
 * so that a brief version goes before a lasting one. */
static uint64_t removal_cost(const uint64_t *ended_ms, uint32_t nth) {
    CHECK(nth + 2 < BUCKET_VERSIONS_MAX);
    const uint64_t own_ms = ended_ms[nth] - ended_ms[nth + 1];
    const uint64_t older_ms = ended_ms[nth + 1] - ended_ms[nth + 2];
    const uint64_t age_ms = saturating_sub(ended_ms[0], ended_ms[nth]) + 1;
    return (2 * own_ms + older_ms) * COST_SCALE / age_ms;
}

/* The oldest version is never extended, so it expires in time. */
uint32_t thinning_choose(const uint64_t ended_ms[BUCKET_VERSIONS_MAX]) {
    uint32_t best = THINNING_SPARED;
    for (uint32_t nth = best + 1; nth + 2 < BUCKET_VERSIONS_MAX; nth++) {
        if (removal_cost(ended_ms, nth) < removal_cost(ended_ms, best)) {
            best = nth;
        }
    }
    return best;
}
