/* A runner is the process that carries out attempts for an agent, one after another. It survives the agent's restart.
 *
 * await_attempt() waits for an order in the slot, which is memory shared with the agent. run_attempt() then prepares
 * the workspace and the inputs, starts and watches the command, stores its files, and reports the end in the slot. */
#include "cli/jobs/runner/runner.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/jobs/runner/grant.h"
#include "cli/jobs/runner/instance.h"
#include "cli/jobs/runner/log_writer.h"
#include "cli/jobs/polled.h"
#include "cli/jobs/runner/slot.h"
#include "cli/jobs/runner/stdin_feeder.h"
#include "cli/jobs/runner/task_files.h"
#include "cli/proc/process.h"
#include "cli/term/format.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define SPOOL_BYTES ((uint64_t)64 << 20)
#define BATCH_SEGMENT_BYTES ((size_t)960 * 1024)
#define SERVICE_SEGMENT_BYTES ((size_t)224 * 1024)
#define ATTACHED_LOG_DELAY_MS 20
#define LOG_DELAY_MS 1000
#define LOG_FLUSH_TIMEOUT_MS 30000
#define PIPE_READS_MAX 64     /* after the command's end; another job of the same user could keep writing */
#define FENCE_TERM_DIVISOR 10 /* the signals come this fraction of the lease's time before its end */
#define FENCE_KILL_DIVISOR 50
#define CHECK_DIVISOR 10  /* the runner checks the deadline and its agent after this fraction of the lease, */
#define CHECK_MS_MAX 1000 /* or after this time */
#define REVOKE_RETRY_MS 5000
#define CPU_WEIGHT_MAX 10000
#define MILLI_PER_WEIGHT 10 /* one CPU gets the kernel's default weight, 100 */
#define SERVICE_WEIGHT_FACTOR 10

enum { READ_END, WRITE_END };

struct runner {
    /* These last for all its attempts. */
    struct slot *slot;
    struct site site;
    struct shoal *shoal;
    int stop_fd;
    uint64_t alone_since_ms; /* when it first found no agent; 0 while there is one */
    bool is_orphaned, has_leftovers;
    struct workspace workspace;
    struct launch launch;
    struct supervisor supervisor;

    const struct shoal_attempt *attempt; /* the agent may overwrite it once its end is reported */
    const struct shoal_job_spec *spec;
    struct job_settings settings;
    struct task_files files;
    char log_folder[SHOAL_NAME_MAX + 1];
    struct job_log log;
    struct stdin_feeder feeder;
    struct job_instance instance;
    int output_fds[2]; /* standard output and error; -1 after their end */
    struct supervisor_deadline deadline;
    uint64_t timeout_at_ms, signalled_ms; /* the latter is 0 until the stop signal is sent */
    struct slot_end end;
};

static void wake_agent(void) {
    (void)(write(RUNNER_REPORTS_FD, "", 1) == 1); /* the next agent reads the slot anyway */
}

static int check_interval_ms(const struct runner *r) {
    return (int)earlier_ms(r->site.ttl_ms / CHECK_DIVISOR, CHECK_MS_MAX);
}

/* Whether the runner has given up on its agent, which is final. It waits one lease time for the next agent to adopt it,
 * unless it has never had an attempt and so is of no use to that agent. */
static bool is_orphaned(struct runner *r) {
    /* No events are requested, so poll reports only the error of a FIFO that has lost its reader, the agent. */
    struct pollfd reader = {.fd = RUNNER_REPORTS_FD};
    if (poll(&reader, 1, 0) <= 0) {
        r->alone_since_ms = 0;
    } else {
        if (!r->alone_since_ms) {
            r->alone_since_ms = shoal_now_ms();
        }
        r->is_orphaned |= r->slot->assigned == 0 || shoal_now_ms() >= r->alone_since_ms + r->site.ttl_ms;
    }
    return r->is_orphaned;
}

static bool has_outputs(const struct runner *r) {
    return r->spec->outputs && r->spec->outputs[0];
}

static bool must_stop(struct runner *r) {
    return r->slot->stop_reason != 0 || is_orphaned(r);
}

