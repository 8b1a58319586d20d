/* See ignore_lines.h. */
#include "cli/tree/list/ignore_lines.h"

#include <ctype.h>
#include <limits.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/tree/plan/own_names.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "node/text/text.h"

#define JUNK_LINE ":junk"
#define QUOTED '_' /* stands for a quoted character or a bracket expression while a line is checked */
#define MATCHES_NOTHING "it matches nothing: give a path inside the tree, such as /build"
#define IS_REGULAR "regular expressions are not supported: write a pattern such as *.env"

static const char file_name[] = IGNORE_SHARED_PATH; /* A filter tells its files apart by this address. */

/* ---- mistakes ---------------------------------------------------------------------------------------------------- */

/* Git takes these for parts of a name, but their writer has another syntax in mind. A backslash makes them literal. */
static const struct foreign_syntax {
    const char *expression, *cause;
} foreign_syntaxes[] = {
    {"^[(][?][a-z][)]", "the flags of Syncthing are not supported: remove it, and write [Aa] for either case"},
    {"//|(^|/)\\.\\.?(/|$)|^(~|[$]HOME|%[A-Za-z]+%|[A-Za-z]:)/", MATCHES_NOTHING},
    {"^[A-Za-z]:_", MATCHES_NOTHING}, /* with a doubled backslash */
    {"[ \t]#([^0-9]|$)|[ \t][ \t]#", "a comment cannot follow a pattern: give it a line of its own"},
    {"^(\".*\"|'.*'|`.*`|\u201c.*\u201d|\u2018.*\u2019|\u201e.*\u201c)/?$", "quotes are part of the name: remove them"},
    {"^([-+][!/]?|[.:][-+]?|dir-merge)[ \t]", "the rules of rsync are not supported: write PATTERN or !PATTERN"},
    {"^syntax:|^(re|relre|regexp?|glob|sh|fm|pp|include|subinclude):",
     "styles are not supported: write only the pattern"},
    {"^\\^|^[^*].*[$]$|[|]|[(][?]|[.)][+]", IS_REGULAR},
    {"[{][^}]*,", "braces are not supported: give each alternative a line of its own"},
    {"\t|[,;] *[*]\\.|^[*]\\.[^ ]+ +[*]\\.", "a line can have only one pattern: give each a line of its own"},
    {"^[^*?]*[^*?/][*][*]+/|^[^*?]*/[^*?]*[^*?/][*][*]+$", "'**' must be a whole name: write * or /**/"},
    {"\ufffd", "an editor has replaced a character that it could not decode: retype that character"},
};

/* The expressions are compiled for the first line that may need them. */
struct line_checker {
    regex_t compiled[COUNT_OF(foreign_syntaxes)];
    bool is_compiled;
};

static void release_checker(struct line_checker *c) {
    for (size_t i = 0; c->is_compiled && i < COUNT_OF(c->compiled); i++) {
        regfree(&c->compiled[i]);
    }
}

static bool is_ordinary(const char *pattern) {
    for (const char *at = pattern; *at != '\0'; at++) {
        if (!(isascii(*at) && isalnum(*at)) && !strchr("/.*-_", *at)) {
            return false;
        }
    }
    return !strstr(pattern, "//") && !strstr(pattern, "**") && !strstr(pattern, "./");
}

static const char *find_foreign_syntax(struct line_checker *c, const char *pattern) {
    if (is_ordinary(pattern)) {
        return NULL;
    }
    for (size_t i = 0; !c->is_compiled && i < COUNT_OF(c->compiled); i++) {
        CHECK(regcomp(&c->compiled[i], foreign_syntaxes[i].expression, REG_EXTENDED | REG_NOSUB) == 0);
    }
    c->is_compiled = true;
    for (size_t i = 0; i < COUNT_OF(c->compiled); i++) {
        if (regexec(&c->compiled[i], pattern, 0, NULL, 0) != REG_NOMATCH) {
            return foreign_syntaxes[i].cause;
        }
    }
    return NULL;
}

/* Returns the last byte of a class such as "[:alpha:]", or NULL. */
static const char *end_of_class(const char *at) {
    static const char *const classes[] = {"[:alnum:]", "[:alpha:]", "[:blank:]", "[:cntrl:]",
                                          "[:digit:]", "[:graph:]", "[:lower:]", "[:print:]",
                                          "[:punct:]", "[:space:]", "[:upper:]", "[:xdigit:]"};
    for (size_t i = 0; i < COUNT_OF(classes); i++) {
        if (starts_with(at, classes[i])) {
            return at + strlen(classes[i]) - 1;
        }
    }
    return NULL;
}

