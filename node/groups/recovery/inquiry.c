/* Confirms one node's report about a group before an irreversible action (I10). An inquiry requests the term and
 * committed configuration from the voters of the last configuration that includes the local replica, from the nodes of
 * the placement, and from the voters of each configuration in the responses.
 *
 *   query the nodes ──▶ enough of them agree? ──yes──▶ confirmed
 *      ▲                   │ no
 *      └──after a pause────┤
 *                          └ deadline ──▶ refused and logged
 *
 * If at most one member lies, two nodes that agree include an honest one. The required evidence is:
 * - For a removal: a majority of the last configuration that included the replica, not counting the replica itself as a
 *   confirmation. If those voters have left: a majority of a newer configuration, which all report that configuration,
 *   and at least two nodes. Beside a sole voter, the second is a learner, or a replica that was removed later.
 * - For a term far above the local one: two nodes that have reached such a term.
 * - For a replica that is in no local configuration: another node's configuration that includes it.
 *
 * One confirmation suffices if the swarm or the group has fewer than two other nodes. That of a sole voter also
 * suffices if no other member has a replica; see is_sole_source(). */
#include <inttypes.h>
#include <stdlib.h>

#include "crypto/majority.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/base/backoff.h"
#include "node/base/container.h"
#include "node/groups/internal.h"
#include "node/groups/recovery/heir.h"

#define INQUIRY_MS 2500         /* Deadline; shorter than the requester's timeout. */
#define INQUIRY_REQUEST_MS 1000 /* Timeout of one request. */
/* The first pause is short, because followers learn of a commit within a heartbeat. The pauses then double, because a
 * thousand replicas may be running inquiries at once. */
#define INQUIRY_AGAIN_MS 100
#define INQUIRY_NODES_MAX 32
#define INQUIRY_CONFIRMATIONS 2 /* Number of distinct nodes that must agree. */
/* Highest term accepted from a single node; leaves as many terms again for elections. */
#define TERM_ALONE_MAX (1ull << 61)

struct inquiry;

/* One queried node, and its response. */
struct queried_node {
    struct inquiry *inquiry;
    uint32_t node;
    bool querying, responded;
    bool gone;           /* Its configuration shows that the local replica was removed. */
    bool holds;          /* Its configuration includes the local replica. */
    bool votes;          /* The node is a voter in its own configuration. */
    bool vouches;        /* Its configuration includes the unknown replica. */
    bool has_no_replica; /* The node has no initialized replica of the group. */
    uint64_t request;
    uint64_t term, index;
    uint32_t voters; /* Number of voters in its configuration. */
    uint32_t era;    /* That of its configuration. */
    struct digest config;
};

struct inquiry {
    LIST_ENTRY(inquiry) link;
    struct replica *replica;
    enum inquiry_about about;
    struct raft_config known;     /* The newest configuration that includes the replica; count is 0 if none. */
    uint32_t from;                /* Node that sent the report, or 0. */
    uint64_t unknown_replica;     /* For INQUIRY_UNKNOWN_REPLICA: the replica id that `from` claims. */
    struct removal_claim removal; /* For INQUIRY_BELONGS. */
    uint64_t deadline_ms;
    uint64_t pause_ms; /* Pause before the nodes that have not confirmed are queried again. */
    struct timer timer;
    uint32_t count;
    struct queried_node nodes[INQUIRY_NODES_MAX];
};

/* ---- nodes to query ---------------------------------------------------------------------------------------------- */

static bool votes(const struct raft_replica *row) {
    return (row->flags & RAFT_VOTER) != 0;
}

static void add_node(struct inquiry *q, uint32_t node) {
    for (uint32_t i = 0; i < q->count; i++) {
        if (q->nodes[i].node == node) {
            return;
        }
    }
    if (node != 0 && node != q->replica->groups->self && q->count < INQUIRY_NODES_MAX) {
        q->nodes[q->count++] = (struct queried_node){.inquiry = q, .node = node};
    }
}

static void add_voters(struct inquiry *q, const struct raft_config *config) {
    for (uint32_t i = 0; i < config->count; i++) {
        if (config->replicas[i].flags & (RAFT_VOTER | RAFT_VOTER_OLD)) {
            add_node(q, config->replicas[i].node);
        }
    }
}

static void add_placed(struct inquiry *q) {
    const uint32_t *nodes = NULL;
    unsigned count = groups_placed(q->replica->groups, q->replica->group, &nodes);
    for (unsigned i = 0; i < count; i++) {
        add_node(q, nodes[i]);
    }
}

