/* Judges the deletions of a plan (I17, I23). One whose content another path keeps is a move. Any other is a loss. */
#include <errno.h>
#include <stdlib.h>

#include "cli/tree/plan/file_time.h"
#include "cli/sync/twoway/merge_internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/clutter.h"

#define BLIND_MS 3600000 /* for a user to repair a directory, before the old paths of its files go to the trash */

struct deletion {
    uint64_t content;
    uint64_t time_ns; /* on the side that has deleted it */
    struct merge_item *item;
    /* Only the first deletion with a content has these two. */
    size_t moved;  /* of those deletions */
    size_t doomed; /* files with it that the census counts, but that explain no deletion */
    bool is_moved, was_held;
    bool is_confirmed; /* on another machine, so it is no accident */
};

/* The deletions from one side. */
struct judgement {
    struct merge *merge;
    enum merge_step step;
    struct deletion *deletions; /* sorted by content */
    size_t count;
    struct key_set *doomed;                   /* the keys of the deletions from both sides */
    struct key_set late_contents, late_sizes; /* of the files that have yet to reach this side */
    struct key_set failed_traits;             /* of those that have failed before their content was known */
    struct key_set unnamed_contents;          /* of those that wait for a stored name */
    uint64_t left, created, held;             /* files that stay; those of them that are new; older holds */
    uint64_t losses, moves;
    uint64_t counted_losses; /* without clutter */
    uint64_t confirmed;      /* These are no losses, but --max-delete counts them. */
    uint64_t early;          /* deletions that wait, and count as left meanwhile */
    bool ends_hold;          /* a loss was held until now */
    bool is_blind;           /* any file may have moved into an unreadable directory of the other side */
};

static bool is_deletion(const struct merge_item *item) {
    return item->state == ITEM_OPEN && step_deletes(item->step) && !item_entry(item)->is_directory;
}

static int by_content(const void *left, const void *right) {
    const struct deletion *a = left, *b = right;
    return (a->content > b->content) - (a->content < b->content);
}

static void collect(struct judgement *j) {
    const struct merge *m = j->merge;
    j->deletions = calloc(j->doomed->count, sizeof(*j->deletions));
    CHECK(j->deletions);
    for (struct merge_item *item = m->items; item < m->items + m->count; item++) {
        struct agreed_row row;
        if (is_deletion(item) && item->step == j->step) {
            CHECK(rows_get(m->base, item->key, item_entry(item)->path, &row));
            const bool is_confirmed =
                j->step == STEP_TRASH && key_set_has(&m->confirmed->keys, confirmed_key(item->key, &row));
            j->deletions[j->count++] = (struct deletion){.content = census_content_key(&row.digest),
                                                         .time_ns = row.time_ns[other_side(step_target(j->step))],
                                                         .item = item,
                                                         .was_held = row.is_held && !is_confirmed,
                                                         .is_confirmed = is_confirmed};
        }
    }
    qsort(j->deletions, j->count, sizeof(*j->deletions), by_content);
}

/* Returns the first deletion with this content, or NULL. */
static struct deletion *find_content(const struct judgement *j, uint64_t content) {
    size_t first = 0, end = j->count;
    while (first < end) {
        const size_t middle = first + (end - first) / 2;
        if (j->deletions[middle].content < content) {
            first = middle + 1;
        } else {
            end = middle;
        }
    }
    return first < j->count && j->deletions[first].content == content ? &j->deletions[first] : NULL;
}

/* Each file that stays explains one deletion of its content. */
static void note_moves(struct judgement *j, struct deletion *first, uint64_t survivors) {
    for (struct deletion *d = first + first->moved; survivors > 0; d++, survivors--) {
        if (d == j->deletions + j->count || d->content != first->content) {
            return;
        }
        d->is_moved = true;
        first->moved++;
        j->moves++;
    }
}

static void note_survivor(struct judgement *j, const char *path, const struct digest *digest) {
    struct deletion *first = find_content(j, census_content_key(digest));
    if (first) {
        note_moves(j, first, 1);
    }
    j->left += accident_counts(path);
}

