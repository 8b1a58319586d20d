/* Opens a command's handle of the swarm, and turns the library's errors into messages and exit codes. */
#include "cli/term/connect.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/local/datadir_advice.h"
#include "cli/local/system_node.h"
#include "cli/term/interrupt.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define DIRS_MAX 64
#define BANDWIDTH_MIN 1024
#define ADVICE_SIZE 1024
#define RESTART_RETRY_MS 30000
#define RESTART_WAIT_MS 10000
#define AWAIT_INTERVAL_MS 250

int cli_report(const struct shoal_op *op, int status) {
    if (status >= 0) {
        return CLI_DONE;
    }
    cli_error("%s", shoal_op_error(op));
    return cli_exit_of(status);
}

int cli_report_last(int status) {
    if (status >= 0) {
        return CLI_DONE;
    }
    cli_error("%s", shoal_error());
    return cli_exit_of(status);
}

int cli_finish(struct shoal_op *op) {
    const int rc = shoal_wait(op);
    int exit_code = cli_report(op, rc);
    shoal_op_free(op);
    return exit_code;
}

int cli_end_lookup(struct shoal_op *op, int status) {
    int rc = CLI_DONE;
    if (status != SHOAL_ERR_NOT_FOUND) {
        rc = cli_report(op, status);
    }
    shoal_op_free(op);
    return rc;
}

int cli_read_bandwidth(const struct cli_value *v) {
    const bool has_unit = v->text[strspn(v->text, "0123456789.")] != '\0'; /* rsync and rclone would assume KiB */
    if (!has_unit || parse_rate(v->text, &v->args->bandwidth) != 0 || v->args->bandwidth < BANDWIDTH_MIN) {
        return cli_refuse(v->args, "%s: --bwlimit %s: expected at least 1KiB per second, with a unit, such as 2MiB",
                          v->args->command->name, v->text);
    }
    return CLI_END;
}

int cli_read_stale(const struct cli_value *v) {
    v->args->stale = true;
    return CLI_END;
}

/* The program knows more about a data directory than the library does. `dir` is NULL for a remote swarm. */
static void explain_failure(const char *dir, int status) {
    char advice[ADVICE_SIZE];
    bool stopped = dir && status == SHOAL_ERR_UNREACHABLE;
    const bool refused = dir && status == SHOAL_ERR_REFUSED;
    const bool is_held = stopped && advice_files_held(dir, advice, sizeof(advice));
    const int cause = stopped ? ECONNREFUSED : EACCES;
    if (is_held || ((stopped || refused) && system_node_explain(dir, cause, advice, sizeof(advice)))) {
        cli_error("%s", advice);
    } else if (stopped) {
        advice_not_running(dir, advice, sizeof(advice));
        cli_error("%s", advice);
    } else {
        cli_error("%s", shoal_error());
    }
    if (stopped && system_services_explain_held(dir, advice, sizeof(advice))) {
        cli_warning("%s", advice);
    }
}

static int encryption_of(const struct cli_args *args) {
    if (args->ciphertext) {
        return SHOAL_ENCRYPTION_CIPHERTEXT;
    }
    if (args->command) {
        return args->command->encryption;
    }
    return SHOAL_ENCRYPTION_KEYS;
}

static int prepare_handle(struct shoal *s, const struct cli_args *args, int interrupt_fd, bool lazy) {
    TRY(shoal_set_encryption(s, encryption_of(args)));
    shoal_protect_sse(s, args->command && args->command->protects_sse);
    shoal_keep_history(s, args->command && args->command->keeps_history);
    TRY(shoal_set_interrupt(s, interrupt_fd));
    if (lazy) {
        return 0;
    }
    return shoal_finish(shoal_connect(s));
}

