/* Queries about old versions: the listing for users, and the search for expired ones. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/old_versions_internal.h"
#include "node/machine/jumps.h"
#include "crypto/minmax.h"

/* ---- listing ---- */

struct old_versions_listing {
    struct txn *txn;
    struct machine_time applied;
    bool with_times;
    bool is_automatic; /* Only with times. */
    struct clock_jumps jumps;
    struct page *page;
    struct row_key partition; /* The common prefix of the partition's rows. */
    struct row_key range;     /* That prefix, and as much of the requested prefix as row keys hold. */
    struct slice prefix;
};

/* The first row after (after, version), or for a version of zeros after all rows of the name. If the version is gone,
 * its position is unknown, so the name is listed from its start: a repeated version is better than a missing one. */
static int seek_behind(const struct old_versions_listing *listing, const struct query *query, struct slice *ret_key) {
    struct row_key start = listing->partition, from;
    struct name after = query->name;
    row_key_old_version_in((struct slice){(const uint8_t *)query->u.list.after, query->u.list.after_size}, &start);
    if (version_is_zero(&query->u.list.after_version) ||
        name_set_key(&after, query->u.list.after, query->u.list.after_size) != 0 ||
        name_partition(&after) != query->partition) {
        start.bytes[start.size - 1] = 1;
        return txn_seek(listing->txn, TABLE_OLD_VERSIONS, row_key_slice(&start), ret_key, NULL);
    }

    int rc = machine_undo_find(listing->txn, &after, &query->u.list.after_version, &from);
    if (rc == ERR_NOT_FOUND) {
        rc = machine_retained_find(listing->txn, &after, &query->u.list.after_version, &from);
    }
    if (rc == ERR_NOT_FOUND) {
        return txn_seek(listing->txn, TABLE_OLD_VERSIONS, row_key_slice(&start), ret_key, NULL);
    }
    if (rc != 0) {
        return rc;
    }
    return txn_next(listing->txn, TABLE_OLD_VERSIONS, row_key_slice(&from), ret_key, NULL);
}

static int seek_first(const struct old_versions_listing *listing, const struct query *query, struct slice *ret_key) {
    const struct slice after = {(const uint8_t *)query->u.list.after, query->u.list.after_size};
    bool begins = after.size == 0 || slice_compare(listing->prefix, after) > 0;
    if (begins) {
        return txn_seek(listing->txn, TABLE_OLD_VERSIONS, row_key_slice(&listing->range), ret_key, NULL);
    }
    return seek_behind(listing, query, ret_key);
}

/* Returns the date at which the version ended. The key holds the group's stamp instead, which must be converted. */
static uint64_t ended_wall_ms(const struct old_versions_listing *listing, struct slice key, uint64_t modified_ms) {
    uint64_t ended_ms = machine_date_at(&listing->jumps, listing->applied, old_version_key_ended(key));
    return MAX(ended_ms, modified_ms);
}

static int list_row(const struct old_versions_listing *listing, struct slice key) {
    struct name_head head;
    struct list_entry entry;
    struct slice value;
    TRY(name_head_get(listing->txn, TABLE_OLD_VERSIONS, key, &value, &head));
    if (!slice_starts((struct slice){(const uint8_t *)head.key, head.key_size}, listing->prefix)) {
        return 0;
    }
    list_entry_set(&entry, &head);
    if (listing->with_times) {
        entry.ended_ms = ended_wall_ms(listing, key, head.modified_ms);
        entry.is_history = head.is_history && listing->is_automatic;
    }
    page_put_list(listing->page, &entry);
    return 0;
}

/* A corrupt row of the bucket must not fail the listing (I18). */
static bool is_automatic(struct txn *txn, const struct row_key *partition) {
    struct bucket_value bucket;
    return bucket_value_get(txn, row_key_slice(partition), &bucket) == 0 && bucket_is_automatic(&bucket.settings);
}

