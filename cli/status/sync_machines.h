/* The machines that share folders with sync --two-way, from the summaries that they have stored. */
#ifndef SHOAL_SYNC_MACHINES_H
#define SHOAL_SYNC_MACHINES_H

#include "cli/status/sync_summary.h"

#define SYNC_LOGINS_MAX 4096

/* The logins that the swarm accepts. A machine whose login is revoked or has expired cannot report that itself. */
struct sync_logins {
    bool is_complete; /* Only an administrator may list them. */
    size_t count;     /* It may exceed the array. */
    uint64_t ids[SYNC_LOGINS_MAX];
};
/* Adds the results of a shoal_client_list to logins that started as all zeros. Returns its last status. */
int sync_logins_read(struct shoal_op *op, struct sync_logins *logins);

/* Writes a key of a folder's space as an element of an array. A value that is no summary of a known format gives
 * `readable: false`. */
void sync_machine_put_json(struct json_writer *json, const char *space, const struct shoal_key *key,
                           const struct sync_logins *logins);
/* Prints those of all folders that the handle may read. Prints errors, and returns an exit code. */
int sync_machines_print(struct shoal *shoal, bool as_json);
/* Follows a revocation, and adds that problem to the records, where the other members see it. It prints nothing. */
void sync_machines_note_revoked(struct shoal *shoal);
/* Follows a new record, and removes one if the space has too many. It prints nothing. */
void sync_machines_drop_oldest(struct shoal *shoal, const char *space, uint64_t timeout_ms);

#endif
