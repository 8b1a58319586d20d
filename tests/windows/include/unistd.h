/* Adds a function that only the unit tests call. */
#ifndef SHOAL_TEST_UNISTD_H
#define SHOAL_TEST_UNISTD_H

#include <fcntl.h>
#include_next <unistd.h>

static inline int truncate(const char *path, off_t size) {
    const int fd = open(path, O_WRONLY);
    const int rc = ftruncate(fd, size);
    (void)close(fd);
    return rc;
}

#endif
