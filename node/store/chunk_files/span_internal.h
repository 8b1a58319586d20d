/*
 * A span is the store of chunks: many bounded LMDB files and an index. CHUNK_FILES.md has the design.
 *
 *   store_span.c    opens, checks and closes the store
 *   chunk_places.c  finds chunks for background work
 *   span_refill.c   takes chunks back from the originals of corrupt files
 *   span_upkeep.c   the writer's work between transactions: holes, indexing and compaction
 *   span_txn.c      transactions across the files
 *   span_target.c   chooses the file for new chunks
 *   span_gather.c   rewrites the leaves of a file side by side
 *   span_read_ahead.c  requests the regions of a file that clients will read next
 *   span_index.c    the index from digests to files
 *   span_files.c    the table of files, which are open only while they are needed
 *   span_maps.c     plans the address space
 *
 * Each calls only those below it. Only the writer may call a function or use a field, unless its comment says
 * otherwise.
 */
#ifndef SHOAL_SPAN_INTERNAL_H
#define SHOAL_SPAN_INTERNAL_H

#include <bsd/sys/queue.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include "crypto/check.h"
#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

#include "crypto/digest.h"
#include "node/base/buf.h"
#include "node/store/chunk_files/chunk_places.h"
#include "node/store/tables/store_lmdb_internal.h"

#define SPAN_HOME 0           /* the number of the file in the store's own directory */
#define SPAN_INDEX UINT32_MAX /* stands for the index in span_path() and span_blame() */
#define SPAN_NUMBER_MAX (SPAN_INDEX - 1)
#define SPAN_LIST_BYTES_MAX ((size_t)64 << 20)
#define SPAN_SPARE_MIN ((uint64_t)256 << 10) /* less spare space in a file is not worth any work */
#define SPAN_JUMP_SHARE 4                    /* of the leaves of a file: with more jumps, they are scattered */
#define SPAN_REGIONS 12                      /* The page cache of a small machine must hold them until they are read. */

/*
 *   CLOSED ──▶ OPENING ──▶ READABLE ──▶ CLOSED, or OPENING for the writer
 *                      ──▶ WRITABLE ──▶ CLOSED, with its last user
 */
enum span_access { SPAN_CLOSED, SPAN_OPENING, SPAN_READABLE, SPAN_WRITABLE };

enum span_drain {
    SPAN_DRAIN_NONE,
    SPAN_DRAIN_DUE,    /* its chunks are moving to the target */
    SPAN_DRAIN_BLOCKED /* only corrupt chunks are left */
};

/* What a file shows of itself without a walk. */
struct span_outline {
    uint64_t rows; /* in CHUNKS */
    uint64_t commit_id;
    struct digest first; /* its first chunk */
};

struct span_file {
    uint32_t number;
    atomic_bool is_warm; /* Any user may set it: a scrub has just read the leaves. */

    /* Guarded by the store's mutex. A user may read `store` without it, and the writer `indexed`. */
    enum span_access access;
    struct store *store;
    unsigned users;
    bool indexed;     /* the index lists all its chunks */
    bool has_outline; /* `outline` is current */
    struct span_outline outline;
    uint64_t commits; /* since the store was opened */
    UT_hash_handle hh;
    TAILQ_ENTRY(span_file) idle_link, unindexed_link;

    uint64_t file_bytes, used_bytes, spare_bytes;
    uint64_t kept_bytes;       /* the part of spare_bytes that holes did not return */
    uint64_t refused_at_bytes; /* its used bytes when it refused a write; 0: it has not */
    bool measured;             /* used_bytes is from the file, and not from the index */
    bool is_summarized;        /* its entries need no further summaries */
    bool unpinned;             /* the pages of its last deletion can be punched */
    bool punching;             /* a pass over its free list is unfinished */
    struct holes holes;
    enum span_drain drain;
    struct digest index_from, drain_from;
};

struct span_maps {
    uint64_t home_bytes; /* while the store has no index */
    uint64_t index_bytes;
    uint64_t slack_bytes; /* behind a writable file: for the transaction that fills it, and for deletions */
    unsigned idle_files_max;
    struct span_limits limits;
};

/* A part of a file that clients have read lately, or are expected to read (span_read_ahead.c). */
struct span_region {
    enum { REGION_NONE, REGION_COLD, REGION_REQUESTED } state;
    uint32_t file;
    uint64_t index, read_bytes;
};

struct span_store {
    struct store base;
    char path[PATH_SIZE];
    struct store_options options;
    struct span_file *home; /* always open, never indexed */

    /* Any thread: */
    enum span_layout layout_max; /* constant once the store is open */
    struct span_maps maps;       /* likewise */
    _Atomic enum span_layout allowed;
    struct store *_Atomic index; /* NULL: none yet, so no file is indexed */
    atomic_bool index_failed;
    atomic_bool tables_failed; /* a file has a corrupt list of tables, which only the next start can repair */
    atomic_bool file_lost;
    _Atomic uint32_t blamed; /* the last file that returned an error; SPAN_INDEX: none */
    _Atomic uint64_t moves;  /* commits that put chunks into one file and deleted some in another */
    _Atomic uint64_t used_bytes, spare_bytes, unusable_bytes; /* sums over the files */
    atomic_uint count;
    _Atomic uint64_t opens, lookups, deletion_commits;

