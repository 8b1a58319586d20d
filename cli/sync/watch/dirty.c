/* The sets of marked paths, and the rules that turn them into passes. */
#include <stdlib.h>
#include <string.h>

#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* Out of memory. */
#include <uthash.h>

#include "cli/sync/watch/dirty_internal.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/base/backoff.h"

#define NEVER UINT64_MAX
#define EMPTY_SET ((struct mark_set){.since_ms = NEVER})
#define VERSIONS_MAX 500000      /* Each write in the whole bucket adds one. */
#define CONFIRMED_MS 2000        /* A source that has been silent for longer may have been replaced. */
#define LISTED_GROWTH_MAX 500000 /* Replaced versions stay in `listed` until a whole pass, which this many cause. */

struct path_mark {
    UT_hash_handle hh;
    enum mark_kind kind;
    char path[]; /* in the set `versions`: the bytes of a version */
};

struct version_path {
    UT_hash_handle hh;
    struct shoal_version version;
    struct version_path *link; /* another name of the same file, which is not in the table itself */
    char path[];
};

/* ---- sets ---- */

static bool set_is_empty(const struct mark_set *set) {
    return !set->is_whole && !set->marks;
}

static bool set_has(const struct mark_set *set, const char *path) {
    struct path_mark *mark;
    HASH_FIND_STR(set->marks, path, mark);
    return mark != NULL;
}

static void set_clear(struct mark_set *set) {
    struct path_mark *mark = set->marks;
    HASH_CLEAR(hh, set->marks);
    while (mark) {
        struct path_mark *next = mark->hh.next;
        free(mark);
        mark = next;
    }
    *set = EMPTY_SET;
}

static void set_add_whole(struct mark_set *set, uint64_t since_ms) {
    since_ms = MIN(since_ms, set->since_ms);
    set_clear(set);
    *set = (struct mark_set){.is_whole = true, .since_ms = since_ms};
}

static void set_insert(struct mark_set *set, const void *path, size_t size, enum mark_kind kind, uint64_t since_ms) {
    struct path_mark *mark;
    HASH_FIND(hh, set->marks, path, size, mark);
    if (!mark) {
        mark = calloc(1, sizeof(*mark) + size + 1);
        CHECK(mark);
        memcpy(mark->path, path, size);
        HASH_ADD_KEYPTR(hh, set->marks, mark->path, size, mark);
    }
    mark->kind = MAX(mark->kind, kind);
    set->since_ms = MIN(set->since_ms, since_ms);
}

static void set_add(struct mark_set *set, const char *path, enum mark_kind kind, uint64_t since_ms) {
    if (set->is_whole || (kind == MARK_TREE && path[0] == '\0') || HASH_COUNT(set->marks) == DIRTY_MAX) {
        set_add_whole(set, since_ms);
    } else {
        set_insert(set, path, strlen(path), kind, since_ms);
    }
}

static void set_remove(struct mark_set *set, const char *path) {
    struct path_mark *mark;
    HASH_FIND_STR(set->marks, path, mark);
    if (mark) {
        HASH_DEL(set->marks, mark);
        free(mark);
    }
    if (set_is_empty(set)) {
        *set = EMPTY_SET;
    }
}

static void set_move(struct mark_set *from, struct mark_set *to) {
    if (from->is_whole) {
        set_add_whole(to, from->since_ms);
    }
    for (const struct path_mark *mark = from->marks; mark; mark = mark->hh.next) {
        set_add(to, mark->path, mark->kind, from->since_ms);
    }
    set_clear(from);
}

static bool set_is_older(const struct mark_set *set, uint64_t age_ms, uint64_t now_ms) {
    return set->since_ms != NEVER && set->since_ms + age_ms <= now_ms;
}

/* ---- versions ---- */

void dirty_listed(struct dirty_paths *d, const char *path, const struct shoal_version *version) {
    struct version_path *first;
    if (d->skips_listed) {
        return;
    }
    HASH_FIND(hh, d->listed, version, sizeof(*version), first);
    for (const struct version_path *known = first; known; known = known->link) {
        if (strcmp(known->path, path) == 0) {
            return;
        }
    }

    const size_t size = strlen(path) + 1;
    struct version_path *listed = calloc(1, sizeof(*listed) + size);
    CHECK(listed);
    listed->version = *version;
    memcpy(listed->path, path, size);
    if (first) {
        listed->link = first->link;
        first->link = listed;
    } else {
        HASH_ADD(hh, d->listed, version, sizeof(*version), listed);
    }
}

static void forget_versions(struct dirty_paths *d) {
    struct version_path *listed = d->listed;
    HASH_CLEAR(hh, d->listed);
    while (listed) {
        struct version_path *next = listed->hh.next;
        while (listed) {
            struct version_path *link = listed->link;
            free(listed);
            listed = link;
        }
        listed = next;
    }
}

