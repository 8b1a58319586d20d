/* Writes the response of a JSON stream. Some clients parse each HTTP chunk as one object, and libmicrohttpd cuts chunks
 * at the size of its buffer. So this writes to the request's socket directly, and closes the connection afterwards. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/gateways/etcd/grpc/internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define HEAD "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n"
#define LAST_CHUNK "0\r\n\r\n"
#define FRAMING_SIZE_MAX 32 /* around one piece of a chunk */

struct grpc_json_stream {
    struct grpc_exchange *exchange;
    struct http_request *request;
    uv_poll_t poll;
    int fd;
    struct buf pending;
    size_t chunk_left; /* bytes of the current message that are still in the exchange */
    bool is_complete;  /* `pending` ends with the last chunk */
};

static void take_piece(struct grpc_json_stream *stream) {
    struct grpc_exchange *x = stream->exchange;
    if (stream->chunk_left == 0) {
        char line[FRAMING_SIZE_MAX];
        stream->chunk_left = grpc_exchange_response_size(x);
        (void)snprintf(line, sizeof(line), "%zX\r\n", stream->chunk_left);
        grpc_write_text(line, &stream->pending);
    }
    const size_t size = MIN(stream->chunk_left, GRPC_BATCH_SIZE);
    uint8_t *bytes = buf_extend(&stream->pending, size);
    if (!bytes) {
        return;
    }
    CHECK(grpc_exchange_output(x, bytes, size) == size);
    stream->chunk_left -= size;
    if (stream->chunk_left == 0) {
        grpc_write_text("\r\n", &stream->pending);
    }
}

/* This and the next two return false if the connection must end. */
static bool refill(struct grpc_json_stream *stream) {
    const struct grpc_exchange *x = stream->exchange;
    if (stream->is_complete || grpc_exchange_output_size(x) < stream->chunk_left) {
        return false; /* In the second case, the exchange has dropped its output. */
    }
    while (stream->pending.size < GRPC_BATCH_SIZE && !stream->pending.error && grpc_exchange_output_size(x) > 0) {
        take_piece(stream);
    }
    if (x->phase == GRPC_ENDED && grpc_exchange_output_size(x) == 0) {
        grpc_write_text(LAST_CHUNK, &stream->pending);
        stream->is_complete = true;
    }
    return !stream->pending.error;
}

static bool send_pending(struct grpc_json_stream *stream) {
    const ssize_t sent = send(stream->fd, stream->pending.bytes, stream->pending.size, MSG_NOSIGNAL);
    if (sent < 0) {
        return errno == EAGAIN || errno == EINTR;
    }
    buf_drop_front(&stream->pending, (size_t)sent);
    return true;
}

static bool advance(struct grpc_json_stream *stream) {
    if (stream->pending.size == 0 && !refill(stream)) {
        return false;
    }
    if (stream->pending.size > 0) {
        return send_pending(stream);
    }
    buf_release(&stream->pending);
    (void)uv_poll_stop(&stream->poll);
    return true;
}

static void socket_writable(uv_poll_t *poll, int status, int events) {
    struct grpc_json_stream *stream = poll->data;
    (void)events;
    if (status != 0 || !advance(stream)) {
        (void)uv_poll_stop(poll);
        http_abort(stream->request);
    }
}

void grpc_json_stream_resume(struct grpc_json_stream *stream) {
    (void)uv_poll_start(&stream->poll, UV_WRITABLE, socket_writable);
}

/* Python's http.client hides the socket of a response with "Connection: close". Patroni needs that socket to restart
 * its watch after an election, and demotes its primary if it cannot. */
static void write_head(const struct grpc_method *method, struct buf *out) {
    grpc_write_text(HEAD, out);
    if (!method->is_endless) {
        grpc_write_text("Connection: close\r\n", out);
    }
    grpc_write_text("\r\n", out);
}

struct grpc_json_stream *grpc_json_stream_open(struct grpc_exchange *x, struct http_request *request) {
    struct grpc_json_stream *stream = calloc(1, sizeof(*stream));
    const int fd = fcntl(http_request_socket(request), F_DUPFD_CLOEXEC, 0);
    if (!stream || fd < 0 || uv_poll_init(x->server->loop, &stream->poll, fd) != 0) {
        sys_close(fd);
        free(stream);
        return NULL;
    }
    stream->exchange = x;
    stream->request = request;
    stream->fd = fd;
    stream->poll.data = stream;
    buf_init(&stream->pending, 2 * (GRPC_BATCH_SIZE + FRAMING_SIZE_MAX));
    write_head(x->call.method, &stream->pending);
    grpc_json_stream_resume(stream);
    return stream;
}

static void poll_closed(uv_handle_t *poll) {
    free(poll->data);
}

void grpc_json_stream_close(struct grpc_json_stream *stream) {
    buf_release(&stream->pending);
    uv_close((uv_handle_t *)&stream->poll, poll_closed);
    close(stream->fd);
}
