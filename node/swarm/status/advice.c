/* Logs the failures that the swarm survives after each change of its members (I22), and finds steady members that are
 * often away. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/swarm/internal.h"
#include "node/swarm/rescue/rivals.h"

#define SETTLE_MS 2000       /* lets the pings and routes of the others reach a new member */
#define LOOK_GAP_MAX_MS 5000 /* a longer gap means that this node was suspended itself */
#define ABSENCE_MS 300000    /* a shorter absence may be a reboot */
#define ABSENCES_OFTEN 3
#define ABSENCES_KEPT_MS ((uint64_t)7 * 24 * 3600 * 1000)

struct absences {
    uint32_t away_ms; /* of the present one, up to ABSENCE_MS */
    uint32_t count;
    uint64_t last_ms;
};

/* ---- changes of the members -------------------------------------------------------------------------------------- */

static void announce(struct roster *r) {
    char text[PHRASE_SIZE] = "";
    struct facts small = {0};
    enum log_level level = LOG_WARNING;
    forecast_add_small_disks(r, &small);
    if (small.count > 0) {
        phrase_add(text, "%s; ", small.items[0].text);
        remedy_print(text, (struct remedy){.kind = REMEDY_ENLARGE_NODE});
    } else {
        phrase_add(text, "with all data in place, the swarm ");
        if (tolerance_of_placement(r, text)) {
            level = LOG_INFO;
        }
    }
    facts_release(&small);

    if (strcmp(text, r->advice.logged) != 0) {
        memcpy(r->advice.logged, text, sizeof(text));
        log_event_as(r->params.log, LOG_TOLERANCE, level, NULL, "%s", text);
    }
}

static void describe_join(void *ctx, struct facts *facts) {
    struct roster *r = ctx;
    char text[PHRASE_SIZE] = "";
    layout_describe_join(r, facts, text);
    if (text[0] != '\0') {
        log_event(r->params.log, LOG_MEMBER, NULL, "%s", text);
    }
}

/* The facts show which nodes share a file system. In a large swarm, that is not worth a dial of every member (I19). */
static void announce_join(struct roster *r) {
    r->advice.has_described_join = true;
    if (members_count(r->members) <= PLACEMENT_REPLICAS_MAX) {
        roster_facts(r, describe_join, r);
    } else {
        describe_join(r, &(struct facts){0});
    }
}

/* The table of a suspended node may count members that have given it up. */
static void follow_table(struct roster *r, uint64_t now_ms) {
    if (r->advice.epoch != members_epoch(r->members)) {
        r->advice.epoch = members_epoch(r->members);
        r->advice.due_ms = now_ms + SETTLE_MS;
    } else if (r->advice.due_ms != 0 && now_ms >= r->advice.due_ms && !roster_is_suspended(r)) {
        r->advice.due_ms = 0;
        announce(r);
        if (r->joining.active != 0 && !r->advice.has_described_join) {
            announce_join(r);
        }
    }
}

/* ---- absences ---------------------------------------------------------------------------------------------------- */

static bool should_be_steady(const struct member *member) {
    const bool serves = member->state == MEMBER_UP || member->state == MEMBER_OUT;
    return serves && member->role == MEMBER_STEADY && member->node <= MEMBERS_MAX;
}

static struct fact often_away(uint32_t node, uint32_t count) {
    struct fact fact = {.kind = FACT_OFTEN_AWAY, .node = node, .value = count};
    (void)snprintf(fact.text, sizeof(fact.text),
                   "node %" PRIu32 " was recently unreachable %" PRIu32 " times, for five minutes or more", node,
                   count);
    return fact;
}

static void follow_member(struct roster *r, size_t index, uint32_t passed_ms, uint64_t now_ms) {
    const uint32_t node = members_at(r->members, index)->node;
    struct absences *a = &r->advice.absences[node];
    if (now_ms >= a->last_ms + ABSENCES_KEPT_MS) {
        a->count = 0;
    }
    if (peers_alive(r->params.peers, node) || upkeep_away_ms(r->upkeep, index) > 0) {
        a->away_ms = 0;
        return;
    }
    if (a->away_ms >= ABSENCE_MS) {
        return;
    }
    a->away_ms += passed_ms;
    if (a->away_ms < ABSENCE_MS) {
        return;
    }

    a->last_ms = now_ms;
    if (++a->count == ABSENCES_OFTEN) {
        const struct fact fact = often_away(node, a->count);
        char remedy[PHRASE_SIZE] = "";
        remedy_print(remedy, (struct remedy){.kind = REMEDY_SET_PART_TIME});
        log_event(r->params.log, LOG_TOLERANCE, LOG_FIELDS({"node", node}), "%s; %s", fact.text, remedy);
    }
}

static bool reaches_another(const struct roster *r) {
    for (size_t i = 0; i < members_count(r->members); i++) {
        const uint32_t node = members_at(r->members, i)->node;
        if (node != r->swarm.self && peers_alive_first_hand(r->params.peers, node)) {
            return true;
        }
    }
    return false;
}

static void follow_absences(struct roster *r, uint64_t now_ms) {
    const uint32_t unreachable = roster_faults(r, (struct member_domain){0}).unreachable_count;
    const uint32_t passed_ms = (uint32_t)MIN(now_ms - r->advice.looked_ms, LOOK_GAP_MAX_MS);
    r->advice.looked_ms = now_ms;
    if (unreachable > 1 && !reaches_another(r)) {
        return; /* This node is probably the one that is away. */
    }
    if (unreachable > 0 && !r->advice.absences) {
        r->advice.absences = calloc(MEMBERS_MAX + 1, sizeof(*r->advice.absences));
    }
    for (size_t i = 0; r->advice.absences && i < members_count(r->members); i++) {
        if (should_be_steady(members_at(r->members, i))) {
            follow_member(r, i, passed_ms, now_ms);
        }
    }
}

void advice_add_facts(const struct roster *r, struct facts *out) {
    for (size_t i = 0; r->advice.absences && i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        if (should_be_steady(member) && r->advice.absences[member->node].count >= ABSENCES_OFTEN) {
            const struct fact fact = often_away(member->node, r->advice.absences[member->node].count);
            facts_add(out, &fact);
        }
    }
}

void advice_run(struct roster *r) {
    const uint64_t now_ms = clock_now_ms(r->params.clock);
    if (members_count(r->members) > 1 && table_has_us(r)) {
        follow_table(r, now_ms);
        follow_absences(r, now_ms);
    }
}
