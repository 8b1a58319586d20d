/* The root group's records of remote clients: login with a ticket, changes, and revocation. */
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/root/root_clients_internal.h"

#define RECORDS_MAX 10000
#define SUFFIX_SIZE 7 /* Bytes of the key that make a name unique. */

_Static_assert(ACCESS_NAME_MAX + 1 + HEX_SIZE(SUFFIX_SIZE) <= ACCESS_NAME_SIZE, "a name has space for its suffix");

static int put_record(struct apply_context *a, const struct access_record *record) {
    struct row_key key;
    machine_client_key(record->key, &key);
    schema_encode(&access_record_schema, record, &a->row);
    return apply_put_row(a, TABLE_ROOT, &key);
}

/* ---- login ------------------------------------------------------------------------------------------------------ */

/* Appends a suffix if the name is taken, as happens with a multi-use ticket or two machines with one host name. */
static int choose_name(struct apply_context *a, const char *requested, struct access_record *record, int *ret_status) {
    char wanted[ACCESS_NAME_SIZE], suffix[HEX_SIZE(SUFFIX_SIZE)];
    bool taken = true;
    int rc = 0;
    memcpy(wanted, record->grant.name[0] != '\0' ? record->grant.name : requested, sizeof(wanted));
    if (!access_name_valid(wanted)) {
        *ret_status = ERR_INVALID;
        return 0;
    }
    hex_encode(record->key, SUFFIX_SIZE, suffix);
    for (int digits = 0; rc == 0 && taken && digits <= 2 * SUFFIX_SIZE; digits += SUFFIX_SIZE) {
        (void)snprintf(record->grant.name, sizeof(record->grant.name), "%.*s%s%.*s", ACCESS_NAME_MAX, wanted,
                       digits > 0 ? "-" : "", digits, suffix);
        rc = machine_client_name_taken(a, record->grant.name, &taken);
    }
    *ret_status = taken ? ERR_EXISTS : 0;
    return rc;
}

static int add_record(struct apply_context *a, const struct access_hello *hello, struct ticket_value *ticket,
                      int *ret_status) {
    struct access_record record = {.grant = ticket->grant, .created_ms = a->wall_ms};
    memcpy(record.key, hello->key, sizeof(record.key));
    memcpy(record.ticket, hello->ticket, sizeof(record.ticket));
    record.expires_stamp_ms = record.grant.lifetime_ms > 0 ? a->stamp_ms + record.grant.lifetime_ms : 0;
    int rc = choose_name(a, hello->name, &record, ret_status);
    if (rc != 0 || *ret_status != 0) {
        return rc;
    }
    CHECK(ticket->for_client && ticket->uses > 0);
    ticket->uses--;
    rc = machine_ticket_put(a, hello->ticket, ticket);
    return rc ? rc : put_record(a, &record);
}

bool ticket_admits_client(const struct ticket_value *ticket, const struct access_hello *hello) {
    return ticket->for_client && ticket_proves_login(ticket->key, hello->key, hello->proof);
}

