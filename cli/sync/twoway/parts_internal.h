/* A part is a download in HOME_SWAP that is incomplete, or not durable yet. Its name identifies the path and the stored
 * version. It begins with a dot, so no release takes it for a slot. A part has no format, and nothing trusts its bytes.
 */
#ifndef SHOAL_TWOWAY_PARTS_H
#define SHOAL_TWOWAY_PARTS_H

#include "cli/sync/twoway/internal.h"

/* Only one process may write a part, so no download is without the lock. */
bool part_is_resumable(const struct two_way *sync, const struct merge_item *item);
void part_name(const struct two_way *sync, const struct merge_item *item, char out[PARTIAL_NAME_SIZE]);
/* Takes a new file from the item's directory, and replaces it by the item's part, which may be that file. Closing
 * `temp` removes the part, unless part_keep precedes that. Returns an errno. */
int part_open(const struct two_way *sync, const struct merge_item *item, struct temp_file *temp);
void part_keep(struct temp_file *temp);
void part_remove(const struct two_way *sync, const struct merge_item *item);

/* These need the mutex, and leave the parts of other passes alone. The last two return the bytes that they have freed.
 */
void parts_review(struct two_way_pass *pass); /* removes the needless ones, and sets `received_bytes` from the others */
uint64_t parts_remove_idle(struct two_way_pass *pass); /* all but those of the due downloads */
uint64_t parts_remove_all(const struct two_way *sync);

#endif
