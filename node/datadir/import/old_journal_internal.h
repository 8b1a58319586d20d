/* Reads journal format 1: the write-ahead log of a node, and the Raft entries in it. */
#ifndef SHOAL_OLD_JOURNAL_INTERNAL_H
#define SHOAL_OLD_JOURNAL_INTERNAL_H

#include <stdbool.h>

#include "node/store/txn.h"

enum old_log_table { OLD_TABLE_LOCAL, OLD_TABLE_HARD, OLD_TABLE_LOG };
enum old_entry_kind { OLD_ENTRY_NOOP, OLD_ENTRY_COMMAND, OLD_ENTRY_CONFIG };

struct old_entry {
    uint64_t index, term;
    enum old_entry_kind kind;
    struct slice data;
};

/* The checkpoint that the log's LMDB file holds. All zero: there is none. */
struct old_checkpoint {
    uint64_t record;  /* the LMDB file includes the rows of all records up to this one */
    uint64_t segment; /* the segment in use at that time */
    uint64_t oldest;  /* the first segment that is still needed */
};

/* All rows are reported before the first entry. Slices are valid during the call. */
struct old_journal_visitor {
    void (*row)(void *ctx, enum old_log_table table, struct slice key, struct slice value);
    /* The replica's entries from `index` on were discarded. */
    void (*truncate)(void *ctx, uint32_t group, uint64_t replica, uint64_t index);
    void (*entry)(void *ctx, uint32_t group, uint64_t replica, const struct old_entry *entry);
    void *ctx;
};

/* Reads the journal files in directory `dir`. Returns false if records are missing or corrupt; the readable ones are
 * still reported. An incomplete last record is a write that a crash interrupted, and is not corruption.
 * *ret_filled_bytes is the size of the last segment file if its records reach the end of that file, or else 0. */
bool old_journal_read(const char *dir, const struct old_checkpoint *checkpoint,
                      const struct old_journal_visitor *visitor, uint64_t *ret_filled_bytes);

#endif
