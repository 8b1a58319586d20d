/*
 * cut_record.so: a library for LD_PRELOAD that logs how a process changes the files of one directory, so that cut_crash
 * can imitate a power cut.
 *
 *   CUT_ROOT     the directory; changes outside it are not logged
 *   CUT_LOG      the log (cut_log.h), on the same file system; unlinked files are kept in CUT_LOG.morgue/
 *   CUT_KILL     N        the process kills itself before its Nth change or sync
 *                NAME:N   counts only files whose path contains NAME
 *                +NAME:N  counts only the changes that make those files longer
 *                -NAME:N  counts only the changes that free their space, and kills after the Nth
 *   CUT_ARMED    if set, CUT_KILL counts only while this file exists
 *   CUT_COUNT    a file that receives the number of changes and syncs at exit
 *
 * Changes through mmap are not logged. LMDB makes them only to its lock file, which is irrelevant after a reboot.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "tests/e2e/powercut/cut_log.h"

#define FDS_MAX 4096

struct file {
    bool recorded;
    bool synchronous;
    uint64_t inode;
    int reader; /* a separate descriptor for reading old content despite O_WRONLY and O_DIRECT */
    char path[PATH_MAX];
};

static struct {
    pthread_mutex_t mutex;
    bool on;
    int log;
    char root[PATH_MAX];
    char morgue[PATH_MAX];
    char kill_name[PATH_MAX];
    char armed[PATH_MAX]; /* empty: always armed */
    char kill_only;       /* '+' or '-' of CUT_KILL; 0 counts every change and sync */
    long kill_at;
    long count, kill_count;
    uint64_t next_id;
    struct file files[FDS_MAX];
} cut = {.mutex = PTHREAD_MUTEX_INITIALIZER, .log = -1};

/* The C library's own function. */
static void *next_of(const char *name) {
    void *f = dlsym(RTLD_NEXT, name);
    if (!f) {
        _exit(98);
    }
    return f;
}

#define REAL(name) ((__typeof__(&(name)))next_of(#name))

static void die(const char *description) {
    dprintf(2, "cut_record: %s: %s\n", description, strerror(errno));
    _exit(97);
}

static void log_bytes(const void *bytes, size_t size) {
    const uint8_t *p = bytes;
    while (size > 0) {
        ssize_t n = REAL(write)(cut.log, p, size);
        if (n <= 0) {
            die("the log");
        }
        p += n;
        size -= (size_t)n;
    }
}

static void log_record(struct cut_record *r, const void *data) {
    r->magic = CUT_MAGIC;
    log_bytes(r, sizeof(*r));
    if (r->data_size > 0) {
        log_bytes(data, r->data_size);
    }
}

/* Counts a change or sync of `path`, and kills the process if CUT_KILL selects it. `kind` is as kill_only. */
static void tick(const char *path, char kind) {
    cut.count++;
    if (!strstr(path, cut.kill_name) || (cut.kill_only && cut.kill_only != kind)) {
        return;
    }
    if (cut.armed[0] && access(cut.armed, F_OK) != 0) {
        return;
    }
    if (++cut.kill_count == cut.kill_at) {
        raise(SIGKILL);
    }
}

static void tick_name(const char *directory, const char *name) {
    char path[2 * PATH_MAX];
    snprintf(path, sizeof(path), "%s/%s", directory, name);
    tick(path, 0);
}

/* A killed process may have left a partial record, whose change it had not begun. Remove it before appending. */
static void drop_torn_record(void) {
    struct cut_record r;
    struct stat st;
    if (fstat(cut.log, &st) != 0) {
        die("the log");
    }
    off_t at = 0, next = 0;
    while (next <= st.st_size && pread(cut.log, &r, sizeof(r), next) == (ssize_t)sizeof(r)) {
        if (r.magic != CUT_MAGIC) {
            errno = EINVAL;
            die("the log is damaged");
        }
        at = next;
        next += (off_t)sizeof(r) + (off_t)r.data_size;
    }
    at = next <= st.st_size ? next : at;
    if (at < st.st_size && REAL(ftruncate)(cut.log, at) != 0) {
        die("the log");
    }
}

