/* Keeps a copy of a bucket from giving its rights to another S3 key of the same name.
 *
 * Owners and grantees are stored as IDs, which are unique only within one swarm. A namesake is a key of the target
 * swarm whose ID means another key in the source. A set of holders is a JSON object that has, for each name, its
 * present or last key in the form of S3_KEY_HOLDER_ROW. */
#ifndef SHOAL_BUCKET_NAMESAKES_H
#define SHOAL_BUCKET_NAMESAKES_H

#include "cli/bucket/description.h"

#define HOLDER_ROWS "key" /* the prefix of the rows of S3_CONFIG_SPACE that describe holders */

/* Ignores a row that describes no holder. */
void holders_add_row(json_t *holders, const char *row, const char *value, size_t size);
int holders_read(struct shoal *shoal, json_t *holders);

/* Adds the ID of each namesake in the swarm as a member to the object `ids`. */
int namesakes_find(struct shoal *shoal, json_t *source_holders, json_t *ids);
/* Whether the S3 owner or the ACL of a file has one of those IDs. */
bool namesakes_reach_file(json_t *ids, const struct shoal_system *system);

/* Call it before the bucket `present` of `shoal` becomes `next`. It fails if a namesake would get a grant, and clears
 * the owner of `next` if that is one. It records the other names in the swarm, so that no later key is a namesake. */
int namesakes_exclude(struct shoal *shoal, json_t *source_holders, const struct bucket_description *present,
                      struct bucket_description *next);

#endif
