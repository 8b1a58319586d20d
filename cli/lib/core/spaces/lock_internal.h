/* The layout of a wait queue, and the operations from which a lock is built. */
#ifndef SHOAL_CLIENT_LOCK_INTERNAL_H
#define SHOAL_CLIENT_LOCK_INTERNAL_H

#include "cli/lib/core/spaces/lock.h"
#include "cli/lib/core/spaces/spaces_internal.h"

/* The keys of the space, in their order. Clients of every release share them, so they cannot change. */
#define LOCK_LIMIT "limit"        /* the size of a semaphore or barrier */
#define LOCK_PASSED "line-passed" /* the last token that has passed a barrier */
#define LOCK_SLOTS "line/"        /* the prefix of the slots; a value is the mode, and then the holder */
#define LOCK_NONCES "mine/"       /* the prefix of a second key of the lease, by which a retry finds its slot */
#define LOCK_MODE_SHARED 's'
#define LOCK_MODE_EXCLUSIVE 'x'
#define LOCK_KEY_SIZE (sizeof(LOCK_SLOTS) + SEQUENTIAL_SUFFIX_SIZE)

#define LOCK_RESPONSE_MS 10000 /* the timeout of a request, even if the caller does not want to wait for the lock */

/* One client's slot in a wait queue. */
struct lock_slot {
    enum client_lock_kind kind;
    char space[CLIENT_SPACE_SIZE];
    uint64_t token; /* 0 before joining */
    uint32_t limit;
    bool shared;
    struct client_timeouts timeouts;
};

/* The result of reading a wait queue. */
struct lock_reading {
    bool granted;                  /* this client holds the lock, or has passed the barrier */
    uint64_t revision;             /* of the reading */
    char watch[SPACE_KEY_MAX + 1]; /* the key whose removal may grant it */
    char watch_end[LOCK_KEY_SIZE]; /* unless "", the end of a range of such keys */
};

/* The first member of the operations that produce one. They fail with ERR_EXPIRED if the slot is gone. */
struct lock_reader {
    struct client_op op;
    struct lock_slot slot;
    struct lock_reading reading;
};

/* ---- lock_slot.c ---- */

const char *lock_space_prefix(enum client_lock_kind kind);
const char *lock_slot_key(uint64_t token, char out[LOCK_KEY_SIZE]);
bool lock_slot_is_shared(const struct space_row *row);

struct lock_joined {
    uint64_t token;
    bool resumed; /* an earlier attempt with this nonce had created the slot, so the age of its lease is unknown */
    bool first;   /* the queue was empty */
};
struct client_op *lock_slot_join(struct client_op *parent, const struct lock_slot *slot, const char *holder,
                                 uint64_t nonce, uint64_t ttl_ms);
/* For a join that has succeeded. Returns false if the response is malformed. */
bool lock_slot_joined(const struct client_op *join, struct lock_joined *out);
struct client_op *lock_slot_scan(struct client_op *parent, const struct lock_slot *slot);
/* Retries until that time, and then fails. With 0 it makes one attempt. */
struct client_op *lock_slot_release(struct client *client, struct client_op *parent, const struct lock_slot *slot,
                                    uint64_t until_ms);
/* Takes over a join that was sent, and releases the slot that it creates in the background. */
void lock_slot_undo_join(struct client_op **join, const struct lock_slot *slot);

/* ---- barrier.c ---- */

/* Reads the barrier, and lets a complete group pass. */
struct client_op *barrier_try_to_pass(struct client_op *parent, const struct lock_slot *slot);
/* Leaves the barrier. The reading is `granted` if this party had been counted in a group that passed. */
struct client_op *barrier_withdraw(struct client_op *parent, const struct lock_slot *slot);

#endif
