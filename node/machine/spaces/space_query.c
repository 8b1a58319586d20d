/* Queries about spaces: keys at the current or an old revision, changes since a revision, and the list of spaces. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/spaces/space_internal.h"
#include "crypto/minmax.h"

#define RESPONSE_BYTES_MAX (1024 * 1024) /* Holds all changes of any one revision, and fits in a message. */

struct space_reading {
    struct txn *txn;
    const struct query *query;
    struct digest id;
    struct space_response response;
    struct buf rows;
    uint32_t count, count_max;
    bool as_of; /* The read is as of an old revision. */
};

static bool is_full(const struct space_reading *reading) {
    return reading->count >= reading->count_max || reading->rows.size >= SPACE_TXN_MAX;
}

static void add_row(struct space_reading *reading, struct space_text key, const struct space_item *item) {
    const struct space_row row = {.key = key,
                                  .value = item->value,
                                  .created = item->created,
                                  .changed = item->changed,
                                  .version = item->version,
                                  .lease = item->lease};
    space_row_encode(&row, &reading->rows);
    reading->count++;
}

/* ---- as of a revision ---- */

/* Finds the next old item that was valid at the requested revision. */
static int old_version_next(struct space_reading *reading, struct row_key *at, struct space_item *out) {
    struct row_key all;
    struct slice row, value;
    space_key_of(&reading->id, SPACE_TAG_OLD_VERSION, &all);
    for (;;) {
        TRY(txn_next(reading->txn, TABLE_SPACES, row_key_slice(at), &row, &value));
        if (!slice_starts(row, row_key_slice(&all))) {
            return ERR_NOT_FOUND;
        }
        if (!space_keys_contain(&reading->query->keys, space_key_text(SPACE_TAG_OLD_VERSION, row))) {
            return ERR_NOT_FOUND;
        }
        row_key_set(at, row);
        if (schema_decode(&space_item_schema, value.bytes, value.size, out) != 0) {
            return ERR_CORRUPT;
        }
        if (out->changed <= reading->response.revision && reading->response.revision < out->until) {
            return 0;
        }
    }
}

static int current_next(const struct space_reading *reading, struct space_walk *walk, struct space_text *ret_key,
                        struct space_item *out) {
    do {
        TRY(space_walk_next(walk, ret_key, out));
    } while (out->changed > reading->response.revision);
    return 0;
}

static int key_order(struct space_text a, struct space_text b) {
    return slice_compare((struct slice){(const uint8_t *)a.bytes, a.size},
                         (struct slice){(const uint8_t *)b.bytes, b.size});
}

/* Merges the current and the old items in key order. At one revision, a key has at most one of the two. */
static int read_keys(struct space_reading *reading) {
    const struct query *query = reading->query;
    struct space_walk walk = {.txn = reading->txn, .id = &reading->id, .keys = &query->keys};
    struct space_text key = {0}, old_key = {0};
    struct space_item item, old;
    struct row_key as_of;
    if (query->after_key.size > 0) {
        space_key_old_version(&reading->id, query->after_key, UINT64_MAX, &as_of);
        space_key_item(&reading->id, query->after_key, &walk.at);
        walk.begun = true;
    } else {
        space_key_old_version(&reading->id, query->keys.key, 0, &as_of);
    }

    int rc = current_next(reading, &walk, &key, &item);
    int old_rc = ERR_NOT_FOUND;
    if (reading->as_of) {
        old_rc = old_version_next(reading, &as_of, &old);
    }
    while (rc != ERR_NOT_FOUND || old_rc != ERR_NOT_FOUND) {
        TRY(ignore_not_found(rc));
        TRY(ignore_not_found(old_rc));
        if (is_full(reading)) {
            reading->response.more = true;
            return 0;
        }
        if (old_rc == 0) {
            old_key = space_key_text(SPACE_TAG_OLD_VERSION, row_key_slice(&as_of));
        }
        if (rc == 0 && (old_rc != 0 || key_order(key, old_key) < 0)) {
            add_row(reading, key, &item);
            rc = current_next(reading, &walk, &key, &item);
        } else {
            add_row(reading, old_key, &old);
            old_rc = old_version_next(reading, &as_of, &old);
        }
    }
    return 0;
}

/* ---- changes ---- */

/* Reads the item that a change wrote, whether it is still current or was replaced since. */
static int changed_item(const struct space_reading *reading, const struct space_change *change, uint64_t revision,
                        struct space_item *out) {
    struct row_key at;
    *out = (struct space_item){.changed = revision};
    if (change->removed) {
        return 0;
    }
    space_key_item(&reading->id, change->key, &at);
    int rc = space_item_get(reading->txn, &at, out);
    if (rc == ERR_NOT_FOUND || (rc == 0 && out->changed != revision)) {
        space_key_old_version(&reading->id, change->key, revision, &at);
        rc = space_item_get(reading->txn, &at, out);
    }
    if (rc == ERR_NOT_FOUND) {
        return ERR_CORRUPT;
    }
    return rc;
}

/* The place in the response at which a revision begins. */
struct revision_start {
    uint64_t before; /* The preceding revision. */
    uint32_t count;
    size_t size;
};

/* Ends the page before the revision that begins at `start`, so that no revision is split. The response names the last
 * revision that it covers completely. */
static void end_page(struct space_reading *reading, const struct revision_start *start) {
    reading->response.more = true;
    reading->response.revision = start->before;
    reading->count = start->count;
    reading->rows.size = start->size;
}

