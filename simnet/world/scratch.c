#include "simnet/world/scratch.h"

#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "crypto/check.h"
#include "node/store/file_system.h"

#define MEMORY_DIRECTORY "/dev/shm"
#define MEMORY_BYTES_MIN ((uint64_t)2 << 30)
#define PREFIX "shoal-simnet-store."
#define OPEN_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define ABANDONED_S 300 /* A younger directory may not have its lock yet. */
#define DEPTH_MAX 4

/* Prefers tmpfs, where a sync costs nothing. A container's is often too small. */
static const char *parent_directory(void) {
    if (access(MEMORY_DIRECTORY, W_OK) == 0 && file_system_space(MEMORY_DIRECTORY).total_bytes >= MEMORY_BYTES_MIN) {
        return MEMORY_DIRECTORY;
    }
    const char *configured = getenv("TMPDIR");
    return configured ? configured : P_tmpdir;
}

static int remove_entry(const char *path, const struct stat *st, int kind, struct FTW *walk) {
    (void)st;
    (void)kind;
    (void)walk;
    return remove(path);
}

static bool remove_tree(const char *path) {
    return nftw(path, remove_entry, DEPTH_MAX, FTW_DEPTH | FTW_PHYS) == 0;
}

static void remove_if_abandoned(const char *path) {
    struct stat st;
    struct timespec now;
    const int fd = open(path, OPEN_FLAGS);
    if (fd < 0) {
        return;
    }
    CHECK(fstat(fd, &st) == 0 && clock_gettime(CLOCK_REALTIME, &now) == 0);
    const bool is_old = now.tv_sec - st.st_mtime > ABANDONED_S;
    if (is_old && st.st_uid == geteuid() && flock(fd, LOCK_EX | LOCK_NB) == 0) {
        (void)remove_tree(path);
    }
    CHECK(close(fd) == 0);
}

static void sweep(const char *parent) {
    char pattern[PATH_MAX];
    glob_t found = {0};
    (void)snprintf(pattern, sizeof(pattern), "%s/" PREFIX "??????", parent);
    (void)glob(pattern, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        remove_if_abandoned(found.gl_pathv[i]);
    }
    globfree(&found);
}

void sim_scratch_open(struct sim_scratch *out) {
    const char *parent = parent_directory();
    sweep(parent);
    (void)snprintf(out->path, sizeof(out->path), "%s/" PREFIX "XXXXXX", parent);
    CHECK(mkdtemp(out->path));
    out->fd = open(out->path, OPEN_FLAGS);
    CHECK(out->fd >= 0 && flock(out->fd, LOCK_EX) == 0);
}

bool sim_scratch_remove(const struct sim_scratch *s, const char *name) {
    char path[2 * PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", s->path, name);
    return remove_tree(path);
}

void sim_scratch_close(const struct sim_scratch *s) {
    CHECK(remove_tree(s->path));
    CHECK(close(s->fd) == 0);
}
