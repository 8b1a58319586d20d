/* Truncating a mapped file ends the process with a message that names the file. */
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/uv/fault_internal.h"
#include "tests/unit/test.h"
#include "tests/unit/scratch.h"
#include "tests/unit/child_process.h"

#define PAGES 8
#define THREADS 8
#define ROUNDS 20
#define PAGE 4096
#define TOUCHED (5 * PAGE + 100)

/* Reads a byte beyond the end of the file, which is mapped from its second page on. */
static int touch(const char *path, int errors) {
    int fd = open(path, O_RDWR | O_CREAT, 0600);
    if (fd < 0 || ftruncate(fd, (off_t)PAGES * PAGE) != 0 || dup2(errors, STDERR_FILENO) < 0 || !uv_fault_watch()) {
        return 1;
    }
    const volatile uint8_t *map = mmap(NULL, (size_t)(PAGES - 1) * PAGE, PROT_READ, MAP_SHARED, fd, PAGE);
    if (map == MAP_FAILED || ftruncate(fd, 2 * PAGE) != 0) {
        return 2;
    }
    return map[TOUCHED - PAGE] + 3;
}

TEST(the_file_and_the_place_are_named) {
    char directory[SCRATCH_SIZE], path[SCRATCH_SIZE + 16], line[1024] = "", wanted[SCRATCH_SIZE + 64];
    int ends[2], status;
    (void)state;
    scratch_make(directory);
    (void)snprintf(path, sizeof(path), "%s/data.mdb", directory);
    assert_int_equal(pipe(ends), 0);
    pid_t pid = child_fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        _exit(touch(path, ends[1]));
    }
    close(ends[1]);
    size_t size = 0;
    for (ssize_t n; size < sizeof(line) - 1 && (n = read(ends[0], line + size, sizeof(line) - 1 - size)) > 0;) {
        size += (size_t)n;
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), UV_FAULT_EXIT);
    (void)snprintf(wanted, sizeof(wanted), "shoal: %s cannot be read at byte %d: ", path, TOUCHED);
    assert_memory_equal(line, wanted, strlen(wanted));
    assert_int_equal(line[size - 1], '\n');
    (void)snprintf(path, sizeof(path), "%s/suspect", directory);
    assert_int_equal(access(path, F_OK), 0);
    close(ends[0]);
    scratch_remove(directory);
}

static void *touch_map(void *map) {
    return (void *)(uintptr_t)((const volatile uint8_t *)map)[0];
}

/* Several threads hit the same fault at the same moment. */
static int touch_together(int errors) {
    pthread_t threads[THREADS];
    char path[] = "/tmp/shoal-test-XXXXXX";
    int fd = mkstemp(path);
    void *map = mmap(NULL, PAGE, PROT_READ, MAP_SHARED, fd, 0);
    if (fd < 0 || map == MAP_FAILED || unlink(path) != 0 || dup2(errors, STDERR_FILENO) < 0 || !uv_fault_watch()) {
        return 1;
    }
    for (int i = 0; i < THREADS; i++) {
        if (pthread_create(&threads[i], NULL, touch_map, map) != 0) {
            return 2;
        }
    }
    (void)pthread_join(threads[0], NULL);
    return 3;
}

TEST(a_fault_is_reported_however_many_threads_hit_it) {
    for (int round = 0; round < ROUNDS; round++) {
        char line[1024] = "";
        int ends[2], status;
        assert_int_equal(pipe(ends), 0);
        pid_t pid = child_fork();
        assert_true(pid >= 0);
        if (pid == 0) {
            _exit(touch_together(ends[1]));
        }
        close(ends[1]);
        assert_int_equal(waitpid(pid, &status, 0), pid);
        assert_true(WIFEXITED(status));
        assert_int_equal(WEXITSTATUS(status), UV_FAULT_EXIT);
        assert_true(read(ends[0], line, sizeof(line) - 1) > 0);
        assert_non_null(strstr(line, " cannot be read at byte 0: "));
        close(ends[0]);
    }
}
