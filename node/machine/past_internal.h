/* Versions that were replaced or removed, as they lie in PAST, and when each of them is over. Private to this folder.
 */
#ifndef SHOAL_MACHINE_PAST_H
#define SHOAL_MACHINE_PAST_H

#include "node/machine/page_internal.h"

/* Of a bucket whose row is damaged: nothing is given up before somebody says again what it is to keep. */
extern const struct bucket_settings past_kept_in_doubt;
/* Somebody said what the bucket is to keep. */
bool past_is_asked_for(const struct bucket_settings *s);

struct past_judgement {
    struct bucket_settings settings;
    uint64_t now_ms;
    bool no_room;
};
/* nth: so many of the name ended later. */
bool past_is_over(const struct past_judgement *j, uint32_t nth, uint64_t ended_ms);

/* The whole name of a row: ERR_CORRUPT. */
int past_name_of(struct slice key, struct slice value, struct name *out);

/* Over the rows of an arc, in their order. Begun with the first five. */
struct past_walk {
    struct txn *t;
    const struct machine_arc *arc;
    uint64_t now_ms;
    bool no_room;
    bool lenient;       /* what is damaged is passed over */
    struct row_key key; /* of the row */
    bool over;
    uint32_t nth;
    struct row_key shard; /* whose settings these are */
    struct bucket_settings settings;
};
/* ERR_NOT_FOUND: there are no more; or errors of the storage. The current row may be deleted meanwhile. */
int past_walk_first(struct past_walk *w);
int past_walk_from(struct past_walk *w, const struct name *n);   /* the first row of the name, or behind it */
int past_walk_behind(struct past_walk *w, const struct name *n); /* behind all of its rows */
int past_walk_next(struct past_walk *w);

/* QUERY_PAST, QUERY_OVER */
int machine_past_list(struct txn *t, struct machine_time applied, const struct query *q, struct page *page);
int machine_past_over(struct txn *t, const struct machine_arc *arc, const struct query *q, struct page *page);

/* version_find.c. Each returns ERR_NOT_FOUND if the name has no such version. */
/* The key in PAST of a retained version or marker. `v` may be VERSION_NULL. */
int machine_retained_find(struct txn *t, const struct name *n, const struct version *v, struct row_key *ret_key);
/* The newest one, or with `after` the next older one. `after` may be `ret_key`. */
int machine_retained_next(struct txn *t, const struct name *n, const struct row_key *after, struct row_key *ret_key);
/* The key of a version that is kept for undo; for a version of zeros, the newest one. */
int machine_undo_find(struct txn *t, const struct name *n, const struct version *v, struct row_key *ret_key);
/* Whether a row is the version `v`, which may be VERSION_NULL. */
bool name_head_is(const struct name_head *head, const struct version *v);
/* QUERY_VERSION: the value of a row of NAMES or PAST, but never a marker. */
int machine_version_find(struct txn *t, const struct name *n, const struct version *v, struct slice *ret_value);
/* QUERY_OBJECT: also a marker, but no undo version. Returns ERR_NO_BUCKET in place of ERR_NOT_FOUND without a record.
 */
int machine_object_find(struct txn *t, const struct name *n, const struct version *v, struct slice *ret_value);

#endif
