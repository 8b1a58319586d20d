/* Builds one node of a new swarm from the disks of several stopped nodes of an old one. The disks may be copies of
 * different ages, and they are only read.
 *
 * Each group comes from the replica with the most up-to-date log (Raft §5.4.1), which has every entry that was
 * committed on any of the others. Its whole log is applied, committed or not. The new node has a new identity and
 * member number, and its first start completes the rescue as after rescue_alone (rescue_start.c).
 *
 * A group may have two histories (combine_rivals_internal.h). The files that only its other copies have are reported as
 * left behind. So are those that a corrupt copy has lost. Such a copy is repaired before its log is applied.
 *
 *   combine_new: read the sources ──▶ combine_build: copy the groups, audit the files ──▶ combine_commit */
#ifndef SHOAL_COMBINE_H
#define SHOAL_COMBINE_H

#include "crypto/identity.h"
#include "node/recovery/file_audit.h"
#include "node/recovery/rescue.h"
#include "node/recovery/state_repair.h"

#define COMBINE_SOURCES_MAX 64

struct combine_params {
    struct disk *sources[COMBINE_SOURCES_MAX];
    uint32_t source_count;
    bool names_only; /* for a preview that reads no chunk, and leaves the references as they are */
    struct random *random;
    struct file_audit_events events; /* `done` is called once after each of the three steps */
    /* Gets events.ctx, once for each source that has a FILE_LEFT_BEHIND or a SPACE_KEY_LEFT_BEHIND. */
    void (*left_behind)(void *ctx, uint32_t source, enum file_loss kind, const struct name *name);
};

struct combine_source {
    bool has_node; /* otherwise only its chunks are used, and the other fields are zero */
    struct rescue_swarm swarm;
    uint64_t newest_ms;       /* the time of its newest change, since 1970; 0: it has none */
    uint32_t arcs, arcs_used; /* arcs that it has, and those taken from it */
    uint32_t torn;            /* groups without their log, which begins after their state */
    uint32_t stateless;       /* groups that are skipped, because they have only a log; they include the next */
    uint32_t installing;      /* groups that are skipped, because the installation of a snapshot was interrupted */
};

struct combine_report {
    struct combine_source sources[COMBINE_SOURCES_MAX];
    uint32_t first_node;    /* the first source that has one */
    uint32_t failed_source; /* the source that caused an error; source_count: none did */
    uint32_t arcs, lost_count, corrupt_count;
    bool *lost_arcs;    /* by arc: no source has it */
    bool *corrupt_arcs; /* by arc: its newest copy lacks rows; final after combine_build */
    uint64_t readable;  /* number of readable files, after combine_build */
    struct shard_shortage shortage;
    struct repair_report repair; /* of the corrupt arcs; only its buckets are of use */
};

struct combiner;
/* `done` gets ERR_NOT_FOUND if no source has a node, ERR_EXISTS if a node belongs to another swarm than the first, or
 * the other errors of rescue_new. */
int combine_new(const struct combine_params *params, struct combiner **ret_combiner);
/* The target's DISK_LOG and DISK_META must be empty. Chunks that an interrupted run left there are reused. With
 * is_preview no chunks are copied, and the result cannot be committed. */
void combine_build(struct combiner *m, struct disk *target, bool is_preview);
/* The last transaction makes the target a node. ERR_TOO_LARGE, without `done`: no member number is left. */
int combine_commit(struct combiner *m, const struct identity *identity, uint64_t now_ms);
const struct combine_report *combine_report(const struct combiner *m);
/* No event follows. Free it after the disks are closed. */
void combine_stop(struct combiner *m);
void combine_free(struct combiner *m); /* NULL is fine */

#endif
