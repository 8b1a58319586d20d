/* An access key and its rights, as `shoal key` stores it and the gateways read it. Pure. */
#ifndef SHOAL_S3_ACCESS_KEY_H
#define SHOAL_S3_ACCESS_KEY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/base/s3_config.h"

/* Only admins can use spaces that begin with "s3-system/" (node/service/rights.c). */
/* Each is followed by the key's name. The node logs the changes of keys (node/service/audit.c). */
#define S3_KEY_CREATOR_ROW "key-creator/" /* the access key, and then the creator */
#define S3_KEY_CHANGE_ROW "change/"       /* a summary of the latest change, for the audit event */
/* Every import changes this row, so that two of them cannot store one access key under two names. */
#define S3_KEY_IMPORT_ROW "key-import"
/* It is followed by a digest of credentials that 'shoal serve' has stored, found or replaced, and outlives the key. */
#define S3_KEY_USED_ROW "key-used/"
/* It is followed by a name, and outlives the key. It has the record of the name's last key, with a digest for the
 * secret and only the denials; or it is empty if that key is unknown. */
#define S3_KEY_HOLDER_ROW "key-holder/"
#define S3_KEY_DECLARER "shoal serve" /* the creator of a declared key */

#define S3_USER_MAX 64        /* bytes of a key's name or ID */
#define S3_SWARM_USER "shoal" /* owns the buckets that no key has created */
/* The least sizes are MinIO's. */
#define S3_ACCESS_KEY_MIN 3
#define S3_ACCESS_KEY_MAX 128
#define S3_SECRET_KEY_MIN 8
#define S3_SECRET_KEY_MAX 128
#define S3_KEY_RULES_MAX 200
#define S3_REMOVED_SUFFIX "@removed"
#define S3_ALL_BUCKETS "*"
#define S3_NEW_BUCKET "" /* A rule on this lets the key create the bucket that its prefix names, and nothing else. */

enum s3_right { S3_RIGHT_ANY = 0, S3_RIGHT_READ = 1, S3_RIGHT_WRITE = 2, S3_RIGHT_OWNER = 4, S3_RIGHTS_ALL = 7 };
enum s3_decision { S3_UNDECIDED, S3_ALLOWED, S3_DENIED };

struct s3_key_rule {
    char *bucket, *prefix;
    unsigned allowed, denied; /* disjoint sets of enum s3_right */
};

struct s3_key {
    char name[S3_USER_MAX + 1], access_key[S3_ACCESS_KEY_MAX + 1], secret_key[S3_SECRET_KEY_MAX + 1];
    char id[S3_USER_MAX + 1]; /* empty for the first key of its name; see s3_key_id */
    uint64_t created_ms;
    bool creates_buckets;
    struct s3_key_rule *rules;
    size_t rule_count;
};

/* Owners, ACLs and policies are stored with this ID, so that no later key of the same name gets their rights. */
static inline const char *s3_key_id(const struct s3_key *key) {
    return key->id[0] != '\0' ? key->id : key->name;
}

/* Returns false unless the key has this ID, or has it as its name. Otherwise writes the name under which users see the
 * ID: that of the key, or NAME@removed for an earlier key. */
bool s3_key_names_user(const struct s3_key *key, const char *id, char out[S3_USER_MAX + 1]);

/* Letters, digits, '.', '_', '@' and '-', beginning with a letter or a digit. */
bool s3_user_is_valid(const char *name);
/* Printable ASCII without spaces and commas, which separate the parts of an Authorization header. */
bool s3_access_key_is_valid(const char *text);
/* UTF-8 without control characters. */
bool s3_secret_key_is_valid(const char *text);
const char *s3_right_name(enum s3_right right);

/* Returns false if the record is malformed, or has a member from a later release. Release `out` in either case. */
bool s3_key_decode(const char *json, size_t size, struct s3_key *out);
/* Returns a text to free, or NULL if a prefix is not UTF-8. */
char *s3_key_encode(const struct s3_key *key);
void s3_key_release(struct s3_key *key);

/* Allows or denies the rights on the prefix, and on everything below it. */
void s3_key_set_rights(struct s3_key *key, const char *bucket, const char *prefix, unsigned rights, bool allows);
/* Replaces the rule with exactly this prefix, and no other. Without any rights it removes that rule. */
void s3_key_set_rule(struct s3_key *key, const char *bucket, const char *prefix, unsigned allowed, unsigned denied);
/* Allows those of the rights on which no rule decides, and leaves all other rules. Returns whether there are any. */
bool s3_key_fill_rights(struct s3_key *key, const char *bucket, const char *prefix, unsigned rights);
/* Removes the rights that rules give on this deleted bucket. A former owner may still create it again, and denials
 * stay. Returns whether the key has changed. */
bool s3_key_leave_bucket(struct s3_key *key, const char *bucket);
bool s3_key_may_create_again(const struct s3_key *key, const char *bucket);
/* The most specific rule that covers `name` and mentions the right decides. `key` is NULL for an anonymous client.
 * No client reads a job's copy of a file, which lacks the policy of its source. */
enum s3_decision s3_key_verdict(const struct s3_key *key, const char *bucket, const char *name, enum s3_right right);
/* Whether any right on any part of the bucket is allowed. */
bool s3_key_reaches(const struct s3_key *key, const char *bucket);

#endif
