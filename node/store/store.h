/* An environment of tables, and its transactions. One writer at a time, any number of readers that see the state of
 * the last commit before they began. */
#ifndef SHOAL_STORE_H
#define SHOAL_STORE_H

#include <stdbool.h>

#include "node/store/space_wait.h"
#include "node/store/store_report.h"
#include "node/store/txn.h"

/* Files in the directory of a store. */
#define STORE_DATA_NAME "data.mdb"
#define STORE_LOST_NAME "lost"       /* empty; rows are missing until store_settle */
#define STORE_SUSPECT_NAME "suspect" /* empty; store_suspect makes it */
#define STORE_FILES_MAX 16           /* LMDB files of one store; see store_open_span() */

struct store;

struct store_options {
    const char *path;     /* a directory: opened, or made (mode 0700) */
    uint64_t map_size;    /* the most it can ever hold */
    uint64_t file_limit;  /* the largest size of one file, in bytes; 0: unknown */
    uint64_t patience_ms; /* for looking at what is there before it is used; 0: as long as it takes; */
    uint64_t rested_ms;   /* the same, of what was closed in order: what was damaged since is found as it is read */
    bool bulk;            /* values are large and seldom read: what is appended does not stay in the page cache */
    /* Not for store_open_log: nothing in the directory is written, locked or repaired, and no other process may write
     * there. A corrupt structure is ERR_CORRUPT, and a missing store ERR_NOT_FOUND. */
    bool read_only;
    uint32_t segment_bytes; /* of the files of a write-ahead log */
    /* Not for a bulk store: so much disk space is held in advance, and a commit that may not fit waits for more. */
    uint64_t headroom_bytes;
    struct space_wait space_wait;
};

/* Opens or creates an LMDB environment. It is synced at every commit; MDB_NOSYNC and its like are never used.
 *
 * Its structure is looked at first. What is damaged is copied as far as it can be read, or, when the disk has no room
 * for that, set aside; the opening succeeds, and *report (NULL: nobody reads it) tells. ERR_IO, ERR_NO_SPACE,
 * ERR_VERSION, ERR_CORRUPT, ERR_IN_USE (another process has the directory open). */
int store_open_lmdb(const struct store_options *options, struct store_report *report, struct store **ret_store);
/* The same for a bulk store whose CHUNKS table may span several files of at most options->file_limit bytes each. A
 * store with one file has the layout of store_open_lmdb(), which refuses a store with more (ERR_VERSION). Only each
 * chunk is atomic, and not a transaction or a reader's snapshot as a whole; store_span.c has the rules. */
int store_open_span(const struct store_options *options, struct store_report *report, struct store **ret_store);
/* Lets the store add files, which older releases cannot read. Any thread may call this and the next function. */
void store_span_allow_files(struct store *base);
/* The bytes that the file size limit lets the store hold now; 0 if that limit is above its map size. */
uint64_t store_span_limit_bytes(const struct store *base);
/* store_open_lmdb() with a write-ahead log in front, in files of segment_bytes each: a commit is one write and one
 * flush, where LMDB's takes two, one after the other, and a write for every page. TABLE_LOG is kept in the log alone,
 * so that what is put there must be deleted before long. Transactions follow one another: at no time is a write
 * transaction open beside any other; the store may pass from thread to thread in between. Records that are damaged or
 * missing are reported, and everything else is there. ERR_NO_SPACE, with a report: what is beside the log is damaged,
 * and there is no room to copy it. Errors as above. */
int store_open_log(const struct store_options *options, struct store_report *report, struct store **ret_store);
/* The in-memory twin: an ordered map with the same semantics, including abort. For one thread; aborts the process when
 * memory runs out, or when a second write transaction is begun before the first has ended. */
int store_open_mem(struct store **ret_store);
/* Damage of the in-memory twin, which every transaction under way sees too. As of a medium that forgets: one bit of a
 * committed row, its value or its checksum. bit is counted from the value's first byte, and taken modulo the size of
 * both. ERR_NOT_FOUND: no such key. */
int store_mem_flip(struct store *s, enum txn_table table, struct slice key, uint64_t bit);
/* As of one that writes to the wrong place: two committed rows of one table trade their values and checksums.
 * ERR_NOT_FOUND: one of them is not there, or they are not of one size. */
int store_mem_swap(struct store *s, enum txn_table table, struct slice a, struct slice b);
/* Another in-memory twin that holds what was committed in this one; costs nothing, since they share it until one of
 * them changes. */
int store_mem_copy(const struct store *s, struct store **ret_copy);
/* As of a writer that is wrong itself: one bit of a committed value, under a checksum that matches. ERR_NOT_FOUND: no
 * such key, or an empty value. */
int store_mem_forge(struct store *s, enum txn_table table, struct slice key, uint64_t bit);
void store_close(struct store *s); /* all transactions must have ended; NULL is fine */

/* Transactions. A write transaction ends by commit or abort; commit makes it durable before it returns. A read
 * transaction may be used by any one thread at a time. */
int store_begin(struct store *s, bool write, struct txn **ret_txn);
int store_commit(struct txn *t); /* write: durable. The txn is gone also on failure. */
void store_abort(struct txn *t); /* also ends a read transaction */
/* About what a write transaction holds in memory until it ends: what was put, and a share of the pages touched. */
uint64_t store_txn_bytes(const struct txn *t);

uint64_t store_used_bytes(const struct store *s);  /* as of the last commit; room that was given back is not used */
uint64_t store_spare_bytes(const struct store *s); /* of its files, used by nothing: most of it is for later writes */
uint64_t store_map_bytes(const struct store *s);   /* the most it can hold */
/* Some of what is spare goes back to the file system, if it is much, or if `all` of it is needed there. By the thread
 * that writes, between two write transactions. True: there is more to give back. */
bool store_give_back(struct store *s, bool all);
/* Of a store with a log: the number of the last record that is durable, or known to be lost. It only grows, as long as
 * the files are not replaced by older ones. */
uint64_t store_position(const struct store *s);
/* Makes the next opening check the whole structure, however long that takes. */
void store_suspect(struct store *s);
/* The files that are written to are those that lie in the directory: nobody has deleted or replaced them. */
bool store_in_place(const struct store *s);
/* What the report told of lost records and of missing rows was dealt with, durably, and need not be reported again. Of
 * a store with a log it is noted with a write transaction that begins later. From any thread. */
void store_settle(struct store *s);
/* A digest over every key and value of one table, for comparing twins. */
struct digest;
int store_table_digest(struct txn *t, enum txn_table table, struct digest *out);

#endif
