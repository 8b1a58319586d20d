#include "simnet/swarm/agents.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "cli/lib/core/files/files.h"
#include "simnet/world/driver.h"

#define AGENTS_STREAM ((uint64_t)21 << 48)
#define READY_US (300 * SIM_MS)
#define GRACE_MS 1000
#define UPLOAD_RETRY_US (500 * SIM_MS)
#define BALANCE_MS 5000
#define LIFETIME_MS ((uint64_t)7 * 24 * 3600 * 1000)
#define KILLED 9

struct sim_process {
    struct sim_agent *agent;
    struct sim_job *job;
    struct jobs_start *start;
    struct buf checkpoint;
    enum jobs_stop stop;
    struct judged_attempt *judged;
    struct jobs_result result;
    struct event exit, ready;
    bool reported_ready;
    struct client_op *download, *upload;
    LIST_ENTRY(sim_process) link;
};

static struct sim *sim_of(const struct sim_agent *a) {
    return a->pool->swarm->sim;
}

static uint64_t now_us(const struct sim_agent *a) {
    return sim_now_us(sim_of(a));
}

static uint64_t wall_ms(const struct sim_agent *a) {
    return SIM_WALL_START_MS + now_us(a) / SIM_MS + (uint64_t)a->wall_off_ms;
}

static void wake(struct sim_agent *a, uint64_t after_us) {
    const uint64_t at_us = now_us(a) + after_us;
    sim_at(sim_of(a), &a->work, 1 + (at_us > a->resumes_us ? at_us : a->resumes_us));
}

/* ---- processes -------------------------------------------------------------------------------------------------- */

static void process_end(struct sim_process *p, int signal) {
    struct sim_job *job = p->job;
    if (!p->judged->alive) {
        return;
    }
    p->judged->alive = false;
    p->judged->ended_us = now_us(p->agent);
    p->judged->signalled |= signal != 0;
    p->judged->succeeded = signal == 0 && p->result.exit_status == 0;
    p->result.signal = signal;
    p->result.state_stored = job->movable && signal == 0;
    if (job->kind == JOBS_SERVICE && judged_job_count(&job->judged, 0).ready < job->ready_min) {
        job->ready_min = judged_job_count(&job->judged, 0).ready;
    }
    sim_note(sim_of(p->agent), "agent %" PRIu32 ": %s/%" PRIu64 " ends with status %d, signal %d", p->agent->number,
             job->name, p->judged->task, p->result.exit_status, signal);
    sim_cancel(sim_of(p->agent), &p->exit);
    sim_cancel(sim_of(p->agent), &p->ready);
    wake(p->agent, 0);
}

static void process_exits(struct event *e) {
    process_end(CONTAINER(e, struct sim_process, exit), 0);
}

static void process_is_ready(struct event *e) {
    struct sim_process *p = CONTAINER(e, struct sim_process, ready);
    p->judged->ready = true;
    wake(p->agent, 0);
}

static void process_free(struct sim_process *p) {
    process_end(p, KILLED);
    LIST_REMOVE(p, link);
    buf_release(&p->checkpoint);
    free(p);
}

static struct sim_job *find_job(struct sim_pool *pool, const char *name) {
    struct sim_job *job = pool->jobs;
    while (strcmp(job->name, name) != 0) {
        CHECK(++job < pool->jobs + pool->job_count);
    }
    return job;
}

static void misbehave(struct sim_process *p) {
    const struct sim_job *job = p->job;
    const struct sim_process *other;
    if (job->bad_version && jobs_strings_contain(p->start->job.spec.environment, job->bad_version)) {
        p->result.exit_status = job->bad_status;
        sim_at(sim_of(p->agent), &p->exit, now_us(p->agent) + 1 + job->bad_ms * SIM_MS);
    }
    LIST_FOREACH(other, &p->agent->processes, link) {
        if (job->needs_lock && other->job == job && other->judged->alive) {
            p->result.exit_status = 1;
            sim_at(sim_of(p->agent), &p->exit, now_us(p->agent) + 1);
        }
    }
}

