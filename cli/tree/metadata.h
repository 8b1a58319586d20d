/* The metadata of a file, and its encoding in the attributes that a node stores with each name. Pure.
 *
 * Nodes do not interpret attributes, and release 0.1.0 masks the mode and stops reading after the user's pairs. So:
 *
 *   mode, bits 16 and up    the flags below, which every listing returns
 *   user, after the pairs   with METADATA_RECORD, the CBOR array [uid, gid, link_depth, link_id, xattrs]
 *
 * xattrs is a byte string: for each attribute in order of name, the terminated name, a 16-bit size and the value.
 * Readers ignore further array items. */
#ifndef SHOAL_METADATA_H
#define SHOAL_METADATA_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#include "node/base/buf.h"
#include "cli/lib/shoal.h"

#define METADATA_LINK_ID_SIZE 16

enum metadata_flag {
    METADATA_ESCAPED = 1 << 16,   /* the name is to be decoded, see node/base/name_escape.h */
    METADATA_RECORD = 1 << 17,    /* the record is present; only in the encoding */
    METADATA_OWNER = 1 << 18,     /* uid and gid are known; both are 0 without a record */
    METADATA_SPARSE = 1 << 19,    /* the file had holes */
    METADATA_LINKED = 1 << 20,    /* the file had other hard links in its tree */
    METADATA_NO_XATTRS = 1 << 21, /* its extended attributes are unknown, rather than absent */
    METADATA_MOUNT = 1 << 22,     /* the directory was a mount point */
    METADATA_UNDER_ACL = 1 << 23, /* set by a file system: an ACL may override the mode and the owner of a put */
    METADATA_KEEPS_ACL = 1 << 24, /* likewise: no put has brought the file's ACL, so a put without one keeps it */
};
#define METADATA_ACL_FLAGS ((uint32_t)(METADATA_UNDER_ACL | METADATA_KEEPS_ACL))

struct file_metadata {
    uint32_t mode; /* type and permissions; 0 if unknown */
    uint32_t flags;
    uint64_t mtime_ns; /* modulo 2^64 */
    uint32_t uid, gid;
    /* Hard links to one file share the id and the folder that is link_depth components above each of them. The record
     * holds no path, so it cannot point outside a tree, and a copy of the tree is not linked to the original. */
    uint32_t link_depth;
    uint8_t link_id[METADATA_LINK_ID_SIZE];
    uint8_t *xattrs; /* owned */
    size_t xattrs_size;
};

/* Which metadata a command stores or restores. */
struct metadata_policy {
    bool nothing; /* --no-metadata */
    bool owners;
    bool xattrs;
    bool privileged; /* also the extended attributes that only root can set */
    bool setuid;     /* also set-user-ID bits and file capabilities */
};

struct metadata_xattr {
    const char *name;
    const uint8_t *value;
    size_t size;
};

void metadata_release(struct file_metadata *m);
/* Sets `out` to the metadata and the user's pairs in `pairs`. It points into `space`, which the caller initializes with
 * a limit of SHOAL_ATTRIBUTES_MAX. Returns ERR_TOO_LARGE if the record does not fit. */
int metadata_encode(const struct file_metadata *m, const struct shoal_attributes *pairs, struct buf *space,
                    struct shoal_attributes *out);
/* If the record is missing, as in a listing, or malformed, `out` has only what the mode and the time say. */
void metadata_decode(const struct shoal_attributes *attributes, struct file_metadata *out);
/* Returns the user's pairs, without the record. */
struct shoal_attributes metadata_pairs(const struct shoal_attributes *attributes);
/* Removes what the policy does not restore. The name decides whether an entry is a directory, whatever its mode claims.
 * Returns true if a privilege or an extended attribute was removed for which the user should get a notice. */
bool metadata_restrict(struct file_metadata *m, bool is_directory, const struct metadata_policy *policy);

/* Iterates over the extended attributes; *offset starts at 0. */
bool metadata_next_xattr(const struct file_metadata *m, size_t *offset, struct metadata_xattr *out);
bool metadata_has_xattr(const struct file_metadata *m, const char *name);
bool metadata_xattr_allowed(const char *name, const struct metadata_policy *policy);
/* A missing attribute means "none" only if the writer recorded more than release 0.1.0 did. */
bool metadata_knows_xattrs(const struct file_metadata *m);
/* Ignores SELinux labels, which the local policy assigns to every new file. */
bool metadata_same_xattrs(const struct file_metadata *a, const struct file_metadata *b);
/* Returns the mode for a copy that does not get the recorded ACL. */
uint32_t metadata_mode_without_acl(const struct file_metadata *m);
/* For a file with METADATA_UNDER_ACL: compares only the parts of the mode and the owner that a put would set. */
bool metadata_same_under_acl(const struct file_metadata *from, const struct file_metadata *to);

uint64_t metadata_time_of(const struct timespec *t);
struct timespec metadata_timespec(uint64_t ns);

#endif
