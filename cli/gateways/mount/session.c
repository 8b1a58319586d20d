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
#include <sys/signalfd.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/gateways/http/heap.h"
#include "cli/gateways/mount/internal.h"
#include "cli/proc/notify.h"
#include "cli/term/command.h"
#include "cli/term/interrupt.h"

#define HEAP_KEPT_MIB 64 /* two batches of writes */
#define CHECK_CALLERS_MS 500
#define LAST_SYNC_MS 30000

/* ---- mounting ---- */

/* A mount whose process has died answers every call with ENOTCONN. */
static void clear_stale_mount(const char *directory) {
    char program[] = "fusermount3", options[] = "-uzq", end[] = "--", path[PATH_MAX];
    char *const argv[] = {program, options, end, path, NULL};
    struct statfs unused;
    pid_t pid;
    if (statfs(directory, &unused) == 0 || errno != ENOTCONN || umount2(directory, MNT_DETACH) == 0) {
        return;
    }
    (void)snprintf(path, sizeof(path), "%s", directory);
    if (posix_spawnp(&pid, program, NULL, NULL, argv, environ) == 0) {
        (void)waitpid(pid, NULL, 0);
    }
}

/* libfuse prints its own errors. Only root may admit other users without an entry in /etc/fuse.conf. */
static bool session_mount(struct fuse_adapter *a) {
    const struct mount_params *p = a->params;
    char program[] = "shoal", option[] = "-o", *options = NULL, directory[PATH_MAX];
    struct fuse_lowlevel_ops operations;
    struct stat s;
    clear_stale_mount(p->directory);
    if (!realpath(p->directory, directory) || stat(directory, &s) != 0 || (errno = S_ISDIR(s.st_mode) ? 0 : ENOTDIR)) {
        cli_error("mount: %s: %s; the mount point must be a directory that exists", p->directory, strerror(errno));
        return false;
    }
    if (asprintf(&options, "fsname=%s,subtype=shoal,default_permissions,noatime%s%s%s%s", p->bucket,
                 geteuid() == 0 ? ",allow_other" : "", p->options ? "," : "", p->options ? p->options : "",
                 p->read_only ? ",ro" : "") < 0) {
        cli_error("mount: out of memory");
        return false;
    }
    char *argv[] = {program, option, options};
    struct fuse_args args = FUSE_ARGS_INIT(sizeof(argv) / sizeof(argv[0]), argv);
    operations_get(&operations, !p->read_only); /* without them, the kernel keeps locks for this machine alone */
    a->session = a->fuse.session_new(&args, &operations, sizeof(operations), a);
    a->fuse.opt_free_args(&args);
    free(options);
    if (!a->session || a->fuse.session_mount(a->session, directory) != 0) {
        cli_error("mount: cannot mount on %s; check the options, and that this user may open /dev/fuse", directory);
        return false;
    }
    return true;
}

/* ---- serving ---- */

/* Returns false once the file system is unmounted. */
static bool read_requests(struct fuse_adapter *a, struct fuse_buf *buffer) {
    int rc = a->fuse.session_receive_buf(a->session, buffer);
    if (rc > 0) {
        a->fuse.session_process_buf(a->session, buffer);
    }
    return !a->fuse.session_exited(a->session) && (rc > 0 || rc == -EAGAIN || rc == -EINTR);
}

static bool is_told_to_stop(int signal_fd) {
    struct signalfd_siginfo info;
    return read(signal_fd, &info, sizeof(info)) == sizeof(info) && info.ssi_signo != SIGHUP;
}

