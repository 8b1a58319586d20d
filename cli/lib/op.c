/* The operations of shoal.h: starting, waiting, errors and freeing. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/core/files/keyring.h"
#include "cli/lib/internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define CORK_SIZE ((size_t)64 * 1024)

_Static_assert((int)SHOAL_PENDING == CLIENT_PENDING && (int)SHOAL_DONE == CLIENT_DONE &&
                   (int)SHOAL_REWIND == CLIENT_RESTART,
               "the library returns the core's results unchanged");

const struct lib_family lib_plain_family = {.size = sizeof(struct shoal_op)};

/* ---- errors ----------------------------------------------------------------------------------------------------- */

static void __attribute__((format(printf, 3, 0)))
set_op_error(struct shoal_op *op, int status, const char *format, va_list list) {
    char line[CLIENT_ERROR_MAX];
    CHECK(status < 0);
    (void)vsnprintf(line, sizeof(line), format, list);
    free(op->error);
    op->error = strdup(line);
    op->status = status;
}

int lib_fail(struct shoal_op *op, int status, const char *format, ...) {
    va_list list;
    va_start(list, format);
    set_op_error(op, status, format, list);
    va_end(list);
    return status;
}

const char *shoal_op_warning(const struct shoal_op *op) {
    if (!op) {
        return NULL;
    }
    pthread_mutex_lock(&op->handle->mutex);
    const char *text = op->core ? op->core->warning : NULL;
    pthread_mutex_unlock(&op->handle->mutex);
    return text;
}

/* The core's message never changes once the operation has failed, and only the caller can free it. */
const char *shoal_op_error(const struct shoal_op *op) {
    if (!op) {
        return err_text(ERR_NOMEM);
    }

    pthread_mutex_lock(&op->handle->mutex);
    const char *text;
    if (op->error) {
        text = op->error;
    } else if (op->status < 0) {
        text = err_text(op->status);
    } else {
        text = client_op_error(op->core);
    }
    pthread_mutex_unlock(&op->handle->mutex);
    return text;
}

/* ---- starting --------------------------------------------------------------------------------------------------- */

bool lib_options(const void *options, void *out, size_t size) {
    size_t given = size;
    memset(out, 0, size);
    if (options) {
        memcpy(&given, options, sizeof(given));
        memcpy(out, options, MIN(given, size));
    }

    /* A program for a newer release has further members, and must not have set them. */
    for (size_t at = size; at < given; at++) {
        if (((const uint8_t *)options)[at] != 0) {
            return false;
        }
    }
    return given >= sizeof(given);
}

struct shoal_op *lib_begin(struct shoal *s, const struct lib_family *family) {
    CHECK(family->size >= sizeof(struct shoal_op));
    if (!s) {
        return NULL;
    }
    struct shoal_op *op = calloc(1, family->size);
    if (!op) {
        return NULL;
    }

    *op = (struct shoal_op){.handle = s, .family = family, .wait_ms = SHOAL_FOREVER};
    buf_init(&op->scratch, SIZE_MAX);
    pthread_mutex_lock(&s->mutex);
    lib_refresh(s);
    LIST_INSERT_HEAD(&s->ops, op, link);
    return op;
}

struct shoal_op *lib_started(struct shoal_op *op, struct client_op *core) {
    op->core = core;
    if (core) {
        core->owner = op;
    } else {
        op->status = ERR_NOMEM;
    }
    pthread_mutex_unlock(&op->handle->mutex);
    return op;
}

struct shoal_op *lib_refuse(struct shoal_op *op, int status, const char *format, ...) {
    va_list list;
    va_start(list, format);
    set_op_error(op, status, format, list);
    va_end(list);
    pthread_mutex_unlock(&op->handle->mutex);
    return op;
}

/* ---- waiting ---------------------------------------------------------------------------------------------------- */

static uint64_t time_after(uint64_t ms) {
    uint64_t now_ms = shoal_now_ms();
    return now_ms + MIN(ms, CLIENT_NEVER - now_ms);
}

/* Waits briefly for pending key lookups. A wait must send all earlier requests, but a request on a file is sent only
 * after its lookup, and there may be no thread to drive the core once the caller has returned. */
