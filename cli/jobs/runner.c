#include "cli/jobs/runner.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/jobs/grant.h"
#include "cli/jobs/instance.h"
#include "cli/jobs/log_writer.h"
#include "cli/jobs/polled.h"
#include "cli/jobs/stdin_feeder.h"
#include "cli/jobs/task_files.h"
#include "cli/proc/process.h"
#include "cli/term/format.h"
#include "crypto/check.h"

#define SPOOL_BYTES ((uint64_t)64 << 20)
#define BATCH_SEGMENT_BYTES ((size_t)960 * 1024)
#define SERVICE_SEGMENT_BYTES ((size_t)224 * 1024)
#define ATTACHED_LOG_DELAY_MS 20
#define LOG_DELAY_MS 1000
#define LOG_FLUSH_TIMEOUT_MS 15000
#define PIPE_READS_MAX 64     /* after the command's end; another job of the same user could keep writing */
#define FENCE_TERM_DIVISOR 10 /* the signals come this fraction of the lease's time before its end */
#define FENCE_KILL_DIVISOR 50
#define REVOKE_RETRY_MS 5000
#define CPU_WEIGHT_MAX 10000
#define MILLI_PER_WEIGHT 10 /* one CPU gets the kernel's default weight, 100 */

struct runner {
    struct runner_params params;
    const struct shoal_job_spec *spec;
    struct job_settings settings;
    struct shoal *shoal;
    int stop_fd, deadline_fd; /* signalfds */
    struct workspace workspace;
    struct launch launch;
    struct task_files files;
    char log_folder[SHOAL_NAME_MAX + 1];
    struct job_log log;
    struct stdin_feeder feeder;
    struct job_instance instance;
    struct supervisor supervisor;
    int output_fds[2]; /* standard output and error; -1 after their end */
    struct supervisor_deadline deadline;
    uint64_t timeout_at_ms, signalled_ms; /* the latter is 0 until the stop signal is sent */
    bool reported_ready;
    struct runner_report end;
};

static void send_report(const struct runner *r, const struct runner_report *report) {
    (void)send(r->params.report_fd, report, sizeof(*report), MSG_NOSIGNAL); /* the agent may be gone */
}

static bool is_orphaned(const struct runner *r) {
    return getppid() != r->params.agent;
}

static bool must_stop(const struct runner *r) {
    return r->params.orders->stop_reason != 0 || is_orphaned(r);
}

/* Keeps the first cause. */
static void fail(struct runner *r, const char *message) {
    if (!r->end.result.failed) {
        (void)job_fail(r->end.message, "%s", message);
    }
    r->end.result.failed = true;
}

