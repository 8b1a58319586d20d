/* Decides who may access a download that replaces a local file. Every command that replaces one uses this. */
#ifndef SHOAL_TREE_REPLACE_H
#define SHOAL_TREE_REPLACE_H

#include "cli/tree/plan/metadata.h"

#define REPLACE_FOREIGN_GROUP (-1) /* is no errno */

struct replaced_file {
    int directory;
    const char *name;
    const char *path;  /* from the working directory */
    bool keeps_mode;   /* even if the download has one */
    bool keeps_xattrs; /* The download must then have none. */
    /* The next run would restore a narrowed mode, and so give the rights of the old group to the new one. An ACL names
     * the old group instead. If none can, the result is REPLACE_FOREIGN_GROUP, unless the old file is public. */
    bool restores_mode;
};

/* Gives the new file `fd` the owner, the group, the mode and the ACL of the old one, each unless its restricted
 * metadata `m` has that. It changes `m`, so that metadata_apply then sets only the rest. Nothing happens if there is no
 * old regular file. If this user cannot keep the group, the mode is narrowed with a warning. Returns 0 or an errno. */
int replace_inherit(const struct replaced_file *old, int fd, struct file_metadata *m);
/* Makes metadata_apply leave the ACL of its file alone. */
void replace_leave_acl(struct file_metadata *m);

#endif
