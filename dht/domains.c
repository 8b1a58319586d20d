#include "dht/domains.h"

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
    CHECK(count <= DOMAINS_VOTERS_MAX);
    for (unsigned i = 0; i < count; i++) {
        survivors[i] = voters[i];
    }
    unsigned left = lose_largest(m, kind, survivors, count);
    if (left == 0) {
        return DOMAINS_ALL_IN_ONE;
    }
    unsigned strength = DOMAINS_KEEP_COPY;
    while (2 * left > count) {
        strength++;
        left = lose_largest(m, kind, survivors, left);
    }
    return strength;
}

unsigned domains_voters_max(unsigned strength, unsigned count) {
    CHECK(count > 0);
    if (strength == DOMAINS_ALL_IN_ONE) {
        return count;
    }
    if (strength == DOMAINS_KEEP_COPY) {
        return MAX(count - 1, 1);
    }
    const unsigned minority = (count - 1) / 2;
    return MAX(minority / (strength - DOMAINS_KEEP_COPY), 1);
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
