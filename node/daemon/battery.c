/* Looks for the machine's own battery. Those of peripherals and of a UPS have other names. */
#include "node/daemon/battery.h"

#include <glob.h>
#include <stddef.h>

bool battery_is_present(void) {
    glob_t found = {0};
    const int rc = glob("/sys/class/power_supply/BAT*", GLOB_NOSORT, NULL, &found);
    globfree(&found);
    return rc == 0;
}
