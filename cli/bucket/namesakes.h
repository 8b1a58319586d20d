/* Keeps a copy of a bucket from giving its rights to another S3 key of the same name.
 *
 * Owners and grantees are stored as IDs, which are unique only within one swarm. A namesake is a key of the target
 * swarm whose ID means another key in the source. A set of holders is a JSON object that has, for each name, its
 * present or last key in the form of S3_KEY_HOLDER_ROW. */
#ifndef SHOAL_BUCKET_NAMESAKES_H
#define SHOAL_BUCKET_NAMESAKES_H

#include <pthread.h>

#include "cli/bucket/description.h"

#define HOLDER_ROWS "key" /* the prefix of the rows of S3_CONFIG_SPACE that describe holders */

/* Ignores a row that describes no holder. */
void holders_add_row(json_t *holders, const char *row, const char *value, size_t size);
int holders_read(struct shoal *shoal, json_t *holders);

/* The IDs that the owners and ACLs of restored files may keep. */
struct file_users {
    /* For each known ID: true if it means the source's key or none, false if it means a namesake, or the holder to
     * record if the swarm has not used that name yet. */
    json_t *ids;
    bool is_same_swarm; /* This decides on all other IDs. */
    pthread_mutex_t lock;
};
/* `source_holders` is NULL if the client cannot read the swarm's keys. Release `out` in either case. */
int file_users_read(struct shoal *shoal, json_t *source_holders, bool is_same_swarm, struct file_users *out);
void file_users_release(struct file_users *users);
/* Finds whether a file may keep its S3 owner and ACL. It records their names in the swarm, so that no later key is a
 * namesake. It is thread-safe. */
int file_users_admit(struct file_users *users, struct shoal *shoal, const struct shoal_system *system, bool *ret_keeps);

/* Call it before the bucket `present` of `shoal` becomes `next`. It fails if a namesake would get a grant, and clears
 * the owner of `next` if that is one. It records the other names in the swarm, so that no later key is a namesake. */
int namesakes_exclude(struct shoal *shoal, json_t *source_holders, const struct bucket_description *present,
                      struct bucket_description *next);

#endif
