/* A connection that a scenario drives frame by frame, to do what the client library never would. It and its
 * requests belong to the fixture. Once the script has failed, nothing is sent and no request completes. */
#ifndef SHOAL_SIM_RAW_CLIENT_H
#define SHOAL_SIM_RAW_CLIENT_H

#include "simnet/scenarios/fixture.h"

#define RAW_REQUESTS_MAX 8192 /* Per connection. */

struct raw_request {
    struct raw_client *client;
    uint64_t id;
    uint64_t credit;
    uint32_t responses;
    bool done;
    int status;
    uint8_t version[16]; /* From its RESULT. */
    uint64_t size;       /* From its RESULT. */
    uint64_t revision;   /* From its last SPACE_REPLY, SPACE_PAGE or CHANGES. */
};

struct raw_client {
    struct sim_fixture *sim_fixture;
    struct sim_client *socket; /* NULL once closed. */
    bool connected;
    struct frame_reader frames;
    uint64_t opened, selected;
    struct raw_request *requests; /* Indexed by id; request 0 is MULTIPLEX. */
    struct multiplex_open next;   /* Window and idempotency key for the next requests. */
};

/* Connects, and waits until the node multiplexes. */
struct raw_client *raw_connect(struct sim_fixture *d, uint32_t node, uint8_t session);
void raw_close(struct raw_client *c);
struct raw_request *raw_open(struct raw_client *c, const struct client_message *m);
/* Sends a part of the body as credit allows. Returns early if the request ends. */
void raw_write(struct raw_request *r, const void *bytes, size_t size);
void raw_end(struct raw_request *r);
/* Waits for the last response and returns its status. Fails the script if none arrives. */
int raw_status(struct raw_request *r);

/* These send the whole request. `content` is that of simnet/world/content.h. */
struct raw_request *raw_put(struct raw_client *c, const char *name, enum client_condition condition, uint64_t content,
                            size_t size);
struct raw_request *raw_transact(struct raw_client *c, const char *space, const struct space_step *steps,
                                 uint32_t count);

#endif
