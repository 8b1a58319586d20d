/* Remote clients: their tickets, their records and revocation. */
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/service/operation_internal.h"
#include "node/swarm/client_records.h"

static void invited(void *ctx, int status, const char *ticket) {
    if (status == ERR_IN_USE) {
        request_refuse(ctx, ERR_EXISTS,
                       "a client already has this name; choose another name, or run 'shoal client revoke' first");
    } else if (status == ERR_NOT_THERE) {
        request_refuse(ctx, status, "no reachable member has an address that clients can dial");
    } else {
        request_reply_ticket(ctx, status, ticket);
    }
}

static void invite_begin(struct service_request *r, const struct client_message *m) {
    const struct principal *caller = r->channel->principal;
    struct access_grant grant = {.rights.access = m->u.grant.access, .lifetime_ms = m->u.grant.lifetime_ms};
    memcpy(grant.name, m->u.grant.name.bytes, m->u.grant.name.size);
    memcpy(grant.rights.prefixes, m->u.grant.prefixes.bytes, m->u.grant.prefixes.size);
    (void)snprintf(grant.created_by, sizeof(grant.created_by), "%s", r->channel->caller);
    if (grant.name[0] != '\0' && !access_name_valid(grant.name)) {
        request_refuse(r, ERR_INVALID, "invalid client name: use 1 to 48 characters from [A-Za-z0-9._@-]");
    } else if (!access_rights_valid(&grant.rights)) {
        request_refuse(r, ERR_INVALID, "invalid prefixes: each must begin a valid name, and an admin can have none");
    } else if (request_needs(r, FEATURE_REMOTE_CLIENTS)) {
        const struct invitation invitation = {
            .lasts_ms = m->u.grant.expires_ms, .uses = m->u.grant.uses, .creator = caller->id, .grant = &grant};
        roster_invite(r->node->roster, &invitation, invited, r);
    }
}

static void records_listed(void *ctx, int status, const struct client_records *page) {
    if (status) {
        request_refuse_root(ctx, status);
    } else {
        request_reply_rows(ctx, &(struct client_message){.kind = CLIENT_RECORDS_REPLY, .u.list.more = page->more},
                           page->records, page->count);
    }
}

static void records_begin(struct service_request *r, const struct client_message *m) {
    roster_list_clients(r->node->roster, m->u.records.from_start ? NULL : m->u.records.key, records_listed, r);
}

static void revoked(void *ctx, int status) {
    if (status == ERR_NOT_FOUND) {
        request_refuse(ctx, status, "no such client; see 'shoal client ls'");
    } else if (status) {
        request_refuse_root(ctx, status);
    } else {
        request_result(ctx, &(const struct files_result){0});
    }
}

static void revoke_begin(struct service_request *r, const struct client_message *m) {
    char name[ACCESS_NAME_SIZE] = "";
    memcpy(name, m->u.grant.name.bytes, m->u.grant.name.size);
    if (name[0] == '\0') {
        revoked(r, ERR_NOT_FOUND);
    } else if (request_needs(r, FEATURE_REMOTE_CLIENTS)) {
        roster_revoke_client(r->node->roster, name, NULL, revoked, r);
    }
}

static void logout_begin(struct service_request *r, const struct client_message *m) {
    const struct principal *caller = r->channel->principal;
    (void)m;
    if (caller->remote) {
        roster_revoke_client(r->node->roster, NULL, caller->id, revoked, r);
    } else {
        request_refuse(r, ERR_INVALID, "a client of the local socket has no login");
    }
}

static void describe_client_ticket(const struct client_message *m, char out[AUDIT_CHANGE_SIZE]) {
    const struct client_text name = m->u.grant.name, prefixes = m->u.grant.prefixes;
    struct access_rights rights = {.access = m->u.grant.access};
    memcpy(rights.prefixes, prefixes.bytes, prefixes.size);
    if (access_is_monitor(&rights)) {
        (void)snprintf(out, AUDIT_CHANGE_SIZE, "create a client ticket%s%.*s with monitor access",
                       name.size > 0 ? " for " : "", (int)name.size, name.bytes);
        return;
    }
    (void)snprintf(out, AUDIT_CHANGE_SIZE, "create a client ticket%s%.*s with %s access to %s%.*s",
                   name.size > 0 ? " for " : "", (int)name.size, name.bytes, access_class_name(m->u.grant.access),
                   prefixes.size > 0 ? "" : "all names", (int)prefixes.size - (prefixes.size > 0), prefixes.bytes);
    for (char *newline = out; (newline = strchr(newline, '\n')) != NULL;) {
        *newline = ' ';
    }
}

static const struct operation operations[] = {
    {OPERATION(CLIENT_INVITE_CLIENT, "invite", invite_begin, ACCESS_ADMIN, NAMES_SWARM),
     .describe = describe_client_ticket},
    {OPERATION(CLIENT_RECORDS, "client ls", records_begin, ACCESS_ADMIN, NAMES_SWARM), GATE(FEATURE_REMOTE_CLIENTS),
     NO_AUDIT},
    {OPERATION(CLIENT_REVOKE_CLIENT, "client revoke", revoke_begin, ACCESS_ADMIN, NAMES_SWARM),
     AUDIT("revoke client", u.grant.name)},
    {OPERATION(CLIENT_LOGOUT, "logout", logout_begin, ACCESS_READ, NAMES_NONE), .rule.monitor = true,
     .audit = "logout"},
};
const struct family access_family = {operations, sizeof(operations) / sizeof(operations[0])};
