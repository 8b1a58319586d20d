#include "cli/tree/filter_review.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <utf8proc.h>

#include "cli/tree/filter_file.h"
#include "crypto/check.h"

#define WORD_SEPARATORS " \t\n,;|=\"'`^#{}()"
#define LABEL_SIZE (PATH_MAX + 512)

/* A path that the plan deletes, or a local file that it overwrites. */
struct doomed_path {
    const struct tree_entry *entry;
    char *folded;
};

struct pattern_review {
    const struct transfer *transfer;
    struct doomed_path *doomed;
    size_t doomed_count;
    char *root_name; /* the last component of the local directory, folded */
};

/* Removes the differences that people overlook: invisible characters, and the kinds of spaces, dashes and quotes. With
 * `letters`, also case and accents. The caller frees the result. */
static char *fold(const char *text, bool letters) {
    utf8proc_uint8_t *folded = NULL;
    (void)utf8proc_map((const utf8proc_uint8_t *)text, 0, &folded,
                       UTF8PROC_NULLTERM | UTF8PROC_COMPOSE | UTF8PROC_COMPAT | UTF8PROC_IGNORE | UTF8PROC_LUMP |
                           UTF8PROC_STRIPCC | UTF8PROC_NLF2LF | (letters ? UTF8PROC_CASEFOLD | UTF8PROC_STRIPMARK : 0));
    char *result = folded ? (char *)folded : strdup(text);
    CHECK(result);
    return result;
}

static void find_doomed(struct pattern_review *v) {
    const struct transfer *t = v->transfer;
    bool restores = t->options->plan.direction == PLAN_RESTORE;
    char *root = realpath(restores ? t->to : t->from, NULL);
    v->root_name = fold(root ? basename(root) : "", true);
    free(root);
    v->doomed = calloc(t->plan.count + 1, sizeof(*v->doomed));
    CHECK(v->doomed);
    for (size_t i = 0; i < t->plan.count; i++) {
        const struct plan_action *a = &t->plan.actions[i];
        bool replaces = restores && (a->kind == ACTION_TRANSFER || a->kind == ACTION_LINK) && a->entry->counterpart;
        if (!a->entry->is_directory && (a->kind == ACTION_DELETE || replaces)) {
            v->doomed[v->doomed_count++] =
                (struct doomed_path){.entry = a->entry, .folded = fold(a->entry->path, true)};
        }
    }
}

/* ---- loose readings ---------------------------------------------------------------------------------------------- */

/* A fragment like "*" would match everything, and so shows nothing. */
static void add_reading(struct filter *loose, const char *anchor, const char *pattern) {
    char reading[PATH_MAX];
    bool has_name = false;
    for (const char *at = pattern; *at != '\0'; at++) {
        has_name |= !isascii(*at) || isalnum((unsigned char)*at);
    }
    if (has_name && (size_t)snprintf(reading, sizeof(reading), "%s%s", anchor, pattern) < sizeof(reading)) {
        (void)filter_add(loose, FILTER_EXCLUDE, reading, NULL);
    }
}

/* The pattern may have a stray mark, be meant for any depth, or start outside the tree: "~/project/a". */
static void add_path_readings(const struct pattern_review *v, struct filter *loose, const char *pattern) {
    size_t root_size = strlen(v->root_name);
    add_reading(loose, pattern[0] == '/' ? "" : "**/", pattern);
    if (strspn(pattern, "-+") > 0) {
        add_reading(loose, "**/", pattern + strspn(pattern, "-+_"));
    }
    for (const char *at = pattern, *slash; (slash = strchr(at, '/')) != NULL; at = slash + 1) {
        bool is_root =
            root_size > 0 && (size_t)(slash - at) == root_size && strncasecmp(at, v->root_name, root_size) == 0;
        if (is_root || (at == pattern && strchr("~$%", at[0]))) {
            add_reading(loose, "", slash);
        }
    }
}

/* Takes brackets as parts of a name, and backslashes as the separators of a path. */
static void remove_syntax(char *text) {
    char *to = text;
    for (const char *from = text; *from != '\0'; from++) {
        char before = (char)(to > text ? to[-1] : '\0');
        char c = (char)(*from == '\\' ? '/' : strchr("[]", *from) ? '?' : *from);
        bool quotes_dot = *from == '\\' && from[1] == '.' && before == '*';
        if (!quotes_dot && !(c == '/' && before == '/')) {
            *to++ = c;
        }
    }
    *to = '\0';
}

/* These readings are for folded paths. */
static void read_as_path(const struct pattern_review *v, struct filter *loose, const char *text) {
    char *folded = fold(text, true);
    char *pattern = folded + (strspn(folded, "-+") == 1 && folded[1] == ' ' ? 2 : 0);
    add_reading(loose, "", pattern);
    remove_syntax(pattern);
    add_path_readings(v, loose, pattern);
    free(folded);
}

