/* Owns the modules of this folder and passes the groups' events to them. Also serves the requests that need only one
 * command or query. */
#include "node/spaces/spaces.h"

#include <stdlib.h>
#include <string.h>

#include "node/spaces/internal.h"

#define STEPS_BYTES_MAX (2 * SPACE_TXN_MAX) /* Limit on the encoded steps. */

int spaces_new(const struct spaces_params *params, struct spaces **ret_spaces) {
    struct spaces *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->params = *params;
    TAILQ_INIT(&s->calls);
    TAILQ_INIT(&s->lists);
    TAILQ_INIT(&s->rounds);
    int rc = leases_new(s);
    if (rc) {
        spaces_free(s);
        return rc;
    }
    *ret_spaces = s;
    return 0;
}

void spaces_free(struct spaces *s) {
    if (s) {
        space_watches_release(s);
        leases_free(s);
        space_calls_release(s);
        space_lists_release(s);
        space_renewals_release(s);
        free(s);
    }
}

void spaces_stop(struct spaces *s) {
    s->stopped = true;
}

void spaces_applied(struct spaces *s, uint32_t group, const struct machine_effect *effects, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (effects[i].kind == EFFECT_SPACE) {
            space_changed(s, &effects[i].digest);
        } else if (effects[i].kind == EFFECT_LEASE) {
            leases_applied(s, group, &effects[i]);
        }
    }
}

void spaces_leader(struct spaces *s, uint32_t group, bool leading) {
    if (group != GROUPS_ROOT) {
        leases_leader(s, group, leading);
    }
}

/* ---- transactions, reads and settings ---------------------------------------------------------------------------- */

struct space_call {
    struct spaces *spaces;
    TAILQ_ENTRY(space_call) link;
    char name[SPACE_NAME_MAX]; /* The space, for a transaction or spaces_set. */
    size_t name_size;
    struct buf steps; /* Collects the steps until they are proposed. */
    uint64_t once;
    struct idempotency_key key;
    bool proposed;
    spaces_cb *cb;
    uint64_t age_ms; /* For a stale read. */
    spaces_set_cb *set;
    uint64_t bytes_max;
    bool removes;
    void *ctx;
};

static struct space_call *call_new(struct spaces *s, void *ctx) {
    struct space_call *c = calloc(1, sizeof(*c));
    CHECK(c);
    c->spaces = s;
    c->ctx = ctx;
    buf_init(&c->steps, STEPS_BYTES_MAX);
    TAILQ_INSERT_TAIL(&s->calls, c, link);
    return c;
}

static void call_free(struct space_call *c) {
    TAILQ_REMOVE(&c->spaces->calls, c, link);
    buf_release(&c->steps);
    free(c);
}

void space_calls_release(struct spaces *s) {
    while (!TAILQ_EMPTY(&s->calls)) {
        call_free(TAILQ_FIRST(&s->calls));
    }
}

static void respond(struct space_call *c, int status, struct space_bytes encoded) {
    struct space_response response = {0};
    struct rows_reader rows = {0};
    int rc = status;
    if (rc == 0) {
        rc = space_response_decode(encoded, &response, &rows);
    }
    response.age_ms = c->age_ms;
    if (c->cb && rc) {
        c->cb(c->ctx, rc, NULL, &rows);
    } else if (c->cb) {
        c->cb(c->ctx, response.status, &response, &rows);
    }
    call_free(c);
}

static void transaction_applied(void *ctx, int status, const struct raft_config *config,
                                const struct command_result *result) {
    struct space_call *c = ctx;
    (void)config;
    respond(c, status, result->response);
}

struct space_call *spaces_transact(struct spaces *s, struct space_text space, uint64_t once,
                                   const struct idempotency_key *key, spaces_cb *cb, void *ctx) {
    struct space_call *c = call_new(s, ctx);
    c->cb = cb;
    c->once = once;
    c->key = *key;
    c->name_size = space.size;
    memcpy(c->name, space.bytes, space.size);
    return c;
}

void spaces_add_steps(struct space_call *c, const uint8_t *bytes, size_t size) {
    buf_append(&c->steps, bytes, size);
}

