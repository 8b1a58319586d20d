/* Keeps a service instance registered: runs its health checks, publishes its state, and restores it after a restart. */
#include "cli/coord/registration.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <syslog.h>
#include <unistd.h>

#include "cli/coord/own_node.h"
#include "cli/coord/service_record.h"
#include "cli/proc/process.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "cli/term/json.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/service_removals.h"
#include "node/system/system.h"

#define PAUSE_MS 250
#define DRAIN_POLL_MS 1000 /* a node that drains faster looks like one that has stopped */
#define STATUS_TIMEOUT_MS 2000
#define REMOVAL_TIMEOUT_MS 10000
#define REMOVAL_SIZE (HEALTH_ADDRESS_MAX + 256)

struct registration {
    const struct registration_params *params;
    struct shoal *shoal;
    struct shoal_op *op; /* of shoal_service_register; NULL before the first check has ended */
    struct interrupt interrupt;
    struct service_record record;
    char *info; /* as last given to the library */

    struct health_check check;
    uint64_t checked_ms, changed_ms; /* the last check, and the last change of the state */
    uint64_t contrary;               /* consecutive results that contradict the state */
    bool passing;

    uint64_t polled_ms;  /* the node last reported whether it is draining */
    const char *printed; /* the last state */
    bool unreachable;
    bool is_superseded; /* another client has ended the registration */
};

static int fail(const struct registration_params *params, const char *why) {
    cli_error("service %s %s: %s", params->name, params->address, why);
    return CLI_FAILED;
}

void registration_print_state(const struct registration_params *params, const char *state) {
    struct cli_line line;
    FILE *out = cli_line_begin(&line, stdout);
    if (params->json) {
        JSON_LINE(out, json_text("address", params->address), json_text("state", state));
    } else {
        fprintf(out, "%s %s: %s\n", params->name, params->address, state);
    }
    cli_line_end(&line, LOG_FIRST);
}

/* ---- health checks ----------------------------------------------------------------------------------------------- */

static const char *state_of(const struct registration *r) {
    return r->passing ? "passing" : "critical";
}

static void publish(struct registration *r, bool passed) {
    const struct registration_params *params = r->params;
    json_t *about = json_pack("{s:s,s:I,s:O,s:s*,s:o*}", "state", state_of(r), "weight", (json_int_t)params->weight,
                              "tags", params->tags, "reason", params->check ? r->check.reason : NULL, "failed",
                              passed ? NULL : json_true());
    char *info = json_dumps(about, JSON_COMPACT);
    CHECK(info);
    if (r->op && strcmp(info, r->info) != 0) {
        (void)shoal_service_update(r->op, info); /* a failure ends the operation */
    }
    free(r->info);
    r->info = info;
    json_decref(about);
}

/* The first result counts at once; later it takes several in a row to change the state. */
static void take_result(struct registration *r, bool passed) {
    const struct registration_params *params = r->params;
    r->contrary = passed == r->passing ? 0 : r->contrary + 1;
    if (r->checked_ms == 0 || r->contrary >= (passed ? params->rise : params->fall)) {
        r->passing = passed;
        r->contrary = 0;
        r->changed_ms = sys_boot_ms();
    }
    r->checked_ms = sys_boot_ms();
    publish(r, passed);
}

static void start_check(struct registration *r) {
    const struct registration_params *params = r->params;
    health_check_start(&r->check, &(const struct health_check_params){params->check, params->address,
                                                                      params->timeout_ms, params->insecure, NULL});
    if (!r->check.running) {
        take_result(r, false);
    }
}

/* Also runs the library, whose descriptor includes the interrupt. Returns false after an interrupt. */
static bool pause_for_check(struct registration *r) {
    const int timeout_ms = shoal_poll_timeout(r->shoal);
    const int pause_ms = timeout_ms < 0 ? PAUSE_MS : MIN(timeout_ms, PAUSE_MS);
    if (health_check_poll(&r->check, shoal_fd(r->shoal), pause_ms)) {
        take_result(r, r->check.passed);
    }
    (void)shoal_run(r->shoal, 0);
    return !interrupt_came(r->interrupt.fd);
}

static void run_first_check(struct registration *r) {
    if (r->params->check) {
        start_check(r);
    } else {
        take_result(r, true);
    }
    while (r->check.running) {
        if (!pause_for_check(r)) {
            break;
        }
    }
    health_check_cancel(&r->check);
}

/* ---- keeping the registration ------------------------------------------------------------------------------------ */

/* Opens a handle for this process, and lets signals interrupt it. */
static bool attach(struct registration *r) {
    r->op = NULL;
    r->shoal = service_record_connect(r->params);
    interrupt_open(&r->interrupt);
    if (!r->shoal) {
        return false;
    }
    return shoal_set_interrupt(r->shoal, r->interrupt.fd) == 0;
}

static void detach(struct registration *r) {
    shoal_close(r->shoal);
    interrupt_close(&r->interrupt);
    free(r->info);
}