/* This waits until no pass runs, because a pass may have listed a version without having reported it yet. */
static void resolve_versions(struct dirty_paths *d) {
    if (d->versions.is_whole) {
        set_add_whole(&d->fresh, d->versions.since_ms);
    }
    for (const struct path_mark *mark = d->versions.marks; mark; mark = mark->hh.next) {
        struct version_path *listed;
        HASH_FIND(hh, d->listed, mark->path, sizeof(listed->version), listed);
        for (; listed; listed = listed->link) {
            set_add(&d->fresh, listed->path, MARK_ENTRY, d->versions.since_ms);
        }
    }
    set_clear(&d->versions);
}

/* ---- marking ---- */

void dirty_init(struct dirty_paths *d, uint64_t rescan_every_ms, uint64_t now_ms) {
    *d = (struct dirty_paths){.rescan_every_ms = rescan_every_ms, .current_ms = now_ms, .rescan_ms = NEVER};
    d->background_ms = NEVER;
    d->writing = d->versions = d->fresh = d->running = d->held = d->missing = EMPTY_SET;
}

void dirty_release(struct dirty_paths *d) {
    CHECK(set_is_empty(&d->running));
    set_clear(&d->writing);
    set_clear(&d->versions);
    set_clear(&d->fresh);
    set_clear(&d->held);
    set_clear(&d->missing);
    forget_versions(d);
}

void dirty_add(struct dirty_paths *d, enum mark_kind kind, const char *path) {
    if (kind == MARK_WRITING) {
        set_add(&d->writing, path, MARK_ENTRY, MAX(d->current_ms, d->local_ms));
        return;
    }
    set_add(&d->fresh, path, kind, MIN(d->current_ms, d->writing.since_ms));
    set_remove(&d->writing, path);
}

void dirty_add_version(struct dirty_paths *d, const struct shoal_version *version) {
    if (d->skips_listed || d->versions.is_whole || HASH_COUNT(d->versions.marks) == VERSIONS_MAX) {
        d->skips_listed = false;
        set_add_whole(&d->versions, d->current_ms);
    } else {
        set_insert(&d->versions, version, sizeof(*version), MARK_ENTRY, d->current_ms);
    }
}

static void set_drop(struct mark_set *set, bool (*selects)(void *ctx, const char *path), void *ctx) {
    struct path_mark *mark, *next;
    HASH_ITER(hh, set->marks, mark, next) {
        if (selects(ctx, mark->path)) {
            set_remove(set, mark->path);
        }
    }
}

void dirty_drop(struct dirty_paths *d, bool (*selects)(void *ctx, const char *path), void *ctx) {
    set_drop(&d->writing, selects, ctx);
    set_drop(&d->fresh, selects, ctx);
}

void dirty_confirm(struct dirty_paths *d, uint64_t time_ms) {
    d->current_ms = time_ms;
}

uint64_t dirty_lag_ms(const struct dirty_paths *d, uint64_t now_ms) {
    const uint64_t times_ms[] = {d->current_ms,       d->writing.since_ms, d->versions.since_ms, d->fresh.since_ms,
                                 d->running.since_ms, d->held.since_ms,    d->missing.since_ms,  d->background_ms};
    uint64_t oldest_ms = now_ms;
    for (size_t i = 0; i < COUNT_OF(times_ms); i++) {
        oldest_ms = MIN(oldest_ms, times_ms[i]);
    }
    return now_ms - oldest_ms;
}

/* ---- passes ---- */

/* By then, the new name of a moved file has been copied. An `rm -r` has also ended, so the guards against an empty
 * source and too many deletions see all of it. */
static bool are_deletions_due(const struct dirty_paths *d, uint64_t now_ms) {
    if (set_is_empty(&d->missing) || d->current_ms + CONFIRMED_MS < now_ms) {
        return false;
    }
    const bool is_quiet = set_is_empty(&d->fresh) && d->current_ms >= d->last_missing_ms + DIRTY_QUIET_MS;
    return is_quiet || d->current_ms >= d->first_missing_ms + DIRTY_POSTPONE_MS;
}

/* Returns whether the pass may delete. It must then include all earlier failures: the file that failed may replace one
 * that has since been removed (I17), and --max-delete must count the deletions that it has already refused. */
