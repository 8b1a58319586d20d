/* Keeps a work record of each member. Pings and echoes show the state of its disk. A broken link has two ends, so a
 * poll of all members decides which one has the fault. */
#include <inttypes.h>
#include <stdlib.h>

#include "crypto/majority.h"
#include "crypto/minmax.h"
#include "node/peers/echo.h"
#include "node/swarm/status/stalls_internal.h"

#define POLLS_IN_GRACE 20
#define POLL_MIN_MS 3000
#define POLL_MAX_MS 30000
#define LINKS_REPORTED_MAX 8
#define SPELLS_REPORTED_MS 300000 /* An operator, too, may restart a node a few times in a row. */
/* One report blames its subject, and two about different peers blame the reporter. */
#define WEIGHT_AS_SUBJECT 3
#define WEIGHT_AS_REPORTER 2
#define WEIGHT_OF_LINK (WEIGHT_AS_SUBJECT + WEIGHT_AS_REPORTER)

/* Returns NULL for a member that is not tracked yet. */
static struct work_record *record_of(const struct roster *r, uint64_t node) {
    const struct stalls *s = upkeep_stalls(r->upkeep);
    return node > 0 && node < s->count ? &s->records[node] : NULL;
}

struct stall stalls_of(const struct roster *r, uint32_t node) {
    const struct work_record *w = record_of(r, node);
    if (!w) {
        return (struct stall){STALL_NONE, 0};
    }
    return work_record_stall(w, clock_now_ms(r->params.clock));
}

/* ---- samples and polls ------------------------------------------------------------------------------------------- */

static struct work_sample sample_of(const struct roster *r, uint32_t node) {
    if (node == r->swarm.self) {
        return (struct work_sample){.is_present = true, .disk = groups_disk_state(r->params.groups)};
    }
    const struct peer_ping *ping = peers_last_ping(r->params.peers, node);
    struct work_sample sample = {.has_kept_session = peers_only_timed_out(r->params.peers, node)};
    if (ping) {
        sample.is_present = true;
        sample.incarnation = ping->incarnation;
        sample.disk = ping->disk;
    } else {
        sample.is_present = peers_waits_for_disk(r->params.peers, node, &sample.disk);
        sample.waits_for_space = sample.is_present && sample.disk == DISK_FULL;
    }
    return sample;
}

static void track(struct stalls *s, uint32_t node, uint64_t now_ms) {
    if (node < s->count) {
        return;
    }
    struct work_record *larger = realloc(s->records, (node + 1) * sizeof(*larger));
    CHECK(larger); /* bounded by MEMBERS_MAX */
    s->records = larger;
    while (s->count <= node) {
        s->records[s->count++] = (struct work_record){.worked_ms = now_ms};
    }
}

static bool is_poll_older(const struct roster *r, uint64_t periods) {
    const uint64_t period_ms = MIN(MAX(r->params.tuning.out_after_ms / POLLS_IN_GRACE, POLL_MIN_MS), POLL_MAX_MS);
    const uint64_t polled_ms = upkeep_stalls(r->upkeep)->polled_ms;
    return polled_ms == 0 || clock_now_ms(r->params.clock) >= polled_ms + periods * period_ms;
}

/* The slower polls of health.c discover a broken link between two other members. */
static bool needs_poll(const struct roster *r, const struct member *row) {
    const struct work_record *w = record_of(r, row->node);
    if (w->link.peer != 0 || (row->state == MEMBER_OUT && w->last.is_present)) {
        return true;
    }
    return peers_link_broken_ms(r->params.peers, row->node) > 0;
}

static bool keeps_voters_without(const struct roster *r, uint32_t node) {
    return placement_voters_without(r->members, table_replicas(r).count, node) >=
           placement_nodes(r->placement, 0).voter_count;
}

/* A leader that loses messages may never get enough responses to mark itself out. */
static void poll_taken(void *ctx, struct facts *facts) {
    struct roster *r = ctx;
    (void)facts; /* Every poll passes through stalls_take_facts. */
    upkeep_stalls(r->upkeep)->is_polling = false;
    if (stalls_of(r, r->swarm.self).cause == STALL_LINK && keeps_voters_without(r, r->swarm.self)) {
        (void)groups_hand_over(r->params.groups);
    }
}

static void poll_if_leading(struct roster *r) {
    struct stalls *s = upkeep_stalls(r->upkeep);
    struct groups_info root;
    groups_info(r->params.groups, GROUPS_ROOT, &root);
    if (root.leading && !s->is_polling && is_poll_older(r, 1)) {
        s->is_polling = true;
        roster_facts(r, poll_taken, r);
    }
}

