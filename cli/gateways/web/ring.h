/* Builds the JSON of the ring from its arcs. */
#ifndef SHOAL_WEB_RING_H
#define SHOAL_WEB_RING_H

#include <stdio.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/term/json.h"

struct web_ring { /* all zeros: released */
    FILE *out;
    struct json_writer json;
    char *text;
    size_t size;
    uint32_t wanted;   /* replicas of a healthy arc */
    uint32_t *arcs_of; /* by a node's number */
    uint32_t node_max;
    uint64_t replicas;
};

void web_ring_init(struct web_ring *ring, const struct shoal_swarm *swarm);
void web_ring_add(struct web_ring *ring, const struct shoal_arc *arc);
/* Returns the members "arcs" and "shares" without braces, as a text to free. It may be called once. */
char *web_ring_json(struct web_ring *ring, const struct shoal_swarm *swarm);
void web_ring_release(struct web_ring *ring);

#endif