/* Falls back to all members if no node is known to serve the group. */
static void add_members(struct inquiry *q) {
    const struct members *members = q->replica->groups->members;
    if (q->count > 0 || !members) {
        return;
    }
    for (size_t i = 0; i < members_count(members); i++) {
        add_node(q, members_at(members, i)->node);
    }
}

/* ---- required evidence ------------------------------------------------------------------------------------------- */

static const struct queried_node *find_node(const struct inquiry *q, uint32_t node) {
    for (uint32_t i = 0; i < q->count; i++) {
        if (q->nodes[i].node == node) {
            return &q->nodes[i];
        }
    }
    return NULL;
}

static uint32_t other_voters(const struct inquiry *q) {
    uint32_t others = 0;
    for (uint32_t i = 0; i < q->known.count; i++) {
        if (votes(&q->known.replicas[i]) && q->known.replicas[i].node != q->replica->groups->self) {
            others++;
        }
    }
    return others;
}

/* Returns whether a majority of the replica's last configuration confirms the removal, or all its other voters if those
 * are fewer. The replica itself does not count, because a removed replica does not learn of its removal. */
static bool confirmed_by_last_config(const struct inquiry *q) {
    uint32_t others = other_voters(q);
    uint32_t all = 0;
    uint32_t confirmed = 0;
    for (uint32_t i = 0; i < q->known.count; i++) {
        const struct raft_replica *row = &q->known.replicas[i];
        if (!votes(row)) {
            continue;
        }
        all++;
        const struct queried_node *queried = find_node(q, row->node);
        if (queried && queried->gone) {
            confirmed++;
        }
    }
    return confirmed > 0 && confirmed >= MIN(majority_of(all), others);
}

static uint32_t confirmations_needed(const struct inquiry *q) {
    uint32_t others = other_voters(q);
    if (q->known.count == 0) {
        others = groups_other_members(q->replica->groups);
    }
    others = MAX(others, 1);
    return MIN(others, INQUIRY_CONFIRMATIONS);
}

/* Returns whether a majority of a newer configuration reports that same configuration, without the replica. A sole
 * voter must have committed any such change itself, so its own log must also prove the removal. */
static bool confirmed_by_newer_config(const struct inquiry *q) {
    uint32_t members = groups_other_members(q->replica->groups);
    const struct raft_config *own = raft_config_committed(q->replica->raft);
    if (q->known.count > 0 && other_voters(q) == 0 && !inquiry_proves_removal(own, q->replica->id)) {
        return false;
    }

    for (uint32_t i = 0; i < q->count; i++) {
        const struct queried_node *queried = &q->nodes[i];
        if (!queried->gone || !queried->votes) {
            continue;
        }
        uint32_t confirmed = 0, voters = 0;
        for (uint32_t k = 0; k < q->count; k++) {
            const struct queried_node *other = &q->nodes[k];
            confirmed += other->gone;
            if (other->gone && other->index == queried->index && digest_equal(&other->config, &queried->config)) {
                voters += other->votes;
            }
        }
        if (is_majority(voters, queried->voters) && confirmed >= MIN(members, INQUIRY_CONFIRMATIONS)) {
            return true;
        }
    }
    return false;
}

static bool any_lists_replica(const struct inquiry *q) {
    for (uint32_t i = 0; i < q->count; i++) {
        if (q->nodes[i].holds) {
            return true;
        }
    }
    return false;
}

static bool any_has_config(const struct inquiry *q) {
    for (uint32_t i = 0; i < q->count; i++) {
        if (q->nodes[i].voters > 0) {
            return true;
        }
    }
    return false;
}

/* Returns whether `queried` is the group's only voter and no other queried member has a replica, so that no second
 * source exists. */
static bool is_sole_source(const struct inquiry *q, const struct queried_node *queried) {
    if (!queried->votes || queried->voters != 1) {
        return false;
    }
    for (uint32_t i = 0; i < q->count; i++) {
        const struct queried_node *other = &q->nodes[i];
        if (other != queried && !other->has_no_replica && !groups_is_gone(q->replica->groups, other->node)) {
            return false;
        }
    }
    return true;
}

static bool vouched_for(const struct inquiry *q) {
    for (uint32_t i = 0; i < q->count; i++) {
        const struct queried_node *queried = &q->nodes[i];
        if (!queried->vouches) {
            continue;
        }
        /* The claimant's own configuration counts only if no second source exists. */
        if (queried->node != q->from || (replica_is_blank(q->replica) && is_sole_source(q, queried))) {
            return true;
        }
    }
    return false;
}

/* Returns whether such a sole source reports the removal. That suffices if the local replica is blank, or if the
 * group's single copy has moved to a node of the placement. */
