/* The clock port. node/uv and simnet implement it, and the linker selects one of them. */
#ifndef SHOAL_CLOCK_H
#define SHOAL_CLOCK_H

#include <stdint.h>

struct clock;

/*
 * Monotonic time in milliseconds, constant within one loop iteration. It includes time in system suspend, because the
 * timeouts of other nodes keep running meanwhile.
 */
uint64_t clock_now_ms(const struct clock *c);
/*
 * The same clock in microseconds, read at the time of the call. Unlike clock_now_ms(), it shows whether the process was
 * stopped since the loop iteration began.
 */
uint64_t clock_exact_us(const struct clock *c);
/* Milliseconds since the Unix epoch. This clock may jump. */
uint64_t clock_wall_ms(const struct clock *c);
/*
 * Schedules one call of the wake callback at or soon after when_ms, replacing any earlier request. UINT64_MAX cancels.
 */
void clock_wake_at(struct clock *c, uint64_t when_ms);
/* Sets the callback for clock_wake_at(). Call it once, before the loop runs. */
void clock_on_wake(struct clock *c, void (*wake)(void *ctx), void *ctx);

#endif
