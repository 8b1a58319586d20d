/* The driver for a caller's libuv loop. The loop watches the handle's descriptor and its next timeout. */
#include <stdlib.h>
#include <uv.h>

#include "cli/lib/internal.h"
#include "crypto/errors.h"
#include "node/system/native_socket.h"

#define LOOP_HANDLES 3 /* poll, timer and prepare */

struct lib_uv {
    struct shoal *handle;
    uv_poll_t poll;
    uv_timer_t timer;
    uv_prepare_t prepare;
    int open_count;
};

static void timeout_passed(uv_timer_t *timer) {
    (void)shoal_run(((struct lib_uv *)timer->data)->handle, 0);
}

static void handle_readable(uv_poll_t *poll, int status, int events) {
    (void)status;
    (void)events;
    (void)shoal_run(((struct lib_uv *)poll->data)->handle, 0);
}

static void before_poll(uv_prepare_t *prepare) {
    struct lib_uv *u = prepare->data;
    int timeout = shoal_poll_timeout(u->handle);
    if (timeout < 0) {
        (void)uv_timer_stop(&u->timer);
    } else {
        (void)uv_timer_start(&u->timer, timeout_passed, (uint64_t)timeout, 0);
    }
}

static void callbacks_changed(void *loop, bool has_callbacks) {
    uv_handle_t *poll = (uv_handle_t *)&((struct lib_uv *)loop)->poll;
    if (has_callbacks) {
        uv_ref(poll);
    } else {
        uv_unref(poll);
    }
}

static void uv_handle_closed(uv_handle_t *handle) {
    struct lib_uv *u = handle->data;
    u->open_count--;
    if (u->open_count == 0) {
        free(u);
    }
}

static void detach(void *loop) {
    struct lib_uv *u = loop;
    uv_close((uv_handle_t *)&u->poll, uv_handle_closed);
    uv_close((uv_handle_t *)&u->timer, uv_handle_closed);
    uv_close((uv_handle_t *)&u->prepare, uv_handle_closed);
}

int shoal_attach_uv(struct shoal *s, struct uv_loop_s *loop) {
    static const struct lib_loop_driver driver = {.callbacks_changed = callbacks_changed, .detach = detach};
    if (s->loop || s->has_thread) {
        return lib_set_error(ERR_INVALID, "shoal_attach_uv: the handle already runs on a loop or a thread");
    }
    struct lib_uv *u = calloc(1, sizeof(*u));
    int rc = UV_ENOMEM;
    if (u) {
        rc = uv_poll_init_socket(loop, &u->poll, (uv_os_sock_t)sys_socket_to_native(shoal_fd(s)));
    }
    if (rc != 0) {
        free(u);
        return lib_set_error(rc == UV_ENOMEM ? ERR_NOMEM : ERR_IO, "shoal_attach_uv: %s", uv_strerror(rc));
    }

    (void)uv_timer_init(loop, &u->timer); /* these cannot fail */
    (void)uv_prepare_init(loop, &u->prepare);
    u->handle = s;
    u->open_count = LOOP_HANDLES;
    u->poll.data = u->timer.data = u->prepare.data = u;
    (void)uv_poll_start(&u->poll, UV_READABLE, handle_readable);
    (void)uv_prepare_start(&u->prepare, before_poll);
    uv_unref((uv_handle_t *)&u->timer);
    uv_unref((uv_handle_t *)&u->prepare);
    callbacks_changed(u, s->callback_count > 0);
    s->no_thread = true;
    s->loop = u;
    s->loop_driver = &driver;
    return 0;
}
