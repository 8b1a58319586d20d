/* A transaction over files and spaces. With an idempotency key it also stores a marker, which a retry finds.
 *
 * If such a transaction is refused, the cause may be the marker of an earlier attempt. settle() then either stores the
 * refusal as the marker or reads the existing one, and settling_ended() reports the result that the marker holds. */
#include "cli/lib/core/spaces/commit.h"

#include <stdio.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/files/keyring.h"
#include "cli/lib/core/link/remote.h"
#include "cli/lib/core/spaces/spaces_internal.h"
#include "cli/lib/core/encryption/sse_internal.h"

#define MARKER_SPACES 64 /* a space has at most SPACE_LEASES_MAX leases */
#define MARKER_STEPS 3
#define NOTE_POLLS 10
#define NOTE_POLL_MS 100

struct commit_response {
    struct space_response answer;
    struct rows_reader rows; /* in `bytes` */
    uint8_t *bytes;
};

/* A marker's value is empty (committed), a note, or a negative status followed by a blank and a message. After a
 * refusal, the first attempt stores that refusal, so that no delayed attempt can commit later. Any other attempt reads
 * the first one's result. */
struct client_commit {
    struct client_op op;
    struct client_op *encryption; /* precedes the call if a file may need server-side encryption */
    struct client_op *call;
    struct commit_response *responses; /* of the spaces, and then of the marker */
    uint32_t expected, received;
    char marker_space[ACCESS_TXN_IDS_SIZE + 2],
        marker_key[HEX_SIZE(sizeof(struct digest))]; /* "" without an idempotency key */
    struct client_op *settling;
    uint32_t polls;
    uint64_t poll_at_ms;
    bool repeated;
    struct space_bytes note;
};

static void marker_steps(const struct client_commit *t, const char *value, struct space_step out[MARKER_STEPS]) {
    const struct space_text key = space_text_from(t->marker_key);
    out[0] = (struct space_step){.kind = SPACE_IF_CREATED, .keys.key = key};
    out[1] = (struct space_step){
        .when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = key, .value = space_bytes_from(value), .number = LEASE_NEW};
    out[2] = client_lease_step(SPACE_GRANT, (uint64_t)LEASE_MOST_MS);
}

/* ---- after a refusal -------------------------------------------------------------------------------------------- */

static void settle(struct client_commit *t) {
    char refusal[CLIENT_ERROR_MAX + 16];
    struct space_step steps[MARKER_STEPS + 1] = {
        [MARKER_STEPS] = {.when = SPACE_ELSE, .kind = SPACE_GET, .keys.key = space_text_from(t->marker_key)}};
    (void)snprintf(refusal, sizeof(refusal), "%d %s", t->call->status, client_op_error(t->call));
    marker_steps(t, refusal, steps);
    const struct client_txn_params params = {
        .space = t->marker_space, .steps = steps, .count = MARKER_STEPS + 1, .idempotent = true};
    (void)client_op_replace(&t->op, &t->settling, client_txn(t->op.client, &t->op, &params));
}

static void fail_as_stored(struct client_commit *t, struct space_bytes value) {
    char stored[CLIENT_ERROR_MAX + 16], *message;
    (void)snprintf(stored, sizeof(stored), "%.*s", (int)value.size, (const char *)value.bytes);
    const int status = (int)strtol(stored, &message, 10);
    if (status >= 0 || !err_known(status) || *message != ' ') {
        client_op_fail_protocol(&t->op);
    } else {
        client_op_fail(&t->op, status, "%s", message + 1);
    }
}

/* Reads an empty marker again after a pause, because the attempt that committed may be about to save its note there. */
static void poll_for_note(struct client_commit *t) {
    client_op_free(t->settling);
    t->settling = NULL;
    t->poll_at_ms = client_now_ms(t->op.client) + NOTE_POLL_MS;
    client_op_schedule_at(&t->op, t->poll_at_ms);
}

