/* The commands that change a member's state. They are validated here, in log order, so two drains that are each safe
 * alone cannot both succeed if they are unsafe together. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/wire/peer.h"

/* Counts of the members other than `except`. */
struct others {
    uint32_t except;
    uint32_t up;
    uint32_t in;  /* Up or draining. */
    uint32_t out; /* Marked out. */
};

static bool count_other(void *ctx, const struct member *row) {
    struct others *o = ctx;
    if (row->node != o->except) {
        o->up += row->state == MEMBER_UP;
        o->in += row->state == MEMBER_UP || row->state == MEMBER_DRAINING;
        o->out += row->state == MEMBER_OUT;
    }
    return true;
}

/* A member may leave only if another one stays up. A majority must also remain after marking a member out: if most
 * members seem unreachable, the fault may be on this side of a network partition. */
static int step_decide(const struct member *now, const struct command *c, const struct others *others) {
    enum member_state to = c->u.state.to;
    if (now->changed != c->u.state.seen) {
        return ERR_STALE;
    }
    if (!member_transition_allowed(now->state, to)) {
        return ERR_REFUSED;
    }
    if (to == MEMBER_UP) {
        return 0;
    }
    if (others->up == 0 || (to == MEMBER_OUT && others->in <= others->out + 1)) {
        return ERR_PRECONDITION;
    }
    return 0;
}

static int step(struct apply_context *a, const struct command *c, struct root_value *root, struct command_result *r) {
    struct member row;
    struct others others = {.except = c->u.state.node};
    int rc = machine_member_get(a, c->u.state.node, &row);
    if (rc == ERR_NOT_FOUND) {
        r->status = ERR_NOT_FOUND;
        return 0;
    }
    rc = rc == 0 ? machine_members_walk(a, count_other, &others) : rc;
    if (rc != 0) {
        return rc;
    }
    r->node = row.node;
    if (row.state == c->u.state.to) {
        return 0; /* A retry, or another node made the same change first. */
    }
    r->status = step_decide(&row, c, &others);
    if (r->status == 0) {
        row.state = c->u.state.to;
        row.away_for_ms = row.away_until_ms = 0; /* Only a member that is up can be in maintenance. */
        rc = machine_member_put(a, root, &row);
        r->epoch = root->epoch;
        if (rc == 0 && row.state == MEMBER_GONE && c->u.state.revokes) {
            rc = machine_tickets_revoke(a, row.node);
        }
    }
    return rc;
}

/* Removes a member that did not come up in time; it can join again with a new ticket. It has never served data, so
 * nothing depends on it. */
static int join_expire(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct root_value root;
    struct member row;
    uint64_t joined_ms = 0;
    CHECK(c->kind == COMMAND_JOIN_EXPIRE);
    int rc = machine_root_get(a, &root);
    rc = rc == 0 ? machine_member_get(a, c->u.expire.node, &row) : rc;
    rc = rc == 0 ? machine_joined_get(a, c->u.expire.node, &joined_ms) : rc;
    if (rc == ERR_NOT_FOUND) {
        r->status = ERR_NOT_FOUND; /* The member is unknown, or no longer joining. */
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    r->epoch = root.epoch;
    r->node = row.node;
    if (row.state != MEMBER_JOINING || a->stamp_ms - joined_ms < c->u.expire.lasts_ms) {
        r->status = ERR_PRECONDITION;
        return 0;
    }
    row.state = MEMBER_GONE;
    rc = machine_member_put(a, &root, &row);
    r->epoch = root.epoch;
    return rc;
}

static int member_state(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct root_value root;
    CHECK(c->kind == COMMAND_MEMBER_STATE);
    int rc = machine_root_begin(a, &root, r);
    if (rc != 0 || r->status != 0) {
        return rc;
    }
    return step(a, c, &root, r);
}

/* ---- encodings and command rows ---- */

static const struct field state_fields[] = {F_UINT(struct command, u.state.node), F_UINT(struct command, u.state.seen),
                                            F_RANGE(struct command, u.state.to, 0, MEMBER_GONE),
                                            F_BOOL(struct command, u.state.revokes)};
static const struct field expire_fields[] = {F_UINT(struct command, u.expire.node),
                                             F_UINT(struct command, u.expire.lasts_ms)};

const struct command_row command_member_state = {COMMAND_FIELDS(state_fields), .apply = member_state};
const struct command_row command_join_expire = {COMMAND_FIELDS(expire_fields), .apply = join_expire};
