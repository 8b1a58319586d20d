#include "cli/tree/entries.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"

#define FIRST_CAPACITY 256

static void append(struct tree_entries *l, struct tree_entry *entry) {
    if (l->count == l->capacity) {
        l->capacity = l->capacity > 0 ? 2 * l->capacity : FIRST_CAPACITY;
        l->all = (struct tree_entry **)reallocarray((void *)l->all, l->capacity, sizeof(struct tree_entry *));
        CHECK(l->all);
    }
    l->all[l->count++] = entry;
}

static struct tree_entry *add(struct tree_entries *l, const char *path, size_t size, bool is_directory) {
    struct tree_entry *e = calloc(1, sizeof(*e) + size + 1);
    CHECK(e);
    memcpy(e->path, path, size);
    e->is_directory = is_directory;
    append(l, e);
    return e;
}

struct tree_entry *entries_add(struct tree_entries *l, const char *path, bool is_directory) {
    return add(l, path, strlen(path), is_directory);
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
    return order != 0 ? order : entry->is_directory - is_directory;
}

static int compare_entries(const void *left, const void *right) {
    const struct tree_entry *a = *(struct tree_entry *const *)left, *b = *(struct tree_entry *const *)right;
    int order = compare_key(a, b->path, b->is_directory);
    if (order != 0 || !a->name || !b->name) {
        return order;
    }
    order = (int)strlen(a->name) - (int)strlen(b->name);
    return order != 0 ? order : strcmp(a->name, b->name);
}

static bool is_below(const struct tree_entry *entry, const struct tree_entry *directory) {
    size_t size = strlen(directory->path);
    return size == 0 || (strncmp(entry->path, directory->path, size) == 0 && entry->path[size] == '/');
}

static struct tree_entry *add_implied(struct tree_entries *l, const char *path, size_t size, struct tree_entry *above) {
    struct tree_entry *e = add(l, path, size, true);
    e->is_implied = true;
    e->parent = above;
    return e;
}

void entries_finish(struct tree_entries *l) {
    struct tree_entries sorted = {.is_incomplete = l->is_incomplete};
    struct tree_entry *directory = NULL;
    if (l->count > 0) {
        qsort((void *)l->all, l->count, sizeof(struct tree_entry *), compare_entries);
    }
    if (l->count == 0 || l->all[0]->path[0] != '\0') {
        directory = add_implied(&sorted, "", 0, NULL);
    }
    for (size_t i = 0; i < l->count; i++) {
        struct tree_entry *e = l->all[i];
        CHECK(directory || e->is_directory);
        while (directory && !is_below(e, directory)) {
            directory = directory->parent;
        }
        size_t known = directory && directory->parent ? strlen(directory->path) + 1 : 0;
        for (const char *slash = strchr(e->path + known, '/'); slash; slash = strchr(slash + 1, '/')) {
            directory = add_implied(&sorted, e->path, (size_t)(slash - e->path), directory);
        }
        e->parent = directory;
        const struct tree_entry *last = sorted.count > 0 ? sorted.all[sorted.count - 1] : NULL;
        if (e->is_directory && (!last || compare_key(last, e->path, true) != 0)) {
            directory = e;
        } else if (e->is_directory && e->path[0] != '\0') {
            directory = entries_find(&sorted, e->path, true); /* a second name for the same folder */
        }
        append(&sorted, e);
    }
    free((void *)l->all);
    *l = sorted;
}

struct tree_entry *entries_find(const struct tree_entries *l, const char *path, bool is_directory) {
    size_t low = 0, high = l->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_key(l->all[middle], path, is_directory) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low >= l->count || compare_key(l->all[low], path, is_directory) != 0) {
        return NULL;
    }
    return l->all[low];
}

void entries_release(struct tree_entries *l) {
    for (size_t i = 0; i < l->count; i++) {
        metadata_release(&l->all[i]->metadata);
        free(l->all[i]->name);
        free(l->all[i]);
    }
    free((void *)l->all);
    *l = (struct tree_entries){0};
}
