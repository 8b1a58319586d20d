/* Brings the changes of the space to watchers. Each watcher has a revision up to which it has all its events, and gets
 * only later ones. So no event is lost, repeated or reordered, whichever way it arrives.
 *
 * One shared reader follows the whole space for the watchers that are current. Any other watcher reads its own keys
 * from the history, page by page, so the gateway buffers nothing for a slow client and no watcher waits for another.
 *
 *   CURRENT ──its client is slow──▶ BLOCKED ──etcd_feed_resume──▶ QUEUED ──a reader is free──▶ READING
 *      ▲                               ▲                           │  ▲                         │ │
 *      │                               └────its client is slow─────┘  └───────more pages────────┘ │
 *      └───────────────────────────────────it has reached the shared reader───────────────────────┘ */
#ifndef SHOAL_ETCD_FEED_H
#define SHOAL_ETCD_FEED_H

#include "cli/gateways/etcd/internal.h"

TAILQ_HEAD(etcd_cursors, etcd_cursor);

enum etcd_cursor_state {
    ETCD_CURSOR_DETACHED,
    ETCD_CURSOR_CURRENT,
    ETCD_CURSOR_BLOCKED,
    ETCD_CURSOR_QUEUED,
    ETCD_CURSOR_READING
};

/* The feed's part of a watcher. */
struct etcd_cursor {
    struct grpc_call *call;
    struct etcd_cursors *blocked; /* those of that call, which resume in turn */
    struct etcd_span span;
    bool wants_puts, wants_deletes, wants_previous;
    uint64_t revision; /* It has all events up to here. */

    enum etcd_cursor_state state;
    TAILQ_ENTRY(etcd_cursor) link; /* unless it is DETACHED or READING */
    struct feed_reader *reader;    /* while READING */
};

/* Only `failed` may remove a cursor, and it must remove the one that it gets. */
struct etcd_feed_handlers {
    /* The rows are whole revisions, and the cursor's revision already includes them. */
    void (*events)(struct etcd_cursor *cursor, const struct etcd_rows *rows);
    /* With ETCD_COMPACTED, `first_revision` is the first one that could be watched. */
    void (*failed)(struct etcd_cursor *cursor, enum etcd_error error, uint64_t first_revision);
    /* The feed's revision has risen, or a cursor has become current. */
    void (*advanced)(struct etcd_gateway *gateway);
};

struct etcd_feed *etcd_feed_open(struct etcd_gateway *gateway, const struct etcd_feed_handlers *handlers);
void etcd_feed_close(struct etcd_feed *feed); /* It must have no cursors. */
/* `revision` is one that the space has just had. These three call no handler, and a removal uses no call. */
void etcd_feed_add(struct etcd_feed *feed, struct etcd_cursor *cursor, uint64_t revision);
void etcd_feed_remove(struct etcd_feed *feed, struct etcd_cursor *cursor);
void etcd_feed_resume(struct etcd_feed *feed, struct etcd_cursors *blocked);
/* The revision that the current cursors have reached. Those that start in the future have a higher one of their own. */
uint64_t etcd_feed_revision(const struct etcd_feed *feed);
size_t etcd_feed_current_count(const struct etcd_feed *feed);

#endif
