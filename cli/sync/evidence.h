/* The evidence that a folder has another history than a base knows: the swarm's id, a bookmark, a cursor, and the
 * record of loss. A lost file would otherwise look deleted, and an older version like an edit. Each kind of sync stores
 * the evidence in its base, and has its own response to a change. The functions print errors and return an exit code.
 */
#ifndef SHOAL_SYNC_EVIDENCE_H
#define SHOAL_SYNC_EVIDENCE_H

#include "cli/lib/shoal.h"
#include "cli/tree/plan/base.h"

#define EVIDENCE_EVENTS_MAX \
    (2 * SHOAL_POSITIONS_MAX * (SHOAL_LOSS_BY_YIELD + 1)) /* pending and accepted, for each arc and cause */

struct loss_ids {
    uint8_t all[EVIDENCE_EVENTS_MAX][sizeof(uint64_t)]; /* of the recorded events, and then zeros */
};

struct evidence {
    const char *folder;
    struct shoal_digest swarm;
    struct shoal_bookmark_token bookmark;
    struct shoal_cursor cursor;
    /* Only the caller clears these. They are set even if a later request fails, because they may not show again. */
    bool is_rolled_back; /* the bookmark shows that */
    bool is_replaced;    /* the cursor is from before a rescue, a restore or a rollback */
    bool has_new_loss;
};

/* Whether the base has the id of another swarm in this row. */
bool evidence_is_other_swarm(const struct evidence *e, const struct sync_base *base, enum base_kind kind);
int evidence_use_bookmark(struct evidence *e, struct shoal *shoal, int action); /* see shoal_bookmark */
int evidence_advance_cursor(struct evidence *e, struct shoal *shoal);
int evidence_read_stamp(const struct evidence *e, struct shoal *shoal, uint64_t *ret_stamp); /* see losses_stamp */
/* Returns the time of the last pending loss, or UINT64_MAX if it is unknown. */
uint64_t evidence_last_loss_ms(const struct evidence *e, struct shoal *shoal);
/* Compares the pending and accepted losses with `known`, and replaces that. */
int evidence_compare_losses(struct evidence *e, struct shoal *shoal, struct loss_ids *known);

#endif
