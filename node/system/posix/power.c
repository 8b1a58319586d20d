/* POSIX reveals neither a battery nor a suspension. */
#include "node/system/power.h"

bool sys_has_battery(void) {
    return false;
}

bool sys_may_suspend(void) {
    return true;
}
