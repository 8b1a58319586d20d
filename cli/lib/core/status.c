/* Reads the status and the facts that explain it, and reaches the verdict. */
#include <stdlib.h>

#include "crypto/errors.h"
#include "cli/lib/core/admin.h"

struct client_status_op {
    struct client_op op;
    bool explains;
    bool has_facts;
    struct client_op *call;
    struct client_status result; /* `members` is NULL until the STATUS_REPLY has arrived */
};

static void request(struct client_status_op *s, enum client_kind kind) {
    client_op_free(s->call);
    const struct client_message message = {.kind = kind};
    const struct client_call_params params = {.request = &message, .verb = "status"};
    s->call = client_call(s->op.client, &s->op, &params);
    if (!s->call) {
        client_op_fail_as(&s->op, NULL);
    }
}

static void conclude(struct client_status_op *s) {
    struct client_status *status = &s->result;
    status->verdict = calloc(1, sizeof(*status->verdict));
    if (!status->verdict) {
        client_op_fail_as(&s->op, NULL);
        return;
    }
    verdict_set_roles(status->members, status->member_count, &status->facts);
    verdict_reach(&status->reply, status->members, status->member_count, &status->facts, status->verdict);
    client_op_finish(&s->op);
}

static void take_members(struct client_status_op *s, const struct client_message *message, struct rows_reader *rows) {
    struct client_status *status = &s->result;
    int rc;
    status->reply = *message;
    status->members =
        calloc(rows->left + 1, sizeof(*status->members)); /* the decoder limits the count to MEMBERS_MAX */
    if (!status->members) {
        client_op_fail_as(&s->op, NULL);
        return;
    }

    while ((rc = rows_next(rows, &status->members[status->member_count])) == 0) {
        status->member_count++;
    }
    if (rc != ERR_NOT_FOUND) {
        client_op_fail_protocol(&s->op);
    } else if (s->has_facts) {
        conclude(s);
    } else if (s->explains) {
        request(s, CLIENT_STATUS_DETAILS);
    } else {
        client_op_finish(&s->op);
    }
}

/* Returns false if a row is malformed. */
static bool read_facts(struct rows_reader *rows, struct facts *out) {
    struct fact fact;
    int rc;
    while ((rc = rows_next(rows, &fact)) == 0) {
        facts_add(out, &fact);
    }
    return rc == ERR_NOT_FOUND;
}

/* The node waits for the facts of a silent member, and may find it unreachable meanwhile. The tolerance would then
 * contradict the rows that were read before. */
static bool may_have_lost_member(const struct client_status *status) {
    if (!facts_find(&status->facts, FACT_USABLE, 0)) {
        return false;
    }
    for (uint32_t i = 0; i < status->member_count; i++) {
        if (status->members[i].alive && !facts_find(&status->facts, FACT_USABLE, status->members[i].node)) {
            return true;
        }
    }
    return false;
}

static void take_facts(struct client_status_op *s, struct rows_reader *rows) {
    struct client_status *status = &s->result;
    s->has_facts = true;
    if (!read_facts(rows, &status->facts)) {
        client_op_fail_protocol(&s->op);
    } else if (may_have_lost_member(status)) {
        free(status->members);
        status->members = NULL;
        status->member_count = 0;
        request(s, CLIENT_STATUS);
    } else {
        conclude(s);
    }
}

static void status_step(struct client_op *op) {
    struct client_status_op *s = (struct client_status_op *)op;
    const struct client_message *message;
    struct rows_reader rows;
    if (!s->call) {
        request(s, CLIENT_STATUS);
        return;
    }

    int rc = client_call_next(s->call, &message, &rows);
    if (rc == 0 && s->result.members) {
        take_facts(s, &rows);
    } else if (rc == 0) {
        take_members(s, message, &rows);
    } else if (rc < 0) {
        client_op_fail_as(op, s->call);
    }
}

static void status_release(struct client_op *op) {
    struct client_status *status = &((struct client_status_op *)op)->result;
    free(status->members);
    free(status->verdict);
    facts_release(&status->facts);
}

struct client_op *client_status(struct client *client, struct client_op *parent, bool explains) {
    static const struct client_op_type type = {.step = status_step, .release = status_release};
    struct client_status_op *s = client_op_new(client, parent, &type, sizeof(*s));
    if (!s) {
        return NULL;
    }
    s->explains = explains;
    return &s->op;
}

const struct client_status *client_status_result(const struct client_op *op) {
    return &((const struct client_status_op *)op)->result;
}