/* Marks the attempt as failed. Only the first message is kept, because later failures may be its consequences. */
static void fail(struct runner *r, const char *message) {
    if (!r->end.result.failed) {
        (void)job_fail(r->end.message, "%s", message);
    }
    r->end.result.failed = true;
}

/* ---- before the command ------------------------------------------------------------------------------------------ */

/* A service waits for requests, and must then run at once, however many tasks of a list keep the processors busy. */
static struct cgroup_limits limits_of(const struct runner *r) {
    const uint64_t share = MAX(r->spec->cpu_milli / MILLI_PER_WEIGHT, 1);
    const uint64_t weight = r->spec->kind == SHOAL_SERVICE ? share * SERVICE_WEIGHT_FACTOR : share;
    return (struct cgroup_limits){.memory_bytes = r->spec->memory_bytes,
                                  .pids = r->settings.pids,
                                  .cpu_weight = r->site.controllers.cpu ? earlier_ms(weight, CPU_WEIGHT_MAX) : 0};
}

static bool prepare_launch(struct runner *r, char message[JOB_MESSAGE_SIZE]) {
    if (must_stop(r)) {
        return false;
    }
    if (!launch_prepare(&r->launch, &r->workspace, r->attempt, &r->settings, message)) {
        return false;
    }
    if (!task_files_fetch(&r->files, message)) {
        return false;
    }

    if (r->attempt->state_from) {
        if (!task_files_restore_state(&r->files, message)) {
            return false;
        }
    }
    if (r->settings.grant_count == 0) {
        return true;
    }
    return grant_issue(r->shoal, &r->workspace, r->attempt, &r->settings, message);
}

/* Sets up the workspace, the inputs and the credentials. A stop interrupts the downloads. After a failure, `permanent`
 * blames the job and `is_fault` blames this machine. */
static bool prepare(struct runner *r, char message[JOB_MESSAGE_SIZE]) {
    const struct shoal_attempt *attempt = r->attempt;
    if (!job_settings_parse(r->spec, &r->settings, message)) {
        r->end.result.permanent = true;
        return false;
    }

    const struct cgroup_limits limits = limits_of(r);
    if (r->has_leftovers) {
        return job_fail(message, "cannot remove the files of the previous task");
    }
    if (!site_has_space(&r->site, message)) {
        r->end.is_fault = true;
        return false;
    }
    if (!workspace_fill(&r->workspace, &limits, message)) {
        r->end.is_fault = true;
        return false;
    }

    r->files = (struct task_files){.shoal = r->shoal, .attempt = attempt, .launch = &r->launch};
    CHECK(shoal_set_interrupt(r->shoal, r->stop_fd) == 0);
    const bool prepared = prepare_launch(r, message);
    CHECK(shoal_set_interrupt(r->shoal, -1) == 0);
    r->end.result.permanent = r->files.permanent;
    r->end.is_fault = r->launch.lacks_namespaces;
    if (must_stop(r)) {
        return job_fail(message, "stopped before the start");
    }
    return prepared;
}

/* Returns when the supervisor must signal the command by itself. A fenced command must be dead before the lease ends,
 * because another agent may then start the task. A stop with a shortened grace period also advances the kill. */
static struct supervisor_deadline deadline_of(const struct runner *r) {
    const struct slot *slot = r->slot;
    const uint64_t lease_ms = slot->deadline_at_ms;
    struct supervisor_deadline deadline = {SUPERVISOR_NEVER, SUPERVISOR_NEVER};
    if (r->attempt->fenced) {
        deadline.term_ms = lease_ms - earlier_ms(lease_ms, r->site.ttl_ms / FENCE_TERM_DIVISOR);
        deadline.kill_ms = lease_ms - earlier_ms(lease_ms, r->site.ttl_ms / FENCE_KILL_DIVISOR);
    }
    if (r->signalled_ms != 0 && slot->stop_reason != 0 && slot->grace_ms < r->spec->grace_ms) {
        deadline.kill_ms = earlier_ms(deadline.kill_ms, r->signalled_ms + slot->grace_ms);
    }
    return deadline;
}

/* The pipe belongs to the job's user, who could not open /dev/stdout otherwise. Only the runner's end is non-blocking.
 */
