/* POSIX ACLs (acl(5)), in the form of Linux's extended attributes: a version, and entries of a tag, permissions and an
 * ID, all little-endian. */
#ifndef SHOAL_WIRE_FS_ACL_H
#define SHOAL_WIRE_FS_ACL_H

#include "node/wire/fs.h"

#define FS_ACL_MAX 4096   /* bytes; FUSE reads an ACL into one page */
#define FS_ACL_MODE 0777u /* the bits of a mode that an ACL also has */

/* Returns FS_ACCESS_ACL or FS_DEFAULT_ACL for the name of that attribute, and 0 for any other. */
uint32_t fs_acl_kind(struct space_bytes name);
struct space_bytes fs_acl_name(uint32_t kind);
bool fs_acl_valid(struct space_bytes acl);

/* These need a valid ACL. A minimal one says no more than a mode. */
bool fs_acl_is_minimal(struct space_bytes acl);
uint32_t fs_acl_mode(struct space_bytes acl);
void fs_acl_chmod(uint8_t *acl, size_t size, uint32_t mode);

#endif
