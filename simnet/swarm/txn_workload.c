/* Clients that move amounts between accounts in several spaces. The checks: all accounts together always hold 0, and
 * the completed transactions are strictly serializable (simnet/judges/serial.h). */
#include <inttypes.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/spaces/commit.h"
#include "simnet/swarm/space_load.h"

#define TXN_CLIENTS_MAX 4
#define TXN_CLIENT_SPACES 4
#define TXN_CLIENT_KEYS 2 /* Per space. */
#define TXN_CLIENT_ACCOUNTS (TXN_CLIENT_SPACES * TXN_CLIENT_KEYS)
#define OPS_MAX 600
#define TIMEOUT_MS 45000

enum txn_client_way { TXN_CLIENT_COMMIT, TXN_CLIENT_TXN, TXN_CLIENT_READ };

struct txn_client {
    struct task task;
    enum txn_client_way way;
    int64_t changes[TXN_CLIENT_ACCOUNTS];
    bool reads[TXN_CLIENT_ACCOUNTS];
    uint32_t spaces[TXN_CLIENT_SPACES], space_count; /* In the order of the request. */
    uint64_t versions[TXN_CLIENT_ACCOUNTS];          /* From the responses; 0 if the key does not exist. */
    int64_t sum;
    uint64_t call_us;
};

struct txn_workload {
    struct task_group group;
    struct txn_client all[TXN_CLIENTS_MAX];
    struct serial_op ops[OPS_MAX];
    size_t op_count;
};

static const char *const names[TXN_CLIENT_SPACES] = {"traders/0", "traders/1", "traders/2", "traders/3"};
static const char *const keys[TXN_CLIENT_KEYS] = {"a", "b"};

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static void draw(struct txn_client *x) {
    struct prng *p = &x->task.prng;
    uint64_t at = prng_below(p, 100);
    uint32_t first = (uint32_t)prng_below(p, TXN_CLIENT_ACCOUNTS);
    uint32_t second = (first + 1 + (uint32_t)prng_below(p, TXN_CLIENT_ACCOUNTS - 1)) % TXN_CLIENT_ACCOUNTS;
    int64_t amount = (int64_t)prng_below(p, 1000) + 1;
    memset(x->changes, 0, sizeof(x->changes));
    memset(x->reads, 0, sizeof(x->reads));
    x->way = at < 75 ? TXN_CLIENT_COMMIT : at < 90 ? TXN_CLIENT_TXN : TXN_CLIENT_READ;
    if (at < 40) {
        x->changes[first] = -amount;
        x->changes[second] = amount;
        uint32_t third = (uint32_t)prng_below(p, TXN_CLIENT_ACCOUNTS);
        x->reads[third] = third != first && third != second && prng_chance(p, 500000);
    } else if (at < 55) {
        for (uint32_t i = 0; i < TXN_CLIENT_ACCOUNTS; i += TXN_CLIENT_KEYS) {
            x->changes[i] = i == 0 ? (1 - TXN_CLIENT_SPACES) * amount : amount;
        }
    } else if (at < 75) {
        memset(x->reads, true, sizeof(x->reads));
    } else if (at < 85) { /* Transfer between the keys of one space. */
        first -= first % TXN_CLIENT_KEYS;
        x->changes[first] = -amount;
        x->changes[first + 1] = amount;
    } else {
        first -= first % TXN_CLIENT_KEYS;
        x->reads[first] = x->reads[first + 1] = true;
    }
    x->space_count = 0;
    for (uint32_t i = 0; i < TXN_CLIENT_ACCOUNTS; i++) {
        uint32_t space = i / TXN_CLIENT_KEYS;
        bool is_used = x->changes[i] != 0 || x->reads[i];
        if (is_used && (x->space_count == 0 || x->spaces[x->space_count - 1] != space)) {
            x->spaces[x->space_count++] = space;
        }
    }
}

static uint32_t steps_of(const struct txn_client *x, uint32_t space, struct space_step out[TXN_CLIENT_KEYS]) {
    uint32_t count = 0;
    for (uint32_t k = 0; k < TXN_CLIENT_KEYS; k++) {
        uint32_t account = space * TXN_CLIENT_KEYS + k;
        const struct space_keys key = {.key = {keys[k], 1}};
        if (x->changes[account] != 0) {
            out[count++] = (struct space_step){.when = SPACE_THEN,
                                               .kind = SPACE_ADD,
                                               .keys = key,
                                               .add = x->changes[account],
                                               .least = INT64_MIN,
                                               .most = INT64_MAX};
        } else if (x->reads[account]) {
            out[count++] = (struct space_step){.when = SPACE_THEN, .kind = SPACE_GET, .keys = key};
        }
    }
    return count;
}

