/* Keys of submitters, and the operations that submit and control jobs. */
#include <string.h>

#include "cli/lib/jobs_internal.h"
#include "cli/lib/spaces_internal.h"
#include "crypto/errors.h"
#include "cli/jobs/scheduler/control.h"
#include "node/system/entropy.h"
#include "node/system/system.h"
#include "crypto/minmax.h"

#define DAY_MS ((uint64_t)24 * 3600 * 1000)
#define ITEMS_LIFETIME_DEFAULT_MS (7 * DAY_MS)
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
    entropy_fill(out->bytes, sizeof(out->bytes));
    return 0;
}

static int derive_signer(const struct shoal_job_secret *secret, struct identity *out) {
    if (!secret) {
        return ERR_INVALID;
    }
    if (crypto_init() != 0) {
        return ERR_IO;
    }
    return identity_from_seed(secret->bytes, out);
}

static int signer_of(const struct shoal_job_secret *secret, struct identity *out) {
    const int rc = derive_signer(secret, out);
    if (rc != 0) {
        return lib_set_error(rc, "the job key is missing or unusable; create one with 'shoal job key'");
    }
    return 0;
}

int shoal_job_key_of(const struct shoal_job_secret *secret, struct shoal_job_key *out) {
    struct identity signer;
    TRY(signer_of(secret, &signer));
    memcpy(out->bytes, signer.public_key, sizeof(out->bytes));
    identity_release(&signer);
    return 0;
}

