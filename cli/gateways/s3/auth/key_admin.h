/* Creating, storing and printing access keys, for 'shoal key' and the dashboard. */
#ifndef SHOAL_CLI_S3_KEY_ADMIN_H
#define SHOAL_CLI_S3_KEY_ADMIN_H

#include <jansson.h>
#include <stdio.h>

#include "cli/lib/shoal.h"
#include "cli/gateways/http/arena.h"
#include "cli/gateways/s3/auth/access_key.h"
#include "cli/term/json.h"
#include "crypto/digest.h"

#define S3_TARGET_ERROR_SIZE 384
#define S3_KEY_USED_ROW_SIZE (sizeof(S3_KEY_USED_ROW) + HEX_SIZE(DIGEST_SIZE))
#define S3_KEY_ROWS "key" /* a listing with this prefix has the creators, and then the keys */

/* Creates a key without rights, for a valid name. */
void s3_key_generate(const char *name, struct s3_key *out);
/* Reads BUCKET, BUCKET/PREFIX or '*', also after "s3://". The prefix lies in `text`. */
bool s3_key_read_target(const char *text, char bucket[SHOAL_BUCKET_MAX + 1], const char **ret_prefix,
                        char why[S3_TARGET_ERROR_SIZE]);

/* Names the row that marks these credentials as used. */
void s3_key_used_row(const char *access_key, const char *secret_key, char out[S3_KEY_USED_ROW_SIZE]);

/* Reads S3_KEY_HOLDER_ROW. If it exists, a new key of this name needs an ID. */
struct shoal_op *s3_key_find_holder(struct shoal *shoal, const char *name);
/* Writes that row unless it exists. `holder` is empty, or from s3_key_holder_text. It blocks. */
int s3_key_reserve_name(struct shoal *shoal, const char *name, const char *holder);
const char *s3_key_holder_text(struct http_arena *arena, const struct s3_key *key);
/* Whether the key has the credentials that the decoded row stands for. */
bool s3_key_was_holder(const struct s3_key *key, const struct s3_key *holder);
/* The first gives the key a random ID. The second gives one that is the same in a standby swarm that imports the key.
 */
void s3_key_renew_id(struct s3_key *key);
void s3_key_derive_id(struct s3_key *key);
void s3_key_copy_denials(const struct s3_key *from, struct s3_key *to);

/* A change of rights, or the first rights of a new key. */
struct s3_key_change {
    bool allows, creates_buckets;
    unsigned rights; /* 0: no rule changes */
    const char *bucket, *prefix;
    bool renews;  /* for key_import.c: the bucket is missing, so this grant applies even if the others do not */
    bool rotates; /* only the secret changes */
    bool imports; /* for key_import.c */
    const char *guard_row; /* NULL, or a row that must have this revision */
    uint64_t guard_revision;
    const char *grants;  /* for the audit event of an import that replaces the rules; or NULL */
    const char *summary; /* the whole audit event, if the caller has changed the key itself; or NULL */
    /* Empty, or the mark of the secret that the change replaces, so that 'shoal serve' never stores that again. */
    char retired_row[S3_KEY_USED_ROW_SIZE];
};
void s3_key_apply(struct s3_key *key, const struct s3_key_change *change);

/* `record` is from s3_key_encode. The operations fail with SHOAL_ERR_PRECONDITION if the key exists, has changed since
 * that revision, or does not exist, respectively. */
struct shoal_op *s3_key_create(struct shoal *shoal, const struct s3_key *key, const char *record,
                               const struct s3_key_change *change, const char *creator);
struct shoal_op *s3_key_update(struct shoal *shoal, const struct s3_key *key, const char *record,
                               const struct s3_key_change *change, uint64_t revision);
struct shoal_op *s3_key_remove(struct shoal *shoal, const char *name);

/* Returns false for the row of a key. Adds the row of a creator to a JSON object, under the key's name. */
bool s3_key_note_creator(json_t *creators, const struct shoal_key *row);
/* Returns NULL if an earlier release has created the key. */
const char *s3_key_creator(const json_t *creators, const struct s3_key *key);

/* Prints their names, separated by commas. */
void s3_print_rights(FILE *out, unsigned rights);
void s3_key_print_json(struct json_writer *writer, const struct s3_key *key, const char *creator, bool with_secret);

#endif
