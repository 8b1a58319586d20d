/* Runs a user's command on a libuv loop of its own. */
#include "cli/sync/twoway/user_command_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "cli/term/command.h"
#include "cli/term/interrupt.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/prefix.h"
#include "node/system/process.h"

#define CHECK_EVERY_MS 100
#define TIMEOUT_MS 30000
#define OWN_PREFIX "SHOAL_SYNC_"
#define OWN_VARIABLES 3

struct user_process {
    uv_process_t process;
    uv_timer_t timer;
    uint64_t deadline_ms;
    int interrupt_fd;
    int64_t exit_status;
    int signal;
};

static char *join_variable(const char *name, const char *value) {
    char *text;
    CHECK(asprintf(&text, "%s=%s", name, value) >= 0);
    return text;
}

static char **new_environment(const struct user_notice *notice) {
    uv_env_item_t *inherited;
    int inherited_count;
    CHECK(uv_os_environ(&inherited, &inherited_count) == 0);
    char **all = calloc((size_t)inherited_count + OWN_VARIABLES + 1, sizeof(*all)), **next = all;
    CHECK(all);
    *next++ = join_variable(OWN_PREFIX "DIRECTORY", notice->directory);
    *next++ = join_variable(OWN_PREFIX "PROBLEMS", notice->problems);
    *next++ = join_variable(OWN_PREFIX "MESSAGE", notice->message);
    for (int i = 0; i < inherited_count; i++) {
        if (!starts_with(inherited[i].name, OWN_PREFIX)) {
            *next++ = join_variable(inherited[i].name, inherited[i].value);
        }
    }
    uv_os_free_environ(inherited, inherited_count);
    return all;
}

static void free_environment(char **all) {
    for (char **variable = all; *variable; variable++) {
        free(*variable);
    }
    free(all);
}

static void close_handles(struct user_process *p) {
    uv_close((uv_handle_t *)&p->process, NULL);
    uv_close((uv_handle_t *)&p->timer, NULL);
}

static void process_ended(uv_process_t *process, int64_t exit_status, int signal) {
    struct user_process *p = (struct user_process *)process;
    p->exit_status = exit_status;
    p->signal = signal;
    close_handles(p);
}

static void check_due(uv_timer_t *timer) {
    struct user_process *p = timer->data;
    if (uv_now(timer->loop) < p->deadline_ms && !interrupt_came(p->interrupt_fd)) {
        return;
    }
    if (SYS_HAS_PROCESS_GROUPS) {
        (void)uv_kill(-p->process.pid, SIGKILL);
    }
    (void)uv_process_kill(&p->process, SIGKILL);
}

static int spawn(uv_loop_t *loop, struct user_process *p, const char *command, char **environment) {
    const char *words[] = {SYS_SHELL_WORDS, command, NULL};
    char *arguments[COUNT_OF(words)];
    memcpy(arguments, words, sizeof(words)); /* libuv does not change them. */
    uv_stdio_container_t stdio[] = {
        {.flags = UV_IGNORE}, {UV_INHERIT_FD, {.fd = STDERR_FILENO}}, {UV_INHERIT_FD, {.fd = STDERR_FILENO}}};
    const uv_process_options_t options = {.exit_cb = process_ended,
                                          .file = words[0],
                                          .args = arguments,
                                          .env = environment,
                                          .cwd = SYS_SHELL_DIRECTORY,
                                          .flags = SYS_HAS_PROCESS_GROUPS ? UV_PROCESS_DETACHED : 0,
                                          .stdio_count = COUNT_OF(stdio),
                                          .stdio = stdio};
    return uv_spawn(loop, &p->process, &options);
}

static int run(struct user_process *p, const char *command, char **environment) {
    uv_loop_t loop;
    int rc = uv_loop_init(&loop);
    if (rc != 0) {
        return rc;
    }
    CHECK(uv_timer_init(&loop, &p->timer) == 0);
    p->timer.data = p;
    p->deadline_ms = uv_now(&loop) + TIMEOUT_MS;
    rc = spawn(&loop, p, command, environment);
    if (rc == 0) {
        CHECK(uv_timer_start(&p->timer, check_due, CHECK_EVERY_MS, CHECK_EVERY_MS) == 0);
    } else {
        close_handles(p);
    }
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    CHECK(uv_loop_close(&loop) == 0);
    return rc;
}

bool user_command_run(const char *command, const struct user_notice *notice, int interrupt_fd) {
    struct user_process p = {.interrupt_fd = interrupt_fd};
    char **environment = new_environment(notice);
    const int rc = run(&p, command, environment);
    free_environment(environment);
    if (rc != 0) {
        cli_warning("cannot start the command of --notify: %s", uv_strerror(rc));
    } else if (p.signal != 0) {
        cli_warning("the command of --notify was killed; it may run for %d s", TIMEOUT_MS / 1000);
    } else if (p.exit_status != 0) {
        cli_warning("the command of --notify has exited with status %" PRId64, p.exit_status);
    }
    return rc == 0 && p.signal == 0 && p.exit_status == 0;
}
