/* Windows has no groups of Unix, so none is found. */
#ifndef SHOAL_WINDOWS_GRP_H
#define SHOAL_WINDOWS_GRP_H

#include <sys/types.h>

struct group {
    gid_t gr_gid;
};

#define getgrnam(name) ((struct group *)0)

#endif
