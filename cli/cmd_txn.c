/* shoal txn: a transaction over spaces and files, as JSON. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/format.h"
#include "cli/parse.h"
#include "cli/spaces.h"
#include "crypto/check.h"
#include "crypto/errors.h"

enum { OPTION_ID = 256 };

struct txn_step {
    struct space_step step;
    const char *space;
};

struct txn_command {
    struct cli_args args;
    const char *space; /* of steps that name none; NULL: each names its own */
    const char *id;    /* NULL: none */
    struct txn_step steps[SPACE_STEPS_MAX];
    uint32_t count;
    struct client_part parts[CLIENT_PARTS_MAX]; /* files, then spaces */
    uint32_t part_count;
    const char *spaces[CLIENT_PARTS_MAX];
    uint32_t space_count;
    uint32_t number; /* of the step that is read */
    char error[200];
};

/* ---- what is asked ----------------------------------------------------------------------------------------------- */

static bool wrong(struct txn_command *t, const char *what) {
    (void)snprintf(t->error, sizeof(t->error), "step %" PRIu32 ": %s", t->number, what);
    return false;
}

/* A misspelt condition is not left out in silence. */
static bool knows(struct txn_command *t, json_t *o, const char *const known[]) {
    const char *name;
    const json_t *value;
    json_object_foreach(o, name, value) {
        size_t i = 0;
        while (known[i] && strcmp(known[i], name) != 0) {
            i++;
        }
        if (!known[i]) {
            (void)snprintf(t->error, sizeof(t->error), "step %" PRIu32 ": \"%.40s\" is not known there", t->number,
                           name);
            return false;
        }
    }
    return true;
}

static bool take_text(const json_t *o, const char *name, struct space_text *out) {
    const json_t *v = json_object_get(o, name);
    if (json_is_string(v)) {
        *out = (struct space_text){json_string_value(v), json_string_length(v)};
    }
    return json_is_string(v);
}

static bool take_number(const json_t *o, const char *name, int64_t usual, int64_t *out) {
    const json_t *v = json_object_get(o, name);
    *out = json_is_integer(v) ? json_integer_value(v) : usual;
    return !v || json_is_integer(v);
}

static bool take_value(struct txn_command *t, const json_t *o, struct space_step *s) {
    struct space_text value = {"", 0};
    bool taken = take_text(o, "value", &value);
    s->value = (struct space_bytes){(const uint8_t *)value.bytes, value.size};
    return taken || wrong(t, "a \"value\" is a text, numbers too: \"100\"");
}

/* One of: value, revision, created, version, absent. */
static bool take_comparison(struct txn_command *t, const json_t *o, struct space_step *s) {
    static const struct {
        const char *name;
        enum space_compared kind;
    } numbers[] = {{"revision", SPACE_IF_CHANGED}, {"created", SPACE_IF_CREATED}, {"version", SPACE_IF_VERSION}};
    s->when = SPACE_IF;
    if (!take_text(o, "key", &s->keys.key)) {
        return wrong(t, "a comparison has a \"key\"");
    }
    if (json_is_true(json_object_get(o, "absent"))) {
        s->kind = SPACE_IF_CREATED;
        return true;
    }
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        int64_t number = -1;
        if (json_object_get(o, numbers[i].name)) {
            s->kind = (uint8_t)numbers[i].kind;
            bool taken = take_number(o, numbers[i].name, -1, &number) && number >= 0;
            s->number = (uint64_t)number;
            return taken || wrong(t, "that is no number");
        }
    }
    s->kind = SPACE_IF_VALUE;
    return json_object_get(o, "value")
               ? take_value(t, o, s)
               : wrong(t, "compare \"value\", \"revision\", \"created\", \"version\" or \"absent\"");
}

static bool take_operation(struct txn_command *t, const json_t *o, struct space_step *s) {
    s->keys.span = json_is_true(json_object_get(o, "prefix")) ? SPACE_PREFIX : SPACE_ONE;
    if (take_text(o, "put", &s->keys.key)) {
        s->kind = SPACE_PUT;
        return take_value(t, o, s);
    }
    if (take_text(o, "add", &s->keys.key)) {
        s->kind = SPACE_ADD;
        return (take_number(o, "by", 1, &s->add) && take_number(o, "least", INT64_MIN, &s->least) &&
                take_number(o, "most", INT64_MAX, &s->most)) ||
               wrong(t, "\"by\", \"least\" and \"most\" are whole numbers");
    }
    if (take_text(o, "remove", &s->keys.key)) {
        s->kind = SPACE_REMOVE;
        return true;
    }
    s->kind = SPACE_GET;
    return take_text(o, "get", &s->keys.key) || wrong(t, "there are \"put\", \"add\", \"remove\" and \"get\"");
}

