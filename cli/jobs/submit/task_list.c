/* Reads the items of a task list, and detects items that the command would run as code. */
#include "cli/jobs/submit/task_list.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/count_of.h"
#include "node/text/text.h"
#include "crypto/check.h"

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static bool add_item(struct task_list *list, const char *text, size_t size, size_t line,
                     char error[TASK_LIST_ERROR_SIZE]) {
    if (list->count == TASK_LIST_ITEMS_MAX) {
        (void)snprintf(error, TASK_LIST_ERROR_SIZE, "it has more than %d items; split it", TASK_LIST_ITEMS_MAX);
        return false;
    }
    if (size > TASK_ITEM_MAX) {
        (void)snprintf(error, TASK_LIST_ERROR_SIZE, "line %zu is longer than %d bytes; put one item on each line", line,
                       TASK_ITEM_MAX);
        return false;
    }

    /* Grow the array whenever the count is one below a power of two, so that no capacity has to be kept. */
    if ((list->count & (list->count + 1)) == 0) {
        list->items = reallocarray(list->items, 2 * list->count + 2, sizeof(*list->items));
        CHECK(list->items);
    }
    list->items[list->count++] = (struct task_item){.text = text, .line = line};
    return true;
}

static bool split(struct task_list *list, size_t total, bool nul_separated, char error[TASK_LIST_ERROR_SIZE]) {
    size_t line = 1;
    for (char *at = list->text, *next; at < list->text + total; at = next, line++) {
        next = at + strcspn(at, nul_separated ? "" : "\n");
        *next++ = '\0';
        const char *item;
        if (nul_separated) {
            item = at;
        } else {
            item = text_trim(at);
        }
        if (item[0] == '\0') {
            continue;
        }
        if (!add_item(list, item, strlen(item), line, error)) {
            return false;
        }
    }
    return true;
}

bool task_list_read(struct task_list *list, int fd, bool nul_separated, char error[TASK_LIST_ERROR_SIZE]) {
    struct text text;
    const int cause = text_read(fd, TASK_LIST_BYTES_MAX, nul_separated ? TEXT_RAW : TEXT_LINES, &text);
    *list = (struct task_list){.text = text.bytes};
    if (cause == EFBIG) {
        (void)snprintf(error, TASK_LIST_ERROR_SIZE, "it is larger than %zu MiB; split it", TASK_LIST_BYTES_MAX >> 20);
        return false;
    }
    if (cause != 0) {
        (void)snprintf(error, TASK_LIST_ERROR_SIZE, "%s%s", text_strerror(&text, cause),
                       cause == EILSEQ ? ", or use --null for exact bytes, as from 'find -print0'" : "");
        return false;
    }
    return split(list, text.size, nul_separated, error);
}

void task_list_release(struct task_list *list) {
    free(list->items);
    free(list->text);
    *list = (struct task_list){0};
}

void task_list_drop_dots(struct task_list *list) {
    for (struct task_item *item = list->items; item < list->items + list->count; item++) {
        if (strncmp(item->text, "./", 2) == 0 && item->text[2] != '\0' && item->text[2] != '-') {
            item->text += 2;
        }
    }
}

/* ---- items that could run as code -------------------------------------------------------------------------------- */

static bool is_one_of(const char *path, const char *const *programs) {
    const char *slash = strrchr(path, '/');
    while (*programs && strcmp(slash ? slash + 1 : path, *programs) != 0) {
        programs++;
    }
    return *programs != NULL;
}

static bool is_shell(const char *path) {
    static const char *const shells[] = {"sh",  "ash", "bash", "dash", "ksh", "mksh",
                                         "zsh", "csh", "tcsh", "fish", NULL};
    return is_one_of(path, shells);
}

/* The script is the first operand after the shell's options, if they include -c. The shell may follow a wrapper such as
 * env or timeout. */
bool task_reaches_shell(const char *const *argv, size_t count, bool is_template) {
    for (size_t shell = 0; shell < count; shell++) {
        if (!is_shell(argv[shell])) {
            continue;
        }

        bool has_script = false;
        size_t at = shell + 1;
        for (; at < count && (argv[at][0] == '-' || argv[at][0] == '+'); at++) {
            if (argv[at][1] != '-') {
                has_script |= strchr(argv[at], 'c') != NULL;
                /* Skip the value, as in "-o pipefail". */
                if (strpbrk(argv[at], "oO")) {
                    at++;
                }
            }
        }
        if (has_script && at < count && placeholder_find(argv[at], is_template, NULL)) {
            return true;
        }
    }
    return false;
}

