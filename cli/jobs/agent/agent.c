/* The process of an agent: it turns the library's events into orders for runners, and reports their results. */
#include "cli/jobs/agent/agent.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/jobs/agent/agent_metrics.h"
#include "cli/jobs/agent/lease_record.h"
#include "cli/jobs/agent/marks.h"
#include "cli/jobs/polled.h"
#include "cli/jobs/agent/runners.h"
#include "cli/jobs/agent/site_setup.h"
#include "cli/jobs/trust.h"
#include "cli/lib/shoal_encryption.h"
#include "cli/proc/notify.h"
#include "cli/proc/process.h"
#include "cli/term/connect.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "node/base/backoff.h"
#include "node/system/system.h"

#define METRICS_INTERVAL_MS 1000
#define CLEANUP_WAIT_MS 10000 /* for the runners, after the agent has left */
#define CHECK_INTERVAL_MS 1000
#define PAUSE_MS_MAX 30000
#define EXTEND_INTERVAL_MS 10000
#define EXTEND_TIMEOUT "EXTEND_TIMEOUT_USEC=60000000"

struct agent {
    struct runners runners;
    const struct agent_options *options;
    struct site site;
    struct site_offer offer;
    struct marks marks;
    struct shoal *shoal;
    struct shoal_op *membership;
    uint64_t lease;
    int signal_fd;
    uint64_t exit_at_ms; /* SHOAL_FOREVER until the agent has left */
    int exit_code;
    bool leaving;
    uint64_t extend_at_ms;
    uint64_t check_at_ms, pause_ms; /* the pause follows a fault, and grows until an attempt starts */
    struct agent_metrics metrics, metrics_written;
    uint64_t metrics_at_ms;
};

/* ---- faults of the machine --------------------------------------------------------------------------------------- */

static void set_fault(struct agent *a, const char *reason) {
    if (reason && !a->metrics.broken) {
        site_log("error", "taking no tasks: %s", reason);
    } else if (!reason && a->metrics.broken) {
        lease_record_store(&a->site, a->options->pool, a->lease); /* a full disk may have prevented it */
        site_log("info", "taking tasks again");
    }
    if (reason || a->metrics.broken) {
        (void)shoal_agent_set_fault(a->membership, reason);
    }
    a->metrics.broken = reason != NULL;
}

static bool sync_marks(struct agent *a, char message[JOB_MESSAGE_SIZE]) {
    const int error = marks_sync(&a->marks);
    if (error != 0) {
        return job_fail(message, "cannot write %s/%s: %s", a->site.dir, a->marks.name, strerror(error));
    }
    return true;
}

/* Sets or clears the agent's fault by the state of its disk, and returns when to wake for the next check. Only a broken
 * agent wakes for it. A fault with another cause is cleared too, because only the next start can test that. */
static uint64_t check_disk(struct agent *a) {
    char message[JOB_MESSAGE_SIZE];
    if (shoal_now_ms() >= a->check_at_ms) {
        a->check_at_ms = shoal_now_ms() + CHECK_INTERVAL_MS;
        bool is_usable = site_has_space(&a->site, message);
        if (is_usable) {
            is_usable = sync_marks(a, message);
        }
        set_fault(a, is_usable ? NULL : message);
    }
    return a->metrics.broken ? a->check_at_ms : SHOAL_FOREVER;
}

/* After a start has failed through a fault of this machine, the agent takes no tasks for a pause that doubles. */
static void note_start(struct agent *a, const struct slot_end *end) {
    if (end->is_fault && !a->metrics.broken) {
        a->pause_ms = backoff_next_ms(a->pause_ms, CHECK_INTERVAL_MS, PAUSE_MS_MAX);
        a->check_at_ms = shoal_now_ms() + a->pause_ms;
        set_fault(a, end->message);
    } else if (!end->result.not_started) {
        a->pause_ms = 0;
    }
}

/* ---- attempts ---------------------------------------------------------------------------------------------------- */

