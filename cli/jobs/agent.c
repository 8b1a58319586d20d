#include "cli/jobs/agent.h"

#include <bsd/sys/queue.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/jobs/agent_metrics.h"
#include "cli/jobs/marks.h"
#include "cli/jobs/polled.h"
#include "cli/jobs/runner.h"
#include "cli/jobs/site_setup.h"
#include "cli/jobs/trust.h"
#include "cli/proc/notify.h"
#include "cli/term/connect.h"
#include "crypto/check.h"
#include "node/system/system.h"

#define METRICS_INTERVAL_MS 1000
#define REPLACE_RETRY_MS 1000
#define CLEANUP_WAIT_MS 10000 /* for the runners, after the agent has left */

struct agent_child {
    struct shoal_attempt *attempt; /* NULL once its end is reported */
    struct runner_orders *orders;
    pid_t pid;              /* a child that is not yet reaped, so the number cannot be stale; or 0 */
    int fd;                 /* its reports, or -1 */
    uint64_t replace_at_ms; /* without a process: when to start the one that ends the attempt */
    LIST_ENTRY(agent_child) link;
};

struct agent {
    const struct agent_options *options;
    struct site site;
    struct site_offer offer;
    struct marks marks;
    struct shoal *shoal;
    struct shoal_op *membership;
    int signal_fd;
    LIST_HEAD(, agent_child) children;
    size_t child_count;
    uint64_t deadline_at_ms;
    uint64_t exit_at_ms; /* SHOAL_FOREVER until the agent has left */
    int exit_code;
    bool leaving;
    struct agent_metrics metrics, metrics_written;
    uint64_t metrics_at_ms;
};

/* ---- runners ----------------------------------------------------------------------------------------------------- */

/* Returns 0 or an errno. */
static int spawn(const struct agent *a, struct agent_child *c, bool replace) {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return errno;
    }
    const struct runner_params params = {
        .site = &a->site, .attempt = c->attempt, .orders = c->orders, .report_fd = ends[1], .agent = getpid()};
    const pid_t pid = fork();
    const int error = pid < 0 ? errno : 0;
    if (pid == 0) {
        (replace ? runner_replace : runner_run)(&params);
    }
    close(ends[1]);
    if (pid < 0) {
        close(ends[0]);
    } else {
        c->pid = pid;
        c->fd = ends[0];
    }
    return error;
}

static void child_free(struct agent *a, struct agent_child *c) {
    LIST_REMOVE(c, link);
    a->child_count--;
    CHECK(munmap(c->orders, sizeof(*c->orders)) == 0);
    sys_close(c->fd);
    free(c);
}

static void signal_child(const struct agent_child *c, int number) {
    if (c->pid > 0) {
        (void)kill(c->pid, number);
    }
}

static void end_attempt(struct agent *a, struct shoal_attempt *attempt, const struct runner_report *report) {
    struct shoal_attempt_result result = report->result;
    struct agent_metrics *m = &a->metrics;
    const bool succeeded = !result.failed && result.unsignalled && result.exit_status == 0;
    const bool stopped = !result.unsignalled && (!result.failed || result.not_started);
    result.size = sizeof(result);
    result.message = report->message;
    m->attempts_running--;
    m->attempts_succeeded_total += succeeded;
    m->attempts_stopped_total += stopped;
    m->attempts_failed_total += !succeeded && !stopped;
    m->start_failures_total += result.not_started && !stopped;
    m->out_of_memory_total += report->out_of_memory;
    m->log_bytes_total += result.log_size;
    if (result.failed && !stopped) {
        site_log("warning", "job %s, task %" PRIu64 ": %s", attempt->spec->name, attempt->task, report->message);
    }
    (void)shoal_attempt_ended(a->membership, attempt, &result);
}

