/* Rules of the member table for nodes behind NAT; see nat_internal.h. */
#include "node/swarm/nat_internal.h"

#include <inttypes.h>

/* `required` is enough: a member raises it only when all members support the version, which then becomes active. */
uint32_t nat_conflict(const struct roster *r, const uint8_t id[32]) {
    const struct member *own = members_find_id(r->members, id);
    if (r->upgrade.own.required >= feature_version(FEATURE_RELAYS) || (own && member_behind_nat(own))) {
        return 0;
    }
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        if (row->state != MEMBER_GONE && member_behind_nat(row)) {
            return row->node;
        }
    }
    return 0;
}

bool nat_check_own(struct roster *r) {
    if (!member_behind_nat(&r->own)) {
        return true;
    }
    uint32_t other = nat_conflict(r, r->own.id);
    if (other != 0) {
        report_failed(r->params.report, ERR_REFUSED,
                      "cannot use --advertise none: node %" PRIu32 " is behind NAT already, and only one member may be "
                      "until the swarm is upgraded to protocol version %" PRIu32 "; start this node with a reachable "
                      "address, and finish the upgrade (see 'shoal upgrade')",
                      other, feature_version(FEATURE_RELAYS));
    }
    return other == 0;
}

uint32_t nat_dependants(const struct roster *r, struct member_domain about) {
    uint32_t behind_nat = 0;
    bool serves = false;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        if (members_in_domain(r->members, about, row->node)) {
            serves = serves || (!member_behind_nat(row) && peers_alive(r->params.peers, row->node));
        } else if (member_behind_nat(row)) {
            if (row->state != MEMBER_GONE) {
                behind_nat++;
            }
        } else if (row->state == MEMBER_UP && peers_alive(r->params.peers, row->node)) {
            return 0;
        }
    }
    return serves && behind_nat > 1 ? behind_nat : 0;
}
