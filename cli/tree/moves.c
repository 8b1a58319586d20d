/* Pairs the new files of a source with the extra files of its destination, by properties that a rename keeps. */
#include "cli/tree/moves.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/system/libc.h"

typedef int entry_order(const void *left, const void *right);

static const struct tree_entry *entry_at(const void *element) {
    return *(struct tree_entry *const *)element;
}

static int compare_numbers(uint64_t a, uint64_t b) {
    return (a > b) - (a < b);
}

static int by_size_and_time(const void *left, const void *right) {
    const struct tree_entry *a = entry_at(left), *b = entry_at(right);
    if (a->size != b->size) {
        return compare_numbers(a->size, b->size);
    }
    return compare_numbers(a->metadata.mtime_ns, b->metadata.mtime_ns);
}

static int by_size_and_rounded_time(const void *left, const void *right) {
    const struct tree_entry *a = entry_at(left), *b = entry_at(right);
    if (a->size != b->size) {
        return compare_numbers(a->size, b->size);
    }
    return compare_numbers(a->metadata.mtime_ns / VOLUME_COARSEST_NS, b->metadata.mtime_ns / VOLUME_COARSEST_NS);
}

static int by_size_and_base_name(const void *left, const void *right) {
    const struct tree_entry *a = entry_at(left), *b = entry_at(right);
    if (a->size != b->size) {
        return compare_numbers(a->size, b->size);
    }
    return strcmp(sys_base_name(a->path), sys_base_name(b->path));
}

static int by_digest(const void *left, const void *right) {
    return memcmp(&entry_at(left)->digest, &entry_at(right)->digest, sizeof(struct digest));
}

static bool is_arrival(const struct tree_entry *entry) {
    const bool is_copied = entry->plan.taken && !entry->is_directory && !entry->plan.blocked;
    return is_copied && (!entry->counterpart || entry->hints.is_new);
}

/* Pairs either the new files that have a mode, or those that have none. */
static uint64_t pair_by(entry_order *order, bool with_mode, const struct tree_entries *source,
                        struct tree_entries *destination) {
    struct tree_entry **arrived = calloc(source->count, sizeof(struct tree_entry *));
    struct tree_entry **extra = calloc(destination->count, sizeof(struct tree_entry *));
    size_t arrived_count = 0, extra_count = 0;
    uint64_t pairs = 0;
    CHECK(arrived && extra);
    for (size_t i = 0; i < destination->count; i++) {
        if (entry_is_lost(destination->all[i])) {
            extra[extra_count++] = destination->all[i];
        }
    }
    for (size_t i = 0; i < source->count && extra_count > 0; i++) {
        if (is_arrival(source->all[i]) && (source->all[i]->metadata.mode != 0) == with_mode) {
            arrived[arrived_count++] = source->all[i];
        }
    }

    qsort(arrived, arrived_count, sizeof(struct tree_entry *), order);
    qsort(extra, extra_count, sizeof(struct tree_entry *), order);
    for (size_t a = 0, e = 0; a < arrived_count && e < extra_count;) {
        const int difference = order(&arrived[a], &extra[e]);
        if (difference == 0) {
            extra[e]->moved_to = arrived[a];
            pairs++;
        }
        a += difference <= 0;
        e += difference >= 0;
    }
    free(arrived);
    free(extra);
    return pairs;
}

static bool rounds_times(const struct tree_entries *stored) {
    const struct volume *local = &stored->all[0]->volume;
    return local->basis != VOLUME_NATIVE && local->time_unit_ns > 1;
}

/* A file without a mode, such as an S3 object, gets a new time when it moves. A local file has no listed digest. */
uint64_t moves_find(const struct tree_entries *source, struct tree_entries *destination, bool both_are_stored) {
    const bool rounds = rounds_times(source) || rounds_times(destination);
    const uint64_t with_mode = pair_by(rounds ? by_size_and_rounded_time : by_size_and_time, true, source, destination);
    return with_mode + pair_by(both_are_stored ? by_digest : by_size_and_base_name, false, source, destination);
}