static bool confirmed_by_sole_voter(const struct inquiry *q) {
    for (uint32_t i = 0; i < q->count; i++) {
        const struct queried_node *queried = &q->nodes[i];
        bool moved = other_voters(q) > 0 && groups_places(q->replica->groups, q->replica->group, queried->node);
        if (queried->gone && is_sole_source(q, queried) && (replica_is_blank(q->replica) || moved)) {
            return true;
        }
    }
    return false;
}

/* Returns whether an heir has dropped this replica of an earlier era, which has had no vote since. The voters that
 * could confirm it are lost, so the rescue in the member table is the second source. */
static bool confirmed_by_heir(const struct inquiry *q) {
    const struct replica *r = q->replica;
    const struct raft_config *config = raft_config(r->raft);
    const struct raft_replica *own = raft_config_find(config, r->id);
    const bool has_vote = own && own->flags != RAFT_LEARNER;
    for (uint32_t i = 0; !replica_is_blank(r) && i < q->count; i++) {
        const struct queried_node *queried = &q->nodes[i];
        if (!queried->gone || r->id >> RESCUE_ID_SHIFT >= queried->era) {
            continue;
        }
        if (queried->era == rescue_era_of(config) && !has_vote) {
            return true;
        }
        const bool is_later = queried->era > rescue_era_of(config) && queried->era <= groups_rescue(r->groups).begun;
        if (is_later && groups_rescue_runs(r->groups)) {
            return true;
        }
    }
    return false;
}

/* Returns the highest term that enough nodes have reached, or 0 if too few have responded. */
static uint64_t term_reached(const struct inquiry *q) {
    uint32_t needed = confirmations_needed(q);
    uint64_t best = 0;
    for (uint32_t i = 0; i < q->count; i++) {
        uint32_t confirmed = 0;
        for (uint32_t k = 0; k < q->count; k++) {
            if (q->nodes[k].responded && q->nodes[k].term >= q->nodes[i].term) {
                confirmed++;
            }
        }
        if (q->nodes[i].responded && confirmed >= needed && q->nodes[i].term > best) {
            best = q->nodes[i].term;
        }
    }

    if (needed < INQUIRY_CONFIRMATIONS) {
        return MIN(best, TERM_ALONE_MAX);
    }
    return best;
}

/* ---- conclusion -------------------------------------------------------------------------------------------------- */

bool inquiry_proves_removal(const struct raft_config *config, uint64_t id) {
    return config->count > 0 && id < config->next_id && !raft_config_find(config, id);
}

/* Frees the inquiry, and cancels its outstanding requests. */
static void inquiry_free(struct inquiry *q) {
    struct groups *g = q->replica->groups;
    CHECK(q->replica->querying);
    LIST_REMOVE(q, link);
    q->replica->querying = false;
    timer_stop(g->params.timers, &q->timer);
    for (uint32_t i = 0; i < q->count && !g->stopped; i++) {
        if (q->nodes[i].querying) {
            peers_cancel(g->params.peers, q->nodes[i].request);
        }
    }
    if (!g->stopped && q->removal.call) {
        peers_reply(q->removal.call, ERR_MOVED, NULL, 0);
    }
    free(q);
}

/* Frees the inquiry before calling back, because the callback may remove the replica. */
static void conclude(struct inquiry *q, enum inquiry_verdict verdict) {
    struct replica *r = q->replica;
    struct removal_claim removal = q->removal;
    CHECK(q->about == INQUIRY_BELONGS && removal.judged);
    q->removal.call = NULL;
    inquiry_free(q);
    removal.judged(r, &removal, verdict);
}

const struct confirmed_facts *inquiry_facts(const struct replica *r) {
    const struct confirmed_facts *facts;
    LIST_FOREACH(facts, &r->groups->inquiries.facts, link) {
        if (facts->replica == r) {
            return facts;
        }
    }
    return NULL;
}

static struct confirmed_facts *facts_of(struct replica *r) {
    struct confirmed_facts *facts = (struct confirmed_facts *)(uintptr_t)inquiry_facts(r);
    if (!facts) {
        facts = calloc(1, sizeof(*facts));
        CHECK(facts);
        facts->replica = r;
        LIST_INSERT_HEAD(&r->groups->inquiries.facts, facts, link);
    }
    return facts;
}

void inquiry_forget(struct replica *r) {
    struct confirmed_facts *facts = (struct confirmed_facts *)(uintptr_t)inquiry_facts(r);
    struct inquiry *q;
    LIST_FOREACH(q, &r->groups->inquiries.running, link) {
        if (q->replica == r) {
            inquiry_free(q);
            break;
        }
    }
    if (facts) {
        LIST_REMOVE(facts, link);
        free(facts);
    }
}

