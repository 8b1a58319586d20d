/* The planner of a two-way sync: from two listings and the base to a step for each path. Pure. README.md has the rules.
 *
 *   NEW ──merge_admit──▶ OPEN ──the step──▶ APPLIED ──merge_record──▶ DONE
 *                         └──▶ STALE, BUSY or FAILED                              LEFT_OUT and FORBIDDEN never change
 */
#ifndef SHOAL_TWOWAY_MERGE_H
#define SHOAL_TWOWAY_MERGE_H

#include "cli/tree/plan/accident.h"
#include "cli/tree/plan/filter.h"
#include "cli/tree/plan/key_set.h"
#include "cli/tree/plan/scope.h"
#include "cli/sync/twoway/rows_internal.h"
#include "node/system/libc.h"

/* The owner keeps all rights to a directory, or the sync could not fill it. Its sticky bit restricts access. */
static inline uint16_t travelling_mode(uint32_t mode, bool is_directory) {
    return (uint16_t)(is_directory ? (mode & (ACCESSPERMS | S_ISVTX)) | S_IRWXU : mode & ACCESSPERMS);
}

enum __attribute__((packed)) item_state {
    ITEM_NEW,     /* its content is not known yet */
    ITEM_OPEN,    /* it gets a step in each plan */
    ITEM_APPLIED, /* the base does not have its result yet */
    ITEM_DONE,
    ITEM_STALE,    /* a side has changed since the listing */
    ITEM_BUSY,     /* a program is writing it */
    ITEM_DEFERRED, /* another pass has it, or will get it */
    ITEM_FAILED,
    ITEM_LEFT_OUT,
    ITEM_FORBIDDEN /* a side cannot hold it */
};

enum __attribute__((packed)) merge_step {
    STEP_NONE,
    STEP_WAIT,   /* for another path */
    STEP_HOLD,   /* in place of a deletion */
    STEP_RECORD, /* the sides agree */
    STEP_PUT,
    STEP_FETCH,
    STEP_ADJUST,      /* set the local mode and time */
    STEP_SET_ASIDE,   /* give the local file its conflict name */
    STEP_FETCH_ASIDE, /* fetch the stored file under its conflict name */
    STEP_REMOVE,
    STEP_TRASH
};

/* Whether a file shares its flush with others. This holds only while it is read or downloaded. */
enum __attribute__((packed)) item_flush {
    FLUSH_OWN,
    FLUSH_SHARED,
    FLUSH_AWAITED /* its download is complete, but not durable yet */
};

struct merge_item {
    struct tree_entry *entry[SIDES]; /* NULL: it is absent */
    struct merge_item *parent;
    struct merge_item *source;   /* the old path of a renamed file, whose local file takes the place of a download */
    struct tree_entry *survivor; /* of a removal that is a move: a stored path that should keep its content */
    uint64_t key, stamp[SIDES];
    uint64_t local_time_ns;    /* this, the stamps and `local_mode` follow the steps */
    uint64_t identity;         /* of its local file, once its step is applied */
    uint64_t received_bytes;   /* of its download, or of an interrupted one */
    uint64_t missing_bytes;    /* that the trash must free for a sparse file; 0: not measured */
    const char *cause;         /* of a failure that is still to be printed; or NULL */
    int error;                 /* likewise, as an errno */
    uint16_t local_mode, mode; /* permissions, or MODE_UNKNOWN; `mode` is what both sides will have */
    enum item_state state;
    enum merge_step step;
    enum item_flush flush;
    bool is_passive;     /* a directory that the filter takes only for its content */
    bool is_ignored;     /* the filter leaves it out, but not its directory */
    bool is_junk;        /* it is ignored, and goes to the trash if its directory is deleted */
    bool must_read;      /* the local file, for its digest */
    bool is_rewritten;   /* it has another stamp than its row, whatever its content */
    bool must_resolve;   /* the stored digest, which may not be that of the content */
    bool must_describe;  /* the stored mode may hide an ACL */
    bool is_obstructed;  /* its step waits until a name or space is free */
    bool is_in_the_way;  /* it has a name that another item needs */
    bool is_shut_out;    /* no pass will free that name */
    bool lacks_space;    /* it has failed for that reason */
    bool is_heir;        /* its download takes the space of its old path, or it is a directory above such a file */
    bool is_moved;       /* it is to be trashed, but the directory has it under a new path */
    bool lacks_survivor; /* a lookup after its removal has not found that path */
    bool is_source;      /* of another item */
    bool awaits_source;  /* it is deferred, because the deletion of its old path may follow */
    bool hides_moves;    /* it is an unreadable directory, into which any missing file may have moved */
    bool has_touched;    /* its local step may have had an effect */
    bool must_flush;     /* a local directory */
    bool must_repeat;    /* it is done, but needs a further pass */
    /* Of a directory, from the steps below it: */
    bool is_needed, is_pinned, has_ignored, awaits, holds, loses_stored, has_content;
    bool blocks[SIDES]; /* nothing can be written into it there */
};

