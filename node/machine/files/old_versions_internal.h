/* Old versions: the rows of replaced and removed versions in PAST, and the rules for their expiry. */
#ifndef SHOAL_MACHINE_OLD_VERSIONS_H
#define SHOAL_MACHINE_OLD_VERSIONS_H

#include "node/machine/page_internal.h"

/* Settings for a bucket whose row is corrupt. They keep as much as possible until an operator sets them again. */
extern const struct bucket_settings undo_settings_if_corrupt;

struct expiry_rules {
    struct bucket_settings settings;
    uint64_t now_ms;
    bool no_room;          /* As in OLD_VERSIONS_EXPIRE. */
    uint64_t shortened_ms; /* Likewise. */
};
struct undo_version {
    uint32_t nth; /* The newer undo versions of its name. Automatic retention counts no history. */
    uint64_t ended_ms;
    bool is_history;
};
bool old_version_is_expired(const struct expiry_rules *rules, struct undo_version version);
/* Returns the stamp at which an undo version expires by age, or 0 if it never does. */
uint64_t old_version_expires_ms(const struct expiry_rules *rules, struct undo_version version);

/* thinning.c. Takes the end times of a name's undo versions, newest first, and returns the index of the one to delete.
 */
uint32_t thinning_choose(const uint64_t ended_ms[BUCKET_VERSIONS_MAX]);

/* Reads whether the row with this key is history. It is not after an error. */
int old_version_read_flag(struct txn *txn, const struct row_key *key, bool *ret_is_history);
/* Recovers the full name from a row. Returns 0 or ERR_CORRUPT. */
int old_version_name_of(struct slice key, struct slice value, struct name *out);

/* Iterates over an arc's rows in PAST. The caller sets the first four members, and zeroes the others. */
struct old_versions_walk {
    struct txn *txn;
    const struct machine_arc *arc;
    struct expiry_rules rules; /* The walk sets their settings. */
    bool lenient;              /* A corrupt bucket has undo_settings_if_corrupt, and a corrupt version is no history. */
    struct row_key key;        /* The current row. */
    bool over;
    bool continues_name; /* The previous row has the same name. */
    struct undo_version version;
    struct row_key partition; /* The partition that the settings belong to. */
};
/* These return ERR_NOT_FOUND at the end, or a storage error. The caller may delete the current row. */
int old_versions_walk_first(struct old_versions_walk *walk);
/* Starts at the name's first row, or the next row. */
int old_versions_walk_from(struct old_versions_walk *walk, const struct name *name);
/* Starts after all rows of the name. */
int old_versions_walk_behind(struct old_versions_walk *walk, const struct name *name);
int old_versions_walk_next(struct old_versions_walk *walk);

/* QUERY_OLD_VERSIONS, QUERY_EXPIRED. The latter lists the names with expired versions, and each name whose next expiry
 * is the earliest in the page so far. */
int machine_old_versions_list(struct txn *txn, const struct machine_arc *arc, struct machine_time applied,
                              const struct query *query, struct page *page);
int machine_old_versions_expired(struct txn *txn, const struct machine_arc *arc, const struct query *query,
                                 struct page *page);

/* version_find.c. Each returns ERR_NOT_FOUND if the name has no such version. */
/* Finds the key in PAST of a retained version or marker. `version` may be VERSION_NULL. */
int machine_retained_find(struct txn *txn, const struct name *name, const struct version *version,
                          struct row_key *ret_key);
/* Finds the newest retained row, or with `after` the next older one. `after` may be `ret_key`. */
int machine_retained_next(struct txn *txn, const struct name *file, const struct row_key *after,
                          struct row_key *ret_key);
/* Finds the key of an undo version. A version of zeros selects the newest. */
int machine_undo_find(struct txn *txn, const struct name *file, const struct version *version, struct row_key *ret_key);
/* Whether a row is the version `version`, which may be VERSION_NULL. */
bool name_head_is(const struct name_head *head, const struct version *version);
/* QUERY_VERSION: the value of a row of NAMES or PAST, but never a marker. */
int machine_version_find(struct txn *txn, const struct name *name, const struct version *version,
                         struct slice *ret_value);
/* QUERY_OBJECT: also a marker, but no undo version. Returns ERR_NO_BUCKET in place of ERR_NOT_FOUND without a record.
 */
int machine_object_find(struct txn *txn, const struct name *name, const struct version *version,
                        struct slice *ret_value);

#endif