static void process_start(struct sim_agent *a, struct jobs_start *start) {
    struct sim_process *p = calloc(1, sizeof(*p));
    struct sim_job *job = find_job(a->pool, start->job.spec.name);
    const struct judged_attempt attempt = {.task = start->task,
                                           .token = start->token,
                                           .generation = start->job.spec.generation,
                                           .tick_ms = start->tick_ms,
                                           .state_token = start->state_token,
                                           .agent = a->number,
                                           .started_us = now_us(a)};
    const char *violation;
    CHECK(p);
    *p = (struct sim_process){.agent = a, .job = job, .start = start};
    buf_init(&p->checkpoint, SIZE_MAX);
    buf_append(&p->checkpoint, start->checkpoint.bytes, start->checkpoint.size);
    p->judged = judged_job_start(&job->judged, &attempt, &violation);
    p->result.exit_status = start->number <= job->failures || a->number == job->fails_on;
    if (start->item && strtoull(start->item, NULL, 10) != start->task) {
        violation = "it has the item of another task";
    }
    if (violation) {
        swarm_fail(a->pool->swarm, "job %s, task %" PRIu64 ": %s", job->name, start->task, violation);
    }
    sim_note(sim_of(a), "agent %" PRIu32 ": %s/%" PRIu64 " starts with token %" PRIu64, a->number, job->name,
             start->task, start->token);
    sim_event_init(&p->exit, process_exits, 0);
    sim_event_init(&p->ready, process_is_ready, 0);
    if (job->run_ms != 0 || p->result.exit_status != 0) {
        const uint64_t run_us = job->run_ms * SIM_MS;
        sim_at(sim_of(a), &p->exit, now_us(a) + 1 + run_us * 9 / 10 + prng_below(&a->pool->prng, run_us / 5 + 1));
    }
    misbehave(p);
    if (job->kind == JOBS_SERVICE && !job->is_broken) {
        sim_at(sim_of(a), &p->ready, now_us(a) + READY_US);
    }
    start->driver = p;
    a->started++;
    LIST_INSERT_HEAD(&a->processes, p, link);
}

static void process_stop(struct sim_process *p, uint64_t grace_ms) {
    struct sim_agent *a = p->agent;
    p->result.unsignalled = !p->judged->signalled && !p->judged->alive;
    if (p->judged->alive && grace_ms == 0) {
        process_end(p, KILLED);
    } else if (p->judged->alive) {
        p->judged->signalled = true;
        p->judged->ready = false;
        p->result.exit_status = 0;
        sim_cancel(sim_of(a), &p->ready);
        sim_at(sim_of(a), &p->exit, now_us(a) + 1 + prng_below(&a->pool->prng, grace_ms * SIM_MS));
    }
}

/* The process does not wait for its input. It tries again after an error, for as long as it lives. */
static void fetch_input(struct sim_process *p) {
    const struct jobs_spec *spec = &p->start->job.spec;
    struct jobs_input_file file;
    if (!p->job->input || p->judged->has_input) {
        return;
    }
    if (!p->download) {
        const struct jobs_path files = jobs_files(spec->pool, spec->name, spec->id);
        p->download = jobs_run_input(p->agent->op->client, NULL, files.text, p->start->task, p->job->input);
        CHECK(p->download);
    } else if (p->download->status < 0) {
        client_op_free(p->download);
        p->download = NULL;
        wake(p->agent, UPLOAD_RETRY_US);
    } else if (p->download->status == 0) {
        CHECK(jobs_run_input_next(p->download, &file));
        const char *violation = judged_job_input(&p->job->judged, p->judged, file.version);
        if (violation) {
            swarm_fail(p->agent->pool->swarm, "job %s, task %" PRIu64 ": %s", spec->name, p->start->task, violation);
        }
    }
}

