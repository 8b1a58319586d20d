/* Presents a flat bucket as a read-only tree, so that the rest of the mount need not know the layout. */
#ifndef SHOAL_MOUNT_FLAT_H
#define SHOAL_MOUNT_FLAT_H

#include "cli/lib/mount/internal.h"

#define FLAT_VERSION_SIZE 16

/* A folder, or one version of a file. */
struct flat_inode {
    LIST_ENTRY(flat_inode) table_link;
    TAILQ_ENTRY(flat_inode) link;
    struct fs_inode inode; /* a file also has its `parent` */
    uint8_t version[FLAT_VERSION_SIZE];
    size_t key_size;
    char key[]; /* that of a folder ends with a slash, or is empty */
};

static inline bool flat_is_folder(const struct flat_inode *n) {
    return (n->inode.mode & FS_TYPE) == FS_DIRECTORY;
}

/* ---- flat_inodes.c. An inode is valid until the next flat_inode_add. ---- */

bool flat_init(struct mount *mount); /* false: no memory */
void flat_release(struct mount *mount);
/* Adds or updates a file, or a folder if `file` is NULL. Returns NULL if memory runs out. */
const struct flat_inode *flat_inode_add(struct mount *mount, uint64_t parent, struct client_text key,
                                        const struct client_entry *file);
struct flat_inode *flat_inode_find(struct mount *mount, uint64_t number); /* NULL if it has been forgotten */
void flat_inode_unlink(struct mount *mount, struct flat_inode *n);        /* it is no longer the current version */

/* ---- flat_queries.c ---- */

/* As mount_request. It is repeated after the failure of a node, for `retry_ms` unless that is 0. */
struct client_op *flat_request(struct mount *mount, struct client_op *parent, const struct fs_request *request,
                               uint64_t retry_ms);
const struct fs_response *flat_response(const struct client_op *request); /* after it has succeeded */

#endif
