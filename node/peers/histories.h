/* Keeps apart the nodes to which a rollback has given different histories (I23). See HISTORIES.md. */
#ifndef SHOAL_PEERS_HISTORIES_H
#define SHOAL_PEERS_HISTORIES_H

#include "node/peers/peers.h"

/* Call before a replica acts. With `is_unwitnessed`, members that have not confirmed this incarnation may have
 * committed entries with an earlier one. The peers get this news before any later Raft message. */
void peers_note_acting(struct peers *p, bool is_unwitnessed);
bool peers_acts_unwitnessed(const struct peers *p);

/* Encode and restore the known spans, for the disk. Decoding returns ERR_PROTOCOL for a malformed list. */
void peers_encode_spans(struct peers *p, struct buf *out);
int peers_decode_spans(struct peers *p, const uint8_t *bytes, size_t size);

/* Returns the member whose rollback has given `node` another history than this one, or 0. */
uint32_t peers_other_history(const struct peers *p, uint32_t node);
void peers_set_other_history(struct peers *p, uint32_t node, uint32_t rolled_back); /* from the disk */
/* Returns the size of its side as such a node has reported it, or NULL if it has not been in contact lately. */
const struct side_size *peers_rival_side(const struct peers *p, uint32_t node);
struct side_size peers_own_side(const struct peers *p);

/* A node of another history that is not a member of this one. */
struct outsider {
    uint32_t node; /* 0 if this history has never had it as a member */
    uint32_t rolled_back;
    char addr[MEMBER_ADDR_SIZE]; /* from which it connects */
};
/* Returns the latest such node if it has lately tried to connect, and otherwise NULL. */
const struct outsider *peers_outsider(const struct peers *p);

#endif
