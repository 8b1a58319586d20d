/* See ignore_review.h. */
#include "cli/tree/copy/ignore_review.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utf8proc.h>

#include "cli/tree/plan/ignored.h"
#include "crypto/check.h"
#include "crypto/prefix.h"

#define AS_FILTER (UTF8PROC_STABLE | UTF8PROC_COMPOSE)
#define LOOSELY (AS_FILTER | UTF8PROC_COMPAT | UTF8PROC_IGNORE | UTF8PROC_LUMP | UTF8PROC_CASEFOLD)

struct ignore_doubt {
    const struct ignore_file *file;
    size_t line;
    const struct tree_entry *entry; /* NULL if there is no doubt */
};

/* The caller frees the result. A text that is not UTF-8 stays as it is. */
static char *fold(const char *text, utf8proc_option_t options) {
    utf8proc_uint8_t *folded = NULL;
    (void)utf8proc_map((const utf8proc_uint8_t *)text, 0, &folded, UTF8PROC_NULLTERM | options);
    char *result = folded ? (char *)folded : strdup(text);
    CHECK(result);
    return result;
}

/* ---- loose rules ------------------------------------------------------------------------------------------------- */

/* The caller frees the result. */
static char *pattern_of(const struct filter_rule *rule) {
    char *pattern = NULL;
    size_t size;
    FILE *out = open_memstream(&pattern, &size);
    CHECK(out);
    const char *component = rule->components;
    for (size_t i = 0; i < rule->count; i++, component += strlen(component) + 1) {
        fprintf(out, "/%s", component);
    }
    fputs(rule->directories_only ? "/" : "", out);
    CHECK(fclose(out) == 0);
    return pattern;
}

/* Brackets choose the case on purpose, as in "[A-Z]*". */
static void add_loose_rule(struct filter *loose, const struct filter_rule *rule) {
    char *pattern = pattern_of(rule), *folded = fold(pattern, LOOSELY);
    const bool is_exact = rule->kind == FILTER_EXCLUDE && (rule->is_junk || strchr(folded, '['));
    if (!is_exact && filter_add(loose, rule->kind, folded, rule->file) == 0) {
        loose->rules[loose->count - 1].line = rule->line;
        loose->rules[loose->count - 1].first_wins = rule->first_wins;
    }
    free(folded);
    free(pattern);
}

/* It has the exclusions without effect, and all lines that take a path back. */
static struct filter loosen(const struct filter *f) {
    struct filter loose = {0};
    for (size_t first = 0, end = 0; first < f->count; first = end) {
        bool had_effect = false;
        do {
            had_effect |= f->rules[end++].had_effect;
        } while (end < f->count && f->rules[end].line == f->rules[first].line);
        for (size_t i = first; i < end; i++) {
            if (!had_effect || f->rules[i].kind != FILTER_EXCLUDE) {
                add_loose_rule(&loose, &f->rules[i]);
            }
        }
    }
    return loose;
}

/* Returns the line that excludes the path, or 0. No earlier call may have found one. */
static size_t find_line(struct filter *loose, const char *path, bool is_directory) {
    char *folded = fold(path, LOOSELY);
    const bool is_excluded = filter_judge(loose, folded, is_directory) == FILTER_EXCLUDED;
    free(folded);
    for (size_t i = 0; is_excluded && i < loose->count; i++) {
        if (loose->rules[i].kind == FILTER_EXCLUDE && loose->rules[i].had_effect) {
            return loose->rules[i].line;
        }
    }
    return 0;
}

/* ---- the local tree ---------------------------------------------------------------------------------------------- */

struct exposed_path {
    const struct tree_entry *entry;
    char *path; /* owned; in the form of a filter's `directory` */
};

static struct ignore_doubt review_file(const struct ignore_file *file, const struct exposed_path *paths, size_t count) {
    struct filter loose = loosen(&file->filter);
    struct ignore_doubt doubt = {.file = file};
    for (size_t i = 0; loose.count > 0 && i < count && !doubt.entry; i++) {
        const char *below = after_prefix(paths[i].path, file->filter.directory);
        doubt.line = below ? find_line(&loose, below, paths[i].entry->is_directory) : 0;
        doubt.entry = doubt.line > 0 ? paths[i].entry : NULL;
    }
    filter_release(&loose);
    return doubt;
}

static bool stores(const struct transfer *t) {
    return t->options->plan.direction == PLAN_STORE;
}

/* Whether the run would store or delete this local entry. It also sets `had_effect` in the rules. */
static bool is_exposed(const struct transfer *t, const struct tree_entry *entry) {
    if (!plan_selects(t->filter, entry) || entry->state != ENTRY_PRESENT) {
        return false;
    }
    return stores(t) || !entries_find(&t->source, entry->path, entry->is_directory);
}

static struct ignore_doubt find_doubt(const struct transfer *t) {
    const bool deletes_locally = t->options->plan.direction == PLAN_RESTORE && t->options->plan.delete_extra;
    const struct tree_entries *local = stores(t) ? &t->source : &t->destination;
    struct ignore_doubt doubt = {0};
    if (!t->ignore.filter.next || (!stores(t) && !deletes_locally)) {
        return doubt;
    }

    struct exposed_path *paths = calloc(local->count + 1, sizeof(*paths));
    size_t count = 0;
    CHECK(paths);
    for (size_t i = 0; i < local->count; i++) {
        if (is_exposed(t, local->all[i])) {
            paths[count++] = (struct exposed_path){local->all[i], fold(entry_stored_path(local->all[i]), AS_FILTER)};
        }
    }
    for (const struct filter *f = t->ignore.filter.next; f && !doubt.entry; f = f->next) {
        doubt = review_file((const struct ignore_file *)f, paths, count);
    }

    for (size_t i = 0; i < count; i++) {
        free(paths[i].path);
    }
    free(paths);
    return doubt;
}

bool ignore_review_has_doubt(const struct transfer *t) {
    return find_doubt(t).entry != NULL;
}

int ignore_review_lines(const struct transfer *t) {
    const struct ignore_doubt doubt = find_doubt(t);
    if (!doubt.entry) {
        return CLI_DONE;
    }
    const char *root = doubt.file->is_of_target ? t->to : t->from;
    cli_error("%s: %s%s%s:%zu: it does not protect '%s', which differs in case or Unicode form; nothing is changed "
              "until you correct the line, add one with '!' to have that path %s, or give --no-ignore",
              t->options->command, root, root[strlen(root) - 1] == '/' ? "" : "/", doubt.file->path, doubt.line,
              doubt.entry->path, stores(t) ? "stored" : "deleted");
    return CLI_FAILED;
}
