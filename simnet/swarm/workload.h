/*
 * The file workload: several clients send one request at a time to random nodes, on a few shared names.
 *
 * Each client's requests are numbered from 1. A request draws its time, kind and node from its own stream, keyed by the
 * seed, the client and its number, so skipping some requests does not change the others. A client that is still waiting
 * for a response skips the request that is due.
 */
#ifndef SHOAL_WORKLOAD_H
#define SHOAL_WORKLOAD_H

#include "simnet/judges/history.h"
#include "simnet/swarm/durability.h"
#include "simnet/swarm/swarm.h"
#include "simnet/world/select.h"

#define WORKLOAD_USERS_MAX 16
#define WORKLOAD_NAMES_MAX 24 /* In use at one time. */
#define WORKLOAD_KEEPSAKES_MAX 16
#define WORKLOAD_BUCKETS 3

struct workload;

struct worker {
    struct workload *load;
    uint32_t user;      /* From 1. */
    uint32_t drawn;     /* Number of the last request that was due. */
    struct prng coming; /* The next request's stream. */
    struct prng prng;   /* The stream of the last request sent. */
    uint32_t number;    /* That request's number. */
    struct event think;
    bool busy;
    struct user_request request;
    uint32_t name;
    size_t op;
    uint64_t call_us;
};

struct workload {
    struct swarm *swarm;
    struct history *history;
    struct durability_checker durability_checker;
    const struct selection *select; /* One per client, WORKLOAD_USERS_MAX in all; NULL selects everything. */
    struct worker workers[WORKLOAD_USERS_MAX];
    uint32_t users;
    uint32_t names[WORKLOAD_NAMES_MAX]; /* Indexes into the history. */
    uint32_t name_count;
    uint32_t long_lived_names[WORKLOAD_KEEPSAKES_MAX]; /* Names that are stored once, and then only read. */
    uint32_t keepsake_count;
    uint64_t think_us;
    uint64_t calls, bytes_put;
    void (*acknowledged)(void *ctx, uint64_t size); /* Optional. Called when a put is acknowledged. */
    void *acknowledged_ctx;
    /* Optional. Receives a line for each request and response. */
    void (*log_line)(void *ctx, uint64_t now_us, const char *line);
    void *log_ctx;
    bool hot;                         /* Many requests for few names. */
    bool again;                       /* A few contents are stored repeatedly. */
    bool interrupts;                  /* Some puts and gets lose their connection halfway. */
    char failure[SWARM_MESSAGE_SIZE]; /* A response that no fault explains, or empty. */
};

void workload_init(struct workload *l, struct swarm *w, struct history *h);
void workload_start(struct workload *l);
/* Stops sending new requests. */
void workload_stop(struct workload *l);
bool workload_idle(const struct workload *l);
/* Returns the name prefix of bucket i, which is below WORKLOAD_BUCKETS. */
const char *workload_bucket(size_t i);

#endif
