/* Lists the clients of one wait queue, or of all locks. */
#include "crypto/errors.h"
#include "cli/lib/core/spaces/lock_internal.h"
#include "crypto/minmax.h"

#define NAMES_BYTES_MAX (64u << 20) /* of all locks */
#define LISTED_KEYS "li"            /* the prefix of LOCK_LIMIT, LOCK_PASSED and the slots */

struct lock_list {
    struct client_op op;
    enum client_lock_kind kind;
    bool all;
    struct client_op *spaces;  /* until the names have been collected */
    struct client_op *keys;    /* of the current space */
    struct client_op *removal; /* of the previous space */
    struct buf names;          /* of spaces, terminated */
    size_t name_at;
    struct lock_list_queue {
        uint64_t limit, passed, ahead;
        bool has_exclusive;
    } queue;
};

static const char *space_of(const struct lock_list *l) {
    return (const char *)l->names.bytes + l->name_at;
}

static void collect_names(struct lock_list *l) {
    const struct space_keys locks = client_prefix(lock_space_prefix(CLIENT_LOCK));
    struct client_space space;
    while (client_spaces_next(l->spaces, &space) == 0) {
        const bool is_lock = space.name.size > locks.key.size && space_keys_contain(&locks, space.name);
        if (is_lock && (space.state.leases > 0 || space.state.keys == 0)) {
            buf_append(&l->names, space.name.bytes, space.name.size);
            buf_append(&l->names, "", 1);
        }
    }

    if (l->names.error) {
        client_op_fail(&l->op, l->names.error, "lock ls: too many locks to list; use 'shoal lock NAME'");
    } else if (client_op_await(&l->op, l->spaces)) {
        client_op_free(l->spaces);
        l->spaces = NULL;
    }
}

static void list_step(struct client_op *op) {
    struct lock_list *l = (struct lock_list *)op;
    if (l->spaces) {
        collect_names(l);
    }
    const bool is_waiting = l->spaces || (l->removal && l->removal->status == CLIENT_PENDING);
    if (op->status != CLIENT_PENDING || is_waiting) {
        return;
    }

    if (l->keys) {
        client_op_notify(op);
    } else if (l->name_at == l->names.size) {
        client_op_finish(op);
    } else {
        const struct client_keys_params params = {
            .space = space_of(l), .keys = client_prefix(LISTED_KEYS), .missing = CLIENT_KEYS_NEED_NOTHING};
        l->queue = (struct lock_list_queue){0};
        (void)client_op_replace(op, &l->keys, client_keys(op->client, op, &params));
    }
}

/* Returns false if the row is no client. */
static bool entry_of(struct lock_list *l, const struct space_row *row, struct client_lock_entry *out) {
    const struct space_keys slots = client_prefix(LOCK_SLOTS);
    struct lock_list_queue *queue = &l->queue;

    if (client_row_is(row, LOCK_LIMIT)) {
        queue->limit = client_row_number(row);
    }
    if (client_row_is(row, LOCK_PASSED)) {
        queue->passed = client_row_number(row);
    }
    if (!space_keys_contain(&slots, row->key)) {
        return false;
    }
    if (row->created <= queue->passed) {
        return false;
    }

    const bool shared = lock_slot_is_shared(row);
    const size_t mode_size = MIN(row->value.size, 1);
    const bool is_admitted = queue->ahead < MAX(queue->limit, 1) || (shared && !queue->has_exclusive);
    *out =
        (struct client_lock_entry){.name = space_of(l) + strlen(lock_space_prefix(l->kind)),
                                   .holder = {(const char *)row->value.bytes + mode_size, row->value.size - mode_size},
                                   .token = row->created,
                                   .holds = l->kind != CLIENT_BARRIER && is_admitted,
                                   .shared = shared};
    queue->ahead++;
    queue->has_exclusive |= !shared;
    return true;
}

/* An empty lock was left behind by a holder that crashed. */
static void space_listed(struct lock_list *l) {
    if (l->all && l->queue.ahead == 0) {
        (void)client_op_replace(&l->op, &l->removal, client_space_remove(l->op.client, &l->op, space_of(l)));
    }
    l->name_at += strlen(space_of(l)) + 1;
    client_op_free(l->keys);
    l->keys = NULL;
    client_op_schedule(&l->op);
}

int client_lock_list_next(struct client_op *op, struct client_lock_entry *out) {
    struct lock_list *l = (struct lock_list *)op;
    struct space_row row;
    if (op->status == CLIENT_PENDING && l->keys) {
        while (client_keys_next(l->keys, &row) == 0) {
            if (entry_of(l, &row, out)) {
                return 0;
            }
        }
        if (client_op_await(op, l->keys)) {
            space_listed(l);
        }
    }
    return client_op_stream_status(op);
}

static void list_release(struct client_op *op) {
    buf_release(&((struct lock_list *)op)->names);
}

struct client_op *client_lock_list(struct client *client, struct client_op *parent, enum client_lock_kind kind,
                                   const char *name) {
    static const struct client_op_type type = {.step = list_step, .release = list_release};
    char space[CLIENT_SPACE_SIZE];
    struct lock_list *l = client_op_new(client, parent, &type, sizeof(*l));
    if (!l) {
        return NULL;
    }

    l->kind = kind;
    l->all = !name && kind == CLIENT_LOCK;
    buf_init(&l->names, NAMES_BYTES_MAX);
    if (l->all) {
        (void)client_op_replace(&l->op, &l->spaces, client_spaces(client, &l->op));
    } else if (client_space_name(&l->op, lock_space_prefix(kind), name, space)) {
        buf_append(&l->names, space, strlen(space) + 1);
    }
    if (l->names.error) {
        client_op_fail_as(&l->op, NULL);
    }
    return &l->op;
}
