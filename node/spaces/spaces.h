/* Serves requests for spaces: transactions, reads, watches and lease renewals. Also times the leases of the groups that
 * this node leads. node/wire/space.h defines a space.
 *
 * All functions run on the loop thread. A callback never runs from inside the call that causes it. */
#ifndef SHOAL_SPACES_H
#define SHOAL_SPACES_H

#include "node/groups/requests/idempotency.h"
#include "node/txns/txns.h"

struct spaces;

struct spaces_tuning {
    uint32_t page_rows; /* Rows that a watch reads with one query. */
};

struct spaces_params {
    struct spaces_tuning tuning;
    struct clock *clock;
    struct timers *timers;
    struct groups *groups;
    struct txns *txns;
};

int spaces_new(const struct spaces_params *params, struct spaces **ret_spaces); /* ERR_NOMEM */
void spaces_free(struct spaces *s); /* Call after groups_free. Accepts NULL. */
void spaces_stop(struct spaces *s);

/* Handlers for the groups' hooks. */
void spaces_applied(struct spaces *s, uint32_t group, const struct machine_effect *effects, size_t count);
void spaces_leader(struct spaces *s, uint32_t group, bool leading);
void spaces_removed(struct spaces *s, uint32_t group);
void spaces_respond(struct spaces *s, const struct groups_response *response);
/* Handles a QUERY_RENEW on the leader. ERR_BUSY means that the sender must retry, because the leases are still being
 * loaded or a command must commit first. */
int spaces_renewed(struct spaces *s, uint32_t group, struct space_bytes leases);

/* `status` is the response's own status, or an error if there is no response. For a transaction, ERR_UNAVAILABLE means
 * that it may have been applied, or may yet be. */
typedef void spaces_cb(void *ctx, int status, const struct space_response *response, struct rows_reader *rows);

/* Runs a transaction. Pass its encoded steps to spaces_add_steps in any number of pieces, and then call
 * spaces_end_steps, which returns ERR_INVALID if they are malformed. `once` is described in client.h, and overrides
 * `key`.
 *
 * The handle is invalid after that error, after the callback, and after spaces_forget. A transaction that was already
 * proposed continues. */
struct space_call;
struct space_call *spaces_transact(struct spaces *s, struct space_text space, bool large, uint64_t once,
                                   const struct idempotency_key *key, spaces_cb *cb, void *ctx);
void spaces_add_steps(struct space_call *c, const uint8_t *bytes, size_t size);
int spaces_end_steps(struct space_call *c);
bool spaces_steps_write(const struct space_call *c); /* The steps so far are valid, and one may change the space. */
size_t spaces_steps_held(const struct space_call *c);
void spaces_forget(struct space_call *c);

/* The consistency of a read. */
enum spaces_age {
    SPACES_NOW,  /* Linearizable. */
    SPACES_STALE /* From the local replica. Without one, or if it has no later changes, the read is linearizable. */
};
/* Runs a query whose response is a struct space_response. */
void spaces_read(struct spaces *s, const struct query *query, enum spaces_age age, spaces_cb *cb, void *ctx);

/* Lists the spaces after `after`, or from the first if that is NULL, in the order of their digests. `more` means that
 * others may follow. Unless `current` is set, local replicas are read, and they may be behind. */
typedef void spaces_list_cb(void *ctx, int status, const struct space_entry *entries, uint32_t count, bool more);
void spaces_list(struct spaces *s, const struct digest *after, uint32_t limit, bool current, bool skips_corrupt,
                 spaces_list_cb *done, void *ctx);

/* Reads one space linearizably. The status is ERR_NOT_FOUND if it does not exist. */
void spaces_stat(struct spaces *s, struct space_text space, spaces_list_cb *done, void *ctx);

/* Changes a space's settings, or removes the space. A removal fails with ERR_PRECONDITION if keys or leases remain. */
typedef void spaces_set_cb(void *ctx, int status);
void spaces_set(struct spaces *s, const struct space_set *set, spaces_set_cb *cb, void *ctx);
/* Drops the changes up to a revision above 0. It fails with ERR_STALE if they have been dropped, ERR_INVALID if the
 * space has not reached the revision, or ERR_NOT_FOUND. */
void spaces_compact(struct spaces *s, struct space_text space, uint64_t revision, const struct idempotency_key *key,
                    spaces_set_cb *cb, void *ctx);
/* Makes the later revisions of the space, and of the others in its arc, exceed 2^40. It does not create the space. */
void spaces_raise(struct spaces *s, struct space_text space, spaces_set_cb *cb, void *ctx);
/* Returns the highest term of the space's group that this node knows, or 0. */
uint64_t spaces_term(const struct spaces *s, struct space_text space);

/* Renews a lease. `status` is 0, ERR_EXPIRED if the lease no longer exists, or the query's error. */
typedef void spaces_renew_cb(void *ctx, int status);
void spaces_renew(struct spaces *s, struct space_text space, uint64_t lease, spaces_renew_cb *cb, void *ctx);
void spaces_renew_lease(struct spaces *s, const struct lease_name *name, spaces_renew_cb *cb, void *ctx);

/* A watch delivers the changes to some keys after a revision: each change once, in order, and in whole revisions.
 *
 * Revision 0 starts with a listing of the current keys. Its responses have `held` set, and all but the last have
 * `more`. The watch also sends a listing when the history that it needs was trimmed, or the space has a new
 * incarnation; the client must then drop its earlier state. Revision 1 precedes all spaces, and requests every change
 * of the current incarnation.
 *
 * The first response of a listing has `since` 0. In every other response, `since` is the revision of the previous one.
 * A response without rows confirms that there are no changes up to its revision, and one with ERR_UNAVAILABLE reports
 * that the leader is unreachable. The callback always gets a response, with its `age_ms`. */
struct space_watch;
struct spaces_watch_params {
    struct space_text space;
    struct space_keys keys;
    uint64_t revision, incarnation; /* Incarnation 0 accepts any. */
    spaces_cb *changed;
    void *ctx;
};
struct space_watch *spaces_watch(struct spaces *s, const struct spaces_watch_params *params);
void spaces_watch_hold(struct space_watch *w, bool held); /* A held watch reads and reports nothing. */
void spaces_watch_end(struct space_watch *w);
/* Counts the local watches of a space, or of all spaces if `space` is NULL. */
uint32_t spaces_watchers(const struct spaces *s, const struct digest *space);

#endif
