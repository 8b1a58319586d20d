/* Whether a node may go on storing: how much of its disk each kind of write may use. Pure, and the same in reality and
 * in simulations: the disk ports say what there is, this says what of it may be taken.
 *
 * On a file system that is full to its last byte, a node cannot even remove a file. So each use stops at a level of its
 * own, and the one that frees space stops last:
 *
 *   free  ──────▶ chunks stop ──▶ names stop ──▶ logs stop ──▶ 0
 *                 reserve         reserve * 3/8  reserve / 8
 *
 * Chunks also take the place of those that were removed, inside the files: where these do not have it in one piece,
 * they grow, down to half of the reserve. What fits into the spare room of its file is taken down to a quarter. Between
 * the level of the names and that of the logs removals go on; below the last nothing does, because what is in the logs
 * has yet to be applied. */
#ifndef SHOAL_ROOM_H
#define SHOAL_ROOM_H

#include <stdbool.h>
#include <stdint.h>

enum room_use { ROOM_LOGS, ROOM_NAMES, ROOM_CHUNKS, ROOM_USES };

struct room {
    uint64_t capacity;         /* room_capacity() */
    uint64_t free_bytes;       /* of the file system that holds the use in question */
    uint64_t used_bytes;       /* by all the node's files that hold something */
    uint64_t spare[ROOM_USES]; /* inside the files of this use: held, and used by nothing */
    uint64_t held[ROOM_USES];  /* of used_bytes, what this use has */
    uint64_t most[ROOM_USES];  /* that it may have, whatever the disk has: room_map_holds(); 0: no such bound */
};

/* Address space for the files of each use, which are mapped whole: more than the capacity, because pages that somebody
 * reads yet, or that were freed a moment ago, cannot be used again. Where the system gives less, each gets a share. */
struct room_maps {
    uint64_t bytes[ROOM_USES];
    bool cut;
};
#define ROOM_MAPS_LEAST ((uint64_t)192 << 20) /* with less than this there is no use in starting */
void room_maps(uint64_t capacity, uint64_t address_bytes, struct room_maps *out);
/* What may be kept in a map. */
uint64_t room_map_holds(uint64_t map_bytes);

/* The rows that fit into a file of at most `limit_bytes`, with a margin for one more transaction and for deletions. */
uint64_t room_file_holds(uint64_t limit_bytes);
/* The spare bytes of a store to return to the file system in the next step. Some stay for later writes, unless `all`.
 */
uint64_t room_to_return(uint64_t used_bytes, uint64_t spare_bytes, bool all);

/* What the user allows (0: everything), as far as the file system has so much. */
uint64_t room_capacity(uint64_t allowed, uint64_t file_system_bytes);
/* What chunks leave to the others: less on a small node, but as much as its logs may come to need. */
uint64_t room_reserve(uint64_t capacity);
/* The logs of all groups together, as they are tuned: a small node keeps short ones. */
uint64_t room_logs(uint64_t capacity);
/* One file of the journal. */
uint32_t room_segment(uint64_t capacity);
/* What one transaction of the state or of the chunks may hold before it is committed. */
uint64_t room_txn(uint64_t capacity, enum room_use use);
/* The disk space that a store holds in advance, in case another program fills the file system. */
uint64_t room_headroom(uint64_t capacity, enum room_use use);

/* May so many bytes be written? Logs may pass the capacity, or nothing could be removed from a node that has used it.
 */
bool room_for(const struct room *r, enum room_use use, uint64_t size);
/* The disk is full when it does not take one more chunk: what this node should keep it may not be able to. */
bool room_full(const struct room *r);
/* Little is left for chunks: it is time to give up what nobody asked to keep, before somebody is refused. */
bool room_scarce(const struct room *r);
/* Names are about to stop, or have: all that is spare in the files of chunks is to go back to the file system. */
bool room_needs_spare(uint64_t capacity, uint64_t free_bytes);

#endif