static bool open_pipe(const struct runner *r, int own_end, int *ret_own, int *ret_job) {
    int ends[2];
    account_enter(&r->site.account);
    const int rc = pipe2(ends, O_CLOEXEC);
    account_leave(&r->site.account);
    if (rc != 0) {
        return false;
    }
    *ret_own = ends[own_end];
    *ret_job = ends[1 - own_end];
    return fcntl(*ret_own, F_SETFL, O_NONBLOCK) == 0;
}

/* How long processes may outlive the command. Unless they may be writing outputs, they must not cause a timeout. */
static uint64_t linger_ms(const struct runner *r) {
    if (r->spec->kind == SHOAL_SERVICE || (r->settings.timeout_ms != 0 && !has_outputs(r))) {
        return 0;
    }
    return r->spec->grace_ms;
}

/* Returns false with errno. The caller closes the descriptors, also after a failure. */
static bool open_streams(struct runner *r, int stdio[3], int *ret_input) {
    if (r->settings.stdin_nonce) {
        if (!open_pipe(r, WRITE_END, ret_input, &stdio[0])) {
            return false;
        }
    } else {
        stdio[0] = open("/dev/null", O_RDONLY | O_CLOEXEC);
        if (stdio[0] < 0) {
            return false;
        }
    }
    if (!open_pipe(r, READ_END, &r->output_fds[0], &stdio[1])) {
        return false;
    }
    return open_pipe(r, READ_END, &r->output_fds[1], &stdio[2]);
}

static bool start_command(struct runner *r, char message[JOB_MESSAGE_SIZE]) {
    struct supervisor_params params = {.stdio = {-1, -1, -1},
                                       .deadline = deadline_of(r),
                                       .grace_ms = r->spec->grace_ms,
                                       .background = SUPERVISOR_KILL,
                                       .linger_ms = linger_ms(r),
                                       .in_series = r->spec->item_count > 0,
                                       .stop_signal = r->settings.stop_signal};
    int input = -1;
    bool started;

    if (open_streams(r, params.stdio, &input)) {
        started = launch_start(&r->launch, r->spec->command, params, r->output_fds[1], &r->supervisor, message);
    } else {
        started = job_fail(message, "cannot create a pipe: %s", strerror(errno));
    }
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        (void)close(params.stdio[fd]);
    }

    r->end.is_fault = !started && r->supervisor.result.status == 0;
    r->deadline = params.deadline;
    if (r->settings.timeout_ms) {
        r->timeout_at_ms = shoal_now_ms() + r->settings.timeout_ms;
    } else {
        r->timeout_at_ms = SHOAL_FOREVER;
    }
    stdin_feeder_init(&r->feeder, r->shoal, r->attempt, r->settings.stdin_nonce, input);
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
    const struct slot *slot = r->slot;
    check_limits(r);
    if (must_stop(r) || r->end.result.failed) {
        instance_leave(&r->instance);
    }
    const uint64_t due_ms = instance_step(&r->instance);
    const bool is_immediate = slot->stop_reason != 0 && slot->grace_ms == 0;
    if (r->signalled_ms == 0 && (instance_has_left(&r->instance) || is_immediate)) {
        r->signalled_ms = shoal_now_ms();
        supervisor_signal(&r->supervisor, SIGTERM, false);
    }

    const struct supervisor_deadline deadline = deadline_of(r);
    if (deadline.term_ms != r->deadline.term_ms || deadline.kill_ms != r->deadline.kill_ms) {
        r->deadline = deadline;
        supervisor_set_deadline(&r->supervisor, deadline);
    }
    if (r->instance.leaving) {
        return due_ms;
    }
    if (r->instance.hopeless) {
        return 0;
    }
    return earlier_ms(due_ms, r->timeout_at_ms);
}

static uint64_t step(struct runner *r) {
    (void)shoal_run(r->shoal, 0);
    const uint64_t input_ms = stdin_feeder_step(&r->feeder);
    const uint64_t log_ms = job_log_step(&r->log);
    const uint64_t due_ms = earlier_ms(log_ms, input_ms);
    const uint64_t stop_ms = step_stop(r);
    const bool health_has_changed =
        r->instance.ready != r->slot->ready || strcmp(r->instance.reason, r->slot->health) != 0;
    if (r->spec->kind == SHOAL_SERVICE && health_has_changed) {
        memcpy(r->slot->health, r->instance.reason, sizeof(r->slot->health));
        r->slot->ready = r->instance.ready;
        wake_agent();
    }
    return earlier_ms(earlier_ms(due_ms, stop_ms), shoal_now_ms() + (uint64_t)check_interval_ms(r));
}

