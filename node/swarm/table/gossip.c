/*
 * The peers' reports about the member table.
 *
 * The table determines this node's peers, the placement of all data, and whether this node is a member at all. A table
 * that does not come from the local root replica is therefore adopted only when two members report identical changes,
 * or when only one member can know it. That tolerates one member that reports a false table.
 *
 *   a ping shows a newer epoch ──fetch──▶ first report ──fetch from a node placed in the root group──▶ second report
 *     ──▶ adopted and written to disk
 *
 * A young swarm has its root group on its first node only. The second report could then come only from a node that the
 * new table itself admits. So this node queries all members that it knows. If the reporter states that it is the root
 * group's only voter, and all others that they hold no root replica, one report suffices.
 *
 * A node that was down while all but one of its known members left the swarm gets no second report; see rejoin.c.
 *
 * A removal notice is a report too. A removed member receives one from every node that it dials.
 */
#include <inttypes.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/swarm/internal.h"
#include "node/swarm/rescue/rivals_internal.h"

#define REPORTS_NEEDED 2
#define GOSSIP_PULL_MS 2000           /* timeout for a delta of the table, or a query about the root group */
#define GOSSIP_EPOCH_STEP 1000        /* an unconfirmed report that is further ahead is logged */
#define GOSSIP_EPOCH_MAX (1ull << 48) /* a change every millisecond for 8,900 years */

/* ---- fetching ---------------------------------------------------------------------------------------------------- */

static void pull_response(void *ctx, int status, const uint8_t *body, size_t size);

static void pull_from(struct roster *r, uint32_t from) {
    struct table_pull *pull = NULL;
    struct buf body;
    for (uint32_t i = 0; i < TABLE_PULLS; i++) {
        if (r->gossip.pulls[i].from == from) {
            return;
        }
        if (r->gossip.pulls[i].from == 0) {
            pull = &r->gossip.pulls[i];
        }
    }
    if (!pull) {
        return;
    }

    *pull = (struct table_pull){.roster = r, .from = from};
    buf_init(&body, PEER_BODY_MAX);
    members_request_encode(&(const struct members_request){members_epoch(r->members)}, &body);
    peers_request(r->params.peers, from, LANE_CONTROL, OP_MEMBERS, &body, GOSSIP_PULL_MS, pull_response, pull);
    buf_release(&body);
}

/* ---- the number of reports needed -------------------------------------------------------------------------------- */

static uint32_t other_members(const struct roster *r) {
    uint32_t others = 0;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        if (member->node != r->swarm.self && member->state != MEMBER_GONE) {
            others++;
        }
    }
    return others;
}

static bool votes_in_root(const struct roster *r) {
    struct groups_info info;
    groups_info(r->params.groups, GROUPS_ROOT, &info);
    if (!info.here) {
        return false;
    }
    const struct raft_replica *row = raft_config_find(&info.committed, info.replica);
    return row && (row->flags & (RAFT_VOTER | RAFT_VOTER_OLD)) != 0;
}

/*
 * With a single other member, one report suffices, unless this node votes in the root group. Nothing is committed
 * without it then, so a table that its replica does not have is false, and the result is UINT32_MAX.
 */
uint32_t gossip_reports_needed(const struct roster *r) {
    uint32_t others = other_members(r);
    if (others >= REPORTS_NEEDED) {
        return REPORTS_NEEDED;
    }
    if (r->state == ROSTER_RUNNING && votes_in_root(r)) {
        return UINT32_MAX;
    }
    return 1;
}

/* If the placement puts the root group on this one node, no other node can confirm its report. */
static bool alone_with_root(const struct roster *r, uint32_t node) {
    const uint32_t *nodes = NULL;
    return groups_placed(r->params.groups, GROUPS_ROOT, &nodes) == 1 && nodes[0] == node;
}

/* ---- a root group with a single voter ---------------------------------------------------------------------------- */

static bool is_alone_in(const struct raft_config *config, uint32_t node) {
    uint32_t voters = 0;
    bool votes = false;
    for (uint32_t i = 0; i < config->count; i++) {
        if (config->replicas[i].flags & (RAFT_VOTER | RAFT_VOTER_OLD)) {
            voters++;
            votes = votes || config->replicas[i].node == node;
        }
    }
    return votes && voters == 1;
}

