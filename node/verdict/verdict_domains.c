/* Estimates from the member rows how the replicas of an arc spread over hosts and zones. A client does not have the
 * fields of the member table that the placement itself needs. */
#include <string.h>

#include "crypto/minmax.h"
#include "dht/domains.h"
#include "node/verdict/verdict_members_internal.h"

#define TOLERANT_VOTERS 3

/* The hosts or zones that can have a replica. It ends at the replica count, because further ones add nothing. */
struct domain_list {
    const struct swarm_seen *seen;
    enum domain_kind kind;
    unsigned count, count_max;
    struct listed_domain {
        const struct client_member *first;
        unsigned nodes;
    } items[MEMBER_REPLICAS_MAX];
};

/* As in the placement, an unknown host is shared with no other member, and the empty zone is a zone. */
static bool share_domain(const struct swarm_seen *s, enum domain_kind kind, const struct client_member *a,
                         const struct client_member *b) {
    if (kind == DOMAIN_ZONE) {
        return strcmp(a->zone, b->zone) == 0;
    }
    const struct fact *of_a = facts_find(s->facts, FACT_HOST, a->node);
    const struct fact *of_b = facts_find(s->facts, FACT_HOST, b->node);
    return a == b || (of_a && of_b && strcmp(of_a->text, of_b->text) == 0);
}

static struct domain_list list_none(const struct swarm_seen *s, enum domain_kind kind) {
    const uint32_t replicas = s->status->u.status_reply.replicas;
    return (struct domain_list){.seen = s, .kind = kind, .count_max = MIN(replicas, MEMBER_REPLICAS_MAX)};
}

static struct listed_domain *find_domain(struct domain_list *list, const struct client_member *member) {
    for (unsigned i = 0; i < list->count; i++) {
        if (share_domain(list->seen, list->kind, list->items[i].first, member)) {
            return &list->items[i];
        }
    }
    return NULL;
}

static void add_member(struct domain_list *list, const struct client_member *member) {
    struct listed_domain *domain = find_domain(list, member);
    if (domain) {
        domain->nodes++;
    } else if (list->count < list->count_max) {
        list->items[list->count++] = (struct listed_domain){.first = member, .nodes = 1};
    }
}

/* A node that cannot hold its share is missing from some arcs, so its domain does not count. */
static bool can_take_seat(const struct swarm_seen *s, const struct client_member *member, enum member_role role) {
    return member->role == role && !is_idle_witness(member) && !facts_find(s->facts, FACT_TOO_SMALL, member->node);
}

static void add_all(struct domain_list *list, member_is *is, enum member_role role) {
    const struct swarm_seen *s = list->seen;
    for (size_t i = 0; i < s->count && list->count < list->count_max; i++) {
        if (is(&s->members[i]) && can_take_seat(s, &s->members[i], role)) {
            add_member(list, &s->members[i]);
        }
    }
}

/* Adds one member of a role that has a single seat, from a new domain if possible. */
static void add_one(struct domain_list *list, member_is *is, enum member_role role) {
    const struct swarm_seen *s = list->seen;
    const struct client_member *chosen = NULL;
    for (const struct client_member *member = s->members; member < s->members + s->count; member++) {
        if (is(member) && can_take_seat(s, member, role) && (!chosen || !find_domain(list, member))) {
            chosen = member;
        }
    }
    if (chosen) {
        add_member(list, chosen);
    }
}

static struct domain_list list_data_domains(const struct swarm_seen *s, enum domain_kind kind, member_is *is,
                                            bool with_part_time) {
    struct domain_list list = list_none(s, kind);
    add_all(&list, is, MEMBER_STEADY);
    if (list.count == 0) {
        add_all(&list, is, MEMBER_PART_TIME); /* They act as steady ones. */
    } else if (with_part_time) {
        add_one(&list, is, MEMBER_PART_TIME);
    }
    return list;
}

/* With fewer replicas, only steady nodes vote. */
static bool other_roles_vote(const struct swarm_seen *s) {
    return s->status->u.status_reply.replicas >= TOLERANT_VOTERS;
}

/* ---- members that are out ---------------------------------------------------------------------------------------- */

