/* A counter is one key, with a decimal number, in a space of its own. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/spaces_internal.h"

#define COUNTER_SPACES "counter/"
#define COUNTER_KEY "value"
#define NUMBER_SIZE 24

struct client_counter {
    struct client_op op;
    char space[CLIENT_SPACE_SIZE];
    bool stores;
    struct client_op *txn;
    int64_t value;
};

static void read_value(struct client_counter *n) {
    char text[NUMBER_SIZE] = "0", canonical[NUMBER_SIZE];
    struct rows_reader rows;
    struct space_row row;
    if (client_txn_response(n->txn, &rows) && rows_next(&rows, &row) == 0) {
        (void)snprintf(text, sizeof(text), "%.*s", (int)row.value.size, (const char *)row.value.bytes);
    }
    n->value = strtoll(text, NULL, 10);
    (void)snprintf(canonical, sizeof(canonical), "%" PRId64, n->value);
    if (strcmp(text, canonical) != 0) {
        client_op_fail(&n->op, ERR_PRECONDITION,
                       "counter: the stored value '%s' is not a number; reset it with 'shoal counter set'", text);
    }
}

static void counter_step(struct client_op *op) {
    struct client_counter *n = (struct client_counter *)op;
    if (n->txn->status == ERR_PRECONDITION) {
        client_op_fail(
            op, ERR_PRECONDITION,
            "%s: the result would be out of bounds, or the stored value is not a number; nothing was changed",
            n->space);
    } else if (client_op_await(op, n->txn)) {
        if (!n->stores) {
            read_value(n);
        }
        client_op_finish(op);
    }
}

struct client_op *client_counter(struct client *client, struct client_op *parent,
                                 const struct client_counter_params *params) {
    static const struct client_op_type type = {.step = counter_step};
    char text[NUMBER_SIZE];
    struct space_step step = {.when = SPACE_THEN,
                              .kind = (uint8_t)params->kind,
                              .keys.key = space_text_from(COUNTER_KEY),
                              .add = params->number,
                              .least = params->least,
                              .most = params->most};
    CHECK(params->kind == SPACE_GET || params->kind == SPACE_ADD || params->kind == SPACE_PUT);
    struct client_counter *n = client_op_new(client, parent, &type, sizeof(*n));
    if (!n) {
        return NULL;
    }
    if (!client_space_name(&n->op, COUNTER_SPACES, params->name, n->space)) {
        return &n->op;
    }

    n->stores = params->kind == SPACE_PUT;
    n->value = params->number;
    (void)snprintf(text, sizeof(text), "%" PRId64, params->number);
    if (n->stores && (params->number < params->least || params->number > params->most)) {
        client_op_fail(&n->op, ERR_PRECONDITION, "%s: %s is out of bounds; nothing was changed", n->space, text);
        return &n->op;
    }
    step.value = space_bytes_from(n->stores ? text : "");
    const struct client_txn_params p = {
        .space = n->space, .steps = &step, .count = 1, .id = params->kind == SPACE_GET ? NULL : params->id};
    (void)client_op_replace(&n->op, &n->txn, client_txn(client, &n->op, &p));
    return &n->op;
}

int64_t client_counter_value(const struct client_op *op, uint64_t *ret_revision) {
    const struct client_counter *n = (const struct client_counter *)op;
    CHECK(op->status == 0);
    *ret_revision = client_txn_response(n->txn, NULL)->revision;
    return n->value;
}
