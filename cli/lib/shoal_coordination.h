/* libshoal: locks, elections, barriers, queues and services. Include shoal.h, which has the conventions. */
#ifndef LIBSHOAL_COORDINATION_H
#define LIBSHOAL_COORDINATION_H

#include "shoal_spaces.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Locks, semaphores, elections and barriers serve their clients in the order of arrival. Each client has a lease, which
 * the library renews, on another node if necessary. They use the spaces lock/NAME, semaphore/NAME, elect/NAME and
 * barrier/NAME, and interoperate with the commands of the same names.
 *
 *     struct shoal_op *lock = shoal_lock(s, "backup", SHOAL_FOREVER, NULL);
 *     if (shoal_lease_state(lock, &lease) == 0) {
 *         ... work until lease->expires_at_ms at the latest, and pass lease->id as the fencing token ...
 *         rc = shoal_unlock(lock);
 *     }
 *     shoal_op_free(lock);
 *
 * A wait that lasts longer than `wait_ms` fails with SHOAL_ERR_TIMEOUT. A held lock fails with SHOAL_ERR_EXPIRED as
 * soon as it is no longer certain, so shoal_wait and shoal_op_notify report its loss. Freeing the operation releases
 * the lock without waiting for the response.
 *
 * If the node is slow or does not respond, a wait for a lock or a value ends `grace_ms` after `wait_ms`, with a
 * transient error. The default is SHOAL_GRACE_MS, or SHOAL_FOREVER if `wait_ms` is 0, which makes one whole attempt. */
#define SHOAL_GRACE_MS 800
#define SHOAL_HOLDER_MAX 199 /* bytes */
#define SHOAL_LIMIT_MAX 1000 /* holders of a semaphore, or parties of a barrier */
#define SHOAL_GUARDS_MAX 64
#define SHOAL_TTL_DEFAULT_MS 15000

struct shoal_lock_options {
    size_t size;
    uint64_t ttl_ms;           /* after this long without a renewal, the next client gets the lock */
    const char *holder;        /* shown in listings; the default is the host name and the process ID */
    bool shared;               /* lock: hold it together with other shared holders */
    const char *const *guards; /* lock: first make these files refuse writes with a lower token, or without one */
    size_t guard_count;
    uint64_t token; /* take over the disowned lock with this token; `ttl_ms` must be the same as before */
    uint64_t grace_ms;
};
struct shoal_op *shoal_lock(struct shoal *s, const char *name, uint64_t wait_ms, const struct shoal_lock_options *o);
/* All clients must give the same limit; another one is SHOAL_ERR_PRECONDITION. */
struct shoal_op *shoal_semaphore(struct shoal *s, const char *name, uint32_t limit, uint64_t wait_ms,
                                 const struct shoal_lock_options *o);
/* The holder is the leader. Others can follow it with shoal_lock_list, and with a watch on its space. */
struct shoal_op *shoal_elect(struct shoal *s, const char *name, uint64_t wait_ms, const struct shoal_lock_options *o);
/* Succeeds (shoal_wait) when `parties` clients have arrived. After SHOAL_ERR_TIMEOUT or a cancellation this party was
 * not counted, and after SHOAL_ERR_UNSURE that is unknown. */
struct shoal_op *shoal_barrier(struct shoal *s, const char *name, uint32_t parties, uint64_t wait_ms,
                               const struct shoal_lock_options *o);
/* Releases any of these, and waits for the result: 0, or SHOAL_ERR_EXPIRED if it had been lost. It cancels one that is
 * still waiting, with SHOAL_ERR_ABORTED; a barrier that has passed meanwhile gives 0. It abandons a job. */
int shoal_unlock(struct shoal_op *op);
/* Stops renewing a held lock, but does not release it. Any process can then use its token in the next two functions or
 * in the options. Both fail with SHOAL_ERR_EXPIRED if the lock was lost. */
int shoal_disown(struct shoal_op *op);
struct shoal_op *shoal_lock_renew(struct shoal *s, const char *name, uint64_t token);
struct shoal_op *shoal_lock_release(struct shoal *s, const char *name, uint64_t token);

enum shoal_lock_kind { SHOAL_KIND_LOCK, SHOAL_KIND_SEMAPHORE, SHOAL_KIND_ELECTION, SHOAL_KIND_BARRIER };
struct shoal_lock_entry {
    const char *name, *holder;
    size_t holder_size;
    uint64_t token;
    bool holds, shared;
};
/* Lists holders and waiters in order. For SHOAL_KIND_LOCK, a NULL name lists those of all locks. */
struct shoal_op *shoal_lock_list(struct shoal *s, int kind, const char *name);
int shoal_lock_next(struct shoal_op *op, const struct shoal_lock_entry **ret_entry);

/* A queue, in the space queue/NAME, delivers values first in, first out. A job is a value that one worker has claimed.
 * It is delivered again unless the worker reports it as done, and moves to the failed list after too many tries. */
