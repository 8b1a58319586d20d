/* The master keys of SSE-S3, which only gateways have, and the wrapping of an object's key with one of them.
 *
 * A key file has words that are separated by blanks, commas or line ends. "#" begins a comment.
 *
 *     shoal-sse-key:NAME:DIGITS    a key, as 64 hexadecimal digits
 *     shoal-sse-use:NAME           selects the current key; the last such word counts, and the default is the first key
 *
 * So every change of the file appends to it, and cannot lose a key. */
#ifndef SHOAL_S3_MASTER_KEYS_H
#define SHOAL_S3_MASTER_KEYS_H

#include "cli/gateways/s3/objects/object_record.h"

#define S3_MASTER_KEYS_MAX 256
#define S3_KEY_FILE_MAX 65536
#define S3_KEY_WORD "shoal-sse-key:"
#define S3_USE_WORD "shoal-sse-use:"
#define S3_KEYS_VARIABLE "SHOAL_S3_SSE_KEYS" /* holds the text of a key file */
#define S3_KEYS_ERROR_SIZE 160
#define S3_KEY_DIGITS_SIZE (2 * S3_KEY_SIZE + 1)

struct s3_master_keys {
    size_t count, current;
    struct s3_master_key {
        char name[S3_MASTER_NAME_MAX + 1];
        uint8_t bytes[S3_KEY_SIZE];
    } at[S3_MASTER_KEYS_MAX];
};

/* Both read at least one key. After a failure `out` is unchanged, and `error` has a cause that quotes no secret. */
bool s3_master_keys_parse(const char *text, struct s3_master_keys *out, char error[S3_KEYS_ERROR_SIZE]);
bool s3_master_keys_load(const char *path, struct s3_master_keys *out, char error[S3_KEYS_ERROR_SIZE]);
/* Returns NULL if there is none. */
const struct s3_master_key *s3_master_key_find(const struct s3_master_keys *keys, const char *name);
bool s3_master_name_is_valid(const char *name);
void s3_master_key_generate(char out[S3_KEY_DIGITS_SIZE]);

/* Stores the key of an object in o->encryption, encrypted with XChaCha20-Poly1305 under the current master key. The tag
 * also covers the size and the part table, so an object cannot be cut off between two parts. A provisional record
 * is that of an upload, a part or a put that has only begun. It cannot pass for that of an empty object. */
void s3_wrap_key(const struct s3_master_keys *keys, const uint8_t key[S3_KEY_SIZE], bool is_provisional,
                 struct s3_object *o);
/* Returns false if the master key is another one than its name suggests, or the object's record was altered. */
bool s3_unwrap_key(const struct s3_master_key *master, const struct s3_object *o, bool is_provisional,
                   uint8_t out[S3_KEY_SIZE]);

#endif
