/* The status as a verdict sees it, and the kinds of members that its reasons name. */
#ifndef SHOAL_VERDICT_MEMBERS_INTERNAL_H
#define SHOAL_VERDICT_MEMBERS_INTERNAL_H

#include "node/verdict/verdict.h"

struct swarm_seen {
    const struct client_message *status;
    const struct client_member *members;
    size_t count;
    const struct facts *facts;
};
typedef bool member_is(const struct client_member *m);

static inline bool serves(const struct client_member *member) {
    return member->state == MEMBER_UP;
}
static inline bool has_joined(const struct client_member *member) {
    return member->state != MEMBER_JOINING;
}
static inline bool serves_now(const struct client_member *member) {
    return member->state == MEMBER_UP && member->alive;
}
static inline bool is_unreachable(const struct client_member *member) {
    return (member->state == MEMBER_UP || member->state == MEMBER_DRAINING) && !member->alive;
}
static inline bool in_maintenance(const struct client_member *member) {
    return member->state == MEMBER_UP && member->away_ms > 0;
}
static inline bool is_part_time_away(const struct client_member *member) {
    return member->state == MEMBER_UP && member->role == MEMBER_PART_TIME && !member->alive;
}
static inline bool is_excused(const struct client_member *member) {
    return is_part_time_away(member) || (in_maintenance(member) && !member->alive);
}
static inline bool is_witness(const struct client_member *member) {
    return serves(member) && member->role == MEMBER_WITNESS && member->replicas > 0;
}
static inline bool is_data_node(const struct client_member *member) {
    return serves(member) && member->role != MEMBER_WITNESS;
}
static inline bool is_idle_witness(const struct client_member *member) {
    return serves(member) && member->role == MEMBER_WITNESS && member->replicas == 0;
}
static inline bool is_unexpectedly_down(const struct client_member *member) {
    return is_unreachable(member) && !is_excused(member);
}
static inline bool is_out(const struct client_member *member) {
    return member->state == MEMBER_OUT;
}
static inline bool is_replaced(const struct client_member *member) {
    return is_out(member) && member->replicas == 0;
}
static inline bool is_out_and_silent(const struct client_member *member) {
    return is_out(member) && !member->alive;
}
/* A member that is out still votes in the groups that had no quorum to replace it. */
static inline bool is_absent(const struct client_member *member) {
    return is_unreachable(member) || is_out_and_silent(member);
}
static inline bool is_absent_witness(const struct client_member *member) {
    return is_absent(member) && member->role == MEMBER_WITNESS;
}
static inline bool is_spare_witness(const struct client_member *member) {
    return is_idle_witness(member) && member->alive;
}
static inline bool drains(const struct client_member *member) {
    return member->state == MEMBER_DRAINING;
}
static inline bool disk_is_lost(const struct client_member *member) {
    return member->alive && member->disk == DISK_LOST;
}
static inline bool disk_hangs(const struct client_member *member) {
    return member->alive && member->disk == DISK_HUNG && !is_replaced(member);
}
static inline bool disk_is_full(const struct client_member *member) {
    return member->alive && member->disk == DISK_FULL;
}
static inline bool disk_is_unfit(const struct client_member *member) {
    return member->alive && member->disk != DISK_WORKS && !is_out(member);
}
static inline bool clock_is_off(const struct client_member *member) {
    return member->clock_off;
}
static inline bool has_corruption(const struct client_member *member) {
    return member->damage.found > member->damage.mended;
}
static inline bool had_corruption(const struct client_member *member) {
    return !has_corruption(member) && (member->damage.found > 0 || member->scrub.found > 0);
}

static inline struct node_list nodes_with(const struct swarm_seen *s, enum fact_kind kind) {
    struct node_list list = {0};
    for (size_t i = 0; i < s->count; i++) {
        if (facts_find(s->facts, kind, s->members[i].node)) {
            node_list_append(&list, s->members[i].node);
        }
    }
    return list;
}

static inline struct node_list list_members(const struct swarm_seen *s, member_is *is) {
    struct node_list list = {0};
    for (size_t i = 0; i < s->count; i++) {
        if (is(&s->members[i])) {
            node_list_append(&list, s->members[i].node);
        }
    }
    return list;
}

/* A node that refuses a session, is refused one or is stalled may count as unreachable although it runs. */
static inline struct node_list nodes_down(const struct swarm_seen *s, member_is *is) {
    struct node_list list = {0};
    for (size_t i = 0; i < s->count; i++) {
        uint32_t node = s->members[i].node;
        const bool is_refused =
            facts_find(s->facts, FACT_LOST_WRITES, node) || facts_find(s->facts, FACT_REFUSES, node);
        if (is(&s->members[i]) && !is_refused && !facts_find(s->facts, FACT_STALLED, node)) {
            node_list_append(&list, node);
        }
    }
    return list;
}

static inline uint32_t count_members(const struct swarm_seen *s, member_is *is) {
    return list_members(s, is).count;
}

static inline bool quote_fact(const struct swarm_seen *s, enum fact_kind kind, struct verdict_reason *out) {
    const struct fact *fact = facts_find(s->facts, kind, 0);
    if (fact) {
        phrase_add(out->problem, "%s", fact->text);
    }
    return fact != NULL;
}

/* Lists the matching members, and returns their number. */
static inline uint32_t add_nodes(char text[PHRASE_SIZE], const struct swarm_seen *s, member_is *is) {
    const struct node_list list = list_members(s, is);
    phrase_nodes(text, list);
    return list.count;
}

/* verdict_domains.c */
/* Whether the return of all members that are out would spread the copies or the votes over more hosts, or zones. */
bool verdict_out_costs_domain(const struct swarm_seen *s, enum domain_kind kind);
/* The number of new nodes, each on its own host, after which the member stores fewer arcs. It is at least 1. */
uint32_t verdict_nodes_to_relieve(const struct swarm_seen *s, const struct client_member *member);

/* verdict_out.c. At most one of them applies. */
bool verdict_reason_costly_out(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_out(const struct swarm_seen *s, struct verdict_reason *out);

/* verdict_overdue.c */
struct overdue_members {
    struct node_list nodes;
    uint64_t least_ms; /* the shortest of their absences */
};
struct overdue_members verdict_find_overdue(const struct swarm_seen *s);
bool verdict_explain_overdue(const struct swarm_seen *s, struct verdict_reason *out);

/* verdict_space.c. Each returns whether it applies. */
bool verdict_reason_space(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_metadata(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_full(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_layout(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_single(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_explain_small(const struct swarm_seen *s, struct verdict_reason *out);

/* verdict_stalled.c. The first three return whether they apply, and then choose the remedy. */
bool verdict_reason_stalled(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_explain_stalled(const struct swarm_seen *s, const char *lead, struct verdict_reason *out);
bool verdict_explain_stalled_out(const struct swarm_seen *s, struct verdict_reason *out);
/* Replaces the advice to wait, if a stalled member may have stopped the awaited work. */
void verdict_correct_waiting(const struct swarm_seen *s, struct verdict_reason *out);

/* verdict_refused.c. Each returns whether it applies. */
bool verdict_reason_foreign(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_upgrade(const struct swarm_seen *s, struct verdict_reason *out);

#endif