/* The content of an output is the token of its attempt. */
static bool has_uploaded(struct sim_process *p) {
    const struct jobs_start *s = p->start;
    const struct jobs_path files = jobs_attempt_files(&s->job.spec, "task", s->task, s->token);
    const struct jobs_path name =
        p->job->shares_output ? jobs_path("%sout/0/%020d", files.text, 0) : jobs_path("%sout/0", files.text);
    uint8_t content[sizeof(uint64_t)];
    const struct client_message m = {.kind = CLIENT_PUT,
                                     .u.put = {.name = client_text_of(name.text), .size = sizeof(content)}};
    if (!p->job->has_output || !p->judged->succeeded || (p->upload && p->upload->status == 0)) {
        return true;
    }
    if (p->upload && p->upload->status < 0) {
        client_op_free(p->upload);
        p->upload = NULL;
        wake(p->agent, UPLOAD_RETRY_US);
    } else if (!p->upload) {
        put_u64(content, s->token);
        p->upload = client_file_request(p->agent->op->client, NULL, &m,
                                        &(const struct buf){.bytes = content, .size = sizeof(content)});
    }
    return false;
}

/* ---- the agent -------------------------------------------------------------------------------------------------- */

static void deadline_passes(struct event *e) {
    struct sim_process *p;
    LIST_FOREACH(p, &CONTAINER(e, struct sim_agent, deadline)->processes, link) {
        if (p->start->fenced) {
            process_end(p, KILLED);
        }
    }
}

static void take_event(struct sim_agent *a, const struct jobs_event *e) {
    if (e->kind == JOBS_EVENT_START && a->is_full) {
        const struct jobs_result result = {.exit_status = -1, .failed = true, .not_started = true, .unsignalled = true};
        jobs_agent_set_fault(a->op, "the disk is full");
        jobs_attempt_ended(a->op, e->attempt, &result);
    } else if (e->kind == JOBS_EVENT_START) {
        process_start(a, e->attempt);
    } else if (e->kind == JOBS_EVENT_STOP) {
        sim_note(sim_of(a), "agent %" PRIu32 ": %s/%" PRIu64 " is %s", a->number, e->attempt->job.spec.name,
                 e->attempt->task, jobs_stop_text(e->reason));
        ((struct sim_process *)e->attempt->driver)->stop = e->reason;
        process_stop(e->attempt->driver, e->grace_ms);
    } else if (e->kind == JOBS_EVENT_DEADLINE) {
        a->deadline_ms = e->deadline_ms;
        sim_at(sim_of(a), &a->deadline, e->deadline_ms * SIM_MS > now_us(a) ? e->deadline_ms * SIM_MS : now_us(a));
    } else if (e->kind == JOBS_EVENT_SAVE) {
        a->marks.size = e->replace ? 0 : a->marks.size;
        buf_append(&a->marks, e->bytes.bytes, e->bytes.size);
    } else if (e->kind == JOBS_EVENT_NOTICE) {
        sim_note(sim_of(a), "agent %" PRIu32 ": %s", a->number, e->message);
    } else if (e->kind == JOBS_EVENT_JOINED) {
        a->joined = true;
        a->lease = e->lease;
    }
}

static void serve(void *ctx, struct client_op *op) {
    struct sim_agent *a = ctx;
    struct sim_process *p, *next;
    struct jobs_event e;
    int rc;
    (void)op;
    while ((rc = jobs_agent_next(a->op, wall_ms(a), &e)) == 0) {
        take_event(a, &e);
    }
    if (rc < 0 || (rc == CLIENT_DONE && !LIST_EMPTY(&a->processes))) {
        swarm_fail(a->pool->swarm, "agent %" PRIu32 " has ended with processes, or failed: %s", a->number,
                   client_op_error(a->op));
    }
    if (rc != CLIENT_PENDING) {
        sim_agent_crash(a);
        return;
    }
    LIST_FOREACH_SAFE(p, &a->results, link, next) {
        if (!jobs_agent_holds(a->op, p->judged->token)) {
            process_free(p);
        }
    }
    LIST_FOREACH_SAFE(p, &a->processes, link, next) {
        if (p->judged->alive) {
            fetch_input(p);
        }
        if (p->judged->alive && p->reported_ready != p->judged->ready) {
            p->reported_ready = p->judged->ready;
            jobs_attempt_ready(a->op, p->start, p->reported_ready);
        } else if (!p->judged->alive && has_uploaded(p)) {
            client_op_free(p->download);
            client_op_free(p->upload);
            jobs_attempt_ended(a->op, p->start, &p->result);
            LIST_REMOVE(p, link);
            LIST_INSERT_HEAD(&a->results, p, link);
        }
    }
}

