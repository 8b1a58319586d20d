/* The entries of a snapshot's catalogue: their keys and values in JSON, and their storage. */
#ifndef SHOAL_BACKUP_ENTRIES_H
#define SHOAL_BACKUP_ENTRIES_H

#include "cli/backup/format/catalog.h"
#include "cli/lib/shoal_storage.h"
#include "cli/lib/shoal.h"
#include "cli/term/progress.h"
#include "cli/tree/copy/worker_pool.h"

/* The start of all keys of a kind. */
#define CATALOG_KIND(kind) "[\"" kind "\","

/* Returns the key [kind, name] or [kind, name, part], for the caller to free. */
char *catalog_key(const char *kind, const char *name, const char *part /* or NULL */);
/* Returns the name in the key of a file, for the caller to free, or NULL for any other key. */
char *catalog_file_name(const char *key);
/* Returns the parsed value, for the caller to release, or NULL. */
json_t *catalog_get_value(struct catalog *c, const char *key);
bool catalog_has_space(struct catalog *c, const char *name);

/* Scans the files whose names start with the bucket and a slash. */
struct catalog_cursor *catalog_scan_bucket(struct catalog *c, const char *bucket);

/* entries_store.c: reads and validates a snapshot's catalogue. It initializes `out`, which is empty after a failure. */
int catalog_load(const struct archive *archive, const struct saved_snapshot *snapshot, struct catalog *out);
/* entries_store.c: stores `c`, as its differences from the loaded or empty catalogue `previous` if that is shorter.
 * Sets *ret_runs for the caller to release, also after a failure. */
int catalog_store(struct archive *archive, struct catalog *c, struct catalog *previous, json_t **ret_runs);

/* One element of "versions" in the value of a file. */
struct saved_version {
    struct shoal_version id;
    uint64_t size, modified_ms;
    struct digest digest;               /* of its content */
    struct digest swarm_digest;         /* differs for a composed file */
    struct shoal_attributes attributes; /* points into `user` */
    uint8_t user[SHOAL_ATTRIBUTES_MAX];
    struct shoal_system system; /* points into `summary` and `details` */
    uint8_t summary[SHOAL_SUMMARY_MAX], details[SHOAL_DETAILS_MAX];
    struct shoal_object_lock lock;
    bool is_marker;
    bool is_lost; /* the swarm could not supply it: it has no blocks and no metadata, and `digest` is the swarm's */
    const json_t *blocks;
    const json_t *inode;   /* NULL unless its bucket has the layout fs; see inodes.h */
    const json_t *extents; /* NULL unless it has holes; the blocks and the digest then cover only these ranges */
    uint64_t data_size;    /* of the blocks */
};
/* Whether the value of a file belongs to a bucket with the layout fs, and whether that of a bucket has it. */
bool catalog_file_is_fs(const json_t *file);
bool catalog_bucket_is_fs(const json_t *bucket);
bool catalog_get_key_id(const json_t *bucket, struct shoal_key_id *out); /* false unless it is encrypted */
bool catalog_get_version(const json_t *version, struct saved_version *out);
/* Whether a file of the swarm has the content of a saved version. */
bool saved_version_matches(const struct saved_version *version, const struct shoal_file *file);
/* Returns the current element of "versions" in the value of a file, or NULL if the file is removed or NULL. */
const json_t *catalog_current_version(const json_t *file);
bool catalog_ends_with_marker(const json_t *versions);
/* These decode other entries, and also return false for a malformed one. */
#define CATALOG_FENCE_ID_MAX 512
bool catalog_get_fence(const json_t *key, const json_t *value, uint8_t id[CATALOG_FENCE_ID_MAX],
                       struct shoal_fence *out);
/* Without history settings, those members are 0. */
bool catalog_get_space(const json_t *value, struct shoal_space_options *out);

bool catalog_is_valid(struct catalog *c);
/* The catalogue must be valid. It remembers the result until it changes. */
void catalog_count(struct catalog *c, struct catalog_totals *out);

/* Starts a stage of the progress line with all files and versions of the catalogue. */
void catalog_begin_progress(struct catalog *c, struct progress *progress);

/* An entry of a loaded or newly built catalogue, parsed. */
struct catalog_item {
    json_t *key, *value;
    const char *kind, *name, *part; /* `part` may be NULL */
};
void catalog_item_init(struct catalog_item *item, const struct catalog_entry *entry);
void catalog_item_release(struct catalog_item *item);
/* Runs `work` on a pool for each entry whose key starts with `prefix`. Returns as pool_finish. */
struct catalog_work {
    const struct cli_args *args;
    uint32_t workers_max;
    struct progress *progress; /* NULL, or counts each file that is not in a file system */
    int (*work)(void *ctx, struct shoal *s, const struct catalog_item *item);
    void *ctx;
    uint64_t failed; /* output: the number of entries for which it has failed */
};
int catalog_each_item(struct catalog *c, const char *prefix, struct catalog_work *work);

/* Visits all versions of all files, in the order of the catalogue and then oldest first. */
typedef void catalog_visitor(void *ctx, const char *name, const struct saved_version *v, bool is_current);
void catalog_each_version(struct catalog *c, catalog_visitor *visit, void *ctx);

#endif
