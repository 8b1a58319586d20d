/* Each reason is a table row, with either a predicate on members or a function that examines the whole swarm. */
#include "node/verdict/verdict.h"

#include <inttypes.h>
#include <string.h>

#include "crypto/majority.h"
#include "node/verdict/verdict_fork_internal.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"

#define LOST_NAMES_MAX 3
#define LIST_TAIL_MAX 32 /* bytes of a separator and " and N more" */

/* ---- texts ------------------------------------------------------------------------------------------------------ */

static bool fits_in_list(const char text[PHRASE_SIZE], const char *name) {
    return strlen(text) + strlen(name) + LIST_TAIL_MAX < PHRASE_SIZE;
}

/* "all 64 arcs have", "1 of 64 arcs has" */
static void add_arcs(const struct swarm_seen *s, uint32_t count, const char *one, const char *many,
                     struct verdict_reason *out) {
    uint32_t total = s->status->u.status_reply.arcs_total;
    if (count == total && total > 1) {
        phrase_add(out->problem, "all %" PRIu32 " arcs %s", total, many);
    } else {
        phrase_add(out->problem, "%" PRIu32 " of %" PRIu32 " arcs %s", count, total, count == 1 ? one : many);
    }
}

/* ---- the whole swarm --------------------------------------------------------------------------------------------- */

/* The number of replicas that an arc can have, given that each needs its own node. */
static uint32_t copies_expected(const struct swarm_seen *s) {
    uint32_t nodes = count_members(s, serves);
    uint32_t replicas = s->status->u.status_reply.replicas;
    const struct fact *placed = facts_find(s->facts, FACT_PLACED, 0);
    if (placed && placed->value < nodes) {
        nodes = (uint32_t)placed->value;
    }
    return MIN(nodes, replicas);
}

/* The number of arcs with fewer than `copies` replicas. */
static uint32_t count_below(const struct swarm_seen *s, uint32_t copies) {
    uint32_t count = 0;
    for (uint32_t k = 0; k < copies && k < s->status->u.status_reply.copies_count; k++) {
        count += s->status->u.status_reply.copies[k];
    }
    return count;
}

static uint32_t count_short(const struct swarm_seen *s) {
    return count_below(s, copies_expected(s));
}

/* The largest value that any node reports for this kind of fact. Nodes share arcs, so their values do not add up. */
static uint64_t largest_value(const struct swarm_seen *s, enum fact_kind kind) {
    uint64_t value = 0;
    for (uint32_t i = 0; i < s->facts->count; i++) {
        const struct fact *fact = &s->facts->items[i];
        if (fact->kind == kind && fact->value > value) {
            value = fact->value;
        }
    }
    return value;
}

/*
 * Whether arcs have no quorum, or lack a leader for a reason other than an ordinary election: a majority of their
 * replicas is unreachable, most arcs are affected, or it has lasted for VERDICT_ELECTION_MS.
 */
static bool is_unavailable(const struct swarm_seen *s) {
    uint32_t leaderless = s->status->u.status_reply.arcs_leaderless;
    bool lost = count_members(s, is_unreachable) > 0 && count_below(s, copies_expected(s) / 2 + 1) > 0;
    bool handover = s->status->u.status_reply.leaderless_ms == 0 && count_members(s, is_unreachable) == 0;
    bool most = !handover && leaderless > s->status->u.status_reply.arcs_total / 2;
    if (largest_value(s, FACT_NO_QUORUM) > 0) {
        return true;
    }
    return leaderless > 0 && (lost || most || s->status->u.status_reply.leaderless_ms >= VERDICT_ELECTION_MS);
}

static void add_unreachable(const struct swarm_seen *s, member_is *is, struct verdict_reason *out) {
    uint64_t least_ms = UINT64_MAX;
    for (size_t i = 0; i < s->count; i++) {
        const struct client_member *member = &s->members[i];
        if (is(member) && member->silent_ms < least_ms) {
            least_ms = member->silent_ms;
        }
    }
    uint32_t count = add_nodes(out->problem, s, is);
    phrase_plural(out->problem, count, " has been unreachable for ", " have been unreachable for ");
    phrase_span(out->problem, least_ms);
    phrase_plural(out->problem, count, "", " or longer");
}

/* Whether this node reaches no other. That needs two unreachable nodes, because a single one may simply be down. */
static bool is_alone(const struct swarm_seen *s) {
    uint32_t reachable = 0;
    for (size_t i = 0; i < s->count; i++) {
        if (s->members[i].alive && s->members[i].node != s->status->u.status_reply.self) {
            reachable++;
        }
    }
    return reachable == 0 && count_members(s, is_unreachable) > 1;
}

/* ---- causes that the member rows do not show ------------------------------------------------------------------- */

/* Each explain_ function returns whether its cause is present. If so, it appends `lead` and the cause to out->problem,
 * and chooses the remedy. */
typedef bool explain_cause(const struct swarm_seen *s, const char *lead, struct verdict_reason *out);

/* A copy may run on another member's machine, whose operator takes it for that member. */
static void add_own_name(const struct swarm_seen *s, struct verdict_reason *out) {
    for (const struct client_member *member = s->members; member < s->members + s->count; member++) {
        if (member->node == s->status->u.status_reply.self && member->name[0] != '\0') {
            phrase_add(out->problem, "; the node that responds here is node %" PRIu32 " (%s)", member->node,
                       member->name);
        }
    }
}

