/* The machines that share folders with sync --two-way, from the summaries that they have stored. */
#ifndef SHOAL_SYNC_MACHINES_H
#define SHOAL_SYNC_MACHINES_H

#include "cli/status/sync_summary.h"

/* Writes a key of a folder's space as an element of an array. A value that is no summary of a known format gives
 * `readable: false`. */
void sync_machine_put_json(struct json_writer *json, const char *space, const struct shoal_key *key);
/* Prints those of all folders that the handle may read. Prints errors, and returns an exit code. */
int sync_machines_print(struct shoal *shoal, bool as_json);
/* Follows a new record, and removes one if the space has too many. It prints nothing. */
void sync_machines_drop_oldest(struct shoal *shoal, const char *space, uint64_t timeout_ms);

#endif
