/* Makes allocations of the process fail. It is loaded before the C library.
 *
 * FAIL_MALLOC=N           The Nth allocation fails, counted from 1.
 * FAIL_MALLOC_COUNT=FILE  Receives the number of allocations at exit.
 * FAIL_MALLOC_LARGE=FILE  While the file exists, each large allocation outside a node's writer threads shortens it by
 *                         one byte. The allocation that finds it empty removes it, and fails.
 * FAIL_MALLOC_KIND=FILE   Receives "writer", "large" or "small" when an allocation fails. */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define LARGE_BYTES 16384 /* as in node/README.md */

/* The names under which glibc exports its allocator to interposers. */
void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *old, size_t size);
void *__libc_memalign(size_t alignment, size_t size);

static atomic_ulong counted;
static atomic_ulong failing;

static void report(const char *variable, const char *text) {
    const char *path = getenv(variable);
    int fd = path ? open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
    if (fd >= 0) {
        (void)!write(fd, text, strlen(text));
        (void)close(fd);
    }
}

static bool is_writer(void) {
    char name[16] = "";
    return prctl(PR_GET_NAME, name) == 0 && strcmp(name, "shoal-writer") == 0;
}

static bool countdown_ends(void) {
    const char *path = getenv("FAIL_MALLOC_LARGE");
    const int saved = errno;
    struct stat st;
    bool ends = false;
    if (path && !is_writer() && stat(path, &st) == 0) {
        ends = st.st_size == 0 && unlink(path) == 0;
        (void)!truncate(path, st.st_size - 1);
    }
    errno = saved;
    return ends;
}

static bool fails(size_t size) {
    unsigned long number = atomic_fetch_add(&counted, 1) + 1;
    if (number != atomic_load(&failing) && (size < LARGE_BYTES || !countdown_ends())) {
        return false;
    }
    report("FAIL_MALLOC_KIND", is_writer() ? "writer" : size >= LARGE_BYTES ? "large" : "small");
    errno = ENOMEM;
    return true;
}

void *malloc(size_t size) {
    return fails(size) ? NULL : __libc_malloc(size);
}

void *calloc(size_t count, size_t size) {
    return fails(count * size) ? NULL : __libc_calloc(count, size);
}

void *realloc(void *old, size_t size) {
    return fails(size) ? NULL : __libc_realloc(old, size);
}

void *aligned_alloc(size_t alignment, size_t size) {
    return fails(size) ? NULL : __libc_memalign(alignment, size);
}

/* Restarts the count before main, to leave out the loader's allocations. */
__attribute__((constructor)) static void begin(void) {
    const char *number = getenv("FAIL_MALLOC");
    atomic_store(&counted, 0);
    atomic_store(&failing, number ? strtoul(number, NULL, 10) : 0);
}

__attribute__((destructor)) static void end(void) {
    char text[32];
    (void)snprintf(text, sizeof(text), "%lu\n", atomic_load(&counted));
    report("FAIL_MALLOC_COUNT", text);
}
