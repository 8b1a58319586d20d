/* Streams of renewals. A client sends those of all its leases on one stream, so they run concurrently. */
#include <stdlib.h>

#include "cli/gateways/etcd/internal.h"

#define RENEWALS_MAX 256      /* in progress on one stream */
#define ALL_RENEWALS_MAX 2048 /* Beyond these, each stream has one at a time. */

struct keep_alive_stream {
    struct etcd_stream stream;
    LIST_HEAD(, stream_renewal) renewals;
    size_t renewal_count;
    bool is_receiving, has_input_ended;
};

struct stream_renewal {
    struct etcd_task task;
    struct keep_alive_stream *stream;
    LIST_ENTRY(stream_renewal) link;
    int64_t id;
    struct etcd_read record;
    int status;
};

static void renewal_free(struct stream_renewal *renewal) {
    LIST_REMOVE(renewal, link);
    renewal->stream->renewal_count--;
    renewal->task.gateway->renewal_count--;
    etcd_task_release(&renewal->task);
    free(renewal);
}

static void stream_release(struct etcd_stream *base) {
    struct keep_alive_stream *stream = (struct keep_alive_stream *)base;
    while (!LIST_EMPTY(&stream->renewals)) {
        renewal_free(LIST_FIRST(&stream->renewals));
    }
}

static void advance(struct keep_alive_stream *stream) {
    if (stream->has_input_ended) {
        if (stream->renewal_count == 0) {
            etcd_stream_end(&stream->stream, ETCD_OK, NULL);
        }
        return;
    }
    const size_t limit = stream->stream.gateway->renewal_count < ALL_RENEWALS_MAX ? RENEWALS_MAX : 1;
    if (!stream->is_receiving && stream->renewal_count < limit && !grpc_is_full(stream->stream.call)) {
        stream->is_receiving = true;
        grpc_receive(stream->stream.call);
    }
}

/* The client opens a new stream, possibly on another gateway. */
static void renewal_failed(struct etcd_task *task, enum etcd_error error, const char *cause) {
    etcd_stream_end(&CONTAINER(task, struct stream_renewal, task)->stream->stream, error, cause);
}

/* A TTL of 0 means that the lease has ended. */
static void lease_renewed(void *ctx) {
    struct stream_renewal *renewal = ctx;
    struct keep_alive_stream *stream = renewal->stream;
    const struct etcd_row *record = etcd_read_row(&renewal->record);
    Pb__LeaseResponse response = PB__LEASE_RESPONSE__INIT;
    response.header = etcd_header_new(&renewal->task, renewal->record.summary.latest_revision);
    response.id = renewal->id;
    if (record && renewal->status == 0) {
        response.ttl = etcd_lease_ttl(record);
    }
    grpc_send(stream->stream.call, &response.base);
    renewal_free(renewal);
    advance(stream);
}

static void record_read(void *ctx) {
    struct stream_renewal *renewal = ctx;
    const struct etcd_gateway *gateway = renewal->task.gateway;
    const struct etcd_row *record = etcd_read_row(&renewal->record);
    if (!record) {
        lease_renewed(renewal);
        return;
    }
    struct shoal_op *op = shoal_lease_renew(gateway->shoal, gateway->space, record->lease);
    etcd_await(&renewal->task, op, SHOAL_ERR_EXPIRED, &renewal->status, lease_renewed, renewal);
}

static void request_received(struct grpc_call *call, struct grpc_message *message) {
    const int64_t id = ((const Pb__LeaseId *)message->body)->id;
    http_arena_release(&message->arena);
    struct keep_alive_stream *stream = call->data;
    if (!stream) {
        stream = etcd_stream_open(call, sizeof(*stream), stream_release);
    }
    if (!stream) {
        return;
    }

    struct stream_renewal *renewal = calloc(1, sizeof(*renewal));
    CHECK(renewal);
    renewal->stream = stream;
    renewal->id = id;
    LIST_INSERT_HEAD(&stream->renewals, renewal, link);
    stream->renewal_count++;
    stream->stream.gateway->renewal_count++;
    stream->is_receiving = false;
    advance(stream);

    etcd_task_init(&renewal->task, stream->stream.gateway, renewal_failed);
    renewal->record.span.key = etcd_lease_record(&renewal->task.arena, id);
    etcd_read(&renewal->task, &renewal->record, record_read, renewal);
}

static void input_ended(struct grpc_call *call) {
    struct keep_alive_stream *stream = call->data;
    stream->has_input_ended = true;
    advance(stream);
}

static void call_writable(struct grpc_call *call) {
    advance(call->data);
}

const struct grpc_handlers etcd_keep_alive_handlers = {.received = request_received,
                                                       .input_ended = input_ended,
                                                       .writable = call_writable,
                                                       .cancelled = etcd_stream_cancelled};
