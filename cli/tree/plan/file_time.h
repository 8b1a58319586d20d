/* The time by which `sync --update` orders a file and its copies. A file without a mode, such as one from S3, has only
 * the time at which it was stored. Its copies record that time in their attributes, or they would seem newer. Pure. */
#ifndef SHOAL_TREE_FILE_TIME_H
#define SHOAL_TREE_FILE_TIME_H

#include "cli/tree/plan/entries.h"

static inline uint64_t metadata_original_ns(uint32_t mode, uint64_t mtime_ns, uint64_t stored_ms) {
    const uint64_t ns_per_ms = 1000000;
    return (mode & METADATA_MODE_BITS) != 0 || mtime_ns != 0 ? mtime_ns : stored_ms * ns_per_ms;
}

static inline int64_t entry_modified_ns(const struct tree_entry *entry) {
    return (int64_t)metadata_original_ns(entry->metadata.mode, entry->metadata.mtime_ns, entry->stored_ms);
}

static inline bool entries_have_same_time(const struct tree_entry *stored, const struct tree_entry *local) {
    return volume_same_time(&stored->volume, entry_modified_ns(stored), entry_modified_ns(local));
}

static inline struct shoal_attributes attributes_of_copy(struct shoal_attributes original, uint64_t stored_ms) {
    original.mtime_ns = metadata_original_ns(original.mode, original.mtime_ns, stored_ms);
    return original;
}

/* For two stored files of this mode. A time that only the copy records is no difference. */
static inline bool stored_times_match(uint32_t mode, uint64_t a_ns, uint64_t b_ns) {
    return a_ns == b_ns || (mode == 0 && (a_ns == 0 || b_ns == 0));
}

#endif
