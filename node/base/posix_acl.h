/* POSIX ACLs (acl(5)), in the form of Linux's extended attributes: a version, and entries of a tag, permissions and an
 * ID, all little-endian. */
#ifndef SHOAL_POSIX_ACL_H
#define SHOAL_POSIX_ACL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FS_ACL_MAX 4096   /* bytes; FUSE reads an ACL into one page */
#define FS_ACL_MODE 0777u /* the bits of a mode that an ACL also has */
#define FS_ACL_OWNER 0700u
#define FS_ACL_GROUP 0070u
#define FS_ACL_OTHERS 0007u

bool fs_acl_valid(const uint8_t *acl, size_t size);

/* These need a valid ACL. A minimal one says no more than a mode. */
bool fs_acl_is_minimal(size_t size);
uint32_t fs_acl_mode(const uint8_t *acl, size_t size);
void fs_acl_chmod(uint8_t *acl, size_t size, uint32_t mode);
void fs_acl_deny_owning_group(uint8_t *acl, size_t size);
/* Narrows the mode of a file with this ACL, so that it grants nobody more without the ACL. */
uint32_t fs_acl_narrow(const uint8_t *acl, size_t size, uint32_t mode);
/* Writes the ACL for a copy in another group, and returns its size. An entry for `old_group` gets the rights of the
 * owning group, which gets `rights` instead. `size` is 0 if the file has only its mode, and the result is 0 if the ACL
 * is full. */
size_t fs_acl_name_group(const uint8_t *acl, size_t size, uint32_t mode, uint32_t old_group, uint32_t rights,
                         uint8_t out[FS_ACL_MAX]);

#endif
