/* A rival is a running node of another history. A suspension keeps this node from acknowledging writes. */
#ifndef SHOAL_RIVALS_INTERNAL_H
#define SHOAL_RIVALS_INTERNAL_H

#include "node/swarm/internal.h"
#include "node/swarm/rescue/rivals.h"

/* suspension.c: the stored marks of nodes */
void suspension_init(struct roster *r);
int suspension_load(struct txn *txn, struct roster *r);
void suspension_start(struct roster *r); /* r->swarm is known */
enum fork_mark suspension_mark_of(const struct roster *r, uint32_t node);
uint32_t suspension_find(const struct roster *r, enum fork_mark mark); /* a node with this mark, or 0 */
bool suspension_rests_on(const struct roster *r, uint32_t node); /* without it, members might accept writes again */
void suspension_set(struct roster *r, uint32_t node, enum fork_mark mark);
/* Calls `done` with status 0 and an empty message, once the present marks are durable. */
void suspension_await_durable(struct roster *r, roster_changed_cb *done, void *ctx);
bool suspension_has_yielded(const struct roster *r);        /* this side has, and a restart would not undo that */
enum fork_mark suspension_for_ping(const struct roster *r); /* the mark that peers should give this node */
void suspension_add_facts(const struct roster *r, struct facts *out);

/* rivals.c: the recent contacts with rivals */
void rivals_run(struct roster *r); /* periodically */
void rivals_serve(struct roster *r, struct peers_call *call, const uint8_t *body, size_t size);
/* A member reports that this node has been gone since the epoch `changed`. */
void rivals_take_notice(struct roster *r, uint32_t from, uint64_t changed);
bool rivals_await_choice(const struct roster *r); /* removal notices must not make this node leave */
bool rivals_include(const struct roster *r, uint32_t node);
/* The node is a member here, but runs without this node, and has not yielded. */
bool rivals_is_writer(const struct roster *r, uint32_t node);
void rivals_add_facts(const struct roster *r, struct facts *out);
void rivals_release(struct roster *r);

#endif
