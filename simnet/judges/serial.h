/*
 * Checks multi-key transactions for strict serializability: each must appear to take effect at one instant between its
 * request and its response. Every write increments its key's version and every read returns the version, so the order
 * on each key is known. These orders and real time must form an acyclic graph (Adya, "Weak Consistency: A Generalized
 * Theory", 1999, §3; Kingsbury and Alvaro, "Elle", 2020).
 */
#ifndef SHOAL_SERIAL_H
#define SHOAL_SERIAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SERIAL_TOUCHES_MAX 16

struct serial_op {
    uint64_t call_us, return_us;
    uint32_t count;
    struct serial_touch {
        uint32_t key;
        uint64_t version; /* The version read or written; 0 if the key was absent. */
        bool changes;
    } touches[SERIAL_TOUCHES_MAX]; /* Each key at most once. */
};

/* Returns false with a message on a violation. Transactions of unknown outcome may be omitted. */
bool serial_check(const struct serial_op *ops, size_t count, char *message, size_t message_size);

#endif
