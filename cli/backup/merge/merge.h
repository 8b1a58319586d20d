/* restore --merge: adds a snapshot to a swarm with another history. It replaces and removes nothing, gives no further
 * access to an existing bucket, and can be repeated. It cannot know which side is right, so it reports differences. */
#ifndef SHOAL_BACKUP_MERGE_H
#define SHOAL_BACKUP_MERGE_H

#include "cli/backup/restore/load.h"

#define MERGE_SPACE LOAD_SPACE "-merge" /* has a key for each name whose versions are being stored */
#define MERGE_SUFFIX_SIZE sizeof(".conflict-01234567")

struct histories {
    const struct load_params *params; /* its catalogue is without lost versions */
    const struct saved_keys *keys;
    const char *added_keys; /* the names of S3 keys, with commas; or NULL */
    bool dry_run, json, skips_corrupt;
    /* For `shoal reclaim`, whose catalogue has only what the swarm lacks. No saved grant returns, and no file gets a
     * grant that it did not have, unless that is accepted. */
    bool is_reclaim, accepts_grants;
    bool keeps_era; /* the swarm's revisions need not rise */
    /* With is_reclaim: whether a missing S3 key of that age was removed on purpose. */
    bool (*was_revoked)(void *ctx, uint64_t created_ms);
    void *ctx;

    /* The remaining members start as zeros. */
    struct load_sender sender;
    struct catalog notes;
    json_t *buckets; /* those that take their files: true if a file may also be stored under a longer name */
    json_t *created; /* the set of those that get their saved quota */
    atomic_uint_fast64_t files, old_versions, repaired, space_keys, failed;
    uint64_t corrupt;          /* skipped versions that the swarm lacks */
    atomic_bool is_incomplete; /* some content is only in the backup */
    atomic_bool has_additions;
    bool awaits_grants; /* some files need accepts_grants */
};

/* Merges, and prints the report. */
int histories_merge(struct histories *h);
/* Returns the name for which a merge has made this copy, for the caller to free, or NULL if it is no copy. */
char *histories_original_name(const char *name);
/* merge_spaces.c: false for a space that a merge ignores, or handles in another step. */
bool histories_space_has_data(const char *space);

static inline const char *histories_source(const struct histories *h) {
    return h->is_reclaim ? "source" : "backup";
}

/* ---- for the steps of a merge. Threads may call the first three. ---- */

enum note_kind { NOTE_ADDED, NOTE_CONFLICT, NOTE_LEFT_OUT, NOTE_REVIEW, NOTE_KINDS };
/* Adds a line to the report. The subject is "file", "bucket", "space", "key", "lock" or "swarm". */
__attribute__((format(printf, 5, 6))) void histories_note(struct histories *h, enum note_kind kind, const char *subject,
                                                          const char *name, const char *format, ...);
void histories_suffix(const char *word, const struct digest *tag, char out[MERGE_SUFFIX_SIZE]);
/* merge_files.c: reports a file that differs, and writes the suffix for its saved content. Returns false if that
 * content cannot be stored. It reads only the times of `present`. */
bool histories_note_conflict(struct histories *h, const char *name, const struct saved_version *saved,
                             const struct listed_version *present, char suffix[MERGE_SUFFIX_SIZE]);

/* merge_files.c, a catalog_visitor: reports a version that is corrupt in the backup, unless the swarm has it. */
void histories_note_corrupt(void *histories, const char *name, const struct saved_version *saved, bool is_current);

int histories_merge_bucket(struct histories *h, const struct catalog_item *item);    /* merge_buckets.c */
int histories_complete_bucket(struct histories *h, const struct catalog_item *item); /* merge_buckets.c */
int histories_check_added_keys(struct histories *h);                                 /* merge_keys.c */
int histories_separate_namesakes(struct histories *h);                               /* merge_keys.c */
int histories_merge_keys(struct histories *h);                                       /* merge_keys.c */
int histories_merge_files(struct histories *h);                                      /* merge_files.c */
int histories_merge_space(struct histories *h, const struct catalog_item *item);     /* merge_spaces.c */

#endif
