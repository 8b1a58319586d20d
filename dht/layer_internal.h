/* A layer: the lists of all arcs for one set of members, regardless of their limits. */
#ifndef SHOAL_LAYER_H
#define SHOAL_LAYER_H

#include "dht/seats_internal.h"

struct layer {
    unsigned bits;
    unsigned length; /* of every list */
    unsigned host_limit;
    struct seats seats;
    uint32_t nodes[];
};

/* Release the result with free(). Errors: ERR_NOMEM, ERR_TOO_LARGE. */
int layer_new(const struct members *members, unsigned bits, unsigned replicas, struct layer **ret_layer);

#endif
