/* Being an agent. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/jobs_internal.h"
#include "cli/lib/spaces_internal.h"
#include "crypto/errors.h"
#include "cli/jobs/scheduler/agent.h"
#include "cli/jobs/scheduler/control.h"
#include "node/system/system.h"

#define TTL_DEFAULT_MS 10000
#define BALANCE_DEFAULT_MS 30000
#define CPU_MILLI_DEFAULT 1000

_Static_assert((int)SHOAL_AGENT_NOTICE == JOBS_EVENT_NOTICE && (int)SHOAL_STOP_LOST == JOBS_STOP_LOST,
               "the public events are those of the core");

struct lib_started_attempt {
    struct shoal_attempt attempt;
    struct jobs_start *core;
    struct shoal_job_spec spec;
    struct lib_arena arena;
    LIST_ENTRY(lib_started_attempt) link;
};

struct lib_agent {
    struct shoal_op base;
    struct shoal_agent_event event;
    LIST_HEAD(, lib_started_attempt) attempts;
};

struct lib_attempt_report {
    struct shoal_attempt *attempt;
    bool ready;
    const char *reason;
    const struct shoal_attempt_result *result;
};

static void attempt_free(struct lib_started_attempt *at) {
    LIST_REMOVE(at, link);
    lib_arena_release(&at->arena);
    free(at);
}

static void agent_release(struct shoal_op *op) {
    for (struct lib_started_attempt *at = LIST_FIRST(&((struct lib_agent *)op)->attempts), *next; at; at = next) {
        next = LIST_NEXT(at, link);
        attempt_free(at);
    }
}

static const struct lib_family agent_family = {.size = sizeof(struct lib_agent), .release = agent_release};

const char *shoal_stop_reason_text(int reason) {
    return jobs_stop_text((enum jobs_stop)reason);
}

struct shoal_op *shoal_agent_join(struct shoal *s, const char *pool, const struct shoal_agent_options *options) {
    struct shoal_op *op = lib_begin(s, &agent_family);
    struct shoal_agent_options given;
    struct lib_arena arena = {0};
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "agent: " LIB_BAD_OPTIONS);
    }

    const bool has_null = (given.trusted_count > 0 && !given.trusted) || (given.marks_size > 0 && !given.marks);
    if (given.trusted_count > JOBS_KEYS_MAX || has_null) {
        return lib_refuse(op, ERR_INVALID, "agent: it has more than %d trusted keys, or a pointer is NULL",
                          JOBS_KEYS_MAX);
    }

    struct jobs_agent_params params = {
        .pool = lib_pool_name(pool),
        .name = given.name,
        .record = {.labels = lib_arena_list(&arena, given.labels),
                   .features = lib_arena_list(&arena, given.features),
                   .keys = {(const uint8_t *)given.trusted, given.trusted_count * sizeof(*given.trusted)},
                   .capacity = {given.cpu_milli ? given.cpu_milli : CPU_MILLI_DEFAULT, given.memory_bytes}},
        .marks = {given.marks, given.marks_size},
        .ttl_ms = given.ttl_ms ? given.ttl_ms : TTL_DEFAULT_MS,
        .balance_ms = given.balance_ms ? given.balance_ms : BALANCE_DEFAULT_MS,
        .wall_ms = sys_wall_ms(),
        .lease = given.lease,
        .deadline_ms = given.deadline_at_ms};
    jobs_copy_text(params.record.host, sizeof(params.record.host), given.host ? given.host : given.name);
    jobs_copy_text(params.record.zone, sizeof(params.record.zone), given.zone);
    if (arena.error) {
        (void)lib_started(op, NULL);
    } else {
        (void)lib_renewing_started(op, jobs_agent(s->core, NULL, &params));
    }
    lib_arena_release(&arena);
    return op;
}

/* Returns NULL if memory runs out. */
static struct lib_started_attempt *attempt_new(struct lib_agent *agent, struct jobs_start *start) {
    const struct jobs_spec *spec = &start->job.spec;
    struct lib_started_attempt *at = calloc(1, sizeof(*at));
    if (!at) {
        return NULL;
    }

