/* Audit events. The node logs an administrative change before it begins, so that a crash cannot hide it, and logs it
 * again if it fails. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/service/operation_internal.h"
#include "node/base/s3_config.h"
#include "node/base/service_removals.h"

#define UTF8_CHARACTER_MAX 4

/* The prefix of the rows for the changes of S3 keys. It must match cli/gateways/s3/auth/access_key.h. */
#define S3_KEY_CHANGE_ROW "change/"
/* The end of the row of a bucket's policy. It must match s3_setting_name in cli/gateways/s3/buckets. */
#define S3_POLICY_ROW_END "/policy"

static void describe(const struct operation *op, const struct client_message *message, char out[AUDIT_CHANGE_SIZE]) {
    if (op->describe) {
        op->describe(message, out);
    } else if (op->audit_object != 0) {
        struct client_text name;
        _Static_assert(sizeof(name) == sizeof(struct space_text), "the name of a space has the same layout");
        memcpy(&name, (const char *)message + op->audit_object, sizeof(name));
        (void)snprintf(out, AUDIT_CHANGE_SIZE, "%s %.*s", op->audit, (int)name.size, name.bytes);
    } else {
        (void)snprintf(out, AUDIT_CHANGE_SIZE, "%s", op->audit ? op->audit : op->name);
    }
}

void audit_change(struct service_request *r, const char *change) {
    char event[LOG_MESSAGE_SIZE];
    size_t size = strlen(change);
    /* A description that fills its buffer may have been cut within a UTF-8 character. Invalid UTF-8 makes grep treat
     * the whole log as binary, so the partial character is dropped. */
    while (size > AUDIT_CHANGE_SIZE - UTF8_CHARACTER_MAX && !cbor_is_text((const uint8_t *)change, size)) {
        size--;
    }
    (void)snprintf(event, sizeof(event), "%s: %.*s", r->channel->caller, (int)size, change);
    log_event(r->node->log, LOG_AUDIT, NULL, "%s", event);
    free(r->audit_event);
    r->audit_event = strdup(event);
}

void audit_begin(struct service_request *r, const struct client_message *message) {
    char change[AUDIT_CHANGE_SIZE] = "";
    const struct operation *op = r->operation;
    /* A request is logged if it needs admin access. An operation with an audit text, whose class does not depend on the
     * message, is logged whatever its class. An empty description exempts a request. */
    if (rights_class_of(&op->rule, message) == ACCESS_ADMIN || (op->audit && !op->rule.needs_admin)) {
        describe(op, message, change);
    }
    if (change[0] != '\0') {
        audit_change(r, change);
    }
}

void audit_end(const struct service_request *r) {
    if (r->audit_event && r->status != 0) {
        log_event(r->node->log, LOG_AUDIT, NULL, "%s: failed: %s", r->audit_event, err_text(r->status));
    }
}

/* ---- S3 keys and policies --------------------------------------------------------------------------------------- */

static bool has_prefix(struct space_text text, const char *prefix) {
    return text.size >= strlen(prefix) && memcmp(text.bytes, prefix, strlen(prefix)) == 0;
}

static bool equals(struct space_text text, const char *whole) {
    return text.size == strlen(whole) && has_prefix(text, whole);
}

bool space_is_s3_config(struct space_text name) {
    return equals(name, S3_CONFIG_SPACE);
}

/* Whether the transaction requires that the row does not exist, which it expresses as a revision of 0. A write under
 * that condition creates an S3 key. */
static bool requires_absence(const struct space_step *steps, uint32_t count, struct space_text key) {
    for (const struct space_step *step = steps; step < steps + count; step++) {
        const bool compares_revision =
            step->when == SPACE_IF && (step->kind == SPACE_IF_CREATED || step->kind == SPACE_IF_CHANGED);
        if (compares_revision && step->relation == SPACE_EQUAL && step->number == 0 &&
            space_keys_contain(&step->keys, key)) {
            return true;
        }
    }
    return false;
}

static bool is_summary_of(struct space_text row, struct space_text key_row) {
    const size_t name_size = key_row.size - strlen(S3_KEY_ROW);
    if (!has_prefix(row, S3_KEY_CHANGE_ROW) || row.size != strlen(S3_KEY_CHANGE_ROW) + name_size) {
        return false;
    }
    return memcmp(row.bytes + strlen(S3_KEY_CHANGE_ROW), key_row.bytes + strlen(S3_KEY_ROW), name_size) == 0;
}

/* The row of an S3 key holds its secret, and must not be logged. The client writes a summary of the change to a second
 * row in the same transaction. Returns that summary, or an empty one. A restore writes many keys at once. */
