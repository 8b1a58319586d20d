/* Audit events. The node logs an administrative change before it begins, so that a crash cannot hide it, and logs it
 * again if it fails. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/service/operation_internal.h"

#define CHANGE_SIZE 448

/* These are also in cli/s3/access_key.h. */
#define S3_CONFIG_SPACE "s3-system/config"
#define S3_KEY_ROW "key/"
#define S3_KEY_CHANGE_ROW "change/"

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
    struct access_rights rights = {.access = m->u.grant.access};
    memcpy(rights.prefixes, prefixes.bytes, prefixes.size);
    if (access_is_monitor(&rights)) {
        (void)snprintf(out, CHANGE_SIZE, "create a client ticket%s%.*s with monitor access",
                       name.size > 0 ? " for " : "", (int)name.size, name.bytes);
        return;
    }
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

static void log_change(struct service_request *r, const char *change) {
    char event[LOG_MESSAGE_SIZE];
    size_t size = strlen(change);
    while (size > CHANGE_SIZE - 4 && !cbor_is_text((const uint8_t *)change, size)) {
        size--; /* it was truncated within a character, and grep would treat the log as binary */
    }
    (void)snprintf(event, sizeof(event), "%s: %.*s", r->channel->caller, (int)size, change);
    log_event(r->node->log, LOG_AUDIT, NULL, "%s", event);
    free(r->audit_event);
    r->audit_event = strdup(event);
}

void audit_begin(struct service_request *r, const struct client_message *m) {
    char change[CHANGE_SIZE] = "";
    if (rights_class_of(m) == ACCESS_ADMIN || m->kind == CLIENT_LOGOUT) {
        describe(r->operation, m, change);
    }
    if (change[0] != '\0') {
        log_change(r, change);
    }
}

void audit_end(const struct service_request *r) {
    if (r->audit_event && r->status != 0) {
        log_event(r->node->log, LOG_AUDIT, NULL, "%s: failed: %s", r->audit_event, err_text(r->status));
    }
}

/* ---- S3 keys ---------------------------------------------------------------------------------------------------- */

static bool has_prefix(struct space_text text, const char *prefix) {
    return text.size >= strlen(prefix) && memcmp(text.bytes, prefix, strlen(prefix)) == 0;
}

bool audit_covers_space(struct space_text name) {
    return name.size == strlen(S3_CONFIG_SPACE) && has_prefix(name, S3_CONFIG_SPACE);
}

static bool requires_absence(const struct space_step *steps, uint32_t count, struct space_text key) {
    for (const struct space_step *s = steps; s < steps + count; s++) {
        if (s->when == SPACE_IF && (s->kind == SPACE_IF_CREATED || s->kind == SPACE_IF_CHANGED) &&
            s->relation == SPACE_EQUAL && s->number == 0 && space_keys_hold(&s->keys, key)) {
            return true;
        }
    }
    return false;
}

/* The record of a key holds its secret, so only the summary that the client stores with it is logged. */
static struct space_bytes find_summary(const struct space_step *steps, uint32_t count) {
    for (const struct space_step *s = steps; s < steps + count; s++) {
        if (s->when == SPACE_THEN && s->kind == SPACE_PUT && has_prefix(s->keys.key, S3_KEY_CHANGE_ROW)) {
            return s->value;
        }
    }
    return (struct space_bytes){(const uint8_t *)"", 0};
}

static void describe_key_change(const struct space_step *steps, uint32_t count, const struct space_step *s,
                                char out[CHANGE_SIZE]) {
    const struct space_text key = s->keys.key, last = s->keys.last;
    const struct space_bytes summary = find_summary(steps, count);
    const size_t skipped = strlen(S3_KEY_ROW);
    if (s->keys.span == SPACE_PREFIX) {
        (void)snprintf(out, CHANGE_SIZE, "remove the S3 keys in the rows '%.*s...'", (int)key.size, key.bytes);
    } else if (s->keys.span == SPACE_UNTIL) {
        (void)snprintf(out, CHANGE_SIZE, "remove the S3 keys in the rows from '%.*s' to '%.*s'", (int)key.size,
                       key.bytes, (int)last.size, last.bytes);
    } else {
        const char *verb = s->kind == SPACE_REMOVE               ? "remove"
                           : requires_absence(steps, count, key) ? "create"
                                                                 : "change";
        (void)snprintf(out, CHANGE_SIZE, "%s S3 key %.*s%s%.*s", verb, (int)(key.size - skipped), key.bytes + skipped,
                       summary.size > 0 ? ": " : "", (int)summary.size, (const char *)summary.bytes);
    }
}

void audit_steps(struct service_request *r, struct space_bytes body) {
    const struct space_keys all = {.span = SPACE_PREFIX, .key = {S3_KEY_ROW, strlen(S3_KEY_ROW)}};
    struct space_step steps[SPACE_STEPS_MAX];
    char change[CHANGE_SIZE];
    uint32_t count = 0;
    if (space_steps_decode(body, steps, &count) != 0) {
        return; /* the operation refuses it */
    }
    for (const struct space_step *s = steps; s < steps + count; s++) {
        const bool writes = s->kind != SPACE_GET && s->kind != SPACE_GRANT && s->kind != SPACE_RELEASE;
        if (s->when != SPACE_IF && writes && space_keys_meet(&s->keys, &all)) {
            describe_key_change(steps, count, s, change);
            log_change(r, change);
        }
    }
}

void audit_unmet(const struct service_request *r) {
    if (r->audit_event) {
        log_event(r->node->log, LOG_AUDIT, NULL, "%s: failed: %s", r->audit_event, err_text(ERR_PRECONDITION));
    }
}
