/* The node's side: starts the mapper, starts it again if it ends, and checks its reports. */
#include "cli/router/router.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "cli/proc/process.h"
#include "cli/router/report.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/backoff.h"
#include "node/system/system.h"
#include "node/uv/uv_world.h"

#define ROUTER_MAGIC 0x726f7574u
#define ATTEMPT_MS 5000 /* enough for UPnP, after the other two protocols have timed out */
#define REMOVAL_MS 3000
#define RESTART_FIRST_MS 1000
#define RESTART_MAX_MS 60000

struct router {
    uint32_t magic;
    struct router_params params; /* `attempted` is NULL once it has been called */
    uv_timer_t attempt_timer, restart_timer;
    uint64_t restart_ms;
    struct router_report report; /* the last one */
    bool has_report;
    struct {
        pid_t pid; /* 0: none runs */
        int fd;
        uv_poll_t poll;
        bool has_reported;
    } mapper;
};

const char *router_absence(void) {
    return NULL;
}

static struct router *router_of(void *data) {
    struct router *r = data;
    CHECK(r->magic == ROUTER_MAGIC);
    return r;
}

static void end_attempt(struct router *r) {
    void (*attempted)(void *ctx) = r->params.attempted;
    r->params.attempted = NULL;
    if (attempted) {
        attempted(r->params.ctx);
    }
}

static void attempt_timed_out(uv_timer_t *timer) {
    end_attempt(router_of(timer->data));
}

static void take_report(struct router *r, const struct router_report *report) {
    char address[NET_ADDRESS_SIZE];
    if (r->has_report && memcmp(report, &r->report, sizeof(*report)) == 0) {
        return;
    }
    r->report = *report;
    r->has_report = true;
    router_report_log(report, r->params.port, r->params.log);
    router_report_address(report, address);
    uv_world_set_mapped(r->params.world, address);
    end_attempt(r);
}

/* ---- the mapper -------------------------------------------------------------------------------------------------- */

static void start_mapper(uv_timer_t *timer);

static void restart_later(struct router *r) {
    r->restart_ms = backoff_next_ms(r->restart_ms, RESTART_FIRST_MS, RESTART_MAX_MS);
    CHECK(uv_timer_start(&r->restart_timer, start_mapper, r->restart_ms, 0) == 0);
}

static void mapper_poll_closed(uv_handle_t *handle) {
    struct router *r = router_of(handle->data);
    if (!uv_is_closing((uv_handle_t *)&r->restart_timer)) {
        restart_later(r);
    }
}

static void end_mapper(struct router *r) {
    CHECK(r->mapper.pid > 0);
    (void)kill(r->mapper.pid, SIGKILL);
    while (waitpid(r->mapper.pid, NULL, 0) < 0 && errno == EINTR) {
    }
    sys_close(r->mapper.fd);
    r->mapper.pid = 0;
}

/* The address outlasts one mapper, because the next one usually finds the same mapping. */
static void mapper_failed(struct router *r) {
    uv_close((uv_handle_t *)&r->mapper.poll, mapper_poll_closed);
    end_mapper(r);
    if (!r->mapper.has_reported) {
        take_report(r, &(const struct router_report){.status = ROUTER_SILENT});
    }
}

static void mapper_readable(uv_poll_t *poll, int status, int events) {
    struct router *r = router_of(poll->data);
    struct router_report report;
    (void)events;
    const ssize_t size = recv(r->mapper.fd, &report, sizeof(report), MSG_DONTWAIT);
    if (status == 0 && size < 0 && errno == EAGAIN) {
        return;
    }
    if (status != 0 || size != sizeof(report) || !router_report_is_valid(&report)) {
        mapper_failed(r);
        return;
    }
    r->mapper.has_reported = true;
    if (report.status == ROUTER_MAPPED) {
        r->restart_ms = 0;
    }
    take_report(r, &report);
}

/* The exec discards the copy of the node's memory, with its key. */
static _Noreturn void exec_mapper(uint16_t port) {
    char program[] = "shoal", command[] = ROUTER_MAPPER_COMMAND, number[sizeof("65535")];
    (void)snprintf(number, sizeof(number), "%u", port);
    const int self_fd = dup(process_open_self());
    process_exec_self(self_fd, (char *[]){program, command, number, NULL});
    _exit(EXIT_FAILURE);
}

/* Sets errno on failure. */
static bool spawn_mapper(struct router *r) {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return false;
    }
    const pid_t pid = process_detach(ends[1]);
    if (pid == 0) {
        exec_mapper(r->params.port);
    }
    sys_close(ends[1]);
    if (pid < 0) {
        sys_close(ends[0]);
        return false;
    }
    r->mapper.pid = pid;
    r->mapper.fd = ends[0];
    r->mapper.has_reported = false;
    return true;
}

static void start_mapper(uv_timer_t *timer) {
    struct router *r = router_of(timer->data);
    CHECK(r->mapper.pid == 0);
    if (!spawn_mapper(r)) {
        log_event(r->params.log, LOG_LIMIT, NULL, "cannot start the process for the router: %s; retrying",
                  strerror(errno));
        restart_later(r);
        return;
    }
    CHECK(uv_poll_init(r->params.world->loop, &r->mapper.poll, r->mapper.fd) == 0);
    r->mapper.poll.data = r;
    CHECK(uv_poll_start(&r->mapper.poll, UV_READABLE, mapper_readable) == 0);
}

/* ---- opening and closing ----------------------------------------------------------------------------------------- */

int router_open(const struct router_params *params, struct router **ret_router) {
    CHECK(params->port != 0 && params->attempted);
    struct router *r = calloc(1, sizeof(*r));
    if (!r) {
        return ERR_NOMEM;
    }
    r->magic = ROUTER_MAGIC;
    r->params = *params;
    CHECK(uv_timer_init(params->world->loop, &r->attempt_timer) == 0);
    CHECK(uv_timer_init(params->world->loop, &r->restart_timer) == 0);
    r->attempt_timer.data = r;
    r->restart_timer.data = r;
    uv_update_time(params->world->loop); /* Opening the store may have taken long. */
    CHECK(uv_timer_start(&r->attempt_timer, attempt_timed_out, ATTEMPT_MS, 0) == 0);
    start_mapper(&r->restart_timer);
    *ret_router = r;
    return 0;
}

void router_close(struct router *r) {
    CHECK(r->magic == ROUTER_MAGIC);
    uv_close((uv_handle_t *)&r->attempt_timer, NULL);
    uv_close((uv_handle_t *)&r->restart_timer, NULL);
    if (r->mapper.pid > 0) {
        uv_close((uv_handle_t *)&r->mapper.poll, NULL);
        (void)shutdown(r->mapper.fd, SHUT_WR);
    }
}

void router_free(struct router *r) {
    CHECK(r->magic == ROUTER_MAGIC);
    if (r->mapper.pid > 0) {
        (void)poll(&(struct pollfd){.fd = r->mapper.fd}, 1, REMOVAL_MS); /* Only POLLHUP ends it early. */
        end_mapper(r);
    }
    free(r);
}
