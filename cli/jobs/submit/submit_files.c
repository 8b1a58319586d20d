/* Checks the names of a job's inputs and outputs for every task, and pins the inputs. */
#include "cli/jobs/submit/submit_files.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/jobs/input_program.h"
#include "cli/jobs/output_check.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "node/base/name_escape.h"

#define STATS_IN_FLIGHT 64
#define PLACE_SIZE 48
#define ESCAPE_GROWTH 3 /* an escape has this many bytes */

/* The files of one kind are numbered task by task. */
static size_t file_count(const struct submit_list *names, const struct task_list *list) {
    return names->count * (list ? list->count : 1);
}

/* Returns the stored name, which the caller frees. `ret_is_escaped` may be NULL. */
static char *file_name(const struct submit_args *args, const struct submit_list *names, const struct task_list *list,
                       size_t index, bool *ret_is_escaped) {
    struct buf path;
    buf_init(&path, SIZE_MAX);
    placeholder_expand(names->items[index % names->count], list ? list->items[index / names->count].text : NULL,
                       args->parsed.is_template, &path);

    const size_t size = ESCAPE_GROWTH * path.size + 1;
    char *name = malloc(size);
    CHECK(name);
    CHECK(!path.error);
    CHECK(name_escape_unless_text((const char *)path.bytes, name, size));
    if (ret_is_escaped) {
        /* path.size includes the terminator, so this is true only if escapes have made the name longer. */
        *ret_is_escaped = strlen(name) >= path.size;
    }
    buf_release(&path);
    return name;
}

/* The start of an error message about this file. */
static const char *place_of(const struct submit_list *names, const struct task_list *list, size_t index,
                            char out[PLACE_SIZE]) {
    if (!list) {
        return "";
    }
    (void)snprintf(out, PLACE_SIZE, "line %zu of the list: ", list->items[index / names->count].line);
    return out;
}

/* ---- checking names ---------------------------------------------------------------------------------------------- */

static bool is_valid(const char *name) {
    char file[SHOAL_NAME_MAX + 2];
    (void)snprintf(file, sizeof(file), "%s%s", name, input_is_directory(name) ? "x" : "");
    return shoal_check_name(file, strlen(file), NULL) == 0 && job_path_is_safe(name);
}

static int check_names(struct submit_args *args, const struct submit_list *names, const struct task_list *list) {
    for (size_t i = 0; i < file_count(names, list); i++) {
        bool is_escaped;
        char place[PLACE_SIZE];
        char *name = file_name(args, names, list, i, &is_escaped);
        if (is_escaped || input_is_directory(name)) {
            job_settings_need(&args->parsed, FEATURE_0_4);
        }
        if (!is_valid(name)) {
            const int rc = cli_refuse(
                args->cli,
                "%s: %sinvalid name '%.200s' for --%s: use the name of a stored file, BUCKET/KEY, without "
                "'.' or '..' as a component",
                args->cli->command->name, place_of(names, list, i, place), name, names == &args->inputs ? "in" : "out");
            free(name);
            return rc;
        }
        free(name);
    }
    return CLI_END;
}

struct output_name {
    char *name;
    size_t line;
};

static int compare_outputs(const void *first, const void *second) {
    const struct output_name *a = first, *b = second;
    const int order = strcmp(a->name, b->name);
    if (order != 0) {
        return order;
    }
    return (a->line > b->line) - (a->line < b->line);
}

/* An item that ends with a slash makes a directory of an output. Agents would take it for a file, and claim no names.
 */
static bool may_share_directories(const struct submit_args *args) {
    return args->outputs.count != 1 || args->parsed.is_template || input_is_directory(args->outputs.items[0]);
}

static bool is_below(const char *name, const char *directory) {
    return input_is_directory(directory) && starts_with(name, directory);
}

static int check_outputs_differ(struct submit_args *args, const struct task_list *list) {
    const size_t count = file_count(&args->outputs, list);
    struct output_name *outputs = calloc(count + 1, sizeof(*outputs));
    int rc = CLI_END;
    CHECK(outputs);
    for (size_t i = 0; i < count; i++) {
        outputs[i] = (struct output_name){file_name(args, &args->outputs, list, i, NULL),
                                          list->items[i / args->outputs.count].line};
    }

    qsort(outputs, count, sizeof(*outputs), compare_outputs);
    for (size_t i = 0; i < count; i++) {
        const bool is_repeated = i + 1 < count && strcmp(outputs[i].name, outputs[i + 1].name) == 0;
        if (rc == CLI_END && is_repeated && !input_is_directory(outputs[i].name)) {
            rc = cli_refuse(args->cli,
                            "%s: lines %zu and %zu of the list both write %.200s; put {} into --out, and list each "
                            "item once",
                            args->cli->command->name, outputs[i].line, outputs[i + 1].line, outputs[i].name);
        }
        const bool is_nested = i + 1 < count && is_below(outputs[i + 1].name, outputs[i].name);
        if (rc == CLI_END && is_nested && !may_share_directories(args)) {
            rc = cli_refuse(args->cli,
                            "%s: lines %zu and %zu of the list can both write %.200s; remove one, or give --out a "
                            "directory without {}",
                            args->cli->command->name, outputs[i].line, outputs[i + 1].line, outputs[i + 1].name);
        }
        free(outputs[i].name);
    }
    free(outputs);
    return rc;
}

