/* Pairs the new files of a source with the extra files of its destination. */
#include "cli/tree/plan/moves.h"

#include <stdlib.h>

#include "cli/tree/plan/base.h"
#include "crypto/check.h"
#include "node/system/libc.h"

struct move_candidate {
    uint64_t size, trait, content;
    struct tree_entry *entry;
};

/* The new and the extra files, each in the order of by_content. */
struct move_lists {
    struct move_candidate *of[2];
    size_t count[2];
};
enum { ARRIVED, EXTRA };

static int compare_numbers(uint64_t a, uint64_t b) {
    return (a > b) - (a < b);
}

static int by_look(const void *left, const void *right) {
    const struct move_candidate *a = left, *b = right;
    return a->size != b->size ? compare_numbers(a->size, b->size) : compare_numbers(a->trait, b->trait);
}

static int by_content(const void *left, const void *right) {
    const struct move_candidate *a = left, *b = right;
    return by_look(a, b) != 0 ? by_look(a, b) : compare_numbers(a->content, b->content);
}

static bool rounds_times(const struct tree_entries *stored) {
    const struct volume *local = &stored->all[0]->volume;
    return local->basis != VOLUME_NATIVE && local->time_unit_ns > 1;
}

/* A rename keeps this. A file without a mode, such as an S3 object, gets a new time when it moves. */
static uint64_t trait_of(const struct plan_input *in, const struct tree_entry *entry, bool with_mode) {
    if (with_mode) {
        const bool rounds = rounds_times(in->source) || rounds_times(in->destination);
        return entry->metadata.mtime_ns / (rounds ? VOLUME_COARSEST_NS : 1);
    }
    return plan_keeps_names(in->options) ? get_u64(entry->digest.bytes) : base_path_key(sys_base_name(entry->path));
}

typedef bool candidate_test(const struct plan_input *in, const struct tree_entry *entry, int side);

/* Takes either the new files that have a mode, or those that have none. */
static struct move_lists collect(const struct plan_input *in, candidate_test *takes, bool with_mode) {
    struct move_lists c = {0};
    for (int side = EXTRA; side >= ARRIVED; side--) {
        const struct tree_entries *entries = side == EXTRA ? in->destination : in->source;
        c.of[side] = calloc(entries->count, sizeof(struct move_candidate));
        CHECK(c.of[side]);
        for (size_t i = 0; i < entries->count && (side == EXTRA || c.count[EXTRA] > 0); i++) {
            struct tree_entry *entry = entries->all[i];
            const bool fits = !entry->is_directory && (side == EXTRA || (entry->metadata.mode != 0) == with_mode);
            if (fits && takes(in, entry, side)) {
                c.of[side][c.count[side]++] =
                    (struct move_candidate){entry->size, trait_of(in, entry, with_mode), entry->content, entry};
            }
        }
        qsort(c.of[side], c.count[side], sizeof(struct move_candidate), by_content);
    }
    return c;
}

static bool is_unpaired(const struct plan_input *in, const struct tree_entry *entry, int side) {
    (void)side;
    const bool lacks_pair = entry->hints.is_new || !entry->counterpart;
    return lacks_pair && entry->state == ENTRY_PRESENT && plan_selects(in->filter, entry);
}

static bool mark_side(const struct move_lists *c, int side) {
    bool has_marked = false;
    for (const struct move_candidate *own = c->of[side]; own < c->of[side] + c->count[side]; own++) {
        const bool is_proven =
            own->content != 0 && bsearch(own, c->of[!side], c->count[!side], sizeof(*own), by_content);
        if (!is_proven && bsearch(own, c->of[!side], c->count[!side], sizeof(*own), by_look)) {
            own->entry->hints.may_have_moved = has_marked = true;
        }
    }
    return has_marked;
}

bool moves_mark(const struct plan_input *in) {
    bool has_marked = false;
    plan_pair(in);
    for (int with_mode = 0; with_mode <= 1; with_mode++) {
        const struct move_lists c = collect(in, is_unpaired, with_mode);
        has_marked |= mark_side(&c, ARRIVED);
        has_marked |= mark_side(&c, EXTRA);
        free(c.of[ARRIVED]);
        free(c.of[EXTRA]);
    }
    return has_marked;
}

static bool is_planned(const struct plan_input *in, const struct tree_entry *entry, int side) {
    (void)in;
    if (entry->content == 0) {
        return false;
    }
    if (side == EXTRA) {
        return entry_is_lost(entry);
    }
    return entry->plan.taken && !entry->plan.blocked && (!entry->counterpart || entry->hints.is_new);
}

uint64_t moves_find(const struct plan_input *in) {
    uint64_t pairs = 0;
    for (int with_mode = 1; in->options->delete_extra && with_mode >= 0; with_mode--) {
        const struct move_lists c = collect(in, is_planned, with_mode);
        for (size_t a = 0, e = 0; a < c.count[ARRIVED] && e < c.count[EXTRA];) {
            const int difference = by_content(&c.of[ARRIVED][a], &c.of[EXTRA][e]);
            if (difference == 0) {
                c.of[EXTRA][e].entry->moved_to = c.of[ARRIVED][a].entry;
                pairs++;
            }
            a += difference <= 0;
            e += difference >= 0;
        }
        free(c.of[ARRIVED]);
        free(c.of[EXTRA]);
    }
    return pairs;
}
