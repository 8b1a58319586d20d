/* Determines how many more nodes, and whether a host, may fail while all data stays readable and writable (I22).
 *
 * Each group needs a majority of working voters, and enough copies or shards, which its leader counts. Nodes
 * that cannot dial each other also need a relay. In doubt the result is too low. */
#include <inttypes.h>

#include "crypto/majority.h"
#include "crypto/minmax.h"
#include "node/base/stall_cause.h"
#include "node/groups/health/history.h"
#include "node/swarm/join/nat_internal.h"

#define TOLERANT_VOTERS 3 /* the smallest number whose quorum survives the loss of one */

struct tolerance {
    int spare;                   /* negative: some group already lacks a working quorum */
    bool works[MEMBERS_MAX + 1]; /* the input, by node */
    bool runs[MEMBERS_MAX + 1];  /* A full or stalled node may still serve reads. */
    bool is_needed[MEMBERS_MAX + 1];
    const struct members *members; /* NULL: hosts are not examined */
    uint32_t on_needed_host;       /* the lowest node on a host that some group needs; 0: none */
    int host_voters_max;           /* the most working voters that one group has on one host */
};

/* ---- members ----------------------------------------------------------------------------------------------------- */

static bool has_disk(const struct roster *r, uint32_t node, enum disk_state disk) {
    if (node == r->swarm.self) {
        return groups_disk_state(r->params.groups) == disk;
    }
    const struct peer_ping *ping = peers_last_ping(r->params.peers, node);
    return ping && ping->disk == disk;
}

static bool has_joined(const struct member *member) {
    return member->state != MEMBER_GONE && member->state != MEMBER_JOINING;
}

/* How much an unreachable member is to blame for an outage. */
enum blame { BLAME_MAY_RUN, BLAME_EXPECTED, BLAME_FULL };

static enum blame blame_of(const struct roster *r, const struct member *member) {
    if (peers_lacks_relay(r->params.peers, member->node)) {
        return BLAME_MAY_RUN;
    }
    return member->state == MEMBER_OUT || member->role == MEMBER_PART_TIME ? BLAME_EXPECTED : BLAME_FULL;
}

struct roster_faults roster_faults(const struct roster *r, struct member_domain except) {
    struct roster_faults faults = {0};
    enum blame most = BLAME_MAY_RUN;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        if (!has_joined(member) || members_in_domain(r->members, except, member->node)) {
            continue;
        }
        if (has_disk(r, member->node, DISK_FULL)) {
            faults.full = member->node;
        }
        if (peers_alive(r->params.peers, member->node)) {
            continue;
        }
        faults.unreachable_count++;
        const enum blame blame = blame_of(r, member);
        if (faults.unreachable == 0 || blame == BLAME_FULL || blame > most) {
            faults.unreachable = member->node;
            most = blame;
        }
    }
    return faults;
}

static unsigned placed_voters(const struct roster *r) {
    const uint32_t *nodes = NULL;
    return groups_placed(r->params.groups, GROUPS_ROOT, &nodes);
}

/* Lists members that can relay, unless fewer than two are behind NAT and so none is needed. */
static unsigned list_relays(const struct roster *r, uint32_t relays[ROUTE_NODES_MAX]) {
    unsigned behind_nat = 0, count = 0;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        if (!has_joined(member)) {
            continue;
        }
        if (member_behind_nat(member)) {
            behind_nat++;
        } else if (count < ROUTE_NODES_MAX) {
            relays[count++] = member->node;
        }
    }
    return behind_nat < 2 ? 0 : count;
}

/* ---- counting ---------------------------------------------------------------------------------------------------- */

static bool works(const struct tolerance *t, uint32_t node) {
    return node <= MEMBERS_MAX && t->works[node];
}

static int count_working_on_host(const struct tolerance *t, const uint32_t *nodes, unsigned count, uint32_t node) {
    const struct member_domain host = {node, DOMAIN_HOST};
    int working = 0;
    for (unsigned i = 0; i < count; i++) {
        if (works(t, nodes[i]) && members_in_domain(t->members, host, nodes[i])) {
            working++;
        }
    }
    return working;
}

