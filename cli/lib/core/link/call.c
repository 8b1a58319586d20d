/* One request with its attempts: timeouts, retries, failover and the idempotency key.
 *
 * attempt() attaches a channel, sends the request and its body, and waits for responses. A refusal, a lost connection
 * and a timeout all lead to attempt_failed(), which chooses between retry_after() and give_up(). */
#include "cli/lib/core/link/call.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/connection_internal.h"
#include "cli/lib/core/files/keyring.h"
#include "node/base/backoff.h"
#include "node/wire/client_reader.h"
#include "crypto/minmax.h"

#define WINDOW_DEFAULT ((uint64_t)64 * 1024)
#define SUBJECT_SIZE 256
#define ATTEMPTS_MIN 3 /* before `retry_ms` ends the retries, if there are that many nodes */
#define BACKOFF_MS 100 /* after each round over all nodes; it doubles */
#define SPACE_RETRY_MS 2000
#define TURNED_AWAY_ROUNDS 6
#define DOUBLINGS_MAX 4
#define LONG_UPLOADS_MAX 8 /* attempts that count as progress; each one sends the content again */

/*  ATTEMPTING ──failure──▶ RESTARTING ──client_call_restart──▶ BACKING_OFF ──▶ ATTEMPTING
 *       └──────failure, and the caller has nothing to repeat──────▲ */
enum call_state { CALL_ATTEMPTING, CALL_RESTARTING, CALL_BACKING_OFF };

struct client_call {
    struct client_op op;
    struct client_call_params params; /* without the request and the body */
    enum call_state state;
    enum client_kind kind; /* CLIENT_NOTHING: it only connects */
    struct buf request;
    struct buf copy;
    struct space_bytes body; /* in `copy`, or borrowed */
    bool has_body;
    size_t body_sent;
    struct client_channel channel;
    struct client_frame *taken; /* the response that the caller is reading */
    struct client_frame *refusal;
    bool opened;        /* the current attempt has sent its request */
    bool sent;          /* an attempt has sent the whole request, so the change may have been applied */
    bool earlier_sent;  /* that was an attempt before the current one */
    bool skips_corrupt; /* an earlier attempt has failed at a corrupt row */
    uint64_t key;
    TAILQ_ENTRY(client_call) keyed_link;
    uint32_t failures; /* since the last progress */
    uint32_t long_uploads;
    uint64_t opened_ms;
    uint64_t failed_ms, retry_at_ms;
};

static struct client_call *call_of(struct client_op *op) {
    return (struct client_call *)op;
}

static int decode_request(const struct client_call *call, struct client_message *out) {
    return client_decode(call->request.bytes + FRAME_PREFIX_SIZE, call->request.size - FRAME_PREFIX_SIZE, out, NULL);
}

/* ---- failures --------------------------------------------------------------------------------------------------- */

/* The name with which the request begins, if any. */
static struct client_text name_of(const struct client_call *call) {
    struct client_text name = {"", 0};
    struct client_message request;

    if (call->request.size <= FRAME_PREFIX_SIZE || decode_request(call, &request) != 0) {
        return name;
    }
    const struct schema *schema = client_schema(request.kind);
    if (schema->count > 0 && schema->fields[0].type == FIELD_TEXT) {
        memcpy(&name, (const uint8_t *)&request + schema->fields[0].at, sizeof(name));
    } else if (request.kind == CLIENT_ENTRIES && request.u.ls.prefix.size > 0) {
        name = request.u.ls.prefix;
    }
    return name;
}

static const char *subject_of(const struct client_call *call, char out[SUBJECT_SIZE]) {
    const struct client_text name = name_of(call);
    (void)snprintf(out, SUBJECT_SIZE, "%s%s%.*s", call->params.verb, name.size > 0 ? " " : "", (int)name.size,
                   name.bytes);
    return out;
}

/* Whether an earlier attempt may still be applied, although its retry was refused with this status. A group records its
 * own refusals under the idempotency key, so they also stop an attempt that arrives late. A node's refusals do not. */