/* These lines of widely used gitignore templates are single names. As lists, they would resemble ordinary files. */
static bool is_known_name(const char *pattern) {
    static const char *const names[] = {"*.py,cover",       "*.synctex(busy)", "*.synctex.gz(busy)",
                                        "Backup of *.doc*", "Desktop DB",      "Desktop DF"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(pattern, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Words keep their case, so that the usual line "Network Trash Folder" does not resemble a directory "network". */
static void read_as_words(const struct pattern_review *v, struct filter *loose, const char *text) {
    char *folded = fold(text, false), *rest = folded;
    remove_syntax(folded);
    for (char *word; (word = strsep(&rest, WORD_SEPARATORS)) != NULL;) {
        size_t size = strlen(word);
        if (size > 0 && word[size - 1] == '$') {
            word[size - 1] = '\0';
        }
        add_path_readings(v, loose, word);
    }
    free(folded);
}

static bool any_applies(const struct filter_rule *rules, size_t count, const char *path) {
    for (size_t i = 0; i < count; i++) {
        if (filter_rule_applies(&rules[i], path)) {
            return true;
        }
    }
    return false;
}

/* A path that the pattern does match was taken back by another rule, on purpose. Paths count as directories, so
 * that "name/" is doubtful for a file. */
static const struct tree_entry *find_meant_path(const struct pattern_review *v, const struct filter_rule *rules,
                                                size_t count) {
    struct filter path = {0}, words = {0};
    const struct tree_entry *meant = NULL;
    char line[PATH_MAX];
    (void)snprintf(line, sizeof(line), "%s", rules->text);
    const char *pattern = filter_file_pattern(line);
    read_as_path(v, &path, rules->text);
    read_as_path(v, &path, pattern);
    if (!is_known_name(pattern)) {
        read_as_words(v, &words, pattern);
    }
    for (size_t i = 0; i < v->doomed_count && !meant; i++) {
        const struct doomed_path *d = &v->doomed[i];
        bool is_near = rules->is_undecoded || filter_judge(&path, d->folded, true) == FILTER_EXCLUDED ||
                       filter_judge(&words, d->entry->path, true) == FILTER_EXCLUDED;
        meant = is_near && !any_applies(rules, count, d->entry->path) ? d->entry : NULL;
    }
    filter_release(&path);
    filter_release(&words);
    return meant;
}

/* ---- messages ---------------------------------------------------------------------------------------------------- */

static const char *label_of(const struct filter_rule *r, char out[LABEL_SIZE]) {
    static const char *const options[] = {
        [FILTER_EXCLUDE] = "--exclude", [FILTER_INCLUDE] = "--include", [FILTER_ONLY] = "--only"};
    if (r->file) {
        (void)snprintf(out, LABEL_SIZE, "%s:%zu: '%.256s'", r->file, r->line, r->text);
    } else {
        (void)snprintf(out, LABEL_SIZE, "%s '%s'", options[r->kind], r->text);
    }
    return out;
}

/* `rules` are the readings of one option or line. The last one has the kind of the line. */
static bool review_unused(struct pattern_review *v, const struct filter_rule *rules, size_t count) {
    char label[LABEL_SIZE];
    bool excludes = rules[count - 1].kind == FILTER_EXCLUDE;
    if (excludes && !v->doomed) {
        find_doomed(v);
    }
    const struct tree_entry *meant = excludes ? find_meant_path(v, rules, count) : NULL;
    if (meant) {
        cli_error("%s: nothing is changed: %s does not protect '%s', which would be deleted or overwritten; %s",
                  v->transfer->options->command, label_of(rules, label), meant->path,
                  rules->is_undecoded ? "the line is not valid UTF-8: correct it, and save the file as UTF-8"
                                      : "correct the pattern, or remove it");
    } else {
        cli_error("warning: %s had no effect: %s", label_of(rules, label),
                  rules->kind == FILTER_INCLUDE && !rules->file
                      ? "it only overrides a later --exclude; use --only to select files"
                      : "it matches no path that another rule has not decided; paths start at the top of the tree");
    }
    return !meant;
}

bool filter_review(const struct transfer *t) {
    const struct filter *f = &t->options->filter;
    struct pattern_review v = {.transfer = t};
    const struct filter_rule *hiding = filter_hiding_directories(f);
    char label[LABEL_SIZE];
    bool may_run = true;
    for (size_t first = 0, end = 0; first < f->count; first = end) {
        const struct filter_rule *r = &f->rules[first];
        bool had_effect = false;
        do {
            had_effect |= f->rules[end++].had_effect;
        } while (r->file && end < f->count && f->rules[end].file == r->file && f->rules[end].line == r->line);
        may_run &= had_effect || review_unused(&v, r, end - first);
    }
    if (hiding) {
        cli_error("warning: %s also excludes directories, as in rsync; put '+ */' before it to search them",
                  label_of(hiding, label));
    }
    if (f->count > 0 && t->plan.selected == 0) {
        cli_error("warning: the patterns select no file in %s", t->from);
    }
    for (size_t i = 0; i < v.doomed_count; i++) {
        free(v.doomed[i].folded);
    }
    free(v.doomed);
    free(v.root_name);
    return may_run;
}
