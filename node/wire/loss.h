/* The record of what a swarm may have lost, and the bookmarks that reveal a rollback.
 * node/recovery/LOSSES.md has the design. */
#ifndef SHOAL_WIRE_LOSS_H
#define SHOAL_WIRE_LOSS_H

#include "node/wire/name.h"
#include "node/wire/space.h"

/* The numbers of both enums are stored. */
enum loss_cause { LOSS_BY_ABANDON, LOSS_BY_RESCUE, LOSS_BY_REPAIR, LOSS_BY_ROLLBACK, LOSS_BY_YIELD, LOSS_CAUSES };
enum loss_kind {
    LOSS_PENDING,  /* an event that the operator has not accepted; an arc has at most one for each cause */
    LOSS_ACCEPTED, /* it stays, because an old disk may turn up later */
    LOSS_BUCKET,
    LOSS_SPACE,
    LOSS_FILE,
    LOSS_KINDS
};

struct loss_row {
    uint8_t kind, cause;
    /* Of an event: */
    bool is_whole;        /* it concerns everything in the arc, and not only the named buckets and spaces */
    uint64_t first, last; /* the ring positions of the arc */
    uint64_t kept_ms;     /* the date of the arc's last surviving change; 0: none, or unknown */
    uint64_t time_ms;
    uint64_t repeats; /* later events that were merged into it */
    /* Of the other kinds: */
    struct space_text name;
    uint64_t missing; /* the files that a bucket is known to lack */
};

#define LOSS_ID_SIZE (1 + DIGEST_SIZE)
#define LOSS_ARC_PAGE_MAX ((size_t)8 * 1024) /* bytes of rows from one arc */
#define LOSS_PAGE_ARCS 64

/* All zeros is the beginning. */
struct loss_cursor {
    uint32_t arc;
    uint8_t from[LOSS_ID_SIZE];
};

struct loss_page {
    bool more;
    struct loss_cursor next;
    struct space_bytes rows; /* encoded, one after another */
};
/* Takes the first row off `rows`. ERR_NOT_FOUND at the end; ERR_PROTOCOL. */
int loss_rows_next(struct space_bytes *rows, struct loss_row *out);

#define BOOKMARK_SLOTS 16384

/* A reader's copy of a counter in the swarm. Only a rollback makes the counter lower than the copy. */
struct bookmark {
    uint64_t scope; /* identifies the swarm and the bucket; a bookmark of any other counts as none */
    uint64_t slot;
    uint64_t era, serial;
};
enum bookmark_action {
    BOOKMARK_CHECK, /* changes nothing */
    BOOKMARK_MOVE,  /* records a rollback if there was one, and raises the counter */
    BOOKMARK_REPORT /* likewise, for a reader that has other evidence of a rollback */
};

extern const struct schema loss_row_schema, loss_cursor_schema, loss_page_schema, bookmark_schema;

#endif
