/* Compiles the patterns of --exclude, --include and --only, and judges paths by them. */
#include "cli/tree/plan/filter.h"

#include <ctype.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utf8proc.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define ANY_DEPTH "**"
#define UTF8_SIZE_MAX 4

static bool is_ascii(const char *text) {
    while (*text != '\0' && isascii(*text)) {
        text++;
    }
    return *text == '\0';
}

/* As utf8proc_map, but without an allocation. `out` ends up with UTF-8. Returns its size, or a negative number. */
static utf8proc_ssize_t compose(const char *text, size_t size, utf8proc_int32_t out[PATH_MAX + 1]) {
    const utf8proc_option_t options = UTF8PROC_STABLE | UTF8PROC_COMPOSE;
    const utf8proc_ssize_t count =
        utf8proc_decompose((const utf8proc_uint8_t *)text, (utf8proc_ssize_t)size, out, PATH_MAX, options);
    if (count < 0 || count > PATH_MAX) {
        return -1;
    }
    return utf8proc_reencode(out, count, options);
}

/* Returns the path in NFC, in `out` if necessary. macOS decomposes names, and keyboards compose them. A component that
 * is not UTF-8 stays as it is, and so does a path that would not fit. */
static const char *normalize(const char *path, char out[PATH_MAX]) {
    if (is_ascii(path)) {
        return path;
    }

    size_t used = 0;
    for (const char *at = path; used < PATH_MAX; at++) {
        size_t size = strcspn(at, "/");
        utf8proc_int32_t name[PATH_MAX + 1];
        const utf8proc_ssize_t composed = compose(at, size, name);
        used += (size_t)snprintf(out + used, PATH_MAX - used, "%.*s%.1s", composed >= 0 ? (int)composed : (int)size,
                                 composed >= 0 ? (const char *)name : at, at + size);
        at += size;
        if (*at == '\0') {
            break;
        }
    }
    return used < PATH_MAX ? out : path;
}

static void add_component(struct filter_rule *rule, size_t *used, const char *text, size_t size) {
    memcpy(rule->components + *used, text, size);
    rule->components[*used + size] = '\0';
    *used += size + 1;
    rule->count++;
}

/* A pattern without an inner slash matches at any depth. A final "**" needs at least one component. */
static int compile(struct filter_rule *rule, const char *pattern) {
    size_t size = strlen(pattern), used = 0;
    while (size > 0 && pattern[size - 1] == '/') {
        size--;
        rule->directories_only = true;
    }

    const char *end = pattern + size;
    if (!memchr(pattern, '/', size)) {
        add_component(rule, &used, ANY_DEPTH, strlen(ANY_DEPTH));
    } else if (pattern[0] == '/') {
        pattern += 1;
    } else if (strncmp(pattern, "./", 2) == 0) {
        pattern += 2;
    }

    for (const char *at = pattern; at <= end; at += size + 1) {
        size = strcspn(at, "/");
        const bool is_empty_or_dots = size <= 2 && strspn(at, ".") == size;
        if (is_empty_or_dots) {
            return ERR_INVALID;
        }
        add_component(rule, &used, at, size);
        if (at + size == end && size == strlen(ANY_DEPTH) && memcmp(at, ANY_DEPTH, size) == 0) {
            add_component(rule, &used, "*", 1);
        }
    }
    return rule->count <= FILTER_COMPONENTS_MAX ? 0 : ERR_INVALID;
}

/* Writes the lower case of each character. Bytes that are not UTF-8 stay, and so does a text that would not fit. */
static const char *fold_case(const char *text, size_t size, char out[PATH_MAX]) {
    utf8proc_uint8_t *to = (utf8proc_uint8_t *)out;
    for (size_t at = 0; at < size;) {
        utf8proc_int32_t character;
        if ((char *)to + UTF8_SIZE_MAX >= out + PATH_MAX) {
            (void)snprintf(out, PATH_MAX, "%.*s", (int)size, text);
            return out;
        }
        const utf8proc_ssize_t taken =
            utf8proc_iterate((const utf8proc_uint8_t *)text + at, (utf8proc_ssize_t)(size - at), &character);
        if (taken > 0) {
            to += utf8proc_encode_char(utf8proc_tolower(utf8proc_toupper(character)), to);
            at += (size_t)taken;
        } else {
            *to++ = (utf8proc_uint8_t)text[at++];
        }
    }
    *to = '\0';
    return out;
}

