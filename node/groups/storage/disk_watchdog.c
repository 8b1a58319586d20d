/* Watches the local disk. A node whose disk has stalled must not appear reachable to its peers. */
#include "node/groups/internal.h"

/* Counts an outstanding disk operation. Each completion restarts the timeout (health/liveness.c). */
void watch_begin(struct groups *g, enum watch_kind kind) {
    struct watch *w = &g->watches[kind];
    if (w->under_way++ == 0) {
        w->ms = clock_now_ms(g->params.clock);
    }
}

bool groups_disk_stuck(const struct groups *g) {
    static const uint64_t limit_ms[WATCHES] = {
        [WATCH_LOG] = GROUPS_STUCK_MS, [WATCH_STATE] = GROUPS_STATE_STUCK_MS, [WATCH_READS] = GROUPS_STATE_STUCK_MS};
    uint64_t now = clock_now_ms(g->params.clock);
    /* A store is lost if its files were deleted or replaced while open. Writes to it do not survive a restart. */
    bool stuck = disk_lost(g->params.disk, DISK_LOG) || disk_lost(g->params.disk, DISK_META);
    for (int kind = 0; kind < WATCHES; kind++) {
        const struct watch *w = &g->watches[kind];
        stuck = stuck || (w->under_way > 0 && now > w->ms + limit_ms[kind]);
    }
    return stuck;
}

enum disk_state groups_disk_state(const struct groups *g) {
    const struct disk *d = g->params.disk;
    enum disk_state state = disk_full(d) || disk_level(d, 0) != DISK_LEVEL_NORMAL ? DISK_FULL : DISK_WORKS;
    for (enum disk_env env = 0; env < DISK_ENVS && state != DISK_LOST; env++) {
        state = disk_stalled_ms(d, env) >= DISK_HUNG_MS ? DISK_HUNG : state;
        state = disk_lost(d, env) ? DISK_LOST : state;
    }
    return state;
}

bool groups_is_unfit(const struct groups *g, uint32_t node) {
    if (node == g->self) {
        return groups_disk_state(g) != DISK_WORKS;
    }
    const struct peer_ping *ping = peers_last_ping(g->params.peers, node);
    return ping && ping->disk != DISK_WORKS;
}
