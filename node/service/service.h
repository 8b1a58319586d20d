/* What may be asked of a node: one place for all questions, whoever asks and over whatever they come.
 *
 * An asker asks one question at a time. Some questions come with a stream (a put with its bytes), which the asker goes
 * on sending to its end even when the answer has come early. Answers are messages of node/wire/client.h.
 *
 * What an operation is stands in its row: operation_internal.h. No operation knows how its asker is reached, and who
 * reaches it knows no operation. */
#ifndef SHOAL_SERVICE_H
#define SHOAL_SERVICE_H

#include "node/chunks/chunks.h"
#include "node/files/files.h"
#include "node/service/intake.h"
#include "node/spaces/spaces.h"
#include "node/swarm/roster.h"
#include "node/wire/client.h"

#define SERVICE_MEMBERS_MAX 4608 /* rows of a STATUS_REPLY: what fits a frame for sure */

/* Under way at once, also of askers that have gone away; the last ones are for whoever looks after the node. */
#define SERVICE_REQUESTS_MAX 4096
#define SERVICE_REQUESTS_KEPT 64
/* Watches never end by themselves. They get only this share of the places, so that leases can still be renewed. */
#define SERVICE_WATCHES_OF(places) ((places)*7 / 8)

enum service_right {
    RIGHT_READ = 1,   /* what is stored */
    RIGHT_WRITE = 2,  /* to store and remove */
    RIGHT_WATCH = 4,  /* how the swarm is */
    RIGHT_MANAGE = 8, /* who belongs to it */
    RIGHT_ALL = 15
};

struct asker;
struct service_request;
struct service;

/* How an asker is reached. Nothing of it may call back into the service. */
struct asker_events {
    /* rows: of the kind's schema, `count` of them. What cannot be sent is dropped: the asker is as good as gone then.
     */
    void (*answer)(struct asker *a, const struct client_message *m, const void *rows, uint32_t count);
    /* Its answers wait to be taken: asker_drained says when there is room again. */
    bool (*is_full)(struct asker *a);
    /* From here on at most so many bytes of it are to be read in one go; 0: none. */
    void (*read)(struct asker *a, size_t most);
    /* When the answer has reached it, it is to go. */
    void (*cut_off)(struct asker *a);
};

struct asker { /* in a struct of whoever reaches it */
    struct service *service;
    const struct asker_events *events;
    unsigned rights;
    struct service_request *request; /* NULL: it may ask */
    bool streams;                    /* more of its stream is to come */
    bool skips_stream;               /* its last request was unknown, and may come with a stream */
    bool crowded;                    /* no place was left but those for whoever looks after the node */
    uint32_t watches_max;            /* it may not begin a watch while the node has so many */
    size_t most;                     /* may be read of it in one go */
    struct clients *clients;
    struct intake_source source; /* while its stream is taken */
};

void asker_init(struct asker *a, struct service *s, const struct asker_events *events, unsigned rights);
/* A message of the asker: a question, or a part of the stream that belongs to one. ERR_PROTOCOL: out of place. */
int asker_says(struct asker *a, const struct client_message *m);
/* All that was read of it has been said. kept: bytes of a message that is not whole. */
void asker_heard(struct asker *a, size_t kept);
void asker_drained(struct asker *a);
/* Nobody is there any more. What can be abandoned is; what cannot goes on without it. */
void asker_gone(struct asker *a);

struct service_tuning {
    uint32_t intake_bytes; /* that all askers together have sent and that are not stored: beyond, they take turns */
};

/* What operations work on. */
struct service_params {
    struct clock *clock;
    struct timers *timers;
    struct service_tuning tuning;
    struct metrics *metrics;
    void (*measure)(void *ctx); /* fills in the metrics that are not counted as it happens */
    void *ctx;
    struct chunks *chunks;
    struct files *files;
    struct spaces *spaces;
    struct txns *txns;
    struct roster *roster;
};

int service_new(const struct service_params *params, struct service **ret_service); /* ERR_NOMEM */
/* Operations under way are forgotten: what they call back must not come any more. NULL is fine. */
void service_free(struct service *s);
struct timers *service_timers(const struct service *s); /* the node's, for transports */
void service_stored(void *service);                     /* puts have less to store */

#endif