static bool leaves_earlier_open(const struct client_call *call, int status) {
    switch (status) {
    case ERR_PRECONDITION:
    case ERR_NOT_FOUND:
    case ERR_STALE:
    case ERR_LOCKED:
        return false;
    case ERR_NO_BUCKET:
        return call->kind == CLIENT_BUCKET_CHANGE;
    case ERR_FULL:
    case ERR_EXPIRED:
    case ERR_TOO_LARGE:
        return call->kind != CLIENT_TRANSACT;
    default:
        return !client_is_node_failure(status);
    }
}

/* Fails the call with ERR_UNSURE if the change may have been applied. Returns true if it has failed the call. */
static bool fail_if_unsure(struct client_call *call, int status, const char *message) {
    char subject[SUBJECT_SIZE];
    struct client_op *op = &call->op;
    if (call->params.effect != CLIENT_EFFECT_ONCE && !call->params.reports_unsure) {
        return false;
    }

    if (!message) {
        message = err_text(status);
    }
    if (call->earlier_sent && leaves_earlier_open(call, status)) {
        client_op_fail(op, ERR_UNSURE,
                       "%s: a node failed, so the change may have been applied; the retry failed with: %s",
                       subject_of(call, subject), message);
        return true;
    }

    const bool ends_connection = status == ERR_AUTH || status == ERR_NOMEM || status == ERR_PROTOCOL;
    if (call->sent && !call->refusal && ends_connection) {
        client_op_fail(op, ERR_UNSURE, "%s: the connection ended, so the change may have been applied: %s",
                       subject_of(call, subject), message);
        return true;
    }

    const bool node_decided = call->refusal && !call->earlier_sent;
    if (call->params.reports_unsure && call->sent && client_is_node_failure(status) && !node_decided) {
        client_op_fail(op, ERR_UNSURE,
                       "%s: the node did not respond, so the outcome is unknown; check before you retry, or retry with "
                       "an idempotency key (--id)",
                       subject_of(call, subject));
        return true;
    }
    return false;
}

static void give_up(struct client_call *call, int status, const char *message) {
    char subject[SUBJECT_SIZE];
    struct client_op *op = &call->op;
    if (status == ERR_UNREACHABLE && call->sent) {
        status = ERR_CLOSED; /* UNREACHABLE promises that nothing was sent */
    }
    if (fail_if_unsure(call, status, message)) {
        return;
    }

    if (status == ERR_UNSURE && call->params.effect == CLIENT_EFFECT_NONE) {
        client_op_fail(op, ERR_UNAVAILABLE, "%s: %s", subject_of(call, subject), err_text(ERR_UNAVAILABLE));
    } else if (message && status == ERR_UNREACHABLE && op->client->remote) {
        client_op_fail(op, status,
                       "no node of the swarm is reachable; the last error: %s. If the nodes have moved, see --peer in "
                       "'shoal help login'; if new ones have replaced them, log in again",
                       message);
    } else if (message) {
        client_op_fail(op, status, "%s", message);
    } else if (status == ERR_PROTOCOL) {
        client_op_fail_protocol(op);
    } else if (status == ERR_CLOSED) {
        client_op_fail(op, status, "%s: the node closed the connection; check its log", subject_of(call, subject));
    } else if (status == ERR_TIMEOUT && op->client->remote) {
        client_op_fail(op, status,
                       "%s: timeout: no node responded; check the network and firewalls, and run 'shoal status' on a "
                       "node, because one without a quorum admits no client",
                       subject_of(call, subject));
    } else if (status == ERR_TIMEOUT) {
        client_op_fail(op, status, "%s: timeout: the node did not respond; check its log", subject_of(call, subject));
    } else {
        client_op_fail(op, status, "%s: %s", subject_of(call, subject), err_text(status));
    }
}

static uint64_t retry_ms(const struct client_call *call) {
    if (call->params.retry_ms) {
        return call->params.retry_ms;
    }
    return call->op.client->retry_ms;
}

/* Whether another attempt is safe. It is not if the caller has taken a response and cannot resume, or if a change that
 * must happen once was sent without an idempotency key. */
