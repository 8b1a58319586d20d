/* An agent's metrics. They are a file in the text format of Prometheus, for the node exporter's textfile collector, so
 * the agent opens no port and does no work for them while it is idle. */
#ifndef SHOAL_JOB_AGENT_METRICS_H
#define SHOAL_JOB_AGENT_METRICS_H

#include <stdint.h>

#define AGENT_METRICS_FILE "shoal_agent.prom"

// clang-format off
#define AGENT_METRICS(X) \
    X(attempts_running, gauge, "Attempts that have started and not ended.") \
    X(broken, gauge, "1 while a fault of its machine, such as a full disk, keeps the agent from taking tasks.") \
    X(attempts_started_total, counter, "Attempts that the agent has claimed.") \
    X(attempts_succeeded_total, counter, "Attempts that ended by themselves with status 0.") \
    X(attempts_failed_total, counter, "Attempts that failed, including failed starts.") \
    X(attempts_stopped_total, counter, "Attempts that were stopped, moved or evicted.") \
    X(start_failures_total, counter, "Failed attempts whose command was never executed.") \
    X(out_of_memory_total, counter, "Attempts that the kernel killed for lack of memory.") \
    X(log_bytes_total, counter, "Output of the attempts that have ended.") \
    X(notices_total, counter, "Warnings of the scheduler, such as refused jobs and lost leases.") \
    X(joins_total, counter, "Registrations in the pool: one at the start, and one after each lost lease.")
// clang-format on

struct agent_metrics {
#define AGENT_METRIC_MEMBER(name, type, help) uint64_t name;
    AGENT_METRICS(AGENT_METRIC_MEMBER)
};

/* Replaces the file atomically. Returns 0 or an errno. */
int agent_metrics_write(const struct agent_metrics *m, int directory, const char *pool, const char *agent);

#endif