/* The files of the base stay, unless they are held, or are deleted from either side. */
static void note_rows(struct judgement *j) {
    const struct merge *m = j->merge;
    const struct row_counts counts = census_count(m->base);
    j->held = counts.held;
    j->left = counts.files;
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        const char *path = item_entry(item)->path;
        struct agreed_row row;
        if (!key_set_has(j->doomed, item->key) || !rows_get(m->base, item->key, path, &row) || row.is_held) {
            continue;
        }
        struct deletion *first = find_content(j, census_content_key(&row.digest));
        if (first) {
            first->doomed++;
        }
        j->left -= accident_counts(path);
    }
    for (const struct merge_item *item = merge_first(m); j->step == STEP_TRASH && item != merge_end(m); item++) {
        struct deletion *first = item->source ? find_content(j, census_content_key(&item_entry(item)->digest)) : NULL;
        if (first && item->state == ITEM_DONE) {
            first->doomed++; /* It has explained the deletion of its source. */
        }
    }
    for (struct deletion *d = j->deletions; d < j->deletions + j->count; d++) {
        if (d == find_content(j, d->content)) {
            note_moves(j, d, census_count_content(m->base, d->content) - d->doomed);
        }
    }
}

/* A move keeps the size of a file, and its time or else its name. */
static uint64_t name_of(const struct tree_entry *file) {
    return base_path_key(sys_base_name(file->path));
}

/* After an I/O error, the old path of a moved file may have the last copy (I23). A directory without access counts
 * only if it has no row, because it may then be a renamed one. A known one is like an excluded directory. */
static bool may_hide_moves(const struct merge *m, const struct merge_item *item) {
    const struct tree_entry *entry = item_entry(item);
    if (!entry->is_directory || entry->state != ENTRY_UNREADABLE || clutter_is_path(entry->path)) {
        return false;
    }
    const bool is_denied = entry->error == EACCES || entry->error == EPERM;
    return !is_denied || !base_has(m->base, BASE_AGREED, item->key);
}

/* If no file is missing, none has moved there. The directory then delays no later deletion. */
bool merge_date_failures(struct merge *m, bool is_whole, uint64_t wall_ms) {
    const size_t known = base_count(m->base, BASE_UNREADABLE);
    bool lacks_nothing = is_whole;
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        lacks_nothing &= !is_deletion(item);
    }
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        if (!may_hide_moves(m, item)) {
            base_drop(m->base, BASE_UNREADABLE, item->key);
            continue;
        }
        if (lacks_nothing) {
            base_put(m->base, BASE_UNREADABLE, item->key, &(const uint64_t){0}, sizeof(uint64_t));
        }
        item->hides_moves = base_age_ms(m->base, BASE_UNREADABLE, item->key, wall_ms) < BLIND_MS;
    }
    if (is_whole) {
        base_sweep(m->base, BASE_UNREADABLE);
    }
    return !is_whole && base_count(m->base, BASE_UNREADABLE) > known;
}

/* A file that waits for a name, or that the local disk refuses, must not keep the old one from making way. */
static void note_item(struct judgement *j, const struct merge_item *item) {
    const enum side target = step_target(j->step);
    const struct tree_entry *source = item->entry[other_side(target)];
    j->is_blind |= item->hides_moves && target == SIDE_STORED;
    if (!source || source->is_directory || item->state == ITEM_LEFT_OUT || step_deletes(item->step)) {
        return;
    }
    const bool is_refused = item->state == ITEM_FORBIDDEN && target == SIDE_LOCAL;
    const bool is_planned = item->state == ITEM_OPEN && step_copies(item->step) && !item->blocks[target];
    if ((item->state == ITEM_DONE && item->step != STEP_SET_ASIDE) || item->step == STEP_HOLD) {
        j->created += !item->entry[target] && step_copies(item->step) && !item->source;
    } else if (is_refused || is_planned || item->is_obstructed) {
        note_survivor(j, source->path, &source->digest);
        j->created += !item->entry[target];
        if (item->is_obstructed && target == SIDE_STORED) {
            key_set_add(&j->unnamed_contents, census_content_key(&source->digest));
        }
    } else if (item->state == ITEM_OPEN && !step_copies(item->step) && item->step != STEP_WAIT) {
        return;
    } else if (source->has_digest && item->step != STEP_NONE) {
        key_set_add(&j->late_contents, census_content_key(&source->digest));
    } else if (item->state == ITEM_FAILED || item->state == ITEM_FORBIDDEN || item->state == ITEM_STALE) {
        key_set_add(&j->failed_traits, stamp_of_traits(source->size, (uint64_t)entry_modified_ns(source)));
        key_set_add(&j->failed_traits, stamp_of_traits(source->size, name_of(source)));
    } else {
        key_set_add(&j->late_sizes, source->size);
    }
}

