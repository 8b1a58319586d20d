/* The journal holds the log entries of all local replicas in arrival order. One loop iteration therefore costs one
 * sequential write, however many groups it involves.
 *
 * A batch holds the entries of one disk operation. It is stored in parts that fill whole pages (sizes in bytes):
 *
 *   LOG    batch (8), part (2)  ->  up to JOURNAL_PART bytes of a sequence of runs
 *   run    group (4), replica (8), cut (8), first (8), count (4), then `count` entries
 *   entry  term (8), kind (1), size (4), data
 *
 * Batches are replayed in order. A run first drops the replica's entries from `cut` on, unless `cut` is 0, and then
 * stores its own from index `first` on. Batches are also deleted in order, so entries that a cut dropped never
 * reappear.
 *
 * The oldest batch is deleted once no replica needs it. If a few of its entries pin too much of the journal, they are
 * rewritten at the end. As in any log-structured store, "too much" is relative to the live data: rewriting a journal
 * that is mostly live would gain nothing. */
#ifndef SHOAL_JOURNAL_H
#define SHOAL_JOURNAL_H

#include <stdbool.h>

#include <bsd/sys/queue.h>

#include "node/raft/raft.h"
#include "node/store/txn.h"

#define JOURNAL_PART (16u * 4096 - 16)          /* Whole LMDB pages, less the first page's header. */
#define JOURNAL_KEEP_BYTES (16u * 1024 * 1024)  /* Limit of the slack, and of the credit for rewriting. */
#define JOURNAL_BATCH_BYTES (32u * 1024 * 1024) /* A batch is closed when it reaches this size. */

struct journal_run {
    uint32_t group;
    uint64_t replica;
    uint64_t first, last; /* last == first - 1 for a run that only cuts. */
};

struct journal_batch {
    STAILQ_ENTRY(journal_batch) link;
    uint64_t number;
    uint64_t bytes;
    uint32_t count, capacity;
    uint32_t dead; /* Number of leading runs that are obsolete or were rewritten. */
    struct journal_run *runs;
};

/* The loop thread's index of the batches on disk. */
struct journal {
    STAILQ_HEAD(, journal_batch) batches; /* Oldest first. */
    uint64_t next;                        /* Number of the next batch. */
    uint64_t bytes;
    uint64_t credit; /* Bytes that may be rewritten; earned by writing new entries. */
    bool lost;       /* Loading found corrupt or missing records. */
};

void journal_init(struct journal *j);
void journal_release(struct journal *j);
/* Appends an empty batch to the index. */
struct journal_batch *journal_add(struct journal *j, uint64_t number);
void journal_add_run(struct journal *j, struct journal_batch *batch, const struct journal_run *run, uint64_t bytes);
void journal_drop_oldest(struct journal *j);
/* Adds rewrite credit for `bytes` of new entries. */
void journal_earn(struct journal *j, uint64_t bytes);
/* Returns whether to rewrite the oldest batch's live entries, given that `needed` bytes of the journal are live.
 * The journal may exceed twice that by `slack` bytes. */
bool journal_is_sparse(const struct journal *j, uint64_t needed, uint64_t slack);
/* Spends credit to rewrite `bytes`. Returns false if there is not enough. */
bool journal_spend(struct journal *j, uint64_t bytes);
uint64_t journal_run_bytes(struct raft_entry *const *entries, uint32_t count);

/* ---- on disk ----------------------------------------------------------------------------------------------------- */

struct journal_writer {
    struct txn *txn;
    uint64_t batch;
    uint16_t part;
    uint32_t used;
    int error; /* The first error; later writes do nothing. */
    uint8_t *bytes;
};

void journal_write_begin(struct journal_writer *w, struct txn *txn, uint64_t batch);
void journal_write_run(struct journal_writer *w, uint32_t group, uint64_t replica, uint64_t cut, uint64_t first,
                       struct raft_entry *const *entries, uint32_t count);
int journal_write_end(struct journal_writer *w);

int journal_delete(struct txn *txn, uint64_t first_batch, uint64_t last_batch);

struct journal_visitor {
    /* Called at the start of each run, before its entries. An error from either callback stops the load. */
    int (*run)(void *ctx, const struct journal_run *run, uint64_t cut);
    int (*entry)(void *ctx, const struct journal_run *run, struct raft_entry *e); /* Takes over the reference. */
    void *ctx;
};
/* Reads the batches from j->next on, and adds them to `j`. A batch with a corrupt or missing part is skipped and sets
 * j->lost. Returns ERR_CORRUPT for a malformed batch. */
int journal_load(struct txn *txn, struct journal *j, const struct journal_visitor *visitor);

#endif
