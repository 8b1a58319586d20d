/* The life of a request from the kernel: its call, the invalidation that its reply may need, and its caller's death. */
#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>
#include <time.h>
#include <uv.h>

#include "cli/gateways/mount/internal.h"
#include "cli/term/command.h"

#define LOG_EVERY_MS 1000
#define SLOW_MS 1000
#define PROCESS_EXITING 4u /* PF_EXITING in proc(5) */

void adapter_log(struct fuse_adapter *a, const char *format, ...) {
    char line[1024];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(line, sizeof(line), format, list);
    va_end(list);
    if (a->logs_to_syslog) {
        cli_sanitise(line);
        syslog(LOG_DAEMON | LOG_ERR, "mount %s: %s", a->params->bucket, line);
    } else {
        cli_error("mount %s: %s", a->params->bucket, line);
    }
}

void request_release_handle(struct fuse_adapter *a, struct shoal_fs_handle *handle) {
    request_start(a, &(const struct kernel_request){0},
                  &(struct shoal_fs_call){.kind = SHOAL_FS_RELEASE, .handle = handle});
}

/* The kernel repeats an open after ESTALE, and then finds the file that another machine has just created. */
static int error_of(const struct kernel_request *r, int error) {
    return r->kind == SHOAL_FS_CREATE && error == EEXIST && !(r->file.flags & O_EXCL) ? ESTALE : error;
}

static void request_end(struct kernel_request *r) {
    struct fuse_adapter *a = r->adapter;
    const struct shoal_fs_result *result = NULL;
    int rc = shoal_fs_result(r->op, &result);
    const int error = rc == 0 ? result->error : rc == SHOAL_ERR_NOMEM ? ENOMEM : EIO;
    const bool is_unreported = rc == 0 && r->kind == SHOAL_FS_RELEASE && error != 0;
    if ((rc != 0 || result->status != 0 || is_unreported) && shoal_now_ms() >= a->logged_ms + LOG_EVERY_MS) {
        a->logged_ms = shoal_now_ms();
        adapter_log(a, "%s%s", is_unreported ? "writes to a file that is now closed have failed: " : "",
                    rc != 0           ? shoal_op_error(r->op)
                    : result->message ? result->message
                                      : strerror(error));
    }
    metrics_count(r, error, result);
    if (r->req && (error != 0 || !r->reply)) {
        a->fuse.reply_err(r->req, error_of(r, error));
    } else if (r->req) {
        r->reply(r, result);
    } else if (error == 0 && result->handle) {
        request_release_handle(a, result->handle);
    }
    shoal_op_free(r->op);
    free(r);
}

/* An open or a lock promises current content, so it also waits for the invalidations that earlier calls have started.
 */
static void call_progressed(struct shoal_op *op, void *ctx) {
    struct kernel_request *r = ctx;
    struct fuse_adapter *a = r->adapter;
    const struct shoal_fs_result *result = NULL;
    int rc = r->has_ended ? SHOAL_PENDING : shoal_fs_result(op, &result);
    if (rc == SHOAL_PENDING) {
        return;
    }
    r->has_ended = true;
    TAILQ_REMOVE(&a->running, r, link);
    if (rc == 0 && result->is_changed && !invalidator_add(&a->invalidator, result->stat.inode)) {
        adapter_log(a, "the kernel does not drop its cache fast enough, so reads may return old content");
    }
    r->after = a->invalidator.sent;
    if ((r->kind == SHOAL_FS_OPEN || r->kind == SHOAL_FS_LOCK) && r->after > a->invalidator.done) {
        TAILQ_INSERT_TAIL(&a->delayed, r, link);
    } else {
        request_end(r);
    }
}

void requests_invalidated(struct fuse_adapter *a) {
    invalidator_collect(&a->invalidator);
    for (struct kernel_request *r = TAILQ_FIRST(&a->delayed), *next; r && r->after <= a->invalidator.done; r = next) {
        next = TAILQ_NEXT(r, link);
        TAILQ_REMOVE(&a->delayed, r, link);
        request_end(r);
    }
}

static void interrupted(fuse_req_t req, void *ctx) {
    (void)req;
    shoal_fs_interrupt(((struct kernel_request *)ctx)->op);
}

void request_start(struct fuse_adapter *a, const struct kernel_request *template, struct shoal_fs_call *call) {
    struct kernel_request *r = malloc(sizeof(*r));
    const pid_t pid = template->req ? a->fuse.req_ctx(template->req)->pid : 0;
    const uint64_t started_ns = uv_hrtime();
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    call->size = sizeof(*call);
    call->now_ns = call->now_ns ? call->now_ns : (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
    call->thread = (uint32_t)pid;
    struct shoal_op *op = r ? shoal_fs_call(a->fs, call) : NULL;
    if (!op) {
        free(r);
        if (template->req) {
            a->fuse.reply_err(template->req, ENOMEM);
        }
        return;
    }
    *r = *template;
    r->adapter = a;
    r->op = shoal_op_notify(op, call_progressed, r);
    r->kind = call->kind;
    r->pid = pid;
    r->started_ms = shoal_now_ms();
    r->started_ns = started_ns;
    TAILQ_INSERT_TAIL(&a->running, r, link);
    if (call->flags & SHOAL_FS_WAIT) {
        a->fuse.req_interrupt_func(r->req, interrupted, r);
    }
}

/* Other signals must not end a call: programs do not expect EINTR from files. A fatal signal shows as a pending SIGKILL
 * until the process begins to exit. */
static bool is_dying(pid_t pid) {
    char path[64], text[1024];
    (void)snprintf(path, sizeof(path), "/proc/%d/task/%d/stat", (int)pid, (int)pid);
    FILE *file = fopen(path, "re");
    const size_t size = file ? fread(text, 1, sizeof(text) - 1, file) : 0;
    unsigned long long flags = 0, pending = 0;
    if (file) {
        (void)fclose(file);
    }
    text[size] = '\0';
    const char *at = strrchr(text, ')'); /* the end of field 2, the name */
    for (int field = 3; at && (at = strchr(at + 1, ' ')) != NULL; field++) {
        flags = field == 9 ? strtoull(at, NULL, 10) : flags;
        pending = field == 31 ? strtoull(at, NULL, 10) : pending;
    }
    return (flags & PROCESS_EXITING) || (pending >> (SIGKILL - 1) & 1);
}

/* A process that exits normally also closes its files, so a close is given up only after a longer time. */
void requests_check_callers(struct fuse_adapter *a) {
    const uint64_t now = shoal_now_ms();
    struct kernel_request *r;
    TAILQ_FOREACH(r, &a->running, link) {
        const uint64_t slow_ms = r->kind == SHOAL_FS_CLOSE ? 10 * SLOW_MS : SLOW_MS;
        if (r->req && r->pid > 0 && now >= r->started_ms + slow_ms && is_dying(r->pid)) {
            a->fuse.reply_err(r->req, EINTR);
            r->req = NULL;
            shoal_fs_interrupt(r->op);
        }
    }
}

void requests_abort(struct fuse_adapter *a) {
    TAILQ_CONCAT(&a->running, &a->delayed, link);
    for (struct kernel_request *r = TAILQ_FIRST(&a->running), *next; r; r = next) {
        next = TAILQ_NEXT(r, link);
        if (r->req) {
            a->fuse.reply_err(r->req, ENOTCONN);
        }
        shoal_op_free(r->op);
        free(r);
    }
    TAILQ_INIT(&a->running);
}