static bool makes_way(const struct merge_item *item) {
    while (item && !item->is_in_the_way) {
        item = item->parent;
    }
    return item != NULL;
}

static bool is_early(struct judgement *j, const struct deletion *d, struct key_set *busy_sizes) {
    const struct tree_entry *file = item_entry(d->item);
    const uint64_t size = file->size;
    if (key_set_has(&j->unnamed_contents, d->content) && !makes_way(d->item)) {
        return true;
    }
    if (d->is_moved || size == 0) {
        return false;
    }
    if (key_set_has(&j->failed_traits, stamp_of_traits(file->size, d->time_ns)) ||
        key_set_has(&j->failed_traits, stamp_of_traits(file->size, name_of(file)))) {
        return true;
    }
    return j->is_blind || key_set_has(&j->late_contents, d->content) || key_set_has(&j->late_sizes, size) ||
           key_set_has(busy_sizes, size);
}

/* A machine that was asleep also sees the deletions that preceded a confirmation. Those only count against the tree
 * of their time. Any later ones have taken files that the confirmation had left. */
static bool takes_most(const struct judgement *j, uint64_t lost, uint64_t left) {
    if (j->confirmed == 0) {
        return accident_takes_most(lost, left);
    }
    const uint64_t lost_later = MIN(lost, saturating_sub(j->merge->confirmed->left, left));
    return accident_takes_most(lost, left + j->confirmed) || accident_takes_most(lost_later, left);
}

static bool takes_all(const struct judgement *j) {
    return j->left == 0 && (j->confirmed == 0 || j->merge->confirmed->left > 0);
}

static uint64_t old_files_left(const struct judgement *j) {
    return saturating_sub(j->left, saturating_sub(j->created, j->moves));
}

static bool is_accident(const void *ctx, uint64_t lost_earlier) {
    const struct judgement *j = ctx;
    const bool judges_share = j->merge->options.holds || j->merge->options.allows_empty;
    const bool are_most = j->counted_losses > 0 && takes_most(j, j->counted_losses + lost_earlier, old_files_left(j));
    return j->losses > 0 && (takes_all(j) || (judges_share && are_most));
}

/* The bulk may bring moved files or new ones, so only its end shows whether these losses are an accident. */
static bool must_await_bulk(const struct judgement *j, const struct key_set *busy_sizes) {
    const struct merge_options *options = &j->merge->options;
    const uint64_t left = j->left - j->early;
    if (busy_sizes->count == 0 || options->allows_empty) {
        return false;
    }
    return left == 0 || (options->holds && takes_most(j, j->counted_losses + j->early, left));
}

void merge_hold(struct merge *m, struct merge_item *item) {
    struct agreed_row row;
    CHECK(rows_get(m->base, item->key, item_entry(item)->path, &row));
    row.is_held = true;
    rows_put(m->base, item_path(item), &row);
    m->is_holding[step_target(item->step)] = true;
    item->step = STEP_HOLD;
}

/* If two machines have renamed a file in opposite directions, each side has deleted the path that the other keeps.
 * Without its row, the local file is new in the next pass. The removal waits for that. */
