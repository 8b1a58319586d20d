/* The writer of a log, on outputs that block, fail or change. A limit on the size of files stands for a full disk. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/term/log_writer.h"
#include "node/system/system.h"
#include "node/system/threads.h"
#include "tests/unit/test.h"

#define LINE_SIZE 1000
#define LINES 20000 /* more than a pipe and the queue hold */
#define LONG_SIZE 200000
#define LONG_LINES 20
#define PROCESSES 3

struct fixture {
    char directory[32], path[64];
    int fd;
    struct log_writer *writer;
    struct sys_semaphore reported;
    atomic_int error; /* of the last report */
    _Atomic uint64_t dropped;
};

static void note_trouble(void *ctx, const struct log_trouble *trouble) {
    struct fixture *f = ctx;
    f->error = trouble->error;
    f->dropped = trouble->dropped;
    sys_semaphore_post(&f->reported);
}

static void open_writer(struct fixture *f, int fd) {
    f->fd = fd;
    sys_semaphore_init(&f->reported, 0);
    f->writer = log_writer_open(&(const struct log_writer_params){.fd = fd, .report = note_trouble, .ctx = f});
}

static void open_file(struct fixture *f, const char *content) {
    *f = (struct fixture){.directory = "/tmp/shoal-log-XXXXXX"};
    assert_non_null(mkdtemp(f->directory));
    (void)snprintf(f->path, sizeof(f->path), "%s/log", f->directory);
    open_writer(f, open(f->path, O_WRONLY | O_APPEND | O_CREAT, 0600));
    assert_true(sys_write_all(f->fd, content, strlen(content)));
}

static void add(const struct fixture *f, const char *line) {
    log_writer_add(f->writer, line, strlen(line), LOG_SOON);
}

static void limit_files(rlim_t bytes) {
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
    limit.rlim_cur = bytes == RLIM_INFINITY ? limit.rlim_max : bytes;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
}

/* Leaves "first\nsec" in the file. */
static void fill_disk(struct fixture *f) {
    open_file(f, "");
    limit_files(strlen("first\nsec"));
    add(f, "first\n");
    add(f, "second\n");
    add(f, "third\n");
    sys_semaphore_wait(&f->reported);
}

static void finish(struct fixture *f, uint64_t dropped, const char *content) {
    char text[64] = "";
    const uint64_t counted = log_writer_close(f->writer);
    limit_files(RLIM_INFINITY);
    assert_int_equal(counted, dropped);
    assert_true(sys_read_file(AT_FDCWD, f->path, 0, text, sizeof(text) - 1) >= 0);
    assert_string_equal(text, content);
    assert_int_equal(close(f->fd), 0);
    assert_int_equal(unlink(f->path), 0);
    assert_int_equal(rmdir(f->directory), 0);
}

TEST(a_full_disk_only_delays_lines) {
    struct fixture f;
    fill_disk(&f);
    limit_files(RLIM_INFINITY);
    assert_int_equal(f.error, EFBIG);
    finish(&f, 0, "first\nsecond\nthird\n");
}

TEST(a_disk_that_stays_full_keeps_whole_lines_and_the_rest_is_counted) {
    struct fixture f;
    fill_disk(&f);
    finish(&f, 2, "first\n");
}

TEST(an_emptied_file_gets_the_interrupted_line_from_its_start) {
    struct fixture f;
    fill_disk(&f);
    assert_int_equal(truncate(f.path, 0), 0);
    limit_files(RLIM_INFINITY);
    finish(&f, 0, "second\nthird\n");
}

TEST(the_torn_line_of_a_dead_process_is_not_continued) {
    struct fixture f;
    open_file(&f, "tor");
    add(&f, "whole\n");
    finish(&f, 0, "tor\nwhole\n");
}

TEST(a_removed_file_returns_only_on_request) {
    struct fixture f;
    open_file(&f, "old\n");
    assert_int_equal(unlink(f.path), 0);
    log_writer_add(f.writer, "\n", 1, LOG_FIRST);
    assert_int_not_equal(access(f.path, F_OK), 0);
    log_writer_reopen(f.writer);
    assert_int_equal(log_writer_close(f.writer), 0);
    assert_int_equal(truncate(f.path, 0), 0);
    open_writer(&f, f.fd);
    add(&f, "new\n");
    finish(&f, 0, "new\n");
}

TEST(a_paused_reader_loses_the_last_lines_and_they_are_counted) {
    struct fixture f;
    char line[LINE_SIZE + 1];
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    open_writer(&f, ends[1]);
    for (unsigned i = 0; i < LINES; i++) {
        (void)snprintf(line, sizeof(line), "%0*u\n", LINE_SIZE - 1, i);
        add(&f, line);
    }
    sys_semaphore_wait(&f.reported);
    assert_int_equal(f.dropped, 0);

    unsigned long count = 0;
    /* The thread may have taken a batch of any size before the queue was full. */
    struct pollfd readable = {.fd = ends[0], .events = POLLIN};
    for (; count < LOG_QUEUE_BYTES / LINE_SIZE || poll(&readable, 1, 1000) > 0; count++) {
        assert_int_equal(sys_read_all(ends[0], line, LINE_SIZE), LINE_SIZE);
        assert_int_equal(strtoul(line, NULL, 10), count);
    }
    sys_semaphore_wait(&f.reported);
    assert_int_equal(log_writer_close(f.writer), 0);
    assert_int_equal(close(ends[1]), 0);
    while (sys_read_all(ends[0], line, LINE_SIZE) == LINE_SIZE) {
        assert_int_equal(strtoul(line, NULL, 10), count++);
    }
    assert_true(f.dropped > 0);
    assert_int_equal(count + f.dropped, LINES);
    assert_int_equal(close(ends[0]), 0);
}

static _Noreturn void write_long_lines(int fd, char letter) {
    static char line[LONG_SIZE];
    struct fixture f;
    memset(line, letter, sizeof(line) - 1);
    line[sizeof(line) - 1] = '\n';
    open_writer(&f, fd);
    for (int i = 0; i < LONG_LINES; i++) {
        log_writer_add(f.writer, line, sizeof(line), LOG_NOW);
    }
    _exit(log_writer_close(f.writer) == 0 ? 0 : 1);
}

TEST(processes_do_not_mix_long_lines_on_one_pipe_that_does_not_block) {
    static char line[LONG_SIZE + 1];
    int ends[2], status;
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(fcntl(ends[1], F_SETFL, O_NONBLOCK), 0);
    for (int i = 0; i < PROCESSES; i++) {
        if (fork() == 0) {
            write_long_lines(ends[1], (char)('a' + i));
        }
    }
    assert_int_equal(close(ends[1]), 0);
    for (int i = 0; i < PROCESSES * LONG_LINES; i++) {
        assert_int_equal(sys_read_all(ends[0], line, LONG_SIZE), LONG_SIZE);
        assert_int_equal(strspn(line, (char[]){line[0], '\0'}), LONG_SIZE - 1);
    }
    for (int i = 0; i < PROCESSES; i++) {
        assert_true(wait(&status) > 0);
        assert_int_equal(status, 0);
    }
    assert_int_equal(close(ends[0]), 0);
}
