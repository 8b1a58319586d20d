/* Derives the health of a swarm, and the reasons for it, from the responses of one node alone. */
#ifndef SHOAL_VERDICT_H
#define SHOAL_VERDICT_H

#include "node/base/remedy.h"
#include "node/wire/client.h"

#define VERDICT_ELECTION_MS 5000 /* a shorter time without a leader counts as an election */
#define VERDICT_REASONS_MAX 55

/* A reason with the state VERDICT_OK is only informational. */
enum swarm_health { VERDICT_OK, VERDICT_DEGRADED, VERDICT_UNAVAILABLE };

struct verdict_reason {
    const char *name; /* a stable one-word identifier, for programs */
    enum swarm_health state;
    char problem[PHRASE_SIZE];
    struct remedy advice;     /* may point into the facts */
    char remedy[PHRASE_SIZE]; /* its sentence; "" if there is none */
};

struct swarm_verdict {
    enum swarm_health state; /* of the first reason */
    uint32_t count;
    struct verdict_reason reasons[VERDICT_REASONS_MAX]; /* the worst first */
};

/* The rows of a STATUS_REPLY lack the roles, which verdict_reach needs. */
void verdict_set_roles(struct client_member *members, size_t count, const struct facts *facts);
/* status: a STATUS_REPLY; members: all of its rows; facts: the rows of a STATUS_DETAILS_REPLY. */
void verdict_reach(const struct client_message *status, const struct client_member *members, size_t count,
                   const struct facts *facts, struct swarm_verdict *out);
const char *verdict_name(enum swarm_health state);

#endif
