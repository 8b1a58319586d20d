/* The records of jobs, tasks and agents: their keys, schemas, validation and signatures. */
#include "node/wire/job_record.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define PURPOSE_SIZE (JOBS_SIGNED_SIZE - DIGEST_SIZE)
#define UTF8_SIZE_MAX 4
#define SCHEDULE_STRINGS 3

/* ---- names and lists of strings --------------------------------------------------------------------------------- */

bool jobs_name_is_valid(const char *name) {
    if (!name) {
        return false;
    }
    const size_t size = strlen(name);
    return size > 0 && size < JOBS_NAME_SIZE && strchr(ALPHANUMERIC, name[0]) &&
           strspn(name, ALPHANUMERIC "._-") == size;
}

static bool is_list(struct space_bytes list) {
    return list.size == 0 || list.bytes[list.size - 1] == '\0';
}

const char *jobs_string_next(struct space_bytes list, const char *previous) {
    const char *first = (const char *)list.bytes;
    size_t offset = 0;
    if (previous) {
        offset = (size_t)(previous - first) + strlen(previous) + 1;
    }
    return offset < list.size ? first + offset : NULL;
}

const char *jobs_string_at(struct space_bytes list, uint64_t index) {
    const char *text = jobs_string_next(list, NULL);
    for (; text && index > 0; index--) {
        text = jobs_string_next(list, text);
    }
    return text;
}

uint32_t jobs_string_count(struct space_bytes list) {
    uint32_t count = 0;
    for (const char *s = jobs_string_next(list, NULL); s; s = jobs_string_next(list, s)) {
        count++;
    }
    return count;
}

bool jobs_strings_contain(struct space_bytes list, const char *text) {
    for (const char *s = jobs_string_next(list, NULL); s; s = jobs_string_next(list, s)) {
        if (strcmp(s, text) == 0) {
            return true;
        }
    }
    return false;
}

void jobs_copy_lists(struct space_bytes *const *lists, size_t count, struct buf *out) {
    size_t offset = 0;
    for (size_t i = 0; i < count; i++) {
        buf_append(out, lists[i]->bytes, lists[i]->size);
    }
    for (size_t i = 0; i < count && out->bytes && !out->error; i++) {
        lists[i]->bytes = out->bytes + offset;
        offset += lists[i]->size;
    }
}

void jobs_copy_text(char *out, size_t size, const char *text) {
    size_t used = 0;
    while (text && *text != '\0') {
        size_t length = 1;
        while (length < UTF8_SIZE_MAX && ((uint8_t)text[length] & 0xc0) == 0x80) {
            length++;
        }
        const bool is_valid = (uint8_t)*text >= ' ' && *text != 0x7f && cbor_is_text((const uint8_t *)text, length);
        if (used + length >= size) {
            break;
        }
        memcpy(out + used, is_valid ? text : "????", length);
        used += length;
        text += length;
    }
    memset(out + used, 0, size - used);
}

struct jobs_path jobs_path(const char *format, ...) {
    struct jobs_path path;
    va_list list;
    va_start(list, format);
    const int size = vsnprintf(path.text, sizeof(path.text), format, list);
    va_end(list);
    CHECK(size >= 0 && size < JOBS_PATH_SIZE);
    return path;
}

struct jobs_path jobs_key(const char *job, const char *leaf) {
    return jobs_path("job/%s/%s", job, leaf);
}

struct jobs_path jobs_task_key(const char *job, uint64_t task) {
    return jobs_path("job/%s/task/%012" PRIu64, job, task);
}

struct jobs_path jobs_files(const char *pool, const char *job, uint64_t id) {
    return jobs_path("jobs/%s/%s/%" PRIu64 "/", pool, job, id);
}

/* Two submitters can race for one id, so the name includes the digest. */
struct jobs_path jobs_list_file(const struct jobs_spec *spec) {
    return jobs_path("%stasks.%016" PRIx64, jobs_files(spec->pool, spec->name, spec->id).text,
                     get_u64(spec->list_digest.bytes));
}