static bool collect_due(struct dirty_paths *d, uint64_t now_ms) {
    resolve_versions(d);
    if (set_is_older(&d->writing, DIRTY_WRITING_MS, now_ms)) {
        set_move(&d->writing, &d->fresh);
    }
    if (now_ms >= d->rescan_ms || HASH_COUNT(d->listed) > d->listed_max) {
        set_add_whole(&d->running, NEVER);
    }
    const bool is_retry_due = now_ms >= d->retry_ms || (d->retries_for_deletions && are_deletions_due(d, now_ms));
    if (is_retry_due || d->running.is_whole || d->fresh.is_whole) {
        set_move(&d->held, &d->running);
    }
    if (d->held.is_whole) {
        set_move(&d->fresh, &d->held); /* A part must not overtake the checks that only a whole pass makes. */
    }
    const bool may_delete = set_is_empty(&d->held) && are_deletions_due(d, now_ms);
    if (may_delete) {
        set_move(&d->missing, &d->running);
    }
    set_move(&d->fresh, &d->running);
    return may_delete;
}

bool dirty_begin(struct dirty_paths *d, uint64_t now_ms, struct mark_batch *out) {
    CHECK(set_is_empty(&d->running));
    if (now_ms < d->resume_ms) {
        return false;
    }
    *out = (struct mark_batch){.may_delete = collect_due(d, now_ms)};
    if (set_is_empty(&d->running)) {
        return false;
    }

    d->began_ms = now_ms;
    d->has_failed = d->has_postponed = false;
    d->is_complete = set_is_empty(&d->held);
    if (!d->running.marks) {
        forget_versions(d);
        return true;
    }
    out->paths = d->paths = calloc(HASH_COUNT(d->running.marks), sizeof(*d->paths));
    CHECK(d->paths);
    for (const struct path_mark *mark = d->running.marks; mark; mark = mark->hh.next) {
        d->paths[out->count++] = (struct tree_path){mark->path, mark->kind != MARK_TREE, mark->kind == MARK_MOVE};
    }
    return true;
}

bool dirty_is_being_written(const struct dirty_paths *d, const char *path) {
    return set_has(&d->writing, path) && !set_has(&d->running, path);
}

void dirty_failed(struct dirty_paths *d, const char *path) {
    CHECK(!set_is_empty(&d->running));
    d->has_failed = true;
    set_add(&d->held, path, MARK_TREE, MIN(d->running.since_ms, d->began_ms));
}

void dirty_postponed(struct dirty_paths *d, const char *path) {
    CHECK(!set_is_empty(&d->running));
    if (set_is_empty(&d->missing)) {
        d->first_missing_ms = NEVER;
    }
    d->has_postponed = true;
    set_add(&d->missing, path, MARK_TREE, MIN(d->running.since_ms, d->began_ms));
}

void dirty_note_background(struct dirty_paths *d, bool is_busy) {
    d->background_ms = is_busy ? MIN(d->background_ms, MIN(d->running.since_ms, d->began_ms)) : NEVER;
}

void dirty_end(struct dirty_paths *d, bool has_succeeded, uint64_t now_ms) {
    if (!has_succeeded && !d->has_failed) {
        dirty_failed(d, "");
    }
    if (d->running.is_whole) {
        d->rescan_ms = now_ms + d->rescan_every_ms;
        d->listed_max = 2 * (size_t)HASH_COUNT(d->listed) + LISTED_GROWTH_MAX;
    }
    if (d->has_failed) {
        d->resume_ms = now_ms + DIRTY_RETRY_MIN_MS;
    }
    if (d->has_postponed) {
        d->first_missing_ms = MIN(d->first_missing_ms, now_ms);
        d->last_missing_ms = now_ms;
    }
    if (d->is_complete && d->has_failed) {
        d->backoff_ms = backoff_next_ms(d->backoff_ms, DIRTY_RETRY_MIN_MS, DIRTY_RETRY_MAX_MS);
        d->retry_ms = now_ms + d->backoff_ms;
    } else if (d->is_complete && set_is_empty(&d->missing)) {
        d->backoff_ms = 0;
    }
    set_clear(&d->running);
    free(d->paths);
    d->paths = NULL;
}

void dirty_extend_quiet(struct dirty_paths *d, uint64_t extra_ms) {
    d->last_missing_ms += extra_ms;
}

void dirty_hurry(struct dirty_paths *d) {
    set_clear(&d->missing);
    d->resume_ms = d->retry_ms = 0;
    d->rescan_ms = NEVER;
}

bool dirty_has_leftovers(const struct dirty_paths *d) {
    return !set_is_empty(&d->missing) || !set_is_empty(&d->held);
}

uint64_t dirty_idle_until_ms(const struct dirty_paths *d) {
    const bool has_news = !set_is_empty(&d->writing) || !set_is_empty(&d->versions) || !set_is_empty(&d->fresh);
    return has_news || dirty_has_leftovers(d) ? 0 : d->rescan_ms;
}
