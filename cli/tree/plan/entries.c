/* The entries of a local or stored tree, sorted so that each directory precedes its content. */
#include "cli/tree/plan/entries.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "crypto/check.h"

#define FIRST_CAPACITY 256

struct file_stamp stamp_of_inode(uint64_t inode, uint64_t ctime_ns) {
    struct file_stamp stamp;
    put_u64(stamp.bytes, inode);
    put_u64(stamp.bytes + sizeof(inode), ctime_ns);
    return stamp;
}

struct file_stamp stamp_of_version(const struct shoal_version *version) {
    struct file_stamp stamp;
    memcpy(stamp.bytes, version->bytes, sizeof(stamp.bytes));
    return stamp;
}

bool entry_fits(const struct tree_entry *entry, const struct volume *volume) {
    return entry->is_directory || !S_ISLNK(entry->metadata.mode) || !(volume->limits & VOLUME_NO_SYMLINKS);
}

static void append(struct tree_entries *entries, struct tree_entry *entry) {
    if (entries->count == entries->capacity) {
        entries->capacity = entries->capacity > 0 ? 2 * entries->capacity : FIRST_CAPACITY;
        entries->all =
            (struct tree_entry **)reallocarray((void *)entries->all, entries->capacity, sizeof(struct tree_entry *));
        CHECK(entries->all);
    }
    entries->all[entries->count++] = entry;
}

static struct tree_entry *add(struct tree_entries *entries, const char *path, size_t size, bool is_directory) {
    struct tree_entry *entry = calloc(1, sizeof(*entry) + size + 1);
    CHECK(entry);
    memcpy(entry->path, path, size);
    entry->is_directory = is_directory;
    append(entries, entry);
    return entry;
}

struct tree_entry *entries_add(struct tree_entries *entries, const char *path, bool is_directory) {
    return add(entries, path, strlen(path), is_directory);
}

/* A slash sorts before every other byte, so that "a/b" comes before "a.txt". */
static int rank(char c) {
    if (c == '\0') {
        return 0;
    }
    return c == '/' ? 1 : (unsigned char)c + 1;
}

static int compare_key(const struct tree_entry *entry, const char *path, bool is_directory) {
    size_t i = 0;
    while (path[i] != '\0' && entry->path[i] == path[i]) {
        i++;
    }
    int order = rank(entry->path[i]) - rank(path[i]);
    if (order != 0) {
        return order;
    }
    if (entry->is_directory == is_directory) {
        return 0;
    }
    return entry->is_directory ? 1 : -1;
}

int entries_compare(const struct tree_entry *a, const struct tree_entry *b) {
    return compare_key(a, b->path, b->is_directory);
}

static int compare_entries(const void *left, const void *right) {
    const struct tree_entry *a = *(struct tree_entry *const *)left, *b = *(struct tree_entry *const *)right;
    int order = entries_compare(a, b);
    if (order != 0 || !a->name || !b->name) {
        return order;
    }
    order = (int)strlen(a->name) - (int)strlen(b->name);
    if (order != 0) {
        return order;
    }
    return strcmp(a->name, b->name);
}

static bool is_below(const struct tree_entry *entry, const struct tree_entry *directory) {
    size_t size = strlen(directory->path);
    return size == 0 || (strncmp(entry->path, directory->path, size) == 0 && entry->path[size] == '/');
}

static struct tree_entry *add_implied(struct tree_entries *entries, const char *path, size_t size,
                                      struct tree_entry *above) {
    struct tree_entry *entry = add(entries, path, size, true);
    entry->is_implied = true;
    entry->parent = above;
    return entry;
}