static bool has_backslash_before_letter(const char *pattern) {
    for (const char *at = pattern; (at = strchr(at, '\\')) != NULL && at[1] != '\0'; at += 2) {
        if (!isascii(at[1]) || isalnum(at[1])) {
            return true;
        }
    }
    return false;
}

/* A drive or a share is outside every tree. */
static bool has_windows_root(const char *pattern) {
    const bool has_drive =
        isascii(pattern[0]) && isalpha(pattern[0]) && pattern[1] == ':' && strspn(pattern + 2, "/\\") > 0;
    return has_drive || strncmp(pattern, "\\\\", 2) == 0;
}

/* cmd passes single quotes on to the program. A backslash still quotes a bracket if that is closed in the same way. */
static void spell_for_windows(const char *pattern, char out[PATH_MAX]) {
    size_t size = strlen(pattern);
    if (size > 2 && pattern[0] == '\'' && pattern[size - 1] == '\'') {
        pattern++;
        size -= 2;
    }
    (void)fold_case(pattern, size, out);
    const bool quotes_brackets = strstr(out, "\\]") != NULL;
    char *to = out;
    for (const char *from = out; *from != '\0'; from++) {
        const bool is_quote = quotes_brackets && (from[1] == '[' || from[1] == ']');
        if (*from != '\\' || is_quote) {
            *to++ = *from;
        } else if (to == out || to[-1] != '/') {
            *to++ = '/';
        }
    }
    *to = '\0';
}

static void release_reading(struct filter_rule *rule) {
    free(rule->components);
    if (rule->utf8) {
        freelocale(rule->utf8);
    }
}

static void release_rule(struct filter_rule *rule) {
    if (rule->windows) {
        release_reading(rule->windows);
    }
    free(rule->windows);
    release_reading(rule);
    free(rule->text);
}

static int init_reading(struct filter_rule *rule, const char *pattern) {
    rule->components = malloc(strlen(pattern) + sizeof("**/*/"));
    if (!rule->components) {
        return ERR_NOMEM;
    }
    if (strpbrk(pattern, "?[")) {
        rule->utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    }
    return compile(rule, pattern);
}

/* By custom, *.* selects every file. */
static int add_windows_reading(struct filter_rule *rule, const char *pattern) {
    char spelled[PATH_MAX];
    if (has_windows_root(pattern)) {
        return ERR_INVALID;
    }
    spell_for_windows(pattern, spelled);
    rule->is_windows_only = has_backslash_before_letter(pattern);
    rule->windows = calloc(1, sizeof(*rule));
    if (!rule->windows) {
        return ERR_NOMEM;
    }
    const bool selects_all = rule->kind == FILTER_ONLY && strcmp(spelled, "*.*") == 0;
    const int rc = init_reading(rule->windows, selects_all ? "*" : spelled);
    if (rc != ERR_INVALID || rule->is_windows_only) {
        return rc;
    }
    release_reading(rule->windows);
    free(rule->windows);
    rule->windows = NULL;
    return 0;
}

int filter_add(struct filter *f, enum filter_kind kind, const char *pattern, const char *file) {
    if (f->count == FILTER_RULES_MAX) {
        return ERR_TOO_LARGE;
    }

    struct filter_rule *rules = reallocarray(f->rules, f->count + 1, sizeof(*rules));
    if (!rules) {
        return ERR_NOMEM;
    }
    f->rules = rules;

    struct filter_rule rule = {.kind = kind, .file = file, .text = strdup(pattern)};
    if (!rule.text) {
        return ERR_NOMEM;
    }
    char normal[PATH_MAX];
    pattern = normalize(pattern, normal);
    int rc = init_reading(&rule, pattern);
    if (rc == 0 && f->reads_as_windows) {
        rc = add_windows_reading(&rule, pattern);
    }
    if (rc != 0) {
        release_rule(&rule);
        return rc;
    }
    f->rules[f->count++] = rule;
    return 0;
}

