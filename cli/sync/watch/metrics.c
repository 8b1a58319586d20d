/* The metrics of a mirror. They name no file, because their server asks for no credentials. */
#include <poll.h>

#include "cli/gateways/http/metrics_server.h"
#include "cli/sync/watch/internal.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/base/prometheus.h"
#include "node/system/system.h"

static void write_metrics(void *ctx, struct buf *out) {
    struct mirror *mirror = ctx;
    struct prometheus writer = {.out = out};
    const struct dirty_paths *dirty = mirror_lock(mirror);
    const uint64_t now_ms = sys_boot_ms();
    const uint64_t marked_ms = dirty_lag_ms(dirty, now_ms), deferred_ms = pacing_lag_ms(&mirror->pacing, now_ms);
    const struct {
        const char *name, *type, *help;
        uint64_t value;
    } rows[] = {
        {"shoal_sync_lag_seconds", "gauge", "Age of the oldest change that the target may lack.",
         MAX(marked_ms, deferred_ms) / 1000},
        {"shoal_sync_copied_files_total", "counter", "Files copied.", mirror->copied},
        {"shoal_sync_copied_bytes_total", "counter", "Size of the files copied.", mirror->bytes},
        {"shoal_sync_removed_files_total", "counter", "Files removed from the target.", mirror->removed},
        {"shoal_sync_rescans_total", "counter", "Comparisons of the whole tree.", mirror->whole_passes},
        {"shoal_sync_failures_total", "counter", "Comparisons that left something to retry.", mirror->failed_passes},
    };
    mirror_unlock(mirror);
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        prometheus_single(&writer, rows[i].name, rows[i].type, rows[i].help, rows[i].value);
    }
}

bool mirror_metrics_open(struct mirror *mirror, const char *address) {
    char error[HTTP_ERROR_SIZE];
    mirror->metrics = metrics_server_open(address, write_metrics, mirror, error);
    if (!mirror->metrics) {
        cli_error("sync: --metrics-listen: %s", error);
        return false;
    }
    cli_log("sync: metrics are at http://%s" METRICS_SERVER_PATH, metrics_server_address(mirror->metrics));
    return true;
}

void *mirror_metrics_main(void *mirror) {
    const struct mirror *m = mirror;
    if (!m->metrics) {
        return NULL;
    }
    struct pollfd fds[] = {{.fd = m->stop_fd, .events = POLLIN},
                           {.fd = metrics_server_fd(m->metrics), .events = POLLIN}};
    while (fds[0].revents == 0) {
        const int timeout_ms = metrics_server_run(m->metrics, true, -1);
        (void)poll(fds, COUNT_OF(fds), timeout_ms);
    }
    return NULL;
}