static void end_attempt(struct runners *runners, struct shoal_attempt *attempt, const struct slot_end *end) {
    struct agent *a = (struct agent *)runners;
    struct shoal_attempt_result result = end->result;
    struct agent_metrics *metrics = &a->metrics;
    const bool succeeded = !result.failed && result.unsignalled && result.exit_status == 0;
    const bool stopped = result.lost || (!result.unsignalled && (!result.failed || result.not_started));

    result.size = sizeof(result);
    result.message = end->message;
    metrics->attempts_running--;
    if (succeeded) {
        metrics->attempts_succeeded_total++;
    }
    if (stopped) {
        metrics->attempts_stopped_total++;
    }
    if (!succeeded && !stopped) {
        metrics->attempts_failed_total++;
    }
    if (result.not_started && !stopped) {
        metrics->start_failures_total++;
    }
    if (end->out_of_memory) {
        metrics->out_of_memory_total++;
    }

    metrics->log_bytes_total += result.log_size;
    if (result.failed && (!stopped || result.lost)) {
        site_log("warning", "job %s, task %" PRIu64 ": %s", attempt->spec->name, attempt->task, end->message);
    }
    note_start(a, end);
    (void)shoal_attempt_ended(a->membership, attempt, &result);
}

static void start_attempt(struct agent *a, struct shoal_attempt *attempt) {
    struct slot_end failure = {.result = {.exit_status = -1, .failed = true, .not_started = true, .unsignalled = true}};
    a->metrics.attempts_running++;
    a->metrics.attempts_started_total++;
    failure.is_fault = !sync_marks(a, failure.message);
    if (failure.is_fault) {
        end_attempt(&a->runners, attempt, &failure);
        return;
    }

    if (!runners_start(&a->runners, attempt, &failure)) {
        end_attempt(&a->runners, attempt, &failure);
    } else if (attempt->item[0] == '\0') { /* a long task list would flood the log */
        site_log("info", "job %s, task %" PRIu64 ": starting %s, signed by the key %02x%02x%02x%02x",
                 attempt->spec->name, attempt->task, attempt->spec->command[0], attempt->key.bytes[0],
                 attempt->key.bytes[1], attempt->key.bytes[2], attempt->key.bytes[3]);
    }
}

static void stop_attempt(const struct shoal_agent_event *event) {
    site_log("info", "job %s, task %" PRIu64 ": stopping: %s", event->attempt->spec->name, event->attempt->task,
             shoal_stop_reason_text(event->reason));
    runners_stop(event->attempt, event->reason, event->grace_ms);
}

/* ---- the library's events ---------------------------------------------------------------------------------------- */

static void pool_joined(struct agent *a, uint64_t lease) {
    a->lease = lease;
    lease_record_store(&a->site, a->options->pool, lease);
    a->metrics.joins_total++;
    if (a->metrics.joins_total > 1) {
        site_log("info", "registered again in the pool %s", a->options->pool);
        return;
    }
    cli_print_line(stdout, "ready: agent %s in pool %s at %s, user %s", a->site.name, a->options->pool, a->site.host,
                   a->site.account.name);
    notify("READY=1");
}

static void handle_event(struct agent *a, const struct shoal_agent_event *event) {
    if (event->kind == SHOAL_AGENT_START) {
        start_attempt(a, event->attempt);
    } else if (event->kind == SHOAL_AGENT_STOP) {
        stop_attempt(event);
    } else if (event->kind == SHOAL_AGENT_DEADLINE) {
        runners_set_deadline(&a->runners, event->deadline_at_ms);
    } else if (event->kind == SHOAL_AGENT_SAVE) {
        marks_change(&a->marks, event->bytes, event->size, event->replace);
    } else if (event->kind == SHOAL_AGENT_JOINED) {
        pool_joined(a, event->lease);
    } else if (event->kind == SHOAL_AGENT_NOTICE) {
        a->metrics.notices_total++;
        site_log("warning", "%s", event->message);
    }
}

static void take_events(struct agent *a) {
    const struct shoal_agent_event *event;
    int rc;
    (void)shoal_run(a->shoal, 0);
    while ((rc = shoal_agent_next(a->membership, &event)) == 0) {
        handle_event(a, event);
    }

    const bool has_unsynced_marks = a->marks.durable_size != a->marks.content.size && a->marks.content.size > 0;
    if (has_unsynced_marks && !a->metrics.broken) {
        (void)marks_sync(&a->marks); /* the next start reports a failure */
    }
    if (rc != SHOAL_PENDING && a->exit_at_ms == SHOAL_FOREVER) {
        a->exit_code = cli_report(a->membership, rc);
        a->exit_at_ms = 0;
        if (rc == SHOAL_DONE) {
            a->exit_at_ms = shoal_now_ms() + CLEANUP_WAIT_MS;
            lease_record_store(&a->site, a->options->pool, 0);
            runners_retire(&a->runners);
        }
    }
}