static bool explain_lost_writes(const struct swarm_seen *s, const char *lead, struct verdict_reason *out) {
    struct node_list stale = nodes_with(s, FACT_LOST_WRITES);
    struct node_list down = nodes_down(s, is_unavailable(s) ? is_absent : is_unreachable);
    if (stale.count == 0) {
        return false;
    }

    phrase_add(out->problem, "%s", lead);
    phrase_nodes(out->problem, stale);
    phrase_plural(out->problem, stale.count, " runs on an old copy of its data directory, or lost writes",
                  " run on old copies of their data directories, or lost writes");
    if (down.count > 0) {
        phrase_add(out->problem, ", and ");
        phrase_nodes(out->problem, down);
        phrase_plural(out->problem, down.count, " is unreachable", " are unreachable");
        add_own_name(s, out);
        out->advice = (struct remedy){.nodes = down, .others = stale};
        out->advice.kind = is_unavailable(s) ? REMEDY_START_OR_FIND_ORIGINAL : REMEDY_START_OR_RESCUE;
    } else {
        out->advice.kind = is_unavailable(s) ? REMEDY_MERGE_HISTORIES : REMEDY_AWAIT_REBUILD;
    }
    return true;
}

static bool is_behind_nat(const struct client_member *member) {
    return member->state != MEMBER_GONE && strcmp(member->addr, MEMBER_ADDR_NONE) == 0;
}
static bool can_relay(const struct client_member *member) {
    return member->state != MEMBER_GONE && member->state != MEMBER_JOINING && !is_behind_nat(member);
}
static bool relays_now(const struct client_member *member) {
    return can_relay(member) && member->alive;
}

static const char *closed_ports(const struct swarm_seen *s) {
    const struct fact *closed = facts_find(s->facts, FACT_CLOSED_PORTS, 0);
    return closed ? closed->text : REMEDY_SOME_PORT;
}

static bool explain_no_relay(const struct swarm_seen *s, const char *lead, struct verdict_reason *out) {
    if (count_members(s, is_behind_nat) < 2 || count_members(s, can_relay) == 0) {
        return false;
    }
    if (count_members(s, relays_now) > 0) {
        return false;
    }
    phrase_add(out->problem, "%sno relay is reachable", lead);
    out->advice =
        (struct remedy){.kind = REMEDY_START_RELAYS, .nodes = list_members(s, can_relay), .text = closed_ports(s)};
    return true;
}

static bool explain_no_contact(const struct swarm_seen *s, const char *lead, struct verdict_reason *out) {
    const struct fact *address = facts_find(s->facts, FACT_NEW_ADDRESS, 0);
    if (!facts_find(s->facts, FACT_NO_CONTACT, 0) || count_members(s, is_unreachable) == 0) {
        return false;
    }

    phrase_add(out->problem, "%sthis node has reached no other node since it started", lead);
    if (address) {
        phrase_add(out->problem, " at its new address %s", address->text);
    }
    out->advice = (struct remedy){.kind = REMEDY_START_OR_READDRESS, .nodes = list_members(s, is_unreachable)};
    return true;
}

static bool explain_unconfirmed(const struct swarm_seen *s, const char *lead, struct verdict_reason *out) {
    struct node_list waiting = nodes_with(s, FACT_UNCONFIRMED);
    struct node_list awaited = {0};
    if (waiting.count == 0) {
        return false;
    }

    for (size_t i = 0; i < s->count; i++) {
        bool is_awaited = false;
        for (uint32_t k = 0; k < s->facts->count && !is_awaited; k++) {
            is_awaited = s->facts->items[k].kind == FACT_UNCONFIRMED && s->facts->items[k].other == s->members[i].node;
        }
        if (is_awaited) {
            node_list_append(&awaited, s->members[i].node);
        }
    }

    phrase_add(out->problem, "%s", lead);
    phrase_nodes(out->problem, waiting);
    phrase_plural(out->problem, waiting.count, " runs on a moved or restored directory and waits for confirmation by ",
                  " run on moved or restored directories and wait for confirmation by ");
    phrase_nodes(out->problem, awaited);
    out->advice = (struct remedy){.kind = REMEDY_START_OR_VOUCH, .nodes = awaited, .others = waiting};
    return true;
}

static bool explain_unwitnessed(const struct swarm_seen *s, const char *lead, struct verdict_reason *out) {
    const struct node_list waiting = nodes_with(s, FACT_UNWITNESSED);
    const struct node_list down = list_members(s, is_unreachable);
    if (waiting.count == 0 || down.count == 0) {
        return false;
    }
    phrase_add(out->problem, "%s", lead);
    phrase_nodes(out->problem, waiting);
    phrase_add(out->problem, " has restarted, and a node that was out cannot confirm that it has all its writes");
    out->advice = (struct remedy){.kind = REMEDY_START_OR_CONTINUE, .nodes = down, .others = waiting};
    return true;
}

static bool explain_retired(const struct swarm_seen *s, const char *lead, struct verdict_reason *out) {
    const struct node_list retired = nodes_with(s, FACT_RETIRED);
    if (retired.count == 0 || count_members(s, is_absent) == 0) {
        return false;
    }
    phrase_add(out->problem, "%s", lead);
    phrase_nodes(out->problem, retired);
    phrase_plural(out->problem, retired.count, " was rolled back or lost writes, and ",
                  " were rolled back or lost writes, and ");
    add_unreachable(s, is_absent, out);
    out->advice = (struct remedy){.kind = REMEDY_START_QUORUM, .nodes = list_members(s, is_absent)};
    return true;
}

/* A node that is down goes first. The stalled one has a reason of its own. */
static bool explain_stalled(const struct swarm_seen *s, const char *lead, struct verdict_reason *out) {
    const bool is_own = facts_find(s->facts, FACT_STALLED, s->status->u.status_reply.self) != NULL;
    if (!is_own && nodes_down(s, is_unexpectedly_down).count > 0) {
        return false;
    }
    return verdict_explain_stalled(s, lead, out);
}

static bool explain_outage(const struct swarm_seen *s, struct verdict_reason *out) {
    static explain_cause *const causes[] = {explain_lost_writes, explain_no_relay, explain_unconfirmed,
                                            explain_unwitnessed, explain_retired,  explain_stalled,
                                            explain_no_contact};
    for (size_t i = 0; i < COUNT_OF(causes); i++) {
        if (causes[i](s, ", because ", out)) {
            return true;
        }
    }
    return false;
}

