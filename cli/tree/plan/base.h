/* The base: all that a sync remembers of its earlier runs, as rows in memory. Pure; base_file.h stores it.
 *
 * A one-way sync must work without a base, so losing one can only add or omit a comparison, a hold or a warning, or
 * move more files to the trash. */
#ifndef SHOAL_TREE_BASE_H
#define SHOAL_TREE_BASE_H

#include <stdbool.h>

#include "node/base/buf.h"

#define BASE_SUFFIX ".base"

/* The numbers are stored. A key is 0, a base_path_key, or the first 8 bytes of a swarm's id. */
enum base_kind {
    BASE_DIRECTORY,      /* the absolute path of the local side, preferably the target, with its final zero.
                          * Key 1 has a hash of the source. */
    BASE_DEVICE,         /* its file system; key 1 has the birth time of that one's top directory */
    BASE_COMPARED,       /* a single run (key 0) or a mirror (1) has compared the whole trees; if 0.7.0 has, its time.
                          * Key 2 has their sizes while the target keeps files that new ones have replaced.
                          * Key 3: the stamps of earlier runs may have been dropped. Key 4: the target has returned since. */
    BASE_STAMPS,         /* for a path: its source and its copy when they were last equal */
    BASE_MIRROR_STAMPS,  /* the same for a mirror, which must notice what a single run has accepted */
    BASE_HELD,           /* for a path: its deletion is held back */
    BASE_HOLDS_ALL,      /* the next whole run holds all that is missing; with key 1, if the source is smaller */
    BASE_LOSS,           /* the pending loss to which the cleared paths refer */
    BASE_CLEARED,        /* for a path: it has been equal on both sides since that loss */
    BASE_LAST_SWARM,     /* the id of the source of the last single run */
    BASE_MIRRORED_SWARM, /* the id of a mirror's source; empty if it is unreadable */
    BASE_CURSOR,         /* for a swarm */
    BASE_BOOKMARK,       /* for a swarm */
    BASE_HALT,           /* for a swarm: a mirror waits until the user accepts it */
    BASE_FOLDER,         /* of a two-way sync, with the keys of cli/sync/twoway/home.c; so are the next three */
    BASE_IDENTITY,       /* of the directory that holds this base */
    BASE_AGREED,         /* for a path; see cli/sync/twoway/rows_internal.h */
    BASE_INTENT,
    BASE_KINDS
};

/* A summary of the rows, which follows their changes. */
struct base_index {
    /* Receives each value that is added (1) or removed (-1). */
    void (*count)(struct base_index *index, enum base_kind kind, const uint8_t *value, size_t size, int change);
    void (*free)(struct base_index *index);
};

struct base_table {
    struct base_row **chains;
    size_t size, count; /* of the chains, and of their rows */
};

struct sync_base {
    struct base_table tables[BASE_KINDS];
    struct base_index *index; /* owned; or NULL */
    struct buf changes;       /* the records that are not stored yet */
    bool is_corrupt;          /* its file is, or must be replaced for another reason */
    bool is_later;            /* that file has the format of a later release */
};

void base_init(struct sync_base *base);
void base_release(struct sync_base *base);
uint64_t base_path_key(const char *path);
/* Whether a path within a tree, such as a home directory, is that of a base or of its temporary file. */
bool base_path_is_base(const char *path);

bool base_has(const struct sync_base *base, enum base_kind kind, uint64_t key);
/* Returns false, and leaves `out` alone, unless the row exists and has this size. */
bool base_get(const struct sync_base *base, enum base_kind kind, uint64_t key, void *out, size_t size);
const char *base_text(const struct sync_base *base, enum base_kind kind, uint64_t key); /* or NULL */
/* Returns NULL if there is no such row. The value is valid until that row changes. */
const uint8_t *base_value(const struct sync_base *base, enum base_kind kind, uint64_t key, size_t *ret_size);
/* The visitor may drop or replace the row that it gets. */
typedef void base_visitor(void *ctx, uint64_t key, const uint8_t *value, size_t size);
void base_each(struct sync_base *base, enum base_kind kind, base_visitor *visit, void *ctx);
size_t base_count(const struct sync_base *base, enum base_kind kind);
void base_set_index(struct sync_base *base, struct base_index *index); /* It first receives all rows. */
void base_put(struct sync_base *base, enum base_kind kind, uint64_t key, const void *value, size_t size);
void base_drop(struct sync_base *base, enum base_kind kind, uint64_t key);
/* base_sweep drops the rows of a kind that base_keep has not named since the last sweep. */
void base_keep(struct sync_base *base, enum base_kind kind, uint64_t key);
void base_sweep(struct sync_base *base, enum base_kind kind);
/* For rows that are times since 1970. Keeps the row, or adds it with the present time, and returns its age. */
uint64_t base_age_ms(struct sync_base *base, enum base_kind kind, uint64_t key, uint64_t now_ms);
/* Replaces the rows of a base that cannot be trusted by the most cautious ones. */
void base_doubt(struct sync_base *base);

/* Appends a record for each row. */
void base_encode(const struct sync_base *base, struct buf *out);
/* Applies records, without adding them to `changes`. Returns false if they are malformed. */
bool base_replay(struct sync_base *base, const uint8_t *records, size_t size);

#endif
