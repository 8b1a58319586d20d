/* When a loss of files looks like an accident, so that every kind of sync holds their deletion back (I23). Pure. */
#ifndef SHOAL_TREE_ACCIDENT_H
#define SHOAL_TREE_ACCIDENT_H

#include <stdint.h>

#include "node/base/clutter.h"

#define ACCIDENT_FILES_MIN 4       /* Fewer files begin a hold only if they are all. */
#define ACCIDENT_MEMORY_MS 3600000 /* A slow `rm -r` arrives in parts, which count together for this long. */

/* Thumbnails may outnumber their photos, whether they stay or go. So clutter is neither lost nor left. */
static inline bool accident_counts(const char *path) {
    return !clutter_is_path(path);
}

static inline bool accident_takes_most(uint64_t lost, uint64_t left) {
    return lost >= ACCIDENT_FILES_MIN && lost > left;
}

/* What a process remembers of the recent losses of one tree. It starts as all zeros. */
struct loss_memory {
    uint64_t peak, peak_ms; /* the most files that the tree has had, and when; 0 forgets the earlier parts */
    uint64_t lost;          /* since then; a file may count twice */
    uint64_t held_until_ms; /* the held loss may continue until a pause after this time; 0: it has ended */
    uint64_t held_left;     /* the files that were left when it was held */
};

/* The files that one pass would delete, and the old ones that would stay. Held files are neither. */
struct loss_part {
    uint64_t lost, left;
};

/* Whether the caller's part is an accident, if earlier parts have taken so many further files. */
typedef bool accident_test(const void *ctx, uint64_t lost_earlier);

/* Adds a part, and returns whether it must be held. Times are monotonic. */
bool accident_judge(struct loss_memory *memory, struct loss_part part, accident_test *is_large, const void *ctx,
                    uint64_t now_ms);
void accident_note_size(struct loss_memory *memory, uint64_t files, uint64_t now_ms); /* without a loss */
/* Call it once all known deletions are judged. The time that a busy process needs for a pass is no pause. */
void accident_note_pause(struct loss_memory *memory, uint64_t now_ms);

#endif
