#include "node/verdict/verdict_fork_internal.h"

#include <inttypes.h>

#include "node/wire/fork.h"

static const struct fact *find_about(const struct swarm_seen *s, enum fact_kind kind, uint64_t value, uint64_t other) {
    for (uint32_t i = 0; i < s->facts->count; i++) {
        const struct fact *fact = &s->facts->items[i];
        if (fact->kind == kind && fact->value == value && fact->other == other) {
            return fact;
        }
    }
    return NULL;
}

/* Lists the nodes of which some member reports this value. */
static struct node_list list_others(const struct swarm_seen *s, enum fact_kind kind, uint64_t value) {
    struct node_list list = {0};
    for (size_t i = 0; i < s->count; i++) {
        const uint32_t node = s->members[i].node;
        if (find_about(s, kind, value, node) && !find_about(s, FACT_FORK_MARK, FORK_IGNORED, node)) {
            node_list_append(&list, node);
        }
    }
    return list;
}

/* Appends "NODES has" or "NODES have" and the rest, unless there are none. */
static bool describe(struct node_list nodes, const char *rest, enum remedy_kind remedy, struct verdict_reason *out) {
    if (nodes.count == 0) {
        return false;
    }
    phrase_nodes(out->problem, nodes);
    phrase_plural(out->problem, nodes.count, " has ", " have ");
    phrase_add(out->problem, "%s", rest);
    out->advice = (struct remedy){.kind = remedy, .nodes = nodes};
    return true;
}

/* Names a member that is in contact with the rival, because only such a one accepts the advised command. */
static void name_contact(const struct fact *contact, struct verdict_reason *out) {
    node_list_append(&out->advice.others, contact->node);
}

bool verdict_reason_suspended(const struct swarm_seen *s, struct verdict_reason *out) {
    phrase_add(out->problem, "writes are suspended: ");
    if (describe(list_others(s, FACT_FORK_MARK, FORK_YIELDED), "yielded to another history of this swarm",
                 REMEDY_MERGE_AND_JOIN, out)) {
        return true;
    }
    if (!describe(list_others(s, FACT_FORK_MARK, FORK_GAVE_US_UP),
                  "given up this side in a rescue, so the swarm has two histories", REMEDY_START_RIVAL, out)) {
        return describe(list_others(s, FACT_FORK_MARK, FORK_SUSPENDED), "met another history of this swarm",
                        REMEDY_START_OR_FORCE, out);
    }
    const struct node_list running = list_others(s, FACT_RIVAL, RIVAL_REMOVED_US);
    if (running.count > 0) {
        out->advice = (struct remedy){.kind = REMEDY_YIELD, .nodes = running};
        name_contact(find_about(s, FACT_RIVAL, RIVAL_REMOVED_US, running.first[0]), out);
    }
    return true;
}

/* With a quorum of the root group, this side would know of a true removal. */
bool verdict_reason_removed(const struct swarm_seen *s, struct verdict_reason *out) {
    if (!facts_find(s->facts, FACT_NO_ROOT_QUORUM, 0)) {
        return false;
    }
    return describe(list_others(s, FACT_RIVAL, RIVAL_REMOVED_US), "reported that this node was removed from the swarm",
                    REMEDY_CONFIRM_AND_JOIN, out);
}

static bool describe_rivals(const struct swarm_seen *s, enum rival_state state, const char *rest,
                            struct verdict_reason *out) {
    if (!describe(list_others(s, FACT_RIVAL, state), rest, REMEDY_YIELD, out)) {
        return false;
    }
    name_contact(find_about(s, FACT_RIVAL, state, out->advice.nodes.first[0]), out);
    return true;
}

bool verdict_reason_fork(const struct swarm_seen *s, struct verdict_reason *out) {
    if (describe_rivals(s, RIVAL_MUTUAL, "another history of this swarm, and both sides accept writes", out)) {
        return true;
    }
    return describe_rivals(s, RIVAL_RETURNED, "returned after being given up, so the swarm has two histories", out);
}