/* The record of a folder; see confirmed.c. */
struct confirmations {
    struct key_set keys;
    uint64_t left;    /* the files that the last confirmation has left */
    uint64_t deleter; /* the identity of the directory whose deletions may still be running, or 0 */
};

struct merge_options {
    bool holds, allows_empty, restores_held;
    bool is_decision; /* `allows_empty` is about this run, and no standing option of a script or a watcher */
    uint64_t max_delete;
};

struct merge {
    struct sync_base *base;
    struct volume volume;
    struct merge_options options;
    struct merge_item *items; /* in the order of the listings, so the first is the root */
    size_t count;
    size_t omitted;                  /* unchanged files, which have no item */
    struct tree_entries survivors;   /* of the items */
    struct confirmations *confirmed; /* set by the caller */
    bool is_confirming[SIDES];       /* merge_judge would have held files of this side, but for a user's decision */
    uint64_t left;                   /* the files that this decision leaves */
    bool is_holding[SIDES];          /* merge_judge has held files of this side */
    uint64_t refused_losses;         /* beyond --max-delete */
};

static inline const struct tree_entry *item_entry(const struct merge_item *item) {
    return item->entry[SIDE_LOCAL] ? item->entry[SIDE_LOCAL] : item->entry[SIDE_STORED];
}

static inline struct row_path item_path(const struct merge_item *item) {
    return (struct row_path){item_entry(item)->path, item_entry(item)->is_directory};
}

static inline uint64_t item_fingerprint(const struct merge_item *item) {
    return item->key ^ item->stamp[SIDE_LOCAL] ^ item->stamp[SIDE_STORED];
}

/* The items below the root. There are none before merge_begin. */
static inline struct merge_item *merge_first(const struct merge *m) {
    return m->items ? m->items + 1 : NULL;
}

static inline struct merge_item *merge_end(const struct merge *m) {
    return m->items ? m->items + m->count : NULL;
}

static inline void item_lacks_space(struct merge_item *item, int error) {
    item->state = ITEM_FAILED;
    item->error = error;
    item->lacks_space = item->is_obstructed = true;
}

/* Its step has not run yet, but may in a later pass. */
static inline bool item_is_waiting(const struct merge_item *item) {
    return item->state == ITEM_OPEN && item->step != STEP_NONE && item->step != STEP_HOLD;
}

static inline bool step_deletes(enum merge_step step) {
    return step == STEP_REMOVE || step == STEP_TRASH;
}

static inline bool step_downloads(enum merge_step step) {
    return step == STEP_FETCH || step == STEP_FETCH_ASIDE;
}

static inline bool step_copies(enum merge_step step) {
    return step == STEP_PUT || step_downloads(step);
}

static inline enum side step_target(enum merge_step step) {
    return step == STEP_PUT || step == STEP_REMOVE ? SIDE_STORED : SIDE_LOCAL;
}

/* ---- items.c: pairs the listings, and selects the files to read ---- */

