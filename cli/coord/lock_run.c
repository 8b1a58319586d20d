#include "cli/coord/lock_run.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"

#define WARN_SHARE 8    /* SIGTERM comes when this fraction of the lease is left, */
#define WARN_MS 1000    /* but at most this time */
#define KILL_SHARE 4    /* SIGKILL comes when this fraction of that time is left */
#define ANSWER_MS 10000 /* the timeout of a request, even with --wait 0s */
#define RETRY_MS 100

/* What ends a wait: a signal, the end of the command, an alarm. */
struct lock_run_events {
    int all;
    int signals, alarm;
    sigset_t before;
};

struct lock_runner {
    const struct lock_run_params *p;
    struct lock *lock;
    struct lock_run_events events;
    uint64_t until_ms; /* the end of --wait, or UINT64_MAX */
    enum lock_run_state told;
};

/* ---- events ------------------------------------------------------------------------------------------------------ */

static int events_add(const struct lock_run_events *e, int fd) {
    struct epoll_event in = {.events = EPOLLIN};
    return fd < 0 ? -1 : epoll_ctl(e->all, EPOLL_CTL_ADD, fd, &in);
}

/* A signal that was not forwarded has its usual effect here, so that the caller's shell sees it. */
static void events_close(const struct lock_run_events *e) {
    const int fds[] = {e->all, e->signals, e->alarm};
    for (size_t i = 0; i < sizeof(fds) / sizeof(fds[0]); i++) {
        if (fds[i] >= 0) {
            close(fds[i]);
        }
    }
    (void)sigprocmask(SIG_SETMASK, &e->before, NULL);
}

static int events_open(struct lock_run_events *e) {
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};
    sigset_t set;
    (void)sigemptyset(&set);
    for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++) {
        struct sigaction now;
        if (sigaction(signals[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN) {
            (void)sigaddset(&set, signals[i]);
        }
    }
    sigset_t before;
    (void)sigprocmask(SIG_BLOCK, &set, &before);
    *e = (struct lock_run_events){.before = before,
                                  .all = epoll_create1(EPOLL_CLOEXEC),
                                  .signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK),
                                  .alarm = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK)};
    return events_add(e, e->signals) == 0 && events_add(e, e->alarm) == 0 ? 0 : -1;
}

static bool is_ready(int fd) {
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) > 0;
}