void filter_set_directory(struct filter *f, const char *path) {
    char normal[PATH_MAX];
    CHECK(asprintf(&f->directory, "%s%s", normalize(path, normal), path[0] != '\0' ? "/" : "") >= 0);
}

void filter_release(struct filter *f) {
    free(f->directory);
    for (size_t i = 0; i < f->count; i++) {
        release_rule(&f->rules[i]);
    }
    free(f->rules);
    *f = (struct filter){0};
}

void filter_remove(struct filter *f, size_t index) {
    release_rule(&f->rules[index]);
    memmove(&f->rules[index], &f->rules[index + 1], (--f->count - index) * sizeof(*f->rules));
}

struct filter filter_without_windows(const struct filter *f) {
    struct filter plain = *f;
    plain.rules = calloc(f->count + 1, sizeof(*plain.rules));
    CHECK(plain.rules);
    for (size_t i = 0; i < f->count; i++) {
        plain.rules[i] = f->rules[i];
        plain.rules[i].windows = NULL;
    }
    return plain;
}

/* ---- matching ---------------------------------------------------------------------------------------------------- */

/* The pattern runs as an automaton over path components, so no number of "**" makes it backtrack. State i means that
 * the first i components of the pattern have matched. */
struct pattern_states {
    bool at[FILTER_COMPONENTS_MAX + 1];
};

/* Bytes are compared first, because a local name need not be UTF-8. */
static bool name_matches(const struct filter_rule *rule, const char *component, const char *name) {
    bool matches = fnmatch(component, name, 0) == 0;
    if (!matches && rule->utf8 && !is_ascii(name)) {
        locale_t before = uselocale(rule->utf8);
        matches = fnmatch(component, name, 0) == 0;
        (void)uselocale(before);
    }
    return matches;
}

/* Advances the automaton by one path component. A NULL name sets the initial states: 0, and those after leading
 * "**". */
static void advance(const struct filter_rule *rule, struct pattern_states *states, const char *name) {
    struct pattern_states next = {.at = {name == NULL}};
    const char *component = rule->components;
    for (size_t i = 0; i < rule->count; i++, component += strlen(component) + 1) {
        if (strcmp(component, ANY_DEPTH) == 0) {
            next.at[i] |= states->at[i];
            next.at[i + 1] |= next.at[i];
        } else if (name && states->at[i] && name_matches(rule, component, name)) {
            next.at[i + 1] = true;
        }
    }
    *states = next;
}

struct pattern_match {
    bool exactly;    /* the path itself */
    bool applies;    /* the path or a directory above it */
    bool may_follow; /* a path below it could match */
};

static struct pattern_match match_reading(const struct filter_rule *rule, const char *path, size_t size,
                                          bool is_directory) {
    struct pattern_states states = {0};
    struct pattern_match result = {0};
    char name[PATH_MAX];

    advance(rule, &states, NULL);
    for (size_t at = 0; at < size;) {
        size_t length = strcspn(path + at, "/");
        size_t copied = MIN(length, sizeof(name) - 1);
        memcpy(name, path + at, copied);
        name[copied] = '\0';
        at += length + 1;
        advance(rule, &states, name);
        const bool has_right_kind = at < size || is_directory || !rule->directories_only;
        result.exactly = states.at[rule->count] && has_right_kind;
        result.applies |= result.exactly;
    }

    for (size_t i = 0; i < rule->count; i++) {
        result.may_follow |= states.at[i];
    }
    return result;
}

static struct pattern_match match(const struct filter_rule *rule, const char *path, size_t size, bool is_directory) {
    char folded[PATH_MAX];
    if (!rule->windows) {
        return match_reading(rule, path, size, is_directory);
    }
    (void)fold_case(path, size, folded);
    struct pattern_match result = match_reading(rule->windows, folded, strlen(folded), is_directory);
    if (!rule->is_windows_only) {
        const struct pattern_match first = match_reading(rule, path, size, is_directory);
        result.exactly |= first.exactly;
        result.applies |= first.applies;
        result.may_follow |= first.may_follow;
    }
    return result;
}

