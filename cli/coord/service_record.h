/* The durable record of a background registration, from which its node restores it after a reboot.
 *
 * Records are keys without a lease in one space, so any node can deregister an instance whose own node is down. Any
 * client can write that space, so a record never holds a shell command or a password. Such a check is kept in a file in
 * the data directory, and is restored only if the node's own user registered it. */
#ifndef SHOAL_SERVICE_RECORD_H
#define SHOAL_SERVICE_RECORD_H

#include "cli/coord/registration.h"

#define SERVICE_RECORD_SPACE "service-registry"

struct service_record {
    uint64_t revision; /* of the key; 0 if the registration has no record */
    char token[33];    /* random; names the check's file and the process that keeps the registration */
};

/* These return 0 or an error of errors.h, with its message in the connection. */

/* Creates or replaces the record. If the check cannot be restored, the record only allows deregistering. */
int service_record_save(struct local *l, const struct registration_params *p, struct service_record *out,
                        bool *ret_restorable);
/* Returns ERR_NOT_FOUND if the record was removed or replaced. */
int service_record_verify(struct local *l, const struct registration_params *p, const struct service_record *record);
/* Removes this record, or with NULL any record of the instance. *ret_removed is false if there was none to remove with
 * NULL, or if another keeper has taken this one over. */
int service_record_remove(struct local *l, const struct registration_params *p, const struct service_record *record,
                          bool *ret_removed);
/* Marks this process as the record's keeper until it exits. Returns false if another process is. */
bool service_record_claim(const struct service_record *record);
/* Removes the file of the record's check, if there is one. */
void service_record_forget(const char *dir, const struct service_record *record);
/* Calls `keep` in a detached process for each record of this node that has no keeper. */
int service_record_restore(struct local *l, const char *dir,
                           void (*keep)(struct local *l, const struct registration_params *p,
                                        const struct service_record *record));

#endif
