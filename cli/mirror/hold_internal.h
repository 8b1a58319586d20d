/* Holds back a mirror's deletions after its source has lost most of its files, or a disk (I23).
 *
 * A hold covers the entries that the source lacks when it begins. Each stays covered until it is in the source again,
 * or the user has removed it from the target. The rest of the tree is mirrored as usual, and a loss of most of that
 * rest extends the hold. */
#ifndef SHOAL_MIRROR_HOLD_H
#define SHOAL_MIRROR_HOLD_H

#include "cli/mirror/state_internal.h"
#include "cli/tree/transfer.h"

struct deletion_hold {
    char file[PATH_MAX]; /* exists during a hold */
    bool is_enabled, is_active, is_dry_run;
    struct file_set covered; /* if it is empty during a hold, the next whole pass fills it */
    struct file_set arrived; /* the recent new paths, to which files may have moved */
    uint64_t first_arrival_ms, last_arrival_ms;
    uint64_t peak, peak_ms;    /* the most files that the target has recently had, and when */
    uint64_t allowance;        /* the missing files that partial passes may still find before a hold could be due */
    uint64_t gradual_until_ms; /* the held loss may continue until the first pass after this time; 0: it has ended */
    uint64_t gradual_left;     /* the files that were left when it was held */
};

void hold_open(struct deletion_hold *hold, const struct tree_options *options, bool no_hold, const struct tree *source,
               const struct tree *target);
void hold_close(struct deletion_hold *hold);
/* Begins a hold without a listing, because the source's directory or its disk is gone. */
void hold_everything(struct deletion_hold *hold);
/* Call it when no deletion is pending. */
void hold_expire_arrivals(struct deletion_hold *hold, uint64_t now_ms);

/* The parts of the hooks `needs_whole`, `listed` and `planned`. `is_complete`: the pass includes all paths that
 * have failed earlier, and so all held deletions. `is_restored`: see compared_shows_restore. */
bool hold_needs_whole(struct deletion_hold *hold, const struct transfer *t, bool is_complete);
void hold_mark_arrivals(struct deletion_hold *hold, struct transfer *t);
void hold_review(struct deletion_hold *hold, struct transfer *t, bool is_restored, uint64_t now_ms);

/* For a whole plan: the mirrored files of the target, without the held ones. */
uint64_t hold_count_files(const struct transfer *t);
/* Whether that plan loses a disk, or most of those files. */
bool hold_is_due(const struct transfer *t);

#endif
