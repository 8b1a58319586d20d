/* COMMIT: an atomic transaction over several spaces and files. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/service/operation_internal.h"

#define COMMIT_BYTES_MAX ((size_t)1024 * 1024)

_Static_assert(CLIENT_PARTS_MAX == TXN_PARTS_MAX, "each part is a command");
_Static_assert((int)CLIENT_ANY == CONDITION_ANY && (int)CLIENT_ABSENT == CONDITION_ABSENT &&
                   (int)CLIENT_MATCH == CONDITION_MATCH,
               "conditions have one number");

struct commit {
    struct service_request *request;
    struct buf stream;
    struct client_part *parts;
    struct command *commands;
    uint32_t count, request_kind; /* parts in total, and those that have passed the quota check */
    uint32_t plain;               /* parts that are known to be in no encrypted bucket */
    uint32_t first;               /* original index of the part that was swapped to the front */
};

static void commit_free(struct commit *c) {
    buf_release(&c->stream);
    free(c->parts);
    free(c->commands);
    free(c);
}

static void refuse(struct commit *c, int status, const struct client_part *p, const char *why) {
    char text[CLIENT_MESSAGE_MAX / 2];
    if (p) {
        (void)snprintf(text, sizeof(text), "%.*s: %s", (int)(p->name.size < 128 ? p->name.size : 128), p->name.bytes,
                       why);
    } else {
        (void)snprintf(text, sizeof(text), "%s", why);
    }
    request_refuse(c->request, status, text);
    commit_free(c);
}

/* ---- the result -------------------------------------------------------------------------------------------------- */

static const char *reason_of(int status) {
    switch (status) {
    case ERR_PRECONDITION:
        return "its condition does not hold; nothing was changed";
    case ERR_NOT_FOUND:
        return "no such file; nothing was changed";
    case ERR_INVALID:
        return "the transaction changes it twice";
    case ERR_FULL:
        return "a quota or size limit would be exceeded; nothing was changed";
    case ERR_BUSY:
    case ERR_TIMEOUT:
        return "conflict with another transaction, or timeout; nothing was changed, so it is safe to retry";
    case ERR_REFUSED:
        return "the name is guarded by a lock, and a transaction has no fence; use put or rm with --fence";
    case ERR_ENCRYPTED:
        return "a transaction cannot include a file in an encrypted bucket; use a conditional put";
    case ERR_DENIED:
        return "a transaction stores plain text, which the bucket's server-side encryption refuses; use a conditional "
               "put";
    case ERR_LAYOUT:
        return "a transaction cannot include a file in a bucket with the layout fs; use a conditional put";
    default:
        return err_text(status);
    }
}

/* Returns false if memory runs out. */
static bool response_space(struct service_request *r, const struct command_result *result) {
    struct client_message m = {.kind = CLIENT_SPACE_REPLY};
    struct rows_reader rows;
    if (space_response_decode(result->response, &m.u.answer, &rows) != 0) {
        return true;
    }
    struct space_row *all = calloc(rows.left + 1, sizeof(*all));
    uint32_t count = 0;
    if (!all) {
        return false;
    }
    while (rows_next(&rows, &all[count]) == 0) {
        count++;
    }
    request_respond_rows(r, &m, all, count);
    free(all);
    return true;
}

static void committed(void *ctx, int status, uint32_t which, const struct command_result *results) {
    struct commit *c = ctx;
    if (status == ERR_UNAVAILABLE) {
        refuse(c, ERR_UNSURE, NULL,
               "no quorum responded before the timeout: the change may have been applied, or may still be");
        return;
    }
    if (status) {
        struct space_response a;
        struct rows_reader rows;
        char reason[SPACE_REASON_SIZE];
        bool limited = (status == ERR_FULL || status == ERR_TOO_LARGE) && results[which].response.size > 0 &&
                       space_response_decode(results[which].response, &a, &rows) == 0 &&
                       space_excess_reason(rows, reason);
        refuse(c, status, &c->parts[which], limited ? reason : reason_of(status));
        return;
    }
    for (uint32_t queried = 0; queried < c->count; queried++) {
        uint32_t i = queried == 0 ? c->first : queried == c->first ? 0 : queried;
        if (c->parts[i].kind == CLIENT_PART_SPACE && !response_space(c->request, &results[i])) {
            refuse(c, ERR_UNSURE, NULL, "the transaction was applied, but the node has no memory for its results");
            return;
        }
    }
    request_result(c->request, &(const struct files_result){0});
    commit_free(c);
}

