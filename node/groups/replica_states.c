/* The allowed transitions between the states of a replica. internal.h has the diagrams. */
#include "node/groups/internal.h"

#define BIT(state) (1u << (state))

void replica_set_role(struct replica *r, enum replica_role to) {
    static const unsigned allowed[] = {
        [REPLICA_FOLLOWER] = BIT(REPLICA_FOLLOWER) | BIT(REPLICA_LEADER) | BIT(REPLICA_REMOVED),
        [REPLICA_LEADER] = BIT(REPLICA_FOLLOWER),
        [REPLICA_REMOVED] = 0,
    };
    CHECK(allowed[r->role] & BIT(to));
    r->role = (uint8_t)to;
}

void replica_set_activity(struct replica *r, enum replica_activity to) {
    static const unsigned allowed[] = {
        [REPLICA_ACTIVE] = BIT(REPLICA_PASSIVE),
        [REPLICA_PASSIVE] = BIT(REPLICA_ACTIVE) | BIT(REPLICA_ACTIVE_BY_TABLE),
        [REPLICA_ACTIVE_BY_TABLE] = BIT(REPLICA_PASSIVE),
    };
    CHECK(allowed[r->activity] & BIT(to));
    r->activity = (uint8_t)to;
}

void replica_set_install(struct replica *r, enum replica_install to) {
    static const unsigned allowed[] = {
        [INSTALL_NONE] = BIT(INSTALL_STATE) | BIT(INSTALL_RESTORE),
        [INSTALL_STATE] = BIT(INSTALL_LOG),
        [INSTALL_LOG] = BIT(INSTALL_NONE),
        [INSTALL_RESTORE] = BIT(INSTALL_NONE),
    };
    CHECK(allowed[r->install] & BIT(to));
    r->install = (uint8_t)to;
}

void replica_set_apply(struct replica *r, enum replica_apply to) {
    static const unsigned allowed[] = {
        [APPLY_IDLE] = BIT(APPLY_RUNNING) | BIT(APPLY_PAUSED),
        [APPLY_RUNNING] = BIT(APPLY_IDLE),
        [APPLY_PAUSED] = BIT(APPLY_IDLE),
    };
    CHECK(allowed[r->apply] & BIT(to));
    r->apply = (uint8_t)to;
}
