/* Transactions: the steps of shoal.h become those of one space, or the parts of a commit. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/lib/spaces_internal.h"
#include "crypto/errors.h"
#include "cli/lib/core/spaces/commit.h"

_Static_assert(SHOAL_TXN_STEPS_MAX == SPACE_STEPS_MAX, "the public limit of steps");
_Static_assert(SHOAL_TXN_STEPS_MAX == CLIENT_PARTS_MAX, "is also that of files and spaces");
_Static_assert(SHOAL_IF_LEASE - SHOAL_IF_VALUE == SPACE_IF_LEASE &&
                   SHOAL_STEP_REVOKE - SHOAL_STEP_PUT == SPACE_RELEASE && (int)SHOAL_GREATER == SPACE_MORE,
               "kinds and relations are in the order of the protocol");
_Static_assert(SHOAL_LARGE_STEPS_MAX == SPACE_LARGE_STEPS_MAX && SHOAL_LARGE_BYTES_MAX == SPACE_LARGE_TXN_MAX,
               "the public limits of a large transaction");
_Static_assert(SHOAL_LARGE_REMOVE_MAX == SPACE_LARGE_REMOVE_MAX &&
                   SHOAL_LARGE_REMOVE_BYTES_MAX == SPACE_LARGE_REMOVE_BYTES,
               "those of its removals");
_Static_assert(SHOAL_LARGE_LEASES_MAX == SPACE_LARGE_LEASES_MAX && SHOAL_LARGE_TTL_MAX_MS == LEASE_LARGE_MOST_MS,
               "those of its leases");

#define STEPS_MAX ((size_t)SPACE_STEPS_MAX * CLIENT_PARTS_MAX)

/* ---- the plan --------------------------------------------------------------------------------------------------- */

/* Files and spaces are in the order of their first steps. */
struct txn_plan {
    struct client_part files[CLIENT_PARTS_MAX];
    struct client_commit_space spaces[CLIENT_PARTS_MAX];
    uint32_t file_count, space_count;
    bool is_large, has_otherwise;
    char error[CLIENT_ERROR_MAX];
    struct space_step steps[]; /* grouped by space */
};

static bool refuse(struct txn_plan *plan, const char *subject, const char *why) {
    (void)snprintf(plan->error, sizeof(plan->error), "%.200s: %s", subject, why);
    return false;
}

static bool is_on_file(const struct shoal_step *step) {
    return step->kind == SHOAL_IF_FILE_VERSION || step->kind == SHOAL_IF_FILE_ABSENT ||
           step->kind == SHOAL_STEP_PUT_FILE || step->kind == SHOAL_STEP_REMOVE_FILE;
}

static bool has_capacity(struct txn_plan *plan) {
    if (plan->file_count + plan->space_count >= CLIENT_PARTS_MAX) {
        return refuse(plan, "txn", "a transaction has at most 128 files and spaces");
    }
    return true;
}

static struct client_part *part_of_file(struct txn_plan *plan, const char *name) {
    for (uint32_t i = 0; i < plan->file_count; i++) {
        if (strcmp(plan->files[i].name.bytes, name) == 0) {
            return &plan->files[i];
        }
    }
    if (!has_capacity(plan)) {
        return NULL;
    }
    plan->files[plan->file_count] = (struct client_part){.kind = CLIENT_PART_CHECK, .name = client_text_of(name)};
    return &plan->files[plan->file_count++];
}

