/* Warns of patterns without effect, and stops a transfer if one was probably meant to protect a file from it. */
#include "cli/tree/copy/filter_review.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <utf8proc.h>

#include "cli/tree/list/filter_file.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/system/libc.h"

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
    char *result;
    if (folded) {
        result = (char *)folded;
    } else {
        result = strdup(text);
    }
    CHECK(result);
    return result;
}

/* Whether the action removes or overwrites a file that exists. */
static bool destroys_file(const struct transfer *t, const struct plan_action *action) {
    if (action->entry->is_directory) {
        return false;
    }
    const bool copies = action->kind == ACTION_TRANSFER || action->kind == ACTION_LINK;
    return action->kind == ACTION_DELETE ||
           (copies && action->entry->counterpart && t->options->plan.direction == PLAN_RESTORE);
}

static void find_doomed(struct pattern_review *review) {
    const struct transfer *t = review->transfer;
    bool restores = t->options->plan.direction == PLAN_RESTORE;
    char *root;
    if (t->is_removal) {
        root = strndup(t->from, strlen(t->from) - 1);
    } else {
        root = realpath(restores ? t->to : t->from, NULL);
    }

    review->root_name = fold(root ? sys_base_name(root) : "", true);
    free(root);
    review->doomed = calloc(t->plan.count + 1, sizeof(*review->doomed));
    CHECK(review->doomed);
    for (size_t i = 0; i < t->plan.count; i++) {
        const struct plan_action *action = &t->plan.actions[i];
        if (destroys_file(t, action)) {
            review->doomed[review->doomed_count++] =
                (struct doomed_path){.entry = action->entry, .folded = fold(action->entry->path, true)};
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
    if (!has_name) {
        return;
    }
    const size_t size = (size_t)snprintf(reading, sizeof(reading), "%s%s", anchor, pattern);
    if (size < sizeof(reading)) {
        (void)filter_add(loose, FILTER_EXCLUDE, reading, NULL);
    }
}

/* The pattern may have a stray mark, be meant for any depth, or start outside the tree: "~/project/a". */
static void add_path_readings(const struct pattern_review *review, struct filter *loose, const char *pattern) {
    size_t root_size = strlen(review->root_name);
    add_reading(loose, pattern[0] == '/' ? "" : "**/", pattern);
    if (strspn(pattern, "-+") > 0) {
        add_reading(loose, "**/", pattern + strspn(pattern, "-+_"));
    }
    for (const char *at = pattern, *slash; (slash = strchr(at, '/')) != NULL; at = slash + 1) {
        bool is_root =
            root_size > 0 && (size_t)(slash - at) == root_size && strncasecmp(at, review->root_name, root_size) == 0;
        const bool starts_with_variable = at == pattern && strchr("~$%", at[0]);
        if (is_root || starts_with_variable) {
            add_reading(loose, "", slash);
        }
    }
}

/* Takes brackets as parts of a name, and backslashes as the separators of a path. */
static void remove_syntax(char *text) {
    char *to = text;
    for (const char *from = text; *from != '\0'; from++) {
        char before = (char)(to > text ? to[-1] : '\0');
        char c = *from;
        if (c == '\\') {
            c = '/';
        } else if (c == '[' || c == ']') {
            c = '?';
        }
        bool quotes_dot = *from == '\\' && from[1] == '.' && before == '*';
        if (!quotes_dot && !(c == '/' && before == '/')) {
            *to++ = c;
        }
    }
    *to = '\0';
}

/* These lines of widely used gitignore templates mean what gitignore(5) specifies. As lists or regular expressions,
 * they would resemble ordinary files. */
static bool is_known_name(const char *pattern) {
    static const char *const names[] = {"*.py,cover",
                                        "*.synctex(busy)",
                                        "*.synctex.gz(busy)",
                                        "Backup of *.doc*",
                                        "Desktop DB",
                                        "Desktop DF",
                                        "Network Trash Folder",
                                        "Temporary Items",
                                        ".*.aux",
                                        ".*.cfg",
                                        ".*.d",
                                        ".*.lb",
                                        ".*.swp"};

    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (strcmp(pattern, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* These readings are for folded paths. */
static void read_as_path(const struct pattern_review *review, struct filter *loose, const char *text) {
    char *folded = fold(text, true);
    const bool has_sign = strspn(folded, "-+!") == 1 && folded[1] == ' ';
    char *pattern = folded + (has_sign ? 2 : 0);
    add_reading(loose, "", pattern);
    bool may_be_suffix = strncmp(pattern, ".*", 2) == 0 || strncmp(pattern, "\\.", 2) == 0;
    if (may_be_suffix && !is_known_name(text)) {
        pattern[0] = '*'; /* as a regular expression, ".*env" or "\.env" means "*env" or "*.env" */
    }
    remove_syntax(pattern);
    add_path_readings(review, loose, pattern);
    free(folded);
}

/* Words keep their case, so that a line like "Saved Games" does not resemble a directory "games". */
static void read_as_words(const struct pattern_review *review, struct filter *loose, const char *text) {
    char *folded = fold(text, false);
    char *rest = folded;
    remove_syntax(folded);
    for (char *word; (word = strsep(&rest, WORD_SEPARATORS)) != NULL;) {
        size_t size = strlen(word);
        if (size > 0 && word[size - 1] == '$') {
            word[size - 1] = '\0';
        }
        add_path_readings(review, loose, word);
    }
    free(folded);
}

/* Skips a style of Mercurial or borg, such as "glob:" or "sh:". */
static const char *skip_style(const char *pattern) {
    size_t size = strspn(pattern, "abcdefghijklmnopqrstuvwxyz");
    if (size > 1 && pattern[size] == ':') {
        return pattern + size + 1 + strspn(pattern + size + 1, " ");
    }
    return pattern;
}

static bool any_applies(const struct filter_rule *rules, size_t count, const char *path) {
    for (size_t i = 0; i < count; i++) {
        if (filter_rule_applies(&rules[i], path)) {
            return true;
        }
    }
    return false;
}

/* Returns a path that the plan would destroy and that a loose reading of the unused pattern matches, or NULL. A path
 * that the pattern itself matches does not count, because another rule has taken it back on purpose. Paths are judged
 * as directories, so that "name/" is also reported for a file of that name. */
static const struct tree_entry *find_meant_path(const struct pattern_review *review, const struct filter_rule *rules,
                                                size_t count, const char **ret_remedy) {
    struct filter path = {0}, words = {0};
    const struct tree_entry *meant = NULL;
    char line[PATH_MAX];

    (void)snprintf(line, sizeof(line), "%s", rules->text);
    const char *pattern = filter_file_pattern(line);
    const char *unreadable = filter_file_doubt(rules, pattern);
    *ret_remedy = unreadable ? unreadable : "correct the pattern, or remove it";
    read_as_path(review, &path, rules->text);
    read_as_path(review, &path, pattern);
    read_as_path(review, &path, skip_style(pattern));
    if (!is_known_name(pattern)) {
        read_as_words(review, &words, skip_style(pattern));
    }

    for (size_t i = 0; i < review->doomed_count && !meant; i++) {
        const struct doomed_path *doomed = &review->doomed[i];
        bool is_near = unreadable || filter_judge(&path, doomed->folded, true) == FILTER_EXCLUDED ||
                       filter_judge(&words, doomed->entry->path, true) == FILTER_EXCLUDED;
        if (is_near && !any_applies(rules, count, doomed->entry->path)) {
            meant = doomed->entry;
        }
    }

    filter_release(&path);
    filter_release(&words);
    return meant;
}

/* ---- messages ---------------------------------------------------------------------------------------------------- */

static const char *label_of(const struct filter_rule *rule, char out[LABEL_SIZE]) {
    static const char *const options[] = {
        [FILTER_EXCLUDE] = "--exclude", [FILTER_INCLUDE] = "--include", [FILTER_ONLY] = "--only"};
    if (rule->file) {
        (void)snprintf(out, LABEL_SIZE, "%s:%zu: '%.256s'", rule->file, rule->line, rule->text);
    } else {
        (void)snprintf(out, LABEL_SIZE, "%s '%s'", options[rule->kind], rule->text);
    }
    return out;
}

/* `rules` are the readings of one option or line. The last one has the kind of the line. */
static bool review_unused(struct pattern_review *review, const struct filter_rule *rules, size_t count) {
    char label[LABEL_SIZE];
    const char *remedy = NULL;
    bool excludes = rules[count - 1].kind == FILTER_EXCLUDE || strncmp(rules->text, "! ", 2) == 0; /* as in borg */

    if (excludes && !review->doomed) {
        find_doomed(review);
    }

    const struct tree_entry *meant = NULL;
    if (excludes) {
        meant = find_meant_path(review, rules, count, &remedy);
    }
    if (meant) {
        cli_error("%s: nothing is changed: %s does not protect '%s', which would be deleted or overwritten; %s",
                  review->transfer->options->command, label_of(rules, label), meant->path, remedy);
    } else {
        cli_warning("%s had no effect: %s", label_of(rules, label),
                    rules->kind == FILTER_INCLUDE && !rules->file
                        ? "it only overrides a later --exclude; use --only to select files"
                        : "it matches no path that another rule has not decided; paths start at the top of the tree");
    }
    return !meant;
}

/* Stored names keep their case, so the same command would spare these files on Linux. */
static void warn_of_windows_readings(const struct transfer *t) {
    struct filter plain = filter_without_windows(&t->options->filter);
    const struct tree_entry *first = NULL;
    size_t count = 0;
    for (size_t i = 0; i < t->plan.count; i++) {
        const struct tree_entry *entry = t->plan.actions[i].entry;
        if (destroys_file(t, &t->plan.actions[i]) &&
            filter_judge(&plain, entry_stored_path(entry), false) != FILTER_TAKEN) {
            first = first ? first : entry;
            count++;
        }
    }
    free(plain.rules);
    if (first) {
        cli_warning("on Windows, patterns ignore case and take '\\' for '/', so %zu more %s deleted or overwritten, "
                    "such as '%s'; --dry-run lists all",
                    count, count == 1 ? "file is" : "files are", first->path);
    }
}

bool filter_review(const struct transfer *transfer) {
    const struct filter *f = &transfer->options->filter;
    struct pattern_review review = {.transfer = transfer};
    const struct filter_rule *hiding = filter_hiding_directories(f);
    char label[LABEL_SIZE];
    bool may_run = true;

    for (size_t first = 0, end = 0; first < f->count; first = end) {
        const struct filter_rule *rule = &f->rules[first];
        bool had_effect = false;
        do {
            had_effect |= f->rules[end++].had_effect;
        } while (rule->file && end < f->count && f->rules[end].file == rule->file && f->rules[end].line == rule->line);
        if (had_effect) {
            continue;
        }
        if (!review_unused(&review, rule, end - first)) {
            may_run = false;
        }
    }

    if (may_run && f->reads_as_windows) {
        warn_of_windows_readings(transfer);
    }
    if (hiding) {
        cli_warning("%s also excludes directories, as in rsync; put '+ */' before it to search them",
                    label_of(hiding, label));
    }
    if (f->count > 0 && !transfer->is_removal && transfer->plan.selected == 0) {
        cli_warning("the patterns select no file in %s", transfer->from);
    }
    for (size_t i = 0; i < review.doomed_count; i++) {
        free(review.doomed[i].folded);
    }
    free(review.doomed);
    free(review.root_name);
    return may_run;
}