static bool sole_known(const struct roster *r, uint32_t node) {
    const struct sole_root *s = &r->gossip.sole;
    return s->node == node && s->waiting == 0 && s->alone && s->epoch == members_epoch(r->members);
}

static void sole_response(void *ctx, int status, const uint8_t *body, size_t size) {
    struct sole_requested *requested = ctx;
    struct roster *r = requested->owner;
    struct sole_root *s = &r->gossip.sole;
    struct replica_response response;
    bool valid = status == 0 && replica_response_decode(body, size, &response) == 0;
    bool fits;
    if (requested->node == s->node) {
        fits = valid && is_alone_in(&response.config, s->node);
    } else {
        fits = status == ERR_MOVED || (valid && response.config.count == 0);
    }
    s->alone = s->alone && fits;

    CHECK(s->waiting > 0);
    s->waiting--;
    if (sole_known(r, s->node) && r->state != ROSTER_STOPPED) {
        pull_from(r, s->node); /* its report alone suffices now */
    }
}

/* Runs one such query at a time. All members must be reachable, because any of them might know otherwise. A node with
 * distant members leaves it to the nodes placed in the root group, and takes its second report from them. */
static void query_sole_voter(struct roster *r, uint32_t node) {
    struct sole_root *s = &r->gossip.sole;
    const struct replica_request req = {.group = GROUPS_ROOT, .replica = 1};
    uint32_t count = 0;
    struct groups_info info;
    groups_info(r->params.groups, GROUPS_ROOT, &info);
    if (s->waiting > 0 || r->state != ROSTER_RUNNING) {
        return;
    }
    if (info.config.count > 0) {
        return; /* The local root replica knows the voters. */
    }
    if (other_members(r) > TABLE_SOLE_REQUESTED || peers_view_is_partial(r->params.peers)) {
        return;
    }
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        if (member->node == r->swarm.self || member->state == MEMBER_GONE) {
            continue;
        }
        if (!peers_alive(r->params.peers, member->node)) {
            return;
        }
        s->requested[count++] = (struct sole_requested){.owner = r, .node = member->node};
    }

    s->node = node;
    s->epoch = members_epoch(r->members);
    s->alone = true;
    s->waiting = count;

    struct buf body;
    buf_init(&body, PEER_BODY_MAX);
    replica_request_encode(&req, &body);
    for (uint32_t i = 0; i < count; i++) {
        peers_request(r->params.peers, s->requested[i].node, LANE_CONTROL, OP_REPLICA_QUERY, &body, GOSSIP_PULL_MS,
                      sole_response, &s->requested[i]);
    }
    buf_release(&body);
}

/* ---- the table --------------------------------------------------------------------------------------------------- */

static int digest_of_changes(const struct roster *r, const struct members *table, struct digest *out) {
    uint64_t since = members_epoch(r->members);
    struct buf rows;
    buf_init(&rows, PEER_BODY_MAX);
    for (size_t i = 0; i < members_count(table); i++) {
        const struct member *row = members_at(table, i);
        if (row->changed > since) {
            member_row_encode(row, &rows);
        }
    }
    if (!rows.error) {
        digest_of(rows.bytes, rows.size, out);
    }
    int rc = rows.error;
    buf_release(&rows);
    return rc;
}

/* Records a report, and returns the number of distinct nodes that have made the same one, including its sender. */
static uint32_t count_reports(struct table_reports *reports, const struct table_report *reported) {
    uint32_t count = 1, slot = reports->next % TABLE_REPORTS;
    for (uint32_t i = 0; i < TABLE_REPORTS; i++) {
        const struct table_report *other = &reports->gossip[i];
        bool same = other->node != 0 && other->since == reported->since && other->epoch == reported->epoch &&
                    digest_equal(&other->news, &reported->news);
        if (other->node == reported->node) {
            slot = i; /* A node's report replaces its earlier one. */
        } else if (same) {
            count++;
        }
    }

    if (slot == reports->next % TABLE_REPORTS) {
        reports->next++;
    }
    reports->gossip[slot] = *reported;
    return count;
}

