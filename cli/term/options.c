/* Parses a command's options from its table, and prints its help from the same table. */
#include "cli/term/options.h"

#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/shoal.h"
#include "cli/local/system_node.h"
#include "cli/term/habits.h"
#include "cli/term/operands.h"
#include "cli/term/parse.h"
#include "cli/term/spelling.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/system/paths.h"

#define HELP_COLUMNS 100
#define LABEL_SIZE 48
#define MESSAGE_SIZE 2048
#define FIRST_CODE 256 /* getopt's code for the first row, unless that has a letter */
#define COMMON_ROWS 4  /* with the end of the table */
#define COMMON_LETTERS ":d:s:h"
#define DIGIT_LETTERS "0::1::2::3::4::5::6::7::8::9::"

static void add_row(struct cli_rows *rows, const struct cli_option *option, size_t state_offset) {
    CHECK(rows->count < CLI_OPTIONS_MAX);
    rows->at[rows->count++] = (struct cli_row){.option = option, .state_offset = state_offset};
}

static void add_table(struct cli_rows *rows, const struct cli_option *table) {
    for (const struct cli_option *option = table; option && (option->name || option->table); option++) {
        if (option->name) {
            add_row(rows, option, 0);
        }
        for (const struct cli_option *shared = option->table; shared && shared->name; shared++) {
            add_row(rows, shared, option->offset);
        }
    }
}

static bool takes_swarm(const struct cli_command *command) {
    return !command->opens_dir && !command->local_only;
}

/* ---- help ------------------------------------------------------------------------------------------------------- */

static int format_label(const struct cli_option *option, char out[LABEL_SIZE]) {
    const char letter[] = {'-', option->letter, ',', ' ', '\0'};
    return snprintf(out, LABEL_SIZE, "  %s--%s%s%s ", option->letter ? letter : "", option->name,
                    option->argument ? " " : "", option->argument ? option->argument : "");
}

static void print_option(const struct cli_option *option, int indent) {
    char label[LABEL_SIZE];
    (void)format_label(option, label);
    int column = printf("%-*s", indent, label);
    for (const char *word = option->help; *word != '\0'; word += strspn(word, " ")) {
        const int size = (int)strcspn(word, " ");
        if (column + 1 + size > HELP_COLUMNS) {
            column = printf("\n%*s", indent, "") - 1;
        }
        column += printf(" %.*s", size, word);
        word += size;
    }
    putchar('\n');
}

static void print_options(const struct cli_command *command) {
    const char *help = command->location_help ? command->location_help : "Use the node with this data directory.";
    const struct cli_option data = {"data", 'd', "DIR", help, CLI_NO_FIELD};
    const struct cli_option swarm = {"swarm", 's', "NAME",
                                     command->manages_logins ? help : "Use the swarm of this login.", CLI_NO_FIELD};
    struct cli_rows rows = {0};
    int indent = 0;
    add_table(&rows, command->options);
    if (takes_swarm(command)) {
        add_row(&rows, &swarm, 0);
    }
    if (!command->manages_logins) {
        add_row(&rows, &data, 0);
    }

    for (size_t i = 0; i < rows.count; i++) {
        char label[LABEL_SIZE];
        const int size = format_label(rows.at[i].option, label);
        if (rows.at[i].option->help) {
            indent = MAX(indent, size);
        }
    }
    for (size_t i = 0; i < rows.count; i++) {
        if (rows.at[i].option->help) {
            print_option(rows.at[i].option, indent);
        }
    }
}

void cli_print_usage(const struct cli_command *command) {
    printf("shoal %s: %s\n\n%s", command->name, command->summary, command->synopsis);
    if (!command->no_options) {
        putchar('\n');
        print_options(command);
    }
    if (command->description) {
        printf("\n%s", command->description);
    }
    if (command->opens_dir) {
        puts("\nWithout -d, DIR is $SHOAL_DATA, or else ~/.local/share/shoal.");
    } else if (!command->manages_logins) {
        puts("\nWithout -d, DIR is $SHOAL_DATA, else ~/.local/share/shoal if it holds a node, else the system node.");
    }
    if (takes_swarm(command) && !command->manages_logins) {
        puts("To use a swarm from a machine without a node, see 'shoal help login'.");
    }
}

