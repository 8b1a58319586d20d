/* Decides which paths a mirror compares, and when. Pure; times are monotonic.
 *
 *   writing ──┬─▶ fresh ──▶ running ──▶ (equal)
 *   versions ─┘              ▲   ▲
 *                            ▼   ▼
 *        after an error:  held   missing:  to be deleted
 *
 * A mark is dropped only after a pass that began later has compared its path without an error. */
#ifndef SHOAL_MIRROR_DIRTY_H
#define SHOAL_MIRROR_DIRTY_H

#include "cli/tree/copy/tree.h"

#define DIRTY_MAX 16384         /* in one set; more become a mark of the whole tree */
#define DIRTY_WRITING_MS 5000   /* the wait for a file to be closed, before a pass examines it */
#define DIRTY_QUIET_MS 250      /* deletions wait until the source has had no further one for this long */
#define DIRTY_POSTPONE_MS 60000 /* but no longer than this */
#define DIRTY_RETRY_MIN_MS 1000
#define DIRTY_RETRY_MAX_MS 30000

/* Of the first three, each includes the one before it. */
enum mark_kind {
    MARK_MOVE,   /* a local file that has been renamed to or from this path */
    MARK_ENTRY,  /* a file, or the metadata of a directory */
    MARK_TREE,   /* also everything below it; "" is the whole tree */
    MARK_WRITING /* a file that will probably change again */
};

struct mark_set {
    struct path_mark *marks;
    bool is_whole;     /* it then has no marks */
    uint64_t since_ms; /* no change in it is older; UINT64_MAX if none is known */
};

struct dirty_paths {
    struct mark_set writing, versions, fresh, running, held, missing;
    struct version_path *listed; /* the paths of each version in the source */
    size_t listed_max;
    bool skips_listed;       /* set by the caller, to save that memory until the first version arrives */
    struct tree_path *paths; /* of the running pass */
    bool is_complete;        /* that pass includes all earlier failures */
    bool has_failed, has_postponed;
    bool retries_for_deletions; /* set by the caller while retries are cheap: due deletions then skip the backoff */
    uint64_t rescan_every_ms, backoff_ms;
    uint64_t current_ms; /* see dirty_confirm */
    uint64_t local_ms;   /* set by the caller: the same for the directory alone, if a folder is followed too */
    uint64_t began_ms;
    uint64_t background_ms; /* no change is older that passes have left to the background; UINT64_MAX if none */
    uint64_t first_missing_ms, last_missing_ms; /* when passes have added to `missing` */
    uint64_t rescan_ms, retry_ms, resume_ms;    /* when a whole pass, `held` and any pass are due */
};

struct mark_batch {
    const struct tree_path *paths; /* NULL: the whole tree */
    size_t count;
    bool may_delete;
};

void dirty_init(struct dirty_paths *d, uint64_t rescan_every_ms, uint64_t now_ms);
void dirty_release(struct dirty_paths *d);

/* For the follower of the source. Its first mark must be the whole tree. */
void dirty_add(struct dirty_paths *d, enum mark_kind kind, const char *path);
void dirty_add_version(struct dirty_paths *d, const struct shoal_version *version);
/* Records that every change before this time has been added. */
void dirty_confirm(struct dirty_paths *d, uint64_t time_ms);

/* Drops the new marks that the function selects. */
void dirty_drop(struct dirty_paths *d, bool (*selects)(void *ctx, const char *path), void *ctx);

/* Returns false if no pass is due. Otherwise the batch is valid until dirty_end. */
bool dirty_begin(struct dirty_paths *d, uint64_t now_ms, struct mark_batch *out);
void dirty_listed(struct dirty_paths *d, const char *path, const struct shoal_version *version);
/* Whether a program is writing the file, and the running pass has it only as a part of a tree. */
bool dirty_is_being_written(const struct dirty_paths *d, const char *path);
void dirty_failed(struct dirty_paths *d, const char *path);
void dirty_postponed(struct dirty_paths *d, const char *path);   /* a deletion, without `may_delete` */
void dirty_note_background(struct dirty_paths *d, bool is_busy); /* at the end of each pass of a two-way sync */
void dirty_end(struct dirty_paths *d, bool has_succeeded, uint64_t now_ms);
/* After dirty_end: lets the postponed paths wait this much longer, unless further ones follow. */
void dirty_extend_quiet(struct dirty_paths *d, uint64_t extra_ms);
/* Makes all marks due, apart from postponed deletions and files that are being written. */
void dirty_hurry(struct dirty_paths *d);
/* Whether a deletion or a retry is waiting. */
bool dirty_has_leftovers(const struct dirty_paths *d);
/* Between passes: without a further mark, no path is due before this time. */
uint64_t dirty_idle_until_ms(const struct dirty_paths *d);

/* The target has every reported change that is older than this. */
uint64_t dirty_lag_ms(const struct dirty_paths *d, uint64_t now_ms);

#endif
