/* Finds the files of a stopped node that cannot be read, and gathers their chunks from other disks.
 *
 * The arcs of a combined disk (combine.h) are copies of different ages, so its references do not match its files. The
 * audit therefore follows the files. It confirms a reference for each of their chunks, even if no disk has it: the node
 * then finds that the chunk is lost, lists it, and accepts it from an old disk or a backup. An erasure-coded chunk is
 * rebuilt from the shards of k disks, and stored whole. */
#ifndef SHOAL_FILE_AUDIT_H
#define SHOAL_FILE_AUDIT_H

#include <stdbool.h>

#include "node/wire/name.h"
#include "node/port/disk.h"

enum file_loss {
    FILE_UNREADABLE,         /* the current version lacks a chunk */
    FILE_VERSION_UNREADABLE, /* a kept version lacks one */
    FILE_NAME_LOST,   /* its name was in a lost arc, and only references mention it; may be reported repeatedly */
    FILE_LEFT_BEHIND, /* `rescue --from` has chosen a copy of its arc that is corrupt, or may have another history */
    FILE_ROW_LOST,    /* the row of one of its versions is corrupt or missing; may be reported repeatedly */
    FILE_ONLY_OLD,    /* it has only old versions, in a partition that has lost names */
    /* The names of the following have no bucket. Their key is SPACE or SPACE/KEY. */
    SPACE_KEY_LEFT_BEHIND,
    SPACE_S3_ROW_DIFFERS, /* between the chosen and an unused copy: the row of an S3 key, or of a bucket's rule */
    SPACE_KEYS_LOST,
    SPACE_NAME_LOST, /* this new space gets its keys */
    FILE_LOSSES
};

enum file_audit_mode {
    AUDIT_INSPECT, /* of a node's own disk: writes nothing */
    AUDIT_RECORD,  /* after rescue_store_replay: lists the unreadable files for `shoal status`
                      (node/swarm/status/unreadable.h),  gives their missing chunks a reference, and deletes the marks */
    AUDIT_RESTORE, /* of a node's own disk: only writes the missing references, also to chunks that it lacks */
    AUDIT_PREVIEW, /* of a combined disk: as AUDIT_GATHER, but copies no chunks */
    AUDIT_GATHER   /* of a combined disk: copies the chunks, repairs the references, and lists the unreadable files */
};

struct file_audit_events {
    void (*lost)(void *ctx, enum file_loss kind, const struct name *name);
    /* After each step, with the chunk bytes that it has read. False ends the audit with ERR_ABORTED. */
    bool (*progress)(void *ctx, uint64_t size_bytes);
    void (*done)(void *ctx, int status); /* once, never from inside file_audit_new */
    void *ctx;
};

struct overlay;
struct file_audit_params {
    struct disk *disk;
    enum file_audit_mode mode;
    struct overlay *replayed;    /* for AUDIT_INSPECT: rescue_replayed() */
    struct disk *const *sources; /* only read; none for a node's own disk */
    uint32_t source_count;
    unsigned bits;
    const bool *lost_arcs; /* 2^bits */
    struct file_audit_events events;
};

/* Erasure-coded chunks of which the disks have some shards, but too few. */
struct shard_shortage {
    uint64_t chunks;  /* a chunk counts once for each version that needs it */
    uint32_t missing; /* the most further shards that one of them needs */
};

struct file_audit;
/* The arrays stay the caller's until `done`. */
int file_audit_new(const struct file_audit_params *params, struct file_audit **ret_audit);
/* No event follows. Free it after the disks are closed. */
void file_audit_stop(struct file_audit *a);
void file_audit_free(struct file_audit *a); /* NULL is fine */
/* How many files have a readable current version. */
uint64_t file_audit_readable(const struct file_audit *a);
struct shard_shortage file_audit_shortage(const struct file_audit *a);

#endif
