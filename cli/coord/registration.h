/* An instance of a service that is checked, and kept in the list of that service. It is a key in the space of the
 * service, and goes with a lease. Another space has the same key for longer: so it is known what has gone without a
 * word. Whoever removes or replaces the keys ends the registration. */
#ifndef SHOAL_REGISTRATION_H
#define SHOAL_REGISTRATION_H

#include <jansson.h>

#include "cli/coord/health_check.h"
#include "cli/spaces.h"

#define REGISTRATION_COMMAND "service" /* the prefix of error messages */
#define REGISTRATION_LISTED "service"
#define REGISTRATION_KNOWN "known-service"

#define REGISTRATION_PROBE_MS 2000 /* that an instance has to answer */

struct registration_params {
    const char *dir, *name, *address;
    char listed[SPACE_NAME_MAX + 1], known[SPACE_NAME_MAX + 1]; /* the two spaces */
    const char *check;                                          /* NULL: it always passes */
    json_t *tags;
    uint64_t weight, every_ms, fall, rise;
    uint64_t lasts_ms;    /* when nobody renews it */
    uint64_t critical_ms; /* it is removed when it was critical for so long */
    uint64_t timeout_ms;  /* of a check */
    bool insecure, foreground, json;
};

/* Both give 0 or an error, with its reason in the connection. */

/* Returns when the instance is listed and a process of its own keeps it; in the foreground, when it has ended. */
int registration_run(struct local *l, const struct registration_params *p);
/* From any node. ERR_NOT_FOUND: there is no such instance. */
int registration_remove(struct local *l, const struct registration_params *p);

/* Starts a detached process that restores the node's background registrations as soon as the node serves and has a
 * quorum. A node calls this before it starts threads. Prints a warning on failure. */
void registration_restore_later(const char *dir);

#endif
