/* gRPC over HTTP/2 (PROTOCOL-HTTP2.md of gRPC), on nghttp2. The library reads and writes only memory. */
#include <nghttp2/nghttp2.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/etcd/grpc/internal.h"
#include "cli/gateways/http/encoding.h"
#include "crypto/count_of.h"
#include "crypto/library.h"
#include "crypto/minmax.h"
#include "node/base/container.h"

#define LIBRARY_FILE "libnghttp2.so.14"
#define CONTENT_TYPE "application/grpc"
#define FRAME_HEAD_SIZE 9
#define HEADER_OVERHEAD 32 /* RFC 9113 §6.5.2 */
#define CONNECTION_WINDOW (16 << 20)
#define STREAM_WINDOW_MIN ((size_t)1 << 20)
/* Clients cancel a stream for each lock that they wait for, so the library's default of 33 a second is too low. */
#define RESETS_PER_SECOND_MAX 20000

#define GRPC_HTTP2_FUNCTIONS(X)                          \
    X(option_new)                                        \
    X(option_del)                                        \
    X(option_set_no_auto_window_update)                  \
    X(option_set_no_closed_streams)                      \
    X(option_set_no_http_messaging)                      \
    X(session_callbacks_new)                             \
    X(session_callbacks_del)                             \
    X(session_callbacks_set_on_begin_headers_callback)   \
    X(session_callbacks_set_on_header_callback)          \
    X(session_callbacks_set_on_data_chunk_recv_callback) \
    X(session_callbacks_set_on_frame_recv_callback)      \
    X(session_callbacks_set_on_frame_send_callback)      \
    X(session_callbacks_set_on_stream_close_callback)    \
    X(session_callbacks_set_send_data_callback)          \
    X(session_server_new2)                               \
    X(session_del)                                       \
    X(session_mem_recv)                                  \
    X(session_mem_send)                                  \
    X(session_want_read)                                 \
    X(session_want_write)                                \
    X(session_get_stream_user_data)                      \
    X(session_set_stream_user_data)                      \
    X(session_get_last_proc_stream_id)                   \
    X(session_set_local_window_size)                     \
    X(session_consume_connection)                        \
    X(session_consume_stream)                            \
    X(session_resume_data)                               \
    X(submit_settings)                                   \
    X(submit_response)                                   \
    X(submit_trailer)                                    \
    X(submit_rst_stream)                                 \
    X(submit_goaway)

struct grpc_http2 {
#define DECLARE(name) __typeof__(nghttp2_##name) *(name);
    GRPC_HTTP2_FUNCTIONS(DECLARE)
#undef DECLARE
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *option;
};

struct grpc_session {
    struct grpc_connection *connection;
    const struct grpc_http2 *library;
    nghttp2_session *h2;
    LIST_HEAD(, grpc_stream) streams;
    size_t unary_count;
    uint64_t idle_since_ms;
    bool goes_away;
    bool is_broken; /* the library has run out of memory */

    /* Of the header block that is arriving; blocks do not interleave. */
    size_t headers_size;
    char *path;
    bool is_post, is_grpc;
};

struct grpc_stream {
    struct grpc_exchange exchange;
    struct grpc_session *session;
    LIST_ENTRY(grpc_stream) link;
    int32_t id;
    bool has_responded; /* its headers have been submitted */
    bool is_foreign;    /* the request is not gRPC */
};

static struct grpc_stream *stream_of(struct grpc_exchange *x) {
    return CONTAINER(x, struct grpc_stream, exchange);
}

static struct grpc_stream *find_stream(const struct grpc_session *s, int32_t id) {
    return s->library->session_get_stream_user_data(s->h2, id);
}

static bool is_unary(const struct grpc_stream *stream) {
    return stream->exchange.call.method && !stream->exchange.call.method->streams;
}

/* Takes the result of a function that may have queued a frame. */
static void submitted(struct grpc_session *s, int rc) {
    s->is_broken |= rc < NGHTTP2_ERR_FATAL;
    grpc_connection_touch(s->connection);
}

/* ---- responses --------------------------------------------------------------------------------------------------- */