/* A key that is already registered with this ticket belongs to a retry, which succeeds without another use. */
static int client_login(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct access_hello *hello = &c->u.login;
    struct record_search known = {.key = hello->key};
    struct ticket_value ticket;
    int rc = machine_ticket_get(a, hello->ticket, &ticket);
    if (rc == ERR_NOT_FOUND || (rc == 0 && !ticket_admits_client(&ticket, hello))) {
        r->status = ERR_AUTH;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    rc = machine_client_search(a, &known);
    if (rc != 0) {
        return rc;
    }
    if (known.found) {
        r->status = memcmp(known.record.ticket, hello->ticket, TICKET_ID_SIZE) == 0 ? 0 : ERR_EXISTS;
        return 0;
    }
    r->status = ticket.expires_ms <= a->stamp_ms ? ERR_EXPIRED
                : ticket.uses == 0               ? ERR_USED_UP
                : known.count >= RECORDS_MAX     ? ERR_FULL
                                                 : 0;
    return r->status == 0 ? add_record(a, hello, &ticket, &r->status) : 0;
}

/* ---- revocation ------------------------------------------------------------------------------------------------- */

/* A revoked client may still have its own ticket and those that it created, so they are revoked too. A logout leaves
 * its own ticket, which other machines may share. */
static int client_revoke(struct apply_context *a, const struct command *c, struct command_result *r) {
    bool logs_out = c->u.revoke.name[0] == '\0';
    struct record_search s = {.name = logs_out ? NULL : c->u.revoke.name, .key = c->u.revoke.key};
    struct row_key key;
    int rc = machine_client_search(a, &s);
    if (rc != 0 || !s.found) {
        r->status = ERR_NOT_FOUND;
        return rc;
    }
    machine_client_key(s.record.key, &key);
    rc = apply_del_row(a, TABLE_ROOT, &key);
    rc = rc ? rc : machine_note_revocation(a);
    rc = rc ? rc : machine_tickets_revoke_of_client(a, s.record.key);
    if (rc == 0 && !logs_out) {
        row_key_root(ROOT_TICKET, s.record.ticket, TICKET_ID_SIZE, &key);
        rc = apply_del_row(a, TABLE_ROOT, &key);
    }
    return rc;
}

/* ---- changes ---------------------------------------------------------------------------------------------------- */

/* The client could regain its former rights with its own ticket or with those that it created, so they are revoked. */
static int client_set(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct record_search s = {.name = c->u.revoke.name};
    struct row_key ticket;
    int rc = machine_client_search(a, &s);
    r->status = !s.found ? ERR_NOT_FOUND : access_rights_valid(&c->u.revoke.rights) ? 0 : ERR_INVALID;
    if (rc != 0 || r->status != 0) {
        return rc;
    }
    s.record.grant.rights = c->u.revoke.rights;
    row_key_root(ROOT_TICKET, s.record.ticket, TICKET_ID_SIZE, &ticket);
    rc = put_record(a, &s.record);
    rc = rc ? rc : machine_note_revocation(a);
    rc = rc ? rc : apply_del_row(a, TABLE_ROOT, &ticket);
    return rc ? rc : machine_tickets_revoke_of_client(a, s.record.key);
}

static int client_seen(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct access_record record;
    struct row_key key;
    struct slice value;
    machine_client_key(c->u.revoke.key, &key);
    const int rc = apply_get_row(a, TABLE_ROOT, &key, &value);
    if (rc == ERR_NOT_FOUND || apply_tolerates_corruption(a, rc)) {
        r->status = ERR_NOT_FOUND;
        return 0;
    }
    if (rc != 0 || access_row_decode(row_key_slice(&key), value, &record) != 0) {
        return rc ? rc : ERR_CORRUPT;
    }
    record.connected_ms = a->wall_ms;
    return put_record(a, &record);
}

/* ---- queries ---------------------------------------------------------------------------------------------------- */

static int put_revision(struct txn *t, struct page *page) {
    struct row_key key;
    struct slice value;
    uint64_t revision = 0;
    row_key_root(ROOT_REVOCATION, NULL, 0, &key);
    int rc = txn_get(t, TABLE_ROOT, row_key_slice(&key), &value);
    if (rc == 0 && stamp_value_decode(value, &revision) != 0) {
        return ERR_CORRUPT;
    }
    page_put_number(page, revision);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int machine_client_records(struct txn *t, const struct query *q, struct page *page) {
    struct row_key at, tag;
    struct slice key, value;
    struct access_record record;
    int rc = put_revision(t, page);
    row_key_root(ROOT_ACCESS, NULL, 0, &tag);
    machine_client_key(q->client, &at);
    if (rc == 0 && q->kind == QUERY_CLIENT) {
        key = row_key_slice(&at);
        rc = txn_get(t, TABLE_ROOT, key, &value);
    } else if (rc == 0) {
        rc = txn_next(t, TABLE_ROOT, row_key_slice(q->from_start ? &tag : &at), &key, &value);
    }
    while (rc == 0 && slice_starts(key, row_key_slice(&tag)) && page_has_space(page)) {
        if (access_row_decode(key, value, &record) != 0) {
            return ERR_CORRUPT;
        }
        page_put_encoded(page, value);
        rc = q->kind == QUERY_CLIENT ? ERR_NOT_FOUND : txn_next(t, TABLE_ROOT, key, &key, &value);
    }
    return rc;
}

/* ---- encodings -------------------------------------------------------------------------------------------------- */

static const struct field login_fields[] = {F_STRUCT(struct command, u.login, access_hello_schema)};

static const struct field revoke_fields[] = {F_STRING(struct command, u.revoke.name),
                                             F_FIXED(struct command, u.revoke.key)};
static const struct field set_fields[] = {F_STRING(struct command, u.revoke.name),
                                          F_PART(struct command, u.revoke.rights, access_rights_schema)};
static const struct field seen_fields[] = {F_FIXED(struct command, u.revoke.key)};

const struct command_row command_client_login = {COMMAND_FIELDS(login_fields), .apply = client_login};
const struct command_row command_client_revoke = {COMMAND_FIELDS(revoke_fields), .apply = client_revoke};
const struct command_row command_client_set = {COMMAND_FIELDS(set_fields), .apply = client_set};
const struct command_row command_client_seen = {COMMAND_FIELDS(seen_fields), .apply = client_seen};