/* ---- the loop ---------------------------------------------------------------------------------------------------- */

static bool load_trust(const struct agent *a, bool may_be_empty, struct trust *out) {
    if (!site_may_trust(&a->site.account, a->options->trust)) {
        return false;
    }
    return trust_load(a->options->trust, may_be_empty, out);
}

static void reload_trust(const struct agent *a) {
    struct trust trust;
    const char *path = a->options->trust;
    const bool loaded = load_trust(a, true, &trust);
    int rc = SHOAL_ERR_INVALID;
    if (loaded) {
        rc = shoal_agent_trust(a->membership, trust.keys, trust.count);
    }
    if (rc == 0) {
        site_log("info", "reloaded the trust file %s: %zu %s", path, trust.count, trust.count == 1 ? "key" : "keys");
    } else {
        site_log("warning", "keeping the old trusted keys: %s",
                 loaded ? shoal_status_text(rc) : "the file is unusable");
    }
}

/* Executes the program again. As after a crash, nothing is handed over: the runners keep all that the next agent
 * needs. */
static void restart(const struct agent *a) {
    if (a->leaving) {
        site_log("warning", "not restarting: the agent is leaving the pool");
        return;
    }
    struct trust trust;
    if (!load_trust(a, false, &trust)) {
        site_log("warning", "not restarting: the trust file is unusable");
        return;
    }
    site_log("info", "restarting as %s", process_program());
    cli_logs_close();
    execv(process_program(), a->options->argv);
    const int error = errno;
    cli_logs_open();
    site_log("error", "cannot restart: %s", strerror(error));
}

static void take_signal(struct agent *a) {
    struct signalfd_siginfo taken;
    if (read(a->signal_fd, &taken, sizeof(taken)) <= 0) {
        return;
    }
    if (taken.ssi_signo == SIGHUP) {
        cli_logs_reopen();
        reload_trust(a);
        return;
    }
    if (taken.ssi_signo == SIGUSR2) {
        restart(a);
        return;
    }

    site_log("info",
             a->leaving ? "stopping all attempts" : "leaving the pool; a second signal stops all attempts at once");
    notify("STOPPING=1");
    (void)shoal_agent_leave(a->membership, a->leaving ? 0 : a->options->drain_ms);
    a->leaving = true;
}

/* The drain time and the jobs' grace periods can exceed any fixed timeout of systemd. */
static uint64_t extend_stop_timeout(struct agent *a) {
    if (!a->leaving) {
        return SHOAL_FOREVER;
    }
    if (shoal_now_ms() >= a->extend_at_ms) {
        a->extend_at_ms = shoal_now_ms() + EXTEND_INTERVAL_MS;
        notify(EXTEND_TIMEOUT);
    }
    return a->extend_at_ms;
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
    if (error != 0 && !a->metrics.broken) {
        site_log("warning", "cannot write %s/" AGENT_METRICS_FILE ": %s", a->site.dir, strerror(error));
    }
    return SHOAL_FOREVER;
}

static void wait_once(struct agent *a, uint64_t due_ms) {
    enum { SWARM, SIGNALS, RUNNERS };
    struct pollfd *fds = calloc(RUNNERS + a->runners.count, sizeof(*fds));
    CHECK(fds);
    fds[SWARM] = (struct pollfd){.fd = shoal_fd(a->shoal), .events = POLLIN};
    fds[SIGNALS] = (struct pollfd){.fd = a->signal_fd, .events = POLLIN};
    runners_poll_fds(&a->runners, &fds[RUNNERS]);
    (void)poll(fds, RUNNERS + a->runners.count, polled_timeout(a->shoal, due_ms));
    runners_take_reports(&a->runners, &fds[RUNNERS]);
    if (fds[SIGNALS].revents) {
        take_signal(a);
    }
    free(fds);
}

/* Returns when it is due again. */
static uint64_t do_periodic_work(struct agent *a) {
    uint64_t due_ms = a->exit_at_ms;
    if (a->exit_at_ms == SHOAL_FOREVER) {
        const uint64_t disk_ms = check_disk(a);
        const uint64_t runners_ms = runners_step(&a->runners);
        due_ms = earlier_ms(disk_ms, runners_ms);
    }

    const uint64_t metrics_ms = write_metrics(a);
    const uint64_t extension_ms = extend_stop_timeout(a);
    return earlier_ms(due_ms, earlier_ms(metrics_ms, extension_ms));
}

