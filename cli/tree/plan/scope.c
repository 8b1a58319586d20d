/* Turns the paths that a caller has marked into the part of a tree that must be listed. */
#include "cli/tree/plan/scope.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "node/base/name_escape.h"

static bool is_regular(const char *component, size_t size) {
    char text[NAME_MAX + 1];
    if (size > NAME_MAX) {
        return false;
    }
    memcpy(text, component, size);
    text[size] = '\0';
    const bool is_empty_or_dots = size <= 2 && strspn(text, ".") == size;
    return !is_empty_or_dots && name_is_plain(text) && !name_has_escapes(text) && !strstr(text, FILE_STAND_IN_MARK);
}

/* A component that a name and a path may spell differently is found by listing the directory above it. */
static void add_path(struct tree_entries *paths, const struct tree_path *marked) {
    char path[SHOAL_FILE_KEY_MAX + 1] = "";
    const char *at = marked->path;
    while (*at != '\0') {
        const size_t size = strcspn(at, "/");
        const size_t end = (size_t)(at - marked->path) + size;
        if (!is_regular(at, size) || end >= sizeof(path)) {
            break;
        }
        memcpy(path, marked->path, end);
        at += at[size] == '/' ? size + 1 : size;
    }
    const bool may_lead_up = strstr(at, "..") != NULL;
    entries_add(paths, may_lead_up ? "" : path, true)->is_implied = marked->is_shallow && *at == '\0';
}

void scope_init(struct tree_scope *s, const struct tree_path *paths, size_t count) {
    struct tree_entries marked = {0};
    *s = (struct tree_scope){0};
    if (!paths) {
        (void)entries_add(&marked, "", true);
    }
    for (size_t i = 0; paths && i < count; i++) {
        add_path(&marked, &paths[i]);
    }
    entries_finish(&marked);

    struct tree_entry *last = NULL;
    for (size_t i = 0; i < marked.count; i++) {
        if (!last || strcmp(last->path, marked.all[i]->path) != 0) {
            last = entries_add(&s->paths, marked.all[i]->path, true);
            last->is_implied = true;
        }
        last->is_implied &= marked.all[i]->is_implied;
    }
    entries_finish(&s->paths);
    entries_release(&marked);
}

void scope_release(struct tree_scope *s) {
    entries_release(&s->paths);
}

bool scope_is_whole(const struct tree_scope *s) {
    return !s->paths.all[0]->is_implied;
}

void scope_make_whole(struct tree_scope *s) {
    s->paths.all[0]->is_implied = false;
}

bool scope_is_covered(const struct tree_entry *path) {
    for (const struct tree_entry *above = path->parent; above; above = above->parent) {
        if (!above->is_implied) {
            return true;
        }
    }
    return false;
}

bool scope_covers(const struct tree_scope *s, const char *path) {
    char above[PATH_MAX];
    if (scope_is_whole(s)) {
        return true;
    }
    (void)snprintf(above, sizeof(above), "%s", path);
    for (char *slash = strrchr(above, '/'); slash; slash = strrchr(above, '/')) {
        *slash = '\0';
        const struct tree_entry *listed = entries_find(&s->paths, above, true);
        if (listed && !listed->is_implied) {
            return true;
        }
    }
    return false;
}

bool scope_includes(const struct tree_scope *s, const char *path) {
    return scope_covers(s, path) || entries_find(&s->paths, path, true);
}

bool scope_is_partial(const struct tree_scope *s, const char *directory) {
    const struct tree_entry *path = entries_find(&s->paths, directory, true);
    return path && path->is_implied && !scope_is_covered(path);
}

static bool has_hard_links(const struct tree_entries *entries) {
    for (size_t i = 0; i < entries->count; i++) {
        const struct tree_entry *entry = entries->all[i];
        if (!entry->is_directory && (entry->link_count > 1 || entry->listed.is_hard_link)) {
            return true;
        }
    }
    return false;
}

bool scope_widen(struct tree_scope *s, const struct tree_entries *source, const struct tree_entries *target) {
    /* The other links of a file may be anywhere. */
    if (has_hard_links(source) || has_hard_links(target)) {
        scope_make_whole(s);
        return true;
    }

    bool has_grown = false;
    for (size_t i = 0; i < s->paths.count; i++) {
        struct tree_entry *path = s->paths.all[i];
        const bool in_source = entries_find(source, path->path, true) != NULL;
        const bool in_target = entries_find(target, path->path, true) != NULL;
        if (in_source != in_target && scope_is_partial(s, path->path)) {
            path->is_implied = false;
            has_grown = true;
        }
    }
    return has_grown;
}
