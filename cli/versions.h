/* All versions of the names with a prefix, in order: what lies under a name first, then what was replaced or removed
 * and is kept, the last one first. */
#ifndef SHOAL_VERSIONS_H
#define SHOAL_VERSIONS_H

#include "cli/listing.h"

/* kept: it does not lie under the name any more. False ends it early. */
typedef bool versions_each(void *ctx, const struct client_entry *e, bool kept);
/* An exit code of cli.h. Complains. */
int versions_run(const char *command, const char *dir, const char *prefix, versions_each *each, void *ctx);

/* Returns when a kept version was replaced or removed, in ms since 1970, or UINT64_MAX if the node does not say. */
uint64_t versions_ended_ms(const struct client_entry *e);

#endif
