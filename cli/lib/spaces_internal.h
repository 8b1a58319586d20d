/* Helpers that the wrappers of spaces share with those of the coordination recipes. */
#ifndef SHOAL_LIB_SPACES_INTERNAL_H
#define SHOAL_LIB_SPACES_INTERNAL_H

#include "cli/lib/internal.h"
#include "cli/lib/core/spaces/lock.h"

/* ---- key_rows.c ---- */

/* `end` may be NULL. A NULL key is empty. */
struct space_keys lib_selection(const char *key, bool prefix, const char *end);
/* Copies the row into the operation's scratch space. ERR_NOMEM. */
int lib_key_of(struct shoal_op *op, const struct space_row *row, struct shoal_key *out);
/* The same for a change, with the state that it replaces. */
int lib_change_of(struct shoal_op *op, const struct space_row *row, const struct space_row *previous,
                  struct shoal_key *out, struct shoal_key *ret_previous);

/* ---- keys.c ---- */

/* Operations whose core is client_keys. */
extern const struct lib_family lib_keys_family;

/* ---- txn.c ---- */

extern const struct lib_family lib_txn_family;
/* As lib_started, for an operation of that family whose core is client_txn. */
struct shoal_op *lib_txn_started(struct shoal_op *op, const char *space, struct client_op *txn);
lib_attempt lib_txn_take_key;

/* ---- leases.c ---- */

struct lib_holder_type {
    /* Returns 0, CLIENT_PENDING, CLIENT_DONE or an error. */
    int (*state)(const struct client_op *core, struct client_lease *out);
    void (*unlock)(struct client_op *core); /* optional, as is the next; both may be called again */
    void (*disown)(struct client_op *core);
    void (*undo)(struct client_op *core); /* optional: the operation is freed, and has never reported a success */
};

/* An operation that shoal_lease_state accepts: a keep-alive, a lock or a job. */
struct lib_holder {
    struct shoal_op op;
    const struct lib_holder_type *type;
    struct shoal_lease lease;
    struct shoal_queue_job job;
    bool settles; /* shoal_queue_finish was called */
};
extern const struct lib_family lib_holder_family;
/* As lib_started. It also makes sure that the core runs in the background. */
struct shoal_op *lib_renewing_started(struct shoal_op *op, struct client_op *core);

/* ---- locks.c ---- */

/* The core's `grace_ms`. A wait of 0 has no default, because one attempt on a distant node can take longer. */
uint64_t lib_grace_ms(uint64_t given_ms, uint64_t wait_ms);
/* Returns `given`, or if that is NULL, the host name and process ID in `out`. */
const char *lib_holder_name(const char *given, char out[CLIENT_HOLDER_MAX + 1]);

#endif
