/* How a swarm does, in one word, and why: judged by what a node answered, and by nothing else. */
#ifndef SHOAL_VERDICT_H
#define SHOAL_VERDICT_H

#include "node/wire/client.h"

#define VERDICT_ELECTION_MS 5000 /* less long without a leader is an election */
#define VERDICT_TEXT_MAX 384
#define VERDICT_REASONS_MAX 32

/* Of a reason, VERDICT_OK says that it is worth knowing, and no more. */
enum swarm_health { VERDICT_OK, VERDICT_DEGRADED, VERDICT_UNAVAILABLE };

struct verdict_reason {
    const char *name; /* for programs: one word, which stays */
    enum swarm_health state;
    char what[VERDICT_TEXT_MAX];
    char remedy[VERDICT_TEXT_MAX]; /* "": there is nothing to say */
};

struct swarm_verdict {
    enum swarm_health state; /* of the first reason */
    uint32_t count;
    struct verdict_reason reasons[VERDICT_REASONS_MAX]; /* the worst first */
};

/* status: a STATUS_REPLY; members: all of its rows; facts: the rows of a STATUS_DETAILS_REPLY. */
void verdict_reach(const struct client_message *status, const struct client_member *members, size_t count,
                   const struct facts *facts, struct swarm_verdict *out);
const char *verdict_name(enum swarm_health state);

#endif
