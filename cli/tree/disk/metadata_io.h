/* Reads metadata from local files, and applies it to them. */
#ifndef SHOAL_METADATA_IO_H
#define SHOAL_METADATA_IO_H

#include <sys/stat.h>

#include "cli/tree/plan/metadata.h"

#define STAT_BLOCK_SIZE 512 /* the unit of st_blocks */

/* A file is named by its descriptor or, if that is -1, by a path whose last component is not followed. */
struct metadata_file {
    int fd;
    const char *path;
};

/* The first step that failed. Later steps are still tried. */
struct metadata_failure {
    int error; /* an errno, or 0 */
    const char *what, *remedy;
};

/* The defaults for the user who runs the command. */
struct metadata_policy metadata_default_policy(void);
/* The mode that a stored copy gets. */
uint32_t metadata_mode_of(const struct stat *st);
/* Returns 0, or the errno with which the extended attributes could not be read (E2BIG: they are too large to store).
 * `out` is complete in any case, with METADATA_NO_XATTRS after an error. */
int metadata_read(struct metadata_file file, const struct stat *st, const struct metadata_policy *policy,
                  struct file_metadata *out);
/* Returns the mode for a copy that does not get the file's ACL. */
uint32_t metadata_narrow_mode(struct metadata_file file, uint32_t mode);
/* The part of metadata_read that sets the extended attributes and METADATA_NO_XATTRS. */
int metadata_read_xattrs(struct metadata_file file, const struct metadata_policy *policy, struct file_metadata *m);
int metadata_read_acl(struct metadata_file file, struct file_metadata *m); /* as the only one of those */
/* Sets the modification time of `name` in a directory, or with NULL that of `fd` itself. Returns 0, or -1 with errno.
 */
int metadata_set_time(int fd, const char *name, uint64_t time_ns);
/* Applies the owner, extended attributes, mode and time of restricted metadata to an open file or directory. */
struct metadata_failure metadata_apply(int fd, const struct file_metadata *m);
/* The same for the symbolic link `name` in the directory `parent`, whose path is `parent_path`. */
struct metadata_failure metadata_apply_link(int parent, const char *parent_path, const char *name,
                                            const struct file_metadata *m);
/* Prints the error. Returns an exit code. */
int metadata_report_failure(const char *path, struct metadata_failure failure);

#endif
