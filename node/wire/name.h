/* File names: `bucket/key`. A name without a slash is in the bucket `default`. */
#ifndef SHOAL_NAME_H
#define SHOAL_NAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NAME_BUCKET_MAX 63
#define NAME_KEY_MAX 1024
#define NAME_TEXT_MAX (NAME_BUCKET_MAX + 1 + NAME_KEY_MAX)
#define NAME_OLD_VERSION_KEY 360 /* old versions of keys this long are ordered by name_old_version_order() */
#define NAME_PARTITIONS 16       /* partitions of each bucket; a listing merges them */

#define UPLOAD_ID_SIZE 16
#define UPLOAD_PARTS_MAX 10000
#define UPLOAD_STATE_PART 65535 /* the row that holds an upload's state */

struct name {
    char bucket[NAME_BUCKET_MAX + 1]; /* terminated */
    char key[NAME_KEY_MAX + 1];       /* terminated; any UTF-8 without NUL */
    size_t bucket_size, key_size;
    uint64_t position; /* ring position, cached because computing it takes two hashes */
    unsigned partition;
    /* With an id, this names a row of a multipart upload to bucket/key: its record (part 0), a part, or its state. */
    uint8_t upload[UPLOAD_ID_SIZE];
    uint32_t part;
};

/*
 * Errors: ERR_TOO_LARGE, and ERR_INVALID if the key is empty, is not UTF-8 or contains NUL, or if the text before the
 * first slash does not match [a-z0-9][a-z0-9.-]* (as with a leading slash).
 */
int name_parse(const char *text, size_t size, struct name *out);
/* The same for the prefix of a listing. Its key may be empty, and may hold any bytes but NUL. It has no position. */
int name_parse_prefix(const char *text, size_t size, struct name *out);
/* Set the parts one by one, the bucket first. They return as name_parse does. */
int name_set_bucket(struct name *n, const char *bucket, size_t size);
int name_set_key(struct name *n, const char *key, size_t size);
/* ERR_INVALID: the id is all zeros, or there is no such part. */
int name_set_upload(struct name *n, const uint8_t id[UPLOAD_ID_SIZE], uint32_t part);
bool name_is_upload(const struct name *n);
struct name name_without_upload(const struct name *n);
/* The size of the control character (C0, DEL or C1) with which the text begins, or 0. */
size_t name_control_size(const char *text, size_t size);
/* Spaces have none in their names, but files may. */
bool name_has_controls(const struct name *n);
/* Writes "bucket/key", or only "key" if the bucket is `default` and the key has no slash. Returns the length. */
size_t name_text(const struct name *n, char out[NAME_TEXT_MAX + 1]);
/* The same for another key in the bucket of `n`. `out` needs space for both, a slash and a terminator. */
size_t name_text_in(const struct name *n, const char *key, size_t key_size, char *out);
/* Any bytes as one line of UTF-8 for a message: control characters become \uXXXX, and invalid bytes '?'. After about
 * 200 bytes the rest becomes "...". */
#define NAME_SHOWN_SIZE 204
void name_show(const char *text, size_t size, char out[NAME_SHOWN_SIZE]);
/* Compares keys bytewise. */
int name_key_order(const char *a, size_t a_size, const char *b, size_t b_size);
/*
 * The listing order of old versions. It is the key order, except that keys that share their first NAME_OLD_VERSION_KEY
 * bytes are ordered by their digests.
 */
int name_old_version_order(const char *a, size_t a_size, const char *b, size_t b_size);
unsigned name_partition(const struct name *n); /* the partition: digest(key) mod NAME_PARTITIONS */
uint64_t name_position(const struct name *n);
uint64_t name_partition_position(const char *bucket, size_t bucket_size, unsigned partition);

#endif
