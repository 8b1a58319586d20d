/* Reads the id of the node that a handle is connected to, and whether that node is leaving. */
#include "cli/coord/own_node.h"

#include "crypto/digest.h"

int own_node_read(struct shoal *s, uint64_t timeout_ms, struct own_node *out) {
    const struct shoal_swarm *swarm;
    struct shoal_op *op = shoal_op_set_timeout(shoal_status_get(s, false), timeout_ms);
    *out = (struct own_node){0};
    if (shoal_status_result(op, &swarm) != 0) {
        return shoal_finish(op);
    }
    for (size_t i = 0; i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        if (node->number == swarm->self) {
            hex_encode(node->id, sizeof(node->id), out->id);
            out->drains = node->state == SHOAL_NODE_DRAINING || node->state == SHOAL_NODE_GONE;
        }
    }
    shoal_op_free(op);
    return 0;
}
