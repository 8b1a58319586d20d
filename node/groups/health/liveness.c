/* Passes the reachability of nodes on to the groups. The pings between two nodes replace the heartbeats of all groups
 * that they share.
 *
 * A node that misses its pings while its sessions stay open (peers_only_timed_out) has lost no messages and no state.
 * It is often just short of CPU, and returns soon. A thousand simultaneous elections would overload the other nodes and
 * cause further suspected failures. The groups are therefore notified a few at a time. Leaders check whether they still
 * have a quorum. Followers keep waiting for a while, unless they receive a client's request (liveness_wanted) or a vote
 * request. When the node returns, groups that did not change exchange nothing. If a session breaks, in contrast, all
 * groups are notified at once.
 *
 * Safety does not depend on any of this. Trusting a leader only delays elections. A leader still needs responses from a
 * quorum in its term for each commit and each read (Raft thesis §6.4), or else a read lease. The lease is shorter than
 * the time for which those followers refuse to vote (raft_timing.lease_ms), regardless of any liveness timeout.
 *
 * A follower that trusts a node that no longer leads could stay idle forever. Each node therefore periodically sends
 * every peer the list of their shared groups that it leads, and a follower whose group is missing wakes up. */
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/groups/internal.h"

#define SUSPICION_GROUPS 16      /* Groups notified in one batch. */
#define SUSPICION_PACE_MS 10     /* Pause between batches. */
#define SUSPICION_WAIT_MS 2500   /* Time for which an unused group waits for a leader whose sessions are still open. */
#define SUSPICION_RECHECK_MS 500 /* Interval at which waiting groups are rechecked. */
#define SUSPICION_LATE_MAX_MS 100
#define SUSPICION_LATE_FACTOR 4 /* The pause also grows by this multiple of the timer's lateness. */

static void notify_replica(struct replica *r, uint32_t node, bool alive, bool stayed) {
    struct raft_event ev = {.kind = RAFT_EV_NODE, .liveness = {.node = node, .alive = alive, .stayed = stayed}};
    (void)replica_step(r, &ev);
}

/* Notifies the local leaders that a node is reachable. Followers need no such event. */
static void notify_leaders(struct groups *g, uint32_t node, bool stayed) {
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        if (replica_is_leader(g->replicas[i])) {
            notify_replica(g->replicas[i], node, true, stayed);
        }
    }
}

/* ---- suspected failures ------------------------------------------------------------------------------------------ */

static bool leader_is_suspected(const struct replica *r) {
    struct raft_status status;
    raft_status(r->raft, &status);
    return status.leader_node != 0 && status.leader_node != r->groups->self &&
           !raft_nodes_alive(r->groups->nodes, status.leader_node);
}

/* Returns whether followers should still wait for a suspected node. One whose sessions are open usually returns
 * soon. */
static bool may_return(const struct groups *g, uint32_t node) {
    return peers_only_timed_out(g->params.peers, node) &&
           clock_now_ms(g->params.clock) < raft_nodes_since_ms(g->nodes, node) + SUSPICION_WAIT_MS;
}

static void notify_follower(struct replica *r) {
    struct raft_status status;
    raft_status(r->raft, &status);
    notify_replica(r, status.leader_node, false, false);
}

static void notify_suspicions(struct replica *r) {
    struct groups *g = r->groups;
    struct raft_status status;
    raft_status(r->raft, &status);
    if (!replica_is_leader(r)) {
        if (!leader_is_suspected(r)) {
            return;
        }
        if (may_return(g, status.leader_node)) {
            g->suspicion.rescan = true;
        } else {
            notify_follower(r);
        }
        return;
    }

    for (uint32_t i = 0; i < status.progress_count && replica_is_leader(r); i++) {
        if (!raft_nodes_alive(g->nodes, status.progress[i].node)) {
            notify_replica(r, status.progress[i].node, false,
                           peers_only_timed_out(g->params.peers, status.progress[i].node));
        }
    }
}

void liveness_wanted(struct replica *r) {
    if (leader_is_suspected(r)) {
        notify_follower(r);
    }
}

static void suspicion_scan_begin(struct groups *g, uint64_t at_ms) {
    bool under_way = g->suspicion.timer.slot != 0 && g->suspicion.timer.at_ms <= at_ms;
    g->suspicion.left = g->count;
    g->suspicion.rescan = false;
    if (g->running && !g->stopped && !under_way) {
        timer_start(g->params.timers, &g->suspicion.timer, at_ms);
    }
}

