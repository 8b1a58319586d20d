/* Decides which snapshots of a backup stay. It makes no system call, prints nothing, and keeps no state. Snapshots are
 * ordered by their numbers, and only rule 5 depends on their times.
 *
 * 1. While the evidence is in doubt, all stay.
 * 2. From the newest on, all stay until `keep` of them are intact and without gaps. These are the recent ones.
 * 3. An older one stays if it has the last good copy of a version that a recent one has lost: the same content under
 *    any name, or the newest readable version of a name whose current one is lost.
 * 4. While a loss is pending, all stay that began under another stamp.
 * 5. Unless the user has chosen `keep`, the first one of each day (UTC) stays for 30 days. These are the daily ones.
 * 6. An unreadable one stays if one of rules 2 to 5 might keep it, because the failure may be temporary.
 * 7. On a full disk, the oldest daily one goes, if no other does and its blocks can go with it.
 *
 * The clock may be wrong (I10), so the 30 days must have passed by two measures: the time of the newest snapshot, and
 * the sum of the intervals up to it. That sum omits an interval above half a year, and counts at most one day for
 * each between the newest `keep` snapshots. */
#ifndef SHOAL_BACKUP_RETENTION_H
#define SHOAL_BACKUP_RETENTION_H

#include <stdbool.h>

#include "crypto/digest.h"

/* The findings of the run that has taken the newest snapshot. */
struct retention_evidence {
    uint64_t loss_stamp;  /* of the losses that were pending after it had read the swarm; 0: none */
    bool is_loss_unknown; /* the record of loss was unreadable */
    bool is_rolled_back;  /* the swarm is older than the previous snapshot */
    bool has_gaps;        /* it has omitted corrupt metadata */
    bool lacks_bucket;    /* it has omitted a lost bucket */
};

struct retention_date {
    uint64_t began_ms;
    bool is_unknown; /* the snapshot is unreadable */
    bool has_gaps;   /* so the next snapshot of its day is a daily one too */
};

struct retention_snapshot {
    uint64_t loss_stamp; /* of the losses that were pending when it began */
    bool has_gaps;
};

struct retention_version {
    const char *name;
    struct digest content;
    bool is_current, is_marker;
    bool is_lost; /* the swarm could not supply its content */
};

/* A reader may ignore the purpose, and always pass all versions. */
enum retention_purpose {
    RETENTION_FIND_LOSSES, /* only the lost versions matter */
    RETENTION_FIND_COPY,   /* the snapshot may go */
    RETENTION_CHECK_KEPT   /* the snapshot stays; each readable one that stays under rules 2 to 5 is read so once */
};

/* Returns true for the version that makes its snapshot stay under rule 3. */
typedef bool retention_visitor(void *arg, const struct retention_version *version);

/* Catalogues do not fit into memory, and a verification reads blocks, so the snapshots are an input through functions.
 * Index 0 is the oldest. */
struct retention_input {
    size_t count;
    uint64_t keep; /* at least 1 */
    struct retention_evidence evidence;
    const struct retention_date *dates; /* of all snapshots; NULL: the user has chosen `keep` */
    bool is_disk_full;
    /* Passes each version of the snapshot to `visit`, and sets `out`. Returns false, before any visit, if the snapshot
     * is unreadable. */
    bool (*read)(void *ctx, size_t index, enum retention_purpose purpose, retention_visitor *visit, void *arg,
                 struct retention_snapshot *out);
    /* Whether the backup can supply the version that is being visited. A lost one passes. NULL: all are intact. */
    bool (*is_intact)(void *ctx, const struct retention_version *version);
    void *ctx;
};

enum retention_reason {
    RETENTION_EXPIRED, /* the only one that removes the snapshot */
    RETENTION_IN_DOUBT,
    RETENTION_RECENT,
    RETENTION_LAST_COPY,
    RETENTION_BEFORE_LOSS,
    RETENTION_DAILY,
    RETENTION_UNREADABLE
};

struct retention_verdict {
    enum retention_reason reason;
    bool is_corrupt;    /* it stays, and is unreadable or has failed its verification */
    bool precedes_loss; /* rule 4 applies, whatever the reason is */
};

bool retention_is_in_doubt(const struct retention_evidence *evidence);
/* Whether the snapshot may go, as far as its position and the dates show. */
bool retention_may_remove(const struct retention_input *input, size_t index);
/* Sets input->count verdicts. Returns whether the blocks that no RETENTION_CHECK_KEPT has seen may go too. It verifies
 * nothing unless a snapshot may go, and never one that only rule 5 keeps. */
bool retention_decide(const struct retention_input *input, struct retention_verdict *out);

#endif
