/* Spaces, from the asking side: transactions, reads, watches; and the time of leases, which the leader of their group
 * keeps. What a space is stands in node/wire/space.h.
 *
 * All calls on the loop. Callbacks are never made from inside the call that causes them. */
#ifndef SHOAL_SPACES_H
#define SHOAL_SPACES_H

#include "node/groups/idempotency.h"
#include "node/txns/txns.h"

struct spaces;

struct spaces_tuning {
    uint32_t page_rows; /* of a watch, read at once */
};

struct spaces_params {
    struct spaces_tuning tuning;
    struct clock *clock;
    struct timers *timers;
    struct groups *groups;
    struct txns *txns;
};

int spaces_new(const struct spaces_params *params, struct spaces **ret_spaces); /* ERR_NOMEM */
void spaces_free(struct spaces *s);                                             /* after the groups; NULL is fine */
void spaces_stop(struct spaces *s);

/* Of the groups. */
void spaces_applied(struct spaces *s, uint32_t group, const struct machine_effect *effects, size_t count);
void spaces_leader(struct spaces *s, uint32_t group, bool leading);
/* A QUERY_RENEW came to the leader. ERR_BUSY: whoever asks is to ask again, something has to be committed first. */
int spaces_renewed(struct spaces *s, uint32_t group, struct space_bytes leases);

/* status: of errors.h; the answer's own when there is one. Otherwise, of a transaction, ERR_UNAVAILABLE says that it
 * may have been done, or may yet be. */
typedef void spaces_cb(void *ctx, int status, const struct space_answer *answer, struct rows_reader *rows);

/* A transaction: its encoded steps come in any number of parts. once: see client.h; it overrides `key`. ERR_INVALID:
 * they are none, and nothing was begun. After that, after its callback, or after spaces_forget, the handle is gone;
 * what was begun goes on. */
struct space_call;
struct space_call *spaces_transact(struct spaces *s, struct space_text space, uint64_t once,
                                   const struct idempotency_key *key, spaces_cb *cb, void *ctx);
void spaces_add_steps(struct space_call *c, const uint8_t *bytes, size_t size);
int spaces_end_steps(struct space_call *c);
size_t spaces_steps_held(const struct space_call *c);
void spaces_forget(struct space_call *c);

/* As of when a read is. */
enum spaces_age {
    SPACES_NOW,  /* linearizable */
    SPACES_STALE /* as this node knows it; what lies elsewhere is read there, and linearizable */
};
/* A QUERY_SPACE: its kind is set here. */
void spaces_read(struct spaces *s, const struct query *q, enum spaces_age age, spaces_cb *cb, void *ctx);

/* Those behind `after` (NULL: from the first on), in the order of their digests; more: there are others.
 * Unless `current` is set, local replicas are read, and they may be behind. */
typedef void spaces_list_cb(void *ctx, int status, const struct space_entry *entries, uint32_t count, bool more);
void spaces_list(struct spaces *s, const struct digest *after, uint32_t limit, bool current, spaces_list_cb *done,
                 void *ctx);

/* How much it may hold; or, with nothing in it, that it is removed: ERR_PRECONDITION, there is something. */
typedef void spaces_set_cb(void *ctx, int status);
void spaces_set(struct spaces *s, struct space_text space, uint64_t bytes_max, bool removes, spaces_set_cb *cb,
                void *ctx);

/* Whether the lease is there still: 0 or ERR_EXPIRED. */
typedef void spaces_renew_cb(void *ctx, int status);
void spaces_renew(struct spaces *s, struct space_text space, uint64_t lease, spaces_renew_cb *cb, void *ctx);

/* What changes under some keys, from a revision on; each change once, in their order, and no revision split. Revision 0
 * asks for what is there first: answers that are `held` list it, and the last of them has no `more`. The same comes
 * when the changes since then are forgotten, or the space is another one: what was known before is to be dropped.
 *
 * The first answer of a listing has `since` 0. Every other one has there the revision of the answer before it. Revision
 * 1 is before all spaces, and asks for every change of the present incarnation.
 *
 * An answer without rows says that up to its revision there is nothing more; one with ERR_UNAVAILABLE, that the leader
 * cannot be reached. There always is an answer, with its `age_ms`. */
struct space_watch;
struct spaces_watch_params {
    struct space_text space;
    struct space_keys keys;
    uint64_t revision, incarnation; /* incarnation 0: whichever it is */
    spaces_cb *changed;
    void *ctx;
};
struct space_watch *spaces_watch(struct spaces *s, const struct spaces_watch_params *params);
void spaces_watch_hold(struct space_watch *w, bool held); /* a held watch reads and reports nothing */
void spaces_watch_end(struct space_watch *w);
uint32_t spaces_watchers(const struct spaces *s, const struct digest *space); /* at this node; NULL: of all spaces */

#endif
