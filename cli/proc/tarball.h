/* The layout of the tarball, and the start of its program. cli/packaging/README.md explains both. */
#ifndef SHOAL_TARBALL_H
#define SHOAL_TARBALL_H

#include <limits.h>
#include <stdbool.h>

/* These paths follow the prefix, which is the directory of the unpacked tarball. */
#define TARBALL_LIBRARIES "/lib/shoal"
#define TARBALL_PROGRAM TARBALL_LIBRARIES "/shoal"
#define TARBALL_GLIBC TARBALL_LIBRARIES "/glibc"

/* Returns false if this process is not the tarball's program. */
bool tarball_find_prefix(char out[PATH_MAX]);
/* The same, but it also returns false if the process uses the system's C library. */
bool tarball_uses_own_glibc(char ret_prefix[PATH_MAX]);
/* Executes `program` with the tarball's loader and libraries. It returns only after a failure, with errno set. */
void tarball_exec(const char *prefix, const char *program, char *const *argv);

#endif
