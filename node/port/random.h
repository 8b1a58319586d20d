/* The randomness port. node/uv supplies cryptographic randomness, and simnet derives it from the seed. */
#ifndef SHOAL_RANDOM_H
#define SHOAL_RANDOM_H

#include <stddef.h>
#include <stdint.h>

struct random;

/* Suitable for keys and other secrets. */
void random_fill(struct random *r, void *out, size_t size);
/* For random choices, jitter and unique numbers, but not for secrets. It is cheap enough to call in every step. */
uint64_t random_u64(struct random *r);

#endif
