/* Renewing a lease, once or for as long as an operation exists. */
#ifndef SHOAL_CLIENT_LEASE_H
#define SHOAL_CLIENT_LEASE_H

#include "cli/lib/core/spaces/spaces.h"

#define CLIENT_RENEWALS 3 /* within the duration of a lease */

struct client_renew_params {
    const char *space;
    uint64_t lease;
    const char *key;    /* unless NULL, ERR_NOT_FOUND if this key is gone or has another lease */
    bool ends_with_key; /* ERR_EXPIRED instead of that error */
    struct client_timeouts timeouts;
};

/* Fails with ERR_EXPIRED if the lease has ended. Like the next function, it returns NULL if memory runs out. */
struct client_op *client_lease_renew(struct client *client, struct client_op *parent,
                                     const struct client_renew_params *params);

/* The client's view of a lease that it renews. */
struct client_lease {
    uint64_t id;
    uint64_t renewed_ms; /* when the last successful grant or renewal was sent */
    uint64_t until_ms;   /* the lease cannot expire before this time; 0 before the first renewal */
    bool overdue;        /* the latest renewal has failed, or is slow */
};

struct client_keep_alive_params {
    const char *space;
    uint64_t lease;
    const char *key; /* as above */
    uint64_t ttl_ms; /* as it was granted */
    /* The caller knows that the lease was granted or renewed at `renewed_ms`. The operation then fails with ERR_EXPIRED
     * as soon as the lease is no longer certain. Otherwise it renews at once, and continues until a node reports the
     * end of the lease or no node has been reachable for `ttl_ms`. */
    bool strict;
    uint64_t renewed_ms;
};

/* It never finishes, except by failing, and notifies after each change of its state. */
struct client_op *client_lease_keep_alive(struct client *client, struct client_op *parent,
                                          const struct client_keep_alive_params *params);
const struct client_lease *client_lease_state(const struct client_op *op);

/* The time of the next renewal: a multiple of a third of the lease. All holders on a machine thus renew at the same
 * moment, and their node needs one round for each group. */
uint64_t client_lease_due_ms(uint64_t renewed_ms, uint64_t ttl_ms);
/* Timeouts that leave the holder of such a lease enough time to try other nodes. */
struct client_timeouts client_lease_timeouts(uint64_t ttl_ms);
/* Fails the operation and returns false unless a lease can have this duration. */
bool client_lease_check_ttl(struct client_op *op, uint64_t ttl_ms);

#endif