static void serve(struct fuse_adapter *a, int signal_fd) {
    struct shoal *s = a->params->shoal;
    struct pollfd fds[] = {{.fd = a->fuse.session_fd(a->session), .events = POLLIN},
                           {.fd = shoal_fd(s), .events = POLLIN},
                           {.fd = a->invalidator.done_fd, .events = POLLIN},
                           {.fd = signal_fd, .events = POLLIN},
                           {.fd = metrics_fd(a->metrics), .events = POLLIN}};
    struct fuse_buf buffer = {0};
    uint64_t checked_ms = 0;
    bool runs = fcntl(fds[0].fd, F_SETFL, O_NONBLOCK) == 0;
    while (runs) {
        int timeout_ms = metrics_serve(a->metrics, fds[4].revents != 0, shoal_poll_timeout(s));
        if (!TAILQ_EMPTY(&a->running) && (timeout_ms < 0 || timeout_ms > CHECK_CALLERS_MS)) {
            timeout_ms = CHECK_CALLERS_MS;
        }
        const int ready = poll(fds, sizeof(fds) / sizeof(fds[0]), timeout_ms);
        runs = (!fds[0].revents || read_requests(a, &buffer)) && (!fds[3].revents || !is_told_to_stop(signal_fd));
        if (fds[2].revents) {
            requests_invalidated(a);
        }
        if (ready <= 0 || timeout_ms == 0 || fds[1].revents) {
            (void)shoal_run(s, 0);
        }
        if (shoal_now_ms() >= checked_ms + CHECK_CALLERS_MS) {
            checked_ms = shoal_now_ms();
            requests_check_callers(a);
        }
    }
    free(buffer.mem);
}

static int sync_files(struct fuse_adapter *a) {
    const struct shoal_fs_call call = {.size = sizeof(call), .kind = SHOAL_FS_SYNC};
    struct shoal_op *op = shoal_op_set_timeout(shoal_fs_call(a->fs, &call), LAST_SYNC_MS);
    const struct shoal_fs_result *result = NULL;
    int rc = shoal_fs_result(op, &result);
    if (rc != 0 || result->error != 0) {
        adapter_log(a, "writes to files that were still open may be lost: %s",
                    rc ? shoal_status_text(rc) : strerror(result->error));
    }
    int exit_code = rc != 0 ? CLI_UNSURE : result->error != 0 ? CLI_FAILED : CLI_DONE;
    shoal_op_free(op);
    return exit_code;
}

static int run_mounted(struct fuse_adapter *a) {
    struct interrupt signals;
    interrupt_open(&signals);
    if (a->params->notice) {
        adapter_log(a, "%s", a->params->notice);
    }
    if (!a->params->foreground && daemon(0, 0) != 0) {
        cli_error("mount: cannot continue in the background: %s", strerror(errno));
        return CLI_FAILED;
    }
    a->logs_to_syslog = !a->params->foreground;
    if (a->params->notice && a->logs_to_syslog) {
        adapter_log(a, "%s", a->params->notice);
    }
    if (!invalidator_start(&a->invalidator, &a->fuse, a->session)) {
        adapter_log(a, "cannot start a thread: %s", strerror(errno));
        return CLI_FAILED;
    }
    notify("READY=1");
    serve(a, signals.fd);
    int exit_code = sync_files(a);
    requests_abort(a);
    /* The thread may be waiting for a page, and so for a request that has not been read. */
    while (a->invalidator.done < a->invalidator.sent && !a->fuse.session_exited(a->session)) {
        struct fuse_buf buffer = {0};
        (void)poll(&(struct pollfd){.fd = a->fuse.session_fd(a->session), .events = POLLIN}, 1, 10);
        (void)read_requests(a, &buffer);
        requests_abort(a);
        invalidator_collect(&a->invalidator);
        free(buffer.mem);
    }
    invalidator_stop(&a->invalidator);
    return exit_code;
}

int session_run(const struct mount_params *params) {
    struct fuse_adapter a = {.params = params, .usable.bytes = SHOAL_USABLE_UNKNOWN};
    int exit_code = CLI_FAILED;
    heap_reuse_buffers(HEAP_KEPT_MIB);
    TAILQ_INIT(&a.running);
    TAILQ_INIT(&a.delayed);
    a.fs = shoal_fs_open(params->shoal, params->bucket,
                         SHOAL_OPTIONS(shoal_fs_options, .snapshot = params->snapshot, .waits = true,
                                       .is_flat = params->is_flat, .uid = getuid(), .gid = getgid()));
    if (libfuse_load(&a.fuse) && metrics_open(&a) && session_mount(&a)) {
        exit_code = run_mounted(&a);
        a.fuse.session_unmount(a.session);
    }
    if (a.session) {
        a.fuse.session_destroy(a.session);
    }
    metrics_close(a.metrics);
    shoal_op_free(a.fs);
    return exit_code;
}
