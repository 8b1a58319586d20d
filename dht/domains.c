#include "dht/domains.h"

#include "crypto/majority.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

/* Removes the voters of the domain that has the most, and returns the number of the others. */
static unsigned lose_largest(const struct members *m, enum domain_kind kind, uint32_t *voters, unsigned count) {
    struct member_domain largest = {.kind = kind};
    unsigned most = 0;
    for (unsigned i = 0; i < count; i++) {
        const struct member_domain domain = {voters[i], kind};
        unsigned size = 0;
        for (unsigned k = 0; k < count; k++) {
            size += members_in_domain(m, domain, voters[k]);
        }
        if (size > most) {
            most = size;
            largest = domain;
        }
    }

    unsigned left = 0;
    for (unsigned i = 0; i < count; i++) {
        if (!members_in_domain(m, largest, voters[i])) {
            voters[left++] = voters[i];
        }
    }
    return left;
}

unsigned domains_strength(const struct members *m, enum domain_kind kind, const uint32_t *voters, unsigned count) {
    uint32_t survivors[DOMAINS_VOTERS_MAX];
    unsigned votes[DOMAINS_VOTERS_MAX], domains = 0;
    CHECK(count <= DOMAINS_VOTERS_MAX);
    for (unsigned i = 0; i < count; i++) {
        survivors[i] = voters[i];
    }
    for (unsigned left = count; left > 0; domains++) {
        votes[domains] = left - lose_largest(m, kind, survivors, left);
        left -= votes[domains];
    }
    return domains < 2 ? DOMAINS_ALL_IN_ONE : domains_strength_of_votes(votes, domains);
}

/* Removes the domain with the most votes, and returns those. */
static unsigned take_most(unsigned *votes, unsigned count) {
    unsigned *most = votes;
    for (unsigned *other = votes; other < votes + count; other++) {
        if (*other > *most) {
            most = other;
        }
    }
    const unsigned taken = *most;
    *most = 0;
    return taken;
}

unsigned domains_strength_of_votes(const unsigned *votes, unsigned count) {
    unsigned left[DOMAINS_VOTERS_MAX], voters = 0;
    CHECK(count > 0 && count <= DOMAINS_VOTERS_MAX);
    for (unsigned i = 0; i < count; i++) {
        left[i] = votes[i];
        voters += votes[i];
    }
    unsigned strength = DOMAINS_KEEP_COPY;
    for (unsigned lost = take_most(left, count); is_minority(lost, voters); lost += take_most(left, count)) {
        strength++;
    }
    return strength;
}

bool domains_keep_majority(const struct members *m, struct member_domain lost, const uint32_t *working,
                           unsigned working_count, unsigned voter_count) {
    unsigned left = 0;
    for (unsigned i = 0; i < working_count; i++) {
        left += !members_in_domain(m, lost, working[i]);
    }
    return is_majority(left, voter_count);
}

unsigned domains_voters_max(unsigned strength, unsigned count) {
    CHECK(count > 0);
    if (strength == DOMAINS_ALL_IN_ONE) {
        return count;
    }
    if (strength == DOMAINS_KEEP_COPY) {
        return MAX(count - 1, 1);
    }
    return MAX(minority_of(count) / (strength - DOMAINS_KEEP_COPY), 1);
}

unsigned domains_strength_to_keep(const struct members *m, enum domain_kind kind) {
    unsigned strength = DOMAINS_ALL_IN_ONE;
    CHECK(kind == DOMAIN_HOST || kind == DOMAIN_ZONE);
    for (size_t i = 0; i < members_count(m); i++) {
        const struct member *row = members_at(m, i);
        const unsigned found = kind == DOMAIN_HOST ? row->fit.host_strength : row->fit.zone_strength;
        if (member_serves(row)) {
            strength = MAX(strength, found);
        }
    }
    return strength;
}