void stalls_look(struct roster *r, bool was_paused) {
    const uint64_t now_ms = clock_now_ms(r->params.clock);
    bool is_poll_needed = false;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        if (row->state == MEMBER_GONE || row->node > MEMBERS_MAX) {
            continue;
        }
        track(upkeep_stalls(r->upkeep), row->node, now_ms);
        struct work_record *w = record_of(r, row->node);
        if (was_paused) {
            w->worked_ms = now_ms;
        }
        if (is_poll_older(r, 2)) {
            w->link = (struct link_finding){0};
        }
        work_record_note(w, sample_of(r, row->node), now_ms);
        is_poll_needed = is_poll_needed || needs_poll(r, row);
    }
    if (is_poll_needed) {
        poll_if_leading(r);
    }
}

/* ---- out and back ------------------------------------------------------------------------------------------------ */

bool stalls_is_running(const struct roster *r, uint32_t node) {
    return sample_of(r, node).is_present || peers_link_is_in_doubt(r->params.peers, node);
}

bool stalls_has_recovered(const struct roster *r, uint32_t node) {
    const struct work_record *w = record_of(r, node);
    if (!w || is_poll_older(r, 2) || !peers_alive(r->params.peers, node)) {
        return false;
    }
    return work_record_is_steady(w, clock_now_ms(r->params.clock)) && !peers_link_is_in_doubt(r->params.peers, node);
}

static bool works(const struct roster *r, const struct member *row) {
    return peers_alive(r->params.peers, row->node) && stalls_of(r, row->node).cause == STALL_NONE;
}

/* A member whose response was lost may have had broken links to report. */
static bool most_work(const struct roster *r, bool needs_responses) {
    uint32_t members = 0, working = 0;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        const struct work_record *w = record_of(r, row->node);
        if (!w || row->state == MEMBER_GONE || row->state == MEMBER_JOINING || row->role == MEMBER_PART_TIME) {
            continue;
        }
        members++;
        if (works(r, row) && (w->link.has_responded || !needs_responses)) {
            working++;
        }
    }
    return is_majority(working, members);
}

static bool takes_replicas(const struct roster *r, const struct member *row) {
    return row->state == MEMBER_UP && row->role != MEMBER_WITNESS && !row->fit.is_limited && works(r, row);
}

/* Counts the members before the index `end` that are in the domain and can take replicas. */
static uint32_t count_takers(const struct roster *r, struct member_domain domain, size_t end) {
    uint32_t count = 0;
    for (size_t i = 0; i < end; i++) {
        const struct member *row = members_at(r->members, i);
        if (members_in_domain(r->members, domain, row->node) && takes_replicas(r, row)) {
            count++;
        }
    }
    return count;
}

/* The seat of a witness needs no node that takes replicas. */
static uint32_t copies_placed(const struct roster *r) {
    const struct arc_strength placed = strength_of(r->members, placement_without_limits(r->placement, 0));
    return MIN(placed.copies[DOMAIN_NODE], table_replicas(r).count);
}

/* With the stalled member, its domain could hold n copies of an arc. Its loss spreads no arc worse if all copies
 * still fit with at most n in each domain. */
static bool spreads_without(const struct roster *r, struct member_domain stalled) {
    const uint32_t limit = count_takers(r, stalled, members_count(r->members)) + 1;
    uint32_t missing = copies_placed(r);
    for (size_t i = 0; i < members_count(r->members) && missing > 0; i++) {
        const struct member *row = members_at(r->members, i);
        if (takes_replicas(r, row) && count_takers(r, (struct member_domain){row->node, stalled.kind}, i) < limit) {
            missing--;
        }
    }
    return missing == 0;
}

bool stalls_may_replace(const struct roster *r, const struct member *row) {
    const enum stall_cause cause = stalls_of(r, row->node).cause;
    CHECK(cause != STALL_NONE);
    if (!most_work(r, cause == STALL_LINK)) {
        return false;
    }
    if (!keeps_voters_without(r, row->node)) {
        return false;
    }
    if (row->role == MEMBER_WITNESS) {
        return true;
    }
    return spreads_without(r, (struct member_domain){row->node, DOMAIN_HOST}) &&
           spreads_without(r, (struct member_domain){row->node, DOMAIN_ZONE});
}

/* ---- facts ------------------------------------------------------------------------------------------------------- */

