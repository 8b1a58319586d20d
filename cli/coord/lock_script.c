/* Locks that scripts hold between commands: 'shoal lock acquire', 'renew' and 'release'. */
#include "cli/coord/lock_script.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/proc/process.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "node/system/system.h"

#define RETRY_MS 100

static void print_json(uint64_t token, bool holds) {
    JSON_LINE(stdout, json_big_uint("token", token), json_bool("holds", holds));
}

/* Adopts the lock's lease and renews it until the owner exits. A lease may outlast a long election, so after a failure
 * it is adopted again, until it has expired or the node has been unreachable for a whole TTL. */
static void keep_lease(const struct lock_command *c, const struct lock_events *events, uint64_t token) {
    const struct shoal_lock_options *options =
        SHOAL_OPTIONS(shoal_lock_options, .ttl_ms = c->options.ttl_ms, .shared = c->options.shared, .token = token);
    uint64_t give_up_ms = sys_boot_ms() + options->ttl_ms;
    for (bool again = true; again && !lock_events_has_signal(events);) {
        const struct shoal_lease *lease;
        struct shoal_op *lock = shoal_lock(events->shoal, c->name, SHOAL_FOREVER, options);
        const int adopt_rc = shoal_lease_state(lock, &lease);
        int rc = adopt_rc;
        if (adopt_rc == 0) {
            rc = shoal_wait(lock);
        }
        if (rc == SHOAL_ERR_ABORTED) {
            /* If a signal ends the keeper while the owner still runs, the owner may count on the rest of the lease. The
             * lock is then left to expire. */
            if (lock_events_owner_exited(events)) {
                (void)lock_events_unlock(events, lock);
            } else {
                (void)shoal_disown(lock);
            }
        }
        shoal_op_free(lock);
        if (adopt_rc != SHOAL_ERR_UNREACHABLE) {
            give_up_ms = sys_boot_ms() + (adopt_rc == 0 ? 0 : options->ttl_ms);
        }

        const bool may_still_hold = rc != SHOAL_ERR_ABORTED && adopt_rc != SHOAL_ERR_EXPIRED;
        again = may_still_hold && (adopt_rc == 0 || sys_boot_ms() < give_up_ms);
        (void)poll(NULL, 0, again ? RETRY_MS : 0);
    }
}

/* In a detached process, whose standard input becomes readable when the owner has exited. */
static _Noreturn void run_keeper(const struct lock_command *c, uint64_t token) {
    struct lock_events events;
    struct shoal *s;
    if (lock_command_open(c, &s) == CLI_DONE && lock_events_open(&events, s, STDIN_FILENO)) {
        keep_lease(c, &events, token);
    }
    shoal_close(s);
    _exit(0);
}

static int hand_over(const struct lock_command *c, struct shoal *s, uint64_t token, int owner_fd) {
    /* Without an owner, no keeper renews the lease. Waiting has used up part of it, so it is renewed once here. */
    if (owner_fd < 0 && cli_finish(shoal_lock_renew(s, c->name, token)) != CLI_DONE) {
        return LOCK_EXIT_FAILED;
    }

    if (owner_fd >= 0) {
        const pid_t keeper = process_detach(owner_fd);
        if (keeper == 0) {
            run_keeper(c, token);
        }
        if (keeper < 0) {
            cli_error("lock: cannot start the renewal process: %s", strerror(errno));
            return LOCK_EXIT_FAILED;
        }
    }

    (void)signal(SIGPIPE, SIG_IGN); /* the lock is released if its token cannot be printed */
    if (c->json) {
        print_json(token, true);
    } else {
        printf("%" PRIu64 "\n", token);
    }
    return cli_finish_output();
}

static int acquire(const struct lock_command *c, struct shoal *s, int owner_fd, uint64_t *ret_token) {
    const struct shoal_lease *lease;
    struct lock_events events;
    int exit_code = LOCK_EXIT_FAILED;
    if (!lock_events_open(&events, s, owner_fd)) {
        goto done;
    }
    struct shoal_op *lock = shoal_lock(s, c->name, c->wait_ms, &c->options);
    exit_code = lock_run_wait(&(const struct lock_run_params){.args = c->args, .events = &events, .lock = lock});
    if (exit_code != CLI_DONE) {
        goto done;
    }

    int rc = shoal_lease_state(lock, &lease);
    if (rc == 0) {
        *ret_token = lease->id;
        rc = shoal_disown(lock);
    }
    if (cli_report(lock, rc) != CLI_DONE) {
        exit_code = LOCK_EXIT_FAILED;
    }
done:
    lock_events_close(&events);
    return exit_code;
}

int lock_script_acquire(struct lock_command *c) {
    char host[SHOAL_HOLDER_MAX / 2] = "", holder[SHOAL_HOLDER_MAX + 1];
    struct shoal *s;
    uint64_t token = 0;
    int owner_fd = -1;
    if (c->owner > 0) {
        owner_fd = process_watch((pid_t)c->owner);
    }
    if (c->owner > 0 && owner_fd < 0) {
        cli_error("lock: --owner-pid %" PRIu64 ": %s", c->owner, strerror(errno));
        return CLI_FAILED;
    }

    (void)gethostname(host, sizeof(host) - 1);
    (void)snprintf(holder, sizeof(holder), "%s, process %" PRIu64, host, c->owner);
    c->options.holder = c->owner > 0 ? holder : NULL;
    int exit_code = LOCK_EXIT_FAILED;
    if (lock_command_open(c, &s) == CLI_DONE) {
        exit_code = acquire(c, s, owner_fd, &token);
    }
    c->options.holder = NULL;
    if (exit_code != CLI_DONE) {
        goto done;
    }

    exit_code = hand_over(c, s, token, owner_fd);
    if (exit_code != CLI_DONE) {
        (void)shoal_finish(shoal_lock_release(s, c->name, token));
    }
done:
    shoal_close(s);
    sys_close(owner_fd);
    return exit_code;
}

int lock_script_change(struct lock_command *c, uint64_t token, bool releases) {
    struct shoal *s;
    int exit_code = lock_command_open(c, &s);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    struct shoal_op *op;
    if (releases) {
        op = shoal_lock_release(s, c->name, token);
    } else {
        op = shoal_lock_renew(s, c->name, token);
    }
    const int rc = shoal_wait(op);
    if (c->json && (rc == 0 || rc == SHOAL_ERR_EXPIRED)) {
        print_json(token, rc == 0 && !releases);
    }
    if (rc == SHOAL_ERR_EXPIRED) {
        cli_error("lock %s: token %" PRIu64 " does not hold the lock: it expired, was released or was never issued",
                  c->name, token);
        exit_code = CLI_PRECONDITION;
    } else if (rc != 0) {
        exit_code = lock_run_report(c->args, op, rc);
    } else {
        exit_code = cli_finish_output();
    }
    shoal_close(s);
    return exit_code;
}