/* ---- the request ------------------------------------------------------------------------------------------------- */

static bool has_else(const struct client_part *p) {
    struct space_step steps[SPACE_STEPS_MAX];
    uint32_t count = 0;
    bool has = space_steps_decode(p->bytes, steps, &count) != 0;
    for (uint32_t i = 0; i < count && !has; i++) {
        has = steps[i].when == SPACE_ELSE;
    }
    return has;
}

/*
 * Whether the part grants a lease or joins a wait queue. Its result depends on the revision at which it is applied, so
 * it must be the first part, which decides the transaction and gets its final result at once.
 */
static bool grants(const struct client_part *p) {
    struct space_step steps[SPACE_STEPS_MAX];
    uint32_t count = 0;
    bool any = false;
    if (p->kind == CLIENT_PART_SPACE && space_steps_decode(p->bytes, steps, &count) == 0) {
        for (uint32_t i = 0; i < count; i++) {
            any = any || (steps[i].when == SPACE_THEN &&
                          (steps[i].kind == SPACE_GRANT || steps[i].kind == SPACE_PUT_SEQUENTIAL));
        }
    }
    return any;
}

/* Moves such a part to the front. Returns false if there is more than one. */
static bool put_granting_first(struct commit *c) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        if (grants(&c->parts[i])) {
            c->first = i;
            count++;
        }
    }
    const struct client_part first = c->parts[c->first];
    c->parts[c->first] = c->parts[0];
    c->parts[0] = first;
    return count <= 1;
}

/* Converts a part to a command. Returns NULL, or the reason why the part is invalid. */
static const char *make_command(struct files *f, const struct client_part *p, struct command *out) {
    struct name name;
    struct version match;
    memcpy(match.bytes, p->match, sizeof(match.bytes));
    if (name_parse(p->name.bytes, p->name.size, &name) != 0 ||
        (p->kind == CLIENT_PART_SPACE && name_has_controls(&name))) {
        return "invalid name";
    }
    if (!files_allow_name(f, &name)) {
        return FILES_NO_CONTROLS;
    }
    if (p->kind == CLIENT_PART_SPACE) {
        *out = (struct command){.kind = COMMAND_SPACE_TXN,
                                .u.space = {.name = {p->name.bytes, p->name.size}, .steps = p->bytes}};
        return p->name.size > SPACE_NAME_MAX ? "a space name is limited to 96 bytes"
               : has_else(p) ? "in a multi-space transaction, each space takes only 'if' and 'then', at most 128 "
                               "operations, and no key twice"
                             : NULL;
    }
    if (p->kind == CLIENT_PART_PUT) {
        if (p->bytes.size > INLINE_MAX) {
            return "a file in a transaction is limited to 32 KiB";
        }
        files_small_put(f, &name, p->bytes.bytes, p->bytes.size, out);
        out->u.put.condition = (enum name_condition)p->condition;
        out->u.put.match = match;
        return NULL;
    }
    *out = (struct command){.kind = p->kind == CLIENT_PART_CHECK ? COMMAND_NAME_CHECK : COMMAND_NAME_RM,
                            .u.rm = {.name = name, .condition = (enum name_condition)p->condition, .match = match}};
    return p->kind == CLIENT_PART_REMOVE && p->condition == CLIENT_ABSENT
               ? "cannot remove a file on the condition that it is absent"
               : NULL;
}

static void go_on(struct commit *c);

static void has_space(void *ctx, const char *full) {
    struct commit *c = ctx;
    if (full) {
        refuse(c, ERR_FULL, &c->parts[c->request_kind], full);
        return;
    }
    c->request_kind++;
    go_on(c);
}

static bool needs_query(const struct commit *c) {
    const struct command *m = &c->commands[c->request_kind];
    return c->parts[c->request_kind].kind == CLIENT_PART_PUT &&
           !files_quota_allows(c->request->node->files, &m->u.put.name, m->u.put.size);
}

static void go_on(struct commit *c) {
    while (c->request_kind < c->count && !needs_query(c)) {
        c->request_kind++;
    }
    if (c->request_kind < c->count) {
        const struct command *put = &c->commands[c->request_kind];
        files_quota_check(c->request->node->files, &put->u.put.name, put->u.put.size, has_space, c);
    } else if (txns_commit(c->request->node->txns, c->commands, c->count, committed, c) != 0) {
        refuse(c, ERR_NOMEM, NULL, err_text(ERR_NOMEM));
    }
}

