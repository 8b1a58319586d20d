/* The state that an LMDB store (store_lmdb.c) shares with its transactions (store_lmdb_txn.c) and with a span. */
#ifndef SHOAL_STORE_LMDB_INTERNAL_H
#define SHOAL_STORE_LMDB_INTERNAL_H

#include <lmdb.h>
#include <pthread.h>
#include <stdatomic.h>

#include "node/store/format.h"
#include "node/store/tables/check_ahead_internal.h"
#include "node/store/tables/headroom_internal.h"
#include "node/store/tables/heap_internal.h"
#include "node/store/tables/holes_internal.h"
#include "node/store/tables/leaf_prefetch_internal.h"
#include "node/store/tables/lmdb_env_internal.h"
#include "node/store/tables/table_list_internal.h"
#include "node/store/store_impl.h"

#define PATH_SIZE 4096
#define FORMAT_VALUE STORE_FORMAT_PREFIX STORE_FORMAT_TEXT(STORE_FORMAT)
#define FORMAT_VALUE_HEADS STORE_FORMAT_PREFIX STORE_FORMAT_TEXT(STORE_FORMAT_HEADS)
#define FORMAT_VALUE_SPAN STORE_FORMAT_PREFIX STORE_FORMAT_TEXT(STORE_FORMAT_SPAN)
#define FORMAT_VALUE_FORMS STORE_FORMAT_PREFIX STORE_FORMAT_TEXT(STORE_FORMAT_FORMS)
#define FORMAT_VALUE_INDEXED STORE_FORMAT_PREFIX STORE_FORMAT_TEXT(STORE_FORMAT_INDEXED)
#define FORMAT_VALUE_SUMMARIES STORE_FORMAT_PREFIX STORE_FORMAT_TEXT(STORE_FORMAT_SUMMARIES)

struct lmdb_store {
    struct store base;
    char path[PATH_SIZE];
    MDB_env *env;
    const uint8_t *map;
    uint32_t page_size;
    int lock_fd;
    bool limited;               /* the check at opening had limits */
    bool rested;                /* the last close was clean */
    atomic_bool is_provisional; /* `env` is an incomplete copy that has not replaced the file yet */
    atomic_bool checking, suspected;
    struct pages_position checked; /* by store_check_slice() */
    struct check_ahead ahead;
    struct warmer *warmer; /* may be NULL */
    uint64_t warmed_bytes;
    unsigned slices;
    bool bulk;
    bool may_span; /* the caller knows STORE_FORMAT_SPAN */
    bool attached; /* by store_lmdb_attach(): the home file has its format */
    unsigned recorded_files;
    uint64_t evicted_bytes; /* of a bulk store: up to this offset nothing is left to evict */
    MDB_dbi tables[TABLE_COUNT];
    MDB_dbi format_table;
    pthread_mutex_t list_mutex;
    struct table_list list; /* of the last commit; under list_mutex */
    struct heap heap;
    atomic_bool allows_heads;
    bool has_all_heads;
    struct holes holes;
    bool unpinned; /* the last commit was that of lmdb_txn_unpin() */
    struct headroom headroom;
    struct space_wait space_wait;
};

/* The size of the file up to its last page, including free pages and holes. */
uint64_t lmdb_file_bytes(const struct lmdb_store *s);

/* A key or value that points to `text`, without its NUL. */
MDB_val lmdb_text(const char *text);
bool lmdb_is_text(MDB_val value, const char *text);

/* Implements store_begin(). */
int lmdb_store_begin(struct store *base, bool write, struct txn **ret_txn);
/* Remembers the list of tables that a commit or the opening has left. */
int lmdb_store_note_list(struct lmdb_store *s);

/* ---- the files of a span ---- */

/* store_open_lmdb() for the home file. */
int store_open_lmdb_file(const struct store_options *options, struct store_report *report, struct store **ret_store);
/* The number of files that it records: at least 1. */
unsigned store_lmdb_recorded_files(const struct store *base);
/* These two raise its format, durably. No write transaction may be open. */
int store_lmdb_record_files(struct store *base, unsigned count);
int store_lmdb_record_format(struct store *base, const char *format); /* a FORMAT_VALUE */

/* The other files are checked at most once and opened often. The lock of the home file covers them. */
int store_lmdb_create(const struct store_options *options);
int store_lmdb_prepare(const struct store_options *options, struct store_report *report, bool *ret_suspect);
int store_lmdb_inspect(const struct store_options *options, struct store_report *report);
/* Opens an existing file without a check or a sync. With `read_only`, nothing else may write it meanwhile. */
int store_lmdb_attach(const struct store_options *options, struct store **ret_store);

/* store_return_space(), with a state that outlasts the open file. */
bool store_lmdb_return_space(struct store *base, struct holes *holes, bool all);
/* Commits lmdb_txn_unpin(). */
int store_lmdb_unpin(struct store *base);
/* The key of the row before the position that a seek finds, after verifying that row. ERR_NOT_FOUND, ERR_DAMAGED. */
int store_lmdb_key_before(struct txn *base, enum txn_table table, struct slice key, struct slice *ret_key);
int store_lmdb_count_rows(struct txn *base, enum txn_table table, uint64_t *ret_rows); /* reads none of them */
uint64_t store_lmdb_commit_id(struct txn *base); /* of a reader's view; it rises with each commit of the file */
struct lmdb_extent {
    uint64_t offset; /* of the first value in the file */
    uint64_t size;   /* of all values */
    bool is_absent;  /* the first is known not to be in the page cache */
};
/* Describes the large values of the rows that start with `prefix`, or is all zeros. It reads no value. */
struct lmdb_extent store_lmdb_extent(struct txn *base, enum txn_table table, struct slice prefix);
/* Starts to read a part of the file into the page cache. The part may reach beyond its end. */
void store_lmdb_request(struct txn *base, uint64_t offset, uint64_t size);
struct leaf_survey store_lmdb_survey_leaves(struct txn *base, enum txn_table table);
/* See leaf_read_stretch(). */
bool store_lmdb_read_leaves(struct txn *base, enum txn_table table, uint64_t whole_bytes_max, uint64_t *at_bytes);

/* ---- writes that return LMDB's error codes ---- */

/* Records a FORMAT_VALUE. Never lowers the format, because each includes those before it. */
int lmdb_txn_raise_format(struct txn *base, const char *format);
int lmdb_txn_record_files(struct txn *base, uint8_t count); /* with STORE_FORMAT_SPAN */
/* Moves about `step_bytes` of live values out of sparse segments. The heap must have garbage. */
int lmdb_txn_compact(struct txn *base, uint64_t step_bytes);
/* Takes a step of heads_add_some(). */
int lmdb_txn_add_heads(struct txn *base, bool *ret_complete);
/* See leaf_gather(). */
int lmdb_txn_gather_leaves(struct txn *base, enum txn_table table);
/* Makes the transaction's commit release the pages that the previous commit has freed. */
int lmdb_txn_unpin(struct txn *base);

#endif