/* Returns the closing bracket; or NULL if git and fnmatch(3) would not agree on the expression, or match nothing. */
static const char *end_of_brackets(const char *open) {
    const char *first = open + 1 + (open[1] == '!' || open[1] == '^'), *at = first;
    for (; *at != '\0' && *at != '/' && (*at != ']' || at == first); at++) {
        const bool is_range = *at == '-' && at > first && at[1] != ']';
        if (is_range && ((unsigned char)at[-1] > (unsigned char)at[1] || at[1] == '[' || at[1] == '\\')) {
            return NULL;
        }
        if (at[0] == '[' && at[1] != '\0' && strchr(":.=", at[1])) {
            at = end_of_class(at);
        } else if (at[0] == '\\' && at[1] != '\0' && at[1] != '/') {
            at++;
        }
        if (!at) {
            return NULL;
        }
    }
    return *at == ']' ? at : NULL;
}

/* A backslash before a character that needs none separates a Windows path, or belongs to a regular expression. */
static const char *check_backslash(const char *pattern, const char *at) {
    const bool follows_name = at > pattern && (!isascii(at[-1]) || isalnum(at[-1]));
    if (at[1] == '.' && strstr(pattern, ".*")) {
        return IS_REGULAR;
    }
    if (at[1] == '\0' || !isascii(at[1]) || isalnum(at[1]) || at[1] == '/' || (follows_name && strchr(".*_", at[1]))) {
        return "a backslash only quotes a special character: separate the names of a path with /";
    }
    return NULL;
}

/* Copies the pattern without its quoted characters and bracket expressions. Returns a mistake in those, or NULL. */
static const char *mask_literals(const char *pattern, char *out) {
    for (const char *at = pattern; *at != '\0'; at++) {
        const char *cause = *at == '\\' ? check_backslash(pattern, at) : NULL;
        if (cause) {
            return cause;
        }
        *out++ = (char)(*at == '\\' || *at == '[' ? QUOTED : *at);
        at = *at == '[' ? end_of_brackets(at) : at + (*at == '\\');
        if (!at) {
            return "the brackets are not valid: write them as in [a-z], or put a backslash before a literal [";
        }
    }
    *out = '\0';
    return NULL;
}

static const char *find_mistake(struct line_checker *c, const char *pattern) {
    char masked[PATH_MAX];
    if (strlen(pattern) >= sizeof(masked)) {
        return "the line is too long: put one pattern on each line";
    }
    if (strcasecmp(pattern, JUNK_LINE) == 0) {
        return "write the line as " JUNK_LINE;
    }
    const char *cause = mask_literals(pattern, masked);
    if (cause) {
        return cause;
    }
    const size_t size = strlen(masked);
    if (strlen(text_trim(masked)) != size) {
        return "a blank at its start or an invisible one at its end is part of the name: remove it";
    }
    return find_foreign_syntax(c, masked);
}

/* ---- rules ------------------------------------------------------------------------------------------------------- */

/* Git drops the spaces at the end, unless a backslash quotes them. */
static void cut_spaces(char *line) {
    char *end = line;
    for (char *at = line; *at != '\0'; at++) {
        const bool is_quote = at[0] == '\\' && at[1] != '\0';
        at += is_quote;
        end = is_quote || *at != ' ' ? at + 1 : end;
    }
    *end = '\0';
}

/* Git takes any run of stars between slashes for two. */
static void shorten_stars(char *pattern) {
    for (char *at = pattern; (at = strstr(at, "***")) != NULL;) {
        if (at == pattern || at[-1] == '/') {
            memmove(at, at + 1, strlen(at));
        } else {
            at++;
        }
    }
}

/* The line of Syncthing names one file, unlike a comment that begins with that word. */
static bool is_include(const char *line) {
    const char *name = after_prefix(line, "#include ");
    return name && (!strchr(name, ' ') || strstr(name, ".txt"));
}

/* An indented comment is a name to git, but none that a file has. */
static bool is_comment(char *line) {
    const char *text = text_skip_blanks(line);
    return text[0] == '\0' || (text[0] == '#' && !is_include(text));
}