struct jobs_path jobs_attempt_files(const struct jobs_spec *spec, const char *folder, uint64_t task, uint64_t token) {
    return jobs_path("%s%s/%" PRIu64 "/%016" PRIx64 "/", jobs_files(spec->pool, spec->name, spec->id).text, folder,
                     task, token);
}

/* ---- schemas ---------------------------------------------------------------------------------------------------- */

#define F_LIST(member) F_BYTES(T, member.bytes, member.size, SPACE_VALUE_MAX)
#define F_RESOURCES(member) \
    F_RANGE(T, member.cpu_milli, 0, UINT32_MAX), F_RANGE(T, member.memory_bytes, 0, JOBS_MEMORY_MAX)

static bool spec_is_valid(const void *spec) {
    return jobs_spec_refusal(spec) == NULL;
}

#define T struct jobs_spec
static const struct field spec_fields[] = {F_FIXED(T, swarm),      F_STRING(T, pool),     F_STRING(T, name),
                                           F_UINT(T, id),          F_UINT(T, generation), F_UINT(T, submitted_ms),
                                           F_UINT(T, expires_ms),  F_UINT(T, kind),       F_LIST(command),
                                           F_LIST(environment),    F_LIST(settings),      F_LIST(needs),
                                           F_LIST(selector),       F_LIST(inputs),        F_LIST(outputs),
                                           F_LIST(targets),        F_LIST(schedule),      F_RESOURCES(reserves),
                                           F_UINT(T, grace_ms),    F_UINT(T, tries),      F_UINT(T, count),
                                           F_BOOL(T, movable),     F_BOOL(T, exclusive),  F_BOOL(T, attached),
                                           F_BOOL(T, has_items),   F_LIST(list),          F_UINT(T, list_size),
                                           F_FIXED(T, list_digest)};
static const struct schema spec_schema = {SCHEMA(T, spec_fields), .valid = spec_is_valid};
#undef T

#define T struct jobs_signed
static const struct field signed_fields[] = {F_LIST(body), F_FIXED(T, key), F_FIXED(T, signature)};
static const struct schema signed_schema = {SCHEMA(T, signed_fields)};
#undef T

#define T struct jobs_progress
static const struct field progress_fields[] = {F_UINT(T, id),         F_UINT(T, opened),  F_BOOL(T, expired),
                                               F_UINT(T, generation), F_UINT(T, tick_ms), F_UINT(T, skipped)};
const struct schema jobs_progress_schema = {SCHEMA(T, progress_fields)};
#undef T

#define T struct jobs_update_record
static const struct field update_fields[] = {F_UINT(T, generation), F_RANGE(T, healthy_ms, 0, JOBS_DURATION_MAX_MS),
                                             F_STRING(T, failure)};
const struct schema jobs_update_schema = {SCHEMA(T, update_fields)};
#undef T

static bool is_name_or_empty(const char *name) {
    return name[0] == '\0' || jobs_name_is_valid(name);
}

static bool task_is_valid(const void *record) {
    const struct jobs_task_record *task = record;
    return is_name_or_empty(task->agent) && is_name_or_empty(task->previous) && is_name_or_empty(task->preferred) &&
           task->exit_status >= -1 && task->exit_status <= UINT8_MAX;
}

