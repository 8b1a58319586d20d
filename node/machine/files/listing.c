/* Builds one page of the listing of a bucket partition. Cursors supply the keys and folders in order; the scope decides
 * which rows each key has. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/key_cursor_internal.h"
#include "node/machine/files/old_versions_internal.h"
#include "crypto/minmax.h"

/* More than the keys of one run that fit in a page. */
#define RUN_KEYS_MAX (PAGE_BYTES_MAX / NAME_OLD_VERSION_KEY + 2)
#define CURSORS_MAX 2

struct listing {
    struct txn *txn;
    const struct query *query;
    struct page *page;
    struct key_filter filter;
    struct row_key base;
    struct key_cursor cursors[CURSORS_MAX];
    size_t cursor_count;
    struct cursor_key key; /* The key that is being listed. */
    struct version last;   /* Its last version in the page, or the version to start after; zeros if none. */
    int (*list_key)(struct listing *listing);
};

void list_entry_set(struct list_entry *entry, const struct name_head *head) {
    CHECK(head->key_size <= NAME_KEY_MAX);
    memcpy(entry->key, head->key, head->key_size);
    entry->key[head->key_size] = 0;
    entry->key_size = head->key_size;
    entry->version = head->version;
    entry->size = head->size;
    entry->modified_ms = head->modified_ms;
    entry->digest = head->digest;
    entry->ended_ms = 0;
    entry->is_history = false;
    entry->kind = ENTRY_CURRENT;
    entry->part = 0;
    entry->content = NULL;
    entry->attributes = (struct attributes){
        .mode = head->attributes.mode, .changed_ns = head->attributes.changed_ns, .system = head->attributes.system};
    entry->attributes.system.details = NULL;
    entry->attributes.system.details_size = 0;
}

/* ---- the page ---- */

static void put_key(struct listing *listing, enum entry_kind kind) {
    struct list_entry entry = {.kind = kind, .key_size = listing->key.size, .version = listing->last};
    memcpy(entry.key, listing->key.bytes, listing->key.size);
    page_put_entry(listing->page, &entry);
}

static void end_page(struct listing *listing) {
    put_key(listing, ENTRY_RESUME);
    listing->page->more = true;
}

/* The last row of a page of QUERY_ENTRIES is reserved for its ENTRY_RESUME. */
static bool has_space(struct listing *listing) {
    if (listing->query->kind == QUERY_LIST) {
        return page_has_space(listing->page);
    }
    if (!listing->page->more && page_is_nearly_full(listing->page)) {
        end_page(listing);
    }
    return !listing->page->more;
}

static void put_row(struct listing *listing, enum entry_kind kind, const struct name_head *head) {
    struct list_entry entry;
    if (!has_space(listing)) {
        return;
    }
    list_entry_set(&entry, head);
    entry.kind = kind;
    if (listing->query->kind == QUERY_LIST) {
        page_put_list(listing->page, &entry);
    } else {
        page_put_entry(listing->page, &entry);
    }
    listing->last = head->version;
}

/* ---- the rows of one key ---- */

static int read_current(const struct listing *listing, struct name_head *out) {
    struct row_key key = listing->base;
    struct slice value;
    row_key_name_in(cursor_key_slice(&listing->key), &key);
    return name_head_get(listing->txn, TABLE_NAMES, row_key_slice(&key), &value, out);
}

static int list_with_content(struct listing *listing, struct name_head *head) {
    struct list_entry entry;
    struct cbor_reader reader;
    struct content content;
    struct chunk_ref unused; /* An inline row has no chunks. */
    if (!has_space(listing)) {
        return 0;
    }
    const bool is_only_head = head->content.size < head->size;
    if (is_only_head) {
        txn_prefer_heads(listing->txn, false);
        const int rc = read_current(listing, head);
        txn_prefer_heads(listing->txn, true);
        if (rc != 0) {
            return rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc;
        }
    }
    if (!head->is_inline) {
        return ERR_CORRUPT;
    }

    cbor_reader_init(&reader, head->content.bytes, head->content.size);
    fields_get_content(&reader, head->size, &unused, &content);
    if (cbor_finish(&reader) != 0) {
        return ERR_CORRUPT;
    }

    list_entry_set(&entry, head);
    entry.attributes = head->attributes;
    entry.content = content.bytes;
    page_put_entry(listing->page, &entry);
    return 0;
}

