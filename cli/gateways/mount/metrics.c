/* The mount's counters, and the HTTP server that reports them. They name no file, because it asks for no credentials.
 */
#include <errno.h>
#include <stdlib.h>
#include <uv.h>

#include "cli/gateways/http/metrics_server.h"
#include "cli/gateways/mount/internal.h"
#include "cli/term/command.h"
#include "crypto/count_of.h"
#include "node/base/prometheus.h"
#include "node/system/libc.h"

#define ERRORS (EHWPOISON + 1)

static const uint64_t bounds_us[] = {100,    500,    1000,   2500,    5000,     10000,   25000,
                                     100000, 250000, 500000, 1000000, 10000000, 60000000};
#define BOUNDS COUNT_OF(bounds_us)

// clang-format off
#define KIND(name) [SHOAL_FS_##name] = #name,
static const char *const kind_names[] = {
    KIND(LOOKUP) KIND(GETATTR) KIND(SETATTR) KIND(READLINK) KIND(MAKE) KIND(CREATE) KIND(LINK) KIND(UNLINK) KIND(RMDIR)
    KIND(RENAME) KIND(OPEN) KIND(READ) KIND(WRITE) KIND(FSYNC) KIND(CLOSE) KIND(RELEASE) KIND(ALLOCATE) KIND(PUNCH)
    KIND(COPY) KIND(SEEK) KIND(OPENDIR) KIND(READDIR) KIND(GETXATTR) KIND(LISTXATTR) KIND(SETXATTR) KIND(REMOVEXATTR)
    KIND(TEST_LOCK) KIND(LOCK) KIND(USAGE)};
// clang-format on
#define KINDS COUNT_OF(kind_names)

struct mount_metrics {
    struct metrics_server *server;
    struct kind_metrics {
        uint64_t count, sum_us;
        uint64_t durations[BOUNDS + 1];
        uint64_t errors[ERRORS];
    } kinds[KINDS];
    uint64_t read_bytes, written_bytes;
};

void metrics_count(const struct kernel_request *request, int error, const struct shoal_fs_result *result) {
    struct mount_metrics *m = request->adapter->metrics;
    const enum shoal_fs_kind counted = request->kind == SHOAL_FS_ATTACH ? SHOAL_FS_GETATTR : request->kind;
    if (!m || counted >= KINDS || !kind_names[counted]) {
        return;
    }
    struct kind_metrics *kind = &m->kinds[counted];
    const uint64_t duration_us = (uv_hrtime() - request->started_ns) / 1000;
    size_t bound = 0;
    while (bound < BOUNDS && duration_us > bounds_us[bound]) {
        bound++;
    }

    kind->count++;
    kind->sum_us += duration_us;
    kind->durations[bound]++;
    kind->errors[error < ERRORS ? error : EIO]++;
    if (error == 0 && request->kind == SHOAL_FS_READ) {
        m->read_bytes += result->data_size;
    }
    if (error == 0 && request->kind == SHOAL_FS_WRITE) {
        m->written_bytes += request->size;
    }
}

static void write_metrics(void *ctx, struct buf *out) {
    const struct fuse_adapter *adapter = ctx;
    const struct mount_metrics *m = adapter->metrics;
    struct prometheus writer = {.out = out, .lower_case = true, .short_bounds = true};
    const struct kernel_request *request;
    uint64_t active = 0;
    TAILQ_FOREACH(request, &adapter->running, link) {
        active++;
    }

    prometheus_single(&writer, "shoal_mount_active_calls", "gauge", "Calls in progress.", active);
    prometheus_single(&writer, "shoal_mount_buffered_bytes", "gauge", "Memory of uncommitted writes.",
                      shoal_fs_buffered(adapter->fs));
    prometheus_single(&writer, "shoal_mount_read_bytes_total", "counter", "Bytes that the kernel has read.",
                      m->read_bytes);
    prometheus_single(&writer, "shoal_mount_written_bytes_total", "counter", "Bytes that it has written.",
                      m->written_bytes);
    prometheus_family(&writer, "shoal_mount_calls_total", "counter", "Finished calls, by kind.");
    for (size_t i = 0; i < KINDS; i++) {
        if (m->kinds[i].count > 0) {
            prometheus_sample(&writer, PROMETHEUS_LABELS("call", kind_names[i]), m->kinds[i].count);
        }
    }

    prometheus_family(&writer, "shoal_mount_errors_total", "counter", "Failed calls, by kind and error.");
    for (size_t i = 0; i < KINDS; i++) {
        for (int error = 1; error < ERRORS; error++) {
            if (m->kinds[i].errors[error] > 0) {
                prometheus_sample(&writer, PROMETHEUS_LABELS("call", kind_names[i], "error", sys_error_name(error)),
                                  m->kinds[i].errors[error]);
            }
        }
    }

    prometheus_family(&writer, "shoal_mount_call_duration_seconds", "histogram", "Time from a request to its reply.");
    for (size_t i = 0; i < KINDS; i++) {
        if (m->kinds[i].count > 0) {
            prometheus_histogram(&writer, PROMETHEUS_LABELS("call", kind_names[i]), bounds_us, BOUNDS,
                                 m->kinds[i].durations, m->kinds[i].sum_us);
        }
    }
}

/* ---- the server ---- */

bool metrics_open(struct fuse_adapter *adapter) {
    char error[HTTP_ERROR_SIZE] = "out of memory";
    if (!adapter->params->metrics_listen) {
        return true;
    }

    struct mount_metrics *m = calloc(1, sizeof(*m));
    adapter->metrics = m;
    if (m) {
        m->server = metrics_server_open(adapter->params->metrics_listen, write_metrics, adapter, error);
    }
    if (!m || !m->server) {
        cli_error("mount: --metrics-listen: %s", error);
        return false;
    }
    cli_log("mount: metrics are at http://%s" METRICS_SERVER_PATH, metrics_server_address(m->server));
    return true;
}

int metrics_fd(const struct mount_metrics *m) {
    if (!m) {
        return -1;
    }
    return metrics_server_fd(m->server);
}

int metrics_serve(struct mount_metrics *m, bool is_readable, int timeout_ms) {
    if (!m) {
        return timeout_ms;
    }
    return metrics_server_run(m->server, is_readable, timeout_ms);
}

void metrics_close(struct mount_metrics *m) {
    if (!m) {
        return;
    }
    metrics_server_close(m->server);
    free(m);
}