static const char *add_line(struct line_checker *c, char *line, struct filter *out) {
    const bool takes_back = line[0] == '!';
    if (strcmp(line, JUNK_LINE) == 0) {
        return filter_file_add_junk(out, file_name) ? NULL : "there are too many patterns";
    }
    if (is_include(text_skip_blanks(line))) {
        return "included files are not supported: copy their patterns into this file";
    }
    const char *cause = find_mistake(c, line + takes_back);
    if (cause) {
        return cause;
    }
    shorten_stars(line + takes_back);
    const int rc = filter_add(out, takes_back ? FILTER_INCLUDE : FILTER_EXCLUDE, line + takes_back, file_name);
    if (rc == ERR_TOO_LARGE) {
        return "there are too many patterns";
    }
    return rc == 0 ? NULL : MATCHES_NOTHING;
}

/* Another machine may have stored the mistake, and release 0.9.0 reads it as a line of --exclude-from. */
static void add_probable_meaning(char *line, struct filter *out) {
    struct filter_file_error unused;
    if (!strchr("!+", text_skip_blanks(line)[0])) {
        (void)filter_file_add(out, file_name, line, &unused);
    }
}

/* Returns the last rule that ignores everything, unless a later one takes a path back; or NULL. */
static const struct filter_rule *find_final_catch_all(const struct filter *f) {
    for (size_t i = f->count; i-- > 0 && f->rules[i].kind == FILTER_EXCLUDE;) {
        if (filter_rule_matches_everything(&f->rules[i])) {
            return &f->rules[i];
        }
    }
    return NULL;
}

static bool takes_any_back(const struct filter *f) {
    for (size_t i = 0; i < f->count; i++) {
        if (f->rules[i].kind == FILTER_INCLUDE) {
            return true;
        }
    }
    return false;
}

static void note_mistake(struct filter_file_error *error, size_t line, const char *cause) {
    if (!error->cause) {
        *error = (struct filter_file_error){.line = line, .cause = cause};
    }
}

bool ignore_lines_compile(char *text, struct ignore_syntax syntax, struct filter *out,
                          struct filter_file_error *ret_error) {
    struct line_checker checker = {0};
    size_t patterns = 0;
    *ret_error = (struct filter_file_error){0};
    for (char *at = text; (at = strstr(at, "[\n]")) != NULL;) {
        at[1] = '\r'; /* The usual line for the icons of macOS has this byte, which the decoder takes for a line end. */
    }

    for (size_t number = 1; text; number++) {
        char *line = strsep(&text, "\n");
        const size_t first = out->count;
        cut_spaces(line);
        if (is_comment(line)) {
            continue;
        }
        if (syntax.is_shared && ++patterns > IGNORE_PATTERNS_MAX) {
            note_mistake(ret_error, number, "the file has more than 1,000 patterns: remove some");
        }
        const char *cause = add_line(&checker, line, out);
        if (cause) {
            note_mistake(ret_error, number, cause);
            add_probable_meaning(line, out);
        }
        for (size_t i = first; i < out->count; i++) {
            out->rules[i].line = number;
        }
    }
    release_checker(&checker);

    /* A subdirectory may ignore all of its content. */
    const bool may_ignore_all = !syntax.is_top && !takes_any_back(out);
    for (const struct filter_rule *all; !may_ignore_all && (all = find_final_catch_all(out)) != NULL;) {
        note_mistake(ret_error, all->line, "it ignores every file: put the lines with '!' after it, or remove it");
        filter_remove(out, (size_t)(all - out->rules));
    }
    return !ret_error->cause;
}

/* ---- literal paths ----------------------------------------------------------------------------------------------- */

static void quote(const char *path, bool quotes_all, char *out) {
    *out++ = '/';
    for (const char *at = path; *at != '\0'; at++) {
        const bool is_plain = isascii(*at) && (isalnum(*at) || strchr("/._", *at));
        if (isascii(*at) ? iscntrl(*at) : quotes_all) {
            *out++ = '?';
        } else if (*at == '*') {
            out = mempcpy(out, "[*]", strlen("[*]"));
        } else if (strchr("\\?[", *at) || (*at == ' ' && at[1] == '\0') || (quotes_all && !is_plain)) {
            *out++ = '\\';
            *out++ = *at;
        } else {
            *out++ = *at;
        }
    }
    *out = '\0';
}

char *ignore_lines_quote(const char *path) {
    struct line_checker checker = {0};
    struct text decoded;
    char *line = malloc(strlen(path) * strlen("[*]") + sizeof("/"));
    CHECK(line);
    quote(path, false, line);
    if (text_decode(line, strlen(line), TEXT_LINES, &decoded) != 0 || find_mistake(&checker, line)) {
        quote(path, true, line);
    }
    text_release(&decoded);
    release_checker(&checker);
    return line;
}
