/* The time for which a bucket with automatic retention keeps history, as a function of a disk's free space.
 * node/files/HISTORY.md gives the rules. */
#ifndef SHOAL_BASE_HISTORY_H
#define SHOAL_BASE_HISTORY_H

#include <stdint.h>

#define HISTORY_HOUR_MS (UINT64_C(3600) * 1000) /* also the time of a version that a program has ended */
#define HISTORY_MS (HISTORY_HOUR_MS * 24 * 30)

/* Returns HISTORY_MS up to a fill of 70%, an hour at 90%, and 0 before the disk is full. It falls in steps. */
uint64_t history_time_ms(uint64_t used_bytes, uint64_t usable_bytes);

#endif
