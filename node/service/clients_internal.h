/* The budgets that all clients share. They decide which request bodies are read, and how many bytes at a time. */
#ifndef SHOAL_CLIENTS_INTERNAL_H
#define SHOAL_CLIENTS_INTERNAL_H

#include "node/service/service.h"

struct clients {
    const struct service_params *node;
    struct intake intake;
    struct timer timer; /* calls intake_tick() while any body is being received */
    void (*give_up)(struct channel *a);
    struct usage usage;   /* of all connections */
    size_t unused_credit; /* granted to multiplexed requests beyond their initial credit */
};

/* `give_up` is called for a channel whose body has stalled for too long, and must end its request. */
void clients_init(struct clients *c, const struct service_params *node, void (*give_up)(struct channel *a));
void clients_release(struct clients *c);
void clients_enter(struct channel *a);                 /* its request body begins */
void clients_leave(struct channel *a);                 /* its body has ended or was abandoned; safe if it has none */
void clients_received(struct channel *a, size_t held); /* it has sent data, and `held` bytes are buffered */
void clients_pause(struct channel *a, bool rests);     /* its operation stops or resumes accepting data */
void clients_flow(struct channel *a);                  /* updates the channel's read limit */
void clients_serve(struct clients *c);                 /* gives turns to waiting channels if there is space */

#endif
