/* shoal txn: a transaction over spaces and files, as JSON. */
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/parse.h"
#include "cli/spaces.h"
#include "crypto/check.h"
#include "cli/txn_once.h"
#include "cli/term/verb_options.h"
#include "crypto/errors.h"

#define INPUT_MAX ((size_t)8 * 1024 * 1024) /* holds the largest transaction even if every byte is escaped */
#define OUTPUT_MAX ((size_t)256 * 1024 * 1024)
#define UTF8_BOM "\xef\xbb\xbf"

enum { OPTION_ID = 256, OPTION_JSON };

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
    struct txn_once once;
    uint32_t number; /* of the step that is read */
    bool more;       /* rows were left out of the answer */
    char error[200];
};

/* ---- what is asked ----------------------------------------------------------------------------------------------- */

static bool wrong(struct txn_command *t, const char *what) {
    (void)snprintf(t->error, sizeof(t->error), "step %" PRIu32 ": %s", t->number, what);
    return false;
}

/* A number may come as a string, which is how those beyond 2^53 are printed. */
static bool number_of(const json_t *v, int64_t *out) {
    *out = json_integer_value(v);
    return json_is_integer(v) || (json_is_string(v) && spaces_parse_number(json_string_value(v), out));
}

/* The members that an object may have, by their types. Each list has a blank behind every name. */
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

/* NULL: the member is as it should be. */
static const char *fault_of(const struct txn_shape *shape, const char *name, const json_t *v) {
    int64_t number;
    if (is_among(shape->texts, name)) {
        return json_is_string(v) ? NULL : "must be a string; quote numbers, as in \"100\"";
    }
    if (is_among(shape->numbers, name)) {
        return number_of(v, &number) ? NULL : "must be an integer";
    }
    if (is_among(shape->counts, name)) {
        return number_of(v, &number) && number >= 0 ? NULL : "must be an integer of 0 or more";
    }
    if (is_among(shape->flags, name)) {
        return json_is_boolean(v) ? NULL : "must be true or false";
    }
    if (is_among(shape->lists, name)) {
        return json_is_array(v) ? NULL : "must be an array";
    }
    return "is not a valid member here; see 'shoal help txn'";
}

