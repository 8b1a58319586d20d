/* The bookkeeping of a pool: opening tasks, firing ticks, expiring batches and removing old ones. Any agent may do it.
 * The agents take turns in the order of a hash, and conditions on the job's progress make a second try harmless. */
#include <inttypes.h>

#include "cli/lib/core/files/files.h"
#include "cli/jobs/scheduler/agent_internal.h"
#include "cli/jobs/scheduler/placement.h"
#include "crypto/minmax.h"

#define CLOCK_EVERY_MS 600000
#define CLOCK_SLOW_MS 2000 /* a reading that took longer is behind by as much, and is repeated */
#define AHEAD_MAX_MS 60000 /* a schedule that was served further ahead has followed a wrong clock */
#define WINDOW_MIN 64      /* claimable tasks of a batch, and one more for each agent */
#define HISTORY_JOBS 100
#define HISTORY_JOBS_MAX 1000 /* above this, a batch is removed without the following delay */
#define HISTORY_MIN_MS 60000

/* ---- the swarm's clock ------------------------------------------------------------------------------------------ */

static bool seems_expired(const struct jobs_agent *a, const struct jobs_job *job) {
    return job->job.spec.expires_ms != 0 && !job->progress.expired &&
           jobs_latest_time_ms(a) >= job->job.spec.expires_ms;
}

/* Reads the swarm's clock by writing an empty file, which the swarm dates by the clocks of a majority. The date is
 * already old when the response arrives, so the estimate lags and no tick fires early. */
static void read_clock(struct jobs_agent *a, bool is_needed) {
    const struct client_message *m;
    if (a->clock && a->clock->status != CLIENT_PENDING) {
        const int rc = client_file_response(a->clock, &m);
        const bool has_time = rc == 0 && m->kind == CLIENT_RESULT;
        const bool is_accurate = has_time && a->now_ms - a->clock_sent_ms < CLOCK_SLOW_MS;
        a->clock_at_ms = a->now_ms + (is_accurate ? CLOCK_EVERY_MS : CLOCK_SLOW_MS);
        if (has_time) {
            a->swarm_offset_ms = m->u.result.modified_ms - a->now_ms;
            a->knows_time = true;
            a->clock_read_ms = a->clock_sent_ms;
        } else {
            jobs_report_failure(a, a->clock);
        }
        client_op_free(a->clock);
        a->clock = NULL;
    }
    if (is_needed && !a->clock && jobs_is_due(a, a->clock_at_ms)) {
        a->clock_sent_ms = a->now_ms;
        (void)client_op_replace(
            &a->op, &a->clock,
            jobs_put_file(&a->op, jobs_path("%s/@clock", a->pool.space.text).text, &(const struct buf){0}));
    }
}

/* Whether the swarm's clock has reached this time. */
static bool has_come(struct jobs_agent *a, uint64_t at_ms) {
    const uint64_t now_ms = jobs_swarm_time_ms(a);
    const uint64_t wait_ms = at_ms > now_ms ? at_ms - now_ms : 0;
    if (!a->knows_time || wait_ms >= JOBS_DURATION_MAX_MS) {
        return false;
    }
    return jobs_is_due(a, a->now_ms + wait_ms);
}

/* The clock may have been wrong at the last reading, so each change of a schedule's progress waits for a new one. */
bool jobs_has_read_clock_since(struct jobs_agent *a, uint64_t since_ms) {
    /* The two times differ while a reading is in progress or has failed. Otherwise, start the next one at once. */
    if (a->clock_read_ms < since_ms && a->clock_read_ms == a->clock_sent_ms) {
        a->clock_at_ms = 0;
    }
    return a->clock_read_ms >= since_ms;
}

/* ---- pool tasks ------------------------------------------------------------------------------------------------- */

static void write_progress(struct jobs_txn *txn, const struct jobs_job *job, const struct jobs_progress *progress) {
    jobs_txn_put(txn, jobs_key(job->name, "progress"), &jobs_progress_schema, progress, 0);
}

static bool is_ahead(const struct jobs_agent *a, const struct jobs_job *job) {
    return a->knows_time && job->progress.tick_ms > jobs_swarm_time_ms(a) + AHEAD_MAX_MS;
}

