/* Selects the paths of a tree with gitignore-style patterns. Pure.
 *
 * A rule applies to the paths that its pattern matches and to everything below them. The first --include, --exclude or
 * --exclude-from that applies decides. Within one --exclude-from file gitignore(5) holds: the last matching line wins,
 * and a line that starts with '!' cannot take a file back from an excluded directory. */
#ifndef SHOAL_FILTER_H
#define SHOAL_FILTER_H

#include <stdbool.h>
#include <stddef.h>

#define FILTER_RULES_MAX 10000
#define FILTER_COMPONENTS_MAX 64 /* in one pattern */

enum filter_kind { FILTER_EXCLUDE, FILTER_INCLUDE, FILTER_ONLY };
enum filter_verdict { FILTER_TAKEN, FILTER_EXCLUDED, FILTER_UNSELECTED /* no --only matches */ };

struct filter_rule {
    enum filter_kind kind;
    char *text;       /* as typed */
    const char *file; /* the --exclude-from file, or NULL; its lines are adjacent and share this pointer */
    char *components; /* `count` terminated patterns, one after another */
    size_t count;
    bool directories_only;
    bool had_effect; /* set by filter_judge */
};

struct filter {
    struct filter_rule *rules;
    size_t count;
};

/* Adds a rule to a filter that started as all zeros. ERR_INVALID: the pattern can match no path. ERR_TOO_LARGE. */
int filter_add(struct filter *f, enum filter_kind kind, const char *pattern, const char *file);
void filter_release(struct filter *f);
/* `path` is relative to the root of the tree, which is "" and always taken. */
enum filter_verdict filter_judge(struct filter *f, const char *path, bool is_directory);
/* Returns false if nothing below the directory can be taken, so that it need not be read. */
bool filter_descends(const struct filter *f, const char *path);
/* Returns the first --include that follows an --exclude of everything, or NULL. */
const struct filter_rule *filter_unreachable_include(const struct filter *f);

#endif
