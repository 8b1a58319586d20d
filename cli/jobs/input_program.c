/* Decides from names which inputs are code. A command can run any file in ways that no rule finds, so the submitter
 * prints the result, --pin adds to it, and an input that follows its name is never executable. */
#include "cli/jobs/input_program.h"

#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "crypto/prefix.h"

#define DIGITS "0123456789"

static const char *const extensions[] = {"awk", "bash", "class", "jar", "jl",  "js",    "lua", "mjs", "mk",
                                         "php", "pl",   "pm",    "py",  "pyc", "pyz",   "r",   "rb",  "sed",
                                         "sh",  "so",   "tcl",   "whl", "zsh", "ipynb", NULL};

/* These run the command that follows their options, numbers and variables. */
static const char *const wrappers[] = {"exec", "env",  "nice", "nohup", "timeout", "time", "if",
                                       "then", "else", "do",   "while", "!",       "{",    NULL};
/* The first operand of these is a program. A version may follow the name. */
static const char *const interpreters[] = {".",    "source", "sh",   "bash",   "dash",    "ksh",   "zsh",  "awk",
                                           "gawk", "make",   "perl", "python", "pypy",    "ruby",  "node", "deno",
                                           "php",  "lua",    "java", "julia",  "Rscript", "tclsh", NULL};

enum word_place { AT_COMMAND, AT_SCRIPT, AT_ARGUMENT };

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

static enum word_place place_after(enum word_place place, const char *word) {
    if (place == AT_ARGUMENT || word[0] == '-') {
        return place;
    }
    if (place == AT_SCRIPT) {
        return AT_ARGUMENT;
    }
    if (is_among(word, interpreters)) {
        return AT_SCRIPT;
    }
    const bool is_variable = word[strcspn(word, "=/")] == '=';
    return is_variable || strspn(word, DIGITS) > 0 || is_among(word, wrappers) ? AT_COMMAND : AT_ARGUMENT;
}

static bool names_input(const char *word, const char *name) {
    const size_t size = strlen(name) - input_is_directory(name);
    static const char *const starts[] = {"./", "$PWD/", "${PWD}/", NULL};
    for (const char *const *start = starts; *start; start++) {
        if (starts_with(word, *start)) {
            word += strlen(*start);
        }
    }
    return strncmp(word, name, size) == 0 && (word[size] == '\0' || word[size] == '/');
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

static bool script_runs(const char *script, const char *name) {
    enum word_place place = AT_COMMAND;
    bool in_backquotes = false;
    for (const char *at = script; *at != '\0';) {
        char word[SHOAL_NAME_MAX + 1];
        const char *end = read_word(at, word);
        if (end == at) {
            place = place_after_separator(place, at, &in_backquotes);
            at += starts_with(at, ">&") ? strlen(">&") : 1;
            continue;
        }
        if (place != AT_ARGUMENT && names_input(word, name)) {
            return true;
        }
        place = place_after(place, word);
        at = end;
    }
    return false;
}

/* As in "sh -c" and "bash -ec", but not in "python -c". */
static bool takes_script(const char *interpreter, const char *option) {
    static const char *const shells[] = {"sh", "bash", "dash", "ksh", "zsh", NULL};
    return is_among(interpreter, shells) && option[0] == '-' && option[1] != '-' && strchr(option, 'c');
}

bool input_is_program(shoal_strings command, const char *name) {
    enum word_place place = AT_COMMAND;
    const char *interpreter = "";
    if (has_program_name(name)) {
        return true;
    }
    for (shoal_strings word = command; *word && place != AT_ARGUMENT; word++) {
        if (names_input(*word, name)) {
            return true;
        }
        if (word[1] && takes_script(interpreter, *word)) {
            return script_runs(word[1], name);
        }
        if (place == AT_COMMAND) {
            interpreter = *word;
        }
        place = place_after(place, *word);
    }
    return false;
}

/* Some disks make every file executable, so the mode of "today.csv" means nothing. */
bool input_listing_has_program(const struct input_listing *listing) {
    for (size_t i = 0; i < listing->count; i++) {
        const struct input_member *member = &listing->members[i];
        const bool is_executable = S_ISREG(member->mode) && (member->mode & S_IXUSR);
        if (has_program_name(member->path) || (is_executable && !strchr(base_name(member->path), '.'))) {
            return true;
        }
    }
    return false;
}
