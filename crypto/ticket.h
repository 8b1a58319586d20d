/*
 * Tickets: the text with which a node joins a swarm, or a remote client logs in.
 *
 * A ticket contains the swarm id, its own id, a secret, the expiry, and the keys and addresses of up to five members,
 * any of which can admit its holder. Its creator comes first, unless it is behind NAT. The secret is the seed of a
 * signing key. The swarm stores only the public key, which is not enough to join.
 *
 * The text is "shoal2" and the unpadded URL-safe base64 of a binary body. The body ends in a 4-byte checksum (the start
 * of its BLAKE2b-256), so that a mistyped ticket is rejected before anything is dialled. A client ticket has the same
 * body and starts with "shoal3". The digit only improves errors: the root group knows the purpose of each ticket.
 */
#ifndef SHOAL_TICKET_H
#define SHOAL_TICKET_H

#include <stdbool.h>

#include "crypto/digest.h"

#define SWARM_ID_SIZE 32
#define TICKET_ID_SIZE 16
#define TICKET_SECRET_SIZE 32
#define TICKET_KEY_SIZE 32
#define TICKET_PROOF_SIZE 64
#define TICKET_HOSTS_MAX 5
#define TICKET_ADDR_SIZE 128 /* "host:port" with its terminator */
#define TICKET_TEXT_MAX 2048

struct ticket_host {
    uint8_t id[32]; /* Ed25519 */
    char addr[TICKET_ADDR_SIZE];
};

struct ticket {
    bool for_client; /* for the login of a remote client; no node can join with it */
    uint8_t swarm[SWARM_ID_SIZE];
    uint8_t id[TICKET_ID_SIZE];
    uint8_t secret[TICKET_SECRET_SIZE];
    uint64_t expires_ms; /* since 1970; advisory, because the root group decides on expiry */
    uint32_t host_count;
    struct ticket_host hosts[TICKET_HOSTS_MAX];
};

/*
 * Writes the terminated text. ERR_TOO_LARGE: `capacity` is too small. ERR_INVALID: there are no addresses or too many,
 * or one is empty, unterminated or not printable ASCII without spaces.
 */
int ticket_encode(const struct ticket *t, char *out, size_t capacity);
/* ERR_INVALID (not a ticket, or corrupt), ERR_VERSION. White space around the text is ignored. */
int ticket_decode(const char *text, size_t size, struct ticket *out);
/* Returns the size in characters that the ticket at the start of `text` must have, according to its host count and
 * address lengths. The result exceeds `size` if the ticket is cut short, and is 0 if no ticket of this version can
 * start with `text`. The checksum is not verified. `text` holds only characters of the ticket's alphabet. */
size_t ticket_measure(const char *text, size_t size);
void ticket_release(struct ticket *t); /* wipes */
/* Derives the Ed25519 public key that the root group stores instead of the secret. */
void ticket_key(const uint8_t secret[TICKET_SECRET_SIZE], uint8_t ret_key[TICKET_KEY_SIZE]);
/* Proof of the secret, bound to one session by its handshake hash: an Ed25519 signature. */
void ticket_prove(const uint8_t secret[TICKET_SECRET_SIZE], const uint8_t handshake_hash[32],
                  uint8_t ret_proof[TICKET_PROOF_SIZE]);
bool ticket_proves(const uint8_t key[TICKET_KEY_SIZE], const uint8_t handshake_hash[32],
                   const uint8_t proof[TICKET_PROOF_SIZE]);
/* Proof of the secret for the login of one client key. A replay can register only that key. */
void ticket_prove_login(const uint8_t secret[TICKET_SECRET_SIZE], const uint8_t client_key[32],
                        uint8_t ret_proof[TICKET_PROOF_SIZE]);
bool ticket_proves_login(const uint8_t key[TICKET_KEY_SIZE], const uint8_t client_key[32],
                         const uint8_t proof[TICKET_PROOF_SIZE]);

#endif
