/* The roster's calls for remote clients (node/wire/access.h). Those with a callback call it exactly once, later,
 * unless the roster is freed first. */
#ifndef SHOAL_CLIENT_RECORDS_H
#define SHOAL_CLIENT_RECORDS_H

#include "node/swarm/roster.h"

struct client_records {
    uint64_t revision; /* changes whenever a record is deleted, or gets other rights */
    struct access_record *records;
    uint32_t count;
    bool more;
};
typedef void roster_records_cb(void *ctx, int status, const struct client_records *page);
typedef void roster_status_cb(void *ctx, int status);

/* A linearizable read. The page has one record or none. */
void roster_find_client(struct roster *r, const uint8_t key[ACCESS_KEY_SIZE], uint64_t timeout_ms,
                        roster_records_cb *done, void *ctx);
/* The same from this node's replica of the root group, which may be outdated. Without a replica the page is
 * empty, and its revision is 0. */
void roster_find_client_locally(struct roster *r, const uint8_t key[ACCESS_KEY_SIZE], roster_records_cb *done,
                                void *ctx);
/* Reads one page in the order of the keys. `after` is NULL for the first page. */
void roster_list_clients(struct roster *r, const uint8_t *after, roster_records_cb *done, void *ctx);
/* Registers a key. ERR_AUTH, ERR_EXPIRED and ERR_USED_UP concern the ticket, and ERR_INVALID the name. ERR_EXISTS: the
 * key is registered with another ticket. ERR_FULL: the swarm has too many clients. */
void roster_log_in(struct roster *r, const struct access_hello *hello, roster_status_cb *done, void *ctx);
/* Revokes the client with this name or, if `name` is NULL, logs out the one with this key. ERR_NOT_FOUND. */
void roster_revoke_client(struct roster *r, const char *name, const uint8_t *key, roster_status_cb *done, void *ctx);
/* ERR_NOT_FOUND. */
void roster_set_client(struct roster *r, const char *name, const struct access_rights *rights, roster_status_cb *done,
                       void *ctx);
/* Tries to set the record's `connected_ms` to the present time. */
void roster_note_connection(struct roster *r, const uint8_t key[ACCESS_KEY_SIZE]);

/* Lists members that clients can dial, starting with this node, and returns their number. */
uint32_t roster_access_nodes(struct roster *r, struct access_node out[ACCESS_NODES_MAX]);
const uint8_t *roster_swarm_id(const struct roster *r);
/* The time on which a majority of the members' clocks agree, or else this node's; in milliseconds since 1970. */
uint64_t roster_wall_ms(struct roster *r);

#endif
