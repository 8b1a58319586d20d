/* The life of a request from the kernel: its call, the invalidation that its reply may need, and its caller's death. */
#include <errno.h>
#include <signal.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

#include "cli/gateways/mount/internal.h"
#include "cli/term/command.h"
#include "cli/term/log_writer.h"
#include "node/base/time_units.h"

#define LOG_EVERY_MS 1000
#define SLOW_MS 1000
#define SLOW_CLOSE_MS 10000
#define DROP_WAIT_MS 50

static void send_to_syslog(const char *line, size_t size) {
    syslog(LOG_DAEMON | LOG_ERR, "%.*s", (int)size - 1, line);
}

static void report_log_gap(void *ctx, const struct log_trouble *trouble) {
    const struct fuse_adapter *adapter = ctx;
    if (trouble->dropped > 0) {
        syslog(LOG_DAEMON | LOG_ERR, "mount %s: %" PRIu64 " lines of this log were dropped, because it was blocked",
               adapter->params->bucket, trouble->dropped);
    }
}

void adapter_open_system_log(struct fuse_adapter *adapter) {
    adapter->system_log = log_writer_open(&(const struct log_writer_params){
        .fd = -1, .deliver = send_to_syslog, .report = report_log_gap, .ctx = adapter});
}

void adapter_close_system_log(struct fuse_adapter *adapter) {
    if (adapter->system_log) {
        (void)log_writer_close(adapter->system_log);
        adapter->system_log = NULL;
    }
}

void adapter_log(struct fuse_adapter *adapter, const char *format, ...) {
    char text[1024], line[sizeof(text) + SHOAL_BUCKET_MAX + sizeof("mount : ")];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(text, sizeof(text), format, list);
    va_end(list);
    (void)snprintf(line, sizeof(line), "mount %s: %s", adapter->params->bucket, text);
    if (!adapter->system_log) {
        cli_error("%s", line);
        return;
    }
    cli_sanitise(line);
    const size_t size = strlen(line);
    line[size] = '\n';
    log_writer_add(adapter->system_log, line, size + 1, LOG_NOW);
}

/* Without a range of pages, this waits for no request. The kernel may not have the inode. */
void adapter_drop_attributes(void *context, uint64_t inode) {
    const struct fuse_adapter *adapter = context;
    const fuse_ino_t id = inode == adapter->top ? FUSE_ROOT_ID : inode;
    (void)adapter->fuse.lowlevel_notify_inval_inode(adapter->session, id, -1, 0);
}

void request_release_handle(struct fuse_adapter *adapter, struct shoal_fs_handle *handle) {
    request_start(adapter, &(const struct kernel_request){0},
                  &(struct shoal_fs_call){.kind = SHOAL_FS_RELEASE, .handle = handle});
}

/* If another machine has just created a file that the caller may lack the right to open, ESTALE makes the kernel repeat
 * the open, and check that. A mounted subdirectory that is missing is stale too. */
static int error_of(const struct kernel_request *request, int error) {
    if (request->kind == SHOAL_FS_CREATE && error == EEXIST && !(request->file.flags & O_EXCL)) {
        return ESTALE;
    }
    if (request->kind == SHOAL_FS_ATTACH && error == ENOENT) {
        return ESTALE;
    }
    return error;
}

static void log_failure(struct fuse_adapter *adapter, const char *context, const char *cause) {
    if (shoal_now_ms() >= adapter->logged_ms + LOG_EVERY_MS) {
        adapter->logged_ms = shoal_now_ms();
        adapter_log(adapter, "%s%s", context, cause);
    }
}

/* Returns a value of errno, and logs the failures that this value does not explain to the caller. */
static int take_result(struct kernel_request *request, const struct shoal_fs_result **ret_result) {
    const int rc = shoal_fs_result(request->op, ret_result);
    if (rc != 0) {
        log_failure(request->adapter, "", shoal_op_error(request->op));
        return rc == SHOAL_ERR_NOMEM ? ENOMEM : EIO;
    }

    const struct shoal_fs_result *result = *ret_result;
    const bool is_unreported = request->kind == SHOAL_FS_RELEASE && result->error != 0;
    if (result->message || is_unreported) {
        const char *cause = result->message;
        if (!cause) {
            cause = strerror(result->error);
        }
        log_failure(request->adapter, is_unreported ? "writes to a file that is now closed have failed: " : "", cause);
    }
    return result->error;
}

