/* How long something will take that gets less while somebody looks on. */
#ifndef SHOAL_ETA_H
#define SHOAL_ETA_H

#include <stdint.h>

/* All zeros at first. */
struct eta {
    uint32_t most;     /* that was ever left, */
    uint64_t since_ms; /* for the last time then */
};

/* So much is left by now. Returns when nothing will be, as fast as it went so far; 0: that cannot be told. */
uint64_t eta_look(struct eta *e, uint64_t now_ms, uint32_t left);
/* Of a clock that only goes forward. */
uint64_t eta_now_ms(void);

#endif
