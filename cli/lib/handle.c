/* Opening and closing a handle. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/credentials_internal.h"
#include "cli/lib/internal.h"
#include "cli/lib/shoal_encryption.h"
#include "cli/lib/shoal_gateway.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"
#include "cli/lib/core/spaces/queue.h"
#include "node/system/entropy.h"
#include "node/system/system.h"
#include "crypto/minmax.h"
#include "node/system/libc.h"

#define UNDO_WAIT_MS 1000

const char *shoal_release(void) {
    return SHOAL_VERSION;
}

static int system_failed(const char *call) {
    char cause[128];
    int status = errno == ENOMEM ? ERR_NOMEM : ERR_IO;
    return lib_set_error(status, "%s: %s", call, sys_error_text(errno, cause, sizeof(cause)));
}

static int open_descriptors(struct shoal *s) {
    s->poll_set = sys_poller_open();
    if (!s->poll_set || !sys_waker_open(&s->waker)) {
        return system_failed("cannot open a handle");
    }
    if (!sys_poller_change(s->poll_set, s->waker.fd, 0, SYS_POLL_IN, &s->waker)) {
        return system_failed("cannot poll a handle");
    }
    return 0;
}

static int open_core(struct shoal *s, const struct shoal_open_options *options, const struct lib_target *target) {
    bool is_alone = target->endpoint_count == 1 && !target->remote;
    struct client_params params = {.endpoints = target->endpoints,
                                   .endpoint_count = target->endpoint_count,
                                   .retry_ms = options->retry_ms,
                                   .credentials = target->remote ? &target->credentials : NULL,
                                   .aesgcm = target->remote && noise_aesgcm_available(),
                                   .acts_for = target->acts ? target->acts_for : NULL,
                                   .bandwidth = options->bandwidth,
                                   .stale = options->stale,
                                   .spool = lib_spool(s),
                                   .now_ms = shoal_now_ms()};
    if (params.retry_ms == 0 && !is_alone) {
        params.retry_ms = CLIENT_RETRY_MS;
    }

    entropy_fill(params.seed, sizeof(params.seed));
    const int rc = client_new(&params, &s->core);
    explicit_bzero(params.seed, sizeof(params.seed));
    memcpy(s->login, target->login, sizeof(s->login));
    return rc;
}

static int start_handle(struct shoal *s, const struct shoal_open_options *options, const struct lib_target *target) {
    if (!s->received) {
        return ERR_NOMEM;
    }
    TRY(open_descriptors(s));
    TRY(open_core(s, options, target));
    return shoal_set_encryption(s, target->acts ? SHOAL_ENCRYPTION_NO_KEYS : SHOAL_ENCRYPTION_KEYS);
}

int lib_open(const struct shoal_open_options *options, const struct lib_target *target, struct shoal **ret_handle) {
    struct shoal *s = malloc(sizeof(*s));
    if (!s) {
        return lib_set_error(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }

    *s = (struct shoal){.mutex = PTHREAD_MUTEX_INITIALIZER,
                        .waker = SYS_WAKER_CLOSED,
                        .spool_fd = -1,
                        .interrupt_fd = -1,
                        .received = malloc(LIB_RECEIVE_SIZE),
                        .no_thread = options->no_thread};
    TAILQ_INIT(&s->due);
    TAILQ_INIT(&s->sleepers);

    const int rc = start_handle(s, options, target);
    if (rc != 0) {
        shoal_close(s);
        if (rc == ERR_NOMEM) {
            return lib_set_error(rc, "%s", err_text(rc));
        }
        return rc;
    }
    *ret_handle = s;
    return 0;
}

static int open_handle(const struct shoal_open_options *options, const uint8_t *acts_for, struct shoal **ret_handle) {
    struct shoal_open_options given;
    *ret_handle = NULL;
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_set_error(ERR_INVALID, "shoal_open: " LIB_BAD_OPTIONS);
    }
    if (crypto_init() != 0) {
        return lib_set_error(ERR_IO, "cannot initialize libsodium");
    }

    struct lib_target *target = calloc(1, sizeof(*target));
    if (!target) {
        return lib_set_error(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    int rc = lib_find_target(&given, target);
    if (rc != 0) {
        goto done;
    }
    if (acts_for) {
        target->acts = true;
        memcpy(target->acts_for, acts_for, sizeof(target->acts_for));
    }
    rc = lib_open(&given, target, ret_handle);

done:
    lib_target_free(target);
    return rc;
}

int shoal_open(const struct shoal_open_options *options, struct shoal **ret_handle) {
    return open_handle(options, NULL, ret_handle);
}

static int decode_client_key(const char *text, uint8_t out[ACCESS_KEY_SIZE]) {
    static const uint8_t zero_key[ACCESS_KEY_SIZE];
    if (!text || hex_decode(text, ACCESS_KEY_SIZE, out) != 0 || memcmp(out, zero_key, sizeof(zero_key)) == 0) {
        return lib_set_error(ERR_INVALID, "a client's key is 64 hexadecimal digits, and not zero");
    }
    return 0;
}

int shoal_open_for(const struct shoal_open_options *options, const char *client_key, struct shoal **ret_handle) {
    uint8_t key[ACCESS_KEY_SIZE];
    *ret_handle = NULL;
    TRY(decode_client_key(client_key, key));
    return open_handle(options, key, ret_handle);
}

/* With the model's mutex held. */
static int open_like(const struct shoal *model, const char *client_key, struct lib_target *target,
                     struct shoal **ret_handle) {
    struct shoal *s = NULL;
    if (client_key) {
        TRY(decode_client_key(client_key, target->acts_for));
        target->acts = true;
    }
    if (client_credentials(model->core)) {
        credentials_of_client(model->core, target);
    } else {
        target->endpoint_count = client_endpoints(model->core, target->endpoints);
    }
    TRY(lib_open(&(const struct shoal_open_options){.no_thread = model->no_thread}, target, &s));
    CHECK(s);
    if (!client_take_after(s->core, model->core)) {
        shoal_close(s);
        return lib_set_error(ERR_INVALID, "shoal_open_like: the model must not act for another client");
    }
    *ret_handle = s;
    return 0;
}