static int list_file(struct listing *listing) {
    struct name_head head;
    const struct slice value = listing->cursors[0].value;
    if (value.size > 0) {
        TRY(name_head_decode(value, &head));
    } else {
        const int rc = read_current(listing, &head);
        if (rc == ERR_NOT_FOUND) {
            return ERR_CORRUPT; /* The cursor found this key under a wrong row key. */
        }
        if (rc != 0) {
            return rc;
        }
    }
    if (listing->query->kind == QUERY_CONTENTS && head.is_inline && head.size <= LISTING_CONTENT_MAX) {
        return list_with_content(listing, &head);
    }
    put_row(listing, ENTRY_CURRENT, &head);
    return 0;
}

/* Lists the rows after `at` that belong to the key and pass the cursor's test. */
static int list_rows(struct listing *listing, const struct key_cursor *cursor, struct row_key at, enum entry_kind first,
                     enum entry_kind others) {
    struct row_key name = cursor->base;
    struct slice key = {0}, value;
    struct name_head head;
    row_key_old_version_in(cursor_key_slice(&listing->key), &name);
    for (enum entry_kind kind = first; !listing->page->more; kind = others) {
        txn_forget(listing->txn);
        int rc = txn_next(listing->txn, cursor->table, row_key_slice(&at), &key, &value);
        if (seek_has_row(rc) && !slice_starts(key, row_key_slice(&name))) {
            return 0;
        }
        if (rc != 0) {
            return ignore_not_found(rc);
        }
        if (key.size != name.size + cursor->tail || name_head_decode(value, &head) != 0) {
            return ERR_CORRUPT;
        }
        if (cursor->is_listed && !cursor->is_listed(key)) {
            return 0;
        }
        row_key_set(&at, key);
        put_row(listing, kind, &head);
    }
    return 0;
}

static int find_retained(const struct listing *listing, struct row_key *ret_key) {
    struct name name = listing->query->name;
    if (version_is_zero(&listing->last) || name_set_key(&name, listing->key.bytes, listing->key.size) != 0) {
        return ERR_NOT_FOUND;
    }
    return machine_retained_find(listing->txn, &name, &listing->last, ret_key);
}

/* If the version to begin after is gone, the key is listed from its start: a client that deletes each page before it
 * requests the next one must not miss the remaining versions. cli/lib/core/files/list.c drops the repeated ones. */
static int list_versions(struct listing *listing) {
    const struct key_cursor *retained = &listing->cursors[1];
    struct row_key at;
    struct name_head head;
    CHECK(listing->cursor_count == 2);
    int rc = find_retained(listing, &at);
    TRY(ignore_not_found(rc));
    if (rc == 0) {
        return list_rows(listing, retained, at, ENTRY_OLD, ENTRY_OLD);
    }

    rc = read_current(listing, &head);
    TRY(ignore_not_found(rc));
    if (rc == 0 && !name_head_is(&head, &listing->last)) {
        put_row(listing, ENTRY_CURRENT, &head);
    }

    at = listing->base;
    row_key_old_version_in(cursor_key_slice(&listing->key), &at);
    return list_rows(listing, retained, at, rc == 0 ? ENTRY_OLD : ENTRY_CURRENT, ENTRY_OLD);
}

static int list_uploads(struct listing *listing) {
    struct row_key at = listing->base;
    row_key_upload_in(cursor_key_slice(&listing->key), listing->last.bytes, &at);
    return list_rows(listing, &listing->cursors[0], at, ENTRY_CURRENT, ENTRY_CURRENT);
}

/* ---- keys in order ---- */

/* Returns the cursor with the smallest key, or NULL at the end. A paused cursor wins a tie, because it may still have
 * rows for that key. */
static const struct key_cursor *smallest(const struct listing *listing) {
    const struct key_cursor *found = NULL;
    for (size_t i = 0; i < listing->cursor_count; i++) {
        const struct key_cursor *cursor = &listing->cursors[i];
        if (cursor->state == CURSOR_AT_END) {
            continue;
        }
        if (!found) {
            found = cursor;
            continue;
        }
        const int order = slice_compare(cursor_key_slice(&cursor->key), cursor_key_slice(&found->key));
        if (order < 0 || (order == 0 && cursor->state == CURSOR_PAUSED)) {
            found = cursor;
        }
    }
    return found;
}

