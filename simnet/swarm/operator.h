/*
 * The simulated operator. It retries membership requests under faults until they are done: joins, drains and their
 * cancellation, removals of members whose disks are lost, and changes of the replica count.
 */
#ifndef SHOAL_OPERATOR_H
#define SHOAL_OPERATOR_H

#include "node/wire/client.h"
#include "simnet/swarm/swarm.h"
#include "simnet/world/user.h"

struct sim_operator;

struct operator_task { /* The pending tasks for one host. */
    struct sim_operator *sim_operator;
    uint32_t number;
    struct event again;
    bool requesting;
    enum user_kind requested; /* Kind of the last request. */
    uint32_t alone;           /* For a clone: consecutive checks at which it reached no peer. */
    uint32_t tries;
    uint32_t dismiss;   /* The member to remove, because this host lost its disk; or 0. */
    uint32_t returning; /* The member that has yet to learn the table of `epoch`, or 0. */
    uint64_t epoch;
    uint32_t waited; /* Attempts since it returned, or since its last ticket. */
    bool joins;
    bool is_clone; /* The host runs a clone, until it or the original exits. */
    bool requests; /* `action` is to be requested for this member. */
    enum client_action action;
    enum member_role role; /* For CLIENT_SET. */
    uint32_t replicas;     /* The replica count to request, or 0. */
};

struct sim_operator {
    struct swarm *swarm;
    struct operator_task *list; /* Indexed by host number - 1. */
};

void operator_init(struct sim_operator *e, struct swarm *w);
void operator_release(struct sim_operator *e);
/* Makes a host that is not a member join. */
void operator_join(struct sim_operator *e, uint32_t number);
/* Requests a drain or its cancellation, until there is a response. A refusal is not retried. */
void operator_request(struct sim_operator *e, uint32_t number, enum client_action action);
/* Requests a role in the same way. Returns false if the host is no member, or has another task. */
bool operator_role(struct sim_operator *e, uint32_t number, enum member_role role);
/* Requests a new replica count from another member, until one responds or none is running. */
void operator_replicas(struct sim_operator *e, uint32_t number, uint32_t replicas);
/* Wipes the host, which must be down. Its old identity is removed from the swarm, and it joins with a new one. */
void operator_replace(struct sim_operator *e, uint32_t number);
/* Starts a vacant host from the copy, as a clone of host `of`. Once either has exited, it joins with a new identity. */
void operator_clone(struct sim_operator *e, uint32_t number, uint32_t of, const struct sim_copy *copy);
/* The member has missed changes of the table. If it does not learn them by itself, it is restarted with a ticket. */
void operator_rejoin(struct sim_operator *e, uint32_t number);
/* Notes the table that the absent host must learn, because all others may be down when it returns. */
void operator_note_epoch(struct sim_operator *e, uint32_t number);
/* Returns whether the host is to join, and has not been admitted yet. */
bool operator_joining(const struct sim_operator *e, uint32_t number);
bool operator_done(const struct sim_operator *e);

#endif
