/* Describes the arcs of the ring, and each node's share of them, in JSON. */
#include "cli/gateways/web/ring.h"

#include <inttypes.h>
#include <stdlib.h>

#include "crypto/majority.h"
#include "crypto/check.h"
#include "dht/members.h"
#include "crypto/minmax.h"

/* A swarm with fewer nodes than replicas is complete when each node has one, as in its status. */
void web_ring_init(struct web_ring *ring, const struct shoal_swarm *swarm) {
    uint32_t up = 0;
    *ring = (struct web_ring){0};
    for (size_t i = 0; i < swarm->node_count; i++) {
        if (swarm->nodes[i]->state == SHOAL_NODE_UP) {
            up++;
        }
        ring->node_max = MAX(ring->node_max, MIN(swarm->nodes[i]->number, MEMBERS_MAX));
    }

    ring->wanted = MIN(swarm->replicas, up);
    ring->arcs_of = calloc(ring->node_max + 1, sizeof(*ring->arcs_of));
    ring->out = open_memstream(&ring->text, &ring->size);
    CHECK(ring->arcs_of && ring->out);
    ring->json = (struct json_writer){.out = ring->out, .embedded = true};
    json_open_array(&ring->json, "arcs");
}

/* The quorum decides, because a node may not know the leader of an arc that it does not serve. */
static const char *state_of(const struct web_ring *ring, const struct shoal_arc *arc) {
    if (!is_majority(arc->readable, arc->node_count)) {
        return "leaderless";
    }
    if (arc->copies < arc->node_count || arc->copies < ring->wanted) {
        return "under_replicated";
    }
    return "healthy";
}

void web_ring_add(struct web_ring *ring, const struct shoal_arc *arc) {
    const bool has_leader = arc->leader != 0 && is_majority(arc->readable, arc->node_count);
    json_open_object(&ring->json, NULL);
    JSON_PUT(&ring->json, json_text("state", state_of(ring, arc)), json_uint("copies", arc->copies),
             json_or_null(has_leader, json_uint("leader", arc->leader)));
    json_open_array(&ring->json, "nodes");
    for (size_t i = 0; i < arc->node_count; i++) {
        JSON_PUT(&ring->json, json_uint(NULL, arc->nodes[i]));
        if (arc->nodes[i] <= ring->node_max) {
            ring->arcs_of[arc->nodes[i]]++;
            ring->replicas++;
        }
    }
    json_close(&ring->json);
    json_close(&ring->json);
}

char *web_ring_json(struct web_ring *ring, const struct shoal_swarm *swarm) {
    json_close(&ring->json);
    json_open_array(&ring->json, "shares");
    for (size_t i = 0; i < swarm->node_count; i++) {
        const uint32_t node = swarm->nodes[i]->number;
        if (swarm->nodes[i]->state != SHOAL_NODE_GONE && node <= ring->node_max) {
            JSON_PUT_OBJECT(&ring->json, NULL, json_uint("node", node), json_uint("arcs", ring->arcs_of[node]),
                            json_fixed("share", ring->arcs_of[node] / (double)MAX(ring->replicas, 1), 4));
        }
    }

    json_end(&ring->json);
    CHECK(fclose(ring->out) == 0);
    char *text = ring->text;
    ring->out = NULL;
    ring->text = NULL;
    return text;
}

void web_ring_release(struct web_ring *ring) {
    if (ring->out) {
        (void)fclose(ring->out);
    }
    free(ring->text);
    free(ring->arcs_of);
    *ring = (struct web_ring){0};
}
