/* The responses with which a client observes the whole swarm: the ring, and each node's activity and lost chunks. */
#ifndef SHOAL_TELEMETRY_H
#define SHOAL_TELEMETRY_H

#include "crypto/digest.h"
#include "dht/routes.h"
#include "node/base/schema.h"
#include "node/wire/name.h"
#include "node/wire/protocol.h"

#define TELEMETRY_ARCS_MAX 4096      /* in one ARCS_REPLY */
#define TELEMETRY_EVENTS_MAX 64      /* in one ACTIVITY_REPLY */
#define TELEMETRY_LATENCY_BUCKETS 24 /* bucket i: at most 2^i times 16 microseconds; the last one has the rest */
#define LOST_ROWS_MAX 64             /* in one LOST_REPLY */
#define TELEMETRY_WORD_SIZE 16
#define TELEMETRY_MESSAGE_MAX 640

/* An arc as the responding node knows it. */
struct arc_view {
    uint32_t leader; /* 0: unknown or unreachable */
    uint32_t nodes[ROUTE_NODES_MAX];
    uint8_t count;
    uint8_t readable; /* of those nodes, the reachable ones with a working disk */
    uint8_t copies;   /* of these, the ones that have all data */
};

/* Counters since the node started. */
struct activity {
    uint64_t started_ms; /* since 1970; it identifies the incarnation */
    char release[PROTOCOL_RELEASE_SIZE];
    uint64_t read_bytes, written_bytes, repaired_bytes;
    uint64_t repairs_waiting;
    uint64_t errors;
    uint64_t latency[TELEMETRY_LATENCY_BUCKETS];
    uint64_t last_event;
};

struct activity_event {
    uint64_t time_ms; /* since 1970 */
    char level[TELEMETRY_WORD_SIZE], kind[TELEMETRY_WORD_SIZE];
    const uint8_t *message; /* it may end within a character */
    size_t message_size;
};

/* The position of a reference in the listing of lost chunks. All zeros is the start. */
struct lost_cursor {
    struct digest digest;
    uint8_t version[16];
};

/* A version that needs a lost chunk. */
struct lost_row {
    struct lost_cursor at;
    uint32_t size; /* of the chunk's content */
    uint32_t part; /* of a multipart upload to that name, or 0 */
    char name[NAME_TEXT_MAX + 1];
};

/* Whether events of this kind name clients or tickets, which only an admin may list. */
bool activity_event_needs_admin(const char *kind);

extern const struct schema arc_view_schema, activity_schema, activity_event_schema, lost_row_schema;

#endif
