/* Builds the scheduler's transactions on a pool's space, and sends its other small requests. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/admin.h"
#include "cli/lib/core/files/files.h"
#include "cli/lib/core/link/remote.h"
#include "cli/jobs/scheduler/txn_internal.h"

#define FAILOVER_MS 3000

void jobs_txn_init(struct jobs_txn *txn) {
    txn->count = 0;
    buf_init(&txn->data, SPACE_TXN_MAX);
}

/* The keys and values of all steps are appended to one buffer, which may move as it grows. A step therefore records
 * only their sizes, and jobs_txn_send sets the pointers. */
static struct space_step *add_step(struct jobs_txn *txn, enum space_when when, unsigned kind, const char *key) {
    CHECK(txn->count < SPACE_STEPS_MAX);
    buf_append(&txn->data, key, strlen(key));
    txn->steps[txn->count] =
        (struct space_step){.when = (uint8_t)when, .kind = (uint8_t)kind, .keys.key.size = strlen(key)};
    return &txn->steps[txn->count++];
}

void jobs_txn_if(struct jobs_txn *txn, struct jobs_path key, uint64_t revision) {
    add_step(txn, SPACE_IF, SPACE_IF_CHANGED, key.text)->number = revision;
}

/* A missing key has revision 0. */
void jobs_txn_if_exists(struct jobs_txn *txn, struct jobs_path key) {
    add_step(txn, SPACE_IF, SPACE_IF_CHANGED, key.text)->relation = SPACE_UNEQUAL;
}

void jobs_txn_if_agent(struct jobs_txn *txn, const char *agent, uint64_t lease) {
    add_step(txn, SPACE_IF, SPACE_IF_LEASE, jobs_path("agent/%s", agent).text)->number = lease;
}

void jobs_txn_if_job(struct jobs_txn *txn, const struct jobs_job *job) {
    jobs_txn_if(txn, jobs_key(job->name, "spec"), job->revision);
    jobs_txn_if(txn, jobs_key(job->name, "progress"), job->progress_revision);
}

void jobs_txn_put(struct jobs_txn *txn, struct jobs_path key, const struct schema *schema, const void *record,
                  uint64_t lease) {
    struct space_step *step = add_step(txn, SPACE_THEN, SPACE_PUT, key.text);
    const size_t start = txn->data.size;
    jobs_record_encode(schema, record, &txn->data);
    step->value.size = txn->data.size - start;
    step->number = lease;
}

void jobs_txn_put_bytes(struct jobs_txn *txn, struct jobs_path key, const struct space_bytes *value) {
    struct space_step *step = add_step(txn, SPACE_THEN, SPACE_PUT, key.text);
    buf_append(&txn->data, value->bytes, value->size);
    step->value.size = value->size;
}

void jobs_txn_put_empty(struct jobs_txn *txn, struct jobs_path key, uint64_t lease) {
    struct space_step *step = add_step(txn, SPACE_THEN, SPACE_PUT, key.text);
    step->number = lease;
}

void jobs_txn_keys(struct jobs_txn *txn, enum space_action kind, enum space_span span, struct jobs_path key,
                   const char *last) {
    struct space_step *step = add_step(txn, SPACE_THEN, kind, key.text);
    step->keys.span = (uint8_t)span;
    if (last) {
        step->keys.last.size = strlen(last);
        buf_append(&txn->data, last, strlen(last));
    }
}

void jobs_txn_lease(struct jobs_txn *txn, enum space_action kind, uint64_t number) {
    struct space_step *step = add_step(txn, SPACE_THEN, kind, "");
    step->keys.span = SPACE_PREFIX;
    step->number = number;
}

void jobs_txn_open_tasks(struct jobs_txn *txn, const struct jobs_spec *spec, struct jobs_progress progress,
                         const struct jobs_pool *members) {
    for (int i = 0; i < JOBS_OPEN_MAX && progress.opened < spec->count; i++) {
        struct jobs_task_record record = {.exit_status = -1};
        const char *target = jobs_string_at(spec->targets, progress.opened);
        if (jobs_name_is_valid(target)) {
            const struct jobs_member *member = jobs_find_member(members, target);
            jobs_copy_text(record.agent, sizeof(record.agent), target);
            record.lease = member ? member->lease : 0;
        }
        jobs_txn_put(txn, jobs_task_key(spec->name, progress.opened), &jobs_task_schema, &record, 0);
        progress.opened++;
    }
    jobs_txn_put(txn, jobs_key(spec->name, "progress"), &jobs_progress_schema, &progress, 0);
}

