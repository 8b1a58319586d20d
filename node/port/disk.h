/*
 * The disk port: the node's storage environments, each with one writer, and a thread pool for work that must not block
 * the loop.
 *
 * The writer calls the `run` functions of all queued writes in submission order, inside one transaction (group commit:
 * one fsync for all). `done` is called on the loop once that transaction is durable. A failed commit is fatal: the
 * disk's `failed` callback is called once, no further operation completes, and the node stops serving. A commit that
 * finds the file system full waits for space instead; see disk_waits_for_space().
 *
 * A lazy write leaves its transaction open, so that many commits become one. Its result is known at once, but it
 * becomes durable later. Only data that can be recomputed after a crash may be written lazily.
 *
 *   disk_write         queued ──▶ run ──▶ commit at once ──▶ done
 *   disk_write_lazy    queued ──▶ run ──▶ ran ──▶ (commit with the next disk_write, or within DISK_LAZY_MS) ──▶ done
 *   disk_read_latest   queued ──▶ run ──▶ done
 *
 * In node/uv, `run` is called on another thread, so it may use only the transaction and the operation. Data that the
 * operation points to must not change before `ran` (for a lazy write) or `done`. The caller must not access an
 * operation between submission and `done`, except that it may read the results of `run` from `ran` onwards.
 */
#ifndef SHOAL_DISK_H
#define SHOAL_DISK_H

#include <stdbool.h>
#include <stdint.h>

struct disk;
struct txn; /* node/store/txn.h */

enum disk_env {
    DISK_LOG,    /* Raft logs, terms and votes, and node-local rows: durable before they are acknowledged */
    DISK_META,   /* Replicated state, which can be rebuilt from a snapshot and the log */
    DISK_CHUNKS, /* File content */
    DISK_ENVS
};
/* A transaction with lazy writes commits after this time, which a slow disk stretches, or when it holds this many. */
#define DISK_LAZY_MS 200
#define DISK_LAZY_OPS 4096

struct disk_op {
    /*
     * Returns 0 or an error. An error from a write is fatal to the node, because a replica that cannot apply an entry
     * must not continue. Store expected failures in the operation instead.
     */
    int (*run)(struct txn *txn, struct disk_op *op);
    /*
     * For lazy writes: called on the loop after `run` and before the commit. These calls are made in submission order,
     * also relative to the `done` of disk_read_latest() and disk_write() on the same environment.
     */
    void (*ran)(struct disk_op *op);
    /* Called on the loop. For reads and pool work, `status` is the result of `run`. */
    void (*done)(struct disk_op *op, int status);
    /*
     * For writes to DISK_CHUNKS: if the disk turns out to be full, nothing is stored and `done` gets ERR_NO_SPACE. The
     * other writes of the transaction then run again without this one, so their `run` must be repeatable.
     */
    bool refusable;
    /* A result of disk_read() on DISK_CHUNKS: the time of `run` if that has read from the device, and otherwise 0. */
    uint64_t waited_us;
    /* Private to the implementation. */
    struct disk_op *next, *next_ran;
    struct disk *disk;
    int kind;
    int env; /* DISK_ENVS if the operation uses no environment */
    int status;
};

/* The `run` of a write that only waits until the earlier ones are durable. */
static inline int disk_barrier(struct txn *txn, struct disk_op *op) {
    (void)txn;
    (void)op;
    return 0;
}

/*
 * For the `run` of a lazy write: whether it has lasted DISK_STEP_MS. It should then leave the rest of its work to
 * another operation. A disk that seeks for each row would otherwise delay all others, and seem to hang.
 */
#define DISK_STEP_MS 100
bool disk_op_is_overdue(const struct disk_op *op);

/* Queues `op` for the next write transaction of the environment. */
void disk_write(struct disk *d, enum disk_env env, struct disk_op *op);
/* Like disk_write(), but calls `ran` and may defer the commit. */
void disk_write_lazy(struct disk *d, enum disk_env env, struct disk_op *op);
/*
 * Runs a read on the writer, in submission order, inside the open transaction if there is one. It sees all writes
 * queued before it, committed or not. It must not write.
 */
void disk_read_latest(struct disk *d, enum disk_env env, struct disk_op *op);
/* Runs a read transaction on the pool. It sees at least all writes whose `done` preceded this call. */
void disk_read(struct disk *d, enum disk_env env, struct disk_op *op);
/* Runs CPU work, such as hashing, on the pool. `txn` is NULL. */
void disk_work(struct disk *d, struct disk_op *op);

/*
 * A view keeps one read transaction open across several reads, as a snapshot needs. DISK_LOG has no views. The reads of
 * a view run one at a time. Close a view soon, because it keeps freed pages from reuse.
 */
#define DISK_VIEWS_MAX 8
struct disk_view;
/* The view sees at least all writes whose `done` preceded this call. Returns NULL if DISK_VIEWS_MAX are open. */
struct disk_view *disk_view_open(struct disk *d, enum disk_env env);
void disk_view_read(struct disk_view *v, struct disk_op *op);
void disk_view_close(struct disk_view *v); /* no read may be pending */

