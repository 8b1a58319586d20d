/* Keeps apart the nodes to which a rollback has given different histories (I23). See HISTORIES.md. */
#ifndef SHOAL_PEERS_HISTORIES_H
#define SHOAL_PEERS_HISTORIES_H

#include "node/peers/peers.h"

/* Call before a replica acts. With `is_unwitnessed`, members that have not confirmed this incarnation may have
 * committed entries with an earlier one. The peers get this news before any later Raft message. */
void peers_note_acting(struct peers *p, bool is_unwitnessed);

/* Encode and restore the known spans, for the disk. Decoding returns ERR_PROTOCOL for a malformed list. */
void peers_encode_spans(struct peers *p, struct buf *out);
int peers_decode_spans(struct peers *p, const uint8_t *bytes, size_t size);

/* Returns the member whose rollback has given `node` another history than this one, or 0. */
uint32_t peers_other_history(const struct peers *p, uint32_t node);
void peers_set_other_history(struct peers *p, uint32_t node, uint32_t rolled_back); /* from the disk */
/* Returns whether such a node has lately tried to connect, or accepted a connection. */
bool peers_rival_runs(const struct peers *p, uint32_t node);

#endif
