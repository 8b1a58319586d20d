/* The reason about members that run, but whose program is too old (node/swarm/UPGRADES.md). */
#include "node/verdict/verdict_members_internal.h"

bool verdict_reason_upgrade(const struct swarm_seen *s, struct verdict_reason *out) {
    out->advice = (struct remedy){.kind = REMEDY_UPGRADE, .nodes = nodes_with(s, FACT_OUTDATED)};
    phrase_nodes(out->problem, out->advice.nodes);
    phrase_plural(out->problem, out->advice.nodes.count, " runs", " run");
    phrase_add(out->problem, " an older release, with which this node cannot work");
    return out->advice.nodes.count > 0;
}

bool verdict_reason_blocked_upgrade(const struct swarm_seen *s, struct verdict_reason *out) {
    return lacks_quorum(s) && verdict_reason_upgrade(s, out);
}