/* Records that only `spare` of these nodes may fail. Returns the most that fail with one host. */
static int require_hosts(struct tolerance *t, const uint32_t *nodes, unsigned count, int spare) {
    int most = 0;
    for (unsigned i = 0; t->members && i < count; i++) {
        const int working = count_working_on_host(t, nodes, count, nodes[i]);
        const bool is_lower = t->on_needed_host == 0 || nodes[i] < t->on_needed_host;
        if (working > MAX(spare, 0) && is_lower) {
            t->on_needed_host = nodes[i];
        }
        most = MAX(most, working);
    }
    return most;
}

/* Records that `required` of these nodes must work. */
static void require(struct tolerance *t, const uint32_t *nodes, unsigned count, unsigned required) {
    int spare = -(int)required;
    for (unsigned i = 0; i < count; i++) {
        if (works(t, nodes[i])) {
            spare++;
        }
    }
    t->spare = MIN(t->spare, spare);
    const int on_one_host = require_hosts(t, nodes, count, spare);
    if (required > 1) {
        t->host_voters_max = MAX(t->host_voters_max, on_one_host);
    }
    for (unsigned i = 0; spare <= 0 && i < count; i++) {
        const bool may_stand_in = spare < 0 && nodes[i] <= MEMBERS_MAX && t->runs[nodes[i]];
        if (works(t, nodes[i]) || may_stand_in) {
            t->is_needed[nodes[i]] = true;
        }
    }
}

static void require_majority(struct tolerance *t, const uint32_t *nodes, unsigned count) {
    require(t, nodes, count, majority_of(count));
}

static void require_voters(struct tolerance *t, const struct raft_config *config, uint8_t flag) {
    uint32_t voters[RAFT_REPLICAS_MAX];
    unsigned count = 0;
    for (uint32_t i = 0; i < config->count; i++) {
        if (config->replicas[i].flags & flag) {
            voters[count++] = config->replicas[i].node;
        }
    }
    if (count > 0) {
        require_majority(t, voters, count);
    }
}

/* A route merges the halves of a joint configuration, so the local replica's view of one counts too. */
static void require_groups(const struct roster *r, struct tolerance *t) {
    for (uint32_t group = 0; group < groups_count(r->params.groups); group++) {
        const struct route *route = groups_route(r->params.groups, group);
        struct groups_info info;
        groups_info(r->params.groups, group, &info);
        if (info.config.count > 0 && info.config.index >= route->config) {
            require_voters(t, &info.config, RAFT_VOTER);
            require_voters(t, &info.config, RAFT_VOTER_OLD);
        } else {
            require_majority(t, route->nodes, route->count);
        }
    }
}

static void require_relay(const struct roster *r, struct tolerance *t) {
    uint32_t relays[ROUTE_NODES_MAX];
    const unsigned count = list_relays(r, relays);
    if (count > 0) {
        require(t, relays, count, 1);
    }
}

/* These relays are running, and can relay even with a full disk. */
static void require_one_relay(struct tolerance *t, const uint32_t *relays, unsigned count) {
    t->spare = MIN(t->spare, (int)count - 1);
    (void)require_hosts(t, relays, count, (int)count - 1);
    if (count == 1) {
        t->is_needed[relays[0]] = true;
    }
}

/* Without a relay that serves all pairs, any reported one may be the last of some pair. */
static void require_reported_relay(const struct roster *r, const struct facts *facts, struct tolerance *t) {
    const struct nat_relays common = nat_common_relays(r, facts, (struct member_domain){0});
    if (common.count > 0) {
        require_one_relay(t, common.nodes, common.count);
        return;
    }
    for (uint32_t i = 0; i < facts->count; i++) {
        const struct fact *fact = &facts->items[i];
        if (fact->kind == FACT_RELAY && fact->value <= MEMBERS_MAX) {
            require_one_relay(t, &(const uint32_t){(uint32_t)fact->value}, 1);
        }
    }
}

