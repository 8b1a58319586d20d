/* The extended attributes that hold ACLs. */
#ifndef SHOAL_WIRE_FS_ACL_H
#define SHOAL_WIRE_FS_ACL_H

#include "node/base/posix_acl.h"
#include "node/wire/fs.h"

/* Returns FS_ACCESS_ACL or FS_DEFAULT_ACL for the name of that attribute, and 0 for any other. */
uint32_t fs_acl_kind(struct space_bytes name);
struct space_bytes fs_acl_name(uint32_t kind);

#endif
