/* The library's clock. */

#include "cli/lib/shoal.h"
#include "node/system/system.h"

uint64_t shoal_now_ms(void) {
    return sys_boot_ms();
}
