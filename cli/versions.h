/* All versions of the names with a prefix, in order: what lies under a name first, then what was replaced or removed
 * and is kept, the last one first. */
#ifndef SHOAL_VERSIONS_H
#define SHOAL_VERSIONS_H

#include "cli/listing.h"

/* kept: it does not lie under the name any more. False ends it early. */
typedef bool versions_each(void *ctx, const struct client_entry *e, bool kept);
/* An exit code of cli.h. Complains. */
int versions_run(const char *command, const char *dir, const char *prefix, versions_each *each, void *ctx);

/* The same, and kept versions have their ended_ms. This fails until the whole swarm is upgraded. */
int versions_run_timed(const char *command, const char *dir, const char *prefix, versions_each *each, void *ctx);

#endif