__attribute__((constructor)) static void begin(void) {
    const char *root = getenv("CUT_ROOT"), *log = getenv("CUT_LOG"), *kill = getenv("CUT_KILL");
    if (!root || !log || !realpath(root, cut.root)) {
        return;
    }
    snprintf(cut.morgue, sizeof(cut.morgue), "%s.morgue", log);
    if (mkdir(cut.morgue, 0700) != 0 && errno != EEXIST) {
        die(cut.morgue);
    }
    cut.log = REAL(open)(log, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (cut.log < 0) {
        die(log);
    }
    drop_torn_record();
    int high = fcntl(cut.log, F_DUPFD_CLOEXEC, 200); /* keeps it clear of a program that counts its descriptors */
    if (high >= 0) {
        REAL(close)(cut.log);
        cut.log = high;
    }
    if (kill) {
        cut.kill_only = *kill == '+' || *kill == '-' ? *kill : 0;
        kill += cut.kill_only != 0;
        const char *number = strrchr(kill, ':');
        if (number) {
            snprintf(cut.kill_name, sizeof(cut.kill_name), "%.*s", (int)(number - kill), kill);
        }
        cut.kill_at = strtol(number ? number + 1 : kill, NULL, 10);
        const char *armed = getenv("CUT_ARMED");
        snprintf(cut.armed, sizeof(cut.armed), "%s", armed ? armed : "");
    }
    unsetenv("LD_PRELOAD");                 /* do not record child processes */
    cut.next_id = (uint64_t)getpid() << 32; /* ids stay unique if several processes append in turn */
    cut.on = true;
}

__attribute__((destructor)) static void end(void) {
    const char *count = getenv("CUT_COUNT");
    FILE *f = cut.on && count ? fopen(count, "we") : NULL;
    if (f) {
        fprintf(f, "%ld\n", cut.count);
        fclose(f);
    }
}

/* ---- paths and descriptors -------------------------------------------------------------------------------------- */

static bool inside(const char *path) {
    size_t n = strlen(cut.root);
    return cut.on && strncmp(path, cut.root, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

/* Splits a path into its resolved directory and its last component. Returns false if it is outside the root. */
static bool split(int dirfd, const char *path, char directory[PATH_MAX], char name[CUT_NAME_MAX], uint64_t *ret_inode) {
    char whole[2 * PATH_MAX], base[PATH_MAX] = "";
    struct stat st;
    if (!cut.on) {
        return false;
    }
    if (path[0] != '/' && dirfd != AT_FDCWD) {
        char link[64];
        snprintf(link, sizeof(link), "/proc/self/fd/%d", dirfd);
        ssize_t n = readlink(link, base, sizeof(base) - 1);
        base[n > 0 ? n : 0] = '\0';
    } else if (path[0] != '/' && !getcwd(base, sizeof(base))) {
        return false;
    }
    snprintf(whole, sizeof(whole), "%s%s%s", base, base[0] ? "/" : "", path);
    for (size_t n = strlen(whole); n > 1 && whole[n - 1] == '/'; n--) {
        whole[n - 1] = '\0';
    }
    char *slash = strrchr(whole, '/');
    if (!slash || strlen(slash + 1) >= CUT_NAME_MAX) {
        return false;
    }
    snprintf(name, CUT_NAME_MAX, "%s", slash + 1);
    *(slash == whole ? slash + 1 : slash) = '\0';
    if (!realpath(whole, directory) || !inside(directory) || stat(directory, &st) != 0) {
        return false;
    }
    *ret_inode = st.st_ino;
    return true;
}

static struct file *file_of(int fd) {
    return cut.on && fd >= 0 && fd < FDS_MAX && cut.files[fd].recorded ? &cut.files[fd] : NULL;
}

static void remember(int fd, int flags) {
    char self[64], target[PATH_MAX];
    struct stat st;
    snprintf(self, sizeof(self), "/proc/self/fd/%d", fd);
    ssize_t n = fd < FDS_MAX ? readlink(self, target, sizeof(target) - 1) : -1;
    if (n <= 0) {
        return;
    }
    target[n] = '\0';
    if (!inside(target) || fstat(fd, &st) != 0 || (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))) {
        return;
    }
    struct file *f = &cut.files[fd];
    memcpy(f->path, target, (size_t)n + 1);
    f->inode = st.st_ino;
    f->synchronous = (flags & (O_DSYNC | O_SYNC)) != 0;
    f->reader = -1;
    if (S_ISREG(st.st_mode)) {
        int reader = REAL(open)(target, O_RDONLY | O_CLOEXEC);
        f->reader = reader < 0 ? -1 : fcntl(reader, F_DUPFD_CLOEXEC, 200);
        if (reader >= 0) {
            REAL(close)(reader);
        }
    }
    f->recorded = true;
}

/* ---- changes of files ------------------------------------------------------------------------------------------- */

static uint64_t size_of(int fd) {
    struct stat st;
    if (fstat(fd, &st) != 0) {
        die("fstat");
    }
    return (uint64_t)st.st_size;
}

/* Logs the record, followed by the old bytes of [offset, offset + size) up to the end of the file. */
static void log_old(struct cut_record *r, int reader, uint64_t offset, uint64_t size) {
    uint64_t there = r->file_size > offset ? r->file_size - offset : 0;
    size_t old = (size_t)(there < size ? there : size);
    uint8_t *bytes = old ? malloc(old) : NULL;
    if (old && (!bytes || reader < 0 || pread(reader, bytes, old, (off_t)offset) != (ssize_t)old)) {
        die("what was there cannot be read");
    }
    r->data_size = (uint32_t)old;
    log_record(r, bytes);
    free(bytes);
}

static void log_write(struct file *f, int fd, uint64_t offset, uint64_t size) {
    struct cut_record r = {.kind = CUT_WRITE,
                           .inode = f->inode,
                           .offset = offset,
                           .size = size,
                           .file_size = size_of(fd),
                           .synchronous = f->synchronous};
    tick(f->path, offset + size > r.file_size ? '+' : 0);
    log_old(&r, f->reader, offset, size);
}

/* A punched hole is logged as a write of zeros. */
static void log_hole(struct file *f, int fd, uint64_t offset, uint64_t size) {
    struct cut_record r = {.kind = CUT_WRITE, .inode = f->inode, .offset = offset, .file_size = size_of(fd)};
    uint64_t there = r.file_size > offset ? r.file_size - offset : 0;
    r.size = there < size ? there : size;
    log_old(&r, f->reader, offset, r.size);
}

/* A hole beyond the end of a file changes nothing, so it does not count. */
static int punch(const struct file *f, int fd, int mode, off_t offset, off_t size) {
    int rc = REAL(fallocate)(fd, mode, offset, size);
    if (f && (uint64_t)offset < size_of(fd)) {
        tick(f->path, '-');
    }
    return rc;
}

static void log_resize(struct file *f, int fd, uint64_t size) {
    struct cut_record r = {.kind = CUT_RESIZE, .inode = f->inode, .size = size, .file_size = size_of(fd)};
    tick(f->path, size > r.file_size ? '+' : 0);
    log_old(&r, f->reader, size, UINT32_MAX);
}

static uint64_t end_of(int fd) {
    off_t at = lseek(fd, 0, SEEK_CUR);
    return (fcntl(fd, F_GETFL) & O_APPEND) || at < 0 ? size_of(fd) : (uint64_t)at;
}

static size_t iov_size(const struct iovec *iov, int count) {
    size_t size = 0;
    for (int i = 0; i < count; i++) {
        size += iov[i].iov_len;
    }
    return size;
}

/* Expands to the body of a function that changes a file. It logs the change and then makes it, under one lock. */
#define CHANGE(fd, type, note, call)      \
    do {                                  \
        struct file *f_ = file_of(fd);    \
        if (!f_) {                        \
            return call;                  \
        }                                 \
        pthread_mutex_lock(&cut.mutex);   \
        note;                             \
        type rc_ = call;                  \
        int saved_ = errno;               \
        pthread_mutex_unlock(&cut.mutex); \
        errno = saved_;                   \
        return rc_;                       \
    } while (0)

ssize_t write(int fd, const void *bytes, size_t size) {
    CHANGE(fd, ssize_t, log_write(f_, fd, end_of(fd), size), REAL(write)(fd, bytes, size));
}

ssize_t pwrite(int fd, const void *bytes, size_t size, off_t offset) {
    CHANGE(fd, ssize_t, log_write(f_, fd, (uint64_t)offset, size), REAL(pwrite)(fd, bytes, size, offset));
}

ssize_t pwrite64(int fd, const void *bytes, size_t size, off64_t offset) {
    return pwrite(fd, bytes, size, offset);
}

ssize_t writev(int fd, const struct iovec *iov, int count) {
    CHANGE(fd, ssize_t, log_write(f_, fd, end_of(fd), iov_size(iov, count)), REAL(writev)(fd, iov, count));
}

ssize_t pwritev(int fd, const struct iovec *iov, int count, off_t offset) {
    CHANGE(fd, ssize_t, log_write(f_, fd, (uint64_t)offset, iov_size(iov, count)),
           REAL(pwritev)(fd, iov, count, offset));
}

ssize_t pwritev64(int fd, const struct iovec *iov, int count, off64_t offset) {
    return pwritev(fd, iov, count, offset);
}

int ftruncate(int fd, off_t size) {
    CHANGE(fd, int, log_resize(f_, fd, (uint64_t)size), REAL(ftruncate)(fd, size));
}

int ftruncate64(int fd, off64_t size) {
    return ftruncate(fd, size);
}

static void log_grow(struct file *f, int fd, off_t end) {
    if ((uint64_t)end > size_of(fd)) {
        log_resize(f, fd, (uint64_t)end);
    }
}

int posix_fallocate(int fd, off_t offset, off_t size) {
    CHANGE(fd, int, log_grow(f_, fd, offset + size), REAL(posix_fallocate)(fd, offset, size));
}

int posix_fallocate64(int fd, off64_t offset, off64_t size) {
    return posix_fallocate(fd, offset, size);
}

int fallocate(int fd, int mode, off_t offset, off_t size) {
    if (mode == (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE)) {
        CHANGE(fd, int, log_hole(f_, fd, (uint64_t)offset, (uint64_t)size), punch(f_, fd, mode, offset, size));
    }
    if (mode == FALLOC_FL_KEEP_SIZE) {
        return REAL(fallocate)(fd, mode, offset, size); /* This changes neither the size nor the content. */
    }
    if (mode != 0 && file_of(fd)) {
        die("fallocate in a mode that is not recorded");
    }
    CHANGE(fd, int, log_grow(f_, fd, offset + size), REAL(fallocate)(fd, mode, offset, size));
}

int fallocate64(int fd, int mode, off64_t offset, off64_t size) {
    return fallocate(fd, mode, offset, size);
}

/* Other threads continue during a sync, and their writes may or may not be covered by it. */
static int sync_recorded(struct file *f, int fd, int (*call)(int)) {
    pthread_mutex_lock(&cut.mutex);
    struct cut_record r = {.kind = CUT_SYNC_BEGIN, .inode = f->inode, .id = ++cut.next_id};
    tick(f->path, 0);
    log_record(&r, NULL);
    pthread_mutex_unlock(&cut.mutex);
    int rc = call(fd), saved = errno;
    pthread_mutex_lock(&cut.mutex);
    r.kind = CUT_SYNC_END;
    r.done = rc == 0;
    log_record(&r, NULL);
    pthread_mutex_unlock(&cut.mutex);
    errno = saved;
    return rc;
}

int fsync(int fd) {
    struct file *f = file_of(fd);
    return f ? sync_recorded(f, fd, REAL(fsync)) : REAL(fsync)(fd);
}

int fdatasync(int fd) {
    struct file *f = file_of(fd);
    return f ? sync_recorded(f, fd, REAL(fdatasync)) : REAL(fdatasync)(fd);
}

/* ---- changes of directories ------------------------------------------------------------------------------------- */

/* Logs a truncation by O_TRUNC. */
static void log_emptied(int dirfd, const char *path, const char *directory, const char *name, const struct stat *st) {
    struct cut_record r = {.kind = CUT_RESIZE, .inode = st->st_ino, .file_size = (uint64_t)st->st_size};
    int reader = REAL(openat)(dirfd, path, O_RDONLY | O_CLOEXEC);
    tick_name(directory, name);
    log_old(&r, reader, 0, UINT32_MAX);
    REAL(close)(reader);
}

static int open_recorded(int dirfd, const char *path, int flags, mode_t mode) {
    char directory[PATH_MAX];
    struct cut_record r = {.kind = CUT_CREATE};
    struct stat st;
    pthread_mutex_lock(&cut.mutex);
    bool in = split(dirfd, path, directory, r.name, &r.directory);
    bool there = in && fstatat(dirfd, path, &st, AT_SYMLINK_NOFOLLOW) == 0;
    if (in && !there && (flags & O_CREAT)) {
        tick_name(directory, r.name);
        log_record(&r, NULL);
    }
    if (in && there && (flags & O_TRUNC) && st.st_size > 0) {
        log_emptied(dirfd, path, directory, r.name, &st);
    }
    int fd = REAL(openat)(dirfd, path, flags, mode), saved = errno;
    if (fd >= 0) {
        remember(fd, flags);
    }
    pthread_mutex_unlock(&cut.mutex);
    errno = saved;
    return fd;
}

/* Declares `mode`. */
#define OPEN_MODE(flags)                       \
    mode_t mode = 0;                           \
    if ((flags) & (O_CREAT | O_TMPFILE)) {     \
        va_list args;                          \
        va_start(args, flags);                 \
        mode = (mode_t)va_arg(args, unsigned); \
        va_end(args);                          \
    }

int open(const char *path, int flags, ...) {
    OPEN_MODE(flags)
    return cut.on ? open_recorded(AT_FDCWD, path, flags, mode) : REAL(open)(path, flags, mode);
}

int open64(const char *path, int flags, ...) {
    OPEN_MODE(flags)
    return cut.on ? open_recorded(AT_FDCWD, path, flags, mode) : REAL(open)(path, flags, mode);
}

int openat(int dirfd, const char *path, int flags, ...) {
    OPEN_MODE(flags)
    return cut.on ? open_recorded(dirfd, path, flags, mode) : REAL(openat)(dirfd, path, flags, mode);
}

int openat64(int dirfd, const char *path, int flags, ...) {
    OPEN_MODE(flags)
    return cut.on ? open_recorded(dirfd, path, flags, mode) : REAL(openat)(dirfd, path, flags, mode);
}

/* A program built with _FORTIFY_SOURCE calls these when it passes no mode. */
int __open_2(const char *path, int flags);
int __open_2(const char *path, int flags) {
    return open(path, flags);
}

int __open64_2(const char *path, int flags);
int __open64_2(const char *path, int flags) {
    return open(path, flags);
}

int __openat_2(int dirfd, const char *path, int flags);
int __openat_2(int dirfd, const char *path, int flags) {
    return openat(dirfd, path, flags);
}

int __openat64_2(int dirfd, const char *path, int flags);
int __openat64_2(int dirfd, const char *path, int flags) {
    return openat(dirfd, path, flags);
}

int close(int fd) {
    struct file *f = file_of(fd);
    if (f) {
        pthread_mutex_lock(&cut.mutex);
        f->recorded = false;
        if (f->reader >= 0) {
            REAL(close)(f->reader);
        }
        pthread_mutex_unlock(&cut.mutex);
    }
    return REAL(close)(fd);
}

/* Links the inode into the morgue, so that it outlives the removal of its name. */
static void keep(int dirfd, const char *path, uint64_t inode) {
    char kept[PATH_MAX + 32];
    snprintf(kept, sizeof(kept), "%s/%llu", cut.morgue, (unsigned long long)inode);
    if (linkat(dirfd, path, AT_FDCWD, kept, 0) != 0 && errno != EEXIST) {
        die(kept);
    }
}

static int unlink_recorded(int dirfd, const char *path, int flags) {
    char directory[PATH_MAX];
    struct cut_record r = {.kind = CUT_UNLINK};
    struct stat st;
    pthread_mutex_lock(&cut.mutex);
    if (split(dirfd, path, directory, r.name, &r.directory) && fstatat(dirfd, path, &st, AT_SYMLINK_NOFOLLOW) == 0) {
        r.inode = st.st_ino;
        r.is_directory = S_ISDIR(st.st_mode);
        tick_name(directory, r.name);
        if (S_ISREG(st.st_mode)) {
            keep(dirfd, path, st.st_ino);
        }
        if (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)) { /* a socket is irrelevant after a reboot */
            log_record(&r, NULL);
        }
    }
    int rc = REAL(unlinkat)(dirfd, path, flags), saved = errno;
    pthread_mutex_unlock(&cut.mutex);
    errno = saved;
    return rc;
}

int unlinkat(int dirfd, const char *path, int flags) {
    return cut.on ? unlink_recorded(dirfd, path, flags) : REAL(unlinkat)(dirfd, path, flags);
}

int unlink(const char *path) {
    return unlinkat(AT_FDCWD, path, 0);
}

int rmdir(const char *path) {
    return unlinkat(AT_FDCWD, path, AT_REMOVEDIR);
}

static int rename_recorded(int dirfd, const char *path, int to_dirfd, const char *to) {
    char directory[PATH_MAX];
    struct cut_record r = {.kind = CUT_RENAME};
    struct stat st;
    pthread_mutex_lock(&cut.mutex);
    bool in = split(dirfd, path, directory, r.name, &r.directory);
    if (in != split(to_dirfd, to, directory, r.to_name, &r.to_directory)) {
        die("a rename across the border of what is recorded");
    }
    if (in) {
        tick_name(directory, r.name);
        if (fstatat(to_dirfd, to, &st, AT_SYMLINK_NOFOLLOW) == 0) {
            r.inode = st.st_ino;
            r.is_directory = S_ISDIR(st.st_mode);
            if (!r.is_directory) {
                keep(to_dirfd, to, st.st_ino);
            }
        }
        log_record(&r, NULL);
    }
    int rc = REAL(renameat)(dirfd, path, to_dirfd, to), saved = errno;
    pthread_mutex_unlock(&cut.mutex);
    errno = saved;
    return rc;
}

int renameat(int dirfd, const char *path, int to_dirfd, const char *to) {
    return cut.on ? rename_recorded(dirfd, path, to_dirfd, to) : REAL(renameat)(dirfd, path, to_dirfd, to);
}

int rename(const char *path, const char *to) {
    return renameat(AT_FDCWD, path, AT_FDCWD, to);
}

int renameat2(int dirfd, const char *path, int to_dirfd, const char *to, unsigned flags) {
    char directory[PATH_MAX], name[CUT_NAME_MAX];
    uint64_t inode;
    if (flags != 0 && split(dirfd, path, directory, name, &inode)) {
        die("renameat2 with flags is not recorded");
    }
    return flags == 0 ? renameat(dirfd, path, to_dirfd, to) : REAL(renameat2)(dirfd, path, to_dirfd, to, flags);
}

int mkdirat(int dirfd, const char *path, mode_t mode) {
    char directory[PATH_MAX];
    struct cut_record r = {.kind = CUT_CREATE, .is_directory = 1};
    struct stat st;
    pthread_mutex_lock(&cut.mutex);
    if (split(dirfd, path, directory, r.name, &r.directory) && fstatat(dirfd, path, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        tick_name(directory, r.name);
        log_record(&r, NULL);
    }
    int rc = REAL(mkdirat)(dirfd, path, mode), saved = errno;
    pthread_mutex_unlock(&cut.mutex);
    errno = saved;
    return rc;
}

int mkdir(const char *path, mode_t mode) {
    return mkdirat(AT_FDCWD, path, mode);
}
