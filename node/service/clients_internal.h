/* The budgets that all clients share. They decide which request bodies are read, and how many bytes at a time. */
#ifndef SHOAL_CLIENTS_INTERNAL_H
#define SHOAL_CLIENTS_INTERNAL_H

#include "node/service/service.h"

struct clients {
    const struct service_params *node;
    struct intake intake;
    struct timer timer;    /* calls intake_tick() while any body is being received */
    struct usage usage;    /* of all connections */
    size_t unused_credit;  /* granted to multiplexed requests beyond their initial credit */
    size_t small_extra;    /* reserved for small files that take no turn (credit.c) */
    uint32_t shared_slots; /* that have pages */
    LIST_HEAD(, connection) connections;
    uint64_t last_serial; /* of a connection */
};

/* service.c: ends the request of a channel whose body has stalled for too long. */
void channel_give_up(struct channel *channel);

void clients_init(struct clients *c, const struct service_params *node);
void clients_release(struct clients *c);
void clients_enter(struct channel *channel); /* its request body begins */
void clients_leave(struct channel *channel); /* its body has ended or was abandoned; safe if it has none */
void clients_received(struct channel *channel, size_t held); /* it has sent data, and `held` bytes are buffered */
void clients_pause(struct channel *channel, bool is_paused); /* its operation stops or resumes accepting data */
void clients_serve(struct clients *c);                       /* gives turns to waiting channels if there is space */
size_t clients_leftover_bytes(const struct clients *c);      /* see node/base/leftover.h */

#endif