static int seek_all(struct listing *listing, const struct key_bound *bound, bool is_first) {
    const struct slice from = {(const uint8_t *)bound->bytes, bound->size};
    for (size_t i = 0; i < listing->cursor_count; i++) {
        struct key_cursor *cursor = &listing->cursors[i];
        if (is_first || (cursor->state != CURSOR_AT_END && slice_compare(cursor_key_slice(&cursor->key), from) < 0)) {
            TRY(key_cursor_seek(cursor, from));
        }
    }
    return 0;
}

static int list_keys(struct listing *listing, struct key_bound bound, const struct version *after) {
    for (bool is_first = true; !listing->page->more; is_first = false) {
        TRY(seek_all(listing, &bound, is_first));
        const struct key_cursor *cursor = smallest(listing);
        if (!cursor) {
            break;
        }
        listing->key = cursor->key;
        listing->last = (struct version){0};
        if (is_first && after && name_key_order(listing->key.bytes, listing->key.size, bound.bytes, bound.size) == 0) {
            listing->last = *after;
        }

        if (cursor->state == CURSOR_PAUSED) {
            end_page(listing);
        } else if (!listing->key.is_folder) {
            TRY(listing->list_key(listing));
        } else if (has_space(listing)) {
            put_key(listing, ENTRY_FOLDER);
        }
        key_bound_after(&listing->filter, (struct key_bytes){listing->key.bytes, listing->key.size}, &bound);
    }
    return 0;
}

static int list_from(struct listing *listing, struct key_bound bound, const struct version *after) {
    const int rc = list_keys(listing, bound, after);
    for (size_t i = 0; i < listing->cursor_count; i++) {
        key_cursor_release(&listing->cursors[i]);
    }
    return rc;
}

static struct key_cursor *add_cursor(struct listing *listing, enum txn_table table, size_t indexed, size_t tail) {
    CHECK(listing->cursor_count < CURSORS_MAX);
    struct key_cursor *cursor = &listing->cursors[listing->cursor_count++];
    *cursor = (struct key_cursor){.txn = listing->txn,
                                  .table = table,
                                  .base = listing->base,
                                  .indexed = indexed,
                                  .tail = tail,
                                  .filter = &listing->filter,
                                  .run_max = MIN(listing->page->count_max, RUN_KEYS_MAX - 1) + 1};
    return cursor;
}

int machine_list(struct txn *txn, const struct query *query, struct page *page) {
    struct listing listing = {.txn = txn,
                              .query = query,
                              .page = page,
                              .filter.prefix = {query->name.key, query->name.key_size},
                              .list_key = list_file};
    struct key_bound bound;
    row_key_bucket(query->name.bucket, query->name.bucket_size, query->partition, &listing.base);
    (void)add_cursor(&listing, TABLE_NAMES, NAME_INDEX_KEY, 0);
    key_bound_after(&listing.filter, (struct key_bytes){query->u.list.after, query->u.list.after_size}, &bound);
    return list_from(&listing, bound, NULL);
}

int machine_entries(struct txn *txn, const struct query *query, struct page *page) {
    struct listing listing = {.txn = txn, .query = query, .page = page, .filter = query->u.entries.filter};
    struct key_bound bound;
    if (query->u.entries.scope == LISTING_UPLOADS) {
        row_key_uploads(query->name.bucket, query->name.bucket_size, query->partition, &listing.base);
        (void)add_cursor(&listing, TABLE_NAMES, NAME_OLD_VERSION_KEY, UPLOAD_ID_SIZE);
        listing.list_key = list_uploads;
    } else {
        row_key_bucket(query->name.bucket, query->name.bucket_size, query->partition, &listing.base);
        (void)add_cursor(&listing, TABLE_NAMES, NAME_INDEX_KEY, 0);
        listing.list_key = query->u.entries.scope == LISTING_VERSIONS ? list_versions : list_file;
    }
    if (query->u.entries.scope == LISTING_VERSIONS) {
        add_cursor(&listing, TABLE_OLD_VERSIONS, NAME_OLD_VERSION_KEY, OLD_VERSIONS_TAIL)->is_listed =
            old_version_key_is_retained;
    }
    key_bound_at(query->u.entries.from, &bound);
    return list_from(&listing, bound, &query->u.entries.after_version);
}
