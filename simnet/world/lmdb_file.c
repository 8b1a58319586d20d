#include "simnet/world/lmdb_file.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/minmax.h"

#define MAP_BYTES ((uint64_t)8 << 30) /* The simulated disk enforces the limits. */
#define DATA_FILES "{,*/}" STORE_DATA_NAME

/* Iterates over the parts of a file that are not holes. Reading a hole through a map would allocate it in tmpfs. */
struct data_runs {
    int fd;
    uint8_t *map;
    size_t size;
    off_t start, end;
};

static struct data_runs runs_open(const char *path) {
    const int fd = open(path, O_RDWR | O_CLOEXEC);
    CHECK(fd >= 0);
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
    CHECK(close(runs->fd) == 0);
}

static glob_t find_files(const struct lmdb_file *f, const char *pattern) {
    char path[2 * PATH_MAX];
    glob_t found = {0};
    (void)snprintf(path, sizeof(path), "%s/%s", f->directory.path, pattern);
    const int rc = glob(path, GLOB_BRACE, NULL, &found);
    CHECK(rc == 0 || rc == GLOB_NOMATCH);
    return found;
}

static const char *relative_name(const struct lmdb_file *f, const char *path) {
    return path + strlen(f->directory.path) + 1;
}

static void copy_file(const char *source, int directory_fd, const char *name) {
    char parent[PATH_MAX];
    (void)snprintf(parent, sizeof(parent), "%s", name);
    CHECK(mkdirat(directory_fd, dirname(parent), 0700) == 0 || errno == EEXIST);

    struct data_runs runs = runs_open(source);
    int fd = openat(directory_fd, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    CHECK(fd >= 0 && ftruncate(fd, (off_t)runs.size) == 0);
    while (runs_next(&runs)) {
        ssize_t size = runs.end - runs.start;
        CHECK(pwrite(fd, runs.map + runs.start, (size_t)size, runs.start) == size);
    }
    CHECK(close(fd) == 0);
    runs_close(&runs);
}

static void copy_files(const struct lmdb_file *original, int directory_fd) {
    glob_t found = find_files(original, DATA_FILES);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        copy_file(found.gl_pathv[i], directory_fd, relative_name(original, found.gl_pathv[i]));
    }
    globfree(&found);
}

void lmdb_file_reopen(struct lmdb_file *f) {
    struct store_report report = {.text = ""};
    store_close(f->store);
    if (f->options.bulk) {
        CHECK(store_open_span(&f->options, &report, &f->store) == 0);
    } else {
        CHECK(store_open_lmdb(&f->options, &report, &f->store) == 0);
    }
    CHECK(!report.copied && !report.emptied); /* Faults corrupt only values, so the store has broken its own pages. */
}

struct lmdb_file *lmdb_file_open(const struct lmdb_file *original, const struct store_options *chunks) {
    struct lmdb_file *f = calloc(1, sizeof(*f));
    CHECK(f);
    sim_scratch_open(&f->directory);
    if (original) {
        copy_files(original, f->directory.fd);
    }
    if (chunks) {
        f->options = *chunks;
        f->options.bulk = true;
        f->options.file_limit = INT64_MAX;
    }
    f->options.path = f->directory.path;
    f->options.map_size = MAP_BYTES;
    lmdb_file_reopen(f);
    return f;
}

void lmdb_file_close(struct lmdb_file *f) {
    store_close(f->store);
    sim_scratch_close(&f->directory);
    free(f);
}

/* Returns the number of occurrences. */
static size_t replace_in(const char *path, struct slice old, const uint8_t *replacement) {
    struct data_runs runs = runs_open(path);
    size_t count = 0;
    while (runs_next(&runs)) {
        uint8_t *at = runs.map + runs.start;
        while ((at = memmem(at, (size_t)(runs.map + runs.end - at), old.bytes, old.size)) != NULL) {
            memcpy(at, replacement, old.size);
            at += old.size;
            count++;
        }
    }
    runs_close(&runs);
    return count;
}

static size_t replace_in_files(struct lmdb_file *f, const char *pattern, struct slice old, const uint8_t *replacement) {
    glob_t found = find_files(f, pattern);
    size_t count = 0;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        count += replace_in(found.gl_pathv[i], old, replacement);
    }
    globfree(&found);
    return count;
}

void lmdb_file_replace(struct lmdb_file *f, struct slice old, const uint8_t *replacement) {
    CHECK(replace_in_files(f, DATA_FILES, old, replacement) > 0);
}

bool lmdb_file_replace_numbered(struct lmdb_file *f, struct slice old, const uint8_t *replacement) {
    return replace_in_files(f, "[1-9]*/" STORE_DATA_NAME, old, replacement) > 0;
}

/* The files are numbered from 1, so each gap was a file. */
uint32_t lmdb_file_count_deleted(const struct lmdb_file *f) {
    glob_t found = find_files(f, "[1-9]*");
    const size_t present = found.gl_pathc;
    size_t highest = 0;
    for (size_t i = 0; i < present; i++) {
        const size_t number = strtoul(relative_name(f, found.gl_pathv[i]), NULL, 10);
        highest = MAX(highest, number);
    }
    globfree(&found);
    return (uint32_t)(highest - present);
}

uint64_t lmdb_limit_writes(uint64_t offset) {
    struct rlimit previous;
    (void)signal(SIGXFSZ, SIG_IGN);
    CHECK(getrlimit(RLIMIT_FSIZE, &previous) == 0);
    const struct rlimit limit = {MIN(offset, previous.rlim_max), previous.rlim_max};
    CHECK(setrlimit(RLIMIT_FSIZE, &limit) == 0);
    return previous.rlim_cur;
}
