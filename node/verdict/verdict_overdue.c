/* Part-time members whose absence no longer excuses a missing replica. */
#include "crypto/minmax.h"
#include "node/verdict/verdict_members_internal.h"

/* Returns the longest absence that any node reports, or 0. */
static uint64_t overdue_ms(const struct swarm_seen *s, const struct client_member *member) {
    uint64_t longest_ms = 0;
    if (!is_part_time_away(member) || in_maintenance(member)) {
        return 0;
    }
    for (uint32_t i = 0; i < s->facts->count; i++) {
        const struct fact *fact = &s->facts->items[i];
        if (fact->kind == FACT_OVERDUE && fact->other == member->node) {
            longest_ms = MAX(longest_ms, fact->value);
        }
    }
    return longest_ms;
}

struct overdue_members verdict_find_overdue(const struct swarm_seen *s) {
    struct overdue_members overdue = {.least_ms = UINT64_MAX};
    for (size_t i = 0; i < s->count; i++) {
        const uint64_t away_ms = overdue_ms(s, &s->members[i]);
        if (away_ms > 0) {
            node_list_append(&overdue.nodes, s->members[i].node);
            overdue.least_ms = MIN(overdue.least_ms, away_ms);
        }
    }
    return overdue;
}

/* The failure of a steady node is more urgent, and its sentence names all unreachable nodes. */
bool verdict_explain_overdue(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct overdue_members overdue = verdict_find_overdue(s);
    if (overdue.nodes.count == 0 || count_members(s, is_unexpectedly_down) > 0) {
        return false;
    }
    phrase_add(out->problem, ", because the part-time ");
    phrase_nodes(out->problem, overdue.nodes);
    phrase_plural(out->problem, overdue.nodes.count, " has been away for at least ", " have been away for at least ");
    phrase_span(out->problem, overdue.least_ms);
    out->advice = (struct remedy){.kind = REMEDY_START_OR_REPLACE, .nodes = overdue.nodes};
    return true;
}