static void remove_oldest_run(struct jobs_agent *a, const struct jobs_job *job, struct jobs_txn *txn) {
    const uint64_t old = ((const struct jobs_task *)job->tasks.entries[0])->number;
    const struct jobs_path files = jobs_files(a->pool.name, job->name, job->job.spec.id);
    jobs_txn_keys(txn, SPACE_REMOVE, SPACE_ONE, jobs_task_key(job->name, old), NULL);
    jobs_discard(a, jobs_path("%stask/%" PRIu64 "/", files.text, old), NULL);
    jobs_discard(a, jobs_path("%sstate/%" PRIu64 "/", files.text, old), NULL);
}

/* A clock that jumps back and forth can reach a tick twice. */
static bool has_run(const struct jobs_job *job, uint64_t tick_ms) {
    for (size_t i = 0; i < job->tasks.count; i++) {
        const struct jobs_task *run = job->tasks.entries[i];
        if (run->record.tick_ms == tick_ms) {
            return true;
        }
    }
    return false;
}

/* A new schedule starts now, so an edit fires nothing. All missed ticks become one run, and a tick that finds the last
 * run unfinished is skipped. */
static void serve_schedule(struct jobs_agent *a, const struct jobs_job *job, struct jobs_txn *txn) {
    const struct jobs_spec *spec = &job->job.spec;
    struct jobs_progress progress = job->progress;
    char error[CRON_ERROR_MAX];
    struct cron cron;
    if (job->tasks.count > JOBS_RUNS_KEPT) { /* after a run outside the schedule */
        remove_oldest_run(a, job, txn);
        return;
    }

    if (is_ahead(a, job)) {
        progress.tick_ms = 0;
    }
    if (progress.generation != spec->generation || is_ahead(a, job) || !jobs_parse_schedule(spec, &cron, error)) {
        progress.generation = spec->generation;
        if (jobs_swarm_time_ms(a) > progress.tick_ms) {
            progress.tick_ms = jobs_swarm_time_ms(a);
        }
        write_progress(txn, job, &progress);
        return;
    }

    progress.tick_ms = cron_due(&cron, progress.tick_ms, jobs_swarm_time_ms(a));
    if (has_run(job, progress.tick_ms)) {
        write_progress(txn, job, &progress);
        return;
    }
    if (job->open > 0) {
        progress.skipped++;
    } else {
        const struct jobs_task_record run = {
            .generation = spec->generation, .tick_ms = progress.tick_ms, .exit_status = -1};
        jobs_txn_put(txn, jobs_task_key(job->name, progress.opened++), &jobs_task_schema, &run, 0);
    }
    if (job->open == 0 && job->tasks.count == JOBS_RUNS_KEPT) {
        remove_oldest_run(a, job, txn);
    }
    write_progress(txn, job, &progress);
}

static bool has_expired(struct jobs_agent *a, const struct jobs_job *job) {
    const uint64_t expires_ms = job->job.spec.expires_ms;
    return seems_expired(a, job) && has_come(a, expires_ms);
}

static bool needs_bookkeeping(struct jobs_agent *a, const struct jobs_job *job) {
    const struct jobs_spec *spec = &job->job.spec;
    if (spec->kind == JOBS_PERIODIC) {
        return job->tasks.count > JOBS_RUNS_KEPT || is_ahead(a, job) ||
               has_come(a, job->progress.generation == spec->generation ? job->next_tick_ms : 0);
    }
    if (has_expired(a, job)) {
        return true;
    }

    const bool is_window_full = spec->has_items && job->claimable >= WINDOW_MIN + a->pool.members.count;
    return jobs_has_unopened(job) && !is_window_full;
}

/* Whether this agent has waited long enough for the agents that rank before it. The first call starts that wait. */
static bool has_turn(struct jobs_agent *a, struct jobs_job *job) {
    if (!job->task_ms) {
        job->task_ms = a->now_ms;
    }
    return jobs_is_due(a, job->task_ms + jobs_task_wait_ms(&a->pool, job, a->self));
}

