/* The keys and values of store format 2. Decoders report invalid input through the CBOR reader's sticky error or
 * with ERR_CORRUPT. Decoded slices point into the input. */
#ifndef SHOAL_OLD_ROWS_INTERNAL_H
#define SHOAL_OLD_ROWS_INTERNAL_H

#include "node/datadir/import/old_file.h"
#include "crypto/digest.h"
#include "node/base/codec.h"

#define OLD_INLINE_MAX 32768
#define OLD_CHUNKS_MAX 1024 /* of one file */
#define OLD_CHUNK_MAX (1u << 20)
#define OLD_REPLICAS_MAX 16 /* of one configuration */
#define OLD_POSITION_SIZE 8
#define OLD_VOTER 1
#define OLD_VOTER_OUTGOING 2 /* votes in the old half of a joint configuration */

struct old_key {
    uint8_t bytes[TXN_KEY_MAX];
    size_t size;
};

struct old_config {
    uint32_t count;
    struct old_config_row {
        uint64_t replica;
        uint32_t node;
        uint8_t flags;
    } rows[OLD_REPLICAS_MAX];
};

void old_key_append(struct old_key *key, const void *bytes, size_t size);
void old_key_append_u64(struct old_key *key, uint64_t number);
struct slice old_key_slice(const struct old_key *key);
bool old_slices_equal(struct slice a, struct slice b);

uint64_t old_partition_position(const char *bucket, unsigned partition);
/* The key in table "names". It starts with the name's ring position. */
void old_name_key(const struct old_name *name, struct old_key *out);

void old_get_name(struct cbor_reader *r, struct old_name *out);
/* Reads the last two fields of a row or command. file->size must be set. */
void old_get_content(struct cbor_reader *r, struct old_file *file);
void old_get_chunk(struct cbor_reader *r, struct digest *ret_digest, uint32_t *ret_size);
/* Also checks that the key is the one that belongs to the name in the value. */
int old_file_decode(struct slice key, struct slice value, struct old_file *out);
int old_config_decode(struct slice bytes, struct old_config *out);

/* Copies the value of one row into `out`. ERR_NOT_FOUND, or an error of pages_scan(). */
int old_table_get(const char *file, const char *table, struct slice key, struct buf *out);
/* Decodes a row of table "names" in LMDB file `file`. A large value is loaded from the heap table into `buffer`. */
int old_file_load(const char *file, struct slice key, struct slice stored, struct buf *buffer, struct old_file *out);
/* Looks up a row of table "names". out->content points into `buffer`. */
int old_file_get(const char *file, struct slice key, struct buf *buffer, struct old_file *out);

#endif
