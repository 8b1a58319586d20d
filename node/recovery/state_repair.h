/*
 * Gives up the corrupt and missing rows of a stopped node's state, and restores the rows that follow from the rest. The
 * node stays a member of its swarm. A sole voter continues with the result. Any other replica that is affected takes
 * the state of an intact one, and uses its own only if there is none (groups/recovery/rebuild.c).
 *
 *   state_repair_new: lists the losses, and writes nothing ──▶ state_repair_apply
 *
 * After an interruption the node does not start until the repair is repeated.
 */
#ifndef SHOAL_STATE_REPAIR_H
#define SHOAL_STATE_REPAIR_H

#include "node/base/remedy.h"
#include "node/recovery/file_audit.h"
#include "node/recovery/rescue.h"
#include "node/store/txn.h"

enum repair_verdict {
    REPAIR_POSSIBLE,
    REPAIR_NEEDLESS,
    REPAIR_NO_ROWS,     /* the state could not be copied at all */
    REPAIR_REPLICATED,  /* rows are missing, but only in groups with other voters */
    REPAIR_NEEDS_OTHERS /* other directories have a learner's copy, or the names of lost references */
};

struct repair_bucket {
    char name[NAME_BUCKET_MAX + 1];
    uint64_t names_missing; /* without the corrupt ones */
    bool lost_settings;
    uint32_t partitions; /* a bit for each one with either loss */
};

struct repair_report {
    enum repair_verdict verdict;
    enum remedy_kind remedy; /* if the verdict is a refusal */
    uint32_t tables;         /* a bit for each enum txn_table that has lost rows */
    uint64_t corrupt_rows;
    struct repair_bucket *buckets; /* those with a loss */
    size_t bucket_count;
};

struct state_repair;
/* `node` must have read `disk`, and must outlive the repair. events->done is called once for each of the two steps. */
int state_repair_new(struct disk *disk, const struct rescue *node, const struct file_audit_events *events,
                     struct state_repair **ret_repair);
const struct repair_report *state_repair_report(const struct state_repair *r);
/* Needs REPAIR_POSSIBLE. The record of loss gets the date `now_ms`. */
void state_repair_apply(struct state_repair *r, uint64_t now_ms);
/* No event follows. Free it after the disk is closed. */
void state_repair_stop(struct state_repair *r);
void state_repair_free(struct state_repair *r); /* NULL is fine */

#endif