static int open_signal(int number) {
    sigset_t set;
    CHECK(sigemptyset(&set) == 0 && sigaddset(&set, number) == 0);
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* ---- before the command ------------------------------------------------------------------------------------------ */

/* Its own session keeps the agent's terminal, and the signals from it, away from the job. */
static void runner_init(struct runner *r, const struct runner_params *params) {
    *r = (struct runner){.params = *params, .spec = params->attempt->spec, .output_fds = {-1, -1}};
    r->end = (struct runner_report){.kind = RUNNER_ENDED, .result = {.size = sizeof(r->end.result), .exit_status = -1}};
    process_close_from(STDERR_FILENO + 1, params->report_fd, params->site->attempts_fd);
    CHECK(setsid() > 0 && prctl(PR_SET_PDEATHSIG, RUNNER_SIGNAL_STOP) == 0);
    (void)prctl(PR_SET_NAME, "shoal-runner");
    r->stop_fd = open_signal(RUNNER_SIGNAL_STOP);
    r->deadline_fd = open_signal(RUNNER_SIGNAL_DEADLINE);
    CHECK(r->stop_fd >= 0 && r->deadline_fd >= 0);
    workspace_init(&r->workspace, params->site, params->attempt->token);
    if (site_connect(params->site, &r->shoal) != 0) {
        fail(r, shoal_error());
    }
}

static struct cgroup_limits limits_of(const struct runner *r) {
    const uint64_t weight = earlier_ms(r->spec->cpu_milli / MILLI_PER_WEIGHT, CPU_WEIGHT_MAX);
    return (struct cgroup_limits){.memory_bytes = r->spec->memory_bytes,
                                  .pids = r->settings.pids,
                                  .cpu_weight = !r->params.site->controllers.cpu ? 0
                                                : weight > 0                     ? weight
                                                                                 : 1};
}

/* A stop interrupts the downloads. */
static bool prepare(struct runner *r, char message[JOB_MESSAGE_SIZE]) {
    const struct shoal_attempt *a = r->params.attempt;
    if (!job_settings_parse(r->spec, &r->settings, message)) {
        r->end.result.permanent = true;
        return false;
    }
    const struct cgroup_limits limits = limits_of(r);
    r->files = (struct task_files){.shoal = r->shoal, .attempt = a, .launch = &r->launch};
    CHECK(shoal_set_interrupt(r->shoal, r->stop_fd) == 0);
    const bool prepared =
        workspace_create(&r->workspace, &limits, message) &&
        launch_init(&r->launch, &r->workspace, a, &r->settings, message) && task_files_fetch(&r->files, message) &&
        (!a->state_from || task_files_restore_state(&r->files, message)) &&
        (r->settings.grant_count == 0 || grant_issue(r->shoal, &r->workspace, r->spec, &r->settings, message));
    CHECK(shoal_set_interrupt(r->shoal, -1) == 0);
    r->end.result.permanent = r->files.permanent;
    return must_stop(r) ? job_fail(message, "stopped before the start") : prepared;
}

static struct supervisor_deadline deadline_of(const struct runner *r) {
    const struct runner_orders *o = r->params.orders;
    const uint64_t lease_ms = o->deadline_at_ms;
    struct supervisor_deadline d = {SUPERVISOR_NEVER, SUPERVISOR_NEVER};
    if (r->params.attempt->fenced) {
        d.term_ms = lease_ms - earlier_ms(lease_ms, r->params.site->ttl_ms / FENCE_TERM_DIVISOR);
        d.kill_ms = lease_ms - earlier_ms(lease_ms, r->params.site->ttl_ms / FENCE_KILL_DIVISOR);
    }
    if (r->signalled_ms != 0 && o->stop_reason != 0 && o->grace_ms < r->spec->grace_ms) {
        d.kill_ms = earlier_ms(d.kill_ms, r->signalled_ms + o->grace_ms);
    }
    return d;
}

/* The pipe belongs to the job's user, who could not open /dev/stdout otherwise. Only the runner's end is non-blocking.
 */
static bool open_pipe(const struct runner *r, int own_end, int *ret_own, int *ret_job) {
    int ends[2];
    account_enter(&r->params.site->account);
    const int rc = pipe2(ends, O_CLOEXEC);
    account_leave(&r->params.site->account);
    if (rc != 0) {
        return false;
    }
    *ret_own = ends[own_end];
    *ret_job = ends[1 - own_end];
    return fcntl(*ret_own, F_SETFL, O_NONBLOCK) == 0;
}

static bool start_command(struct runner *r, char message[JOB_MESSAGE_SIZE]) {
    struct supervisor_params p = {.stdio = {-1, -1, -1},
                                  .deadline = deadline_of(r),
                                  .grace_ms = r->spec->grace_ms,
                                  .background = SUPERVISOR_KILL,
                                  .stop_signal = r->settings.stop_signal};
    int input = -1;
    const bool opened = (r->settings.stdin_nonce ? open_pipe(r, 1, &input, &p.stdio[0])
                                                 : (p.stdio[0] = open("/dev/null", O_RDONLY | O_CLOEXEC)) >= 0) &&
                        open_pipe(r, 0, &r->output_fds[0], &p.stdio[1]) &&
                        open_pipe(r, 0, &r->output_fds[1], &p.stdio[2]);
    const bool started = opened
                             ? launch_start(&r->launch, r->spec->command, p, r->output_fds[1], &r->supervisor, message)
                             : job_fail(message, "cannot create a pipe: %s", strerror(errno));
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        (void)close(p.stdio[fd]);
    }
    r->deadline = p.deadline;
    r->timeout_at_ms = r->settings.timeout_ms ? shoal_now_ms() + r->settings.timeout_ms : SHOAL_FOREVER;
    stdin_feeder_init(&r->feeder, r->shoal, r->params.attempt, r->settings.stdin_nonce, input);
    return started;
}

/* ---- while it runs ----------------------------------------------------------------------------------------------- */

static void check_limits(struct runner *r) {
    char message[JOB_MESSAGE_SIZE];
    if (r->instance.leaving) {
        return;
    }
    if (r->feeder.forged) {
        r->end.result.permanent = true;
        fail(r, "a segment of the standard input lacks the submitter's signature");
    } else if (r->instance.hopeless) {
        (void)job_fail(message, "the health check keeps failing: %s", r->instance.check.reason);
        fail(r, message);
    } else if (shoal_now_ms() >= r->timeout_at_ms) {
        (void)job_fail(message, "timeout: the command ran for longer than %.10g s",
                       (double)r->settings.timeout_ms / 1000);
        fail(r, message);
    }
}

