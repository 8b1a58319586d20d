#include "cli/status/node_print.h"

#include <inttypes.h>
#include <string.h>

#include "cli/term/format.h"

void peer_print_json(FILE *out, const struct shoal_peer *p) {
    fprintf(out, "{\"node\":%" PRIu32 ",", p->number);
    format_json_pair(out, "name", p->name, strlen(p->name));
    fprintf(out, ",\"heard\":%s,\"silent_ms\":", p->reachable ? "true" : "false");
    if (p->silent_ms == SHOAL_FOREVER) {
        fprintf(out, "null,");
    } else {
        fprintf(out, "%" PRIu64 ",", p->reachable ? 0 : p->silent_ms);
    }
    format_json_pair(out, "way", p->state, strlen(p->state));
    fprintf(out, ",");
    format_json_pair(out, "tried", p->last_address, strlen(p->last_address));
    fprintf(out, ",");
    format_json_pair(out, "listed", p->listed_address, strlen(p->listed_address));
    fprintf(out, ",");
    format_json_pair(out, "said", p->reported_address, strlen(p->reported_address));
    fprintf(out, ",\"known\":[");
    for (size_t i = 0; i < p->address_count; i++) {
        fprintf(out, "%s", i > 0 ? "," : "");
        format_json(out, p->addresses[i], strlen(p->addresses[i]));
    }
    if (p->path) {
        fprintf(out, "],\"path\":\"%s\",", p->path);
    } else {
        fprintf(out, "],\"path\":null,");
    }
    if (p->relay != 0) {
        fprintf(out, "\"relay\":%" PRIu32 "}", p->relay);
    } else {
        fprintf(out, "\"relay\":null}");
    }
}

/* If fewer nodes than replicas remain, no node is left to take over the replicas: they are dropped. */
void drain_print_forecast(FILE *out, const struct shoal_swarm *swarm, const struct shoal_node *leaving) {
    uint32_t remaining = 0, node = leaving->number, replicas = swarm->replicas;
    for (size_t i = 0; i < swarm->node_count; i++) {
        remaining += swarm->nodes[i] != leaving && swarm->nodes[i]->state == SHOAL_NODE_UP;
    }
    if (remaining < replicas) {
        fprintf(out, "node %u may drain, but every arc would be left with %u of %u replicas; add a node first", node,
                remaining, replicas);
    } else {
        char bytes[FORMAT_SIZE_MAX];
        format_size(leaving->used, bytes);
        fprintf(out, "node %u may drain: %u groups would move to other nodes, about %s", node, leaving->replicas,
                bytes);
    }
}
