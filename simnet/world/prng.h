/*
 * Seeded pseudo-random streams: xoshiro256** (Blackman, Vigna 2018), seeded through splitmix64. Every purpose has its
 * own stream, so an extra draw for one purpose does not affect the others. Only integer arithmetic is used, so the
 * results are the same on every machine.
 */
#ifndef SHOAL_PRNG_H
#define SHOAL_PRNG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PRNG_MILLION 1000000u

struct prng {
    uint64_t state[4];
};

enum prng_purpose {
    PRNG_HOST,     /* Clock drift and offsets, per host. */
    PRNG_RANDOM,   /* The random port, per host. */
    PRNG_DELAY,    /* Packet delays, per directed link. */
    PRNG_LOSS,     /* Packet loss, per directed link. */
    PRNG_STREAM,   /* Split deliveries and connection timeouts. */
    PRNG_DISK,     /* Disk latencies, per host. */
    PRNG_CRASH,    /* Commits that survive a crash, per host; misdirected reads at index PRNG_ASTRAY + host. */
    PRNG_SCENARIO, /* The first number that scenarios may use. */
};

#define PRNG_ASTRAY ((uint64_t)1 << 32)

/*
 * A stream that is reseeded at every instant of virtual time, so that a draw does not depend on draws at earlier
 * instants. Two runs that differ in one place thus stay alike wherever their events coincide. Shrinking relies on this
 * when it omits faults and requests from a failing run.
 */
struct prng_clocked {
    uint64_t key;
    uint64_t at_us; /* The instant for which `prng` is seeded. */
    struct prng prng;
};

/* Initializes stream number `index` of a purpose. */
void prng_init(struct prng *p, uint64_t seed, unsigned purpose, uint64_t index);
void prng_clocked_init(struct prng_clocked *p, uint64_t seed, unsigned purpose, uint64_t index);
/* Returns the stream for this instant. Calls at the same instant continue the same sequence. */
struct prng *prng_at(struct prng_clocked *p, uint64_t now_us);
uint64_t prng_u64(struct prng *p);
/* Uniform in [0, limit); 0 when limit is 0. */
uint64_t prng_below(struct prng *p, uint64_t limit);
/* Uniform in [low, high]; low <= high. */
uint64_t prng_range(struct prng *p, uint64_t low, uint64_t high);
/* True with probability `millionths` / 1,000,000. */
bool prng_chance(struct prng *p, uint32_t millionths);
/* Exponential with this mean, at most 44 times the mean. */
uint64_t prng_exponential(struct prng *p, uint64_t mean);
void prng_fill(struct prng *p, void *out, size_t size);
/* One step of splitmix64 as a mixing function. */
uint64_t prng_mix(uint64_t x);

#endif
