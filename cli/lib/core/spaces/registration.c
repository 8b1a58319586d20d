/* The keeper of one instance's two keys. It sends one request at a time.
 *
 * The listed key publishes the instance. The known key has a longer lease, so it remains when the instance is lost but
 * not when it is deregistered. After each response, request_ended() updates the state, and keep() or leave() chooses
 * the next request. */
#include <stdio.h>

#include "crypto/errors.h"
#include "cli/lib/core/spaces/registry.h"
#include "cli/lib/core/spaces/spaces_internal.h"
#include "crypto/minmax.h"

#define KNOWN_EXTRA_MS 600000 /* by which the lease of the known key exceeds that of the listed one */
#define KNOWN_TIMEOUT_MS 2000 /* a request for that key must not delay the renewal of the listed one for longer */
#define KNOWN_RETRY_MS 30000
#define RETRY_MS 250
#define GRANT_ID_BYTES 16

struct instance_key {
    char space[CLIENT_SPACE_SIZE];
    struct client_timeouts timeouts;
    uint64_t ttl_ms;
    uint64_t lease, renewed_ms;
    char grant_id[HEX_SIZE(GRANT_ID_BYTES)]; /* of a request for a lease whose response is missing; "": none */
    struct buf grant_info; /* which that request wrote; an id identifies only a request with the same steps */
    uint64_t grant_version;
    uint64_t written;  /* the version of `info` that it has; 0: none */
    uint64_t revision; /* of the space, in the response to the last write */
    uint64_t retry_at_ms;
};

enum registration_task { TASK_RENEW, TASK_WRITE, TASK_VERIFY, TASK_RELEASE };

struct registration_keeper {
    struct client_op op;
    char address[CLIENT_ADDRESS_MAX + 1], record_key[SPACE_KEY_MAX + 1];
    uint64_t record_revision;
    struct buf info;
    uint64_t version; /* of `info` */
    struct instance_key listed, known;

    struct client_op *request; /* NULL: none */
    enum registration_task task;
    struct instance_key *key;
    uint64_t sent_ms, sent_version;

    bool known_checked, record_checked; /* since the listed key was lost, and since the last failure */
    bool unverified;                    /* a lease was granted after the record was last read */
    bool persistent, ready, unreachable;
    bool leaving, replaced;
};

static uint64_t now_of(const struct registration_keeper *r) {
    return client_now_ms(r->op.client);
}

/* ---- requests --------------------------------------------------------------------------------------------------- */

static void start(struct registration_keeper *r, enum registration_task task, struct instance_key *key,
                  struct client_op *request) {
    r->task = task;
    r->key = key;
    r->sent_ms = now_of(r);
    r->sent_version = r->version;
    (void)client_op_replace(&r->op, &r->request, request);
}

static void renew(struct registration_keeper *r, struct instance_key *key) {
    const struct client_renew_params params = {
        .space = key->space, .lease = key->lease, .key = r->address, .timeouts = key->timeouts};
    start(r, TASK_RENEW, key, client_lease_renew(r->op.client, &r->op, &params));
}

static void prepare_grant(struct registration_keeper *r, struct instance_key *key) {
    uint8_t id[GRANT_ID_BYTES];
    client_random(r->op.client, id, sizeof(id));
    hex_encode(id, sizeof(id), key->grant_id);
    buf_clear(&key->grant_info);
    buf_append(&key->grant_info, r->info.bytes, r->info.size);
    key->grant_version = r->version;
    key->renewed_ms = now_of(r); /* the lease may be as old as the first request */
}

/* Writes the description. Without a lease, the write requests one, under an id that makes a retry safe. With a lease,
 * it requires that the key still has it and is unchanged, so that a delayed attempt cannot undo a later write. */
static void write_key(struct registration_keeper *r, struct instance_key *key) {
    if (key->lease == 0 && key->grant_id[0] == '\0') {
        prepare_grant(r, key);
    }
    const struct buf *info = key->lease ? &r->info : &key->grant_info;
    if (info->error) {
        client_op_fail(&r->op, info->error, "service %s: its description: %s", r->record_key, err_text(info->error));
        return;
    }

    const struct space_text address = space_text_from(r->address);
    const struct space_step steps[] = {
        {.kind = SPACE_IF_LEASE, .keys.key = address, .number = key->lease},
        {.kind = SPACE_IF_CHANGED, .keys.key = address, .relation = SPACE_LESS, .number = key->revision + 1},
        {.when = SPACE_THEN,
         .kind = SPACE_PUT,
         .keys.key = address,
         .value = {info->bytes, info->size},
         .number = key->lease ? key->lease : LEASE_NEW},
        client_lease_step(SPACE_GRANT, key->ttl_ms)};
    struct client_txn_params params = {
        .space = key->space, .steps = steps, .count = 3, .idempotent = true, .timeouts = key->timeouts};
    if (key->lease == 0) { /* the grant replaces the conditions */
        params.steps = steps + 2;
        params.count = 2;
        params.id = key->grant_id;
    }
    start(r, TASK_WRITE, key, client_txn(r->op.client, &r->op, &params));
    r->sent_version = key->lease ? r->version : key->grant_version;
}

