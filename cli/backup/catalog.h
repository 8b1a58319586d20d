/* The catalogue of a snapshot: a map from keys to values, both in JSON. On disk it is a log of changes in blocks, and a
 * snapshot appends to the log of the previous one. A catalogue is not thread-safe. */
#ifndef SHOAL_BACKUP_CATALOG_H
#define SHOAL_BACKUP_CATALOG_H

#include <uthash.h>

#include "cli/backup/blocks.h"
#include "cli/lib/shoal_storage.h"
#include "cli/lib/shoal.h"

struct catalog_entry {
    char *key, *value;
    UT_hash_handle hh; /* hh.next and hh.prev are its neighbours; after catalog_load, in the order of their keys */
};

struct catalog { /* all zeros: empty */
    struct catalog_entry *entries;
    uint64_t log_bytes; /* of the log from which it was loaded */
};

/* Returns the key [kind, name] or [kind, name, part], for the caller to free. */
char *catalog_key(const char *kind, const char *name, const char *part /* or NULL */);
bool catalog_is_kind(const struct catalog_entry *e, const char *kind);
const char *catalog_get(const struct catalog *c, const char *key); /* or NULL */
/* Takes both strings. A NULL value removes the entry. */
void catalog_set(struct catalog *c, char *key, char *value);
void catalog_move(struct catalog *to, struct catalog *from);
void catalog_clear(struct catalog *c);

/* Applies a line of the log, without its newline. Returns false if it is malformed. */
bool catalog_apply(struct catalog *c, const char *line);
/* Reads and validates a snapshot's catalogue. `out` is empty after a failure. */
int catalog_load(const struct archive *a, const struct saved_snapshot *s, struct catalog *out);
/* Stores `c`. On entry `blocks` has the log of `previous`, and afterwards that of `c`. */
int catalog_store(struct archive *a, struct catalog *c, const struct catalog *previous, json_t *blocks);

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
};
bool catalog_get_version(const json_t *version, struct saved_version *out);
/* Returns the current element of "versions" in the value of a file, or NULL if the file is removed or NULL. */
const json_t *catalog_current_version(const json_t *file);
bool catalog_ends_with_marker(const json_t *versions);
/* These decode other entries, and also return false for a malformed one. */
#define CATALOG_FENCE_ID_MAX 512
bool catalog_get_fence(const json_t *key, const json_t *v, uint8_t id[CATALOG_FENCE_ID_MAX], struct shoal_fence *out);
bool catalog_get_bucket(const json_t *v, struct shoal_bucket_settings *out);
/* Without a record, `created_ms` is 0. The owner points into `v`. */
bool catalog_get_record(const json_t *v, struct shoal_bucket_options *out);
/* A bucket with the default policy has none in the backup. */
bool catalog_get_storage(const json_t *v, struct shoal_storage_policy *out);
bool catalog_storage_is_default(const struct shoal_storage_policy *p);

struct catalog_totals {
    uint64_t files, bytes, old_versions, old_bytes, lost_versions, buckets, spaces, keys, fences;
};
void catalog_count(const struct catalog *c, struct catalog_totals *out);

/* An entry of a loaded or newly built catalogue, parsed. */
struct catalog_item {
    json_t *key, *value;
    const char *name, *part; /* `part` may be NULL */
};
void catalog_item_init(struct catalog_item *item, const struct catalog_entry *e);
void catalog_item_release(struct catalog_item *item);

/* Visits all versions of all files, in the order of the catalogue and then oldest first. */
typedef void catalog_visitor(void *ctx, const char *name, const struct saved_version *v, bool is_current);
void catalog_each_version(const struct catalog *c, catalog_visitor *visit, void *ctx);

#endif
