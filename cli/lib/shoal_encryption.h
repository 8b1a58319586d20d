/* libshoal: encrypted buckets. The conventions are those of shoal.h.
 *
 * If this machine has a key for a bucket, every function on its files encrypts and decrypts names, content and
 * attributes, and needs no further call. A missing or wrong key gives SHOAL_ERR_ENCRYPTED, and so do multipart uploads,
 * compositions, transactions, system parts and copies to or from another bucket. A file that was changed without the
 * key gives SHOAL_ERR_CORRUPT. A listing is sorted in memory before it returns its first name.
 *
 * A request in such a bucket may first need a lookup of its key id. A function that waits for a result also waits for
 * those lookups, for up to a second or its wait limit; shoal_run does not.
 *
 * With a key for the bucket, shoal_fs_open fails unless `is_flat` is set. With `is_flat`, the handle does not look for
 * that bucket's key again until the file system is freed. */
#ifndef SHOAL_ENCRYPTION_H
#define SHOAL_ENCRYPTION_H

#include "shoal.h"

#ifdef __cplusplus
extern "C" {
#endif

enum shoal_encryption {
    SHOAL_ENCRYPTION_KEYS,       /* use this machine's keys; the default of shoal_open */
    SHOAL_ENCRYPTION_NO_KEYS,    /* refuse encrypted buckets; the default of shoal_open_for */
    SHOAL_ENCRYPTION_READ_ONLY,  /* read their ciphertext, and refuse changes */
    SHOAL_ENCRYPTION_CIPHERTEXT, /* send all names and bytes as they are, as a backup does */
    SHOAL_ENCRYPTION_SSE_WRITES, /* as SHOAL_ENCRYPTION_NO_KEYS, but changes use the master keys of SSE-S3 */
    SHOAL_ENCRYPTION_SSE         /* the same, and reads use them too */
};
/* Call it before the handle's first operation on a file. Only the last two may replace each other later. */
int shoal_set_encryption(struct shoal *s, int encryption);

/* Reads the id of a bucket's key. It is all zeros unless the bucket exists and is encrypted. Given as BUCKET/KEY,
 * it needs only the arc of that name, and as BUCKET/ only one arc. */
struct shoal_op *shoal_bucket_key_id(struct shoal *s, const char *bucket);
int shoal_bucket_key_id_result(struct shoal_op *op, struct shoal_key_id *out);
/* The same operation reads the bucket's enum shoal_sse, and its enum shoal_layout. */
int shoal_bucket_sse_result(struct shoal_op *op, int *ret_sse);
int shoal_bucket_layout_result(struct shoal_op *op, int *ret_layout);
/* Fails with SHOAL_ERR_ENCRYPTED if this machine has a key for the bucket of this file, or if the swarm has it as
 * encrypted. It needs only the arc of that name, and does not send the name. */
struct shoal_op *shoal_check_plain(struct shoal *s, const char *name);

/* SERVER-SIDE ENCRYPTION. With SHOAL_ENCRYPTION_KEYS, a handle uses the master keys of SSE-S3 in the file
 * $SHOAL_S3_SSE_KEYS_FILE, or in $SHOAL_S3_SSE_KEYS. shoal_get then decrypts. A put encrypts if its bucket has that
 * default, or if it replaces an encrypted object. Reading an object that the handle cannot decrypt gives
 * SHOAL_ERR_DENIED, unless `raw` is set. Sizes are those of the plain text, except with SHOAL_ENCRYPTION_READ_ONLY and
 * SHOAL_ENCRYPTION_CIPHERTEXT. A file that a transaction stores counts as a put.
 *
 * In a bucket with sse=default or sse=required, a change that would add plain text fails with SHOAL_ERR_DENIED: a put
 * without master keys, an upload in parts, a composition, a copy of a plain file from another bucket, or a write
 * through shoal_fs.h. With sse=default, the nodes exempt `as_object` and SHOAL_ENCRYPTION_CIPHERTEXT. */

/* Whether the handle uses master keys, and one of those variables is set. */
bool shoal_has_master_keys(struct shoal *s);
/* For files that are stored under one prefix and then moved to another. With master keys, a later put of a name with
 * the first prefix also encrypts if a put of its final name would. A call replaces the last; NULL ends the rule. */
int shoal_stage_for(struct shoal *s, const char *staged_prefix, const char *final_prefix);

/* Makes later puts, copies, moves and compositions fail with SHOAL_ERR_DENIED if plain text would replace an encrypted
 * object. Each then sends its request only after a stat. A handle with master keys always does so, and the nodes do so
 * in a bucket with a default. */
void shoal_protect_sse(struct shoal *s, bool protects);
/* True for every handle: the nodes check each put. A put without master keys therefore needs no stat. */
bool shoal_nodes_check_puts(struct shoal *s);

/* The keys are the files BUCKET.key in $SHOAL_BUCKET_KEYS, or else in the folder `buckets` beside the logins. These
 * functions leave their message in shoal_error. A recovery key is a secret. */
#define SHOAL_RECOVERY_KEY_SIZE 91
/* Writes a new recovery key, and stores nothing. Import it, and then pass its id to shoal_bucket_create. */
int shoal_bucket_key_generate(char out[SHOAL_RECOVERY_KEY_SIZE]);
/* Finds a recovery key in pasted or typed text. `out` may be NULL. SHOAL_ERR_INVALID if there is none. */
int shoal_bucket_key_parse(const char *text, size_t size, struct shoal_key_id *out);
/* Stores that key durably. SHOAL_ERR_EXISTS if this machine has another one for the bucket. */
int shoal_bucket_key_import(const char *bucket, const char *text, size_t size);
/* These two return SHOAL_ERR_NOT_FOUND if this machine has no key for the bucket. */
int shoal_bucket_key_export(const char *bucket, char out[SHOAL_RECOVERY_KEY_SIZE]);
/* Stops using the key. Its file is only renamed, because it may be the last copy. */
int shoal_bucket_key_forget(const char *bucket);

#ifdef __cplusplus
}
#endif

#endif
