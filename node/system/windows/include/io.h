/* Replaces mingw-w64's header, whose POSIX names have other types. */
#ifndef SHOAL_WINDOWS_IO_H
#define SHOAL_WINDOWS_IO_H

#include <sys/types.h>

intptr_t _get_osfhandle(int fd);
int _open_osfhandle(intptr_t handle, int flags);
int _close(int fd);
int _dup(int fd);
int _setmode(int fd, int mode);

#endif
