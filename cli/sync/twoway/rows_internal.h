/* The rows that a two-way sync keeps in its base for each path. Pure. */
#ifndef SHOAL_TWOWAY_ROWS_H
#define SHOAL_TWOWAY_ROWS_H

#include "cli/tree/plan/base.h"
#include "crypto/digest.h"

/* A two-way sync stores these in the kinds of row that only a one-way sync uses otherwise. Each release reads those. */
#define BASE_NOTICE BASE_HALT                  /* see notices.c */
#define BASE_RULE_NOTICE BASE_HELD             /* likewise */
#define BASE_HALF_SAVED BASE_STAMPS            /* see cli/sync/half_saved.h */
#define BASE_UNREADABLE BASE_CLEARED           /* for a directory: since when it may hide moves, or 0 */
#define BASE_DIRECTORY_PATH BASE_DEVICE        /* see places.c */
#define BASE_IGNORED_PATH BASE_HOLDS_ALL       /* likewise */
#define BASE_IGNORED_ENTRY BASE_MIRRORED_SWARM /* likewise */
#define BASE_ALL_PRESENT BASE_COMPARED         /* the start of a whole pass that has missed no local file */
#define BASE_OWED \
    BASE_MIRROR_STAMPS /* for a confirmed_key that the folder has not taken yet: the files that were left */

enum side { SIDE_LOCAL, SIDE_STORED, SIDES };

static inline enum side other_side(enum side side) {
    return side == SIDE_LOCAL ? SIDE_STORED : SIDE_LOCAL;
}

#define MODE_UNKNOWN UINT16_MAX

/* What a row cannot prove. Each mark includes the one before it. */
enum __attribute__((packed)) row_mark {
    ROW_UNMARKED,
    ROW_UNSEEN, /* The path has been unknown, so a missing local file may not have been deleted. */
    ROW_COPIED  /* The row is from another directory, so a local file that differs may be older or incomplete. */
};

/* The last state on which both sides have agreed. Of a directory, only the mode counts. */
struct agreed_row {
    bool is_link;
    bool is_held; /* one side lacks it, but its deletion is held back */
    enum row_mark mark;
    uint16_t mode; /* permissions, or MODE_UNKNOWN */
    uint64_t size;
    struct digest digest;
    uint64_t stamp[SIDES]; /* A file with this stamp has that content. 0: none is known to. */
    uint64_t time_ns[SIDES];
    uint64_t identity; /* of the local file, from read_identity; or 0. An intent has none. */
};

/* A step that may have changed its target. It is stored before that step, and dropped with its result. */
struct intent_row {
    enum side target;
    bool deletes;
    uint64_t stamp;           /* of the target before the step; 0 if it was absent */
    struct agreed_row result; /* unless it deletes */
};

struct row_path {
    const char *path; /* as in a listing */
    bool is_directory;
};

uint64_t rows_key(struct row_path path);
/* These return false if there is no such row. Another path with the same key has none either. */
bool rows_get(const struct sync_base *base, uint64_t key, const char *path, struct agreed_row *out);
bool rows_get_intent(const struct sync_base *base, uint64_t key, const char *path, struct intent_row *out);
void rows_put(struct sync_base *base, struct row_path path, const struct agreed_row *row);
void rows_put_intent(struct sync_base *base, struct row_path path, const struct intent_row *intent);
void rows_mark(struct sync_base *base, uint64_t key, enum row_mark mark); /* the row and the intent, if they exist */
/* Returns the path of a key's intent, or NULL. It is valid until that row changes. */
const char *rows_path_of_intent(const struct sync_base *base, uint64_t key);

/* Visits the well-formed rows of BASE_AGREED or BASE_INTENT. The visitor may drop or mark the row that it gets. */
typedef void rows_visitor(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row);
void rows_each(struct sync_base *base, enum base_kind kind, rows_visitor *visit, void *ctx);
/* Returns false if the value is malformed. The path points into it. */
bool rows_decode(const uint8_t *bytes, size_t size, struct row_path *ret_path, struct agreed_row *ret_row);

/* census.c: counts of the agreed rows. Only the first call for a base reads all of them. */
struct row_counts {
    uint64_t held;  /* files and directories */
    uint64_t files; /* that are neither held nor clutter */
};
struct row_counts census_count(struct sync_base *base);
uint64_t census_content_key(const struct digest *digest);
uint64_t census_count_content(struct sync_base *base, uint64_t content); /* the files with it that are not held */

#endif