static uint64_t earlier(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* Interrupts any request or wait of the lock at this time. */
static void events_alarm(const struct lock_run_events *e, uint64_t at_ms) {
    const struct itimerspec at = {
        .it_value = {.tv_sec = (time_t)(at_ms / 1000), .tv_nsec = (long)(at_ms % 1000) * 1000000 + 1}};
    const struct itimerspec never = {0};
    CHECK(timerfd_settime(e->alarm, TFD_TIMER_ABSTIME, at_ms == UINT64_MAX ? &never : &at, NULL) == 0);
}

static void events_wait(const struct lock_run_events *e, uint64_t until_ms) {
    events_alarm(e, until_ms);
    (void)poll(&(struct pollfd){.fd = e->all, .events = POLLIN}, 1, -1);
}

/* ---- the wait queue ---------------------------------------------------------------------------------------------- */

static bool is_called_off(const struct lock_runner *t) {
    return is_ready(t->events.signals) || (t->p->owner_fd > 0 && is_ready(t->p->owner_fd));
}

static uint64_t due_ms(const struct lock *l) {
    return spaces_renewal_due_ms(l->until_ms - l->lasts_ms, l->lasts_ms);
}

/* The command must have exited before the lease expires. A grace period gets at most a third of the lease, so that a
 * renewal, which is due after the first third, has the second third to succeed. */
static struct supervisor_deadline deadline_of(const struct lock_runner *t) {
    const struct lock *l = t->lock;
    uint64_t term_ms = earlier(l->lasts_ms / WARN_SHARE, WARN_MS);
    const uint64_t kill_ms = term_ms / KILL_SHARE;
    if (t->p->argv && t->p->grace_ms != SUPERVISOR_NEVER) {
        term_ms = kill_ms + earlier(t->p->grace_ms, l->lasts_ms / SPACES_RENEWALS - kill_ms);
    }
    return (struct supervisor_deadline){.term_ms = l->until_ms - term_ms, .kill_ms = l->until_ms - kill_ms};
}

/* Returns ERR_EXPIRED if the slot was lost and the client may join again, and ERR_BUSY if --wait timed out. */
static int await(struct lock_runner *t) {
    struct lock *l = t->lock;
    struct lock_seen seen = {0};
    bool looked = false, current = false;
    const uint64_t answer_ms = process_now_ms() + ANSWER_MS; /* the queue is read once, even with --wait 0s */
    for (int rc = 0;;) {
        uint64_t now = process_now_ms(), sure_ms = deadline_of(t).term_ms;
        if (rc == ERR_EXPIRED || now >= sure_ms) {
            return ERR_EXPIRED;
        }
        if (is_called_off(t) || (looked && now >= t->until_ms)) {
            return is_called_off(t) ? ERR_ABORTED : ERR_BUSY;
        }
        if (!looked && now >= t->until_ms && now >= answer_ms) {
            return ERR_TIMEOUT;
        }
        if (now >= due_ms(l)) {
            events_alarm(&t->events, sure_ms);
            rc = lock_renew(l);
        } else if (l->first && !l->is_barrier) {
            return 0;
        } else if (!current) {
            events_alarm(&t->events, earlier(sure_ms, now + ANSWER_MS));
            rc = lock_look(l, &seen);
            current = rc == 0;
            looked = looked || rc == 0;
            if (rc == 0 && seen.granted) {
                return 0;
            }
        } else {
            events_alarm(&t->events, earlier(due_ms(l), t->until_ms));
            rc = lock_wait(l, &seen);
            current = rc == ERR_ABORTED;
        }
        if (rc != 0 && rc != ERR_ABORTED && rc != ERR_EXPIRED) {
            events_wait(&t->events, process_now_ms() + RETRY_MS);
        }
    }
}

/* Leaves a barrier. Returns 0 if this party had been counted, ERR_EXPIRED if it was not and no longer can be, and
 * ERR_UNSURE if no node could decide that. Signals do not interrupt it. */
static int withdraw(struct lock_runner *t) {
    struct lock *l = t->lock;
    const uint64_t until_ms = process_now_ms() + ANSWER_MS;
    bool passed = false;
    int rc;
    lock_close(l);
    l->interrupt_fd = t->events.alarm;
    events_alarm(&t->events, until_ms);
    while ((rc = lock_withdraw(l, &passed)) != 0 && rc != ERR_STALE && process_now_ms() + RETRY_MS < until_ms) {
        (void)poll(NULL, 0, RETRY_MS);
    }
    lock_close(l);
    l->interrupt_fd = t->events.all;
    if (rc == 0 && !passed) {
        l->token = l->nonce = 0;
    }
    return rc ? ERR_UNSURE : passed ? 0 : ERR_EXPIRED;
}

/* Fails at once without a node. It retries if the node is busy, or if this client had joined before. */
static int acquire(struct lock_runner *t) {
    bool stood = false;
    uint32_t tries = 0;
    int rc;
    do {
        if (t->lock->token != 0 && t->lock->is_barrier && (rc = withdraw(t)) != ERR_EXPIRED) {
            return rc;
        }
        events_alarm(&t->events, t->until_ms == UINT64_MAX ? UINT64_MAX : t->until_ms + ANSWER_MS);
        rc = lock_join(t->lock);
        stood = stood || rc == 0;
        if (rc == 0) {
            rc = await(t);
        } else if (((stood || rc == ERR_BUSY) && process_now_ms() < t->until_ms) ||
                   lock_tries_next(t->lock, rc, &tries)) {
            events_wait(&t->events, process_now_ms() + RETRY_MS);
            rc = ERR_EXPIRED;
        } else if (rc == ERR_BUSY) {
            rc = ERR_UNREACHABLE;
        }
    } while (rc == ERR_EXPIRED && !is_called_off(t));
    return is_called_off(t) ? ERR_ABORTED : rc == ERR_ABORTED ? ERR_TIMEOUT : rc;
}

static int leave_once(const struct lock_runner *t, bool done) {
    return t->p->leave ? t->p->leave(t->lock, done) : lock_leave(t->lock);
}

/* Signals do not interrupt this. If no node responds, the lease expires by itself. */
static int leave(struct lock_runner *t, bool done) {
    const uint64_t until_ms = earlier(t->lock->until_ms, process_now_ms() + ANSWER_MS);
    lock_close(t->lock); /* this connection is interrupted by signals */
    t->lock->interrupt_fd = t->events.alarm;
    events_alarm(&t->events, until_ms);
    int rc = leave_once(t, done);
    while (rc != 0 && rc != ERR_EXPIRED && process_now_ms() + RETRY_MS < until_ms) {
        (void)poll(NULL, 0, RETRY_MS);
        rc = leave_once(t, done);
        rc = rc == ERR_EXPIRED ? 0 : rc; /* the previous response was lost */
    }
    return rc;
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

static void forward_signals(const struct lock_runner *t, const struct supervisor *s) {
    struct signalfd_siginfo taken;
    while (read(t->events.signals, &taken, sizeof(taken)) == (ssize_t)sizeof(taken)) {
        /* A terminal sends SIGINT and SIGQUIT to the process group, but SIGHUP only to the session leader. */
        supervisor_signal(s, (int)taken.ssi_signo, taken.ssi_code == SI_KERNEL && taken.ssi_signo != SIGHUP);
    }
}

static void tell(struct lock_runner *t, enum lock_run_state state) {
    if (t->p->tell && state != t->told) {
        t->p->tell(t->lock, state);
    }
    t->told = state;
}

/* Returns false if the lease is lost. */
static bool renew(struct lock_runner *t, const struct supervisor *s) {
    const struct supervisor_deadline deadline = deadline_of(t);
    events_alarm(&t->events, deadline.term_ms);
    int rc = lock_renew(t->lock);
    if (rc == ERR_EXPIRED || process_now_ms() >= deadline.term_ms) {
        supervisor_set_deadline(s, (struct supervisor_deadline){.kill_ms = rc == ERR_EXPIRED ? 0 : deadline.kill_ms});
        return false;
    }
    if (rc == 0) {
        supervisor_set_deadline(s, deadline_of(t));
        tell(t, LOCK_IS_HELD);
    } else if (rc != ERR_ABORTED) {
        tell(t, LOCK_IS_UNSURE);
        events_wait(&t->events, process_now_ms() + RETRY_MS);
    }
    return true;
}

/* Runs the command and renews the lease until its last descendant has exited. Returns the exit status. */
static int supervise(struct lock_runner *t, bool *ret_lost) {
    const struct supervisor_params params = {
        .argv = t->p->argv, .deadline = deadline_of(t), .grace_ms = t->p->grace_ms, .background = t->p->background};
    struct supervisor s;
    tell(t, LOCK_IS_HELD);
    if (supervisor_start(&s, &params) != 0) {
        cli_error("cannot run '%s': %s", params.argv[0], strerror(errno));
        return LOCK_EXIT_FAILED;
    }
    CHECK(events_add(&t->events, s.fd) == 0);
    for (bool held = true; !is_ready(s.fd);) {
        forward_signals(t, &s);
        if (held && process_now_ms() >= due_ms(t->lock)) {
            held = renew(t, &s);
        } else {
            events_wait(&t->events, held ? due_ms(t->lock) : UINT64_MAX);
        }
    }
    supervisor_wait(&s);
    if (s.result.start_error != 0) {
        cli_error("cannot run '%s': %s", params.argv[0], strerror(s.result.start_error));
    }
    if (WIFSIGNALED(s.result.status) && WTERMSIG(s.result.status) == SIGINT) {
        (void)raise(SIGINT); /* stays pending until the lock is released, and then stops a calling script */
    }
    *ret_lost = s.result.cut_short;
    return process_exit_code(s.result.status);
}

/* Fences out earlier holders that have not noticed the loss of their lease. */
static int guard_name(struct lock_runner *t, const char *name) {
    uint32_t tries = 0;
    int rc;
    do {
        events_alarm(&t->events, deadline_of(t).term_ms);
        rc = lock_guard(t->lock, name);
        rc = rc == 0 && process_now_ms() >= due_ms(t->lock) ? lock_renew(t->lock) : rc;
    } while (lock_tries_next(t->lock, rc, &tries));
    return rc;
}

static int guard_names(struct lock_runner *t, const char **ret_name) {
    int rc = 0;
    for (uint32_t i = 0; i < t->p->guarded_count && rc == 0; i++) {
        *ret_name = t->p->guarded[i];
        rc = guard_name(t, *ret_name);
    }
    return rc;
}

/* Joins the wait queue again, for a token above every earlier revision of the lock. */
static int acquire_again(struct lock_runner *t) {
    struct lock *l = t->lock;
    (void)leave(t, false); /* after a failure, the old slot expires with its lease */
    lock_close(l);
    l->interrupt_fd = t->events.all;
    l->token = l->nonce = 0;
    return acquire(t);
}

/* A file may have a token that the lock never issued. Lowering it is unsafe, because the request could be delayed until
 * a later holder has guarded the file. An exclusive holder therefore takes a higher token instead. */
static int acquire_and_guard(struct lock_runner *t, bool *ret_guarded) {
    struct lock *l = t->lock;
    const char *name = NULL;
    int rc = l->token == 0 ? acquire(t) : 0;
    int guard_rc = rc ? 0 : guard_names(t, &name);
    if (guard_rc == ERR_STALE && !l->shared) {
        rc = acquire_again(t);
        guard_rc = rc ? 0 : guard_names(t, &name);
    }
    if (guard_rc == ERR_STALE && !l->shared && lock_renew(l) == 0) {
        cli_error("lock %s: %s has a fencing token that this lock never issued; stop the writer that uses it, then "
                  "remove the guard by writing the file with 'shoal put --fence none'",
                  t->p->name, name);
    } else if (guard_rc != 0 && !is_ready(t->events.signals)) {
        cli_error("%s", l->error);
    }
    *ret_guarded = guard_rc == 0;
    return rc;
}

static int run(struct lock_runner *t) {
    const struct lock_run_params *p = t->p;
    char token[24];
    bool lost = false;
    (void)snprintf(token, sizeof(token), "%" PRIu64, t->lock->token);
    if (setenv("SHOAL_LOCK", p->name, 1) != 0 || setenv("SHOAL_FENCE", token, 1) != 0 || is_called_off(t)) {
        (void)leave(t, false);
        return LOCK_EXIT_FAILED;
    }
    int exit_code = supervise(t, &lost);
    if (exit_code != 0 && !lost && p->failed) {
        events_alarm(&t->events, t->lock->until_ms);
        p->failed(t->lock);
    }
    int rc = leave(t, exit_code == 0 && !lost);
    if (rc != 0 && rc != ERR_EXPIRED && exit_code == 0 && p->leave) {
        cli_error("%s", t->lock->error);
        return LOCK_EXIT_LOST; /* the success was not recorded */
    }
    if (rc == ERR_EXPIRED || lost) {
        tell(t, LOCK_IS_LOST);
        cli_error("%s %s: the lease was lost before '%s' finished: no quorum was reachable, this process was "
                  "suspended, or another client removed the key",
                  t->lock->command, p->name, p->argv[0]);
        return LOCK_EXIT_LOST;
    }
    return exit_code;
}

int lock_run(const struct lock_run_params *p) {
    struct lock_runner t = {.p = p, .lock = p->lock, .told = LOCK_IS_LOST};
    t.until_ms = p->wait_ms > UINT64_MAX / 2 ? UINT64_MAX : process_now_ms() + p->wait_ms;
    int rc = events_open(&t.events), exit_code = LOCK_EXIT_FAILED;
    if (rc != 0 || (p->owner_fd > 0 && events_add(&t.events, p->owner_fd) != 0)) {
        cli_error("%s: cannot wait for events: %s", p->lock->command, strerror(errno));
        events_close(&t.events);
        return LOCK_EXIT_FAILED;
    }

    t.lock->interrupt_fd = t.events.all;
    bool guarded = false;
    rc = acquire_and_guard(&t, &guarded);
    if (rc == 0 && !guarded) {
        (void)leave(&t, false);
    } else if (rc == 0 && !p->argv) {
        exit_code = CLI_DONE;
        if (!p->stays) {
            (void)leave(&t, true);
        }
    } else if (rc == 0) {
        exit_code = run(&t);
    } else if (t.lock->token != 0 && !t.lock->is_barrier) {
        (void)leave(&t, false);
    } else if (t.lock->token != 0 && rc != ERR_UNSURE) {
        int withdrawn = withdraw(&t);
        rc = withdrawn == ERR_EXPIRED ? rc : withdrawn;
        exit_code = rc == 0 ? CLI_DONE : exit_code;
    }
    if (rc == ERR_BUSY) {
        cli_error(p->argv    ? "%s %s: timeout: held by another client; '%s' was not run"
                  : p->stays ? "%s %s: timeout: held by another client"
                             : "%s %s: timeout: not all parties arrived",
                  p->lock->command, p->name, p->argv ? p->argv[0] : "");
        exit_code = LOCK_EXIT_TIMEOUT;
    } else if (rc == ERR_UNSURE && t.lock->is_barrier) {
        cli_error("barrier %s: no quorum is reachable, so it is unknown whether the other parties passed", p->name);
    } else if (rc != 0 && rc != ERR_ABORTED) {
        cli_error("%s", rc == ERR_TIMEOUT ? "timeout: the node did not respond; check 'shoal status' and its log"
                                          : t.lock->error);
    }
    lock_close(t.lock);
    t.lock->interrupt_fd = -1;
    events_close(&t.events);
    return exit_code;
}

void lock_keep(struct lock *l, int until_fd) {
    struct lock_runner t = {.p = &(const struct lock_run_params){0}, .lock = l};
    int rc = events_open(&t.events) == 0 && events_add(&t.events, until_fd) == 0 ? 0 : ERR_EXPIRED;
    l->interrupt_fd = t.events.all;
    /* The lease may outlast a long election, so only a node that is gone is a reason to give up. */
    uint64_t give_up_ms = l->until_ms;
    while (rc != ERR_EXPIRED && process_now_ms() < give_up_ms && !is_ready(until_fd) && !is_ready(t.events.signals)) {
        events_wait(&t.events, rc == 0 ? due_ms(l) : process_now_ms() + RETRY_MS);
        events_alarm(&t.events, process_now_ms() + l->lasts_ms);
        rc = lock_renew(l);
        give_up_ms = rc == ERR_UNREACHABLE ? give_up_ms : process_now_ms() + l->lasts_ms;
    }
    if (is_ready(until_fd)) { /* otherwise the owner may still count on the rest of the lease */
        (void)leave(&t, true);
    }
    lock_close(l);
    events_close(&t.events);
}

int lock_run_parse_background(struct cli_args *args, const char *text, enum supervisor_background *out) {
    static const char *const names[] = {
        [SUPERVISOR_WAIT] = "wait", [SUPERVISOR_KILL] = "kill", [SUPERVISOR_KEEP] = "keep"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(text, names[i]) == 0) {
            *out = (enum supervisor_background)i;
            return CLI_END;
        }
    }
    return cli_refuse(args, "%s: --background %s: expected wait, kill or keep", args->command->name, text);
}
