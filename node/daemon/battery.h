/* Recognizes a portable machine. */
#ifndef SHOAL_BATTERY_H
#define SHOAL_BATTERY_H

#include <stdbool.h>

#define BATTERY_ADVICE "this machine has a battery; if it is often off or away, run 'shoal set NODE role=part-time'"

bool battery_is_present(void);

#endif
