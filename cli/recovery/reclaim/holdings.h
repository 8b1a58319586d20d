/* An index of the versions, inodes and keys that the running swarm has. The copy that a merge makes of a conflict or
 * of old versions counts under the name of its original. */
#ifndef SHOAL_RECLAIM_HOLDINGS_H
#define SHOAL_RECLAIM_HOLDINGS_H

#include "cli/backup/format/digest_map.h"
#include "cli/backup/format/entries.h"

/* Each kind of fact has a name and a detail, and gives a number that is not 0. */
enum holding {
    HOLDS_BUCKET,       /* bucket -> enum bucket_holding */
    HOLDS_VERSION,      /* name, version id */
    HOLDS_CURRENT,      /* name, digest */
    HOLDS_CONTENT,      /* name, digest; of any version */
    HOLDS_INODE,        /* bucket, inode -> 1 + its count of content changes */
    HOLDS_INODE_STATE,  /* bucket, struct inode_state -> 1 + its time of change, in ms */
    HOLDS_PATH,         /* path, size -> inodes */
    HOLDS_DIRECTORY,    /* path -> its group (32 bits), and its mode (32) */
    HOLDS_OWNER,        /* path of a directory, user id */
    HOLDS_KEY,          /* space, holdings_key_digest() */
    HOLDS_SPACE,        /* space -> its incarnation */
    HOLDS_INODE_ACCESS, /* bucket, struct inode_access */
    HOLDS_MODE          /* path of a file -> its mode */
};
enum bucket_holding { BUCKET_IS_MISSING = 1, BUCKET_IS_PRESENT };

/* Two histories can give one number and count to different content, but hardly the same time. */
struct inode_state {
    uint64_t inode, content, modified_ns;
};

struct inode_access {
    uint64_t inode, mode, uid, gid;
};

struct holdings {
    struct shoal *shoal;
    struct digest_map facts;
};

/* Adds all spaces, and the buckets of the catalogue, unless they are indexed already. */
int holdings_read(struct holdings *h, struct catalog *catalog);
void holdings_clear(struct holdings *h);

struct digest holdings_fact(enum holding kind, const char *name, const void *detail, size_t size);
uint64_t holdings_get(const struct holdings *h, enum holding kind, const char *name, const void *detail, size_t size);
struct digest holdings_key_digest(const char *key, const void *value, size_t size);
/* Reads the swarm's files of this path and size, and compares them with a version of a file system. */
bool holdings_have_file(const struct holdings *h, const char *bucket, const char *path,
                        const struct saved_version *saved);

#endif