static bool has_reported(const struct table_reports *reports, uint32_t node, uint64_t since, uint64_t epoch) {
    for (uint32_t i = 0; i < TABLE_REPORTS; i++) {
        if (reports->gossip[i].node == node && reports->gossip[i].since == since && reports->gossip[i].epoch >= epoch) {
            return true;
        }
    }
    return false;
}

/*
 * The nodes placed in the root group learn of a change first. One that is refused for lost writes is the last resort.
 */
static void request_second_report(struct roster *r, uint64_t epoch) {
    const uint32_t *nodes = NULL;
    uint32_t refused = 0;
    unsigned count = groups_placed(r->params.groups, GROUPS_ROOT, &nodes);
    for (unsigned i = 0; i < count; i++) {
        if (nodes[i] == r->swarm.self || has_reported(&r->gossip.table, nodes[i], members_epoch(r->members), epoch)) {
            continue;
        }
        if (peers_alive(r->params.peers, nodes[i])) {
            pull_from(r, nodes[i]);
            return;
        }
        if (peers_can_serve_committed(r->params.peers, nodes[i])) {
            refused = nodes[i];
        }
    }
    if (refused != 0) {
        pull_from(r, refused);
    }
}

/* Only the heir of the root group knows its first table. It may remove no member that this node reaches. */
static bool is_from_heir(const struct roster *r, const struct members *table) {
    if (r->state != ROSTER_RUNNING || members_rescue(table).begun <= members_rescue(r->members).begun) {
        return false;
    }
    for (size_t i = 0; i < members_count(table); i++) {
        const struct member *row = members_at(table, i);
        if (row->state == MEMBER_GONE && peers_alive_first_hand(r->params.peers, row->node)) {
            return false;
        }
    }
    return lost_quorum_of_root(r);
}

static int take_report(struct roster *r, uint32_t from, struct members *table) {
    struct table_report reported = {.node = from, .since = members_epoch(r->members), .epoch = members_epoch(table)};
    if (reported.epoch <= reported.since || r->state < ROSTER_STARTING || from == r->swarm.self) {
        return table_adopt(r, table);
    }

    int rc = digest_of_changes(r, table, &reported.news);
    if (rc == 0 && reported.epoch > GOSSIP_EPOCH_MAX) {
        rc = ERR_INVALID;
    }
    if (rc != 0) {
        members_free(table);
        return rc;
    }

    const uint32_t reports = count_reports(&r->gossip.table, &reported);
    if (reports >= gossip_reports_needed(r) || alone_with_root(r, from) || sole_known(r, from)) {
        return table_adopt(r, table);
    }

    if (is_from_heir(r, table)) {
        return table_adopt(r, table);
    }
    const struct member *self = members_find(table, r->swarm.self);
    bool gone = self && self->state == MEMBER_GONE;
    if (gone || reported.epoch - reported.since > GOSSIP_EPOCH_STEP) {
        log_event(r->params.log, LOG_TABLE, LOG_FIELDS({"node", from}, {"epoch", reported.epoch}),
                  "node %" PRIu32 " reports a member table of epoch %" PRIu64 "%s (local epoch %" PRIu64
                  "); waiting for a second member to confirm it",
                  from, reported.epoch, gone ? " in which this node is gone" : "", reported.since);
    }
    members_free(table);
    request_second_report(r, reported.epoch);
    query_sole_voter(r, from);
    return 0;
}

/*
 * The response to a query is not a report, because its author is unknown: any candidate for the leader may have sent
 * it, or a member that forwarded the query. That node's own report would count a second time (I10).
 */
void gossip_from_root(struct roster *r, struct members *table) {
    uint32_t leader = groups_route(r->params.groups, GROUPS_ROOT)->leader;
    uint64_t epoch = members_epoch(table);
    members_free(table);
    if (epoch <= members_epoch(r->members) || r->state == ROSTER_STOPPED) {
        return;
    }
    if (leader != r->swarm.self && peers_alive(r->params.peers, leader)) {
        pull_from(r, leader);
    }
    request_second_report(r, epoch);
}

