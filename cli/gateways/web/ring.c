#include "cli/gateways/web/ring.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "crypto/check.h"
#include "dht/members.h"

/* A swarm with fewer nodes than replicas is complete when each node has one, as in its status. */
void web_ring_init(struct web_ring *ring, const struct shoal_swarm *swarm) {
    uint32_t up = 0;
    *ring = (struct web_ring){0};
    for (size_t i = 0; i < swarm->node_count; i++) {
        up += swarm->nodes[i]->state == SHOAL_NODE_UP;
        ring->node_max = MAX(ring->node_max, MIN(swarm->nodes[i]->number, MEMBERS_MAX));
    }
    ring->wanted = MIN(swarm->replicas, up);
    ring->arcs_of = calloc(ring->node_max + 1, sizeof(*ring->arcs_of));
    ring->out = open_memstream(&ring->text, &ring->size);
    CHECK(ring->arcs_of && ring->out);
    fputs("\"arcs\":[", ring->out);
}

/* The quorum decides, because a node may not know the leader of an arc that it does not serve. */
static const char *state_of(const struct web_ring *ring, const struct shoal_arc *arc) {
    if (arc->readable <= arc->node_count / 2) {
        return "leaderless";
    }
    return arc->copies < arc->node_count || arc->copies < ring->wanted ? "under_replicated" : "healthy";
}

void web_ring_add(struct web_ring *ring, const struct shoal_arc *arc) {
    fprintf(ring->out, "%s{\"state\":\"%s\",\"copies\":%" PRIu32 ",\"leader\":", arc->number > 0 ? "," : "",
            state_of(ring, arc), arc->copies);
    if (arc->leader != 0 && arc->readable > arc->node_count / 2) {
        fprintf(ring->out, "%" PRIu32 ",\"nodes\":[", arc->leader);
    } else {
        fputs("null,\"nodes\":[", ring->out);
    }
    for (size_t i = 0; i < arc->node_count; i++) {
        fprintf(ring->out, "%s%" PRIu32, i > 0 ? "," : "", arc->nodes[i]);
        if (arc->nodes[i] <= ring->node_max) {
            ring->arcs_of[arc->nodes[i]]++;
            ring->replicas++;
        }
    }
    fputs("]}", ring->out);
}

char *web_ring_json(struct web_ring *ring, const struct shoal_swarm *swarm) {
    const char *comma = "";
    fputs("],\"shares\":[", ring->out);
    for (size_t i = 0; i < swarm->node_count; i++) {
        const uint32_t node = swarm->nodes[i]->number;
        if (swarm->nodes[i]->state != SHOAL_NODE_GONE && node <= ring->node_max) {
            fprintf(ring->out, "%s{\"node\":%" PRIu32 ",\"arcs\":%" PRIu32 ",\"share\":%.4f}", comma, node,
                    ring->arcs_of[node], ring->arcs_of[node] / (double)MAX(ring->replicas, 1));
            comma = ",";
        }
    }
    putc(']', ring->out);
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
