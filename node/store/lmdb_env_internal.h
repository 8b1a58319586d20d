/* From a directory to an environment that LMDB may open without harm.
 *
 *   nothing there   one is made aside, in the directory "new", synced, and renamed: a power cut leaves none or a
 *                   whole one
 *   something       it is looked at first (pages_internal.h); when its structure is damaged, what can be read is
 *                   copied to a new one, made aside as well, and where something may be missing is reported
 *
 *   data.mdb      the environment
 *   new/          one that is being made; removed at the next start
 *   lost          empty: rows are missing since an earlier start, and nobody has dealt with that yet
 *   suspect       empty: it was found damaged, so all of it is looked at, and counted, at the next start
 *   rested        empty: it was closed in order, and not opened since
 *   openings      its size counts the openings since it was last closed in order
 *   damaged-N.mdb one that was damaged and could not be copied: the disk had no room for it, or nothing could be read
 *
 * The directory is locked by the caller. */
#ifndef SHOAL_LMDB_ENV_H
#define SHOAL_LMDB_ENV_H

#include <lmdb.h>
#include <stdbool.h>

#include "node/store/store.h"

#define LMDB_ENV_TABLES (TABLE_COUNT + 8)

struct lmdb_env_options {
    const char *path; /* of the directory */
    uint64_t map_size;
    uint64_t patience_ns; /* for the look; 0: for ever; */
    uint64_t rested_ns;   /* the same, of what was closed in order; 0: no different */
    /* Nobody else has what is in it: as long as some of it can be read it waits for room, and does not begin empty. */
    bool irreplaceable;
    bool exact_runs; /* see pages_options */
    /* Fills an environment that is new, with whatever a new one holds. LMDB's codes, or errors of ours. */
    int (*fill)(MDB_env *env);
};

/* LMDB's codes are negative, those of the system positive. */
int lmdb_env_error(int rc);
/* Opens what is there. flags: LMDB's, besides those that are always set. */
int lmdb_env_open(const char *path, uint64_t map_size, unsigned flags, MDB_env **ret_env);
/* What was reported as missing was dealt with: the next opening reports it no more. */
void lmdb_env_settle(const char *path);
/* The structure was found damaged: the next opening looks at all of it, however long that takes. */
void lmdb_env_suspect(const char *path);
/* What the tables say of each other was made right. */
void lmdb_env_trust(const char *path);
/* It is about to be opened, or was closed in order. */
int lmdb_env_use(const char *path);
void lmdb_env_rest(const char *path);
/* It was opened after a look of limited patience: see the file "openings". */
void lmdb_env_count_opening(const char *path);
int lmdb_env_sync_directory(const char *path);
/* Sees to it that there is an environment to open. *ret_suspect: it was found damaged, now or while it was in use, and
 * what its tables say of each other may be wrong. Errors of ours. */
int lmdb_env_prepare(const struct lmdb_env_options *options, struct store_report *report, bool *ret_suspect);
/* Checks the whole structure and changes nothing. ERR_NOT_FOUND: there is no environment; ERR_CORRUPT. */
int lmdb_env_inspect(const struct lmdb_env_options *options, struct store_report *report);

#endif