static void request_end(struct kernel_request *request) {
    struct fuse_adapter *adapter = request->adapter;
    const struct shoal_fs_result *result = NULL;
    const int error = take_result(request, &result);
    metrics_count(request, error, result);
    if (request->req && (error != 0 || !request->reply)) {
        adapter->fuse.reply_err(request->req, error_of(request, error));
    } else if (request->req) {
        request->reply(request, result);
    } else if (error == 0 && result->handle) {
        request_release_handle(adapter, result->handle);
    }
    shoal_op_free(request->op);
    free(request);
}

static bool is_delayed(const struct fuse_adapter *adapter, uint64_t inode) {
    const struct kernel_request *request = TAILQ_FIRST(&adapter->delayed);
    while (request && request->inode != inode) {
        request = TAILQ_NEXT(request, link);
    }
    return request != NULL;
}

/* An open or a lock promises current content, so it also waits for the invalidations that earlier calls have started.
 * A larger size must wait too, and so must a direct write, or readers would see the zeros that pad the old last page.
 */
static bool awaits_invalidator(const struct kernel_request *request, const struct shoal_fs_result *result) {
    if (request->after <= request->adapter->invalidator.done) {
        return false;
    }
    const bool has_size = request->reply == reply_entry || request->reply == reply_attr;
    if ((has_size && !request->truncates) || request->kind == SHOAL_FS_CREATE) {
        return result->error == 0 && (result->is_changed || is_delayed(request->adapter, result->stat.inode));
    }
    if (request->kind == SHOAL_FS_OPEN) {
        const uint64_t inode = result->stat.inode;
        return invalidator_may_be_dropping(&request->adapter->invalidator, inode) ||
               is_delayed(request->adapter, inode);
    }
    return request->kind == SHOAL_FS_LOCK || request->bypassed.inode != 0;
}

/* A truncation cannot wait for the invalidator, because it blocks the writeback of pages. */
static void cancel_sizes(struct fuse_adapter *adapter, const struct shoal_fs_stat *stat) {
    struct kernel_request *request;
    TAILQ_FOREACH(request, &adapter->delayed, link) {
        if (request->inode == stat->inode && request->file_size > stat->size) {
            request->file_size = 0;
        }
    }
}

/* The kernel ignores the size in a reply that an invalidation has overtaken. Storing no bytes at the end raises it, and
 * waits for no page. */
static void raise_size(const struct kernel_request *request) {
    struct fuse_bufvec nothing = FUSE_BUFVEC_INIT(0);
    const struct fuse_adapter *adapter = request->adapter;
    if (request->file_size > 0) {
        (void)adapter->fuse.lowlevel_notify_store(adapter->session, request->inode, (off_t)request->file_size, &nothing,
                                                  FUSE_BUF_NO_SPLICE);
    }
}

static void drop_pages(struct fuse_adapter *adapter, struct page_range range) {
    if (!invalidator_add(&adapter->invalidator, range)) {
        adapter_log(adapter, "the kernel does not drop its cache fast enough, so reads may return old content");
    }
}

static bool may_hold_pages(const struct fuse_adapter *adapter) {
    const struct kernel_request *request = TAILQ_FIRST(&adapter->running);
    while (request && request->kind != SHOAL_FS_READ && request->kind != SHOAL_FS_WRITE) {
        request = TAILQ_NEXT(request, link);
    }
    return request != NULL;
}

/* The library acknowledges the recall next, and the other machine's close then returns. So this waits for the drop,
 * but only briefly: a page may be locked by a request that this thread has yet to serve. */
void adapter_drop_pages(void *context, uint64_t inode) {
    struct fuse_adapter *adapter = context;
    const bool is_idle = adapter->invalidator.done == adapter->invalidator.sent;
    drop_pages(adapter, (struct page_range){.inode = inode});
    if (is_idle && !may_hold_pages(adapter)) {
        invalidator_wait(&adapter->invalidator, DROP_WAIT_MS);
    }
}

/* The append before has dropped the last page of the file, so the next one need not unless it may have been read. */
static void note_direct_append(struct kernel_request *request) {
    struct fuse_adapter *adapter = request->adapter;
    const struct page_range range = request->bypassed;
    struct direct_append *last = &adapter->appended[range.inode % APPENDED_FILES];
    if (last->inode == range.inode && last->end == range.offset && last->page_fills == adapter->page_fills) {
        request->bypassed.inode = 0;
    }
    last->inode = range.inode;
    last->end = range.offset + range.size;
    last->page_fills = adapter->page_fills;
}

/* The reply to an append raises the size, and a follower would then read the record at a place that it will not keep.
 * The write itself locks a last page that the kernel has not read. No reader gets that one from the cache, and its drop
 * would wait for the reply. The mount cannot be sure of that state, so the wait is brief. */
