/* One call, apart from its transport: its messages in both directions, its limits and its end. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/gateways/etcd/grpc/internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/container.h"

#define MESSAGES_MAX 64 /* that a stream receives before other clients have their turn */
#define TEXT_SIZE 1024

static struct grpc_exchange *exchange_of(struct grpc_call *call) {
    struct grpc_exchange *x = CONTAINER(call, struct grpc_exchange, call);
    CHECK(x->phase == GRPC_SERVED);
    return x;
}

bool grpc_exchange_streams(const struct grpc_exchange *x) {
    return x->call.method && x->call.method->streams;
}

static void schedule(struct grpc_exchange *x) {
    if (x->is_ready) {
        return;
    }
    x->is_ready = true;
    TAILQ_INSERT_TAIL(&x->server->ready, x, ready_link);
    x->server->ready_count++;
    grpc_server_wake(x->server);
}

static void unschedule(struct grpc_exchange *x) {
    if (x->is_ready) {
        x->is_ready = false;
        TAILQ_REMOVE(&x->server->ready, x, ready_link);
        x->server->ready_count--;
    }
}

static void hold(struct grpc_exchange *x, size_t bytes) {
    x->server->held_bytes = x->server->held_bytes - x->held_bytes + bytes;
    x->held_bytes = bytes;
}

static void note_input(struct grpc_exchange *x) {
    grpc_charge_set(&x->server->input, &x->input_charge, x->input.size, uv_now(x->server->loop));
}

static void note_output(struct grpc_exchange *x, size_t bytes) {
    grpc_charge_set(&x->server->output, &x->output_charge, bytes, uv_now(x->server->loop));
}

static void drop_input(struct grpc_exchange *x) {
    buf_release(&x->input);
    x->input_at = 0;
    note_input(x);
}

static void drop_chunk(struct grpc_exchange *x) {
    struct grpc_chunk *chunk = STAILQ_FIRST(&x->output);
    STAILQ_REMOVE_HEAD(&x->output, link);
    x->output_at = 0;
    note_output(x, x->output_charge.bytes - chunk->size);
    free(chunk);
}

static void drop_output(struct grpc_exchange *x) {
    while (!STAILQ_EMPTY(&x->output)) {
        drop_chunk(x);
    }
}

/* ---- the end ----------------------------------------------------------------------------------------------------- */

/* The first failure counts. */
static void set_status(struct grpc_exchange *x, enum grpc_code code, const char *text) {
    if (x->code != GRPC_OK || code == GRPC_OK) {
        return;
    }
    x->code = code;
    x->text = strndup(text ? text : "", TEXT_SIZE);
}

static void leave(struct grpc_exchange *x) {
    x->phase = GRPC_ENDED;
    unschedule(x);
    drop_input(x);
    hold(x, 0);
}

static void end(struct grpc_exchange *x) {
    leave(x);
    if (x->code != GRPC_OK && !grpc_exchange_streams(x)) {
        drop_output(x);
    }
    x->transport->ended(x);
}

static void cancel(struct grpc_exchange *x) {
    const bool was_served = x->phase == GRPC_SERVED;
    end(x);
    if (was_served) {
        x->call.method->handlers->cancelled(&x->call);
    }
}

void grpc_end(struct grpc_call *call, enum grpc_code code, const char *text) {
    struct grpc_exchange *x = exchange_of(call);
    if (code != GRPC_OK) { /* The application knows best what a failed response means. */
        free(x->text);
        x->text = NULL;
        x->code = GRPC_OK;
    }
    set_status(x, code, text);
    CHECK(x->code != GRPC_OK || call->method->streams || !STAILQ_EMPTY(&x->output));
    end(x);
}

void grpc_exchange_fail(struct grpc_exchange *x, enum grpc_code code, const char *format, ...) {
    char text[TEXT_SIZE];
    va_list list;
    if (x->phase == GRPC_ENDED) {
        return;
    }
    va_start(list, format);
    (void)vsnprintf(text, sizeof(text), format, list);
    va_end(list);
    set_status(x, code, text);
    cancel(x);
}

