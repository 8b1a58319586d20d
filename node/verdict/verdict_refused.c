/* The reasons about members whose address responds, but fails the handshake. */
#include <inttypes.h>
#include <string.h>

#include "node/verdict/verdict_members_internal.h"

bool verdict_reason_upgrade(const struct swarm_seen *s, struct verdict_reason *out) {
    out->advice = (struct remedy){.kind = REMEDY_UPGRADE, .nodes = nodes_with(s, FACT_OUTDATED)};
    phrase_nodes(out->problem, out->advice.nodes);
    phrase_plural(out->problem, out->advice.nodes.count, " runs", " run");
    phrase_add(out->problem, " an older release, with which this node cannot work");
    return out->advice.nodes.count > 0;
}

/* Returns the reachable member with this address, or 0. */
static uint32_t node_at(const struct swarm_seen *s, const char *addr) {
    for (const struct client_member *member = s->members; member < s->members + s->count; member++) {
        if (member->alive && strcmp(member->addr, addr) == 0) {
            return member->node;
        }
    }
    return 0;
}

/* A member without replicas degrades nothing. */
bool verdict_reason_foreign(const struct swarm_seen *s, struct verdict_reason *out) {
    for (const struct client_member *member = s->members; member < s->members + s->count; member++) {
        const struct fact *foreign = facts_find(s->facts, FACT_FOREIGN, member->node);
        if (!foreign || !is_unexpectedly_down(member) || member->replicas == 0) {
            continue;
        }
        const uint32_t successor = node_at(s, foreign->text);
        if (successor != 0) {
            phrase_add(out->problem,
                       "node %" PRIu32 " seems to have been replaced (node %" PRIu32 " has its address %s)",
                       member->node, successor, foreign->text);
            out->advice.kind = REMEDY_START_OR_REMOVE;
        } else {
            phrase_add(out->problem,
                       "another swarm or program seems to have the address %s of node %" PRIu32
                       ": it accepts connections, but rejects this node",
                       foreign->text, member->node);
        }
        node_list_append(&out->advice.nodes, member->node);
        return true;
    }
    return false;
}
