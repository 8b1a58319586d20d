/* Prints the metrics of a pool's services and schedules, in the text format of Prometheus. */
#include "cli/jobs/submit/job_metrics.h"

#include <stdio.h>

#include "cli/jobs/submit/job_print.h"
#include "crypto/check.h"
#include "node/base/prometheus.h"

#define SERVICES (1U << SHOAL_SERVICE)
#define SCHEDULES (1U << SHOAL_PERIODIC)

/* The values are expressions in `job` and its `history`. The label is `name`, because Prometheus reserves `job`. */
// clang-format off
#define JOB_METRICS(X) \
    X(stopped, gauge, SERVICES | SCHEDULES, job->state == SHOAL_STATE_STOPPED, "1 if the job was stopped.") \
    X(blocked, gauge, SERVICES | SCHEDULES, job->obstacle != NULL, "1 if no agent could start the job.") \
    X(failing, gauge, SERVICES | SCHEDULES, history.state >= SHOAL_STATE_FAILED, \
      "1 if the last run has failed or was lost, or if an instance is not ready after a failure.") \
    X(instances_wanted, gauge, SERVICES, job->spec->count, "Instances that the service should have.") \
    X(instances_ready, gauge, SERVICES, job->ready, "Instances that pass their check.") \
    X(instances_outdated, gauge, SERVICES, job->outdated, "Instances that an update or a restart has yet to replace.") \
    X(update_failed, gauge, SERVICES, job->update_failure != NULL, "1 if the last update has failed.") \
    X(last_success_timestamp_seconds, gauge, SCHEDULES, history.succeeded_ms / 1000, \
      "The end of the last successful run; 0 if none of the last 10 has succeeded.") \
    X(next_run_timestamp_seconds, gauge, SCHEDULES, job_next_ms(job) / 1000, "The next tick; 0 if there is none.") \
    X(skipped_ticks_total, counter, SCHEDULES, job->skipped, "Ticks that found the previous run unfinished.")
// clang-format on

static void write_family(struct prometheus *writer, struct shoal_op *view, const char *pool, unsigned kinds,
                         size_t index) {
    const struct shoal_job_info *job;
    for (size_t i = 0; shoal_pool_job(view, NULL, i, &job) == 0; i++) {
        if (kinds & (1U << job->spec->kind)) {
            const struct job_history history = job_history(view, job);
#define METRIC_VALUE(name, type, kinds, value, help) (value),
            const uint64_t values[] = {JOB_METRICS(METRIC_VALUE)};
            prometheus_sample(writer, PROMETHEUS_LABELS("pool", pool, "name", job->spec->name), values[index]);
        }
    }
}

void job_metrics_print(struct shoal_op *view, const char *pool) {
    struct buf text;
    struct prometheus writer = {.out = &text};
    size_t index = 0;
    buf_init(&text, SIZE_MAX);
#define WRITE_FAMILY(name, type, kinds, value, help)             \
    prometheus_family(&writer, "shoal_job_" #name, #type, help); \
    write_family(&writer, view, pool, kinds, index++);
    JOB_METRICS(WRITE_FAMILY)
    CHECK(!text.error);
    (void)fwrite(text.bytes, 1, text.size, stdout);
    buf_release(&text);
}
