/* Decides from names which inputs are code. A command can run any file in ways that no rule finds, so the submitter
 * prints the result, --pin adds to it, and an input that follows its name is never executable. */
#include "cli/jobs/input_program.h"

#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "crypto/count_of.h"
#include "crypto/prefix.h"

#define DIGITS "0123456789"

static const char *const extensions[] = {
    "awk", "bash", "cjs", "class", "go",  "ipynb", "jar", "java", "jl",  "js", "ksh", "lua", "mjs", "mk",  "php", "pl",
    "pm",  "ps1",  "py",  "pyc",   "pyz", "r",     "rb",  "rmd",  "sed", "sh", "so",  "tcl", "whl", "zsh", NULL};

/* A command follows these. */
static const char *const keywords[] = {"exec", "if", "then", "elif", "else", "do", "while", "until", "!", "{", NULL};
/* These run a command that follows their own options and operands. */
static const char *const wrappers[] = {"env",   "nice",  "ionice", "nohup",  "setsid", "stdbuf", "timeout", "time",
                                       "flock", "xargs", "uv",     "poetry", "pipenv", "conda",  NULL};
/* The first operand of these is a program. A version may follow the name. */
static const char *const shells[] = {"sh", "bash", "dash", "ksh", "zsh", NULL};
static const char *const sourcing[] = {".", "source", NULL};
static const char *const pythons[] = {"python", "pypy", NULL};
static const char *const awks[] = {"awk", "gawk", "mawk", NULL};
static const char *const other_interpreters[] = {"make", "perl", "ruby",  "node",    "deno",  "php",
                                                 "lua",  "java", "julia", "Rscript", "tclsh", NULL};

static const struct program_interpreter {
    const char *const *names;
    const char *value_options; /* the letters of the options whose value is the next word */
} interpreters[] = {{shells, "oO"}, {sourcing, ""}, {pythons, "WX"}, {awks, "vF"}, {other_interpreters, "I"}};

/* AT_VALUE is the value of an interpreter's option. AT_WRAPPED is any later word of a wrapper, because the end of its
 * own operands is unknown. */
enum word_place { AT_COMMAND, AT_SCRIPT, AT_VALUE, AT_WRAPPED, AT_ARGUMENT };

struct command_reader {
    enum word_place place;
    const struct program_interpreter *interpreter; /* at AT_SCRIPT and AT_VALUE */
    bool has_wrapper;
    bool has_changed_directory;
};

