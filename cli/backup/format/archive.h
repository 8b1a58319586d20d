/* A backup directory: its lock, its header and its snapshots. FORMAT.md defines the format.
 *
 * In this folder, a function that returns an int has printed its error, and returns an exit code of command.h. */
#ifndef SHOAL_BACKUP_ARCHIVE_H
#define SHOAL_BACKUP_ARCHIVE_H

#include <stdatomic.h>

#include "cli/backup/format/record.h"
#include "cli/lib/shoal.h"

/* Format 2 adds packs, sorted catalogues and lost versions. An older directory gets it with its next snapshot. Format 3
 * adds buckets with the layout fs, and format 4 those with sse=required and spaces with history settings. Format 5
 * adds gaps, which an earlier release would take for removals. Format 6 adds daily snapshots, which it would delete,
 * and the S3 configuration of S3_FORMAT, with which it would publish files. Only a snapshot that needs one of these
 * four formats has it. */
#define ARCHIVE_FORMAT_LOG 1
#define ARCHIVE_FORMAT_PACKS 2
#define ARCHIVE_FORMAT_TREES 3
#define ARCHIVE_FORMAT_SETTINGS 4
#define ARCHIVE_FORMAT_GAPS 5
#define ARCHIVE_FORMAT_SAFE_DEFAULTS 6
#define ARCHIVE_FORMAT_NEWEST ARCHIVE_FORMAT_SAFE_DEFAULTS
#define ARCHIVE_KEEP_DEFAULT 7
#define ARCHIVE_KEEP_MAX 100000
#define ARCHIVE_BLOCKS "blocks"
#define ARCHIVE_PACKS "packs"
#define ARCHIVE_PROGRESS "progress"
#define ARCHIVE_RESTORED "restored"

enum archive_use {
    ARCHIVE_READ,    /* shares the directory with other readers */
    ARCHIVE_RESTORE, /* reads it, and excludes all other commands */
    ARCHIVE_WRITE    /* likewise, and accepts a missing or empty directory */
};

struct archive {
    const char *path;
    int fd;
    bool is_new;         /* it has no header yet */
    bool header_corrupt; /* `swarm` and `format` come from the snapshots */
    bool is_prepared;    /* for writing */
    uint64_t format;
    struct digest swarm;
    struct packs *packs; /* see packs.h */
    uint64_t *numbers;   /* of its snapshots, ascending */
    size_t count;
    atomic_uint_fast64_t written_bytes, temporary_count;
    atomic_int *full_errno; /* if set, archive_fail stores the error of a full disk there, and does not print it */
    /* If set, there is no directory, and this supplies the blocks, as block_read does. */
    char *(*read_block)(void *ctx, const json_t *id, size_t *ret_size);
    void *ctx;
};

struct saved_retention {
    uint64_t keep;
    bool keeps_days; /* the user has chosen no number, so `keep` is ARCHIVE_KEEP_DEFAULT; see retention.h */
};

struct saved_snapshot {
    uint64_t number;
    struct digest id; /* of its text */
    bool has_gaps;    /* it omits corrupt metadata, and so unknown files or keys */
    bool lacks_keys;  /* some of that is in spaces, which also hold the rules of S3 */
    struct digest swarm;
    struct saved_retention retention;
    uint64_t format, began_ms, era, lost_versions;
    uint64_t last_node;  /* the highest member number; 0 if an earlier release has written it */
    uint64_t loss_stamp; /* of the losses that were pending when it began; see losses_stamp */
    struct shoal_bookmark_token bookmark;
    json_t *catalog; /* the blocks of its catalogue, in nested arrays; the owner of the snapshot releases them */
};

bool archive_exists(const char *path); /* even a corrupt one */
/* archive_close must follow, also after a failure. */
int archive_open(struct archive *a, const char *path, enum archive_use use);
void archive_close(struct archive *a);
/* Before the first write: refuses the backup of another swarm, creates missing parts and removes temporary files. */
int archive_prepare(struct archive *a, const struct digest *swarm);
/* Takes the place of the swarm's id in the backup of one space. No release then mixes its snapshots with others, which
 * they would push out. */
struct digest archive_id_of_space(const struct digest *swarm, const char *space);
/* Takes errno, and returns whether a->full_errno has received it. */
bool archive_defers_error(const struct archive *a);
/* Prints the cause in errno for a file of the directory. */
int archive_fail(const struct archive *a, const char *action, const char *name);

/* Returns a whole file with a terminator, for the caller to free, or NULL with errno set. */
char *archive_read(const struct archive *a, const char *name, size_t size_max, size_t *ret_size);
/* Creates or replaces a file atomically. If it is `durable`, so is everything written before it. Threads may call it.
 */
int archive_write(struct archive *a, const char *name, const void *bytes, size_t size, bool durable);
/* Returns a new file without a name, or -1 with errno set. It is in the backup if that is being written, and otherwise
 * in TMPDIR. */
int archive_open_temporary(const struct archive *a);
int archive_fail_temporary(const struct archive *a);                   /* prints the cause in errno */
int archive_make_directory(const struct archive *a, const char *name); /* it may exist */
/* Visits the entries of a directory, except clutter, until one fails. A missing directory has none. */
typedef int archive_visitor(struct archive *a, int directory_fd, const char *name, void *ctx);
int archive_each(struct archive *a, const char *directory, archive_visitor *visit, void *ctx);

/* The era of the last restore since the last backup, or 0. These two print nothing, and set errno on failure. */
bool archive_read_restored(const struct archive *a, uint64_t *ret_era);
bool archive_write_restored(const struct archive *a, uint64_t era);

int saved_snapshot_read(const struct archive *a, uint64_t number, struct saved_snapshot *out);
/* The same without a message, and for any swarm. Sets errno, to EBADMSG for a corrupt snapshot. */
bool saved_snapshot_try(const struct archive *a, uint64_t number, struct saved_snapshot *out);
/* Completes a backup, sets snapshot->number, and raises the format of a snapshot with gaps. */
int saved_snapshot_commit(struct archive *a, struct saved_snapshot *snapshot);
/* Durably removes each snapshot a->numbers[i] for which kept[i] is false. Only blocks_sweep and archive_close may
 * follow. */
int saved_snapshots_trim(struct archive *a, const bool *kept);

#endif
