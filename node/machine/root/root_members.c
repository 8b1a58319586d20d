/* The commands with which a node joins the swarm and updates its own member row. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/wire/peer.h"

/* The result of searching the member table for a joining node. */
struct joiner_search {
    const struct member *joiner;
    bool found; /* A member has the same id or the same key. */
    bool same;  /* It has both. */
    struct member row;
};

static bool search_joiner(void *ctx, const struct member *row) {
    struct joiner_search *known = ctx;
    bool same_id = memcmp(row->id, known->joiner->id, sizeof(row->id)) == 0;
    bool same_key = memcmp(row->dh, known->joiner->dh, sizeof(row->dh)) == 0;
    known->found = same_id || same_key;
    known->same = same_id && same_key;
    known->row = *row;
    return !known->found;
}

static bool join_proved(const struct command *command, const struct ticket_value *ticket) {
    return !ticket->for_client && ticket_proves(ticket->key, command->u.join.handshake, command->u.join.proof);
}

static int ticket_refusal(struct apply_context *context, const struct ticket_value *ticket) {
    if (ticket->expires_ms <= context->stamp_ms) {
        return ERR_EXPIRED;
    }
    if (ticket->uses == 0) {
        return ERR_USED_UP;
    }
    return 0;
}

static int admit(struct apply_context *context, const struct command *command, struct root_value *root,
                 struct ticket_value *ticket, struct command_result *result) {
    struct member row = command->u.join.row;
    CHECK(ticket->uses > 0);
    if (root->next_node > MEMBERS_MAX) {
        result->status = ERR_REFUSED;
        return 0;
    }
    row.node = root->next_node;
    row.state = MEMBER_JOINING;
    row.replicas = (struct replica_setting){0};
    row.seed = 0;
    row.strict_bound = false;
    if (member_check(&row) != 0) {
        result->status = ERR_INVALID;
        return 0;
    }

    ticket->uses--;
    root->next_node++;
    TRY(machine_ticket_put(context, command->u.join.ticket, ticket));
    TRY(machine_joined_put(context, row.node));
    TRY(machine_member_put(context, root, &row));
    result->node = row.node;
    result->epoch = root->epoch;
    return 0;
}

/* The proof is checked first, so an unauthenticated node learns nothing about tickets or members. A known node with a
 * valid proof is retrying after a lost response. It gets the same result, without another use of the ticket. */
static int join_decide(struct apply_context *context, const struct command *command, struct root_value *root,
                       struct command_result *result) {
    struct ticket_value ticket;
    struct joiner_search known = {.joiner = &command->u.join.row};
    int rc = machine_ticket_get(context, command->u.join.ticket, &ticket);
    TRY(ignore_not_found(rc));
    if (rc == ERR_NOT_FOUND || !join_proved(command, &ticket)) {
        result->status = ERR_AUTH;
        return 0;
    }
    if (command->u.join.protocol_newest < root->settings.protocol) {
        result->status = ERR_VERSION;
        return 0;
    }

    TRY(machine_members_walk(context, search_joiner, &known));
    if (known.same && known.row.state != MEMBER_GONE) {
        result->node = known.row.node;
        return 0;
    }
    if (known.found) {
        result->status = ERR_REFUSED;
        return 0;
    }

    bool taken = false;
    if (command->u.join.row.name[0] != '\0') {
        TRY(machine_name_taken(context, command->u.join.row.name, 0, &taken));
    }
    result->status = ticket_refusal(context, &ticket);
    if (result->status != 0) {
        return 0;
    }
    if (taken) {
        result->status = ERR_EXISTS;
        return 0;
    }
    return admit(context, command, root, &ticket, result);
}

static int member_join(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct root_value root;
    CHECK(command->kind == COMMAND_MEMBER_JOIN);
    int rc = machine_root_get(context, &root);
    if (rc == ERR_NOT_FOUND) {
        result->status = ERR_AUTH; /* Without a swarm there are no tickets. */
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    result->epoch = root.epoch;
    return join_decide(context, command, &root, result);
}

/* A member can change its own state only by coming up. Any other state that it reports is ignored, because it may not
 * know yet that it is draining. */
static enum member_state state_after_report(enum member_state current, enum member_state reported) {
    bool away = current == MEMBER_JOINING || current == MEMBER_OUT;
    return away && reported == MEMBER_UP ? MEMBER_UP : current;
}

static bool may_set(const struct member *current, const struct member *row) {
    bool identity =
        memcmp(current->id, row->id, sizeof(row->id)) == 0 && memcmp(current->dh, row->dh, sizeof(row->dh)) == 0;
    return identity && current->state != MEMBER_GONE;
}

static int set_known(struct apply_context *context, const struct command *command, struct root_value *root,
                     struct command_result *result) {
    struct member current;
    struct member row = command->u.member;
    int rc = machine_member_get(context, row.node, &current);
    if (rc == ERR_NOT_FOUND) {
        result->status = ERR_NOT_FOUND;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }

    result->node = current.node;
    if (!may_set(&current, &row)) {
        result->status = ERR_REFUSED;
        return 0;
    }
    row.state = state_after_report(current.state, row.state);
    TRY(machine_settings_keep(context, &current, &row));
    if (current.state == MEMBER_JOINING && row.state == MEMBER_UP) {
        TRY(machine_place_assign(context, root, &row));
    }
    if (member_fields_equal(&current, &row)) {
        return 0;
    }
    if (row.changed != 0 && row.changed != root->epoch) {
        result->status = ERR_STALE;
        return 0;
    }
    TRY(machine_member_put(context, root, &row));
    result->epoch = root->epoch;
    return 0;
}

static int member_set(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct root_value root;
    CHECK(command->kind == COMMAND_MEMBER_SET);
    TRY(machine_root_begin(context, &root, result));
    if (result->status != 0) {
        return 0;
    }
    if (member_check(&command->u.member) != 0) {
        result->status = ERR_INVALID;
        return 0;
    }
    return set_known(context, command, &root, result);
}

/* ---- encodings and command rows ---- */

static void put_joiner(const void *member, struct buf *out) {
    struct member row = *(const struct member *)member;
    row.node = 0; /* Clear the fields that the state machine assigns. */
    row.state = MEMBER_JOINING;
    row.changed = 0;
    row.away_for_ms = row.away_until_ms = 0;
    row.tight_bounds = false;
    row.rescue = (struct rescue_setting){0};
    member_row_encode(&row, out);
}

static void get_joiner(struct cbor_reader *reader, void *member) {
    struct member *row = member;
    schema_get_array(&member_row_schema, reader, row);
    cbor_require(reader, row->node == 0 && row->state == MEMBER_JOINING && row->changed == 0 && row->away_for_ms == 0);
}

static const struct field_codec joiner_codec = {"member", 1, put_joiner, get_joiner};
static const struct field join_fields[] = {
    F_FIXED(struct command, u.join.ticket), F_FIXED(struct command, u.join.handshake),
    F_FIXED(struct command, u.join.proof), F_OWN(struct command, u.join.row, joiner_codec)};

static const struct command_optional join_later[] = {{F_PROTOCOL(struct command, u.join.protocol_newest), NULL},
                                                     COMMAND_LATER_END};
static const struct field set_fields[] = {F_STRUCT(struct command, u.member, member_row_schema)};

const struct command_row command_member_join = {COMMAND_FIELDS(join_fields), .later = join_later, .apply = member_join};
const struct command_row command_member_set = {COMMAND_FIELDS(set_fields), .apply = member_set};
