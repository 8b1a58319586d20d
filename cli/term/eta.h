/* Estimates when a falling count will reach zero. */
#ifndef SHOAL_ETA_H
#define SHOAL_ETA_H

#include <stdint.h>

/* Initialize with zeros. */
struct eta {
    uint32_t most;     /* the highest count since it was last 0 */
    uint64_t since_ms; /* when that count was last seen */
};

/* Records the current count. Returns the remaining milliseconds at the average rate so far, or 0 if unknown. */
uint64_t eta_update(struct eta *e, uint64_t now_ms, uint32_t left);

#endif