static void settling_ended(struct client_commit *t) {
    struct rows_reader rows;
    struct space_row row;

    const struct space_response *response = client_txn_response(t->settling, &rows);
    if (!response) {
        const int status = t->settling->status == ERR_FULL ? ERR_FULL : ERR_UNSURE;
        client_op_fail(&t->op, status, "%s", client_op_error(t->settling));
        return;
    }
    if (response->held) {
        client_op_fail_as(&t->op, t->call);
        return;
    }

    /* An earlier attempt has left its result in the marker. */
    if (rows_next(&rows, &row) != 0) {
        client_op_fail_protocol(&t->op);
        return;
    }
    if (row.value.size > 0 && row.value.bytes[0] == '-') {
        fail_as_stored(t, row.value);
        return;
    }

    if (row.value.size == 0) {
        t->polls++;
        if (t->polls < NOTE_POLLS) {
            poll_for_note(t);
            return;
        }
    }

    t->repeated = true;
    t->note = row.value;
    client_op_finish(&t->op);
}

static void commit_refused(struct client_commit *t) {
    const int status = t->call->status;
    const bool has_marker = t->marker_key[0] != '\0';
    const bool is_decided = client_call_refusal(t->call) && status != ERR_INVALID && !client_is_node_failure(status);

    if (!has_marker || !is_decided) {
        client_op_fail_as(&t->op, t->call);
    } else if (t->settling && t->settling->status != CLIENT_PENDING) {
        settling_ended(t);
    } else if (!t->settling && client_now_ms(t->op.client) >= t->poll_at_ms) {
        settle(t);
    }
}

/* ---- sending ---------------------------------------------------------------------------------------------------- */

static void fail_to_encode(struct client_commit *t, int status) {
    if (status == ERR_NOMEM) {
        client_op_fail_as(&t->op, NULL);
    } else {
        client_op_fail(&t->op, status, "txn: the encoded transaction exceeds 1 MiB; split it");
    }
}

static void send_commit(struct client_commit *t, const struct buf *body, bool has_sse) {
    const bool has_marker = t->marker_key[0] != '\0';
    const struct client_message request = {.kind = CLIENT_COMMIT, .u.commit.has_sse = has_sse};
    const struct client_call_params params = {.request = &request,
                                              .verb = "txn",
                                              .effect = has_marker ? CLIENT_EFFECT_IDEMPOTENT : CLIENT_EFFECT_ONCE,
                                              .body = body,
                                              .resumes = true,
                                              .reports_unsure = true};
    (void)client_op_replace(&t->op, &t->call, client_call(t->op.client, &t->op, &params));
}

/* The marker was named before the encryption, so a retry finds it although its ciphertext differs. */
static void send_after_encryption(struct client_commit *t) {
    struct buf body;
    if (t->encryption->status == CLIENT_PENDING) {
        return;
    }
    if (t->encryption->status < 0) {
        client_op_fail_as(&t->op, t->encryption);
        return;
    }

    buf_init(&body, CLIENT_DATA_MAX);
    const bool has_sse = sse_commit_encode(t->encryption, &body);
    client_op_free(t->encryption);
    t->encryption = NULL;
    if (body.error) {
        fail_to_encode(t, body.error);
    } else {
        send_commit(t, &body, has_sse);
    }
    buf_release(&body);
}

/* ---- responses -------------------------------------------------------------------------------------------------- */

static void keep_response(struct client_commit *t, const struct client_message *message, struct rows_reader rows) {
    if (message->kind != CLIENT_SPACE_REPLY || t->received == t->expected) {
        client_op_fail_protocol(&t->op);
        return;
    }
    struct commit_response *response = &t->responses[t->received++];
    free(response->bytes);
    *response = (struct commit_response){.answer = message->u.answer, .rows = rows, .bytes = malloc(rows.size + 1)};
    if (response->bytes) {
        response->rows.bytes = memcpy(response->bytes, rows.bytes, rows.size);
    } else {
        client_op_fail_as(&t->op, NULL);
    }
}

