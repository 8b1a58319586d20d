/* A mount that holds read leases, as the leader of its tree knows it; see LEASES.md. */
#ifndef SHOAL_NODE_FS_HOLDER_H
#define SHOAL_NODE_FS_HOLDER_H

#include "node/fs/internal.h"

struct fs_holder {
    struct fs *fs;
    LIST_ENTRY(fs_holder) link;
    uint64_t id;
    uint64_t tree;     /* its position; 0 for the holder of an earlier leader, until it polls */
    uint64_t until_ms; /* the mount uses no lease after this time */
    uint64_t polled_ms, delivered_ms;
    uint64_t awaited_ms;                 /* since when it has open recalls within its term, or 0 */
    char description[2 * FS_CALLER_MAX]; /* for the log; empty until it polls */
    uint64_t barred_until_ms;            /* it gets no term until then, because it has delayed other clients */
    struct peers_call *poll;             /* it waits for a recall */
    struct lease_word *leases;
    uint8_t space_report[FS_SPACE_REPORT_SIZE]; /* as of its last poll */

    /* The recalls that the mount has not acknowledged. The first `delivered` of them were sent with `token`. */
    uint8_t recalls[FS_RECALLS_MAX][sizeof(uint64_t)];
    uint32_t count, delivered;
    uint64_t token;
    uint64_t first_index, undelivered_index; /* of the entries that caused the first one, and the first unsent one */
};

/* The mount may have any lease of an earlier leader, so all are recalled. */
struct fs_holder *holder_new(struct fs *fs, uint64_t id);
void holder_free(struct fs_holder *holder); /* It does not respond to the poll. */

/* `index` is the last log entry whose effects have been handled. It never falls. */
void holder_grant(struct fs_holder *holder, uint64_t inode, uint64_t index);
void holder_recall(struct fs_holder *holder, uint64_t inode, uint64_t index); /* if it has that lease */
/* Takes a poll that a quorum has confirmed. It responds, or leaves the call in `poll`. */
void holder_poll(struct fs_holder *holder, struct peers_call *call, const struct fs_request *request, uint64_t index);
void holder_end_poll(struct fs_holder *holder); /* responds, if one waits */

#endif
