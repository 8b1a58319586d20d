/*
 * A store: an environment of ordered tables with transactions. It has one writer at a time, and any number of readers.
 * A reader sees the last commit before it began.
 */
#ifndef SHOAL_STORE_H
#define SHOAL_STORE_H

#include <stdbool.h>

#include "node/store/space_wait.h"
#include "node/store/repair/store_report.h"
#include "node/store/txn.h"

/* Files in the directory of a store. */
#define STORE_DATA_NAME "data.mdb"
#define STORE_READERS_NAME "lock.mdb"
#define STORE_LOST_NAME "lost"       /* marker: rows are missing; store_settle() removes it */
#define STORE_SUSPECT_NAME "suspect" /* marker created by store_suspect() */
#define STORE_FILES_MAX 16           /* LMDB files of a chunk store without an index */
#define STORE_INDEX_MAP_SHARE 16     /* the index maps this share of the store's map size */

struct store;
struct warmer; /* warm.h */

struct store_options {
    const char *path;    /* the directory; created with mode 0700 if missing */
    uint64_t map_size;   /* maximum size of the store, in bytes */
    uint64_t file_limit; /* the largest size of one file, in bytes; 0: unknown */
    uint64_t timeout_ms; /* time limit of the page check at opening; 0: none */
    uint64_t reads_max;  /* with timeout_ms: it reads about so many pages, and store_check_slice() the rest; 0: none */
    struct warmer *warmer; /* reads the file before the opening, and the rest in store_check_slice(); may be NULL */
    bool bulk;             /* values are large and seldom read, so appended data is evicted from the page cache */
    /* Not for store_open_log: nothing in the directory is written, locked or repaired, and no other process may write
     * there. A corrupt structure is ERR_CORRUPT, and a missing store ERR_NOT_FOUND. */
    bool read_only;
    /* Only for store_open_log: a failed read or a corrupt page that costs data is ERR_DAMAGED, and changes nothing. */
    bool refuses_loss;
    uint32_t segment_bytes; /* size of each write-ahead log file */
    /* Not for a bulk store: so much disk space is held in advance, and a commit that may not fit waits for more. */
    uint64_t headroom_bytes;
    struct space_wait space_wait;
    /* Only for store_open_span(): */
    uint64_t file_bytes;     /* a file takes no more chunks from this size on */
    unsigned idle_files_max; /* files that stay open while nobody reads them */
    uint64_t address_bytes;  /* for all its maps, if address space is short and the store may get an index; or 0 */
    /* Measures the free space that new files, indexing and compaction may take. NULL: it is unlimited. */
    uint64_t (*free_bytes)(const void *owner);
    const void *owner;
};

/*
 * Opens or creates an LMDB environment. Every commit is synced; MDB_NOSYNC and similar flags are never used.
 *
 * The structure is checked first. If it is corrupt, the readable rows are copied to a new file. Without space for the
 * copy, that file is empty. The call succeeds in both cases, and describes the loss in *report, which may be NULL. A
 * copy that lacks rows replaces the file only with the first write transaction, or in a bulk store at once, and the
 * original is kept (originals.h).
 *
 * Errors: ERR_IO, ERR_NO_SPACE, ERR_VERSION, ERR_CORRUPT, ERR_IN_USE (another process has the directory open).
 */
int store_open_lmdb(const struct store_options *options, struct store_report *report, struct store **ret_store);
/*
 * The same for a bulk store whose CHUNKS table may span many files (chunk_files/CHUNK_FILES.md). A store with one file
 * has the layout of store_open_lmdb(), which refuses a store with more (ERR_VERSION). ERR_REFUSED, with a report: the
 * store has an index, and its file system has no holes.
 *
 * Only each chunk is atomic, and not a transaction or a reader's view as a whole. The results of a read are valid
 * until the transaction turns to another chunk. Writing or deleting a row may delete the rows that earlier transactions
 * wrote for its chunk. The writer may wait for a reader, so one thread must not be both.
 */
int store_open_span(const struct store_options *options, struct store_report *report, struct store **ret_store);
enum span_layout {
    SPAN_ONE_FILE,
    SPAN_FEW_FILES, /* another file at each file size limit: STORE_FORMAT_SPAN */
    SPAN_INDEXED,   /* STORE_FORMAT_INDEXED */
    SPAN_SUMMARIZED /* STORE_FORMAT_SUMMARIES */
};
/* Allows a layout that older releases cannot read. One thread besides the writer may call this and the next function.
 */
void store_span_allow(struct store *base, enum span_layout layout);
/* The bytes that the file size limit and the map let a store without an index hold now; 0 if it may have one. */
uint64_t store_span_limit_bytes(const struct store *base);
/* The caller must keep to these for the maps to fit into `address_bytes`. They are constant. */
struct span_limits {
    uint64_t map_bytes;   /* A transaction may write 1/64 of this, or 4 MiB. */
    unsigned readers_max; /* open read transactions */
};
struct span_limits store_span_limits(const struct store *base);
/* Reads the pages that the put of any chunk needs into the page cache. It counts as a reader. */
void store_span_warm(struct store *base, struct warmer *warmer);
/*
 * Takes one step of indexing and compaction, with the rules and results of store_reclaim(). ERR_CORRUPT also if a
 * reader has found the index corrupt.
 */