static bool may_repeat(const struct client_call *call) {
    if (call->channel.has_response && !call->params.resumes && call->taken) {
        return false;
    }
    return call->params.effect != CLIENT_EFFECT_ONCE || !call->sent || call->key != 0;
}

/* A watch does not wait, because its owner must learn that it no longer sees changes. */
static bool waits_for_restart(const struct client_call *call) {
    return retry_ms(call) == 0 && call->op.client->restart_wait_ms > 0 && !multiplex_is_watch(call->kind);
}

/* A client that has never reached a node is probably misconfigured, so it tries each node only once. A remote
 * node that turns it away may only have too many handshakes, and gets a few more attempts. */
static bool has_attempts_left(const struct client_call *call, int status) {
    const struct client *client = call->op.client;
    if (!client->has_connected && client->was_turned_away) {
        return call->failures < TURNED_AWAY_ROUNDS * client->node_count;
    }
    const bool node_is_down = status == ERR_UNREACHABLE || status == ERR_CLOSED;
    if (client->has_connected && node_is_down && waits_for_restart(call)) {
        return client->now_ms - call->failed_ms < client->restart_wait_ms;
    }
    if (!client->has_connected || retry_ms(call) == 0 || call->kind == CLIENT_STOP_WATCH) {
        return call->failures < client->node_count;
    }
    uint32_t least = MIN(client->node_count, ATTEMPTS_MIN);
    return call->failures < least || client->now_ms - call->failed_ms < retry_ms(call);
}

/* The next node is tried at once. Only a whole round of failures is followed by a pause, of which a random part up to
 * one half is left out so that clients do not retry together. */
static uint64_t backoff_ms(const struct client_call *call) {
    struct client *client = call->op.client;
    uint8_t jitter;
    if (call->failures % client->node_count != 0) {
        return 0;
    }
    uint64_t ms = backoff_doubled_ms(BACKOFF_MS, call->failures / client->node_count - 1, DOUBLINGS_MAX);
    client_random(client, &jitter, sizeof(jitter));
    return ms / 2 + ms / 2 * jitter / UINT8_MAX;
}

/* An upload gets no response before its end, so an attempt that has streamed for long counts as progress. */
static void count_long_upload(struct client_call *call) {
    const bool has_streamed_long =
        call->opened && call->params.streams && call->channel.active_ms >= call->opened_ms + CLIENT_RETRY_MS;
    if (has_streamed_long && call->long_uploads < LONG_UPLOADS_MAX) {
        call->long_uploads++;
        call->failures = 0;
    }
}

static void retry_after(struct client_call *call, uint64_t delay_ms) {
    struct client *client = call->op.client;
    client_frame_free(client, call->refusal);
    call->refusal = NULL;
    call->retry_at_ms = client->now_ms + delay_ms;
    call->state = call->params.resumes && call->opened ? CALL_RESTARTING : CALL_BACKING_OFF;
    call->opened = false;
    call->body_sent = 0;
    client_channel_reset(&call->channel);
    client_op_schedule(&call->op);
    if (call->state == CALL_RESTARTING) {
        client_op_notify(&call->op);
    }
}

static bool is_pin(const struct client_call *call) {
    struct client_message request;
    if (call->kind != CLIENT_GET || decode_request(call, &request) != 0) {
        return false;
    }
    return multiplex_is_pin(&request, call->params.window);
}

static bool may_skip_corrupt(const struct client_call *call) {
    const struct client *client = call->op.client;
    struct client_message request;
    if (!client->skips_corrupt || call->skips_corrupt || !may_repeat(call)) {
        return false;
    }
    return decode_request(call, &request) == 0 && multiplex_may_skip_corrupt(&request);
}

