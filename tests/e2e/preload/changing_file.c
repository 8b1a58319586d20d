/*
 * A preloaded library that imitates a program which writes to a file between two reads. With CHANGING_FILE=PATH, the
 * second pread() of that file at offset 0 first overwrites the file's last bytes with "changed". With
 * CHANGING_AT_SYNC=PATH, the first fsync() of a file of its size does that, and sets the mtime back.
 */
#include <fcntl.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static atomic_int reads, syncs;

static void change(const char *path, const struct stat *st) {
    static const char text[] = "changed";
    const int writer = open(path, O_WRONLY | O_CLOEXEC);
    if (pwrite(writer, text, sizeof(text) - 1, st->st_size - (off_t)sizeof(text) + 1) < 0) {
        abort();
    }
    close(writer);
}

static void change_if_due(int fd) {
    const char *path = getenv("CHANGING_FILE");
    struct stat named, opened;
    if (!path || stat(path, &named) != 0 || fstat(fd, &opened) != 0 || named.st_ino != opened.st_ino) {
        return;
    }
    if (atomic_fetch_add(&reads, 1) == 1) {
        change(path, &named);
    }
}

int fsync(int fd) {
    const char *path = getenv("CHANGING_AT_SYNC");
    struct stat named, synced;
    const bool is_file = path && stat(path, &named) == 0 && fstat(fd, &synced) == 0 && S_ISREG(synced.st_mode);
    if (is_file && synced.st_size == named.st_size && atomic_fetch_add(&syncs, 1) == 0) {
        change(path, &named);
        (void)utimensat(AT_FDCWD, path, (struct timespec[]){named.st_atim, named.st_mtim}, 0);
    }
    return (int)syscall(SYS_fsync, fd);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset) {
    if (offset == 0) {
        change_if_due(fd);
    }
    return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t pread64(int fd, void *buf, size_t nbytes, off_t offset) {
    return pread(fd, buf, nbytes, offset);
}