void grpc_exchanges_expire(struct grpc_server *s) {
    const uint64_t now_ms = uv_now(s->loop);
    struct grpc_exchange *x;
    LIST_FOREACH(x, &s->exchanges, link) {
        const bool lacks_request = x->phase == GRPC_AWAITED && !grpc_exchange_streams(x);
        if (now_ms >= x->deadline_ms) {
            grpc_exchange_fail(x, GRPC_DEADLINE_EXCEEDED, "context deadline exceeded");
        } else if (lacks_request && now_ms - x->opened_ms >= GRPC_REQUEST_MS) {
            grpc_exchange_fail(x, GRPC_DEADLINE_EXCEEDED, "the request did not arrive within %d s",
                               GRPC_REQUEST_MS / 1000);
        }
    }
}

/* ---- output ------------------------------------------------------------------------------------------------------ */

static bool has_full_queue(const struct grpc_exchange *x) {
    return x->output_charge.bytes >= GRPC_CALL_FULL_BYTES;
}

static bool is_full(struct grpc_exchange *x) {
    if (x->server->output.bytes > GRPC_OUTPUT_BYTES_MAX || x->server->turn_bytes > GRPC_TURN_BYTES_MAX) {
        x->server->was_full = true;
        return true;
    }
    return has_full_queue(x);
}

bool grpc_is_full(struct grpc_call *call) {
    struct grpc_exchange *x = exchange_of(call);
    const bool full = is_full(x);
    x->wants_writable |= full;
    return full;
}

void grpc_chunk_begin(struct buf *out) {
    buf_init(out, sizeof(struct grpc_chunk) + GRPC_PREFIX_SIZE + GRPC_RESPONSE_SIZE_MAX);
    (void)buf_extend(out, sizeof(struct grpc_chunk));
}

void grpc_exchange_queue(struct grpc_exchange *x, struct buf *chunk) {
    uint8_t *bytes;
    size_t size;
    buf_detach(chunk, &bytes, &size);
    if (!bytes) {
        return;
    }
    struct grpc_chunk *queued = (struct grpc_chunk *)(void *)bytes;
    queued->size = size - sizeof(*queued);
    STAILQ_INSERT_TAIL(&x->output, queued, link);
    x->server->turn_bytes += queued->size;
    note_output(x, x->output_charge.bytes + queued->size);
}

/* A response that cannot be queued fails the call, and no later one is sent. */
bool grpc_send(struct grpc_call *call, const ProtobufCMessage *message) {
    struct grpc_exchange *x = exchange_of(call);
    struct buf chunk;
    CHECK(call->method->streams || STAILQ_EMPTY(&x->output));
    grpc_chunk_begin(&chunk);
    x->transport->write(x, message, &chunk);
    if (chunk.error) {
        set_status(x, GRPC_RESOURCE_EXHAUSTED, "the response is too large; request less at a time");
    } else if (chunk.size > GRPC_SMALL_RESPONSE_SIZE && x->server->output.bytes > GRPC_OUTPUT_BYTES_MAX) {
        set_status(x, GRPC_UNAVAILABLE, "the server has too many unsent responses; retry later");
    }
    if (x->code != GRPC_OK) {
        buf_release(&chunk);
        schedule(x);
        return false;
    }
    grpc_exchange_queue(x, &chunk);
    if (call->method->streams) {
        x->transport->output_queued(x);
    }
    return true;
}

size_t grpc_exchange_output_size(const struct grpc_exchange *x) {
    return x->output_charge.bytes - x->output_at;
}

size_t grpc_exchange_response_size(const struct grpc_exchange *x) {
    CHECK(!STAILQ_EMPTY(&x->output));
    return STAILQ_FIRST(&x->output)->size;
}

