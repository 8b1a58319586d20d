/* The library's clock. */
#include <time.h>

#include "cli/lib/shoal.h"
#include "crypto/check.h"

uint64_t shoal_now_ms(void) {
    struct timespec t;
    CHECK(clock_gettime(CLOCK_BOOTTIME, &t) == 0);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}
