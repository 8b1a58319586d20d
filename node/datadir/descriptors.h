/* Budgets file descriptors: reserves those that a node always needs, and divides the rest among connections. */
#ifndef SHOAL_DESCRIPTORS_H
#define SHOAL_DESCRIPTORS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DESCRIPTORS_TEXT_MAX 256

struct descriptors {
    uint64_t limit;     /* RLIMIT_NOFILE */
    uint32_t inherited; /* already open when the node started */
    /* Connection limits: */
    uint32_t conns;     /* in total */
    uint32_t clients;   /* local clients */
    uint32_t remote;    /* remote clients */
    uint32_t strangers; /* unauthenticated peers; briefly twice as many, while older ones close */
};

/* Divides the limit. If it is too low, returns ERR_NO_FILES and sets only out->limit and out->inherited. */
int descriptors_share(uint64_t limit, uint32_t inherited, struct descriptors *out);
/* Raises the soft limit as far as is allowed and useful, counts the open descriptors, and divides the rest. */
int descriptors_take(struct descriptors *out);
/* Describes the shortfall and its remedy, or the resulting connection limits. */
void descriptors_text(const struct descriptors *d, char out[DESCRIPTORS_TEXT_MAX]);
/* Returns true if the limit allows fewer connections than a node could use, which deserves a log message. */
bool descriptors_scarce(const struct descriptors *d);

/*
 * Opens /dev/null on each of 0, 1 and 2 that is closed, so that no later file becomes a standard stream. Using such a
 * stream still fails as if it were closed. Returns false if /dev/null cannot be opened.
 */
bool descriptors_standard(void);

#endif