/* `adopted` has the leases of the process that began the registration, or zeros. */
static void start_keeper(struct registration *r, struct shoal_registration adopted) {
    const struct registration_params *params = r->params;
    r->op = shoal_service_register(r->shoal, params->name, params->address,
                                   SHOAL_OPTIONS(shoal_service_options, .info = r->info, .ttl_ms = params->ttl_ms,
                                                 .persistent = !params->args, .record_revision = r->record.revision,
                                                 .lease = adopted.lease, .known_lease = adopted.known_lease));
}

static bool is_local(const struct registration *r) {
    return r->params->dir[0] != '\0';
}

static bool poll_node_drains(struct registration *r) {
    struct own_node node;
    r->polled_ms = sys_boot_ms();
    if (!is_local(r)) {
        return false;
    }
    if (own_node_read(r->shoal, STATUS_TIMEOUT_MS, &node) != 0) {
        return false;
    }
    return node.drains;
}

static void print_changes(struct registration *r, const struct shoal_registration *state) {
    if (state->published && r->printed != state_of(r)) {
        r->printed = state_of(r);
        registration_print_state(r->params, r->printed);
    }
    if (state->unreachable && !r->unreachable) {
        cli_log("service %s %s: the node is unreachable; waiting for it to return", r->params->name,
                r->params->address);
    }
    r->unreachable = state->unreachable;
}

/* Does what is due. Returns the reason for which the registration ends, or NULL. */
static const char *keeper_step(struct registration *r) {
    const struct registration_params *params = r->params;
    const struct shoal_registration *state;
    const int rc = shoal_service_state(r->op, &state);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        r->is_superseded = true;
        return "another client deregistered it or registered it again";
    }
    if (rc != 0) {
        return shoal_status_text(rc);
    }

    print_changes(r, state);
    if (params->check && !r->check.running && sys_boot_ms() >= r->checked_ms + params->every_ms) {
        start_check(r);
    }
    if (!r->passing && sys_boot_ms() - r->changed_ms >= params->critical_ms) {
        return "deregistered because it was critical for too long; register it again, without --remove-after to "
               "keep it";
    }
    if (sys_boot_ms() < r->polled_ms + DRAIN_POLL_MS) {
        return NULL;
    }
    if (poll_node_drains(r)) {
        return "deregistered because its node is draining";
    }
    if (is_local(r) && access(params->dir, F_OK) != 0 && errno == ENOENT) {
        return "the data directory of its node was removed";
    }
    return NULL;
}

/* A detached keeper has no output. Its node logs the row, and the system log serves if the row cannot be written. */
static void report_removal(struct registration *r, const char *why) {
    const struct registration_params *params = r->params;
    char time[FORMAT_TIME_MAX], text[REMOVAL_SIZE];
    format_time(sys_wall_ms(), time);
    (void)snprintf(text, sizeof(text), "%s at %s: %s", params->address, time, why);
    cli_sanitise(text);
    struct shoal_op *op = shoal_kv_put(r->shoal, SERVICE_REMOVALS_SPACE, params->name, text, strlen(text), NULL);
    if (shoal_finish(shoal_op_set_timeout(op, REMOVAL_TIMEOUT_MS)) != 0 && !params->foreground) {
        syslog(LOG_DAEMON | LOG_WARNING, "service %s %s", params->name, text);
    }
}

struct shoal_op *registration_request_removal(struct shoal *s, const char *name) {
    return shoal_op_set_timeout(shoal_kv_get(s, SERVICE_REMOVALS_SPACE, name, NULL), STATUS_TIMEOUT_MS);
}

void registration_note_removal(struct shoal_op *op, const char *name) {
    const struct shoal_key *removal;
    if (shoal_key_next(op, &removal) == 0) {
        cli_note("the last automatic removal from service %s was %s", name, removal->value);
    }
    shoal_op_free(op);
}

static int leave(struct registration *r) {
    (void)shoal_set_interrupt(r->shoal, -1);
    const int rc = shoal_service_leave(r->op);
    return rc == SHOAL_ERR_NOT_FOUND ? 0 : rc;
}

/* Keeps the instance registered, and returns the exit code. A signal, as at shutdown, leaves the record in place, so
 * that the node restores the instance. */
static int keep_until_end(struct registration *r) {
    const char *why = NULL;
    bool removed = false;
    while (!why && !interrupt_came(r->interrupt.fd)) {
        if (!pause_for_check(r)) {
            break;
        }
        why = keeper_step(r);
    }

    health_check_cancel(&r->check);
    if (why && !r->is_superseded) {
        report_removal(r, why);
    }
    const int rc = leave(r);
    if (why && rc == 0 && r->record.revision != 0) {
        const int status = service_record_remove(r->shoal, r->params, &r->record, SHOAL_FOREVER, &removed);
        if (status == 0 && removed) {
            service_record_forget(r->params->dir, &r->record);
        }
    }
    interrupt_take(&r->interrupt);
    if (why) {
        return fail(r->params, why);
    }
    return cli_report(r->op, rc);
}

