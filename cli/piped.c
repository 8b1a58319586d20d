#include "cli/piped.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/cli.h"

int piped_start(struct piped *p) {
    int ends[2];
    posix_spawn_file_actions_t actions;
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return -1;
    }
    int rc = posix_spawn_file_actions_init(&actions);
    if (rc == 0) {
        rc = posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
        rc = rc ? rc : posix_spawnp(&p->pid, p->argv[0], &actions, NULL, p->argv, environ);
        (void)posix_spawn_file_actions_destroy(&actions);
    }
    close(ends[1]);
    if (rc != 0) {
        p->pid = 0;
        close(ends[0]);
        errno = rc;
        return -1;
    }
    return ends[0];
}

static int await(struct piped *p) {
    int status = 0;
    while (waitpid(p->pid, &status, 0) < 0 && errno == EINTR) {
    }
    p->pid = 0;
    return status;
}

int piped_end(struct piped *p) {
    int status = await(p);
    if (WIFSIGNALED(status)) {
        cli_error("put: '%s' was killed by signal %d; nothing was stored", p->argv[0], WTERMSIG(status));
    } else if (WEXITSTATUS(status) != 0) {
        cli_error("put: '%s' exited with status %d; nothing was stored", p->argv[0], WEXITSTATUS(status));
    }
    return status;
}

void piped_stop(struct piped *p) {
    if (p->pid > 0) {
        (void)kill(p->pid, SIGTERM);
        (void)await(p);
    }
}
