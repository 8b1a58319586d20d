/* The ignore files of a tree, and their meaning for every engine (I28). Pure; list/ignore_text.h reads them.
 *
 * Each file applies below its directory. A path is ignored if any file says so, whatever the options include. Several
 * versions of one file may apply at once, such as the local and the stored one. */
#ifndef SHOAL_TREE_IGNORE_SET_H
#define SHOAL_TREE_IGNORE_SET_H

#include <limits.h>

#include "cli/tree/plan/filter.h"
#include "crypto/digest.h"
#include "node/base/buf.h"

#define IGNORE_FILES_MAX 10000
#define IGNORE_MESSAGE_SIZE (2 * PATH_MAX + 256)

/* The places that have a version. These are bits. */
enum ignore_holder {
    IGNORE_LOCAL = 1,
    IGNORE_STORED = 2,
    IGNORE_FORMER = 4, /* a sync has replaced it */
    IGNORE_PLANNED = 8 /* a dry run would write it */
};

struct ignore_file {
    struct filter filter; /* its usable lines; `next` is the next file */
    struct filter loose;  /* the same lines as a user may have meant them */
    char *path, *directory;
    struct buf bytes; /* empty unless `is_read` */
    struct digest digest;
    uint64_t size;
    bool is_read;
    char *mistake; /* ":LINE: cause; remedy", or without the line; NULL if it is usable */
    unsigned holders;
    uint64_t stamp; /* for the caller */
};

/* It starts as all zeros. A filter obeys it if its `next` is `&head`. */
struct ignore_set {
    struct filter head;
    size_t count;
    bool has_changed;             /* a file was added or removed; the caller clears it */
    bool spares_rules;            /* no .shoalignore ignores a file of that name */
    char root_name[NAME_MAX + 1]; /* of the local directory, or "" */
};

#define EACH_IGNORE_FILE(file, set)                                               \
    for (struct ignore_file *file = (struct ignore_file *)(set)->head.next; file; \
         file = (struct ignore_file *)file->filter.next)

bool ignore_is_rules_path(const char *path); /* of a .shoalignore */
/* Takes over a file from the heap, whose filter is complete. */
void ignore_set_link(struct ignore_set *set, struct ignore_file *file);
/* Returns the latest version of a path, or of any if that is NULL, that one of these holders has; or NULL. */
struct ignore_file *ignore_set_find(const struct ignore_set *set, const char *path, unsigned holders);
/* Takes the versions of a path, or of all if it is NULL, from a holder. The sweep frees those without any. */
void ignore_set_forget(struct ignore_set *set, const char *path, enum ignore_holder holder);
void ignore_set_sweep(struct ignore_set *set);
void ignore_set_release(struct ignore_set *set);
/* Moves the selected files to an empty set, and returns whether there are any. The second function brings them back. */
bool ignore_set_split(struct ignore_set *set, bool (*selects)(void *ctx, const struct ignore_file *file), void *ctx,
                      struct ignore_set *out);
void ignore_set_join(struct ignore_set *set, struct ignore_set *part);

/* Whether `wider` is `file` with further exclusions, so that it ignores all of its paths. */
bool ignore_file_covers(const struct ignore_file *wider, const struct ignore_file *file);
bool ignore_file_is_above(const struct ignore_file *file, const char *path);
/* Whether a .shoalignore ignores this file. The filter may obey a set. */
bool ignore_is_shared_rule(const struct filter *filter, const char *path);
/* Whether ":junk" ignores this file, and no other line does. */
bool ignore_set_is_junk(const struct ignore_set *set, const char *path);
/* Returns the cause and the remedy if this file seems meant as rules, and no line names it; otherwise NULL. */
const char *ignore_set_why_misnamed(const struct ignore_set *set, const char *path);

/* A line that is valid, but evidently fails to do what its writer wants for one path. */
struct ignore_doubt {
    const struct ignore_file *file;
    size_t line;
    bool takes_back; /* it starts with '!' */
};
/* For a local path in a directory that is not ignored. A line that has matched any path raises no doubt, so judge
 * all paths first. */
bool ignore_set_doubts(const struct ignore_set *set, const char *path, bool is_directory, struct ignore_doubt *out);
bool ignore_doubt_remains(const struct ignore_doubt *doubt); /* after further paths */
/* Writes "FILE:LINE: cause; remedy". */
void ignore_doubt_describe(const struct ignore_doubt *doubt, const char *path, char out[IGNORE_MESSAGE_SIZE]);

#endif