size_t grpc_exchange_output(struct grpc_exchange *x, uint8_t *out, size_t size) {
    const struct grpc_chunk *chunk = STAILQ_FIRST(&x->output);
    if (!chunk) {
        return 0;
    }
    size = MIN(size, chunk->size - x->output_at);
    memcpy(out, chunk->bytes + x->output_at, size);
    x->output_at += size;
    if (x->output_at < chunk->size) {
        return size;
    }

    const bool was_full = has_full_queue(x);
    drop_chunk(x);
    if (was_full && !has_full_queue(x) && x->phase == GRPC_SERVED) {
        schedule(x);
    }
    if (x->server->was_full) {
        grpc_server_wake(x->server);
    }
    return size;
}

static void output_evicted(struct grpc_charge *charge) {
    struct grpc_exchange *x = CONTAINER(charge, struct grpc_exchange, output_charge);
    grpc_exchange_fail(x, GRPC_UNAVAILABLE, "the client does not read its responses");
    drop_output(x);
    x->transport->abort(x);
}

/* ---- input ------------------------------------------------------------------------------------------------------- */

static void consume(struct grpc_exchange *x, size_t size) {
    x->input_at += size;
    if (x->input_at == x->input.size) {
        drop_input(x);
    } else if (x->input_at > x->input.size / 2) {
        buf_drop_front(&x->input, x->input_at);
        x->input_at = 0;
        note_input(x);
    }
    if (x->transport->input_consumed) {
        x->transport->input_consumed(x, size);
    }
}

/* Returns false if there is no whole message, or the call has failed. */
static bool read_message(struct grpc_exchange *x, struct grpc_message *out) {
    const size_t size = x->input.size - x->input_at;
    if (size == 0 || (x->transport->reads_after_end && !x->input_ended)) {
        return false;
    }
    struct grpc_reader reader = {.descriptor = x->call.method->request,
                                 .message_size_max = x->server->options.message_size_max,
                                 .bytes = x->input.bytes + x->input_at,
                                 .size = size};
    const bool has_message = x->transport->read(&reader, out);
    if (reader.code != GRPC_OK) {
        grpc_exchange_fail(x, reader.code, "%s", reader.text);
        return false;
    }
    if (reader.size < size) {
        consume(x, size - reader.size);
    }
    hold(x, reader.decoded_bytes);
    return has_message;
}

static void report_input_ended(struct grpc_exchange *x) {
    x->wants_message = false;
    if (x->input.size > 0) {
        grpc_exchange_fail(x, GRPC_INTERNAL, "the request ends inside a message");
    } else if (x->phase == GRPC_SERVED) {
        x->call.method->handlers->input_ended(&x->call);
    } else if (x->call.method->streams) {
        end(x);
    } else {
        grpc_exchange_fail(x, GRPC_INTERNAL, "the request has no message");
    }
}

static bool can_deliver(const struct grpc_exchange *x) {
    return x->phase != GRPC_ENDED && x->wants_message && !has_full_queue(x);
}

/* A client that does not read its responses gets no further requests served (I14). */
static void deliver(struct grpc_exchange *x) {
    struct grpc_message message;
    for (int count = 0; can_deliver(x) && read_message(x, &message); count++) {
        x->phase = GRPC_SERVED;
        x->wants_message = false;
        x->call.method->handlers->received(&x->call, &message);
        if (count == MESSAGES_MAX) {
            return; /* grpc_receive has scheduled the rest */
        }
    }
    if (can_deliver(x) && x->input_ended) {
        report_input_ended(x);
    }
}

void grpc_receive(struct grpc_call *call) {
    struct grpc_exchange *x = exchange_of(call);
    CHECK(call->method->streams);
    x->wants_message = true;
    hold(x, 0);
    if (x->input.size > 0 || x->input_ended) {
        schedule(x);
    }
}

static void input_evicted(struct grpc_charge *charge) {
    grpc_exchange_fail(CONTAINER(charge, struct grpc_exchange, input_charge), GRPC_RESOURCE_EXHAUSTED,
                       "the server has too many unfinished requests; retry later");
}

