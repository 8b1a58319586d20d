#include "simnet/world/lmdb_file.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "crypto/check.h"
#include "node/store/file_system.h"

#define MAP_BYTES ((uint64_t)8 << 30) /* The simulated disk enforces the limits. */
#define MEMORY_DIRECTORY "/dev/shm"
#define MEMORY_BYTES_MIN ((uint64_t)2 << 30)

/* Iterates over the parts of a file that are not holes. Reading a hole through a map would allocate it in tmpfs. */
struct data_runs {
    int fd;
    uint8_t *map;
    size_t size;
    off_t start, end;
};

static struct data_runs runs_open(int fd) {
    struct data_runs runs = {.fd = fd, .size = (size_t)lseek(fd, 0, SEEK_END)};
    runs.map = mmap(NULL, runs.size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    CHECK(runs.map != MAP_FAILED);
    return runs;
}

static bool runs_next(struct data_runs *runs) {
    runs->start = lseek(runs->fd, runs->end, SEEK_DATA);
    if (runs->start < 0) {
        return false;
    }
    runs->end = lseek(runs->fd, runs->start, SEEK_HOLE);
    CHECK(runs->end > runs->start);
    return true;
}

static void runs_close(const struct data_runs *runs) {
    CHECK(munmap(runs->map, runs->size) == 0);
}

static void copy_into(DIR *directory, const struct lmdb_file *original) {
    struct data_runs runs = runs_open(original->fd);
    int fd = openat(dirfd(directory), STORE_DATA_NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    CHECK(fd >= 0 && ftruncate(fd, (off_t)runs.size) == 0);
    while (runs_next(&runs)) {
        ssize_t size = runs.end - runs.start;
        CHECK(pwrite(fd, runs.map + runs.start, (size_t)size, runs.start) == size);
    }
    CHECK(close(fd) == 0);
    runs_close(&runs);
}

/* Prefers tmpfs, where a sync costs nothing. A container's is often too small. */
static const char *scratch_directory(void) {
    if (access(MEMORY_DIRECTORY, W_OK) == 0 && file_system_space(MEMORY_DIRECTORY).total_bytes >= MEMORY_BYTES_MIN) {
        return MEMORY_DIRECTORY;
    }
    const char *configured = getenv("TMPDIR");
    return configured ? configured : P_tmpdir;
}

void lmdb_directory_make(char out[PATH_MAX]) {
    (void)snprintf(out, PATH_MAX, "%s/shoal-simnet-XXXXXX", scratch_directory());
    CHECK(mkdtemp(out));
}

static void unlink_all(DIR *directory) {
    rewinddir(directory);
    for (const struct dirent *entry = readdir(directory); entry; entry = readdir(directory)) {
        CHECK(entry->d_name[0] == '.' || unlinkat(dirfd(directory), entry->d_name, 0) == 0);
    }
}

struct lmdb_file *lmdb_file_open(const struct lmdb_file *original, bool bulk) {
    char path[PATH_MAX];
    struct lmdb_file *f = calloc(1, sizeof(*f));
    CHECK(f);
    lmdb_directory_make(path);
    DIR *directory = opendir(path);
    CHECK(directory);
    if (original) {
        copy_into(directory, original);
    }
    const struct store_options options = {.path = path, .map_size = MAP_BYTES, .bulk = bulk};
    struct store_report report = {.text = ""};
    CHECK(store_open_lmdb(&options, &report, &f->store) == 0);
    f->fd = openat(dirfd(directory), STORE_DATA_NAME, O_RDWR | O_CLOEXEC);
    unlink_all(directory);
    CHECK(f->fd >= 0 && closedir(directory) == 0 && rmdir(path) == 0);
    CHECK(!report.copied && !report.emptied); /* Faults corrupt only values, so the store has broken its own pages. */
    return f;
}

void lmdb_file_close(struct lmdb_file *f) {
    store_close(f->store);
    CHECK(close(f->fd) == 0);
    free(f);
}

void lmdb_file_replace(struct lmdb_file *f, struct slice old, const uint8_t *replacement) {
    struct data_runs runs = runs_open(f->fd);
    bool found = false;
    while (runs_next(&runs)) {
        uint8_t *at = runs.map + runs.start;
        while ((at = memmem(at, (size_t)(runs.map + runs.end - at), old.bytes, old.size)) != NULL) {
            memcpy(at, replacement, old.size);
            at += old.size;
            found = true;
        }
    }
    CHECK(found);
    runs_close(&runs);
}
