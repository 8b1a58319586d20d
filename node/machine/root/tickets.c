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

int machine_ticket_get(struct apply_context *a, const uint8_t id[TICKET_ID_SIZE], struct ticket_value *out) {
    struct row_key key;
    struct slice value;
    CHECK(a->arc->root);
    ticket_row_key(id, &key);
    int rc = apply_get_row(a, TABLE_ROOT, &key, &value);
    if (rc == 0 && ticket_value_decode(value, out) != 0) {
        rc = ERR_CORRUPT;
    }
    return rc;
}

int machine_ticket_put(struct apply_context *a, const uint8_t id[TICKET_ID_SIZE], const struct ticket_value *v) {
    struct row_key key;
    CHECK(a->arc->root);
    ticket_row_key(id, &key);
    ticket_value_encode(v, &a->row);
    return apply_put_row(a, TABLE_ROOT, &key);
}

typedef bool unwanted(const struct apply_context *a, const struct ticket_value *v, const void *by);

static bool is_expired(const struct apply_context *a, const struct ticket_value *v, const void *by) {
    (void)by;
    return v->expires_ms <= a->stamp_ms;
}

static bool is_made_by(const struct apply_context *a, const struct ticket_value *v, const void *by) {
    (void)a;
    return v->by == *(const uint32_t *)by;
}

static bool is_made_by_client(const struct apply_context *a, const struct ticket_value *v, const void *by) {
    (void)a;
    return memcmp(v->creator, by, sizeof(v->creator)) == 0;
}

/* Deletes the tickets that match `drop`, and counts the others; there are at most TICKETS_MAX. A corrupt ticket without
 * another copy is deleted too. It admits nobody, and would otherwise block the creation of new tickets. */
static int tickets_drop(struct apply_context *a, unwanted *drop, const void *by, size_t *ret_count) {
    struct row_key at, tag;
    struct slice key = {0}, value;
    row_key_root(ROOT_TICKET, NULL, 0, &tag);
    at = tag;
    *ret_count = 0;
    int rc = txn_seek(a->t, TABLE_ROOT, row_key_slice(&tag), &key, &value);
    while ((rc == 0 || rc == ERR_DAMAGED) && slice_starts(key, row_key_slice(&tag))) {
        struct ticket_value ticket;
        bool corrupt = apply_tolerates_corruption(a, rc);
        if (rc != 0 && !corrupt) {
            return rc;
        }
        if (key.size != 1 + TICKET_ID_SIZE || (!corrupt && ticket_value_decode(value, &ticket) != 0)) {
            return ERR_CORRUPT;
        }
        memcpy(at.bytes, key.bytes, key.size);
        at.size = key.size;
        bool drops = corrupt || drop(a, &ticket, by);
        *ret_count += !drops;
        rc = drops ? apply_del_row(a, TABLE_ROOT, &at) : 0;
        if (rc != 0) {
            return rc;
        }
        rc = txn_next(a->t, TABLE_ROOT, row_key_slice(&at), &key, &value);
    }
    return rc == ERR_NOT_FOUND || rc == ERR_DAMAGED ? 0 : rc; /* Here, a corrupt row is beyond the tickets. */
}

int machine_tickets_revoke(struct apply_context *a, uint32_t by) {
    size_t left;
    return tickets_drop(a, is_made_by, &by, &left);
}

int machine_tickets_revoke_of_client(struct apply_context *a, const uint8_t creator[ACCESS_KEY_SIZE]) {
    size_t left;
    return tickets_drop(a, is_made_by_client, creator, &left);
}

static bool is_any(const struct apply_context *a, const struct ticket_value *v, const void *by) {
    (void)a;
    (void)v;
    (void)by;
    return true;
}

int machine_tickets_clear(struct apply_context *a) {
    size_t left;
    return tickets_drop(a, is_any, NULL, &left);
}

static int grant_decide(struct apply_context *a, const struct access_grant *grant, int *ret_status) {
    bool named = grant->name[0] != '\0', taken = false;
    if (!access_rights_valid(&grant->rights) || (named && !access_name_valid(grant->name))) {
        *ret_status = ERR_INVALID;
        return 0;
    }
    int rc = named ? machine_client_name_taken(a, grant->name, &taken) : 0;
    *ret_status = taken ? ERR_IN_USE : 0;
    return rc;
}

static int ticket_decide(struct apply_context *a, const struct command *c, int *ret_status) {
    struct ticket_value known;
    size_t count = 0;
    int rc = machine_ticket_get(a, c->u.ticket.id, &known);
    if (rc == 0) {
        *ret_status = ERR_EXISTS;
    }
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }
    if (c->u.ticket.uses == 0 || c->u.ticket.lasts_ms == 0 || c->u.ticket.lasts_ms > TICKET_LASTS_MAX_MS) {
        *ret_status = ERR_INVALID;
        return 0;
    }
    rc = c->u.ticket.for_client ? grant_decide(a, &c->u.ticket.grant, ret_status) : 0;
    if (rc != 0 || *ret_status != 0) {
        return rc;
    }
    rc = tickets_drop(a, is_expired, NULL, &count);
    *ret_status = count < TICKETS_MAX ? 0 : ERR_REFUSED;
    return rc;
}

static int ticket_add(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct root_value root;
    CHECK(c->kind == COMMAND_TICKET_ADD);
    int rc = machine_root_begin(a, &root, r);
    if (rc != 0 || r->status != 0) {
        return rc;
    }
    rc = ticket_decide(a, c, &r->status);
    if (rc != 0 || r->status != 0) {
        return rc;
    }
    struct ticket_value v = {.by = c->u.ticket.by,
                             .made_ms = a->wall_ms,
                             .lasts_ms = c->u.ticket.lasts_ms,
                             .expires_ms = a->stamp_ms + c->u.ticket.lasts_ms,
                             .uses = c->u.ticket.uses,
                             .for_client = c->u.ticket.for_client,
                             .grant = c->u.ticket.grant};
    memcpy(v.creator, c->u.ticket.creator, sizeof(v.creator));
    memcpy(v.key, c->u.ticket.key, sizeof(v.key));
    return machine_ticket_put(a, c->u.ticket.id, &v);
}

static int ticket_del(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct ticket_value known;
    struct row_key key;
    CHECK(c->kind == COMMAND_TICKET_DEL);
    int rc = machine_ticket_get(a, c->u.ticket.id, &known);
    if (rc == ERR_NOT_FOUND) {
        r->status = ERR_NOT_FOUND;
        return 0;
    }
    ticket_row_key(c->u.ticket.id, &key);
    return rc == 0 || apply_tolerates_corruption(a, rc) ? apply_del_row(a, TABLE_ROOT, &key) : rc;
}

/* ---- encodings and command rows ---- */

static bool has_grant(const struct command *c) {
    return c->u.ticket.for_client;
}

static void put_grant(const void *value, struct buf *out) {
    const struct command *c = value;
    schema_encode(&access_grant_schema, &c->u.ticket.grant, out);
}

static void get_grant(struct cbor_reader *r, void *value) {
    struct command *out = value;
    out->u.ticket.for_client = true;
    schema_get_array(&access_grant_schema, r, &out->u.ticket.grant);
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