    pthread_mutex_t mutex;
    pthread_cond_t changed;       /* a file has been opened, or has lost its last user */
    struct span_file *files;      /* hashed, and iterated in ascending order; only the writer changes it */
    TAILQ_HEAD(, span_file) idle; /* readable and without users, least recently used first */
    unsigned idle_count;
    TAILQ_HEAD(, span_file) unindexed; /* only the writer changes it */
    struct span_region regions[SPAN_REGIONS];
    unsigned oldest_region;

    struct span_file *target; /* takes all new chunks, and stays open */
    bool is_indexed;          /* the store has STORE_FORMAT_INDEXED, or a later one */
    bool has_summaries;       /* it has STORE_FORMAT_SUMMARIES */
    uint64_t epoch;           /* see span_index_begin_epoch() */

    /* While the target only appends (span_target.c): */
    struct txn *pin;                         /* a reader of the target, or NULL */
    uint64_t pin_file_bytes, pin_used_bytes; /* the target's sizes when it began */
};

/* A chunk in a file. */
struct span_entry {
    struct digest digest;
    uint32_t number;
};

/* ---- span_maps.c ---- */

/* Call this before any file is opened. It may lower options.file_bytes. */
void span_maps_plan(struct span_store *s, uint64_t home_file_bytes);
/* Call this at the opening, when the sizes of all files are known. */
void span_maps_limit_files(struct span_store *s);

/* ---- span_files.c ---- */

/* Any thread. The path of a file's directory, followed by `suffix`. */
void span_path(const struct span_store *s, uint32_t number, const char *suffix, char out[PATH_SIZE]);
/* The length of a file, or 0 if it cannot be examined. */
uint64_t span_length(const struct span_store *s, uint32_t number);
/* The options with which to prepare or write a file. They point to `path`. */
struct store_options span_options(const struct span_store *s, uint32_t number, char path[PATH_SIZE]);
/* Any thread. Returns `rc`. If that is a fault of the file, store_suspect() has it checked. */
int span_blame(struct span_store *s, uint32_t number, int rc);

struct span_file *span_file_find(const struct span_store *s, uint32_t number);
struct span_file *span_last_file(const struct span_store *s);
/* Finds a file in the table, or adds it as unindexed. */
int span_file_add(struct span_store *s, uint32_t number, struct span_file **ret_file);
/* Waits for its users, closes it and drops it from the table. */
void span_file_forget(struct span_store *s, struct span_file *f);
void span_file_set_indexed(struct span_store *s, struct span_file *f, bool indexed);
/* Any thread. Appends the numbers (uint32_t) of all files, or of the unindexed ones. */
int span_list_files(struct span_store *s, bool all, struct buf *out);
static inline size_t span_list_count(const struct buf *numbers) {
    return numbers->size / sizeof(uint32_t);
}
static inline uint32_t span_list_at(const struct buf *numbers, size_t index) {
    uint32_t number;
    memcpy(&number, numbers->bytes + index * sizeof(number), sizeof(number));
    return number;
}

/*
 * Keeps a file open until span_file_release(). Any thread may ask for SPAN_READABLE. A thread must not acquire a file
 * that it holds already, except for the home file and the target. ERR_NOT_FOUND: the file no longer exists.
 */
int span_file_acquire(struct span_store *s, uint32_t number, enum span_access access, struct span_file **ret_file);
void span_file_release(struct span_store *s, struct span_file *f);

/* Updates the sizes of a file from a known number of used bytes, or from the acquired file itself. */
void span_file_set_used(struct span_store *s, struct span_file *f, uint64_t used_bytes);
void span_file_measure(struct span_store *s, struct span_file *f);
int span_file_remeasure(struct span_store *s, struct span_file *f); /* acquires it */
/* Any thread. It may acquire the file. ERR_NOT_FOUND: that is unindexed, empty or gone. ERR_DAMAGED: it is truncated.
 */
int span_file_outline(struct span_store *s, uint32_t number, struct span_outline *out);

/* A transaction on one file, which it keeps acquired. The same rules apply. Ending an empty one is fine. */
struct span_visit {
    struct span_file *file;
    struct txn *txn;
};
int span_visit_begin(struct span_store *s, uint32_t number, bool write, struct span_visit *out);
int span_visit_commit(struct span_store *s, struct span_visit *visit); /* ends it, also on failure */
void span_visit_end(struct span_store *s, struct span_visit *visit);

/* ---- span_index.c ---- */

/* Opens the index and adds the files that it records. An unusable index is reported and deleted. */
int span_index_open(struct span_store *s, struct store_report *report);
/*
 * Records the unindexed files under a new epoch, first in the index, which it creates if needed, and then in the home
 * file. This must precede the first put into a file, so that an older copy of the index is recognized.
 */
