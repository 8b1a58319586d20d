/* Mounts the file system, serves the kernel until it is unmounted, and then commits the last writes. */
#include "cli/gateways/mount/session.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/gateways/mount/internal.h"
#include "cli/proc/notify.h"
#include "cli/term/command.h"
#include "cli/term/interrupt.h"
#include "crypto/count_of.h"
#include "node/system/libc.h"
#include "node/system/power.h"

#define HEAP_KEPT_MIB 64 /* two batches of writes */
#define CHECK_CALLERS_MS 500
#define LAST_SYNC_MS 30000
#define LAST_POLL_MS 2000
#define LAST_REQUESTS_POLL_MS 10

/* ---- mounting ---- */

/* A mount whose process has died answers every call with ENOTCONN. */
static void clear_stale_mount(const char *directory) {
    char program[] = "fusermount3", options[] = "-uzq", end[] = "--", path[PATH_MAX];
    char *const argv[] = {program, options, end, path, NULL};
    struct statfs unused;
    pid_t pid;
    if (statfs(directory, &unused) == 0 || errno != ENOTCONN) {
        return;
    }
    if (umount2(directory, MNT_DETACH) == 0) {
        return;
    }

    (void)snprintf(path, sizeof(path), "%s", directory);
    if (posix_spawnp(&pid, program, NULL, NULL, argv, environ) == 0) {
        (void)waitpid(pid, NULL, 0);
    }
}

/* Sets errno if it returns false. */
static bool resolve_directory(const char *path, char out[PATH_MAX], struct stat *ret_status) {
    if (!realpath(path, out)) {
        return false;
    }
    if (stat(out, ret_status) != 0) {
        return false;
    }
    if (!S_ISDIR(ret_status->st_mode)) {
        errno = ENOTDIR;
        return false;
    }
    return true;
}

/* libfuse prints its own errors. Only root may admit other users without an entry in /etc/fuse.conf. */
static bool session_mount(struct fuse_adapter *adapter, const char *directory) {
    const struct mount_params *params = adapter->params;
    char program[] = "shoal", option[] = "-o", *options = NULL;
    struct fuse_lowlevel_ops operations;

    const int size = asprintf(&options, "fsname=%s,subtype=shoal,default_permissions,noatime%s%s%s%s", params->bucket,
                              geteuid() == 0 ? ",allow_other" : "", params->options ? "," : "",
                              params->options ? params->options : "", params->read_only ? ",ro" : "");
    if (size < 0) {
        cli_error("mount: out of memory");
        return false;
    }

    char *argv[] = {program, option, options};
    struct fuse_args args = FUSE_ARGS_INIT(COUNT_OF(argv), argv);
    /* Without the operations for locks, the kernel keeps them for this machine alone. */
    operations_get(&operations, !params->read_only || params->is_reader);
    adapter->session = adapter->fuse.session_new(&args, &operations, sizeof(operations), adapter);
    adapter->fuse.opt_free_args(&args);
    free(options);
    if (!adapter->session || adapter->fuse.session_mount(adapter->session, directory) != 0) {
        cli_error("mount: cannot mount on %s; check the options, and that this user may open /dev/fuse", directory);
        return false;
    }
    return true;
}

/* ---- serving ---- */

/* Returns false once the file system is unmounted. */
static bool read_requests(struct fuse_adapter *adapter, struct fuse_buf *buffer) {
    int rc = adapter->fuse.session_receive_buf(adapter->session, buffer);
    if (rc > 0) {
        adapter->fuse.session_process_buf(adapter->session, buffer);
    }
    return !adapter->fuse.session_exited(adapter->session) && (rc > 0 || rc == -EAGAIN || rc == -EINTR);
}

static void serve(struct fuse_adapter *adapter, int signal_fd) {
    struct shoal *shoal = adapter->params->shoal;
    enum { KERNEL, SWARM, INVALIDATOR, SIGNALS, METRICS };
    struct pollfd fds[] = {[KERNEL] = {.fd = adapter->fuse.session_fd(adapter->session), .events = POLLIN},
                           [SWARM] = {.fd = shoal_fd(shoal), .events = POLLIN},
                           [INVALIDATOR] = {.fd = adapter->invalidator.done_fd, .events = POLLIN},
                           [SIGNALS] = {.fd = signal_fd, .events = POLLIN},
                           [METRICS] = {.fd = metrics_fd(adapter->metrics), .events = POLLIN}};
    struct fuse_buf buffer = {0};
    uint64_t checked_ms = 0;
    bool runs = fcntl(fds[KERNEL].fd, F_SETFL, O_NONBLOCK) == 0;

    while (runs) {
        const int swarm_ms = shoal_poll_timeout(shoal);
        int timeout_ms = metrics_serve(adapter->metrics, fds[METRICS].revents != 0, swarm_ms);

        if (!TAILQ_EMPTY(&adapter->running) && (timeout_ms < 0 || timeout_ms > CHECK_CALLERS_MS)) {
            timeout_ms = CHECK_CALLERS_MS;
        }

        const int ready = poll(fds, COUNT_OF(fds), timeout_ms);
        if (fds[KERNEL].revents) {
            runs = read_requests(adapter, &buffer);
        }
        if (runs && fds[SIGNALS].revents) {
            runs = !interrupt_stops_server(signal_fd);
        }
        if (fds[INVALIDATOR].revents) {
            requests_invalidated(adapter);
        }
        if (ready <= 0 || timeout_ms == 0 || fds[SWARM].revents) {
            (void)shoal_run(shoal, 0);
        }
        if (shoal_now_ms() >= checked_ms + CHECK_CALLERS_MS) {
            checked_ms = shoal_now_ms();
            requests_check_callers(adapter);
        }
    }
    free(buffer.mem);
}

