/*
 * The final audit of the disks of a healed, idle swarm:
 * - Every group has its intended configuration, and all of its replicas have the same state.
 * - Every reference has its chunk and a live version, and every chunk has a reference.
 * - Every live version has its references, and each chunk has the form that its buckets require.
 * - The trees of file systems are sound (tree_audit.h). Their blocks count as live versions.
 * - No node has rows of an arc that it does not serve.
 */
#ifndef SHOAL_AUDIT_H
#define SHOAL_AUDIT_H

#include "simnet/swarm/swarm.h"

/*
 * Runs the audit. On failure, returns false and describes the first violation in one line. Background work may still be
 * in progress, so the caller retries until a time limit.
 */
bool audit_swarm(struct swarm *w, char *message, size_t message_size);
/* Verifies every stored chunk and shard that no fault has corrupted. This reads all data, so call it only once. */
bool audit_bytes(struct swarm *w, char *message, size_t message_size);

#endif
