/* The service registry. An instance is a key in the space of its service: the key is its address, the value describes
 * it, and a lease removes it when its keeper fails. A second space has the same key with a longer lease, so that an
 * instance that vanished can be told from one that was deregistered. Any client ends a registration by removing or
 * replacing these keys. The constructors copy their arguments, and return NULL if memory runs out. */
#ifndef SHOAL_CLIENT_REGISTRY_H
#define SHOAL_CLIENT_REGISTRY_H

#include "cli/lib/core/spaces/lease.h"

/* Clients of every release share these spaces. */
#define CLIENT_SERVICE_SPACES "service/"
#define CLIENT_SERVICE_KNOWN_SPACES "known-service/"
#define CLIENT_SERVICE_RECORDS "service-registry" /* durable records of registrations, under the key "NAME ADDRESS" */

#define CLIENT_ADDRESS_MAX 255

struct client_register_params {
    const char *name, *address;
    struct space_bytes info;
    uint64_t ttl_ms;
    uint64_t record_revision;    /* unless 0, the registration ends when its record no longer has this revision */
    uint64_t lease, known_lease; /* unless 0, adopts a registration that was disowned */
    bool persistent;             /* retries even if the first attempt fails; implied by `lease` */
};

struct client_registration {
    uint64_t lease, known_lease; /* 0: none at present */
    bool published;              /* the list has the latest `info` */
    bool unreachable;            /* the latest request found no node */
};

/* Keeps the instance in the list, and lists it again after its lease has expired. Fails with ERR_NOT_FOUND when another
 * client has ended the registration. Freeing the operation lets the leases expire, so the instance becomes lost. */
struct client_op *client_service_register(struct client *client, struct client_op *parent,
                                          const struct client_register_params *params);
/* Returns CLIENT_PENDING until the first attempt on both keys has ended, and then 0, CLIENT_DONE or the error. */
int client_service_state(const struct client_op *op, struct client_registration *out);
void client_service_update(struct client_op *op, struct space_bytes info);
/* Removes the instance, and then finishes. */
void client_service_leave(struct client_op *op);

/* Removes an instance and its record, for any keeper. ERR_NOT_FOUND if there is neither. */
struct client_op *client_service_deregister(struct client *client, struct client_op *parent, const char *name,
                                            const char *address);

struct client_instance {
    struct space_text address;
    struct space_bytes info;
    bool lost; /* its lease has expired */
};

/* Lists the instances, and then the lost ones. Without a quorum it reads the node's own replica. */
struct client_op *client_service_list(struct client *client, struct client_op *parent, const char *name);
/* Returns 0, CLIENT_PENDING, CLIENT_DONE or an error. The instance lasts as long as the operation. */
int client_service_next(struct client_op *op, struct client_instance *out);
bool client_service_list_is_stale(const struct client_op *op);

/* Advances the round-robin counter that all clients of a service share. The result is that of client_txn, and its row
 * has the number. */
struct client_op *client_service_turn(struct client *client, struct client_op *parent, const char *name);

#endif
