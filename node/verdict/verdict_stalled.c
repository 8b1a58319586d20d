/* The reasons about members that run but do no work. */
#include "node/base/stall_cause.h"
#include "node/verdict/verdict_members_internal.h"

static bool is_not_out(const struct client_member *member) {
    return !is_out(member);
}

/* The reasons "hung" and "lost" name the other members. */
static bool has_no_other_reason(const struct client_member *member) {
    return !is_out(member) && !disk_hangs(member) && !disk_is_lost(member);
}

static const struct fact *find_stalled(const struct swarm_seen *s, member_is *is) {
    for (size_t i = 0; i < s->count; i++) {
        const struct fact *fact = facts_find(s->facts, FACT_STALLED, s->members[i].node);
        if (fact && is(&s->members[i])) {
            return fact;
        }
    }
    return NULL;
}

static bool explain(const struct fact *stalled, const char *lead, struct verdict_reason *out) {
    if (!stalled) {
        return false;
    }
    phrase_add(out->problem, "%s%s", lead, stalled->text);
    out->advice = remedy_of_stall(stalled->value, stalled->node);
    return true;
}

bool verdict_explain_stalled(const struct swarm_seen *s, const char *lead, struct verdict_reason *out) {
    const struct fact *stalled = find_stalled(s, is_not_out);
    if (!explain(stalled, lead, out)) {
        return false;
    }
    if (stalled->other == CLIENT_NEVER) {
        phrase_add(out->problem, "; no other node takes over automatically");
    } else {
        phrase_add(out->problem, "; it is marked out in ");
        phrase_span(out->problem, stalled->other);
    }
    return true;
}

bool verdict_reason_stalled(const struct swarm_seen *s, struct verdict_reason *out) {
    return explain(find_stalled(s, has_no_other_reason), "", out);
}

bool verdict_explain_stalled_out(const struct swarm_seen *s, struct verdict_reason *out) {
    if (!explain(find_stalled(s, is_out), out->problem[0] != '\0' ? "; " : "", out)) {
        return false;
    }
    phrase_add(out->problem, ", and is out until it works steadily");
    return true;
}

void verdict_correct_waiting(const struct swarm_seen *s, struct verdict_reason *out) {
    switch (out->advice.kind) {
    case REMEDY_AWAIT_REBUILD:
    case REMEDY_AWAIT_MOVES:
    case REMEDY_AWAIT_REPLICA_COUNT:
    case REMEDY_AWAIT_DECODING:
    case REMEDY_AWAIT_DRAIN:
    case REMEDY_AWAIT_RESCUE:
    case REMEDY_AWAIT_LEADER:
    case REMEDY_AWAIT_ELECTION: /* the arcs of a leader whose report is lost count as leaderless */
        (void)verdict_explain_stalled(s, ", and ", out);
        break;
    default:
        break;
    }
}