/* The library does not change the texts, although its type allows that. */
static nghttp2_nv header(const char *name, const char *value, uint8_t flags) {
    return (nghttp2_nv){.name = (uint8_t *)(uintptr_t)name,
                        .value = (uint8_t *)(uintptr_t)value,
                        .namelen = strlen(name),
                        .valuelen = strlen(value),
                        .flags = flags | NGHTTP2_NV_FLAG_NO_COPY_NAME};
}

static char *percent_encode(struct http_arena *arena, const char *text) {
    char *encoded = http_arena_alloc(arena, 3 * strlen(text) + 1), *out = encoded;
    for (const char *at = text; *at; at++) {
        const bool is_inner_space = *at == ' ' && at > text && at[1]; /* RFC 9113 §8.2.1 */
        if (is_inner_space || (*at > ' ' && *at <= '~' && *at != '%')) {
            *out++ = *at;
        } else {
            out += snprintf(out, sizeof("%00"), "%%%02X", (unsigned char)*at);
        }
    }
    return encoded;
}

/* Sends the trailers, which include the headers if the call has had no response. */
static void submit_status(struct grpc_stream *stream) {
    const struct grpc_exchange *x = &stream->exchange;
    struct grpc_session *s = stream->session;
    struct http_arena arena = {0};
    nghttp2_nv fields[4] = {header(":status", stream->is_foreign ? "415" : "200", 0),
                            header("content-type", CONTENT_TYPE, 0), header("grpc-status", "0", 0)};
    size_t count = 3;
    if (x->code != GRPC_OK) {
        fields[2] = header("grpc-status", http_arena_printf(&arena, "%d", (int)x->code), 0);
        fields[count++] =
            header("grpc-message", percent_encode(&arena, x->text ? x->text : ""), NGHTTP2_NV_FLAG_NO_INDEX);
    }
    if (stream->has_responded) {
        submitted(s, s->library->submit_trailer(s->h2, stream->id, fields + 2, count - 2));
    } else {
        submitted(s, s->library->submit_response(s->h2, stream->id, fields, count, NULL));
    }
    http_arena_release(&arena);
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the library's type for this callback has that parameter. */
static ssize_t data_wanted(nghttp2_session *h2, int32_t id, uint8_t *unused, size_t size, uint32_t *flags,
                           nghttp2_data_source *source, void *ctx) {
    struct grpc_stream *stream = source->ptr;
    const size_t queued = grpc_exchange_output_size(&stream->exchange);
    const bool is_last = stream->exchange.phase == GRPC_ENDED && queued <= size;
    (void)h2, (void)id, (void)unused, (void)ctx;
    if (queued == 0 && !is_last) {
        return NGHTTP2_ERR_DEFERRED;
    }
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (is_last) {
        *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        submit_status(stream);
    }
    return (ssize_t)MIN(size, queued);
}

static int data_due(nghttp2_session *h2, nghttp2_frame *frame, const uint8_t *head, size_t size,
                    nghttp2_data_source *source, void *ctx) {
    struct grpc_stream *stream = source->ptr;
    struct buf *batch = &stream->exchange.server->batch;
    uint8_t *out = buf_extend(batch, FRAME_HEAD_SIZE + size);
    (void)h2, (void)frame, (void)ctx;
    if (!out) {
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    memcpy(out, head, FRAME_HEAD_SIZE);
    for (size_t at = 0; at < size;) {
        at += grpc_exchange_output(&stream->exchange, out + FRAME_HEAD_SIZE + at, size - at);
    }
    return batch->size >= GRPC_BATCH_SIZE ? NGHTTP2_ERR_PAUSE : 0;
}

static void respond(struct grpc_exchange *x) {
    struct grpc_stream *stream = stream_of(x);
    struct grpc_session *s = stream->session;
    if (stream->has_responded) {
        submitted(s, s->library->session_resume_data(s->h2, stream->id));
        return;
    }
    const nghttp2_nv fields[] = {header(":status", "200", NGHTTP2_NV_FLAG_NO_COPY_VALUE),
                                 header("content-type", CONTENT_TYPE, NGHTTP2_NV_FLAG_NO_COPY_VALUE)};
    const nghttp2_data_provider data = {.source.ptr = stream, .read_callback = data_wanted};
    stream->has_responded = true;
    submitted(s, s->library->submit_response(s->h2, stream->id, fields, 2, &data));
}

static void call_ended(struct grpc_exchange *x) {
    if (stream_of(x)->has_responded || grpc_exchange_output_size(x) > 0) {
        respond(x);
    } else {
        submit_status(stream_of(x));
    }
}

static void write_response(const struct grpc_exchange *x, const ProtobufCMessage *message, struct buf *out) {
    (void)x;
    grpc_write_protobuf(message, out);
}

static void input_consumed(struct grpc_exchange *x, size_t size) {
    const struct grpc_stream *stream = stream_of(x);
    struct grpc_session *s = stream->session;
    if (!is_unary(stream)) {
        submitted(s, s->library->session_consume_stream(s->h2, stream->id, size));
    }
}

static void abort_call(struct grpc_exchange *x) {
    grpc_connection_close(stream_of(x)->session->connection);
}

static const struct grpc_transport transport = {.read = grpc_read_protobuf,
                                                .write = write_response,
                                                .input_consumed = input_consumed,
                                                .output_queued = respond,
                                                .ended = call_ended,
                                                .abort = abort_call};

/* A client that is still sending learns that the call has ended (RFC 9113 §8.1). */
static int frame_sent(nghttp2_session *h2, const nghttp2_frame *frame, void *ctx) {
    struct grpc_session *s = ctx;
    if (frame->hd.type != NGHTTP2_HEADERS || !(frame->hd.flags & NGHTTP2_FLAG_END_STREAM)) {
        return 0;
    }
    const struct grpc_stream *stream = find_stream(s, frame->hd.stream_id);
    if (stream && !stream->exchange.input_ended) {
        submitted(s, s->library->submit_rst_stream(h2, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_NO_ERROR));
    }
    return 0;
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static bool begins_request(const nghttp2_frame *frame) {
    return frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST;
}

static int headers_began(nghttp2_session *h2, const nghttp2_frame *frame, void *ctx) {
    struct grpc_session *s = ctx;
    if (!begins_request(frame)) {
        return 0;
    }
    struct grpc_stream *stream = calloc(1, sizeof(*stream));
    if (!stream) {
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    stream->session = s;
    stream->id = frame->hd.stream_id;
    grpc_exchange_init(&stream->exchange, s->connection->server, &transport);
    LIST_INSERT_HEAD(&s->streams, stream, link);
    s->headers_size = 0;
    s->is_post = s->is_grpc = false;
    free(s->path);
    s->path = NULL;
    return s->library->session_set_stream_user_data(h2, stream->id, stream);
}

static bool is_grpc_type(const char *type) {
    return strcmp(type, CONTENT_TYPE) == 0 || http_starts_with(type, CONTENT_TYPE "+proto") ||
           http_starts_with(type, CONTENT_TYPE ";");
}

/* The library has terminated both texts, but not checked them. */
static int header_arrived(nghttp2_session *h2, const nghttp2_frame *frame, const uint8_t *name_bytes, size_t name_size,
                          const uint8_t *value_bytes, size_t value_size, uint8_t flags, void *ctx) {
    const char *name = (const char *)name_bytes, *value = (const char *)value_bytes;
    struct grpc_session *s = ctx;
    struct grpc_stream *stream = find_stream(s, frame->hd.stream_id);
    (void)h2, (void)flags;
    if (!stream || !begins_request(frame)) {
        return 0;
    }
    s->headers_size += name_size + value_size + HEADER_OVERHEAD;
    if (s->headers_size > GRPC_HEADERS_SIZE_MAX) {
        grpc_exchange_fail(&stream->exchange, GRPC_RESOURCE_EXHAUSTED, "the request's headers are larger than %d bytes",
                           GRPC_HEADERS_SIZE_MAX);
    } else if (strcmp(name, ":path") == 0 && !s->path) {
        s->path = strdup(value);
    } else if (strcmp(name, ":method") == 0) {
        s->is_post = strcmp(value, "POST") == 0;
    } else if (strcmp(name, "content-type") == 0) {
        s->is_grpc = is_grpc_type(value);
    } else if (strcmp(name, "grpc-encoding") == 0 && strcmp(value, "identity") != 0) {
        grpc_exchange_fail(&stream->exchange, GRPC_UNIMPLEMENTED,
                           "grpc: Decompressor is not installed for grpc-encoding \"%.64s\"", value);
    } else {
        grpc_exchange_metadata(&stream->exchange, name, value);
    }
    return 0;
}

static const struct grpc_method *find_method(const struct grpc_options *o, const char *name) {
    for (size_t i = 0; i < o->method_count; i++) {
        if (strcmp(o->methods[i].name, name) == 0) {
            return &o->methods[i];
        }
    }
    return NULL;
}

static void start_call(struct grpc_session *s, struct grpc_stream *stream) {
    struct grpc_exchange *x = &stream->exchange;
    const char *path = s->path ? s->path : "";
    stream->is_foreign = !s->is_post || !s->is_grpc;
    if (stream->is_foreign) {
        grpc_exchange_fail(x, GRPC_INVALID_ARGUMENT, "HTTP/2 serves only gRPC; use HTTP/1.1 for anything else");
    }
    grpc_exchange_start(x, find_method(&x->server->options, path), path);
    if (is_unary(stream)) {
        s->unary_count++;
    } else if (x->call.method) {
        respond(x);
    }
}

static int frame_arrived(nghttp2_session *h2, const nghttp2_frame *frame, void *ctx) {
    struct grpc_session *s = ctx;
    struct grpc_stream *stream = find_stream(s, frame->hd.stream_id);
    (void)h2;
    if (!stream || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)) {
        return 0;
    }
    if (begins_request(frame)) {
        start_call(s, stream);
    }
    if (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) {
        grpc_exchange_input_ended(&stream->exchange);
    }
    return 0;
}

/* Only a stream's own window waits for the application, so that one stream cannot block its connection. */
static int data_arrived(nghttp2_session *h2, uint8_t flags, int32_t id, const uint8_t *bytes, size_t size, void *ctx) {
    struct grpc_session *s = ctx;
    struct grpc_stream *stream = find_stream(s, id);
    (void)flags;
    submitted(s, s->library->session_consume_connection(h2, size));
    if (stream) {
        grpc_exchange_input(&stream->exchange, bytes, size);
    }
    return 0;
}

static void stream_free(struct grpc_stream *stream) {
    struct grpc_session *s = stream->session;
    LIST_REMOVE(stream, link);
    s->unary_count -= is_unary(stream);
    s->idle_since_ms = uv_now(s->connection->server->loop);
    grpc_exchange_release(&stream->exchange);
    free(stream);
}

static int stream_closed(nghttp2_session *h2, int32_t id, uint32_t code, void *ctx) {
    struct grpc_stream *stream = find_stream(ctx, id);
    (void)h2, (void)code;
    if (stream) {
        stream_free(stream);
    }
    return 0;
}

/* ---- the protocol ------------------------------------------------------------------------------------------------ */

/* The library opens a window again when half of it is consumed, so the other half must hold a whole message. */
static bool session_open(struct grpc_connection *c) {
    const struct grpc_http2 *library = c->server->http2;
    const size_t window = MAX(STREAM_WINDOW_MIN, 2 * (GRPC_PREFIX_SIZE + c->server->options.message_size_max));
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, GRPC_STREAMS_MAX},
                                               {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, (uint32_t)window},
                                               {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, GRPC_HEADERS_SIZE_MAX}};
    if (c->server->turns_away) {
        return false;
    }
    struct grpc_session *s = calloc(1, sizeof(*s));
    if (!s || library->session_server_new2(&s->h2, library->callbacks, s, library->option) != 0) {
        free(s);
        return false;
    }
    s->connection = c;
    s->library = library;
    s->idle_since_ms = uv_now(c->server->loop);
    c->session = s;
    submitted(s, library->submit_settings(s->h2, NGHTTP2_FLAG_NONE, settings, COUNT_OF(settings)));
    submitted(s, library->session_set_local_window_size(s->h2, NGHTTP2_FLAG_NONE, 0, CONNECTION_WINDOW));
    return true;
}

static bool session_input(struct grpc_connection *c, const uint8_t *bytes, size_t size) {
    const struct grpc_session *s = c->session;
    return s->library->session_mem_recv(s->h2, bytes, size) >= 0;
}

static bool session_output(struct grpc_connection *c, struct buf *out) {
    const struct grpc_session *s = c->session;
    ssize_t size = 1;
    while (size > 0 && out->size < GRPC_BATCH_SIZE) {
        const uint8_t *bytes = NULL;
        size = s->library->session_mem_send(s->h2, &bytes);
        buf_append(out, bytes, (size_t)MAX(size, 0));
    }
    if (size < 0 || s->is_broken) {
        return false;
    }
    if (s->library->session_want_write(s->h2)) {
        return true;
    }
    return s->library->session_want_read(s->h2) && !(s->goes_away && s->unary_count == 0);
}

static void session_review(struct grpc_connection *c, uint64_t idle_ms_max) {
    struct grpc_session *s = c->session;
    const bool is_idle = LIST_EMPTY(&s->streams) && uv_now(c->server->loop) - s->idle_since_ms >= idle_ms_max;
    if (s->goes_away || !(is_idle || c->server->turns_away)) {
        return;
    }
    s->goes_away = true;
    if (is_idle) {
        c->closes_at_ms = uv_now(c->server->loop) + GRPC_LINGER_MS; /* even if the client does not read */
    }
    const int32_t last_id = s->library->session_get_last_proc_stream_id(s->h2);
    submitted(s, s->library->submit_goaway(s->h2, NGHTTP2_FLAG_NONE, last_id, NGHTTP2_NO_ERROR, NULL, 0));
}

static void session_close(struct grpc_connection *c) {
    struct grpc_session *s = c->session;
    while (!LIST_EMPTY(&s->streams)) {
        stream_free(LIST_FIRST(&s->streams));
    }
    s->library->session_del(s->h2);
    free(s->path);
    free(s);
}

const struct grpc_protocol grpc_http2_protocol = {.open = session_open,
                                                  .input = session_input,
                                                  .output = session_output,
                                                  .review = session_review,
                                                  .close = session_close};

/* ---- the library ------------------------------------------------------------------------------------------------- */

static void configure(const struct grpc_http2 *h) {
    h->session_callbacks_set_on_begin_headers_callback(h->callbacks, headers_began);
    h->session_callbacks_set_on_header_callback(h->callbacks, header_arrived);
    h->session_callbacks_set_on_data_chunk_recv_callback(h->callbacks, data_arrived);
    h->session_callbacks_set_on_frame_recv_callback(h->callbacks, frame_arrived);
    h->session_callbacks_set_on_frame_send_callback(h->callbacks, frame_sent);
    h->session_callbacks_set_on_stream_close_callback(h->callbacks, stream_closed);
    h->session_callbacks_set_send_data_callback(h->callbacks, data_due);
    h->option_set_no_auto_window_update(h->option, 1);
    h->option_set_no_closed_streams(h->option, 1);
    /* Version 3.5.0 of etcd's Go client sends an authority such as "#initially=[...]", which HTTP forbids. */
    h->option_set_no_http_messaging(h->option, 1);

    /* A library without this function has no such limit. */
    void (*limit_resets)(nghttp2_option *, uint64_t burst, uint64_t rate) = NULL;
    const struct library_function list[] = {{"nghttp2_option_set_stream_reset_rate_limit", &limit_resets}, {0}};
    (void)library_load(LIBRARY_FILE, LIBRARY_NOW, list);
    if (limit_resets) {
        limit_resets(h->option, RESETS_PER_SECOND_MAX, RESETS_PER_SECOND_MAX);
    }
}

struct grpc_http2 *grpc_http2_new(char error[HTTP_ERROR_SIZE]) {
    struct grpc_http2 functions = {0};
#define FUNCTION(name) {"nghttp2_" #name, &functions.name},
    const struct library_function list[] = {GRPC_HTTP2_FUNCTIONS(FUNCTION){0}};
    const char *failure = library_load(LIBRARY_FILE, LIBRARY_NOW, list);
    if (failure) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot load nghttp2: %s; install the package libnghttp2-14", failure);
        return NULL;
    }

    struct grpc_http2 *h = malloc(sizeof(*h));
    if (h) {
        *h = functions;
    }
    if (!h || h->session_callbacks_new(&h->callbacks) != 0 || h->option_new(&h->option) != 0) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot start HTTP/2: out of memory");
        grpc_http2_free(h);
        return NULL;
    }
    configure(h);
    return h;
}

void grpc_http2_free(struct grpc_http2 *http2) {
    if (http2) {
        http2->session_callbacks_del(http2->callbacks);
        http2->option_del(http2->option);
        free(http2);
    }
}
