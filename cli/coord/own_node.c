#include "cli/coord/own_node.h"

#include <stdio.h>

#include "cli/local.h"

int own_node_read(const char *dir, int timeout_ms, struct own_node *out) {
    struct client_member self;
    struct local l;
    int rc = local_open(&l, "service", dir, -1);
    l.patience_ms = timeout_ms;
    rc = rc ? rc : local_member(&l, &(const struct cli_member){0}, &self);
    if (rc == 0) {
        hex_encode(self.id, sizeof(self.id), out->id);
        out->drains = self.state == MEMBER_DRAINING || self.state == MEMBER_GONE;
    }
    (void)snprintf(out->error, sizeof(out->error), "%s", l.error);
    local_close(&l);
    return rc;
}
