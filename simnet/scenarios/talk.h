/* A connection with the one-request protocol of release 361ed56, for scenarios that control single messages. It neither
 * retries nor times out. raw_client.h is its multiplexed counterpart. */
#ifndef SHOAL_TALK_H
#define SHOAL_TALK_H

#include "node/wire/client.h"
#include "simnet/world/sim.h"

struct talk_events {
    /* The message is valid only during the callback. */
    void (*received)(void *ctx, const struct client_message *m, struct rows_reader *rows);
    /* Called once, last; the talk is then freed. The status is ERR_PROTOCOL if a response was malformed. */
    void (*closed)(void *ctx, int status);
    void *ctx;
};

struct talk;
struct talk *talk_open(struct sim_host *h, const struct talk_events *events);
void talk_send(struct talk *t, const struct client_message *m); /* Allowed before it is connected. */
void talk_close(struct talk *t);

#endif
