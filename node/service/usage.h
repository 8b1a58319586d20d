/* Resources that clients hold on a node, counted for each connection, for each principal and in sum. Pure.
 *
 * A connection may hold at most as much of a resource as remains free. So one connection gets half of the node's
 * limit, and a newcomer finds a share as long as the greedy connections are few. */
#ifndef SHOAL_SERVICE_USAGE_H
#define SHOAL_SERVICE_USAGE_H

#include <stdbool.h>
#include <stddef.h>

enum resource {
    RESOURCE_REQUESTS,     /* in progress, other than watches and pins */
    RESOURCE_WATCHES,      /* open */
    RESOURCE_PINS,         /* gets that stay unread (multiplex.h) */
    RESOURCE_BODY_BYTES,   /* of request bodies that need no intake turn: the initial credit, and transactions */
    RESOURCE_UNSENT_BYTES, /* of responses that wait for the client to read them */
    RESOURCES
};

struct usage {
    size_t used[RESOURCES];
    size_t limit[RESOURCES]; /* 0: none */
};

/* The usage of one connection, and the sums that include it. */
struct account {
    size_t used[RESOURCES];
    struct usage *principal, *node;
};

enum account_verdict { ACCOUNT_FITS, ACCOUNT_OVER_SHARE, ACCOUNT_OVER_PRINCIPAL, ACCOUNT_OVER_NODE };

/* Returns whether the connection may take `amount` more, or else the limit that forbids it. */
enum account_verdict account_check(const struct account *a, enum resource resource, size_t amount);
/* Changes one charge from *charge to `amount`, without regard to limits. */
void account_charge(struct account *a, enum resource resource, size_t *charge, size_t amount);
/* Writes the reason for a refusal, with the limit and the remedy. */
void account_explain(const struct account *a, enum resource resource, enum account_verdict verdict, char *out,
                     size_t size);

#endif
