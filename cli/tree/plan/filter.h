/* Selects the paths of a tree with gitignore-style patterns. Pure.
 *
 * A rule applies to the paths that its pattern matches and to everything below them. The first --include, --exclude or
 * --exclude-from that applies decides. Within one --exclude-from file gitignore(5) holds: the last matching line wins,
 * and a line that starts with '!' cannot take a file back from an excluded directory. In a file of rsync rules the
 * first matching line wins. Patterns and paths are compared in Unicode normalization form C.
 *
 * On Windows, a pattern also has a second reading, in which a backslash separates names and case does not count. */
#ifndef SHOAL_FILTER_H
#define SHOAL_FILTER_H

#include <locale.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FILTER_RULES_MAX 10000
#define FILTER_COMPONENTS_MAX 64 /* in one pattern */

enum filter_kind { FILTER_EXCLUDE, FILTER_INCLUDE, FILTER_ONLY };
enum filter_verdict { FILTER_TAKEN, FILTER_EXCLUDED, FILTER_UNSELECTED /* no --only matches */ };

struct filter_rule {
    enum filter_kind kind;
    char *text;       /* as typed */
    const char *file; /* the --exclude-from file, or NULL; its lines are adjacent and share this pointer */
    size_t line;      /* in the file; the readings of one line are adjacent */
    bool first_wins;  /* of the file's lines */
    bool is_junk;     /* it is from the line ":junk" */
    locale_t utf8;    /* in which '?' and brackets match whole characters; 0 if it is not needed or not installed */
    char *components; /* `count` terminated patterns, one after another */
    size_t count;
    bool directories_only;
    _Atomic bool had_effect;     /* set by filter_judge */
    struct filter_rule *windows; /* the second reading, in lower case; or NULL */
    bool is_windows_only;        /* a backslash precedes a letter, so it cannot be meant as a quote */
};

/* Both ends are inclusive. */
struct filter_range {
    uint64_t least, most;
};

struct filter {
    struct filter_rule *rules;
    size_t count;
    bool reads_as_windows; /* set before the first rule is added */
    bool has_bounds;       /* it takes only files, and only those within both ranges */
    struct filter_range size_bytes, age_ms;
    uint64_t now_ms; /* since 1970 */
    /* Borrowed filters that decide after the rules. Each has the lines of one file, which apply below its `directory`.
     */
    struct filter *next;
    char *directory; /* owned; "", or with a final slash */
};

/* Adds a rule to a filter that started as all zeros. ERR_INVALID: the pattern can match no path. ERR_TOO_LARGE,
 * ERR_NOMEM. */
int filter_add(struct filter *f, enum filter_kind kind, const char *pattern, const char *file);
void filter_set_directory(struct filter *f, const char *path);
void filter_remove(struct filter *f, size_t index);
void filter_release(struct filter *f);
/* Returns the filter without its second readings. It borrows from `f`, so the caller frees only its `rules`. */
struct filter filter_without_windows(const struct filter *f);
/* `path` is relative to the root of the tree, which is "" and always taken. */
enum filter_verdict filter_judge(struct filter *f, const char *path, bool is_directory);
bool filter_is_empty(const struct filter *f);
bool filter_within_bounds(const struct filter *f, uint64_t size_bytes, uint64_t stored_ms);
/* Returns false if nothing below the directory can be taken, so that it need not be read. */
bool filter_descends(const struct filter *f, const char *path);
/* Returns true if the pattern matches the file at `path` or a directory above it, whatever other rules decide. */
bool filter_rule_applies(const struct filter_rule *rule, const char *path);
bool filter_rule_matches_everything(const struct filter_rule *rule);
/* Returns the last rule that matches the path itself, or NULL. */
const struct filter_rule *filter_last_match(const struct filter *f, const char *path, bool is_directory);
/* Returns the first --include that follows an --exclude of everything, or NULL. */
const struct filter_rule *filter_unreachable_include(const struct filter *f);
/* Returns an --include that no exclusion follows, or NULL. */
const struct filter_rule *filter_idle_include(const struct filter *f);
/* Returns a "- *" whose file includes names at any depth, but no directory in which to find them, or NULL. */
const struct filter_rule *filter_hiding_directories(const struct filter *f);

#endif