/* Whether an item starts a component of a name, where its "./" would be invalid. */
static bool starts_component(const struct submit_args *args, const struct submit_list *names) {
    bool found = false;
    for (size_t i = 0; i < names->count; i++) {
        const char *at = placeholder_find(names->items[i], args->parsed.is_template, NULL);
        found |= at && (at == names->items[i] || at[-1] == '/');
    }
    return found;
}

int submit_files_check(struct submit_args *args, struct task_list *list) {
    if (list && (starts_component(args, &args->inputs) || starts_component(args, &args->outputs))) {
        task_list_drop_dots(list);
    }
    if (check_names(args, &args->inputs, list) == CLI_STOP) {
        return CLI_STOP;
    }
    if (check_names(args, &args->outputs, list) == CLI_STOP) {
        return CLI_STOP;
    }
    if (list) {
        return check_outputs_differ(args, list);
    }
    return CLI_END;
}

/* ---- pinning inputs ---------------------------------------------------------------------------------------------- */

/* An input without a placeholder is the same for all tasks. */
static bool repeats_first_task(const struct submit_args *args, size_t index) {
    return index >= args->inputs.count &&
           !placeholder_find(args->inputs.items[index % args->inputs.count], args->parsed.is_template, NULL);
}

static bool has_link_or_empty_directory(const struct input_listing *listing) {
    for (size_t i = 0; i < listing->count; i++) {
        const char *path = listing->members[i].path;
        const char *next = i + 1 < listing->count ? listing->members[i + 1].path : "";
        const bool is_empty_directory = input_is_directory(path) && strncmp(next, path, strlen(path)) != 0;
        if (is_empty_directory || S_ISLNK(listing->members[i].mode)) {
            return true;
        }
    }
    return false;
}

/* Whether each run reads the present versions of the input, as far as its name decides that. */
static bool may_follow(const struct submit_args *args, const char *input) {
    struct shoal_version version;
    return args->spec.kind == SHOAL_PERIODIC && !submit_args_pins(args, input, &version) &&
           !input_is_program(args->spec.command, input);
}

static int pin_directory(struct submit_args *args, struct shoal *shoal, const char *name, bool follows,
                         struct shoal_job_pin *out, char error[INPUT_ERROR_SIZE]) {
    struct input_listing listing;
    int rc = input_list(shoal, name, &listing, error);
    if (rc == 0 && (!follows || input_listing_has_program(args->spec.command, &listing))) {
        rc = input_listing_stat(&listing, shoal, error);
        *out = input_listing_pin(&listing);
        if (has_link_or_empty_directory(&listing)) {
            job_settings_need(&args->parsed, FEATURE_0_5);
        }
    }
    input_listing_release(&listing);
    return rc;
}

/* An input that follows its name keeps a pin of zeros. It must exist too, because its name may be misspelled. */
static int pin_name(struct submit_args *args, struct shoal *shoal, const char *name, bool follows,
                    struct shoal_op *stat, struct shoal_job_pin *out, char error[INPUT_ERROR_SIZE]) {
    const struct shoal_file *file;
    if (input_is_directory(name)) {
        return pin_directory(args, shoal, name, follows, out, error);
    }
    if (follows && shoal_file_info(stat, &file) == 0) {
        return 0;
    }
    return input_pin_stat(shoal, name, stat, out, error);
}

static struct shoal_op *stat_input(const struct submit_args *args, struct shoal *shoal, size_t index,
                                   const char *name) {
    struct shoal_version version;
    (void)submit_args_pins(args, args->inputs.items[index % args->inputs.count], &version);
    return shoal_stat(shoal, name, &version);
}

static bool names_version(const struct submit_args *args, const char *input) {
    static const struct shoal_version current;
    struct shoal_version version;
    return submit_args_pins(args, input, &version) && memcmp(&version, &current, sizeof(version)) != 0;
}