static void finish_lookups(struct shoal *s, struct lib_waiter *waiter, uint64_t until_ms) {
    while (!s->poller && !waiter->interrupted) {
        const uint64_t busy_ms = keyring_busy_until_ms(s->core);
        const uint64_t end_ms = MIN(busy_ms, until_ms);
        if (end_ms == 0 || shoal_now_ms() >= end_ms) {
            return;
        }
        lib_waiter_block(s, waiter, end_ms);
    }
}

/* A flush may make the operation ready without a waiter to wake, so another attempt always follows it. */
static int wait_for(struct shoal_op *op, lib_attempt *attempt, void *arg, uint64_t until_ms) {
    struct shoal *s = op->handle;
    struct lib_waiter waiter;
    bool expired = false;
    int rc;

    lib_waiter_init(&waiter, true);
    op->waiter = &waiter;
    for (;;) {
        lib_flush(s);
        rc = attempt(op, arg);
        if (rc != CLIENT_PENDING || expired || waiter.interrupted) {
            break;
        }
        if (client_has_work(s->core)) {
            continue;
        }
        lib_waiter_block(s, &waiter, until_ms);
        expired = shoal_now_ms() >= until_ms;
    }

    op->waiter = NULL;
    finish_lookups(s, &waiter, until_ms);
    lib_waiter_release(s, &waiter);
    if (rc == CLIENT_PENDING && waiter.interrupted) {
        return lib_fail(op, ERR_ABORTED, "interrupted");
    }
    return rc;
}

/* The caller may stay away for long, so output must not remain behind unless another thread is there to send it. */
static void drain(struct shoal *s, const struct client_op *until_end_of, uint64_t until_ms) {
    struct lib_waiter waiter;
    lib_waiter_init(&waiter, true);
    while (lib_sockets_are_full(s) && until_end_of->status == CLIENT_PENDING) {
        const bool has_other_thread = s->poller || !TAILQ_EMPTY(&s->sleepers);
        if (has_other_thread) {
            break;
        }
        if (waiter.interrupted || shoal_now_ms() >= until_ms) {
            break;
        }
        lib_waiter_block(s, &waiter, until_ms);
    }
    lib_waiter_release(s, &waiter);
}

/* Calls `attempt` for the operation's next result, and waits for it if the operation allows that. With `corked`, the
 * caller is about to write more, so output below CORK_SIZE may stay buffered to save system calls. */
static int take(struct shoal_op *op, const struct lib_family *family, lib_attempt *attempt, void *arg, bool corked) {
    if (!op) {
        return ERR_NOMEM;
    }
    if (!op->core) {
        return op->status;
    }

    struct shoal *s = op->handle;
    pthread_mutex_lock(&s->mutex);
    free(op->error);
    op->error = NULL;
    op->status = 0;
    lib_refresh(s);
    int rc;
    if (family && op->family != family) {
        rc = lib_fail(op, ERR_INVALID, "the operation has no results of this kind");
    } else {
        rc = attempt(op, arg);
    }

    bool in_callback = op->callback && s->dispatching > 0; /* run_callbacks flushes once for all */
    const uint64_t until_ms = time_after(op->wait_ms);
    const bool is_asynchronous = op->callback && op->wait_ms == 0;
    if (rc == CLIENT_PENDING && !is_asynchronous) {
        rc = wait_for(op, attempt, arg, until_ms);
    }
    const bool expects_more = corked && rc == 0 && !client_has_urgent_output(s->core);
    if (client_unsent(s->core) >= CORK_SIZE || (!in_callback && !expects_more)) {
        lib_flush(s);
    }
    if (corked && rc == 0 && op->wait_ms > 0) {
        drain(s, op->core, until_ms);
    }

    op->reported |= rc == 0;
    if (rc < 0 && !op->error && op->core->status >= 0) {
        op->status = rc;
    }
    pthread_mutex_unlock(&s->mutex);
    return rc;
}

int lib_wait(struct shoal_op *op, const struct lib_family *family, lib_attempt *attempt, void *arg) {
    return take(op, family, attempt, arg, false);
}

