/* Only Linux has these tables of mounts, so none can be opened. */
#ifndef SHOAL_POSIX_MNTENT_H
#define SHOAL_POSIX_MNTENT_H

#include <stdio.h>

struct mntent {
    char *mnt_fsname, *mnt_dir, *mnt_type;
};

#define setmntent(path, mode) ((FILE *)NULL)
#define getmntent(table) ((struct mntent *)NULL)
#define hasmntopt(entry, option) ((char *)NULL)
#define endmntent(table) 1

#endif