static void commit_step(struct client_op *op) {
    struct client_commit *t = (struct client_commit *)op;
    const struct client_message *message;
    struct rows_reader rows;
    if (t->encryption) {
        send_after_encryption(t);
        return;
    }

    int rc = CLIENT_PENDING;
    while (op->status == CLIENT_PENDING) {
        rc = client_call_next(t->call, &message, &rows);
        if (rc != 0) {
            break;
        }
        if (message->kind != CLIENT_RESULT) {
            keep_response(t, message, rows);
        }
    }

    if (rc == CLIENT_RESTART) {
        t->received = 0;
        client_call_restart(t->call, NULL);
    } else if (rc < 0) {
        commit_refused(t);
    } else if (rc == CLIENT_DONE && t->received != t->expected) {
        client_op_fail_protocol(op);
    } else if (rc == CLIENT_DONE) {
        client_op_finish(op);
    }
}

static void commit_release(struct client_op *op) {
    struct client_commit *t = (struct client_commit *)op;
    for (uint32_t i = 0; t->responses && i < t->expected; i++) {
        free(t->responses[i].bytes);
    }
    free(t->responses);
}

/* ---- the request ------------------------------------------------------------------------------------------------ */

static bool check_params(struct client_op *op, const struct client_commit_params *params) {
    char reason[SPACE_REASON_SIZE], name[CLIENT_SPACE_SIZE];
    const uint32_t most = CLIENT_PARTS_MAX - (params->id ? 1 : 0);
    const bool has_too_many = params->file_count > most || params->space_count > most - params->file_count;
    if (has_too_many || params->file_count + params->space_count == 0) {
        client_op_fail(op, ERR_INVALID, "txn: a transaction has 1 to %u files and spaces", most);
    }

    for (uint32_t i = 0; i < params->file_count && op->status == CLIENT_PENDING; i++) {
        CHECK(params->files[i].kind < CLIENT_PART_KINDS && params->files[i].condition <= CLIENT_MATCH);
        if (params->files[i].name.size > CLIENT_NAME_MAX) {
            client_op_fail(op, ERR_INVALID, "txn: a file name has more than %d bytes", CLIENT_NAME_MAX);
        }
        keyring_require_no_key(op, "txn", params->files[i].name,
                               "a transaction cannot include a file in an encrypted bucket; use a conditional put");
    }

    for (uint32_t i = 0; i < params->space_count && op->status == CLIENT_PENDING; i++) {
        const char *refusal = client_steps_refusal(params->spaces[i].steps, params->spaces[i].count, false, reason);
        if (client_space_name(op, "", params->spaces[i].name, name) && refusal) {
            client_op_fail(op, ERR_INVALID, "%s: %s", name, refusal);
        }
    }
    return op->status == CLIENT_PENDING;
}

struct commit_parts {
    struct client_part parts[CLIENT_PARTS_MAX];
    struct buf steps[CLIENT_PARTS_MAX]; /* of the part with the same index */
    uint32_t count;
    int error;
};

static void add_space(struct commit_parts *all, const struct client_commit_space *space) {
    struct buf *steps = &all->steps[all->count];
    buf_init(steps, CLIENT_DATA_MAX);
    space_steps_encode(space->steps, space->count, steps);
    if (!all->error) {
        all->error = steps->error;
    }
    all->parts[all->count++] = (struct client_part){
        .kind = CLIENT_PART_SPACE, .name = client_text_of(space->name), .bytes = {steps->bytes, steps->size}};
}

/* `encoded` is the transaction without the marker. Clients of every release must derive the same name. */
static void add_marker(struct client_commit *t, const char *id, const struct buf *encoded, struct commit_parts *all) {
    const struct digest_part named[] = {{id, strlen(id) + 1}, {encoded->bytes, encoded->size}};
    struct space_step steps[MARKER_STEPS];
    struct digest digest;
    digest_of_parts(named, 2, &digest);
    hex_encode(digest.bytes, sizeof(digest.bytes), t->marker_key);
    (void)snprintf(t->marker_space, sizeof(t->marker_space), "%s%02d", client_txn_ids_prefix(t->op.client),
                   digest.bytes[0] % MARKER_SPACES);
    marker_steps(t, "", steps);
    add_space(all, &(const struct client_commit_space){t->marker_space, steps, MARKER_STEPS});
}

