/* The settings of a space, its compaction and its removal. */
#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"
#include "cli/lib/core/spaces/spaces_internal.h"

#define STEPS_PER_KEY 2
#define BATCH_KEYS (SPACE_STEPS_MAX / STEPS_PER_KEY)

static struct client_op *set_space(struct client *client, struct client_op *parent, const char *space,
                                   struct space_set set) {
    const struct client_message request = {.kind = CLIENT_SPACE_SET,
                                           .u.space = {.name = space_text_from(space ? space : ""),
                                                       .bytes_max = set.bytes_max,
                                                       .removes = set.removes,
                                                       .trims = set.trims,
                                                       .history = set.history}};
    return client_call(client, parent,
                       &(const struct client_call_params){.request = &request,
                                                          .verb = set.removes ? "space rm" : "space set",
                                                          .effect = CLIENT_EFFECT_IDEMPOTENT});
}

struct client_op *client_space_set_quota(struct client *client, struct client_op *parent, const char *space,
                                         uint64_t bytes_max) {
    return set_space(client, parent, space, (struct space_set){.bytes_max = bytes_max});
}

struct client_op *client_space_set(struct client *client, struct client_op *parent, const char *space,
                                   uint64_t bytes_max, const struct space_history *history) {
    return set_space(client, parent, space,
                     (struct space_set){.bytes_max = bytes_max, .trims = true, .history = *history});
}

struct client_op *client_space_compact(struct client *client, struct client_op *parent, const char *space,
                                       uint64_t revision) {
    const struct client_message request = {
        .kind = CLIENT_SPACE_COMPACT, .u.space = {.name = space_text_from(space ? space : ""), .revision = revision}};
    return client_call(
        client, parent,
        &(const struct client_call_params){.request = &request, .verb = "space compact", .effect = CLIENT_EFFECT_ONCE});
}

struct client_op *client_space_raise(struct client *client, struct client_op *parent, const char *space) {
    const struct client_message request = {.kind = CLIENT_SPACE_RAISE,
                                           .u.space.name = space_text_from(space ? space : "")};
    return client_call(client, parent,
                       &(const struct client_call_params){
                           .request = &request, .verb = "raise the revisions", .effect = CLIENT_EFFECT_IDEMPOTENT});
}

struct client_op *client_space_term(struct client *client, struct client_op *parent, const char *space) {
    const struct client_message request = {.kind = CLIENT_SPACE_TERM,
                                           .u.space.name = space_text_from(space ? space : "")};
    return client_call(
        client, parent,
        &(const struct client_call_params){.request = &request, .verb = "read the term", .effect = CLIENT_EFFECT_NONE});
}

struct client_op *client_space_remove(struct client *client, struct client_op *parent, const char *space) {
    return set_space(client, parent, space, (struct space_set){.removes = true});
}

/* A key with a lease may be the slot of a lock, and without it a second holder would get in. So all keys are checked
 * first, and each is removed on the condition that it still has no lease.
 *
 *   CHECKING ──▶ READING ◀──▶ DELETING
 *                   └──no key is left──▶ REMOVING */
enum space_removal_state { REMOVAL_CHECKING, REMOVAL_READING, REMOVAL_DELETING, REMOVAL_REMOVING };

struct space_removal {
    struct client_op op;
    enum space_removal_state state;
    char space[CLIENT_SPACE_SIZE];
    struct client_op *request;
    char keys[BATCH_KEYS][SPACE_KEY_MAX];
    struct space_step steps[SPACE_STEPS_MAX];
    uint32_t step_count;
};

static void enter(struct space_removal *r, enum space_removal_state state, struct client_op *request) {
    r->state = state;
    (void)client_op_replace(&r->op, &r->request, request);
}

static void read_keys(struct space_removal *r, enum space_removal_state state) {
    const struct client_keys_params params = {.space = r->space, .keys = client_prefix("")};
    r->step_count = 0;
    enter(r, state, client_keys(r->op.client, &r->op, &params));
}

static void refuse_leased(struct space_removal *r) {
    client_op_fail(&r->op, ERR_PRECONDITION,
                   "space rm %s: a key has a lease, as in a held lock; retry when the lease has ended", r->space);
}

static void check_keys(struct space_removal *r) {
    struct space_row row;
    int rc;
    while ((rc = client_keys_next(r->request, &row)) == 0) {
        if (row.lease != 0) {
            refuse_leased(r);
            return;
        }
    }
    if (rc == CLIENT_DONE) {
        read_keys(r, REMOVAL_READING);
    }
}

static void collect_batch(struct space_removal *r) {
    struct space_row row;
    int rc = 0;
    while (r->step_count < SPACE_STEPS_MAX) {
        rc = client_keys_next(r->request, &row);
        if (rc != 0) {
            break;
        }
        char *copy = r->keys[r->step_count / STEPS_PER_KEY];
        memcpy(copy, row.key.bytes, row.key.size);
        const struct space_text key = {copy, row.key.size};
        r->steps[r->step_count++] = (struct space_step){.when = SPACE_IF, .kind = SPACE_IF_LEASE, .keys.key = key};
        r->steps[r->step_count++] = (struct space_step){.when = SPACE_THEN, .kind = SPACE_REMOVE, .keys.key = key};
    }

    if (rc == CLIENT_DONE && r->step_count == 0) {
        enter(r, REMOVAL_REMOVING, client_space_remove(r->op.client, &r->op, r->space));
    } else if (rc == 0 || rc == CLIENT_DONE) {
        const struct client_txn_params params = {.space = r->space, .steps = r->steps, .count = r->step_count};
        enter(r, REMOVAL_DELETING, client_txn(r->op.client, &r->op, &params));
    }
}

static void removal_step(struct client_op *op) {
    struct space_removal *r = (struct space_removal *)op;
    const bool succeeded = client_op_await(op, r->request);
    if (r->state == REMOVAL_CHECKING) {
        check_keys(r);
    } else if (r->state == REMOVAL_READING) {
        collect_batch(r);
    } else if (succeeded && r->state == REMOVAL_REMOVING) {
        client_op_finish(op);
    } else if (succeeded && client_txn_response(r->request, NULL)->held) {
        read_keys(r, REMOVAL_READING);
    } else if (succeeded) {
        refuse_leased(r);
    }
}

struct client_op *client_space_remove_all(struct client *client, struct client_op *parent, const char *space) {
    static const struct client_op_type type = {.step = removal_step};
    struct space_removal *r = client_op_new(client, parent, &type, sizeof(*r));
    if (!r) {
        return NULL;
    }
    if (client_space_name(&r->op, "", space, r->space)) {
        read_keys(r, REMOVAL_CHECKING);
    }
    return &r->op;
}