/* An instance leaves service discovery before it gets the signal, unless the stop allows no time. */
static uint64_t step_stop(struct runner *r) {
    const struct runner_orders *o = r->params.orders;
    check_limits(r);
    if (must_stop(r) || r->end.result.failed) {
        instance_leave(&r->instance);
    }
    const uint64_t due_ms = instance_step(&r->instance);
    if (r->signalled_ms == 0 && (instance_has_left(&r->instance) || (o->stop_reason != 0 && o->grace_ms == 0))) {
        r->signalled_ms = shoal_now_ms();
        supervisor_signal(&r->supervisor, SIGTERM, false);
    }
    const struct supervisor_deadline d = deadline_of(r);
    if (d.term_ms != r->deadline.term_ms || d.kill_ms != r->deadline.kill_ms) {
        r->deadline = d;
        supervisor_set_deadline(&r->supervisor, d);
    }
    if (r->instance.leaving) {
        return due_ms;
    }
    return r->instance.hopeless ? 0 : earlier_ms(due_ms, r->timeout_at_ms);
}

static uint64_t step(struct runner *r) {
    (void)shoal_run(r->shoal, 0);
    const uint64_t due_ms = earlier_ms(job_log_step(&r->log), stdin_feeder_step(&r->feeder));
    const uint64_t stop_ms = step_stop(r);
    if (r->spec->kind == SHOAL_SERVICE && r->instance.ready != r->reported_ready) {
        r->reported_ready = r->instance.ready;
        send_report(r, &(const struct runner_report){.kind = r->reported_ready ? RUNNER_READY : RUNNER_NOT_READY});
    }
    return earlier_ms(due_ms, stop_ms);
}

/* Returns whether it has read something. */
static bool read_output(struct runner *r, int index) {
    int *fd = &r->output_fds[index];
    const ssize_t size = *fd >= 0 ? job_log_read(&r->log, index == 0 ? LOG_STDOUT : LOG_STDERR, *fd) : -1;
    if (size == 0) {
        close(*fd);
        *fd = -1;
    }
    return size > 0;
}

static void watch_command(struct runner *r) {
    enum { SUPERVISOR, STOP, DEADLINE, OUTPUT, ERROR, INPUT, SWARM, INSTANCE, COUNT = INSTANCE + INSTANCE_FDS };
    for (;;) {
        const uint64_t due_ms = step(r);
        const bool reads = !job_log_is_busy(&r->log);
        struct signalfd_siginfo taken;
        struct pollfd fds[COUNT] = {[SUPERVISOR] = {.fd = r->supervisor.fd, .events = POLLIN},
                                    [STOP] = {.fd = r->stop_fd, .events = POLLIN},
                                    [DEADLINE] = {.fd = r->deadline_fd, .events = POLLIN},
                                    [OUTPUT] = {.fd = reads ? r->output_fds[0] : -1, .events = POLLIN},
                                    [ERROR] = {.fd = reads ? r->output_fds[1] : -1, .events = POLLIN},
                                    [INPUT] = {.fd = stdin_feeder_fd(&r->feeder), .events = POLLOUT},
                                    [SWARM] = {.fd = shoal_fd(r->shoal), .events = POLLIN}};
        instance_poll_fds(&r->instance, &fds[INSTANCE]);
        (void)poll(fds, COUNT, polled_timeout(r->shoal, due_ms));
        if (fds[SUPERVISOR].revents) {
            return;
        }
        for (int i = STOP; i <= DEADLINE; i++) {
            while (fds[i].revents && read(fds[i].fd, &taken, sizeof(taken)) > 0) {
            }
        }
        for (int i = OUTPUT; i <= ERROR; i++) {
            (void)(fds[i].revents && !job_log_is_busy(&r->log) && read_output(r, i - OUTPUT));
        }
    }
}

/* ---- after the command ------------------------------------------------------------------------------------------- */

static void take_result(struct runner *r) {
    char message[JOB_MESSAGE_SIZE], size[FORMAT_SIZE_MAX];
    struct shoal_attempt_result *result = &r->end.result;
    supervisor_wait(&r->supervisor);
    const struct supervisor_result *s = &r->supervisor.result;
    result->exit_status = WIFEXITED(s->status) ? WEXITSTATUS(s->status) : -1;
    result->signal = WIFSIGNALED(s->status) ? WTERMSIG(s->status) : 0;
    result->unsignalled = r->signalled_ms == 0 && !s->cut_short;
    r->end.out_of_memory = cgroup_was_out_of_memory(r->workspace.cgroup);
    if (r->end.out_of_memory) {
        format_size(r->spec->memory_bytes, size);
        (void)(r->spec->memory_bytes ? job_fail(message, "out of memory: the job exceeded its limit of %s", size)
                                     : job_fail(message, "out of memory: the kernel killed a process of the job"));
        fail(r, message);
    } else if (s->start_error != 0) {
        (void)job_fail(message, "cannot start a process: %s", strerror(s->start_error));
        fail(r, message);
        result->not_started = true;
    } else if (s->cut_short && r->signalled_ms == 0) {
        fail(r, "killed: the agent could not renew its lease in time, or the supervisor has died");
    }
}

