/* Child processes for tests. */
#ifndef SHOAL_TEST_CHILD_PROCESS_H
#define SHOAL_TEST_CHILD_PROCESS_H

#include <signal.h>
#include <stddef.h>
#include <sys/types.h>
#include <unistd.h>

#include "crypto/count_of.h"

#ifdef _WIN32
/* Windows cannot fork, so a test that needs a child skips itself. */
#define child_fork() (skip(), -1)
#define waitpid(pid, ret_status, options) (*(ret_status) = -1)
#define WIFEXITED(status) false
#define WEXITSTATUS(status) (status)
#else
#include <sys/wait.h>

/*
 * As fork, but a child that faults dies. Otherwise cmocka's signal handlers would run the next test in the child, which
 * would fork again.
 */
static inline pid_t child_fork(void) {
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGSYS};
    pid_t pid = fork();
    for (size_t i = 0; pid == 0 && i < COUNT_OF(faults); i++) {
        signal(faults[i], SIG_DFL);
    }
    return pid;
}
#endif

#endif