struct batch_limits {
    uint64_t files, bytes;
};

uint64_t stamp_of_local(const struct volume *volume, uint64_t inode, uint64_t size, uint64_t mtime_ns,
                        uint64_t ctime_ns);
uint64_t stamp_of_entry(const struct volume *volume, const struct tree_entry *local);
uint64_t stamp_of_traits(uint64_t size, uint64_t time_or_name); /* that a move keeps */
uint64_t stamp_of_stored(struct file_stamp version);
/* Whether this file needs no step, and its row no change. Of `m`, it takes only the base and the volume. */
bool merge_is_unchanged(const struct merge *m, struct tree_entry *local, struct tree_entry *stored);
/* The first three members are set. It also drops the rows of the paths that both sides lack. */
void merge_begin(struct merge *m, struct tree_entries *listings[SIDES], struct tree_scope *scope,
                 struct filter *filter);
/* Drops the items of the files whose entries the function selects. */
void merge_remove(struct merge *m, bool (*selects)(const struct tree_entry *entry));
void merge_release(struct merge *m);
bool merge_is_quiet(const struct merge *m);                                    /* both sides are as the base has them */
bool merge_has_new_file(const struct merge *m, const struct merge_item *item); /* on either side, since the base */
uint64_t merge_larger_size(const struct merge_item *item);                     /* of its two files */
/* Opens a batch of items. Returns whether another call would open more. */
bool merge_admit(struct merge *m, struct batch_limits limits);
/* Opens the items that need no transfer, and the smallest others within the limits. The bulk stays new. Returns whether
 * it has opened any. */
bool merge_admit_small(struct merge *m, struct batch_limits limits);
void merge_keep_saves(struct merge *m); /* defers all files but those that only the directory has changed */

/* ---- unseen.c ---- */

void unseen_mark_copy(struct sync_base *base);
/* The visitor gets one of the newly marked files that a .shoalignore covers, and their number. */
typedef void covered_visitor(void *ctx, const char *path, uint64_t count);
void unseen_mark_excluded(struct sync_base *base, struct filter *filter, covered_visitor *visit, void *ctx);
void unseen_mark_hidden(struct sync_base *base, const struct tree_entries *local);

/* ---- merge.c ---- */

uint16_t merge_stored_mode(const struct merge_item *item);
/* Gives each open file its step. Deletions are proposals until merge_judge has seen them. */
void merge_plan_files(struct merge *m);
/* Follows the files' steps, and finds the steps that must wait for a free name. */
void merge_plan_directories(struct merge *m);
/* Returns the name of a stored conflict copy that seems to have this file's content, and is not local yet; or NULL. */
const char *merge_find_stored_copy(const struct merge *m, const struct merge_item *item);
/* Whether the step can run now. Call it in the order of the items. */
bool merge_is_due(struct merge_item *item, bool deletes);
bool merge_is_due_rename(struct merge_item *item); /* its step is due, and its source can take it */
void merge_write_intents(struct merge *m, bool deletes);
/* Writes the results to the base. Those of puts stay intents, unless a bookmark covers them. Returns whether a result
 * needs a further pass. */
bool merge_record(struct merge *m, bool has_bookmark);

/* ---- deletions.c ---- */

/* Sets `hides_moves`, in each pass. Returns whether a whole pass could clear a directory that has begun to fail. */
bool merge_date_failures(struct merge *m, bool is_whole, uint64_t wall_ms);
/* Holds the deletions that look like an accident, and delays those whose content has not reached its new path.
 * `busy_sizes` are those of the files that the background has yet to copy. */
void merge_judge(struct merge *m, struct loss_memory memory[SIDES], struct key_set *busy_sizes, uint64_t now_ms);

void merge_hold(struct merge *m, struct merge_item *item); /* one deletion */
/* The first gives the survivors of the due removals an intent, and the second drops it from those that were found. It
 * returns whether any is missing, which a whole pass then stores again. */
void merge_guard_survivors(struct merge *m);
bool merge_settle_survivors(struct merge *m);