static struct space_bytes find_summary(const struct space_step *steps, uint32_t count, struct space_text key_row) {
    for (const struct space_step *step = steps; step < steps + count; step++) {
        if (step->when == SPACE_THEN && step->kind == SPACE_PUT && is_summary_of(step->keys.key, key_row)) {
            return step->value;
        }
    }
    return (struct space_bytes){(const uint8_t *)"", 0};
}

static void describe_key_change(const struct space_step *steps, uint32_t count, const struct space_step *step,
                                char out[AUDIT_CHANGE_SIZE]) {
    const struct space_text key = step->keys.key, last = step->keys.last;
    const size_t skipped = strlen(S3_KEY_ROW);
    if (step->keys.span == SPACE_PREFIX) {
        (void)snprintf(out, AUDIT_CHANGE_SIZE, "remove the S3 keys in the rows '%.*s...'", (int)key.size, key.bytes);
    } else if (step->keys.span == SPACE_UNTIL) {
        (void)snprintf(out, AUDIT_CHANGE_SIZE, "remove the S3 keys in the rows from '%.*s' to '%.*s'", (int)key.size,
                       key.bytes, (int)last.size, last.bytes);
    } else {
        const struct space_bytes summary = find_summary(steps, count, key);
        const char *verb = "change";
        if (step->kind == SPACE_REMOVE) {
            verb = "remove";
        } else if (requires_absence(steps, count, key)) {
            verb = "create";
        }
        (void)snprintf(out, AUDIT_CHANGE_SIZE, "%s S3 key %.*s%s%.*s", verb, (int)(key.size - skipped),
                       key.bytes + skipped, summary.size > 0 ? ": " : "", (int)summary.size,
                       (const char *)summary.bytes);
    }
}

static bool is_policy_row(struct space_text row) {
    const size_t size = strlen(S3_POLICY_ROW_END);
    if (!has_prefix(row, S3_BUCKET_ROW) || row.size < strlen(S3_BUCKET_ROW) + size) {
        return false;
    }
    return memcmp(row.bytes + row.size - size, S3_POLICY_ROW_END, size) == 0;
}

static void describe_policy_change(const struct space_step *step, char out[AUDIT_CHANGE_SIZE]) {
    const char *bucket = step->keys.key.bytes + strlen(S3_BUCKET_ROW);
    const char *slash = memchr(bucket, '/', step->keys.key.size - strlen(S3_BUCKET_ROW));
    CHECK(slash);
    (void)snprintf(out, AUDIT_CHANGE_SIZE, "%s the policy of bucket %.*s",
                   step->kind == SPACE_REMOVE ? "remove" : "set", (int)(slash - bucket), bucket);
}

/* ---- transactions ----------------------------------------------------------------------------------------------- */

enum audited_space audit_find_space(struct space_text name) {
    if (space_is_s3_config(name)) {
        return AUDITED_S3_CONFIG;
    }
    return equals(name, SERVICE_REMOVALS_SPACE) ? AUDITED_SERVICE_REMOVALS : AUDITED_NONE;
}

static void audit_service_removal(struct service_request *r, const struct space_step *step) {
    char change[AUDIT_CHANGE_SIZE];
    if (step->kind == SPACE_PUT && cbor_is_text(step->value.bytes, step->value.size)) {
        (void)snprintf(change, sizeof(change), "service %.*s %.*s", (int)step->keys.key.size, step->keys.key.bytes,
                       (int)step->value.size, (const char *)step->value.bytes);
        audit_change(r, change);
    }
}

void audit_steps(struct service_request *r, struct space_bytes body) {
    const struct space_keys all = {.span = SPACE_PREFIX, .key = {S3_KEY_ROW, strlen(S3_KEY_ROW)}};
    struct space_step steps[SPACE_LARGE_STEPS_MAX];
    char change[AUDIT_CHANGE_SIZE];
    uint32_t count = 0;
    if (space_large_steps_decode(body, steps, &count) != 0) {
        return; /* the operation refuses a malformed body, so there is no change to log */
    }
    for (const struct space_step *step = steps; step < steps + count; step++) {
        const bool writes = step->kind != SPACE_GET && step->kind != SPACE_GRANT && step->kind != SPACE_RELEASE;
        if (step->when == SPACE_IF || !writes) {
            continue;
        }
        if (r->audited_space == AUDITED_SERVICE_REMOVALS) {
            audit_service_removal(r, step);
        } else if (space_keys_overlap(&step->keys, &all)) {
            describe_key_change(steps, count, step, change);
            audit_change(r, change);
        } else if (is_policy_row(step->keys.key)) {
            describe_policy_change(step, change);
            audit_change(r, change);
        }
    }
}

void audit_unmet(const struct service_request *r) {
    if (r->audit_event) {
        log_event(r->node->log, LOG_AUDIT, NULL, "%s: failed: %s", r->audit_event, err_text(ERR_PRECONDITION));
    }
}