static void check_buckets(struct commit *c);

static void bucket_checked(void *ctx, int status) {
    struct commit *c = ctx;
    if (status != 0) {
        refuse(c, status, &c->parts[c->plain], reason_of(status));
        return;
    }
    c->plain++;
    check_buckets(c);
}

static void check_buckets(struct commit *c) {
    struct files *f = c->request->node->files;
    for (; c->plain < c->count; c->plain++) {
        const uint8_t kind = c->parts[c->plain].kind;
        const struct command *m = &c->commands[c->plain];
        const struct name *name = kind == CLIENT_PART_PUT ? &m->u.put.name : &m->u.rm.name;
        const bool has_text = kind == CLIENT_PART_PUT && m->u.put.size > 0;
        const enum bucket_operation operation = has_text ? BUCKET_OP_PUT_PLAIN : BUCKET_OP_PLAIN_NAMES;
        if (kind != CLIENT_PART_SPACE && !files_knows_allowed(f, name, operation)) {
            files_check_allowed(f, name, operation, bucket_checked, c);
            return;
        }
    }
    go_on(c);
}

static void commit_end(struct commit *c) {
    c->parts = calloc(CLIENT_PARTS_MAX, sizeof(*c->parts));
    c->commands = calloc(CLIENT_PARTS_MAX, sizeof(*c->commands));
    if (!c->parts || !c->commands || c->stream.error == ERR_NOMEM) {
        refuse(c, ERR_NOMEM, NULL, err_text(ERR_NOMEM));
        return;
    }
    const struct space_bytes encoded = {c->stream.bytes, c->stream.size};
    if (c->stream.error || client_parts_decode(encoded, c->parts, &c->count) != 0 || c->count == 0) {
        refuse(c, ERR_INVALID, NULL, "invalid transaction: it must name 1 to 128 spaces and files, and fit in 1 MiB");
        return;
    }
    if (!put_granting_first(c)) {
        refuse(c, ERR_INVALID, &c->parts[0], "only one space of a transaction can grant a lease or join a wait queue");
        return;
    }
    for (uint32_t i = 0; i < c->count; i++) {
        const char *why = make_command(c->request->node->files, &c->parts[i], &c->commands[i]);
        if (why) {
            refuse(c, ERR_INVALID, &c->parts[i], why);
            return;
        }
        if (c->parts[i].kind != CLIENT_PART_SPACE) {
            continue;
        }
        char pool[JOB_POOL_SIZE];
        job_requests_pool(c->commands[i].u.space.name, pool);
        why = job_requests_admit(c->request, pool, c->parts[i].bytes);
        if (why) {
            refuse(c, ERR_DENIED, &c->parts[i], why);
            return;
        }
        if (audit_covers_space(c->commands[i].u.space.name)) {
            audit_steps(c->request, c->parts[i].bytes);
        }
    }
    c->plain = c->request->channel->plain_only ? 0 : c->count;
    check_buckets(c);
}

static void commit_begin(struct service_request *r, const struct client_message *m) {
    struct commit *c = calloc(1, sizeof(*c));
    (void)m;
    CHECK(c);
    c->request = r;
    buf_init(&c->stream, COMMIT_BYTES_MAX);
    r->work = c;
}

static void commit_input(struct service_request *r, const struct client_message *m) {
    struct commit *c = r->work;
    if (m->kind == CLIENT_DATA) {
        buf_append(&c->stream, m->u.data.bytes, m->u.data.size);
    } else {
        commit_end(c);
    }
}

static size_t commit_held(const struct service_request *r) {
    return ((const struct commit *)r->work)->stream.size;
}

/* A transaction that has started still runs to completion. */
static void commit_abandon(struct service_request *r) {
    files_check_allowed_cancel(r->node->files, r->work);
    files_quota_cancel(r->node->files, r->work);
    txns_cancel_callbacks(r->node->txns, r->work);
    commit_free(r->work);
}

static void commit_release(struct service_request *r) {
    commit_free(r->work);
}

static const struct operation operations[] = {
    {OPERATION(CLIENT_COMMIT, "txn", commit_begin, ACCESS_WRITE, NAMES_COMMIT), .input = commit_input,
     .held = commit_held, .body_max = COMMIT_BYTES_MAX, .abandon = commit_abandon, .release = commit_release}};
const struct family commit_family = {operations, sizeof(operations) / sizeof(operations[0])};
