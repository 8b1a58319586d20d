/* Queries about spaces: their checks and responses, the keys of a lease, and the list of spaces. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/spaces/space_internal.h"

static bool reads_changes(const struct query *query) {
    return query->kind == QUERY_CHANGES || query->kind == QUERY_CHANGES_PAGE;
}

/* A read of keys fails at a revision before the space was created (`incarnation`), and at a future one, whose result
 * would not be repeatable. Revision 0 reads the current keys. Both kinds of query fail at a trimmed revision. */
static int check_revision(const struct query *query, const struct space_state *state) {
    const bool reads_keys = !reads_changes(query);
    if (reads_keys && query->u.space.revision == 0) {
        return 0;
    }
    if (reads_keys && query->u.space.revision > state->revision) {
        return ERR_INVALID;
    }
    if (reads_keys && query->u.space.revision < state->incarnation) {
        return ERR_STALE;
    }
    if (query->u.space.revision < state->trimmed) {
        return ERR_STALE;
    }
    return 0;
}

/* The limits of a lease let all its keys fit in one page. */
static int read_lease(struct space_reading *reading) {
    struct row_key all;
    struct slice row, value;
    struct lease_value lease;
    lease_key_of(&reading->id, reading->query->u.space.lease, &all);
    const int rc = txn_get(reading->txn, TABLE_LEASES, row_key_slice(&all), &value);
    if (rc == ERR_NOT_FOUND) {
        reading->response.status = ERR_EXPIRED;
        return 0;
    }
    TRY(rc);
    if (schema_decode(&lease_value_schema, value.bytes, value.size, &lease) != 0) {
        return ERR_CORRUPT;
    }

    reading->response.summary.lasts_ms = lease.lasts_ms;
    row = row_key_slice(&all);
    while (!reading->query->u.space.options.counts && reading->count < lease.keys) {
        const int next_rc = txn_next(reading->txn, TABLE_LEASES, row, &row, &value);
        if (next_rc != 0 || !slice_starts(row, row_key_slice(&all))) {
            return ignore_not_found(next_rc);
        }
        const struct space_text key = {(const char *)row.bytes + all.size, row.size - all.size};
        space_reading_add(reading, 0, key, &(const struct space_item){0});
    }
    return 0;
}

static int read_space(struct space_reading *reading) {
    const struct query *query = reading->query;
    struct space_response *response = &reading->response;
    struct space_head head;
    const int rc = space_head_get(reading->txn, &reading->id, &head);
    if (rc == ERR_NOT_FOUND) {
        response->status = query->kind == QUERY_LEASE ? ERR_EXPIRED : ERR_NOT_FOUND;
        return 0;
    }
    TRY(rc);

    response->incarnation = head.state.incarnation;
    response->revision = response->summary.latest = head.state.revision;
    response->summary.trimmed = head.state.trimmed;
    if (query->kind == QUERY_LEASE) {
        return read_lease(reading);
    }
    if (reads_changes(query)) {
        response->since = query->u.space.revision;
    } else if (query->u.space.revision > 0 && query->u.space.revision < head.state.revision) {
        response->revision = query->u.space.revision;
    }
    response->status = check_revision(query, &head.state);
    if (response->status != 0) {
        return 0;
    }
    if (reads_changes(query)) {
        return space_read_changes(reading);
    }
    return space_read_keys(reading);
}

int machine_space_read(struct txn *txn, const struct query *query, struct buf *out) {
    struct space_reading reading = {.txn = txn, .query = query};
    reading.response.has_summary = query->kind != QUERY_SPACE && query->kind != QUERY_CHANGES;
    space_id_of(query->u.space.name, &reading.id);
    buf_init(&reading.rows, SPACE_PAGE_BYTES_MAX);
    int rc = read_space(&reading);
    if (rc == 0) {
        rc = reading.rows.error;
    }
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

int machine_space_state(struct txn *txn, const struct query *query, struct page *page) {
    struct digest id;
    struct row_key key;
    struct slice value;
    space_id_of(query->u.space.name, &id);
    space_key_of(&id, SPACE_TAG_HEAD, &key);
    TRY(txn_get(txn, TABLE_SPACES, row_key_slice(&key), &value));
    page_put_space(page, value);
    return 0;
}

int machine_spaces(struct txn *txn, const struct machine_arc *arc, const struct query *query, struct page *page) {
    struct row_key at, last;
    struct slice row, value;
    machine_range(arc, &at, &last);
    if (!query->from_start) {
        space_key_of(&query->u.after_space, SPACE_TAG_END, &at);
    }

    int rc = txn_next(txn, TABLE_SPACES, row_key_slice(&at), &row, &value); /* Skips the arc's era row (space_era.c). */
    while (rc == 0 && machine_arc_holds(arc, get_u64(row.bytes)) && page_has_space(page)) {
        struct digest id;
        CHECK(row.size > sizeof(id.bytes));
        if (row.size == sizeof(id.bytes) + 1 && row.bytes[sizeof(id.bytes)] == SPACE_TAG_HEAD) {
            page_put_space(page, value);
        } else if (!txn_skips_corrupt(txn)) {
            return ERR_CORRUPT;
        }
        memcpy(id.bytes, row.bytes, sizeof(id.bytes));
        space_key_of(&id, SPACE_TAG_END, &at);
        rc = txn_seek(txn, TABLE_SPACES, row_key_slice(&at), &row, &value);
    }
    return rc;
}