/* ---- reasons ---------------------------------------------------------------------------------------------------- */

static bool reason_stale(const struct swarm_seen *s, struct verdict_reason *out) {
    if (is_unavailable(s)) {
        return false;
    }
    return explain_lost_writes(s, "", out);
}

static bool reason_unconfirmed(const struct swarm_seen *s, struct verdict_reason *out) {
    if (is_unavailable(s)) {
        return false;
    }
    return explain_unconfirmed(s, "", out) || explain_unwitnessed(s, "", out);
}

/* Whether no earlier fact has this kind and text. Several replicas report the same file, which must be named once. */
static bool is_first_with_text(const struct facts *facts, const struct fact *fact) {
    const struct fact *first = facts->items;
    while (first->kind != fact->kind || strcmp(first->text, fact->text) != 0) {
        first++;
    }
    return first == fact;
}

static bool reason_unreadable(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct fact *files = facts_find(s->facts, FACT_UNREADABLE_FILES, 0);
    uint64_t named = 0;
    if (!files) {
        return false;
    }

    phrase_add(out->problem, "%" PRIu64 " %s unreadable, because a rescue lost some of %s data", files->value,
               files->value == 1 ? "file is" : "files are", files->value == 1 ? "its" : "their");
    for (uint32_t i = 0; i < s->facts->count; i++) {
        const struct fact *fact = &s->facts->items[i];
        if (fact->kind == FACT_UNREADABLE_FILE && is_first_with_text(s->facts, fact) &&
            fits_in_list(out->problem, fact->text)) {
            phrase_add(out->problem, "%s%s", named == 0 ? ": " : ", ", fact->text);
            named++;
        }
    }
    if (named > 0 && named < files->value) {
        phrase_add(out->problem, " and %" PRIu64 " more", files->value - named);
    }
    return true;
}

static bool reason_lost_chunks(const struct swarm_seen *s, struct verdict_reason *out) {
    uint64_t count = largest_value(s, FACT_LOST_CHUNKS);
    uint64_t named = 0;
    phrase_add(out->problem,
               "data is lost: no replica can supply at least %" PRIu64 " %s, so some files are unreadable", count,
               count == 1 ? "chunk" : "chunks");
    for (uint32_t i = 0; count > 0 && i < s->facts->count && named < LOST_NAMES_MAX; i++) {
        const struct fact *fact = &s->facts->items[i];
        if (fact->kind == FACT_LOST_FILE && is_first_with_text(s->facts, fact) &&
            fits_in_list(out->problem, fact->text)) {
            phrase_add(out->problem, "%s%s", named == 0 ? ", such as " : ", ", fact->text);
            named++;
        }
    }
    return count > 0;
}

static bool reason_only_relay(const struct swarm_seen *s, struct verdict_reason *out) {
    if (count_members(s, is_behind_nat) < 2 || count_members(s, relays_now) != 1) {
        return false;
    }
    add_nodes(out->problem, s, is_behind_nat);
    phrase_add(out->problem, " are behind a firewall or NAT, so ");
    add_nodes(out->problem, s, relays_now);
    phrase_add(out->problem, " is their only relay, and they cannot reach each other without it");
    out->advice.text = closed_ports(s);
    return true;
}

static bool reason_leaderless(const struct swarm_seen *s, struct verdict_reason *out) {
    if (!is_unavailable(s)) {
        return false;
    }

    uint64_t blocked = largest_value(s, FACT_NO_QUORUM);
    if (blocked > s->status->u.status_reply.arcs_leaderless) {
        add_arcs(s, (uint32_t)blocked, "has no quorum", "have no quorum", out);
    } else {
        add_arcs(s, s->status->u.status_reply.arcs_leaderless, "has", "have", out);
        phrase_add(out->problem, " had no leader for ");
        phrase_span(out->problem, s->status->u.status_reply.leaderless_ms);
    }
    if (explain_outage(s, out)) {
        return true;
    }

    if (is_alone(s)) {
        phrase_add(out->problem, ", because all %" PRIu32 " other nodes are unreachable",
                   count_members(s, is_unreachable));
        out->advice = (struct remedy){.kind = REMEDY_START_OTHERS, .nodes = list_members(s, is_unreachable)};
    } else if (count_members(s, is_absent) > 0) {
        phrase_add(out->problem, ", because ");
        add_unreachable(s, is_absent, out);
        out->advice = (struct remedy){.kind = REMEDY_START_QUORUM, .nodes = list_members(s, is_absent)};
    } else if (facts_find(s->facts, FACT_STRANDED, 0)) {
        phrase_add(out->problem, ", because too many replicas were on nodes that have been removed");
        out->advice.kind = REMEDY_RESCUE;
    } else {
        out->advice.kind = REMEDY_AWAIT_LEADER;
    }
    return true;
}

static bool lacks_quorum(const struct swarm_seen *s) {
    return is_unavailable(s) || facts_find(s->facts, FACT_NO_ROOT_QUORUM, 0);
}

static bool reason_blocked_sides(const struct swarm_seen *s, struct verdict_reason *out) {
    return (lacks_quorum(s) || verdict_side_ends(s)) && verdict_explain_sides(s, REMEDY_ABANDON_SIDE, out);
}

static bool reason_blocked_upgrade(const struct swarm_seen *s, struct verdict_reason *out) {
    return lacks_quorum(s) && verdict_reason_upgrade(s, out);
}

static bool reason_sides(const struct swarm_seen *s, struct verdict_reason *out) {
    return verdict_explain_sides(s, REMEDY_RECLAIM_SIDE, out);
}

static bool reason_rescue(const struct swarm_seen *s, struct verdict_reason *out) {
    phrase_add(out->problem, "a rescue is checking all files, and removals free no chunks meanwhile");
    return largest_value(s, FACT_RESCUE) > 0;
}

