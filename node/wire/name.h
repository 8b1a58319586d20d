/* What a user calls a file: `bucket/key`; a name without a slash lives in bucket `default`. */
#ifndef SHOAL_NAME_H
#define SHOAL_NAME_H

#include <stddef.h>
#include <stdint.h>

#define NAME_BUCKET_MAX 63
#define NAME_KEY_MAX 1024
#define NAME_TEXT_MAX (NAME_BUCKET_MAX + 1 + NAME_KEY_MAX)
#define NAME_PAST_KEY 360 /* kept versions of keys from this size on: see name_past_order */
#define NAME_SHARDS 16    /* of every bucket: listings merge this many ordered streams */

struct name {
    char bucket[NAME_BUCKET_MAX + 1]; /* terminated */
    char key[NAME_KEY_MAX + 1];       /* terminated; any UTF-8 without NUL */
    size_t bucket_size, key_size;
    uint64_t position; /* where it lies on the ring: digests, so known once rather than asked for again and again */
    unsigned shard;
};

/* ERR_INVALID: empty, not UTF-8, a control character, a bucket that is not [a-z0-9][a-z0-9.-]* ; ERR_TOO_LARGE.
 * A leading slash is refused. Text whose part before the first slash is no valid bucket name is ERR_INVALID. */
int name_parse(const char *text, size_t size, struct name *out);
/* Set the parts one by one, the bucket first. They return as name_parse does. */
int name_set_bucket(struct name *n, const char *bucket, size_t size);
int name_set_key(struct name *n, const char *key, size_t size);
/* "bucket/key", or "key" alone in bucket default when the key has no slash. Returns the length. */
size_t name_text(const struct name *n, char out[NAME_TEXT_MAX + 1]);
/* The order of keys: by their bytes. */
int name_key_order(const char *a, size_t a_size, const char *b, size_t b_size);
/* The order in which kept versions are listed: that of their keys; but long ones that share their first NAME_PAST_KEY
 * bytes come in the order of their digests. */
int name_past_order(const char *a, size_t a_size, const char *b, size_t b_size);
unsigned name_shard(const struct name *n); /* digest(key) mod NAME_SHARDS */
uint64_t name_position(const struct name *n);
uint64_t name_shard_position(const char *bucket, size_t bucket_size, unsigned shard);

#endif