#define T struct jobs_task_record
static const struct field task_fields[] = {F_RANGE(T, phase, 0, JOBS_PHASES - 1),
                                           F_RANGE(T, move, 0, JOBS_MOVES - 1),
                                           F_STRING(T, agent),
                                           F_UINT(T, lease),
                                           F_UINT(T, token),
                                           F_UINT(T, generation),
                                           F_RESOURCES(reserves),
                                           F_BOOL(T, ready),
                                           F_STRING(T, previous),
                                           F_STRING(T, preferred),
                                           F_BOOL(T, avoids),
                                           F_RANGE(T, delay_ms, 0, JOBS_DURATION_MAX_MS),
                                           F_UINT(T, attempts),
                                           F_UINT(T, failures),
                                           F_UINT(T, quick_failures),
                                           F_UINT(T, evictions),
                                           F_UINT(T, state_token),
                                           F_UINT(T, kept_token),
                                           F_UINT(T, tick_ms),
                                           F_UINT(T, started_ms),
                                           F_UINT(T, ended_ms),
                                           F_INT(T, exit_status),
                                           F_UINT(T, signal),
                                           F_UINT(T, log_size),
                                           F_STRING(T, message)};
const struct schema jobs_task_schema = {SCHEMA(T, task_fields), .valid = task_is_valid};
#undef T

#define T struct jobs_refusal_record
static const struct field refusal_fields[] = {F_UINT(T, revision), F_STRING(T, reason)};
const struct schema jobs_refusal_schema = {SCHEMA(T, refusal_fields)};
#undef T

static bool agent_is_valid(const void *record) {
    const struct jobs_agent_record *agent = record;
    return is_list(agent->labels) && is_list(agent->features) && agent->keys.size % IDENTITY_PUBLIC_SIZE == 0;
}

#define T struct jobs_agent_record
static const struct field agent_fields[] = {F_STRING(T, host), F_STRING(T, zone), F_LIST(labels),
                                            F_LIST(features),  F_LIST(keys),      F_RESOURCES(capacity),
                                            F_BOOL(T, leaving)};
const struct schema jobs_agent_schema = {SCHEMA(T, agent_fields), .valid = agent_is_valid};
#undef T

static const struct field drain_fields[] = {F_RANGE(struct jobs_drain_record, drain, 0, JOBS_DRAINS - 1)};
const struct schema jobs_drain_schema = {SCHEMA(struct jobs_drain_record, drain_fields)};

void jobs_record_encode(const struct schema *schema, const void *record, struct buf *out) {
    cbor_put_array(out, 2);
    cbor_put_uint(out, JOBS_FORMAT);
    schema_encode(schema, record, out);
}

int jobs_record_decode(const struct schema *schema, struct space_bytes bytes, void *out) {
    struct cbor_reader r;
    memset(out, 0, schema->size);
    cbor_reader_init(&r, bytes.bytes, bytes.size);
    cbor_expect_array(&r, 2);
    cbor_require(&r, cbor_get_uint(&r, UINT64_MAX) == JOBS_FORMAT);
    schema_get_array(schema, &r, out);
    const int rc = cbor_finish(&r);
    if (rc != 0) {
        memset(out, 0, schema->size);
    }
    return rc;
}

/* ---- specifications --------------------------------------------------------------------------------------------- */

static const char *kind_refusal(const struct jobs_spec *spec) {
    const bool has_batch_options = spec->has_items || spec->targets.size > 0 || spec->attached || spec->expires_ms != 0;
    if (spec->kind != JOBS_BATCH && has_batch_options) {
        return "only a batch can have items or a lifetime, be attached, or run on all agents";
    }
    if (spec->kind != JOBS_SERVICE && spec->exclusive) {
        return "only a service can be exclusive";
    }

    const uint32_t schedule_strings = spec->kind == JOBS_PERIODIC ? SCHEDULE_STRINGS : 0;
    if (jobs_string_count(spec->schedule) != schedule_strings) {
        return "a periodic job needs a schedule, and no other job can have one";
    }
    if (spec->kind == JOBS_SERVICE && (spec->count > JOBS_INSTANCES_MAX || spec->outputs.size > 0)) {
        return "a service has at most 1000 instances, and no outputs";
    }
    if (spec->kind == JOBS_BATCH && (spec->count > JOBS_TASKS_MAX || spec->expires_ms == 0)) {
        return "a batch has at most 1000000 tasks, and needs an expiry";
    }
    if (spec->targets.size > 0 &&
        (spec->has_items || spec->movable || jobs_string_count(spec->targets) != spec->count)) {
        return "a job that runs on all agents has no items, and is not movable";
    }
    return NULL;
}

