/* Allocates the blocks of a file. */
#include <unistd.h>

#include "node/system/windows/libc/files_internal.h"

/* NTFS allocates the whole length of a file that is not sparse. */
int posix_fallocate(int fd, off_t offset, off_t size) {
    LARGE_INTEGER length;
    if (!GetFileSizeEx(windows_handle(fd), &length)) {
        return windows_errno(GetLastError());
    }
    if (length.QuadPart < offset + size && ftruncate(fd, offset + size) != 0) {
        return errno;
    }
    return 0;
}