/* Schedules another attempt, or fails the call if a retry is unsafe or cannot help. */
static void attempt_failed(struct client_call *call, int status, const char *message) {
    struct client *client = call->op.client;
    /* A node that refuses the connection, for example because of its permissions, is as unusable as a dead one. */
    bool is_of_node = client_is_node_failure(status) || (!call->opened && status != ERR_NOMEM);
    /* The other pins may stay for hours, and the node still serves this client's reads. */
    if (status == ERR_BUSY && is_pin(call)) {
        give_up(call, status, message);
        return;
    }
    if (status == ERR_NO_SPACE && client->now_ms < call->params.space_due_ms && may_repeat(call)) {
        retry_after(call, SPACE_RETRY_MS);
        return;
    }

    if (status == ERR_DAMAGED && client->skips_corrupt) {
        client->corrupt_requests++;
    }
    if (status == ERR_DAMAGED && may_skip_corrupt(call)) {
        call->skips_corrupt = true;
        retry_after(call, 0);
        return;
    }

    count_long_upload(call);
    if (call->failures == 0) {
        call->failed_ms = client->now_ms;
    }
    call->failures++;
    if (is_of_node) {
        client_avoid_node(client, call->channel.node);
    }

    bool retries;
    if (client_is_node_failure(status)) {
        retries = has_attempts_left(call, status);
    } else {
        retries = call->failures < client->node_count;
    }
    if (!is_of_node || !may_repeat(call) || !retries) {
        give_up(call, status, message);
        return;
    }
    call->earlier_sent = call->sent;
    retry_after(call, backoff_ms(call));
}

/* The attempt has had no effect. The wait for a restart begins only when the node has exited. */
static void leave_stopping_node(struct client_call *call) {
    call->sent = call->earlier_sent;
    if (waits_for_restart(call)) {
        call->failed_ms = call->op.client->now_ms;
    }
    attempt_failed(call, ERR_UNREACHABLE, MULTIPLEX_STOPPING);
}

void client_call_note_progress(struct client_op *op) {
    call_of(op)->failures = 0;
}

void client_call_fail_over(struct client_op *op, int status, const char *message) {
    if (op->status == CLIENT_PENDING && call_of(op)->state == CALL_ATTEMPTING) {
        attempt_failed(call_of(op), status, message);
    }
}

/* ---- an attempt ------------------------------------------------------------------------------------------------- */

/* Records that the node may now have the whole request. A change also marks all enclosing operations, so that their
 * deadlines report ERR_UNSURE instead of ERR_TIMEOUT. */
static void request_sent(struct client_call *call) {
    call->sent = true;
    for (struct client_op *op = &call->op; op && call->params.effect != CLIENT_EFFECT_NONE; op = op->parent) {
        op->changes = true;
    }
}

static void end_stream(struct client_call *call, const struct system_part *system) {
    struct client_message end = {.kind = CLIENT_END};
    if (system) {
        end.u.end.system = *system;
    }
    request_sent(call);
    client_channel_send(&call->channel, &end);
}

/* Whether the node must refuse this request in an encrypted bucket, because no gate has checked a key for it. */
static bool is_plain_only(const struct client_call *call) {
    const struct client_keyring *keyring = call->op.client->keyring;
    if (!keyring || call->op.is_gated) {
        return false;
    }
    const bool reads_ciphertext = keyring->reads_ciphertext && call->params.effect == CLIENT_EFFECT_NONE;
    return !reads_ciphertext;
}

/* Whether an operator needs this request to upgrade a swarm that is below PROTOCOL_OLDEST. */
static bool helps_to_upgrade(const struct client_call *call) {
    struct client_message request;
    switch (call->kind) {
    case CLIENT_UPGRADE:
    case CLIENT_STATUS:
    case CLIENT_STATUS_DETAILS:
        return true;
    case CLIENT_MEMBER:
        CHECK(decode_request(call, &request) == 0);
        return request.u.member.action == CLIENT_DISMISS || request.u.member.action == CLIENT_MAY_DISMISS;
    default:
        return false;
    }
}

/* A swarm's version never falls. So if another node has reported a later one, this node will soon catch up. */
static void refuse_old_swarm(struct client_call *call) {
    if (call->op.client->is_swarm_upgraded) {
        attempt_failed(call, ERR_UNAVAILABLE, "the node has not yet caught up with the upgrade of the swarm; retry");
    } else {
        attempt_failed(call, ERR_VERSION,
                       "the swarm has not finished its upgrade to the previous release; run 'shoal upgrade' to see the "
                       "nodes that hold it back, and then 'shoal upgrade finalize'");
    }
}