const char *jobs_spec_refusal(const struct jobs_spec *spec) {
    const struct space_bytes lists[] = {spec->command, spec->environment, spec->settings, spec->needs,   spec->selector,
                                        spec->inputs,  spec->outputs,     spec->targets,  spec->schedule};
    size_t size = 0;
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        if (!is_list(lists[i])) {
            return "a list of strings is not terminated";
        }
        size += lists[i].size;
    }

    if (!jobs_name_is_valid(spec->pool) || !jobs_name_is_valid(spec->name)) {
        return JOBS_NAME_RULE;
    }
    if (spec->kind >= JOBS_KINDS || spec->command.size <= 1) {
        return "the kind is unknown, or the command is empty";
    }

    if (size > JOBS_SPEC_MAX) {
        return "the command, the environment and the other lists have more than 24 KiB; use an input file";
    }
    if (jobs_string_count(spec->inputs) > JOBS_FILES_MAX || jobs_string_count(spec->outputs) > JOBS_FILES_MAX) {
        return "a task has at most 64 inputs and 64 outputs";
    }
    if (spec->reserves.memory_bytes > JOBS_MEMORY_MAX || spec->grace_ms > JOBS_DURATION_MAX_MS) {
        return "the reserved memory is above 4 PiB, or the grace period is above a year";
    }
    const uint64_t inline_size = spec->list_size > JOBS_INLINE_LIST_MAX ? 0 : spec->list_size;
    if (spec->list_size > JOBS_LIST_MAX || spec->list.size != inline_size) {
        return "the task list has more than 256 MiB; split the batch";
    }
    return kind_refusal(spec);
}

static bool are_equal(struct space_bytes a, struct space_bytes b) {
    return a.size == b.size && (a.size == 0 || memcmp(a.bytes, b.bytes, a.size) == 0);
}

bool jobs_is_same_job(const struct jobs_signed *a, const struct jobs_signed *b) {
    const struct jobs_spec *x = &a->spec, *y = &b->spec;
    const bool same_identity = memcmp(a->key, b->key, sizeof(a->key)) == 0 && x->id == y->id && x->kind == y->kind;
    const bool same_lists = are_equal(x->command, y->command) && are_equal(x->environment, y->environment) &&
                            are_equal(x->settings, y->settings) && are_equal(x->needs, y->needs) &&
                            are_equal(x->selector, y->selector) && are_equal(x->inputs, y->inputs) &&
                            are_equal(x->outputs, y->outputs) && are_equal(x->schedule, y->schedule);
    const bool same_reserves =
        x->reserves.cpu_milli == y->reserves.cpu_milli && x->reserves.memory_bytes == y->reserves.memory_bytes;
    const bool same_options = x->grace_ms == y->grace_ms && x->tries == y->tries && x->count == y->count &&
                              x->movable == y->movable && x->exclusive == y->exclusive;
    return same_identity && same_lists && same_reserves && same_options &&
           digest_equal(&x->list_digest, &y->list_digest);
}

const char *jobs_setting(const struct jobs_spec *spec, const char *name, const char *previous) {
    const size_t size = strlen(name);
    for (const char *s = jobs_string_next(spec->settings, previous); s; s = jobs_string_next(spec->settings, s)) {
        if (strncmp(s, name, size) == 0 && s[size] == '=') {
            return s + size + 1;
        }
    }
    return NULL;
}

bool jobs_outputs_may_collide(const struct jobs_spec *spec) {
    const char *first = jobs_string_next(spec->outputs, NULL);
    if (!first || (spec->count < 2 && !jobs_setting(spec, "resume", NULL))) {
        return false;
    }
    const bool is_one_file =
        jobs_string_count(spec->outputs) == 1 && first[0] != '\0' && first[strlen(first) - 1] != '/';
    const bool has_whole_item = spec->has_items && !jobs_is_template(spec) && placeholder_find(first, false, NULL);
    return !is_one_file || !has_whole_item;
}

