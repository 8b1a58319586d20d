/* shoal txn: a transaction over spaces and files, as JSON. */
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/coord/key_format.h"
#include "cli/coord/space_args.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "crypto/count_of.h"
#include "node/text/text.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define INPUT_MAX ((size_t)8 * 1024 * 1024)      /* holds the largest transaction even if every byte is escaped */
#define FILE_STEPS_MAX (2 * SHOAL_TXN_STEPS_MAX) /* a condition and a change for each file */
#define VERSION_SIZE 16

enum txn_branch { TXN_IF, TXN_THEN, TXN_ELSE };

/* The steps point into the parsed JSON. */
struct txn_command {
    struct cli_args *args;
    const char *space; /* of steps that name none; may be NULL */
    const char *id;    /* NULL: none */
    struct shoal_step steps[SHOAL_TXN_STEPS_MAX + FILE_STEPS_MAX];
    uint8_t versions[FILE_STEPS_MAX][VERSION_SIZE];
    uint32_t count, key_steps, file_steps;
    uint32_t number; /* of the JSON step that is being read */
    bool truncated;  /* rows were omitted from the output */
    char error[300];
};

/* ---- input ------------------------------------------------------------------------------------------------------- */

static bool refuse_step(struct txn_command *t, const char *what) {
    (void)snprintf(t->error, sizeof(t->error), "step %" PRIu32 ": %s", t->number, what);
    return false;
}

/* A number may come as a string, which is how those beyond 2^53 are printed. */
static bool number_of(const json_t *member, int64_t *out) {
    char canonical[24];
    if (json_is_string(member)) {
        *out = strtoll(json_string_value(member), NULL, 10);
    } else {
        *out = json_integer_value(member);
    }
    (void)snprintf(canonical, sizeof(canonical), "%" PRId64, *out);
    return json_is_integer(member) || (json_is_string(member) && strcmp(json_string_value(member), canonical) == 0);
}

/* The members that an object may have, by type. In each list, every name is followed by a space. */
struct txn_shape {
    const char *texts, *numbers, *counts, *flags, *lists;
};