void liveness_suspicion_fire(struct timer *timer) {
    struct groups *g = CONTAINER(timer, struct groups, suspicion.timer);
    uint64_t now = clock_now_ms(g->params.clock);
    uint64_t late_ms = MIN(now - timer->at_ms, SUSPICION_LATE_MAX_MS);
    uint32_t notified = 0;
    while (g->running && g->suspicion.left > 0 && notified < SUSPICION_GROUPS) {
        struct replica *r = g->replicas[g->suspicion.group];
        g->suspicion.group = (g->suspicion.group + 1) % g->count;
        if (r) {
            notify_suspicions(r);
            notified++;
        }
        g->suspicion.left--;
    }
    if (g->suspicion.left > 0) {
        timer_start(g->params.timers, &g->suspicion.timer, now + SUSPICION_PACE_MS + SUSPICION_LATE_FACTOR * late_ms);
    } else if (g->suspicion.rescan) {
        suspicion_scan_begin(g, now + SUSPICION_RECHECK_MS);
    }
}

void groups_peer_alive(struct groups *g, uint32_t node) {
    g->health.calm = false;
    int rc = raft_nodes_set(g->nodes, node, true, clock_now_ms(g->params.clock));
    CHECK(rc == 0); /* The table is bounded by MEMBERS_MAX. */
    notify_leaders(g, node, peers_only_timed_out(g->params.peers, node));
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        if (g->replicas[i] && roles_places_learner(g, i, node)) {
            defer_reconcile(g->replicas[i]);
        }
    }
    defer_reconcile_soon(g);
    defer_balance_soon(g);
}

/* Notifies every group of a broken session. Messages may be lost, and the node may return at once without its
 * leaderships. */
static void notify_broken(struct groups *g, uint32_t node) {
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        if (g->replicas[i]) {
            notify_replica(g->replicas[i], node, false, false);
        }
    }
}

void groups_peer_suspected(struct groups *g, uint32_t node, uint64_t contact_ms) {
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        if (g->replicas[i]) {
            contact_note_current(g->replicas[i]);
        }
    }
    g->liveness.suspected_ms = clock_now_ms(g->params.clock);
    g->health.calm = false;
    int rc = raft_nodes_set(g->nodes, node, false, contact_ms);
    CHECK(rc == 0);
    if (peers_only_timed_out(g->params.peers, node)) {
        suspicion_scan_begin(g, clock_now_ms(g->params.clock));
    } else {
        notify_broken(g, node);
    }
    calls_peer_suspected(g, node);
}

void groups_peer_opened(struct groups *g, uint32_t node) {
    if (!g->running) {
        return;
    }
    outgoing_announce_all(g, node);
    route_relay_send_all(g, node);
    route_relay_request(g, node); /* The routes may have arrived before this node was running. */
    if (raft_nodes_alive(g->nodes, node)) {
        notify_leaders(g, node, false); /* Makes leaders resend messages that were dropped without a session. */
    }
    missing_chunks_send(g, node);
    defer_reconcile_soon(g);
    defer_balance_soon(g);
}

void groups_peer_lost(struct groups *g, uint32_t node) {
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (replica_is_leader(r)) {
            struct raft_event ev = {.kind = RAFT_EV_UNREACHABLE, .node = node};
            (void)replica_step(r, &ev);
        }
    }
}

/* ---- required peers ---------------------------------------------------------------------------------------------- */

static void need_group(const struct groups *g, uint32_t group) {
    const struct replica *r = g->replicas[group];
    const uint32_t *placed = NULL;
    unsigned count = groups_placed(g, group, &placed);
    for (unsigned i = 0; i < count; i++) {
        peers_need(g->params.peers, placed[i]);
    }
    for (uint32_t i = 0; r && i < raft_config(r->raft)->count; i++) {
        peers_need(g->params.peers, raft_config(r->raft)->replicas[i].node);
    }
}

/* Returns whether the replica is passive, and its configuration is empty or includes a node that is gone. It may then
 * need the confirmation of a majority of the members, or of all (passive.c). */
static bool awaits_members(const struct replica *r) {
    const struct raft_config *config = raft_config(r->raft);
    if (r->activity != REPLICA_PASSIVE) {
        return false;
    }
    for (uint32_t i = 0; i < config->count; i++) {
        if (groups_is_gone(r->groups, config->replicas[i].node)) {
            return true;
        }
    }
    return config->count == 0;
}

/* A node needs the nodes of every group that it serves or should serve. The root group observes all members, so its
 * nodes need every member, and every member needs them. */