/* A link that is only unstable is no fault, but helps to find the faulty end of a broken one. */
void stalls_add_own_facts(const struct roster *r, struct facts *out) {
    uint32_t count = 0;
    for (size_t i = 0; i < members_count(r->members) && count < LINKS_REPORTED_MAX; i++) {
        const struct member *row = members_at(r->members, i);
        const uint64_t broken_ms = peers_link_broken_ms(r->params.peers, row->node);
        if (peers_link_is_unstable(r->params.peers, row->node) && row->state != MEMBER_GONE) {
            facts_add(out,
                      &(struct fact){
                          .kind = FACT_BROKEN_LINK, .node = r->swarm.self, .value = broken_ms, .other = row->node});
            count++;
        }
    }
}

static bool is_link_report(const struct roster *r, const struct fact *fact) {
    return fact->kind == FACT_BROKEN_LINK && record_of(r, fact->node) && record_of(r, fact->other);
}

/* One broken link must not cost both of its ends. If nothing else decides, the newer member has the fault. */
static uint32_t faulty_end(const struct roster *r, uint32_t a, uint32_t b) {
    const bool is_a_up = groups_member_state(r->params.groups, a) == MEMBER_UP;
    const bool is_b_up = groups_member_state(r->params.groups, b) == MEMBER_UP;
    const uint32_t a_weight = record_of(r, a)->link.weight, b_weight = record_of(r, b)->link.weight;
    const bool has_further_link = MAX(a_weight, b_weight) - MIN(a_weight, b_weight) >= WEIGHT_OF_LINK;
    if (is_a_up != is_b_up && !has_further_link) {
        return is_a_up ? b : a;
    }
    if (a_weight != b_weight) {
        return a_weight > b_weight ? a : b;
    }
    return MAX(a, b);
}

static void blame(struct roster *r, const struct fact *report) {
    const uint32_t node = faulty_end(r, report->node, (uint32_t)report->other);
    struct work_record *w = record_of(r, node);
    if (report->value > w->link.broken_ms) {
        w->stalled_ms = clock_now_ms(r->params.clock);
        w->link.broken_ms = report->value;
        w->link.peer = node == report->node ? (uint32_t)report->other : report->node;
    }
}

static void judge_links(struct roster *r, const struct facts *facts) {
    struct stalls *s = upkeep_stalls(r->upkeep);
    s->polled_ms = clock_now_ms(r->params.clock);
    for (uint32_t node = 0; node < s->count; node++) {
        s->records[node].link = (struct link_finding){0};
    }
    for (uint32_t i = 0; i < facts->count; i++) {
        const struct fact *fact = &facts->items[i];
        if (fact->kind == FACT_USABLE && record_of(r, fact->node)) {
            record_of(r, fact->node)->link.has_responded = true;
        }
        if (is_link_report(r, fact)) {
            record_of(r, fact->node)->link.weight += WEIGHT_AS_REPORTER;
            record_of(r, fact->other)->link.weight += WEIGHT_AS_SUBJECT;
        }
    }
    for (uint32_t i = 0; i < facts->count; i++) {
        if (is_link_report(r, &facts->items[i])) {
            blame(r, &facts->items[i]);
        }
    }
}

static bool is_reported(const struct member *row, struct stall stall) {
    if (stall.cause == STALL_NONE || row->state == MEMBER_GONE) {
        return false;
    }
    if (row->state == MEMBER_OUT || (stall.cause != STALL_RESTARTS && stall.cause != STALL_FLAPS)) {
        return true;
    }
    return row->role != MEMBER_PART_TIME && stall.lasted_ms >= SPELLS_REPORTED_MS;
}

static void describe(const struct roster *r, struct fact *fact) {
    static const char *const causes[] = {[STALL_HUNG] = "has a disk that does not respond",
                                         [STALL_DELETED] = "runs on files that were deleted or replaced",
                                         [STALL_LINK] = "loses large messages",
                                         [STALL_RESTARTS] = "keeps restarting",
                                         [STALL_FLAPS] = "keeps losing its connections",
                                         [STALL_NO_SPACE] = "waits for free space"};
    char text[PHRASE_SIZE] = "";
    phrase_add(text, "node %" PRIu32 " %s", fact->node, causes[fact->value]);
    if (fact->value == STALL_LINK) {
        phrase_add(text, " on its link to node %" PRIu32 ", as with a wrong MTU", record_of(r, fact->node)->link.peer);
    }
    fact_set_text(fact, text);
}

void stalls_take_facts(struct roster *r, struct facts *facts) {
    judge_links(r, facts);
    facts_remove(facts, FACT_BROKEN_LINK);
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        const struct stall stall = stalls_of(r, row->node);
        if (is_reported(row, stall)) {
            struct fact fact = {.kind = FACT_STALLED,
                                .node = row->node,
                                .value = stall.cause,
                                .other = upkeep_stalled_out_ms(r->upkeep, i)};
            describe(r, &fact);
            facts_add(facts, &fact);
        }
    }
}