static const char *base_name(const char *path) {
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

static bool has_program_name(const char *path) {
    const char *dot = strrchr(base_name(path), '.');
    for (const char *const *extension = extensions; dot && *extension; extension++) {
        if (strcasecmp(dot + 1, *extension) == 0) {
            return true;
        }
    }
    return strcasecmp(base_name(path), "Makefile") == 0;
}

static bool is_among(const char *word, const char *const *names) {
    const char *base = base_name(word);
    for (; *names; names++) {
        if (!starts_with(base, *names)) {
            continue;
        }
        const char *version = base + strlen(*names);
        if (version[strspn(version, DIGITS ".")] == '\0') {
            return true;
        }
    }
    return false;
}

static const struct program_interpreter *interpreter_of(const char *word) {
    for (size_t i = 0; i < COUNT_OF(interpreters); i++) {
        if (is_among(word, interpreters[i].names)) {
            return &interpreters[i];
        }
    }
    return NULL;
}

/* Only a shell's option is commonly the last of a group, as in "-euo pipefail". */
static bool takes_value(const struct program_interpreter *interpreter, const char *option) {
    const size_t size = strlen(option);
    const bool is_short = size == 2 || (interpreter->names == shells && size > 2 && option[1] != '-');
    return is_short && strchr(interpreter->value_options, option[size - 1]);
}

static void pass_command(struct command_reader *r, const char *word) {
    const bool is_variable = word[strcspn(word, "=/")] == '=';
    r->interpreter = interpreter_of(word);
    r->has_wrapper |= is_among(word, wrappers);
    r->has_changed_directory |= strcmp(word, "cd") == 0 || strcmp(word, "pushd") == 0;
    if (r->interpreter) {
        r->place = AT_SCRIPT;
    } else if (!is_variable && strspn(word, DIGITS) == 0 && !is_among(word, keywords) && !is_among(word, wrappers)) {
        r->place = r->has_wrapper ? AT_WRAPPED : AT_ARGUMENT;
    }
}

static void pass_word(struct command_reader *r, const char *word) {
    const bool is_option = word[0] == '-' || word[0] == '+';
    if (r->place == AT_VALUE) {
        r->place = AT_SCRIPT;
    } else if (r->place == AT_SCRIPT && !is_option) {
        r->place = AT_ARGUMENT;
    } else if (r->place == AT_SCRIPT && takes_value(r->interpreter, word)) {
        r->place = AT_VALUE;
    } else if (r->place == AT_COMMAND && !is_option) {
        pass_command(r, word);
    } else if (r->place == AT_WRAPPED && interpreter_of(word) && !is_among(word, sourcing)) {
        pass_command(r, word);
    }
}

/* Skips "./", "../" and a variable such as "$PWD/". */
static const char *without_start(const char *path) {
    while (strchr(path, '/') && (path[0] == '$' || starts_with(path, "./") || starts_with(path, "../"))) {
        path = strchr(path, '/') + 1;
    }
    return path;
}

static bool ends_with_path(const char *name, const char *path) {
    const size_t size = strlen(name), path_size = strlen(path);
    if (path_size == 0 || path_size >= size) {
        return false;
    }
    return name[size - path_size - 1] == '/' && strcmp(name + size - path_size, path) == 0;
}

static bool runs_input(const struct command_reader *r, const char *word, const char *name) {
    const size_t size = strlen(name) - input_is_directory(name);
    const char *path = without_start(word);
    if (r->place == AT_WRAPPED || r->place == AT_ARGUMENT) {
        return false;
    }
    if (strncmp(path, name, size) == 0 && (path[size] == '\0' || path[size] == '/')) {
        return true;
    }
    const bool is_path = r->place == AT_SCRIPT || strchr(word, '/');
    return r->has_changed_directory && is_path && ends_with_path(name, path);
}

/* Replaces a word such as "$1" or "${1}" by that argument of the script. "$@" gives the first one. */
static const char *expand_argument(const char *word, shoal_strings arguments) {
    if (word[0] != '$') {
        return word;
    }
    const char *parameter = word + (word[1] == '{' ? 2 : 1);
    if (parameter[0] == '\0' || !strchr(DIGITS "@*", parameter[0]) || parameter[1] != (word[1] == '{' ? '}' : '\0')) {
        return word;
    }
    for (int n = strchr("@*", parameter[0]) ? 1 : parameter[0] - '0'; n > 0 && *arguments; n--) {
        arguments++;
    }
    return *arguments ? *arguments : word;
}

/* Reads a word of a shell's script without its quotes. Returns its end. */
static const char *read_word(const char *at, char out[SHOAL_NAME_MAX + 1]) {
    size_t size = 0;
    char quote = '\0';
    for (; *at != '\0' && (quote != '\0' || !strchr(" \t\n;&|()`<>", *at)); at++) {
        if (*at == quote) {
            quote = '\0';
        } else if (quote == '\0' && (*at == '\'' || *at == '"')) {
            quote = *at;
        } else if (size < SHOAL_NAME_MAX) {
            out[size++] = *at;
        }
    }
    out[size] = '\0';
    return at;
}

/* `at` points to a character between words. A backquote toggles *in_backquotes. */
static enum word_place place_after_separator(enum word_place place, const char *at, bool *in_backquotes) {
    if (*at == '`') {
        *in_backquotes = !*in_backquotes;
        return *in_backquotes ? AT_COMMAND : AT_ARGUMENT;
    }
    if (*at == ')' || *at == '>' || (*at == '<' && place == AT_COMMAND)) {
        return AT_ARGUMENT;
    }
    return strchr("\n;&|(", *at) ? AT_COMMAND : place;
}

/* `arguments` begin with the script's "$0". */
static bool script_runs(const char *script, shoal_strings arguments, const char *name) {
    struct command_reader reader = {.place = AT_COMMAND};
    bool in_backquotes = false;
    for (const char *at = script; *at != '\0';) {
        char text[SHOAL_NAME_MAX + 1];
        const char *end = read_word(at, text);
        if (end == at) {
            reader.place = place_after_separator(reader.place, at, &in_backquotes);
            reader.has_wrapper &= *at == ' ' || *at == '\t';
            at += starts_with(at, ">&") ? strlen(">&") : 1;
            continue;
        }
        const char *word = expand_argument(text, arguments);
        if (runs_input(&reader, word, name)) {
            return true;
        }
        pass_word(&reader, word);
        at = end;
    }
    return false;
}

/* As in "sh -c" and "bash -ec", but not in "python -c". */
static bool announces_script(const struct command_reader *r, const char *option) {
    const bool is_for_shell = r->place == AT_SCRIPT && r->interpreter->names == shells;
    return is_for_shell && option[0] == '-' && option[1] != '-' && strchr(option, 'c');
}

bool input_is_program(shoal_strings command, const char *name) {
    struct command_reader reader = {.place = AT_COMMAND};
    bool has_script = false;
    if (has_program_name(name)) {
        return true;
    }
    for (shoal_strings word = command; *word; word++) {
        const bool is_first_operand = reader.place == AT_SCRIPT && !strchr("-+", (*word)[0]);
        if (has_script && is_first_operand) {
            return script_runs(*word, word + 1, name);
        }
        if (runs_input(&reader, *word, name)) {
            return true;
        }
        has_script |= announces_script(&reader, *word);
        pass_word(&reader, *word);
    }
    return false;
}

/* Some disks make every file executable, so the mode of "today.csv" means nothing. */
bool input_listing_has_program(shoal_strings command, const struct input_listing *listing) {
    for (size_t i = 0; i < listing->count; i++) {
        const struct input_member *member = &listing->members[i];
        const bool is_executable = S_ISREG(member->mode) && (member->mode & S_IXUSR);
        if (input_is_program(command, member->name) || (is_executable && !strchr(base_name(member->path), '.'))) {
            return true;
        }
    }
    return false;
}