static void send_request(struct client_call *call) {
    struct client_channel *channel = &call->channel;
    bool has_stream = call->has_body || call->params.streams;
    /* If the node exited instead of refusing this change, only a key could show its outcome. */
    if (call->params.effect == CLIENT_EFFECT_ONCE && call->key == 0 && client_conn_may_end(channel->conn)) {
        leave_stopping_node(call);
        return;
    }

    if (channel->conn->has_old_swarm && !helps_to_upgrade(call)) {
        refuse_old_swarm(call);
        return;
    }

    const struct multiplex_open open = {.window = call->params.window ? call->params.window : WINDOW_DEFAULT,
                                        .key = call->key,
                                        .floor = call->key ? TAILQ_FIRST(&call->op.client->keyed)->key : 0,
                                        .retry = call->key != 0 && call->sent,
                                        .accepts_chunks = call->params.accepts_chunks,
                                        .plain_only = is_plain_only(call),
                                        .protocol = SOCKET_PROTOCOL_NEWEST,
                                        .as_stored = !call->op.client->keyring,
                                        .trusts_checksums = call->params.trusts_checksums,
                                        .stale = call->op.client->stale,
                                        .skips_corrupt = call->skips_corrupt,
                                        .keeps_history = call->op.keeps_history && channel->conn->has_history};
    if (!has_stream) {
        request_sent(call);
    }
    call->opened = true;
    call->opened_ms = call->op.client->now_ms;
    if (call->params.is_paced && call->op.client->remote) {
        channel->paced_bytes = call->body.size;
    }
    channel->held_ms = call->params.held_ms;
    client_channel_open(channel, open, call->kind, has_stream, &call->request);
}

static size_t send_data(struct client_channel *channel, const uint8_t *bytes, size_t size) {
    size_t sent = 0;
    while (sent < size) {
        const size_t most = client_channel_writable(channel);
        if (most == 0) {
            break;
        }
        size_t part = MIN(size - sent, most);
        client_channel_send(channel,
                            &(const struct client_message){.kind = CLIENT_DATA, .u.data = {bytes + sent, part}});
        sent += part;
    }
    return sent;
}

static void send_body(struct client_call *call) {
    struct client_channel *channel = &call->channel;
    if (call->body_sent < call->body.size) {
        call->body_sent += send_data(channel, call->body.bytes + call->body_sent, call->body.size - call->body_sent);
    }
    if (call->body_sent == call->body.size && channel->state == CHANNEL_OPEN) {
        end_stream(call, NULL);
    }
}

/* Whether the frame is a RESULT with an error, or one that is out of place. A success before the end of the stream is
 * valid only in a retry, because an earlier attempt may have completed the change. */
static bool is_refusal(const struct client_call *call, const struct client_frame *frame) {
    const struct client_message *message = &frame->message;
    bool expects_result = client_response_kind(call->kind) == CLIENT_RESULT || call->kind == CLIENT_COMMIT;
    const bool precedes_end = call->channel.sends_stream && !call->earlier_sent;
    return message->kind == CLIENT_RESULT && (message->u.result.status != 0 || !expects_result || precedes_end);
}

/* Whether the client replaces the node's message with its own, which explains how to get the bucket's key. A request
 * with several files keeps the node's message, because the client cannot tell which of them is encrypted. */
static bool lacks_key(const struct client_call *call, int status) {
    if (status != ERR_ENCRYPTED || !is_plain_only(call)) {
        return false;
    }
    if (call->kind == CLIENT_COPY || call->kind == CLIENT_COMPOSE || call->kind == CLIENT_COMPOSE_PIECES) {
        return false;
    }
    const struct client_text name = name_of(call);
    return memchr(name.bytes, '/', name.size) != NULL;
}

