/* Gives the pace of background work the facts that only the groups have. */
#include "node/groups/placement/background.h"

#include "node/groups/internal.h"

enum pace_purpose background_purpose(const struct groups *g, uint32_t group, uint32_t receiver) {
    const struct route *route = groups_route(g, group);
    const uint32_t *nodes = NULL;
    const unsigned wanted = groups_placed(g, group, &nodes) + groups_placed_learners(g, group, &nodes);
    unsigned others = 0;
    for (uint8_t i = 0; i < route->count; i++) {
        const uint32_t node = route->nodes[i];
        if (node != receiver && (node == g->self || peers_alive(g->params.peers, node))) {
            others++;
        }
    }
    return others < wanted ? PACE_RESTORE : PACE_REBALANCE;
}

uint64_t background_wait_ms(struct groups *g, enum pace_work work, enum pace_purpose purpose, uint64_t lasts_ms) {
    const bool has_one_disk = disk_space(g->params.disk).metadata_size_bytes == 0;
    bool is_sure;
    const struct pace_request request = {.now_ms = clock_now_ms(g->params.clock),
                                         .agreed_ms = peers_wall_ms(g->params.peers, &is_sure),
                                         .purpose = purpose,
                                         .delays_logs = work == PACE_SNAPSHOTS || has_one_disk,
                                         .lasts_ms = lasts_ms};
    if (g->log.command_writes > 0) {
        pace_note_clients(&g->pace, request.now_ms, PACE_OF_LOGS, 0);
    }
    return pace_share_wait_ms(&g->pace, &request);
}
