/* The part of a client that is specific to remote access (node/wire/access.h). */
#ifndef SHOAL_CLIENT_REMOTE_H
#define SHOAL_CLIENT_REMOTE_H

#include "cli/lib/core/link/op.h"
#include "crypto/attestation.h"

struct client_credentials {
    uint8_t swarm[SWARM_ID_SIZE];
    struct identity identity;
    struct access_hello login;         /* if `logs_in`, the first connection registers the key */
    char txn_ids[ACCESS_TXN_IDS_SIZE]; /* access_txn_ids_prefix, which requests may need before any connection */
};

/* Creates credentials that log in with a client ticket, and writes the ticket's ticket->host_count endpoints. `seed` is
 * random and secret. `name` is used if the ticket has none. ERR_INVALID. */
int client_credentials_from_ticket(const struct ticket *ticket, const uint8_t seed[IDENTITY_SEED_SIZE],
                                   const char *name, struct client_credentials *out,
                                   struct client_endpoint *ret_endpoints);

/* These two return NULL for a local client. The record has the name, rights and key of the last admission, and its
 * name is empty before the first one. */
const struct client_credentials *client_credentials(const struct client *client);
const struct access_record *client_own_record(const struct client *client, uint64_t *ret_expires_ms);
/* The prefix of the spaces in which this client records transaction ids. */
const char *client_txn_ids_prefix(const struct client *client);

/* Replaces a node's signature on this client's token with its own, if all nodes can verify that. */
void client_sign_token(const struct client *client, const struct digest *purpose, struct attestation *attestation);

/* Writes the endpoints, starting with the one in use, and returns their number. */
uint32_t client_endpoints(const struct client *client, struct client_endpoint out[CLIENT_ENDPOINTS_MAX]);
/* Rises whenever a remote client should store its endpoints again. */
uint64_t client_endpoints_revision(const struct client *client);

/* Lists all tickets (CLIENT_INVITES) or all remote clients (CLIENT_RECORDS). Returns NULL if memory runs out. */
struct client_op *client_list_access(struct client *client, struct client_op *parent, enum client_kind kind);
/* Takes the next struct client_ticket or struct access_record. Returns 0, CLIENT_PENDING, CLIENT_DONE or an error. */
int client_list_access_next(struct client_op *op, void *ret_row);

#endif
