/* Checks the disk, the node's address and the swarm's health once a second, and logs the changes. */
#include <string.h>

#include "crypto/majority.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/runtime/internal.h"

#define CHECK_INTERVAL_MS 1000

static bool lists_self(const struct node *n, const uint32_t *nodes, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        if (nodes[i] == n->swarm.self) {
            return true;
        }
    }
    return false;
}

static bool awaits_vote(const struct node *n, uint32_t group) {
    const struct route *route = groups_route(n->groups, group);
    const uint32_t *placed = NULL;
    const unsigned count = groups_placed(n->groups, group, &placed);
    return lists_self(n, placed, count) && !lists_self(n, route->nodes, route->count);
}

static bool takes_part(const struct node *n, uint32_t node) {
    if (node == roster_self(n->roster)) {
        return !roster_awaits_rebuild(n->roster);
    }
    return !peers_suspected(n->peers, node) && !peers_lost_writes(n->peers, node);
}

static void count_copies(void *ctx, struct monitor_copies *out) {
    const struct node *n = ctx;
    for (uint32_t group = 0; group < groups_count(n->groups); group++) {
        const struct route *route = groups_route(n->groups, group);
        unsigned reachable = 0;
        for (unsigned i = 0; i < route->count; i++) {
            if (takes_part(n, route->nodes[i])) {
                reachable++;
            }
        }
        bool lacks_quorum = route->count > 0 && !is_majority(reachable, route->count);
        if (group == GROUPS_ROOT) {
            out->root_unled = lacks_quorum;
        } else {
            if (reachable < route->count) {
                out->arcs[reachable][route->count]++;
            }
            if (lacks_quorum) {
                out->unled++;
            }
            if (awaits_vote(n, group)) {
                out->awaited++;
            }
        }
    }
}

static void check_address(struct node *n) {
    const char *addr = own_address_check(&n->address, n->own.addr);
    if (!addr) {
        return;
    }
    memset(n->own.addr, 0, sizeof(n->own.addr));
    memcpy(n->own.addr, addr, strlen(addr));
    roster_readdress(n->roster, addr);
}

static bool should_be_running(const struct member *row) {
    return row->state == MEMBER_UP || row->state == MEMBER_DRAINING;
}

static void count_others(const struct node *n, struct monitor_view *out) {
    const struct members *table = roster_members(n->roster);
    const struct member *self = members_find(table, n->swarm.self);
    out->leaves = self && (self->state == MEMBER_DRAINING || self->state == MEMBER_GONE);
    for (size_t i = 0; i < members_count(table); i++) {
        const struct member *row = members_at(table, i);
        if (row->node != n->swarm.self && should_be_running(row)) {
            out->others++;
            if (!peers_suspected(n->peers, row->node)) {
                out->heard++;
            }
        }
    }
}

static void count_failures(const struct node *n, uint64_t out[METRIC_RESULTS]) {
    static const int causes[] = {ERR_UNAVAILABLE, ERR_TIMEOUT, ERR_BUSY,    ERR_UNREACHABLE, ERR_NO_SPACE,
                                 ERR_NOMEM,       ERR_IO,      ERR_CORRUPT, ERR_DAMAGED,     ERR_NO_FILES};
    for (size_t i = 0; i < COUNT_OF(causes); i++) {
        unsigned result = metric_result(causes[i]);
        for (size_t kind = 0; kind < COUNT_OF(n->metrics.operations); kind++) {
            out[result] += n->metrics.operations[kind][result];
        }
    }
}

static void check_fire(struct timer *timer) {
    struct node *n = CONTAINER(timer, struct node, look);
    struct monitor_view view = {.now_ms = clock_now_ms(n->params.clock),
                                .missing = chunks_are_missing(n->chunks, GROUPS_ROOT),
                                .chunks = n->metrics.chunks_repaired,
                                .chunks_bytes = n->metrics.chunks_repaired_bytes,
                                .given = n->metrics.snapshots_sent,
                                .taken = n->metrics.snapshots_installed};
    count_others(n, &view);
    count_failures(n, view.failed);
    log_flush_suppressed(n->params.log);
    disks_check(n);
    store_damage_check(n);
    journal_loss_check(n);
    check_address(n);
    monitor_check(&n->monitor, &view);
    timer_start(&n->timers, &n->look, view.now_ms + CHECK_INTERVAL_MS);
}

void periodic_check_unreachable(struct node *n, uint32_t node, uint64_t since_ms, bool closed) {
    const struct member *row = members_find(roster_members(n->roster), node);
    monitor_unreachable(&n->monitor, node, since_ms, closed);
    monitor_set_maintenance(&n->monitor, node, row && row->away_until_ms > 0);
}

/* Starts the monitor's timeout for each member that should be running but is unreachable, and drops removed members. */
void periodic_check_members(struct node *n) {
    const struct members *table = roster_members(n->roster);
    uint64_t now = clock_now_ms(n->params.clock);
    if (n->state != NODE_RUNNING) {
        return;
    }
    for (size_t i = 0; i < members_count(table); i++) {
        const struct member *row = members_at(table, i);
        if (row->state == MEMBER_GONE) {
            monitor_forget(&n->monitor, row->node);
        } else if (should_be_running(row) && peers_suspected(n->peers, row->node)) {
            periodic_check_unreachable(n, row->node, now, false);
        }
    }
}

void periodic_check_init(struct node *n) {
    n->metrics.start_time_seconds = clock_wall_ms(n->params.clock) / 1000;
    monitor_init(&n->monitor, n->params.log, count_copies, n);
}

/* A start writes too, and can wait for free space before the node runs. */
static void booting_fire(struct timer *timer) {
    struct node *n = CONTAINER(timer, struct node, look);
    disks_note_wait(n);
    periodic_check_while_booting(n);
}

void periodic_check_while_booting(struct node *n) {
    n->look.fire = booting_fire;
    timer_start(&n->timers, &n->look, clock_now_ms(n->params.clock) + CHECK_INTERVAL_MS);
}

void periodic_check_start(struct node *n) {
    n->look.fire = check_fire;
    periodic_check_members(n);
    check_fire(&n->look);
}
