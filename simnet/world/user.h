/* Runs one file or administrative request against a host's node, through its own client (cli/lib/core). */
#ifndef SHOAL_USER_H
#define SHOAL_USER_H

#include "crypto/ticket.h"
#include "node/wire/client.h"
#include "simnet/world/sim.h"

#define USER_NAME_SIZE 128
#define USER_LIST_MAX 64
#define USER_BLOCK (256 * 1024) /* A slow put writes this much at a time. */

enum user_kind {
    USER_PUT,
    USER_GET,
    USER_REMOVE,
    USER_LIST,
    USER_STAT,
    USER_STATUS,
    USER_INVITE,
    USER_MEMBER,
    USER_MOVE,
    USER_COPY,
    USER_COMPOSE,
    USER_RESTORE, /* Restores the version `match`. */
    USER_UPGRADE,
    USER_REPLICAS,
    USER_BUCKET,  /* Changes the settings of the bucket that contains `name`. */
    USER_STORAGE, /* Changes that bucket's storage policy. */
    USER_STATUS_DETAILS,
    USER_SCRUB /* Starts a scrub. */
};

struct user_request {
    enum user_kind kind;
    char name[USER_NAME_SIZE]; /* For LIST, the prefix. */
    enum client_condition condition;
    uint8_t match[16];
    bool now;                   /* REMOVE: keep no old version. */
    bool keeps_history;         /* The client acts for a person. */
    uint8_t version[16];        /* GET: this version, unless it is zeros. */
    uint64_t content, size;     /* PUT: see content.h. */
    uint64_t from;              /* PUT: offset of the first byte within the content. */
    uint32_t pieces;            /* PUT: store this many files and compose them; 0 for a plain put. */
    uint64_t gap_us;            /* PUT: delay before each block, or 0. */
    char after[USER_NAME_SIZE]; /* LIST: the cursor. MOVE, COPY: the new name. COMPOSE: the parts, one per line. */
    uint32_t limit;             /* LIST: at most USER_LIST_MAX. */
    uint32_t uses;              /* INVITE */
    uint64_t lasts_ms;          /* INVITE: lifetime, or 0 for an hour. */
    enum client_action action;  /* MEMBER */
    uint32_t member;            /* MEMBER: the node's number, or 0 for the node that gets the request. */
    bool force;
    struct member_settings settings; /* MEMBER: SET */
    struct bucket_settings bucket;
    struct storage_policy storage;
    enum client_upgrade_action upgrade;
    uint32_t replicas; /* REPLICAS */
    uint32_t failover; /* A second host that the client may use, or 0. */
    bool stale;        /* The client may read without a quorum. */
    uint32_t cuts;     /* At most this many of its connections break at random. */
    /* GET, and PUT with `gap_us`: the connection breaks once during the transfer, and the client then stops for this
     * long. 0: no interruption. */
    uint64_t interruption_us;
    bool interrupts_early; /* GET: interrupt after the head, not after the first content. */
    uint64_t timeout_us;
};

struct user_entry {
    char name[USER_NAME_SIZE];
    uint8_t version[16];
    uint64_t size;
};

struct user_result {
    int status;     /* The node's result, or without a response ERR_CLOSED, ERR_TIMEOUT or ERR_UNREACHABLE. */
    bool responded; /* The node responded. */
    bool broken;    /* The response violates the protocol, or its content is corrupt. */
    char message[256];
    uint8_t version[16];
    uint64_t size, content; /* `content` is the content_identity of the bytes read. */
    bool more;
    uint32_t entry_count;
    struct user_entry entries[USER_LIST_MAX];
    uint32_t members_up, members_alive; /* Members in state UP, and those of them that are reachable. */
    uint32_t members_between;           /* Members that are joining, draining or out. */
    uint32_t members_full;
    uint32_t self;         /* STATUS: the responding member. */
    uint64_t coded_chunks; /* STATUS_DETAILS */
    uint32_t spare_nodes;  /* STATUS_DETAILS: any so many nodes may fail. */
    uint64_t needed;       /* STATUS_DETAILS: bit n % 64 is set if member n must not fail. */
    uint64_t fact_kinds;   /* STATUS_DETAILS: a bit for each enum fact_kind that is present. */
    uint64_t stale_age_ms;
    uint32_t arcs_total, arcs_healthy, arcs_leaderless;
    char ticket[TICKET_TEXT_MAX];
};

/* The result is valid only during the callback. */
typedef void user_done(void *ctx, const struct user_result *result);
/* Starts the request. Calls `done` exactly once, never before returning; with ERR_CLOSED if the world ends first. */
void user_call(struct sim_host *h, const struct user_request *request, user_done *done, void *ctx);

#endif
