/* All files whose names begin alike come into a directory, each at the path that its name gives. */
#ifndef SHOAL_PULL_H
#define SHOAL_PULL_H

#include "cli/filter.h"

struct pull_params {
    const char *command; /* its name */
    const char *dir;     /* of the node */
    const char *from;    /* what all names begin with; ends in a slash */
    const char *to;      /* the directory; made when it is missing */
    const struct filter *filter;
    bool changed;     /* only what is not there as it is in the swarm, by size and time */
    bool checksum;    /* by the digest of the content instead */
    bool remove;      /* and what has no name there is removed */
    bool no_metadata; /* modes and times are not restored */
    bool dry_run;     /* nothing is done, and what would be is told */
};
/* An exit code of cli.h. Complains, and tells in a line what was done. */
int pull_run(const struct pull_params *params);

#endif