static bool plan_file_step(struct txn_plan *plan, const struct shoal_step *step) {
    if (!step->key) {
        return refuse(plan, "txn", "a step on a file has no name in `key`");
    }

    struct client_part *part = part_of_file(plan, step->key);
    if (!part) {
        return false;
    }
    if (step->kind == SHOAL_STEP_PUT_FILE || step->kind == SHOAL_STEP_REMOVE_FILE) {
        if (part->kind != CLIENT_PART_CHECK) {
            return refuse(plan, step->key, "a file can be changed only once, but the transaction changes it twice");
        }
        part->kind = step->kind == SHOAL_STEP_PUT_FILE ? CLIENT_PART_PUT : CLIENT_PART_REMOVE;
        part->bytes = (struct space_bytes){step->value, part->kind == CLIENT_PART_PUT ? step->value_size : 0};
        return true;
    }
    if (part->condition != CLIENT_ANY) {
        return refuse(plan, step->key, "the file is compared twice");
    }

    part->condition = step->kind == SHOAL_IF_FILE_ABSENT ? CLIENT_ABSENT : CLIENT_MATCH;
    if (step->relation != SHOAL_EQUAL || (part->condition == CLIENT_MATCH && step->value_size != sizeof(part->match))) {
        return refuse(plan, step->key, "a file's version has 16 bytes, and can only be compared for equality");
    }
    if (part->condition == CLIENT_MATCH) {
        memcpy(part->match, step->value, sizeof(part->match));
    }
    return true;
}

static struct space_step space_step_of(const struct shoal_step *step) {
    struct space_step out = {
        .relation = (uint8_t)step->relation, .value = {step->value, step->value_size}, .number = step->number};

    if (step->kind < SHOAL_STEP_PUT) {
        out.when = SPACE_IF;
        out.kind = step->kind == SHOAL_IF_UNCHANGED ? SPACE_IF_UNCHANGED : (uint8_t)(step->kind - SHOAL_IF_VALUE);
    } else {
        out.when = step->otherwise ? SPACE_ELSE : SPACE_THEN;
        out.kind = (uint8_t)(step->kind - SHOAL_STEP_PUT);
    }
    if (step->kind == SHOAL_STEP_GRANT || step->kind == SHOAL_STEP_REVOKE) {
        out.keys = lib_selection("", true, NULL);
    } else {
        out.keys = lib_selection(step->key, step->prefix, step->end);
    }
    if (step->kind == SHOAL_STEP_ADD) {
        out.add = step->add;
        out.least = step->bounded ? step->least : INT64_MIN;
        out.most = step->bounded ? step->most : INT64_MAX;
    }
    return out;
}

static bool plan_step(struct txn_plan *plan, const char *space, const struct shoal_step *step) {
    const bool known = (step->kind >= SHOAL_IF_VALUE && step->kind <= SHOAL_IF_UNCHANGED) ||
                       (step->kind >= SHOAL_STEP_PUT && step->kind <= SHOAL_STEP_REMOVE_FILE);
    const bool has_bad_relation = step->relation < SHOAL_EQUAL || step->relation > SHOAL_GREATER;
    const bool lacks_value = !step->value && step->value_size > 0;
    if (!known || has_bad_relation || lacks_value) {
        return refuse(plan, "txn", "a step has an unknown kind or relation, or a size without a value");
    }

    plan->has_otherwise |= step->otherwise;
    if (is_on_file(step)) {
        return plan_file_step(plan, step);
    }
    const char *name = step->space ? step->space : space;
    if (!name) {
        return refuse(plan, "txn", "a step has no space, and the transaction has no default space");
    }

    for (uint32_t i = 0; i < plan->space_count; i++) {
        if (strcmp(plan->spaces[i].name, name) == 0) {
            return true;
        }
    }
    if (!has_capacity(plan)) {
        return false;
    }
    plan->spaces[plan->space_count++].name = name;
    return true;
}

static bool group_steps(struct txn_plan *plan, const char *space, const struct shoal_step *steps, size_t count) {
    struct space_step *next = plan->steps;
    char reason[SPACE_REASON_SIZE];

    for (struct client_commit_space *group = plan->spaces; group < plan->spaces + plan->space_count; group++) {
        group->steps = next;
        for (const struct shoal_step *step = steps; step < steps + count; step++) {
            if (!is_on_file(step) && strcmp(step->space ? step->space : space, group->name) == 0) {
                next[group->count++] = space_step_of(step);
            }
        }
        next += group->count;
        const char *refusal = client_steps_refusal(group->steps, group->count, plan->is_large, reason);
        if (refusal) {
            return refuse(plan, group->name, refusal);
        }
    }
    return true;
}

static bool is_in_one_space(const struct txn_plan *plan) {
    return plan->space_count == 1 && plan->file_count == 0;
}