static void send_bookkeeping(struct jobs_agent *a, const struct jobs_job *job) {
    struct jobs_progress progress = job->progress;
    struct jobs_txn txn;

    jobs_txn_init(&txn);
    jobs_txn_if_job(&txn, job);
    jobs_txn_if(&txn, jobs_key(job->name, "stop"), 0);
    if (job->job.spec.kind == JOBS_PERIODIC) {
        serve_schedule(a, job, &txn);
    } else if (has_expired(a, job)) {
        progress.expired = true;
        write_progress(&txn, job, &progress);
    } else {
        jobs_txn_open_tasks(&txn, &job->job.spec, progress, &a->pool);
    }
    jobs_slot_send(a, &a->task, &txn);
}

/* ---- history ---------------------------------------------------------------------------------------------------- */

static bool is_older(const struct jobs_job *job, const struct jobs_job *other) {
    if (job->revision != 0 && other->revision != 0 && job->finished_ms != other->finished_ms) {
        return job->finished_ms < other->finished_ms;
    }
    return job->revision < other->revision;
}

/* A job without a specification (revision 0) was left by an interrupted removal. An unreadable job stays, because it
 * may be of a later release. */
static bool is_history(const struct jobs_job *job) {
    return job->finished && (job->revision == 0 || (job->readable && job->job.spec.kind == JOBS_BATCH));
}

/* Writes the oldest jobs of the history in order, as far as they fit. Returns the size of the history. */
static size_t find_oldest(const struct jobs_pool *pool, struct jobs_job *out[JOBS_ERASURES_MAX]) {
    size_t count = 0;
    JOBS_EACH(struct jobs_job, job, pool->jobs) {
        if (!is_history(job)) {
            continue;
        }
        size_t at = MIN(count, JOBS_ERASURES_MAX);
        for (; at > 0 && is_older(job, out[at - 1]); at--) {
            if (at < JOBS_ERASURES_MAX) {
                out[at] = out[at - 1];
            }
        }
        if (at < JOBS_ERASURES_MAX) {
            out[at] = job;
        }
        count++;
    }
    return count;
}

static bool erasures_have_ended(struct jobs_agent *a) {
    bool are_free = true;
    for (struct jobs_slot *slot = a->erasures; slot < a->erasures + JOBS_ERASURES_MAX; slot++) {
        if (slot->op && slot->op->status == 0) {
            slot->revision = jobs_erase_revision(slot->op);
        }
        are_free &= jobs_slot_is_free(a, slot);
    }
    return are_free;
}

/* `count` is the size of a history in which the job is the oldest. */
static bool is_due_for_removal(struct jobs_agent *a, const struct jobs_job *oldest, size_t count) {
    if (count <= HISTORY_JOBS && oldest->revision != 0) {
        return false;
    }
    return count > HISTORY_JOBS_MAX || jobs_is_due(a, oldest->finished_ms + HISTORY_MIN_MS);
}

/* Removes the oldest finished batches if the pool has too many. */
static void remove_history(struct jobs_agent *a) {
    struct jobs_job *oldest[JOBS_ERASURES_MAX] = {0};
    if (!erasures_have_ended(a)) {
        return;
    }
    const size_t count = find_oldest(&a->pool, oldest);
    for (size_t i = 0; i < JOBS_ERASURES_MAX && oldest[i]; i++) {
        if (!is_due_for_removal(a, oldest[i], count - i) || !has_turn(a, oldest[0])) {
            return;
        }
        a->erasures[i].revision = a->pool.revision + 1; /* after a failure, wait until the pool changes */
        (void)client_op_replace(&a->op, &a->erasures[i].op, jobs_erase(&a->op, &a->pool, oldest[i]));
    }
}

void jobs_step_pool_tasks(struct jobs_agent *a) {
    bool needs_clock = false;
    read_clock(a, /*is_needed=*/false);
    if (!a->self) {
        return;
    }

    JOBS_EACH(struct jobs_job, job, a->pool.jobs) {
        if (job->stopped || job->finished) {
            continue;
        }

        needs_clock |= job->job.spec.kind == JOBS_PERIODIC || seems_expired(a, job);
        if (!needs_bookkeeping(a, job)) {
            job->task_ms = 0;
            continue;
        }
        if (!has_turn(a, job)) {
            continue;
        }
        if (!jobs_slot_is_free(a, &a->task)) {
            continue;
        }

        if (job->job.spec.kind != JOBS_PERIODIC || jobs_has_read_clock_since(a, job->task_ms)) {
            send_bookkeeping(a, job);
        }
    }
    read_clock(a, needs_clock);
    remove_history(a);
}