static void handle_refusal(struct client_call *call) {
    char message[CLIENT_MESSAGE_MAX + 1];
    call->refusal = client_channel_take(&call->channel);
    const struct client_message *m = &call->refusal->message;
    if (m->u.result.status >= 0 || !err_known(m->u.result.status)) {
        client_op_fail_protocol(&call->op);
        return;
    }
    if (multiplex_is_stop_refusal(m)) {
        leave_stopping_node(call);
        return;
    }
    (void)snprintf(message, sizeof(message), "%.*s", (int)m->u.result.message.size, m->u.result.message.bytes);
    if (lacks_key(call, m->u.result.status)) {
        keyring_explain_missing(call->op.client->keyring, name_of(call), message, sizeof(message));
    }
    attempt_failed(call, m->u.result.status, message[0] ? message : NULL);
}

/* The caller first takes the responses that precede a failure, so that a resumed stream loses none. */
static void channel_ended(struct client_call *call) {
    struct client_channel *channel = &call->channel;
    const struct client_frame *first = STAILQ_FIRST(&channel->responses);
    const struct client_frame *last = STAILQ_LAST(&channel->responses, client_frame, link);
    client_op_schedule_at(&call->op, CLIENT_NEVER);
    if (channel->status == 0 && !(last && is_refusal(call, last))) {
        client_op_finish(&call->op);
    } else if (!first) {
        attempt_failed(call, channel->status, channel->message);
    } else if (is_refusal(call, first)) {
        handle_refusal(call);
    } else {
        client_op_notify(&call->op);
    }
}

static uint64_t idle_timeout_ms(const struct client_call *call) {
    const struct client_call_params *params = &call->params;
    uint32_t nodes = call->op.client->node_count;
    if (params->failover_ms != 0 && nodes > 1) {
        return backoff_doubled_ms(params->failover_ms, call->failures / nodes, DOUBLINGS_MAX);
    }

    /* After the END, the node may still have to pass many chunks over a slow link. */
    const bool is_long = call->channel.sends_stream || call->body_sent > CLIENT_DATA_MAX;
    if (params->idle_timeout_ms) {
        return params->idle_timeout_ms;
    }
    if (is_long) {
        return CLIENT_STREAM_TIMEOUT_MS;
    }
    return CLIENT_IDLE_TIMEOUT_MS;
}

/* Arms the idle timer, or fails the attempt if it has fired. An attempt does not time out while it waits for the
 * bandwidth limit, or for the caller to take a response, because the node has not caused those delays. */
static void check_idle_timeout(struct client_call *call) {
    const struct client_channel *channel = &call->channel;
    uint64_t limit_ms = idle_timeout_ms(call);
    if (channel->sends_stream && channel->sends_at_ms > call->op.client->now_ms) {
        client_op_schedule_at(&call->op, channel->sends_at_ms);
        return;
    }
    if (limit_ms == CLIENT_NEVER || !STAILQ_EMPTY(&channel->responses)) {
        client_op_schedule_at(&call->op, CLIENT_NEVER);
        return;
    }

    const uint64_t due_ms = channel->active_ms + limit_ms;
    const bool is_armed = call->op.timer.slot != 0;
    if (!is_armed && call->op.timer.at_ms >= due_ms && call->op.client->now_ms >= due_ms) {
        attempt_failed(call, ERR_TIMEOUT, NULL); /* only the timer decides, because input may be waiting otherwise */
    } else if (!is_armed || call->op.timer.at_ms > due_ms) {
        client_op_schedule_at(&call->op, due_ms);
    }
}

static void attempt(struct client_call *call) {
    struct client_channel *channel = &call->channel;
    if (channel->state == CHANNEL_DETACHED) {
        if (client_channel_attach(channel, call->params.is_separate && call->op.client->remote) != 0) {
            client_op_fail_as(&call->op, NULL);
            return;
        }
    }
    if (channel->state == CHANNEL_WAITING && channel->conn->state == CLIENT_CONN_READY) {
        if (call->kind == CLIENT_NOTHING) {
            client_op_finish(&call->op);
            return;
        }
        send_request(call);
    }
    if (call->op.status != CLIENT_PENDING || call->state != CALL_ATTEMPTING) {
        return;
    }

    if (channel->state == CHANNEL_OPEN && channel->sends_stream && call->has_body) {
        send_body(call);
    }
    if (channel->state == CHANNEL_ENDED) {
        channel_ended(call);
        return;
    }
    if (!STAILQ_EMPTY(&channel->responses) || (call->params.streams && client_channel_writable(channel) > 0)) {
        client_op_notify(&call->op);
    }
    check_idle_timeout(call);
}

