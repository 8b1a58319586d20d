/* Recognizes a portable machine, and one that is suspended at times. */
#ifndef SHOAL_SYSTEM_POWER_H
#define SHOAL_SYSTEM_POWER_H

#include <stdbool.h>

#define BATTERY_ADVICE "this machine has a battery; if it is often off or away, run 'shoal set NODE role=part-time'"

bool sys_has_battery(void);
/* Whether it has a battery, or has been suspended since its boot. */
bool sys_may_suspend(void);

#endif
