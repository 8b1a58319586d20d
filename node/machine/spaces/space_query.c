/* Queries about spaces: keys at the current or an old revision, changes since a revision, and the list of spaces. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/spaces/space_internal.h"

#define RESPONSE_BYTES_MAX (1024 * 1024) /* Holds all changes of any one revision, and fits in a message. */

struct space_reading {
    struct txn *t;
    const struct query *q;
    struct digest id;
    struct space_response response;
    struct buf rows;
    uint32_t count, count_max;
    bool as_of; /* The read is as of an old revision. */
};

static bool is_full(const struct space_reading *x) {
    return x->count >= x->count_max || x->rows.size >= SPACE_TXN_MAX;
}

static void add_row(struct space_reading *x, struct space_text key, const struct space_item *item) {
    const struct space_row row = {.key = key,
                                  .value = item->value,
                                  .created = item->created,
                                  .changed = item->changed,
                                  .version = item->version,
                                  .lease = item->lease};
    space_row_encode(&row, &x->rows);
    x->count++;
}

/* ---- as of a revision ---- */

/* Finds the next old item that was valid at the requested revision. */
static int old_version_next(struct space_reading *x, struct row_key *at, struct space_item *out) {
    struct row_key all;
    struct slice row, value;
    space_key_of(&x->id, SPACE_TAG_OLD_VERSION, &all);
    for (;;) {
        int rc = txn_next(x->t, TABLE_SPACES, row_key_slice(at), &row, &value);
        if (rc != 0 || !slice_starts(row, row_key_slice(&all)) ||
            !space_keys_contain(&x->q->keys, space_key_text(SPACE_TAG_OLD_VERSION, row))) {
            return rc ? rc : ERR_NOT_FOUND;
        }
        row_key_set(at, row);
        if (schema_decode(&space_item_schema, value.bytes, value.size, out) != 0) {
            return ERR_CORRUPT;
        }
        if (out->changed <= x->response.revision && x->response.revision < out->until) {
            return 0;
        }
    }
}

static int now_next(const struct space_reading *x, struct space_walk *w, struct space_text *ret_key,
                    struct space_item *out) {
    int rc = space_walk_next(w, ret_key, out);
    while (rc == 0 && out->changed > x->response.revision) {
        rc = space_walk_next(w, ret_key, out);
    }
    return rc;
}

static int order(struct space_text a, struct space_text b) {
    return slice_compare((struct slice){(const uint8_t *)a.bytes, a.size},
                         (struct slice){(const uint8_t *)b.bytes, b.size});
}

/* Merges the current and the old items in key order. At one revision, a key has at most one of the two. */
static int read_keys(struct space_reading *x) {
    const struct query *q = x->q;
    struct space_walk w = {.t = x->t, .id = &x->id, .keys = &q->keys};
    struct space_text key = {0}, old_key = {0};
    struct space_item item, old;
    struct row_key as_of;
    const struct space_text first = q->after_key.size > 0 ? q->after_key : q->keys.key;
    space_key_old_version(&x->id, first, q->after_key.size > 0 ? UINT64_MAX : 0, &as_of);
    if (q->after_key.size > 0) {
        w.begun = true;
        space_key_item(&x->id, q->after_key, &w.at);
    }
    int rc = now_next(x, &w, &key, &item), old_rc = x->as_of ? old_version_next(x, &as_of, &old) : ERR_NOT_FOUND;
    while (rc == 0 || old_rc == 0) {
        if ((rc != 0 && rc != ERR_NOT_FOUND) || (old_rc != 0 && old_rc != ERR_NOT_FOUND)) {
            break;
        }
        if (is_full(x)) {
            x->response.more = true;
            return 0;
        }
        old_key = old_rc == 0 ? space_key_text(SPACE_TAG_OLD_VERSION, row_key_slice(&as_of)) : old_key;
        if (rc == 0 && (old_rc != 0 || order(key, old_key) < 0)) {
            add_row(x, key, &item);
            rc = now_next(x, &w, &key, &item);
        } else {
            add_row(x, old_key, &old);
            old_rc = old_version_next(x, &as_of, &old);
        }
    }
    return rc != ERR_NOT_FOUND && rc != 0 ? rc : old_rc == ERR_NOT_FOUND ? 0 : old_rc;
}

/* ---- changes ---- */

/* Reads the item that a change wrote, whether it is still current or was replaced since. */
static int changed_item(const struct space_reading *x, const struct space_change *c, uint64_t revision,
                        struct space_item *out) {
    struct row_key at;
    *out = (struct space_item){.changed = revision};
    if (c->removed) {
        return 0;
    }
    space_key_item(&x->id, c->key, &at);
    int rc = space_item_get(x->t, &at, out);
    if (rc == ERR_NOT_FOUND || (rc == 0 && out->changed != revision)) {
        space_key_old_version(&x->id, c->key, revision, &at);
        rc = space_item_get(x->t, &at, out);
    }
    return rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc;
}

/* The place in the response at which a revision begins. */
struct begun {
    uint64_t before; /* The preceding revision. */
    uint32_t count;
    size_t size;
};

/* Ends the page before the revision that begins at `b`, so that no revision is split. The response names the last
 * revision that it covers completely. */
static void end_page(struct space_reading *x, const struct begun *b) {
    x->response.more = true;
    x->response.revision = b->before;
    x->count = b->count;
    x->rows.size = b->size;
}