static void work_is_due(struct event *e) {
    struct sim_agent *a = CONTAINER(e, struct sim_agent, work);
    if (now_us(a) <= a->resumes_us) {
        wake(a, 0);
    } else if (a->driver) {
        (void)sim_driver_client(a->driver);
        serve(a, a->op);
    }
}

void sim_agent_crash(struct sim_agent *a) {
    for (struct sim_process *p = LIST_FIRST(&a->processes), *next; p; p = next) {
        next = LIST_NEXT(p, link);
        process_free(p);
    }
    for (struct sim_process *p = LIST_FIRST(&a->results), *next; p; p = next) {
        next = LIST_NEXT(p, link);
        process_free(p);
    }
    if (a->driver) {
        sim_note(sim_of(a), "agent %" PRIu32 " is down", a->number);
    }
    sim_driver_free(a->driver);
    sim_cancel(sim_of(a), &a->work);
    sim_cancel(sim_of(a), &a->deadline);
    sim_cancel(sim_of(a), &a->nap);
    a->driver = NULL;
    a->op = NULL;
    a->joined = false;
    a->resumes_us = a->lease = 0;
}

static struct space_bytes list_of(const char *text) {
    return (struct space_bytes){(const uint8_t *)text, text ? strlen(text) + 1 : 0};
}

static void begin_run(struct sim_agent *a) {
    const struct sim_driver_params driver = {.hosts = a->hosts,
                                             .host_count = a->host_count,
                                             .retry_ms = a->host_count > 1 ? CLIENT_RETRY_MS : 0,
                                             .ready = serve,
                                             .ctx = a};
    const struct jobs_path name = jobs_path("a%" PRIu32, a->number);
    struct jobs_agent_params p = {.pool = SIM_POOL,
                                  .name = name.text,
                                  .record = {.labels = list_of(a->label),
                                             .keys = {a->pool->signer.public_key, IDENTITY_PUBLIC_SIZE},
                                             .capacity.cpu_milli = a->cpu_milli},
                                  .marks = {a->marks.bytes, a->marks.size},
                                  .ttl_ms = a->ttl_ms,
                                  .balance_ms = BALANCE_MS,
                                  .wall_ms = wall_ms(a),
                                  .lease = a->lease,
                                  .deadline_ms = a->deadline_ms};
    jobs_copy_text(p.record.host, sizeof(p.record.host), a->machine ? a->machine : name.text);
    a->driver = sim_driver_new(sim_of(a), &driver);
    a->op = jobs_agent(sim_driver_client(a->driver), NULL, &p);
    CHECK(a->op);
}

void sim_agent_start(struct sim_agent *a) {
    sim_agent_crash(a);
    begin_run(a);
}

static void adopt(struct sim_agent *a, struct sim_process *p) {
    const struct space_bytes checkpoint = {p->checkpoint.bytes, p->checkpoint.size};
    CHECK(jobs_agent_adopt(a->op, checkpoint, p->stop, &p->start) == 0);
    p->start->driver = p;
    p->download = p->upload = NULL;
    p->reported_ready = p->judged->alive && p->judged->ready;
    jobs_attempt_ready(a->op, p->start, p->reported_ready);
}

void sim_agent_restart(struct sim_agent *a) {
    struct sim_process *p;
    if (!a->driver || now_us(a) <= a->resumes_us) {
        return;
    }
    sim_note(sim_of(a), "agent %" PRIu32 " restarts", a->number);
    sim_driver_free(a->driver);
    begin_run(a);
    LIST_FOREACH(p, &a->processes, link) {
        adopt(a, p);
    }
    LIST_FOREACH(p, &a->results, link) {
        adopt(a, p);
        jobs_attempt_ended(a->op, p->start, &p->result);
    }
    wake(a, 0);
}

void sim_agent_repair(struct sim_agent *a) {
    (void)sim_driver_client(a->driver);
    a->is_full = false;
    jobs_agent_set_fault(a->op, NULL);
}

