/* One page of a scrub, read in a transaction; shared by scrub.c and scrub_page.c. */
#ifndef SHOAL_SCRUB_H
#define SHOAL_SCRUB_H

#include "node/chunks/internal.h"
#include "node/machine/tables.h"

#define SCRUB_ROWS 256           /* per page */
#define SCRUB_BYTES (256 * 1024) /* a page of rows ends with the row that reaches this size */
#define SCRUB_FINDS 16           /* a page ends after this many corrupt rows */

/* The tables in the order of a pass, which the stored position depends on. Incoming snapshots and backlogs are left
 * out: they are temporary copies, and are verified when they are used. */
enum scrub_stage {
    SCRUB_LOCAL,
    SCRUB_HARD,
    SCRUB_LOG,
    SCRUB_APPLIED,
    SCRUB_ROOT,
#define SCRUB_STAGE(id, name) SCRUB_##id,
    ARC_TABLES(SCRUB_STAGE)
#undef SCRUB_STAGE
        SCRUB_CHUNKS,
    SCRUB_STAGES /* the pass is complete */
};

/* The position of a pass: after this key of this table. */
struct scrub_position {
    enum scrub_stage stage;
    uint8_t key[TXN_KEY_MAX];
    size_t key_size; /* 0: before the first key */
};

/* The LOCAL row "scrub". */
struct scrub_row {
    struct chunks_scrub info;
    uint64_t last_began_ms;
    bool requested;
    struct scrub_position place;
};
void scrub_row_encode(const struct scrub_row *row, struct buf *b);
int scrub_row_decode(struct slice value, struct scrub_row *out); /* ERR_CORRUPT */

struct scrub_find {
    uint8_t key[TXN_KEY_MAX];
    size_t key_size;
    /* ERR_DAMAGED: wrong checksum; ERR_CORRUPT: the file or chunk does not match its digest; else the disk's error */
    int status;
};

struct scrub_page {
    struct disk_op op;
    int (*judge)(enum txn_table table, struct slice value); /* see struct chunks_hooks */
    struct scrub_position from, to;                         /* `to` is the last key that was read */
    bool end;                                               /* the end of the table was reached */
    uint32_t capacity;                                      /* maximum number of rows */
    uint64_t chunk_bytes; /* a page of chunks ends with the one that reaches this size, or with DIGEST_BATCH */
    uint32_t rows, chunks, find_count;
    uint64_t bytes;
    struct scrub_find finds[SCRUB_FINDS];
    struct digest shards[DIGEST_BATCH]; /* chunks whose shard has a valid checksum, and must still be decoded */
    uint32_t shard_count;
};

enum disk_env scrub_env(enum scrub_stage stage);
const char *scrub_table_name(enum scrub_stage stage);
void scrub_page_add_find(struct scrub_page *p, struct slice key, int status);
/*
 * Reads the page after page->from; the `run` function of a disk operation. A corrupt row becomes a find. An error means
 * that the table's structure could not be read.
 */
int scrub_page_run(struct txn *t, struct disk_op *op);

#endif