bool jobs_parse_schedule(const struct jobs_spec *periodic, struct cron *out, char error[CRON_ERROR_MAX]) {
    return cron_parse(jobs_string_at(periodic->schedule, 0), jobs_string_at(periodic->schedule, 2), out, error);
}

static void spec_message(struct space_bytes body, uint8_t out[JOBS_SIGNED_SIZE]) {
    static const char purpose[PURPOSE_SIZE] = "shoal job 1";
    struct digest digest;
    digest_of(body.bytes, body.size, &digest);
    memcpy(out, purpose, PURPOSE_SIZE);
    memcpy(out + PURPOSE_SIZE, digest.bytes, DIGEST_SIZE);
}

void jobs_input_message(const char *files, uint64_t sequence, struct space_bytes segment,
                        uint8_t out[JOBS_SIGNED_SIZE]) {
    static const char purpose[PURPOSE_SIZE] = "shoal stdin 1";
    uint8_t number[8];
    struct digest digest;
    put_u64(number, sequence);
    const struct digest_part parts[] = {
        {files, strlen(files)}, {number, sizeof(number)}, {segment.bytes, segment.size}};
    digest_of_parts(parts, COUNT_OF(parts), &digest);
    memcpy(out, purpose, PURPOSE_SIZE);
    memcpy(out + PURPOSE_SIZE, digest.bytes, DIGEST_SIZE);
}

void jobs_spec_sign(const struct jobs_spec *spec, const struct identity *signer, struct buf *out) {
    uint8_t message[JOBS_SIGNED_SIZE];
    struct buf body;
    buf_init(&body, SPACE_VALUE_MAX);
    schema_encode(&spec_schema, spec, &body);
    if (body.error) {
        out->error = body.error;
    } else {
        struct jobs_signed job = {.body = {body.bytes, body.size}};
        memcpy(job.key, signer->public_key, sizeof(job.key));
        spec_message(job.body, message);
        identity_sign(signer, message, sizeof(message), job.signature);
        jobs_record_encode(&signed_schema, &job, out);
    }
    buf_release(&body);
}

int jobs_signed_decode(struct space_bytes record, struct jobs_signed *out) {
    int rc = jobs_record_decode(&signed_schema, record, out);
    if (rc == 0) {
        rc = schema_decode(&spec_schema, out->body.bytes, out->body.size, &out->spec);
    }
    if (rc != 0) {
        memset(out, 0, sizeof(*out));
    }
    return rc;
}

void jobs_encode_without_values(const struct jobs_signed *job, struct buf *out) {
    struct jobs_signed shown = {.spec = job->spec};
    struct buf names, body;
    buf_init(&names, SPACE_VALUE_MAX);
    buf_init(&body, SPACE_VALUE_MAX);
    for (const char *variable = NULL; (variable = jobs_string_next(job->spec.environment, variable)) != NULL;) {
        buf_append(&names, variable, strcspn(variable, "="));
        buf_append(&names, "", 1);
    }
    shown.spec.environment = (struct space_bytes){names.bytes, names.size};
    schema_encode(&spec_schema, &shown.spec, &body);
    shown.body = (struct space_bytes){body.bytes, body.size};
    memcpy(shown.key, job->key, sizeof(shown.key));
    if (names.error || body.error) {
        out->error = ERR_NOMEM;
    } else {
        jobs_record_encode(&signed_schema, &shown, out);
    }
    buf_release(&body);
    buf_release(&names);
}

bool jobs_signature_is_valid(const struct jobs_signed *job) {
    uint8_t message[JOBS_SIGNED_SIZE];
    spec_message(job->body, message);
    return identity_verify(job->key, message, sizeof(message), job->signature);
}