void sim_agent_suspend(struct sim_agent *a, uint64_t ms) {
    if (a->driver && now_us(a) > a->resumes_us) {
        a->resumes_us = now_us(a) + ms * SIM_MS;
        sim_note(sim_of(a), "agent %" PRIu32 " is suspended until %" PRIu64, a->number, a->resumes_us);
        sim_driver_suspend(a->driver, a->resumes_us);
    }
}

void sim_agent_slow_down(struct sim_agent *a, uint64_t nap_max_ms) {
    a->nap_max_ms = nap_max_ms;
    sim_agent_suspend(a, prng_below(&a->pool->prng, nap_max_ms));
    sim_at(sim_of(a), &a->nap, (a->resumes_us > now_us(a) ? a->resumes_us : now_us(a)) + SIM_MS);
}

static void nap_is_due(struct event *e) {
    struct sim_agent *a = CONTAINER(e, struct sim_agent, nap);
    sim_agent_slow_down(a, a->nap_max_ms);
}

void sim_agent_leave(struct sim_agent *a, uint64_t wait_ms) {
    if (a->driver && now_us(a) > a->resumes_us) {
        sim_note(sim_of(a), "agent %" PRIu32 " leaves", a->number);
        (void)sim_driver_client(a->driver);
        jobs_agent_leave(a->op, wait_ms);
    }
}

/* ---- the pool --------------------------------------------------------------------------------------------------- */

void sim_pool_init(struct sim_pool *pool, struct swarm *w, uint32_t agent_count) {
    uint8_t seed[IDENTITY_SEED_SIZE];
    *pool =
        (struct sim_pool){.swarm = w, .agents = calloc(agent_count, sizeof(*pool->agents)), .agent_count = agent_count};
    prng_init(&pool->prng, sim_seed(w->sim), PRNG_SCENARIO, AGENTS_STREAM);
    prng_fill(&pool->prng, seed, sizeof(seed));
    CHECK(pool->agents && identity_from_seed(seed, &pool->signer) == 0);
    for (uint32_t i = 0; i < agent_count; i++) {
        struct sim_agent *a = &pool->agents[i];
        *a = (struct sim_agent){.pool = pool,
                                .number = i + 1,
                                .hosts = {1 + i % w->count},
                                .host_count = 1,
                                .cpu_milli = 2000,
                                .ttl_ms = 4000};
        buf_init(&a->marks, SIZE_MAX);
        sim_event_init(&a->work, work_is_due, 0);
        sim_event_init(&a->deadline, deadline_passes, 0);
        sim_event_init(&a->nap, nap_is_due, 0);
    }
}

void sim_pool_release(struct sim_pool *pool) {
    for (uint32_t i = 0; i < pool->agent_count; i++) {
        sim_agent_crash(&pool->agents[i]);
        buf_release(&pool->agents[i].marks);
    }
    for (uint32_t i = 0; i < pool->job_count; i++) {
        judged_job_release(&pool->jobs[i].judged);
    }
    free(pool->agents);
    pool->agents = NULL;
    pool->agent_count = 0;
}

struct sim_job *sim_pool_add(struct sim_pool *pool, const struct sim_job *job) {
    CHECK(pool->job_count < SIM_JOBS_MAX);
    struct sim_job *added = &pool->jobs[pool->job_count++];
    *added = *job;
    added->judged = (struct judged_job){.is_periodic = job->kind == JOBS_PERIODIC,
                                        .may_overlap = job->kind == JOBS_SERVICE && !job->exclusive,
                                        .at_most_once = job->kind != JOBS_SERVICE && job->tries <= 1 && !job->movable};
    return added;
}

