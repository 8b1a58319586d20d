/* A view of the whole state that is closed between two reads if it costs too much disk space. */
#ifndef SHOAL_GROUPS_STATE_VIEW_INTERNAL_H
#define SHOAL_GROUPS_STATE_VIEW_INTERNAL_H

#include <bsd/sys/queue.h>
#include <stdbool.h>
#include <stdint.h>

#include "node/port/disk.h"

struct groups;

struct state_view {
    LIST_ENTRY(state_view) link;
    struct groups *groups;
    struct disk_view *disk_view; /* NULL while it is closed. */
    uint64_t free_bytes;         /* Of the local file system, when it was opened. */
    bool is_reading;
};

bool state_view_open(struct groups *g, struct state_view *v); /* False if too many views are open. */
void state_view_close(struct state_view *v);                  /* It may be closed already. */
/* The operation's `done` must call state_view_read_ended. */
void state_view_read(struct state_view *v, struct disk_op *op);
void state_view_read_ended(struct state_view *v);
/* Whether it costs so much space that its reader should not pause. */
bool state_view_is_urgent(const struct state_view *v);
/* Closes the view if it costs too much space, and returns whether it is still open. Call this before a further read. */
bool state_view_review(struct state_view *v);
/* The same for all views. Call this after each write of the state, because a reader may be waiting for a peer. */
void state_views_review(struct groups *g);

#endif