void grpc_exchange_input(struct grpc_exchange *x, const uint8_t *bytes, size_t size) {
    struct grpc_server *s = x->server;
    if (x->phase == GRPC_ENDED) {
        return;
    }
    buf_append(&x->input, bytes, size);
    note_input(x);
    if (x->input.error) {
        input_evicted(&x->input_charge);
    }
    while (s->input.bytes + s->held_bytes > GRPC_INPUT_BYTES_MAX && x->input.size > 0) {
        struct grpc_charge *oldest = TAILQ_FIRST(&s->input.charges);
        oldest->evict(oldest);
    }
    deliver(x);
}

void grpc_exchange_input_ended(struct grpc_exchange *x) {
    x->input_ended = true;
    deliver(x);
}

static void run(struct grpc_exchange *x) {
    if (x->code != GRPC_OK) {
        cancel(x);
        return;
    }
    deliver(x);
    if (x->phase != GRPC_SERVED || !x->wants_writable || is_full(x)) {
        return;
    }
    x->wants_writable = false;
    if (x->call.method->handlers->writable) {
        x->call.method->handlers->writable(&x->call);
    }
}

void grpc_exchanges_run(struct grpc_server *s) {
    struct grpc_exchange *x;
    if (s->was_full && s->output.bytes <= GRPC_OUTPUT_BYTES_MAX && s->turn_bytes <= GRPC_TURN_BYTES_MAX) {
        s->was_full = false;
        LIST_FOREACH(x, &s->exchanges, link) {
            if (x->phase == GRPC_SERVED && x->wants_writable) {
                schedule(x);
            }
        }
    }
    for (size_t left = s->ready_count; left > 0 && s->ready_count > 0; left--) {
        x = TAILQ_FIRST(&s->ready);
        unschedule(x);
        run(x);
    }
}

/* ---- the beginning ----------------------------------------------------------------------------------------------- */

void grpc_exchange_init(struct grpc_exchange *x, struct grpc_server *s, const struct grpc_transport *transport) {
    x->call.ctx = s->options.ctx;
    x->server = s;
    x->transport = transport;
    x->opened_ms = uv_now(s->loop);
    x->deadline_ms = GRPC_NEVER;
    x->input_charge.evict = input_evicted;
    x->output_charge.evict = output_evicted;
    buf_init(&x->input, GRPC_INPUT_BYTES_MAX);
    STAILQ_INIT(&x->output);
    LIST_INSERT_HEAD(&s->exchanges, x, link);
    s->exchange_count++;
}

void grpc_exchange_metadata(struct grpc_exchange *x, const char *name, const char *value) {
    const char *flag_name = x->server->options.flag_name;
    uint64_t timeout_ms;
    if (flag_name && strcasecmp(name, flag_name) == 0) {
        x->call.has_flag = strcmp(value, "true") == 0;
    }
    if (strcasecmp(name, "grpc-timeout") != 0) {
        return;
    }
    if (grpc_parse_timeout(value, &timeout_ms)) {
        x->deadline_ms = x->opened_ms + timeout_ms;
    } else {
        grpc_exchange_fail(x, GRPC_INTERNAL, "malformed grpc-timeout \"%.32s\"", value);
    }
}

void grpc_exchange_start(struct grpc_exchange *x, const struct grpc_method *method, const char *name) {
    if (!method) {
        grpc_exchange_fail(x, GRPC_UNIMPLEMENTED, "the method %.200s is not supported", name);
    }
    if (x->server->exchange_count > GRPC_CALLS_MAX) {
        grpc_exchange_fail(x, GRPC_RESOURCE_EXHAUSTED, "the server has %d open calls; retry later", GRPC_CALLS_MAX);
    }
    if (x->phase == GRPC_AWAITED) {
        x->call.method = method;
        x->wants_message = true;
    }
}

void grpc_exchange_release(struct grpc_exchange *x) {
    const bool was_served = x->phase == GRPC_SERVED;
    leave(x);
    drop_output(x);
    LIST_REMOVE(x, link);
    x->server->exchange_count--;
    free(x->text);
    if (was_served) {
        x->call.method->handlers->cancelled(&x->call);
    }
}
