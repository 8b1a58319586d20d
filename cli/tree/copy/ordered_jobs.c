/* Holds back the output of each job until the earlier ones have ended. */
#include "cli/tree/copy/ordered_jobs.h"

#include <stdlib.h>

#include "crypto/check.h"

struct ordered_job {
    char *errors;
    size_t errors_size;
    bool has_ended;
};

struct ordered_jobs {
    const struct ordered_jobs_params *params;
    struct ordered_job *all;
    pthread_mutex_t lock;
    size_t reported;
};

static void report_ended(struct ordered_jobs *jobs) {
    const struct ordered_jobs_params *params = jobs->params;
    for (; jobs->reported < params->count && jobs->all[jobs->reported].has_ended; jobs->reported++) {
        const struct ordered_job *job = &jobs->all[jobs->reported];
        if (job->errors_size > 0) {
            progress_clear(params->progress);
            fputs(job->errors, stderr);
        }
        free(job->errors);
        params->report(params->ctx, jobs->reported);
    }
}

static int run_job(void *ctx, struct pool_worker *worker, void *item) {
    struct ordered_jobs *jobs = ctx;
    struct ordered_job *job = item;
    FILE *errors = open_memstream(&job->errors, &job->errors_size);
    CHECK(errors);
    cli_redirect_errors(errors);
    pool_note_exit(worker->pool, jobs->params->work(jobs->params->ctx, worker, (size_t)(job - jobs->all)));
    cli_redirect_errors(NULL);
    CHECK(fclose(errors) == 0);

    pthread_mutex_lock(&jobs->lock);
    job->has_ended = true;
    report_ended(jobs);
    pthread_mutex_unlock(&jobs->lock);
    return CLI_DONE;
}

static void run_range(struct ordered_jobs *jobs, size_t first, size_t end) {
    struct worker_pool pool;
    pool_start(&pool, &(const struct pool_params){.args = jobs->params->args,
                                                  .shoal = jobs->params->shoal,
                                                  .interrupt_fd = -1,
                                                  .work = run_job,
                                                  .ctx = jobs});
    for (size_t i = first; i < end; i++) {
        CHECK(pool_submit_transfer(&pool, &jobs->all[i], jobs->params->bytes(jobs->params->ctx, i)));
    }
    CHECK(pool_finish(&pool) == CLI_DONE && jobs->reported == end);
}

void ordered_jobs_run(const struct ordered_jobs_params *params) {
    struct ordered_jobs jobs = {
        .params = params, .all = calloc(params->count, sizeof(*jobs.all)), .lock = PTHREAD_MUTEX_INITIALIZER};
    CHECK(jobs.all && params->count > 0);
    run_range(&jobs, 0, params->count - 1);
    run_range(&jobs, params->count - 1, params->count);
    free(jobs.all);
}
