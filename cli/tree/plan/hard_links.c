/* Records which local files are hard links of each other, and finds those groups again in a stored tree. */
#include "cli/tree/plan/hard_links.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"

/* Entries with equal keys are the same file. */
struct link_candidate {
    struct digest key;
    size_t index; /* in the listing */
};

typedef bool link_key_fn(const struct tree_entry *entry, struct digest *out);
typedef void link_group_fn(struct tree_entries *entries, const struct link_candidate *group, size_t count);

static int compare_candidates(const void *left, const void *right) {
    const struct link_candidate *a = left, *b = right;
    int order = memcmp(&a->key, &b->key, sizeof(a->key));
    if (order != 0) {
        return order;
    }
    return (a->index > b->index) - (a->index < b->index);
}

static void for_each_group(struct tree_entries *entries, link_key_fn *key_of, link_group_fn *visit) {
    struct link_candidate *all = calloc(entries->count + 1, sizeof(*all));
    size_t count = 0;
    CHECK(all);
    for (size_t i = 0; i < entries->count; i++) {
        const struct tree_entry *entry = entries->all[i];
        if (!entry->plan.taken || entry->plan.blocked || entry->is_directory) {
            continue;
        }
        if (key_of(entry, &all[count].key)) {
            all[count++].index = i;
        }
    }

    qsort(all, count, sizeof(*all), compare_candidates);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && digest_equal(&all[end].key, &all[first].key)) {
            end++;
        }
        if (end - first > 1) {
            visit(entries, all + first, end - first);
        }
    }
    free(all);
}

static bool local_key(const struct tree_entry *entry, struct digest *out) {
    const uint64_t identity[] = {entry->device, entry->inode};
    if (entry->link_count <= 1) {
        return false;
    }
    digest_of(identity, sizeof(identity), out);
    return true;
}

/* The group is in path order, so its first and last members have the deepest directory that holds all of them. */
static void record_group(struct tree_entries *entries, const struct link_candidate *group, size_t count) {
    const char *first = entries->all[group[0].index]->path, *last = entries->all[group[count - 1].index]->path;
    struct digest id;
    size_t shared = 0;
    for (size_t i = 0; first[i] != '\0' && first[i] == last[i]; i++) {
        if (first[i] == '/') {
            shared = i + 1;
        }
    }

    digest_of(first + shared, strlen(first + shared), &id);
    for (size_t i = 0; i < count; i++) {
        struct tree_entry *entry = entries->all[group[i].index];
        entry->metadata.flags |= METADATA_LINKED;
        memcpy(entry->metadata.link.id, id.bytes, sizeof(entry->metadata.link.id));
        entry->metadata.link.depth = 1;
        for (const char *at = entry->path + shared; *at != '\0'; at++) {
            if (*at == '/') {
                entry->metadata.link.depth++;
            }
        }
    }
}

void hard_links_record(struct tree_entries *local) {
    for_each_group(local, local_key, record_group);
}

static void mark_twins(struct tree_entries *entries, const struct link_candidate *group, size_t count) {
    struct twins *twins = malloc(sizeof(*twins) + count * sizeof(struct tree_entry *));
    CHECK(twins);
    *twins = (struct twins){.ctime_ns = UINT64_MAX, .count = count};
    for (size_t i = 0; i < count; i++) {
        struct tree_entry *entry = entries->all[group[i].index];
        entry->twins = twins;
        twins->names[i] = entry;
        twins->ctime_ns = MIN(twins->ctime_ns, entry->ctime_ns); /* An edit may have come during the scan. */
    }
}

void hard_links_find_twins(struct tree_entries *local) {
    for_each_group(local, local_key, mark_twins);
}

/* It goes backwards, so the first name frees what the others share. */
void hard_links_release_twins(struct tree_entries *local) {
    for (size_t i = local->count; i-- > 0;) {
        struct tree_entry *entry = local->all[i];
        if (entry->twins && entry->twins->names[0] == entry) {
            free(entry->twins);
        }
        entry->twins = NULL;
    }
}

static bool stored_key(const struct tree_entry *entry, struct digest *out) {
    const struct file_metadata *metadata = &entry->metadata;
    if (!(metadata->flags & METADATA_LINKED) || (entry->volume.limits & VOLUME_NO_HARD_LINKS)) {
        return false;
    }
    const struct tree_entry *folder = entry;
    uint64_t above_root = metadata->link.depth;
    for (; above_root > 0 && folder->parent; above_root--) {
        folder = folder->parent;
    }

    const uint64_t numbers[] = {above_root,         entry->size,   metadata->mode,
                                metadata->mtime_ns, metadata->uid, metadata->gid};
    const struct digest_part parts[] = {
        {folder->path, strlen(folder->path)},
        {metadata->link.id, sizeof(metadata->link.id)},
        {numbers, sizeof(numbers)},
        {&entry->digest, sizeof(entry->digest)},
        {metadata->xattrs ? metadata->xattrs : (const uint8_t *)"", metadata->xattrs_size}};
    digest_of_parts(parts, COUNT_OF(parts), out);
    return true;
}

static void resolve_group(struct tree_entries *entries, const struct link_candidate *group, size_t count) {
    for (size_t i = 1; i < count; i++) {
        entries->all[group[i].index]->link_target = entries->all[group[0].index];
    }
}

void hard_links_resolve(struct tree_entries *stored) {
    for_each_group(stored, stored_key, resolve_group);
}
