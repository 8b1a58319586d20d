/* Decides which local files a restore must move to the trash, and how long they stay there (I29). Pure. */
#ifndef SHOAL_TREE_ONLY_COPY_H
#define SHOAL_TREE_ONLY_COPY_H

#include "cli/tree/plan/plan.h"

#define TRASH_NAME_START "shoal-trash-" /* outside the state directory */
#define TRASH_DAYS 30
#define TRASH_DAYS_MIN 7 /* on a disk that is nearly full */

struct trash_disk {
    uint64_t free_bytes, size_bytes;
};

/* Returns the file or link of the destination that the action deletes or replaces, or NULL. */
struct tree_entry *only_copy_victim(const struct plan_action *action);
/* Sets `is_only_copy` in each victim, unless the listings or the base show that its content was stored. Returns their
 * number. The caller clears the mark of a file whose content it then finds in the swarm. */
uint64_t only_copy_mark(const struct plan_input *in, const struct tree_plan *plan);

/* Each run has a directory in the trash. No user has chosen to store its files, so a scan leaves it out (I28). */
bool only_copy_is_run_name(const char *name);
bool only_copy_is_in_trash(const struct tree_entry *above, const char *name);
unsigned only_copy_trash_days(struct trash_disk disk);
/* Whether the trash may take a copy. It leaves a reserve, because its disk is usually that of the system. */
bool only_copy_fits(struct trash_disk disk, uint64_t size_bytes);

#endif
