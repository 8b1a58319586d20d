/* The temporary file of a handle, for the content of uploads that does not fit into memory. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/lib/internal.h"
#include "node/system/system.h"

#define DEFAULT_DIRECTORY "/var/tmp" /* /tmp is often held in memory. */

static int open_unnamed(void) {
    const char *directory = secure_getenv("TMPDIR");
    char path[PATH_MAX];
    if (!directory || directory[0] == '\0') {
        directory = DEFAULT_DIRECTORY;
    }
    if (snprintf(path, sizeof(path), "%s/shoal-XXXXXX", directory) >= (int)sizeof(path)) {
        return -1;
    }
    const int fd = mkostemp(path, O_CLOEXEC);
    if (fd >= 0) {
        (void)unlink(path);
    }
    return fd;
}

static bool spool_write(void *handle, uint64_t offset, const uint8_t *bytes, size_t size) {
    struct shoal *s = handle;
    if (s->spool_fd < 0) {
        s->spool_fd = open_unnamed();
    }
    if (s->spool_fd < 0) {
        return false;
    }
    ssize_t count;
    do {
        count = pwrite(s->spool_fd, bytes, size, (off_t)offset);
    } while (count < 0 && errno == EINTR);
    return count == (ssize_t)size;
}

static bool spool_read(void *handle, uint64_t offset, uint8_t *out, size_t size) {
    const struct shoal *s = handle;
    ssize_t count;
    do {
        count = pread(s->spool_fd, out, size, (off_t)offset);
    } while (count < 0 && errno == EINTR);
    return count == (ssize_t)size;
}

static void spool_discard(void *handle) {
    struct shoal *s = handle;
    sys_close(s->spool_fd);
    s->spool_fd = -1;
}

struct client_spool lib_spool(struct shoal *s) {
    return (struct client_spool){.ctx = s, .write = spool_write, .read = spool_read, .discard = spool_discard};
}