/* The first space decides the outcome, so each is the first at times. */
static struct client_op *send_commit(struct txn_client *x, struct client *c) {
    struct space_step steps[TXN_CLIENT_SPACES][TXN_CLIENT_KEYS];
    struct client_commit_space spaces[TXN_CLIENT_SPACES];
    uint32_t first = (uint32_t)prng_below(&x->task.prng, x->space_count), order[TXN_CLIENT_SPACES] = {0};
    for (uint32_t i = 0; i < x->space_count; i++) {
        order[i] = x->spaces[(i + first) % x->space_count];
        spaces[i] = (struct client_commit_space){names[order[i]], steps[i], steps_of(x, order[i], steps[i])};
    }
    memcpy(x->spaces, order, sizeof(order));
    return client_commit(c, NULL,
                         &(const struct client_commit_params){.spaces = spaces, .space_count = x->space_count});
}

static struct client_op *send_request(struct txn_client *x, struct client *c) {
    const char *space = names[x->spaces[0]];
    struct space_step steps[TXN_CLIENT_KEYS];
    if (x->way == TXN_CLIENT_TXN) {
        const struct client_txn_params p = {.space = space, .steps = steps, .count = steps_of(x, x->spaces[0], steps)};
        return client_txn(c, NULL, &p);
    }
    const struct client_keys_params p = {
        .space = space, .keys.span = SPACE_PREFIX, .missing = CLIENT_KEYS_NEED_NOTHING};
    return x->way == TXN_CLIENT_READ ? client_keys(c, NULL, &p) : send_commit(x, c);
}

static struct client_op *txn_client_start(struct task *t, struct client *c) {
    struct txn_client *x = (struct txn_client *)t;
    if (((struct txn_workload *)t->group)->op_count == OPS_MAX) {
        return NULL;
    }
    draw(x);
    memset(x->versions, 0, sizeof(x->versions));
    x->sum = 0;
    x->call_us = task_now_us(t);
    struct client_op *op = send_request(x, c);
    CHECK(op);
    client_op_set_deadline(op, client_now_ms(c) + TIMEOUT_MS);
    return op;
}

/* ---- responses --------------------------------------------------------------------------------------------------- */

static void add_row(struct txn_client *x, uint32_t space, const struct space_row *row) {
    x->versions[space * TXN_CLIENT_KEYS + (row->key.size == 1 && row->key.bytes[0] == keys[1][0])] = row->version;
    x->sum += task_parse_number(row->value);
}

static void txn_client_progress(struct task *t) {
    struct txn_client *x = (struct txn_client *)t;
    struct rows_reader rows;
    struct space_row row;
    while (x->way == TXN_CLIENT_READ && client_keys_next(t->op, &row) == 0) {
        add_row(x, x->spaces[0], &row);
    }
    for (uint32_t i = 0; x->way != TXN_CLIENT_READ && t->op->status == 0 && i < x->space_count; i++) {
        CHECK(x->way == TXN_CLIENT_TXN ? client_txn_response(t->op, &rows) : client_commit_response(t->op, i, &rows));
        while (rows_next(&rows, &row) == 0) {
            add_row(x, x->spaces[i], &row);
        }
    }
}

static void txn_client_ended(struct task *t, int status) {
    const struct txn_client *x = (const struct txn_client *)t;
    struct txn_workload *all = (struct txn_workload *)t->group;
    struct serial_op op = {.call_us = x->call_us, .return_us = task_now_us(t)};
    if (status != 0) {
        task_expect_fault(t, status);
        return;
    }
    for (uint32_t i = 0; i < TXN_CLIENT_ACCOUNTS; i++) {
        if (x->changes[i] != 0 || x->reads[i]) {
            op.touches[op.count++] =
                (struct serial_touch){.key = i, .changes = x->changes[i] != 0, .version = x->versions[i]};
        }
    }
    if (op.count == TXN_CLIENT_ACCOUNTS && x->sum != 0) {
        task_group_fail(t->group, "all accounts together held %" PRId64, x->sum);
    }
    if (all->op_count < OPS_MAX) {
        all->ops[all->op_count++] = op;
    }
    t->group->completed++;
}

static void txn_workload_check(struct task_group *g) {
    const struct txn_workload *all = (const struct txn_workload *)g;
    char message[SWARM_MESSAGE_SIZE];
    if (!serial_check(all->ops, all->op_count, message, sizeof(message))) {
        task_group_fail(g, "%s", message);
    }
}

static void txn_workload_init(struct task_group *g) {
    static const struct task_type txn_client = {
        .start = txn_client_start, .progress = txn_client_progress, .ended = txn_client_ended, .pause_us = SIM_SECOND};
    for (uint64_t i = 0, count = prng_range(&g->prng, 1, TXN_CLIENTS_MAX); i < count; i++) {
        task_add(g, &((struct txn_workload *)g)->all[i].task, &txn_client);
    }
}

const struct serial_op *txn_workload_history(const struct task_group *txn_workload, size_t *ret_count) {
    *ret_count = ((const struct txn_workload *)txn_workload)->op_count;
    return ((const struct txn_workload *)txn_workload)->ops;
}

const struct task_group_type txn_workload_type = {.name = "commit",
                                                  .size = sizeof(struct txn_workload),
                                                  .chance = 450000,
                                                  .init = txn_workload_init,
                                                  .check = txn_workload_check};