static void serve(struct agent *a) {
    take_events(a);
    while (a->exit_at_ms == SHOAL_FOREVER || (a->runners.count > 0 && shoal_now_ms() < a->exit_at_ms)) {
        const uint64_t due_ms = do_periodic_work(a);
        wait_once(a, due_ms);
        take_events(a);
    }
    a->metrics_at_ms = 0;
    (void)write_metrics(a);
}

/* Runners inherit the mask, and so does a restart. Until it has joined, an agent only postpones SIGHUP and SIGUSR2. */
static sigset_t block_signals(bool has_joined) {
    sigset_t set;
    CHECK(sigemptyset(&set) == 0);
    CHECK(sigaddset(&set, SIGHUP) == 0);
    CHECK(sigaddset(&set, SIGUSR2) == 0);
    if (has_joined) {
        CHECK(sigaddset(&set, SIGTERM) == 0);
        CHECK(sigaddset(&set, SIGINT) == 0);
    }
    CHECK(sigprocmask(SIG_SETMASK, &set, NULL) == 0);
    CHECK(signal(SIGPIPE, SIG_IGN) != SIG_ERR);
    return set;
}

static int join(struct agent *a, const struct trust *trust) {
    const struct agent_options *options = a->options;
    const int error = marks_load(&a->marks, a->site.dir_fd, options->pool);
    if (error != 0) {
        cli_error("agent: cannot read %s/%s: %s", a->site.dir, a->marks.name, strerror(error));
        return CLI_FAILED;
    }
    const int rc = site_connect(&a->site, &a->shoal);
    if (rc != 0) {
        return cli_report_last(rc);
    }

    const sigset_t signals = block_signals(true);
    a->signal_fd = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    CHECK(a->signal_fd >= 0);
    shoal_protect_sse(a->shoal, true); /* for the outputs that it publishes */
    const uint64_t lease = lease_record_load(&a->site, options->pool);
    a->membership = polled(shoal_agent_join(
        a->shoal, options->pool,
        SHOAL_OPTIONS(shoal_agent_options, .name = options->name, .host = a->site.host, .zone = a->offer.zone,
                      .labels = options->labels, .features = a->offer.features, .cpu_milli = options->cpu_milli,
                      .memory_bytes = options->memory_bytes, .trusted = trust->keys, .trusted_count = trust->count,
                      .marks = a->marks.content.bytes, .marks_size = a->marks.content.size, .ttl_ms = options->ttl_ms,
                      .lease = lease, .deadline_at_ms = a->runners.deadline_at_ms)));
    a->runners.membership = a->membership;

    const size_t adopted = runners_adopt(&a->runners);
    a->metrics.attempts_running += adopted;
    if (adopted > 0) {
        site_log("info", "adopted %zu %s of the previous agent", adopted, adopted == 1 ? "attempt" : "attempts");
    }
    serve(a);
    close(a->signal_fd);
    shoal_close(a->shoal);
    return a->exit_code;
}

int agent_serve(const struct agent_options *options) {
    struct agent a = {
        .runners = {.site = &a.site, .ended = end_attempt}, .options = options, .exit_at_ms = SHOAL_FOREVER};
    struct trust trust;
    int exit_code = CLI_USAGE;
    if (!trust_load(options->trust, false, &trust)) {
        return CLI_USAGE;
    }

    umask(022); /* jobs must be able to enter their directories */
    CHECK(signal(SIGCHLD, SIG_DFL) != SIG_ERR);
    (void)block_signals(false);
    cli_logs_open();
    a.runners.program_fd = process_open_self();
    if (site_open(&a.site, options)) {
        if (!runners_recover(&a.runners)) {
            lease_record_store(&a.site, options->pool, 0);
        }
        exit_code = site_survey(&a.site, options, a.runners.count > 0, &a.offer);
    }
    if (exit_code == CLI_DONE) {
        exit_code = join(&a, &trust);
    }
    site_close(&a.site, a.runners.count > 0);
    runners_release(&a.runners);
    sys_close(a.runners.program_fd);
    marks_release(&a.marks);
    return exit_code;
}
