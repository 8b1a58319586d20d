/* What a node tells of itself: events, a line each, for people or as JSON.
 *
 * An event is of a kind (a row below), has a sentence, and numbers that programs may read. So many of one kind are said
 * within a minute, so that others do not decide how much is logged, and one kind does not drown the rest; how many were
 * left out is said afterwards. Nothing secret belongs in it: no keys, no tickets, no content of files. */
#ifndef SHOAL_LOG_H
#define SHOAL_LOG_H

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

enum log_level { LOG_ERROR, LOG_WARNING, LOG_INFO };

#define LOG_LINES 20        /* of most kinds, within a window of */
#define LOG_WINDOW_MS 60000 /* so long */

/* X(id, level, lines, name): as many lines within a window. The name stands in every line, and stays. */
#define LOG_KINDS(X)                                                                                          \
    X(NODE, INFO, LOG_LINES, "node")            /* this one serves, or ends */                                \
    X(MEMBER, INFO, LOG_LINES, "member")        /* joined, drains, is out, back, gone; at another address */  \
    X(TICKET, INFO, LOG_LINES, "ticket")        /* made, used or revoked here */                              \
    X(GUEST, WARNING, 1, "guest")               /* somebody wanted to join, and was refused */                \
    X(HEARD, WARNING, LOG_LINES, "heard")       /* a member is not, or is again */                            \
    X(RELAY, INFO, LOG_LINES, "relay")          /* NAT was detected, or the path to a member has changed */   \
    X(DNS, WARNING, 4, "dns")                   /* a lookup of SRV records failed */                          \
    X(QUORUM, ERROR, LOG_LINES, "quorum")       /* arcs have none, or have it again */                        \
    X(USERS, WARNING, LOG_LINES, "users")       /* what they asked for failed */                              \
    X(LEADERS, INFO, LOG_LINES, "leaders")      /* how many came and went */                                  \
    X(SNAPSHOT, INFO, LOG_LINES, "snapshot")    /* how many were taken and given */                           \
    X(REPAIR, INFO, LOG_LINES, "repair")        /* chunks that this node lacked */                            \
    X(STRANGER, WARNING, LOG_LINES, "stranger") /* a connection was cut off */                                \
    X(MOVED, INFO, 3, "moved")                  /* a replica was removed, as others agree */                  \
    X(REPLICA, WARNING, LOG_LINES, "replica")   /* others say of one here what is not so, or not known */     \
    X(CLAIM, WARNING, LOG_LINES, "claim")       /* a member says what cannot be so, as far as known */        \
    X(TABLE, WARNING, LOG_LINES, "table")       /* one tells of a member table that nobody confirms */        \
    X(REMOVED, WARNING, LOG_LINES, "removed")   /* this node is a member no more, or so it is told */         \
    X(DISK, ERROR, LOG_LINES, "disk")           /* full, hung, lost; and well again */                        \
    X(SLOW, WARNING, 4, "slow")                 /* the disk makes others wait, or no more */                  \
    X(DAMAGE, WARNING, LOG_LINES, "damage")     /* found, or mended */                                        \
    X(SCRUB, INFO, LOG_LINES, "scrub")          /* everything was read again */                               \
    X(CLOCK, WARNING, LOG_LINES, "clock")       /* a clock is off */                                          \
    X(IDENTITY, WARNING, LOG_LINES, "identity") /* copies of the directory, promises that it has forgotten */ \
    X(LIMIT, WARNING, LOG_LINES, "limit")       /* the system gives less than may be needed */                \
    X(UPGRADE, WARNING, LOG_LINES, "upgrade")   /* protocol versions: held, raised, or too old */             \
    X(AUDIT, INFO, UINT32_MAX, "audit")         /* an administrative change; never suppressed */              \
    X(CLIENT, WARNING, LOG_LINES, "client")     /* a remote client was refused or disconnected */

enum log_kind {
#define LOG_KIND_ENUM(id, level, lines, name) LOG_##id,
    LOG_KINDS(LOG_KIND_ENUM)
#undef LOG_KIND_ENUM
        LOG_KINDS_COUNT
};

#define LOG_MESSAGE_SIZE 640
#define LOG_HISTORY 64 /* events that stay in memory for clients */

struct log_field {
    const char *name; /* NULL: the end */
    uint64_t value;
};
#define LOG_FIELDS(...) ((const struct log_field[]){__VA_ARGS__, {0}})

struct log_event {
    enum log_kind kind;
    enum log_level level;
    const char *message;
    const struct log_field *fields; /* NULL: none */
};

struct log_entry {
    uint64_t serial; /* from 1 */
    uint64_t at_ms;  /* of the log's clock */
    enum log_kind kind;
    enum log_level level;
    char message[LOG_MESSAGE_SIZE];
};

typedef void log_write_cb(void *ctx, const struct log_event *e);
typedef uint64_t log_now_cb(void *ctx); /* of a clock that only goes forward */

/* Whoever runs the node has it, and hands it down. Where NULL is handed down, nobody reads what is said. */
struct log {
    log_write_cb *write;
    log_now_cb *now_ms;
    void *ctx;
    struct {
        uint64_t until_ms;
        uint32_t said, unsaid;
    } windows[LOG_KINDS_COUNT];
    uint64_t written; /* the serial of the last event */
    struct log_entry history[LOG_HISTORY];
};

void log_init(struct log *l, log_write_cb *write, log_now_cb *now_ms, void *ctx);
void log_event(struct log *l, enum log_kind kind, const struct log_field *fields, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* At another level than the kind's: what is well again is no error. */
void log_event_as(struct log *l, enum log_kind kind, enum log_level level, const struct log_field *fields,
                  const char *format, ...) __attribute__((format(printf, 5, 6)));
void log_event_list(struct log *l, enum log_kind kind, enum log_level level, const struct log_field *fields,
                    const char *format, va_list args) __attribute__((format(printf, 5, 0)));
/* Now and then: says how many lines were left out, where the window is over. */
void log_look(struct log *l);
/* Returns the oldest event of the history with a higher serial, or NULL. */
const struct log_entry *log_entry_after(const struct log *l, uint64_t serial);

const char *log_kind_name(enum log_kind kind);
const char *log_level_name(enum log_level level);

#endif
