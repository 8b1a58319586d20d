/* Keys of submitters, and the operations that submit and control jobs. */
#include <string.h>
#include <sys/random.h>

#include "cli/lib/jobs_internal.h"
#include "cli/lib/spaces_internal.h"
#include "crypto/errors.h"
#include "cli/jobs/scheduler/control.h"
#include "node/system/system.h"

#define DAY_MS ((uint64_t)24 * 3600 * 1000)
#define GRACE_DEFAULT_MS 10000
#define CPU_MILLI_DEFAULT 100
#define CPU_MILLI_ITEM 1000

#define SAME(public, core) _Static_assert((size_t)(public) == (size_t)(core), #public " is the value of the core")
SAME(SHOAL_PERIODIC, JOBS_PERIODIC);
SAME(SHOAL_DRAIN_EVICT, JOBS_DRAIN_EVICT);
SAME(sizeof(struct shoal_job_pin), JOBS_PIN_SIZE);
SAME(SHOAL_JOB_NAME_MAX + 1, JOBS_NAME_SIZE);
SAME(SHOAL_JOB_TASKS_MAX, JOBS_TASKS_MAX);
SAME(SHOAL_JOB_INSTANCES_MAX, JOBS_INSTANCES_MAX);
SAME(SHOAL_JOB_FILES_MAX, JOBS_FILES_MAX);
SAME(SHOAL_JOB_FAILURES_MAX, JOBS_FAILURES_MAX);
SAME(SHOAL_ATTEMPTS_KEPT, JOBS_ATTEMPTS_KEPT);

/* ---- keys ------------------------------------------------------------------------------------------------------- */

int shoal_job_secret_new(struct shoal_job_secret *out) {
    const bool is_random = getrandom(out->bytes, sizeof(out->bytes), 0) == (ssize_t)sizeof(out->bytes);
    return is_random ? 0 : lib_set_error(ERR_IO, "cannot create a job key: the system has no random numbers");
}

static int signer_of(const struct shoal_job_secret *secret, struct identity *out) {
    const int rc = !secret ? ERR_INVALID : crypto_init() != 0 ? ERR_IO : identity_from_seed(secret->bytes, out);
    return rc ? lib_set_error(rc, "the job key is missing or unusable; create one with 'shoal job key'") : 0;
}

int shoal_job_key_of(const struct shoal_job_secret *secret, struct shoal_job_key *out) {
    struct identity signer;
    const int rc = signer_of(secret, &signer);
    if (rc == 0) {
        memcpy(out->bytes, signer.public_key, sizeof(out->bytes));
        identity_release(&signer);
    }
    return rc;
}

int shoal_job_sign_input(const struct shoal_job_secret *secret, const char *files, uint64_t sequence, const void *bytes,
                         size_t size, struct shoal_job_signature *out) {
    uint8_t message[JOBS_SIGNED_SIZE];
    struct identity signer;
    const int rc = signer_of(secret, &signer);
    if (rc == 0) {
        jobs_input_message(files, sequence, (struct space_bytes){bytes, size}, message);
        identity_sign(&signer, message, sizeof(message), out->bytes);
        identity_release(&signer);
    }
    return rc;
}

bool shoal_job_verify_input(const struct shoal_job_key *key, const char *files, uint64_t sequence, const void *bytes,
                            size_t size, const struct shoal_job_signature *signature) {
    uint8_t message[JOBS_SIGNED_SIZE];
    if (crypto_init() != 0) {
        return false;
    }
    jobs_input_message(files, sequence, (struct space_bytes){bytes, size}, message);
    return identity_verify(key->bytes, message, sizeof(message), signature->bytes);
}

/* ---- submitting ------------------------------------------------------------------------------------------------- */

struct lib_submit {
    struct shoal_op base;
    struct shoal_submission result;
};
static const struct lib_family submit_family = {.size = sizeof(struct lib_submit)};

static const char *spec_refusal(const struct shoal_job_spec *o, const char *pool) {
    if (!jobs_name_is_valid(o->name) || !jobs_name_is_valid(pool)) {
        return "invalid name of the job or the pool: " JOBS_NAME_RULE;
    }
    if (o->kind < 0 || o->kind >= JOBS_KINDS || (o->count != 0 && o->kind != SHOAL_SERVICE) ||
        (o->all && o->kind != SHOAL_BATCH)) {
        return "only a service can have a count, and only a batch can run on all agents";
    }
    if (o->item_count > JOBS_TASKS_MAX || o->lifetime_ms > JOBS_DURATION_MAX_MS) {
        return "a batch has at most 1000000 items, and a lifetime of at most a year";
    }
    if (o->healthy_ms > JOBS_DURATION_MAX_MS) {
        return "the healthy time is above a year";
    }
    for (size_t i = 0; i < o->item_count; i++) {
        if (!o->items || !o->items[i]) {
            return "an item is NULL";
        }
    }
    return NULL;
}

