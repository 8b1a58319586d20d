/* The file in which an agent keeps its marks against replayed jobs. */
#include "cli/jobs/agent/marks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/tree/disk/safe_path.h"
#include "node/system/system.h"

#define MARKS_SIZE_MAX ((size_t)1 << 30)
#define READ_SIZE 65536
#define NEW_NAME "marks.new"

int marks_load(struct marks *m, int directory, const char *pool) {
    uint8_t block[READ_SIZE];
    ssize_t size;
    *m = (struct marks){.directory = directory, .durable_size = SIZE_MAX};
    (void)snprintf(m->name, sizeof(m->name), "%s.marks", pool);
    buf_init(&m->content, MARKS_SIZE_MAX);
    const int fd = openat(directory, m->name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOENT ? 0 : errno;
    }
    while ((size = read(fd, block, sizeof(block))) > 0 && !m->content.error) {
        buf_append(&m->content, block, (size_t)size);
    }

    int error;
    if (size < 0) {
        error = errno;
    } else if (m->content.error) {
        error = EFBIG;
    } else {
        error = 0;
    }
    close(fd);
    m->durable_size = m->content.size;
    return error;
}

void marks_change(struct marks *m, const void *bytes, size_t size, bool replace) {
    if (replace) {
        buf_clear(&m->content);
        m->durable_size = SIZE_MAX;
    }
    buf_append(&m->content, bytes, size);
}

static bool append_new_marks(const struct marks *m) {
    const int fd = openat(m->directory, m->name, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    bool written = sys_write_all(fd, m->content.bytes + m->durable_size, m->content.size - m->durable_size);
    if (written) {
        written = fdatasync(fd) == 0;
    }
    sys_close(fd);
    return written;
}

int marks_sync(struct marks *m) {
    const struct sys_file file = {.bytes = m->content.bytes, .size = m->content.size, .mode = 0600};
    if (m->content.error) {
        return ENOMEM;
    }

    bool synced = true;
    if (m->durable_size == SIZE_MAX) {
        synced = sys_replace_file(m->directory, NEW_NAME, m->name, &file);
    } else if (m->durable_size < m->content.size) {
        synced = append_new_marks(m);
    }
    if (!synced) {
        m->durable_size = SIZE_MAX;
        return errno;
    }
    m->durable_size = m->content.size;
    return 0;
}

void marks_release(struct marks *m) {
    buf_release(&m->content);
}