int span_index_begin_epoch(struct span_store *s);
/* Adds the entries of a file. With `is_last`, the file becomes indexed. */
int span_index_add(struct span_store *s, struct span_file *f, const struct span_entry *entries, size_t count,
                   bool is_last);
/* Call this only after the chunks have been durably deleted in their files. */
int span_index_remove(struct span_store *s, const struct span_entry *entries, size_t count);
int span_index_forget_file(struct span_store *s, uint32_t number);
/* Any thread. Finds the first entry from `from` on. ERR_NOT_FOUND; ERR_CORRUPT after setting index_failed. */
int span_index_seek(struct span_store *s, const struct span_entry *from, struct span_entry *out);
/* Any thread. ERR_NOT_FOUND: the entry is gone, or has no summary. */
int span_index_summary(struct span_store *s, const struct span_entry *entry, struct chunk_summary *out);

/* What the summaries of a file claim together. */
struct span_tally {
    uint64_t rows;
    uint64_t commit_id; /* of the file, when all its chunks had summaries; 0: some may have none */
};
int span_index_tally(struct span_store *s, uint32_t number, struct span_tally *out); /* any thread */
/* Any thread. The rows of a chunk in a transaction on its file; after an error, those before it. */
int span_count_chunk_rows(struct txn *file, const struct digest *digest, uint16_t *ret_rows);

/* ---- span_read_ahead.c ---- */

/* Any thread. Call this before a client's read of a chunk in the visited file. */
void span_read_ahead(struct span_store *s, const struct span_visit *visit, struct lmdb_extent read);
/* Any thread. Call this before a preload that begins in the visited file. */
void span_begin_preload(struct span_store *s, const struct span_visit *visit);

/* ---- span_gather.c ---- */

/*
 * Gathers the leaves of a file if they are scattered, and `free_bytes` is ample. No write transaction may be open.
 * The step is optional, so the only errors are those of a commit that the disk has failed.
 */
int span_gather(struct span_store *s, struct span_file *f, uint64_t free_bytes);

/* ---- span_target.c ---- */

/* Raises the store's format to that of the allowed layout, and creates the index, unless that is done. */
int span_upgrade(struct span_store *s);
/* The free space of the file system above the reserve. */
uint64_t span_free_bytes(const struct span_store *s);
/* Whether an error lets the store go on without optional work: a resource has run out, or a file was deleted. */
bool span_may_skip(int rc);
/* Replaces the target if it is full or fragmented. No write transaction may be open. */
int span_choose_target(struct span_store *s);
/* Call this after a commit of the target. After a large one, the next ones append instead of reusing freed pages. */
void span_target_committed(struct span_store *s, uint64_t written_bytes);
/* Whether the disk can afford the pages that appending leaves unused. */
bool span_may_append(const struct span_store *s);
/* Lets the target reuse and return those pages. */
void span_stop_appending(struct span_store *s);
/* Takes note of the result of a write to the target, and returns it. */
int span_target_result(struct span_store *s, int rc);

/* ---- span_txn.c ---- */

/* Implements store_begin(). */
int span_begin(struct store *base, bool write, struct txn **ret_txn);
/* Any thread. Releases the file that a reader holds, so that its thread may acquire any file. */
struct span_store *span_txn_leave(struct txn *base);
/* Any thread. Locates a chunk for a reader, and reads each missing leaf with its neighbours. The visit lasts until the
 * transaction turns to another chunk. NULL: the chunk is absent, or an error has occurred. */
const struct span_visit *span_txn_find_grouped(struct txn *base, const struct digest *digest,
                                               struct span_store **ret_store);
/* Any thread. The first digest from `from` on in the index or an unindexed file. ERR_NOT_FOUND. */
int span_txn_next_listed(struct txn *base, const struct digest *from, struct digest *out);
/* Moves a chunk out of its file into the target. ERR_DAMAGED: it is corrupt, and stays. */
int span_txn_move(struct txn *base, const struct span_entry *entry);
/* Any thread. The first chunk of a file from `from` on. ERR_NOT_FOUND. */
int span_first_chunk(struct span_store *s, const struct span_visit *visit, const struct digest *from,
                     struct digest *out);
/* Advances to the next possible digest. Returns false if there is none. */
bool span_digest_advance(struct digest *digest);

/* ---- span_upkeep.c ---- */

/* These implement store_return_space() and store_reclaim(). */
bool span_return_space(struct store *base, bool all);
int span_reclaim(struct store *base, uint64_t allowed_bytes, uint64_t step_bytes);
/* Indexes files until a lookup has to try only a few, as far as the free space allows. */
int span_catch_up(struct span_store *s);
/* In a short address space, takes a step of indexing if that lags. Call this before a write transaction. */
int span_keep_up(struct span_store *s);

/* ---- span_refill.c ---- */

/* Call this last at the opening. An original always appears in the report. */
int span_refill(struct span_store *s, struct store_report *report);

#endif