/* Returns whether it has read something. */
static bool read_output(struct runner *r, int index) {
    int *fd = &r->output_fds[index];
    if (*fd < 0) {
        return false;
    }
    const ssize_t size = job_log_read(&r->log, index == 0 ? LOG_STDOUT : LOG_STDERR, *fd);
    if (size == 0) {
        close(*fd);
        *fd = -1;
    }
    return size > 0;
}

static void watch_command(struct runner *r) {
    enum { SUPERVISOR, STOP, OUTPUT, ERROR, INPUT, SWARM, INSTANCE, COUNT = INSTANCE + INSTANCE_FDS };
    for (;;) {
        const uint64_t due_ms = step(r);
        const bool reads = !job_log_is_busy(&r->log);
        struct pollfd fds[COUNT] = {[SUPERVISOR] = {.fd = r->supervisor.fd, .events = POLLIN},
                                    [STOP] = {.fd = r->stop_fd, .events = POLLIN},
                                    [OUTPUT] = {.fd = reads ? r->output_fds[0] : -1, .events = POLLIN},
                                    [ERROR] = {.fd = reads ? r->output_fds[1] : -1, .events = POLLIN},
                                    [INPUT] = {.fd = stdin_feeder_fd(&r->feeder), .events = POLLOUT},
                                    [SWARM] = {.fd = shoal_fd(r->shoal), .events = POLLIN}};
        instance_poll_fds(&r->instance, &fds[INSTANCE]);
        (void)poll(fds, COUNT, polled_timeout(r->shoal, due_ms));
        if (fds[SUPERVISOR].revents) {
            return;
        }

        if (fds[STOP].revents) {
            (void)slot_drain(r->stop_fd);
        }
        for (int i = OUTPUT; i <= ERROR; i++) {
            if (fds[i].revents && !job_log_is_busy(&r->log)) {
                (void)read_output(r, i - OUTPUT);
            }
        }
    }
}

/* ---- after the command ------------------------------------------------------------------------------------------- */

static void take_result(struct runner *r) {
    char message[JOB_MESSAGE_SIZE], size[FORMAT_SIZE_MAX];
    struct shoal_attempt_result *result = &r->end.result;

    supervisor_wait(&r->supervisor);
    const struct supervisor_result *outcome = &r->supervisor.result;
    result->exit_status = WIFEXITED(outcome->status) ? WEXITSTATUS(outcome->status) : -1;
    result->signal = WIFSIGNALED(outcome->status) ? WTERMSIG(outcome->status) : 0;
    result->unsignalled = r->signalled_ms == 0 && !outcome->cut_short;
    r->end.out_of_memory = cgroup_was_out_of_memory(r->workspace.cgroup);
    if (r->end.out_of_memory) {
        format_size(r->spec->memory_bytes, size);
        if (r->spec->memory_bytes) {
            (void)job_fail(message, "out of memory: the job exceeded its limit of %s", size);
        } else {
            (void)job_fail(message, "out of memory: the kernel killed a process of the job");
        }
        fail(r, message);
    } else if (outcome->start_error != 0) {
        (void)job_fail(message, "cannot start a process: %s", strerror(outcome->start_error));
        fail(r, message);
        result->not_started = r->end.is_fault = true;
        result->exit_status = -1;
    } else if (outcome->cut_short && r->signalled_ms == 0) {
        result->lost = shoal_now_ms() >= r->deadline.term_ms;
        fail(r,
             result->lost ? "killed: the agent could not renew its lease in time" : "killed: the supervisor has died");
    } else if (outcome->killed && result->unsignalled && outcome->status == 0 && has_outputs(r)) {
        fail(r, "the outputs may be incomplete: processes outlived the command by the grace period, and were killed; "
                "wait for them, or raise --grace");
    }
}