struct client_op *sim_pool_submit(struct sim_pool *pool, struct client *c, const struct sim_job *job,
                                  const struct identity *signer) {
    const struct jobs_path output = jobs_path("results/%s/%s", job->name, job->shares_output ? "" : "{}");
    const struct jobs_path schedule = jobs_path("%s%c%c", job->schedule ? job->schedule : "", '\0', '\0');
    const struct jobs_path now = jobs_path("%" PRIu64, sim_now_us(pool->swarm->sim));
    const bool has_items = job->kind == JOBS_BATCH && job->count > 0;
    struct jobs_spec spec = {
        .pool = SIM_POOL,
        .submitted_ms = SIM_WALL_START_MS + sim_now_us(pool->swarm->sim) / SIM_MS + job->ahead_ms,
        .kind = (uint8_t)job->kind,
        .command = list_of("work"),
        .environment = list_of(job->version ? job->version : now.text),
        .settings = list_of(job->setting),
        .selector = list_of(job->label),
        .inputs = list_of(job->input),
        .outputs = list_of(job->has_output ? output.text : NULL),
        .schedule = {(const uint8_t *)schedule.text, job->schedule ? strlen(job->schedule) + 3 : 0},
        .reserves.cpu_milli = job->cpu_milli ? job->cpu_milli
                              : has_items    ? 1000
                                             : 100,
        .grace_ms = GRACE_MS,
        .tries = job->tries,
        .count = job->kind == JOBS_PERIODIC ? 0
                 : job->count               ? job->count
                                            : 1,
        .movable = job->movable,
        .exclusive = job->exclusive,
        .attached = job->attached,
        .has_items = has_items};
    struct buf list;
    buf_init(&list, SIZE_MAX);
    for (uint32_t i = 0; i < (has_items ? job->count : 1); i++) {
        placeholder_expand(jobs_path("%020" PRIu32, i).text, NULL, false, &list);
        buf_append(&list, (const uint8_t[JOBS_PIN_SIZE]){0}, job->input ? JOBS_PIN_SIZE : 0);
    }
    memcpy(spec.name, job->name, sizeof(spec.name));
    spec.list = (struct space_bytes){list.bytes, list.size};
    spec.expires_ms =
        job->kind == JOBS_BATCH ? spec.submitted_ms + (job->lifetime_ms ? job->lifetime_ms : LIFETIME_MS) : 0;
    const struct jobs_submit_params p = {
        .spec = &spec, .signer = signer ? signer : &pool->signer, .all = job->all, .healthy_ms = job->healthy_ms};
    struct client_op *op = jobs_submit(c, NULL, &p);
    buf_release(&list);
    return op;
}

struct client_op *sim_input_put(struct sim_pool *pool, struct client *c, const struct sim_job *job) {
    const bool is_directory = job->input[strlen(job->input) - 1] == '/';
    const struct jobs_path name = jobs_path("%s%s", job->input, is_directory ? SIM_INPUT_MEMBER : "");
    uint8_t content[sizeof(uint64_t)];
    const struct client_message m = {.kind = CLIENT_PUT,
                                     .u.put = {.name = client_text_of(name.text), .size = sizeof(content)}};
    put_u64(content, sim_now_us(pool->swarm->sim));
    return client_file_request(c, NULL, &m, &(const struct buf){.bytes = content, .size = sizeof(content)});
}

void sim_input_stored(struct sim_pool *pool, struct client_op *put, struct sim_job *job) {
    const struct client_message *response;
    CHECK(client_file_response(put, &response) == 0);
    judged_job_put_input(&job->judged, response->u.result.version, sim_now_us(pool->swarm->sim));
}

struct client_op *sim_output_read(struct client *c, const struct sim_job *job, uint64_t task) {
    const struct jobs_path name = jobs_path("results/%s/%020" PRIu64, job->name, task);
    const struct client_message m = {.kind = CLIENT_GET,
                                     .u.get = {.name = client_text_of(name.text), .length = CLIENT_SIZE_UNKNOWN}};
    return client_get(c, NULL, &(const struct client_get_params){.request = &m});
}

int sim_output_check(struct sim_pool *pool, struct client_op *read, const struct sim_job *job, uint64_t task) {
    const uint8_t *bytes;
    size_t size;
    int rc;
    while ((rc = client_get_read(read, &bytes, &size)) == 0) {
        const char *violation = judged_job_output(&job->judged, task, size == sizeof(uint64_t) ? get_u64(bytes) : 0);
        if (violation) {
            swarm_fail(pool->swarm, "job %s, task %" PRIu64 ": %s", job->name, task, violation);
        }
    }
    return rc == CLIENT_DONE ? 0 : rc;
}
