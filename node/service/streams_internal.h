/* The parts of a connection: connection.c calls streams.c, which calls credit.c. All use output.c and admission.c. */
#ifndef SHOAL_SERVICE_STREAMS_INTERNAL_H
#define SHOAL_SERVICE_STREAMS_INTERNAL_H

#include "crypto/check.h"
#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

#include "node/service/authorizer_internal.h"
#include "node/service/connection_internal.h"
#include "node/service/operation_internal.h"
#include "node/wire/client_reader.h"

#define CLIENT_TOO_OLD                                            \
    "this client is too old for a node of release " SHOAL_VERSION \
    "; upgrade the client's program or libshoal, and restart it"

#define UNSENT_PAUSE ((size_t)4 * 1024 * 1024) /* on one connection: its gets and watches pause */
#define UNSENT_STOP_READING (2 * UNSENT_PAUSE) /* it is no longer read */
#define UNSENT_CLOSE (16 * UNSENT_PAUSE)       /* it is closed */

/* The progress of an upload towards taking intake turns; see credit.c. */
enum upload_stage { UPLOAD_SMALL, UPLOAD_QUEUED, UPLOAD_ON_TRIAL, UPLOAD_LARGE };

enum stream_wait { STREAM_RUNS, STREAM_WAITS_FOR_SPACE, STREAM_WAITS_TO_START };

/* One request of a connection. */
struct request_stream {
    struct channel channel;
    struct connection *connection;
    uint64_t id;
    UT_hash_handle hh;
    size_t charges[RESOURCES];
    uint64_t window;          /* bytes of responses that the client has allowed in total */
    uint64_t responded;       /* bytes of responses sent */
    uint64_t reported_age_ms; /* in its last STALE_AGE */
    uint64_t credit;          /* bytes of its body that the client may still send */
    uint64_t received;        /* bytes of its body */
    size_t body_max;          /* that of its operation */
    size_t small_size;        /* the announced size of a put that is smaller than a chunk, or else 0 */
    size_t small_extra;       /* its part of that of struct clients */
    uint32_t weight;          /* a measure of its largest response, if it is a read */
    bool has_large_window;    /* it may get a whole chunk in one frame */
    bool reading;             /* its weight counts in the connection's `reads` */
    bool cancelled;           /* it cannot be abandoned, so it keeps its charges until it ends */
    bool ended;               /* it is freed when the call that is using it returns */
    enum upload_stage stage;
    TAILQ_ENTRY(request_stream) queue_link;
    enum stream_wait wait;
    TAILQ_ENTRY(request_stream) wait_link;
    struct buf request; /* STREAM_WAITS_TO_START: its frame */
};
TAILQ_HEAD(request_streams, request_stream);

struct shared_slots {
    uint64_t sent_bytes; /* before the offer */
    bool is_offered;
    uint32_t free;      /* a mask of the slots that the node may write to */
    uint32_t resident;  /* of those that have pages */
    uint32_t recent;    /* of those that were used since the timer started */
    struct timer timer; /* runs while a free slot has pages */
};

struct connection {
    struct connection_params params;
    LIST_ENTRY(connection) link; /* in its principal */
    LIST_ENTRY(connection) clients_link;
    struct clients *clients;
    uint64_t serial; /* from 1 */
    struct client_reader reader;
    struct account account;
    size_t unsent;            /* as last counted */
    uint64_t unsent_since_ms; /* when `unsent` last rose from 0 */
    size_t partial_frame;     /* its charge for an incomplete request */
    bool is_read;             /* as last passed to transport->read */
    bool closing;
    bool multiplexed;    /* The node has accepted its MULTIPLEX. */
    bool is_turned_away; /* A stop has sent it a refusal, other than that of a STOP_WATCH. */
    bool is_s3_gateway;
    struct shared_slots shared;

    struct authorization acts_for; /* `decided` is NULL unless the connection acts for another client */
    char acting_caller[ACCESS_CALLER_SIZE];
    uint8_t client_session[MULTIPLEX_SESSION_SIZE];
    uint64_t session; /* the client number of its idempotency keys */

    /* streams.c */
    struct request_stream *streams;  /* by id */
    struct request_stream *in_use;   /* it must not be freed now */
    struct multiplex_open opening;   /* id != 0: the next frame is the request */
    uint64_t opened;                 /* the highest id */
    uint64_t selected_in;            /* by the client; it may have ended */
    uint64_t selected_out;           /* by the node */
    uint64_t unreported;             /* this request has received DATA that the intake has not counted; 0: none */
    uint32_t reads;                  /* the total weight of the reads that are running */
    bool all_paused;                 /* its streams were paused, and none has resumed since */
    struct request_streams blocked;  /* STREAM_WAITS_FOR_SPACE */
    struct request_streams deferred; /* STREAM_WAITS_TO_START */
    struct timer timer;              /* resumes and starts those */
    uint64_t pong_ms;                /* of the last PONG without a PING */

    /* credit.c */
    size_t unused_credit;          /* of its uploads, beyond their initial credit */
    uint32_t trials;               /* uploads that are UPLOAD_ON_TRIAL */
    struct request_streams queued; /* UPLOAD_QUEUED */
    struct timer trial_timer;      /* runs while there are such */
};

/* output.c */
/* Sends a message of request `id`, or of none if that is 0. Returns the size of its frame. */
size_t output_send(struct connection *c, uint64_t id, const struct client_message *message, const void *rows,
                   uint32_t count);
/* The same for DATA. `buffer` is NULL, or it holds the bytes and is taken over. */
size_t output_send_data(struct connection *c, uint64_t id, uint8_t *buffer, const uint8_t *bytes, size_t size);
bool output_is_full(const struct connection *c);
void output_count(struct connection *c, size_t unsent);
void output_read(struct connection *c, bool reads);

/* streams.c */
void streams_init(struct connection *c);
/* discard: as for connection_discard. */
void streams_release(struct connection *c, bool discard);
int streams_receive(struct connection *c, const struct client_message *message); /* ERR_PROTOCOL, ERR_NOMEM */
void streams_read_done(struct connection *c);
void streams_drained(struct connection *c);

/* credit.c */
void credit_init(struct connection *c);
void credit_use(struct request_stream *s, size_t size);
/* The DATA of one read has been delivered. */
void credit_read_done(struct request_stream *s);
/* Sends CREDIT if the stream is entitled to enough more. */
void credit_grant(struct request_stream *s);
/* The body is complete. */
void credit_end(struct request_stream *s);
void credit_release(struct request_stream *s);

/* shared_slots.c */
/* Sends DATA of request `id` through a slot. Returns the credit that this uses, or 0 if there is no free slot. */
size_t shared_slots_send(struct connection *c, uint64_t id, const uint8_t *bytes, size_t size);
int shared_slots_freed(struct connection *c, uint32_t slots);  /* ERR_PROTOCOL */
void shared_slots_release(struct connection *c, bool discard); /* discard: as for connection_discard */

/* admission.c */
/* The `admit` event of a stream's channel: charges the request to the connection. */
int stream_admit(struct channel *channel, const struct client_message *message, char *why, size_t why_size);
void stream_release_charges(struct request_stream *s);

#endif
