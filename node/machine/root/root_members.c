/* The commands with which a node joins the swarm and updates its own member row. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/wire/peer.h"

/* The result of searching the member table for a joining node. */
struct known {
    const struct member *joiner;
    bool found; /* A member has the same id or the same key. */
    bool same;  /* It has both. */
    struct member row;
};

static bool is_unknown(void *ctx, const struct member *row) {
    struct known *k = ctx;
    bool id = memcmp(row->id, k->joiner->id, sizeof(row->id)) == 0;
    bool dh = memcmp(row->dh, k->joiner->dh, sizeof(row->dh)) == 0;
    k->found = id || dh;
    k->same = id && dh;
    k->row = *row;
    return !k->found;
}

static bool join_proved(const struct command *c, const struct ticket_value *ticket) {
    return !ticket->for_client && ticket_proves(ticket->key, c->u.join.handshake, c->u.join.proof);
}

static int join_usable(struct apply_context *a, const struct ticket_value *ticket) {
    if (ticket->expires_ms <= a->stamp_ms) {
        return ERR_EXPIRED;
    }
    return ticket->uses == 0 ? ERR_USED_UP : 0;
}

static int admit(struct apply_context *a, const struct command *c, struct root_value *root, struct ticket_value *ticket,
                 struct command_result *r) {
    struct member row = c->u.join.row;
    CHECK(ticket->uses > 0);
    if (root->next_node > MEMBERS_MAX) {
        r->status = ERR_REFUSED;
        return 0;
    }
    row.node = root->next_node;
    row.state = MEMBER_JOINING;
    row.replicas = (struct replica_setting){0};
    if (member_check(&row) != 0) {
        r->status = ERR_INVALID;
        return 0;
    }
    ticket->uses--;
    root->next_node++;
    int rc = machine_ticket_put(a, c->u.join.ticket, ticket);
    if (rc == 0) {
        rc = machine_joined_put(a, row.node);
    }
    if (rc == 0) {
        rc = machine_member_put(a, root, &row);
    }
    r->node = row.node;
    r->epoch = root->epoch;
    return rc;
}

/* The proof is checked first, so an unauthenticated node learns nothing about tickets or members. A known node with a
 * valid proof is retrying after a lost response. It gets the same result, without another use of the ticket. */
static int join_decide(struct apply_context *a, const struct command *c, struct root_value *root,
                       struct command_result *r) {
    struct ticket_value ticket;
    struct known known = {.joiner = &c->u.join.row};
    int rc = machine_ticket_get(a, c->u.join.ticket, &ticket);
    if (rc == ERR_NOT_FOUND || (rc == 0 && !join_proved(c, &ticket))) {
        r->status = ERR_AUTH;
        return 0;
    }
    if (rc == 0 && c->u.join.protocol_newest < root->settings.protocol) {
        r->status = ERR_VERSION;
        return 0;
    }
    if (rc == 0) {
        rc = machine_members_walk(a, is_unknown, &known);
    }
    if (rc != 0) {
        return rc;
    }
    if (known.found) {
        bool again = known.same && known.row.state != MEMBER_GONE;
        r->status = again ? 0 : ERR_REFUSED;
        r->node = again ? known.row.node : 0;
        return 0;
    }
    bool taken = false;
    if (c->u.join.row.name[0] != '\0') {
        rc = machine_name_taken(a, c->u.join.row.name, 0, &taken);
    }
    r->status = join_usable(a, &ticket);
    r->status = r->status == 0 && taken ? ERR_EXISTS : r->status;
    return rc == 0 && r->status == 0 ? admit(a, c, root, &ticket, r) : rc;
}

static int member_join(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct root_value root;
    CHECK(c->kind == COMMAND_MEMBER_JOIN);
    int rc = machine_root_get(a, &root);
    if (rc == ERR_NOT_FOUND) {
        r->status = ERR_AUTH; /* Without a swarm there are no tickets. */
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    r->epoch = root.epoch;
    return join_decide(a, c, &root, r);
}

/* A member can change its own state only by coming up. Any other state that it reports is ignored, because it may not
 * know yet that it is draining. */
static enum member_state set_state(enum member_state now, enum member_state reported) {
    bool away = now == MEMBER_JOINING || now == MEMBER_OUT;
    return away && reported == MEMBER_UP ? MEMBER_UP : now;
}

static bool may_set(const struct member *now, const struct member *row) {
    bool identity = memcmp(now->id, row->id, sizeof(row->id)) == 0 && memcmp(now->dh, row->dh, sizeof(row->dh)) == 0;
    return identity && now->state != MEMBER_GONE;
}

static int set_known(struct apply_context *a, const struct command *c, struct root_value *root,
                     struct command_result *r) {
    struct member now;
    struct member row = c->u.member;
    int rc = machine_member_get(a, row.node, &now);
    if (rc == ERR_NOT_FOUND) {
        r->status = ERR_NOT_FOUND;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    r->node = now.node;
    if (!may_set(&now, &row)) {
        r->status = ERR_REFUSED;
        return 0;
    }
    row.state = set_state(now.state, row.state);
    rc = machine_settings_keep(a, &now, &row);
    if (rc == 0 && !member_fields_equal(&now, &row)) {
        rc = machine_member_put(a, root, &row);
        r->epoch = root->epoch;
    }
    return rc;
}

static int member_set(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct root_value root;
    CHECK(c->kind == COMMAND_MEMBER_SET);
    int rc = machine_root_begin(a, &root, r);
    if (rc != 0 || r->status != 0) {
        return rc;
    }
    if (member_check(&c->u.member) != 0) {
        r->status = ERR_INVALID;
        return 0;
    }
    return set_known(a, c, &root, r);
}

/* ---- encodings and command rows ---- */

static void put_joiner(const void *member, struct buf *out) {
    struct member row = *(const struct member *)member;
    row.node = 0; /* Clear the fields that the state machine assigns. */
    row.state = MEMBER_JOINING;
    row.changed = 0;
    row.away_for_ms = row.away_until_ms = 0;
    row.tight_bounds = false;
    member_row_encode(&row, out);
}

static void get_joiner(struct cbor_reader *r, void *member) {
    struct member *row = member;
    schema_get_array(&member_row_schema, r, row);
    cbor_require(r, row->node == 0 && row->state == MEMBER_JOINING && row->changed == 0 && row->away_for_ms == 0);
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
