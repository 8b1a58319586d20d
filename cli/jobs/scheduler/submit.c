/* Submits a job. Its generation is one above the revision of the pool, so it rises even after the job is removed.
 *
 *   READING ──▶ [CREATING the space ──▶ READING] ──▶ [STORING the task list] ──▶ WRITING ──▶ [ATTACHED]
 *      ▲                                                                            │
 *      └────────────────────────── another submitter was faster ────────────────────┘ */
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "cli/lib/core/spaces/lease.h"
#include "cli/jobs/scheduler/control.h"
#include "cli/jobs/scheduler/placement.h"
#include "cli/jobs/scheduler/txn_internal.h"
#include "crypto/minmax.h"

#define CONFLICTS_MAX 16

#define OWNER_RENEW_AS_MS 6000 /* the owner renews as often as for such a lease, to leave time for an outage */

enum { LIST_AGENTS, LIST_DRAINS, LIST_JOB, LISTINGS };

enum submit_state { SUBMIT_READING, SUBMIT_CREATING, SUBMIT_STORING, SUBMIT_WRITING, SUBMIT_ATTACHED };

struct jobs_submit {
    struct client_op op;
    enum submit_state state;
    struct jobs_spec spec;
    struct buf strings, list, targets, needs; /* to which the specification points */
    struct identity signer;
    bool all;
    uint64_t healthy_ms;
    struct jobs_pool pool; /* only the keys of this job and of the agents that the submission depends on */
    struct client_op *request, *listings[LISTINGS], *status, *whoami;
    struct access_record client; /* the submitter, if the job gets an owner */
    uint32_t reads;
    uint64_t replaces; /* the revision of the specification that this one updates, or 0 */
    struct jobs_submission result;
};

static void send_txn(struct jobs_submit *s, enum submit_state state, struct jobs_txn *txn) {
    s->state = state;
    (void)client_op_replace(&s->op, &s->request, jobs_txn_send(txn, &s->op, s->pool.space.text));
}

static void list_keys(struct jobs_submit *s, int listing, const char *prefix) {
    const struct client_keys_params params = {.space = s->pool.space.text,
                                              .keys = {.span = SPACE_PREFIX, .key = space_text_from(prefix)},
                                              .missing = CLIENT_KEYS_NEED_NOTHING};
    (void)client_op_replace(&s->op, &s->listings[listing], client_keys(s->op.client, &s->op, &params));
}