static bool is_among(const char *names, const char *name) {
    for (const char *at = names; at && *at; at += strcspn(at, " ") + 1) {
        if (strcspn(at, " ") == strlen(name) && strncmp(at, name, strlen(name)) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns the reason why the member is invalid, or NULL. */
static const char *fault_of(const struct txn_shape *shape, const char *name, const json_t *member) {
    int64_t number;
    if (is_among(shape->texts, name)) {
        return json_is_string(member) ? NULL : "must be a string; quote numbers, as in \"100\"";
    }
    if (is_among(shape->numbers, name)) {
        return number_of(member, &number) ? NULL : "must be an integer";
    }
    if (is_among(shape->counts, name)) {
        return number_of(member, &number) && number >= 0 ? NULL : "must be an integer of 0 or more";
    }
    if (is_among(shape->flags, name)) {
        return json_is_boolean(member) ? NULL : "must be true or false";
    }
    if (is_among(shape->lists, name)) {
        return json_is_array(member) ? NULL : "must be an array";
    }
    return "is not a valid member here; see 'shoal help txn'";
}

/* Refuses unknown members, so that none is silently ignored. */
static bool has_shape(struct txn_command *t, json_t *object, const struct txn_shape *shape) {
    const char *name;
    const json_t *value;
    json_object_foreach(object, name, value) {
        const char *fault = fault_of(shape, name, value);
        if (fault) {
            (void)snprintf(t->error, sizeof(t->error), "step %" PRIu32 ": \"%.40s\" %s", t->number, name, fault);
            return false;
        }
    }
    return true;
}

/* Returns NULL if the member is missing or no string. */
static const char *text_of(const json_t *object, const char *name) {
    return json_string_value(json_object_get(object, name));
}

static int64_t take_number(const json_t *object, const char *name, int64_t fallback) {
    int64_t number;
    return number_of(json_object_get(object, name), &number) ? number : fallback;
}

static bool take_value(const json_t *object, const char *name, struct shoal_step *step) {
    step->value = text_of(object, name);
    step->value_size = step->value ? strlen(step->value) : 0;
    return step->value != NULL;
}

/* Steps beyond the limit are only counted, so that the error can give their number. */
static void add_key_step(struct txn_command *t, const struct shoal_step *step) {
    if (t->key_steps < SHOAL_TXN_STEPS_MAX) {
        t->steps[t->count++] = *step;
    }
    t->key_steps++;
}

/* Each member that compares something is a step of its own. */
static bool take_comparisons(struct txn_command *t, json_t *object, struct shoal_step of_key) {
    static const struct txn_shape shape = {
        .texts = "space key value ", .counts = "revision created version lease ", .flags = "absent "};
    static const struct {
        const char *name;
        enum shoal_step_kind kind;
    } compared[] = {{"value", SHOAL_IF_VALUE},     {"revision", SHOAL_IF_REVISION}, {"created", SHOAL_IF_CREATED},
                    {"version", SHOAL_IF_VERSION}, {"lease", SHOAL_IF_LEASE},       {"absent", SHOAL_IF_CREATED}};
    const uint32_t before = t->key_steps;
    if (!has_shape(t, object, &shape)) {
        return false;
    }

    of_key.key = text_of(object, "key");
    if (!of_key.key) {
        return refuse_step(t, "a condition needs a \"key\"");
    }

    for (size_t i = 0; i < COUNT_OF(compared); i++) {
        const json_t *member = json_object_get(object, compared[i].name);
        struct shoal_step step = of_key;
        step.kind = (int)compared[i].kind;
        step.relation = json_is_false(member) ? SHOAL_NOT_EQUAL : SHOAL_EQUAL;
        if (step.kind == SHOAL_IF_VALUE) {
            (void)take_value(object, "value", &step);
        } else {
            step.number = (uint64_t)take_number(object, compared[i].name, 0);
        }
        if (member) {
            add_key_step(t, &step);
        }
    }

    if (t->key_steps <= before) {
        return refuse_step(
            t, "a condition needs \"value\", \"revision\", \"created\", \"version\", \"lease\" or \"absent\"");
    }
    return true;
}

static bool take_operands(struct txn_command *t, const json_t *object, struct shoal_step *step) {
    step->prefix = json_is_true(json_object_get(object, "prefix"));
    step->end = text_of(object, "until");
    if (step->prefix && step->end) {
        return refuse_step(t, "give \"prefix\" or \"until\", not both");
    }
    if (step->kind == SHOAL_STEP_PUT && !take_value(object, "value", step)) {
        return refuse_step(t, "\"put\" needs a \"value\"");
    }

    step->number = (uint64_t)take_number(object, "lease", 0);
    step->bounded = true;
    step->add = take_number(object, "by", 1);
    step->least = take_number(object, "least", INT64_MIN);
    step->most = take_number(object, "most", INT64_MAX);
    if (step->least > step->most) {
        return refuse_step(t, "\"least\" is above \"most\"");
    }
    add_key_step(t, step);
    return true;
}

static bool take_operation(struct txn_command *t, json_t *object, struct shoal_step step) {
    static const struct {
        const char *name;
        enum shoal_step_kind kind;
        struct txn_shape shape;
    } operations[] = {{"put", SHOAL_STEP_PUT, {.texts = "space put value ", .counts = "lease "}},
                      {"add", SHOAL_STEP_ADD, {.texts = "space add ", .numbers = "by least most "}},
                      {"remove", SHOAL_STEP_REMOVE, {.texts = "space remove until ", .flags = "prefix "}},
                      {"get", SHOAL_STEP_GET, {.texts = "space get until ", .flags = "prefix "}}};
    for (size_t i = 0; i < COUNT_OF(operations); i++) {
        step.key = text_of(object, operations[i].name);
        step.kind = (int)operations[i].kind;
        if (step.key) {
            if (!has_shape(t, object, &operations[i].shape)) {
                return false;
            }
            return take_operands(t, object, &step);
        }
    }
    return refuse_step(t, "expected \"put\", \"add\", \"remove\" or \"get\" with a key");
}

static bool take_file_condition(struct txn_command *t, const json_t *object, struct shoal_step *step,
                                uint8_t *version) {
    const char *text = text_of(object, "version");
    step->kind = json_is_true(json_object_get(object, "absent")) ? SHOAL_IF_FILE_ABSENT : SHOAL_IF_FILE_VERSION;
    step->value = version;
    step->value_size = VERSION_SIZE;
    if (step->kind == SHOAL_IF_FILE_ABSENT || (text && parse_version(text, version) == 0)) {
        return true;
    }
    return refuse_step(t, "a condition on a file needs \"version\", as 'shoal stat' shows it, or \"absent\": true");
}

static bool take_file(struct txn_command *t, json_t *object, enum txn_branch branch, const char *file) {
    static const struct txn_shape compared = {.texts = "file version ", .flags = "absent "};
    static const struct txn_shape changed = {.texts = "file text ", .flags = "remove "};
    if (file[0] != '\0' && file[strlen(file) - 1] == '/' && json_object_get(object, "text")) {
        return refuse_step(t, "a file name cannot end in a slash");
    }
    if (branch == TXN_ELSE) {
        return refuse_step(t, "files are allowed only in \"if\" and \"then\"");
    }
    if (t->file_steps == FILE_STEPS_MAX) {
        return refuse_step(t, "a transaction has at most 128 files and spaces");
    }
    if (!has_shape(t, object, branch == TXN_IF ? &compared : &changed)) {
        return false;
    }
    if (json_object_size(object) > 2) {
        return refuse_step(t, "a step on a file takes only one condition or change");
    }

    uint8_t *version = t->versions[t->file_steps++];
    struct shoal_step *step = &t->steps[t->count++];
    step->key = file;
    if (branch == TXN_IF) {
        return take_file_condition(t, object, step, version);
    }
    const bool has_text = take_value(object, "text", step);
    step->kind = has_text ? SHOAL_STEP_PUT_FILE : SHOAL_STEP_REMOVE_FILE;
    if (!step->value && !json_is_true(json_object_get(object, "remove"))) {
        return refuse_step(t, "a step on a file needs \"text\" or \"remove\": true");
    }
    return true;
}

static bool take_step(struct txn_command *t, json_t *object, enum txn_branch branch) {
    if (!json_is_object(object)) {
        return refuse_step(t, "expected a JSON object");
    }
    if (text_of(object, "file")) {
        return take_file(t, object, branch, text_of(object, "file"));
    }
    const char *space = text_of(object, "space");
    const struct shoal_step step = {.space = space ? space : t->space, .otherwise = branch == TXN_ELSE};
    if (!step.space) {
        return refuse_step(t, "the step has no \"space\", and the transaction has no default \"space\"");
    }
    if (branch == TXN_IF) {
        return take_comparisons(t, object, step);
    }
    return take_operation(t, object, step);
}

static bool take_steps(struct txn_command *t, const json_t *all, const char *name, enum txn_branch branch) {
    const json_t *list = json_object_get(all, name);
    for (size_t i = 0; i < json_array_size(list); i++) {
        t->number++;
        if (!take_step(t, json_array_get(list, i), branch)) {
            return false;
        }
    }
    return true;
}

static bool take_all(struct txn_command *t, json_t *all) {
    static const struct txn_shape shape = {.texts = "space ", .lists = "if then else "};
    if (!json_is_object(all)) {
        return refuse_step(t, "expected a JSON object with \"if\", \"then\" and \"else\"");
    }

    t->space = text_of(all, "space");
    if (!has_shape(t, all, &shape)) {
        return false;
    }
    if (!take_steps(t, all, "if", TXN_IF)) {
        return false;
    }
    if (!take_steps(t, all, "then", TXN_THEN)) {
        return false;
    }
    if (!take_steps(t, all, "else", TXN_ELSE)) {
        return false;
    }
    if (t->key_steps > SHOAL_TXN_STEPS_MAX) {
        (void)snprintf(t->error, sizeof(t->error), "the transaction has %" PRIu32 " operations, and the limit is %d",
                       t->key_steps, SHOAL_TXN_STEPS_MAX);
        return false;
    }
    if (shoal_txn_check(NULL, t->steps, t->count, t->id) != 0) {
        const char *error = shoal_error();
        if (strncmp(error, "txn: ", strlen("txn: ")) == 0) {
            error += strlen("txn: ");
        }
        (void)snprintf(t->error, sizeof(t->error), "%s", error);
        return false;
    }

    for (uint32_t i = 0; i < t->count; i++) {
        if (t->steps[i].space && space_args_check_name(t->args, t->steps[i].space) == CLI_STOP) {
            return false;
        }
    }
    return true;
}

/* ---- output ------------------------------------------------------------------------------------------------------ */

static void put_rows(struct json_writer *writer, struct txn_command *t, struct shoal_op *op,
                     const struct shoal_txn_result *result) {
    const struct shoal_key *key;
    if (result->truncated) {
        t->truncated = true;
    }
    JSON_PUT(writer, json_big_uint("revision", result->revision), json_uint("changes", result->changes),
             json_bool("more", result->truncated));
    json_open_array(writer, "rows");
    json_set_gap(writer, JSON_ONE_PER_LINE);
    while (shoal_key_next(op, &key) == 0) {
        key_format_json(writer, key);
    }
    json_close(writer);
}

static int report_one_space(struct txn_command *t, struct shoal_op *op) {
    const struct shoal_txn_result *result;
    int rc = shoal_txn_result(op, &result);
    if (rc != 0) {
        return cli_report(op, rc);
    }
    const bool held = result->succeeded;
    struct json_writer writer = json_begin_object(stdout);
    JSON_PUT(&writer, json_bool("held", held));
    put_rows(&writer, t, op, result);
    json_end(&writer);
    TRY(cli_finish_output());
    return held ? CLI_DONE : CLI_PRECONDITION;
}

/* `result` is the first result, or NULL. A retry with the same --id prints the saved output.
 * If saving fails, it learns only that the transaction committed. */
static void print_committed(struct txn_command *t, struct shoal_op *op, const struct shoal_txn_result *result) {
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    CHECK(out);
    struct json_writer writer = json_begin_object(out);
    JSON_PUT(&writer, json_bool("held", true));
    if (result) {
        json_open_array(&writer, "spaces");
        json_set_gap(&writer, "\n");
    }

    while (result) {
        json_open_object(&writer, NULL);
        JSON_PUT(&writer, json_text("space", result->space));
        put_rows(&writer, t, op, result);
        json_close(&writer);
        if (shoal_txn_result(op, &result) != 0) {
            break;
        }
    }

    json_end(&writer);
    CHECK(fclose(out) == 0);
    if (t->id) {
        (void)shoal_finish(shoal_txn_save_note(op, text));
    }
    fputs(text, stdout);
    free(text);
}

static int report_commit(struct txn_command *t, struct shoal_op *op) {
    const struct shoal_txn_result *result;
    int rc = shoal_txn_result(op, &result);
    if (rc == SHOAL_ERR_PRECONDITION) {
        JSON_LINE(stdout, json_bool("held", false), json_text("why", shoal_op_error(op)));
    } else if (rc < 0) {
        return cli_report(op, rc);
    } else if (rc == 0 && result->repeated && result->note[0] != '\0') {
        fputs(result->note, stdout);
    } else if (rc == 0 && result->repeated) {
        JSON_LINE(stdout, json_bool("held", true), json_bool("repeated", true), json_texts("spaces", NULL, 0));
    } else {
        print_committed(t, op, rc == 0 ? result : NULL);
    }
    TRY(cli_finish_output());
    return rc < 0 ? CLI_PRECONDITION : CLI_DONE;
}

static bool is_in_one_space(const struct txn_command *t) {
    if (t->file_steps > 0) {
        return false;
    }
    for (uint32_t i = 1; i < t->count; i++) {
        if (strcmp(t->steps[i].space, t->steps[0].space) != 0) {
            return false;
        }
    }
    return true;
}

static int run(struct txn_command *t) {
    struct shoal *shoal;
    TRY(cli_connect(t->args, NULL, -1, &shoal));

    int exit_code;
    struct shoal_op *op = shoal_txn(shoal, NULL, t->steps, t->count, t->id);
    if (is_in_one_space(t)) {
        exit_code = report_one_space(t, op);
    } else {
        exit_code = report_commit(t, op);
    }
    if (t->truncated) {
        cli_log("txn: committed, but rows beyond %d KiB per space were omitted; read them with 'shoal kv ls'",
                SHOAL_TXN_READ_MAX / 1024);
    }
    shoal_close(shoal);
    return exit_code;
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

/* Prints an error and returns NULL on failure. */
static json_t *load(const char *path) {
    struct text text;
    json_error_t syntax;
    int error;
    if (strcmp(path, "-") == 0) {
        error = text_read(STDIN_FILENO, INPUT_MAX, TEXT_LINES, &text);
    } else {
        error = text_load(path, INPUT_MAX, &text);
    }

    json_t *all = NULL;
    if (error == 0) {
        all = json_loadb(text.bytes, text.size, JSON_REJECT_DUPLICATES, &syntax);
    }
    if (error == EFBIG) {
        cli_error("txn: %s: the input exceeds the limit of 8 MiB; split the transaction", path);
    } else if (error != 0) {
        cli_error("txn: cannot read %s: %s", path, text_strerror(&text, error));
    } else if (!all) {
        cli_error("txn: %s: invalid JSON in line %d: %s", path, syntax.line,
                  text.size > 0 ? syntax.text : "the input is empty");
    }
    text_release(&text);
    return all;
}

static int txn_run(struct cli_args *args) {
    struct txn_command *t = calloc(1, sizeof(*t));
    CHECK(t);
    t->args = args;
    if (cli_parse(args, t) == CLI_STOP || cli_expect_operands(args, 0, 1) == CLI_STOP) {
        free(t);
        return args->exit;
    }

    const char *path = t->args->operand_count > 0 ? t->args->operands[0] : "-";
    json_t *all = load(path);
    int exit_code = CLI_FAILED;
    if (all && take_all(t, all)) {
        exit_code = run(t);
    } else if (t->error[0] != '\0') {
        cli_error("txn: %s: %s", path, t->error);
    }
    json_decref(all);
    free(t);
    return exit_code;
}

static const struct cli_option options[] = {
    {"id", 0, "ID", "Set an idempotency key: a retry of the same transaction within 24 hours returns the first result.",
     CLI_TEXT(struct txn_command, id), .nonempty = true},
    {"json", 0, NULL, "Accepted for consistency; the output is always JSON.", CLI_NO_FIELD},
    {0}};

const struct cli_command command_txn = {
    .name = "txn",
    .summary = "change keys and small files in one atomic transaction",
    .synopsis = "  shoal txn [-d DIR] [--id ID] [--json] [FILE|-]\n",
    .options = options,
    .description =
        "FILE (default: standard input) holds {\"space\": S, \"if\": [...], \"then\": [...], \"else\": [...]}.\n"
        "If every condition in \"if\" holds, the steps in \"then\" run; otherwise the steps in \"else\" run. Every\n"
        "step sees the state before the transaction and may name its own \"space\". \"else\" is allowed only in\n"
        "a transaction on one space. A transaction has at most 128 steps on keys and 8 MiB of JSON.\n\n"
        "Conditions:\n\n"
        "    {\"key\": K} with any of \"value\": V, \"revision\": N, \"created\": N, \"version\": N, \"lease\": N,\n"
        "        \"absent\": true or false\n"
        "    {\"file\": F, \"version\": V} or {\"file\": F, \"absent\": true}, at most one per file\n\n"
        "Steps:\n\n"
        "    {\"put\": K, \"value\": V, \"lease\": N}\n"
        "    {\"add\": K, \"by\": N, \"least\": N, \"most\": N}\n"
        "    {\"remove\": K} or {\"get\": K}; \"prefix\": true selects all keys that start with K, and\n"
        "        \"until\": L selects the keys from K up to, but not including, L\n"
        "    {\"file\": F, \"text\": T} (at most 32 KiB) or {\"file\": F, \"remove\": true}\n\n"
        "With several spaces or a file, a retry whose first result was lost or exceeded 32 KiB prints only\n"
        "{\"held\": true, \"repeated\": true, \"spaces\": []}.\n\n"
        "For one space the output is {held, revision, changes, more, rows}. For several spaces or a file it\n"
        "is {held, spaces}, with one such object per space. 'more' is true if rows were omitted; a\n"
        "transaction reads at most 64 KiB per space. The exit status is 4 if a condition failed, and 8 if the\n"
        "outcome is unknown. Use --id to make a retry after status 8 safe.\n\n"
        "This example moves 10 from one account to another, unless the first would go below 0:\n\n"
        "    {\"space\": \"bank\", \"then\": [{\"add\": \"anna\", \"by\": -10, \"least\": 0}, {\"add\": \"ben\", "
        "\"by\": 10}]}\n",
    .protects_sse = true,
    .keeps_history = true,
    .run = txn_run,
};
