/* One replica of one group: passes events to its Raft core, and carries out the resulting update. */
#include <stdlib.h>

#include "node/base/container.h"
#include "node/groups/internal.h"
#include "node/groups/requests/read_internal.h"
#include "node/peers/histories.h"
#include "crypto/minmax.h"

static void replica_fire(struct timer *timer) {
    struct replica *r = CONTAINER(timer, struct replica, timer);
    struct raft_event ev = {.kind = RAFT_EV_TICK};
    (void)replica_step(r, &ev);
}

static uint64_t excess(const struct groups *g, uint64_t bytes) {
    uint32_t usual = g->log.compact_bytes;
    return bytes > usual ? bytes - usual : 0;
}

static void count_log(struct replica *r, uint64_t bytes) {
    struct groups *g = r->groups;
    CHECK(g->log.bytes >= r->log_bytes && g->log.excess >= excess(g, r->log_bytes));
    g->log.bytes += bytes - r->log_bytes;
    g->log.excess += excess(g, bytes) - excess(g, r->log_bytes);
    r->log_bytes = bytes;
    if (g->log.excess > 0) {
        defer_balance_soon(g);
    }
}

void replica_leads(struct replica *r, bool leading) {
    struct groups *g = r->groups;
    if (r->group != GROUPS_ROOT) {
        if (leading) {
            g->health.led++;
        }
        if (replica_is_leader(r)) {
            g->health.led--;
        }
    }
    replica_set_role(r, leading ? REPLICA_LEADER : REPLICA_FOLLOWER);
    g->health.calm = false;
    defer_balance_soon(g);
}

struct replica *replica_new(struct groups *g, uint32_t group, const struct hard_row *hard,
                            const struct applied_row *applied, struct raft_entry **entries, size_t count, int *ret) {
    struct replica *r = calloc(1, sizeof(*r));
    if (!r) {
        *ret = ERR_NOMEM;
        return NULL;
    }

    r->groups = g;
    r->group = group;
    r->id = hard->replica;
    r->timer.fire = replica_fire;
    r->led_ms = clock_now_ms(g->params.clock);
    r->applied = applied->index;
    r->applied_term = applied->term;
    r->applied_time = (struct machine_time){applied->stamp_ms, applied->wall_ms};
    r->applied_config = applied->config;
    r->commit = applied->index;
    r->saved = applied->index;
    r->changes.floor = applied->index;
    r->missing = applied->missing;
    r->base = hard->base_index;
    r->stored_last = r->recovered = hard->base_index + count;
    STAILQ_INIT(&r->held);
    TAILQ_INIT(&r->pending);
    TAILQ_INIT(&r->reads);

    const uint64_t random = random_u64(g->params.random);
    struct raft_start start = {.self = hard->replica,
                               .timing = g->params.tuning.timing,
                               .nodes = g->nodes,
                               .stays_joint = true,
                               .hard = hard->hard,
                               .base_index = hard->base_index,
                               .base_term = hard->base_term,
                               .base_config = &hard->config,
                               .applied = applied->index,
                               .missing = applied->missing,
                               .entries = entries,
                               .entry_count = count,
                               .now_ms = clock_now_ms(g->params.clock),
                               .random = random};
    *ret = raft_new(&start, &r->raft);
    if (*ret) {
        free(r);
        return NULL;
    }

    stamps_loaded(r, r->applied_time);
    count_log(r, raft_log_bytes(r->raft));
    timer_start(g->params.timers, &r->timer, raft_wake_ms(r->raft));
    return r;
}

void replica_free(struct replica *r) {
    while (!TAILQ_EMPTY(&r->pending)) {
        pending_free(r, TAILQ_FIRST(&r->pending));
    }
    while (!TAILQ_EMPTY(&r->reads)) {
        struct read *read = TAILQ_FIRST(&r->reads);
        TAILQ_REMOVE(&r->reads, read, link);
        read_free(read);
    }
    persist_held(r, true);
    count_log(r, 0);
    change_log_restart(&r->groups->changes, &r->changes, r->applied);
    free(r->in);
    raft_free(r->raft);
    free(r);
}

bool replica_is_blank(const struct replica *r) {
    return raft_config(r->raft)->count == 0 && r->install == INSTALL_NONE;
}

void replica_op_done(struct replica *r) {
    CHECK(r->ops > 0);
    r->ops--;
    if (r->role == REPLICA_REMOVED && r->ops == 0) {
        replica_free(r);
    }
}

struct route replica_route(const struct replica *r) {
    struct raft_status status;
    const struct raft_config *config = raft_config(r->raft);
    struct route route = {.config = config->index};
    raft_status(r->raft, &status);
    route.term = status.term;
    route.leader = status.role == RAFT_LEADER ? r->groups->self : status.leader_node;
    for (uint32_t i = 0; i < config->count; i++) {
        if (config->replicas[i].flags & (RAFT_VOTER | RAFT_VOTER_OLD)) {
            route.nodes[route.count++] = config->replicas[i].node;
        }
    }
    return route;
}

/* Updates this node's route for the group from the local replica. */
void replica_learn_route(struct replica *r) {
    const struct route route = replica_route(r);
    groups_learn_route(r->groups, r->group, &route, r->groups->self);
}

