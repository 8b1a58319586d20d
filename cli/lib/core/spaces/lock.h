/* Locks, semaphores, elections and barriers. Each is a wait queue: a space in which every client has a slot, which is a
 * key with a lease of its own. The first `limit` clients hold the lock. The revision that created a client's key is its
 * fencing token, so tokens only rise. The constructors copy their arguments, and return NULL if memory runs out. */
#ifndef SHOAL_CLIENT_LOCK_H
#define SHOAL_CLIENT_LOCK_H

#include "cli/lib/core/spaces/lease.h"

#define CLIENT_HOLDER_MAX 199 /* bytes */
#define CLIENT_LOCK_LIMIT_MAX 1000
#define CLIENT_GUARDS_MAX 64
#define CLIENT_TTL_MS 15000 /* the usual duration of a lease */

enum client_lock_kind { CLIENT_LOCK, CLIENT_SEMAPHORE, CLIENT_ELECTION, CLIENT_BARRIER, CLIENT_LOCK_KINDS };

struct client_lock_params {
    enum client_lock_kind kind;
    const char *name;
    const char *holder; /* shown in listings */
    uint64_t ttl_ms;
    uint64_t wait_ms;          /* then it fails with ERR_TIMEOUT; CLIENT_NEVER: no limit */
    uint64_t grace_ms;         /* it ends at most this long after that, even if no node responds; 0: no limit */
    uint32_t limit;            /* the holders of a semaphore, or the parties of a barrier */
    bool shared;               /* holds together with the shared clients before the first exclusive one */
    const char *const *guards; /* files that refuse lower tokens before the lock counts as held */
    uint32_t guard_count;
    uint64_t token; /* adopts this slot instead of joining; `ttl_ms` must be that of its lease */
};

/* Waits for the lock, and renews its lease until client_lock_unlock. It fails with ERR_EXPIRED when a held lock is no
 * longer certain. A waiter that loses its slot joins again. A barrier finishes when this party has passed, and fails
 * with ERR_UNSURE if that is unknown. Freeing the operation releases its slot in the background. */
struct client_op *client_lock(struct client *client, struct client_op *parent, const struct client_lock_params *params);
/* Returns 0 while the lock is held, CLIENT_PENDING before that and during the release, then CLIENT_DONE or the error.
 */
int client_lock_state(const struct client_op *op, struct client_lease *out);
/* Releases the slot. The operation then finishes, or fails with ERR_ABORTED if it was still waiting. */
void client_lock_unlock(struct client_op *op);
/* Finishes a held lock without releasing it, so that another client can adopt, renew or release it. */
void client_lock_disown(struct client_op *op);

/* These act on a slot of a CLIENT_LOCK by its token, and fail with ERR_EXPIRED if it is gone. */
struct client_op *client_lock_renew(struct client *client, struct client_op *parent, const char *name, uint64_t token);
struct client_op *client_lock_release(struct client *client, struct client_op *parent, const char *name,
                                      uint64_t token);

struct client_lock_entry {
    const char *name;
    struct space_text holder;
    uint64_t token;
    bool holds, shared;
};

/* Lists the holders and waiters in order. With a NULL name it lists those of all CLIENT_LOCKs, and removes the spaces
 * of unused ones. */
struct client_op *client_lock_list(struct client *client, struct client_op *parent, enum client_lock_kind kind,
                                   const char *name);
/* Returns 0, CLIENT_PENDING, CLIENT_DONE or an error. The entry is valid until the next call. */
int client_lock_list_next(struct client_op *op, struct client_lock_entry *out);

#endif
