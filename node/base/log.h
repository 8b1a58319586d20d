/*
 * The node's event log, with one line of text or JSON per event.
 *
 * An event has a kind, a message, and numeric fields for programs. Each kind is rate-limited separately, so that peers
 * cannot control the size of the log and one kind cannot crowd out the others. The number of suppressed lines is logged
 * afterwards. Never log keys, tickets or file content.
 */
#ifndef SHOAL_LOG_H
#define SHOAL_LOG_H

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

enum log_level { LOG_ERROR, LOG_WARNING, LOG_INFO };

#define LOG_LINES 20 /* the limit per window for most kinds */
#define LOG_WINDOW_MS 60000

/* X(id, default level, lines per window, name). The name appears in every line and must not change. */
#define LOG_KINDS(X)                                                                                               \
    X(NODE, INFO, LOG_LINES, "node")                   /* this node started serving, or is stopping */             \
    X(MEMBER, INFO, LOG_LINES, "member")               /* a member changed its state or address */                 \
    X(TICKET, INFO, LOG_LINES, "ticket")               /* a ticket was created, used or revoked here */            \
    X(JOIN_REFUSED, WARNING, 1, "guest")               /* a join was refused */                                    \
    X(REACHABILITY, WARNING, LOG_LINES, "heard")       /* a member became unreachable or reachable */              \
    X(RELAY, INFO, LOG_LINES, "relay")                 /* NAT was detected, or the path to a member has changed */ \
    X(DNS, WARNING, 4, "dns")                          /* a lookup of SRV records failed */                        \
    X(QUORUM, ERROR, LOG_LINES, "quorum")              /* arcs lost or regained their quorum */                    \
    X(USERS, WARNING, LOG_LINES, "users")              /* client requests failed */                                \
    X(LEADERS, INFO, LOG_LINES, "leaders")             /* counts of leadership changes */                          \
    X(SNAPSHOT, INFO, LOG_LINES, "snapshot")           /* counts of snapshots sent and installed */                \
    X(REPAIR, INFO, LOG_LINES, "repair")               /* missing chunks were fetched */                           \
    X(UNAUTHENTICATED, WARNING, LOG_LINES, "stranger") /* an unauthenticated connection was closed */              \
    X(MOVED, INFO, 3, "moved")                         /* a replica's removal was confirmed */                     \
    X(REPLICA, WARNING, LOG_LINES, "replica")          /* a false or unconfirmed report about a local replica */   \
    X(CLAIM, WARNING, LOG_LINES, "claim")              /* a member made an implausible claim */                    \
    X(TABLE, WARNING, LOG_LINES, "table")              /* a member reported an unconfirmed member table */         \
    X(REMOVED, WARNING, LOG_LINES, "removed")          /* this node was removed, or is reported to be */           \
    X(DISK, ERROR, LOG_LINES, "disk")                  /* the disk is full, hung, lost, or has recovered */        \
    X(SLOW, WARNING, 4, "slow")                        /* the disk became slow, or has recovered */                \
    X(CORRUPTION, WARNING, LOG_LINES, "damage")        /* corruption was found or repaired */                      \
    X(SCRUB, INFO, LOG_LINES, "scrub")                 /* a scrub has finished, or a comparison timed out */       \
    X(CLOCK, WARNING, LOG_LINES, "clock")              /* a clock is wrong */                                      \
    X(IDENTITY, WARNING, LOG_LINES, "identity")        /* a copied directory, or lost votes and writes */          \
    X(LIMIT, WARNING, LOG_LINES, "limit")              /* a system resource limit may be too low */                \
    X(UPGRADE, WARNING, LOG_LINES, "upgrade")          /* protocol versions: held, raised, or too old */           \
    X(AUDIT, INFO, UINT32_MAX, "audit")                /* an administrative change; never suppressed */            \
    X(CLIENT, WARNING, LOG_LINES, "client")            /* a remote client was refused or disconnected */           \
    X(TOLERANCE, WARNING, LOG_LINES, "tolerance")      /* the failures that the swarm survives, and advice */      \
    X(RESCUE, WARNING, UINT32_MAX, "rescue")           /* a step or a loss of a rescue; never suppressed */

enum log_kind {
#define LOG_KIND_ENUM(id, level, lines, name) LOG_##id,
    LOG_KINDS(LOG_KIND_ENUM)
#undef LOG_KIND_ENUM
        LOG_KINDS_COUNT
};

#define LOG_MESSAGE_SIZE 640
#define LOG_HISTORY 64 /* events that stay in memory for clients */

struct log_field {
    const char *name; /* NULL ends the list */
    uint64_t value;
};
#define LOG_FIELDS(...) ((const struct log_field[]){__VA_ARGS__, {0}})

struct log_event {
    enum log_kind kind;
    enum log_level level;
    const char *message;
    const struct log_field *fields; /* may be NULL */
};

struct log_entry {
    uint64_t serial; /* from 1 */
    uint64_t at_ms;  /* of the log's clock */
    enum log_kind kind;
    enum log_level level;
    char message[LOG_MESSAGE_SIZE];
};

typedef void log_write_cb(void *ctx, const struct log_event *e);
typedef uint64_t log_now_cb(void *ctx); /* a monotonic clock */

/* Owned by the program that runs the node. Logging to a NULL log discards the event. */
struct log {
    log_write_cb *write;
    log_now_cb *now_ms;
    void *ctx;
    struct {
        uint64_t until_ms;
        uint32_t logged, suppressed;
    } windows[LOG_KINDS_COUNT];
    uint64_t written; /* the serial of the last event */
    struct log_entry history[LOG_HISTORY];
};

void log_init(struct log *l, log_write_cb *write, log_now_cb *now_ms, void *ctx);
void log_event(struct log *l, enum log_kind kind, const struct log_field *fields, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Overrides the kind's default level, for example to log a recovery as LOG_INFO. */
void log_event_as(struct log *l, enum log_kind kind, enum log_level level, const struct log_field *fields,
                  const char *format, ...) __attribute__((format(printf, 5, 6)));
void log_event_list(struct log *l, enum log_kind kind, enum log_level level, const struct log_field *fields,
                    const char *format, va_list args) __attribute__((format(printf, 5, 0)));
/* Logs the number of suppressed lines for each window that has ended. Call it periodically. */
void log_flush_suppressed(struct log *l);
/* Returns the oldest event of the history with a higher serial, or NULL. */
const struct log_entry *log_entry_after(const struct log *l, uint64_t serial);

const char *log_kind_name(enum log_kind kind);
const char *log_level_name(enum log_level level);

#endif
