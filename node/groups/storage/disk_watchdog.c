/* Watches the local disk. A node whose disk has stalled must not appear reachable to its peers. */
#include "crypto/minmax.h"
#include "node/groups/internal.h"
#include "node/peers/echo.h"

#define STUCK_SYNCS 3 /* A write may wait for another, and a slow disk is uneven. */

/* Counts an outstanding disk operation. Each completion restarts the timeout (health/liveness.c). */
void watch_begin(struct groups *g, enum watch_kind kind) {
    struct watch *w = &g->watches[kind];
    if (w->under_way++ == 0) {
        w->ms = clock_now_ms(g->params.clock);
    }
}

bool groups_disk_stuck(const struct groups *g) {
    const uint32_t sync_ms = g->speed.short_writes < DISK_FAST_WRITES ? groups_sync_ms(g) : 0;
    const uint64_t slow_ms = MIN(STUCK_SYNCS * sync_ms, DISK_HUNG_MS);
    const uint64_t limit_ms[WATCHES] = {[WATCH_LOG] = MAX(GROUPS_STUCK_MS, slow_ms),
                                        [WATCH_STATE] = GROUPS_STATE_STUCK_MS,
                                        [WATCH_READS] = GROUPS_STATE_STUCK_MS};
    uint64_t now = clock_now_ms(g->params.clock);
    /* A store is lost if its files were deleted or replaced while open. Writes to it do not survive a restart. */
    if (disk_lost(g->params.disk, DISK_LOG) || disk_lost(g->params.disk, DISK_META)) {
        return true;
    }
    for (int kind = 0; kind < WATCHES; kind++) {
        const struct watch *w = &g->watches[kind];
        if (w->under_way > 0 && now > w->ms + limit_ms[kind]) {
            return true;
        }
    }
    return false;
}

uint64_t watch_longest_stall_ms(const struct groups *g) {
    uint64_t longest_ms = 0;
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        const uint64_t stalled_ms = disk_partly_stalled_ms(g->params.disk, env);
        longest_ms = MAX(longest_ms, stalled_ms);
    }
    return longest_ms;
}

enum disk_state groups_disk_state(const struct groups *g) {
    const struct disk *disk = g->params.disk;
    enum disk_state state = DISK_WORKS;
    if (disk_full(disk) || admission_refuses_data(g)) {
        state = DISK_FULL;
    }
    if (watch_longest_stall_ms(g) >= DISK_HUNG_MS || g->speed.keeps_hanging) {
        state = DISK_HUNG;
    }
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        if (disk_lost(disk, env)) {
            return DISK_LOST;
        }
    }
    return state;
}

bool groups_is_full(const struct groups *g, uint32_t node) {
    if (node == g->self) {
        return groups_disk_state(g) == DISK_FULL;
    }
    const struct peer_ping *ping = peers_last_ping(g->params.peers, node);
    return ping && ping->disk == DISK_FULL;
}

bool groups_is_unfit(const struct groups *g, uint32_t node) {
    if (node == g->self) {
        return groups_disk_state(g) != DISK_WORKS;
    }
    if (peers_link_broken_ms(g->params.peers, node) > 0) {
        return true;
    }
    const struct peer_ping *ping = peers_last_ping(g->params.peers, node);
    return ping && ping->disk != DISK_WORKS;
}