int store_span_maintain(struct store *base, uint64_t step_bytes);
/*
 * Like store_open_lmdb(), with a write-ahead log in front, in files of segment_bytes each. A commit then costs one
 * write and one flush, instead of LMDB's two sequential flushes and a write per page.
 *
 * Rows of TABLE_LOG exist only in the log, so they must be deleted before long. A write transaction must not overlap
 * any other transaction. The store may move to another thread between transactions.
 *
 * Corrupt or missing records are reported, and all other data stays available. Returns ERR_NO_SPACE, with a report, if
 * the LMDB file is corrupt and there is no space to copy it. Other errors as for store_open_lmdb().
 */
int store_open_log(const struct store_options *options, struct store_report *report, struct store **ret_store);
/*
 * Opens an in-memory store with the same semantics, including abort. It is for one thread only. It aborts the process
 * if memory runs out, or if two write transactions overlap.
 */
int store_open_mem(struct store **ret_store);
/*
 * Simulates bit rot in an in-memory store: flips one bit of a committed row's value or checksum. Open transactions see
 * the change too. `bit` counts from the start of the value, modulo the size of both. ERR_NOT_FOUND: no such key.
 */
int store_mem_flip(struct store *s, enum txn_table table, struct slice key, uint64_t bit);
/*
 * Simulates misdirected writes: swaps the values and checksums of two committed rows of a table. ERR_NOT_FOUND: one of
 * them is missing, or their sizes differ.
 */
int store_mem_swap(struct store *s, enum txn_table table, struct slice a, struct slice b);
/* Copies the committed state of an in-memory store. This is cheap, because the two share it copy-on-write. */
int store_mem_copy(const struct store *s, struct store **ret_copy);
/*
 * Simulates a faulty writer: flips one bit of a committed value and updates the checksum to match. ERR_NOT_FOUND: no
 * such key, or an empty value.
 */
int store_mem_forge(struct store *s, enum txn_table table, struct slice key, uint64_t bit);
void store_close(struct store *s); /* all transactions must have ended; NULL is fine */

/*
 * Begins a transaction. A write transaction ends with a commit or an abort, and is durable when the commit returns. A
 * read transaction may be used by any thread, one at a time.
 */
int store_begin(struct store *s, bool write, struct txn **ret_txn);
int store_commit(struct txn *t); /* frees t, also on failure */
void store_abort(struct txn *t); /* also ends a read transaction */
/* Estimates the memory that a write transaction holds: the bytes written, and a share of the pages touched. */
uint64_t store_txn_bytes(const struct txn *t);
/* The same, but lower if the store knows that the rows share their pages. */
uint64_t store_txn_dirty_bytes(const struct txn *t);
/* Sets the disk space from which txn_space_left() counts down. */
void store_limit_txn(struct txn *t, uint64_t space_bytes);

uint64_t store_used_bytes(const struct store *s);  /* as of the last commit; excludes free pages */
uint64_t store_spare_bytes(const struct store *s); /* allocated but unused; mostly available for later writes */
/*
 * Returns some spare space to the file system, if there is a lot of it or if `all` is set. Only the writer thread may
 * call this, between write transactions. Returns true if there is more to return.
 */
bool store_return_space(struct store *s, bool all);
/*
 * Commits one step that turns the space of removed rows into spare space that can be returned, if more than
 * `allowed_bytes` of it are held. The step writes about `step_bytes`, and changes no value. The same rules apply.
 * Returns 1 if it took a step, 0 if there was nothing to do, or the error of the commit.
 */
int store_reclaim(struct store *s, uint64_t allowed_bytes, uint64_t step_bytes);
/*
 * For a store with a log: the number of the last record that is durable or known to be lost. It never decreases, unless
 * the files are replaced by older ones.
 */
uint64_t store_position(const struct store *s);
/*
 * Whether a store that was opened with reads_max has pages left for store_check_slice(): all of them after a crash, and
 * a second's worth after a clean close. Any thread may call it.
 */
bool store_checking(const struct store *s);
/*
 * Checks the next pages for a fraction of a second, while other threads use the store. Only one thread may call it.
 * With a warmer, it may also read in advance, for as long as one pass over the file takes.
 * ERR_CORRUPT: stop using the store; the next opening repairs it. After any other error, call it again later.
 */
int store_check_slice(struct store *s);
/*
 * Lets the store keep the heads for txn_prefer_heads(), in STORE_FORMAT_HEADS. Given enough free space, store_reclaim()
 * then also adds them to older rows. Any thread may call it.
 */
void store_allow_heads(struct store *s);
/* Makes the next opening check the whole structure, however long that takes. */
void store_suspect(struct store *s);
/* Returns false if the open files of the store were deleted or replaced. */
bool store_in_place(const struct store *s);
/* Visits the open files that hold the store's data. Only the writer may call it, and `visit` must not use the store. */
typedef void store_file_visit(void *ctx, int fd, const char *path);
void store_visit_files(struct store *s, store_file_visit *visit, void *ctx);
/* Whether such a file has no name left, so that closing it would destroy its content. */
bool store_file_is_deleted(int fd, const char *path);
/*
 * Declares that the lost records and missing rows in the report have been durably handled, so that later openings do
 * not report them. A store with a log records this when the next write transaction begins. Any thread may call it.
 */
void store_settle(struct store *s);
/* Computes a digest of all keys and values of a table, to compare two stores. */
struct digest;
int store_table_digest(struct txn *t, enum txn_table table, struct digest *out);

#endif
