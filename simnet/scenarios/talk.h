/* A connection that sends its messages in order, for scenarios that control single messages. It opens each request, and
 * waits for credit. It neither retries nor times out. raw_client.h also controls the frames. */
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
void talk_stop_reading(struct talk *t);                         /* Only before it is connected. */
void talk_close(struct talk *t);

#endif