static void keep_crossed_files(struct judgement *j) {
    struct merge *m = j->merge;
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        const struct tree_entry *stored = item->entry[SIDE_STORED];
        if (!is_deletion(item) || item->step != STEP_REMOVE || stored->size == 0) {
            continue;
        }
        struct deletion *first = find_content(j, census_content_key(&stored->digest));
        if (first && !first->is_moved) {
            base_drop(m->base, BASE_AGREED, first->item->key);
            first->item->state = ITEM_STALE;
            first->item->step = STEP_WAIT;
            note_moves(j, first, 1);
            j->left++;
        }
    }
}

/* Both machines may also have listed the folder before either removal. The later one then misses its survivor. */
static void choose_survivor(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    const struct judgement *j = ctx;
    const struct deletion *first = find_content(j, census_content_key(&row->digest));
    if (!first || !first->is_moved || first->item->survivor || path.is_directory || row->size == 0) {
        return;
    }
    if (row->is_held || row->mark != ROW_UNMARKED || key_set_has(j->doomed, key) ||
        base_has(j->merge->base, BASE_INTENT, key)) {
        return;
    }
    struct tree_entry *survivor = entries_add(&j->merge->survivors, path.path, false);
    for (const struct deletion *d = first; d < j->deletions + j->count && d->content == first->content; d++) {
        d->item->survivor = survivor;
    }
}

static void judge_side(struct judgement *j, struct loss_memory *memory, struct key_set *busy_sizes, uint64_t now_ms) {
    struct merge *m = j->merge;
    note_rows(j);
    for (const struct merge_item *item = m->items; item < m->items + m->count; item++) {
        note_item(j, item);
    }
    if (j->step == STEP_TRASH) {
        keep_crossed_files(j);
    } else if (j->moves > 0) {
        rows_each(m->base, BASE_AGREED, choose_survivor, j);
    }
    for (struct deletion *d = j->deletions; d < j->deletions + j->count; d++) {
        d->item->is_moved = d->is_moved;
        if (is_early(j, d, busy_sizes)) {
            d->item->step = STEP_WAIT;
            j->left++;
            j->early++;
        } else if (d->is_moved) {
            continue;
        } else if (d->is_confirmed) {
            j->confirmed++;
        } else if (d->was_held && m->options.holds) {
            d->item->step = STEP_HOLD;
        } else {
            j->losses++;
            j->ends_hold |= d->was_held;
            j->counted_losses += accident_counts(item_entry(d->item)->path);
        }
    }

    const bool waits = must_await_bulk(j, busy_sizes);
    const struct loss_part part = {j->counted_losses, old_files_left(j)};
    if (j->held == 0) {
        memory->held_until_ms = 0;
    }
    const bool seems_accident = !waits && accident_judge(memory, part, is_accident, j, now_ms);
    accident_note_pause(memory, now_ms);
    if (m->options.allows_empty) {
        m->is_confirming[step_target(j->step)] = j->ends_hold || (seems_accident && m->options.is_decision);
        m->left = j->left;
        return;
    }
    if (!waits && !seems_accident) {
        return;
    }
    j->losses = 0;
    for (struct deletion *d = j->deletions; d < j->deletions + j->count; d++) {
        if (d->is_moved || d->is_confirmed || d->item->step != j->step) {
            continue;
        }
        if (waits) {
            d->item->step = STEP_WAIT;
        } else {
            merge_hold(m, d->item);
        }
    }
}

void merge_judge(struct merge *m, struct loss_memory memory[SIDES], struct key_set *busy_sizes, uint64_t now_ms) {
    struct key_set doomed = {0};
    uint64_t losses = 0;
    for (const struct merge_item *item = m->items; item < m->items + m->count; item++) {
        if (is_deletion(item)) {
            key_set_add(&doomed, item->key);
        }
    }
    for (enum side side = SIDE_LOCAL; side < SIDES && doomed.count > 0; side++) {
        struct judgement j = {.merge = m, .step = side == SIDE_LOCAL ? STEP_TRASH : STEP_REMOVE, .doomed = &doomed};
        collect(&j);
        if (j.count > 0) {
            judge_side(&j, &memory[side], busy_sizes, now_ms);
        }
        losses += j.losses + j.confirmed;
        free(j.deletions);
        key_set_clear(&j.late_contents);
        key_set_clear(&j.late_sizes);
        key_set_clear(&j.failed_traits);
        key_set_clear(&j.unnamed_contents);
    }
    key_set_clear(&doomed);

    m->refused_losses = losses > m->options.max_delete ? losses : 0;
    for (struct merge_item *item = m->items; m->refused_losses > 0 && item < m->items + m->count; item++) {
        item->step = is_deletion(item) ? STEP_WAIT : item->step;
    }
}

