/* See ignore_set.h. */
#include "cli/tree/plan/ignore_set.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <utf8proc.h>

#include "cli/tree/plan/own_names.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/prefix.h"
#include "node/system/libc.h"

#define LOOSELY \
    (UTF8PROC_STABLE | UTF8PROC_COMPOSE | UTF8PROC_COMPAT | UTF8PROC_IGNORE | UTF8PROC_LUMP | UTF8PROC_CASEFOLD)

bool ignore_is_rules_path(const char *path) {
    return strcmp(sys_base_name(path), IGNORE_SHARED_PATH) == 0;
}

/* ---- loose readings ---------------------------------------------------------------------------------------------- */

/* The caller frees the result. A text that is not UTF-8 stays as it is. */
static char *fold(const char *text) {
    utf8proc_uint8_t *folded = NULL;
    (void)utf8proc_map((const utf8proc_uint8_t *)text, 0, &folded, UTF8PROC_NULLTERM | LOOSELY);
    char *result = folded ? (char *)folded : strdup(text);
    CHECK(result);
    return result;
}

static void add_reading(struct filter *loose, const struct filter_rule *rule, const char *pattern) {
    char *folded = fold(pattern);
    if (filter_add(loose, rule->kind, folded, rule->file) == 0) {
        loose->rules[loose->count - 1].line = rule->line;
    }
    free(folded);
}

/* A user has copied a name such as "Tax [2024]". */
static void add_literal_reading(struct filter *loose, const struct filter_rule *rule) {
    char *quoted = calloc(2 * strlen(rule->text) + 1, 1), *end = quoted;
    CHECK(quoted);
    for (const char *at = rule->text; *at != '\0'; at++) {
        if (*at == '[') {
            *end++ = '\\';
        }
        *end++ = *at;
    }
    add_reading(loose, rule, quoted);
    free(quoted);
}

/* A user has written a list such as "Private, Tax". A part with a wildcard could match far too much, as in "*,v". */
static void add_listed_names(struct filter *loose, const struct filter_rule *rule) {
    if (!strpbrk(rule->text, ",;") || strpbrk(rule->text, "*?\\")) {
        return;
    }
    char *names = strdup(rule->text);
    CHECK(names);
    for (char *rest = names; rest;) {
        const char *name = strsep(&rest, ",;");
        add_reading(loose, rule, name + strspn(name, " "));
    }
    free(names);
}

/* A final slash selects directories, as "build/" does on purpose. A name such as "diary.txt/" is that of a file. */
static void add_file_reading(struct filter *loose, const struct filter_rule *rule) {
    const char *dot = strrchr(rule->text, '.');
    if (!rule->directories_only || strpbrk(rule->text, "*?") || !dot || dot == rule->text || dot[-1] == '/') {
        return;
    }
    char *name = strndup(rule->text, strlen(rule->text) - 1);
    CHECK(name);
    if (strchr(sys_base_name(name), '.')) {
        add_reading(loose, rule, name);
    }
    free(name);
}

/* Brackets choose the case on purpose, as in "[A-Z]*". A path may begin outside the tree, as in "/home/anna/ROOT/a". */
static void add_loose_rule(struct filter *loose, const struct filter_rule *rule, const char *root_name) {
    const size_t size = strlen(root_name);
    if (rule->kind == FILTER_EXCLUDE && rule->is_junk) {
        return;
    }
    if (rule->kind == FILTER_EXCLUDE && strchr(rule->text, '[')) {
        add_literal_reading(loose, rule);
        return;
    }
    if (rule->kind == FILTER_EXCLUDE) {
        add_listed_names(loose, rule);
        add_file_reading(loose, rule);
    }
    add_reading(loose, rule, rule->text);
    for (const char *at = rule->text, *slash; size > 0 && (slash = strchr(at, '/')) != NULL; at = slash + 1) {
        const bool is_root = (size_t)(slash - at) == size && starts_with(at, root_name);
        if (is_root && rule->kind == FILTER_EXCLUDE && slash[strspn(slash, "/*")] != '\0') {
            add_reading(loose, rule, slash);
        }
    }
}

/* ---- the files --------------------------------------------------------------------------------------------------- */

void ignore_set_link(struct ignore_set *set, struct ignore_file *file) {
    for (size_t i = 0; i < file->filter.count; i++) {
        add_loose_rule(&file->loose, &file->filter.rules[i], file->directory[0] == '\0' ? set->root_name : "");
    }
    filter_set_directory(&file->filter, file->directory);
    file->filter.next = set->head.next;
    set->head.next = &file->filter;
    set->count++;
    set->has_changed = true;
}

