/* Prints a peer as JSON, and the forecasts for a drain and a removal. */
#include "cli/status/node_print.h"

#include <inttypes.h>
#include <string.h>

#include "cli/term/format.h"
#include "node/base/shard.h"

void peer_print_json(struct json_writer *w, const struct shoal_peer *peer) {
    JSON_PUT_OBJECT(
        w, NULL, json_uint("node", peer->number), json_text("name", peer->name), json_bool("heard", peer->reachable),
        json_or_null(peer->silent_ms != SHOAL_FOREVER, json_uint("silent_ms", peer->reachable ? 0 : peer->silent_ms)),
        json_text("way", peer->state), json_text("tried", peer->last_address),
        json_text("listed", peer->listed_address), json_text("said", peer->reported_address),
        json_texts("known", peer->addresses, peer->address_count), json_text("path", peer->path),
        json_or_null(peer->relay != 0, json_uint("relay", peer->relay)));
}

static void print_decoding(FILE *out, const struct shoal_swarm *swarm, uint32_t remaining) {
    const bool code_fits = shard_k(remaining) > 0 && shard_k(remaining) == shard_k(remaining + 1);
    if (swarm->coded_chunks > 0 && !code_fits) {
        char bytes[FORMAT_SIZE_MAX];
        format_size(swarm->coded_bytes, bytes);
        fprintf(out, ". The remaining nodes would first %s %s of coded data",
                shard_k(remaining) > 0 ? "recode" : "decode", bytes);
    }
}

static void print_unreachable(FILE *out, const struct shoal_swarm *swarm, const struct shoal_node *leaving) {
    uint32_t count = 0;
    for (size_t i = 0; i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        const bool should_run = node->state == SHOAL_NODE_UP || node->state == SHOAL_NODE_DRAINING;
        if (node != leaving && !node->reachable && should_run) {
            fprintf(out, "%s %" PRIu32, count == 0 ? ". Node" : " and node", node->number);
            count++;
        }
    }
    if (count > 0) {
        fprintf(out, " %s unreachable, and the drain may have to wait for %s", count == 1 ? "is" : "are",
                count == 1 ? "it" : "them");
    }
}

static uint32_t count_remaining(const struct shoal_swarm *swarm, const struct shoal_node *leaving) {
    uint32_t count = 0;
    for (size_t i = 0; i < swarm->node_count; i++) {
        if (swarm->nodes[i] != leaving && swarm->nodes[i]->state == SHOAL_NODE_UP) {
            count++;
        }
    }
    return count;
}

const char *removal_idles_witness(const struct shoal_swarm *swarm, const struct shoal_node *leaving) {
    uint32_t witnesses = 0;
    for (size_t i = 0; i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        const bool is_witness = node->role && strcmp(node->role, "witness") == 0;
        if (node != leaving && node->state == SHOAL_NODE_UP && is_witness && node->replicas > 0) {
            witnesses++;
        }
    }
    if (witnesses == 0 || count_remaining(swarm, leaving) != witnesses + 1) {
        return NULL;
    }
    return "the witness loses its vote, so writes are acknowledged with one copy until a second server has joined";
}

/* If fewer nodes than replicas remain, no node is left to take over the replicas: they are dropped. */
void drain_print_forecast(FILE *out, const struct shoal_swarm *swarm, const struct shoal_node *leaving) {
    uint32_t remaining = count_remaining(swarm, leaving);
    uint32_t node = leaving->number;
    uint32_t replicas = swarm->replicas;
    if (remaining < replicas) {
        remaining = removal_idles_witness(swarm, leaving) ? 1 : remaining;
        fprintf(out, "node %u may drain, but every arc would be left with %u of %u replicas; add a node first", node,
                remaining, replicas);
        print_decoding(out, swarm, remaining);
    } else {
        char bytes[FORMAT_SIZE_MAX];
        format_size(leaving->used, bytes);
        fprintf(out, "node %u may drain: %u groups would move to other nodes, about %s", node, leaving->replicas,
                bytes);
    }
    print_unreachable(out, swarm, leaving);
}

const char *removal_danger(const struct shoal_swarm *swarm, const struct shoal_node *leaving) {
    if (leaving->state == SHOAL_NODE_GONE) {
        return NULL;
    }
    if (!leaving->reachable && swarm->health == SHOAL_UNAVAILABLE) {
        return "the arcs that need it for a quorum stay unavailable until the swarm is rescued";
    }
    if (leaving->is_needed) {
        return "the swarm cannot spare it, so some arcs become unavailable and may need a rescue";
    }
    return NULL;
}

void removal_print_forecast(FILE *out, const struct shoal_swarm *swarm, const struct shoal_node *leaving, bool force) {
    uint32_t remaining = count_remaining(swarm, leaving);
    if (leaving->state == SHOAL_NODE_GONE) {
        fprintf(out, "node %" PRIu32 " is no longer a member, so nothing would change", leaving->number);
        return;
    }
    fprintf(out, "node %" PRIu32 " would be removed permanently, and ", leaving->number);
    const char *danger = removal_danger(swarm, leaving);
    const char *idling = removal_idles_witness(swarm, leaving);
    if (force && danger) {
        fputs(danger, out);
    } else if (idling) {
        fprintf(out, "%s; join the new server first", idling);
    } else if (remaining >= swarm->replicas) {
        fputs("other nodes would rebuild its replicas", out);
    } else {
        fprintf(out, "every arc would have %" PRIu32 " of %" PRIu32 " replicas until you add a node", remaining,
                swarm->replicas);
    }
    fputs(force ? "; data that only this node holds would be lost" : "", out);
}
