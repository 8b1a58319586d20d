/* Lets a store wait for free space. It waits only before a commit or after a failed write, never after a failed sync
 * (I2). */
#ifndef SHOAL_SPACE_WAIT_H
#define SHOAL_SPACE_WAIT_H

#include <stdbool.h>

struct space_wait {
    /* Sleeps briefly on the thread that writes. False: stop waiting. NULL: never wait. */
    bool (*pause)(void *ctx);
    void *ctx;
};

static inline bool space_wait_pause(const struct space_wait *w) {
    return w->pause && w->pause(w->ctx);
}

#endif
