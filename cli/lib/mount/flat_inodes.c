/* The inodes of a flat bucket. The number of a folder is a hash of its key, and that of a file a hash of its key and
 * version, so a forgotten inode gets the same number again. Only the way back to the key needs memory. */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "cli/lib/core/files/content.h"
#include "cli/lib/mount/flat_internal.h"
#include "crypto/count_of.h"
#include "node/base/time_units.h"

#define TABLE_SIZE 65536
#define KIND_BYTES_MAX ((size_t)32 << 20) /* for files, and again for folders; open ones may exceed it */
#define EVICTION_TRIES 8                  /* for each new inode */
#define FILE_MODE 0644u
#define FOLDER_MODE 0755u
#define ACCESS_BITS 0777u

struct flat_inodes {
    LIST_HEAD(, flat_inode) table[TABLE_SIZE];
    struct flat_kind {
        TAILQ_HEAD(, flat_inode) used; /* least recently first */
        size_t bytes;
    } files, folders; /* apart, so that a listing of many files does not evict a working directory */
    uint64_t changes;
};

static struct flat_kind *kind_of(struct flat_inodes *all, const struct flat_inode *node) {
    return flat_is_folder(node) ? &all->folders : &all->files;
}

static struct flat_inode *find(const struct flat_inodes *all, uint64_t number) {
    struct flat_inode *node = LIST_FIRST(&all->table[number % TABLE_SIZE]);
    while (node && node->inode.number != number) {
        node = LIST_NEXT(node, table_link);
    }
    return node;
}

/* The folders above it count as used too, because a walk of a tree returns to them. */
static void mark_used(struct flat_inodes *all, struct flat_inode *node) {
    for (; node; node = find(all, node->inode.parent)) {
        TAILQ_REMOVE(&kind_of(all, node)->used, node, link);
        TAILQ_INSERT_TAIL(&kind_of(all, node)->used, node, link);
        if (node->inode.number == FS_ROOT) {
            return;
        }
    }
}

static bool is_open(const struct mount *mount, uint64_t number) {
    const struct shoal_fs_handle *handle = LIST_FIRST(&mount->directories);
    while (handle && handle->directory.number != number) {
        handle = LIST_NEXT(handle, link);
    }
    return number == FS_ROOT || handle || file_find(mount, number);
}

static void evict(struct mount *mount, struct flat_kind *kind) {
    struct flat_inode *node = TAILQ_FIRST(&kind->used);
    struct flat_inode *next;
    for (unsigned tries = 0; node && tries < EVICTION_TRIES && kind->bytes > KIND_BYTES_MAX; tries++, node = next) {
        next = TAILQ_NEXT(node, link);
        TAILQ_REMOVE(&kind->used, node, link);
        if (is_open(mount, node->inode.number)) {
            TAILQ_INSERT_TAIL(&kind->used, node, link);
        } else {
            kind->bytes -= sizeof(*node) + node->key_size;
            LIST_REMOVE(node, table_link);
            free(node);
        }
    }
}

static uint64_t number_of(struct client_text key, const uint8_t version[FLAT_VERSION_SIZE]) {
    const struct digest_part parts[] = {{version, FLAT_VERSION_SIZE}, {key.bytes, key.size}};
    struct digest digest;
    digest_of_parts(parts, COUNT_OF(parts), &digest);
    if (key.size == 0) {
        return FS_ROOT;
    }
    return FS_ROOT + 1 + (get_u64(digest.bytes) >> 1);
}

/* A stored set-user-ID bit would give the rights of the user who has mounted the bucket, so it is dropped. */
static void describe_file(const struct client *client, const struct client_entry *entry, struct fs_inode *inode) {
    const uint64_t size = client_content_of(client, entry->size, &entry->attributes.system).size;
    const uint32_t mode = entry->attributes.mode;
    const bool is_link = (mode & FS_TYPE) == FS_SYMLINK && size > 0 && size <= FS_TARGET_MAX;
    const bool has_mode = mode & (FS_TYPE | ACCESS_BITS);
    inode->mode = is_link ? FS_SYMLINK : FS_FILE;
    inode->mode |= has_mode ? mode & ACCESS_BITS : FILE_MODE;
    inode->size = inode->stored = size;
    inode->changed_ns = (int64_t)(entry->modified_ms * NS_PER_MS);
    inode->modified_ns = entry->attributes.changed_ns ? (int64_t)entry->attributes.changed_ns : inode->changed_ns;
    inode->accessed_ns = inode->modified_ns;
}

const struct flat_inode *flat_inode_add(struct mount *mount, uint64_t parent, struct client_text key,
                                        const struct client_entry *file) {
    static const uint8_t no_version[FLAT_VERSION_SIZE];
    struct flat_inodes *all = mount->flat;
    const uint8_t *version = file ? file->version : no_version;
    const uint64_t number = number_of(key, version);
    struct flat_inode *node = find(all, number);
    CHECK(key.size <= NAME_KEY_MAX);
    if (!node) {
        struct flat_kind *kind = file ? &all->files : &all->folders;
        evict(mount, kind);
        node = calloc(1, sizeof(*node) + key.size);
        if (!node) {
            return NULL;
        }
        node->inode = (struct fs_inode){.number = number,
                                        .mode = file ? FS_FILE : FS_DIRECTORY | FOLDER_MODE,
                                        .uid = mount->options.uid,
                                        .gid = mount->options.gid,
                                        .content = 1,
                                        .parent = parent};
        node->key_size = key.size;
        memcpy(node->key, key.bytes, key.size);
        memcpy(node->version, version, sizeof(node->version));
        LIST_INSERT_HEAD(&all->table[number % TABLE_SIZE], node, table_link);
        TAILQ_INSERT_TAIL(&kind->used, node, link);
        kind->bytes += sizeof(*node) + key.size;
    }
    if (file) {
        describe_file(mount->op.client, file, &node->inode);
    }
    node->inode.links = 1; /* for a folder, this tells find(1) that the number of subfolders is unknown */
    node->inode.change = ++all->changes;
    mark_used(all, node);
    return node;
}

struct flat_inode *flat_inode_find(struct mount *mount, uint64_t number) {
    struct flat_inode *node = find(mount->flat, number);
    mark_used(mount->flat, node);
    return node;
}

void flat_inode_unlink(struct mount *mount, struct flat_inode *n) {
    n->inode.links = 0;
    n->inode.moves++;
    n->inode.change = ++mount->flat->changes;
}

bool flat_init(struct mount *mount) {
    mount->flat = calloc(1, sizeof(*mount->flat));
    if (!mount->flat) {
        return false;
    }
    TAILQ_INIT(&mount->flat->files.used);
    TAILQ_INIT(&mount->flat->folders.used);
    return flat_inode_add(mount, FS_ROOT, client_text_of(""), NULL) != NULL;
}

void flat_release(struct mount *mount) {
    if (!mount->flat) {
        return;
    }
    for (size_t i = 0; i < TABLE_SIZE; i++) {
        for (struct flat_inode *node = LIST_FIRST(&mount->flat->table[i]), *next; node; node = next) {
            next = LIST_NEXT(node, table_link);
            free(node);
        }
    }
    free(mount->flat);
}