static bool reason_root(const struct swarm_seen *s, struct verdict_reason *out) {
    if (is_unavailable(s) || !facts_find(s->facts, FACT_NO_ROOT_QUORUM, 0)) {
        return false;
    }
    phrase_add(out->problem, "the member table has no quorum, so no node can join, leave or be replaced");
    out->advice.nodes = list_members(s, is_absent);
    out->advice.kind = out->advice.nodes.count > 0 ? REMEDY_START_OR_RESCUE : REMEDY_RESCUE;
    return true;
}

/* The oldest witness keeps the vote until it is removed or out. */
static struct remedy witness_remedy(const struct swarm_seen *s, struct node_list lost) {
    const struct node_list spare = list_members(s, is_spare_witness);
    if (spare.count == 0) {
        return (struct remedy){.kind = REMEDY_START_OR_REPLACE_WITNESS, .nodes = lost};
    }
    return (struct remedy){.kind = REMEDY_START_OR_REMOVE_WITNESS, .nodes = lost, .others = {1, {spare.first[0]}}};
}

/*
 * Chooses the remedy for unreachable nodes. Others take over from a node that is marked out only if enough nodes remain
 * for all replicas, and they have the space.
 */
static void add_recovery_remedy(const struct swarm_seen *s, struct verdict_reason *out) {
    uint64_t out_ms = CLIENT_NEVER;
    for (size_t i = 0; i < s->count; i++) {
        const struct client_member *member = &s->members[i];
        if (is_unreachable(member) && member->out_ms < out_ms) {
            out_ms = member->out_ms;
        }
    }

    const struct node_list down = list_members(s, is_unreachable);
    const bool is_paused = facts_find(s->facts, FACT_REBUILD_PAUSED, 0) != NULL;
    if (down.count == 1 && count_members(s, is_absent_witness) == 1 && count_members(s, is_absent) == 1) {
        out->advice = witness_remedy(s, down);
    } else if (out_ms != CLIENT_NEVER && !is_paused &&
               count_members(s, serves_now) >= s->status->u.status_reply.replicas) {
        out->advice = (struct remedy){.kind = REMEDY_START_OR_AWAIT_OUT, .nodes = down, .span_ms = out_ms};
    } else {
        out->advice = (struct remedy){.kind = REMEDY_START_OR_REPLACE, .nodes = down};
    }
}

/* Whether announced maintenance and part-time nodes explain every missing replica. */
static bool absence_explains(const struct swarm_seen *s) {
    uint32_t expected = copies_expected(s);
    const uint32_t away = count_members(s, is_excused);
    if (away == 0 || away - count_members(s, is_part_time_away) >= expected) {
        return false;
    }
    if (count_members(s, is_unexpectedly_down) > 0 || verdict_find_overdue(s).nodes.count > 0) {
        return false;
    }
    return count_below(s, expected - MIN(away, expected - 1)) == 0 && !is_unavailable(s);
}

static void add_short_arcs(const struct swarm_seen *s, struct verdict_reason *out) {
    const uint32_t expected = copies_expected(s);
    bool is_first = true, has_total = false;
    for (uint32_t k = 0; k < expected && k < s->status->u.status_reply.copies_count; k++) {
        uint32_t count = s->status->u.status_reply.copies[k];
        if (count == 0) {
            continue;
        }
        if (is_first) {
            add_arcs(s, count, "has", "have", out);
        } else {
            phrase_add(out->problem, ", %" PRIu32 " %s", count, count == 1 ? "has" : "have");
        }
        is_first = false;

        if (k == 0) { /* A replica that lacks a chunk is not counted, but may well serve. */
            phrase_add(out->problem, " no complete replica within reach");
        } else if (has_total) {
            phrase_add(out->problem, " %" PRIu32, k);
        } else {
            phrase_add(out->problem, " %" PRIu32 " of %" PRIu32 " replicas", k, s->status->u.status_reply.replicas);
            has_total = true;
        }
    }
}

static bool explain_paused(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct node_list paused = nodes_with(s, FACT_REBUILD_PAUSED);
    if (paused.count > 0) {
        phrase_add(out->problem, ", and the rebuild is paused to leave space for writes on ");
        phrase_nodes(out->problem, paused);
        out->advice.kind = REMEDY_ADD_CAPACITY;
    }
    return paused.count > 0;
}

static bool explain_crowded(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct fact *few = facts_find(s->facts, FACT_FEW_HOSTS, 0);
    if (!few || few->other == 0) {
        return false;
    }
    add_arcs(s, (uint32_t)few->other, "has", "have", out);
    phrase_add(out->problem, " too many replicas on one host or in one zone, because there is no space for more on ");
    phrase_nodes(out->problem, nodes_with(s, FACT_TOO_SMALL));
    out->advice.kind = REMEDY_ADD_CAPACITY;
    return true;
}

static bool reason_copies(const struct swarm_seen *s, struct verdict_reason *out) {
    if (count_short(s) == 0 || absence_explains(s)) {
        return explain_crowded(s, out);
    }
    add_short_arcs(s, out);
    if (lacks_quorum(s) || (nodes_down(s, is_unreachable).count == 0 && facts_find(s->facts, FACT_LOST_WRITES, 0))) {
        return true; /* Another reason gives the cause. */
    }
    if (verdict_explain_overdue(s, out)) {
        return true;
    }
    if (explain_stalled(s, ", because ", out)) {
        return true;
    }

    const bool has_lost_chunks = facts_find(s->facts, FACT_LOST_CHUNKS, 0) != NULL;
    const bool lacks_chunks = has_lost_chunks || count_below(s, 1) > 0 || count_members(s, has_corruption) > 0;
    if (count_members(s, is_unreachable) > 0) {
        phrase_add(out->problem, ", because %s", lacks_chunks ? "some data is corrupt or missing, and " : "");
        add_unreachable(s, is_unreachable, out);
        add_recovery_remedy(s, out);
    } else if (!explain_paused(s, out) && !verdict_explain_small(s, out) && count_members(s, disk_is_unfit) == 0 &&
               !has_lost_chunks) {
        out->advice.kind = count_below(s, 1) > 0 ? REMEDY_AWAIT_SEARCH : REMEDY_AWAIT_REPLICAS;
    }
    return true;
}