static bool fill_plan(struct txn_plan *plan, const char *space, const struct shoal_step *steps, size_t count,
                      const char *id) {
    if (count > STEPS_MAX) {
        return refuse(plan, "txn", "the transaction has too many steps");
    }
    if (count == 0 || !steps) {
        return refuse(plan, "txn", "the transaction is empty");
    }

    for (size_t i = 0; i < count; i++) {
        if (!plan_step(plan, space, &steps[i])) {
            return false;
        }
    }
    if (id && plan->file_count + plan->space_count == CLIENT_PARTS_MAX) {
        return refuse(plan, "txn", "with an idempotency key, a transaction has at most 127 files and spaces");
    }
    if (plan->has_otherwise && !is_in_one_space(plan)) {
        return refuse(plan, "txn",
                      "a transaction on several spaces or a file takes only 'if' and 'then', and no 'else'");
    }
    if (plan->is_large && !is_in_one_space(plan)) {
        return refuse(plan, "txn", "a large transaction has one space, and no files");
    }
    return group_steps(plan, space, steps, count);
}

/* Returns NULL if memory runs out. The plan is valid if its `error` is empty. It points into the arguments. */
static struct txn_plan *plan_new(const char *space, const struct shoal_step *steps, size_t count, const char *id,
                                 bool is_large) {
    struct txn_plan *plan = calloc(1, sizeof(*plan) + (count <= STEPS_MAX ? count : 0) * sizeof(plan->steps[0]));
    if (plan) {
        plan->is_large = is_large;
        (void)fill_plan(plan, space, steps, count, id);
    }
    return plan;
}

