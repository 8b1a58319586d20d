/* One request of a simulated user to the node of a host, through a client (node/client) of its own. */
#ifndef SHOAL_USER_H
#define SHOAL_USER_H

#include "crypto/ticket.h"
#include "node/wire/client.h"
#include "simnet/world/sim.h"

#define USER_NAME_SIZE 128
#define USER_LIST_MAX 64
#define USER_BLOCK (256 * 1024) /* of content that a slow put gets at once */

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
    USER_RESTORE, /* the version `match` */
    USER_UPGRADE,
    USER_REPLICAS,
    USER_BUCKET, /* its settings: the name is that of any file in it */
    USER_STORAGE /* the same for its storage policy */
};

struct user_request {
    enum user_kind kind;
    char name[USER_NAME_SIZE]; /* LIST: the prefix */
    enum client_condition condition;
    uint8_t match[16];
    bool now;                   /* REMOVE: nothing is kept of it */
    uint64_t content, size;     /* PUT: see content.h; */
    uint64_t from;              /* it begins with this byte of the content, */
    uint32_t pieces;            /* and is composed of so many files, which are stored first; 0: it is stored at once */
    uint64_t gap_us;            /* PUT: before each block of the content; 0: it is sent at once */
    char after[USER_NAME_SIZE]; /* LIST; MOVE, COPY: the new name; COMPOSE: the parts, one a line */
    uint32_t limit;             /* LIST: at most USER_LIST_MAX */
    uint32_t uses;              /* INVITE */
    uint64_t lasts_ms;          /* INVITE; 0: an hour */
    enum client_action action;  /* MEMBER: drain, stop draining, dismiss; */
    uint32_t member;            /* which one by its number in the swarm, 0: the one that is asked */
    bool force;
    struct member_settings settings; /* MEMBER: SET */
    struct bucket_settings bucket;
    struct storage_policy storage;
    enum client_upgrade_action upgrade;
    uint32_t replicas; /* REPLICAS */
    uint32_t failover; /* a second host that the client may use; 0: none */
    bool plain;        /* the client takes the node for one of release 361ed56 */
    uint32_t cuts;     /* so many of its connections may break */
    /* GET, and PUT with `gap_us`: the connection breaks once during the transfer, and the client then stops for this
     * long. 0: no interruption. */
    uint64_t interruption_us;
    bool interrupts_early; /* GET: right after the head, instead of after the first content */
    uint64_t timeout_us;
};

struct user_entry {
    char name[USER_NAME_SIZE];
    uint8_t version[16];
    uint64_t size;
};

struct user_result {
    int status;    /* 0, or the node's answer; ERR_CLOSED, ERR_TIMEOUT, ERR_UNREACHABLE: there was no answer */
    bool answered; /* the node said how it ended */
    bool broken;   /* the answer breaks the protocol, or its bytes are torn */
    char message[256];
    uint8_t version[16];
    uint64_t size, content; /* content: the identity of what was read */
    bool more;
    uint32_t entry_count;
    struct user_entry entries[USER_LIST_MAX];
    uint32_t members_up, members_alive; /* of the table: up, and of those heard of */
    uint32_t members_between;           /* joining, draining or out */
    uint32_t members_full;
    uint32_t arcs_total, arcs_healthy, arcs_leaderless;
    char ticket[TICKET_TEXT_MAX];
};

/* The result is valid during the call. */
typedef void user_done(void *ctx, const struct user_result *result);
/* `done` exactly once, never from inside the call; not at all when the world ends before. */
void user_call(struct sim_host *h, const struct user_request *request, user_done *done, void *ctx);

#endif
