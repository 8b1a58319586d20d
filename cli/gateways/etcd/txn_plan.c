/* Turns a valid transaction into actions, and actions into the steps of a transaction of the space. */
#include <string.h>

#include "cli/gateways/etcd/txn_internal.h"

#define STEPS_BYTES_MAX (128 * 1024) /* of a transaction of the space */
#define STEP_OVERHEAD 64             /* bytes that the space counts for each step */

#define TARGET(name) PB__COMPARE__TARGET__##name
#define RESULT(name) PB__COMPARE__RESULT__##name

/* ---- comparisons ------------------------------------------------------------------------------------------------- */

/* An operand of another type than the target counts as zero, or as empty. */
static int64_t number_of(const Pb__Compare *compare) {
    const Pb__Compare__OperandCase operand = compare->operand_case;
    if (compare->target == TARGET(VERSION) && operand == PB__COMPARE__OPERAND_VERSION) {
        return compare->version;
    }
    if (compare->target == TARGET(CREATE) && operand == PB__COMPARE__OPERAND_CREATE_REVISION) {
        return compare->create_revision;
    }
    if (compare->target == TARGET(MOD) && operand == PB__COMPARE__OPERAND_MOD_REVISION) {
        return compare->mod_revision;
    }
    if (compare->target == TARGET(LEASE) && operand == PB__COMPARE__OPERAND_LEASE) {
        return compare->lease;
    }
    return 0;
}

static int order_of(const Pb__Compare *compare, const Pb__KeyValue *kv) {
    const int64_t numbers[] = {[TARGET(VERSION)] = kv->version,
                               [TARGET(CREATE)] = kv->create_revision,
                               [TARGET(MOD)] = kv->mod_revision,
                               [TARGET(LEASE)] = kv->lease};
    if (compare->target == TARGET(VALUE)) {
        const bool has_value = compare->operand_case == PB__COMPARE__OPERAND_VALUE;
        return etcd_bytes_compare(kv->value, has_value ? compare->value : (ProtobufCBinaryData){0});
    }
    if ((unsigned)compare->target > TARGET(LEASE)) {
        return 0;
    }
    return (numbers[compare->target] > number_of(compare)) - (numbers[compare->target] < number_of(compare));
}

/* No comparison of the value of an absent key holds, not even "not equal". */
static bool holds(const Pb__Compare *compare, const struct etcd_row *row) {
    const Pb__KeyValue absent = PB__KEY_VALUE__INIT;
    if (!row && compare->target == TARGET(VALUE)) {
        return false;
    }
    const int order = order_of(compare, row ? &row->kv : &absent);
    switch (compare->result) {
    case RESULT(EQUAL):
        return order == 0;
    case RESULT(NOT_EQUAL):
        return order != 0;
    case RESULT(GREATER):
        return order > 0;
    case RESULT(LESS):
        return order < 0;
    default:
        return true;
    }
}

/* ---- planning ---------------------------------------------------------------------------------------------------- */

struct txn_planner {
    struct http_arena *arena;
    struct etcd_facts *facts; /* NULL for a direct transaction, which needs none */
    struct etcd_plan *plan;
    enum etcd_error error;
};

/* Returns false if the key, or the value that is needed, must be read first. A NULL key is too long to exist. */
static bool look_up(struct txn_planner *planner, const char *key, bool needs_value, const struct etcd_row **ret_row) {
    struct etcd_facts *facts = planner->facts;
    CHECK(facts);
    *ret_row = NULL;
    if (!key) {
        return true;
    }
    for (const struct etcd_fact *fact = facts->at; fact < facts->at + facts->count; fact++) {
        if (strcmp(fact->key, key) != 0) {
            continue;
        }
        if (needs_value && fact->row && fact->row->parts) {
            facts->unloaded = fact->row;
            return false;
        }
        *ret_row = fact->row;
        return true;
    }
    facts->missing_key = key;
    return false;
}

static bool refuse(struct txn_planner *planner, enum etcd_error error) {
    planner->error = error;
    return false;
}

