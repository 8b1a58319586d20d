/*
 * Prepares a directory so that LMDB can safely open the environment in it. The caller must have locked the directory.
 *
 * A new environment is built in the subdirectory "new", synced and renamed, so a power failure leaves a complete one or
 * none. An existing environment is checked first (pages_internal.h). If its structure is corrupt, the readable rows are
 * copied to a new environment, built in the same way, and the tables that may have lost rows are reported.
 *
 *   data.mdb        the environment
 *   new/            an environment under construction, or a copy that is not accepted yet; removed at the next start
 *   lost            marker: an earlier start found rows missing, and the loss is not settled yet
 *   suspect         marker: corruption was found, so the next start checks everything and recounts the heap
 *   rested          marker: the environment was closed cleanly with no check outstanding, and not opened since
 *   openings        its size is the number of openings since the last clean close
 *   damaged-N.mdb   see originals.h
 */
#ifndef SHOAL_LMDB_ENV_H
#define SHOAL_LMDB_ENV_H

#include <lmdb.h>
#include <stdbool.h>

#include "node/store/repair/pages_internal.h"
#include "node/store/store.h"

#define LMDB_ENV_TABLES (TABLE_COUNT + 8)
#define LMDB_ENV_LOCK_NAME "exclusive.lock"

/* The handling of a copy that lacks rows. */
enum lmdb_loss {
    LMDB_LOSS_ACCEPT, /* it replaces the file at once */
    LMDB_LOSS_DEFER,  /* it waits beside the unchanged file */
    LMDB_LOSS_REFUSE  /* it is deleted, and the preparation fails with ERR_DAMAGED */
};

struct lmdb_env_options {
    const char *path; /* the directory */
    uint64_t map_size;
    uint64_t timeout_ns; /* time limit of the page check; 0: none */
    uint64_t reads_max;  /* limit on the pages that it reads; 0: none */
    /* No other node has this data. If any row is readable, fail with ERR_NO_SPACE instead of starting empty. */
    bool irreplaceable;
    bool exact_runs; /* see pages_options */
    enum lmdb_loss on_loss;
    /* Writes the initial content of a new environment. Returns 0 or an ERR_* code. */
    int (*fill)(MDB_env *env);
};

/* Converts an LMDB code (negative) or an errno value (positive) to an ERR_* code. */
int lmdb_env_error(int rc);
/* Opens the environment without checking it. `flags` are LMDB flags in addition to MDB_NOTLS. */
int lmdb_env_open(const char *path, uint64_t map_size, unsigned flags, MDB_env **ret_env);
/* Removes the "lost" marker, so that later openings do not report the missing rows again. */
void lmdb_env_settle(const char *path);
/* Creates the "suspect" marker, so that the next opening checks the whole structure without a time limit. */
void lmdb_env_suspect(const char *path);
bool lmdb_env_is_suspect(const char *path);
/* Removes the "suspect" marker. Call it once the heap's counts agree with the rows again. */
void lmdb_env_trust(const char *path);
/* Call this before opening. It removes the "rested" marker, and reports whether there was one. */
int lmdb_env_mark_in_use(const char *path, bool *ret_rested);
/* Call this after a clean close. It resets the count of openings, and creates the "rested" marker if `rests` is set. */
void lmdb_env_mark_clean(const char *path, bool rests);
/* Counts an opening whose check had a time limit, in the file "openings". */
void lmdb_env_count_opening(const char *path);
/* The factor by which recent crashes raise the limits of the page check, or 0 for no limits. */
uint64_t lmdb_env_crash_factor(const char *path);
/* Deletes a closed environment, without a sync. Files that were set aside stay, and with them the directory. */
int lmdb_env_remove(const char *path);
int lmdb_env_sync_directory(const char *path);
/*
 * Creates, checks or repairs the environment, so that it can be opened. *ret_suspect is set if corruption was found now
 * or during an earlier use; the tables may then be inconsistent with each other. Returns 0 or an ERR_* code.
 */
int lmdb_env_prepare(const struct lmdb_env_options *options, struct store_report *report, bool *ret_suspect);
/* For the copy that LMDB_LOSS_DEFER may leave. Accepting it replaces the file, and may happen while it is open. */
bool lmdb_env_has_copy(const char *path);
int lmdb_env_open_copy(const char *path, uint64_t map_size, unsigned flags, MDB_env **ret_env);
int lmdb_env_accept_copy(const char *path);
void lmdb_env_discard_copy(const char *path);
/* Checks the structure and changes nothing. ERR_NOT_FOUND: there is no environment; ERR_CORRUPT. */
int lmdb_env_inspect(const struct lmdb_env_options *options, struct store_report *report);
/* Runs pages_check_slice() on the last commit of an open environment. Any thread may call it. */
int lmdb_env_check_slice(MDB_env *env, const struct pages_options *options, struct pages_position *at);

#endif
