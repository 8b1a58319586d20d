/*
 * A knock precedes a handshake. It is a MAC over the first message, and computing it requires the swarm id and the
 * responder's public key (like mac1 in Donenfeld, "WireGuard: Next Generation Kernel Network Tunnel", §5.4.4). Any
 * other client is rejected at the cost of one hash, without a response. A knock proves nothing more: an eavesdropper
 * can replay it with the same first message, but cannot continue the handshake.
 */
#ifndef SHOAL_KNOCK_H
#define SHOAL_KNOCK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define KNOCK_KEY_SIZE 32
#define KNOCK_SIZE 16

/* Derives the key from the handshake's prologue (protocol and swarm) and the responder's X25519 key. */
void knock_key(const void *prologue, size_t prologue_size, const uint8_t responder[32],
               uint8_t ret_key[KNOCK_KEY_SIZE]);
void knock_make(const uint8_t key[KNOCK_KEY_SIZE], const void *message, size_t size, uint8_t ret_knock[KNOCK_SIZE]);
bool knock_verify(const uint8_t key[KNOCK_KEY_SIZE], const void *message, size_t size, const uint8_t knock[KNOCK_SIZE]);

#endif