bool verdict_reason_yielded(const struct swarm_seen *s, struct verdict_reason *out) {
    return describe(list_others(s, FACT_RIVAL, RIVAL_YIELDED), "another history, which has yielded to this one",
                    REMEDY_MERGE_AND_REPLACE, out);
}

/* ---- the two sides of a rollback ---- */

static const struct fact *find_forked_arcs(const struct swarm_seen *s) {
    const struct fact *own = facts_find(s->facts, FACT_FORKED_ARCS, s->status->u.status_reply.self);
    return own ? own : facts_find(s->facts, FACT_FORKED_ARCS, 0);
}

static struct node_list list_other_side(const struct swarm_seen *s, uint64_t rolled_back) {
    struct node_list list = {0};
    for (size_t i = 0; i < s->count; i++) {
        if (find_about(s, FACT_OTHER_HISTORY, rolled_back, s->members[i].node)) {
            node_list_append(&list, s->members[i].node);
        }
    }
    return list;
}

static bool is_reachable(const struct client_member *member) {
    return member->alive;
}

bool verdict_side_ends(const struct swarm_seen *s) {
    const struct fact *arcs = find_forked_arcs(s);
    return arcs && arcs->other != 0;
}

bool verdict_explain_sides(const struct swarm_seen *s, enum remedy_kind remedy, struct verdict_reason *out) {
    const struct fact *arcs = find_forked_arcs(s), *rival = facts_find(s->facts, FACT_OTHER_HISTORY, 0);
    if (!arcs || !rival) {
        return false;
    }
    out->advice = (struct remedy){.kind = remedy, .nodes = list_other_side(s, rival->value)};
    if (verdict_side_ends(s)) {
        out->advice = (struct remedy){
            .kind = REMEDY_STOP_THIS_SIDE, .nodes = list_members(s, is_reachable), .others = out->advice.nodes};
    }
    phrase_add(out->problem, "node %" PRIu64 " was rolled back, so the swarm has two histories: ", rival->value);
    phrase_nodes(out->problem, out->advice.nodes);
    phrase_add(out->problem, " may have the only copy of changes in %s", arcs->text);
    return true;
}

bool verdict_reason_outsider(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct fact *outsider = facts_find(s->facts, FACT_OUTSIDER, 0);
    if (!outsider) {
        return false;
    }
    phrase_add(out->problem, "node %" PRIu64 " was rolled back, so the swarm has two histories: ", outsider->value);
    if (outsider->other != 0) {
        phrase_add(out->problem, "node %" PRIu64 " was removed", outsider->other);
    } else {
        phrase_add(out->problem, "the node that connects from %s is not a member", outsider->text);
    }
    phrase_add(out->problem, ", but may have the only copy of changes in any arc");
    return true;
}

/* ---- the record of loss ---- */

bool verdict_reason_loss(const struct swarm_seen *s, struct verdict_reason *out) {
    static const char *const causes[LOSS_CAUSES] = {[LOSS_BY_ABANDON] = "a rescue",
                                                    [LOSS_BY_RESCUE] = "a rescue",
                                                    [LOSS_BY_REPAIR] = "a repair",
                                                    [LOSS_BY_ROLLBACK] = "a rollback that was found",
                                                    [LOSS_BY_YIELD] = "the end of another history"};
    const struct fact *newest = NULL;
    for (uint32_t i = 0; i < s->facts->count; i++) {
        const struct fact *fact = &s->facts->items[i];
        if (fact->kind == FACT_LOSS && (!newest || fact->value < newest->value)) {
            newest = fact;
        }
    }
    if (!newest) {
        return false;
    }
    phrase_add(out->problem, "%s ", newest->other < LOSS_CAUSES ? causes[newest->other] : "an accident");
    phrase_span(out->problem, newest->value);
    phrase_add(out->problem, " ago may have cost data, so its remaining copies are not deleted");
    return true;
}