/* Limits a count to the number of arcs, because two nodes can both count an arc while its leadership moves. */
static uint32_t clamp_arcs(const struct swarm_seen *s, uint64_t count) {
    uint32_t total = s->status->u.status_reply.arcs_total;
    return (uint32_t)MIN(count, total);
}

static bool reason_shards(const struct swarm_seen *s, struct verdict_reason *out) {
    struct fact few = facts_sum(s->facts, FACT_FEW_SHARDS);
    if (few.other > 0) {
        add_arcs(s, clamp_arcs(s, few.other), "has", "have", out);
        phrase_add(out->problem, " too few shards within reach, so some coded files may be unreadable");
        out->advice.kind = count_members(s, is_absent) > 0 ? REMEDY_START_SHARD_HOLDERS : REMEDY_AWAIT_SHARDS;
    } else if (few.value > 0 && !absence_explains(s)) {
        add_arcs(s, clamp_arcs(s, few.value), "has", "have", out);
        phrase_add(out->problem, " no shard to spare, so one more failure makes coded files unreadable");
        out->advice.kind = REMEDY_AWAIT_SHARDS;
    }
    return out->problem[0] != '\0';
}

static bool explain_paused_recoding(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct fact *first = facts_find(s->facts, FACT_DECODING, 0); /* All leaders see the same obstacle. */
    if (!first || first->other == 0) {
        return false;
    }
    phrase_add(out->problem, ", and recoding is paused to leave space for writes on node %" PRIu64, first->other);
    out->advice.kind = REMEDY_ADD_CAPACITY;
    return true;
}

static bool reason_decoding(const struct swarm_seen *s, struct verdict_reason *out) {
    uint64_t count = facts_sum(s->facts, FACT_DECODING).value;
    phrase_add(out->problem, "%" PRIu64 " coded %s to be recoded, because the number of replicas has changed", count,
               count == 1 ? "chunk waits" : "chunks wait");
    (void)explain_paused_recoding(s, out);
    return count > 0;
}

/* The table keeps the rows of removed members, so a single row means that the swarm never had more. */
static bool reason_few_nodes(const struct swarm_seen *s, struct verdict_reason *out) {
    uint32_t nodes = count_members(s, serves);
    uint32_t replicas = s->status->u.status_reply.replicas;
    if (replicas > 1 && nodes >= replicas && count_members(s, is_data_node) == 1) {
        phrase_add(out->problem, "only one node keeps data, because the others are witnesses");
        out->advice.kind = REMEDY_ADD_STEADY_NODE;
        return true;
    }
    if (nodes >= replicas || facts_find(s->facts, FACT_UNWITNESSED, 0)) {
        return false; /* After the advised vouch, the members that are out come back. */
    }
    if (count_members(s, has_joined) == 1) {
        return false;
    }
    phrase_add(out->problem, "the swarm has only %" PRIu32 " %s, but is set to keep %" PRIu32 " replicas", nodes,
               nodes == 1 ? "node" : "nodes", replicas);
    out->advice = (struct remedy){.kind = REMEDY_ADD_NODES, .number = replicas - nodes};
    if (replicas - nodes == 1 && count_members(s, is_absent_witness) == 1 && count_members(s, is_witness) == 0) {
        out->advice = witness_remedy(s, list_members(s, is_absent_witness));
    }
    return true;
}

static bool reason_clocks(const struct swarm_seen *s, struct verdict_reason *out) {
    uint64_t differ_ms = s->status->u.status_reply.clocks_differ_ms;
    const struct fact *behind = facts_find(s->facts, FACT_CLOCKS_BEHIND, 0);
    if (differ_ms == 0 && behind) {
        phrase_add(out->problem, "the clocks are ");
        phrase_span(out->problem, behind->value);
        phrase_add(out->problem, " behind the swarm's last known date, and are not trusted");
        return true;
    }
    if (differ_ms == 0) {
        return false;
    }

    phrase_add(out->problem, "the clocks of the nodes differ by ");
    phrase_span(out->problem, differ_ms);
    phrase_add(out->problem, ", and no majority agrees");
    return true;
}

static bool has_unfit_replicas(const struct client_member *member) {
    return disk_is_unfit(member) && member->replicas > 0;
}

/* Arcs that lack replicas, failed disks and lost writes are reported by earlier reasons. */
static bool reason_moving(const struct swarm_seen *s, struct verdict_reason *out) {
    uint32_t under = s->status->u.status_reply.arcs_under;
    /* Leaders do not count an arc that lacks only a part-time node. */
    const bool only_part_time =
        absence_explains(s) && count_members(s, is_excused) == count_members(s, is_part_time_away);
    const uint32_t explained = only_part_time ? 0 : count_short(s);
    const bool disks_explain = count_members(s, only_part_time ? has_unfit_replicas : disk_is_unfit) > 0;
    if (under <= explained || disks_explain || facts_find(s->facts, FACT_LOST_WRITES, 0)) {
        return false;
    }
    under -= explained;
    add_arcs(s, under, "is", "are", out);
    phrase_add(out->problem, " still moving to %s assigned nodes", under == 1 ? "its" : "their");
    if (explain_paused(s, out) || explain_paused_recoding(s, out)) {
        return true;
    }
    if (count_short(s) == 0 && count_members(s, is_unexpectedly_down) > 0) { /* No earlier reason has named it. */
        phrase_add(out->problem, ", and ");
        add_unreachable(s, is_unexpectedly_down, out);
        add_recovery_remedy(s, out);
        return true;
    }
    if (count_members(s, is_part_time_away) == 0) {
        return true;
    }
    phrase_add(out->problem, ", which may need a part-time node to return");
    if (!facts_find(s->facts, FACT_REPAIR, 0)) { /* No reachable node has anything left to fetch. */
        out->advice = (struct remedy){.kind = REMEDY_START_OR_REMOVE, .nodes = list_members(s, is_part_time_away)};
    }
    return true;
}