/* Nothing that a user wrote is left out in silence. */
static bool has_shape(struct txn_command *t, json_t *o, const struct txn_shape *shape) {
    const char *name;
    const json_t *value;
    json_object_foreach(o, name, value) {
        const char *fault = fault_of(shape, name, value);
        if (fault) {
            (void)snprintf(t->error, sizeof(t->error), "step %" PRIu32 ": \"%.40s\" %s", t->number, name, fault);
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

static int64_t take_number(const json_t *o, const char *name, int64_t usual) {
    int64_t number;
    return number_of(json_object_get(o, name), &number) ? number : usual;
}

static bool take_value(const json_t *o, struct space_step *s) {
    struct space_text value = {"", 0};
    bool taken = take_text(o, "value", &value);
    s->value = (struct space_bytes){(const uint8_t *)value.bytes, value.size};
    return taken;
}

/* Steps beyond the limit are only counted, so that the refusal can say how many there are. */
static void add_step(struct txn_command *t, const struct txn_step *s) {
    if (t->count < SPACE_STEPS_MAX) {
        t->steps[t->count] = *s;
    }
    t->count++;
}

/* Each member that compares something is a step of its own. */
static bool take_comparisons(struct txn_command *t, json_t *o, struct txn_step of_key) {
    static const struct txn_shape shape = {
        .texts = "space key value ", .counts = "revision created version lease ", .flags = "absent "};
    static const struct {
        const char *name;
        enum space_compared kind;
    } compared[] = {{"value", SPACE_IF_VALUE},     {"revision", SPACE_IF_CHANGED}, {"created", SPACE_IF_CREATED},
                    {"version", SPACE_IF_VERSION}, {"lease", SPACE_IF_LEASE},      {"absent", SPACE_IF_CREATED}};
    const uint32_t before = t->count;
    if (!has_shape(t, o, &shape)) {
        return false;
    }
    if (!take_text(o, "key", &of_key.step.keys.key)) {
        return wrong(t, "a condition needs a \"key\"");
    }
    for (size_t i = 0; i < sizeof(compared) / sizeof(compared[0]); i++) {
        const json_t *v = json_object_get(o, compared[i].name);
        struct txn_step s = of_key;
        s.step.kind = (uint8_t)compared[i].kind;
        s.step.relation = json_is_false(v) ? SPACE_UNEQUAL : SPACE_EQUAL;
        if (s.step.kind == SPACE_IF_VALUE) {
            (void)take_value(o, &s.step);
        } else {
            s.step.number = (uint64_t)take_number(o, compared[i].name, 0);
        }
        if (v) {
            add_step(t, &s);
        }
    }
    return t->count > before ||
           wrong(t, "a condition needs \"value\", \"revision\", \"created\", \"version\", \"lease\" or \"absent\"");
}

static bool take_operands(struct txn_command *t, const json_t *o, struct txn_step *of_space) {
    struct space_step *s = &of_space->step;
    bool prefix = json_is_true(json_object_get(o, "prefix")), range = take_text(o, "until", &s->keys.last);
    if (prefix && range) {
        return wrong(t, "give \"prefix\" or \"until\", not both");
    }
    if (s->kind == SPACE_PUT && !take_value(o, s)) {
        return wrong(t, "\"put\" needs a \"value\"");
    }
    s->keys.span = prefix ? SPACE_PREFIX : range ? SPACE_UNTIL : SPACE_ONE;
    s->number = (uint64_t)take_number(o, "lease", 0);
    if (s->kind == SPACE_ADD) {
        s->add = take_number(o, "by", 1);
        s->least = take_number(o, "least", INT64_MIN);
        s->most = take_number(o, "most", INT64_MAX);
    }
    if (s->least > s->most) {
        return wrong(t, "\"least\" is above \"most\"");
    }
    add_step(t, of_space);
    return true;
}

static bool take_operation(struct txn_command *t, json_t *o, struct txn_step s) {
    static const struct {
        const char *name;
        enum space_done kind;
        struct txn_shape shape;
    } operations[] = {{"put", SPACE_PUT, {.texts = "space put value ", .counts = "lease "}},
                      {"add", SPACE_ADD, {.texts = "space add ", .numbers = "by least most "}},
                      {"remove", SPACE_REMOVE, {.texts = "space remove until ", .flags = "prefix "}},
                      {"get", SPACE_GET, {.texts = "space get until ", .flags = "prefix "}}};
    for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++) {
        if (take_text(o, operations[i].name, &s.step.keys.key)) {
            s.step.kind = (uint8_t)operations[i].kind;
            return has_shape(t, o, &operations[i].shape) && take_operands(t, o, &s);
        }
    }
    return wrong(t, "expected \"put\", \"add\", \"remove\" or \"get\" with a key");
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
    if (p->condition != CLIENT_ANY) {
        return wrong(t, "the file is compared twice");
    }
    if (json_is_true(json_object_get(o, "absent"))) {
        p->condition = CLIENT_ABSENT;
        return true;
    }
    p->condition = CLIENT_MATCH;
    return (take_text(o, "version", &version) && parse_version(version.bytes, p->match) == 0) ||
           wrong(t, "a condition on a file needs \"version\", as 'shoal stat' shows it, or \"absent\": true");
}

static bool take_file(struct txn_command *t, json_t *o, enum space_when when, struct space_text file) {
    static const struct txn_shape compared = {.texts = "file version ", .flags = "absent "};
    static const struct txn_shape changed = {.texts = "file text ", .flags = "remove "};
    if (file.size > 0 && file.bytes[file.size - 1] == '/' && json_object_get(o, "text")) {
        return wrong(t, "a file name cannot end in a slash");
    }
    struct client_part *p = part_of_file(t, file);
    struct space_text text;
    if (!p || when == SPACE_ELSE) {
        return wrong(t, p ? "files are allowed only in \"if\" and \"then\""
                          : "a transaction has at most 128 files and spaces");
    }
    if (!has_shape(t, o, when == SPACE_IF ? &compared : &changed)) {
        return false;
    }
    if (json_object_size(o) > 2) {
        return wrong(t, "a step on a file takes only one condition or change");
    }
    if (when == SPACE_IF) {
        return take_condition(t, o, p);
    }
    if (p->kind != CLIENT_PART_CHECK) {
        return wrong(t, "a file can be changed only once, but the transaction changes it twice");
    }
    if (take_text(o, "text", &text)) {
        p->kind = CLIENT_PART_PUT;
        p->bytes = (struct space_bytes){(const uint8_t *)text.bytes, text.size};
        return true;
    }
    p->kind = CLIENT_PART_REMOVE;
    return json_is_true(json_object_get(o, "remove")) ||
           wrong(t, "a step on a file needs \"text\" or \"remove\": true");
}

static bool take_step(struct txn_command *t, json_t *o, enum space_when when) {
    struct space_text file, space = {t->space, t->space ? strlen(t->space) : 0};
    if (!json_is_object(o)) {
        return wrong(t, "expected a JSON object");
    }
    if (take_text(o, "file", &file)) {
        return take_file(t, o, when, file);
    }
    (void)take_text(o, "space", &space);
    if (!space.bytes) {
        return wrong(t, "the step has no \"space\", and the transaction has no default \"space\"");
    }
    const struct txn_step s = {.step = {.when = (uint8_t)when}, .space = space.bytes};
    return when == SPACE_IF ? take_comparisons(t, o, s) : take_operation(t, o, s);
}

static bool take_steps(struct txn_command *t, const json_t *all, const char *name, enum space_when when) {
    const json_t *list = json_object_get(all, name);
    bool good = true;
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
                              ? "the transaction has more than 128 files and spaces"
                              : space_steps_reason(steps, steps_of(t, space, steps), reason);
    if (refusal) {
        (void)snprintf(t->error, sizeof(t->error), "%s: %s", space, refusal);
        return false;
    }
    t->spaces[t->space_count++] = space;
    return spaces_check_name(&t->args, space) != CLI_STOP;
}

static bool take_all(struct txn_command *t, json_t *all) {
    static const struct txn_shape shape = {.texts = "space ", .lists = "if then else "};
    if (!json_is_object(all)) {
        return wrong(t, "expected a JSON object with \"if\", \"then\" and \"else\"");
    }
    t->space = json_string_value(json_object_get(all, "space"));
    bool good = has_shape(t, all, &shape) && take_steps(t, all, "if", SPACE_IF) &&
                take_steps(t, all, "then", SPACE_THEN) && take_steps(t, all, "else", SPACE_ELSE);
    if (good && t->count > SPACE_STEPS_MAX) {
        (void)snprintf(t->error, sizeof(t->error), "the transaction has %" PRIu32 " operations, and the limit is %d",
                       t->count, SPACE_STEPS_MAX);
        return false;
    }
    for (uint32_t i = 0; good && i < t->count; i++) {
        good = take_space(t, t->steps[i].space);
    }
    if (good && t->space_count + t->part_count == 0) {
        return wrong(t, "the transaction is empty");
    }
    if (good && t->id && t->space_count + t->part_count == CLIENT_PARTS_MAX) {
        return wrong(t, "with --id a transaction has at most 127 files and spaces");
    }
    return good;
}

/* ---- what comes of it -------------------------------------------------------------------------------------------- */

static void print_rows(FILE *out, struct txn_command *t, const struct space_answer *a, struct rows_reader *rows) {
    struct space_row row;
    const char *between = "";
    t->more |= a->more;
    fprintf(out, "\"revision\":%s,\"changes\":%" PRIu32 ",\"more\":%s,\"rows\":[", format_json_uint(a->revision).text,
            a->changes, a->more ? "true" : "false");
    while (rows_next(rows, &row) == 0) {
        fputs(between, out);
        spaces_print_json(out, &row);
        between = ",\n ";
    }
    fputs("]}", out);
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
    print_rows(stdout, t, &a, &rows);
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
    if (t->id && all.error == 0) {
        struct buf marker;
        buf_init(&marker, CLIENT_DATA_MAX);
        txn_once_init(&t->once, t->id, &all);
        space_steps_encode(t->once.steps, TXN_ONCE_STEPS, &marker);
        t->parts[t->part_count + t->space_count] = (struct client_part){
            .kind = CLIENT_PART_SPACE, .name = client_text_of(t->once.space), .bytes = {marker.bytes, marker.size}};
        buf_clear(&all);
        client_parts_encode(t->parts, t->part_count + t->space_count + 1, &all);
        buf_release(&marker);
    }
    int rc = all.error;
    if (rc) {
        (void)snprintf(l->error, sizeof(l->error), "txn: the encoded transaction exceeds 1 MiB; split it");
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

/* Collects the output, so that a transaction that fails halfway through its replies prints none. */
static int commit(struct txn_command *t, struct local *l, struct buf *ret_output) {
    struct client_message m;
    struct rows_reader rows;
    uint64_t marker_lease = 0;
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    CHECK(out);
    int rc = send_parts(t, l);
    for (uint32_t i = 0; i < t->space_count && rc == 0; i++) {
        rc = local_expect(l, CLIENT_SPACE_REPLY, &m, &rows);
        if (rc == 0) {
            fputs(i == 0 ? "{\"held\":true,\"spaces\":[{" : ",\n{", out);
            format_json_pair(out, "space", t->spaces[i], strlen(t->spaces[i]));
            putc(',', out);
            print_rows(out, t, &m.u.answer, &rows);
        }
    }
    if (rc == 0 && t->id && (rc = local_expect(l, CLIENT_SPACE_REPLY, &m, &rows)) == 0) {
        marker_lease = m.u.answer.revision;
    }
    rc = rc ? rc : local_expect(l, CLIENT_RESULT, &m, NULL);
    fputs(t->space_count > 0 ? "]}\n" : "{\"held\":true}\n", out);
    CHECK(fclose(out) == 0);
    buf_append(ret_output, text, rc == 0 ? size : 0);
    CHECK(ret_output->error == 0);
    free(text);
    if (rc == 0 && t->id) {
        txn_once_record(&t->once, l, marker_lease, ret_output);
    }
    return spaces_unsure(l, command_txn.name, rc);
}

static int in_several(struct txn_command *t, struct local *l) {
    struct buf output;
    buf_init(&output, OUTPUT_MAX);
    int rc = commit(t, l, &output);
    if (t->once.key[0] != '\0' && local_usable(l) && rc != 0 && rc != ERR_UNSURE && rc != ERR_INVALID &&
        cli_exit_of(rc) != CLI_UNAVAILABLE) {
        rc = txn_once_settle(&t->once, l, rc, &output);
    }
    if (rc == ERR_PRECONDITION) {
        fputs("{\"held\":false,", stdout);
        format_json_pair(stdout, "why", l->error, strlen(l->error));
        puts("}");
    } else if (rc == 0 && output.size == 0) {
        puts("{\"held\":true,\"repeated\":true,\"spaces\":[]}");
    } else if (rc == 0) {
        (void)fwrite(output.bytes, 1, output.size, stdout);
    }
    buf_release(&output);
    if (rc != 0 && rc != ERR_PRECONDITION) {
        return local_complain(l, rc);
    }
    int exit_code = cli_finish_output();
    return exit_code == CLI_DONE ? cli_exit_of(rc) : exit_code;
}

static int run(struct txn_command *t) {
    struct local l;
    int rc = local_open(&l, command_txn.name, t->args.dir, -1);
    int exit_code = rc                                          ? local_complain(&l, rc)
                    : t->space_count == 1 && t->part_count == 0 ? in_one_space(t, &l)
                                                                : in_several(t, &l);
    if (t->more) {
        cli_error("txn: committed, but rows beyond %d KiB per space were omitted; read them with 'shoal kv ls'",
                  SPACE_ANSWER_MAX / 1024);
    }
    local_close(&l);
    return exit_code;
}

static json_t *parse(const char *path, const char *text, size_t size) {
    json_error_t error;
    const size_t bom = size >= 3 && memcmp(text, UTF8_BOM, 3) == 0 ? 3 : 0;
    if (size > INPUT_MAX) {
        cli_error("txn: %s: the input exceeds the limit of 8 MiB; split the transaction", path);
        return NULL;
    }
    if (size >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0)) {
        cli_error("txn: %s: the input is UTF-16; convert it with 'iconv -f UTF-16 -t UTF-8'", path);
        return NULL;
    }
    json_t *all = json_loadb(text + bom, size - bom, JSON_REJECT_DUPLICATES, &error);
    if (!all) {
        cli_error("txn: %s: invalid JSON in line %d: %s", path, error.line,
                  size > bom ? error.text : "the input is empty");
    }
    return all;
}

/* Prints an error and returns NULL on failure. */
static json_t *load(const char *path) {
    char *text = malloc(INPUT_MAX + 1);
    CHECK(text);
    FILE *in = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    size_t size = in ? fread(text, 1, INPUT_MAX + 1, in) : 0;
    json_t *all = NULL;
    if (!in || ferror(in)) {
        cli_error("txn: cannot read %s: %s", path, strerror(errno));
    } else {
        all = parse(path, text, size);
    }
    if (in && in != stdin) {
        (void)fclose(in);
    }
    free(text);
    return all;
}

static int txn_run(int argc, char **argv) {
    static const struct option options[] = {
        CLI_LONG_OPTIONS, {"id", required_argument, NULL, OPTION_ID}, {"json", no_argument, NULL, OPTION_JSON}, {0}};
    struct txn_command *t = calloc(1, sizeof(*t));
    CHECK(t);
    t->args = (struct cli_args){.command = &command_txn,
                                .argc = argc,
                                .argv = argv,
                                .short_options = CLI_SHORT_OPTIONS,
                                .long_options = options};
    int option;
    while ((option = cli_next(&t->args)) >= 0) {
        t->id = option == OPTION_ID ? optarg : t->id;
    }
    if (option != CLI_END || (t->id && verb_options_need_value(&t->args, "--id", t->id) == CLI_STOP) ||
        cli_expect_operands(&t->args, 0, 1) == CLI_STOP) {
        int exit_code = t->args.exit;
        free(t);
        return exit_code;
    }
    const char *path = t->args.operand_count > 0 ? t->args.operands[0] : "-";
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

const struct cli_command command_txn = {
    .name = "txn",
    .summary = "change keys and small files in one atomic transaction",
    .usage =
        "  shoal txn [-d DIR] [--id ID] [--json] [FILE|-]\n\n"
        "  --id ID         Set an idempotency key: a retry of the same transaction within 24 hours returns\n"
        "                  the first result.\n"
        "  --json          Accepted for consistency; the output is always JSON.\n"
        "  -d, --data DIR  Use the node with this data directory.\n\n"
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
        "{\"held\": true, \"repeated\": true, \"spaces\": []}.\n"
        "\n"
        "For one space the output is {held, revision, changes, more, rows}. For several spaces or a file it\n"
        "is {held, spaces}, with one such object per space. 'more' is true if rows were omitted; a\n"
        "transaction reads at most 64 KiB per space. The exit status is 4 if a condition failed, and 8 if the\n"
        "outcome is unknown. Use --id to make a retry after status 8 safe.\n\n"
        "This example moves 10 from one account to another, unless the first would go below 0:\n\n"
        "    {\"space\": \"bank\", \"then\": [{\"add\": \"anna\", \"by\": -10, \"least\": 0}, {\"add\": \"ben\", "
        "\"by\": 10}]}\n",
    .run = txn_run,
};
