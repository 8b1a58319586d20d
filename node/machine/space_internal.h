/* The rows of a space, in SPACES. All of them begin with its digest, and a byte that says what they are:
 *
 *   0                                 its name and state; the first row, so that all spaces are found by their first
 *   'k', key                          what is there now
 *   'p', key, 0, revision             what was, from that revision on until it was changed again
 *   'h', revision, number             one change of a revision: which key, and where what was before it lies
 *
 * A change is forgotten together with what was there before it. So the map as of any revision from `trimmed` on can be
 * told: of each key, that row of the two kinds which began by then and had not ended. Private to this folder. */
#ifndef SHOAL_MACHINE_SPACE_H
#define SHOAL_MACHINE_SPACE_H

#include "node/machine/apply_internal.h"
#include "node/machine/page_internal.h"
#include "node/wire/space.h"

enum space_tag {
    SPACE_TAG_HEAD = 0,
    SPACE_TAG_HISTORY = 'h',
    SPACE_TAG_KEY = 'k',
    SPACE_TAG_PAST = 'p',
    SPACE_TAG_END = UINT8_MAX /* behind all rows of a space */
};

struct space_head {
    struct space_text name;
    struct space_state state;
};
extern const struct schema space_head_schema;

/* space_era.c. A rescued or restored arc has one more row in SPACES, under its first position: its era. */
int space_era_get(struct txn *t, const struct machine_arc *arc, uint64_t *ret_era); /* 0 without that row */
int space_era_decode(struct slice value, uint64_t *ret_era);                        /* ERR_PROTOCOL */
int space_revision_load(struct applying *a); /* sets a->revision, from the era and the index of the entry */

struct space_item {
    struct space_bytes value;
    uint64_t created, changed, version;
    uint64_t lease;
    uint64_t until; /* of PAST: the revision that changed it again; else 0 */
};
extern const struct schema space_item_schema;

struct space_change {
    struct space_text key;
    uint64_t before;   /* revision of what was there; 0: nothing was */
    uint64_t bytes;    /* that it takes to remember this */
    uint64_t stamp_ms; /* when it was */
    bool removed;
};
extern const struct schema space_change_schema;

void space_key_of(const struct digest *id, enum space_tag tag, struct row_key *out);
void space_key_item(const struct digest *id, struct space_text key, struct row_key *out);
void space_key_past(const struct digest *id, struct space_text key, uint64_t revision, struct row_key *out);
void space_key_change(const struct digest *id, uint64_t revision, uint32_t number, struct row_key *out);
/* The key of the space that such a row is of, which lies in it. */
struct space_text space_key_text(enum space_tag tag, struct slice row);

uint64_t space_cost(struct space_text key, size_t value);

/* ERR_NOT_FOUND, ERR_CORRUPT, errors of the storage; what they point to lies in the transaction. */
int space_head_get(struct txn *t, const struct digest *id, struct space_head *out);
int space_item_get(struct txn *t, const struct row_key *key, struct space_item *out);

/* A walk through the keys of a space that are there now, in their order. */
struct space_walk {
    struct txn *t;
    const struct digest *id;
    const struct space_keys *keys;
    struct row_key at; /* the row of the last one */
    bool begun;
};
/* ERR_NOT_FOUND behind the last. The key lies in the walk; the item may be NULL. */
int space_walk_next(struct space_walk *w, struct space_text *ret_key, struct space_item *out);

int space_row_check(struct slice key, struct slice value);

/* LEASES: digest of the space, lease ─▶ lease_value; and behind each, the keys that go with it. */
struct lease_value {
    uint64_t lasts_ms;
    uint64_t doubted_ms; /* stamp since when it is; 0: it is not */
    uint32_t keys;
    uint32_t bytes; /* of the keys themselves */
};
extern const struct schema lease_value_schema;

int lease_row_check(struct slice key, struct slice value);
void lease_key_of(const struct digest *space, uint64_t lease, struct row_key *out);
int lease_get(struct applying *a, const struct digest *space, uint64_t lease, struct lease_value *out);
int lease_put(struct applying *a, const struct digest *space, uint64_t lease, const struct lease_value *v);
int lease_grant(struct applying *a, const struct digest *space, uint64_t lasts_ms);
/* Its leader hears how it is: v NULL, it has ended. */
int lease_tell(struct applying *a, const struct digest *space, uint64_t lease, const struct lease_value *v);
/* A key goes with it from here on, or does not any more. */
int lease_hold(struct applying *a, const struct digest *space, uint64_t lease, struct space_text key, bool held);
/* ERR_NOT_FOUND: none is left. The key lies in `at`. */
int lease_first_key(struct applying *a, const struct digest *space, uint64_t lease, struct row_key *at,
                    struct space_text *ret_key);
int lease_end(struct applying *a, const struct digest *space, uint64_t lease); /* that no key goes with any more */
/* space_txn.c: it ends with its keys. */
int machine_lease_over(struct applying *a, const struct digest *space, uint64_t lease, bool late);

/* space_query.c */
int machine_space_keys(struct txn *t, const struct query *q, struct buf *out);
int machine_space_changes(struct txn *t, const struct query *q, struct buf *out);
bool machine_leases_belong(const struct machine_arc *arc, struct space_bytes leases);
int machine_leases(struct txn *t, const struct machine_arc *arc, const struct query *q, struct page *page);
int machine_leases_left(struct txn *t, const struct query *q, struct buf *out);
int machine_spaces(struct txn *t, const struct machine_arc *arc, const struct query *q, struct page *page);

#endif
