/* The tree as the file commands and S3 see it (node/wire/fs_path.h). */
#ifndef SHOAL_MACHINE_FS_PATHS_H
#define SHOAL_MACHINE_FS_PATHS_H

#include <string.h>

#include "crypto/minmax.h"
#include "node/base/file_record.h"
#include "node/base/name_escape.h"
#include "node/machine/fs/fs_internal.h"
#include "node/wire/fs_path.h"

/* ---- objects.c ---- */

#define FS_DEFAULT_FILE (FS_FILE | 0644u)
#define FS_DEFAULT_DIRECTORY (FS_DIRECTORY | 0755u)
#define FS_DEFAULT_UMASK 022u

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
/* The key by which a query has reached an inode. */
struct fs_route {
    struct space_bytes key;
    bool is_escaped; /* it spells a name that is not UTF-8 */
};
/* Completes the object from the inode, and adds it to the response. A command gives no route, and gets the record as
 * it is stored. */
int fs_object_add(struct fs_tree *tree, const struct fs_inode *inode, const struct fs_route *route,
                  struct fs_object object, bool is_whole);
/* Reads the description, or makes one that shows the inode as before. Its attributes are copied to `space`. */
int fs_description_copy(struct fs_tree *tree, const struct fs_inode *inode, struct buf *space,
                        struct fs_description *out);
int fs_is_key(const struct fs_tree *tree, const struct fs_inode *inode, bool *ret_is);

/* ---- records.c ---- */

/* These two may leave the attributes pointing into tree->record, and do nothing in a command without `has_records`.
 * The first completes the result of fs_attributes_of. The second replaces the extended attributes of the inode, which
 * the caller writes. */
int fs_record_show(struct fs_tree *tree, const struct fs_inode *inode, const struct fs_description *description,
                   struct space_bytes key, struct attributes *attributes);
int fs_record_put(struct fs_tree *tree, struct attributes *attributes, struct fs_inode *inode);
/* Copies the mode, the owner, the ACLs and the attributes named `user.*`. The caller writes the inode. */
int fs_directory_copy(struct fs_tree *tree, const struct fs_inode *from, struct fs_inode *to);

/* ---- spelling.c ---- */

#define FS_FIRST_NON_ASCII 0x80
#define FS_STAND_IN_SIZE (sizeof(FILE_STAND_IN_MARK) - 1)

/* It has space for a directory's slash. Anything longer is cut, and is then still too long for a valid name. */
struct fs_entry_name {
    uint8_t bytes[FS_NAME_MAX + 1];
    size_t size;
};

struct fs_spelling {
    uint8_t bytes[(size_t)NAME_ESCAPE_SIZE * (FS_NAME_MAX + 1) + FS_STAND_IN_SIZE];
    size_t size;
};

/* The name that a component with escapes gives to a new entry. */
enum fs_new_names { FS_NAMES_LITERAL, FS_NAMES_DECODED };

static inline struct space_bytes fs_name_bytes(const struct fs_entry_name *name) {
    return (struct space_bytes){name->bytes, name->size};
}
static inline void fs_name_set(struct fs_entry_name *name, struct space_bytes bytes) {
    name->size = MIN(bytes.size, sizeof(name->bytes));
    memcpy(name->bytes, bytes.bytes, name->size);
}
static inline bool fs_is_continuation(uint8_t byte) {
    return (byte & 0xc0) == 0x80;
}

void fs_spell(struct space_bytes name, struct fs_spelling *out);
void fs_unspell(struct space_bytes text, struct fs_entry_name *out);
bool fs_begins_with_escape(const uint8_t *text, size_t size);
/* Finds the name that a component of a key means, which may be invalid. The directory is 0 if it does not exist. */
int fs_name_find(const struct fs_tree *tree, uint64_t directory, struct space_bytes component,
                 enum fs_new_names new_names, struct fs_entry_name *out);

/* ---- key_order.c ---- */

/* An entry of a directory. The name and the key of a subdirectory end with a slash, but a stand-in's key does not. */
struct fs_child {
    struct fs_entry_name name;
    struct fs_spelling key;
    bool is_stand_in;
};
/* Finds the entry with the least key at or after the bound. ERR_NOT_FOUND. */
int fs_child_at(struct fs_tree *tree, uint64_t directory, struct space_bytes bound, struct fs_child *out);

/* ---- old_names.c ---- */

/* Finds an old version of a key, or the latest for a blank version. ERR_NOT_FOUND. */
int fs_old_find(const struct fs_tree *tree, struct space_bytes key, const struct fs_version *version,
                struct fs_inode *out);
int fs_old_list(struct fs_tree *tree, const struct fs_path_request *request);

/* ---- path_listing.c ---- */

bool fs_page_is_full(const struct fs_tree *tree, const struct fs_path_request *request);
bool fs_is_stand_in(struct space_bytes key);
int fs_path_list(struct fs_tree *tree, const struct fs_path_request *request);

/* ---- path_walk.c ---- */

/* Where a key leads. */
struct fs_place {
    struct space_bytes key;
    enum fs_new_names new_names;
    bool is_escaped;           /* it spells a name that is not UTF-8 */
    struct fs_entry_name name; /* of its last component */
    bool of_directory;         /* it ends with a slash */
    int obstacle;              /* the refusal for a key that cannot be created, or 0 */
    struct fs_inode directory; /* the deepest parent that exists */
    size_t rest;               /* the offset of the key's part below that one */
    uint32_t missing;          /* parents that do not exist */
    struct fs_inode inode;     /* of any type; number 0: none */
    bool exists;               /* the inode is this key */
};

int fs_place_find(struct fs_tree *tree, struct space_bytes key, enum fs_new_names new_names, struct fs_place *out);
/* These two create the missing parents, or the first of them, with the owner that the attributes record. */
int fs_place_make(struct fs_tree *tree, struct fs_place *at, const struct attributes *owner);
int fs_place_make_one(struct fs_tree *tree, struct fs_place *at, const struct attributes *owner);
/* Removes the parents that have become empty, unless they are FS_NAMED. */
int fs_place_prune(struct fs_tree *tree, const struct fs_place *at);
/* Runs the handler of a request by inode. */
int fs_run(struct fs_tree *tree, fs_handler *handler, struct fs_request request);

/* ---- old_parents.c ---- */

/* Creates the missing parents of an old version as they were. In a tree without a history, it does nothing. */
int fs_parents_restore(struct fs_tree *tree, struct fs_place *at, const struct fs_inode *old);

/* ---- history.c ---- */

/* Call before a put. Restarts the history if its directory is a key only because it is empty. */
int fs_history_note_put(struct fs_tree *tree, const struct fs_place *at);

#endif