/* ---- survivors ------------------------------------------------------------------------------------------------- */

/* The next pass drops the row unless the folder still has this file, also after a kill. No version has the stamp 0. */
void merge_guard_survivors(struct merge *m) {
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        if (!is_deletion(item) || !item->survivor) {
            item->survivor = NULL;
            continue;
        }
        const struct row_path path = {item->survivor->path, false};
        struct intent_row intent = {.target = SIDE_STORED};
        CHECK(rows_get(m->base, rows_key(path), path.path, &intent.result));
        intent.stamp = MAX(intent.result.stamp[SIDE_STORED], 1);
        rows_put_intent(m->base, path, &intent);
    }
}

/* The background may have written an intent of its own meanwhile. */
static void end_guard(struct merge *m, const struct merge_item *item) {
    const uint64_t key = rows_key((struct row_path){item->survivor->path, false});
    struct intent_row intent;
    if (rows_get_intent(m->base, key, item->survivor->path, &intent) &&
        digest_equal(&intent.result.digest, &item_entry(item)->digest)) {
        base_drop(m->base, BASE_INTENT, key);
    }
}

bool merge_settle_survivors(struct merge *m) {
    bool lacks_any = false;
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        if (item->lacks_survivor) {
            item->survivor->state = ENTRY_VANISHED;
            lacks_any = true;
        }
    }
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        if (item->survivor && item->survivor->state != ENTRY_VANISHED) {
            end_guard(m, item);
        }
    }
    return lacks_any;
}

/* ---- moves that need no trash ------------------------------------------------------------------------------------ */

struct move_search {
    struct key_set doomed;        /* the keys of the deletions */
    struct key_set wanted, found; /* from key_of_file */
    arrival_test *has_arrived;
    void *ctx;
};

/* With another time, an equal file is a duplicate. The trash then keeps the deleted directory complete. */
static uint64_t key_of_file(const struct agreed_row *row) {
    return census_content_key(&row->digest) ^ row->time_ns[SIDE_STORED] ^ row->is_link;
}

static void note_arrival(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    struct move_search *s = ctx;
    const bool is_wanted = !path.is_directory && key_set_has(&s->wanted, key_of_file(row));
    if (is_wanted && !key_set_has(&s->doomed, key) && s->has_arrived(s->ctx, path.path, row)) {
        key_set_add(&s->found, key_of_file(row));
    }
}

static uint64_t key_of_deletion(const struct merge *m, const struct merge_item *item) {
    struct agreed_row row;
    CHECK(rows_get(m->base, item->key, item_entry(item)->path, &row));
    return key_of_file(&row);
}

void merge_confirm_moves(struct merge *m, arrival_test *has_arrived, void *ctx) {
    struct move_search s = {.has_arrived = has_arrived, .ctx = ctx};
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        item->is_moved &= is_deletion(item) && item->step == STEP_TRASH && item_entry(item)->size > 0;
        if (is_deletion(item)) {
            key_set_add(&s.doomed, item->key);
        }
        if (item->is_moved) {
            key_set_add(&s.wanted, key_of_deletion(m, item));
        }
    }
    if (s.wanted.count > 0) {
        rows_each(m->base, BASE_AGREED, note_arrival, &s);
    }
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        item->is_moved = item->is_moved && key_set_has(&s.found, key_of_deletion(m, item));
    }
    key_set_clear(&s.doomed);
    key_set_clear(&s.wanted);
    key_set_clear(&s.found);
}
