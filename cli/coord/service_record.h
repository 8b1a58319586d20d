/* The durable record of a background registration, from which its node restores it after a reboot.
 *
 * Records are keys without a lease in one space, so any node can deregister an instance whose own node is down. Any
 * client can write that space, so a record never holds a shell command or a password. Such a check is kept in a file in
 * the data directory, and is restored only if the node's own user registered it. */
#ifndef SHOAL_SERVICE_RECORD_H
#define SHOAL_SERVICE_RECORD_H

#include "cli/coord/registration.h"

struct service_record {
    uint64_t revision; /* of the key; 0 if the registration has no record */
    char token[33];    /* random; names the check's file and the process that keeps the registration */
};

/* Opens a handle without a thread, which connects on first use. Returns NULL on failure. */
struct shoal *service_record_connect(const struct registration_params *params);

/* Creates or replaces the record. If the check cannot be restored, the record only allows deregistering. Prints any
 * error, and returns the exit status. */
int service_record_save(struct shoal *s, const struct registration_params *params, struct service_record *out,
                        bool *ret_restorable);
/* Removes this record, or with NULL any record of the instance. *ret_removed is false if there was none to remove with
 * NULL, or if another keeper has taken this one over. Returns as shoal_finish. */
int service_record_remove(struct shoal *s, const struct registration_params *params,
                          const struct service_record *record, uint64_t timeout_ms, bool *ret_removed);
/* Marks this process as the record's keeper until it exits. Returns false if another process is. */
bool service_record_claim(const struct service_record *record);
/* Removes the file of the record's check, if there is one. */
void service_record_forget(const char *dir, const struct service_record *record);
/* Calls `keep` in a detached process for each record of this node that has no keeper, and removes the files of
 * checks without a record. Returns 0 or an error. */
typedef void service_record_keeper(const struct registration_params *p, const struct service_record *record);
int service_record_restore(const char *dir, service_record_keeper *keep);

#endif
