/* The content of a backup: files that are named by their digests. A stream is a JSON array of such digests. */
#ifndef SHOAL_BACKUP_BLOCKS_H
#define SHOAL_BACKUP_BLOCKS_H

#include "cli/backup/archive.h"

#define BLOCK_MIN ((size_t)32 * 1024) /* except for the last block of a stream */
#define BLOCK_MAX ((size_t)1024 * 1024)
#define BLOCK_FAULT_SIZE 160

/* Cuts a stream into blocks and stores those that the backup lacks. A stored block that differs is replaced. */
struct block_writer {
    struct archive *archive;
    json_t *blocks; /* the caller's array, to which it appends */
    uint8_t *bytes;
    size_t size;
    uint64_t hash;
    int status; /* the first failure; later input is ignored */
};
void block_writer_init(struct block_writer *w, struct archive *a, json_t *blocks);
void block_writer_add(struct block_writer *w, const void *bytes, size_t size);
/* Releases the writer, and first stores the last block if the stream is `complete`. */
int block_writer_finish(struct block_writer *w, bool complete);

/* Returns the verified content of a block, for the caller to free. Otherwise it returns NULL, and `fault` names the
 * block's file and the cause. */
char *block_read(const struct archive *a, const json_t *id, size_t *ret_size, char fault[BLOCK_FAULT_SIZE]);
/* Finds the size of a block, and with `verify` also reads it. Otherwise as block_read. */
bool block_measure(const struct archive *a, const json_t *id, bool verify, size_t *ret_size,
                   char fault[BLOCK_FAULT_SIZE]);
/* Whether all blocks exist and have this total size. With `verify` they are also read. */
bool blocks_are_stored(const struct archive *a, const json_t *blocks, uint64_t size, bool verify);

/* A set of digests, each with a number. NULL is the empty set. */
struct digest_set;
void digest_set_add(struct digest_set **set, const struct digest *d, uint64_t number);
bool digest_set_find(struct digest_set *set, const struct digest *d, uint64_t *ret_number /* or NULL */);
void digest_set_clear(struct digest_set **set);

/* Removes all blocks that are not in the set. */
int blocks_sweep(struct archive *a, struct digest_set *used);

#endif