/* Without any open port, the swarm runs on old sessions, which the next fault may end. */
static void require_open_relay(const struct roster *r, const struct facts *facts, struct tolerance *t) {
    const struct nat_relays open = nat_open_relays(r, facts, (struct member_domain){0});
    if (open.dependants == 0) {
        return;
    }
    if (open.count > 0) {
        require_one_relay(t, open.nodes, open.count);
        return;
    }
    for (uint32_t node = 1; node <= MEMBERS_MAX; node++) {
        if (t->runs[node]) {
            require_one_relay(t, &node, 1);
        }
    }
}

static void count_placement(const struct roster *r, bool with_part_time, struct tolerance *out) {
    *out = (struct tolerance){.spare = PLACEMENT_REPLICAS_MAX};
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        if (member->node <= MEMBERS_MAX) {
            out->works[member->node] = with_part_time || member->role != MEMBER_PART_TIME;
        }
    }
    for (uint32_t group = 0; group < groups_count(r->params.groups); group++) {
        const uint32_t *nodes = NULL;
        const unsigned count = groups_placed(r->params.groups, group, &nodes);
        require_majority(out, nodes, count);
    }
    require_relay(r, out);
}

static void count_present(const struct roster *r, const struct facts *facts, struct tolerance *out) {
    *out = (struct tolerance){.spare = (int)minority_of(placed_voters(r)), .members = r->members};
    for (size_t i = 0; i < members_count(r->members); i++) {
        const uint32_t node = members_at(r->members, i)->node;
        const bool is_passive = facts_find(facts, FACT_UNCONFIRMED, node) || facts_find(facts, FACT_LOST_WRITES, node);
        const bool takes_writes = has_disk(r, node, DISK_WORKS) || history_excuses(r->params.groups, node);
        if (node <= MEMBERS_MAX) {
            out->works[node] = takes_writes && !is_passive && !facts_find(facts, FACT_STALLED, node);
            out->runs[node] = !is_passive && (node == r->swarm.self || peers_alive(r->params.peers, node));
        }
    }
    require_groups(r, out);
    require_relay(r, out);
    for (uint32_t i = 0; i < facts->count; i++) {
        const struct fact *fact = &facts->items[i];
        if (fact->kind == FACT_SPARE_COPIES && out->spare > 0) {
            out->spare = (int)MIN((uint64_t)out->spare, fact->value);
        }
    }
}

/* ---- texts ------------------------------------------------------------------------------------------------------- */

static void state_none(const struct tolerance *t, char text[PHRASE_SIZE]) {
    struct node_list needed = {0};
    for (uint32_t node = 1; node <= MEMBERS_MAX; node++) {
        if (t->is_needed[node]) {
            node_list_append(&needed, node);
        }
    }
    if (t->spare < 0) {
        phrase_add(text, "already has too few working nodes");
    } else if (needed.count == 0) {
        phrase_add(text, "may not survive the loss of a node");
    } else {
        phrase_plural(text, needed.count, "cannot lose ", "cannot lose any of ");
        phrase_nodes(text, needed);
    }
}

/* Returns whether the swarm can spare a node even while its part-time nodes are away. */
static bool state(const struct roster *r, const struct tolerance *t, char text[PHRASE_SIZE]) {
    struct tolerance steady;
    if (t->spare <= 0) {
        state_none(t, text);
        return false;
    }
    if (t->spare == 1) {
        phrase_add(text, "survives the loss of any one node");
    } else {
        phrase_add(text, "survives the loss of any %d nodes", t->spare);
    }
    count_placement(r, false, &steady);
    if (steady.spare < t->spare) {
        phrase_add(text, ", but not while its part-time nodes are away");
    }
    return steady.spare > 0;
}

static uint32_t count_joined(const struct roster *r) {
    uint32_t count = 0;
    for (size_t i = 0; i < members_count(r->members); i++) {
        if (has_joined(members_at(r->members, i))) {
            count++;
        }
    }
    return count;
}

static uint32_t find_small_disk(const struct roster *r) {
    struct facts small = {0};
    forecast_add_small_disks(r, &small);
    const uint32_t node = small.count > 0 ? small.items[0].node : 0;
    facts_release(&small);
    return node;
}

