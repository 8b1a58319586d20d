/* Reads the files of a stopped 8c580d7 swarm from some or all of its data directories. It never writes to them, and
 * treats their contents as untrusted. Readers may run in any thread; everything else runs in one thread. */
#ifndef SHOAL_OLD_SWARM_H
#define SHOAL_OLD_SWARM_H

#include <limits.h>

#include "node/datadir/import/old_file.h"
#include "node/base/codec.h"

#define OLD_SWARM_ID_SIZE 32
#define OLD_ADDRESS_SIZE 128
#define OLD_MESSAGE_MAX (2 * PATH_MAX + 256)

struct old_swarm;

enum old_arc_state {
    OLD_ARC_COMPLETE,    /* every acknowledged write and removal is included */
    OLD_ARC_UNCONFIRMED, /* too few intact replicas were given, so later writes and removals may be missing */
    OLD_ARC_CORRUPT,     /* every given replica has unreadable names */
    OLD_ARC_MISSING,     /* no replica was given */
    OLD_ARC_STATES
};

struct old_member {
    uint32_t node;
    uint64_t capacity; /* bytes */
    uint64_t epoch;    /* of this version of the member's row */
    bool removed;
    char address[OLD_ADDRESS_SIZE];
};

struct old_swarm_info {
    uint8_t id[OLD_SWARM_ID_SIZE];
    uint32_t arcs;
    struct old_member *absent; /* members whose directory was not given, ordered by node number */
    size_t absent_count;
};

struct old_swarm_params {
    char *const *dirs; /* must outlive the swarm */
    size_t dir_count;
    /* Reports corruption in one directory. Other replicas may make up for it. Any reading thread may call it. */
    void (*warn)(void *ctx, const char *message);
    void *ctx;
};

/* Locks and reads the directories, and selects a replica for each arc. Errors, with a message: ERR_IN_USE (a node is
 * running), ERR_INVALID (the directories are not distinct nodes of one swarm), ERR_CORRUPT (none identifies a swarm).
 */
int old_swarm_open(const struct old_swarm_params *params, char error[OLD_MESSAGE_MAX], struct old_swarm **ret_swarm);
void old_swarm_close(struct old_swarm *swarm);
const struct old_swarm_info *old_swarm_info(const struct old_swarm *swarm);
enum old_arc_state old_swarm_arc_state(const struct old_swarm *swarm, uint32_t arc);
/* How many of the bucket's OLD_PARTITIONS partitions lie in arcs that are not complete. */
unsigned old_swarm_incomplete_partitions(const struct old_swarm *swarm, const char *bucket);
bool old_swarm_has(const struct old_swarm *swarm, const struct old_name *name);

/* The file and its content are valid during the call. Returning false ends the iteration. A read error during the
 * iteration makes the arc OLD_ARC_CORRUPT. */
typedef bool old_file_cb(void *ctx, const struct old_file *file);
void old_swarm_each_file(struct old_swarm *swarm, old_file_cb *found, void *ctx);

/* Reads the bytes of a file, with memory for one chunk. */
struct old_reader {
    const struct old_swarm *swarm;
    bool is_inline;
    struct cbor_reader content;
    uint64_t blocks_left;
    struct buf chunk;
};

/* The file's content must outlive the reader. */
void old_reader_init(struct old_reader *reader, const struct old_swarm *swarm, const struct old_file *file);
void old_reader_release(struct old_reader *reader);
/* The next bytes, valid until the next call; size 0 at the end of the file. Each chunk is checked against its digest.
 * ERR_CORRUPT: no directory has an intact copy of the next chunk. */
int old_reader_next(struct old_reader *reader, struct slice *ret_bytes);

#endif
