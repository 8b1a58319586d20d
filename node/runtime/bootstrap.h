/*
 * Founds a swarm by writing its first rows to an empty disk. The founding node is then started like any other (node.h).
 */
#ifndef SHOAL_BOOTSTRAP_H
#define SHOAL_BOOTSTRAP_H

#include "crypto/identity.h"
#include "node/port/disk.h"
#include "node/port/random.h"

#define FOUND_SWARM_SIZE 32

struct founding;

struct bootstrap_params {
    struct disk *disk;         /* for exclusive use until `done` */
    bool handles_disk_failure; /* the caller keeps its disk_on_failed() callback, and gets no `done` after it */
    struct random *random;     /* generates the swarm's id */
    const struct identity *identity;
    unsigned bits, replicas; /* 2^bits arcs */
    uint32_t protocol;       /* the swarm's first active version; 0: PROTOCOL_NEWEST */
    /*
     * Called once, on the loop. Status 0: all rows are durable. ERR_EXISTS: the disk already holds a node. Any other
     * error is a disk failure.
     */
    void (*done)(void *ctx, int status, const uint8_t swarm[FOUND_SWARM_SIZE]);
    void *ctx;
};

/*
 * Returns ERR_INVALID if `bits` or `replicas` is out of range. After an interruption, the disk is fit only for another
 * founding.
 */
int bootstrap_new(const struct bootstrap_params *params, struct founding **ret_founding);
/* Suppresses the `done` callback. Call bootstrap_free after the disk is closed. */
void bootstrap_stop(struct founding *f);
void bootstrap_free(struct founding *f); /* NULL is fine */

#endif