/* ---- readers ---------------------------------------------------------------------------------------------------- */

int cli_refuse_value(const struct cli_value *v) {
    char most[24], message[MESSAGE_SIZE] = "";
    const char *const words[][2] = {
        {"{command}", v->args->command->name}, {"{option}", v->option->name}, {"{value}", v->text}, {"{most}", most}};
    const size_t count = COUNT_OF(words);
    size_t size = 0;
    CHECK(v->option->refusal);

    (void)snprintf(most, sizeof(most), "%" PRIu64, v->option->most);
    for (const char *at = v->option->refusal; *at != '\0' && size < sizeof(message);) {
        size_t i = 0;
        while (i < count && strncmp(at, words[i][0], strlen(words[i][0])) != 0) {
            i++;
        }
        if (i < count) {
            size += (size_t)snprintf(message + size, sizeof(message) - size, "%s", words[i][1]);
            at += strlen(words[i][0]);
        } else {
            size += (size_t)snprintf(message + size, sizeof(message) - size, "%.1s", at);
            at++;
        }
    }
    return cli_refuse(v->args, "%s", message);
}

int cli_read_flag(const struct cli_value *v) {
    *(bool *)v->field = true;
    return CLI_END;
}

int cli_read_text(const struct cli_value *v) {
    *(const char **)v->field = v->text;
    return CLI_END;
}

static int store_integer(const struct cli_value *v, uint64_t number) {
    if (number < v->option->least || number > v->option->most) {
        return cli_refuse_value(v);
    }
    const uint32_t narrow = (uint32_t)number;
    CHECK(v->option->size == sizeof(number) || (v->option->size == sizeof(narrow) && narrow == number));
    memcpy(v->field, v->option->size == sizeof(number) ? (const void *)&number : &narrow, v->option->size);
    return CLI_END;
}

int cli_read_count(const struct cli_value *v) {
    uint64_t count;
    if (parse_count(v->text, 0, UINT64_MAX, &count) != 0) {
        return cli_refuse_value(v);
    }
    return store_integer(v, count);
}

int cli_read_size(const struct cli_value *v) {
    uint64_t bytes;
    if (parse_size(v->text, &bytes) != 0) {
        return cli_refuse_value(v);
    }
    return store_integer(v, bytes);
}

int cli_read_duration(const struct cli_value *v) {
    uint64_t ms;
    if (parse_duration(v->text, &ms) != 0) {
        return cli_refuse_value(v);
    }
    return store_integer(v, ms);
}

int cli_read_constant(const struct cli_value *v) {
    return store_integer(v, v->option->least);
}

/* ---- parsing ---------------------------------------------------------------------------------------------------- */

/* Follows the order of shoal_open_options. libshoal finds the login. */
static int cli_choose_swarm(struct cli_args *args) {
    char *dir = getenv("SHOAL_DATA");
    const char *home = getenv("HOME");
    bool has_variable = dir && dir[0] != '\0';
    bool may_be_remote = takes_swarm(args->command) && !has_variable;
    if (args->swarm && args->dir_given) {
        return cli_refuse(args, "%s: -d and -s exclude each other", args->command->name);
    }
    if (args->dir[0] != '\0') {
        return CLI_END;
    }
    args->remote = args->swarm || args->command->manages_logins || (may_be_remote && shoal_environment_is_remote());
    if (args->remote) {
        return CLI_END;
    }

    int size = -1;
    if (has_variable) {
        size = snprintf(args->dir, sizeof(args->dir), "%s", sys_path_from_user(dir));
    } else if (home && home[0] != '\0') {
        size = snprintf(args->dir, sizeof(args->dir), "%s/.local/share/shoal", home);
    }
    bool usable = size > 0 && (size_t)size < sizeof(args->dir);
    bool own = has_variable || args->command->opens_dir || (usable && system_node_dir_used(args->dir));
    if (own && usable) {
        return CLI_END;
    }
    if (!own && system_node_find(args->dir, sizeof(args->dir))) {
        args->dir_is_of_system = true;
        return CLI_END;
    }

    args->remote = may_be_remote && shoal_login_names(NULL, 0) > 0;
    if (args->remote) {
        args->dir[0] = '\0';
    }
    if (args->remote || usable) {
        return CLI_END;
    }
    return cli_refuse(args, "%s: cannot determine the data directory; use -d DIR or set SHOAL_DATA",
                      args->command->name);
}

