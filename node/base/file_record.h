/* The owner, hard links and extended attributes of a file, as its attributes store them in every kind of bucket.
 *
 * Release 0.1.0 masks the mode, and stops reading after the user's pairs. So:
 *
 *   mode, bits 16 and up    the flags below, which every listing returns
 *   user, after the pairs   with METADATA_RECORD, the CBOR array [uid, gid, link_depth, link_id, xattrs]
 *
 * xattrs is a byte string: for each attribute in order of name, the terminated name, a 16-bit size and the value.
 * Readers ignore further array items. */
#ifndef SHOAL_FILE_RECORD_H
#define SHOAL_FILE_RECORD_H

#include <stdbool.h>

#include "node/base/buf.h"

#define METADATA_MODE_BITS 0xffffu
#define METADATA_LINK_ID_SIZE 16
#define FILE_RECORD_ITEMS 5
#define FILE_RECORD_MAX 2048 /* bytes, with the pairs */
#define XATTR_ACCESS_ACL "system.posix_acl_access"

#define METADATA_ESCAPED (1u << 16)     /* the name is to be decoded, see name_escape.h */
#define METADATA_RECORD (1u << 17)      /* the record is present; only in the encoding */
#define METADATA_OWNER (1u << 18)       /* uid and gid are known; both are 0 without a record */
#define METADATA_SPARSE (1u << 19)      /* the file had holes */
#define METADATA_LINKED (1u << 20)      /* the file had other hard links */
#define METADATA_NO_XATTRS (1u << 21)   /* its extended attributes are unknown, rather than absent */
#define METADATA_MOUNT (1u << 22)       /* the directory was a mount point */
#define METADATA_UNDER_ACL (1u << 23)   /* set by a file system: an ACL may override the mode and the owner of a put */
#define METADATA_KEEPS_ACL (1u << 24)   /* likewise: no put has brought the file's ACL, so a put without one keeps it */
#define METADATA_MORE_XATTRS (1u << 25) /* the original has extended attributes that the record lacks */
#define METADATA_STAND_IN (1u << 26)    /* no file: a file system lists it in place of paths that have no key */
#define METADATA_ACL_FLAGS (METADATA_UNDER_ACL | METADATA_KEEPS_ACL)

/* It ends the key of a stand-in. U+10FFFF is the last character, so a stand-in follows the paths that begin like it. */
#define FILE_STAND_IN_MARK "\xf4\x8f\xbf\xbf!"
#define FILE_STAND_IN_TEXT \
    "this stands for a path that exceeds 1024 bytes, or whose key is that of another name; rename it through a mount"

/* Hard links to one file share the id, and the folder that is `depth` components above each of them. The record holds
 * no path, so it cannot point outside a tree, and a copy of the tree is not linked to the original. */
struct file_link {
    uint32_t depth;
    uint8_t id[METADATA_LINK_ID_SIZE];
};

/* The link of an inode with this key. Its folder is the bucket. */
struct file_link file_link_of_inode(uint64_t inode, const char *key, size_t key_size);
bool file_link_is_of_inode(const struct file_link *link);

/* It owns nothing. */
struct file_record {
    const uint8_t *pairs; /* encoded; may be empty */
    size_t pairs_size;
    uint32_t uid, gid;
    struct file_link link;
    const uint8_t *xattrs;
    size_t xattrs_size;
};

/* Reads the mode and `user` of attributes. Returns false if they are malformed; only the pairs are then valid. */
bool file_record_decode(uint32_t mode, const uint8_t *user, size_t size, struct file_record *out);
void file_record_encode(const struct file_record *record, struct buf *out); /* appends `user` */
/* The bytes of extended attributes for which the rest of the record leaves space. */
size_t file_record_xattr_space(const struct file_record *record);
/* Keeps the folder of an inode's link within the copied tree, when the file is copied from one key to another. If that
 * changes *user, it then points into the empty `space`. */
void file_record_for_copy(uint32_t mode, const char *from, const char *to, struct buf *space, const uint8_t **user,
                          size_t *size);

struct file_xattr {
    const char *name;
    const uint8_t *value;
    size_t size; /* at most UINT16_MAX */
};

/* Iterates over a list of extended attributes; *offset starts at 0. */
bool file_xattrs_next(const uint8_t *list, size_t size, size_t *offset, struct file_xattr *out);
bool file_xattrs_find(const uint8_t *list, size_t size, const char *name, struct file_xattr *out);
/* Adds or replaces one, which must not point into the list. */
void file_xattrs_set(struct buf *list, const struct file_xattr *xattr);
void file_xattrs_remove(uint8_t *list, size_t *size, const char *name);
/* Removes the largest ones until the list fits, and returns whether it has removed any. The access ACL stays even if
 * it does not fit, because the mode alone may grant more. */
bool file_xattrs_fit(uint8_t *list, size_t *size, size_t space);

#endif
