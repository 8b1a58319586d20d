/* The command that changes the replica count of a swarm. The count is stored in a member's row, so that it reaches
 * every node with the member table and takes effect at one epoch (dht/members.h). */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/placement.h"
#include "node/machine/command_row_internal.h"

static int root_replicas(struct applying *a, const struct command *c, struct command_result *r) {
    struct root_value root;
    struct member row;
    CHECK(c->kind == COMMAND_ROOT_REPLICAS);
    int rc = machine_root_get(a, &root);
    rc = rc == 0 ? machine_member_get(a, c->u.replicas.node, &row) : rc;
    if (rc == ERR_NOT_FOUND) {
        r->status = ERR_NOT_FOUND;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    r->node = row.node;
    if (row.state == MEMBER_GONE) {
        r->status = ERR_REFUSED; /* The row of a gone member is final. */
    } else {
        row.replicas = (struct replica_setting){.count = c->u.replicas.count, .epoch = root.epoch + 1};
        rc = machine_member_put(a, &root, &row);
    }
    r->epoch = root.epoch;
    return rc;
}

static void put_replicas(const struct command *c, struct buf *out) {
    CHECK(c->u.replicas.count > 0 && c->u.replicas.count <= PLACEMENT_REPLICAS_MAX);
    cbor_put_uint(out, c->u.replicas.node);
    cbor_put_uint(out, c->u.replicas.count);
}

static void get_replicas(struct cbor_reader *r, struct chunk_ref *space, struct command *out) {
    (void)space;
    out->u.replicas.node = field_get_u32(r);
    out->u.replicas.count = (uint32_t)cbor_get_uint(r, PLACEMENT_REPLICAS_MAX);
    cbor_require(r, out->u.replicas.count > 0);
}

const struct command_row command_root_replicas = {
    .fields = 2, .put = put_replicas, .get = get_replicas, .apply = root_replicas};
