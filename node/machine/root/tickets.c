/* The root group's tickets, and the commands that add and revoke them. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/ticket.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/root/root_clients_internal.h"

#define TICKET_LASTS_MAX_MS (366ull * 24 * 3600 * 1000)
#define TICKETS_MAX 4096 /* Limit on unexpired tickets, including used-up ones. */

static void ticket_row_key(const uint8_t id[TICKET_ID_SIZE], struct row_key *out) {
    row_key_root(ROOT_TICKET, id, TICKET_ID_SIZE, out);
}

int machine_ticket_get(struct apply_context *context, const uint8_t id[TICKET_ID_SIZE], struct ticket_value *out) {
    struct row_key key;
    struct slice value;
    CHECK(context->arc->root);
    ticket_row_key(id, &key);
    TRY(apply_get_row(context, TABLE_ROOT, &key, &value));
    if (ticket_value_decode(value, out) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

int machine_ticket_put(struct apply_context *context, const uint8_t id[TICKET_ID_SIZE],
                       const struct ticket_value *ticket) {
    struct row_key key;
    CHECK(context->arc->root);
    ticket_row_key(id, &key);
    ticket_value_encode(ticket, &context->row);
    return apply_put_row(context, TABLE_ROOT, &key);
}

typedef bool ticket_filter(const struct apply_context *context, const struct ticket_value *ticket, const void *by);

static bool is_expired(const struct apply_context *context, const struct ticket_value *ticket, const void *by) {
    (void)by;
    return ticket->expires_ms <= context->stamp_ms;
}

static bool is_made_by(const struct apply_context *context, const struct ticket_value *ticket, const void *by) {
    (void)context;
    return ticket->by == *(const uint32_t *)by;
}

static bool is_made_by_client(const struct apply_context *context, const struct ticket_value *ticket, const void *by) {
    (void)context;
    return memcmp(ticket->creator, by, sizeof(ticket->creator)) == 0;
}

/* Deletes the tickets that match `drop`, and counts the others; there are at most TICKETS_MAX. A corrupt ticket without
 * another copy is deleted too. It admits nobody, and would otherwise block the creation of new tickets. */
static int tickets_drop(struct apply_context *context, ticket_filter *drop, const void *by, size_t *ret_count) {
    struct row_key at, tag;
    struct slice key = {0}, value;
    row_key_root(ROOT_TICKET, NULL, 0, &tag);
    *ret_count = 0;

    int rc = txn_seek(context->txn, TABLE_ROOT, row_key_slice(&tag), &key, &value);
    while (seek_has_row(rc) && slice_starts(key, row_key_slice(&tag))) {
        struct ticket_value ticket;
        TRY(apply_ignore_corruption(context, rc));
        const bool corrupt = rc != 0;
        if (key.size != 1 + TICKET_ID_SIZE) {
            return ERR_CORRUPT;
        }
        if (!corrupt && ticket_value_decode(value, &ticket) != 0) {
            return ERR_CORRUPT;
        }
        row_key_set(&at, key);
        if (corrupt || drop(context, &ticket, by)) {
            TRY(apply_del_row(context, TABLE_ROOT, &at));
        } else {
            ++*ret_count;
        }
        rc = txn_next(context->txn, TABLE_ROOT, row_key_slice(&at), &key, &value);
    }
    return scan_end(rc); /* Here, a corrupt row is beyond the tickets. */
}

int machine_tickets_revoke(struct apply_context *context, uint32_t by) {
    size_t left;
    return tickets_drop(context, is_made_by, &by, &left);
}

int machine_tickets_revoke_of_client(struct apply_context *context, const uint8_t creator[ACCESS_KEY_SIZE]) {
    size_t left;
    return tickets_drop(context, is_made_by_client, creator, &left);
}

static bool is_any(const struct apply_context *context, const struct ticket_value *ticket, const void *by) {
    (void)context;
    (void)ticket;
    (void)by;
    return true;
}

int machine_tickets_clear(struct apply_context *context) {
    size_t left;
    return tickets_drop(context, is_any, NULL, &left);
}

static int grant_decide(struct apply_context *context, const struct access_grant *grant, int *ret_status) {
    bool named = grant->name[0] != '\0';
    bool taken = false;
    if (!access_rights_valid(&grant->rights) || (named && !access_name_valid(grant->name))) {
        *ret_status = ERR_INVALID;
        return 0;
    }
    if (named) {
        TRY(machine_client_name_taken(context, grant->name, &taken));
    }
    *ret_status = taken ? ERR_IN_USE : 0;
    return 0;
}

static int ticket_decide(struct apply_context *context, const struct command *command, int *ret_status) {
    struct ticket_value known;
    size_t count = 0;
    int rc = machine_ticket_get(context, command->u.ticket.id, &known);
    if (rc == 0) {
        *ret_status = ERR_EXISTS;
        return 0;
    }
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }

    const bool is_lifetime_valid = command->u.ticket.lasts_ms > 0 && command->u.ticket.lasts_ms <= TICKET_LASTS_MAX_MS;
    if (command->u.ticket.uses == 0 || !is_lifetime_valid) {
        *ret_status = ERR_INVALID;
        return 0;
    }
    if (command->u.ticket.for_client) {
        TRY(grant_decide(context, &command->u.ticket.grant, ret_status));
    }
    if (*ret_status != 0) {
        return 0;
    }

    TRY(tickets_drop(context, is_expired, NULL, &count));
    if (count >= TICKETS_MAX) {
        *ret_status = ERR_REFUSED;
    }
    return 0;
}

static int ticket_add(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct root_value root;
    CHECK(command->kind == COMMAND_TICKET_ADD);
    TRY(machine_root_begin(context, &root, result));
    if (result->status != 0) {
        return 0;
    }
    TRY(ticket_decide(context, command, &result->status));
    if (result->status != 0) {
        return 0;
    }

    struct ticket_value ticket = {.by = command->u.ticket.by,
                                  .made_ms = context->wall_ms,
                                  .lasts_ms = command->u.ticket.lasts_ms,
                                  .expires_ms = context->stamp_ms + command->u.ticket.lasts_ms,
                                  .uses = command->u.ticket.uses,
                                  .for_client = command->u.ticket.for_client,
                                  .grant = command->u.ticket.grant};
    memcpy(ticket.creator, command->u.ticket.creator, sizeof(ticket.creator));
    memcpy(ticket.key, command->u.ticket.key, sizeof(ticket.key));
    return machine_ticket_put(context, command->u.ticket.id, &ticket);
}

static int ticket_del(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct ticket_value known;
    struct row_key key;
    CHECK(command->kind == COMMAND_TICKET_DEL);
    int rc = machine_ticket_get(context, command->u.ticket.id, &known);
    if (rc == ERR_NOT_FOUND) {
        result->status = ERR_NOT_FOUND;
        return 0;
    }
    TRY(apply_ignore_corruption(context, rc));
    ticket_row_key(command->u.ticket.id, &key);
    return apply_del_row(context, TABLE_ROOT, &key);
}

/* ---- encodings and command rows ---- */

static bool has_grant(const struct command *command) {
    return command->u.ticket.for_client;
}

static void put_grant(const void *value, struct buf *out) {
    const struct command *command = value;
    schema_encode(&access_grant_schema, &command->u.ticket.grant, out);
}

static void get_grant(struct cbor_reader *reader, void *value) {
    struct command *out = value;
    out->u.ticket.for_client = true;
    schema_get_array(&access_grant_schema, reader, &out->u.ticket.grant);
}

static const struct field_codec grant_codec = {"grant", 1, put_grant, get_grant};
static const struct field add_fields[] = {
    F_FIXED(struct command, u.ticket.id), F_FIXED(struct command, u.ticket.key), F_UINT(struct command, u.ticket.by),
    F_UINT(struct command, u.ticket.lasts_ms), F_UINT(struct command, u.ticket.uses)};
static const struct command_optional ticket_later[] = {
    {F_FIXED(struct command, u.ticket.creator), NULL}, {F_WHOLE(grant_codec), has_grant}, COMMAND_LATER_END};
static const struct field del_fields[] = {F_FIXED(struct command, u.ticket.id)};

const struct command_row command_ticket_add = {COMMAND_FIELDS(add_fields), .later = ticket_later, .apply = ticket_add};
const struct command_row command_ticket_del = {COMMAND_FIELDS(del_fields), .apply = ticket_del};