static bool is_overfull(const struct space_reading *x, const struct begun *b) {
    return b->count > 0 && (x->count > SPACE_ROWS_MAX - SPACE_REMOVE_MAX || x->rows.size > RESPONSE_BYTES_MAX / 2);
}

static int add_change(struct space_reading *x, uint64_t revision, struct slice value) {
    struct space_change c;
    struct space_item item;
    if (schema_decode(&space_change_schema, value.bytes, value.size, &c) != 0) {
        return ERR_CORRUPT;
    }
    int rc = space_keys_contain(&x->q->keys, c.key) ? changed_item(x, &c, revision, &item) : ERR_NOT_FOUND;
    if (rc == 0) {
        add_row(x, c.key, &item);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int read_changes(struct space_reading *x) {
    struct row_key all, at;
    struct slice row, value;
    uint64_t revision = x->q->revision;
    struct begun b = {.before = revision};
    space_key_of(&x->id, SPACE_TAG_HISTORY, &all);
    space_key_change(&x->id, revision, UINT32_MAX, &at);
    int rc = txn_next(x->t, TABLE_SPACES, row_key_slice(&at), &row, &value);
    while (rc == 0 && slice_starts(row, row_key_slice(&all))) {
        uint64_t next = get_u64(row.bytes + all.size);
        if (next != revision) {
            b = (struct begun){.before = revision, .count = x->count, .size = x->rows.size};
            revision = next;
            if (is_full(x)) {
                end_page(x, &b);
                return 0;
            }
        }
        row_key_set(&at, row);
        rc = add_change(x, revision, value);
        if (rc != 0) {
            return rc;
        }
        if (is_overfull(x, &b)) {
            end_page(x, &b);
            return 0;
        }
        rc = txn_next(x->t, TABLE_SPACES, row_key_slice(&at), &row, &value);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* ---- the response ---- */

/* A read of keys fails at a revision before the space was created (`incarnation`), and at a future one, whose result
 * would not be repeatable. Revision 0 reads the current keys. Both kinds of query fail at a trimmed revision. */
static int check_revision(const struct query *q, const struct space_state *s) {
    if (q->kind == QUERY_SPACE && q->revision == 0) {
        return 0;
    }
    if (q->kind == QUERY_SPACE && q->revision > s->revision) {
        return ERR_INVALID;
    }
    if (q->kind == QUERY_SPACE && q->revision < s->incarnation) {
        return ERR_STALE;
    }
    return q->revision < s->trimmed ? ERR_STALE : 0;
}

static int respond(struct txn *t, const struct query *q, int (*fill)(struct space_reading *x), struct buf *out) {
    struct space_head head;
    struct space_reading x = {.t = t, .q = q, .count_max = SPACE_ROWS_MAX / 2};
    x.count_max = q->limit > 0 && q->limit < x.count_max ? q->limit : x.count_max;
    space_id_of(q->space, &x.id);
    buf_init(&x.rows, RESPONSE_BYTES_MAX);
    int rc = space_head_get(t, &x.id, &head);
    if (rc == 0) {
        bool as_of = q->revision > 0 && q->revision < head.state.revision;
        x.response.incarnation = head.state.incarnation;
        x.response.revision = as_of && fill == read_keys ? q->revision : head.state.revision;
        x.response.since = fill == read_changes ? q->revision : 0;
        x.as_of = as_of;
        x.response.status = check_revision(q, &head.state);
        rc = x.response.status == 0 ? fill(&x) : 0;
    } else if (rc == ERR_NOT_FOUND) {
        x.response.status = ERR_NOT_FOUND;
        rc = 0;
    }
    rc = rc ? rc : x.rows.error;
    if (rc == 0) {
        space_response_encode(&x.response, (struct space_bytes){x.rows.bytes, x.rows.size}, x.count, out);
        rc = out->error;
    }
    buf_release(&x.rows);
    return rc;
}

int machine_space_keys(struct txn *t, const struct query *q, struct buf *out) {
    return respond(t, q, read_keys, out);
}

int machine_space_changes(struct txn *t, const struct query *q, struct buf *out) {
    return respond(t, q, read_changes, out);
}

int machine_spaces(struct txn *t, const struct machine_arc *arc, const struct query *q, struct page *page) {
    struct row_key at, last;
    struct slice row, value;
    machine_range(arc, &at, &last);
    if (!q->from_start) {
        space_key_of(&q->after_digest, SPACE_TAG_END, &at);
    }
    int rc = txn_next(t, TABLE_SPACES, row_key_slice(&at), &row, &value); /* Skips the arc's era row (space_era.c). */
    while (rc == 0 && machine_arc_holds(arc, get_u64(row.bytes)) && page_has_space(page)) {
        struct digest id;
        CHECK(row.size > sizeof(id.bytes));
        if (row.size != sizeof(id.bytes) + 1 || row.bytes[sizeof(id.bytes)] != SPACE_TAG_HEAD) {
            return ERR_CORRUPT;
        }
        memcpy(id.bytes, row.bytes, sizeof(id.bytes));
        page_put_space(page, value);
        space_key_of(&id, SPACE_TAG_END, &at);
        rc = txn_seek(t, TABLE_SPACES, row_key_slice(&at), &row, &value);
    }
    return rc;
}
