/*
 * The local copy of the member table. It is read from the local root replica if there is one, and otherwise fetched
 * from peers with a newer epoch (gossip.c). It is kept on disk so that a restarted node knows its peers.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/swarm/internal.h"

/* A removed node delays its exit by this long, so that waiting clients learn of the removal. */
#define TABLE_LEAVE_MS 1000

/* ---- leaving ---------------------------------------------------------------------------------------------------- */

static void leave_fire(struct timer *t) {
    report_left(CONTAINER(t, struct roster, leave)->params.report);
}

/*
 * Schedules the exit of this node, which was removed from the swarm. The exit need not wait for the table to be
 * written: peers report the removal again at the next start.
 */
void table_leave(struct roster *r) {
    if (!r->gone) {
        r->gone = true;
        r->leave.fire = leave_fire;
        timer_start(r->params.timers, &r->leave, clock_now_ms(r->params.clock) + TABLE_LEAVE_MS);
        struct waiter *w;
        LIST_FOREACH(w, &r->waiters, link) {
            if (w->node_left) {
                w->node_left(w);
            }
        }
    }
}

/* ---- logging changes --------------------------------------------------------------------------------------------- */

static const char *transition_text(enum member_state from, enum member_state to) {
    switch (to) {
    case MEMBER_UP:
        return from == MEMBER_OUT        ? "is back and receives its share of the data again"
               : from == MEMBER_DRAINING ? "stays: its drain was cancelled"
                                         : "has joined";
    case MEMBER_DRAINING:
        return "is draining: its data moves to other nodes";
    case MEMBER_OUT:
        return "is out: it was unreachable for too long, and other nodes take over its data";
    case MEMBER_GONE:
        return from == MEMBER_DRAINING ? "is gone: other nodes have taken over its data"
               : from == MEMBER_JOINING
                   ? "is gone: it did not finish joining, and can join again with a new ticket and an empty directory"
                   : "is gone: it was removed";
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
    const char *became = from == row->state ? NULL : transition_text(from, row->state);
    bool moved = was && from != MEMBER_JOINING && row->state != MEMBER_GONE && strcmp(was->addr, row->addr) != 0;
    if (became) {
        log_event(r->params.log, LOG_MEMBER, LOG_FIELDS({"node", row->node}, {"epoch", row->changed}),
                  "node %" PRIu32 " (%s) %s", row->node, row->addr, became);
    }
    if (was) {
        log_maintenance(r, was, row);
    }
    if (moved) {
        log_event(r->params.log, LOG_MEMBER, LOG_FIELDS({"node", row->node}, {"epoch", row->changed}),
                  "node %" PRIu32 " changed its address to %s (was %s)", row->node, row->addr, was->addr);
    }
}

/* Nothing is logged for the first table, in which every row is new. */
static void log_changes(const struct roster *r, const struct members *old) {
    uint64_t since = members_epoch(old);
    uint32_t replicas = table_replicas(r).count, before = members_replicas(old, r->swarm.settings.replicas).count;
    if (since > 0 && replicas != before) {
        log_event(r->params.log, LOG_MEMBER, LOG_FIELDS({"replicas", replicas}),
                  "the replica count changes from %" PRIu32 " to %" PRIu32, before, replicas);
    }
    for (size_t i = 0; since > 0 && i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        const struct member *was = row->changed > since ? members_find(old, row->node) : row;
        if (was != row && (was || row->state != MEMBER_GONE)) {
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
    if (rc) {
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
    r->adopted(r);
    return 0;
}

int table_add_missing(struct members *table, const struct members *old, uint64_t epoch) {
    for (size_t i = 0; i < members_count(old); i++) {
        const struct member *row = members_at(old, i);
        if (!members_find(table, row->node)) {
            int rc = members_apply(table, row, epoch);
            if (rc) {
                return rc;
            }
        }
    }
    return 0;
}

/* ---- the root group's table -------------------------------------------------------------------------------------- */

/* Decodes the response to a QUERY_ROOT. Returns ERR_NOT_FOUND if the root group has no table yet. */
int table_take_root(const uint8_t *response, size_t size, struct members **ret_members) {
    struct page_reader page;
    struct swarm_settings settings;
    struct members *table = NULL;
    struct member row;
    uint64_t epoch;
    int rc = page_open(response, size, &page);
    rc = rc ? rc : page_root_settings(&page, &settings, &epoch);
    rc = rc ? rc : members_new(&table);
    if (rc) {
        return rc;
    }
    while (!rc) {
        rc = page_member_next(&page, &row);
        rc = rc ? rc : members_apply(table, &row, epoch);
    }
    if (rc != ERR_NOT_FOUND) {
        members_free(table);
        return rc;
    }
    *ret_members = table;
    return 0;
}

static void root_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct roster *r = ctx;
    struct members *table;
    (void)config;
    r->root_reading = false;
    if (r->state == ROSTER_STOPPED) {
        return;
    }
    if (!status && table_take_root(result, size, &table) == 0) {
        upgrade_read_root(r, result, size);
        /*
         * The root replica may be older than a corrupt local table. That table has no valid epoch, but may list members
         * that joined later, so keep those.
         */
        if (r->table_corrupt && table_add_missing(table, r->members, members_epoch(table))) {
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
    buf_init(&out, PEER_BODY_MAX);
    if (!rc) {
        members_delta_encode(r->members, r->swarm.settings.bits, r->swarm.settings.replicas, request.since_epoch, &out);
        rc = out.error;
    }
    peers_reply(call, rc, out.bytes, rc ? 0 : out.size);
    buf_release(&out);
}
