/* The files of a bucket with the layout fs in a catalogue. Each name is a file with one version, which also describes
 * its inode. A name has the escapes of name_escape.h, and that of a directory ends with a slash. */
#ifndef SHOAL_BACKUP_INODES_H
#define SHOAL_BACKUP_INODES_H

#include "cli/backup/format/entries.h"
#include "cli/lib/shoal_fs.h"

#define INODE_XATTR_MAX 65536     /* bytes of a value */
#define INODE_OWN_XATTRS "shoal." /* a mount hides them */
#define BLOCK_REMEDY "try another copy of the backup, or an earlier --snapshot"
#define INODE_KEY_SIZE 17 /* with its terminator */

/* Sixteen hexadecimal digits, which sort as the numbers do. The caller frees them. */
char *inode_key(uint64_t number);

/* Returns a version without a digest and blocks. Takes `xattrs`, an array of [name, value]. */
json_t *inode_describe(const struct shoal_fs_stat *stat, json_t *xattrs);
/* Returns false if the version's inode is malformed. */
bool inode_get_stat(const struct saved_version *version, struct shoal_fs_stat *out);

struct saved_xattr {
    char name[SHOAL_FS_NAME_MAX + 1];
    uint8_t value[INODE_XATTR_MAX];
    size_t size;
};
bool inode_get_xattr(const struct saved_version *version, size_t index,
                     struct saved_xattr *out); /* false after the last */
/* Finds the attributes and the system part that a put has left in the inode; they point into `space`. Without them, or
 * without an inode, the outputs stay unchanged. */
void inode_get_put(const struct saved_version *version, struct saved_xattr *space, struct shoal_attributes *ret_put,
                   struct shoal_system *ret_system);
/* The first returns false unless the attribute has a system part. The second replaces that with one that is no larger.
 */
bool xattr_get_system(const struct saved_xattr *xattr, struct shoal_system *out);
void xattr_shrink_system(struct saved_xattr *xattr, const struct shoal_system *system);
bool inode_get_extent(const json_t *extents, size_t index, uint64_t *ret_offset, uint64_t *ret_size);
bool inode_is_valid(const char *name, const struct saved_version *version);

/* Whether any version is an object with server-side encryption. */
bool version_has_sse(const struct saved_version *version);

/* Passes the content of any version to `sink`, in order and without its holes. */
typedef int content_sink(void *ctx, uint64_t offset, const uint8_t *bytes, size_t size);
int version_read(const struct archive *archive, const char *name, const struct saved_version *version,
                 content_sink *sink, void *ctx, bool *ret_corrupt);

#endif
