/* Clients that lose many responses, and fail over between nodes. Each transaction adds 1 to a key that no
 * other one uses, so a response with another value shows that a retry was applied twice. The clients start together,
 * so that one idempotency key is still retried while a higher one is in use. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/check.h"
#include "cli/lib/core/spaces/spaces.h"
#include "simnet/swarm/space_load.h"

#define SPACE "retriers/keys"
#define RETRIERS 2
#define KEYS_MAX 500
#define TIMEOUT_MS 45000

struct retriers {
    struct task_group group;
    struct task all[RETRIERS];
    uint32_t key_count;
};

static struct client_op *retrier_start(struct task *t, struct client *c) {
    struct retriers *r = (struct retriers *)t->group;
    char key[16];
    if (r->key_count == KEYS_MAX) {
        return NULL;
    }
    for (struct task *other = r->all; other < r->all + RETRIERS; other++) {
        if (other != t && !other->op) {
            task_set_timer(other, 0);
        }
    }
    (void)snprintf(key, sizeof(key), "%" PRIu32, r->key_count++);
    const struct space_step step = {
        .when = SPACE_THEN, .kind = SPACE_ADD, .keys.key = space_text_from(key), .add = 1, .most = INT64_MAX};
    struct client_op *op =
        client_txn(c, NULL, &(const struct client_txn_params){.space = SPACE, .steps = &step, .count = 1});
    CHECK(op);
    client_op_set_deadline(op, client_now_ms(c) + TIMEOUT_MS);
    return op;
}

static void retrier_ended(struct task *t, int status) {
    struct rows_reader rows;
    struct space_row row;
    if (status != 0) {
        task_expect_fault(t, status);
        return;
    }
    CHECK(client_txn_response(t->op, &rows));
    const int64_t value = rows_next(&rows, &row) == 0 ? task_parse_number(row.value) : 0;
    if (value != 1) {
        task_group_fail(t->group, "a transaction was applied %" PRId64 " times", value);
    }
    t->group->completed++;
}

static void retriers_init(struct task_group *g) {
    static const struct task_type retrier = {
        .start = retrier_start, .ended = retrier_ended, .pause_us = 3 * SIM_SECOND, .unreliable = true};
    for (uint32_t i = 0; i < RETRIERS; i++) {
        task_add(g, &((struct retriers *)g)->all[i], &retrier);
    }
}

const struct task_group_type retriers_type = {
    .name = "retry", .size = sizeof(struct retriers), .chance = 500000, .init = retriers_init};