struct shoal_queue_options {
    size_t size;
    uint64_t ttl_ms;         /* take: after this long without a renewal, the value is delivered again */
    const char *holder;      /* take: as for a lock */
    uint64_t tries;          /* take: the default is 5 */
    uint64_t retry_delay_ms; /* take: after a failure, the value is not delivered for this long; at most 24 hours */
    bool by_receipt;         /* take: do not renew the claim; any process can end it with shoal_queue_settle */
    bool failed;             /* pop, list: use the failed list */
    uint8_t padding[6];
    uint64_t grace_ms; /* pop, take: as for a lock */
};
struct shoal_queue_job {
    const char *space, *key; /* putting the value there undoes a pop */
    const char *value;       /* also terminated */
    size_t value_size;
    uint64_t receipt, tries; /* 0 after a pop; `tries` includes this one */
};
enum shoal_outcome {
    SHOAL_QUEUE_DONE,     /* removes the value */
    SHOAL_QUEUE_FAILED,   /* returns it, but first waits for the retry delay, or for 1 second if that is 2 or more */
    SHOAL_QUEUE_ABANDONED /* returns it without that wait, which keeps a broken worker from failing a whole queue */
};
/* shoal_txn_result has the revision of a push, and shoal_key_next the values of a list. `id` may be NULL. */
struct shoal_op *shoal_queue_push(struct shoal *s, const char *name, const void *value, size_t size, const char *id);
struct shoal_op *shoal_queue_list(struct shoal *s, const char *name, const struct shoal_queue_options *o);
/* The first removes a value, and the second claims one. Both fail with SHOAL_ERR_NOT_FOUND after `wait_ms`. If the
 * operation is freed before any call with it has returned 0, the library returns the value to its place, without
 * using a try. That needs the handle to stay open until the node has responded. */
struct shoal_op *shoal_queue_pop(struct shoal *s, const char *name, uint64_t wait_ms,
                                 const struct shoal_queue_options *o);
struct shoal_op *shoal_queue_take(struct shoal *s, const char *name, uint64_t wait_ms,
                                  const struct shoal_queue_options *o);
/* Waits for the value, which stays valid until the operation is freed. */
int shoal_queue_job(struct shoal_op *op, const struct shoal_queue_job **ret_job);
/* Ends a job, and waits for the result. SHOAL_ERR_EXPIRED: the claim was lost, so another worker may have the value. */
int shoal_queue_finish(struct shoal_op *op, int outcome);
struct shoal_op *shoal_queue_settle(struct shoal *s, const char *name, uint64_t receipt, int outcome,
                                    uint64_t retry_delay_ms);

/* A service, in the space service/NAME, is a list of instances. Each has an address HOST:PORT and `info`, a JSON object
 * that the library does not interpret. 'shoal service' expects {"state":"passing","weight":1,"tags":[]}, which is the
 * default, or the state "critical". A watch on the space follows the list. */
#define SHOAL_SERVICE_RECORDS "service-registry" /* the space of durable records; the keys are "NAME ADDRESS" */
struct shoal_service_options {
    size_t size;
    const char *info;
    uint64_t ttl_ms;             /* after this long without a renewal, the instance is lost */
    bool persistent;             /* retry even if the first attempt fails */
    uint64_t record_revision;    /* end when the instance's record no longer has this revision */
    uint64_t lease, known_lease; /* take over the registration of a freed operation, with the same `info` */
};
struct shoal_registration {
    uint64_t lease, known_lease;
    bool published;   /* the list has the latest `info` */
    bool unreachable; /* the latest request found no node */
};
/* Keeps the instance in the list, and lists it again after an outage. It fails with SHOAL_ERR_NOT_FOUND when another
 * client deregisters or replaces the instance. If the operation is freed before shoal_service_leave, it becomes lost.
 */
struct shoal_op *shoal_service_register(struct shoal *s, const char *name, const char *address,
                                        const struct shoal_service_options *o);
/* Waits until the instance has first been listed, and returns the current state. */
int shoal_service_state(struct shoal_op *op, const struct shoal_registration **ret_state);
int shoal_service_update(struct shoal_op *op, const char *info);
/* Removes the instance, and waits for the result. */
int shoal_service_leave(struct shoal_op *op);
/* Removes an instance of any client, and its record. */
struct shoal_op *shoal_service_deregister(struct shoal *s, const char *name, const char *address);

struct shoal_instance {
    const char *address, *info;
    bool lost; /* its lease has expired within the last 10 minutes */
};
/* Without a quorum for 2 seconds, the list comes from the node's own replica; shoal_service_is_stale then says so. */
struct shoal_op *shoal_service_list(struct shoal *s, const char *name);
int shoal_service_next(struct shoal_op *op, const struct shoal_instance **ret_instance);
int shoal_service_is_stale(struct shoal_op *op, bool *ret_stale);
/* Advances a counter that all clients of the service share, for round-robin. shoal_key_next returns it in decimal. */
struct shoal_op *shoal_service_turn(struct shoal *s, const char *name);

#ifdef __cplusplus
}
#endif

#endif
