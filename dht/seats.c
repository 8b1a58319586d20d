/* Divides the replicas of an arc among the roles; README.md gives the rules. */
#include "dht/seats_internal.h"

#include "crypto/check.h"
#include "crypto/minmax.h"

#define STAND_IN_BYTES_MIN (MEMBER_ALLOWED_MIN / 4)
#define TOLERANT_VOTERS_MIN 3 /* the smallest group that continues without one voter */

static bool serves_as(const struct seats *s, const struct member *row, enum member_role role) {
    return member_serves(row) && row->node != s->without && row->role == role;
}

/* Returns the number of members that serve in the role, and lists the `size` oldest. */
static uint32_t find_role(const struct seats *s, const struct members *members, enum member_role role, uint32_t size,
                          uint32_t *ret_oldest) {
    uint32_t count = 0;
    for (size_t i = 0; i < members_count(members); i++) {
        const struct member *row = members_at(members, i);
        if (!serves_as(s, row, role)) {
            continue;
        }
        if (count < size) {
            ret_oldest[count] = row->node;
        }
        count++;
    }
    return count;
}

/* Counts the hosts of the main role, up to PLACEMENT_REPLICAS_MAX. */
static unsigned count_hosts(const struct seats *s, const struct members *members) {
    const struct member *hosts[PLACEMENT_REPLICAS_MAX];
    unsigned count = 0;
    for (size_t i = 0; i < members_count(members) && count < PLACEMENT_REPLICAS_MAX; i++) {
        const struct member *row = members_at(members, i);
        bool is_new = serves_as(s, row, s->main_role);
        for (unsigned k = 0; k < count && is_new; k++) {
            is_new = !members_share_host(hosts[k], row);
        }
        if (is_new) {
            hosts[count++] = row;
        }
    }
    return count;
}

/* Returns the number of vacant seats that part-time nodes fill. They stay a minority. They never make the number of
 * voters even, because that enlarges the quorum and tolerates no further failure. */
static unsigned fill_vacancies(unsigned always_on, uint32_t part_time, unsigned replicas) {
    CHECK(always_on > 0 && always_on <= replicas);
    const unsigned most = MIN(replicas - always_on, always_on - 1);
    const unsigned filled = MIN(most, part_time);
    if (filled > 0 && (always_on + filled) % 2 == 0) {
        return filled - 1;
    }
    return filled;
}

/* A witness replaces a copy, so it votes only if a node or a host is missing, and it makes the number of voters odd. */
static bool witness_helps(uint32_t steady, unsigned hosts, uint32_t part_time, unsigned replicas) {
    if (replicas < TOLERANT_VOTERS_MIN || (steady >= replicas && hosts != replicas - 1)) {
        return false;
    }
    const unsigned always_on = MIN(steady + 1, replicas);
    return (always_on + fill_vacancies(always_on, part_time, replicas)) % 2 == 1;
}

/* A ceded seat costs a copy, so it only returns to a witness that has had it, and that can stand in for a voter. */
static bool admits_witness(struct seat_rule rule, const struct member *witness) {
    if (rule.ceded > 0) {
        return witness->fit.keeps_metadata && member_space(witness) >= STAND_IN_BYTES_MIN;
    }
    return !rule.bars_witness;
}

/* A witness that loses its vote beside the last server has the only other copy of the names (I23). */
static void keep_witness(struct seats *s, const struct member *witness) {
    if (witness->fit.keeps_metadata && seats_voters(s) == 1 && s->learner_count == 0) {
        s->learners[s->learner_count++] = witness->node;
    }
}

void seats_init(struct seats *s, const struct members *members, unsigned replicas, struct seat_rule rule) {
    *s = (struct seats){.without = rule.without, .main_role = MEMBER_STEADY};
    uint32_t witness = 0;
    uint32_t counts[MEMBER_ROLES] = {[MEMBER_STEADY] = find_role(s, members, MEMBER_STEADY, 0, NULL),
                                     [MEMBER_PART_TIME] =
                                         find_role(s, members, MEMBER_PART_TIME, PLACEMENT_REPLICAS_MAX, s->learners),
                                     [MEMBER_WITNESS] = find_role(s, members, MEMBER_WITNESS, 1, &witness)};
    while (counts[s->main_role] == 0) {
        if (s->main_role == MEMBER_WITNESS) {
            return;
        }
        s->main_role++;
    }
    const uint32_t steady = counts[s->main_role];
    counts[s->main_role] = 0;
    const uint32_t part_time = counts[MEMBER_PART_TIME];

    unsigned witnesses = 0;
    const unsigned seated = (unsigned)MAX(saturating_sub(MIN(steady, replicas), rule.ceded), 1);
    const bool has_witness = counts[MEMBER_WITNESS] > 0 && admits_witness(rule, members_find(members, witness));
    if (has_witness && witness_helps(seated, count_hosts(s, members), part_time, replicas)) {
        s->witness = witness;
        witnesses = 1;
    }
    const unsigned always_on = MIN(seated + witnesses, replicas);
    s->part_time = fill_vacancies(always_on, part_time, replicas);
    s->data = always_on - witnesses + s->part_time;
    if (witnesses == 0 && always_on == replicas && replicas >= TOLERANT_VOTERS_MIN) {
        s->part_time = MIN(part_time, 1); /* No seat is vacant, so they compete with the steady nodes for one. */
    }

    s->bidders = steady;
    if (s->part_time > 0) {
        s->bidders += part_time;
    } else if (steady == s->data) {
        s->learner_count = MIN(part_time, PLACEMENT_REPLICAS_MAX);
    }
    if (counts[MEMBER_WITNESS] > 0 && replicas >= TOLERANT_VOTERS_MIN) {
        keep_witness(s, members_find(members, witness));
    }
    CHECK(s->data > 0 && s->data <= s->bidders && seats_voters(s) <= replicas);
}

unsigned seats_voters(const struct seats *s) {
    return s->witness ? s->data + 1 : s->data;
}

bool seats_has_bidder(const struct seats *s, const struct member *row) {
    return serves_as(s, row, s->main_role) || (s->part_time > 0 && serves_as(s, row, MEMBER_PART_TIME));
}
