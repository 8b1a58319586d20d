/* The passes over a state that has lost rows, for state_repair.c and combine.c. A pass handles one item in each call,
 * and ends with ERR_NOT_FOUND. */
#ifndef SHOAL_REPAIR_PASSES_H
#define SHOAL_REPAIR_PASSES_H

#include "node/machine/salvage.h"
#include "node/recovery/loss_notes_internal.h"
#include "node/recovery/state_repair.h"

#define TABLE_BIT(table) (1u << (table))
#define FILE_TABLES (TABLE_BIT(TABLE_NAMES) | TABLE_BIT(TABLE_OLD_VERSIONS))

struct repair_walk {
    struct salvage_scope scope;
    struct repair_report *report; /* a pass does nothing unless its tables have lost rows */
    struct salvage_cursor cursor;
    struct repair_loss *losses; /* the names that the pending disk operation has found */
    size_t loss_count;
    struct loss_notes notes; /* all that were passed on */
};
typedef int repair_pass(struct repair_walk *walk, struct txn *txn);

bool repair_has_lost(const struct repair_walk *walk, uint32_t tables);
bool repair_is_orphan(const struct repair_walk *walk, struct txn *txn, const struct salvage_ref *ref);
int repair_note_loss(struct repair_walk *walk, enum file_loss kind, const struct name *name);
/* Passes the noted losses to `events`, unless that is NULL, and frees them. */
void repair_flush_losses(struct repair_walk *walk, const struct file_audit_events *events);

/* These list losses. The others need the result of the first. */
repair_pass repair_find_short_partition, repair_find_referenced_name, repair_find_old_name;
/* These list losses, or repair them if the scope says so. */
repair_pass repair_check_tree_row, repair_check_space;
/* These follow the repairs of repair_check_tree_row, in this order. */
repair_pass repair_relink_tree, repair_restore_markers, repair_restore_partition;

#endif
