#include "cli/coord/own_node.h"

#include <stdio.h>

#include "cli/lib/shoal.h"
#include "crypto/digest.h"

int own_node_read(const char *dir, int timeout_ms, struct own_node *out) {
    const struct shoal_swarm *swarm;
    struct shoal *s;
    int rc = shoal_open(SHOAL_OPTIONS(shoal_open_options, .dirs = &dir, .dir_count = 1, .no_thread = true), &s);
    struct shoal_op *op =
        shoal_op_set_timeout(shoal_status_get(s, false), timeout_ms > 0 ? (uint64_t)timeout_ms : SHOAL_FOREVER);
    rc = rc ? rc : shoal_status_result(op, &swarm);
    *out = (struct own_node){0};
    for (size_t i = 0; rc == 0 && i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        if (node->number == swarm->self) {
            hex_encode(node->id, sizeof(node->id), out->id);
            out->drains = node->state == SHOAL_NODE_DRAINING || node->state == SHOAL_NODE_GONE;
        }
    }
    (void)snprintf(out->error, sizeof(out->error), "%s", s ? shoal_op_error(op) : shoal_error());
    shoal_close(s);
    return rc;
}