static void set_lease(struct etcd_action *action, uint64_t number, int64_t id) {
    action->lease = number;
    if (number != 0 && (uint64_t)id != etcd_lease_mask(number)) {
        action->chosen_lease = id;
    }
}

/* This and the next functions return false if planning must stop, for an error or a missing fact. */
static bool plan_put(struct txn_planner *planner, const Pb__PutRequest *put, struct etcd_action *action) {
    const struct etcd_row *row;
    action->span.key = etcd_key_encode(planner->arena, put->key);
    action->value = put->value;
    if (put->lease != 0) {
        if (!look_up(planner, etcd_lease_record(planner->arena, put->lease), false, &row)) {
            return false;
        }
        if (!row) {
            return refuse(planner, ETCD_LEASE_NOT_FOUND);
        }
        set_lease(action, row->lease, put->lease);
    }
    if (!put->ignore_value && !put->ignore_lease) {
        return true;
    }

    if (!look_up(planner, action->span.key, put->ignore_value, &row)) {
        return false;
    }
    if (!row) {
        return refuse(planner, ETCD_KEY_NOT_FOUND);
    }
    if (put->ignore_value) {
        action->value = row->kv.value;
    }
    if (put->ignore_lease) {
        set_lease(action, row->lease, row->kv.lease);
    }
    return true;
}

static bool plan_txn(struct txn_planner *planner, const Pb__TxnRequest *txn, Pb__TxnResponse **ret_response);

static bool plan_op(struct txn_planner *planner, const Pb__Op *op, Pb__OpResult *result) {
    struct http_arena *arena = planner->arena;
    if (op->kind_case == PB__OP__KIND_REQUEST_TXN) {
        result->kind_case = PB__OP_RESULT__KIND_RESPONSE_TXN;
        return plan_txn(planner, op->request_txn, &result->response_txn);
    }

    struct etcd_action *action = &planner->plan->actions[planner->plan->count++];
    *action = (struct etcd_action){.op = op, .result = result};
    if (op->kind_case == PB__OP__KIND_REQUEST_PUT) {
        return plan_put(planner, op->request_put, action);
    }
    if (op->kind_case == PB__OP__KIND_REQUEST_RANGE) {
        action->span = etcd_span_of(arena, op->request_range->key, op->request_range->range_end);
    } else {
        action->span = etcd_span_of(arena, op->request_delete_range->key, op->request_delete_range->range_end);
    }
    return true;
}

static bool plan_branch(struct txn_planner *planner, const Pb__TxnRequest *txn, bool succeeded,
                        Pb__TxnResponse **ret_response) {
    struct http_arena *arena = planner->arena;
    Pb__Op *const *ops = succeeded ? txn->success : txn->failure;
    Pb__TxnResponse *response = http_arena_alloc(arena, sizeof(Pb__TxnResponse));
    *response = (Pb__TxnResponse)PB__TXN_RESPONSE__INIT;
    response->header = http_arena_alloc(arena, sizeof(Pb__Header)); /* That of a nested transaction stays empty. */
    *response->header = (Pb__Header)PB__HEADER__INIT;
    response->succeeded = succeeded;
    response->n_responses = succeeded ? txn->n_success : txn->n_failure;
    response->responses = http_arena_alloc(arena, response->n_responses * sizeof(*response->responses));
    *ret_response = response;

    for (size_t i = 0; i < response->n_responses; i++) {
        response->responses[i] = http_arena_alloc(arena, sizeof(Pb__OpResult));
        *response->responses[i] = (Pb__OpResult)PB__OP_RESULT__INIT;
        if (!plan_op(planner, ops[i], response->responses[i])) {
            return false;
        }
    }
    return true;
}

static bool plan_txn(struct txn_planner *planner, const Pb__TxnRequest *txn, Pb__TxnResponse **ret_response) {
    bool succeeded = true;
    for (size_t i = 0; i < txn->n_compare && succeeded; i++) {
        const Pb__Compare *compare = txn->compare[i];
        const char *key = etcd_key_encode(planner->arena, compare->key);
        const struct etcd_row *row;
        if (!look_up(planner, key, compare->target == TARGET(VALUE), &row)) {
            return false;
        }
        succeeded = holds(compare, row);
    }
    return plan_branch(planner, txn, succeeded, ret_response);
}

