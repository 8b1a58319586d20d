/* The current version of a name, and the ways in which it ends. */
#ifndef SHOAL_MACHINE_CURRENT_H
#define SHOAL_MACHINE_CURRENT_H

#include "node/machine/files/retained_internal.h"

struct current {
    bool exists;
    bool corrupt;     /* The row is corrupt, and no other replica has it. */
    struct slice row; /* Valid until the next write, as are the slices of `head`. */
    struct name_head head;
};

int current_get(struct apply_context *context, const struct name *name, struct row_key *ret_key, struct current *out);
/* Puts the current version into the result, so that a refused client knows which one to match. */
void current_report(const struct current *now, struct command_result *result);
bool current_is(const struct current *now, const struct version *version);
/* 0 if the condition holds, or else the command's status. */
int current_refusal(const struct current *now, enum name_condition condition, const struct version *match);
/* Whether it becomes a retained version when it ends. */
bool current_is_retained(const struct current *now, const struct bucket_partition *partition);

/* Each of these ends the version, if there is one, and updates the counts in `partition`. The caller then replaces or
 * deletes the row. The first three never discard a version that versioning retains. */
int current_retire(struct apply_context *context, const struct name *name, const struct current *now,
                   bool keeps_history, struct bucket_partition *partition);
/* Like current_retire, but a short-lived version does not displace an older undo version. */
int current_replace(struct apply_context *context, const struct name *name, const struct current *now,
                    bool keeps_history, struct bucket_partition *partition);
/* Does not keep the version for undo. With `all`, also deletes the name's other undo versions, but no history. */
int current_drop(struct apply_context *context, const struct name *name, const struct current *now, bool all,
                 struct bucket_partition *partition);
int current_retain(struct apply_context *context, const struct name *name, const struct current *now,
                   struct bucket_partition *partition);
int current_discard(struct apply_context *context, const struct name *name, const struct current *now,
                    struct bucket_partition *partition);

/* Makes the encoded row of an old version current again, and counts it. `flags` are added to its system part's. */
int current_set(struct apply_context *context, const struct command *command, const struct name *name,
                const struct buf *row, uint8_t flags, struct bucket_partition *partition,
                struct command_result *result);

#endif