/* Whether the option that getopt has just returned, with a value, was given by its long name. */
static bool was_long_option(const struct cli_args *args) {
    const bool has_separate_value = optarg == args->argv[optind - 1];
    const int index = has_separate_value ? optind - 2 : optind - 1;
    return strncmp(args->argv[index], "--", 2) == 0;
}

/* `code` is 'd' or 's', and optarg is its value. */
static int cli_read_location(struct cli_args *args, int code) {
    if (code == 's' && !takes_swarm(args->command)) {
        return cli_refuse(args, "%s: unknown option %s; this command runs on a node's machine, and cannot use a login",
                          args->command->name, was_long_option(args) ? "--swarm" : "-s");
    }
    if (code == 's') {
        args->swarm = optarg;
        return CLI_END;
    }
    if (args->command->manages_logins) {
        return cli_refuse(args, "%s: unknown option %s", args->command->name, was_long_option(args) ? "--data" : "-d");
    }

    args->dir_given = true;
    int size = snprintf(args->dir, sizeof(args->dir), "%s", sys_path_from_user(optarg));
    if (size <= 0 || (size_t)size >= sizeof(args->dir)) {
        return cli_refuse(args, "option -d needs a path of 1 to %zu bytes", sizeof(args->dir) - 1);
    }
    return CLI_END;
}

/* Returns the long option that the text misspells, or NULL. */
static const char *similar_option(const struct cli_args *args, const char *text) {
    const char *typed = text + strspn(text, "-"), *similar = NULL;
    const size_t size = strcspn(typed, "=");
    size_t fewest = size / 4 + 1;
    for (size_t i = 0; i < args->rows.count; i++) {
        const char *name = args->rows.at[i].option->name;
        const size_t edits = spelling_distance(typed, size, name, strlen(name));
        if (edits < fewest) {
            similar = name;
            fewest = edits;
        }
    }
    return similar;
}

static bool runs_command(const struct cli_args *args) {
    if (strcmp(args->command->name, "put") == 0) {
        return cli_given(args, "stdin-from");
    }
    return habit_needs_dashes(args->command->name);
}

/* Returns the first option, from `option` on, that the text abbreviates, or NULL. */
static const struct option *find_abbreviated(const struct option *option, const char *text) {
    const char *typed = text + strlen("--");
    while (option->name && strncmp(option->name, typed, strcspn(typed, "=")) != 0) {
        option++;
    }
    return option->name ? option : NULL;
}

static int cli_bad_option(struct cli_args *args, const struct option *table, int code) {
    const char *text = args->argv[optind - 1];
    char letter[3] = {'-', (char)optopt, '\0'};
    /* A short option may be part of a group such as -rx, so report only its letter. */
    if (optopt != 0 && strncmp(text, "--", 2) != 0) {
        text = letter;
    }
    if (code == ':') {
        return cli_refuse(args, "%s: option %s needs a value", args->command->name, text);
    }
    const char *advice = habit_of_option(args->command->name, text);
    if (advice) {
        return cli_refuse(args, "%s: unknown option %s; %s", args->command->name, text, advice);
    }
    const struct option *first = optopt == 0 ? find_abbreviated(table, text) : NULL;
    const struct option *second = first ? find_abbreviated(first + 1, text) : NULL;
    if (second) {
        return cli_refuse(args, "%s: option %s is ambiguous; write its full name, such as --%s or --%s",
                          args->command->name, text, first->name, second->name);
    }
    const char *similar = similar_option(args, text);
    return cli_refuse(args, "%s: unknown option %s%s%s%s", args->command->name, text,
                      similar ? "; the most similar is --" : "", similar ? similar : "",
                      runs_command(args) ? "; put -- before a command that has options" : "");
}

