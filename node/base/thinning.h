/* The retention settings under which nodes thin old versions by age. Clients warn by the same rule.
 */
#ifndef SHOAL_THINNING_H
#define SHOAL_THINNING_H

#include <stdbool.h>
#include <stdint.h>

#define THINNING_VERSIONS 100 /* With a lower count, the user has requested the newest versions. */
#define THINNING_SPARED 32    /* the newest versions, which are never thinned */

static inline bool thinning_applies(uint32_t versions, uint64_t lasts_ms) {
    return versions == THINNING_VERSIONS && lasts_ms > 0;
}

#endif
