/* Reads a swarm into a catalogue, and its files into the blocks of a backup. */
#ifndef SHOAL_BACKUP_SAVE_H
#define SHOAL_BACKUP_SAVE_H

#include "cli/backup/format/entries.h"
#include "cli/term/connect.h"
#include "cli/term/progress.h"

struct save_params {
    const struct cli_args *args;
    struct shoal *shoal;
    struct archive *archive;
    struct catalog *previous; /* versions that it has are not read again, */
    bool full;                /* unless this is set */
    struct catalog *rules;    /* receives the S3 rules of each bucket that is listed */
    bool *lacks_bucket;       /* set if a whole bucket is lost */
    bool previous_has_gaps;
    json_t *gaps; /* receives the set of the parts that have corrupt metadata */
};

/* Ends a part of the backup, such as "bucket" "photos", and adds it to the gaps if it has met corrupt metadata. The
 * handle must have shoal_skip_corrupt. */
void save_end_part(const struct save_params *params, const char *kind, const char *name);

/* Adds the buckets and the files, with a mark on each lost version. Sets *ret_read_bytes to the size of the content
 * that was downloaded. */
int save_files(const struct save_params *params, struct catalog *out, uint64_t *ret_read_bytes);

/* These return the entry of a version, without its blocks, and that of a space. */
json_t *save_describe_version(const struct shoal_file *file);
json_t *save_describe_space(const struct shoal_space *space, uint64_t revision);

struct save_context {
    const struct save_params *save;
    struct catalog *resumed, *out; /* the first has the files of an interrupted run */
    struct progress *progress;
    atomic_uint_fast64_t *read_bytes;
    void (*journal)(void *ctx, const char *key, const char *value); /* receives each file that was read */
    void *ctx;
};
/* save_tree.c, for save_files: adds the files of a bucket with the layout fs. */
int save_tree(const struct save_context *params, const char *bucket);

/* Adds the spaces, or the only one that is named, each at one revision. Counts the keys that it leaves out because they
 * have a lease. */
int save_spaces(const struct save_params *params, const char *only /* or NULL */, struct catalog *out,
                uint64_t *ret_leased_keys);
/* After save_spaces: adds the rules of the buckets that were deleted since their files were saved. */
int save_deleted_rules(const struct save_params *params, struct catalog *out);
/* Whether a space's revision is lower than in the previous snapshot, which proves that the swarm was rolled back. */
bool save_shows_rollback(struct catalog *previous, struct catalog *saved);
int save_fences(struct shoal *shoal, struct catalog *out);

#endif
