/* Runs a command in its own process, against a node that the test plays. */
#ifndef SHOAL_TEST_CLI_FIXTURE_H
#define SHOAL_TEST_CLI_FIXTURE_H

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/base/file_digest.h"
#include "node/wire/client.h"
#include "tests/unit/test.h"
#include "tests/unit/commands/cli_child.h"
#include "tests/unit/child_process.h"

#define PREFIX_SIZE 4

struct fixture {
    char dir[SCRATCH_SIZE];
    char file[96]; /* the file that put reads and get writes */
    int listener;
    int fd; /* the command's connection */
    pid_t child;
    struct buf in;
    struct client_message got;
    uint64_t request; /* the id of the one that the command has selected */
    char out[OUTPUT_MAX];
    char err[OUTPUT_MAX];
};

static inline int set_up(void **state) {
    struct fixture *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    scratch_make(f->dir);
    snprintf(f->file, sizeof(f->file), "%s/file", f->dir);
    buf_init(&f->in, PREFIX_SIZE + FRAME_MAX);
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    snprintf(sa.sun_path, sizeof(sa.sun_path), "%s/shoal.sock", f->dir);
    f->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(f->listener, (struct sockaddr *)&sa, sizeof(sa)), 0);
    assert_int_equal(listen(f->listener, 4), 0);
    f->fd = -1;
    *state = f;
    return 0;
}

static inline int tear_down(void **state) {
    struct fixture *f = *state;
    if (f->fd >= 0) {
        close(f->fd);
    }
    close(f->listener);
    buf_release(&f->in);
    scratch_remove(f->dir);
    free(f);
    return 0;
}

/* Starts the command with -d DIR and the arguments given. */
static inline void start(struct fixture *f, const struct cli_command *command, const char *const *args) {
    const char *all[ARGS_MAX] = {command->name, "-d", f->dir};
    int argc = 3;
    for (; *args && argc < ARGS_MAX; args++) {
        all[argc++] = *args;
    }
    f->child = child_fork();
    assert_true(f->child >= 0);
    if (f->child == 0) {
        child_run(f->dir, command, argc, all);
    }
}

#define START(f, command, ...) start(f, command, (const char *const[]){__VA_ARGS__ __VA_OPT__(, ) NULL})

/* Waits for the command, and returns its exit code or the negated number of the fatal signal. */
static inline int finish(struct fixture *f) {
    int rc = 0;
    assert_int_equal(waitpid(f->child, &rc, 0), f->child);
    return child_end(f->dir, rc, f->out, f->err);
}

/* --- playing the node ------------------------------------------------------------------------------------------- */

static inline void read_exactly(struct fixture *f, size_t size) {
    uint8_t *at = buf_extend(&f->in, size);
    assert_non_null(at);
    assert_int_equal(recv(f->fd, at, size, MSG_WAITALL), size);
}

static inline void read_message(struct fixture *f) {
    buf_clear(&f->in);
    read_exactly(f, PREFIX_SIZE);
    size_t size = get_u32(f->in.bytes);
    assert_in_range(size, 1, FRAME_MAX);
    read_exactly(f, size);
    assert_int_equal(client_decode(f->in.bytes + PREFIX_SIZE, size, &f->got, NULL), 0);
}

static inline void send_buf(struct fixture *f, struct buf *b) {
    struct buf frames;
    buf_init(&frames, 2 * (PREFIX_SIZE + FRAME_MAX));
    if (f->request != 0) {
        client_encode(&(const struct client_message){.kind = CLIENT_SELECT, .u.control.id = f->request}, &frames);
    }
    buf_append(&frames, b->bytes, b->size);
    assert_true(b->error == 0 && frames.error == 0);
    assert_int_equal(send(f->fd, frames.bytes, frames.size, MSG_NOSIGNAL), frames.size);
    buf_release(&frames);
    buf_release(b);
}

static inline void respond(struct fixture *f, const struct client_message *m) {
    struct buf b;
    buf_init(&b, PREFIX_SIZE + FRAME_MAX);
    client_encode(m, &b);
    send_buf(f, &b);
}

/* Takes the next message of a request. The responses then belong to that request. */
static inline const struct client_message *receive(struct fixture *f, enum client_kind kind) {
    for (;;) {
        read_message(f);
        if (f->got.kind == CLIENT_OPEN) {
            f->request = f->got.u.open.id;
        } else if (f->got.kind == CLIENT_SELECT) {
            f->request = f->got.u.control.id;
        } else if (f->got.kind != CLIENT_CANCEL && f->got.kind != CLIENT_CREDIT) {
            break;
        }
    }
    assert_int_equal(f->got.kind, kind);
    return &f->got;
}

static inline void accept_command(struct fixture *f) {
    struct timeval limit = {.tv_sec = 5};
    setsockopt(f->listener, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
    f->fd = accept(f->listener, NULL, NULL);
    assert_true(f->fd >= 0);
    setsockopt(f->fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
    f->request = 0;
    receive(f, CLIENT_MULTIPLEX);
    respond(f, &(const struct client_message){
                   .kind = CLIENT_RESULT,
                   .u.result = {.message = {"", 0}, .size = SOCKET_PROTOCOL_NEWEST, .before = PROTOCOL_NEWEST}});
}

static inline void respond_details(struct fixture *f) {
    struct buf b;
    buf_init(&b, PREFIX_SIZE + FRAME_MAX);
    receive(f, CLIENT_STATUS_DETAILS);
    client_encode_rows(&(const struct client_message){.kind = CLIENT_STATUS_DETAILS_REPLY}, NULL, 0, &b);
    send_buf(f, &b);
}

static inline void response_result(struct fixture *f, int status, const char *message) {
    const struct client_message m = {
        .kind = CLIENT_RESULT, .u.result = {.status = status, .message = {.bytes = message, .size = strlen(message)}}};
    respond(f, &m);
}

#endif
