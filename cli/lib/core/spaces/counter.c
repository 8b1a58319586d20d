/* A counter is one key, with a decimal number, in a space of its own. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/spaces/spaces_internal.h"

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

static void read_value(struct client_counter *counter) {
    char text[NUMBER_SIZE] = "0", canonical[NUMBER_SIZE];
    struct rows_reader rows;
    struct space_row row;
    if (client_txn_response(counter->txn, &rows) && rows_next(&rows, &row) == 0) {
        (void)snprintf(text, sizeof(text), "%.*s", (int)row.value.size, (const char *)row.value.bytes);
    }
    counter->value = strtoll(text, NULL, 10);

    /* Printing the number again exposes trailing text and overflow. */
    (void)snprintf(canonical, sizeof(canonical), "%" PRId64, counter->value);
    if (strcmp(text, canonical) != 0) {
        client_op_fail(&counter->op, ERR_PRECONDITION,
                       "counter: the stored value '%s' is not a number; reset it with 'shoal counter set'", text);
    }
}

static void counter_step(struct client_op *op) {
    struct client_counter *counter = (struct client_counter *)op;
    if (counter->txn->status == ERR_PRECONDITION) {
        client_op_fail(
            op, ERR_PRECONDITION,
            "%s: the result would be out of bounds, or the stored value is not a number; nothing was changed",
            counter->space);
    } else if (client_op_await(op, counter->txn)) {
        if (!counter->stores) {
            read_value(counter);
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

    struct client_counter *counter = client_op_new(client, parent, &type, sizeof(*counter));
    if (!counter) {
        return NULL;
    }
    if (!client_space_name(&counter->op, COUNTER_SPACES, params->name, counter->space)) {
        return &counter->op;
    }

    counter->stores = params->kind == SPACE_PUT;
    counter->value = params->number;
    (void)snprintf(text, sizeof(text), "%" PRId64, params->number);
    if (counter->stores && (params->number < params->least || params->number > params->most)) {
        client_op_fail(&counter->op, ERR_PRECONDITION, "%s: %s is out of bounds; nothing was changed", counter->space,
                       text);
        return &counter->op;
    }
    step.value = space_bytes_from(counter->stores ? text : "");
    const struct client_txn_params txn_params = {
        .space = counter->space, .steps = &step, .count = 1, .id = params->kind == SPACE_GET ? NULL : params->id};
    (void)client_op_replace(&counter->op, &counter->txn, client_txn(client, &counter->op, &txn_params));
    return &counter->op;
}

int64_t client_counter_value(const struct client_op *op, uint64_t *ret_revision) {
    const struct client_counter *counter = (const struct client_counter *)op;
    CHECK(op->status == 0);
    *ret_revision = client_txn_response(counter->txn, NULL)->revision;
    return counter->value;
}
