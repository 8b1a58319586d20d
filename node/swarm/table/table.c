/*
 * The local copy of the member table. It is read from the local root replica if there is one, and otherwise fetched
 * from peers with a newer epoch (gossip.c). It is kept on disk so that a restarted node knows its peers.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/swarm/internal.h"

/* A removed node delays its exit by this long, so that waiting clients learn of the removal. */
#define TABLE_LEAVE_MS 1000

/* ---- leaving ---------------------------------------------------------------------------------------------------- */

static void leave_fire(struct timer *timer) {
    report_left(CONTAINER(timer, struct roster, leave)->params.report);
}

/*
 * Schedules the exit of this node, which was removed from the swarm. The exit need not wait for the table to be
 * written: peers report the removal again at the next start.
 */
void table_leave(struct roster *r) {
    if (r->gone) {
        return;
    }
    r->gone = true;
    r->leave.fire = leave_fire;
    timer_start(r->params.timers, &r->leave, clock_now_ms(r->params.clock) + TABLE_LEAVE_MS);
    struct waiter *waiter;
    LIST_FOREACH(waiter, &r->waiters, link) {
        if (waiter->node_left) {
            waiter->node_left(waiter);
        }
    }
}

/* ---- logging changes --------------------------------------------------------------------------------------------- */

static const char *transition_text(enum member_state from, enum member_state to) {
    if (from == to) {
        return NULL;
    }
    switch (to) {
    case MEMBER_UP:
        if (from == MEMBER_OUT) {
            return "is back and receives its share of the data again";
        }
        if (from == MEMBER_DRAINING) {
            return "stays: its drain was cancelled";
        }
        return "has joined";
    case MEMBER_DRAINING:
        return "is draining: its data moves to other nodes";
    case MEMBER_OUT:
        return "is out: it was unreachable or did no work for too long, and other nodes take over its data";
    case MEMBER_GONE:
        if (from == MEMBER_DRAINING) {
            return "is gone: other nodes have taken over its data";
        }
        if (from == MEMBER_JOINING) {
            return "is gone: it did not finish joining, and can join again with a new ticket and an empty directory";
        }
        return "is gone: it was removed";
    default:
        return NULL;
    }
}

static void log_maintenance(const struct roster *r, const struct member *was, const struct member *row) {
    char span[TIME_SPAN_SIZE];
    if (was->away_until_ms == row->away_until_ms || row->state != MEMBER_UP) {
        return;
    }
    time_span_format((int64_t)row->away_for_ms, span);
    if (row->away_until_ms > 0) {
        log_event(r->params.log, LOG_MEMBER, LOG_FIELDS({"node", row->node}, {"lasts_ms", row->away_for_ms}),
                  "node %" PRIu32 " is in maintenance for %s: it will not be marked out in that time", row->node, span);
    } else {
        log_event(r->params.log, LOG_MEMBER, LOG_FIELDS({"node", row->node}),
                  "maintenance of node %" PRIu32 " has ended", row->node);
    }
}

static void log_change(const struct roster *r, const struct member *was, const struct member *row) {
    enum member_state from = was ? was->state : MEMBER_JOINING;
    const char *became = transition_text(from, row->state);
    bool moved = was && from != MEMBER_JOINING && row->state != MEMBER_GONE && strcmp(was->addr, row->addr) != 0;
    if (became) {
        log_event(r->params.log, LOG_MEMBER, LOG_FIELDS({"node", row->node}, {"epoch", row->changed}),
                  "node %" PRIu32 " (%s) %s", row->node, row->addr, became);
    }
    if (was) {
        log_maintenance(r, was, row);
    }
    if (row->role != (was ? was->role : MEMBER_STEADY)) {
        log_event(r->params.log, LOG_MEMBER, LOG_FIELDS({"node", row->node}, {"epoch", row->changed}),
                  "node %" PRIu32 " has the role %s", row->node, member_role_name(row->role));
    }
    if (moved) {
        log_event(r->params.log, LOG_MEMBER, LOG_FIELDS({"node", row->node}, {"epoch", row->changed}),
                  "node %" PRIu32 " changed its address to %s (was %s)", row->node, row->addr, was->addr);
    }
}

/* Nothing is logged for the first table, in which every row is new. */
static void log_changes(const struct roster *r, const struct members *old) {
    uint64_t since = members_epoch(old);
    if (since == 0) {
        return;
    }

    uint32_t replicas = table_replicas(r).count, before = members_replicas(old, r->swarm.settings.replicas).count;
    if (replicas != before) {
        log_event(r->params.log, LOG_MEMBER, LOG_FIELDS({"replicas", replicas}),
                  "the replica count changes from %" PRIu32 " to %" PRIu32, before, replicas);
    }
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        if (row->changed <= since) {
            continue;
        }
        const struct member *was = members_find(old, row->node);
        if (was || row->state != MEMBER_GONE) {
            log_change(r, was, row);
        }
    }
}

