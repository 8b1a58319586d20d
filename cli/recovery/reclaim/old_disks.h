/* The chunks on the old disks of one command.
 *
 * In this folder, a function that returns an int has printed its error, and returns an exit code of command.h. */
#ifndef SHOAL_RECLAIM_OLD_DISKS_H
#define SHOAL_RECLAIM_OLD_DISKS_H

#include <pthread.h>

#include "cli/backup/format/digest_map.h"
#include "cli/lib/shoal.h"
#include "cli/recovery/rescue_internal.h"

/* What the metadata on the disks shows of a chunk. */
enum {
    CHUNK_REFERENCED = 1,
    CHUNK_OF_UNSEEN_FILE = 2, /* a reference names a version that the disks lack, and that the swarm may have lost */
    CHUNK_OF_SEEN_FILE = 4,
    CHUNK_COUNTED = 8
};

struct old_disk_set {
    struct shoal *shoal;
    const char *scratch;
    struct uv_world world;
    struct rescue_watch watch;
    pthread_mutex_t lock; /* of the thread that runs the loop */
    struct rescue_source sources[COMBINE_SOURCES_MAX];
    bool has_references[COMBINE_SOURCES_MAX]; /* its metadata is whole, so that a chunk without one is garbage */
    uint32_t count;
    struct digest_map marks;
};

int old_disks_open(struct old_disk_set *d, struct shoal *shoal, const char *scratch);
int old_disks_add(struct old_disk_set *d, const char *path);
void old_disks_close(struct old_disk_set *d);

/* Threads may call these two. They print nothing, and return an error of errors.h. */
int old_disks_read(struct old_disk_set *d, struct disk *disk, enum disk_env env, int (*run)(struct txn *txn, void *ctx),
                   void *ctx);
/* Reads a verified chunk from the disks, the swarm, or the shards of both. `out` holds CHUNK_STORED_MAX bytes. */
int old_disks_find_chunk(struct old_disk_set *d, const struct digest *digest, uint8_t *out, size_t *ret_size);

/* Gives the swarm its lost chunks, and prints their number. Sets *gap if further chunks may be lost. */
int old_disks_repair(struct old_disk_set *d, const char **gap, uint64_t *ret_missing);

/* No file of the disks or of the swarm accounts for these chunks. */
struct stray_chunks {
    uint64_t count;
    uint64_t of_members; /* those without a reference on the disk of a past or present member */
};
int old_disks_count_strays(struct old_disk_set *d, struct stray_chunks *out);

#endif