int lib_wait_corked(struct shoal_op *op, const struct lib_family *family, lib_attempt *attempt, void *arg) {
    return take(op, family, attempt, arg, true);
}

static int take_status(struct shoal_op *op, void *arg) {
    (void)arg;
    if (!op->family->status) {
        return op->core->status;
    }
    return op->family->status(op);
}

int shoal_wait(struct shoal_op *op) {
    return lib_wait(op, NULL, take_status, NULL);
}

int shoal_finish(struct shoal_op *op) {
    int rc = shoal_wait(shoal_op_set_wait(op, SHOAL_FOREVER));
    if (rc < 0) {
        (void)lib_set_error(rc, "%s", shoal_op_error(op));
    } else if (rc > 0) {
        (void)lib_set_error(rc, "%s", shoal_status_text(rc));
    }
    shoal_op_free(op);
    return rc;
}

/* ---- settings --------------------------------------------------------------------------------------------------- */

struct shoal_op *shoal_op_set_timeout(struct shoal_op *op, uint64_t timeout_ms) {
    if (op && op->core) {
        pthread_mutex_lock(&op->handle->mutex);
        client_op_set_deadline(op->core, time_after(timeout_ms));
        if (op->handle->poller) {
            lib_flush(op->handle); /* it may be waiting beyond the new deadline */
        }
        pthread_mutex_unlock(&op->handle->mutex);
    }
    return op;
}

struct shoal_op *shoal_op_set_wait(struct shoal_op *op, uint64_t wait_ms) {
    if (op) {
        op->wait_ms = wait_ms;
    }
    return op;
}

static void set_callback(struct shoal_op *op, shoal_callback *callback) {
    struct shoal *s = op->handle;
    if (op->due) {
        TAILQ_REMOVE(&s->due, op, due_link);
        s->due_count--;
    }
    if (op->callback) {
        s->callback_count--;
    }
    if (callback) {
        s->callback_count++;
    }
    op->due = false;
    op->callback = callback;
    if (s->loop_driver) {
        s->loop_driver->callbacks_changed(s->loop, s->callback_count > 0);
    }
}

/* The first callback is due at once, because the operation may have results already. */
struct shoal_op *shoal_op_notify(struct shoal_op *op, shoal_callback *callback, void *ctx) {
    if (!op) {
        return NULL;
    }
    pthread_mutex_lock(&op->handle->mutex);
    set_callback(op, callback);
    op->ctx = ctx;
    op->wait_ms = 0;
    lib_wake_op(op);
    pthread_mutex_unlock(&op->handle->mutex);
    return op;
}

/* ---- memory ----------------------------------------------------------------------------------------------------- */

int lib_scratch_reset(struct shoal_op *op, size_t size) {
    buf_clear(&op->scratch);
    if (size > 0 && !buf_extend(&op->scratch, size)) {
        return ERR_NOMEM;
    }
    buf_clear(&op->scratch);
    return 0;
}

const char *lib_scratch_text(struct shoal_op *op, const void *bytes, size_t size) {
    CHECK(size < op->scratch.capacity - op->scratch.size);
    char *text = (char *)buf_extend(&op->scratch, size + 1);
    if (size > 0) {
        memcpy(text, bytes, size);
    }
    text[size] = '\0';
    return text;
}

void lib_op_destroy(struct shoal_op *op) {
    if (op->family->release) {
        op->family->release(op);
    }
    set_callback(op, NULL);
    client_op_free(op->core);
    LIST_REMOVE(op, link);
    buf_release(&op->scratch);
    free(op->error);
    free(op);
}

void shoal_op_free(struct shoal_op *op) {
    if (!op) {
        return;
    }
    struct shoal *s = op->handle;
    pthread_mutex_lock(&s->mutex);
    lib_op_destroy(op);
    if (client_is_undoing(s->core)) {
        (void)lib_keep_running(s); /* without the thread, the undo continues with the next call */
    }
    if (s->dispatching == 0) {
        lib_flush(s);
    }
    pthread_mutex_unlock(&s->mutex);
}
