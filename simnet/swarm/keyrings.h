/* The keys of simulated clients, for the one bucket that may be encrypted. */
#ifndef SHOAL_SIM_KEYRINGS_H
#define SHOAL_SIM_KEYRINGS_H

#include "cli/lib/core/files/keyring.h"

#define KEYRINGS_BUCKET "shifting"
#define KEYRINGS_KEYS 2

/* Key 0 is none. Every byte of a key's id is its number. */
const struct client_keyring *keyring_with(uint8_t key);

#endif