enum etcd_error etcd_plan_by_facts(struct http_arena *arena, const Pb__TxnRequest *txn, struct etcd_facts *facts,
                                   struct etcd_plan *out) {
    struct txn_planner planner = {.arena = arena, .facts = facts, .plan = out};
    facts->missing_key = NULL;
    facts->unloaded = NULL;
    out->count = 0;
    const bool is_complete = plan_txn(&planner, txn, &out->response);
    CHECK(is_complete == (planner.error == ETCD_OK && !facts->missing_key && !facts->unloaded));
    return planner.error;
}

void etcd_plan_branch(struct http_arena *arena, const Pb__TxnRequest *txn, bool succeeded, struct etcd_plan *out) {
    struct txn_planner planner = {.arena = arena, .plan = out};
    out->count = 0;
    CHECK(plan_branch(&planner, txn, succeeded, &out->response));
}

/* ---- direct transactions ----------------------------------------------------------------------------------------- */

/* A range at a revision of its own can fail, which must be known before the commit. */
static bool is_direct_op(const Pb__Op *op) {
    switch (op->kind_case) {
    case PB__OP__KIND_REQUEST_RANGE:
        return op->request_range->revision <= 0;
    case PB__OP__KIND_REQUEST_PUT:
        return op->request_put->lease == 0 && !op->request_put->ignore_value && !op->request_put->ignore_lease;
    default:
        return op->kind_case == PB__OP__KIND_REQUEST_DELETE_RANGE;
    }
}

/* The space knows neither the ids of leases nor the values behind labels. */
static bool is_direct_comparison(const Pb__Compare *compare) {
    return (unsigned)compare->target <= TARGET(MOD) && (unsigned)compare->result <= RESULT(NOT_EQUAL) &&
           number_of(compare) >= 0;
}

bool etcd_txn_is_direct(const Pb__TxnRequest *txn) {
    bool is_direct = true;
    for (size_t i = 0; i < txn->n_compare; i++) {
        is_direct &= is_direct_comparison(txn->compare[i]);
    }
    for (size_t i = 0; i < txn->n_success; i++) {
        is_direct &= is_direct_op(txn->success[i]);
    }
    for (size_t i = 0; i < txn->n_failure; i++) {
        is_direct &= is_direct_op(txn->failure[i]);
    }
    return is_direct;
}

/* ---- steps ------------------------------------------------------------------------------------------------------- */

/* Splitting the deletes gives at most two steps for each. One more step is the writer's condition. */
struct etcd_steps etcd_steps_new(struct http_arena *arena, size_t condition_count, size_t op_count) {
    const size_t capacity = condition_count + 1 + 2 * op_count;
    return (struct etcd_steps){.at = http_arena_alloc(arena, capacity * sizeof(struct shoal_step)),
                               .capacity = capacity};
}

void etcd_steps_add(struct etcd_steps *steps, struct shoal_step step) {
    CHECK(steps->count < steps->capacity);
    steps->at[steps->count++] = step;
}

void etcd_steps_add_comparisons(struct http_arena *arena, const Pb__TxnRequest *txn, struct etcd_steps *steps) {
    static const int kinds[] = {
        [TARGET(VERSION)] = SHOAL_IF_VERSION, [TARGET(CREATE)] = SHOAL_IF_CREATED, [TARGET(MOD)] = SHOAL_IF_REVISION};
    static const int relations[] = {[RESULT(EQUAL)] = SHOAL_EQUAL,
                                    [RESULT(GREATER)] = SHOAL_GREATER,
                                    [RESULT(LESS)] = SHOAL_LESS,
                                    [RESULT(NOT_EQUAL)] = SHOAL_NOT_EQUAL};
    for (size_t i = 0; i < txn->n_compare; i++) {
        const Pb__Compare *compare = txn->compare[i];
        const char *key = etcd_key_encode(arena, compare->key);
        CHECK(is_direct_comparison(compare));
        etcd_steps_add(steps, (struct shoal_step){.kind = kinds[compare->target],
                                                  .relation = relations[compare->result],
                                                  .key = key ? key : ETCD_ABSENT_KEY,
                                                  .number = (uint64_t)number_of(compare)});
    }
}

