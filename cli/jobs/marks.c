#include "cli/jobs/marks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/tree/safe_path.h"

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
    const int error = size < 0 ? errno : m->content.error ? EFBIG : 0;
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

static int write_from(const struct marks *m, const char *name, int flags, size_t offset) {
    const int fd = openat(m->directory, name, O_WRONLY | O_CLOEXEC | flags, 0600);
    if (fd < 0) {
        return errno;
    }
    int error =
        offset < m->content.size ? file_write(fd, m->content.bytes + offset, m->content.size - offset, false) : 0;
    error = error == 0 && fdatasync(fd) != 0 ? errno : error;
    close(fd);
    return error;
}

int marks_sync(struct marks *m) {
    int error = 0;
    if (m->content.error) {
        return ENOMEM;
    }
    if (m->durable_size == SIZE_MAX) {
        error = write_from(m, NEW_NAME, O_CREAT | O_TRUNC, 0);
        if (error == 0 && (renameat(m->directory, NEW_NAME, m->directory, m->name) != 0 || fsync(m->directory) != 0)) {
            error = errno;
        }
    } else if (m->durable_size < m->content.size) {
        error = write_from(m, m->name, O_APPEND, m->durable_size);
    }
    m->durable_size = error == 0 ? m->content.size : SIZE_MAX;
    return error;
}

void marks_release(struct marks *m) {
    buf_release(&m->content);
}
