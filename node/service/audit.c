/* Audit events. The node logs an administrative change before it begins, so that a crash cannot hide it, and logs it
 * again if it fails. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/service/operation_internal.h"

#define CHANGE_SIZE 448

static void describe_member_change(const struct client_message *m, char out[CHANGE_SIZE]) {
    static const char *const verbs[CLIENT_ACTIONS] = {[CLIENT_DRAIN] = "drain",
                                                      [CLIENT_DRAIN_STOP] = "cancel the drain of",
                                                      [CLIENT_DISMISS] = "remove",
                                                      [CLIENT_SET] = "change the settings of"};
    const char *verb = verbs[m->u.member.action] ? verbs[m->u.member.action] : "change";
    if (m->u.member.action == CLIENT_MAY_STOP || m->u.member.action == CLIENT_MAY_DRAIN ||
        m->u.member.action == CLIENT_MAY_DISMISS) {
        return;
    }
    if (m->u.member.node == 0) {
        (void)snprintf(out, CHANGE_SIZE, "%s this node", verb);
    } else {
        (void)snprintf(out, CHANGE_SIZE, "%s node %" PRIu32, verb, m->u.member.node);
    }
}

static void describe_client_ticket(const struct client_message *m, char out[CHANGE_SIZE]) {
    const struct client_text name = m->u.grant.name, prefixes = m->u.grant.prefixes;
    (void)snprintf(out, CHANGE_SIZE, "create a client ticket%s%.*s with %s access to %s%.*s",
                   name.size > 0 ? " for " : "", (int)name.size, name.bytes, access_class_name(m->u.grant.access),
                   prefixes.size > 0 ? "" : "all names", (int)prefixes.size - (prefixes.size > 0), prefixes.bytes);
    for (char *newline = out; (newline = strchr(newline, '\n')) != NULL;) {
        *newline = ' ';
    }
}

static void describe_named(const char *action, const char *name, size_t size, char out[CHANGE_SIZE]) {
    (void)snprintf(out, CHANGE_SIZE, "%s %.*s", action, (int)size, name);
}

/* Leaves `out` empty if the request changes nothing. */
static void describe(const struct operation *op, const struct client_message *m, char out[CHANGE_SIZE]) {
    static const char *const upgrades[CLIENT_UPGRADE_ACTIONS] = {"", "hold the upgrade", "resume the upgrade",
                                                                 "finalize the upgrade"};
    char id[HEX_SIZE(TICKET_ID_SIZE)];
    switch (m->kind) {
    case CLIENT_TICKETS:
    case CLIENT_INVITES:
    case CLIENT_RECORDS:
    case CLIENT_VERIFY:
    case CLIENT_FENCES:
    case CLIENT_FENCE_LOAD: /* a GUARD, which is no administrative change */
        break;
    case CLIENT_ERA:
        if (m->u.era.number > 0) {
            (void)snprintf(out, CHANGE_SIZE, "raise the era of revisions to %" PRIu32, m->u.era.number);
        }
        break;
    case CLIENT_MEMBER:
        describe_member_change(m, out);
        break;
    case CLIENT_UPGRADE:
        (void)snprintf(out, CHANGE_SIZE, "%s", upgrades[m->u.upgrade.action]);
        break;
    case CLIENT_REPLICAS_SET:
        if (!m->u.replicas_set.dry_run) {
            (void)snprintf(out, CHANGE_SIZE, "set the replica count to %u", (unsigned)m->u.replicas_set.count);
        }
        break;
    case CLIENT_INVITE:
        (void)snprintf(out, CHANGE_SIZE, "create a node ticket");
        break;
    case CLIENT_INVITE_CLIENT:
        describe_client_ticket(m, out);
        break;
    case CLIENT_REVOKE:
        hex_encode(m->u.tickets.id, TICKET_ID_SIZE, id);
        describe_named("revoke ticket", id, strlen(id), out);
        break;
    case CLIENT_REVOKE_CLIENT:
        describe_named("revoke client", m->u.grant.name.bytes, m->u.grant.name.size, out);
        break;
    case CLIENT_BUCKET_SET:
        describe_named("change the settings of bucket", m->u.bucket.bucket.bytes, m->u.bucket.bucket.size, out);
        break;
    case CLIENT_BUCKET_STORAGE_SET:
        describe_named("change the storage policy of bucket", m->u.bucket.bucket.bytes, m->u.bucket.bucket.size, out);
        break;
    case CLIENT_BUCKET_CHANGE:
        describe_named("change the record of bucket", m->u.bucket.bucket.bytes, m->u.bucket.bucket.size, out);
        break;
    case CLIENT_RM:
        describe_named("bypass governance to remove", m->u.put.name.bytes, m->u.put.name.size, out);
        break;
    case CLIENT_UPDATE:
        describe_named("lift the object lock of", m->u.update.name.bytes, m->u.update.name.size, out);
        break;
    case CLIENT_SPACE_SET:
        describe_named("change the size limit of space", m->u.space.name.bytes, m->u.space.name.size, out);
        break;
    default:
        (void)snprintf(out, CHANGE_SIZE, "%s", op->name);
    }
}

void audit_begin(struct service_request *r, const struct client_message *m) {
    char change[CHANGE_SIZE] = "";
    if (rights_class_of(m) == ACCESS_ADMIN || m->kind == CLIENT_LOGOUT) {
        describe(r->operation, m, change);
    }
    if (change[0] == '\0') {
        return;
    }
    char event[LOG_MESSAGE_SIZE];
    (void)snprintf(event, sizeof(event), "%s: %s", r->channel->caller, change);
    log_event(r->node->log, LOG_AUDIT, NULL, "%s", event);
    r->audit_event = strdup(event);
}

void audit_end(const struct service_request *r) {
    if (r->audit_event && r->status != 0) {
        log_event(r->node->log, LOG_AUDIT, NULL, "%s: failed: %s", r->audit_event, err_text(r->status));
    }
}
