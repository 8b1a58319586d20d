/* The reasons of a verdict that concern disk space. */
#include <inttypes.h>

#include "crypto/minmax.h"
#include "node/verdict/verdict_members_internal.h"

#define ADVISED_REPLICAS 3

static bool has_replicas(const struct client_member *member) {
    return member->replicas > 0;
}

static bool is_full_with_replicas(const struct client_member *member) {
    return disk_is_full(member) && has_replicas(member);
}

/* Whether all replicas are in place on other nodes than the full ones, which then degrade nothing (I22). */
static bool full_disks_are_unused(const struct swarm_seen *s) {
    const bool is_in_place = s->status->u.status_reply.arcs_under == 0 && count_members(s, has_replicas) > 0;
    return is_in_place && count_members(s, is_full_with_replicas) == 0;
}

/* Raises the number of new nodes in the remedy, so that they also relieve this member. */
static void advise_relief(const struct swarm_seen *s, const struct client_member *member, struct verdict_reason *out) {
    const uint32_t count = verdict_nodes_to_relieve(s, member);
    out->advice.number = MAX(out->advice.number, count);
}

/* All zeros if the node has no old versions. */
static struct fact yielding_of(const struct swarm_seen *s, uint32_t node) {
    const struct fact *yielding = facts_find(s->facts, FACT_YIELDING, node);
    return yielding ? *yielding : (struct fact){0};
}

bool verdict_reason_space(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct fact *fit = facts_find(s->facts, FACT_FILES_FIT, 0);
    struct node_list low = {0};
    bool limits_fit = false;
    const bool lists_full = full_disks_are_unused(s);
    for (size_t i = 0; i < s->count; i++) {
        const struct client_member *member = &s->members[i];
        if (!serves_now(member) || !(member->disk == DISK_WORKS || (lists_full && disk_is_full(member)))) {
            continue;
        }
        const struct fact *usable = facts_find(s->facts, FACT_USABLE, member->node);
        if (usable && usable->value + yielding_of(s, member->node).value < member->capacity / DISK_WARNING_PARTS) {
            node_list_append(&low, member->node);
            advise_relief(s, member, out);
            limits_fit |= fit && fit->other == member->node;
        }
    }

    phrase_nodes(out->problem, low);
    phrase_plural(out->problem, low.count, " is low on space", " are low on space");
    if (fit && limits_fit) {
        phrase_add(out->problem, ": about %" PRIu64 " MiB more of files fit", fit->value >> 20);
    }
    return low.count > 0;
}

bool verdict_reason_metadata(const struct swarm_seen *s, struct verdict_reason *out) {
    struct node_list low = {0};
    for (size_t i = 0; i < s->count; i++) {
        const struct fact *space = facts_find(s->facts, FACT_METADATA_SPACE, s->members[i].node);
        if (space && space->value + yielding_of(s, space->node).other < space->other / DISK_WARNING_PARTS) {
            node_list_append(&low, s->members[i].node);
        }
    }
    phrase_nodes(out->problem, low);
    phrase_plural(out->problem, low.count, " is low on space for log/ and meta/",
                  " are low on space for log/ and meta/");
    return low.count > 0;
}

/* The remedy names the directories of one node, preferably of one that cannot free space by itself. */
bool verdict_reason_full(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct fact *worst = NULL;
    if (count_members(s, disk_is_full) == 0 || full_disks_are_unused(s)) {
        return false;
    }

    uint32_t count = add_nodes(out->problem, s, disk_is_full);
    phrase_plural(out->problem, count, " has a full disk", " have full disks");
    for (size_t i = 0; i < s->count; i++) {
        const struct client_member *member = &s->members[i];
        if (!disk_is_full(member)) {
            continue;
        }
        advise_relief(s, member, out);
        const struct fact *full = facts_find(s->facts, FACT_FULL_STORES, member->node);
        if (full && full->value == 0 && member->role == MEMBER_WITNESS) {
            continue; /* chunks/ is the first to refuse writes, but may be empty there */
        }
        if (full && (!worst || full->value > worst->value)) {
            worst = full;
        }
    }

    if (!worst) {
        out->advice.kind = REMEDY_REMOVE_FILES;
        out->advice.nodes = list_members(s, disk_is_full);
        return true;
    }
    out->advice.kind = worst->value > 0 ? REMEDY_FREE_FILE_SYSTEM : REMEDY_REMOVE_FILES_UNDER;
    out->advice.text = worst->text;
    node_list_append(&out->advice.nodes, worst->node);
    return true;
}

bool verdict_reason_layout(const struct swarm_seen *s, struct verdict_reason *out) {
    const struct fact *layout = facts_find(s->facts, FACT_LAYOUT, 0);
    if (!layout) {
        return false;
    }
    if (layout->value != s->status->u.status_reply.replicas) {
        out->advice.number = layout->value;
    }
    if (layout->node != 0) {
        out->advice.kind = layout->other == MEMBER_WITNESS ? REMEDY_SET_WITNESS : REMEDY_SET_STEADY;
        node_list_append(&out->advice.nodes, layout->node);
    }
    return quote_fact(s, FACT_LAYOUT, out);
}

/* The most copies, up to the default, for which the nodes have capacity. No node takes more than one. */
static uint32_t count_fitting_copies(const struct swarm_seen *s) {
    uint64_t copy_bytes = 1, usable_bytes = 0;
    for (size_t i = 0; i < s->count; i++) {
        if (is_data_node(&s->members[i])) {
            copy_bytes += s->members[i].used;
        }
    }
    for (size_t i = 0; i < s->count; i++) {
        if (is_data_node(&s->members[i])) {
            usable_bytes += MIN(s->members[i].capacity / 10 * 9, copy_bytes);
        }
    }
    return (uint32_t)MIN(usable_bytes / copy_bytes, ADVISED_REPLICAS);
}

bool verdict_reason_single(const struct swarm_seen *s, struct verdict_reason *out) {
    const uint32_t nodes = count_members(s, is_data_node);
    if (s->status->u.status_reply.replicas != 1 || nodes < 2) {
        return false;
    }
    phrase_add(out->problem,
               "the swarm has %" PRIu32 " nodes, but keeps only one copy, so a lost disk takes its files with it",
               nodes);
    const struct fact *layout = facts_find(s->facts, FACT_LAYOUT, 0);
    out->advice.number = layout && layout->node == 0 ? layout->value : count_fitting_copies(s);
    if (out->advice.number < 2) {
        out->advice.kind = REMEDY_ADD_CAPACITY;
    }
    return true;
}

bool verdict_explain_small(const struct swarm_seen *s, struct verdict_reason *out) {
    struct node_list small = {0};
    for (uint32_t i = 0; i < s->facts->count; i++) {
        if (s->facts->items[i].kind == FACT_TOO_SMALL && s->facts->items[i].other > 0) {
            node_list_append(&small, s->facts->items[i].node);
        }
    }
    if (small.count > 0) {
        phrase_add(out->problem, ", because there is no space for more on ");
        phrase_nodes(out->problem, small);
        out->advice.kind = REMEDY_ADD_CAPACITY;
    }
    return small.count > 0;
}
