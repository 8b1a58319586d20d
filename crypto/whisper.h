/*
 * Encrypted datagrams for a broadcast medium (libsodium's XChaCha20-Poly1305). Every holder of a shared secret can read
 * them. To others they are random bytes of a constant length. They neither identify the sender nor prevent replays.
 */
#ifndef SHOAL_WHISPER_H
#define SHOAL_WHISPER_H

#include <stddef.h>
#include <stdint.h>

#define WHISPER_KEY_SIZE 32
#define WHISPER_NONCE_SIZE 24 /* random */
#define WHISPER_MAX 254       /* bytes of a message */
#define WHISPER_SIZE (WHISPER_NONCE_SIZE + 2 + WHISPER_MAX + 16)

void whisper_key(const void *secret, size_t size, uint8_t ret_key[WHISPER_KEY_SIZE]);
void whisper_seal(const uint8_t key[WHISPER_KEY_SIZE], const uint8_t nonce[WHISPER_NONCE_SIZE], const void *message,
                  size_t size, uint8_t ret_whisper[WHISPER_SIZE]);
/* Returns ERR_AUTH if the datagram is malformed or was not encrypted with this key. */
int whisper_open(const uint8_t key[WHISPER_KEY_SIZE], const void *whisper, size_t size,
                 uint8_t ret_message[WHISPER_MAX], size_t *ret_size);

#endif