/*
 * The corruption found when the environment was opened (node/store/repair/store_report.h): rows that fail their
 * checksum, and key ranges that may have lost rows. The modules that own the rows repair them and then call
 * disk_settle(). The report is valid while the disk is open.
 *
 * The first write to DISK_META makes its losses final. Without one, the next opening tries to read the rows again.
 */
struct store_report;
const struct store_report *disk_report(const struct disk *d, enum disk_env env);

/*
 * Returns 1 while the pages of DISK_META are still being checked after the opening. Until then a row may be missing
 * unnoticed. Corruption that the check finds counts as a failed commit.
 */
int disk_checking(const struct disk *d);

/* The number of durable DISK_LOG transactions since the journal was created. It never decreases. */
uint64_t disk_log_position(const struct disk *d);
/*
 * Declares that the lost records and missing rows in the report have been durably handled. Until then, every opening
 * reports them again. For DISK_LOG, this takes effect once a later write is durable.
 */
void disk_settle(struct disk *d, enum disk_env env);
/* Deletes the corrupt files that were kept beside their incomplete copies. It blocks, so call it from disk_work(). */
int disk_remove_originals(const struct disk *d, enum disk_env env);

/* Bytes used by all environments. The value is refreshed periodically. */
uint64_t disk_used_bytes(const struct disk *d);
/*
 * Returns 1 if the environment has space for `size` more bytes. A write that would exceed the capacity or fill the file
 * system must be refused before it is queued. DISK_META has a reserve that chunks may not use, and DISK_LOG has one
 * that neither may use, so that entries that delete data are accepted longest.
 */
int disk_has_space(const struct disk *d, enum disk_env env, uint64_t size);
/* Returns the enum disk_level (node/base/disk_state.h) that the disk would have after `size` more bytes. */
unsigned disk_level(const struct disk *d, uint64_t size);
/* Returns whether small writes of keys fit after `size` more bytes. They may use a part of DISK_LEVEL_NO_DATA. */
bool disk_takes_keys(const struct disk *d, uint64_t size);
/*
 * Limits the disk usage to `allowed_bytes`, or to the whole file system if 0. Returns the resulting capacity, which
 * follows the present size of the file system. An increase may not take full effect until the disk is opened again.
 */
uint64_t disk_set_limit(struct disk *d, uint64_t allowed_bytes);
/* Lets DISK_CHUNKS grow beyond the file size limit (store format 4). */
void disk_allow_chunk_files(struct disk *d);
/* Lets it use many bounded files and an index (format 6). */
void disk_allow_chunk_index(struct disk *d);
/* Lets that index hold a summary of each chunk (format 8). */
void disk_allow_chunk_summaries(struct disk *d);
/* Lets DISK_META keep names apart from their content (format 7). */
void disk_allow_heads(struct disk *d);
struct disk_space {
    uint64_t usable_bytes;      /* of chunks that still fit */
    uint64_t file_system_bytes; /* the same without the node's limits */
    uint64_t file_system;       /* equal for nodes that share one; 0: unknown */
    uint64_t kernel;            /* the same for the running kernel, which containers share */
    bool outgrown;              /* the capacity is higher once the disk is opened again */
    /* The fuller file system of the log and the state. Both are 0 if these share that of the chunks. */
    uint64_t metadata_size_bytes, metadata_free_bytes;
};
struct disk_space disk_space(const struct disk *d);
/* Returns 1 if there is no space for another chunk. */
int disk_full(const struct disk *d);
int disk_space_low(const struct disk *d); /* 1 if little space is left for chunks; see free_space_low() */
/*
 * Returns 1 if the writer has paused because an accepted write does not fit into the file system. Meanwhile
 * disk_has_space() returns 0 for the environment, and only disk_read() and views complete.
 */
int disk_waits_for_space(const struct disk *d, enum disk_env env);
/*
 * The time for which no pending operation of the environment has completed. Returns 0 if none is pending, or if the
 * writer is waiting for space.
 */
uint64_t disk_stalled_ms(const struct disk *d, enum disk_env env);
/* The same for the writer or for the other reads, whichever is longer. A frozen file system still serves reads. */
uint64_t disk_partly_stalled_ms(const struct disk *d, enum disk_env env);
#define DISK_HUNG_MS 10000 /* an environment that stalls this long counts as hung */
/*
 * Returns 1 if files of the environment were deleted or replaced while open. Writes to them are lost when the process
 * exits.
 */
int disk_lost(const struct disk *d, enum disk_env env);

/*
 * Fills in the disk_* metrics: sizes, pending operations, and the cost of the transactions since the opening.
 * disk_refusals is not set here; the callers of disk_has_space() count it.
 */
struct metrics; /* node/base/metrics.h */
void disk_measure(struct disk *d, struct metrics *out);

/*
 * A fingerprint of the directory of DISK_LOG. A copy of the node's directory has a different fingerprint than the
 * original. All zeros means that it cannot be determined.
 */
#define DISK_FINGERPRINT_SIZE 16
void disk_fingerprint(const struct disk *d, uint8_t out[DISK_FINGERPRINT_SIZE]);
/* Sets the callback that is called once, on the loop, when a commit fails. Call this before the first operation. */
void disk_on_failed(struct disk *d, void (*failed)(void *ctx, int status), void *ctx);

#endif
