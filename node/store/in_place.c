/* Compares an open file with the one that its path names now. */
#include "node/store/in_place_internal.h"

#include <errno.h>
#include <sys/stat.h>

bool in_place(int fd, const char *path) {
    struct stat open, there;
    if (fstat(fd, &open) != 0) {
        return true;
    }
    if (stat(path, &there) != 0) {
        return errno != ENOENT && errno != ENOTDIR;
    }
    return open.st_dev == there.st_dev && open.st_ino == there.st_ino;
}