static void finish_streams(struct runner *r) {
    stdin_feeder_release(&r->feeder);
    instance_leave(&r->instance);
    while (r->instance.registration && !instance_has_left(&r->instance)) {
        (void)instance_step(&r->instance);
        (void)(r->instance.registration && shoal_run(r->shoal, LOG_DELAY_MS));
    }
    instance_release(&r->instance);
    for (int index = 0; index < 2; index++) {
        for (int reads = 0; reads < PIPE_READS_MAX; reads++) {
            (void)(job_log_is_busy(&r->log) && job_log_flush(&r->log, LOG_FLUSH_TIMEOUT_MS));
            if (!read_output(r, index)) {
                break;
            }
        }
    }
}

static void store_files(struct runner *r) {
    struct shoal_attempt_result *result = &r->end.result;
    const int reason = r->params.orders->stop_reason;
    const bool may_commit = !is_orphaned(r) && reason != SHOAL_STOP_LOST && !result->not_started;
    char message[JOB_MESSAGE_SIZE];
    if (may_commit && r->spec->movable && r->params.attempt->state_to) {
        result->state_stored = task_files_store_state(&r->files, message);
        if (!result->state_stored) {
            fail(r, message);
        }
    }
    workspace_unlock(&r->workspace);
    if (!result->failed && result->unsignalled && result->exit_status == 0 &&
        !(may_commit ? task_files_collect(&r->files, message) : job_fail(message, "the agent has lost its lease"))) {
        fail(r, message);
    }
    if (!job_log_flush(&r->log, LOG_FLUSH_TIMEOUT_MS)) {
        site_log("warning", "job %s: the end of its output was not stored: %s", r->spec->name,
                 shoal_status_text(r->log.status ? r->log.status : SHOAL_ERR_TIMEOUT));
    }
    result->log_size = r->log.size_bytes;
}

/* If the client cannot be revoked, the workspace stays, and the next agent retries. */
static _Noreturn void finish(struct runner *r) {
    bool revoked = grant_revoke(r->shoal, &r->workspace);
    workspace_unlock(&r->workspace);
    send_report(r, &r->end);
    while (!revoked && !is_orphaned(r)) {
        (void)poll(NULL, 0, REVOKE_RETRY_MS);
        revoked = grant_revoke(r->shoal, &r->workspace);
    }
    shoal_close(r->shoal);
    if (revoked) {
        workspace_remove(&r->workspace);
    }
    _exit(0);
}

static void run_command(struct runner *r) {
    (void)snprintf(r->log_folder, sizeof(r->log_folder), "%slog/", r->params.attempt->files);
    job_log_init(&r->log,
                 &(const struct job_log_params){.shoal = r->shoal,
                                                .folder = r->log_folder,
                                                .spool_directory = r->workspace.fd,
                                                .spool_bytes = SPOOL_BYTES,
                                                .segment_bytes = r->spec->kind == SHOAL_SERVICE ? SERVICE_SEGMENT_BYTES
                                                                                                : BATCH_SEGMENT_BYTES,
                                                .delay_ms = r->spec->attached ? ATTACHED_LOG_DELAY_MS : LOG_DELAY_MS});
    instance_init(&r->instance, r->shoal, r->spec, &r->settings, &r->launch);
    watch_command(r);
    take_result(r);
    finish_streams(r);
    store_files(r);
    job_log_release(&r->log);
}

void runner_run(const struct runner_params *params) {
    struct runner r;
    char message[JOB_MESSAGE_SIZE] = "";
    runner_init(&r, params);
    if (r.shoal && prepare(&r, message) && start_command(&r, message)) {
        run_command(&r);
    } else {
        fail(&r, message);
        r.end.result.not_started = true;
        r.end.result.exit_status = r.supervisor.result.status != 0 ? process_exit_code(r.supervisor.result.status) : -1;
        r.end.result.unsignalled = !must_stop(&r);
    }
    launch_release(&r.launch);
    finish(&r);
}

void runner_replace(const struct runner_params *params) {
    struct runner r;
    runner_init(&r, params);
    workspace_reclaim(&r.workspace);
    fail(&r, "the agent's process for this attempt has died; see the agent's log");
    finish(&r);
}