/* Most lines of a file are a name at any depth, which needs no automaton. `name` is the last component of the path. */
static bool matches_exactly(const struct filter_rule *rule, const char *path, size_t size, const char *name,
                            bool is_directory) {
    if (rule->count != 2 || rule->windows || strcmp(rule->components, ANY_DEPTH) != 0) {
        return match(rule, path, size, is_directory).exactly;
    }
    return (is_directory || !rule->directories_only) && name_matches(rule, rule->components + sizeof(ANY_DEPTH), name);
}

/* All rules from one file count as one option. */
static size_t end_of_option(const struct filter *f, size_t first) {
    size_t end = first + 1;
    while (f->rules[first].file && end < f->count && f->rules[end].file == f->rules[first].file) {
        end++;
    }
    return end;
}

/* Judges each directory on the path from the top, because no line takes back a file below an excluded one. */
static bool file_excludes(const struct filter *f, size_t first, const char *path, bool is_directory) {
    size_t end = end_of_option(f, first);
    size_t total = strlen(path);

    for (size_t size = 0; size < total;) {
        const size_t start = size + (size > 0);
        char name[PATH_MAX];
        size += 1 + strcspn(path + size + 1, "/");
        (void)snprintf(name, sizeof(name), "%.*s", (int)(size - start), path + start);
        struct filter_rule *decisive = NULL;
        for (size_t i = 0; i < end - first && !decisive; i++) {
            struct filter_rule *rule = &f->rules[f->rules[first].first_wins ? first + i : end - 1 - i];
            if (matches_exactly(rule, path, size, name, size < total || is_directory)) {
                decisive = rule;
            }
        }
        if (decisive) {
            decisive->had_effect = true;
        }
        if (decisive && decisive->kind == FILTER_EXCLUDE) {
            return true;
        }
    }
    return false;
}

static bool option_excludes(const struct filter *f, size_t first, const char *path, bool is_directory) {
    const struct filter_rule *rule = &f->rules[first];
    if (rule->file) {
        return file_excludes(f, first, path, is_directory);
    }
    return rule->kind == FILTER_EXCLUDE && match(rule, path, strlen(path), is_directory).applies;
}

static bool next_excludes(const struct filter *f, const char *path, bool is_directory) {
    for (f = f->next; f; f = f->next) {
        const size_t size = f->count > 0 ? strlen(f->directory) : 0;
        if (f->count > 0 && strncmp(path, f->directory, size) == 0 && file_excludes(f, 0, path + size, is_directory)) {
            return true;
        }
    }
    return false;
}

static bool has_any_rule(const struct filter *f) {
    while (f && f->count == 0) {
        f = f->next;
    }
    return f != NULL;
}

static bool is_include_option(const struct filter_rule *rule) {
    return rule->kind == FILTER_INCLUDE && !rule->file;
}

static bool rules_exclude(struct filter *f, const char *path, bool is_directory) {
    struct filter_rule *include = NULL;
    for (size_t i = 0; i < f->count; i = end_of_option(f, i)) {
        struct filter_rule *rule = &f->rules[i];
        if (!include && is_include_option(rule) && match(rule, path, strlen(path), is_directory).applies) {
            include = rule;
        } else if (option_excludes(f, i, path, is_directory)) {
            if (include) {
                include->had_effect = true;
                return false;
            }
            if (!rule->file) { /* a file marks its own lines */
                rule->had_effect = true;
            }
            return true;
        }
    }
    return false;
}

enum filter_verdict filter_judge(struct filter *f, const char *path, bool is_directory) {
    bool has_only = false, selected = false;
    char normal[PATH_MAX];
    if (path[0] == '\0' || !has_any_rule(f)) {
        return FILTER_TAKEN;
    }
    path = normalize(path, normal);
    if (rules_exclude(f, path, is_directory) || next_excludes(f, path, is_directory)) {
        return FILTER_EXCLUDED;
    }