static void role_changed(struct replica *r) {
    struct raft_status status;
    raft_status(r->raft, &status);
    bool leading = status.role == RAFT_LEADER;
    if (leading) {
        r->led_term = status.term;
    }

    replica_learn_route(r);
    if (leading == replica_is_leader(r)) {
        return;
    }

    replica_leads(r, leading);
    r->precedents_after = status.last;
    if (leading) {
        r->groups->params.metrics->raft_elections_won++;
    }
    if (leading && r->missing != RAFT_INTACT) {
        defer_balance(r->groups);
    }
    if (!leading) {
        r->handed_over = false;
        pending_fail(r, ERR_NOT_LEADER);
    }

    /* An earlier leader may have sent an older floor than the one up to which this replica has compacted. */
    const uint64_t base = backlog_base(r);
    r->move = (struct move){.floor = MAX(r->floor, base)};
    r->slow.replica = 0;
    outgoing_announce(r);
    r->groups->params.hooks.leader(r->groups->params.hooks.ctx, r->group, leading);
}

static void count_update(const struct replica *r, const struct raft_update *update) {
    struct metrics *m = r->groups->params.metrics;
    if (update->hard_changed && raft_hard(r->raft).vote == r->id) {
        m->raft_elections_begun++;
    }
    if (replica_is_leader(r) && update->commit > r->commit) {
        m->raft_commits++;
        m->raft_committed_entries += update->commit - r->commit;
    }
}

static void send_messages(struct replica *r, const struct raft_update *update) {
    uint64_t floor = 0;
    /* A new leader's first messages precede role_changed, which sets up its floor. They carry 0, so that the followers
     * keep their floors. */
    if (replica_is_leader(r) && !update->role_changed && update->message_count > 0) {
        floor = backlog_update_floor(r);
    }
    for (uint32_t i = 0; i < update->message_count; i++) {
        struct raft_message message = update->messages[i];
        const bool carries_floor = message.kind == RAFT_APPEND || message.kind == RAFT_HEARTBEAT;
        message.floor = carries_floor ? floor : 0;
        if (message.kind == RAFT_HEARTBEAT) {
            /* A heartbeat's own commit index ends with the follower's log. The core ignores this field, and earlier
             * releases send 0. It lets a follower judge the age of its state (contact.c). */
            message.index = MAX(r->commit, update->commit);
        }
        outgoing_message(r->groups, r->group, &message);
    }
}

static void do_update(struct replica *r, const struct raft_update *update) {
    struct groups *g = r->groups;
    count_update(r, update);
    if (update->persist_seq) {
        persist_update(r, update);
    }
    if (update->append_from) {
        stamps_appended(r, update->append_from, update->append_to);
    }
    if (update->restore) {
        replica_set_install(r, INSTALL_RESTORE);
    }

    send_messages(r, update);
    if (update->commit > r->commit) {
        r->commit = update->commit;
        r->led_ms = clock_now_ms(g->params.clock);
        pending_response_known(r);
    }

    defer_apply(r);
    if (update->config_changed || update->role_changed) {
        role_changed(r);
        defer_reconcile(r);
    }
    if (update->config_changed) {
        outgoing_announce(r);
    }

    for (uint32_t i = 0; i < update->read_count; i++) {
        read_indexed(r, &update->reads[i]);
    }
    for (uint32_t i = 0; i < update->snapshot_count; i++) {
        outgoing_snapshot(r, update->snapshot_to[i]);
    }
}

int replica_step(struct replica *r, struct raft_event *event) {
    struct groups *g = r->groups;
    CHECK(!g->step.running);
    if (r->role == REPLICA_REMOVED || g->stopped) {
        return ERR_CLOSED;
    }
    if (r->activity == REPLICA_PASSIVE && !raft_event_is_report(event->kind)) {
        return ERR_BUSY;
    }
    if (r->activity != REPLICA_PASSIVE) {
        peers_note_acting(g->params.peers, false); /* A new replica is active from its creation. */
    }

    /* Read the clock afresh. The process may have been paused, and leases and vote timeouts must not use a stale
     * time. */
    event->now_ms = clock_exact_us(g->params.clock) / 1000;
    event->random = random_u64(g->params.random);
    if (peers_slowest_sync_ms(g->params.peers) > 0) {
        event->sync_ms = disk_speed_of_quorum(g, r->group);
        event->is_slow = balance_is_slow(r, g->self);
    }
    if (event->kind == RAFT_EV_MESSAGE && event->message->kind == RAFT_TIMEOUT_NOW) {
        r->handed_over = true;
        g->balance.takeover_until_ms = event->now_ms + GROUPS_TAKEOVER_MS;
    }

    raft_nodes_set_late(g->nodes, peers_late_ms(g->params.peers));
    g->step.running = true;
    g->step.count++;
    r->steps++;
    int rc = raft_step(r->raft, event, &g->step.update);
    if (rc == ERR_NOMEM) {
        g->step.running = false;
        g->params.hooks.failed(g->params.hooks.ctx, rc, "a group ran out of memory");
        return rc;
    }

    count_log(r, raft_log_bytes(r->raft));
    do_update(r, &g->step.update);
    g->step.running = false;

    uint64_t wake = raft_wake_ms(r->raft);
    if (wake == UINT64_MAX || r->activity == REPLICA_PASSIVE) {
        timer_stop(g->params.timers, &r->timer);
    } else if (r->timer.slot == 0 || r->timer.at_ms != wake) {
        timer_start(g->params.timers, &r->timer, wake);
    }
    return rc;
}
