/* The names of a bucket, each with all its versions. */
#ifndef SHOAL_BACKUP_LISTING_H
#define SHOAL_BACKUP_LISTING_H

#include <uthash.h>

#include "cli/lib/shoal.h"
#include "crypto/digest.h"

struct listed_version {
    struct shoal_version version;
    struct digest digest;
    uint64_t size, modified_ms;
    uint32_t revision;
    bool is_marker;
};

struct listed_name {
    char *name;
    bool exists;       /* the first version is the current one */
    bool is_versioned; /* its bucket has versioning, enabled or suspended */
    size_t count;
    struct listed_version *versions; /* newest first */
    UT_hash_handle hh;
};

/* Adds the names of the bucket to a hash table. NULL is the empty table. */
int listing_add_bucket(struct shoal *s, const char *bucket, bool is_versioned, struct listed_name **table);
const struct listed_name *listing_find(struct listed_name *table, const char *name); /* or NULL */
void listing_clear(struct listed_name **table);

/* Whether a request has failed because no reachable node has an intact copy. */
bool status_is_corrupt(int status);

#endif