int shoal_open_like(struct shoal *model, const char *client_key, struct shoal **ret_handle) {
    *ret_handle = NULL;
    struct lib_target *target = calloc(1, sizeof(*target));
    if (!target) {
        return lib_set_error(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    pthread_mutex_lock(&model->mutex);
    const int rc = open_like(model, client_key, target, ret_handle);
    pthread_mutex_unlock(&model->mutex);
    lib_target_free(target);
    return rc;
}

/* Returns until when shoal_close() waits for cancelled operations to be undone. A pop may get longer, because its value
 * would be lost; a claim or a lock is released anyway when its lease expires. */
static uint64_t undo_deadline_ms(const struct shoal *s, uint64_t began_ms) {
    const uint64_t pop_ms = client_queue_undo_wait_ms(s->core);
    const uint64_t wait_ms = MAX(pop_ms, UNDO_WAIT_MS);
    if (wait_ms < CLIENT_NEVER - began_ms) {
        return began_ms + wait_ms;
    }
    return CLIENT_NEVER;
}

static void finish_undoing(struct shoal *s) {
    const uint64_t began_ms = shoal_now_ms();
    struct lib_waiter waiter;
    lib_waiter_init(&waiter, false);
    while (client_is_undoing(s->core) && shoal_now_ms() < undo_deadline_ms(s, began_ms)) {
        lib_waiter_block(s, &waiter, undo_deadline_ms(s, began_ms));
    }
    lib_waiter_release(s, &waiter);
}

/* The last flush sends the requests that the freed operations leave behind, such as the release of a lock. */
void shoal_close(struct shoal *s) {
    if (!s) {
        return;
    }
    lib_stop_thread(s);
    if (s->loop_driver) {
        s->loop_driver->detach(s->loop);
        s->loop_driver = NULL;
    }

    pthread_mutex_lock(&s->mutex);
    while (!LIST_EMPTY(&s->ops)) {
        lib_op_destroy(LIST_FIRST(&s->ops));
    }
    if (!LIST_EMPTY(&s->sockets)) {
        lib_flush(s);
        finish_undoing(s);
    }
    pthread_mutex_unlock(&s->mutex);

    client_free(s->core);
    lib_sockets_free(s, true);
    sys_poller_close(s->poll_set);
    sys_waker_close(&s->waker);
    pthread_mutex_destroy(&s->mutex);
    free(s->received);
    free(s);
}

uint64_t shoal_stale_age(struct shoal *s) {
    if (!s) {
        return 0;
    }
    pthread_mutex_lock(&s->mutex);
    const uint64_t age_ms = client_stale_age_ms(s->core);
    pthread_mutex_unlock(&s->mutex);
    return age_ms;
}

uint64_t shoal_skip_corrupt(struct shoal *s, bool skips) {
    if (!s) {
        return 0;
    }
    pthread_mutex_lock(&s->mutex);
    const uint64_t count = client_skip_corrupt(s->core, skips);
    pthread_mutex_unlock(&s->mutex);
    return count;
}

void shoal_keep_history(struct shoal *s, bool keeps) {
    if (!s) {
        return;
    }
    pthread_mutex_lock(&s->mutex);
    client_keep_history(s->core, keeps);
    pthread_mutex_unlock(&s->mutex);
}

uint64_t shoal_connections(struct shoal *s) {
    if (!s) {
        return 0;
    }
    pthread_mutex_lock(&s->mutex);
    const uint64_t count = client_connections(s->core);
    pthread_mutex_unlock(&s->mutex);
    return count;
}

struct shoal_op *shoal_connect(struct shoal *s) {
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_call(s->core, NULL, &(const struct client_call_params){.verb = "connect"}));
}
