/* The swarm's record of loss, for the commands that obey it. The functions print their errors, and return an exit code.
 * `bucket` is NULL for the whole swarm. */
#ifndef SHOAL_CLI_BUCKET_LOSSES_H
#define SHOAL_CLI_BUCKET_LOSSES_H

#include "cli/lib/shoal.h"

/* Stands for a loss that is known from other evidence than the record, whose stamps are odd. */
#define LOSSES_UNRECORDED 2

typedef void loss_visitor(void *ctx, const struct shoal_loss *loss);
int losses_each(struct shoal *shoal, const char *bucket, int last_kind, loss_visitor *visit, void *ctx);
int losses_each_accepted(struct shoal *shoal, const char *bucket, loss_visitor *visit, void *ctx);
/* Identifies an event, whether it is pending or accepted. */
uint64_t losses_event_id(const struct shoal_loss *event);
/* The stamp identifies the pending events, and is 0 if there are none. A copy that was made under the present stamp has
 * nothing that these events have lost. */
int losses_stamp(struct shoal *shoal, const char *bucket, uint64_t *ret_stamp);
/* The same for the rollbacks of the whole swarm alone. It prints nothing, and returns the library's status. */
int losses_rollback_stamp(struct shoal *shoal, uint64_t timeout_ms, uint64_t *ret_stamp);
/* Whether an event that concerns the bucket is pending. It prints nothing, and returns false after an error. */
bool losses_are_pending(struct shoal *shoal, const char *bucket, uint64_t timeout_ms);
/* Updates the token; see shoal_bookmark. */
int losses_bookmark(struct shoal *shoal, const char *bucket, int action, struct shoal_bookmark_token *token,
                    bool *ret_rolled_back);

#endif