int shoal_txn_check(const char *space, const struct shoal_step *steps, size_t count, const char *id) {
    struct txn_plan *plan = plan_new(space, steps, count, id, false);
    int rc = 0;
    if (!plan) {
        rc = lib_set_error(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    } else if (plan->error[0] != '\0') {
        rc = lib_set_error(ERR_INVALID, "%s", plan->error);
    }
    free(plan);
    return rc;
}

/* ---- the operation ---------------------------------------------------------------------------------------------- */

struct lib_txn {
    struct shoal_op op;
    bool is_commit;
    char (*spaces)[SPACE_NAME_MAX + 1];
    uint32_t space_count, taken;
    struct rows_reader rows; /* of the last result that was taken */
    struct shoal_txn_result result;
    struct shoal_key key;
};

static void txn_release(struct shoal_op *op) {
    free(((struct lib_txn *)op)->spaces);
}

const struct lib_family lib_txn_family = {.size = sizeof(struct lib_txn), .release = txn_release};

static struct shoal_op *txn_started(struct lib_txn *t, const struct client_commit_space *spaces, uint32_t count,
                                    struct client_op *core) {
    t->spaces = calloc(count + 1, sizeof(*t->spaces));
    if (!t->spaces) {
        client_op_free(core);
        return lib_started(&t->op, NULL);
    }
    for (t->space_count = 0; t->space_count < count; t->space_count++) {
        (void)snprintf(t->spaces[t->space_count], sizeof(*t->spaces), "%s", spaces[t->space_count].name);
    }
    return lib_started(&t->op, core);
}

struct shoal_op *lib_txn_started(struct shoal_op *op, const char *space, struct client_op *txn) {
    return txn_started((struct lib_txn *)op, &(const struct client_commit_space){.name = space}, 1, txn);
}

static struct client_op *start_plan(struct client *client, const struct txn_plan *plan, const char *id) {
    char unmet[CLIENT_ERROR_MAX];
    if (!is_in_one_space(plan)) {
        return client_commit(
            client, NULL,
            &(const struct client_commit_params){plan->files, plan->file_count, plan->spaces, plan->space_count, id});
    }
    const struct client_commit_space *only = plan->spaces;
    (void)snprintf(unmet, sizeof(unmet), "txn %.200s: a condition does not hold", only->name);
    return client_txn(client, NULL,
                      &(const struct client_txn_params){.space = only->name,
                                                        .steps = only->steps,
                                                        .count = only->count,
                                                        .large = plan->is_large,
                                                        .id = id,
                                                        .unmet = unmet});
}

/* Frees the plan, which may be NULL. */
static struct shoal_op *run_plan(struct shoal *s, struct txn_plan *plan, const char *id) {
    if (!plan) {
        return NULL;
    }

    struct shoal_op *op = lib_begin(s, &lib_txn_family);
    if (op && plan->error[0] != '\0') {
        (void)lib_refuse(op, ERR_INVALID, "%s", plan->error);
    } else if (op) {
        ((struct lib_txn *)op)->is_commit = !is_in_one_space(plan);
        struct client_op *core = start_plan(s->core, plan, id);
        (void)txn_started((struct lib_txn *)op, plan->spaces, plan->space_count, core);
    }
    free(plan);
    return op;
}

struct shoal_op *shoal_txn(struct shoal *s, const char *space, const struct shoal_step *steps, size_t count,
                           const char *id) {
    return run_plan(s, plan_new(space, steps, count, id, false), id);
}

struct shoal_op *shoal_txn_large(struct shoal *s, const char *space, const struct shoal_step *steps, size_t count) {
    return run_plan(s, plan_new(space, steps, count, NULL, true), NULL);
}

static int take_repeated(struct lib_txn *t, struct space_bytes note) {
    if (t->taken > 0) {
        return CLIENT_DONE;
    }
    if (lib_scratch_reset(&t->op, note.size + 1) != 0) {
        return ERR_NOMEM;
    }
    const char *text = lib_scratch_text(&t->op, note.bytes, note.size);
    t->result = (struct shoal_txn_result){.space = "", .succeeded = true, .repeated = true, .note = text};
    t->taken++;
    return 0;
}

static int next_result(struct lib_txn *t) {
    const struct client_op *core = t->op.core;
    struct space_bytes note;
    if (t->is_commit) {
        TRY(core->status);
    } else if (!client_txn_response(core, NULL)) {
        return core->status;
    }
    if (t->is_commit && client_commit_was_repeated(core, &note)) {
        return take_repeated(t, note);
    }
    if (t->taken == t->space_count) {
        return CLIENT_DONE;
    }

    const struct space_response *response;
    if (t->is_commit) {
        response = client_commit_response(core, t->taken, &t->rows);
    } else {
        response = client_txn_response(core, &t->rows);
    }

    t->result = (struct shoal_txn_result){.space = t->spaces[t->taken],
                                          .succeeded = t->is_commit || response->held,
                                          .truncated = response->more,
                                          .revision = response->revision,
                                          .changes = response->changes,
                                          .note = ""};
    t->taken++;
    return 0;
}

static int take_result(struct shoal_op *op, void *ret_result) {
    struct lib_txn *t = (struct lib_txn *)op;
    TRY(next_result(t));
    *(const struct shoal_txn_result **)ret_result = &t->result;
    return 0;
}

int shoal_txn_result(struct shoal_op *op, const struct shoal_txn_result **ret_result) {
    return lib_wait(op, &lib_txn_family, take_result, ret_result);
}

int lib_txn_take_key(struct shoal_op *op, void *ret_key) {
    struct lib_txn *t = (struct lib_txn *)op;
    struct space_row row;
    if (t->taken == 0) {
        TRY(next_result(t));
    }
    if (t->rows.left == 0) {
        return CLIENT_DONE;
    }
    TRY(rows_next(&t->rows, &row));
    TRY(lib_key_of(op, &row, &t->key));
    *(const struct shoal_key **)ret_key = &t->key;
    return 0;
}

struct shoal_op *shoal_txn_save_note(struct shoal_op *txn, const char *note) {
    if (!txn) {
        return NULL;
    }
    struct shoal_op *op = lib_begin(txn->handle, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    const bool is_commit = txn->family == &lib_txn_family && ((struct lib_txn *)txn)->is_commit;
    const bool has_succeeded = txn->core && txn->core->status == 0;
    if (!is_commit || !has_succeeded) {
        return lib_refuse(op, ERR_INVALID, "txn: a note needs a transaction over several spaces that has succeeded");
    }
    return lib_started(op, client_commit_save_note(txn->core, NULL, space_bytes_from(lib_or_empty(note))));
}