/* Returns whether the local file of this row is as the row has it, and has just arrived. */
typedef bool arrival_test(void *ctx, const char *path, const struct agreed_row *row);
/* Follows merge_judge, and leaves `is_moved` only to the files whose new path passes the test. */
void merge_confirm_moves(struct merge *m, arrival_test *has_arrived, void *ctx);

/* ---- moves.c ---- */

/* These two precede the first batch. The first sets `source`, and the second `awaits_source`. */
void moves_pair(struct merge *m);
void moves_defer_halves(struct merge *m);
/* Before merge_record: visits each file that has returned to its old path with an edit. */
typedef void missed_edit_visitor(void *ctx, const char *path, const char *new_path);
void moves_find_missed_edits(const struct merge *m, missed_edit_visitor *visit, void *ctx);

/* ---- confirmed.c ---- */

#define CONFIRMED_HEADER_SIZE 24
#define CONFIRMED_KEYS_MAX ((size_t)1 << 20)

uint64_t confirmed_key(uint64_t path_key, const struct agreed_row *row);
void confirmed_decode(const struct buf *record, struct confirmations *out); /* A malformed record has no keys. */
/* Writes a record that has the keys of the change as its newest, or lacks them. It drops the oldest beyond the limit.
 */
void confirmed_rewrite(const struct buf *record, struct confirmations *change, bool adds, struct buf *out);
/* Add the keys of the deletions that a finished plan confirms; and the confirmed keys whose files both sides have. */
void confirmed_find_given(const struct merge *m, struct key_set *out);
void confirmed_find_returned(const struct merge *m, const struct tree_entries *stored, struct key_set *out);
void confirmed_release(struct merge *m);            /* ends the holds of the confirmed local files and directories */
bool confirmed_covers_holds(const struct merge *m); /* anywhere in the base */

/* ---- fit.c ---- */

struct disk_budget {
    uint64_t bytes; /* that are free, or can be freed */
    uint64_t reserve_bytes, block_bytes;
    int error; /* the errno of a file that does not fit */
};

uint64_t merge_needed_bytes(struct merge *m, uint64_t block_bytes); /* for all local copies that are due */
/* Fails those that do not fit. Returns the bytes of the others. */
uint64_t merge_fit(struct merge *m, struct disk_budget budget);
/* An heir is a renamed file that did not fit beside its old path. Once that is deleted, the heir gets its space before
 * any other download, and whatever the reserve. This follows the deletions, and adds the fingerprints of the heirs. */
void merge_find_heirs(const struct merge *m, struct key_set *heirs);
void merge_mark_heirs(struct merge *m, struct key_set *heirs); /* sets `is_heir` */
bool merge_awaits_heir(const struct merge *m);

/* ---- surplus.c ---- */

#define TRASH_ENTRY_BYTES 8192 /* for the directories of a version */

/* Takes a listing of the trash, whose paths are TIME/PATH. Sets `plan.taken` for the versions that go. A path loses
 * none while its versions take at most `allowed_bytes`. */
void surplus_select(struct tree_entries *trash, uint64_t allowed_bytes);

/* ---- conflict_name.c ---- */

#define CONFLICT_HOST_MAX 20

struct conflict_naming {
    const char *host;
    struct digest digest;
    unsigned attempt; /* from 0 */
    size_t size_max;  /* in bytes; the tag may exceed it */
};
/* Writes STEM.conflict-HOST-DIGEST8.EXTENSION. The tag replaces any that the name has, and gets a higher number.
 * Otherwise a file could move between two taken names for ever. */
void conflict_name(const char *name, const struct conflict_naming *naming, char out[NAME_MAX + 1]);
bool conflict_is_name(const char *name);
size_t conflict_stem_size(const char *name); /* of the start that a name shares with its conflict names */
void conflict_strip_tag(const char *path, char out[PATH_MAX]);
/* Whether any machine may have given `name` to the file `original` with this content. */
bool conflict_is_name_for(const char *name, const char *original, const struct digest *digest);

#endif
