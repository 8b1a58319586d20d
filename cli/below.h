/* One request for each of the names below another, several at a time. */
#ifndef SHOAL_BELOW_H
#define SHOAL_BELOW_H

#include "cli/cli.h"
#include "cli/versions.h"

struct below_params {
    const char *done; /* "removed": what is told in the end, behind how many there were */
    bool versions;    /* `request` is asked about kept versions, too */
    const char *to;   /* of CLIENT_COPY: the folder that takes the place of the first one in each name */
    /* False: nothing is to be done about this entry. first: of its name; gone: nothing lies under that, so this and
     * those that follow are kept versions. `out` needs no name. */
    bool (*request)(const void *ctx, const struct client_entry *e, bool first, bool gone, struct client_message *out);
    const void *ctx;
};
/* Below the first operand, which has to end in a slash, for `a` is also the beginning of `ab`. An exit code of cli.h.
 * Complains, also when nothing is there. A name that went meanwhile is passed over, and so is one that is not removed
 * or restored because it has become another file. */
int below_run(struct cli_args *args, const struct below_params *params);

#endif