size_t spaces_steps_held(const struct space_call *c) {
    return c->steps.size;
}

/* Derives the client id from the request, so that a retry through any node has the same (client, seq). The id is even;
 * nodes use odd ones (groups_new). */
static void number_once(uint64_t once, const struct digest *space, struct command *command) {
    uint8_t requested[sizeof(once)];
    struct digest digest;
    put_u64(requested, once);
    const struct digest_part parts[] = {{space->bytes, sizeof(space->bytes)},
                                        {requested, sizeof(requested)},
                                        {command->u.space.steps.bytes, command->u.space.steps.size}};
    digest_of_parts(parts, sizeof(parts) / sizeof(parts[0]), &digest);
    command->client = (get_u64(digest.bytes) | 2) & ~UINT64_C(1);
    command->seq = 1;
}

int spaces_end_steps(struct space_call *call) {
    const struct spaces *s = call->spaces;
    struct space_step steps[SPACE_STEPS_MAX];
    struct digest id;
    uint32_t count = 0;
    struct command command = {
        .kind = COMMAND_SPACE_TXN,
        .u.space = {.name = {call->name, call->name_size}, .steps = {call->steps.bytes, call->steps.size}}};
    if (call->steps.error == ERR_NOMEM) {
        call_free(call);
        return ERR_NOMEM;
    }
    if (call->steps.error || space_steps_decode(command.u.space.steps, steps, &count) != 0) {
        call_free(call);
        return ERR_INVALID;
    }

    uint32_t group = spaces_group(s, command.u.space.name, &id);
    if (call->once) {
        number_once(call->once, &id, &command);
        groups_command(s->params.groups, group, &command, SPACES_TIMEOUT_MS, transaction_applied, call);
    } else {
        groups_command_once(s->params.groups, group, &command, &call->key, SPACES_TIMEOUT_MS, transaction_applied,
                            call);
    }
    call->proposed = true;
    buf_release(&call->steps);
    return 0;
}

void spaces_forget(struct space_call *c) {
    c->cb = NULL;
    if (!c->proposed) {
        call_free(c);
    }
}

static void read_responded(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                           size_t size) {
    (void)config;
    respond(ctx, status, (struct space_bytes){result, size});
}

void spaces_read(struct spaces *s, const struct query *query, enum spaces_age age, spaces_cb *cb, void *ctx) {
    struct space_call *call = call_new(s, ctx);
    struct query copy = *query;
    struct digest id;
    uint32_t group = spaces_group(s, query->space, &id);
    copy.kind = QUERY_SPACE;
    call->cb = cb;
    if (age == SPACES_STALE && spaces_here(s, group)) {
        call->age_ms = groups_contact_age_ms(s->params.groups, group);
        groups_query_local(s->params.groups, group, &copy, read_responded, call);
    } else {
        groups_query(s->params.groups, group, &copy, SPACES_TIMEOUT_MS, read_responded, call);
    }
}

static void send_set(struct space_call *c);

static void set_applied(void *ctx, int status, const struct raft_config *config, const struct command_result *result) {
    struct space_call *c = ctx;
    (void)config;
    if (status == 0 && result->live) {
        send_set(c);
        return;
    }
    c->set(c->ctx, status);
    call_free(c);
}

/* Needs no sequence number, because a repeat is harmless. A repeated removal may return ERR_NOT_FOUND, however. */
static void send_set(struct space_call *c) {
    const struct command set = {
        .kind = COMMAND_SPACE_SET,
        .u.space_set = {.name = {c->name, c->name_size}, .bytes_max = c->bytes_max, .removes = c->removes}};
    struct digest id;
    const uint32_t group = spaces_group(c->spaces, set.u.space_set.name, &id);
    groups_command(c->spaces->params.groups, group, &set, SPACES_TIMEOUT_MS, set_applied, c);
}

void spaces_set(struct spaces *s, struct space_text space, uint64_t bytes_max, bool removes, spaces_set_cb *cb,
                void *ctx) {
    struct space_call *c = call_new(s, ctx);
    c->set = cb;
    c->bytes_max = bytes_max;
    c->removes = removes;
    c->name_size = space.size;
    memcpy(c->name, space.bytes, space.size);
    send_set(c);
}
