/* The order in which a node tries a ticket: the ticket's addresses, and then the seeds. The members may have exchanged
 * their addresses, so a node that rejects the expected key is tried with the ticket's other keys. */
#include <string.h>

#include "node/swarm/internal.h"

/* A seed without a port is a domain. */
const char *ticket_walk_address(const struct roster *r, const struct ticket *ticket, const struct ticket_walk *walk) {
    if (walk->address < ticket->host_count) {
        return ticket->hosts[walk->address].addr;
    }
    uint32_t at = ticket->host_count;
    for (uint32_t i = 0; i < PEERS_ADDRS; i++) {
        if (!strchr(r->params.seeds[i], ':')) {
            continue;
        }
        if (at == walk->address) {
            return r->params.seeds[i];
        }
        at++;
    }
    return NULL;
}

const uint8_t *ticket_walk_key(const struct ticket *ticket, const struct ticket_walk *walk) {
    return ticket->hosts[(walk->address + walk->keys_tried) % ticket->host_count].id;
}

bool ticket_walk_advance(const struct ticket *ticket, struct ticket_walk *walk, int status) {
    if (status == ERR_AUTH && !walk->proved) {
        walk->keys_tried++;
        if (walk->keys_tried < ticket->host_count) {
            return false;
        }
    }
    *walk = (struct ticket_walk){.address = walk->address + 1};
    return true;
}