void entries_finish(struct tree_entries *entries) {
    struct tree_entries sorted = {.is_incomplete = entries->is_incomplete, .has_moved = entries->has_moved};
    struct tree_entry *directory = NULL;

    if (entries->count > 0) {
        qsort((void *)entries->all, entries->count, sizeof(struct tree_entry *), compare_entries);
    }
    if (entries->count == 0 || entries->all[0]->path[0] != '\0') {
        directory = add_implied(&sorted, "", 0, NULL);
    }

    for (size_t i = 0; i < entries->count; i++) {
        struct tree_entry *entry = entries->all[i];
        CHECK(directory || entry->is_directory);
        while (directory && !is_below(entry, directory)) {
            directory = directory->parent;
        }

        /* A stored tree need not have names for the folders above an entry. */
        size_t known = directory && directory->parent ? strlen(directory->path) + 1 : 0;
        for (const char *slash = strchr(entry->path + known, '/'); slash; slash = strchr(slash + 1, '/')) {
            directory = add_implied(&sorted, entry->path, (size_t)(slash - entry->path), directory);
        }
        entry->parent = directory;
        const struct tree_entry *last = sorted.count > 0 ? sorted.all[sorted.count - 1] : NULL;
        if (entry->is_directory && (!last || compare_key(last, entry->path, true) != 0)) {
            directory = entry;
        } else if (entry->is_directory && entry->path[0] != '\0') {
            directory = entries_find(&sorted, entry->path, true); /* a second name for the same folder */
        }
        append(&sorted, entry);
    }
    free((void *)entries->all);
    *entries = sorted;
}

void entries_move(struct tree_entries *entries, char **paths) {
    CHECK(!entries->has_moved);
    for (size_t i = 0; i < entries->count; i++) {
        if (!paths[i]) {
            continue;
        }
        const size_t size = strlen(paths[i]) + 1;
        char *stored_path = strdup(entries->all[i]->path);
        struct tree_entry *entry = realloc(entries->all[i], sizeof(*entry) + size);
        CHECK(stored_path && entry);
        entry->stored_path = stored_path;
        memcpy(entry->path, paths[i], size);
        free(paths[i]);
        entries->all[i] = entry;
        entries->has_moved = true;
    }
    free((void *)paths);
    if (entries->has_moved) {
        entries_finish(entries);
    }
}

char *entries_join(const char *directory, const char *name) {
    char *path;
    CHECK(asprintf(&path, "%s%s%s", directory, directory[0] != '\0' ? "/" : "", name) >= 0);
    return path;
}

size_t entries_position(const struct tree_entries *entries, const char *path, bool is_directory) {
    size_t low = 0, high = entries->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_key(entries->all[middle], path, is_directory) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct tree_entry *entries_find(const struct tree_entries *entries, const char *path, bool is_directory) {
    const size_t low = entries_position(entries, path, is_directory);
    if (low >= entries->count || compare_key(entries->all[low], path, is_directory) != 0) {
        return NULL;
    }
    return entries->all[low];
}

struct tree_entry *entries_find_key(const struct tree_entries *entries, const struct tree_entry *like) {
    for (size_t i = entries_position(entries, like->path, like->is_directory); i < entries->count; i++) {
        struct tree_entry *entry = entries->all[i];
        if (compare_key(entry, like->path, like->is_directory) != 0) {
            break;
        }
        if (!entry->key || !like->key || strcmp(entry->key, like->key) == 0) {
            return entry;
        }
    }
    return NULL;
}

static void free_entry(struct tree_entry *entry) {
    metadata_release(&entry->metadata);
    free(entry->name);
    free(entry->saved_name);
    free(entry->stored_path);
    free(entry);
}

void entries_remove(struct tree_entries *entries, bool (*selects)(const struct tree_entry *entry)) {
    size_t kept = 0;
    for (size_t i = 0; i < entries->count; i++) {
        if (selects(entries->all[i])) {
            free_entry(entries->all[i]);
        } else {
            entries->all[kept++] = entries->all[i];
        }
    }
    entries->count = kept;
}

void entries_remove_last(struct tree_entries *entries) {
    CHECK(entries->count > 0);
    free_entry(entries->all[--entries->count]);
}

void entries_release(struct tree_entries *entries) {
    for (size_t i = 0; i < entries->count; i++) {
        free_entry(entries->all[i]);
    }
    free((void *)entries->all);
    *entries = (struct tree_entries){0};
}