static bool is_plain(const char *item) {
    while (*item != '\0' && (!isascii(*item) || isalnum((unsigned char)*item) || strchr(" _-.,/:=+@%", *item))) {
        item++;
    }
    return *item == '\0';
}

/* A program whose option -c or --command introduces code. */
struct script_program {
    const char *name;
    size_t operands_max;          /* before that option; a further one is a command, with options of its own */
    const char *value_options[6]; /* those whose value is the next argument */
};

/* A name may end with a version, as in python3.11. */
static const struct script_program *find_script_program(const char *path) {
    static const struct script_program shell = {"sh", 0, {"-o", "-O", "--rcfile", "--init-file"}};
    static const struct script_program programs[] = {
        {"python", 0, {"-W", "-X"}},
        {"pypy", 0, {"-W", "-X"}},
        {"flock", 1, {"-w", "--wait", "--timeout", "-E"}},
        {"runuser", 1, {"-s", "--shell", "-g", "-G"}},
        {"sg", 1, {NULL}},
        {"su", SIZE_MAX, {NULL}},
        {"script", SIZE_MAX, {NULL}},
        {"psql", SIZE_MAX, {NULL}},
    };
    const char *slash = strrchr(path, '/');
    const char *name = slash ? slash + 1 : path;

    for (size_t i = 0; i < COUNT_OF(programs); i++) {
        const size_t size = strlen(programs[i].name);
        if (strncmp(name, programs[i].name, size) == 0 && name[size + strspn(name + size, "0123456789.")] == '\0') {
            return &programs[i];
        }
    }
    if (!is_shell(path)) {
        return NULL;
    }
    return &shell;
}

/* Whether argv[index] is the script of the program argv[0]. */
static bool is_script_of(const char *const *argv, size_t index) {
    const struct script_program *program = find_script_program(argv[0]);
    bool follows_option = false;
    size_t operands = 0;
    if (!program) {
        return false;
    }

    for (size_t i = 1; i < index; i++) {
        const char *word = argv[i];
        if (word[0] != '-') {
            if (!is_one_of(argv[i - 1], program->value_options)) {
                operands++;
            }
            follows_option = false;
        } else if (word[1] == '-') {
            follows_option |= strcmp(word, "--command") == 0;
        } else {
            follows_option |= word[strlen(word) - 1] == 'c';
        }
    }
    const bool is_joined_to_option = strncmp(argv[index], "--command=", strlen("--command=")) == 0;
    return operands <= program->operands_max && (follows_option || is_joined_to_option);
}

static bool is_command_line(const char *const *argv, size_t index) {
    static const char *const wrappers[] = {"env",  "timeout", "nice",  "ionice",  "nohup",   "setsid", "stdbuf",
                                           "sudo", "time",    "flock", "taskset", "runuser", "xargs",  NULL};
    const size_t programs = is_one_of(argv[0], wrappers) ? index : 1;
    for (size_t i = 0; i < programs; i++) {
        if (is_script_of(argv + i, index - i)) {
            return true;
        }
    }
    return false;
}

/* The quotation mark that is open at `end`, by the rules of the shell, or NUL. */
static char open_quote(const char *script, const char *end) {
    char quote = '\0';
    for (const char *at = script; at < end; at++) {
        if (*at == '\\' && quote != '\'') {
            at++;
        } else if (*at == quote) {
            quote = '\0';
        } else if (quote == '\0' && (*at == '"' || *at == '\'')) {
            quote = *at;
        }
    }
    return quote;
}

static bool escapes_quoting(const char *item, char quote) {
    if (quote == '\'') {
        return strchr(item, quote) != NULL;
    }
    return strpbrk(item, quote == '"' ? "`\"" : "`;|&<>\n") || strstr(item, "$(");
}

enum task_risk task_risk_of(const char *const *argv, size_t index, bool is_template, const char *item) {
    const char *argument = argv[index];
    size_t size;
    const char *at = placeholder_find(argument, is_template, &size);
    if (!at || size == strlen(argument) || is_plain(item)) {
        return TASK_IS_TEXT;
    }
    if (!is_command_line(argv, index)) {
        return TASK_MAY_BE_CODE;
    }

    for (; at; at = placeholder_find(at + size, is_template, &size)) {
        const char quote = open_quote(argument, at);
        const size_t before = (size_t)(at - argument);
        /* Quoting begins anew in a command substitution. */
        const bool is_nested = quote == '"' && (memmem(argument, before, "$(", 2) || memchr(argument, '`', before));
        if (is_nested && strpbrk(item, "';|&<>\n)")) {
            return TASK_IS_CODE;
        }
        if (escapes_quoting(item, quote)) {
            return TASK_IS_CODE;
        }
    }
    return TASK_MAY_BE_CODE;
}