static int sync_files(struct fuse_adapter *adapter) {
    const struct shoal_fs_call call = {.size = sizeof(call), .kind = SHOAL_FS_SYNC};
    struct shoal_op *op = shoal_op_set_timeout(shoal_fs_call(adapter->fs, &call), LAST_SYNC_MS);
    const struct shoal_fs_result *result = NULL;
    int rc = shoal_fs_result(op, &result);
    int exit_code = CLI_DONE;
    const char *cause = NULL;

    if (rc != 0) {
        exit_code = CLI_UNSURE;
        cause = shoal_status_text(rc);
    } else if (result->error != 0) {
        exit_code = CLI_FAILED;
        cause = strerror(result->error);
    }
    if (cause) {
        adapter_log(adapter, "writes to files that were still open may be lost: %s", cause);
    }
    shoal_op_free(op);
    return exit_code;
}

/* If this fails, other clients wait until the leases have expired. */
static void return_leases(struct fuse_adapter *adapter) {
    const struct shoal_fs_call call = {.size = sizeof(call), .kind = SHOAL_FS_UNCACHE};
    struct shoal_op *op = shoal_op_set_timeout(shoal_fs_call(adapter->fs, &call), LAST_POLL_MS);
    const struct shoal_fs_result *result = NULL;
    (void)shoal_fs_result(op, &result);
    shoal_op_free(op);
}

static int run_mounted(struct fuse_adapter *adapter) {
    struct interrupt signals;
    interrupt_open_for_server(&signals);
    if (adapter->params->notice) {
        adapter_log(adapter, "%s", adapter->params->notice);
    }
    if (!adapter->params->foreground && daemon(0, 0) != 0) {
        cli_error("mount: cannot continue in the background: %s", strerror(errno));
        return CLI_FAILED;
    }

    if (!adapter->params->foreground) {
        adapter_open_system_log(adapter);
    }
    if (adapter->params->notice && adapter->system_log) {
        adapter_log(adapter, "%s", adapter->params->notice);
    }
    if (!reply_timer_start(&adapter->reply_timer)) {
        adapter_log(adapter, "cannot create a timer: %s", strerror(errno));
        return CLI_FAILED;
    }
    if (!invalidator_start(&adapter->invalidator, &adapter->fuse, adapter->session)) {
        adapter_log(adapter, "cannot start a thread: %s", strerror(errno));
        return CLI_FAILED;
    }

    notify("READY=1");
    serve(adapter, signals.fd);
    int exit_code = sync_files(adapter);
    return_leases(adapter);
    requests_abort(adapter);

    /* The thread may be waiting for a page, and so for a request that has not been read. */
    while (adapter->invalidator.done < adapter->invalidator.sent && !adapter->fuse.session_exited(adapter->session)) {
        struct fuse_buf buffer = {0};
        (void)poll(&(struct pollfd){.fd = adapter->fuse.session_fd(adapter->session), .events = POLLIN}, 1,
                   LAST_REQUESTS_POLL_MS);
        (void)read_requests(adapter, &buffer);
        requests_abort(adapter);
        invalidator_collect(&adapter->invalidator);
        free(buffer.mem);
    }
    invalidator_stop(&adapter->invalidator);
    reply_timer_stop(&adapter->reply_timer);
    return exit_code;
}

int session_run(const struct mount_params *params) {
    struct fuse_adapter adapter = {.params = params, .top = params->top, .usable.bytes = SHOAL_USABLE_UNKNOWN};
    int exit_code = CLI_FAILED;
    char directory[PATH_MAX];
    struct stat point;
    /* The kernel's timeouts stand still during a suspend, so a grant could outlast its lease. */
    const bool grants = !sys_may_suspend();

    clear_stale_mount(params->directory);
    if (!resolve_directory(params->directory, directory, &point)) {
        cli_error("mount: %s: %s; the mount point must be a directory that exists", params->directory, strerror(errno));
        return CLI_FAILED;
    }
    sys_heap_reuse_buffers(HEAP_KEPT_MIB);
    TAILQ_INIT(&adapter.running);
    TAILQ_INIT(&adapter.delayed);
    adapter.fs = shoal_fs_open(
        params->shoal, params->bucket,
        SHOAL_OPTIONS(shoal_fs_options, .snapshot = params->snapshot, .waits = true, .caches = true,
                      .is_flat = params->is_flat, .uid = getuid(), .gid = getgid(), .directory = params->subdirectory,
                      .drop_attributes = grants ? adapter_drop_attributes : NULL, .drop_pages = adapter_drop_pages,
                      .context = &adapter, .is_reader = params->is_reader,
                      .root_mode = point.st_mode & ~(mode_t)(S_ISUID | S_ISGID), .root_uid = point.st_uid,
                      .root_gid = point.st_gid));
    if (!libfuse_load(&adapter.fuse)) {
        goto done;
    }
    if (!metrics_open(&adapter)) {
        goto done;
    }
    if (!session_mount(&adapter, directory)) {
        goto done;
    }

    exit_code = run_mounted(&adapter);
    adapter_close_system_log(&adapter);
    adapter.fuse.session_unmount(adapter.session);

done:
    if (adapter.session) {
        adapter.fuse.session_destroy(adapter.session);
    }
    metrics_close(adapter.metrics);
    shoal_op_free(adapter.fs);
    return exit_code;
}