static bool reason_maintenance(const struct swarm_seen *s, struct verdict_reason *out) {
    uint64_t least_ms = UINT64_MAX;
    for (size_t i = 0; i < s->count; i++) {
        if (in_maintenance(&s->members[i]) && s->members[i].away_ms < least_ms) {
            least_ms = s->members[i].away_ms;
        }
    }
    if (least_ms == UINT64_MAX) {
        return false;
    }

    uint32_t count = add_nodes(out->problem, s, in_maintenance);
    phrase_plural(out->problem, count, " is in maintenance, ", " are in maintenance, the first with ");
    phrase_span(out->problem, least_ms);
    phrase_add(out->problem, " left");
    if (absence_explains(s) && facts_sum(s->facts, FACT_FEW_SHARDS).value > 0) {
        phrase_add(out->problem, ", and coded files have no shard to spare meanwhile");
    }
    return true;
}

static bool reason_away(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct node_list away = nodes_down(s, is_part_time_away);
    phrase_nodes(out->problem, away);
    phrase_plural(out->problem, away.count, " is part-time and away", " are part-time and away");
    if (count_short(s) > 0 && absence_explains(s)) {
        phrase_add(out->problem, ": ");
        add_short_arcs(s, out);
    }
    return away.count > 0;
}

static bool reason_witness(const struct swarm_seen *s, struct verdict_reason *out) {
    if (count_members(s, is_data_node) == 0) {
        phrase_add(out->problem, "the swarm has only witnesses, so they store all data, as steady nodes do");
        return count_members(s, is_witness) > 0;
    }
    const uint32_t count = add_nodes(out->problem, s, is_witness);
    phrase_plural(out->problem, count, " is a witness: it counts as a replica, but keeps no copy of large files",
                  " are witnesses: they count as replicas, but keep no copy of large files");
    return count > 0;
}

static bool reason_small(const struct swarm_seen *s, struct verdict_reason *out) {
    return quote_fact(s, FACT_TOO_SMALL, out);
}

static bool reason_rebuild(const struct swarm_seen *s, struct verdict_reason *out) {
    return quote_fact(s, FACT_NO_REBUILD, out);
}

static bool reason_absences(const struct swarm_seen *s, struct verdict_reason *out) {
    return quote_fact(s, FACT_OFTEN_AWAY, out);
}

static bool reason_electing(const struct swarm_seen *s, struct verdict_reason *out) {
    uint32_t leaderless = s->status->u.status_reply.arcs_leaderless;
    if (leaderless == 0 || is_unavailable(s)) {
        return false;
    }
    add_arcs(s, leaderless, "is", "are", out);
    phrase_add(out->problem, " electing %s leader", leaderless == 1 ? "its" : "their");
    return true;
}

static bool reason_replicas(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct fact *changing = facts_find(s->facts, FACT_REPLICAS_CHANGING, 0);
    uint32_t total = s->status->u.status_reply.arcs_total;
    if (!changing || changing->value > total) {
        return false;
    }
    phrase_add(out->problem, "the replica count is changing to %" PRIu32 ": %" PRIu64 " of %" PRIu32 " arcs are done",
               s->status->u.status_reply.replicas, total - changing->value, total);
    (void)explain_paused_recoding(s, out);
    return true;
}

static bool reason_spread(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct fact *small = facts_find(s->facts, FACT_HOST_TOO_SMALL, 0);
    if (small) {
        phrase_add(out->problem,
                   "replicas are not moved to separate hosts yet, because node %" PRIu64 " has too little space",
                   small->other);
    }
    return small != NULL;
}

static bool reason_omitted(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct fact *omitted = facts_find(s->facts, FACT_OMITTED, 0);
    if (omitted) {
        phrase_add(out->problem,
                   "the status has reached its size limit, and omits %" PRIu64 " members and %" PRIu64 " details",
                   omitted->value, omitted->other);
    }
    return omitted != NULL;
}

static bool reason_hosts(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct fact *few = facts_find(s->facts, FACT_FEW_HOSTS, 0);
    if (!few || few->other > 0) {
        return false;
    }

    uint32_t replicas = copies_expected(s);
    if (is_minority(few->value, replicas)) {
        return false; /* A host may fail, as with 4+2 on three hosts. */
    }
    if (few->value >= replicas) {
        phrase_add(out->problem, "all nodes are on one host, so its failure affects every replica");
    } else {
        phrase_add(out->problem,
                   "there are fewer hosts than replicas: one host has up to %" PRIu64 " of an arc's %" PRIu32
                   " replicas, and its failure leaves these arcs without a quorum",
                   few->value, replicas);
    }
    return true;
}

static bool reason_machine(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct fact *shared = facts_find(s->facts, FACT_SHARED_KERNEL, 0);
    if (shared) {
        phrase_add(out->problem,
                   "nodes %" PRIu32 " and %" PRIu64
                   " count as separate hosts, but run on one machine, whose failure may cost an arc several replicas",
                   shared->node, shared->other);
    }
    return shared != NULL;
}