struct client_op *jobs_txn_send(struct jobs_txn *txn, struct client_op *parent, const char *space) {
    const uint8_t *at = txn->data.bytes;
    for (uint32_t i = 0; i < txn->count && at && !txn->data.error; i++) {
        struct space_step *step = &txn->steps[i];
        step->keys.key.bytes = (const char *)at;
        step->keys.last.bytes = step->keys.key.bytes + step->keys.key.size;
        step->value.bytes = at + step->keys.key.size + step->keys.last.size;
        at = step->value.bytes + step->value.size;
    }

    const struct client_txn_params params = {
        .space = space, .steps = txn->steps, .count = txn->count, .timeouts.failover_ms = FAILOVER_MS};
    struct client_op *op = NULL;
    if (!txn->data.error) {
        op = client_txn(parent->client, parent, &params);
    }
    buf_release(&txn->data);
    return op;
}

/* A remote client has the id in its credentials, and may lack the right to read the status. */
int jobs_swarm_id(struct client_op *op, struct client_op **slot, uint8_t out[SWARM_ID_SIZE]) {
    const struct client_credentials *credentials = client_credentials(op->client);
    if (credentials) {
        memcpy(out, credentials->swarm, SWARM_ID_SIZE);
        return 0;
    }

    if (!*slot) {
        *slot = client_status(op->client, op, false);
    }
    if (!*slot) {
        return ERR_NOMEM;
    }
    TRY((*slot)->status);
    memcpy(out, client_status_result(*slot)->reply.u.status_reply.swarm, SWARM_ID_SIZE);
    return 0;
}

struct client_op *jobs_put_file(struct client_op *parent, const char *name, const struct buf *content) {
    const struct client_message request = {.kind = CLIENT_PUT,
                                           .u.put = {.name = client_text_of(name), .size = content->size}};
    return client_file_request(parent->client, parent, &request, content);
}

struct client_op *jobs_whoami(struct client_op *parent) {
    const struct client_message request = {.kind = CLIENT_WHOAMI};
    const struct client_call_params params = {.request = &request, .verb = "whoami", .failover_ms = FAILOVER_MS};
    return client_call(parent->client, parent, &params);
}

bool jobs_take_client(struct client_op *call, struct access_record *out) {
    const struct client_message *response;
    struct rows_reader rows;
    if (client_call_next(call, &response, &rows) != 0 || response->kind != CLIENT_RECORDS_REPLY) {
        return false;
    }
    return rows_next(&rows, out) == 0;
}

bool jobs_await_client(struct client_op *op, struct client_op **slot, struct access_record *out) {
    if (!*slot) {
        return true;
    }
    if (!client_op_await(op, *slot)) {
        return false;
    }
    if (!jobs_take_client(*slot, out)) {
        client_op_fail_protocol(op);
        return false;
    }
    client_op_free(*slot);
    *slot = NULL;
    return true;
}

void jobs_txn_put_owner(struct jobs_txn *txn, const struct access_record *client, const struct jobs_signed *job,
                        const struct jobs_signed *fallback) {
    struct jobs_owner_record owner = {0};
    memcpy(owner.key, client->key, sizeof(owner.key));
    memcpy(owner.name, client->grant.name, sizeof(owner.name));
    memcpy(owner.job, job->signature, sizeof(owner.job));
    memcpy(owner.fallback, fallback->signature, sizeof(owner.fallback));
    jobs_txn_put(txn, jobs_key(job->spec.name, JOBS_OWNER_LEAF), &jobs_owner_schema, &owner, 0);
}

void jobs_txn_adopt(struct jobs_txn *txn, const struct access_record *client, const struct jobs_job *job) {
    struct jobs_signed fallback;
    (void)jobs_signed_decode((struct space_bytes){job->fallback, job->fallback_size}, &fallback);
    jobs_txn_put_owner(txn, client, &job->job, &fallback);
}