/* Returns whether the current revision must move to the next page. The first revision with rows always stays, so that
 * every page makes progress. */
static bool is_overfull(const struct space_reading *reading, const struct revision_start *start) {
    return start->count > 0 &&
           (reading->count > SPACE_ROWS_MAX - SPACE_REMOVE_MAX || reading->rows.size > RESPONSE_BYTES_MAX / 2);
}

static int add_change(struct space_reading *reading, uint64_t revision, struct slice value) {
    struct space_change change;
    struct space_item item;
    if (schema_decode(&space_change_schema, value.bytes, value.size, &change) != 0) {
        return ERR_CORRUPT;
    }
    if (!space_keys_contain(&reading->query->keys, change.key)) {
        return 0;
    }
    TRY(changed_item(reading, &change, revision, &item));
    add_row(reading, change.key, &item);
    return 0;
}

static int read_changes(struct space_reading *reading) {
    struct row_key all, at;
    struct slice row, value;
    uint64_t revision = reading->query->revision;
    struct revision_start start = {.before = revision};
    space_key_of(&reading->id, SPACE_TAG_HISTORY, &all);
    space_key_change(&reading->id, revision, UINT32_MAX, &at);
    int rc = txn_next(reading->txn, TABLE_SPACES, row_key_slice(&at), &row, &value);
    while (rc == 0 && slice_starts(row, row_key_slice(&all))) {
        uint64_t next = get_u64(row.bytes + all.size);
        if (next != revision) {
            start = (struct revision_start){.before = revision, .count = reading->count, .size = reading->rows.size};
            revision = next;
            if (is_full(reading)) {
                end_page(reading, &start);
                return 0;
            }
        }
        row_key_set(&at, row);
        TRY(add_change(reading, revision, value));
        if (is_overfull(reading, &start)) {
            end_page(reading, &start);
            return 0;
        }
        rc = txn_next(reading->txn, TABLE_SPACES, row_key_slice(&at), &row, &value);
    }
    return ignore_not_found(rc);
}

/* ---- the response ---- */

/* A read of keys fails at a revision before the space was created (`incarnation`), and at a future one, whose result
 * would not be repeatable. Revision 0 reads the current keys. Both kinds of query fail at a trimmed revision. */
static int check_revision(const struct query *query, const struct space_state *state) {
    if (query->kind == QUERY_SPACE && query->revision == 0) {
        return 0;
    }
    if (query->kind == QUERY_SPACE && query->revision > state->revision) {
        return ERR_INVALID;
    }
    if (query->kind == QUERY_SPACE && query->revision < state->incarnation) {
        return ERR_STALE;
    }
    if (query->revision < state->trimmed) {
        return ERR_STALE;
    }
    return 0;
}

static int read_space(struct space_reading *reading) {
    const struct query *query = reading->query;
    struct space_head head;
    const int rc = space_head_get(reading->txn, &reading->id, &head);
    if (rc == ERR_NOT_FOUND) {
        reading->response.status = ERR_NOT_FOUND;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }

    reading->as_of = query->revision > 0 && query->revision < head.state.revision;
    reading->response.incarnation = head.state.incarnation;
    reading->response.revision = head.state.revision;
    if (query->kind == QUERY_CHANGES) {
        reading->response.since = query->revision;
    } else if (reading->as_of) {
        reading->response.revision = query->revision;
    }
    reading->response.status = check_revision(query, &head.state);
    if (reading->response.status != 0) {
        return 0;
    }

    if (query->kind == QUERY_CHANGES) {
        TRY(read_changes(reading));
    } else {
        TRY(read_keys(reading));
    }
    return reading->rows.error;
}

int machine_space_read(struct txn *txn, const struct query *query, struct buf *out) {
    struct space_reading reading = {.txn = txn, .query = query, .count_max = SPACE_ROWS_MAX / 2};
    CHECK(query->kind == QUERY_SPACE || query->kind == QUERY_CHANGES);
    if (query->limit > 0) {
        reading.count_max = MIN(reading.count_max, query->limit);
    }
    space_id_of(query->space, &reading.id);
    buf_init(&reading.rows, RESPONSE_BYTES_MAX);
    int rc = read_space(&reading);
    if (rc != 0) {
        goto done;
    }
    space_response_encode(&reading.response, (struct space_bytes){reading.rows.bytes, reading.rows.size}, reading.count,
                          out);
    rc = out->error;
done:
    buf_release(&reading.rows);
    return rc;
}

int machine_spaces(struct txn *txn, const struct machine_arc *arc, const struct query *query, struct page *page) {
    struct row_key at, last;
    struct slice row, value;
    machine_range(arc, &at, &last);
    if (!query->from_start) {
        space_key_of(&query->after_digest, SPACE_TAG_END, &at);
    }

    int rc = txn_next(txn, TABLE_SPACES, row_key_slice(&at), &row, &value); /* Skips the arc's era row (space_era.c). */
    while (rc == 0 && machine_arc_holds(arc, get_u64(row.bytes)) && page_has_space(page)) {
        struct digest id;
        CHECK(row.size > sizeof(id.bytes));
        if (row.size != sizeof(id.bytes) + 1 || row.bytes[sizeof(id.bytes)] != SPACE_TAG_HEAD) {
            return ERR_CORRUPT;
        }
        memcpy(id.bytes, row.bytes, sizeof(id.bytes));
        page_put_space(page, value);
        space_key_of(&id, SPACE_TAG_END, &at);
        rc = txn_seek(txn, TABLE_SPACES, row_key_slice(&at), &row, &value);
    }
    return rc;
}
