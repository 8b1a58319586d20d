/* Operations that describe the swarm. Other administrative requests are plain calls (call.h). */
#ifndef SHOAL_CLIENT_ADMIN_H
#define SHOAL_CLIENT_ADMIN_H

#include "cli/lib/core/link/call.h"
#include "node/verdict/verdict.h"

struct client_status {
    struct client_message reply; /* a STATUS_REPLY */
    struct client_member *members;
    uint32_t member_count;
    struct facts facts;
    struct swarm_verdict *verdict;
};

/* Without `explains`, the result has no facts and no verdict. */
struct client_op *client_status(struct client *client, struct client_op *parent, bool explains);
/* Valid once the operation has succeeded, until it is freed. */
const struct client_status *client_status_result(const struct client_op *op);

/* `kind` is CLIENT_METRICS, or CLIENT_NODE_METRICS with a node. The text is valid as the result of a status is. */
struct client_op *client_metrics(struct client *client, struct client_op *parent, enum client_kind kind, uint32_t node);
const char *client_metrics_text(const struct client_op *op);

/* The node's connections to the other members. */
struct client_op *client_peers(struct client *client, struct client_op *parent);
int client_peers_next(struct client_op *op, struct client_peer *out);

struct client_op *client_list_arcs(struct client *client, struct client_op *parent);
int client_list_arcs_next(struct client_op *op, struct arc_view *out);

/* The versions that need the lost chunks of one member. After the last row, the listing fails with ERR_TOO_LARGE if the
 * member has more lost chunks than it can track. */
struct client_op *client_list_lost(struct client *client, struct client_op *parent, uint32_t node);
int client_list_lost_next(struct client_op *op, struct lost_row *out);

#endif
