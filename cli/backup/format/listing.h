/* The names of a bucket, each with all its versions. */
#ifndef SHOAL_BACKUP_LISTING_H
#define SHOAL_BACKUP_LISTING_H

#include "cli/backup/format/entries.h"

struct listed_version {
    struct shoal_version version;
    struct digest digest;
    uint64_t size, modified_ms;
    uint64_t mtime_ns; /* of its attributes; 0 if it has none */
    uint32_t revision;
    bool is_marker;
};

struct listed_name {
    char *name;
    bool exists;       /* the first version is the current one */
    bool is_versioned; /* its bucket has versioning, enabled or suspended */
    size_t count;
    struct listed_version *versions; /* newest first */
};

/* Adds the names of the bucket to `listing`, under the keys of their files. Only the next functions know its values.
 * CLI_DEGRADED: the whole bucket is lost. */
int listing_add_bucket(struct shoal *shoal, const char *bucket, bool is_versioned, struct catalog *listing);
/* The same without automatic versions, which a backup omits: its own snapshots are the history. */
int listing_add_to_save(struct shoal *shoal, const char *bucket, bool is_versioned, struct catalog *listing);
/* The caller frees the results. */
struct listed_name *listing_find(struct catalog *listing, const char *name); /* or NULL */
struct listed_name *listing_decode(const struct catalog_entry *entry);
void listed_name_free(struct listed_name *listed); /* NULL is fine */

/* Returns the index of a version, or listed->count. */
size_t listed_name_find(const struct listed_name *listed, const struct shoal_version *id);
/* Drops the versions that are newer than the one at `index`, and makes that the current one. */
void listed_name_go_back(struct listed_name *listed, size_t index);
void listed_name_insert(struct listed_name *listed, size_t index, const struct shoal_file *file);

/* Whether a request has failed because no reachable node has an intact copy. */
bool status_is_corrupt(int status);

#endif