/* Returns true if the evidence suffices; the inquiry is then freed. One about the term only records the term that is
 * confirmed so far, and runs until its timer fires. */
static bool try_conclude(struct inquiry *q) {
    struct replica *r = q->replica;
    switch (q->about) {
    case INQUIRY_BELONGS:
        if (confirmed_by_last_config(q) || confirmed_by_newer_config(q) || confirmed_by_sole_voter(q) ||
            confirmed_by_heir(q)) {
            conclude(q, INQUIRY_REMOVED);
            return true;
        }
        return false;
    case INQUIRY_UNKNOWN_REPLICA:
        if (vouched_for(q)) {
            facts_of(r)->voter = q->unknown_replica;
            facts_of(r)->voter_node = q->from;
            inquiry_free(q);
            return true;
        }
        return false;
    case INQUIRY_TERM:
        break;
    }

    uint64_t reached = term_reached(q);
    struct confirmed_facts *facts = facts_of(r);
    facts->term_reached = MAX(reached, facts->term_reached);
    return false;
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static void query_all(struct inquiry *q);

static void note_config(struct inquiry *q, struct queried_node *queried, const struct raft_config *config) {
    const struct raft_replica *own = raft_config_find_node(config, queried->node);
    const struct raft_replica *here = raft_config_find(config, q->replica->id);
    const struct raft_replica *unknown_replica = NULL;
    if (q->unknown_replica) {
        unknown_replica = raft_config_find(config, q->unknown_replica);
    }

    struct buf encoded;
    buf_init(&encoded, PEER_BODY_MAX);
    raft_config_encode(config, &encoded);
    digest_of(encoded.bytes, encoded.size, &queried->config);
    buf_release(&encoded);

    queried->index = config->index;
    queried->era = rescue_era_of(config);
    queried->voters = 0;
    for (uint32_t i = 0; i < config->count; i++) {
        if (votes(&config->replicas[i])) {
            queried->voters++;
        }
    }

    queried->votes = own && votes(own);
    queried->holds = here && here->node == q->replica->groups->self;
    /* Absence shows a removal only if the configuration is newer, and had already assigned the replica's id. */
    const uint32_t known_era = rescue_era_of(&q->known);
    const bool is_newer = queried->era == known_era ? config->index > q->known.index : queried->era > known_era;
    /* Old copies may have formed a quorum. Their history then lacks writes of which this replica has the last copy. */
    const bool may_have_forked = peers_lost_writes(q->replica->groups->params.peers, queried->node);
    queried->gone = is_newer && q->replica->id < config->next_id && !queried->holds && !may_have_forked;
    queried->vouches = unknown_replica && unknown_replica->node == q->from;
}

static void inquiry_response(void *ctx, int status, const uint8_t *body, size_t size) {
    struct queried_node *queried = ctx;
    struct inquiry *q = queried->inquiry;
    struct replica_response response;
    CHECK(queried->querying); /* Otherwise the request was cancelled. */
    queried->querying = false;
    queried->has_no_replica = status == ERR_MOVED;
    bool valid = status == 0 && replica_response_decode(body, size, &response) == 0;
    if (valid) {
        queried->responded = true;
        queried->term = response.term;
        note_config(q, queried, &response.config);
    }

    if (try_conclude(q)) {
        return;
    }
    if (valid && q->about != INQUIRY_TERM) {
        add_voters(q, &response.config);
        query_all(q);
    }
}

static void query_node(struct queried_node *queried) {
    const struct replica *r = queried->inquiry->replica;
    struct replica_request req = {.group = r->group, .replica = r->id, .index = queried->inquiry->known.index};
    queried->querying = true;
    queried->request = replica_query_send(r->groups, queried->node, OP_REPLICA_QUERY, &req, INQUIRY_REQUEST_MS,
                                          inquiry_response, queried);
}

/* Queries the reachable nodes that have not responded yet. */
static void query_all(struct inquiry *q) {
    for (uint32_t i = 0; i < q->count; i++) {
        struct queried_node *queried = &q->nodes[i];
        if (queried->querying || queried->responded) {
            continue;
        }
        if (peers_can_serve_committed(q->replica->groups->params.peers, queried->node)) {
            query_node(queried);
        }
    }
}

/* Logs an unknown replica only when the inquiry fails. Most are new members, and are confirmed in time. */
static void log_unconfirmed(const struct inquiry *q) {
    char name[GROUP_NAME_SIZE];
    if (q->about == INQUIRY_UNKNOWN_REPLICA) {
        log_event(q->replica->groups->params.log, LOG_CLAIM, LOG_FIELDS({"node", q->from}),
                  "node %" PRIu32 " claims to be replica %" PRIu64 " of %s, but no other node confirms it; refused",
                  q->from, q->unknown_replica, groups_name(q->replica->group, name));
    }
}

/* Ends the inquiry at its deadline. Until then, repeats a removal query to the nodes that have not confirmed it, since
 * they may have learned of the removal meanwhile. */
static void inquiry_fire(struct timer *timer) {
    struct inquiry *q = CONTAINER(timer, struct inquiry, timer);
    struct groups *g = q->replica->groups;
    uint64_t now = clock_now_ms(g->params.clock);
    if (q->about != INQUIRY_BELONGS) {
        log_unconfirmed(q);
        inquiry_free(q);
        return;
    }
    if (now >= q->deadline_ms) {
        bool unknown = !any_lists_replica(q) && (q->from || any_has_config(q));
        conclude(q, unknown ? INQUIRY_UNKNOWN : INQUIRY_STAYS);
        return;
    }

    for (uint32_t i = 0; i < q->count; i++) {
        if (!q->nodes[i].gone) {
            q->nodes[i].responded = false;
        }
    }
    query_all(q);
    q->pause_ms = backoff_next_ms(q->pause_ms, INQUIRY_AGAIN_MS, INQUIRY_MS);
    timer_start(g->params.timers, &q->timer, now + q->pause_ms);
}

/* Returns the newest configuration in the log that includes the replica, or NULL. An uncommitted one is the last
 * resort, because a leader may have appended it after its own removal. */
static const struct raft_config *last_known(const struct replica *r) {
    const struct raft_config *base;
    uint64_t index, term;
    raft_base(r->raft, &index, &term, &base);
    const struct raft_config *known[] = {raft_config_committed(r->raft), base, raft_config(r->raft)};
    for (size_t i = 0; i < COUNT_OF(known); i++) {
        if (raft_config_find(known[i], r->id)) {
            return known[i];
        }
    }
    return NULL;
}

static struct inquiry *inquiry_new(struct replica *r, enum inquiry_about about, uint32_t from) {
    struct groups *g = r->groups;
    const struct raft_config *known = last_known(r);
    if (r->querying) {
        return NULL;
    }

    struct inquiry *q = calloc(1, sizeof(*q));
    if (!q) {
        return NULL;
    }
    q->replica = r;
    q->about = about;
    q->from = from;
    q->timer.fire = inquiry_fire;
    q->deadline_ms = clock_now_ms(g->params.clock) + INQUIRY_MS;
    if (known) {
        q->known = *known;
    } else if (raft_config(r->raft)->count > 0) { /* The replica got a snapshot that does not include it yet. */
        q->known = *raft_config(r->raft);
        q->known.index = 0; /* Any configuration that has assigned its id and excludes it is newer. */
    }

    r->querying = true;
    LIST_INSERT_HEAD(&g->inquiries.running, q, link);
    add_voters(q, &q->known);
    add_voters(q, raft_config(r->raft));
    add_node(q, from);
    add_placed(q);
    add_members(q);
    return q;
}

void inquiry_belongs(struct replica *r, const struct raft_config *known, const struct removal_claim *removal) {
    struct groups *g = r->groups;
    struct inquiry *q = inquiry_new(r, INQUIRY_BELONGS, removal->from);
    if (!q) {
        if (removal->call) {
            peers_reply(removal->call, ERR_BUSY, NULL, 0);
        }
        return;
    }

    q->removal = *removal;
    if (known) {
        q->known = *known;
        add_voters(q, known);
    }
    query_all(q);
    q->pause_ms = INQUIRY_AGAIN_MS;
    timer_start(g->params.timers, &q->timer, clock_now_ms(g->params.clock) + q->pause_ms);
}

static void begin_once(struct replica *r, enum inquiry_about about, uint32_t from, uint64_t unknown_replica) {
    struct groups *g = r->groups;
    struct inquiry *q = inquiry_new(r, about, from);
    if (q) {
        q->unknown_replica = unknown_replica;
        query_all(q);
        timer_start(g->params.timers, &q->timer, clock_now_ms(g->params.clock) + INQUIRY_REQUEST_MS);
    }
}

void inquiry_unknown_replica(struct replica *r, uint32_t node, uint64_t id) {
    begin_once(r, INQUIRY_UNKNOWN_REPLICA, node, id);
}

void inquiry_term(struct replica *r, uint32_t from) {
    begin_once(r, INQUIRY_TERM, from, 0);
}