static void call_step(struct client_op *op) {
    struct client_call *call = call_of(op);
    if (call->state == CALL_BACKING_OFF && op->client->now_ms < call->retry_at_ms) {
        client_op_schedule_at(op, call->retry_at_ms);
    } else if (call->state != CALL_RESTARTING) {
        call->state = CALL_ATTEMPTING;
        attempt(call);
    }
}

/* ---- the caller's side ------------------------------------------------------------------------------------------ */

static bool shows_progress(const struct client_message *message) {
    return message->kind == CLIENT_DATA || (message->kind == CLIENT_CHANGES && message->u.answer.status == 0);
}

int client_call_next(struct client_op *op, const struct client_message **ret_message, struct rows_reader *ret_rows) {
    struct client_call *call = call_of(op);
    const struct client_frame *first = STAILQ_FIRST(&call->channel.responses);

    if (op->status < 0) {
        return op->status;
    }
    CHECK(op->type->step == call_step);
    if (!first || is_refusal(call, first)) {
        if (op->status == 0) {
            return CLIENT_DONE;
        }
        if (call->state == CALL_RESTARTING) {
            return CLIENT_RESTART;
        }
        return CLIENT_PENDING;
    }

    client_frame_free(op->client, call->taken);
    call->taken = client_channel_take(&call->channel);
    if (shows_progress(&call->taken->message)) {
        call->failures = 0;
    }
    client_op_schedule(op);
    *ret_message = &call->taken->message;
    if (ret_rows) {
        *ret_rows = call->taken->rows;
    }
    return 0;
}

struct client_frame *client_call_detach_response(struct client_op *op) {
    struct client_call *call = call_of(op);
    struct client_frame *frame = call->taken;
    CHECK(frame && call->params.resumes);
    call->taken = NULL;
    return frame;
}

bool client_call_accepts_chunks(const struct client_op *op) {
    return ((const struct client_call *)op)->params.accepts_chunks;
}

bool client_call_trusts_checksums(const struct client_op *op) {
    return ((const struct client_call *)op)->params.trusts_checksums;
}

const struct client_message *client_call_refusal(const struct client_op *op) {
    const struct client_call *call = (const struct client_call *)op;
    return call->refusal ? &call->refusal->message : NULL;
}

bool client_call_needs_restart(const struct client_op *op) {
    return op->status == CLIENT_PENDING && ((const struct client_call *)op)->state == CALL_RESTARTING;
}

/* Encodes the request, and decodes it again as a check. The node closes the connection for a request that it cannot
 * decode, which would fail all other requests too. */
static void set_request(struct client_call *call, const struct client_message *request) {
    struct client_message decoded;
    struct buf *frame = &call->request;
    buf_clear(frame);
    client_encode(request, frame);
    if (frame->error == ERR_NOMEM) {
        client_op_fail_as(&call->op, NULL);
    } else if (frame->error || decode_request(call, &decoded) != 0) {
        client_op_fail(&call->op, ERR_INVALID, "%s: an argument is too long, out of range or not UTF-8",
                       call->params.verb);
    }
}

void client_call_restart(struct client_op *op, const struct client_message *request) {
    struct client_call *call = call_of(op);
    CHECK(client_call_needs_restart(op) && (!request || request->kind == call->kind));
    call->state = CALL_BACKING_OFF;
    client_op_schedule(op);
    if (request) {
        set_request(call, request);
    }
}

bool client_call_request_outcome(struct client_op *op) {
    struct client_call *call = call_of(op);
    struct client_message request;
    CHECK(call->kind == CLIENT_PUT);
    if (!call->sent) {
        return false;
    }
    CHECK(call->key != 0 && decode_request(call, &request) == 0);
    struct buf frame = call->request; /* `request` points into it. */
    buf_init(&call->request, FRAME_PREFIX_SIZE + CLIENT_REQUEST_MAX);
    call->kind = request.kind = CLIENT_PUT_OUTCOME;
    call->params.streams = call->params.resumes = false;
    client_call_restart(op, &request);
    buf_release(&frame);
    return true;
}