static void verify_record(struct registration_keeper *r) {
    const struct space_step step = {
        .kind = SPACE_IF_CHANGED, .keys.key = space_text_from(r->record_key), .number = r->record_revision};
    const struct client_txn_params params = {.space = CLIENT_SERVICE_RECORDS, .steps = &step, .count = 1};
    start(r, TASK_VERIFY, &r->listed, client_txn(r->op.client, &r->op, &params));
}

static void release(struct registration_keeper *r, struct instance_key *key) {
    const struct space_step step = client_lease_step(SPACE_RELEASE, key->lease);
    const struct client_txn_params params = {
        .space = key->space, .steps = &step, .count = 1, .idempotent = true, .timeouts = key->timeouts};
    start(r, TASK_RELEASE, key, client_txn(r->op.client, &r->op, &params));
}

/* ---- the next request ------------------------------------------------------------------------------------------- */

/* The time of the key's next request. */
static uint64_t due_ms(const struct registration_keeper *r, const struct instance_key *key) {
    if (key->written != r->version) {
        return key->retry_at_ms;
    }
    const uint64_t at_ms = client_lease_due_ms(key->renewed_ms, key->ttl_ms);
    return MAX(at_ms, key->retry_at_ms);
}

static void keep_key(struct registration_keeper *r, struct instance_key *key) {
    if (key->lease != 0 && now_of(r) >= client_lease_due_ms(key->renewed_ms, key->ttl_ms)) {
        renew(r, key);
    } else {
        write_key(r, key);
    }
}

/* A lost instance returns only if it was not deregistered meanwhile, which the known key and the record show. */
static void keep(struct registration_keeper *r) {
    const bool is_lost = r->listed.lease == 0;
    const bool doubts_record = (r->unverified && r->ready) || (is_lost && r->persistent && !r->record_checked);

    if (now_of(r) < r->listed.retry_at_ms) {
        client_op_schedule_at(&r->op, r->listed.retry_at_ms);
    } else if (is_lost && r->known.lease != 0 && !r->known_checked) {
        renew(r, &r->known);
    } else if (r->record_revision != 0 && doubts_record) {
        verify_record(r);
    } else if (now_of(r) >= due_ms(r, &r->listed)) {
        keep_key(r, &r->listed);
    } else if (now_of(r) >= due_ms(r, &r->known)) {
        keep_key(r, &r->known);
    } else {
        client_op_schedule_at(&r->op, earlier_ms(due_ms(r, &r->listed), due_ms(r, &r->known)));
    }
}

/* The listed key goes last, or the instance would seem lost in between. */
static void leave(struct registration_keeper *r) {
    const bool may_be_known = r->known.lease != 0 || r->known.grant_id[0] != '\0';
    struct instance_key *key = may_be_known ? &r->known : &r->listed;
    if (key->lease != 0) {
        release(r, key);
    } else if (key == &r->known) {
        write_key(r, key); /* learns the lease of a request whose response is missing */
    } else if (r->replaced) {
        client_op_fail(&r->op, ERR_NOT_FOUND, "service %s: another client deregistered it or registered it again",
                       r->record_key);
    } else {
        client_op_finish(&r->op);
    }
}

/* ---- responses -------------------------------------------------------------------------------------------------- */

static void key_written(struct registration_keeper *r, struct instance_key *key) {
    const struct space_response *response = client_txn_response(r->request, NULL);
    key->revision = response->revision;
    if (!response->held) {
        key->renewed_ms = 0; /* a renewal finds out why */
        return;
    }
    if (key->lease == 0) {
        key->lease = response->revision;
        r->unverified = true;
    }
    key->written = r->sent_version;
    r->persistent = true;
}

static void request_succeeded(struct registration_keeper *r, struct instance_key *key) {
    if (r->task == TASK_WRITE) {
        key_written(r, key);
    } else if (r->task == TASK_RENEW) {
        key->renewed_ms = r->sent_ms;
        r->known_checked = key == &r->known && r->listed.lease == 0;
        r->record_checked = false;
    } else if (r->task == TASK_RELEASE) {
        key->lease = 0;
    } else if (client_txn_response(r->request, NULL)->held) {
        r->record_checked = true;
        r->unverified = false;
    } else {
        r->leaving = r->replaced = true;
    }
}

static void request_failed(struct registration_keeper *r, struct instance_key *key, int status) {
    /* The known key is urgent only while the listed one is lost, because it then decides whether the instance
     * returns. */
    const bool is_essential = key == &r->listed || r->listed.lease == 0;
    r->known_checked = r->record_checked = false;
    if (r->leaving && key == &r->known) {
        key->lease = 0;
        key->grant_id[0] = '\0';
    } else if (r->leaving || !r->persistent) {
        client_op_fail_as(&r->op, r->request);
    } else if (status == ERR_EXPIRED) {
        key->lease = key->written = 0;
    } else if (status == ERR_NOT_FOUND && is_essential) {
        r->leaving = r->replaced = true;
    } else if (is_essential) {
        r->listed.retry_at_ms = now_of(r) + RETRY_MS;
    } else {
        key->retry_at_ms = now_of(r) + KNOWN_RETRY_MS;
    }
}