static void encode_list(const struct shoal_job_spec *o, uint32_t inputs, struct buf *out) {
    static const struct shoal_job_pin unpinned;
    for (size_t i = 0; i < (o->items ? o->item_count : 1); i++) {
        const char *item = o->items ? o->items[i] : "";
        buf_append(out, item, strlen(item) + 1);
        for (size_t k = 0; k < inputs; k++) {
            buf_append(out, o->pins ? &o->pins[i * inputs + k] : &unpinned, JOBS_PIN_SIZE);
        }
    }
}

static void convert_spec(struct lib_arena *arena, const struct shoal_job_spec *o, struct jobs_spec *out) {
    const char *const schedule[] = {o->schedule, o->zone ? o->zone : "", o->zone_rules ? o->zone_rules : "", NULL};
    const uint64_t default_ms = o->kind != SHOAL_BATCH ? 0 : o->items ? 7 * DAY_MS : DAY_MS;
    const uint64_t lifetime_ms = o->lifetime_ms ? o->lifetime_ms : default_ms;
    const uint32_t count = o->items ? (uint32_t)o->item_count : o->count ? o->count : 1;
    *out = (struct jobs_spec){.submitted_ms = sys_wall_ms(),
                              .kind = (uint8_t)o->kind,
                              .command = lib_arena_list(arena, o->command),
                              .environment = lib_arena_list(arena, o->environment),
                              .settings = lib_arena_list(arena, o->settings),
                              .needs = lib_arena_list(arena, o->needs),
                              .selector = lib_arena_list(arena, o->selector),
                              .inputs = lib_arena_list(arena, o->inputs),
                              .outputs = lib_arena_list(arena, o->outputs),
                              .schedule = lib_arena_list(arena, schedule),
                              .reserves = {o->cpu_milli ? o->cpu_milli
                                           : o->items   ? CPU_MILLI_ITEM
                                                        : CPU_MILLI_DEFAULT,
                                           o->memory_bytes},
                              .grace_ms = o->grace_ms ? o->grace_ms : GRACE_DEFAULT_MS,
                              .tries = o->tries ? o->tries : 1,
                              .count = o->kind == SHOAL_PERIODIC ? 0 : count,
                              .movable = o->movable,
                              .exclusive = o->exclusive,
                              .attached = o->attached,
                              .has_items = o->items != NULL};
    out->expires_ms = lifetime_ms ? out->submitted_ms + lifetime_ms : 0;
    jobs_copy_text(out->name, sizeof(out->name), o->name);
}

struct shoal_op *shoal_job_submit(struct shoal *s, const char *pool, const struct shoal_job_spec *spec,
                                  const struct shoal_job_secret *secret) {
    struct shoal_op *op = lib_begin(s, &submit_family);
    struct shoal_job_spec o;
    struct lib_arena arena = {0};
    struct identity signer;
    struct jobs_spec core;
    struct buf list;
    if (!op) {
        return NULL;
    }
    const char *refusal = lib_options(spec, &o, sizeof(o)) ? spec_refusal(&o, lib_pool_name(pool)) : LIB_BAD_OPTIONS;
    if (refusal || signer_of(secret, &signer) != 0) {
        return lib_refuse(op, ERR_INVALID, "job %.80s: %s", o.name ? o.name : "", refusal ? refusal : shoal_error());
    }
    convert_spec(&arena, &o, &core);
    jobs_copy_text(core.pool, sizeof(core.pool), lib_pool_name(pool));
    buf_init(&list, JOBS_LIST_MAX);
    encode_list(&o, jobs_string_count(core.inputs), &list);
    core.list = (struct space_bytes){list.bytes, list.size};
    if (list.error == ERR_TOO_LARGE) {
        (void)lib_refuse(op, ERR_TOO_LARGE, "job %s: the task list has more than 256 MiB; split the batch", o.name);
    } else {
        const struct jobs_submit_params p = {
            .spec = &core, .signer = &signer, .all = o.all, .healthy_ms = o.healthy_ms};
        struct client_op *submit = arena.error || list.error ? NULL : jobs_submit(s->core, NULL, &p);
        (void)(o.attached ? lib_renewing_started : lib_started)(op, submit);
    }
    identity_release(&signer);
    buf_release(&list);
    lib_arena_release(&arena);
    return op;
}