static bool takes_local_path(const struct cli_option *option) {
    return option->argument && (strcmp(option->argument, "FILE") == 0 || strcmp(option->argument, "DIR") == 0);
}

static int read_row(struct cli_args *args, size_t index, void *state) {
    struct cli_row *row = &args->rows.at[index];
    const struct cli_option *option = row->option;
    char *text = option->argument ? optarg : NULL;
    if (text && text[0] == '\0' && (option->nonempty || args->command->nonempty_values)) {
        return cli_refuse(args, "%s: the value of --%s is empty", args->command->name, option->name);
    }
    if (takes_local_path(option)) {
        text = sys_path_from_user(text);
    }
    int rc = CLI_END;
    if (option->read && !args->completes) {
        char *base = (char *)state + row->state_offset;
        rc = option->read(&(struct cli_value){
            .args = args, .option = option, .text = text, .state = base, .field = base + option->offset});
    }
    row->value = text;
    row->is_given = true;
    if (index < CLI_SET_ROWS_MAX) {
        args->given |= UINT64_C(1) << index;
    }
    return rc;
}

/* `code` is a result of getopt_long(3), and `table` starts with the command's rows. */
static int read_option(struct cli_args *args, const struct option *table, int code, void *state) {
    for (size_t i = 0; i < args->rows.count; i++) {
        if (table[i].val == code) {
            return read_row(args, i, state);
        }
    }
    if (code == 'd' || code == 's') {
        return cli_read_location(args, code);
    }
    if (code == 'h') {
        cli_print_usage(args->command);
        args->exit = cli_finish_output();
        return CLI_STOP;
    }
    if (code < '0' || code > '9') {
        return cli_bad_option(args, table, code);
    }
    if (args->negative) {
        return cli_refuse(args, "%s: unexpected argument '%s'", args->command->name, args->argv[optind - 1]);
    }
    args->negative = args->argv[optind - 1];
    return CLI_END;
}

/* The arguments of getopt_long(3). */
struct getopt_tables {
    struct option options[CLI_OPTIONS_MAX + COMMON_ROWS]; /* starts with the command's rows */
    char letters[sizeof("-" COMMON_LETTERS DIGIT_LETTERS) + (size_t)2 * CLI_OPTIONS_MAX];
    bool has_recursive;
};

/* `mode` starts the option string. */
static void make_tables(const struct cli_command *command, const struct cli_rows *rows, const char *mode,
                        struct getopt_tables *out) {
    static const struct option common[COMMON_ROWS] = {{"data", required_argument, NULL, 'd'},
                                                      {"swarm", required_argument, NULL, 's'},
                                                      {"help", no_argument, NULL, 'h'},
                                                      {0}};
    char *end = stpcpy(out->letters, mode);
    end = stpcpy(end, command->takes_negative ? COMMON_LETTERS DIGIT_LETTERS : COMMON_LETTERS);
    out->has_recursive = false;
    for (size_t i = 0; i < rows->count; i++) {
        const struct cli_option *option = rows->at[i].option;
        out->options[i] = (struct option){option->name, option->argument ? required_argument : no_argument, NULL,
                                          option->letter ? option->letter : FIRST_CODE + (int)i};
        if (option->letter) {
            *end++ = option->letter;
            end = stpcpy(end, option->argument ? ":" : "");
        }
        out->has_recursive |= option->letter == 'r' && strcmp(option->name, "recursive") == 0;
    }
    memcpy(out->options + rows->count, common, sizeof(common));
}

/* As getopt_long(3), but it skips the letters of other tools that ask for the default, and -R stands for -r. */
static int next_option(const struct cli_args *args, const struct getopt_tables *tables) {
    int code;
    do {
        code = getopt_long(args->argc, args->argv, tables->letters, tables->options, NULL);
    } while (code == '?' && habit_is_default(args->command->name, optopt));
    if (code == '?' && optopt == 'R' && tables->has_recursive) {
        return 'r';
    }
    return code;
}

