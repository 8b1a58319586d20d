/* Runs the shipped client (cli/lib/core) in the simulated world, as libshoal runs it in the real one. */
#ifndef SHOAL_SIM_DRIVER_H
#define SHOAL_SIM_DRIVER_H

#include "cli/lib/core/link/op.h"
#include "simnet/world/sim.h"

struct sim_driver;

struct sim_driver_params {
    const uint32_t *hosts; /* The client uses their local sockets, in this order. */
    uint32_t host_count;
    const struct client_credentials *credentials; /* If set, the client is remote and uses `host_count` endpoints. */
    const struct client_endpoint *endpoints;
    uint64_t retry_ms;  /* See struct client_params. */
    uint64_t bandwidth; /* Likewise. */
    bool stale;         /* Likewise. */
    /* Called when a top-level operation can proceed. It may start and free operations, and free the driver. */
    void (*ready)(void *ctx, struct client_op *op); /* May be NULL. */
    /* Optional. Called when the world has ended, and has freed the driver with its operations. */
    void (*ended)(void *ctx);
    void *ctx;
};

struct sim_driver *sim_driver_new(struct sim *s, const struct sim_driver_params *params);
/* Ends the client like a process crash: its connections close, and it sends nothing more. Accepts NULL. */
void sim_driver_free(struct sim_driver *d);
/* Updates the client's time, schedules it to run and returns it. Call this before each use outside `ready`. */
struct client *sim_driver_client(struct sim_driver *d);
/* Stops the client until that time, as SIGSTOP would: it reads nothing, and no timer fires. */
void sim_driver_suspend(struct sim_driver *d, uint64_t until_us);
/* Leaves further responses at the nodes, as a full socket does. Call this for a suspended client. */
void sim_driver_block_sockets(struct sim_driver *d);
/* From now on, each read breaks its connection with this chance (in millionths), at most `count` times in all. */
void sim_driver_cut(struct sim_driver *d, uint32_t chance, uint32_t count);
/* Breaks all connections now. Responses that the client has not read yet are lost. */
void sim_driver_disconnect(struct sim_driver *d);

#endif
