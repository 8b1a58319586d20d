/* Definitions that the files of node/spaces share. */
#ifndef SHOAL_SPACES_INTERNAL_H
#define SHOAL_SPACES_INTERNAL_H

#include <bsd/sys/queue.h>
#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* Out of memory. */
#include <uthash.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/spaces/spaces.h"

#define SPACES_TIMEOUT_MS 20000 /* Timeout of one command or query. */
#define SPACES_ORIGIN 1         /* A revision older than any space. */

struct spaces {
    struct spaces_params params;
    bool stopped;
    TAILQ_HEAD(, space_call) calls;
    TAILQ_HEAD(, space_list) lists;
    struct watched *watched; /* Hashed by the space's digest. */
    uint32_t watch_count;
    TAILQ_HEAD(, renewal_round) rounds; /* Rounds that still collect renewals come first. */
    struct leases *leases;
    struct held_space *held; /* Hashed by the space's digest. */
    uint32_t held_count;     /* Queries in all of them. */
};

uint32_t spaces_group(const struct spaces *s, struct space_text space, struct digest *ret_id);
/* Whether a local replica is intact and has replayed its log. */
bool spaces_here(const struct spaces *s, uint32_t group);
void space_calls_release(struct spaces *s);

void space_lists_release(struct spaces *s);

void space_renewals_release(struct spaces *s);

/* watch.c */
void space_changed(struct spaces *s, const struct digest *space);
void space_watches_release(struct spaces *s);

/* held.c */
void space_hold_or_reply(struct spaces *s, const struct groups_response *response);
/* Returns false if only the leader can serve this query for changes. */
bool space_hold_locally(struct spaces *s, uint32_t group, const struct query *query, groups_cb *cb, void *ctx);
void space_held_changed(struct spaces *s, const struct digest *space);
void space_held_redirect(struct spaces *s, uint32_t group); /* This node no longer leads the group. */
void space_held_release(struct spaces *s);

/* leases.c */
int leases_new(struct spaces *s); /* ERR_NOMEM */
void leases_free(struct spaces *s);
void leases_applied(struct spaces *s, uint32_t group, const struct machine_effect *effect);
void leases_reply_time_left(struct spaces *s, const struct groups_response *response);
void leases_leader(struct spaces *s, uint32_t group, bool leading);

#endif
