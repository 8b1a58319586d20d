/* Finds the part-time members that have been away for so long that they are probably lost. */
#include "crypto/minmax.h"
#include "node/swarm/status/health_internal.h"

#define REPORTED_MAX 8 /* leaves most of FACTS_PEER_MAX to other facts */

static bool is_part_time(const struct member *member) {
    return member->state == MEMBER_UP && member->role == MEMBER_PART_TIME;
}

/* A part-time node misses the returns of others while it sleeps, so it counts only if no other kind of node can. */
static bool counts_absences(const struct roster *r) {
    const struct member *own = members_find(r->members, r->swarm.self);
    for (size_t i = 0; is_part_time(own) && i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        if (member->state == MEMBER_UP && !is_part_time(member)) {
            return false;
        }
    }
    return roster_observes(r);
}

void overdue_run(struct roster *r) {
    const bool counts = counts_absences(r);
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        const bool is_away = counts && is_part_time(member) && !peers_alive_first_hand(r->params.peers, member->node);
        lasting_set(r->lasting, member->node, is_away);
    }
}

bool overdue_includes(const struct roster *r, uint32_t node) {
    return lasting_ms(r->lasting, node) >= LASTING_ABSENCE_MS;
}

/* A node that was down may have missed a return, so those that have seen one report the shorter absence. */
static void add_short_absences(const struct roster *r, uint32_t room, struct facts *out) {
    for (size_t i = 0; i < members_count(r->members) && room > 0; i++) {
        const uint32_t node = members_at(r->members, i)->node;
        struct peers_connection connection;
        if (lasting_ms(r->lasting, node) == 0 || !peers_connection_to(r->params.peers, node, &connection)) {
            continue;
        }
        const uint64_t away_ms = MAX(connection.silent_ms, lasting_ms(r->lasting, node));
        if (away_ms < LASTING_ABSENCE_MS) {
            facts_add(out,
                      &(struct fact){.kind = FACT_OVERDUE, .node = r->swarm.self, .value = away_ms, .other = node});
            room--;
        }
    }
}

void overdue_add_facts(const struct roster *r, struct facts *out) {
    uint32_t count = 0;
    for (size_t i = 0; i < members_count(r->members) && count < REPORTED_MAX; i++) {
        const uint32_t node = members_at(r->members, i)->node;
        if (overdue_includes(r, node)) {
            facts_add(out, &(struct fact){.kind = FACT_OVERDUE,
                                          .node = r->swarm.self,
                                          .value = lasting_ms(r->lasting, node),
                                          .other = node});
            count++;
        }
    }
    add_short_absences(r, REPORTED_MAX - count, out);
}

static uint64_t shortest_absence_ms(const struct facts *facts, uint32_t node) {
    uint64_t shortest_ms = UINT64_MAX;
    for (uint32_t i = 0; i < facts->count; i++) {
        if (facts->items[i].kind == FACT_OVERDUE && facts->items[i].other == node) {
            shortest_ms = MIN(shortest_ms, facts->items[i].value);
        }
    }
    return shortest_ms;
}

static void remove_absences(struct facts *facts, uint32_t node) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < facts->count; i++) {
        if (facts->items[i].kind != FACT_OVERDUE || facts->items[i].other != node) {
            facts->items[kept++] = facts->items[i];
        }
    }
    facts->count = kept;
}

void overdue_take_facts(struct roster *r, struct facts *facts) {
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        if (!is_part_time(member)) {
            continue;
        }
        const uint64_t away_ms = shortest_absence_ms(facts, member->node);
        if (away_ms < LASTING_ABSENCE_MS) {
            lasting_limit(r->lasting, member->node, away_ms);
            remove_absences(facts, member->node);
        }
    }
}