static bool reason_zones(const struct swarm_seen *s, struct verdict_reason *out) {
    const uint64_t arcs = largest_value(s, FACT_FEW_ZONES);
    const struct fact *worst = NULL;
    uint32_t count = 0;

    for (uint32_t i = 0; i < s->facts->count; i++) {
        const struct fact *fact = &s->facts->items[i];
        if (fact->kind != FACT_FEW_ZONES) {
            continue;
        }
        count++;
        if (!worst && fact->value == arcs) {
            worst = fact;
        }
    }
    if (!worst) {
        return false;
    }

    phrase_add(out->problem, "if zone %s fails, ", worst->text);
    add_arcs(s, clamp_arcs(s, arcs), "has no quorum", "have no quorum", out);
    if (count > 1) {
        phrase_add(out->problem, "; %" PRIu32 " other %s also needed by some arcs", count - 1,
                   count == 2 ? "zone is" : "zones are");
    }
    return true;
}

static bool reason_slow(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct node_list slow = nodes_with(s, FACT_SLOW_DISK);
    phrase_nodes(out->problem, slow);
    phrase_plural(out->problem, slow.count, " has a slow disk: a write takes at least ",
                  " have slow disks: a write on the slowest takes at least ");
    phrase_span(out->problem, largest_value(s, FACT_SLOW_DISK));
    return slow.count > 0;
}

/* ---- all reasons ------------------------------------------------------------------------------------------------ */

/*
 * Ordered by severity, worst first. A row has either `describe`, which returns whether the reason applies and writes
 * its text, or the member predicate `is`, with the texts that follow the list of one or of many matching nodes.
 */
static const struct verdict_row {
    const char *name;
    enum swarm_health state;
    bool (*describe)(const struct swarm_seen *s, struct verdict_reason *out);
    member_is *is;
    const char *one, *many;
    enum remedy_kind remedy; /* `describe` may choose another */
    bool is_exclusive;       /* the later rows would take the other history's nodes for lost ones */
} rows[] = {
    {.name = "suspended", .state = VERDICT_UNAVAILABLE, .describe = verdict_reason_suspended, .is_exclusive = true},
    {.name = "removed", .state = VERDICT_UNAVAILABLE, .describe = verdict_reason_removed, .is_exclusive = true},
    {.name = "rollback", .state = VERDICT_UNAVAILABLE, .describe = reason_blocked_sides, .is_exclusive = true},
    {.name = "upgrade", .state = VERDICT_UNAVAILABLE, .describe = reason_blocked_upgrade, .is_exclusive = true},
    {.name = "leaderless", .state = VERDICT_UNAVAILABLE, .describe = reason_leaderless},
    {.name = "rollback", .state = VERDICT_DEGRADED, .describe = reason_sides, .is_exclusive = true},
    {.name = "rollback",
     .state = VERDICT_DEGRADED,
     .describe = verdict_reason_outsider,
     .remedy = REMEDY_RECLAIM_OUTSIDER},
    {.name = "fork", .state = VERDICT_DEGRADED, .describe = verdict_reason_fork},
    {.name = "rescue", .state = VERDICT_DEGRADED, .describe = reason_rescue, .remedy = REMEDY_AWAIT_RESCUE},
    {.name = "unreadable",
     .state = VERDICT_DEGRADED,
     .describe = reason_unreadable,
     .remedy = REMEDY_REPLACE_UNREADABLE},
    {.name = "chunks", .state = VERDICT_DEGRADED, .describe = reason_lost_chunks, .remedy = REMEDY_REPLACE_LOST},
    {.name = "stale", .state = VERDICT_DEGRADED, .describe = reason_stale},
    {.name = "unconfirmed", .state = VERDICT_DEGRADED, .describe = reason_unconfirmed},
    {.name = "upgrade", .state = VERDICT_DEGRADED, .describe = verdict_reason_upgrade},
    {.name = "root", .state = VERDICT_DEGRADED, .describe = reason_root},
    {.name = "copies", .state = VERDICT_DEGRADED, .describe = reason_copies},
    {.name = "foreign",
     .state = VERDICT_DEGRADED,
     .describe = verdict_reason_foreign,
     .remedy = REMEDY_CHECK_DIRECTORY},
    {.name = "shards", .state = VERDICT_DEGRADED, .describe = reason_shards},
    {.name = "lost",
     .state = VERDICT_DEGRADED,
     .is = disk_is_lost,
     .one = " runs on files that were deleted or replaced",
     .many = " run on files that were deleted or replaced",
     .remedy = REMEDY_READ_LOG},
    {.name = "hung",
     .state = VERDICT_DEGRADED,
     .is = disk_hangs,
     .one = " has a disk that does not respond",
     .many = " have disks that do not respond",
     .remedy = REMEDY_CHECK_DISK},
    {.name = "stalled", .state = VERDICT_DEGRADED, .describe = verdict_reason_stalled},
    {.name = "full", .state = VERDICT_DEGRADED, .describe = verdict_reason_full},
    {.name = "damage",
     .state = VERDICT_DEGRADED,
     .is = has_corruption,
     .one = " has corrupt data that is not repaired yet",
     .many = " have corrupt data that is not repaired yet",
     .remedy = REMEDY_AWAIT_REPAIR},
    {.name = "out", .state = VERDICT_DEGRADED, .describe = verdict_reason_costly_out},
    {.name = "few", .state = VERDICT_DEGRADED, .describe = reason_few_nodes},
    {.name = "clock",
     .state = VERDICT_DEGRADED,
     .is = clock_is_off,
     .one = " has a wrong clock",
     .many = " have wrong clocks",
     .remedy = REMEDY_SET_CLOCK},
    {.name = "clocks", .state = VERDICT_DEGRADED, .describe = reason_clocks, .remedy = REMEDY_SET_CLOCKS},
    {.name = "moving", .state = VERDICT_DEGRADED, .describe = reason_moving, .remedy = REMEDY_AWAIT_MOVES},
    {.name = "loss", .state = VERDICT_OK, .describe = verdict_reason_loss, .remedy = REMEDY_REVIEW_LOSS},
    {.name = "yielded", .state = VERDICT_OK, .describe = verdict_reason_yielded},
    {.name = "single", .state = VERDICT_OK, .describe = verdict_reason_single, .remedy = REMEDY_RAISE_REPLICAS},
    {.name = "slow", .state = VERDICT_OK, .describe = reason_slow, .remedy = REMEDY_CHECK_SLOW_DISK},
    {.name = "small", .state = VERDICT_OK, .describe = reason_small, .remedy = REMEDY_ENLARGE_NODE},
    {.name = "layout", .state = VERDICT_OK, .describe = verdict_reason_layout, .remedy = REMEDY_SET_REPLICAS},
    {.name = "space", .state = VERDICT_OK, .describe = verdict_reason_space, .remedy = REMEDY_ADD_SPACE},
    {.name = "metadata", .state = VERDICT_OK, .describe = verdict_reason_metadata, .remedy = REMEDY_ADD_METADATA_SPACE},
    {.name = "rebuild", .state = VERDICT_OK, .describe = reason_rebuild, .remedy = REMEDY_ADD_CAPACITY},
    {.name = "replicas", .state = VERDICT_OK, .describe = reason_replicas, .remedy = REMEDY_AWAIT_REPLICA_COUNT},
    {.name = "decoding", .state = VERDICT_OK, .describe = reason_decoding, .remedy = REMEDY_AWAIT_DECODING},
    {.name = "electing", .state = VERDICT_OK, .describe = reason_electing, .remedy = REMEDY_AWAIT_ELECTION},
    {.name = "maintenance", .state = VERDICT_OK, .describe = reason_maintenance, .remedy = REMEDY_END_MAINTENANCE},
    {.name = "away", .state = VERDICT_OK, .describe = reason_away},
    {.name = "absences", .state = VERDICT_OK, .describe = reason_absences, .remedy = REMEDY_SET_PART_TIME},
    {.name = "witness", .state = VERDICT_OK, .describe = reason_witness},
    {.name = "idle",
     .state = VERDICT_OK,
     .is = is_idle_witness,
     .one = " is a witness without a vote",
     .many = " are witnesses without a vote",
     .remedy = REMEDY_KEEP_ONE_WITNESS},
    {.name = "drain",
     .state = VERDICT_OK,
     .is = drains,
     .one = " is draining",
     .many = " are draining",
     .remedy = REMEDY_AWAIT_DRAIN},
    {.name = "out", .state = VERDICT_OK, .describe = verdict_reason_out, .remedy = REMEDY_START_OR_REMOVE},
    {.name = "relay", .state = VERDICT_OK, .describe = reason_only_relay, .remedy = REMEDY_OPEN_PORTS},
    {.name = "mended",
     .state = VERDICT_OK,
     .is = had_corruption,
     .one = " found corrupt data earlier",
     .many = " found corrupt data earlier",
     .remedy = REMEDY_WATCH_DISK},
    {.name = "spread", .state = VERDICT_OK, .describe = reason_spread, .remedy = REMEDY_ADD_CAPACITY},
    {.name = "hosts", .state = VERDICT_OK, .describe = reason_hosts, .remedy = REMEDY_ADD_HOSTS},
    {.name = "machine", .state = VERDICT_OK, .describe = reason_machine, .remedy = REMEDY_NAME_HOST},
    {.name = "zones", .state = VERDICT_OK, .describe = reason_zones, .remedy = REMEDY_ADD_ZONES},
    {.name = "omitted", .state = VERDICT_OK, .describe = reason_omitted, .remedy = REMEDY_LIST_PEERS},
};
_Static_assert(COUNT_OF(rows) <= VERDICT_REASONS_MAX, "every reason has its place");

