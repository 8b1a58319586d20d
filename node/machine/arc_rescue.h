/* An arc's part in a rescue in place (node/swarm/RESCUE.md). */
#ifndef SHOAL_MACHINE_ARC_RESCUE_H
#define SHOAL_MACHINE_ARC_RESCUE_H

#include "node/machine/salvage.h"

enum chunk_user_kind {
    CHUNK_USER_NONE,
    CHUNK_USER_INTENT,   /* a prepared command, which may yet store a version; it has only a stamp */
    CHUNK_USER_VERSION,  /* of a file or a part, or a hold of a tree; it needs references to its chunks */
    CHUNK_USER_REFERENCE /* to one chunk */
};

struct chunk_user {
    enum chunk_user_kind kind;
    struct name name;
    struct version version;
    uint64_t stamp_ms;
    bool is_pending;
    uint32_t chunk_count;
    struct chunk_ref chunks[COMMAND_CHUNKS_MAX];
};

/* Reads the arc's next row. The order is the one in which versions move: intents, current versions, old versions.
 * ERR_NOT_FOUND after the last row. ERR_DAMAGED: the cursor has passed a corrupt one. */
int machine_next_chunk_user(struct txn *txn, const struct machine_arc *arc, struct salvage_cursor *cursor,
                            struct chunk_user *out);

#endif