/* Of a file there is one part, whatever is said of it. */
static struct client_part *part_of_file(struct txn_command *t, struct space_text file) {
    for (uint32_t i = 0; i < t->part_count; i++) {
        struct client_part *p = &t->parts[i];
        if (p->name.size == file.size && memcmp(p->name.bytes, file.bytes, file.size) == 0) {
            return p;
        }
    }
    if (t->part_count == CLIENT_PARTS_MAX) {
        return NULL;
    }
    struct client_part *p = &t->parts[t->part_count++];
    *p = (struct client_part){.kind = CLIENT_PART_CHECK, .name = {file.bytes, file.size}};
    return p;
}

static bool take_condition(struct txn_command *t, const json_t *o, struct client_part *p) {
    struct space_text version = {"", 0};
    if (json_is_true(json_object_get(o, "absent"))) {
        p->condition = CLIENT_ABSENT;
        return true;
    }
    p->condition = CLIENT_MATCH;
    return (take_text(o, "version", &version) && parse_version(version.bytes, p->match) == 0) ||
           wrong(t, "of a file compare \"version\", as 'shoal stat' shows it, or \"absent\"");
}

static bool take_file(struct txn_command *t, const json_t *o, enum space_when when, struct space_text file) {
    struct client_part *p = part_of_file(t, file);
    struct space_text text;
    if (!p || when == SPACE_ELSE) {
        return wrong(t, p ? "files are in \"if\" and \"then\" only" : "at most 128 files and spaces");
    }
    if (when == SPACE_IF) {
        return take_condition(t, o, p);
    }
    if (p->kind != CLIENT_PART_CHECK) {
        return wrong(t, "the file is changed twice");
    }
    if (take_text(o, "text", &text)) {
        p->kind = CLIENT_PART_PUT;
        p->bytes = (struct space_bytes){(const uint8_t *)text.bytes, text.size};
        return true;
    }
    p->kind = CLIENT_PART_REMOVE;
    return json_is_true(json_object_get(o, "remove")) ||
           wrong(t, "a file gets a \"text\", or is to go: \"remove\": true");
}

static bool take_step(struct txn_command *t, json_t *o, enum space_when when) {
    static const char *const compared[] = {"space",   "key",    "value", "revision", "created",
                                           "version", "absent", "file",  NULL};
    static const char *const done[] = {"space", "put",    "value", "add",    "by",   "least", "most",
                                       "get",   "remove", "file",  "prefix", "text", NULL};
    struct txn_step *s = &t->steps[t->count];
    struct space_text file, space = {t->space, t->space ? strlen(t->space) : 0};
    if (!json_is_object(o)) {
        return wrong(t, "it is no object");
    }
    if (!knows(t, o, when == SPACE_IF ? compared : done)) {
        return false;
    }
    if (take_text(o, "file", &file)) {
        return take_file(t, o, when, file);
    }
    (void)take_text(o, "space", &space);
    if (!space.bytes || t->count == SPACE_STEPS_MAX) {
        return wrong(t, space.bytes ? "at most 128 of them" : "it has no \"space\", and there is none for all");
    }
    *s = (struct txn_step){.step = {.when = (uint8_t)when}, .space = space.bytes};
    bool taken = when == SPACE_IF ? take_comparison(t, o, &s->step) : take_operation(t, o, &s->step);
    t->count += taken;
    return taken;
}

static bool take_steps(struct txn_command *t, const json_t *all, const char *name, enum space_when when) {
    const json_t *list = json_object_get(all, name);
    bool good = !list || json_is_array(list) || wrong(t, "\"if\", \"then\" and \"else\" are lists");
    for (size_t i = 0; good && i < json_array_size(list); i++) {
        t->number++;
        good = take_step(t, json_array_get(list, i), when);
    }
    return good;
}

/* Those of one space, in their order. */
static uint32_t steps_of(const struct txn_command *t, const char *space, struct space_step out[SPACE_STEPS_MAX]) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < t->count; i++) {
        if (strcmp(t->steps[i].space, space) == 0) {
            out[count++] = t->steps[i].step;
        }
    }
    return count;
}

