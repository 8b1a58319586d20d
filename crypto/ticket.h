/* Tickets: the text that lets one more node join. Contents: swarm id, token id, secret, expiry, and up to five members
 * with their keys and addresses: the first is who made it, and any of them lets the guest in. The secret is the seed of
 * a key that signs; the swarm keeps the public half, with which nobody can join. Text form: "shoal2" + unpadded
 * URL-safe base64 of a binary body that ends in a 4-byte checksum (first bytes of its BLAKE2b-256), so that a mistyped
 * ticket is refused before anything is dialled. A client ticket has the same body and starts with "shoal3". The digit
 * only improves errors: the root group knows the purpose of each ticket. */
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
    bool for_client; /* it lets a remote client log in, and no node join */
    uint8_t swarm[SWARM_ID_SIZE];
    uint8_t id[TICKET_ID_SIZE];
    uint8_t secret[TICKET_SECRET_SIZE];
    uint64_t expires_ms; /* since 1970: for people; what counts is how long the swarm says that it lasts */
    uint32_t host_count;
    struct ticket_host hosts[TICKET_HOSTS_MAX];
};

/* Text with its terminator. ERR_TOO_LARGE when `capacity` is short; ERR_INVALID when there is no address, too many,
 * or one is empty, unterminated or not of printable ASCII without spaces. */
int ticket_encode(const struct ticket *t, char *out, size_t capacity);
/* ERR_INVALID (not a ticket, or corrupt), ERR_VERSION. White space around the text is ignored. */
int ticket_decode(const char *text, size_t size, struct ticket *out);
/* Returns the size in characters that the ticket at the start of `text` must have, according to its host count and
 * address lengths. The result exceeds `size` if the ticket is cut short, and is 0 if no ticket of this version can
 * start with `text`. The checksum is not verified. `text` holds only characters of the ticket's alphabet. */
size_t ticket_measure(const char *text, size_t size);
void ticket_release(struct ticket *t); /* wipes */
/* What the root group keeps instead of the secret: an Ed25519 key. */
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
