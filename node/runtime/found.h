/* A swarm is founded: its first rows are written on a disk that holds nothing. That is all: the node that will serve it
 * is started afterwards, as any other (node.h), and nothing but this makes a swarm. */
#ifndef SHOAL_FOUND_H
#define SHOAL_FOUND_H

#include "crypto/identity.h"
#include "node/port/disk.h"
#include "node/port/random.h"

#define FOUND_SWARM_SIZE 32

struct founding;

struct founding_params {
    struct disk *disk;     /* nobody else uses it meanwhile */
    struct random *random; /* the swarm's id comes from it */
    const struct identity *identity;
    unsigned bits, replicas; /* 2^bits arcs */
    uint32_t protocol;       /* the swarm's first active version; 0: PROTOCOL_NEWEST */
    /* Once, on the loop: all of it is durable, or ERR_EXISTS: the disk holds something; or the disk failed. */
    void (*done)(void *ctx, int status, const uint8_t swarm[FOUND_SWARM_SIZE]);
    void *ctx;
};

/* What is interrupted leaves a disk on which nothing can be started or founded: it is to be emptied. ERR_INVALID for
 * numbers that no swarm can have. */
int founding_new(const struct founding_params *params, struct founding **ret_founding);
/* Nobody waits for it any more. Free it after the disk is closed. */
void founding_stop(struct founding *f);
void founding_free(struct founding *f); /* NULL is fine */

#endif