static bool take_space(struct txn_command *t, const char *space) {
    struct space_step steps[SPACE_STEPS_MAX];
    for (uint32_t i = 0; i < t->space_count; i++) {
        if (strcmp(t->spaces[i], space) == 0) {
            return true;
        }
    }
    char reason[SPACE_REASON_SIZE];
    const char *refusal = t->space_count + t->part_count == CLIENT_PARTS_MAX
                              ? "it has more than 128 files and spaces"
                              : space_steps_reason(steps, steps_of(t, space, steps), reason);
    if (refusal) {
        (void)snprintf(t->error, sizeof(t->error), "%s: %s", space, refusal);
        return false;
    }
    t->spaces[t->space_count++] = space;
    return spaces_check_name(&t->args, space) != CLI_STOP;
}

static bool take_all(struct txn_command *t, json_t *all) {
    static const char *const parts[] = {"space", "if", "then", "else", NULL};
    if (!json_is_object(all)) {
        return wrong(t, "it is an object with \"if\", \"then\" and \"else\"");
    }
    t->space = json_string_value(json_object_get(all, "space"));
    bool good = knows(t, all, parts) && take_steps(t, all, "if", SPACE_IF) && take_steps(t, all, "then", SPACE_THEN) &&
                take_steps(t, all, "else", SPACE_ELSE);
    for (uint32_t i = 0; good && i < t->count; i++) {
        good = take_space(t, t->steps[i].space);
    }
    if (good && t->space_count + t->part_count == 0) {
        return wrong(t, "there is nothing to do");
    }
    if (good && t->id && (t->space_count != 1 || t->part_count > 0)) {
        (void)snprintf(t->error, sizeof(t->error),
                       "--id is for one space: for several put a key of that name, if it is absent");
        return false;
    }
    return good;
}

/* ---- what comes of it -------------------------------------------------------------------------------------------- */

static void print_rows(const struct space_answer *a, struct rows_reader *rows) {
    struct space_row row;
    const char *between = "";
    printf("\"revision\":%" PRIu64 ",\"changes\":%" PRIu32 ",\"rows\":[", a->revision, a->changes);
    while (rows_next(rows, &row) == 0) {
        fputs(between, stdout);
        spaces_print_json(&row);
        between = ",\n ";
    }
    fputs("]}", stdout);
}

static int in_one_space(struct txn_command *t, struct local *l) {
    struct space_step steps[SPACE_STEPS_MAX];
    struct space_answer a;
    struct rows_reader rows;
    int rc = spaces_ask_once(l, t->spaces[0], t->id, steps, steps_of(t, t->spaces[0], steps), &a, &rows);
    if (rc) {
        return local_complain(l, rc);
    }
    printf("{\"held\":%s,", a.held ? "true" : "false");
    print_rows(&a, &rows);
    putchar('\n');
    int exit_code = cli_finish_output();
    return exit_code == CLI_DONE && !a.held ? CLI_PRECONDITION : exit_code;
}

static int send_parts(struct txn_command *t, struct local *l) {
    struct buf all, steps[CLIENT_PARTS_MAX];
    struct space_step of_one[SPACE_STEPS_MAX];
    buf_init(&all, CLIENT_DATA_MAX);
    for (uint32_t i = 0; i < t->space_count; i++) {
        buf_init(&steps[i], CLIENT_DATA_MAX);
        space_steps_encode(of_one, steps_of(t, t->spaces[i], of_one), &steps[i]);
        t->parts[t->part_count + i] = (struct client_part){
            .kind = CLIENT_PART_SPACE, .name = client_text_of(t->spaces[i]), .bytes = {steps[i].bytes, steps[i].size}};
    }
    client_parts_encode(t->parts, t->part_count + t->space_count, &all);
    int rc = all.error;
    if (rc) {
        (void)snprintf(l->error, sizeof(l->error), "txn: it is larger than 1 MiB");
    }
    rc = rc ? rc : local_send(l, &(const struct client_message){.kind = CLIENT_COMMIT});
    rc = rc ? rc : local_send(l, &(const struct client_message){.kind = CLIENT_DATA, .u.data = {all.bytes, all.size}});
    rc = rc ? rc : local_send(l, &(const struct client_message){.kind = CLIENT_END});
    for (uint32_t i = 0; i < t->space_count; i++) {
        buf_release(&steps[i]);
    }
    buf_release(&all);
    return rc < 0 ? rc : 0;
}