int machine_old_versions_list(struct txn *txn, const struct machine_arc *arc, struct machine_time applied,
                              const struct query *query, struct page *page) {
    struct old_versions_listing listing = {.txn = txn,
                                           .applied = applied,
                                           .with_times = query->kind == QUERY_VERSION_TIMES,
                                           .page = page,
                                           .prefix = {(const uint8_t *)query->name.key, query->name.key_size}};
    struct slice key = {0};
    size_t indexed = MIN(listing.prefix.size, NAME_OLD_VERSION_KEY);
    row_key_bucket(query->name.bucket, query->name.bucket_size, query->partition, &listing.partition);
    listing.range = listing.partition;
    memcpy(listing.range.bytes + listing.range.size, listing.prefix.bytes, indexed);
    listing.range.size += indexed;
    if (listing.with_times) {
        TRY(machine_jumps_get(txn, arc, false, &listing.jumps));
        listing.is_automatic = is_automatic(txn, &listing.partition);
    }

    int rc = seek_first(&listing, query, &key);
    while (rc == 0 && slice_starts(key, row_key_slice(&listing.range)) && page_has_space(page)) {
        rc = list_row(&listing, key);
        txn_forget(txn);
        if (rc != 0) {
            break;
        }
        rc = txn_next(txn, TABLE_OLD_VERSIONS, key, &key, NULL);
    }
    return ignore_not_found(rc);
}

/* ---- expired versions, for the leader's cleanup ---- */

/* Returns false for a corrupt row, which is skipped: detecting corruption is not this query's job. */
static bool put_name(struct txn *txn, const struct row_key *key, struct old_version_row *row, struct page *page) {
    struct slice value;
    if (txn_get(txn, TABLE_OLD_VERSIONS, row_key_slice(key), &value) != 0) {
        return false;
    }
    if (old_version_name_of(row_key_slice(key), value, &row->name) != 0) {
        return false;
    }
    page_put_old_version(page, row);
    txn_forget(txn);
    return true;
}

/* The versions of one name can have different times, so the oldest need not expire first. */
static void note_version(const struct old_versions_walk *walk, struct old_version_row *row) {
    const struct slice key = row_key_slice(&walk->key);
    if (walk->over) {
        row->over = true;
    } else if (!old_version_key_is_retained(key)) {
        const uint64_t expires_ms = old_version_expires_ms(&walk->rules, walk->version);
        row->expires_ms = row->expires_ms == 0 ? expires_ms : MIN(row->expires_ms, expires_ms);
    }
}

/* Moves the walk past the versions of its name, and counts them in *seen. */
static int read_name(struct old_versions_walk *walk, uint32_t *seen, struct old_version_row *row) {
    int rc;
    row->over = false;
    row->expires_ms = 0;
    do {
        note_version(walk, row);
        ++*seen;
        rc = old_versions_walk_next(walk);
    } while (rc == 0 && walk->continues_name);
    return rc;
}

static bool is_wanted(const struct query *query, const struct old_version_row *row) {
    return row->over || (row->expires_ms != 0 && row->expires_ms < query->u.due.before_ms);
}

static int list_single_name(struct old_versions_walk *walk, const struct query *query, struct page *page) {
    struct row_key name;
    struct old_version_row row;
    uint32_t seen = 0;
    TRY(old_versions_walk_from(walk, &query->u.due.after));
    const struct row_key first = walk->key;
    row_key_old_version_name(&query->u.due.after, &name);
    if (!slice_starts(row_key_slice(&first), row_key_slice(&name))) {
        return 0;
    }
    const int rc = read_name(walk, &seen, &row);
    if (is_wanted(query, &row)) {
        (void)put_name(walk->txn, &first, &row, page);
    }
    return rc;
}

int machine_old_versions_expired(struct txn *txn, const struct machine_arc *arc, const struct query *query,
                                 struct page *page) {
    const struct expiry_rules rules = {
        .now_ms = query->u.due.now_ms, .no_room = query->u.due.no_room, .shortened_ms = query->u.due.shortened_ms};
    struct old_versions_walk walk = {.txn = txn, .arc = arc, .rules = rules, .lenient = true};
    struct old_version_row row;
    uint32_t seen = 0;
    int rc;
    if (query->is_single) {
        return ignore_not_found(list_single_name(&walk, query, page));
    }
    if (query->from_start) {
        rc = old_versions_walk_first(&walk);
    } else {
        rc = old_versions_walk_behind(&walk, &query->u.due.after);
    }

    while (rc == 0 && page_has_space(page)) {
        const struct row_key first = walk.key;
        rc = read_name(&walk, &seen, &row);

        /* At the scan limit, list the name even if nothing has expired, so that the next query can resume after it. */
        const bool last = seen >= OLD_VERSIONS_SCAN_MAX;
        if (!is_wanted(query, &row) && !last) {
            continue;
        }
        const bool is_listed = put_name(txn, &first, &row, page);
        if (is_listed && last) {
            page->more = rc == 0;
            break;
        }
    }
    return ignore_not_found(rc);
}
