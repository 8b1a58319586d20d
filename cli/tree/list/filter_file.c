/* Reads a file of patterns in the format of gitignore or rsync. An ambiguous line gets a rule for each reading. */
#include "cli/tree/list/filter_file.h"

#include <limits.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "node/base/clutter.h"
#include "node/text/text.h"

#define LINE_SIZE PATH_MAX
#define READING_SIZE (LINE_SIZE + 16) /* a reading is a few bytes longer than its line at most */
#define BRACES_MAX 8                  /* groups in one pattern */

struct filter_reader {
    struct filter *filter;
    const char *file;
    bool is_rsync;         /* a line starts with "- " or "+ " */
    bool has_plus;         /* one starts with "+ ", so the order of the lines matters as in rsync */
    const char *cause;     /* sticky: why the current line is refused */
    enum filter_kind kind; /* of the current line */
};

static void refuse(struct filter_reader *r, const char *cause) {
    if (!r->cause) {
        r->cause = cause;
    }
}

static bool ends_with(const char *text, const char *end) {
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

/* ---- from a pattern to its rules --------------------------------------------------------------------------------- */

static void add_rule(struct filter_reader *r, const char *pattern) {
    if (r->cause) {
        return;
    }
    const int rc = filter_add(r->filter, r->kind, pattern, r->file);
    if (rc == ERR_TOO_LARGE) {
        refuse(r, "there are too many patterns");
    } else if (rc == ERR_NOMEM) {
        refuse(r, err_text(rc));
    } else if (rc != 0) {
        refuse(r, "it matches nothing: give a path inside the tree, such as /build");
    }
}

/* Returns the first "**" that shares its path component with other characters. */
static const char *find_inner_stars(const char *pattern) {
    for (const char *at = pattern; (at = strstr(at, "**")) != NULL; at += 2) {
        const bool follows_name = at > pattern && at[-1] != '/';
        const bool precedes_name = at[2] != '/' && at[2] != '\0';
        if (follows_name || precedes_name) {
            return at;
        }
    }
    return NULL;
}

/* rsync(1), "Pattern matching rules": only a leading slash anchors a pattern, "**" also matches slashes inside a
 * component, and three stars as the last component stand for the directory and its content. */
static void add_rsync_pattern(struct filter_reader *r, const char *pattern) {
    char path[READING_SIZE], reading[2 * READING_SIZE];
    bool is_anchored = pattern[0] == '/' || starts_with(pattern, "./");
    int size = snprintf(path, sizeof(path), "%s%s", is_anchored || pattern[0] == '\0' ? "" : "**/", pattern);

    if (ends_with(path, "/***")) {
        (void)snprintf(reading, sizeof(reading), "%.*s", size - (int)strlen("***"), path);
        if (strcmp(reading, "/") != 0) {
            add_rule(r, reading);
        }
        path[size - 1] = '\0';
    }
    add_rule(r, path);

    const char *stars = find_inner_stars(path);
    if (stars && find_inner_stars(stars + strspn(stars, "*"))) {
        refuse(r, "'**' may be inside only one name: write '**' between slashes");
    } else if (stars) {
        (void)snprintf(reading, sizeof(reading), "%.*s*/**/*%s", (int)(stars - path), path, stars + 2);
        add_rule(r, reading);
    }
}

/* Writes the pattern with one alternative of each "{a,b}". `choice` counts through all combinations. Returns false
 * after the last one. */
static bool choose_alternatives(const char *pattern, size_t choice, char out[READING_SIZE]) {
    for (size_t groups = 0; *pattern != '\0';) {
        size_t size = 0;
        if (*pattern == '{') {
            size = strcspn(pattern + 1, "{}");
        }

        size_t count = 1;
        for (size_t i = 1; i <= size; i++) {
            if (pattern[i] == ',') {
                count++;
            }
        }
        if (count == 1 || pattern[size + 1] != '}' || groups == BRACES_MAX) {
            *out++ = *pattern++;
            continue;
        }

        groups++;
        const char *chosen = pattern + 1;
        for (size_t skipped = choice % count; skipped > 0; skipped--) {
            chosen = strchr(chosen, ',') + 1;
        }
        out = mempcpy(out, chosen, strcspn(chosen, ",}"));
        choice /= count;
        pattern += size + 2;
    }
    *out = '\0';
    return choice == 0;
}

/* Removes the blanks around the alternatives of "{a, b}". Returns false if there are none. */
static bool trim_alternatives(char *pattern) {
    char *to = pattern;
    const char *from = pattern;
    for (bool is_inside = false; *from != '\0'; from++) {
        is_inside = *from == '{' || (is_inside && *from != '}');
        const bool is_inner_blank = is_inside && *from == ' ';
        const bool is_padding = is_inner_blank && (strchr("{,", to[-1]) || strchr(",}", from[strspn(from, " ")]));
        if (!is_padding) {
            *to++ = *from;
        }
    }
    *to = '\0';
    return to < from;
}

/* A backslash that quotes no special character separates the components of a Windows path. */
static bool is_windows_path(const char *pattern) {
    for (const char *at = pattern; (at = strchr(at, '\\')) != NULL; at += 2) {
        if (at[1] == '\0' || !strchr("\\*?[]{}#! \"'", at[1])) {
            return true;
        }
    }
    return false;
}

static void add_pattern(struct filter_reader *r, char *pattern) {
    char reading[READING_SIZE];
    bool is_windows = is_windows_path(pattern) && !strchr(pattern, '/');
    for (char *at = pattern; is_windows && (at = strchr(at, '\\')) != NULL;) {
        *at = '/';
    }
    for (size_t choice = 0; !r->cause && choose_alternatives(pattern, choice, reading); choice++) {
        if (r->is_rsync) {
            add_rsync_pattern(r, reading);
        } else {
            add_rule(r, reading);
        }
    }
}

/* ---- from a line to its pattern ---------------------------------------------------------------------------------- */

/* Returns '-' or '+' for a rule of rsync, and otherwise 0. */
static char sign_of(char *line) {
    if (line[0] != '-' && line[0] != '+') {
        return '\0';
    }
    if (text_skip_blanks(line + 1) == line + 1) {
        return '\0';
    }
    return line[0];
}

/* The '#' of a name like "Track #1.mp3" starts no comment. */
static void cut_comment(char *text) {
    for (char *at = text; *at != '\0'; at++) {
        const char *next = text_skip_blanks(at);
        if (*at == '\\' && at[1] != '\0') {
            at++;
        } else if (next > at && next[0] == '#' && (next > at + 1 || next[1] < '0' || next[1] > '9')) {
            *at = '\0';
            return;
        }
    }
}

/* Returns the pattern without its quotes, its comment and the blanks around it. */
static char *find_pattern(char *text) {
    static const char *const quotes[][2] = {{"\"", "\""},         {"'", "'"},           {"`", "`"},
                                            {"\u201c", "\u201d"}, {"\u2018", "\u2019"}, {"\u201e", "\u201c"}};
    text = text_skip_blanks(text);
    for (size_t i = 0; i < COUNT_OF(quotes); i++) {
        if (!starts_with(text, quotes[i][0])) {
            continue;
        }
        char *end = strstr(text + strlen(quotes[i][0]), quotes[i][1]);
        if (end && strchr("#", *text_skip_blanks(end + strlen(quotes[i][1])))) {
            *end = '\0';
            return text + strlen(quotes[i][0]);
        }
    }

    cut_comment(text);
    if (ends_with(text, "\\ ")) {
        return text;
    }
    return text_trim(text);
}

char *filter_file_pattern(char *line) {
    line = text_skip_blanks(line);
    if (sign_of(line) != '\0') {
        line++;
    }
    return find_pattern(line);
}

static bool starts_with_word(const char *line, const char *const *words, size_t count) {
    size_t size = strcspn(line, " \t");
    for (size_t i = 0; i < count; i++) {
        if (line[size] != '\0' && strlen(words[i]) == size && starts_with(line, words[i])) {
            return true;
        }
    }
    return false;
}

/* The words of the second list can start a file name, so they count only among other rules of rsync. */
static bool is_unsupported_rule(const struct filter_reader *r, const char *line) {
    static const char *const certain[] = {".", ":", ".-", ":-", ".+", ":+", "-!", "+!", "-/", "+/", "dir-merge"};
    static const char *const likely[] = {"exclude", "include", "merge", "protect", "risk", "hide", "show", "P",
                                         "R",       "H",       "S",     "-s",      "-r",   "-p",   "+s",   "+r"};

    if (starts_with_word(line, certain, COUNT_OF(certain))) {
        return true;
    }
    return r->is_rsync && (starts_with_word(line, likely, COUNT_OF(likely)) || strstr(line, "{{"));
}

/* gitignore(5): trailing spaces are dropped unless a backslash quotes them, and '!' negates. */
static void add_literal(struct filter_reader *r, const char *line) {
    char pattern[LINE_SIZE];
    size_t size = strlen(line);
    while (size > 0 && line[size - 1] == ' ' && (size < 2 || line[size - 2] != '\\')) {
        size--;
    }
    bool negates = line[0] == '!';
    if (negates) {
        line++;
        size--;
    }
    (void)snprintf(pattern, sizeof(pattern), "%.*s", (int)size, line);
    /* If this is no valid pattern, the other readings decide whether the line is refused. */
    if (filter_add(r->filter, negates ? FILTER_INCLUDE : FILTER_EXCLUDE, pattern, r->file) == ERR_NOMEM) {
        refuse(r, err_text(ERR_NOMEM));
    }
}

static bool is_junk_line(const char *line) {
    char copy[LINE_SIZE];
    (void)snprintf(copy, sizeof(copy), "%s", line);
    return strcasecmp(find_pattern(copy), ":junk") == 0;
}

/* The locks of office programs are no junk: they are why a colleague gets a document read-only. */
static void add_junk(struct filter_reader *r) {
    static const char *const patterns[] = {/* swap files and backups of editors */
                                           ".*.sw[a-p]", ".*.kate-swp", "#*#", ".#*", "*~", ".goutputstream-*",
                                           /* partial downloads */
                                           "*.part", "*.partial", "*.crdownload", "*.opdownload", "*.download",
                                           /* temporary files of office programs */
                                           "*.tmp", "*.TMP", "*.sb-*-*",
                                           /* deleted files that are still open */
                                           ".fuse_hidden*", ".nfs[0-9a-f][0-9a-f][0-9a-f][0-9a-f]*"};
    const size_t first = r->filter->count;
    r->kind = FILTER_EXCLUDE;
    for (size_t i = 0; i < COUNT_OF(patterns); i++) {
        add_rule(r, patterns[i]);
    }
    for (size_t i = 0; clutter_pattern(i); i++) {
        add_rule(r, clutter_pattern(i));
    }
    for (size_t i = first; i < r->filter->count; i++) {
        r->filter->rules[i].is_junk = true;
    }
}

bool filter_file_add_junk(struct filter *filter, const char *file) {
    struct filter_reader r = {.filter = filter, .file = file};
    add_junk(&r);
    return !r.cause;
}

static void add_readings(struct filter_reader *r, const char *line) {
    char copy[LINE_SIZE];
    if ((size_t)snprintf(copy, sizeof(copy), "%s", line) >= sizeof(copy)) {
        refuse(r, "the line is too long: put one pattern on each line");
        return;
    }
    char *text = text_skip_blanks(copy);
    char sign = sign_of(text);
    if (text[0] == '\0' || text[0] == '#' || (text[0] == ';' && (r->is_rsync || text[1] == ' '))) {
        return;
    }

    if (is_junk_line(text)) {
        add_junk(r);
        return;
    }
    if (is_unsupported_rule(r, text)) {
        refuse(r, "this rule of rsync or rclone is not supported: write '- PATTERN' or '+ PATTERN'");
    } else if (text[0] == '!' && r->has_plus) {
        refuse(r, "'!' and '+ ' rules apply in opposite orders: use one kind in a file");
    }
    r->kind = text[0] == '!' || sign == '+' ? FILTER_INCLUDE : FILTER_EXCLUDE;
    if (starts_with(line, "! ")) { /* it excludes in borg, so it must not take a file back */
        add_literal(r, line);
        return;
    }

    bool is_plain = !r->is_rsync && text == copy;
    if (sign != '\0' || text[0] == '!') {
        text++;
    }

    char *pattern = find_pattern(text);
    const char *literal = line[0] == '!' ? line + 1 : line;
    is_plain = is_plain && strcmp(pattern, literal) == 0 && !strpbrk(pattern, "\\{");
    if (!is_plain && !(sign == '+' && strchr(line, '*'))) {
        add_literal(r, line);
    }
    add_pattern(r, pattern);
    if (trim_alternatives(pattern)) {
        add_pattern(r, pattern);
    }
}

static void add_line(struct filter_reader *r, char *line, size_t number) {
    struct filter *f = r->filter;
    const size_t first = f->count;
    add_readings(r, line);
    for (size_t i = first; i < f->count; i++) {
        struct filter_rule *rule = &f->rules[i];
        char *text = strdup(text_trim(line));
        if (!text) {
            refuse(r, err_text(ERR_NOMEM));
            return;
        }
        free(rule->text);
        rule->text = text;
        rule->line = number;
        rule->first_wins = r->has_plus;
    }
}

static char *next_line(char *line) {
    char *newline = strchr(line, '\n');
    return newline ? newline + 1 : NULL;
}

bool filter_file_add(struct filter *filter, const char *file, char *text, struct filter_file_error *ret_error) {
    struct filter_reader r = {.filter = filter, .file = file};
    for (char *line = text; line; line = next_line(line)) {
        char sign = sign_of(text_skip_blanks(line));
        r.is_rsync |= sign != '\0';
        r.has_plus |= sign == '+';
    }
    *ret_error = (struct filter_file_error){0};
    for (size_t number = 1; text; number++) {
        char *line = strsep(&text, "\n");
        r.cause = NULL;
        add_line(&r, line, number);
        if (r.cause && !ret_error->cause) {
            *ret_error = (struct filter_file_error){.line = number, .text = line, .cause = r.cause};
        }
    }
    return !ret_error->cause;
}

/* ---- patterns in another syntax ---------------------------------------------------------------------------------- */

static bool has_any_match(const char *text, const char *const *expressions, size_t count) {
    for (size_t i = 0; i < count; i++) {
        regex_t compiled;
        int rc = regcomp(&compiled, expressions[i], REG_EXTENDED | REG_NOSUB);
        if (rc != 0) {
            return true; /* Without memory, the doubt remains. */
        }
        rc = regexec(&compiled, text, 0, NULL, 0);
        regfree(&compiled);
        if (rc != REG_NOMATCH) {
            return true;
        }
    }
    return false;
}

const char *filter_file_doubt(const struct filter_rule *rule, const char *pattern) {
    static const char *const regular[] = {
        "^(syntax: *(rel)?re|(re|relre|regexp?|include|subinclude):)", /* Mercurial and borg */
        "^\\^|^[^*].*[$]$",                                            /* an anchor; "*.se$" is a usual glob */
        "[|]|[(][?]|[].)][+]",                                         /* alternatives, flags or a repetition */
        "\\\\[dwsS][+*{]|(^[^.*]|.[^.])\\\\[.]",                       /* a class, or a quoted dot inside */
    };
    static const char *const braces[] = {
        "(^|[^\\\\])[{][^,}]*[}]",    /* without a comma */
        "(^|[^\\\\])[{][^}]*([{]|$)", /* nested or unclosed */
        "^[a-z]{2,}:.*[{]",           /* after a style */
    };

    if (strstr(rule->text, "\ufffd")) {
        return "an editor has replaced a character that it could not decode: retype that character";
    }
    if (has_any_match(pattern, regular, COUNT_OF(regular))) {
        return "regular expressions and included files are not supported: write a pattern such as *.env";
    }
    if (has_any_match(pattern, braces, COUNT_OF(braces))) {
        return "write braces as in *.{a,b}, or put a backslash before a '{' that is part of the name";
    }
    return NULL;
}
