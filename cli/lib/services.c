/* The service registry. */
#include <stdio.h>

#include "cli/lib/spaces_internal.h"
#include "crypto/errors.h"
#include "cli/lib/core/spaces/registry.h"
#include "crypto/minmax.h"

#define DEFAULT_INFO "{\"state\":\"passing\",\"weight\":1,\"tags\":[]}"

static struct space_bytes info_of(const char *info) {
    return space_bytes_from(info ? info : DEFAULT_INFO);
}

/* ---- registering ------------------------------------------------------------------------------------------------ */

struct lib_registration {
    struct shoal_op op;
    struct shoal_registration state;
};
static const struct lib_family registration_family = {.size = sizeof(struct lib_registration)};

struct shoal_op *shoal_service_register(struct shoal *s, const char *name, const char *address,
                                        const struct shoal_service_options *options) {
    struct shoal_service_options given;
    struct shoal_op *op = lib_begin(s, &registration_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "service: " LIB_BAD_OPTIONS);
    }

    const struct client_register_params params = {.name = name,
                                                  .address = address,
                                                  .info = info_of(given.info),
                                                  .ttl_ms = given.ttl_ms ? given.ttl_ms : SHOAL_TTL_DEFAULT_MS,
                                                  .record_revision = given.record_revision,
                                                  .lease = given.lease,
                                                  .known_lease = given.known_lease,
                                                  .persistent = given.persistent};
    return lib_renewing_started(op, client_service_register(s->core, NULL, &params));
}

static int take_state(struct shoal_op *op, void *ret_state) {
    struct lib_registration *r = (struct lib_registration *)op;
    struct client_registration now;
    TRY(client_service_state(op->core, &now));
    r->state = (struct shoal_registration){
        .lease = now.lease, .known_lease = now.known_lease, .published = now.published, .unreachable = now.unreachable};
    *(const struct shoal_registration **)ret_state = &r->state;
    return 0;
}

int shoal_service_state(struct shoal_op *op, const struct shoal_registration **ret_state) {
    return lib_wait(op, &registration_family, take_state, ret_state);
}

static int try_update(struct shoal_op *op, void *info) {
    client_service_update(op->core, *(const struct space_bytes *)info);
    return MIN(op->core->status, 0);
}

int shoal_service_update(struct shoal_op *op, const char *info) {
    struct space_bytes bytes = info_of(info);
    return lib_wait(op, &registration_family, try_update, &bytes);
}

static int try_leave(struct shoal_op *op, void *arg) {
    (void)arg;
    client_service_leave(op->core);
    return op->core->status;
}

int shoal_service_leave(struct shoal_op *op) {
    return lib_wait(op, &registration_family, try_leave, NULL);
}

struct shoal_op *shoal_service_deregister(struct shoal *s, const char *name, const char *address) {
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_service_deregister(s->core, NULL, name, address));
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

struct lib_instances {
    struct shoal_op op;
    struct shoal_instance instance;
};
static const struct lib_family instances_family = {.size = sizeof(struct lib_instances)};

struct shoal_op *shoal_service_list(struct shoal *s, const char *name) {
    struct shoal_op *op = lib_begin(s, &instances_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_service_list(s->core, NULL, name));
}

static int take_instance(struct shoal_op *op, void *ret_instance) {
    struct lib_instances *l = (struct lib_instances *)op;
    struct client_instance instance;
    TRY(client_service_next(op->core, &instance));
    TRY(lib_scratch_reset(op, instance.address.size + instance.info.size + 2));
    l->instance.address = lib_scratch_text(op, instance.address.bytes, instance.address.size);
    l->instance.info = lib_scratch_text(op, instance.info.bytes, instance.info.size);
    l->instance.lost = instance.lost;
    *(const struct shoal_instance **)ret_instance = &l->instance;
    return 0;
}

int shoal_service_next(struct shoal_op *op, const struct shoal_instance **ret_instance) {
    return lib_wait(op, &instances_family, take_instance, ret_instance);
}

static int take_staleness(struct shoal_op *op, void *ret_stale) {
    if (op->core->status == 0) {
        *(bool *)ret_stale = client_service_list_is_stale(op->core);
    }
    return op->core->status;
}

int shoal_service_is_stale(struct shoal_op *op, bool *ret_stale) {
    return lib_wait(op, &instances_family, take_staleness, ret_stale);
}

struct shoal_op *shoal_service_turn(struct shoal *s, const char *name) {
    char space[SPACE_NAME_MAX + 1];
    struct shoal_op *op = lib_begin(s, &lib_txn_family);
    (void)snprintf(space, sizeof(space), CLIENT_SERVICE_KNOWN_SPACES "%s", lib_or_empty(name));
    if (!op) {
        return NULL;
    }
    return lib_txn_started(op, space, client_service_turn(s->core, NULL, name));
}
