/* Keeps a service instance registered: runs its health checks, publishes their results, and ends the registration when
 * the instance has been critical for too long or its node drains. */
#ifndef SHOAL_REGISTRATION_H
#define SHOAL_REGISTRATION_H

#include <jansson.h>

#include "cli/coord/health_check.h"
#include "cli/term/connect.h"

#define REGISTRATION_PROBE_MS 2000 /* the time that an instance has to respond */

struct registration_params {
    const struct cli_args *args; /* NULL for a restored registration, which uses the node in `dir` */
    const char *dir;             /* empty for a remote client, whose instances belong to no node */
    const char *name, *address;
    const char *check; /* NULL: it always passes */
    json_t *tags;
    uint64_t weight, every_ms, fall, rise;
    uint64_t ttl_ms;
    uint64_t critical_ms; /* it is removed after being critical for this long; or SHOAL_FOREVER */
    uint64_t timeout_ms;  /* of a check */
    bool insecure, foreground, json;
};

/* Returns when the instance is listed and a detached process keeps it; in the foreground, when it has ended. Prints any
 * error, and returns the exit status. */
int registration_run(const struct registration_params *params);
void registration_print_state(const struct registration_params *params, const char *state);
/* The first looks up the last instance of the service that was deregistered without a command. The second prints a note
 * if there is one, and frees the lookup. */
struct shoal_op *registration_request_removal(struct shoal *s, const char *name);
void registration_note_removal(struct shoal_op *op, const char *name);

/* Starts a detached process that restores the node's background registrations as soon as the node serves and has a
 * quorum. A node calls this before it starts threads. Prints a warning on failure. */
void registration_restore_later(const char *dir);

#endif
