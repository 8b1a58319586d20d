/* Runs the shipped client (node/client) in the simulated world, as libshoal runs it in the real one. */
#ifndef SHOAL_SIM_DRIVER_H
#define SHOAL_SIM_DRIVER_H

#include "node/client/op.h"
#include "simnet/world/sim.h"

struct sim_driver;

struct sim_driver_params {
    const uint32_t *hosts; /* the client uses their local sockets, in this order */
    uint32_t host_count;
    const struct client_credentials *credentials; /* not NULL: a remote client, with `host_count` endpoints */
    const struct client_endpoint *endpoints;
    uint64_t retry_ms;    /* as in struct client_params */
    uint64_t plain_hosts; /* bit NUMBER % 64: the host closes the connection for MULTIPLEX, as release 361ed56 does */
    /* An operation without a parent may proceed. This may start and free operations, and free the driver. */
    void (*ready)(void *ctx, struct client_op *op);
    /* Optional: the world has ended, and has freed the driver with its operations. */
    void (*ended)(void *ctx);
    void *ctx;
};

struct sim_driver *sim_driver_new(struct sim *s, const struct sim_driver_params *params);
/* Ends the client as a crash of its process would: its connections close, and it sends nothing more. NULL is fine. */
void sim_driver_free(struct sim_driver *d);
/* The client, with its time up to date. Call this before each use outside `ready`; the driver then runs it. */
struct client *sim_driver_client(struct sim_driver *d);
/* Stops the client until that time, as SIGSTOP would: it reads nothing, and no timer fires. */
void sim_driver_suspend(struct sim_driver *d, uint64_t until_us);
/* From now on, each read breaks its connection with this chance (in millionths), at most `count` times in all. */
void sim_driver_cut(struct sim_driver *d, uint32_t chance, uint32_t count);
/* Breaks all connections now. Responses that the client has not read yet are lost. */
void sim_driver_disconnect(struct sim_driver *d);

#endif
