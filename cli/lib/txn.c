/* Transactions: the steps of shoal.h become those of one space, or the parts of a commit. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/lib/spaces_internal.h"
#include "crypto/errors.h"
#include "cli/lib/core/commit.h"

_Static_assert(SHOAL_TXN_STEPS_MAX == SPACE_STEPS_MAX, "the public limit of steps");
_Static_assert(SHOAL_TXN_STEPS_MAX == CLIENT_PARTS_MAX, "is also that of files and spaces");
_Static_assert(SHOAL_IF_LEASE - SHOAL_IF_VALUE == SPACE_IF_LEASE &&
                   SHOAL_STEP_REVOKE - SHOAL_STEP_PUT == SPACE_RELEASE && (int)SHOAL_GREATER == SPACE_MORE,
               "kinds and relations are in the order of the protocol");

#define STEPS_MAX ((size_t)SPACE_STEPS_MAX * CLIENT_PARTS_MAX)

/* ---- the plan --------------------------------------------------------------------------------------------------- */

/* Files and spaces are in the order of their first steps. */
struct txn_plan {
    struct client_part files[CLIENT_PARTS_MAX];
    struct client_commit_space spaces[CLIENT_PARTS_MAX];
    uint32_t file_count, space_count;
    bool has_otherwise;
    char error[CLIENT_ERROR_MAX];
    struct space_step steps[]; /* grouped by space */
};

static bool refuse(struct txn_plan *p, const char *subject, const char *why) {
    (void)snprintf(p->error, sizeof(p->error), "%.200s: %s", subject, why);
    return false;
}

static bool is_on_file(const struct shoal_step *s) {
    return s->kind == SHOAL_IF_FILE_VERSION || s->kind == SHOAL_IF_FILE_ABSENT || s->kind == SHOAL_STEP_PUT_FILE ||
           s->kind == SHOAL_STEP_REMOVE_FILE;
}

static bool has_capacity(struct txn_plan *p) {
    return p->file_count + p->space_count < CLIENT_PARTS_MAX ||
           refuse(p, "txn", "a transaction has at most 128 files and spaces");
}

static struct client_part *part_of_file(struct txn_plan *p, const char *name) {
    for (uint32_t i = 0; i < p->file_count; i++) {
        if (strcmp(p->files[i].name.bytes, name) == 0) {
            return &p->files[i];
        }
    }
    if (!has_capacity(p)) {
        return NULL;
    }
    p->files[p->file_count] = (struct client_part){.kind = CLIENT_PART_CHECK, .name = client_text_of(name)};
    return &p->files[p->file_count++];
}

static bool plan_file_step(struct txn_plan *p, const struct shoal_step *s) {
    struct client_part *part = s->key ? part_of_file(p, s->key) : NULL;
    if (!part) {
        return s->key ? false : refuse(p, "txn", "a step on a file has no name in `key`");
    }
    if (s->kind == SHOAL_STEP_PUT_FILE || s->kind == SHOAL_STEP_REMOVE_FILE) {
        const bool is_first = part->kind == CLIENT_PART_CHECK;
        part->kind = s->kind == SHOAL_STEP_PUT_FILE ? CLIENT_PART_PUT : CLIENT_PART_REMOVE;
        part->bytes = (struct space_bytes){s->value, part->kind == CLIENT_PART_PUT ? s->value_size : 0};
        return is_first || refuse(p, s->key, "a file can be changed only once, but the transaction changes it twice");
    }
    if (part->condition != CLIENT_ANY) {
        return refuse(p, s->key, "the file is compared twice");
    }
    part->condition = s->kind == SHOAL_IF_FILE_ABSENT ? CLIENT_ABSENT : CLIENT_MATCH;
    if (s->relation != SHOAL_EQUAL || (part->condition == CLIENT_MATCH && s->value_size != sizeof(part->match))) {
        return refuse(p, s->key, "a file's version has 16 bytes, and can only be compared for equality");
    }
    if (part->condition == CLIENT_MATCH) {
        memcpy(part->match, s->value, sizeof(part->match));
    }
    return true;
}

