/* The wait queue behind locks, semaphores, elections and barriers. It is a space in which each client has a slot: a key
 * with a lease of its own. The first `slots` clients hold the lock. The revision that created a client's key is its
 * fencing token, so tokens only rise. */
#ifndef SHOAL_LOCK_H
#define SHOAL_LOCK_H

#include <sys/types.h>

#include "cli/proc/process.h"
#include "cli/spaces.h"

#define LOCK_WHO_MAX 200
#define LOCK_SLOTS_MAX 1000
#define LOCK_OTHERS_MAX 16
#define LOCK_SPACES "lock/" /* the prefix of the spaces of locks */
/* The keys of the space, in their order. Clients of every release share them, so they cannot change. */
#define LOCK_LIMIT "limit"        /* the size of a semaphore or barrier */
#define LOCK_PASSED "line-passed" /* the last token that has passed a barrier */
#define LOCK_SLOTS "line/"        /* the prefix of the slots */
#define LOCK_KEY_SIZE (sizeof(LOCK_SLOTS) + LINE_UP_SIZE)

struct lock {
    struct local local;
    const char *command, *dir;
    const char *others[LOCK_OTHERS_MAX]; /* data directories of the failover nodes */
    uint32_t other_count;
    uint32_t node;     /* in use: 0 is `dir`, then come the others */
    uint32_t silences; /* timeouts since the last renewal */
    bool impatient;    /* the first request after a renewal has a short timeout, even without failover nodes */
    bool first;        /* the queue was empty when this client joined */
    char space[SPACE_NAME_MAX + 1];
    char who[LOCK_WHO_MAX]; /* shown in listings */
    uint64_t lasts_ms;      /* the duration of the lease */
    uint32_t slots;         /* simultaneous holders; 0 for a lease without a wait queue */
    bool shared;            /* holds together with the shared clients before the first exclusive one */
    bool is_barrier;        /* clients wait until `slots` of them are there, and then all pass */
    uint64_t token;         /* 0 before joining */
    uint64_t nonce;         /* identifies a retried join */
    uint64_t until_ms;      /* the lease is certain until this time of process_now_ms() */
    int interrupt_fd;       /* while it is readable, requests and waits return ERR_ABORTED */
    char error[LOCAL_ERROR_MAX];
};

/* Sets `who` to `as`, or if that is NULL, to the host name and `process` (0: this process). */
void lock_set_holder(struct lock *l, const char *as, pid_t process);

/* The functions below return 0 or an error, with its message in `error`. ERR_EXPIRED means that the slot is lost. After
 * other errors a retry may succeed. */

/* A retry after a lost response finds the slot of the first attempt. */
int lock_join(struct lock *l);
/* Also returns ERR_EXPIRED if another client has removed the slot's key. */
int lock_renew(struct lock *l);
/* The last client to leave a lock also removes its space. An election keeps its space, because a removal would reset
 * the watches that follow its leader. */
int lock_leave(struct lock *l);
/* Leaves a barrier, and reports whether this party was counted in a group that passed. It may be retried. */
int lock_withdraw(struct lock *l, bool *ret_passed);
/* Runs any other transaction in the same space. */
int lock_transact(struct lock *l, const struct space_step *steps, uint32_t count, struct space_answer *a,
                  struct rows_reader *rows);
/* Makes the file refuse lower tokens. Returns ERR_STALE if it has seen a higher one, which is never lowered. */
int lock_guard(struct lock *l, const char *name);
/* Whether a request that ended with `status` should be retried on the next node. *tries starts at 0. */
bool lock_tries_next(const struct lock *l, int status, uint32_t *tries);
void lock_close(struct lock *l);

/* A reading of the wait queue. */
struct lock_seen {
    bool granted;                   /* this client holds the lock, or has passed the barrier */
    uint64_t revision;              /* of the reading */
    char before[SPACE_KEY_MAX + 1]; /* the key to watch */
    char until[LOCK_KEY_SIZE];      /* unless "", the end of a range of keys to watch */
};
int lock_look(struct lock *l, struct lock_seen *ret_seen);
/* Waits until one of the watched clients has left. */
int lock_wait(struct lock *l, const struct lock_seen *seen);

/* ---- the same requests, for callers that send them themselves ---- */

#define LOCK_JOIN_STEPS 6
struct lock_joining {
    struct space_step steps[LOCK_JOIN_STEPS];
    char value[LOCK_WHO_MAX + 2], mine[32];
};
void lock_joining_init(struct lock_joining *j, const char *who, bool shared, uint64_t nonce, uint64_t lasts_ms);
/* Reads the response to those steps. */
bool lock_was_empty(struct rows_reader *rows);
/* Selects the slot with this token and all before it. The result points into `last`. */
struct space_keys lock_keys_up_to(uint64_t token, char last[LOCK_KEY_SIZE]);

#endif
