/*
 * The environment of the suites in this folder: one node's ports, and a way to let time pass. world_uv.c implements it
 * with the real ports and world_sim.c with the simulated ones. The linker selects one, as it does for the ports.
 */
#ifndef SHOAL_TEST_WORLD_H
#define SHOAL_TEST_WORLD_H

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/port/clock.h"
#include "node/port/disk.h"
#include "node/port/net.h"
#include "node/port/random.h"
#include "tests/unit/test.h"

#define WORLD_CAPACITY ((uint64_t)64 << 20) /* of the disk */
#define WORLD_USER_MAX 64

struct world {
    struct clock *clock;
    struct random *random;
    struct net *net;
    struct disk *disk;
    char peer_addr[64];   /* a listen address with any free port */
    char unused_addr[64]; /* an address without a listener */
    char local_addr[96];  /* a listen address for local clients */
    uint32_t conns_max;   /* limit of simultaneous connections */
    bool turning;         /* still set if a test failed inside a callback; such a world cannot be freed */
    struct {              /* a local client, and the bytes that it has received */
        uint8_t bytes[WORLD_USER_MAX];
        size_t size;
        bool closed;
    } user;
};

/* How often each suite runs. A simulated world has a new seed each time. */
extern const int world_rounds;

struct world *world_new(void);
void world_free(struct world *w);
/* Processes an event or lets a little time pass. Fails the test if the world has exceeded its time limit. */
void world_turn(struct world *w);
/*
 * Reopens the disk, as a restart of the node would. No operation may be in progress, unless the disk has failed. The
 * other ports may be replaced too.
 */
void world_reopen(struct world *w);
void world_user_connect(struct world *w); /* to local_addr */
void world_user_send(struct world *w, const uint8_t *bytes, size_t size);
void world_user_close(struct world *w);

#define WORLD_WAIT(w, condition) \
    do {                         \
        while (!(condition)) {   \
            world_turn(w);       \
        }                        \
    } while (0)

static inline void world_run_for(struct world *w, uint64_t ms) {
    uint64_t until_ms = clock_exact_us(w->clock) / 1000 + ms;
    WORLD_WAIT(w, clock_now_ms(w->clock) >= until_ms);
}

static inline int world_set_up(void **state) {
    *state = world_new();
    return 0;
}

static inline int world_tear_down(void **state) {
    world_free(*state);
    return 0;
}

#define WORLD_MAIN                                           \
    int main(void) {                                         \
        int failed = 0;                                      \
        for (int round = 0; round < world_rounds; round++) { \
            failed |= tests_run(NULL, NULL);                 \
        }                                                    \
        return failed;                                       \
    }

#endif
