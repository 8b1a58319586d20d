/* A fixed limit on bytes per second. Bytes are charged after they are used, and the user then waits until they are paid
 * for. The caller supplies the time. */
#ifndef SHOAL_THROTTLE_H
#define SHOAL_THROTTLE_H

#include <stddef.h>
#include <stdint.h>

struct throttle {
    uint64_t rate;    /* 0: no limit */
    uint64_t paid_us; /* when all charges are paid for */
};

void throttle_charge(struct throttle *t, uint64_t now_ms, uint64_t bytes);
void throttle_refund(struct throttle *t, uint64_t bytes);
/* The time until all charges are paid for. */
uint64_t throttle_wait_ms(const struct throttle *t, uint64_t now_ms);
/* The bytes to send between two waits, so that the flow is smooth; SIZE_MAX without a limit. */
size_t throttle_step(const struct throttle *t);

#endif
