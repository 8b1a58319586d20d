/* A second write within one tick of the clock that dates files gets the same stamp. So no sync reads a file before its
 * tick has ended. */
#ifndef SHOAL_TREE_TICK_H
#define SHOAL_TREE_TICK_H

#include "cli/tree/plan/entries.h"

/* Returns how long a further write could get this same time. */
uint64_t tick_left_ms(const struct volume *volume, uint64_t time_ns);
uint64_t tick_left_for_file_ms(const struct volume *volume, const struct tree_entry *file); /* of a local listing */
void tick_await(uint64_t left_ms); /* takes the maximum of all files that will be read */

#endif