/* The statement of the whole swarm's tolerance already gives the cause, so only a refusal needs it. */
static void advise_more_members(const struct roster *r, bool gives_cause, char text[PHRASE_SIZE]) {
    const uint32_t members = count_joined(r), *learners = NULL;
    if (members > 1 && groups_placed_learners(r->params.groups, GROUPS_ROOT, &learners) > 0 &&
        !groups_is_witness(r->params.groups, learners[0])) {
        phrase_add(text, "only the part-time node may be away: ");
    } else if (gives_cause) {
        phrase_plural(text, members, "this is the only node: ", "a swarm of two nodes cannot lose one: ");
    }
    phrase_plural(text, members, "add two nodes with 'shoal invite'", "add a third node with 'shoal invite'");
    if (table_replicas(r).count < TOLERANT_VOTERS) {
        phrase_add(text, " and raise the replica count to 3");
    } else if (placed_voters(r) == 2) {
        phrase_add(text, " (a small one as a witness), or give a node that is often away the role part-time");
    }
}

/* Waiting is the last advice, because it helps only if no other cause is present. */
void tolerance_remedy(const struct roster *r, struct member_domain about, char text[PHRASE_SIZE]) {
    const uint32_t members = count_joined(r), replicas = table_replicas(r).count, small = find_small_disk(r);
    const struct roster_faults faults = roster_faults(r, about);
    const bool lacks_voters = placed_voters(r) < TOLERANT_VOTERS;
    const bool is_out = groups_member_state(r->params.groups, faults.unreachable) == MEMBER_OUT;
    uint32_t relays[ROUTE_NODES_MAX];

    if (members < TOLERANT_VOTERS) {
        advise_more_members(r, about.node != 0, text);
    } else if (replicas < TOLERANT_VOTERS) {
        phrase_plural(text, replicas, "each file has only one copy",
                      "with a replica count of 2 a quorum needs every replica");
        phrase_add(text, ": run 'shoal set swarm replicas=3'");
    } else if (lacks_voters && !is_out && placement_short_arcs(r->placement) == 0) {
        phrase_add(text, "fewer than three nodes vote: ");
        remedy_print(text, (struct remedy){.kind = REMEDY_ADD_STEADY_NODE});
    } else if (small != 0) {
        phrase_add(text, "node %" PRIu32 " cannot hold its share: ", small);
        remedy_print(text, (struct remedy){.kind = REMEDY_ENLARGE_NODE});
    } else if (faults.full != 0) {
        phrase_add(text, "node %" PRIu32 " has a full disk: ", faults.full);
        remedy_print(text, (struct remedy){.kind = REMEDY_ADD_CAPACITY});
    } else if (faults.unreachable != 0) {
        remedy_print(text, (struct remedy){.kind = REMEDY_START_FIRST, .nodes = {1, {faults.unreachable}}});
    } else if (about.kind != DOMAIN_NODE) {
        phrase_add(text, "stop its nodes one at a time, or spread the swarm evenly over at least three %s",
                   about.kind == DOMAIN_HOST ? "hosts" : "zones");
    } else if (about.node == 0 && list_relays(r, relays) == 1) {
        phrase_add(text, "node %" PRIu32 " is the only relay: ", relays[0]);
        nat_advise(r, &(const struct facts){0}, text);
    } else {
        remedy_print(text, (struct remedy){.kind = REMEDY_AWAIT_PLACEMENT});
    }
}

bool tolerance_of_placement(const struct roster *r, char text[PHRASE_SIZE]) {
    struct tolerance t;
    count_placement(r, true, &t);
    const bool has_spare = state(r, &t, text);
    if (t.spare <= 0) {
        phrase_add(text, "; ");
        tolerance_remedy(r, (struct member_domain){0}, text);
    }
    return has_spare;
}

static void add_text_fact(struct facts *facts, struct fact fact, const char *text) {
    fact_set_text(&fact, text);
    facts_add(facts, &fact);
}

