/* Queries about old versions: the listing for users, and the search for expired ones. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/old_versions_internal.h"
#include "node/machine/jumps.h"

/* ---- listing ---- */

struct old_versions_listing {
    struct txn *t;
    struct machine_time applied;
    bool with_times;
    struct clock_jumps jumps;
    struct page *page;
    struct row_key partition; /* The common prefix of the partition's rows. */
    struct row_key range;     /* That prefix, and as much of the requested prefix as row keys hold. */
    struct slice prefix;
};

/* The first row after (after, version), or for a version of zeros after all rows of the name. If the version is gone,
 * its position is unknown, so the name is listed from its start: a repeated version is better than a missing one. */
static int behind(const struct old_versions_listing *l, const struct query *q, struct slice *ret_key) {
    struct row_key start = l->partition, from;
    struct name after = q->name;
    row_key_old_version_in((struct slice){(const uint8_t *)q->after, q->after_size}, &start);
    if (version_is_zero(&q->version) || name_set_key(&after, q->after, q->after_size) != 0 ||
        name_partition(&after) != q->partition) {
        start.bytes[start.size - 1] = 1;
        return txn_seek(l->t, TABLE_OLD_VERSIONS, row_key_slice(&start), ret_key, NULL);
    }
    int rc = machine_undo_find(l->t, &after, &q->version, &from);
    rc = rc == ERR_NOT_FOUND ? machine_retained_find(l->t, &after, &q->version, &from) : rc;
    if (rc == ERR_NOT_FOUND) {
        return txn_seek(l->t, TABLE_OLD_VERSIONS, row_key_slice(&start), ret_key, NULL);
    }
    return rc ? rc : txn_next(l->t, TABLE_OLD_VERSIONS, row_key_slice(&from), ret_key, NULL);
}

static int first_listed(const struct old_versions_listing *l, const struct query *q, struct slice *ret_key) {
    const struct slice after = {(const uint8_t *)q->after, q->after_size};
    bool begins = after.size == 0 || slice_compare(l->prefix, after) > 0;
    return begins ? txn_seek(l->t, TABLE_OLD_VERSIONS, row_key_slice(&l->range), ret_key, NULL) : behind(l, q, ret_key);
}

/* The key holds the group's stamp. */
static uint64_t ended_wall_ms(const struct old_versions_listing *l, struct slice key, uint64_t modified_ms) {
    uint64_t ended_ms = machine_date_at(&l->jumps, l->applied, old_version_key_ended(key));
    return ended_ms > modified_ms ? ended_ms : modified_ms;
}

static int list_row(const struct old_versions_listing *l, struct slice key) {
    struct name_head head;
    struct list_entry e;
    struct slice value;
    int rc = txn_get(l->t, TABLE_OLD_VERSIONS, key, &value);
    if (rc == 0 && name_head_decode(value, &head) != 0) {
        rc = ERR_CORRUPT;
    }
    if (rc == 0 && slice_starts((struct slice){(const uint8_t *)head.key, head.key_size}, l->prefix)) {
        list_entry_set(&e, &head);
        e.ended_ms = l->with_times ? ended_wall_ms(l, key, head.modified_ms) : 0;
        page_put_list(l->page, &e);
    }
    return rc;
}

int machine_old_versions_list(struct txn *t, const struct machine_arc *arc, struct machine_time applied,
                              const struct query *q, struct page *page) {
    struct old_versions_listing l = {.t = t,
                                     .applied = applied,
                                     .with_times = q->kind == QUERY_VERSION_TIMES,
                                     .page = page,
                                     .prefix = {(const uint8_t *)q->name.key, q->name.key_size}};
    struct slice key = {0};
    size_t indexed = l.prefix.size < NAME_OLD_VERSION_KEY ? l.prefix.size : NAME_OLD_VERSION_KEY;
    row_key_bucket(q->name.bucket, q->name.bucket_size, q->partition, &l.partition);
    l.range = l.partition;
    memcpy(l.range.bytes + l.range.size, l.prefix.bytes, indexed);
    l.range.size += indexed;
    if (l.with_times) {
        TRY(machine_jumps_get(t, arc, false, &l.jumps));
    }
    int rc = first_listed(&l, q, &key);
    while (rc == 0 && slice_starts(key, row_key_slice(&l.range)) && page_has_space(page)) {
        rc = list_row(&l, key);
        txn_forget(t);
        rc = rc ? rc : txn_next(t, TABLE_OLD_VERSIONS, key, &key, NULL);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* ---- expired versions, for the leader's cleanup ---- */

/* Returns false for a corrupt row, which is skipped: detecting corruption is not this query's job. */
static bool put_name(const struct old_versions_walk *w, const struct row_key *key, bool over, struct page *page) {
    struct slice value;
    struct name_head head;
    if (txn_get(w->t, TABLE_OLD_VERSIONS, row_key_slice(key), &value) != 0 || name_head_decode(value, &head) != 0) {
        return false;
    }
    page_put_old_version(page, (struct slice){key->bytes + sizeof(uint64_t) + 1, key->bytes[sizeof(uint64_t)]}, &head,
                         over);
    txn_forget(w->t);
    return true;
}

int machine_old_versions_expired(struct txn *t, const struct machine_arc *arc, const struct query *q,
                                 struct page *page) {
    struct old_versions_walk w = {.t = t, .arc = arc, .now_ms = q->before_ms, .no_room = q->no_room, .lenient = true};
    uint32_t seen = 0;
    int rc = q->from_start ? old_versions_walk_first(&w) : old_versions_walk_behind(&w, &q->name);
    while (rc == 0 && page_has_space(page)) {
        const struct row_key first = w.key;
        bool over = false;
        do {
            over = over || w.over;
            seen++;
            rc = old_versions_walk_next(&w);
        } while (rc == 0 && w.nth > 0);
        bool last = seen >= OLD_VERSIONS_SCAN_MAX;
        if ((over || last) && put_name(&w, &first, over, page) && last) {
            page->more = rc == 0;
            break;
        }
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}