int cli_connect(const struct cli_args *args, const struct cli_connect_params *params, int interrupt_fd,
                struct shoal **ret_handle) {
    const struct cli_connect_params how = params ? *params : (struct cli_connect_params){0};
    const char *dirs[DIRS_MAX] = {args->dir};
    CHECK(how.failover_count < DIRS_MAX);
    for (size_t i = 0; i < how.failover_count; i++) {
        dirs[i + 1] = how.failover_dirs[i];
    }

    const bool library_finds_nodes = args->remote || (how.any_node && args->dir_is_of_system);
    int rc = shoal_open(SHOAL_OPTIONS(shoal_open_options, .dirs = dirs,
                                      .dir_count = library_finds_nodes ? 0 : how.failover_count + 1,
                                      .no_thread = how.no_thread, .retry_ms = how.retry_ms, .swarm = args->swarm,
                                      .remote = args->remote, .bandwidth = args->bandwidth, .stale = args->stale),
                        ret_handle);
    if (rc == 0 && how.outlasts_restart && !args->remote) {
        shoal_set_gateway(*ret_handle, RESTART_WAIT_MS);
    }
    if (rc == 0) {
        rc = prepare_handle(*ret_handle, args, interrupt_fd, how.lazy);
    }
    if (rc != 0) {
        if (!how.quiet) {
            explain_failure(args->remote ? NULL : dirs[how.failover_count], rc);
        }
        shoal_close(*ret_handle);
        *ret_handle = NULL;
    }
    return cli_exit_of(rc);
}

int cli_connect_like(const struct cli_args *args, struct shoal *model, struct shoal **ret_handle) {
    TRY(cli_report_last(shoal_open_like(model, NULL, ret_handle)));
    const int exit_code = cli_report_last(prepare_handle(*ret_handle, args, -1, true));
    if (exit_code != CLI_DONE) {
        shoal_close(*ret_handle);
        *ret_handle = NULL;
    }
    return exit_code;
}

void cli_disconnect(const struct cli_args *args, struct shoal *s) {
    const uint64_t age_ms = shoal_stale_age(s);
    if (age_ms > 0) {
        *args->stale_age_ms = MAX(*args->stale_age_ms, age_ms);
    }
    shoal_close(s);
}

/* The first handle does not retry, so a missing node is reported at once. A remote handle retries anyway. */
int cli_connect_lasting(const struct cli_args *args, struct shoal **ret_handle) {
    const int exit_code = cli_connect(args, NULL, -1, ret_handle);
    if (exit_code != CLI_DONE || args->remote) {
        return exit_code;
    }
    shoal_close(*ret_handle);
    return cli_connect(args, &(const struct cli_connect_params){.retry_ms = RESTART_RETRY_MS}, -1, ret_handle);
}

static int connect_with_retries(const struct cli_args *args, struct shoal *s, int interrupt_fd) {
    for (bool first = true;; first = false) {
        const int rc = shoal_finish(shoal_connect(s));
        if (rc == 0 || rc == SHOAL_ERR_ABORTED) {
            return rc;
        }
        if (first || !shoal_status_is_transient(rc)) {
            explain_failure(args->remote ? NULL : args->dir, rc);
        }
        if (!shoal_status_is_transient(rc)) {
            return rc;
        }
        if (first) {
            cli_log("%s: waiting for a node", args->command->name);
        }
        if (poll(&(struct pollfd){.fd = interrupt_fd, .events = POLLIN}, 1, AWAIT_INTERVAL_MS) > 0) {
            return SHOAL_ERR_ABORTED;
        }
    }
}

/* The signals are taken from a descriptor, because the kernel drops those that PID 1 does not handle. */
int cli_await_swarm(const struct cli_args *args, struct shoal **ret_handle) {
    struct interrupt interrupt;
    CHECK(signal(SIGHUP, SIG_IGN) != SIG_ERR);
    interrupt_open(&interrupt);
    const struct cli_connect_params params = {
        .no_thread = true, .any_node = true, .lazy = args->remote || access(args->dir, F_OK) == 0};
    int exit_code = cli_connect(args, &params, interrupt.fd, ret_handle);
    if (exit_code != CLI_DONE) {
        goto done;
    }

    int rc = connect_with_retries(args, *ret_handle, interrupt.fd);
    if (rc == 0) {
        rc = shoal_set_interrupt(*ret_handle, -1);
    }
    if (rc != 0) {
        shoal_close(*ret_handle);
        *ret_handle = NULL;
        interrupt_take(&interrupt);
        exit_code = rc == SHOAL_ERR_ABORTED ? CLI_DONE : cli_exit_of(rc);
    }
done:
    interrupt_close(&interrupt);
    return exit_code;
}