static int pin_one(struct submit_args *args, const struct task_list *list, struct shoal *shoal, size_t index,
                   struct shoal_op *stat, struct shoal_job_pin *out) {
    char error[INPUT_ERROR_SIZE];
    char place[PLACE_SIZE], escaped[SHOAL_NAME_MAX + 1];
    char *name = file_name(args, &args->inputs, list, index, NULL);
    const bool follows = may_follow(args, args->inputs.items[index % args->inputs.count]);

    int rc = pin_name(args, shoal, name, follows, stat, out, error);
    if (rc == SHOAL_ERR_NOT_FOUND && input_escaped_name(name, escaped)) {
        struct shoal_op *second_stat = stat_input(args, shoal, index, escaped);
        rc = pin_name(args, shoal, escaped, follows, second_stat, out, error);
        shoal_op_free(second_stat);
        job_settings_need(&args->parsed, FEATURE_0_6);
    }
    if (rc == SHOAL_ERR_NOT_FOUND && names_version(args, name)) {
        cli_error("%s: the input %s has no such version; see 'shoal ls --versions'", args->cli->command->name, name);
    } else if (rc != 0) {
        cli_error("%s: %s%s", args->cli->command->name, place_of(&args->inputs, list, index, place), error);
    }
    free(name);
    return cli_exit_of(rc);
}

static int check_output_buckets(const struct submit_args *args, const struct task_list *list, struct shoal *shoal) {
    struct output_check check = {0};
    for (size_t i = 0; i < file_count(&args->outputs, list); i++) {
        char *name = file_name(args, &args->outputs, list, i, NULL);
        const int rc = output_check(&check, shoal, name);
        free(name);
        if (rc == 0) {
            continue;
        }
        if (shoal_status_is_transient(rc)) {
            break; /* the agent checks again */
        }
        cli_error("%s: %s", args->cli->command->name, check.error);
        return cli_exit_of(rc);
    }
    return CLI_DONE;
}

/* An agent writes both into one tree, where the directory's version of a file would replace the other. */
static int check_nested_inputs(const struct submit_args *args, const struct shoal_job_pin *pins) {
    const struct shoal_job_spec spec = {.kind = args->spec.kind, .pins = pins};
    for (size_t outer = 0; outer < args->inputs.count; outer++) {
        for (size_t inner = 0; inner < args->inputs.count; inner++) {
            const char *directory = args->inputs.items[outer], *name = args->inputs.items[inner];
            if (is_below(name, directory) && input_follows(&spec, inner) != input_follows(&spec, outer)) {
                cli_error("%s: the input %s lies in the input %s, but only %s is pinned; keep code and data in "
                          "separate directories, or give both with --pin",
                          args->cli->command->name, name, directory, input_follows(&spec, outer) ? name : directory);
                return CLI_FAILED;
            }
        }
    }
    return CLI_DONE;
}

int submit_files_pin(struct submit_args *args, const struct task_list *list, struct shoal *shoal,
                     struct shoal_job_pin **ret_pins) {
    const size_t count = file_count(&args->inputs, list);
    struct shoal_op *stats[STATS_IN_FLIGHT] = {0};
    struct shoal_job_pin *pins = NULL;

    if (count > 0) {
        pins = calloc(count, sizeof(*pins));
        CHECK(pins);
    }
    *ret_pins = pins;
    TRY(check_output_buckets(args, list, shoal));

    int exit_code = CLI_DONE;
    for (size_t i = 0, started = 0; i < count; i++) {
        /* The stats run ahead, so that a long list does not wait for each round trip. */
        for (; started < count && started < i + STATS_IN_FLIGHT; started++) {
            char *name = file_name(args, &args->inputs, list, started, NULL);
            if (!repeats_first_task(args, started) && !input_is_directory(name)) {
                stats[started % STATS_IN_FLIGHT] = stat_input(args, shoal, started, name);
            }
            free(name);
        }
        if (repeats_first_task(args, i)) {
            pins[i] = pins[i % args->inputs.count];
            continue;
        }

        exit_code = pin_one(args, list, shoal, i, stats[i % STATS_IN_FLIGHT], &pins[i]);
        shoal_op_free(stats[i % STATS_IN_FLIGHT]);
        stats[i % STATS_IN_FLIGHT] = NULL;
        if (exit_code != CLI_DONE) {
            break;
        }
    }

    for (size_t i = 0; i < STATS_IN_FLIGHT; i++) {
        shoal_op_free(stats[i]);
    }
    TRY(exit_code);
    return check_nested_inputs(args, pins);
}
