/* The names and absent names that the mount knows. They belong to one value of their directory's `content` counter, so
 * they are current whenever that inode is. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/mount/internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

#define NAMES_BYTES_MAX ((size_t)16 << 20) /* of the mount */
#define DIRECTORY_NAMES_MAX MOUNT_SLOTS
#define NAME_OVERHEAD 32

static struct cached_name **entries_of(const struct cached_names *names) {
    return (struct cached_name **)(void *)names->entries.bytes;
}

size_t names_count(const struct cached_names *names) {
    return names->entries.size / sizeof(struct cached_name *);
}

const struct cached_name *names_at(const struct cached_names *names, size_t index) {
    CHECK(index < names_count(names));
    return entries_of(names)[index];
}

void names_drop(struct mount *mount, struct mount_slot *slot) {
    struct cached_names *names = slot->names;
    if (!names) {
        return;
    }
    for (size_t i = 0; i < names_count(names); i++) {
        free(entries_of(names)[i]);
    }
    CHECK(mount->now.name_bytes >= names->bytes);
    mount->now.name_bytes -= names->bytes;
    TAILQ_REMOVE(&mount->names, names, link);
    buf_release(&names->entries);
    free(names);
    slot->names = NULL;
}

void names_drop_all(struct mount *mount) {
    while (!TAILQ_EMPTY(&mount->names)) {
        names_drop(mount, TAILQ_FIRST(&mount->names)->slot);
    }
}

struct cached_names *names_get(struct mount *mount, const struct fs_inode *directory) {
    struct mount_slot *slot = slot_find(mount, directory->number);
    if (!leases_are_valid(mount) && !(slot && slot->names)) {
        return NULL;
    }
    if (!slot || slot->inode.content != directory->content) {
        return NULL;
    }
    while (mount->now.name_bytes > NAMES_BYTES_MAX) {
        names_drop(mount, TAILQ_FIRST(&mount->names)->slot);
    }
    if (slot->names) {
        return slot->names;
    }

    struct cached_names *names = malloc(sizeof(*names));
    if (!names) {
        return NULL;
    }
    *names = (struct cached_names){.slot = slot, .tick = ++mount->leases.tick, .bytes = sizeof(*names)};
    buf_init(&names->entries, DIRECTORY_NAMES_MAX * sizeof(struct cached_name *));
    TAILQ_INSERT_TAIL(&mount->names, names, link);
    mount->now.name_bytes += names->bytes;
    slot->names = names;
    return names;
}

static int compare(const struct cached_name *entry, struct space_bytes name) {
    const int order = memcmp(entry->name, name.bytes, MIN(entry->size, name.size));
    return order != 0 ? order : (int)entry->size - (int)name.size;
}

/* Without such an entry, *ret_at is the place for it. */
static struct cached_name *search(const struct cached_names *names, struct space_bytes name, size_t *ret_at) {
    size_t low = 0, high = names_count(names);
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const int order = compare(entries_of(names)[middle], name);
        if (order == 0) {
            return entries_of(names)[middle];
        }
        if (order < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *ret_at = low;
    return NULL;
}

bool names_find(const struct cached_names *names, struct space_bytes name, uint64_t *ret_inode) {
    size_t at;
    const struct cached_name *entry = search(names, name, &at);
    *ret_inode = entry ? entry->inode : 0;
    return entry || names->is_complete;
}

static struct cached_name *insert(struct mount *mount, struct cached_names *names, struct space_bytes name, size_t at) {
    const size_t after = names_count(names) - at;
    struct cached_name *entry = malloc(sizeof(*entry) + name.size);
    if (!entry || !buf_extend(&names->entries, sizeof(struct cached_name *))) {
        free(entry);
        return NULL;
    }
    entry->size = (uint16_t)name.size;
    memcpy(entry->name, name.bytes, name.size);
    memmove(entries_of(names) + at + 1, entries_of(names) + at, after * sizeof(struct cached_name *));
    entries_of(names)[at] = entry;
    names->bytes += sizeof(*entry) + name.size + NAME_OVERHEAD;
    mount->now.name_bytes += sizeof(*entry) + name.size + NAME_OVERHEAD;
    return entry;
}

void names_set(struct mount *mount, const struct fs_inode *directory, struct space_bytes name,
               const struct fs_inode *inode) {
    struct cached_names *names = names_get(mount, directory);
    size_t at = 0;
    if (!names) {
        return;
    }
    struct cached_name *entry = search(names, name, &at);
    if (!entry) {
        entry = insert(mount, names, name, at);
    }
    if (!entry) {
        names_drop(mount, names->slot);
        return;
    }
    entry->inode = inode ? inode->number : 0;
    entry->type = inode ? (uint16_t)(inode->mode & FS_TYPE) : 0;
}

uint64_t names_encode(const struct cached_names *names, struct buf *out) {
    uint64_t count = 0;
    CHECK(names->is_complete);
    for (size_t i = 0; i < names_count(names); i++) {
        const struct cached_name *name = entries_of(names)[i];
        const struct fs_entry entry = {.name = {name->name, name->size},
                                       .inode = {.number = name->inode, .mode = name->type}};
        if (name->inode != 0) {
            schema_encode(&fs_entry_schema, &entry, out);
            count++;
        }
    }
    return count;
}