static void request_ended(struct registration_keeper *r) {
    struct instance_key *key = r->key;
    const int status = r->request->status;
    r->unreachable = status == ERR_UNREACHABLE;
    r->ready |= key == &r->known;

    /* A full disk refuses a retry, although an earlier attempt with this id may still commit. */
    if (r->task == TASK_WRITE && status != ERR_NO_SPACE && !client_is_node_failure(status)) {
        key->grant_id[0] = '\0';
    }
    if (status == 0) {
        request_succeeded(r, key);
    } else {
        request_failed(r, key, status);
    }
    client_op_free(r->request);
    r->request = NULL;
    client_op_notify(&r->op);
}

/* ---- the operation ---------------------------------------------------------------------------------------------- */

static void registration_step(struct client_op *op) {
    struct registration_keeper *r = (struct registration_keeper *)op;
    if (r->request && r->request->status != CLIENT_PENDING) {
        request_ended(r);
    }
    if (op->status != CLIENT_PENDING || r->request) {
        return;
    }
    if (r->leaving) {
        leave(r);
    } else {
        keep(r);
    }
}

static void registration_release(struct client_op *op) {
    struct registration_keeper *r = (struct registration_keeper *)op;
    buf_release(&r->info);
    buf_release(&r->listed.grant_info);
    buf_release(&r->known.grant_info);
}

static void take_params(struct registration_keeper *r, const struct client_register_params *params) {
    r->record_revision = params->record_revision;
    r->persistent = r->ready = params->persistent || params->lease != 0;
    r->unverified = params->lease != 0;
    r->listed.ttl_ms = params->ttl_ms;
    r->listed.timeouts = client_lease_timeouts(params->ttl_ms);
    r->listed.lease = params->lease;
    r->listed.written = params->lease ? r->version : 0;
    r->known.ttl_ms = earlier_ms(params->ttl_ms + KNOWN_EXTRA_MS, (uint64_t)LEASE_MOST_MS);
    r->known.timeouts = (struct client_timeouts){.idle_timeout_ms = KNOWN_TIMEOUT_MS, .retry_ms = 1};
    r->known.lease = params->known_lease;
    r->known.written = params->known_lease ? r->version : 0;
}

struct client_op *client_service_register(struct client *client, struct client_op *parent,
                                          const struct client_register_params *params) {
    static const struct client_op_type type = {.step = registration_step, .release = registration_release};
    struct registration_keeper *r = client_op_new(client, parent, &type, sizeof(*r));
    if (!r) {
        return NULL;
    }
    buf_init(&r->info, SPACE_VALUE_MAX);
    buf_init(&r->listed.grant_info, SPACE_VALUE_MAX);
    buf_init(&r->known.grant_info, SPACE_VALUE_MAX);

    if (!client_space_name(&r->op, CLIENT_SERVICE_KNOWN_SPACES, params->name, r->known.space)) {
        return &r->op;
    }
    if (!client_space_name(&r->op, CLIENT_SERVICE_SPACES, params->name, r->listed.space)) {
        return &r->op;
    }
    if (!client_lease_check_ttl(&r->op, params->ttl_ms)) {
        return &r->op;
    }
    if (!client_service_record_key(&r->op, params->name, params->address, r->record_key)) {
        return &r->op;
    }

    (void)snprintf(r->address, sizeof(r->address), "%s", params->address);
    client_service_update(&r->op, params->info);
    take_params(r, params);

    return &r->op;
}

int client_service_state(const struct client_op *op, struct client_registration *out) {
    const struct registration_keeper *r = (const struct registration_keeper *)op;
    if (op->status != CLIENT_PENDING || !r->ready) {
        return client_op_stream_status(op);
    }
    *out = (struct client_registration){.lease = r->listed.lease,
                                        .known_lease = r->known.lease,
                                        .published = r->listed.written == r->version,
                                        .unreachable = r->unreachable};
    return 0;
}

void client_service_update(struct client_op *op, struct space_bytes info) {
    struct registration_keeper *r = (struct registration_keeper *)op;
    buf_clear(&r->info);
    buf_append(&r->info, info.bytes, info.size);
    r->version++;
    if (r->info.error) {
        client_op_fail(op, r->info.error, "service %s: its description: %s", r->record_key, err_text(r->info.error));
    }
    client_op_schedule(op);
}

void client_service_leave(struct client_op *op) {
    struct registration_keeper *r = (struct registration_keeper *)op;
    if (!r->leaving) {
        r->leaving = true;
        client_op_free(r->request);
        r->request = NULL;
        client_op_schedule(op);
    }
}
