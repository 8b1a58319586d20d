/* Finds and replaces the keys to which an ACL or a policy gives rights. Pure.
 *
 * Clients write and read the names of keys, and the swarm stores their IDs (access_key.h). */
#ifndef SHOAL_S3_GRANTEES_H
#define SHOAL_S3_GRANTEES_H

#include "cli/gateways/http/arena.h"

/* Returns `user`, or its replacement. */
typedef const char *s3_user_map(void *ctx, struct http_arena *arena, const char *user);

/* Both return their input if nothing is replaced. */
const char *s3_acl_map_grantees(struct http_arena *arena, const char *acl, s3_user_map *map, void *ctx);
/* The parser must have accepted the policy. A place that restricts a key, such as the Principal of a Deny, is no
 * grantee: it keeps the name, and so applies to every key of that name. */
const char *s3_policy_map_grantees(struct http_arena *arena, const char *policy, s3_user_map *map, void *ctx);

#endif
