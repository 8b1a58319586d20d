/* Locks, semaphores, elections and barriers. */
#include <stdio.h>
#include <unistd.h>

#include "cli/lib/spaces_internal.h"
#include "crypto/errors.h"

_Static_assert(SHOAL_HOLDER_MAX == CLIENT_HOLDER_MAX && SHOAL_LIMIT_MAX == CLIENT_LOCK_LIMIT_MAX &&
                   SHOAL_GUARDS_MAX == CLIENT_GUARDS_MAX && SHOAL_TTL_DEFAULT_MS == CLIENT_TTL_MS &&
                   (int)SHOAL_KIND_BARRIER == CLIENT_BARRIER,
               "the public limits and kinds are those of the core");

uint64_t lib_grace_ms(uint64_t given_ms, uint64_t wait_ms) {
    if (given_ms == 0 && wait_ms > 0) {
        return SHOAL_GRACE_MS;
    }
    return given_ms;
}

const char *lib_holder_name(const char *given, char out[CLIENT_HOLDER_MAX + 1]) {
    char host[CLIENT_HOLDER_MAX / 2] = "";
    (void)gethostname(host, sizeof(host) - 1);
    (void)snprintf(out, CLIENT_HOLDER_MAX + 1, "%s, process %ld", host, (long)getpid());
    return given ? given : out;
}

static const struct lib_holder_type lock_type = {
    .state = client_lock_state, .unlock = client_lock_unlock, .disown = client_lock_disown};

static bool has_valid_guards(const struct shoal_lock_options *options) {
    if (options->guard_count > SHOAL_GUARDS_MAX) {
        return false;
    }
    for (size_t i = 0; i < options->guard_count; i++) {
        if (!options->guards || !options->guards[i]) {
            return false;
        }
    }
    return true;
}

static struct shoal_op *join(struct shoal *s, struct client_lock_params params,
                             const struct shoal_lock_options *options) {
    struct shoal_lock_options given;
    char holder[CLIENT_HOLDER_MAX + 1];
    struct shoal_op *op = lib_begin(s, &lib_holder_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "lock: " LIB_BAD_OPTIONS);
    }
    if (!has_valid_guards(&given)) {
        return lib_refuse(op, ERR_INVALID, "lock: `guards` takes at most %d names, and no NULL", SHOAL_GUARDS_MAX);
    }

    params.holder = lib_holder_name(given.holder, holder);
    params.ttl_ms = given.ttl_ms ? given.ttl_ms : SHOAL_TTL_DEFAULT_MS;
    params.grace_ms = lib_grace_ms(given.grace_ms, params.wait_ms);
    params.shared = given.shared;
    params.guards = given.guards;
    params.guard_count = (uint32_t)given.guard_count;
    params.token = given.token;
    ((struct lib_holder *)op)->type = &lock_type;
    return lib_renewing_started(op, client_lock(s->core, NULL, &params));
}

struct shoal_op *shoal_lock(struct shoal *s, const char *name, uint64_t wait_ms, const struct shoal_lock_options *o) {
    return join(s, (struct client_lock_params){.kind = CLIENT_LOCK, .name = name, .wait_ms = wait_ms}, o);
}

struct shoal_op *shoal_semaphore(struct shoal *s, const char *name, uint32_t limit, uint64_t wait_ms,
                                 const struct shoal_lock_options *o) {
    return join(
        s, (struct client_lock_params){.kind = CLIENT_SEMAPHORE, .name = name, .limit = limit, .wait_ms = wait_ms}, o);
}

struct shoal_op *shoal_elect(struct shoal *s, const char *name, uint64_t wait_ms, const struct shoal_lock_options *o) {
    return join(s, (struct client_lock_params){.kind = CLIENT_ELECTION, .name = name, .wait_ms = wait_ms}, o);
}

struct shoal_op *shoal_barrier(struct shoal *s, const char *name, uint32_t parties, uint64_t wait_ms,
                               const struct shoal_lock_options *o) {
    return join(
        s, (struct client_lock_params){.kind = CLIENT_BARRIER, .name = name, .limit = parties, .wait_ms = wait_ms}, o);
}

static int try_unlock(struct shoal_op *op, void *arg) {
    const struct lib_holder_type *type = ((struct lib_holder *)op)->type;
    (void)arg;
    if (!type->unlock) {
        return lib_fail(op, ERR_INVALID, "the operation is no lock or job; free it instead");
    }
    type->unlock(op->core);
    return op->core->status;
}

int shoal_unlock(struct shoal_op *op) {
    return lib_wait(op, &lib_holder_family, try_unlock, NULL);
}

static int try_disown(struct shoal_op *op, void *arg) {
    const struct lib_holder_type *type = ((struct lib_holder *)op)->type;
    (void)arg;
    if (type->disown) {
        type->disown(op->core);
    }
    if (op->core->status == CLIENT_PENDING) {
        return lib_fail(op, ERR_INVALID, "the operation is no held lock");
    }
    return op->core->status;
}

int shoal_disown(struct shoal_op *op) {
    return lib_wait(op, &lib_holder_family, try_disown, NULL);
}

struct shoal_op *shoal_lock_renew(struct shoal *s, const char *name, uint64_t token) {
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_lock_renew(s->core, NULL, name, token));
}

struct shoal_op *shoal_lock_release(struct shoal *s, const char *name, uint64_t token) {
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_lock_release(s->core, NULL, name, token));
}

/* ---- listing ---------------------------------------------------------------------------------------------------- */

struct lib_lock_list {
    struct shoal_op op;
    struct shoal_lock_entry entry;
};
static const struct lib_family lock_list_family = {.size = sizeof(struct lib_lock_list)};

struct shoal_op *shoal_lock_list(struct shoal *s, int kind, const char *name) {
    struct shoal_op *op = lib_begin(s, &lock_list_family);
    if (!op) {
        return NULL;
    }
    if (kind < 0 || kind >= CLIENT_LOCK_KINDS) {
        return lib_refuse(op, ERR_INVALID, "lock ls: %d is no enum shoal_lock_kind", kind);
    }
    return lib_started(op, client_lock_list(s->core, NULL, (enum client_lock_kind)kind, name));
}

static int take_entry(struct shoal_op *op, void *ret_entry) {
    struct lib_lock_list *l = (struct lib_lock_list *)op;
    struct client_lock_entry entry;
    TRY(client_lock_list_next(op->core, &entry));
    TRY(lib_scratch_reset(op, entry.holder.size + 1));
    const char *holder = lib_scratch_text(op, entry.holder.bytes, entry.holder.size);
    l->entry = (struct shoal_lock_entry){.name = entry.name,
                                         .holder = holder,
                                         .holder_size = entry.holder.size,
                                         .token = entry.token,
                                         .holds = entry.holds,
                                         .shared = entry.shared};
    *(const struct shoal_lock_entry **)ret_entry = &l->entry;
    return 0;
}

int shoal_lock_next(struct shoal_op *op, const struct shoal_lock_entry **ret_entry) {
    return lib_wait(op, &lock_list_family, take_entry, ret_entry);
}
