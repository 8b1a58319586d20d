#include "node/store/open_retry_internal.h"
#include "tests/unit/test.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <unistd.h>

#define LIMIT 64

static int spare = -1;

static void free_one(int number) {
    (void)number;
    (void)close(spare);
}

TEST(a_descriptor_that_becomes_free_is_waited_for) {
    struct rlimit before, few;
    int taken[LIMIT] = {0}, count = 0, fd;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    few = (struct rlimit){.rlim_cur = LIMIT, .rlim_max = before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
    while (count < LIMIT && (fd = open("/dev/null", O_RDONLY | O_CLOEXEC)) >= 0) {
        taken[count++] = fd;
    }
    assert_true(count > 0 && count < LIMIT);
    assert_int_equal(errno, EMFILE);
    spare = taken[--count];
    const struct sigaction action = {.sa_handler = free_one};
    const struct itimerval soon = {.it_value = {.tv_usec = 200000}};
    assert_int_equal(sigaction(SIGALRM, &action, NULL), 0);
    assert_int_equal(setitimer(ITIMER_REAL, &soon, NULL), 0);
    fd = open_retrying("/dev/null", O_RDONLY | O_CLOEXEC);
    assert_int_equal(fd, spare);
    (void)close(fd);
    while (count > 0) {
        (void)close(taken[--count]);
    }
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
}

TEST(a_missing_file_fails_at_once) {
    assert_int_equal(open_retrying("/dev/null/nothing", O_RDONLY | O_CLOEXEC), -1);
    assert_int_equal(errno, ENOTDIR);
}
