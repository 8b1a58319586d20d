/* The reason about members that are out. It degrades the swarm if their absence costs a host or a zone (I27), and is a
 * note otherwise. */
#include "node/verdict/verdict_members_internal.h"

static bool is_out_with_data(const struct client_member *member) {
    return is_out(member) && member->role != MEMBER_WITNESS;
}

static bool is_costly(const struct swarm_seen *s) {
    return verdict_out_costs_domain(s, DOMAIN_HOST) || verdict_out_costs_domain(s, DOMAIN_ZONE);
}

/* Returns false if each of them works again, or has another reason. */
static bool describe_members(const struct swarm_seen *s, struct verdict_reason *out) {
    out->advice.nodes = nodes_down(s, is_out_and_silent);
    if (out->advice.nodes.count > 0) {
        phrase_nodes(out->problem, out->advice.nodes);
        phrase_plural(out->problem, out->advice.nodes.count, " is out: it was unreachable for too long",
                      " are out: they were unreachable for too long");
    }
    return verdict_explain_stalled_out(s, out) || out->advice.nodes.count > 0;
}

bool verdict_reason_costly_out(const struct swarm_seen *s, struct verdict_reason *out) {
    if (!is_costly(s)) {
        return false;
    }

    const bool costs_zone = verdict_out_costs_domain(s, DOMAIN_ZONE);
    if (count_members(s, is_out_with_data) == 0) {
        out->advice.kind = REMEDY_START_OR_REPLACE_WITNESS;
    } else if (costs_zone) {
        out->advice.kind = REMEDY_START_OR_REPLACE_IN_ZONE;
    } else {
        out->advice.kind = REMEDY_START_OR_REPLACE_HOST;
    }
    if (!describe_members(s, out)) {
        const uint32_t count = add_nodes(out->problem, s, is_out);
        phrase_plural(out->problem, count, " is out until it works steadily", " are out until they work steadily");
        out->advice.kind = REMEDY_NONE;
    }
    phrase_add(out->problem, "; the data now depends on fewer %s", costs_zone ? "zones" : "hosts");
    return true;
}

bool verdict_reason_out(const struct swarm_seen *s, struct verdict_reason *out) {
    if (is_costly(s)) {
        return false;
    }
    return describe_members(s, out);
}