/* ---- adopting a newer table -------------------------------------------------------------------------------------- */

int table_adopt(struct roster *r, struct members *table) {
    struct members *old = r->members;
    struct placement *placed = NULL, *before = r->placement;
    uint64_t since = members_epoch(old);
    if (r->gone || members_epoch(table) <= since) {
        members_free(table);
        return 0;
    }

    uint32_t replicas = members_replicas(table, r->swarm.settings.replicas).count;
    int rc = placement_new(table, r->swarm.settings.bits, replicas, &placed);
    if (rc != 0) {
        members_free(table);
        return rc;
    }

    r->members = table;
    r->placement = placed;
    if (!before || !placement_same(before, placed)) {
        r->placed_epoch = members_epoch(table);
    }
    if (r->state >= ROSTER_STARTING) {
        peers_set_members(r->params.peers, table);
        groups_set_placement(r->params.groups, table, placed);
    }
    log_changes(r, old);
    members_free(old);
    placement_free(before);

    table_save(r, table, since);
    if (r->table_corrupt) {
        r->table_corrupt = 0;
        corruption_repaired(r->params.corruption, CORRUPTION_LOCAL, "the local member table is repaired");
    }

    const struct member *self = members_find(table, r->swarm.self);
    if (self && self->state == MEMBER_GONE) {
        table_leave(r);
        return 0;
    }
    roster_table_adopted(r);
    return 0;
}

int table_add_missing(struct members *table, const struct members *old, uint64_t epoch) {
    for (size_t i = 0; i < members_count(old); i++) {
        const struct member *row = members_at(old, i);
        if (!members_find(table, row->node)) {
            TRY(members_apply(table, row, epoch));
        }
    }
    return 0;
}

/* ---- the root group's table -------------------------------------------------------------------------------------- */

/* Returns ERR_NOT_FOUND after the last row. */
static int apply_page(struct page_reader *page, uint64_t epoch, struct members *table) {
    for (;;) {
        struct member row;
        TRY(page_member_next(page, &row));
        TRY(members_apply(table, &row, epoch));
    }
}

/* Decodes the response to a QUERY_ROOT. Returns ERR_NOT_FOUND if the root group has no table yet. */
int table_take_root(const uint8_t *response, size_t size, struct members **ret_members) {
    struct page_reader page;
    struct swarm_settings settings;
    struct members *table = NULL;
    uint64_t epoch;
    TRY(page_open(response, size, &page));
    TRY(page_root_settings(&page, &settings, &epoch));
    TRY(members_new(&table));
    int rc = apply_page(&page, epoch, table);
    if (rc != ERR_NOT_FOUND) {
        members_free(table);
        return rc;
    }
    *ret_members = table;
    return 0;
}

static void root_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct roster *r = ctx;
    struct members *table = NULL;
    (void)config;
    CHECK(r->root_reading);
    r->root_reading = false;
    if (r->state == ROSTER_STOPPED) {
        return;
    }

    if (status == 0 && table_take_root(result, size, &table) == 0) {
        upgrade_read_root(r, result, size);
        /*
         * The root replica may be older than a corrupt local table. That table has no valid epoch, but may list members
         * that joined later, so keep those.
         */
        if (r->table_corrupt > 0) {
            status = table_add_missing(table, r->members, members_epoch(table));
        }
        if (status != 0) {
            members_free(table);
        } else {
            (void)table_adopt(r, table);
        }
    }

    if (r->root_stale) {
        roster_root_changed(r);
    }
}

void roster_root_changed(struct roster *r) {
    const struct query query = {.kind = QUERY_ROOT};
    r->root_stale = r->root_reading;
    if (r->root_reading) {
        return;
    }
    r->root_reading = true;
    groups_query_local(r->params.groups, GROUPS_ROOT, &query, root_read, r);
}

void table_query_root(struct roster *r, groups_cb *cb, void *ctx) {
    const struct query query = {.kind = QUERY_ROOT};
    groups_query(r->params.groups, GROUPS_ROOT, &query, ROSTER_ROOT_MS, cb, ctx);
}

/* ---- serving peers ----------------------------------------------------------------------------------------------- */

void table_serve(struct roster *r, struct peers_call *call, const uint8_t *body, size_t size) {
    struct members_request request;
    struct buf out;
    int rc = members_request_decode(body, size, &request);
    if (rc != 0) {
        peers_reply(call, rc, NULL, 0);
        return;
    }
    buf_init(&out, PEER_BODY_MAX);
    members_delta_encode(r->members, r->swarm.settings.bits, r->swarm.settings.replicas, request.since_epoch, &out);
    roster_reply(call, out.error, &out);
    buf_release(&out);
}