static void drop_guessed_place(struct fuse_adapter *adapter, struct page_range range) {
    const uint64_t page = (uint64_t)getpagesize();
    const uint64_t first_page_end = (range.offset / page + 1) * page, end = range.offset + range.size;
    const bool begins_page = range.offset % page == 0;
    bool *was_read = &adapter->was_read[range.inode % APPENDED_FILES];
    if (end > first_page_end || (begins_page && end == first_page_end)) {
        range.size = end / page * page - range.offset;
    } else if (begins_page || !*was_read) {
        return;
    }
    *was_read = false;
    drop_pages(adapter, range);
    invalidator_await_all(&adapter->invalidator, DROP_WAIT_MS);
}

static void call_ended(struct kernel_request *request, int rc, const struct shoal_fs_result *result) {
    struct fuse_adapter *adapter = request->adapter;
    request->has_ended = true;
    TAILQ_REMOVE(&adapter->running, request, link);
    if (rc == 0 && result->error == 0 && request->appends && request->bypassed.inode != 0) {
        note_direct_append(request);
    }
    if (rc == 0 && result->is_changed && request->guessed.inode != 0) {
        drop_guessed_place(adapter, request->guessed);
    }
    if (rc == 0 && result->is_changed) {
        drop_pages(adapter, (struct page_range){.inode = result->stat.inode});
    } else if (rc == 0 && request->bypassed.inode != 0) {
        drop_pages(adapter, request->bypassed);
    }

    if (rc == 0 && result->is_acl_changed && adapter->has_acls) {
        adapter_drop_attributes(adapter, result->stat.inode);
    }

    request->after = adapter->invalidator.sent;
    if (rc == 0 && request->truncates) {
        cancel_sizes(adapter, &result->stat);
    }
    if (rc == 0 && awaits_invalidator(request, result)) {
        request->inode = result->stat.inode;
        request->file_size = result->is_changed && request->kind != SHOAL_FS_WRITE ? result->stat.size : 0;
        TAILQ_INSERT_TAIL(&adapter->delayed, request, link);
    } else {
        request_end(request);
    }
}

static bool reports_change(const struct shoal_fs_result *result, uint64_t inode) {
    return result->stat.inode == inode && (result->is_changed || result->is_acl_changed);
}

/* Only the first call that sees a change reports it, and callbacks need not come in that order. */
static void take_changes_before(const struct kernel_request *request, uint64_t inode) {
    for (struct kernel_request *other = TAILQ_FIRST(&request->adapter->running), *next; other; other = next) {
        const struct shoal_fs_result *result = NULL;
        next = TAILQ_NEXT(other, link);
        if (other != request && shoal_fs_result(other->op, &result) == 0 && reports_change(result, inode)) {
            call_ended(other, 0, result);
        }
    }
}

static void call_progressed(struct shoal_op *op, void *ctx) {
    struct kernel_request *request = ctx;
    const struct shoal_fs_result *result = NULL;
    if (request->has_ended) {
        return;
    }
    const int rc = shoal_fs_result(op, &result);
    if (rc == 0 && result->stat.inode != 0) {
        take_changes_before(request, result->stat.inode);
    }
    if (rc != SHOAL_PENDING) {
        call_ended(request, rc, result);
    }
}

void requests_invalidated(struct fuse_adapter *adapter) {
    invalidator_collect(&adapter->invalidator);
    for (struct kernel_request *request = TAILQ_FIRST(&adapter->delayed), *next;
         request && request->after <= adapter->invalidator.done; request = next) {
        next = TAILQ_NEXT(request, link);
        TAILQ_REMOVE(&adapter->delayed, request, link);
        raise_size(request);
        request_end(request);
    }
}

static void request_interrupted(fuse_req_t req, void *ctx) {
    (void)req;
    shoal_fs_interrupt(((struct kernel_request *)ctx)->op);
}

/* Most calls end in the cache, and need no turn of the loop. None may overtake a result with an invalidation. */
static bool ends_at_once(const struct kernel_request *request) {
    const struct shoal_fs_result *result = NULL;
    const bool is_alone = TAILQ_FIRST(&request->adapter->running) == request;
    return is_alone && shoal_fs_result(shoal_op_set_wait(request->op, 0), &result) != SHOAL_PENDING;
}

/* Whether such a request shows that its thread has ended its last lookup. Reads and writes may have been queued
 * earlier, and a security module reads attributes in the middle of a lookup. */
