/* The mount reads names and small files ahead by one rule. The third miss of one kind in a directory also fetches what
 * a depth-first walk would need next, as far as one response holds it:
 *
 *   lookup    a page of that directory
 *   listing   the subtrees of that subdirectory, and of those after it
 *   open      the contents of the next files of up to a block (small_files.c, medium_files.c)
 *
 * A directory that was listed ahead counts as having had those misses. */
#include <string.h>

#include "cli/lib/mount/internal.h"

#define WALK_STEPS_MAX 4096

bool count_miss(struct cached_names *names, enum miss_kind kind) {
    if (names && names->misses[kind] < AHEAD_MISSES) {
        names->misses[kind]++;
    }
    return names && names->misses[kind] == AHEAD_MISSES;
}

/* ---- walking ---- */

struct cache_walk cache_walk_from(const struct mount *mount, const struct mount_slot *slot) {
    const struct mount_slot *directory = slot_find(mount, slot->directory);
    struct cached_names *names = directory ? directory->names : NULL;
    for (size_t i = 0; names && i < names_count(names); i++) {
        const size_t at = (names->found_at + i) % names_count(names);
        if (names_at(names, at)->inode == slot->inode.number) {
            names->found_at = at;
            return (struct cache_walk){.names = names, .at = at};
        }
    }
    return (struct cache_walk){0};
}

struct mount_slot *cache_walk_next(const struct mount *mount, struct cache_walk *walk) {
    while (walk->names && walk->steps++ < WALK_STEPS_MAX) {
        if (walk->at == names_count(walk->names)) {
            const struct cache_walk above = cache_walk_from(mount, walk->names->slot);
            walk->names = above.names;
            walk->at = above.at + 1;
            continue;
        }
        struct mount_slot *slot = slot_find(mount, names_at(walk->names, walk->at++)->inode);
        if (slot && slot->names) {
            walk->names = slot->names;
            walk->at = 0;
        }
        if (slot) {
            return slot;
        }
    }
    return NULL;
}

/* ---- listings ---- */

/* It stays within the parent, because leases elsewhere would delay the writers there. */
static void add_later_siblings(const struct mount *mount, const struct mount_slot *slot, struct buf *out) {
    const struct cache_walk walk = cache_walk_from(mount, slot);
    const size_t count = walk.names ? names_count(walk.names) : 0;
    for (size_t at = walk.at + 1; at < count && out->size < FS_SUBTREES_MAX * sizeof(uint64_t); at++) {
        const struct cached_name *name = names_at(walk.names, at);
        const struct cached_names *names = name->type == FS_DIRECTORY ? names_current(mount, name->inode, NULL) : NULL;
        uint8_t number[sizeof(name->inode)];
        if (name->type == FS_DIRECTORY && !(names && (names->is_complete || names->is_large))) {
            put_u64(number, name->inode);
            buf_append(out, number, sizeof(number));
        }
    }
}

struct fs_request listing_request(struct mount_call *call, uint64_t directory, struct space_bytes cursor) {
    struct fs_request request = {.op = FS_READDIR, .inode = directory, .name = cursor};
    const struct mount_slot *slot = slot_find(call->mount, directory);
    if (call->is_requesting || !lease_is_wanted(call->mount, directory)) {
        return request;
    }
    request.flags = FS_WITH_XATTR_NAMES;
    if (slot && cursor.size == 0 && count_miss(names_current(call->mount, slot->directory, NULL), MISS_LISTING)) {
        buf_clear(&call->data);
        add_later_siblings(call->mount, slot, &call->data);
        request.flags |= FS_WITH_SUBTREES;
        request.to_name = fs_bytes_of(&call->data);
    }
    return request;
}

/* ---- lookups ---- */

/* A page leaves a debt of half its size, which hits pay too. Random lookups in a large directory thus fetch few. */
void lookup_hit(struct cached_names *names) {
    if (names->is_large) {
        (void)count_miss(names, MISS_LOOKUP);
    }
}

/* The listing may fail, as at a corrupt entry, without failing the lookup. */
bool call_list_ahead(struct mount_call *call) {
    struct cached_names *names = names_current(call->mount, call->in.inode, NULL);
    const size_t size = strlen(call->in.name);
    uint8_t before[FS_NAME_MAX + 1];
    struct space_bytes cursor = {before, 0};
    if (!call->is_requesting) {
        if (call->shuns_lease || !count_miss(names, MISS_LOOKUP)) {
            return true;
        }
        names->misses[MISS_LOOKUP] = -FS_PAGE_MAX / 2;
    }
    if (names && names->is_large && size > 0) { /* The page begins at this name. */
        memcpy(before, call->in.name, size);
        before[size - 1]--;
        before[size] = UINT8_MAX;
        cursor.size = size + 1;
    }

    const struct fs_request request = listing_request(call, call->in.inode, cursor);
    if (!call_try(call, &request)) {
        return false;
    }
    if (call->response) {
        (void)call_learn_page(call, 0);
    }
    return true;
}