static bool has_spare_copies(const struct facts *facts, int wanted) {
    for (uint32_t i = 0; i < facts->count; i++) {
        if (facts->items[i].kind == FACT_SPARE_COPIES && facts->items[i].value < (uint64_t)wanted) {
            return false;
        }
    }
    return true;
}

static void add_host_tolerance(const struct roster *r, const struct tolerance *t, struct facts *facts) {
    const struct member *needed = members_find(r->members, t->on_needed_host);
    struct fact fact = {.kind = FACT_HOST_TOLERANCE};
    char text[PHRASE_SIZE] = "";
    if (needed && needed->host[0] != '\0') {
        phrase_add(text, "cannot lose host %s", needed->host);
    } else if (needed) {
        phrase_add(text, "cannot lose the host of node %" PRIu32, needed->node);
    } else if (t->spare <= 0 || !has_spare_copies(facts, t->host_voters_max)) {
        phrase_add(text, "may not survive the loss of a host");
    } else {
        phrase_add(text, "survives the loss of any one host");
        fact.value = 1;
    }
    add_text_fact(facts, fact, text);
}

void tolerance_add_facts(const struct roster *r, struct facts *facts) {
    char text[PHRASE_SIZE] = "", remedy[PHRASE_SIZE] = "";
    const uint32_t *nodes = NULL;
    struct tolerance t;
    if (r->state != ROSTER_RUNNING || placed_voters(r) == 0) {
        return;
    }
    const unsigned learners = groups_placed_learners(r->params.groups, GROUPS_ROOT, &nodes);
    const unsigned placed = MAX(placed_voters(r) + learners, placement_replicas_wanted(r->placement));
    facts_add(facts, &(const struct fact){.kind = FACT_PLACED, .value = placed});

    count_present(r, facts, &t);
    const bool has_spare_replicas = t.spare > 0;
    require_reported_relay(r, facts, &t);
    require_open_relay(r, facts, &t);
    (void)state(r, &t, text);
    add_text_fact(facts, (struct fact){.kind = FACT_TOLERANCE, .value = (uint64_t)MAX(t.spare, 0)}, text);
    add_host_tolerance(r, &t, facts);
    if (t.spare > 0) {
        return;
    }
    const uint32_t unreachable = roster_faults(r, (struct member_domain){0}).unreachable;
    const struct fact *stalled = facts_find(facts, FACT_STALLED, 0);
    if (facts_find(facts, FACT_LOST_WRITES, 0)) { /* Nodes that refuse each other only seem to be unreachable. */
        phrase_add(remedy,
                   "a node that has lost writes does not count: resolve that first, and replace no node meanwhile");
    } else if (facts_find(facts, FACT_STRANDED, 0)) {
        remedy_print(remedy,
                     (struct remedy){.kind = REMEDY_RESCUE, .in_place = facts_find(facts, FACT_RESCUE, 0) != NULL});
    } else if (has_spare_replicas) {
        const bool has_none = nat_lacks_open_relay(r, facts, (struct member_domain){0});
        phrase_add(remedy, "%s: ", has_none ? "no relay accepts connections" : "some nodes depend on one relay");
        nat_advise(r, facts, remedy);
    } else if (stalled && (unreachable == 0 || facts_find(facts, FACT_STALLED, unreachable))) {
        phrase_add(remedy, "%s: ", stalled->text);
        remedy_print(remedy, remedy_of_stall(stalled->value, stalled->node));
    } else if (t.spare < 0 && unreachable != 0) {
        remedy_print(remedy, (struct remedy){.kind = REMEDY_START_FIRST, .nodes = {1, {unreachable}}});
    } else {
        tolerance_remedy(r, (struct member_domain){0}, remedy);
    }
    add_text_fact(facts, (struct fact){.kind = FACT_TOLERANCE_REMEDY}, remedy);
    for (uint32_t node = 1; node <= MEMBERS_MAX; node++) {
        if (t.is_needed[node]) {
            facts_add(facts, &(const struct fact){.kind = FACT_NEEDED, .node = node});
        }
    }
}