static int stream_state(const struct client_call *call) {
    CHECK(call->params.streams);
    if (call->op.status != CLIENT_PENDING) {
        return call->op.status < 0 ? call->op.status : ERR_INVALID;
    }
    if (call->state == CALL_RESTARTING) {
        return CLIENT_RESTART;
    }
    if (call->channel.state == CHANNEL_OPEN && call->channel.sends_stream) {
        return 0;
    }
    return CLIENT_PENDING;
}

int client_call_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size) {
    struct client_call *call = call_of(op);
    *ret_size = 0;
    TRY(stream_state(call));
    if (size == 0) {
        client_channel_send(&call->channel, &(const struct client_message){.kind = CLIENT_DATA, .u.data.bytes = bytes});
        return 0;
    }
    *ret_size = send_data(&call->channel, bytes, size);
    call->body_sent += *ret_size;
    return *ret_size > 0 ? 0 : CLIENT_PENDING;
}

int client_call_end(struct client_op *op, const struct system_part *system) {
    TRY(stream_state(call_of(op)));
    end_stream(call_of(op), system);
    client_op_schedule(op);
    return 0;
}

/* ---- lifetime --------------------------------------------------------------------------------------------------- */

static void call_stop(struct client_op *op) {
    struct client_call *call = call_of(op);
    if (call->key != 0) {
        TAILQ_REMOVE(&op->client->keyed, call, keyed_link);
    }
    if (op->status != 0 || call->channel.conn) {
        client_channel_reset(&call->channel);
    }
}

static void call_release(struct client_op *op) {
    struct client_call *call = call_of(op);
    client_channel_reset(&call->channel);
    client_frame_free(op->client, call->taken);
    client_frame_free(op->client, call->refusal);
    buf_release(&call->request);
    buf_release(&call->copy);
}

/* A key costs rows in the group, so a call that cannot be retried gets none. */
static bool needs_key(const struct client_call *call, const struct client_message *request) {
    return call->params.effect == CLIENT_EFFECT_ONCE && request && client_request_is_keyed(request) &&
           (client_may_retry(call->op.client) || call->params.retry_ms > 0);
}

struct client_op *client_call(struct client *client, struct client_op *parent,
                              const struct client_call_params *params) {
    static const struct client_op_type type = {.step = call_step, .stop = call_stop, .release = call_release};
    CHECK(params->verb);
    CHECK(!(params->body && params->streams));
    CHECK(params->body_bytes || !params->borrows_body);
    struct client_call *call = client_op_new(client, parent, &type, sizeof(*call));
    if (!call) {
        return NULL;
    }

    call->params = *params;
    call->params.request = NULL;
    call->params.body = NULL;
    call->params.body_bytes = NULL;
    call->params.resumes |= params->streams;
    call->params.trusts_checksums &= !client->remote;
    call->kind = params->request ? params->request->kind : CLIENT_NOTHING;
    call->has_body = params->body || params->body_bytes;
    client_channel_init(&call->channel, &call->op);
    buf_init(&call->request, FRAME_PREFIX_SIZE + CLIENT_REQUEST_MAX);
    buf_init(&call->copy, SIZE_MAX);
    if (needs_key(call, params->request)) {
        call->key = ++client->last_key;
        TAILQ_INSERT_TAIL(&client->keyed, call, keyed_link);
    }
    if (params->request) {
        set_request(call, params->request);
    }
    if (params->body) {
        buf_append(&call->copy, params->body->bytes, params->body->size);
    } else if (params->body_bytes && !params->borrows_body) {
        buf_append(&call->copy, params->body_bytes->bytes, params->body_bytes->size);
    }
    call->body = params->borrows_body ? *params->body_bytes : (struct space_bytes){call->copy.bytes, call->copy.size};
    if (call->copy.error || (params->body && params->body->error)) {
        client_op_fail_as(&call->op, NULL);
    }
    return &call->op;
}
