/* Renewing leases, and the state of everything that holds one. */
#include "cli/lib/spaces_internal.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

static void holder_release(struct shoal_op *op) {
    const struct lib_holder_type *type = ((struct lib_holder *)op)->type;
    if (op->core && !op->reported && type->undo) {
        type->undo(op->core);
    }
}

const struct lib_family lib_holder_family = {.size = sizeof(struct lib_holder), .release = holder_release};

struct shoal_op *shoal_lease_renew(struct shoal *s, const char *space, uint64_t lease) {
    const struct client_renew_params params = {.space = space, .lease = lease};
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_lease_renew(s->core, NULL, &params));
}

struct shoal_op *lib_renewing_started(struct shoal_op *op, struct client_op *core) {
    if (!core) {
        return lib_started(op, NULL);
    }
    if (lib_keep_running(op->handle) != 0) {
        client_op_free(core);
        return lib_refuse(op, ERR_NOMEM, "cannot start the thread that renews leases; check the process limit");
    }

    core->owner = op;
    lib_flush(op->handle); /* wakes that thread */

    return lib_started(op, core);
}

static int keep_alive_state(const struct client_op *core, struct client_lease *out) {
    *out = *client_lease_state(core);
    return MIN(core->status, 0);
}

struct shoal_op *shoal_lease_keep_alive(struct shoal *s, const char *space, uint64_t lease, uint64_t ttl_ms) {
    static const struct lib_holder_type type = {.state = keep_alive_state};
    const struct client_keep_alive_params params = {.space = space, .lease = lease, .ttl_ms = ttl_ms};
    struct shoal_op *op = lib_begin(s, &lib_holder_family);
    if (!op) {
        return NULL;
    }
    ((struct lib_holder *)op)->type = &type;
    return lib_renewing_started(op, client_lease_keep_alive(s->core, NULL, &params));
}

static int take_state(struct shoal_op *op, void *ret_lease) {
    struct lib_holder *h = (struct lib_holder *)op;
    struct client_lease lease;
    TRY(h->type->state(op->core, &lease));
    const uint64_t now_ms = shoal_now_ms();
    if (lease.until_ms != 0 && now_ms >= lease.until_ms) { /* the timer is late, as after a suspend */
        client_step(op->handle->core, &(const struct client_event){.kind = CLIENT_EVENT_TICK, .now_ms = now_ms});
        TRY(h->type->state(op->core, &lease));
    }
    h->lease = (struct shoal_lease){
        .id = lease.id, .renewed_at_ms = lease.renewed_ms, .expires_at_ms = lease.until_ms, .overdue = lease.overdue};
    *(const struct shoal_lease **)ret_lease = &h->lease;
    return 0;
}

int shoal_lease_state(struct shoal_op *op, const struct shoal_lease **ret_lease) {
    return lib_wait(op, &lib_holder_family, take_state, ret_lease);
}
