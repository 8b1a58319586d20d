/* Decides which remote clients this node may serve, and for how long.
 *
 * Each new connection causes a linearizable read of the client's record, so a login through one node holds on all
 * nodes at once, and the node stores nothing that could outlive a revocation. A read confirms the client for
 * AUTHORIZER_LEASE_MS from the time when it was sent. While clients are connected, the node reads the revision of the
 * last revocation twice a second. An unchanged revision confirms all of them, and a changed one makes the node read
 * their records again. A node that cannot reach the root group therefore disconnects its remote clients.
 *
 * Monitors are the exception, because an outage is the time to read the status. They stay connected, and a new
 * connection is admitted by the node's replica of the root group. A node without a replica admits the monitors that it
 * remembers: it goes on confirming them for an hour after their last connection. */
#ifndef SHOAL_AUTHORIZER_INTERNAL_H
#define SHOAL_AUTHORIZER_INTERNAL_H

#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

#include "crypto/check.h"
#include "node/service/service.h"

#define AUTHORIZER_LEASE_MS 4500 /* leaves a margin for the timer within the promised 5 s */

/* A client that has connections to this node, or a monitor that had one. */
struct authorized_client {
    struct principal principal;
    char name[ACCESS_NAME_SIZE];
    uint64_t expires_ms;   /* since 1970; 0: never */
    uint64_t created_ms;   /* of its record */
    uint64_t connected_ms; /* since 1970; when the root group last learned that it was connected */
    uint64_t revision;     /* the record existed at this revision */
    uint64_t confirmed_ms; /* the record existed at some time after this one */
    uint64_t used_ms;      /* when it last had a connection */
    bool outdated;         /* the root group has reported another revision */
    bool rereading;
    int status; /* not 0: its connections are closing for this reason */
    uint32_t count;
    LIST_HEAD(, authorization) authorizations;
    UT_hash_handle hh;
};

/* The authorization of one connection. Zero it and set `decided` before authorizer_request(). */
struct authorization {
    /* Called later with 0 when the client is admitted, and with an error when it is refused or loses its access. It
     * must not call authorizer_cancel. */
    void (*decided)(struct authorization *authorization, int status, const char *why);
    struct authorized_client *client; /* NULL until it is admitted */
    struct record_read *read;
    LIST_ENTRY(authorization) link;
};

struct authorizer {
    const struct service_params *node;
    struct authorized_client *clients; /* by key */
    LIST_HEAD(, record_read) reads;
    uint32_t requests, rereads; /* in progress */
    uint64_t polled_ms;
    struct timer timer;
};

void authorizer_init(struct authorizer *authorizer, const struct service_params *node);
/* All authorizations must have been cancelled, and the roster must make no more callbacks. */
void authorizer_release(struct authorizer *authorizer);

/* Logs the client in if the hello has a ticket, and reads its record. */
void authorizer_request(struct authorizer *authorizer, const struct access_hello *hello,
                        struct authorization *authorization);
/* Ends the authorization in any state, and touches no port. The principal's connection must have been freed. */
void authorizer_cancel(struct authorizer *authorizer, struct authorization *authorization);
/* Whether the client is connected, or is a monitor that this node remembers. */
bool authorizer_knows(const struct authorizer *authorizer, const uint8_t key[ACCESS_KEY_SIZE]);
bool authorizer_has_expired(const struct service_params *node, const struct access_record *record);
/* Disconnects the client if its lease has ended. A node that was suspended may receive bytes before its timers run. */
void authorizer_enforce(struct authorizer *authorizer, struct authorized_client *client);

#endif