static _Noreturn void run_keeper(struct registration *r, struct shoal_registration leases) {
    if (!service_record_claim(&r->record)) {
        _exit(0);
    }
    if (!attach(r)) {
        _exit(0);
    }
    start_keeper(r, leases);
    _exit(keep_until_end(r));
}

static int keep_detached(struct registration *r, struct shoal_registration leases) {
    const pid_t keeper = process_detach(-1);
    if (keeper == 0) {
        run_keeper(r, leases);
    }
    if (keeper < 0) {
        const int error = errno;
        (void)leave(r);
        return fail(r->params, strerror(error));
    }
    return CLI_DONE;
}

/* A registration that failed must not appear at the node's next start. */
static void undo_record(const struct registration *r) {
    bool removed;
    (void)shoal_set_interrupt(r->shoal, -1);
    (void)service_record_remove(r->shoal, r->params, &r->record, REGISTRATION_PROBE_MS, &removed);
    service_record_forget(r->params->dir, &r->record);
}

static void warn_of_reboot(struct registration *r, bool restorable) {
    const struct registration_params *params = r->params;
    char subject[sizeof("service ") + SHOAL_KEY_MAX];
    (void)snprintf(subject, sizeof(subject), "service %s", params->name);
    if (!params->foreground && !is_local(r)) {
        cli_warning_for(subject, "this machine has no node to restore the instance after a reboot; run "
                                 "--foreground in a service manager");
    } else if (!restorable) {
        cli_warning_for(subject,
                        "the check cannot be saved in %s, so the instance will not return after a reboot; "
                        "register it as the node's user, or run --foreground in a service manager",
                        params->dir);
    }
}

static int list_and_keep(struct registration *r, bool restorable) {
    const struct registration_params *params = r->params;
    const struct shoal_registration *state;
    start_keeper(r, (struct shoal_registration){0});
    const int rc = shoal_service_state(r->op, &state);
    if (rc != 0) {
        return cli_report(r->op, rc);
    }

    print_changes(r, state);
    warn_of_reboot(r, restorable);
    if (params->foreground) {
        return keep_until_end(r);
    }
    return keep_detached(r, *state);
}

/* Removes the record of an earlier registration, so that no node restores it. A denial is no error, because a client
 * whose rights are limited to prefixes cannot use the records. */
static int remove_any_record(const struct registration *r) {
    bool removed;
    const int rc = service_record_remove(r->shoal, r->params, NULL, SHOAL_FOREVER, &removed);
    return cli_report_last(rc == SHOAL_ERR_DENIED ? 0 : rc);
}

static int check_and_register(struct registration *r) {
    const struct registration_params *params = r->params;
    bool restorable = true;
    if (poll_node_drains(r)) {
        return fail(params, "the node is draining; register on another node");
    }
    run_first_check(r);
    if (!r->info) {
        return CLI_FAILED; /* interrupted */
    }

    int exit_code;
    if (params->foreground) {
        exit_code = remove_any_record(r);
    } else {
        exit_code = service_record_save(r->shoal, params, &r->record, &restorable);
    }
    if (exit_code == CLI_DONE) {
        exit_code = list_and_keep(r, restorable);
    }
    if (exit_code != CLI_DONE && r->record.revision != 0) {
        undo_record(r);
    }
    return exit_code;
}

int registration_run(const struct registration_params *params) {
    struct registration r = {.params = params};
    int exit_code = CLI_FAILED;
    if (params->foreground) {
        cli_logs_open();
    }
    if (attach(&r)) {
        exit_code = check_and_register(&r);
    }
    detach(&r);
    return exit_code;
}

/* ---- restoring --------------------------------------------------------------------------------------------------- */

static void keep_restored(const struct registration_params *params, const struct service_record *record) {
    struct registration r = {.params = params, .record = *record};
    if (attach(&r)) {
        run_first_check(&r);
    }
    if (r.info) {
        start_keeper(&r, (struct shoal_registration){0});
        (void)keep_until_end(&r);
    }
    detach(&r);
}

static _Noreturn void restore(const char *dir, pid_t node) {
    struct pollfd node_exit = {.fd = process_watch(node), .events = POLLIN};
    int rc = SHOAL_ERR_UNREACHABLE;
    (void)prctl(PR_SET_NAME, "shoal-service"); /* ps(1) would otherwise show a second node */
    (void)unsetenv("NOTIFY_SOCKET");           /* checks must not report to the node's service manager */
    while (node_exit.fd >= 0 && shoal_status_is_transient(rc) && poll(&node_exit, 1, PAUSE_MS) == 0) {
        rc = service_record_restore(dir, keep_restored);
    }
    _exit(0);
}

void registration_restore_later(const char *dir) {
    const pid_t node = getpid();
    int status = 0;
    /* The second fork spares the node from reaping the process. */
    pid_t child = process_detach(-1);
    if (child == 0) {
        child = fork();
        if (child == 0) {
            restore(dir, node);
        }
        _exit(child < 0 ? EXIT_FAILURE : EXIT_SUCCESS);
    }
    if (child < 0 || (waitpid(child, &status, 0) == child && status != 0)) {
        cli_warning("cannot start the process that restores service registrations; check the process limit");
    }
}