struct ignore_file *ignore_set_find(const struct ignore_set *set, const char *path, unsigned holders) {
    EACH_IGNORE_FILE(file, set) {
        if ((file->holders & holders) && (!path || strcmp(file->path, path) == 0)) {
            return file;
        }
    }
    return NULL;
}

void ignore_set_forget(struct ignore_set *set, const char *path, enum ignore_holder holder) {
    EACH_IGNORE_FILE(file, set) {
        if (!path || strcmp(file->path, path) == 0) {
            file->holders &= ~(unsigned)holder;
        }
    }
}

void ignore_set_sweep(struct ignore_set *set) {
    for (struct filter **link = &set->head.next; *link;) {
        struct ignore_file *file = (struct ignore_file *)*link;
        if (file->holders != 0) {
            link = &file->filter.next;
            continue;
        }
        *link = file->filter.next;
        filter_release(&file->filter);
        filter_release(&file->loose);
        buf_release(&file->bytes);
        free(file->path);
        free(file->directory);
        free(file->mistake);
        free(file);
        set->count--;
        set->has_changed = true;
    }
}

void ignore_set_release(struct ignore_set *set) {
    EACH_IGNORE_FILE(file, set) {
        file->holders = 0;
    }
    ignore_set_sweep(set);
}

static void move_file(struct filter **link, struct ignore_set *from, struct ignore_set *to) {
    struct filter *file = *link;
    *link = file->next;
    file->next = to->head.next;
    to->head.next = file;
    from->count--;
    to->count++;
}

bool ignore_set_split(struct ignore_set *set, bool (*selects)(void *ctx, const struct ignore_file *file), void *ctx,
                      struct ignore_set *out) {
    for (struct filter **link = &set->head.next; *link;) {
        if (selects(ctx, (const struct ignore_file *)*link)) {
            move_file(link, set, out);
        } else {
            link = &(*link)->next;
        }
    }
    return out->count > 0;
}

void ignore_set_join(struct ignore_set *set, struct ignore_set *part) {
    while (part->head.next) {
        move_file(&part->head.next, part, set);
    }
}

bool ignore_file_covers(const struct ignore_file *wider, const struct ignore_file *file) {
    const struct filter *rules = &file->filter;
    size_t found = 0;
    for (size_t i = 0; i < wider->filter.count; i++) {
        const struct filter_rule *rule = &wider->filter.rules[i],
                                 *next = found < rules->count ? &rules->rules[found] : NULL;
        if (next && rule->kind == next->kind && strcmp(rule->text, next->text) == 0) {
            found++;
        } else if (rule->kind != FILTER_EXCLUDE) {
            return false;
        }
    }
    return found == rules->count && !wider->mistake;
}

/* ---- paths ------------------------------------------------------------------------------------------------------- */

/* Returns the rest of a path below the file's directory, or NULL. */
static const char *path_below(const struct ignore_file *file, const char *path) {
    const char *rest = after_prefix(path, file->directory);
    if (!rest || rest == path) {
        return rest;
    }
    return rest[0] == '/' ? rest + 1 : NULL;
}

bool ignore_file_is_above(const struct ignore_file *file, const char *path) {
    return path_below(file, path) != NULL;
}

static const struct filter_rule *find_line(const struct ignore_file *file, const char *path, bool is_directory) {
    const char *below = path_below(file, path);
    return below ? filter_last_match(&file->filter, below, is_directory) : NULL;
}

bool ignore_is_shared_rule(const struct filter *filter, const char *path) {
    for (const struct filter *f = filter->next ? filter->next->next : NULL; f; f = f->next) {
        struct filter alone = *f;
        alone.next = NULL;
        const bool is_shared = ignore_is_rules_path(((const struct ignore_file *)f)->path);
        if (is_shared && filter_judge(&(struct filter){.next = &alone}, path, false) != FILTER_TAKEN) {
            return true;
        }
    }
    return false;
}

bool ignore_set_is_junk(const struct ignore_set *set, const char *path) {
    bool is_junk = false;
    EACH_IGNORE_FILE(file, set) {
        const char *below = path_below(file, path);
        for (size_t i = 0; below && i < file->filter.count; i++) {
            const struct filter_rule *rule = &file->filter.rules[i];
            const bool applies = rule->kind == FILTER_EXCLUDE && filter_rule_applies(rule, below);
            if (applies && !rule->is_junk) {
                return false;
            }
            is_junk |= applies;
        }
    }
    return is_junk;
}

