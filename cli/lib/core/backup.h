/* The requests that only backup and restore need. Each function that starts one returns NULL if memory runs out. */
#ifndef SHOAL_CLIENT_BACKUP_H
#define SHOAL_CLIENT_BACKUP_H

#include "cli/lib/core/link/op.h"

/* Lists the fences of all names. A row is valid until the next call, which returns as client_pager_next. */
struct client_op *client_fences(struct client *client, struct client_op *parent);
int client_fences_next(struct client_op *op, struct fence_entry *out);

/* These two are calls (call.h). The response of the second is an ERA_REPLY. */
struct client_op *client_fence_load(struct client *client, struct client_op *parent, const struct fence_entry *fence);
struct client_op *client_era(struct client *client, struct client_op *parent, uint32_t at_least);

#endif