static int encode(struct client_commit *t, const struct client_commit_params *params, struct buf *out) {
    struct commit_parts all = {0};
    for (uint32_t i = 0; i < params->file_count; i++) {
        all.parts[all.count++] = params->files[i];
    }
    for (uint32_t i = 0; i < params->space_count; i++) {
        add_space(&all, &params->spaces[i]);
    }

    client_parts_encode(all.parts, all.count, out);
    if (params->id && out->error == 0) {
        add_marker(t, params->id, out, &all);
        buf_clear(out);
        client_parts_encode(all.parts, all.count, out);
    }
    for (uint32_t i = params->file_count; i < all.count; i++) {
        buf_release(&all.steps[i]);
    }
    return all.error ? all.error : out->error;
}

struct client_op *client_commit(struct client *client, struct client_op *parent,
                                const struct client_commit_params *params) {
    static const struct client_op_type type = {.step = commit_step, .release = commit_release};
    struct client_commit *t = client_op_new(client, parent, &type, sizeof(*t));
    if (!t) {
        return NULL;
    }
    if (!check_params(&t->op, params)) {
        return &t->op;
    }

    t->expected = params->space_count + (params->id ? 1 : 0);
    t->responses = calloc(t->expected + 1, sizeof(*t->responses));
    struct buf body;
    buf_init(&body, CLIENT_DATA_MAX);

    int rc = ERR_NOMEM;
    if (t->responses) {
        rc = encode(t, params, &body);
    }
    if (rc != 0) {
        fail_to_encode(t, rc);
    } else if (sse_commit_is_needed(client, params->files, params->file_count)) {
        (void)client_op_replace(&t->op, &t->encryption, sse_commit(&t->op, &body));
    } else {
        send_commit(t, &body, false);
    }
    buf_release(&body);
    return &t->op;
}

/* ---- results ---------------------------------------------------------------------------------------------------- */

const struct space_response *client_commit_response(const struct client_op *op, uint32_t index,
                                                    struct rows_reader *ret_rows) {
    const struct client_commit *t = (const struct client_commit *)op;
    CHECK(op->status == 0 && index < t->expected);
    if (t->repeated) {
        return NULL;
    }
    *ret_rows = t->responses[index].rows;
    return &t->responses[index].answer;
}

bool client_commit_was_repeated(const struct client_op *op, struct space_bytes *ret_note) {
    const struct client_commit *t = (const struct client_commit *)op;
    CHECK(op->status == 0);
    *ret_note = t->note;
    return t->repeated;
}

struct client_op *client_commit_save_note(struct client_op *op, struct client_op *parent, struct space_bytes note) {
    const struct client_commit *t = (const struct client_commit *)op;
    CHECK(op->status == 0);
    const bool valid = t->marker_key[0] != '\0' && !t->repeated && (note.size == 0 || note.bytes[0] != '-');
    const struct space_step put = {.when = SPACE_THEN,
                                   .kind = SPACE_PUT,
                                   .keys.key = space_text_from(t->marker_key),
                                   .value = note,
                                   .number = valid ? t->responses[t->expected - 1].answer.revision : 0};
    const struct client_txn_params params = {
        .space = valid ? t->marker_space : "txn", .steps = &put, .count = valid ? 1 : 0, .idempotent = true};
    struct client_op *txn = client_txn(op->client, parent, &params);
    if (txn && !valid) {
        client_op_fail(txn, ERR_INVALID,
                       "txn: a note needs the first attempt of a transaction with an idempotency key, and must not "
                       "begin with '-'");
    }
    return txn;
}
