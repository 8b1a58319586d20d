/* A directory and all below it goes to the swarm: each file under the name that its path gives. */
#ifndef SHOAL_PUSH_H
#define SHOAL_PUSH_H

#include "cli/filter.h"
#include "node/wire/attributes.h"

struct push_params {
    const char *command; /* its name */
    const char *dir;     /* of the node */
    const char *from;    /* the directory */
    const char *to;      /* what all names begin with; ends in a slash */
    const struct filter *filter;
    struct attributes attached; /* what the user attaches to every name */
    bool changed;               /* only what is not there as it is here, by size and time */
    bool checksum;              /* by the digest of the content instead */
    bool remove;                /* and names are removed that have nothing here */
    bool dry_run;               /* nothing is done, and what would be is told */
    bool json;                  /* what was stored is told as JSON */
};
/* An exit code of cli.h. Complains, and tells in a line what was done. */
int push_run(const struct push_params *params);

#endif
