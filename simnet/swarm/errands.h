/* What has to be asked of the swarm about its members, again and again until it is done, whatever breaks meanwhile:
 * that a host may join, that a member drains or stays after all, that one whose disk is lost is dismissed. */
#ifndef SHOAL_ERRANDS_H
#define SHOAL_ERRANDS_H

#include "node/wire/client.h"
#include "simnet/swarm/swarm.h"
#include "simnet/world/user.h"

struct errands;

struct errand { /* of one host */
    struct errands *errands;
    uint32_t number;
    struct event again;
    bool asking;
    enum user_kind asked; /* last */
    uint32_t alone;       /* of a copy: it was so often found to hear nobody, without a break */
    uint32_t tries;
    uint32_t dismiss;   /* the member that this host was before its disk was lost; 0: none */
    uint32_t returning; /* the member that has yet to learn the table of this epoch; 0: none */
    uint64_t epoch;
    uint32_t waited; /* attempts since it returned, or since its last ticket */
    bool joins;
    bool twin; /* the host runs a copy of another's directory, until one of the two gives way */
    bool asks; /* for the action, as a member */
    enum client_action action;
    uint32_t replicas; /* the count to request; 0: none */
};

struct errands {
    struct swarm *swarm;
    struct errand *list; /* by number - 1 */
};

void errands_init(struct errands *e, struct swarm *w);
void errands_release(struct errands *e);
/* The host, which is no member, is to be one. */
void errands_join(struct errands *e, uint32_t number);
/* The member is to drain, or to stay. Asked once: a refusal is an answer. */
void errands_ask(struct errands *e, uint32_t number, enum client_action action);
/* Some other member is asked to change the replica count, until one responds or none is running. */
void errands_replicas(struct errands *e, uint32_t number, uint32_t replicas);
/* The host loses its disk: what it was is dismissed, and it joins as somebody else. It must be down. */
void errands_replace(struct errands *e, uint32_t number);
/* The host, which is nobody's, starts with the copy of another's directory. One of them gives way; then the host joins
 * as somebody else. */
void errands_twin(struct errands *e, uint32_t number, uint32_t of, const struct sim_copy *copy);
/* The member has missed changes of the table. If it does not learn them by itself, it is restarted with a ticket. */
void errands_rejoin(struct errands *e, uint32_t number);
/* The host is to be a member and is none yet. */
bool errands_joining(const struct errands *e, uint32_t number);
bool errands_done(const struct errands *e);

#endif