static void read_job(struct jobs_submit *s) {
    struct jobs_txn txn;
    s->reads++;
    if (s->reads > CONFLICTS_MAX) {
        client_op_fail(&s->op, ERR_BUSY, "job %s: other submitters keep changing it; retry", s->spec.name);
        return;
    }
    jobs_pool_release(&s->pool);
    if (s->all || s->healthy_ms != 0) {
        list_keys(s, LIST_AGENTS, "agent/");
    }
    if (s->all) {
        list_keys(s, LIST_DRAINS, "drain/");
    }
    if (s->spec.kind != JOBS_BATCH) {
        list_keys(s, LIST_JOB, jobs_key(s->spec.name, "").text);
    }
    jobs_txn_init(&txn);
    jobs_txn_keys(&txn, SPACE_GET, SPACE_ONE, jobs_key(s->spec.name, "spec"), NULL);
    jobs_txn_keys(&txn, SPACE_GET, SPACE_ONE, jobs_key(s->spec.name, "progress"), NULL);
    send_txn(s, SUBMIT_READING, &txn);
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

/* Only the signature and the name of the result are valid. */
static struct jobs_signed put_signed(const struct jobs_submit *s, struct jobs_txn *txn, const char *leaf,
                                     const struct jobs_spec *spec) {
    struct jobs_signed job;
    struct buf record;
    buf_init(&record, SPACE_VALUE_MAX);
    jobs_spec_sign(spec, &s->signer, &record);
    if (!txn->data.error) {
        txn->data.error = record.error;
    }
    const struct space_bytes bytes = {record.bytes, record.size};
    jobs_txn_put_bytes(txn, jobs_key(spec->name, leaf), &bytes);
    (void)jobs_signed_decode(bytes, &job);
    buf_release(&record);
    return job;
}

/* The attempts of an earlier specification may need rights, even if this one does not. */
static bool gets_owner(const struct jobs_spec *spec) {
    return spec->kind != JOBS_BATCH || jobs_needs_rights(spec);
}

/* Any member can write the space, so the submitter relies only on a job that it has signed itself, for this place. */
static bool is_own(const struct jobs_submit *s, const struct jobs_signed *job) {
    const struct jobs_spec *spec = &job->spec;
    const bool has_own_key = memcmp(job->key, s->signer.public_key, sizeof(job->key)) == 0;
    const bool is_same_job = spec->id == s->spec.id && spec->kind == s->spec.kind;
    const bool has_same_place = memcmp(spec->swarm, s->spec.swarm, sizeof(spec->swarm)) == 0 &&
                                strcmp(spec->pool, s->spec.pool) == 0 && strcmp(spec->name, s->spec.name) == 0;
    return has_own_key && is_same_job && has_same_place && jobs_signature_is_valid(job);
}

/* Whether the submission can keep the old generation. An identical job still needs a new one after a stop, a refusal or
 * a failed update, because submitting again is the remedy for those. */
static bool is_unchanged(const struct jobs_submit *s, const struct jobs_job *old) {
    struct jobs_signed job = {.spec = s->spec};
    memcpy(job.key, s->signer.public_key, sizeof(job.key));
    JOBS_EACH(struct jobs_refusal, refusal, old->refusals) {
        if (refusal->record.revision == old->revision) {
            return false;
        }
    }
    const bool has_failed_update = jobs_is_updating(old) && old->update.failure[0] != '\0';
    return !old->has_stop && !has_failed_update && jobs_is_same_job(&job, &old->job) && is_own(s, &old->job);
}

/* Whether the update must prove healthy. A service that has never worked has nothing to protect. */
static bool needs_guard(const struct jobs_submit *s, const struct jobs_job *old) {
    bool has_worked = jobs_is_updating(old) || jobs_was_rolled_back(old);
    JOBS_EACH(struct jobs_task, task, old->tasks) {
        has_worked |= task->record.ready;
    }
    return s->healthy_ms != 0 && has_worked && !old->has_stop;
}

/* The last good specification is the fallback of an unfinished update, and otherwise the present one. */
static bool find_last_good(const struct jobs_submit *s, const struct jobs_job *old, struct jobs_signed *out) {
    const struct space_bytes fallback = {old->fallback, old->fallback_size};
    *out = old->job;
    if (jobs_is_updating(old) && jobs_signed_decode(fallback, out) != 0) {
        return false;
    }
    return is_own(s, out);
}

/* Sets *ret_fallback if the update gets one. */
static void guard_update(struct jobs_submit *s, const struct jobs_job *old, struct jobs_txn *txn,
                         struct jobs_signed *ret_fallback) {
    const struct jobs_update_record update = {.generation = s->spec.generation, .healthy_ms = s->healthy_ms};
    struct jobs_signed good = {0};

    s->result.guarded = needs_guard(s, old);
    if (s->result.guarded) {
        s->result.rolls_back = find_last_good(s, old, &good);
        jobs_txn_put(txn, jobs_key(old->name, "update"), &jobs_update_schema, &update, 0);
    } else {
        jobs_txn_keys(txn, SPACE_REMOVE, SPACE_ONE, jobs_key(old->name, "update"), NULL);
    }
    if (s->result.rolls_back) {
        good.spec.generation = s->spec.generation + 1;
        *ret_fallback = put_signed(s, txn, "fallback", &good.spec);
    } else {
        jobs_txn_keys(txn, SPACE_REMOVE, SPACE_ONE, jobs_key(old->name, "fallback"), NULL);
    }
}

static void write_job(struct jobs_submit *s) {
    const struct jobs_spec *spec = &s->spec;
    const struct jobs_job *old = jobs_find_job(&s->pool, spec->name);
    struct jobs_signed fallback = {0};
    struct jobs_txn txn;

    jobs_txn_init(&txn);
    jobs_txn_if(&txn, jobs_key(spec->name, "spec"), s->replaces);
    s->result = (struct jobs_submission){.unchanged = old && is_unchanged(s, old)};
    if (old && s->result.unchanged) {
        s->spec.generation = old->job.spec.generation;
        jobs_txn_if(&txn, jobs_key(spec->name, "stop"), 0);
        jobs_txn_adopt(&txn, &s->client, old);
        if (jobs_was_rolled_back(old)) {
            jobs_txn_keys(&txn, SPACE_REMOVE, SPACE_ONE, jobs_key(spec->name, "update"), NULL);
        }
        send_txn(s, SUBMIT_WRITING, &txn);
        return;
    }

    if (old && spec->kind == JOBS_SERVICE) {
        guard_update(s, old, &txn, &fallback);
    }

    const struct jobs_signed job = put_signed(s, &txn, "spec", spec);
    if (gets_owner(spec)) {
        jobs_txn_put_owner(&txn, &s->client, &job, &fallback);
    }
    jobs_txn_keys(&txn, SPACE_REMOVE, SPACE_ONE, jobs_key(spec->name, "stop"), NULL);
    if (s->replaces == 0) {
        jobs_txn_if(&txn, jobs_key(spec->name, "progress"), 0);
        jobs_txn_open_tasks(&txn, spec, (struct jobs_progress){.id = spec->id}, &s->pool);
    }
    if (spec->attached) {
        jobs_txn_lease(&txn, SPACE_GRANT, JOBS_OWNER_TTL_MS);
        jobs_txn_put_empty(&txn, jobs_key(spec->name, "owner"), LEASE_NEW);
    }
    send_txn(s, SUBMIT_WRITING, &txn);
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

static void apply_row(struct jobs_submit *s, const struct space_row *row) {
    if (jobs_pool_apply(&s->pool, row, 0) != 0) {
        client_op_fail_as(&s->op, NULL);
    }
}

/* Applies the rows that have arrived, and returns whether all listings are complete. */
static bool take_listings(struct jobs_submit *s) {
    struct space_row row;
    bool are_complete = true;

    for (int i = 0; i < LISTINGS; i++) {
        if (!s->listings[i]) {
            continue;
        }
        while (client_keys_next(s->listings[i], &row) == 0) {
            apply_row(s, &row);
        }
        if (!client_op_await(&s->op, s->listings[i])) {
            are_complete = false;
        }
    }
    return are_complete;
}

static void select_targets(struct jobs_submit *s) {
    buf_clear(&s->targets);
    JOBS_EACH(struct jobs_member, member, s->pool.members) {
        if (!jobs_is_draining(member) && jobs_is_selected(&s->spec, member->name, &member->record)) {
            buf_append(&s->targets, member->name, strlen(member->name) + 1);
        }
    }

    s->spec.targets = (struct space_bytes){s->targets.bytes, s->targets.size};
    s->spec.count = jobs_string_count(s->spec.targets);
    if (s->targets.error) {
        client_op_fail_as(&s->op, NULL);
    } else if (s->spec.count == 0) {
        client_op_fail(&s->op, ERR_NOT_FOUND, "pool %s has no matching agent that takes work; see 'shoal agent ls'",
                       s->pool.name);
    } else if (jobs_spec_refusal(&s->spec)) {
        client_op_fail(&s->op, ERR_INVALID, "job %s: %s", s->spec.name, jobs_spec_refusal(&s->spec));
    }
}

static bool needs_new_rules(const struct jobs_submit *s) {
    static const uint8_t local[ACCESS_KEY_SIZE];
    const struct jobs_spec *spec = &s->spec;
    const bool may_lose_rights = jobs_needs_rights(spec) && memcmp(s->client.key, local, sizeof(local)) != 0;
    const bool has_runs_with_inputs = spec->kind == JOBS_PERIODIC && spec->inputs.size > 0;
    return may_lose_rights || has_runs_with_inputs || jobs_outputs_may_collide(spec);
}

/* Keeps the job from agents that would run it with weaker rules. Any other job can run on them during an upgrade. */
static void add_need(struct jobs_submit *s) {
    if (!needs_new_rules(s) || jobs_strings_contain(s->spec.needs, JOBS_FEATURE_0_10)) {
        return;
    }
    buf_append(&s->needs, s->spec.needs.bytes, s->spec.needs.size);
    buf_append(&s->needs, JOBS_FEATURE_0_10, sizeof(JOBS_FEATURE_0_10));
    s->spec.needs = (struct space_bytes){s->needs.bytes, s->needs.size};
    if (s->needs.error) {
        client_op_fail_as(&s->op, NULL);
    } else if (jobs_spec_refusal(&s->spec)) {
        client_op_fail(&s->op, ERR_INVALID, "job %s: %s", s->spec.name, jobs_spec_refusal(&s->spec));
    }
}

static void choose_generation(struct jobs_submit *s, uint64_t revision) {
    const struct jobs_job *old = jobs_table_find(&s->pool.jobs, s->spec.name);
    if (old && (!old->readable || old->job.spec.kind == JOBS_BATCH || old->job.spec.kind != s->spec.kind)) {
        client_op_fail(&s->op, ERR_EXISTS,
                       "job %s exists already, and this job cannot update it; choose another name, or run "
                       "'shoal job rm %s'",
                       s->spec.name, s->spec.name);
    }
    s->replaces = old ? old->revision : 0;
    s->spec.generation = MAX(revision, s->replaces) + 1; /* a listing may be newer */
    s->spec.id = old ? old->progress.id : s->spec.generation;
}

static void reading_ended(struct jobs_submit *s) {
    struct rows_reader rows;
    struct space_row row;
    struct jobs_txn txn;
    const struct space_response *response = client_txn_response(s->request, &rows);
    /* The generation comes from the revision of the pool's space, so a first write must create that space. */
    if (!response || response->revision == 0) {
        jobs_txn_init(&txn);
        jobs_txn_put_empty(&txn, jobs_path("turn"), 0);
        send_txn(s, SUBMIT_CREATING, &txn);
        return;
    }

    while (rows_next(&rows, &row) == 0) {
        apply_row(s, &row);
    }
    choose_generation(s, response->revision);
    if (s->all) {
        select_targets(s);
    }
    add_need(s);
    if (s->op.status != CLIENT_PENDING) {
        return;
    }

    if (s->list.size > JOBS_INLINE_LIST_MAX) {
        s->state = SUBMIT_STORING;
        (void)client_op_replace(&s->op, &s->request, jobs_put_file(&s->op, jobs_list_file(&s->spec).text, &s->list));
    } else {
        write_job(s);
    }
}

/* ---- the operation ---------------------------------------------------------------------------------------------- */

static void writing_ended(struct jobs_submit *s) {
    const struct space_response *response = client_txn_response(s->request, NULL);
    const struct client_keep_alive_params params = {
        .space = s->pool.space.text, .lease = response->revision, .ttl_ms = OWNER_RENEW_AS_MS};
    if (!response->held) {
        read_job(s);
        return;
    }

    s->result = (struct jobs_submission){.id = s->spec.id,
                                         .generation = s->spec.generation,
                                         .revision = response->revision,
                                         .count = s->spec.count,
                                         .updated = s->replaces != 0,
                                         .unchanged = s->result.unchanged,
                                         .guarded = s->result.guarded,
                                         .rolls_back = s->result.rolls_back,
                                         .files = jobs_files(s->spec.pool, s->spec.name, s->spec.id)};

    if (s->spec.attached) {
        s->state = SUBMIT_ATTACHED;
        (void)client_op_replace(&s->op, &s->request, client_lease_keep_alive(s->op.client, &s->op, &params));
        client_op_notify(&s->op);
    } else {
        client_op_finish(&s->op);
    }
}

static void submit_step(struct client_op *op) {
    struct jobs_submit *s = (struct jobs_submit *)op;
    const int rc = jobs_swarm_id(op, &s->status, s->spec.swarm);

    if (rc < 0) {
        client_op_fail_as(op, s->status);
    }
    const bool has_no_space = s->state == SUBMIT_READING && s->request->status == ERR_NOT_FOUND;
    if (rc != 0) {
        return;
    }
    if (!take_listings(s) || !jobs_await_client(op, &s->whoami, &s->client)) {
        return;
    }
    if (!has_no_space && !client_op_await(op, s->request)) {
        return;
    }

    if (s->state == SUBMIT_READING) {
        reading_ended(s);
    } else if (s->state == SUBMIT_CREATING) {
        read_job(s);
    } else if (s->state == SUBMIT_STORING) {
        write_job(s);
    } else {
        writing_ended(s);
    }
}

static void submit_release(struct client_op *op) {
    struct jobs_submit *s = (struct jobs_submit *)op;
    identity_release(&s->signer);
    jobs_pool_release(&s->pool);
    buf_release(&s->strings);
    buf_release(&s->list);
    buf_release(&s->targets);
    buf_release(&s->needs);
}

/* Makes the specification independent of the caller's memory. */
static int copy_spec(struct jobs_submit *s, const struct jobs_spec *given) {
    struct jobs_spec *spec = &s->spec;
    struct space_bytes *const lists[] = {&spec->command,  &spec->environment, &spec->settings, &spec->needs,
                                         &spec->selector, &spec->inputs,      &spec->outputs,  &spec->schedule};

    *spec = *given;
    buf_init(&s->strings, SIZE_MAX);
    buf_init(&s->list, SIZE_MAX);
    buf_init(&s->targets, SIZE_MAX);
    buf_init(&s->needs, SIZE_MAX);
    jobs_copy_lists(lists, COUNT_OF(lists), &s->strings);
    buf_append(&s->list, given->list.bytes, given->list.size);
    spec->list = (struct space_bytes){s->list.bytes, s->list.size > JOBS_INLINE_LIST_MAX ? 0 : s->list.size};
    spec->list_size = s->list.size;
    digest_of(s->list.bytes, s->list.size, &spec->list_digest);
    TRY(s->strings.error);
    return s->list.error;
}

static const char *submit_refusal(const struct jobs_spec *spec, char error[CRON_ERROR_MAX]) {
    const char *refusal = jobs_spec_refusal(spec);
    struct cron cron;
    if (!refusal && spec->kind == JOBS_PERIODIC && !jobs_parse_schedule(spec, &cron, error)) {
        return error;
    }
    return refusal;
}

struct client_op *jobs_submit(struct client *client, struct client_op *parent,
                              const struct jobs_submit_params *params) {
    static const struct client_op_type type = {.step = submit_step, .release = submit_release};
    struct jobs_submit *s = client_op_new(client, parent, &type, sizeof(*s));
    char error[CRON_ERROR_MAX];
    if (!s) {
        return NULL;
    }
    if (!jobs_pool_init(&s->pool, &s->op, params->spec->pool)) {
        return &s->op;
    }

    s->signer = *params->signer;
    s->all = params->all;
    s->healthy_ms = params->healthy_ms;
    if (copy_spec(s, params->spec) != 0) {
        client_op_fail_as(&s->op, NULL);
        return &s->op;
    }

    const char *refusal = submit_refusal(&s->spec, error);
    if (refusal) {
        client_op_fail(&s->op, ERR_INVALID, "job %s: %s", s->spec.name, refusal);
        return &s->op;
    }
    if (gets_owner(&s->spec)) {
        (void)client_op_replace(&s->op, &s->whoami, jobs_whoami(&s->op));
    }
    read_job(s);
    return &s->op;
}

const struct jobs_submission *jobs_submission(const struct client_op *op) {
    const struct jobs_submit *s = (const struct jobs_submit *)op;
    return s->result.revision != 0 ? &s->result : NULL;
}
