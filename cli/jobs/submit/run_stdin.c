/* Sends the standard input of 'shoal run' to its job. */
#include "cli/jobs/submit/run_stdin.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/term/command.h"
#include "cli/term/interrupt.h"
#include "crypto/check.h"

#define STOP_CHECK_MS 20
#define REMOVALS_IN_FLIGHT 32

static bool is_null_device(const struct stat *st) {
    struct stat null;
    if (!S_ISCHR(st->st_mode)) {
        return false;
    }
    return stat("/dev/null", &null) == 0 && st->st_rdev == null.st_rdev;
}

bool run_stdin_is_present(void) {
    struct stat input;
    if (fstat(STDIN_FILENO, &input) != 0 || is_null_device(&input)) {
        return false;
    }

    /* A process in the background would be stopped if it read its terminal. */
    const pid_t foreground = tcgetpgrp(STDIN_FILENO);
    return foreground < 0 || foreground == getpgrp();
}

bool run_stdin_has_data(void) {
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    struct stat st;
    if (fstat(STDIN_FILENO, &st) != 0) {
        return false;
    }
    if (S_ISREG(st.st_mode)) {
        return lseek(STDIN_FILENO, 0, SEEK_CUR) < st.st_size;
    }
    if (!S_ISFIFO(st.st_mode)) {
        return false;
    }
    const int ready = poll(&input, 1, 0);
    return ready >= 0 && input.revents != POLLHUP;
}

/* Waits for input, and takes as much as is there. Returns false after an error, or if the thread must stop. */
static bool read_segment(struct run_stdin *in, uint8_t *bytes, size_t *ret_size, bool *ret_ended) {
    struct pollfd fds[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = in->stop_fd, .events = POLLIN}};
    *ret_size = 0;
    while (!*ret_ended && *ret_size < STDIN_SEGMENT_MAX) {
        const int timeout_ms = *ret_size > 0 ? 1 : -1;
        if (poll(fds, 2, timeout_ms) == 0) {
            break;
        }
        if (fds[1].revents != 0) {
            return false;
        }
        const ssize_t got = read(STDIN_FILENO, bytes + *ret_size, STDIN_SEGMENT_MAX - *ret_size);
        if (got < 0 && errno != EINTR && errno != EAGAIN) {
            cli_error("run: cannot read standard input: %s; use --no-stdin if the command needs none", strerror(errno));
            in->failed = true;
            return false;
        }

        *ret_ended = got == 0;
        if (got > 0) {
            *ret_size += (size_t)got;
        }
    }
    return true;
}

static bool send_segment(struct run_stdin *in, const uint8_t *bytes, size_t size) {
    if (in->stream.size_bytes + size > STDIN_TOTAL_MAX) {
        cli_error("run: standard input exceeds %" PRIu64 " GiB; store it with 'shoal put', and use --in",
                  STDIN_TOTAL_MAX >> 30);
        in->failed = true;
        return false;
    }
    struct shoal_op *op = stdin_stream_send(&in->stream, in->shoal, in->secret, bytes, size);
    int rc;
    shoal_op_set_wait(op, STOP_CHECK_MS);
    do {
        rc = shoal_wait(op);
    } while (rc == SHOAL_PENDING && !interrupt_came(in->stop_fd));

    if (rc < 0 && rc != SHOAL_ERR_ABORTED) {
        cli_error("run: cannot pass on standard input: %s", shoal_op_error(op));
    }
    in->failed = rc < 0;
    shoal_op_free(op);
    return rc == 0;
}

static bool send_all(struct run_stdin *in) {
    uint8_t *bytes = malloc(STDIN_SEGMENT_MAX);
    bool ended = false, sent = false;
    size_t size;
    CHECK(bytes);
    do {
        if (!read_segment(in, bytes, &size, &ended)) {
            goto done;
        }
        if (!send_segment(in, bytes, size)) {
            goto done;
        }
    } while (size > 0);
    sent = true;

done:
    free(bytes);
    return sent;
}

static void *forward(void *in) {
    (void)send_all(in);
    return NULL;
}

bool run_stdin_send(struct shoal *shoal, const struct shoal_job_secret *secret, const char *files, const char *nonce,
                    int stop_fd) {
    return send_all(&(struct run_stdin){
        .shoal = shoal, .secret = secret, .stream = {.files = files, .nonce = nonce}, .stop_fd = stop_fd});
}

void run_stdin_start(struct run_stdin *in, struct shoal *shoal, const struct shoal_job_secret *secret,
                     const char *files, const char *nonce) {
    in->shoal = shoal;
    in->secret = secret;
    in->stream = (struct stdin_stream){.files = files, .nonce = nonce};
    in->stop_fd = eventfd(0, EFD_CLOEXEC);

    int error;
    if (in->stop_fd < 0) {
        error = errno;
    } else {
        error = pthread_create(&in->thread, NULL, forward, in);
    }

    in->started = error == 0;
    if (!in->started) {
        cli_error("run: cannot pass on standard input: %s", strerror(error));
        in->failed = true;
    }
    if (!in->started && in->stop_fd >= 0) {
        close(in->stop_fd);
    }
}

/* A failure is harmless: the files also go when the job is removed. */
static void discard_input(const struct run_stdin *in) {
    for (uint64_t segment = 0; segment < in->stream.segment;) {
        struct shoal_op *ops[REMOVALS_IN_FLIGHT];
        size_t count = 0;
        for (; count < REMOVALS_IN_FLIGHT && segment < in->stream.segment; count++, segment++) {
            char name[SHOAL_NAME_MAX + 1];
            (void)snprintf(name, sizeof(name), "%sstdin/%" PRIu64, in->stream.files, segment);
            ops[count] = shoal_remove(in->shoal, name, SHOAL_OPTIONS(shoal_change_options, .purge = true));
        }
        while (count > 0) {
            (void)shoal_finish(ops[--count]);
        }
    }
}

void run_stdin_stop(struct run_stdin *in, bool discard) {
    if (!in->started) {
        return;
    }
    CHECK(eventfd_write(in->stop_fd, 1) == 0);
    CHECK(pthread_join(in->thread, NULL) == 0);
    close(in->stop_fd);
    in->started = false;
    if (discard && in->stream.size_bytes > 0) {
        discard_input(in);
    }
}
