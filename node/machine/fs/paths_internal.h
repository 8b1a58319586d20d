/* The tree as the file commands and S3 see it (node/wire/fs_path.h). */
#ifndef SHOAL_MACHINE_FS_PATHS_H
#define SHOAL_MACHINE_FS_PATHS_H

#include "node/machine/fs/fs_internal.h"
#include "node/wire/fs_path.h"

/* ---- objects.c ---- */

#define FS_DEFAULT_FILE (FS_FILE | 0644u)
#define FS_DEFAULT_DIRECTORY (FS_DIRECTORY | 0755u)
#define FS_DEFAULT_UMASK 022u
/* In attributes; see cli/tree/metadata.h. */
#define FS_MODE_UNDER_ACL (1u << 23)
#define FS_MODE_KEEPS_ACL (1u << 24)
#define FS_MODE_ACL_FLAGS (FS_MODE_UNDER_ACL | FS_MODE_KEEPS_ACL)

/* A directory that is not FS_NAMED vanishes with its last key, and is a key itself only while it is empty. */
enum fs_standing {
    FS_NAMED,
    FS_IMPLIED, /* it was created as the parent of a key */
    FS_UNNAMED  /* its key was removed while it had entries, and can be restored later */
};

/* What a put knows about a file beyond its inode. It is the extended attribute `shoal.object`. */
struct fs_description {
    bool exists;      /* not stored */
    uint8_t standing; /* enum fs_standing */
    uint64_t stored_ms;
    struct digest digest; /* zeros: unknown */
    struct attributes attributes;
};

struct fs_place;

/* acls.c. `recorded` is empty, or the valid access ACL in the attributes of a put. */
struct fs_acl_view {
    uint32_t mode;    /* with which a copy grants no more than the inode */
    bool is_recorded; /* the inode has the recorded ACL, so a copy gets it too */
};
int fs_acl_show(const struct fs_tree *tree, const struct fs_inode *inode, struct space_bytes recorded,
                struct fs_acl_view *out);
/* Takes back a put's owner and mode, except for the owner's bits and for a class to which it grants nothing. */
int fs_acl_keep(struct fs_tree *tree, const struct fs_inode *before, struct fs_inode *inode);
/* Replaces the access ACL by the one that a new file would inherit, if any. */
int fs_acl_reset(struct fs_tree *tree, const struct fs_inode *directory, struct fs_inode *inode);
/* Sets the recorded ACL, and limits the mode by the directory's default ACL. */
int fs_acl_impose(struct fs_tree *tree, const struct fs_inode *directory, struct space_bytes recorded,
                  struct fs_inode *inode);

/* The attributes point into the transaction. */
int fs_description_get(const struct fs_tree *tree, const struct fs_inode *inode, struct fs_description *out);
/* It adjusts the inode, which the caller writes. */
int fs_description_set(struct fs_tree *tree, struct fs_inode *inode, const struct fs_description *description);
/* Gives the inode the permissions, the time and the owner that the attributes record. */
void fs_attributes_apply(const struct attributes *attributes, struct fs_inode *inode);
/* The same within the limits of ACLs. It notes in the attributes whether one has had a say. */
int fs_attributes_put(struct fs_tree *tree, const struct fs_place *at, struct attributes *attributes,
                      struct fs_inode *inode);
bool fs_attributes_owner(const struct attributes *attributes, struct fs_inode *out); /* false: they record none */
/* Removes recorded file capabilities, as a write does on a local disk. */
void fs_attributes_drop_capabilities(struct attributes *attributes);
struct fs_version fs_version_of(const struct fs_inode *inode);
bool fs_version_is(const struct fs_version *version, const struct fs_inode *inode);
bool fs_version_is_blank(const struct fs_version *version);
/* The attributes of the inode, which point into the transaction or into tree->patches. */
int fs_attributes_of(struct fs_tree *tree, const struct fs_inode *inode, const struct fs_description *description,
                     struct attributes *out);
/* Completes the object from the inode, and adds it to the response. */
int fs_object_add(struct fs_tree *tree, const struct fs_inode *inode, struct fs_object object, bool is_whole);
/* Reads the description, or makes one that shows the inode as before. Its attributes are copied to `space`. */
int fs_description_copy(struct fs_tree *tree, const struct fs_inode *inode, struct buf *space,
                        struct fs_description *out);
int fs_is_key(const struct fs_tree *tree, const struct fs_inode *inode, bool *ret_is);

/* ---- old_names.c ---- */

/* Finds an old version of a key, or the latest for a blank version. ERR_NOT_FOUND. */
int fs_old_find(const struct fs_tree *tree, struct space_bytes key, const struct fs_version *version,
                struct fs_inode *out);
int fs_old_list(struct fs_tree *tree, const struct fs_path_request *request);

/* ---- path_listing.c ---- */

#define FS_LISTING_BYTES_MAX (256 * 1024) /* end a page */
int fs_path_list(struct fs_tree *tree, const struct fs_path_request *request);

/* ---- path_walk.c ---- */

/* Where a key leads. */
struct fs_place {
    struct space_bytes key;
    struct space_bytes name;   /* its last component */
    bool of_directory;         /* it ends with a slash */
    int obstacle;              /* the refusal for a key that cannot be created, or 0 */
    struct fs_inode directory; /* the deepest parent that exists */
    size_t rest;               /* the offset of the key's part below that one */
    uint32_t missing;          /* parents that do not exist */
    struct fs_inode inode;     /* of any type; number 0: none */
    bool exists;               /* the inode is this key */
};

int fs_place_find(struct fs_tree *tree, struct space_bytes key, struct fs_place *out);
/* These two create the missing parents, or the first of them, with the owner that the attributes record. */
int fs_place_make(struct fs_tree *tree, struct fs_place *at, const struct attributes *owner);
int fs_place_make_one(struct fs_tree *tree, struct fs_place *at, const struct attributes *owner);
/* Removes the parents that have become empty, unless they are FS_NAMED. */
int fs_place_prune(struct fs_tree *tree, const struct fs_place *at);
/* Runs the handler of a request by inode. */
int fs_run(struct fs_tree *tree, fs_handler *handler, struct fs_request request);

/* ---- old_parents.c ---- */

/* Creates the missing parents of an old version as they were. Before FEATURE_FS_HISTORY, it does nothing. */
int fs_parents_restore(struct fs_tree *tree, struct fs_place *at, const struct fs_inode *old);

/* ---- history.c ---- */

/* Call before a put. Restarts the history if its directory is a key only because it is empty. */
int fs_history_note_put(struct fs_tree *tree, const struct fs_place *at);

#endif
