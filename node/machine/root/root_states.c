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
    uint32_t out; /* Marked out, and not part-time: the absence of those is no sign of a partition. */
};

static bool count_other(void *ctx, const struct member *row) {
    struct others *others = ctx;
    if (row->node == others->except) {
        return true;
    }
    if (row->state == MEMBER_UP) {
        others->up++;
    }
    if (row->state == MEMBER_UP || row->state == MEMBER_DRAINING) {
        others->in++;
    }
    if (row->state == MEMBER_OUT && row->role != MEMBER_PART_TIME) {
        others->out++;
    }
    return true;
}

/* A member may leave only if another one stays up. A majority must also remain after marking a member out: if most
 * members seem unreachable, the fault may be on this side of a network partition. */
static int transition_refusal(const struct member *current, const struct command *command,
                              const struct others *others) {
    enum member_state to = command->u.state.to;
    if (current->changed != command->u.state.seen) {
        return ERR_STALE;
    }
    if (!member_transition_allowed(current->state, to)) {
        return ERR_REFUSED;
    }
    if (to == MEMBER_UP) {
        return 0;
    }
    if (others->up == 0) {
        return ERR_PRECONDITION;
    }
    if (to == MEMBER_OUT && others->in <= others->out + 1) {
        return ERR_PRECONDITION;
    }
    return 0;
}

static int apply_transition(struct apply_context *context, const struct command *command, struct root_value *root,
                            struct command_result *result) {
    struct member row;
    struct others others = {.except = command->u.state.node};
    int rc = machine_member_get(context, command->u.state.node, &row);
    if (rc == ERR_NOT_FOUND) {
        result->status = ERR_NOT_FOUND;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }

    TRY(machine_members_walk(context, count_other, &others));
    result->node = row.node;
    if (row.state == command->u.state.to) {
        return 0; /* A retry, or another node made the same change first. */
    }

    result->status = transition_refusal(&row, command, &others);
    if (result->status != 0) {
        return 0;
    }
    row.state = command->u.state.to;
    row.away_for_ms = row.away_until_ms = 0; /* Only a member that is up can be in maintenance. */
    TRY(machine_member_put(context, root, &row));
    result->epoch = root->epoch;
    if (row.state == MEMBER_GONE && command->u.state.revokes) {
        TRY(machine_tickets_revoke(context, row.node));
    }
    return 0;
}

static int joiner_get(struct apply_context *context, uint32_t node, struct root_value *ret_root, struct member *ret_row,
                      uint64_t *ret_joined_ms) {
    TRY(machine_root_get(context, ret_root));
    TRY(machine_member_get(context, node, ret_row));
    return machine_joined_get(context, node, ret_joined_ms);
}

/* Removes a member that did not come up in time; it can join again with a new ticket. It has never served data, so
 * nothing depends on it. */
static int join_expire(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct root_value root;
    struct member row;
    uint64_t joined_ms = 0;
    CHECK(command->kind == COMMAND_JOIN_EXPIRE);
    const int rc = joiner_get(context, command->u.expire.node, &root, &row, &joined_ms);
    if (rc == ERR_NOT_FOUND) {
        result->status = ERR_NOT_FOUND; /* The member is unknown, or no longer joining. */
        return 0;
    }
    if (rc != 0) {
        return rc;
    }

    result->epoch = root.epoch;
    result->node = row.node;
    const bool is_early = context->stamp_ms - joined_ms < command->u.expire.lasts_ms;
    if (row.state != MEMBER_JOINING || is_early) {
        result->status = ERR_PRECONDITION;
        return 0;
    }
    row.state = MEMBER_GONE;
    TRY(machine_member_put(context, &root, &row));
    result->epoch = root.epoch;
    return 0;
}

static int member_state(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct root_value root;
    CHECK(command->kind == COMMAND_MEMBER_STATE);
    TRY(machine_root_begin(context, &root, result));
    if (result->status != 0) {
        return 0;
    }
    return apply_transition(context, command, &root, result);
}

/* ---- encodings and command rows ---- */

static const struct field state_fields[] = {F_UINT(struct command, u.state.node), F_UINT(struct command, u.state.seen),
                                            F_RANGE(struct command, u.state.to, 0, MEMBER_GONE),
                                            F_BOOL(struct command, u.state.revokes)};
static const struct field expire_fields[] = {F_UINT(struct command, u.expire.node),
                                             F_UINT(struct command, u.expire.lasts_ms)};

const struct command_row command_member_state = {COMMAND_FIELDS(state_fields), .apply = member_state};
const struct command_row command_join_expire = {COMMAND_FIELDS(expire_fields), .apply = join_expire};