/* Notepad and TextEdit add an extension, which the desktop hides. */
static bool resembles_rules(const char *name) {
    static const char *const stems[] = {"shoalignore", "shoal-ignore", "shoal_ignore", "shoal.ignore"};
    const char *stem = name + (name[0] == '.');
    for (size_t i = 0; i < COUNT_OF(stems); i++) {
        if (strncasecmp(stem, stems[i], strlen(stems[i])) == 0) {
            const char *rest = stem + strlen(stems[i]);
            return rest[strspn(rest, ". ")] == '\0' || strcasecmp(rest, ".txt") == 0 || strcasecmp(rest, ".rtf") == 0;
        }
    }
    return false;
}

/* A tree that is only copied may still belong to Syncthing, so that name counts only where the rules are shared. */
const char *ignore_set_why_misnamed(const struct ignore_set *set, const char *path) {
    const bool is_of_syncthing = set->spares_rules && strcmp(sys_base_name(path), ".stignore") == 0;
    if (!is_of_syncthing && (!resembles_rules(sys_base_name(path)) || ignore_is_rules_path(path))) {
        return NULL;
    }
    EACH_IGNORE_FILE(file, set) {
        if (find_line(file, path, false)) {
            return NULL;
        }
    }
    if (is_of_syncthing) {
        return "Shoal does not obey this file; copy its patterns to " IGNORE_SHARED_PATH ", and add the line .stignore";
    }
    return "it has no effect under this name; rename it to " IGNORE_SHARED_PATH ", or move its lines there";
}

/* ---- doubts ------------------------------------------------------------------------------------------------------ */

static bool has_had_effect(const struct ignore_file *file, size_t line) {
    for (size_t i = 0; i < file->filter.count; i++) {
        if (file->filter.rules[i].line == line && file->filter.rules[i].had_effect) {
            return true;
        }
    }
    return false;
}

/* Returns a line without effect whose loose reading ignores the path or a directory above it, or 0. */
static size_t find_near_miss(const struct ignore_file *file, const char *below, bool is_directory) {
    char *folded = fold(below);
    size_t line = 0;
    for (char *slash = folded; slash && line == 0; is_directory = true) {
        const struct filter_rule *rule = filter_last_match(&file->loose, folded, is_directory);
        if (rule && rule->kind == FILTER_EXCLUDE && !has_had_effect(file, rule->line)) {
            line = rule->line;
        }
        slash = strrchr(folded, '/');
        if (slash) {
            *slash = '\0';
        }
    }
    free(folded);
    return line;
}

/* Git would obey such a line. Here, any writer of a subdirectory could then uncover the paths of an outer file. */
static bool find_overruled_line(const struct ignore_set *set, const struct ignore_file *outer, const char *path,
                                bool is_directory, struct ignore_doubt *out) {
    EACH_IGNORE_FILE(file, set) {
        const bool is_inner = ignore_is_rules_path(outer->path) && strlen(file->directory) > strlen(outer->directory);
        const struct filter_rule *rule = is_inner ? find_line(file, path, is_directory) : NULL;
        if (rule && rule->kind == FILTER_INCLUDE && rule->line > 0) {
            *out = (struct ignore_doubt){file, rule->line, true};
            return true;
        }
    }
    return false;
}

bool ignore_set_doubts(const struct ignore_set *set, const char *path, bool is_directory, struct ignore_doubt *out) {
    EACH_IGNORE_FILE(file, set) {
        const struct filter_rule *rule = find_line(file, path, is_directory);
        if (rule && rule->kind == FILTER_EXCLUDE) {
            return find_overruled_line(set, file, path, is_directory, out);
        }
    }
    EACH_IGNORE_FILE(file, set) {
        const char *below = path_below(file, path);
        const size_t line = below && file->loose.count > 0 ? find_near_miss(file, below, is_directory) : 0;
        if (line > 0) {
            *out = (struct ignore_doubt){file, line, false};
            return true;
        }
    }
    return false;
}

bool ignore_doubt_remains(const struct ignore_doubt *doubt) {
    return doubt->takes_back || !has_had_effect(doubt->file, doubt->line);
}

void ignore_doubt_describe(const struct ignore_doubt *doubt, const char *path, char out[IGNORE_MESSAGE_SIZE]) {
    if (doubt->takes_back) {
        (void)snprintf(out, IGNORE_MESSAGE_SIZE,
                       "%s:%zu: it cannot take '%s' back from the rules of a directory above; move the line there",
                       doubt->file->path, doubt->line, path);
        return;
    }
    (void)snprintf(out, IGNORE_MESSAGE_SIZE,
                   "%s:%zu: it does not protect '%s'; give that path a line in its exact spelling, with a backslash "
                   "before any [, or one that starts with '!' if it is not private",
                   doubt->file->path, doubt->line, path);
}