    for (size_t i = 0; i < f->count; i++) {
        struct filter_rule *rule = &f->rules[i];
        has_only |= rule->kind == FILTER_ONLY;
        if (rule->kind == FILTER_ONLY && match(rule, path, strlen(path), is_directory).applies) {
            rule->had_effect = true;
            selected = true;
        }
    }
    return !has_only || selected ? FILTER_TAKEN : FILTER_UNSELECTED;
}

bool filter_is_empty(const struct filter *f) {
    return !has_any_rule(f) && !f->has_bounds;
}

static bool is_within(struct filter_range range, uint64_t value) {
    return value >= range.least && value <= range.most;
}

bool filter_within_bounds(const struct filter *f, uint64_t size_bytes, uint64_t stored_ms) {
    const uint64_t age_ms = f->now_ms - MIN(stored_ms, f->now_ms);
    return !f->has_bounds || (is_within(f->size_bytes, size_bytes) && is_within(f->age_ms, age_ms));
}

bool filter_rule_applies(const struct filter_rule *rule, const char *path) {
    char normal[PATH_MAX];
    path = normalize(path, normal);
    return match(rule, path, strlen(path), false).applies;
}

const struct filter_rule *filter_last_match(const struct filter *f, const char *path, bool is_directory) {
    char normal[PATH_MAX];
    path = normalize(path, normal);
    const char *slash = strrchr(path, '/');
    const size_t size = strlen(path);
    for (size_t i = f->count; i-- > 0;) {
        if (matches_exactly(&f->rules[i], path, size, slash ? slash + 1 : path, is_directory)) {
            return &f->rules[i];
        }
    }
    return NULL;
}

static bool may_apply_below(const struct filter_rule *rule, const char *path) {
    struct pattern_match result = match(rule, path, strlen(path), true);
    return result.applies || result.may_follow;
}

bool filter_descends(const struct filter *f, const char *path) {
    bool has_only = false, selected = false, included = false;
    char normal[PATH_MAX];
    path = normalize(path, normal);
    for (size_t i = 0; i < f->count; i = end_of_option(f, i)) {
        const struct filter_rule *rule = &f->rules[i];
        has_only |= rule->kind == FILTER_ONLY;
        selected |= rule->kind == FILTER_ONLY && may_apply_below(rule, path);
        included |= is_include_option(rule) && may_apply_below(rule, path);
        if (!included && option_excludes(f, i, path, true)) {
            return false;
        }
    }
    if (next_excludes(f, path, true)) {
        return false;
    }
    return !has_only || selected;
}

bool filter_rule_matches_everything(const struct filter_rule *rule) {
    size_t single = 0;
    const char *component = rule->components;
    for (size_t i = 0; i < rule->count; i++, component += strlen(component) + 1) {
        if (component[strspn(component, "*")] != '\0') {
            return false;
        }
        if (strcmp(component, ANY_DEPTH) != 0) {
            single++;
        }
    }
    return single == 1 && !rule->directories_only;
}

const struct filter_rule *filter_unreachable_include(const struct filter *f) {
    bool all_excluded = false;
    for (size_t i = 0; i < f->count; i++) {
        const struct filter_rule *rule = &f->rules[i];
        if (all_excluded && is_include_option(rule)) {
            return rule;
        }
        all_excluded |= rule->kind == FILTER_EXCLUDE && !rule->file && filter_rule_matches_everything(rule);
    }
    return NULL;
}

const struct filter_rule *filter_idle_include(const struct filter *f) {
    for (size_t i = f->count; i-- > 0 && f->rules[i].kind != FILTER_EXCLUDE;) {
        if (is_include_option(&f->rules[i])) {
            return &f->rules[i];
        }
    }
    return NULL;
}

const struct filter_rule *filter_hiding_directories(const struct filter *f) {
    bool includes_names = false, includes_directories = false;
    for (size_t i = 0; i < f->count; i++) {
        const struct filter_rule *rule = &f->rules[i];
        if (rule->first_wins && rule->kind == FILTER_INCLUDE) {
            includes_names |= strcmp(rule->components, ANY_DEPTH) == 0;
            includes_directories |= rule->directories_only;
        } else if (rule->first_wins && includes_names && !includes_directories &&
                   filter_rule_matches_everything(rule)) {
            return rule;
        }
    }
    return NULL;
}
