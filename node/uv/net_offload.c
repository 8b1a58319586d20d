/* Large transfers on worker threads: the owner's cipher, and the kernel's copy to or from the socket.
 *
 * While a job is pending, the loop leaves that direction of the socket alone. A job ends when the socket would block,
 * so all waiting, all timeouts and the send rate stay on the loop. `run` uses only the fields of its job. */
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "crypto/aligned.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/system/native_socket.h"
#include "node/system/sockets.h"
#include "node/uv/net_internal.h"

/* libuv cannot wait for space in a socket without writing, so the loop writes this much when a job has found none. */
#define WAITING_WRITE_BYTES (32 * 1024)

/* ---- sending ---- */

/* Returns whether the socket took the whole piece. */
static bool send_piece(struct send_job *job, const struct send_piece *piece) {
    const bool is_last = job->sent + piece->size == job->size;
    const ssize_t sent = sys_socket_send(job->fd, piece->bytes, piece->size, !is_last);
    if (sent >= 0) {
        job->sent += (size_t)sent;
    } else if (errno != EAGAIN && errno != EINTR) {
        job->uv_error = uv_translate_sys_error(sys_socket_native_error());
    }
    return sent == (ssize_t)piece->size;
}

/* All pieces are filled, also those that the socket does not take, because the loop may write them. */
static void send_run(struct worker_job *work) {
    struct send_job *job = CONTAINER(work, struct send_job, work);
    bool has_space = true;
    for (const struct send_piece *piece = job->pieces; piece < job->pieces + job->count; piece++) {
        if (piece->filler) {
            piece->filler->fill(piece->filler, piece->bytes);
        }
        if (has_space) {
            has_space = send_piece(job, piece);
        }
    }
}

static void send_done(struct worker_job *work) {
    struct net_conn *c = CONTAINER(work, struct net_conn, send_job.work);
    const struct send_job *job = &c->send_job;
    if (job->uv_error != 0) {
        conn_fail(c, job->uv_error);
        return;
    }
    struct net_segment *segment = STAILQ_FIRST(&c->out);
    for (unsigned i = 0; i < job->count; i++, segment = STAILQ_NEXT(segment, link)) {
        conn_release_filler(c, segment);
    }
    conn_out_drop(c, job->sent);

    const size_t rest = job->size - job->sent;
    if (rest == 0) {
        conn_flush(c);
    } else if (c->net->throttle.rate > 0) {
        conn_write(c, rest); /* The send rate has been charged for it. */
    } else {
        conn_write(c, MIN(rest, WAITING_WRITE_BYTES));
    }
}

void conn_offload_send(struct net_conn *c, size_t most) {
    struct send_job *job = &c->send_job;
    CHECK(!job->work.pending && most > 0 && most <= c->unsent);
    *job = (struct send_job){.work = {.run = send_run, .done = send_done}};
    job->fd = net_fd_of(&c->handle.base);

    struct net_segment *segment = STAILQ_FIRST(&c->out);
    for (; job->size < most && job->count < NET_JOB_PIECES; segment = STAILQ_NEXT(segment, link)) {
        if (segment->filler) {
            segment->bytes = malloc(segment->capacity);
        }
        if (!segment->bytes) {
            conn_fail(c, UV_ENOMEM);
            return;
        }
        const size_t size = MIN(segment->end - segment->start, most - job->size);
        job->pieces[job->count++] = (struct send_piece){segment->filler, segment->bytes + segment->start, size};
        job->size += size;
    }
    workers_submit(&c->net->workers, &job->work);
}

/* ---- receiving ---- */

/* Without memory the job reads nothing, and the loop continues with its own buffer. */
static void receive_run(struct worker_job *work) {
    struct receive_job *job = CONTAINER(work, struct receive_job, work);
    uint8_t *buffer = aligned_new(NET_READ_ALIGNMENT, NET_READ_MAX);
    if (!buffer) {
        return;
    }
    bool has_result = false;
    do {
        const ssize_t size = recv(job->fd, buffer, NET_READ_MAX, 0);
        job->has_more = size == NET_READ_MAX;
        if (size <= 0) { /* The loop finds the end of the stream again, but an error is reported only once. */
            if (size < 0 && errno != EAGAIN && errno != EINTR) {
                job->uv_error = uv_translate_sys_error(sys_socket_native_error());
            }
            break;
        }
        job->size += (size_t)size;
        has_result = job->decode(job->owner, buffer, (size_t)size);
    } while (!has_result && job->size < NET_JOB_BYTES);
    aligned_free(buffer);
}

static void receive_done(struct worker_job *work);

/* Reports decoded bytes, and decides who reads the next ones. */
static void report_decoded(struct net_conn *c, size_t size, bool has_more) {
    struct receive_job *job = &c->receive_job;
    CHECK(!job->work.pending);
    if (size > 0 && c->state == CONN_OPEN) {
        c->handler->decoded(c->owner, c, size);
    }
    if (c->state >= CONN_CLOSING) {
        return;
    }
    if (job->uv_error != 0) {
        conn_fail(c, job->uv_error);
        return;
    }
    if (has_more && c->state == CONN_OPEN) {
        *job = (struct receive_job){
            .work = {.run = receive_run, .done = receive_done}, .decode = c->handler->decode, .owner = c->owner};
        job->fd = net_fd_of(&c->handle.base);
        workers_submit(&c->net->workers, &job->work);
    }
    conn_update_reading(c);
}

static void receive_done(struct worker_job *work) {
    struct net_conn *c = CONTAINER(work, struct net_conn, receive_job.work);
    report_decoded(c, c->receive_job.size, c->receive_job.has_more);
}

void conn_decode(struct net_conn *c, const uint8_t *bytes, size_t size) {
    (void)c->handler->decode(c->owner, bytes, size);
    report_decoded(c, size, size == NET_LOOP_DECODES_MAX);
}