static int in_several(struct txn_command *t, struct local *l) {
    struct client_message m;
    struct rows_reader rows;
    int rc = send_parts(t, l);
    for (uint32_t i = 0; i < t->space_count && rc == 0; i++) {
        rc = local_expect(l, CLIENT_SPACE_REPLY, &m, &rows);
        if (rc == 0) {
            fputs(i == 0 ? "{\"held\":true,\"spaces\":[{" : ",\n{", stdout);
            format_json_pair(stdout, "space", t->spaces[i], strlen(t->spaces[i]));
            putchar(',');
            print_rows(&m.u.answer, &rows);
        }
    }
    rc = rc ? rc : local_expect(l, CLIENT_RESULT, &m, NULL);
    rc = spaces_unsure(l, command_txn.name, rc);
    if (rc == ERR_PRECONDITION) {
        fputs("{\"held\":false,", stdout);
        format_json_pair(stdout, "why", l->error, strlen(l->error));
        puts("}");
        int exit_code = cli_finish_output();
        return exit_code == CLI_DONE ? CLI_PRECONDITION : exit_code;
    }
    if (rc) {
        return local_complain(l, rc);
    }
    puts(t->space_count > 0 ? "]}" : "{\"held\":true}");
    return cli_finish_output();
}

static int run(struct txn_command *t) {
    struct local l;
    int rc = local_open(&l, command_txn.name, t->args.dir, -1);
    int exit_code = rc                                          ? local_complain(&l, rc)
                    : t->space_count == 1 && t->part_count == 0 ? in_one_space(t, &l)
                                                                : in_several(t, &l);
    local_close(&l);
    return exit_code;
}

static int txn_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS, {"id", required_argument, NULL, OPTION_ID}, {0}};
    struct txn_command *t = calloc(1, sizeof(*t));
    json_error_t error;
    CHECK(t);
    t->args = (struct cli_args){.command = &command_txn,
                                .argc = argc,
                                .argv = argv,
                                .short_options = CLI_SHORT_OPTIONS,
                                .long_options = options};
    int option;
    while ((option = cli_next(&t->args)) == OPTION_ID) {
        t->id = optarg;
    }
    if (option != CLI_END || cli_expect_operands(&t->args, 0, 1) == CLI_STOP) {
        int exit_code = t->args.exit;
        free(t);
        return exit_code;
    }
    const char *path = t->args.operand_count > 0 ? t->args.operands[0] : "-";
    json_t *all = strcmp(path, "-") == 0 ? json_loadf(stdin, JSON_REJECT_DUPLICATES, &error)
                                         : json_load_file(path, JSON_REJECT_DUPLICATES, &error);
    int exit_code = CLI_FAILED;
    if (!all) {
        cli_error(error.line > 0 ? "txn: %s: %s, line %d" : "txn: %s: %s", path, error.text, error.line);
    } else if (take_all(t, all)) {
        exit_code = run(t);
    } else if (t->error[0] != '\0') {
        cli_error("txn: %s: %s", path, t->error);
    }
    json_decref(all);
    free(t);
    return exit_code;
}

const struct cli_command command_txn = {
    .name = "txn",
    .summary = "several changes of spaces and files that happen together or not at all",
    .usage =
        "  shoal txn [-d DIR] [--id ID] [FILE|-]\n\n"
        "  FILE            JSON: {\"space\": S, \"if\": [...], \"then\": [...], \"else\": [...]}; default: "
        "standard input\n"
        "  --id ID         the same said again with it within a day, by whomever: it was done once, and the first "
        "answer comes again\n"
        "  -d, --data DIR  data directory of the node to ask\n\n"
        "  if    {\"key\": K, and one of \"value\": V, \"revision\": N, \"created\": N, \"version\": N, "
        "\"absent\": true}\n"
        "        {\"file\": F, and \"version\": V or \"absent\": true}\n"
        "  then  {\"put\": K, \"value\": V}, {\"add\": K, \"by\": N, \"least\": N, \"most\": N},\n"
        "  else  {\"remove\": K, \"prefix\": true} or {\"get\": K, \"prefix\": true}\n"
        "        {\"file\": F, \"text\": T} or {\"file\": F, \"remove\": true}\n\n"
        "When all of 'if' holds, all of 'then' is done, otherwise all of 'else', which is for transactions in one\n"
        "space. Every step sees what was there before. Each may name a \"space\" of its own. It prints {held, "
        "revision,\n"
        "changes, rows}, for several spaces a list of that, and ends with status 4 when 'if' did not hold. Ten go "
        "from\n"
        "one account to another, unless it has less:\n\n"
        "  {\"space\": \"bank\", \"then\": [{\"add\": \"anna\", \"by\": -10, \"least\": 0}, "
        "{\"add\": \"ben\", \"by\": 10}]}\n",
    .run = txn_run,
};