static struct space_step space_step_of(const struct shoal_step *s) {
    const bool compares = s->kind < SHOAL_STEP_PUT;
    const bool on_lease = s->kind == SHOAL_STEP_GRANT || s->kind == SHOAL_STEP_REVOKE;
    struct space_step out = {.when = compares       ? SPACE_IF
                                     : s->otherwise ? SPACE_ELSE
                                                    : SPACE_THEN,
                             .kind = (uint8_t)(s->kind - (compares ? SHOAL_IF_VALUE : SHOAL_STEP_PUT)),
                             .relation = (uint8_t)s->relation,
                             .keys =
                                 on_lease ? lib_selection("", true, NULL) : lib_selection(s->key, s->prefix, s->end),
                             .value = {s->value, s->value_size},
                             .number = s->number};
    if (s->kind == SHOAL_STEP_ADD) {
        out.add = s->add;
        out.least = s->bounded ? s->least : INT64_MIN;
        out.most = s->bounded ? s->most : INT64_MAX;
    }
    return out;
}

static bool plan_step(struct txn_plan *p, const char *space, const struct shoal_step *s) {
    const bool known = (s->kind >= SHOAL_IF_VALUE && s->kind <= SHOAL_IF_FILE_ABSENT) ||
                       (s->kind >= SHOAL_STEP_PUT && s->kind <= SHOAL_STEP_REMOVE_FILE);
    if (!known || s->relation < SHOAL_EQUAL || s->relation > SHOAL_GREATER || (!s->value && s->value_size > 0)) {
        return refuse(p, "txn", "a step has an unknown kind or relation, or a size without a value");
    }
    p->has_otherwise |= s->otherwise;
    if (is_on_file(s)) {
        return plan_file_step(p, s);
    }
    const char *name = s->space ? s->space : space;
    if (!name) {
        return refuse(p, "txn", "a step has no space, and the transaction has no default space");
    }
    for (uint32_t i = 0; i < p->space_count; i++) {
        if (strcmp(p->spaces[i].name, name) == 0) {
            return true;
        }
    }
    if (!has_capacity(p)) {
        return false;
    }
    p->spaces[p->space_count++].name = name;
    return true;
}

static bool group_steps(struct txn_plan *p, const char *space, const struct shoal_step *steps, size_t count) {
    struct space_step *next = p->steps;
    char reason[SPACE_REASON_SIZE];
    for (struct client_commit_space *group = p->spaces; group < p->spaces + p->space_count; group++) {
        group->steps = next;
        for (const struct shoal_step *s = steps; s < steps + count; s++) {
            if (!is_on_file(s) && strcmp(s->space ? s->space : space, group->name) == 0) {
                next[group->count++] = space_step_of(s);
            }
        }
        next += group->count;
        const char *refusal = client_steps_refusal(group->steps, group->count, reason);
        if (refusal) {
            return refuse(p, group->name, refusal);
        }
    }
    return true;
}

static bool is_in_one_space(const struct txn_plan *p) {
    return p->space_count == 1 && p->file_count == 0;
}

static bool fill_plan(struct txn_plan *p, const char *space, const struct shoal_step *steps, size_t count,
                      const char *id) {
    if (count == 0 || count > STEPS_MAX || !steps) {
        return refuse(p, "txn", count > STEPS_MAX ? "the transaction has too many steps" : "the transaction is empty");
    }
    for (size_t i = 0; i < count; i++) {
        if (!plan_step(p, space, &steps[i])) {
            return false;
        }
    }
    if (id && p->file_count + p->space_count == CLIENT_PARTS_MAX) {
        return refuse(p, "txn", "with an idempotency key, a transaction has at most 127 files and spaces");
    }
    if (p->has_otherwise && !is_in_one_space(p)) {
        return refuse(p, "txn", "a transaction on several spaces or a file takes only 'if' and 'then', and no 'else'");
    }
    return group_steps(p, space, steps, count);
}

/* Returns NULL if memory runs out. The plan is valid if its `error` is empty. It points into the arguments. */
static struct txn_plan *plan_new(const char *space, const struct shoal_step *steps, size_t count, const char *id) {
    struct txn_plan *p = calloc(1, sizeof(*p) + (count <= STEPS_MAX ? count : 0) * sizeof(p->steps[0]));
    if (p) {
        (void)fill_plan(p, space, steps, count, id);
    }
    return p;
}