int shoal_job_sign_input(const struct shoal_job_secret *secret, const char *files, uint64_t sequence, const void *bytes,
                         size_t size, struct shoal_job_signature *out) {
    uint8_t message[JOBS_SIGNED_SIZE];
    struct identity signer;
    TRY(signer_of(secret, &signer));
    jobs_input_message(files, sequence, (struct space_bytes){bytes, size}, message);
    identity_sign(&signer, message, sizeof(message), out->bytes);
    identity_release(&signer);
    return 0;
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

static const char *spec_refusal(const struct shoal_job_spec *spec, const char *pool) {
    if (!jobs_name_is_valid(spec->name) || !jobs_name_is_valid(pool)) {
        return "invalid name of the job or the pool: " JOBS_NAME_RULE;
    }

    const bool has_stray_count = spec->count != 0 && spec->kind != SHOAL_SERVICE;
    const bool has_stray_all = spec->all && spec->kind != SHOAL_BATCH;
    if (spec->kind < 0 || spec->kind >= JOBS_KINDS || has_stray_count || has_stray_all) {
        return "only a service can have a count, and only a batch can run on all agents";
    }
    if (spec->item_count > JOBS_TASKS_MAX || spec->lifetime_ms > JOBS_DURATION_MAX_MS) {
        return "a batch has at most 1000000 items, and a lifetime of at most a year";
    }
    if (spec->healthy_ms > JOBS_DURATION_MAX_MS) {
        return "the healthy time is above a year";
    }

    for (size_t i = 0; i < spec->item_count; i++) {
        if (!spec->items || !spec->items[i]) {
            return "an item is NULL";
        }
    }
    return NULL;
}

static void encode_list(const struct shoal_job_spec *spec, uint32_t inputs, struct buf *out) {
    static const struct shoal_job_pin unpinned;
    const size_t count = spec->items ? spec->item_count : 1;
    for (size_t i = 0; i < count; i++) {
        const char *item = spec->items ? spec->items[i] : "";
        buf_append(out, item, strlen(item) + 1);
        for (size_t k = 0; k < inputs; k++) {
            buf_append(out, spec->pins ? &spec->pins[i * inputs + k] : &unpinned, JOBS_PIN_SIZE);
        }
    }
}

static uint32_t task_count(const struct shoal_job_spec *spec) {
    if (spec->kind == SHOAL_PERIODIC) {
        return 0;
    }
    if (spec->items) {
        return (uint32_t)spec->item_count;
    }
    return MAX(spec->count, 1);
}

static void convert_spec(struct lib_arena *arena, const struct shoal_job_spec *spec, struct jobs_spec *out) {
    const char *const schedule[] = {spec->schedule, lib_or_empty(spec->zone), lib_or_empty(spec->zone_rules), NULL};
    uint64_t lifetime_ms = spec->lifetime_ms;

    if (lifetime_ms == 0 && spec->kind == SHOAL_BATCH) {
        lifetime_ms = spec->items ? ITEMS_LIFETIME_DEFAULT_MS : DAY_MS;
    }
    *out = (struct jobs_spec){.submitted_ms = sys_wall_ms(),
                              .kind = (uint8_t)spec->kind,
                              .command = lib_arena_list(arena, spec->command),
                              .environment = lib_arena_list(arena, spec->environment),
                              .settings = lib_arena_list(arena, spec->settings),
                              .needs = lib_arena_list(arena, spec->needs),
                              .selector = lib_arena_list(arena, spec->selector),
                              .inputs = lib_arena_list(arena, spec->inputs),
                              .outputs = lib_arena_list(arena, spec->outputs),
                              .schedule = lib_arena_list(arena, schedule),
                              .reserves = {spec->cpu_milli, spec->memory_bytes},
                              .grace_ms = spec->grace_ms ? spec->grace_ms : GRACE_DEFAULT_MS,
                              .tries = MAX(spec->tries, 1),
                              .count = task_count(spec),
                              .movable = spec->movable,
                              .exclusive = spec->exclusive,
                              .attached = spec->attached,
                              .has_items = spec->items != NULL};

    if (spec->cpu_milli == 0) {
        out->reserves.cpu_milli = spec->items ? CPU_MILLI_ITEM : CPU_MILLI_DEFAULT;
    }
    if (lifetime_ms != 0) {
        out->expires_ms = out->submitted_ms + lifetime_ms;
    }
    jobs_copy_text(out->name, sizeof(out->name), spec->name);
}

struct shoal_op *shoal_job_submit(struct shoal *s, const char *pool, const struct shoal_job_spec *spec,
                                  const struct shoal_job_secret *secret) {
    struct shoal_op *op = lib_begin(s, &submit_family);
    struct shoal_job_spec given;
    struct lib_arena arena = {0};
    struct identity signer;
    struct jobs_spec core;
    struct buf list;
    if (!op) {
        return NULL;
    }

    const char *refusal = LIB_BAD_OPTIONS;
    if (lib_options(spec, &given, sizeof(given))) {
        refusal = spec_refusal(&given, lib_pool_name(pool));
    }
    if (!refusal && signer_of(secret, &signer) != 0) {
        refusal = shoal_error();
    }
    if (refusal) {
        return lib_refuse(op, ERR_INVALID, "job %.80s: %s", lib_or_empty(given.name), refusal);
    }

    convert_spec(&arena, &given, &core);
    jobs_copy_text(core.pool, sizeof(core.pool), lib_pool_name(pool));
    buf_init(&list, JOBS_LIST_MAX);
    encode_list(&given, jobs_string_count(core.inputs), &list);
    core.list = (struct space_bytes){list.bytes, list.size};
    if (list.error == ERR_TOO_LARGE) {
        (void)lib_refuse(op, ERR_TOO_LARGE, "job %s: the task list has more than 256 MiB; split the batch", given.name);
    } else if (arena.error || list.error) {
        (void)lib_started(op, NULL);
    } else {
        const struct jobs_submit_params params = {
            .spec = &core, .signer = &signer, .all = given.all, .healthy_ms = given.healthy_ms};
        struct client_op *submit = jobs_submit(s->core, NULL, &params);
        if (given.attached) {
            (void)lib_renewing_started(op, submit);
        } else {
            (void)lib_started(op, submit);
        }
    }
    identity_release(&signer);
    buf_release(&list);
    lib_arena_release(&arena);
    return op;
}

static int take_submission(struct shoal_op *op, void *ret_submission) {
    struct shoal_submission *out = &((struct lib_submit *)op)->result;
    const struct jobs_submission *submission = jobs_submission(op->core);
    if (!submission) {
        return op->core->status;
    }

    *out = (struct shoal_submission){.id = submission->id,
                                     .generation = submission->generation,
                                     .revision = submission->revision,
                                     .task_count = submission->count,
                                     .files = submission->files.text,
                                     .updated = submission->updated,
                                     .unchanged = submission->unchanged,
                                     .guarded = submission->guarded,
                                     .rolls_back = submission->rolls_back};
    *(const struct shoal_submission **)ret_submission = out;
    return 0;
}

int shoal_job_submission(struct shoal_op *op, const struct shoal_submission **ret_submission) {
    return lib_wait(op, &submit_family, take_submission, (void *)ret_submission);
}

/* ---- controlling ------------------------------------------------------------------------------------------------ */

static struct shoal_op *control(struct shoal *s, const char *pool, struct jobs_control_params params) {
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    params.pool = lib_pool_name(pool);
    if (!op) {
        return NULL;
    }
    return lib_started(op, jobs_control(s->core, NULL, &params));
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

static struct shoal_op *control_signed(struct shoal *s, const char *pool, struct jobs_control_params params,
                                       const struct shoal_job_secret *secret) {
    struct identity signer;
    if (!secret) {
        return control(s, pool, params);
    }
    if (signer_of(secret, &signer) != 0) {
        struct shoal_op *refused = lib_begin(s, &lib_plain_family);
        if (!refused) {
            return NULL;
        }
        return lib_refuse(refused, ERR_INVALID, "%s", shoal_error());
    }

    params.signer = &signer;
    struct shoal_op *op = control(s, pool, params);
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

struct shoal_op *shoal_job_adopt(struct shoal *s, const char *pool, const char *name) {
    return control(s, pool, (struct jobs_control_params){.action = JOBS_ADOPT, .name = name});
}

struct lib_review {
    struct shoal_op base;
    size_t next;
    struct shoal_job_finding finding;
};
static const struct lib_family review_family = {.size = sizeof(struct lib_review)};

struct shoal_op *shoal_job_review(struct shoal *s, const char *client) {
    struct shoal_op *op = lib_begin(s, &review_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, jobs_review(s->core, NULL, client));
}

/* The findings come after the end, because their array moves while it grows. Those before a failure count too. */
static int take_finding(struct shoal_op *op, void *ret_finding) {
    struct lib_review *review = (struct lib_review *)op;
    const struct jobs_finding *finding = jobs_review_finding(op->core, review->next);
    if (!finding || op->core->status == CLIENT_PENDING) {
        return client_op_stream_status(op->core);
    }
    review->next++;
    review->finding = (struct shoal_job_finding){.pool = finding->pool,
                                                 .name = finding->name,
                                                 .kind = (int)finding->kind,
                                                 .reason = finding->reason[0] != '\0' ? finding->reason : NULL};
    *(const struct shoal_job_finding **)ret_finding = &review->finding;
    return 0;
}

int shoal_job_finding_next(struct shoal_op *op, const struct shoal_job_finding **ret_finding) {
    return lib_wait(op, &review_family, take_finding, (void *)ret_finding);
}

struct shoal_op *shoal_agent_drain(struct shoal *s, const char *pool, const char *agent, int drain) {
    return control(s, pool,
                   (struct jobs_control_params){.action = JOBS_DRAIN, .name = agent, .drain = (enum jobs_drain)drain});
}

int shoal_schedule_next(const char *schedule, const char *zone_rules, uint64_t after_ms, uint64_t *ret_ms) {
    char error[CRON_ERROR_MAX];
    struct cron cron;
    if (!cron_parse(lib_or_empty(schedule), zone_rules, &cron, error)) {
        return lib_set_error(ERR_INVALID, "%s", error);
    }
    *ret_ms = cron_next(&cron, after_ms);
    return 0;
}
