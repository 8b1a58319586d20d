#include "cli/coord/lock_script.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include <unistd.h>

#include "cli/term/format.h"
#include "crypto/errors.h"

static void print_json(uint64_t token, bool holds) {
    printf("{\"token\":%s,\"holds\":%s}\n", format_json_uint(token).text, holds ? "true" : "false");
}

/* Tries one node after the other. Sets *unsure if a request may have taken effect without a response. */
static int ask_any(struct lock *l, int (*ask)(struct lock *l), bool *unsure) {
    uint32_t tries = 0;
    int rc;
    do {
        rc = ask(l);
        *unsure = *unsure || rc == ERR_UNSURE;
    } while (lock_tries_next(l, rc, &tries));
    lock_close(l);
    return rc;
}

static int hand_over(struct lock *l, int owner_fd, bool json) {
    bool unsure = false;
    if (owner_fd < 0 && ask_any(l, lock_renew, &unsure) != 0) { /* waiting has used up part of the lease */
        cli_error("%s", l->error);
        return LOCK_EXIT_FAILED;
    }
    pid_t keeper = owner_fd >= 0 ? process_detach(owner_fd) : 1;
    if (keeper == 0) {
        lock_keep(l, STDIN_FILENO);
        _exit(0);
    }
    if (keeper < 0) {
        cli_error("lock: cannot start the renewal process: %s", strerror(errno));
        return LOCK_EXIT_FAILED;
    }
    (void)signal(SIGPIPE, SIG_IGN); /* the lock is released if its token cannot be printed */
    if (json) {
        print_json(l->token, true);
    } else {
        printf("%" PRIu64 "\n", l->token);
    }
    return cli_finish_output();
}

int lock_script_acquire(const struct lock_run_params *p, pid_t owner, bool json) {
    int owner_fd = owner > 0 ? process_watch(owner) : -1;
    if (owner > 0 && owner_fd < 0) {
        cli_error("lock: --owner-pid %ld: %s", (long)owner, strerror(errno));
        return CLI_FAILED;
    }
    struct lock_run_params owned = *p;
    owned.owner_fd = owner > 0 ? owner_fd : 0;
    int exit_code = lock_run(&owned);
    if (exit_code == CLI_DONE && (exit_code = hand_over(p->lock, owner_fd, json)) != CLI_DONE) {
        (void)lock_leave(p->lock);
        lock_close(p->lock);
    }
    if (owner_fd >= 0) {
        close(owner_fd);
    }
    return exit_code;
}

int lock_script_change(struct lock *l, const char *name, bool releases, bool json) {
    const uint64_t token = l->token;
    bool unsure = false;
    int rc = ask_any(l, releases ? lock_leave : lock_renew, &unsure);
    if (json && (rc == 0 || rc == ERR_EXPIRED)) {
        print_json(token, rc == 0 && !releases);
    }
    if (rc == ERR_EXPIRED) {
        cli_error("lock %s: token %" PRIu64 " does not hold the lock: %s", name, token,
                  unsure ? "it expired, or an earlier request that timed out released it"
                         : "it expired, was released or was never issued");
        return unsure ? CLI_UNSURE : CLI_PRECONDITION;
    }
    if (rc != 0) {
        cli_error("%s", l->error);
    }
    return rc ? cli_exit_of(rc) : cli_finish_output();
}
