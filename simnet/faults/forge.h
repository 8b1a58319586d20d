/*
 * Forged peer messages. They are encoded with the node's codecs and sent over a real member's authenticated sessions,
 * with random values or those of a scenario. The key is valid, so only the receivers' validation protects them.
 *
 * Random forgeries avoid the attacks that a crash-tolerant protocol cannot resist (crypto/TRUST.md). In a group that
 * the member serves, it makes no plausible false claim about its log, votes or leadership. There it sends only
 * impossible terms and indexes.
 */
#ifndef SHOAL_FORGE_H
#define SHOAL_FORGE_H

#include "node/peers/peers.h"
#include "simnet/swarm/swarm.h"

/* Returns the host's session layer, or NULL if it is not running. */
struct peers *forge_peers(struct swarm *w, uint32_t host);
/*
 * Sends one random forgery from `host` to a random other host. `text` receives a description, or "" if none was sent.
 */
void forge_draw(struct swarm *w, uint32_t host, struct prng *prng, char *text, size_t size);

void forge_raft(struct swarm *w, uint32_t host, uint32_t to, uint32_t group, const struct raft_message *m);
void forge_request(struct swarm *w, uint32_t host, uint32_t to, enum lane lane, enum peer_op op,
                   const struct buf *body);
void forge_replica_request(struct swarm *w, uint32_t host, uint32_t to, enum peer_op op,
                           const struct replica_request *req);
/* Returns the group as the host `to` sees it, or zeros. */
struct groups_info forge_view(struct swarm *w, uint32_t to, uint32_t group);
/* Returns whether, as `to` sees it, the member on `host` is in the group's configuration or its placement. */
bool forge_serves(struct swarm *w, uint32_t host, uint32_t to, uint32_t group);

#endif