void groups_update_required_peers(struct groups *g) {
    const uint32_t *observers = NULL;
    if (!g->running || g->liveness.needs_steps == g->step.count) {
        return;
    }
    bool needs_all = g->replicas[GROUPS_ROOT] || groups_places(g, GROUPS_ROOT, g->self);
    unsigned observer_count = groups_placed(g, GROUPS_ROOT, &observers);
    g->liveness.needs_steps = g->step.count;
    peers_set_observers(g->params.peers, observers, observer_count);

    peers_need_none(g->params.peers);
    need_group(g, GROUPS_ROOT);
    for (uint32_t i = 0; !needs_all && i < g->count; i++) {
        if (g->replicas[i] || groups_places(g, i, g->self)) {
            need_group(g, i);
            needs_all = g->replicas[i] && awaits_members(g->replicas[i]);
        }
    }
    for (size_t i = 0; needs_all && g->members && i < members_count(g->members); i++) {
        peers_need(g->params.peers, members_at(g->members, i)->node);
    }
}

/* ---- the local disk ---------------------------------------------------------------------------------------------- */

/* Records the completion of a disk operation. If that ends a stall, resends the messages that were suppressed during it
 * (see outgoing_message and missing_chunks_send). */
void liveness_watch_end(struct groups *g, enum watch_kind kind) {
    struct watch *watch = &g->watches[kind];
    bool was_stuck = groups_disk_stuck(g);
    CHECK(watch->under_way > 0);
    if (kind == WATCH_LOG && !g->stopped) {
        disk_speed_note_write(g);
    }
    watch->under_way--;
    watch->ms = clock_now_ms(g->params.clock);
    bool works_again = was_stuck && !groups_disk_stuck(g);
    if (!works_again || !g->members) {
        return;
    }
    for (size_t i = 0; !g->stopped && i < members_count(g->members); i++) {
        uint32_t node = members_at(g->members, i)->node;
        if (raft_nodes_alive(g->nodes, node)) {
            notify_leaders(g, node, false);
        }
        missing_chunks_send(g, node);
    }
}

/* ---- lists of led groups ----------------------------------------------------------------------------------------- */

static void report_led(struct groups *g, uint32_t node, struct buf *out) {
    struct led_batch batch;
    peer_led_begin(&batch, out, 0);
    for (uint32_t i = 0; i < g->count; i++) {
        const struct replica *r = g->replicas[i];
        if (!replica_is_leader(r) || r->activity == REPLICA_PASSIVE ||
            !raft_config_find_node(raft_config(r->raft), node)) {
            continue;
        }
        uint64_t term = raft_hard(r->raft).term;
        if (!peer_led_add(&batch, i, term)) {
            peer_led_end(&batch, i - 1);
            peer_led_begin(&batch, out, i);
            bool added = peer_led_add(&batch, i, term);
            CHECK(added);
        }
    }
    peer_led_end(&batch, g->count - 1);
}

void liveness_led_list_fire(struct timer *timer) {
    struct groups *g = CONTAINER(timer, struct groups, liveness.led_list_timer);
    bool stuck = groups_disk_stuck(g);
    for (size_t i = 0; g->members && !stuck && i < members_count(g->members); i++) {
        uint32_t node = members_at(g->members, i)->node;
        if (node == g->self) {
            continue;
        }
        struct buf *out = peers_control(g->params.peers, node);
        if (out) {
            report_led(g, node, out);
        }
    }
    timer_start(g->params.timers, &g->liveness.led_list_timer, clock_now_ms(g->params.clock) + GROUPS_LED_LIST_MS);
}

/* Wakes a follower that trusts `from` as its leader, if the list from that node lacks the group or has an older term. A
 * leader's messages precede the list that includes its group, because both use the same session. */
static void wake_if_unled(struct replica *r, uint32_t from, uint64_t reported_term) {
    if (raft_trusted(r->raft) == from && reported_term < raft_hard(r->raft).term) {
        struct raft_event ev = {.kind = RAFT_EV_NODE, .liveness = {.node = from, .alive = false}};
        (void)replica_step(r, &ev);
    }
}

void groups_receive_led(struct groups *g, uint32_t from, const uint8_t *frame, size_t size) {
    struct led_reader rows;
    uint32_t group = 0;
    uint64_t term = 0;
    if (!g->running || g->stopped) {
        return;
    }
    if (peer_led_open(frame, size, &rows) != 0) {
        return;
    }

    bool more = peer_led_next(&rows, &group, &term) == 0;
    for (uint32_t i = rows.first; i < g->count && i <= rows.last; i++) {
        const bool listed = more && group == i;
        if (g->replicas[i]) {
            wake_if_unled(g->replicas[i], from, listed ? term : 0);
        }
        if (listed) {
            groups_led_elsewhere(g, i, from);
            more = peer_led_next(&rows, &group, &term) == 0;
        }
    }
}
