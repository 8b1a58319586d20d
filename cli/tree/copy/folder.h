/* A stored folder as a source and a target, for the engine and for cli/sync/twoway. */
#ifndef SHOAL_TREE_FOLDER_H
#define SHOAL_TREE_FOLDER_H

#include "cli/bucket/description.h"
#include "cli/tree/copy/reuse.h"

/* folder.c */
const char *folder_bucket(const char *folder, char out[SHOAL_BUCKET_MAX + 1]);
bool folder_is_bucket(const char *folder);
bool folder_is_one_bucket(const struct transfer *t); /* whether both folders have the same name of a bucket */
int folder_find_layout(const struct tree *folder, bool *ret_is_fs);
/* An object with server-side encryption stays encrypted, and so needs no key, wherever the target can hold it. */
bool folder_copy_keeps_sse(const struct tree_file *file);
/* Finds whether the source has another version than the entry, and gives that to the entry. */
int folder_refresh(const struct tree_side *side, struct tree_entry *entry, bool *ret_has_changed);

/* folder_target.c */
int folder_examine(struct transfer *t);
int folder_apply(struct transfer *t);
/* The puts of a caller that has no plan. `open` takes the place of tree_file_open, and may refuse or adapt a file.
 * `reuses`: some file has at least REUSE_SIZE_MIN bytes. */
struct tree_storing *folder_storing_new(struct transfer *t, int (*open)(struct tree_file *file), bool reuses);
void folder_storing_free(struct tree_storing *s);
/* Stores an entry of a directory in place of its counterpart, and sets its `run`. Thread-safe. */
int folder_store_local(struct tree_storing *s, struct pool_worker *worker, struct tree_entry *entry, void *job);

/* folder_pair.c: fails a pass over ciphertext if a bucket has been replaced since tree_pair_folders. */
int folder_check_pair(const struct transfer *t);
/* folder_bucket.c: creates, updates or reviews the target's bucket, in each whole run and at most once a minute in
 * others. */
int folder_prepare_bucket(const struct transfer *t);
/* folder_bucket.c: creates the target's bucket with the source's key id, if it is new. */
int folder_create_encrypted(struct tree_options *options, const struct tree_side *from, const struct tree_side *to,
                            bool *ret_is_new);

/* remote_records.c: fetches the metadata that listings leave out: of directories, hard links, and the entries that are
 * also in `local`. Prints errors and returns an exit code. */
int remote_records_load(struct transfer *t, struct tree_entries *entries, const struct tree_entries *local);
/* Sets `is_composed`, which a listing lacks, where a local copy with a rounded time has another digest. */
int remote_records_find_composed(struct transfer *t, const struct tree_entries *entries,
                                 const struct tree_entries *local);

/* sse.c: as scan_digests, for objects with server-side encryption. A local file with equal content gets their `digest`.
 */
int sse_compare(struct transfer *t, int root, struct tree_entries *local, const struct tree_entries *stored);
/* Returns false if the folder that is the target certainly has no such object. */
bool sse_may_be_replaced(struct transfer *t);
/* Whether the target's bucket refuses plain text from this run. `node_copies`: the content does not pass through this
 * client, which therefore cannot encrypt it. It takes a round trip, unless an upload has sent the lookup before. */
bool sse_refuses_plain_text(struct transfer *t, bool node_copies);
void sse_request_setting(struct transfer *t);
/* Fails if this client can decrypt none of the files that the plan fetches. Prints errors and returns an exit code. */
int sse_check_readable(const struct transfer *t);

/* folder_compare.c: sets `hints.is_equal` in a source that is no directory. */
int folder_compare(struct transfer *t);
/* Compares the headers and tags of S3. */
bool folder_same_headers(const struct shoal_system *a, const struct shoal_system *b);

/* folder_delta.c */
#define DELTA_UNUSABLE (-1) /* in place of an exit code, and without a message: download the whole file instead */
struct folder_delta {
    struct pool_worker *worker;
    struct transfer *transfer;
    const struct tree_entry *entry;
    struct shoal_op *stat;
    const struct shoal_file *stored; /* the entry's description */
    const struct tree_entry *old;    /* the file of the target that is reused */
    int old_fd;                      /* of that file in a directory, or -1 */
    struct buf chunks;
    size_t resumed;      /* the first chunks, which folder_delta_resume has passed on */
    uint8_t *content;    /* of one chunk */
    uint64_t downloaded; /* bytes */
};
/* Whether the target is cheaper to read than the source. */
bool folder_delta_applies(const struct transfer *t);
/* Returns whether one of the candidates can save a part of the entry's download. Release the delta in any case. */
bool folder_delta_plan(struct folder_delta *delta, struct transfer *t, struct pool_worker *worker,
                       const struct tree_entry *entry, const struct reuse_candidates *candidates);
/* Passes on the start of the file `fd`, as far as it has the entry's chunks. folder_delta_read then gives the rest. */
void folder_delta_resume(struct folder_delta *delta, int fd, tree_sink *sink, void *ctx);
/* An upload_supplier of the entry's listed version. */
int folder_delta_read(void *folder_delta, tree_sink *sink, void *ctx);
void folder_delta_close_old(struct folder_delta *delta);
void folder_delta_release(struct folder_delta *delta);

/* folder_twin.c: whether offers may miss the content of a renamed file. */
bool folder_needs_twins(const struct transfer *t);
/* Stores an open local file under a new name by copying a candidate that has the same content and attributes. Returns
 * DELTA_UNUSABLE if the file must be sent. */
int folder_copy_twin(struct tree_file *file, const struct reuse_candidates *candidates,
                     const struct shoal_change_options *options);

/* folder_rename.c: does all of mv -r in one step if the bucket can, and then sets `is_applied`. */
int folder_try_rename(struct transfer *t);

#endif
