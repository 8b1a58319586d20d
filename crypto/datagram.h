/*
 * Encrypted datagrams for a broadcast medium (libsodium's XChaCha20-Poly1305). Every holder of a shared secret can read
 * them. To others they are random bytes of a constant length. They neither identify the sender nor prevent replays.
 */
#ifndef SHOAL_DATAGRAM_H
#define SHOAL_DATAGRAM_H

#include <stddef.h>
#include <stdint.h>

#define DATAGRAM_KEY_SIZE 32
#define DATAGRAM_NONCE_SIZE 24   /* random */
#define DATAGRAM_MESSAGE_MAX 254 /* bytes of a message */
#define DATAGRAM_SIZE (DATAGRAM_NONCE_SIZE + 2 + DATAGRAM_MESSAGE_MAX + 16)

void datagram_key(const void *secret, size_t size, uint8_t ret_key[DATAGRAM_KEY_SIZE]);
void datagram_seal(const uint8_t key[DATAGRAM_KEY_SIZE], const uint8_t nonce[DATAGRAM_NONCE_SIZE], const void *message,
                   size_t size, uint8_t ret_datagram[DATAGRAM_SIZE]);
/* Returns ERR_AUTH if the datagram is malformed or was not encrypted with this key. */
int datagram_open(const uint8_t key[DATAGRAM_KEY_SIZE], const void *datagram, size_t size,
                  uint8_t ret_message[DATAGRAM_MESSAGE_MAX], size_t *ret_size);

#endif
