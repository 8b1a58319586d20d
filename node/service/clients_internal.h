/* The budgets that all clients share: which request bodies are read, and how many bytes at a time. */
#ifndef SHOAL_CLIENTS_INTERNAL_H
#define SHOAL_CLIENTS_INTERNAL_H

#include "node/service/service.h"

struct clients {
    const struct service_params *node;
    struct intake intake;
    struct timer timer; /* looks at them, while there are streams */
    void (*give_up)(struct channel *a);
    struct usage usage;   /* of all connections */
    size_t unused_credit; /* granted to multiplexed requests beyond their initial credit */
};

/* give_up: nothing came of its stream for too long. Its request is to end. */
void clients_init(struct clients *c, const struct service_params *node, void (*give_up)(struct channel *a));
void clients_release(struct clients *c);
void clients_enter(struct channel *a); /* its stream begins; */
void clients_leave(struct channel *a); /* it is over, or nobody wants it any more. Fine when there is none */
void clients_heard(struct channel *a, size_t held); /* something came of it, and so much is kept */
void clients_rest(struct channel *a, bool rests);   /* its operation takes no more at the moment */
void clients_flow(struct channel *a);               /* how it is to be read */
void clients_serve(struct clients *c);              /* there may be room for those who wait */

#endif
