/* File descriptors as a budget: what a node needs however few connections it has, and how the rest is shared. */
#ifndef SHOAL_DESCRIPTORS_H
#define SHOAL_DESCRIPTORS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DESCRIPTORS_TEXT_MAX 256

struct descriptors {
    uint64_t limit;     /* that the system sets to this process */
    uint32_t inherited; /* open before anything was opened here */
    /* Connections: */
    uint32_t conns;     /* all */
    uint32_t clients;   /* of programs on this machine */
    uint32_t remote;    /* of remote clients */
    uint32_t strangers; /* of nobody known yet: twice as many for moments, while older ones close */
};

/* Shares out the limit. ERR_NO_FILES: too few, and out->limit and inherited say what there is. */
int descriptors_share(uint64_t limit, uint32_t inherited, struct descriptors *out);
/* Raises the limit as far as the system lets us and it is of use, counts what is open, and shares out the rest. */
int descriptors_take(struct descriptors *out);
/* A sentence: what is missing and the remedy, or how they are shared. */
void descriptors_text(const struct descriptors *d, char out[DESCRIPTORS_TEXT_MAX]);
/* Fewer connections than a node can make use of: worth a line in the log. */
bool descriptors_scarce(const struct descriptors *d);

/* Opens what of 0, 1 and 2 is closed, so that nothing that is opened later becomes an input or output of this program.
 * What is read from or written to there fails as if it were closed. False: it cannot be opened either. */
bool descriptors_standard(void);

#endif