static bool row_holds(const struct verdict_row *row, const struct swarm_seen *s, struct verdict_reason *out) {
    *out = (struct verdict_reason){.name = row->name, .state = row->state, .advice.kind = row->remedy};
    if (row->describe && !row->describe(s, out)) {
        return false;
    }

    if (row->is) {
        if (count_members(s, row->is) == 0) {
            return false;
        }
        const uint32_t count = add_nodes(out->problem, s, row->is);
        phrase_plural(out->problem, count, row->one, row->many);
        out->advice.nodes = list_members(s, row->is);
    }
    verdict_correct_waiting(s, out);
    /* A node that has lost writes cannot report to the census of a rescue in place. */
    out->advice.in_place = facts_find(s->facts, FACT_RESCUE, 0) && !facts_find(s->facts, FACT_LOST_WRITES, 0);
    remedy_print(out->remedy, out->advice);
    return true;
}

void verdict_set_roles(struct client_member *members, size_t count, const struct facts *facts) {
    for (size_t i = 0; i < count; i++) {
        const struct fact *role = facts_find(facts, FACT_ROLE, members[i].node);
        const bool is_known = role && role->value < MEMBER_ROLES;
        members[i].role = is_known ? (enum member_role)role->value : MEMBER_STEADY;
    }
}

void verdict_reach(const struct client_message *status, const struct client_member *members, size_t count,
                   const struct facts *facts, struct swarm_verdict *out) {
    const struct swarm_seen seen = {.status = status, .members = members, .count = count, .facts = facts};
    CHECK(status->kind == CLIENT_STATUS_REPLY);
    out->count = 0;
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        CHECK(i == 0 || rows[i].state <= rows[i - 1].state);
        if (!row_holds(&rows[i], &seen, &out->reasons[out->count])) {
            continue;
        }
        out->count++;
        if (rows[i].is_exclusive) {
            break;
        }
    }
    out->state = out->count > 0 ? out->reasons[0].state : VERDICT_OK;
}

const char *verdict_name(enum swarm_health state) {
    static const char *const names[] = {
        [VERDICT_OK] = "ok", [VERDICT_DEGRADED] = "degraded", [VERDICT_UNAVAILABLE] = "unavailable"};
    return names[state];
}
