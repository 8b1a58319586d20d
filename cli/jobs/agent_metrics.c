#include "cli/jobs/agent_metrics.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "node/system/system.h"

#define NEW_NAME AGENT_METRICS_FILE ".new"

int agent_metrics_write(const struct agent_metrics *m, int directory, const char *pool, const char *agent) {
#define METRIC_ROW(name, type, help) {"shoal_agent_" #name, #type, help, m->name},
    const struct {
        const char *name, *type, *help;
        uint64_t value;
    } rows[] = {AGENT_METRICS(METRIC_ROW)};
    const int fd = openat(directory, NEW_NAME, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    int error = fd < 0 ? errno : 0;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]) && error == 0; i++) {
        if (dprintf(fd, "# HELP %s %s\n# TYPE %s %s\n%s{pool=\"%s\",agent=\"%s\"} %" PRIu64 "\n", rows[i].name,
                    rows[i].help, rows[i].name, rows[i].type, rows[i].name, pool, agent, rows[i].value) < 0) {
            error = errno;
        }
    }
    sys_close(fd);
    return error == 0 && renameat(directory, NEW_NAME, directory, AGENT_METRICS_FILE) != 0 ? errno : error;
}