static void finish_streams(struct runner *r) {
    stdin_feeder_release(&r->feeder);
    instance_leave(&r->instance);
    while (r->instance.registration && !instance_has_left(&r->instance)) {
        (void)instance_step(&r->instance);
        if (r->instance.registration) {
            (void)shoal_run(r->shoal, LOG_DELAY_MS);
        }
    }
    instance_release(&r->instance);
    for (int index = 0; index < 2; index++) {
        for (int reads = 0; reads < PIPE_READS_MAX; reads++) {
            if (job_log_is_busy(&r->log)) {
                (void)job_log_flush(&r->log, LOG_FLUSH_TIMEOUT_MS);
            }
            if (!read_output(r, index)) {
                break;
            }
        }
    }
}

static bool lease_is_overdue(const struct runner *r) {
    return shoal_now_ms() >= r->slot->deadline_at_ms;
}

/* Uploads the outputs. An outage of the swarm must not fail a command that has succeeded, so a failure while the lease
 * is overdue is retried after the next renewal. */
static bool collect_outputs(struct runner *r, char message[JOB_MESSAGE_SIZE]) {
    while (!task_files_collect(&r->files, message)) {
        if (r->files.permanent || !lease_is_overdue(r)) {
            r->end.result.permanent = r->files.permanent;
            return false;
        }
        while (lease_is_overdue(r)) {
            if (must_stop(r)) {
                r->end.result.lost = true;
                return false;
            }
            (void)poll(NULL, 0, check_interval_ms(r));
        }
    }
    return true;
}

static void store_files(struct runner *r) {
    struct shoal_attempt_result *result = &r->end.result;
    const int reason = r->slot->stop_reason;
    const bool may_commit = !is_orphaned(r) && reason != SHOAL_STOP_LOST && !result->not_started;
    char message[JOB_MESSAGE_SIZE];

    if (may_commit && r->spec->movable && r->attempt->state_to) {
        result->state_stored = task_files_store_state(&r->files, message);
        if (!result->state_stored) {
            fail(r, message);
        }
    }
    if (!result->failed && result->unsignalled && result->exit_status == 0) {
        result->lost = !may_commit && has_outputs(r);
        bool collected = false;
        if (!result->lost) {
            collected = collect_outputs(r, message);
        }
        if (!collected) { /* the lease may also have ended during the upload */
            fail(r, result->lost ? "the agent has lost its lease" : message);
        }
    }
    if (!job_log_flush(&r->log, LOG_FLUSH_TIMEOUT_MS)) {
        site_log("warning", "job %s: the end of its output was not stored: %s", r->spec->name,
                 shoal_status_text(r->log.status ? r->log.status : SHOAL_ERR_TIMEOUT));
    }
    result->log_size = r->log.size_bytes;
}

