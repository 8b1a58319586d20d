/* The content of a backup: blocks that are named by their digests. A large one is a file, and a small one is in a pack.
 * A stream is a JSON array of such digests. */
#ifndef SHOAL_BACKUP_BLOCKS_H
#define SHOAL_BACKUP_BLOCKS_H

#include "cli/backup/format/packs.h"

#define BLOCK_MIN ((size_t)32 * 1024) /* except for the last block of a stream */
#define BLOCK_MAX ((size_t)1024 * 1024)

/* archive_open and archive_close, with the packs. */
int blocks_open(struct archive *a, const char *path, enum archive_use use);
void blocks_close(struct archive *a);

/* Stores a whole stream of 1 to BLOCK_MIN bytes, as a block_writer would. */
int block_store(struct archive *a, const void *bytes, size_t size, struct digest *ret_digest);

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

/* Removes the unused blocks, except for some that share a pack with used ones. */
int blocks_sweep(struct archive *a, block_filter *is_used, void *ctx);

#endif