    struct lib_arena *arena = &at->arena;
    LIST_INSERT_HEAD(&agent->attempts, at, link);
    at->core = start;
    lib_job_spec(arena, spec, start->item, &at->spec);
    at->spec.pins = (const struct shoal_job_pin *)start->pins;
    at->attempt = (struct shoal_attempt){
        .spec = &at->spec,
        .pool = spec->pool,
        .item = lib_or_empty(start->item),
        .id = spec->id,
        .generation = spec->generation,
        .task = start->task,
        .task_count = spec->count,
        .token = start->token,
        .number = start->number,
        .tick_ms = start->tick_ms,
        .fenced = start->fenced,
        .checkpoint = start->checkpoint.bytes,
        .checkpoint_size = start->checkpoint.size,
        .job_files = lib_arena_text(arena, jobs_files(spec->pool, spec->name, spec->id).text),
        .files = lib_arena_text(arena, jobs_attempt_files(spec, "task", start->task, start->token).text),
        .state_to = lib_arena_text(arena, jobs_attempt_files(spec, "state", start->task, start->token).text)};

    if (spec->movable && start->state_token != 0) { /* the token is not signed */
        at->attempt.state_from =
            lib_arena_text(arena, jobs_attempt_files(spec, "state", start->task, start->state_token).text);
    }
    memcpy(at->attempt.key.bytes, start->job.key, sizeof(at->attempt.key.bytes));
    return arena->error ? NULL : at;
}

static int take_event(struct shoal_op *op, void *ret_event) {
    struct lib_agent *agent = (struct lib_agent *)op;
    struct jobs_event event;
    TRY(jobs_agent_next(op->core, sys_wall_ms(), &event));
    if (event.kind == JOBS_EVENT_START) {
        event.attempt->driver = attempt_new(agent, event.attempt);
        if (!event.attempt->driver) {
            client_op_fail_as(op->core, NULL);
            return ERR_NOMEM;
        }
    }

    agent->event = (struct shoal_agent_event){.kind = (int)event.kind,
                                              .attempt = event.attempt ? event.attempt->driver : NULL,
                                              .reason = (int)event.reason,
                                              .grace_ms = event.grace_ms,
                                              .deadline_at_ms = event.deadline_ms,
                                              .bytes = event.bytes.bytes,
                                              .size = event.bytes.size,
                                              .replace = event.replace,
                                              .message = event.message,
                                              .lease = event.lease};
    *(const struct shoal_agent_event **)ret_event = &agent->event;
    return 0;
}

int shoal_agent_next(struct shoal_op *op, const struct shoal_agent_event **ret_event) {
    return lib_wait(op, &agent_family, take_event, (void *)ret_event);
}

static int report_ready(struct shoal_op *op, void *arg) {
    const struct lib_attempt_report *report = arg;
    jobs_attempt_ready(op->core, ((struct lib_started_attempt *)report->attempt)->core, report->ready);
    return 0;
}

int shoal_attempt_ready(struct shoal_op *op, struct shoal_attempt *attempt, bool ready) {
    return lib_wait(op, &agent_family, report_ready, &(struct lib_attempt_report){.attempt = attempt, .ready = ready});
}

static int report_unhealthy(struct shoal_op *op, void *arg) {
    const struct lib_attempt_report *report = arg;
    jobs_attempt_unhealthy(op->core, ((struct lib_started_attempt *)report->attempt)->core, report->reason);
    return 0;
}

int shoal_attempt_unhealthy(struct shoal_op *op, struct shoal_attempt *attempt, const char *reason) {
    return lib_wait(op, &agent_family, report_unhealthy,
                    &(struct lib_attempt_report){.attempt = attempt, .reason = lib_or_empty(reason)});
}

static int report_end(struct shoal_op *op, void *arg) {
    const struct lib_attempt_report *report = arg;
    struct lib_started_attempt *at = (struct lib_started_attempt *)report->attempt;
    struct shoal_attempt_result given;
    if (!lib_options(report->result, &given, sizeof(given))) {
        return lib_fail(op, ERR_INVALID, "attempt: " LIB_BAD_OPTIONS);
    }

    const struct jobs_result result = {.exit_status = given.exit_status,
                                       .signal = given.signal,
                                       .failed = given.failed || given.not_started,
                                       .not_started = given.not_started,
                                       .permanent = given.permanent,
                                       .unsignalled = given.unsignalled,
                                       .state_stored = given.state_stored,
                                       .lost = given.lost,
                                       .message = given.message,
                                       .log_size = given.log_size};
    jobs_attempt_ended(op->core, at->core, &result);
    attempt_free(at);
    return 0;
}

