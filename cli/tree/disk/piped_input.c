/* Runs the command whose output 'shoal put' stores. */
#include "cli/tree/disk/piped_input.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/term/command.h"
#include "node/system/system.h"

#define GRACE_MS 5000

/* A descendant that writes to the pipe delays its end. Others, such as an ssh control master, may stay. */
int piped_start(struct piped *p) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return -1;
    }

    const struct supervisor_params params = {.argv = p->argv,
                                             .stdio[STDOUT_FILENO] = ends[1],
                                             .deadline = {SUPERVISOR_NEVER, SUPERVISOR_NEVER},
                                             .grace_ms = GRACE_MS,
                                             .background = SUPERVISOR_KEEP};
    int rc = supervisor_start(&p->supervisor, &params);
    sys_close(ends[1]);
    if (rc != 0) {
        sys_close(ends[0]);
        return -1;
    }
    return ends[0];
}

int piped_end(struct piped *p) {
    const struct supervisor_result *outcome = &p->supervisor.result;
    supervisor_wait(&p->supervisor);
    if (outcome->start_error != 0) {
        cli_error("put: cannot run '%s': %s; nothing was stored", p->argv[0], strerror(outcome->start_error));
    } else if (WIFSIGNALED(outcome->status)) {
        cli_error("put: '%s' was killed by signal %d; nothing was stored", p->argv[0], WTERMSIG(outcome->status));
    } else if (outcome->status != 0) {
        cli_error("put: '%s' exited with status %d; nothing was stored", p->argv[0], WEXITSTATUS(outcome->status));
    }
    return outcome->status;
}

void piped_stop(struct piped *p) {
    if (p->supervisor.backstop > 0) {
        supervisor_signal(&p->supervisor, SIGTERM, false);
        supervisor_wait(&p->supervisor);
    }
}
