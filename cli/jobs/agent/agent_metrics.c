/* Writes an agent's metrics to a file, in the text format of Prometheus. */
#include "cli/jobs/agent/agent_metrics.h"

#include <errno.h>

#include "node/base/prometheus.h"
#include "node/system/system.h"

#define FILE_SIZE_MAX 16384

int agent_metrics_write(const struct agent_metrics *m, int directory, const char *pool, const char *agent) {
    struct buf text;
    struct prometheus writer = {.out = &text};
    buf_init(&text, FILE_SIZE_MAX);
#define WRITE_METRIC(name, type, help)                             \
    prometheus_family(&writer, "shoal_agent_" #name, #type, help); \
    prometheus_sample(&writer, PROMETHEUS_LABELS("pool", pool, "agent", agent), m->name);
    AGENT_METRICS(WRITE_METRIC)
    const struct sys_file file = {.bytes = text.bytes, .size = text.size, .mode = 0644, .no_sync = true};
    int error = 0;
    if (text.error) {
        error = ENOMEM;
    } else if (!sys_replace_file(directory, AGENT_METRICS_FILE ".new", AGENT_METRICS_FILE, &file)) {
        error = errno;
    }
    buf_release(&text);
    return error;
}