int shoal_txn_check(const char *space, const struct shoal_step *steps, size_t count, const char *id) {
    struct txn_plan *p = plan_new(space, steps, count, id);
    int rc = !p                    ? lib_set_error(ERR_NOMEM, "%s", err_text(ERR_NOMEM))
             : p->error[0] != '\0' ? lib_set_error(ERR_INVALID, "%s", p->error)
                                   : 0;
    free(p);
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

static struct shoal_op *started(struct lib_txn *t, const struct client_commit_space *spaces, uint32_t count,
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
    return started((struct lib_txn *)op, &(const struct client_commit_space){.name = space}, 1, txn);
}

static struct client_op *start_plan(struct client *c, const struct txn_plan *p, const char *id) {
    char unmet[CLIENT_ERROR_MAX];
    if (!is_in_one_space(p)) {
        return client_commit(
            c, NULL, &(const struct client_commit_params){p->files, p->file_count, p->spaces, p->space_count, id});
    }
    const struct client_commit_space *only = p->spaces;
    (void)snprintf(unmet, sizeof(unmet), "txn %.200s: a condition does not hold", only->name);
    return client_txn(c, NULL,
                      &(const struct client_txn_params){
                          .space = only->name, .steps = only->steps, .count = only->count, .id = id, .unmet = unmet});
}

struct shoal_op *shoal_txn(struct shoal *s, const char *space, const struct shoal_step *steps, size_t count,
                           const char *id) {
    struct txn_plan *p = plan_new(space, steps, count, id);
    struct shoal_op *op = p ? lib_begin(s, &lib_txn_family) : NULL;
    if (op && p->error[0] != '\0') {
        (void)lib_refuse(op, ERR_INVALID, "%s", p->error);
    } else if (op) {
        ((struct lib_txn *)op)->is_commit = !is_in_one_space(p);
        (void)started((struct lib_txn *)op, p->spaces, p->space_count, start_plan(s->core, p, id));
    }
    free(p);
    return op;
}

static int take_repeated(struct lib_txn *t, struct space_bytes note) {
    if (t->taken > 0) {
        return CLIENT_DONE;
    }
    if (lib_scratch_reset(&t->op, note.size + 1) != 0) {
        return ERR_NOMEM;
    }
    t->result = (struct shoal_txn_result){
        .space = "", .succeeded = true, .repeated = true, .note = lib_scratch_text(&t->op, note.bytes, note.size)};
    t->taken++;
    return 0;
}

static int next_result(struct lib_txn *t) {
    const struct client_op *core = t->op.core;
    struct space_bytes note;
    if (t->is_commit ? core->status != 0 : !client_txn_response(core, NULL)) {
        return core->status;
    }
    if (t->is_commit && client_commit_was_repeated(core, &note)) {
        return take_repeated(t, note);
    }
    if (t->taken == t->space_count) {
        return CLIENT_DONE;
    }
    const struct space_response *a =
        t->is_commit ? client_commit_response(core, t->taken, &t->rows) : client_txn_response(core, &t->rows);
    t->result = (struct shoal_txn_result){.space = t->spaces[t->taken++],
                                          .succeeded = t->is_commit || a->held,
                                          .truncated = a->more,
                                          .revision = a->revision,
                                          .changes = a->changes,
                                          .note = ""};
    return 0;
}

static int take_result(struct shoal_op *op, void *ret_result) {
    struct lib_txn *t = (struct lib_txn *)op;
    int rc = next_result(t);
    if (rc == 0) {
        *(const struct shoal_txn_result **)ret_result = &t->result;
    }
    return rc;
}

int shoal_txn_result(struct shoal_op *op, const struct shoal_txn_result **ret_result) {
    return lib_wait(op, &lib_txn_family, take_result, ret_result);
}

int lib_txn_take_key(struct shoal_op *op, void *ret_key) {
    struct lib_txn *t = (struct lib_txn *)op;
    struct space_row row;
    int rc = t->taken == 0 ? next_result(t) : 0;
    if (rc != 0 || t->rows.left == 0) {
        return rc ? rc : CLIENT_DONE;
    }
    rc = rows_next(&t->rows, &row);
    rc = rc ? rc : lib_key_of(op, &row, &t->key);
    if (rc == 0) {
        *(const struct shoal_key **)ret_key = &t->key;
    }
    return rc;
}

struct shoal_op *shoal_txn_save_note(struct shoal_op *txn, const char *note) {
    struct shoal_op *op = txn ? lib_begin(txn->handle, &lib_plain_family) : NULL;
    if (!op) {
        return NULL;
    }
    if (txn->family != &lib_txn_family || !((struct lib_txn *)txn)->is_commit || !txn->core || txn->core->status != 0) {
        return lib_refuse(op, ERR_INVALID, "txn: a note needs a transaction over several spaces that has succeeded");
    }
    return lib_started(op, client_commit_save_note(txn->core, NULL, space_bytes_from(note ? note : "")));
}