static void run_command(struct runner *r) {
    (void)snprintf(r->log_folder, sizeof(r->log_folder), "%slog/", r->attempt->files);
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

/* ---- one attempt after another ----------------------------------------------------------------------------------- */

static void begin_attempt(struct runner *r) {
    (void)slot_drain(r->stop_fd);
    r->end = (struct slot_end){.result = {.size = sizeof(r->end.result), .exit_status = -1}};
    r->supervisor.result = (struct supervisor_result){0};
    r->output_fds[0] = r->output_fds[1] = -1;
    r->signalled_ms = 0;
}

static bool start_attempt(struct runner *r, char message[JOB_MESSAGE_SIZE]) {
    if (!r->shoal) {
        const int rc = site_connect(&r->site, &r->shoal);
        if (rc != 0) {
            r->end.is_fault = true;
            return job_fail(message, "%s", shoal_error());
        }
    }
    if (!prepare(r, message)) {
        return false;
    }
    return start_command(r, message);
}

static void report_end(const struct runner *r) {
    r->slot->end = r->end;
    r->slot->ended++;
    wake_agent();
}

static void run_attempt(struct runner *r) {
    char message[JOB_MESSAGE_SIZE] = "";
    begin_attempt(r);
    r->attempt = slot_get_attempt(r->slot);
    r->spec = r->attempt->spec;

    if (start_attempt(r, message)) {
        run_command(r);
    } else {
        fail(r, message);
        r->end.result.not_started = true;
        if (r->supervisor.result.status != 0) {
            r->end.result.exit_status = process_exit_code(r->supervisor.result.status);
        } else {
            r->end.result.exit_status = -1;
        }
        r->end.result.unsignalled = !must_stop(r);
    }
    sys_close(r->output_fds[0]);
    sys_close(r->output_fds[1]);

    /* The specification is read now, because the agent may overwrite it after report_end. */
    const bool limits_memory = r->spec->memory_bytes != 0;
    r->end.result.lost |= r->is_orphaned && !r->end.result.unsignalled;
    const bool revoked = grant_revoke(r->shoal, &r->workspace);
    const bool reusable = revoked && r->supervisor.next && !r->end.result.failed;
    r->slot->reusable = reusable && !r->is_orphaned;
    report_end(r);
    r->has_leftovers = !workspace_clear(&r->workspace);
    /* This task's page cache and shared memory would count against the next task's limit, so that gets a new cgroup. */
    if (limits_memory) {
        cgroup_remove(r->workspace.cgroup);
    }
}

static void clean_up_dead_runner(struct runner *r) {
    workspace_reclaim(&r->workspace);
    if (r->slot->assigned != 0) {
        begin_attempt(r);
        fail(r, "the agent's process for this attempt has died; see the agent's log");
        report_end(r);
    }
}

/* Returns false if the runner is to exit. */
static bool await_attempt(struct runner *r) {
    while (r->slot->ended == r->slot->assigned) {
        if (r->slot->retires || is_orphaned(r)) {
            return false;
        }
        (void)poll(&(struct pollfd){.fd = RUNNER_ORDERS_FD, .events = POLLIN}, 1, check_interval_ms(r));
        (void)slot_drain(RUNNER_ORDERS_FD);
    }
    return true;
}

/* The workspace stays for the next agent if a result may be uncommitted, or if a client cannot be revoked. */
static _Noreturn void finish(struct runner *r) {
    supervisor_end_series(&r->supervisor);
    launch_release(&r->launch);
    if (!r->shoal) {
        (void)site_connect(&r->site, &r->shoal);
    }
    bool revoked = grant_revoke(r->shoal, &r->workspace);
    while (!revoked && !is_orphaned(r)) {
        (void)poll(NULL, 0, REVOKE_RETRY_MS);
        revoked = grant_revoke(r->shoal, &r->workspace);
    }

    shoal_close(r->shoal);
    const bool was_never_used = r->slot->assigned == 0 && !r->slot->replaces;
    if (revoked && (r->slot->retires || was_never_used)) {
        workspace_remove(&r->workspace);
    }
    cli_logs_close();
    _exit(0);
}

void runner_main(const char *name, const char *number) {
    struct runner r = {.slot = slot_attach((int)strtol(number, NULL, 10), name)};
    if (!r.slot) {
        /* The agent has died just after creating this runner. Without the link, the next agent knows that nothing was
         * started here. */
        (void)unlinkat(RUNNER_WORKSPACE_FD, SLOT_LINK, 0);
        cli_error("agent: only an agent can start a runner");
        _exit(CLI_USAGE);
    }

    (void)prctl(PR_SET_NAME, "shoal-runner");
    process_close_from(RUNNER_FDS_END, -1, -1);
    r.site = *slot_get_site(r.slot);
    r.site.dir_fd = -1;
    r.site.attempts_fd = openat(RUNNER_WORKSPACE_FD, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    r.stop_fd = openat(RUNNER_WORKSPACE_FD, SLOT_STOP, O_RDWR | O_NONBLOCK | O_CLOEXEC);
    CHECK(r.site.attempts_fd >= 0);
    CHECK(r.stop_fd >= 0);
    CHECK(signal(SIGPIPE, SIG_IGN) != SIG_ERR);
    cli_logs_open();
    workspace_init(&r.workspace, &r.site, name);
    r.workspace.fd = RUNNER_WORKSPACE_FD;
    if (r.slot->replaces) {
        clean_up_dead_runner(&r);
    }

    while (await_attempt(&r)) {
        run_attempt(&r);
    }
    finish(&r);
}