static void start_attempt(struct agent *a, struct shoal_attempt *attempt) {
    struct runner_report failure = {
        .result = {.exit_status = -1, .failed = true, .not_started = true, .unsignalled = true}};
    struct agent_child *c = calloc(1, sizeof(*c));
    struct runner_orders *orders =
        mmap(NULL, sizeof(*orders), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(c && orders != MAP_FAILED);
    *c = (struct agent_child){.attempt = attempt, .orders = orders, .fd = -1};
    orders->deadline_at_ms = a->deadline_at_ms;
    LIST_INSERT_HEAD(&a->children, c, link);
    a->child_count++;
    a->metrics.attempts_running++;
    a->metrics.attempts_started_total++;
    int error = marks_sync(&a->marks);
    if (error != 0) {
        (void)job_fail(failure.message, "cannot write %s/%s: %s", a->site.dir, a->marks.name, strerror(error));
    } else if ((error = spawn(a, c, false)) != 0) {
        (void)job_fail(failure.message, "cannot start a process: %s", strerror(error));
    }
    if (error != 0) {
        child_free(a, c);
        end_attempt(a, attempt, &failure);
        return;
    }
    attempt->user = c;
    if (attempt->item[0] == '\0') { /* a long task list would flood the log */
        site_log("info", "job %s, task %" PRIu64 ": starting %s, signed by the key %02x%02x%02x%02x",
                 attempt->spec->name, attempt->task, attempt->spec->command[0], attempt->key.bytes[0],
                 attempt->key.bytes[1], attempt->key.bytes[2], attempt->key.bytes[3]);
    }
}

static void stop_attempt(const struct shoal_agent_event *e) {
    const struct agent_child *c = e->attempt->user;
    site_log("info", "job %s, task %" PRIu64 ": stopping: %s", e->attempt->spec->name, e->attempt->task,
             shoal_stop_reason_text(e->reason));
    c->orders->grace_ms = e->grace_ms;
    c->orders->stop_reason = e->reason;
    signal_child(c, RUNNER_SIGNAL_STOP);
}

static void child_exited(struct agent *a, struct agent_child *c) {
    int status = 0;
    (void)waitpid(c->pid, &status, 0);
    if (!c->attempt) {
        child_free(a, c);
        return;
    }
    site_log("error", "job %s, task %" PRIu64 ": its runner has died with status %d", c->attempt->spec->name,
             c->attempt->task, WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
    close(c->fd);
    c->fd = -1;
    c->pid = 0;
}

static void read_report(struct agent *a, struct agent_child *c) {
    struct runner_report report;
    if (recv(c->fd, &report, sizeof(report), 0) != (ssize_t)sizeof(report)) {
        child_exited(a, c);
    } else if (c->attempt && report.kind == RUNNER_ENDED) {
        end_attempt(a, c->attempt, &report);
        c->attempt = NULL;
    } else if (c->attempt) {
        (void)shoal_attempt_ready(a->membership, c->attempt, report.kind == RUNNER_READY);
    }
}

static uint64_t replace_dead_runners(const struct agent *a) {
    uint64_t due_ms = SHOAL_FOREVER;
    struct agent_child *c;
    LIST_FOREACH(c, &a->children, link) {
        if (c->pid == 0 && shoal_now_ms() >= c->replace_at_ms) {
            c->replace_at_ms = shoal_now_ms() + REPLACE_RETRY_MS;
            (void)spawn(a, c, true);
        }
        due_ms = c->pid == 0 ? earlier_ms(due_ms, c->replace_at_ms) : due_ms;
    }
    return due_ms;
}

/* ---- the library's events ---------------------------------------------------------------------------------------- */

static void move_deadline(struct agent *a, uint64_t deadline_at_ms) {
    const struct agent_child *c;
    a->deadline_at_ms = deadline_at_ms;
    LIST_FOREACH(c, &a->children, link) {
        c->orders->deadline_at_ms = deadline_at_ms;
        if (c->attempt && c->attempt->fenced) {
            signal_child(c, RUNNER_SIGNAL_DEADLINE);
        }
    }
}

static void joined(struct agent *a) {
    if (a->metrics.joins_total++ > 0) {
        site_log("info", "registered again in the pool %s", a->options->pool);
        return;
    }
    printf("ready: agent %s in pool %s at %s, user %s\n", a->site.name, a->options->pool, a->site.host,
           a->site.account.name);
    (void)fflush(stdout);
    notify("READY=1");
}

static void handle_event(struct agent *a, const struct shoal_agent_event *e) {
    if (e->kind == SHOAL_AGENT_START) {
        start_attempt(a, e->attempt);
    } else if (e->kind == SHOAL_AGENT_STOP) {
        stop_attempt(e);
    } else if (e->kind == SHOAL_AGENT_DEADLINE) {
        move_deadline(a, e->deadline_at_ms);
    } else if (e->kind == SHOAL_AGENT_SAVE) {
        marks_change(&a->marks, e->bytes, e->size, e->replace);
    } else if (e->kind == SHOAL_AGENT_JOINED) {
        joined(a);
    } else if (e->kind == SHOAL_AGENT_NOTICE) {
        a->metrics.notices_total++;
        site_log("warning", "%s", e->message);
    }
}

static void take_events(struct agent *a) {
    const struct shoal_agent_event *e;
    struct agent_child *c;
    int rc;
    (void)shoal_run(a->shoal, 0);
    while ((rc = shoal_agent_next(a->membership, &e)) == 0) {
        handle_event(a, e);
    }
    if (a->marks.durable_size != a->marks.content.size && a->marks.content.size > 0) {
        (void)marks_sync(&a->marks); /* the next start reports a failure */
    }
    if (rc != SHOAL_PENDING && a->exit_at_ms == SHOAL_FOREVER) {
        a->exit_code = cli_report(a->membership, rc);
        a->exit_at_ms = rc == SHOAL_DONE ? shoal_now_ms() + CLEANUP_WAIT_MS : 0;
        LIST_FOREACH(c, &a->children, link) {
            c->attempt = NULL;
        }
    }
}

/* ---- the loop ---------------------------------------------------------------------------------------------------- */

static void reload_trust(const struct agent *a) {
    struct trust trust;
    const char *path = a->options->trust;
    const bool loaded = site_may_trust(&a->site.account, path) && trust_load(path, true, &trust);
    const int rc = loaded ? shoal_agent_trust(a->membership, trust.keys, trust.count) : SHOAL_ERR_INVALID;
    if (rc == 0) {
        site_log("info", "reloaded the trust file %s: %zu %s", path, trust.count, trust.count == 1 ? "key" : "keys");
    } else {
        site_log("warning", "keeping the old trusted keys: %s",
                 loaded ? shoal_status_text(rc) : "the file is unusable");
    }
}

static void take_signal(struct agent *a) {
    struct signalfd_siginfo taken;
    if (read(a->signal_fd, &taken, sizeof(taken)) <= 0) {
        return;
    }
    if (taken.ssi_signo == SIGHUP) {
        reload_trust(a);
        return;
    }
    site_log("info",
             a->leaving ? "stopping all attempts" : "leaving the pool; a second signal stops all attempts at once");
    notify("STOPPING=1");
    (void)shoal_agent_leave(a->membership, a->leaving ? 0 : a->options->drain_ms);
    a->leaving = true;
}

static uint64_t write_metrics(struct agent *a) {
    if (memcmp(&a->metrics, &a->metrics_written, sizeof(a->metrics)) == 0) {
        return SHOAL_FOREVER;
    }
    if (shoal_now_ms() < a->metrics_at_ms) {
        return a->metrics_at_ms;
    }
    a->metrics_written = a->metrics;
    a->metrics_at_ms = shoal_now_ms() + METRICS_INTERVAL_MS;
    const int error = agent_metrics_write(&a->metrics, a->site.dir_fd, a->options->pool, a->site.name);
    if (error != 0) {
        site_log("warning", "cannot write %s/" AGENT_METRICS_FILE ": %s", a->site.dir, strerror(error));
    }
    return SHOAL_FOREVER;
}

static void wait_once(struct agent *a, uint64_t due_ms) {
    enum { SWARM, SIGNALS, CHILDREN };
    struct pollfd *fds = calloc(CHILDREN + a->child_count, sizeof(*fds));
    struct agent_child *c, *next;
    size_t count = CHILDREN;
    CHECK(fds);
    fds[SWARM] = (struct pollfd){.fd = shoal_fd(a->shoal), .events = POLLIN};
    fds[SIGNALS] = (struct pollfd){.fd = a->signal_fd, .events = POLLIN};
    LIST_FOREACH(c, &a->children, link) {
        fds[count++] = (struct pollfd){.fd = c->fd, .events = POLLIN};
    }
    (void)poll(fds, count, polled_timeout(a->shoal, due_ms));
    count = CHILDREN;
    LIST_FOREACH_SAFE(c, &a->children, link, next) {
        if (fds[count++].revents) {
            read_report(a, c);
        }
    }
    if (fds[SIGNALS].revents) {
        take_signal(a);
    }
    free(fds);
}

static void serve(struct agent *a) {
    for (take_events(a); a->exit_at_ms == SHOAL_FOREVER || (a->child_count > 0 && shoal_now_ms() < a->exit_at_ms);
         take_events(a)) {
        const uint64_t due_ms = a->exit_at_ms == SHOAL_FOREVER ? replace_dead_runners(a) : a->exit_at_ms;
        wait_once(a, earlier_ms(due_ms, write_metrics(a)));
    }
    a->metrics_at_ms = 0;
    (void)write_metrics(a);
    while (!LIST_EMPTY(&a->children)) {
        child_free(a, LIST_FIRST(&a->children));
    }
}

/* Runners inherit the mask, so a signal that is sent right after the fork waits for them. */
static int take_over_signals(void) {
    sigset_t set;
    CHECK(sigemptyset(&set) == 0 && sigaddset(&set, SIGTERM) == 0 && sigaddset(&set, SIGINT) == 0);
    CHECK(sigaddset(&set, SIGHUP) == 0);
    const int fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    CHECK(fd >= 0 && sigaddset(&set, RUNNER_SIGNAL_DEADLINE) == 0 && sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    CHECK(signal(SIGPIPE, SIG_IGN) != SIG_ERR);
    return fd;
}

static int join(struct agent *a, const struct trust *trust) {
    const struct agent_options *o = a->options;
    const int error = marks_load(&a->marks, a->site.dir_fd, o->pool);
    if (error != 0) {
        cli_error("agent: cannot read %s/%s: %s", a->site.dir, a->marks.name, strerror(error));
        return CLI_FAILED;
    }
    const int rc = site_connect(&a->site, &a->shoal);
    if (rc != 0) {
        return cli_report_last(rc);
    }
    a->signal_fd = take_over_signals();
    a->membership = polled(shoal_agent_join(
        a->shoal, o->pool,
        SHOAL_OPTIONS(shoal_agent_options, .name = o->name, .host = a->site.host, .zone = a->offer.zone,
                      .labels = o->labels, .features = a->offer.features, .cpu_milli = o->cpu_milli,
                      .memory_bytes = o->memory_bytes, .trusted = trust->keys, .trusted_count = trust->count,
                      .marks = a->marks.content.bytes, .marks_size = a->marks.content.size, .ttl_ms = o->ttl_ms)));
    serve(a);
    close(a->signal_fd);
    shoal_close(a->shoal);
    return a->exit_code;
}

int agent_serve(const struct agent_options *options) {
    struct agent a = {.options = options, .exit_at_ms = SHOAL_FOREVER};
    struct trust trust;
    if (!trust_load(options->trust, false, &trust)) {
        return CLI_USAGE;
    }
    umask(022); /* jobs must be able to enter their directories */
    CHECK(signal(SIGCHLD, SIG_DFL) != SIG_ERR);
    int exit_code = site_open(&a.site, options, &a.offer);
    if (exit_code == CLI_DONE) {
        exit_code = join(&a, &trust);
    }
    marks_release(&a.marks);
    site_close(&a.site);
    return exit_code;
}