int shoal_attempt_ended(struct shoal_op *op, struct shoal_attempt *attempt, const struct shoal_attempt_result *result) {
    return lib_wait(op, &agent_family, report_end, &(struct lib_attempt_report){.attempt = attempt, .result = result});
}

struct lib_run_input {
    struct shoal_op base;
    struct shoal_input_file file;
};
static const struct lib_family input_family = {.size = sizeof(struct lib_run_input)};

struct shoal_op *shoal_attempt_input(struct shoal *s, const struct shoal_attempt *attempt, const char *name) {
    struct shoal_op *op = lib_begin(s, &input_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, jobs_run_input(s->core, NULL, attempt->job_files, attempt->task, lib_or_empty(name)));
}

static int take_input_file(struct shoal_op *op, void *ret_file) {
    struct shoal_input_file *out = &((struct lib_run_input *)op)->file;
    struct jobs_input_file file;
    TRY(op->core->status);
    if (!jobs_run_input_next(op->core, &file)) {
        return CLIENT_DONE;
    }
    *out =
        (struct shoal_input_file){.path = file.path, .mode = file.mode, .size = file.size, .mtime_ns = file.mtime_ns};
    memcpy(out->version.bytes, file.version, sizeof(out->version.bytes));
    *(const struct shoal_input_file **)ret_file = out;
    return 0;
}

int shoal_input_file_next(struct shoal_op *op, const struct shoal_input_file **ret_file) {
    return lib_wait(op, &input_family, take_input_file, (void *)ret_file);
}

struct lib_adoption {
    struct space_bytes checkpoint;
    int stop_reason;
    struct shoal_attempt **ret_attempt;
};

static int adopt(struct shoal_op *op, void *arg) {
    const struct lib_adoption *adoption = arg;
    struct jobs_start *start;
    if (op->core->status != CLIENT_PENDING) {
        return ERR_INVALID;
    }
    TRY(jobs_agent_adopt(op->core, adoption->checkpoint, (enum jobs_stop)adoption->stop_reason, &start));
    start->driver = attempt_new((struct lib_agent *)op, start);
    *adoption->ret_attempt = start->driver;
    if (!start->driver) {
        client_op_fail_as(op->core, NULL);
        return ERR_NOMEM;
    }
    return 0;
}

int shoal_agent_adopt(struct shoal_op *op, const void *checkpoint, size_t size, int stop_reason,
                      struct shoal_attempt **ret_attempt) {
    return lib_wait(op, &agent_family, adopt, &(struct lib_adoption){{checkpoint, size}, stop_reason, ret_attempt});
}

static int find_token(struct shoal_op *op, void *token) {
    if (jobs_agent_holds(op->core, *(const uint64_t *)token)) {
        return 0;
    }
    return CLIENT_DONE;
}

bool shoal_agent_holds(struct shoal_op *op, uint64_t token) {
    return lib_wait(op, &agent_family, find_token, &token) == 0;
}

static int set_fault(struct shoal_op *op, void *reason) {
    jobs_agent_set_fault(op->core, *(const char **)reason);
    return 0;
}

int shoal_agent_set_fault(struct shoal_op *op, const char *reason) {
    return lib_wait(op, &agent_family, set_fault, (void *)&reason);
}

static int replace_keys(struct shoal_op *op, void *keys) {
    if (op->core->status != CLIENT_PENDING) {
        return ERR_INVALID;
    }
    return jobs_agent_trust(op->core, *(const struct space_bytes *)keys);
}

int shoal_agent_trust(struct shoal_op *op, const struct shoal_job_key *trusted, size_t trusted_count) {
    struct space_bytes keys = {(const uint8_t *)trusted, trusted_count * sizeof(*trusted)};
    if (trusted_count > JOBS_KEYS_MAX || (trusted_count > 0 && !trusted)) {
        return ERR_INVALID;
    }
    return lib_wait(op, &agent_family, replace_keys, &keys);
}

static int begin_leaving(struct shoal_op *op, void *wait_ms) {
    jobs_agent_leave(op->core, *(const uint64_t *)wait_ms);
    return 0;
}

int shoal_agent_leave(struct shoal_op *op, uint64_t wait_ms) {
    return lib_wait(op, &agent_family, begin_leaving, &wait_ms);
}