static int take_submission(struct shoal_op *op, void *ret_submission) {
    struct shoal_submission *out = &((struct lib_submit *)op)->result;
    const struct jobs_submission *r = jobs_submission(op->core);
    if (!r) {
        return op->core->status;
    }
    *out = (struct shoal_submission){.id = r->id,
                                     .generation = r->generation,
                                     .revision = r->revision,
                                     .task_count = r->count,
                                     .files = r->files.text,
                                     .updated = r->updated,
                                     .unchanged = r->unchanged,
                                     .guarded = r->guarded,
                                     .rolls_back = r->rolls_back};
    *(const struct shoal_submission **)ret_submission = out;
    return 0;
}

int shoal_job_submission(struct shoal_op *op, const struct shoal_submission **ret_submission) {
    return lib_wait(op, &submit_family, take_submission, (void *)ret_submission);
}

/* ---- controlling ------------------------------------------------------------------------------------------------ */

static struct shoal_op *control(struct shoal *s, const char *pool, struct jobs_control_params p) {
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    p.pool = lib_pool_name(pool);
    return op ? lib_started(op, jobs_control(s->core, NULL, &p)) : NULL;
}

struct shoal_op *shoal_job_stop(struct shoal *s, const char *pool, const char *name) {
    return control(s, pool, (struct jobs_control_params){.action = JOBS_STOP, .name = name});
}

struct shoal_op *shoal_job_remove(struct shoal *s, const char *pool, const char *name) {
    return control(s, pool, (struct jobs_control_params){.action = JOBS_REMOVE, .name = name});
}

struct shoal_op *shoal_job_move(struct shoal *s, const char *pool, const char *name, uint64_t task, const char *to) {
    return control(s, pool, (struct jobs_control_params){.action = JOBS_MOVE, .name = name, .task = task, .to = to});
}

struct shoal_op *shoal_job_run(struct shoal *s, const char *pool, const char *name) {
    return control(s, pool, (struct jobs_control_params){.action = JOBS_RUN_NOW, .name = name});
}

struct shoal_op *shoal_job_restart(struct shoal *s, const char *pool, const char *name) {
    return control(s, pool, (struct jobs_control_params){.action = JOBS_RESTART, .name = name});
}

static struct shoal_op *control_signed(struct shoal *s, const char *pool, struct jobs_control_params p,
                                       const struct shoal_job_secret *secret) {
    struct identity signer;
    if (!secret) {
        return control(s, pool, p);
    }
    if (signer_of(secret, &signer) != 0) {
        struct shoal_op *refused = lib_begin(s, &lib_plain_family);
        return refused ? lib_refuse(refused, ERR_INVALID, "%s", shoal_error()) : NULL;
    }
    p.signer = &signer;
    struct shoal_op *op = control(s, pool, p);
    identity_release(&signer);
    return op;
}

struct shoal_op *shoal_job_run_signed(struct shoal *s, const char *pool, const char *name,
                                      const struct shoal_job_secret *secret) {
    return control_signed(s, pool, (struct jobs_control_params){.action = JOBS_RUN_NOW, .name = name}, secret);
}

struct shoal_op *shoal_job_restart_signed(struct shoal *s, const char *pool, const char *name,
                                          const struct shoal_job_secret *secret) {
    return control_signed(s, pool, (struct jobs_control_params){.action = JOBS_RESTART, .name = name}, secret);
}

struct shoal_op *shoal_agent_drain(struct shoal *s, const char *pool, const char *agent, int drain) {
    return control(s, pool,
                   (struct jobs_control_params){.action = JOBS_DRAIN, .name = agent, .drain = (enum jobs_drain)drain});
}

int shoal_schedule_next(const char *schedule, const char *zone_rules, uint64_t after_ms, uint64_t *ret_ms) {
    char error[CRON_ERROR_MAX];
    struct cron cron;
    if (!cron_parse(schedule ? schedule : "", zone_rules, &cron, error)) {
        return lib_set_error(ERR_INVALID, "%s", error);
    }
    *ret_ms = cron_next(&cron, after_ms);
    return 0;
}
