#include "node/system/power.h"

#include <glob.h>
#include <stddef.h>

#include "node/system/system.h"

#define SUSPENDED_MS_MIN 1000

/* The batteries of peripherals and of a UPS have other names. */
bool sys_has_battery(void) {
    glob_t found = {0};
    const int rc = glob("/sys/class/power_supply/BAT*", GLOB_NOSORT, NULL, &found);
    globfree(&found);
    return rc == 0;
}

bool sys_may_suspend(void) {
    const uint64_t total_ms = sys_boot_ms();
    return total_ms > sys_monotonic_ms() + SUSPENDED_MS_MIN || sys_has_battery();
}
