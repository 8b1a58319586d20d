#include "dht/strength.h"

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "dht/domains.h"

static bool has_any_in(const struct members *m, struct member_domain domain, const uint32_t *nodes, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        if (members_in_domain(m, domain, nodes[i])) {
            return true;
        }
    }
    return false;
}

bool arc_nodes_has_voter(struct arc_nodes nodes, uint32_t node) {
    return has_any_in(NULL, (struct member_domain){.node = node}, nodes.voters, nodes.voter_count);
}

bool arc_nodes_has_learner(struct arc_nodes nodes, uint32_t node) {
    return has_any_in(NULL, (struct member_domain){.node = node}, nodes.learners, nodes.learner_count);
}

static unsigned list_copies(const struct members *m, const uint32_t *nodes, unsigned count, uint32_t *out) {
    unsigned copies = 0;
    CHECK(count <= DOMAINS_VOTERS_MAX);
    for (unsigned i = 0; i < count; i++) {
        const struct member *row = members_find(m, nodes[i]);
        if (row && row->role != MEMBER_WITNESS) {
            out[copies++] = nodes[i];
        }
    }
    return copies;
}

struct arc_strength strength_of(const struct members *m, struct arc_nodes nodes) {
    struct arc_strength strength = {0};
    uint32_t copies[2 * DOMAINS_VOTERS_MAX];
    unsigned count = list_copies(m, nodes.voters, nodes.voter_count, copies);
    count += list_copies(m, nodes.learners, nodes.learner_count, copies + count);
    for (enum domain_kind kind = DOMAIN_NODE; kind < DOMAIN_KINDS; kind++) {
        strength.quorum[kind] = domains_strength(m, kind, nodes.voters, nodes.voter_count);
        for (unsigned i = 0; i < count; i++) {
            strength.copies[kind] += !has_any_in(m, (struct member_domain){copies[i], kind}, copies, i);
        }
    }
    return strength;
}

struct arc_strength strength_min(struct arc_strength a, struct arc_strength b) {
    for (enum domain_kind kind = DOMAIN_NODE; kind < DOMAIN_KINDS; kind++) {
        a.copies[kind] = MIN(a.copies[kind], b.copies[kind]);
        a.quorum[kind] = MIN(a.quorum[kind], b.quorum[kind]);
    }
    return a;
}

bool strength_reaches(struct arc_strength strength, struct arc_strength floor) {
    for (enum domain_kind kind = DOMAIN_NODE; kind < DOMAIN_KINDS; kind++) {
        if (strength.copies[kind] < floor.copies[kind] || strength.quorum[kind] < floor.quorum[kind]) {
            return false;
        }
    }
    return true;
}