/* Returns ERR_NOT_FOUND after the last row. */
static int apply_delta(struct rows_reader *rows, uint64_t epoch, struct members *table) {
    for (;;) {
        struct member row;
        TRY(rows_next(rows, &row));
        TRY(members_apply(table, &row, epoch));
    }
}

int gossip_decode_table(const struct roster *r, const uint8_t *bytes, size_t size, struct members **ret_table) {
    struct members_delta delta;
    struct rows_reader rows;
    struct members *table = NULL;
    *ret_table = NULL;
    TRY(members_delta_open(bytes, size, &delta, &rows));
    if (delta.epoch <= members_epoch(r->members)) {
        return 0;
    }

    TRY(members_new(&table));
    int rc = apply_delta(&rows, delta.epoch, table);
    if (rc == ERR_NOT_FOUND) {
        rc = table_add_missing(table, r->members, delta.epoch);
    }
    if (rc != 0) {
        members_free(table);
        return rc;
    }
    *ret_table = table;
    return 0;
}

int gossip_take_delta(struct roster *r, uint32_t from, const uint8_t *bytes, size_t size) {
    struct members *table;
    TRY(gossip_decode_table(r, bytes, size, &table));
    if (!table) {
        return 0;
    }
    return take_report(r, from, table);
}

static void pull_response(void *ctx, int status, const uint8_t *body, size_t size) {
    struct table_pull *pull = ctx;
    struct roster *r = pull->roster;
    uint32_t from = pull->from;
    pull->from = 0;
    if (status == 0 && r->state != ROSTER_STOPPED) {
        (void)gossip_take_delta(r, from, body, size); /* a bad delta is dropped; the next ping triggers a retry */
    }
}

void roster_ping(struct roster *r, uint32_t from, const struct peer_ping *ping) {
    if (r->state < ROSTER_STARTING || r->state == ROSTER_STOPPED) {
        return;
    }
    suspension_set(r, from, ping->fork);
    if (ping->epoch > members_epoch(r->members)) {
        pull_from(r, from);
    }
}

/* ---- removal notices --------------------------------------------------------------------------------------------- */

static bool removal_confirmed(struct roster *r, uint32_t from, uint64_t changed) {
    if (changed > GOSSIP_EPOCH_MAX) {
        return false;
    }
    const struct member *own = members_find(r->members, r->swarm.self);
    const enum log_level level = own && own->state == MEMBER_DRAINING ? LOG_INFO : LOG_WARNING;
    bool again = has_reported(&r->gossip.removal_notices, from, 0, changed);
    uint32_t count = count_reports(&r->gossip.removal_notices, &(struct table_report){.node = from, .epoch = changed});
    if (count >= gossip_reports_needed(r) || alone_with_root(r, from)) {
        log_event_as(r->params.log, LOG_REMOVED, level, LOG_FIELDS({"node", from}),
                     "node %" PRIu32 " reports that this node was removed from the swarm%s", from,
                     count > 1 ? ", and a second member confirms it" : ", and no other member could confirm it");
        return true;
    }
    if (!again) {
        log_event_as(r->params.log, LOG_REMOVED, level, LOG_FIELDS({"node", from}),
                     "node %" PRIu32
                     " reports that this node was removed from the swarm; waiting for a second member to confirm it",
                     from);
    }
    return false;
}

/*
 * The notice contains only this node's row of the new epoch. That is written for the next start. The table in memory,
 * which peers may still fetch, stays at the epoch for which it is complete.
 */
void roster_removal_notice(struct roster *r, uint32_t from, uint64_t epoch, const struct member *row) {
    struct members *table = NULL;
    uint64_t since = members_epoch(r->members);
    if (r->state < ROSTER_STARTING || r->state == ROSTER_STOPPED || r->gone) {
        return;
    }
    rivals_take_notice(r, from, row->changed);
    if (row->changed <= since || rivals_await_choice(r)) {
        return;
    }
    if (!removal_confirmed(r, from, row->changed)) {
        return;
    }

    if (members_new(&table) != 0) {
        return;
    }
    if (members_apply(table, row, epoch) != 0) {
        goto done;
    }
    if (table_add_missing(table, r->members, epoch) != 0) {
        goto done;
    }
    table_save(r, table, since);
    table_leave(r);
done:
    members_free(table);
}