/* etcd lets deletes overlap, and the space does not. So this adds only the pieces of the span that the removals from
 * the step `from` on leave. */
static void add_removal(struct http_arena *arena, struct etcd_span span, size_t from, bool otherwise,
                        struct etcd_steps *steps) {
    for (size_t i = from; i < steps->count; i++) {
        struct etcd_span earlier = {steps->at[i].key, steps->at[i].end};
        if (steps->at[i].kind != SHOAL_STEP_REMOVE || !etcd_spans_overlap(span, earlier)) {
            continue;
        }
        if (!span.end) {
            return;
        }
        if (!earlier.end) {
            earlier.end = http_arena_printf(arena, "%s\1", earlier.key); /* the next possible key */
        }
        if (strcmp(span.key, earlier.key) < 0) {
            add_removal(arena, (struct etcd_span){span.key, earlier.key}, i + 1, otherwise, steps);
        }
        if (strcmp(earlier.end, span.end) < 0) {
            add_removal(arena, (struct etcd_span){earlier.end, span.end}, i + 1, otherwise, steps);
        }
        return;
    }
    etcd_steps_add(steps, (struct shoal_step){
                              .kind = SHOAL_STEP_REMOVE, .key = span.key, .end = span.end, .otherwise = otherwise});
}

static void add_put(struct http_arena *arena, const struct etcd_action *action, bool otherwise,
                    struct etcd_steps *steps) {
    const ProtobufCBinaryData stored = etcd_value_encode(arena, action->value, action->chosen_lease, action->parts);
    etcd_steps_add(steps, (struct shoal_step){.kind = SHOAL_STEP_PUT,
                                              .key = action->span.key,
                                              .value = stored.data,
                                              .value_size = stored.len,
                                              .number = action->lease,
                                              .otherwise = otherwise});
}

/* The order of the steps is that of the events. */
void etcd_steps_add_writes(struct http_arena *arena, const struct etcd_plan *plan, bool otherwise,
                           struct etcd_steps *steps) {
    const size_t first = steps->count;
    for (const struct etcd_action *action = plan->actions; action < plan->actions + plan->count; action++) {
        if (action->op->kind_case == PB__OP__KIND_REQUEST_PUT) {
            add_put(arena, action, otherwise, steps);
        } else if (action->op->kind_case == PB__OP__KIND_REQUEST_DELETE_RANGE && action->span.key) {
            add_removal(arena, action->span, first, otherwise, steps);
        }
    }
    steps->write_count += steps->count - first;
}

/* An upper bound of the bytes that the space counts for the plan's writes. */
static size_t size_of(const struct etcd_plan *plan) {
    size_t bytes = 0;
    for (const struct etcd_action *action = plan->actions; action < plan->actions + plan->count; action++) {
        if (action->op->kind_case == PB__OP__KIND_REQUEST_PUT) {
            bytes +=
                STEP_OVERHEAD + strlen(action->span.key) + ETCD_LABEL_SIZE + (action->parts ? 0 : action->value.len);
        } else if (action->op->kind_case == PB__OP__KIND_REQUEST_DELETE_RANGE) {
            bytes += 2 * (STEP_OVERHEAD + SHOAL_KEY_MAX);
        }
    }
    return bytes;
}

struct etcd_action *etcd_plan_excess(const struct etcd_plan *plan, const struct etcd_plan *other,
                                     size_t condition_count) {
    struct etcd_action *largest = NULL;
    for (struct etcd_action *action = plan->actions; action < plan->actions + plan->count; action++) {
        if (!action->parts && action->value.len > (largest ? largest->value.len : 0)) {
            largest = action;
        }
    }
    const size_t bytes = condition_count * (STEP_OVERHEAD + SHOAL_KEY_MAX) + size_of(plan) + size_of(other);
    if (largest && largest->value.len <= ETCD_INLINE_SIZE_MAX && bytes <= STEPS_BYTES_MAX) {
        return NULL;
    }
    return largest;
}
