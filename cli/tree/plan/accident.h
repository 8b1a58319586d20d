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

#endif