/* Deals the votes to the domains in turn, and returns their strength as in dht/domains.h. */
static unsigned best_quorum(const struct domain_list *list) {
    unsigned votes[MEMBER_REPLICAS_MAX] = {0}, dealt = 0;
    if (list->count < 2) {
        return DOMAINS_ALL_IN_ONE;
    }
    for (unsigned round = 0; round < list->count_max; round++) {
        for (unsigned i = 0; i < list->count && dealt < list->count_max; i++) {
            if (list->items[i].nodes > round) {
                votes[i]++;
                dealt++;
            }
        }
    }
    return domains_strength_of_votes(votes, list->count);
}

/* Whether a witness would get its seat back also depends on the order of the joins. In doubt it would. */
static unsigned quorum_of(const struct swarm_seen *s, enum domain_kind kind, member_is *is, bool with_part_time) {
    struct domain_list voters = list_data_domains(s, kind, is, with_part_time);
    if (other_roles_vote(s) && voters.count_max % 2 == 1) {
        add_one(&voters, is, MEMBER_WITNESS);
    }
    return best_quorum(&voters);
}

static bool serves_or_is_out(const struct client_member *member) {
    return serves(member) || is_out(member);
}

static bool has_lost_spread(const struct swarm_seen *s, enum domain_kind kind, bool with_part_time) {
    const unsigned copies = list_data_domains(s, kind, serves, with_part_time).count;
    if (copies < list_data_domains(s, kind, serves_or_is_out, with_part_time).count) {
        return true;
    }
    return quorum_of(s, kind, serves, with_part_time) < quorum_of(s, kind, serves_or_is_out, with_part_time);
}

/* The groups of all serving members in the domain of `member`. Each arc is a group, and so is the member table. */
static uint64_t count_replicas_beside(const struct swarm_seen *s, enum domain_kind kind,
                                      const struct client_member *member) {
    uint64_t replicas = 0;
    for (const struct client_member *other = s->members; other < s->members + s->count; other++) {
        if (serves(other) && share_domain(s, kind, member, other)) {
            replicas += other->replicas;
        }
    }
    return replicas;
}

/* A zone gets arcs by its capacity, so it can lose some although it still has a node. */
static bool has_shrunk_zone(const struct swarm_seen *s) {
    if (!facts_find(s->facts, FACT_FEW_ZONES, 0)) {
        return false;
    }
    for (const struct client_member *member = s->members; member < s->members + s->count; member++) {
        if (!is_out(member) || member->role != MEMBER_STEADY) {
            continue;
        }
        if (count_replicas_beside(s, DOMAIN_ZONE, member) <= s->status->u.status_reply.arcs_total) {
            return true;
        }
    }
    return false;
}

/* A part-time node is often away, so it must not hide the loss of a steady one. */
bool verdict_out_costs_domain(const struct swarm_seen *s, enum domain_kind kind) {
    if (count_members(s, is_out) == 0) {
        return false;
    }
    if (kind == DOMAIN_ZONE && has_shrunk_zone(s)) {
        return true;
    }
    return has_lost_spread(s, kind, true) || has_lost_spread(s, kind, false);
}

/* ---- members that need relief ------------------------------------------------------------------------------------ */

/* The member's host gives up one of its replicas of an arc only if the other hosts have seats for all the rest. None of
 * them takes more than it keeps, and new nodes also take the seat of a witness. */
uint32_t verdict_nodes_to_relieve(const struct swarm_seen *s, const struct client_member *member) {
    const struct domain_list hosts = list_data_domains(s, DOMAIN_HOST, serves, other_roles_vote(s));
    const uint64_t groups = (uint64_t)s->status->u.status_reply.arcs_total + 1;
    if (member->role == MEMBER_WITNESS) {
        return 1;
    }
    const uint64_t kept = saturating_sub(count_replicas_beside(s, DOMAIN_HOST, member), 1) / groups;
    uint64_t seats = kept;
    for (unsigned i = 0; i < hosts.count; i++) {
        if (!share_domain(s, DOMAIN_HOST, hosts.items[i].first, member)) {
            seats += MIN(hosts.items[i].nodes, MAX(kept, 1));
        }
    }
    return seats < hosts.count_max ? (uint32_t)(hosts.count_max - seats) : 1;
}
