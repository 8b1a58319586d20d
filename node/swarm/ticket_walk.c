/* The order in which a node tries a ticket: the ticket's addresses, and then the seeds. The members may have exchanged
 * their addresses, so a node that rejects the expected key is tried with the ticket's other keys. */
#include <string.h>

#include "node/swarm/internal.h"

/* A seed without a port is a domain. */
const char *ticket_walk_address(const struct roster *r, const struct ticket *t, const struct ticket_walk *w) {
    if (w->address < t->host_count) {
        return t->hosts[w->address].addr;
    }
    for (uint32_t i = 0, at = t->host_count; i < PEERS_ADDRS; i++) {
        if (strchr(r->params.seeds[i], ':') && at++ == w->address) {
            return r->params.seeds[i];
        }
    }
    return NULL;
}

const uint8_t *ticket_walk_key(const struct ticket *t, const struct ticket_walk *w) {
    return t->hosts[(w->address + w->keys_tried) % t->host_count].id;
}

bool ticket_walk_advance(const struct ticket *t, struct ticket_walk *w, int status) {
    if (status == ERR_AUTH && !w->proved && ++w->keys_tried < t->host_count) {
        return false;
    }
    *w = (struct ticket_walk){.address = w->address + 1};
    return true;
}