static bool follows_last_reply(const struct shoal_fs_call *call) {
    if (call->kind == SHOAL_FS_WRITE) {
        return call->flags & SHOAL_FS_FRAGMENT;
    }
    return call->kind != SHOAL_FS_READ && call->kind != SHOAL_FS_GETXATTR;
}

void request_start(struct fuse_adapter *adapter, const struct kernel_request *template, struct shoal_fs_call *call) {
    struct kernel_request *request = malloc(sizeof(*request));
    pid_t pid = 0;
    if (template->req) {
        pid = adapter->fuse.req_ctx(template->req)->pid;
        call->umask = adapter->fuse.req_ctx(template->req)->umask;
    }
    const uint64_t started_ns = uv_hrtime();
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    call->size = sizeof(*call);
    call->thread = follows_last_reply(call) ? (uint32_t)pid : 0;
    call->inode = adapter_inode(adapter, call->inode);
    call->to_inode = adapter_inode(adapter, call->to_inode);
    if (!call->now_ns) {
        call->now_ns = (int64_t)now.tv_sec * NS_PER_SECOND + now.tv_nsec;
    }

    struct shoal_op *op = NULL;
    if (request) {
        op = shoal_fs_call(adapter->fs, call);
    }
    if (!op) {
        free(request);
        if (template->req) {
            adapter->fuse.reply_err(template->req, ENOMEM);
        }
        return;
    }

    *request = *template;
    request->adapter = adapter;
    request->op = op;
    request->kind = call->kind;
    request->pid = pid;
    request->started_ms = shoal_now_ms();
    request->started_ns = started_ns;
    request->appends = call->flags & SHOAL_FS_APPEND;
    adapter->page_fills +=
        call->kind == SHOAL_FS_READ || (call->kind == SHOAL_FS_WRITE && request->bypassed.inode == 0);
    request->truncates = call->parts & SHOAL_FS_SIZE;
    TAILQ_INSERT_TAIL(&adapter->running, request, link);
    if (ends_at_once(request)) {
        call_progressed(op, request);
        return;
    }
    (void)shoal_op_notify(op, call_progressed, request);
    if (call->flags & SHOAL_FS_WAIT) {
        adapter->fuse.req_interrupt_func(request->req, request_interrupted, request);
    }
}

/* Whether the thread is exiting or has a fatal signal, which shows as a pending SIGKILL. Only then may its call be
 * abandoned, because programs do not expect EINTR from files. An exiting thread has no table of descriptors.
 *
 * Reading `stat` instead would take the thread's exec lock, which it holds while execve waits for a flush. */
static bool is_dying(pid_t pid) {
    char path[64], line[256];
    (void)snprintf(path, sizeof(path), "/proc/%d/task/%d/status", (int)pid, (int)pid);
    FILE *file = fopen(path, "re");
    if (!file) {
        return false;
    }

    bool is_exiting = false;
    unsigned long long pending = 0;
    while (fgets(line, sizeof(line), file)) {
        is_exiting |= strcmp(line, "FDSize:\t0\n") == 0;
        if (strncmp(line, "SigPnd:", strlen("SigPnd:")) == 0) {
            pending = strtoull(line + strlen("SigPnd:"), NULL, 16);
        }
    }
    (void)fclose(file);
    return is_exiting || (pending >> (SIGKILL - 1) & 1);
}

/* A process that exits normally also closes its files, so a close is given up only after a longer time. */
void requests_check_callers(struct fuse_adapter *adapter) {
    const uint64_t now = shoal_now_ms();
    struct kernel_request *request;
    TAILQ_FOREACH(request, &adapter->running, link) {
        const uint64_t slow_ms = request->kind == SHOAL_FS_CLOSE ? SLOW_CLOSE_MS : SLOW_MS;
        const bool is_slow = now >= request->started_ms + slow_ms;
        if (request->req && request->pid > 0 && is_slow && is_dying(request->pid)) {
            adapter->fuse.reply_err(request->req, EINTR);
            request->req = NULL;
            shoal_fs_interrupt(request->op);
        }
    }
}

void requests_abort(struct fuse_adapter *adapter) {
    TAILQ_CONCAT(&adapter->running, &adapter->delayed, link);
    for (struct kernel_request *request = TAILQ_FIRST(&adapter->running), *next; request; request = next) {
        next = TAILQ_NEXT(request, link);
        if (request->req) {
            adapter->fuse.reply_err(request->req, ENOTCONN);
        }
        shoal_op_free(request->op);
        free(request);
    }
    TAILQ_INIT(&adapter->running);
}