int cli_peek_operands(const struct cli_args *args, const char **out) {
    struct getopt_tables tables;
    struct cli_rows rows = {0};
    int count = 0;
    add_table(&rows, args->command->options);
    make_tables(args->command, &rows, "-", &tables); /* Operands keep their places, and have the code 1. */
    optind = 0;                                      /* restarts getopt */
    for (int code; (code = next_option(args, &tables)) != -1;) {
        if (code == 1) {
            out[count++] = optarg;
        }
    }
    for (int i = optind; i < args->argc; i++) {
        out[count++] = args->argv[i];
    }
    optind = 0;
    return count;
}

void cli_visit_options(const struct cli_args *args, cli_option_visitor *visit, void *ctx) {
    struct getopt_tables tables;
    make_tables(args->command, &args->rows, "-", &tables);
    optind = 0;
    for (int code; (code = next_option(args, &tables)) != -1;) {
        for (size_t i = 0; i < args->rows.count; i++) {
            if (tables.options[i].val == code) {
                visit(ctx, tables.options[i].name, tables.options[i].has_arg ? optarg : NULL);
            }
        }
    }
}

int cli_parse(struct cli_args *args, void *state) {
    struct getopt_tables tables;
    if (sys_path_has_swallowed_quote()) {
        return cli_refuse(args,
                          "%s: Windows reads the end of \"PATH\\\" as a part of the path: write \"PATH/\" instead",
                          args->command->name);
    }
    if (args->command->respell) {
        args->command->respell(args);
    }
    add_table(&args->rows, args->command->options);
    make_tables(args->command, &args->rows, "", &tables);
    args->after_dashes = -1;
    for (int i = args->argc - 1; i > 0; i--) { /* getopt moves the "--" */
        if (strcmp(args->argv[i], "--") == 0) {
            args->after_dashes = args->argc - 1 - i;
        }
    }

    for (int code; (code = next_option(args, &tables)) != -1;) {
        if (read_option(args, tables.options, code, state) == CLI_STOP) {
            return CLI_STOP;
        }
    }
    args->operand_count = args->argc - optind;
    args->operands = args->argv + optind;
    return cli_choose_swarm(args);
}

/* ---- sets of options -------------------------------------------------------------------------------------------- */

static size_t find_row(const struct cli_args *args, const char *name, size_t size) {
    size_t i = 0;
    while (i < args->rows.count &&
           (strncmp(args->rows.at[i].option->name, name, size) != 0 || args->rows.at[i].option->name[size] != '\0')) {
        i++;
    }
    CHECK(i < args->rows.count);
    return i;
}

uint64_t cli_given(const struct cli_args *args, const char *names) {
    CHECK(args->rows.count <= CLI_SET_ROWS_MAX);
    uint64_t set = 0;
    for (size_t size; (size = strcspn(names, " ")) > 0; names += size + strspn(names + size, " ")) {
        set |= UINT64_C(1) << find_row(args, names, size);
    }
    return args->given & set;
}

uint64_t cli_given_except(const struct cli_args *args, const char *names) {
    return args->given & ~cli_given(args, names);
}

const char *cli_given_value(const struct cli_args *args, const char *name) {
    return args->rows.at[find_row(args, name, strlen(name))].value;
}

static const char *first_name(const struct cli_args *args, uint64_t set) {
    return args->rows.at[__builtin_ctzll(set)].option->name;
}

int cli_check_options(struct cli_args *args, const char *where, uint64_t refused, uint64_t ignored) {
    if (refused != 0) {
        return cli_refuse(args, "%s: --%s cannot be used %s", args->command->name, first_name(args, refused), where);
    }
    for (; ignored != 0; ignored &= ignored - 1) {
        cli_warning_for(args->command->name, "--%s has no effect %s", first_name(args, ignored), where);
    }
    return CLI_END;
}
