/* Decides whether a run of a periodic job, or the restart of a service, is authorized and is no replay.
 *
 * Each run has an even serial number: the time of its tick, or twice the revision of its request. Ticks and requests
 * have a mark each, which holds the serial of the last run that has started here, or an odd number above those of the
 * runs that are over. */
#include "cli/jobs/scheduler/agent_internal.h"
#include "cli/jobs/scheduler/placement.h"
#include "crypto/minmax.h"

#define EARLY_MS ((uint64_t)10000)                /* by which two agents' readings of the swarm's clock may differ */
#define CLOCK_SLACK_MS ((uint64_t)10 * 60 * 1000) /* for the clock of the submitter */

/* ---- requests --------------------------------------------------------------------------------------------------- */

static bool is_for_job(const struct jobs_request *request, const struct jobs_job *job) {
    return request->revision > job->revision && request->record.restarts == (job->job.spec.kind == JOBS_SERVICE);
}

/* Returns the revision of the job's request, or 0 if it is not authorized. Any client of the pool can store an old
 * signed request again, which gives its key a new revision. For a signed request, the revision under the signature
 * therefore counts. */
static uint64_t revision_of_request(const struct jobs_agent *a, const struct jobs_job *job) {
    const struct jobs_request *request = &job->request;
    if (!is_for_job(request, job)) {
        return 0;
    }
    if (jobs_allows_any_request(&job->job.spec)) {
        return request->revision;
    }
    if (!request->is_signed || !jobs_is_trusted(&a->record, request->record.key)) {
        return 0;
    }
    if (memcmp(request->record.job, job->job.signature, sizeof(request->record.job)) != 0) {
        return 0;
    }
    return request->record.revision;
}

uint64_t jobs_requested_at(const struct jobs_agent *a, const struct jobs_job *job) {
    const uint64_t approved = is_for_job(&job->approval, job) ? job->approval.revision : 0;
    const uint64_t requested = revision_of_request(a, job);
    return MAX(approved, requested);
}

/* ---- marks ------------------------------------------------------------------------------------------------------ */

struct jobs_mark *jobs_run_mark(const struct jobs_agent *a, const struct jobs_job *job, uint64_t tick_ms) {
    return jobs_table_find(&a->marks.table, tick_ms != 0 ? job->admission.mark : job->admission.request_mark);
}

uint64_t jobs_run_serial(const struct jobs_agent *a, const struct jobs_job *job, uint64_t tick_ms) {
    if (tick_ms != 0) {
        return tick_ms;
    }
    return 2 * jobs_requested_at(a, job);
}

/* Records that all runs up to this serial are over. Serials are even, so `serial | 1` excludes no later run. */
static void close_runs(struct jobs_agent *a, struct jobs_mark *mark, uint64_t serial) {
    if ((serial | 1) > mark->serial) {
        mark->serial = serial | 1;
        jobs_marks_changed(&a->marks, mark);
    }
}

static void begin_ticks(struct jobs_agent *a, struct jobs_mark *mark, uint64_t at_ms) {
    mark->serial = 0;
    close_runs(a, mark, at_ms > CLOCK_SLACK_MS ? at_ms - CLOCK_SLACK_MS : 0);
}

static void review_ticks(struct jobs_agent *a, const struct jobs_job *job, struct jobs_mark *mark) {
    const uint64_t now_ms = jobs_swarm_time_ms(a);
    const uint64_t submitted_ms = job->job.spec.submitted_ms;
    if (mark->serial == 0) {
        begin_ticks(a, mark, MIN(submitted_ms, now_ms));
    }
    if (mark->serial > now_ms + 2 * EARLY_MS) { /* the swarm's clock was set back */
        begin_ticks(a, mark, now_ms);
    }
    if (job->open == 0 && job->progress.tick_ms <= now_ms + EARLY_MS) {
        close_runs(a, mark, job->progress.tick_ms);
    }
}

/* A run is opened together with a change of the progress. While none is open, all runs up to that change are over. */
void jobs_review_runs(struct jobs_agent *a, const struct jobs_job *job, struct jobs_mark *ticks) {
    struct jobs_mark *requests = jobs_marks_add(&a->marks, job->admission.request_mark);
    if (!requests) {
        return;
    }

    if (requests->generation != ticks->generation) {
        requests->generation = ticks->generation;
        requests->serial = 0;
    }
    if (job->open == 0) {
        close_runs(a, requests, 2 * job->progress_revision);
    }
    if (a->knows_time) {
        review_ticks(a, job, ticks);
    }
}

/* ---- one run ---------------------------------------------------------------------------------------------------- */

static bool is_tick(const struct jobs_agent *a, const struct jobs_spec *spec, uint64_t tick_ms) {
    char error[CRON_ERROR_MAX];
    struct cron cron;
    if (!a->knows_time || tick_ms > jobs_swarm_time_ms(a) + EARLY_MS) {
        return false;
    }
    return jobs_parse_schedule(spec, &cron, error) && cron_next(&cron, tick_ms - 1) == tick_ms;
}

const char *jobs_run_refusal(const struct jobs_agent *a, const struct jobs_job *job, uint64_t tick_ms) {
    const struct jobs_spec *spec = &job->job.spec;
    const struct jobs_mark *mark = jobs_run_mark(a, job, tick_ms);

    const uint64_t serial = jobs_run_serial(a, job, tick_ms);
    if (serial == 0) {
        return "refused: a run outside the schedule needs admin access, a trusted job key, or a job with --allow-run";
    }
    if (tick_ms != 0 && !is_tick(a, spec, tick_ms)) {
        return "refused: its time is not a current tick of the schedule; check the clocks";
    }
    if (!mark || serial < mark->serial) {
        return "refused as a replay: this run is over";
    }
    if (serial == mark->serial && !jobs_may_repeat(spec) && !spec->movable) {
        return "refused as a replay: this agent has started it before";
    }
    return NULL;
}
