/* Builds one page of the listing of a bucket partition. Cursors supply the keys and folders in order; the scope decides
 * which rows each key has. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/key_cursor_internal.h"
#include "node/machine/files/old_versions_internal.h"

/* More than the keys of one run that fit in a page. */
#define RUN_KEYS_MAX (PAGE_BYTES_MAX / NAME_OLD_VERSION_KEY + 2)
#define CURSORS_MAX 2

struct listing {
    struct txn *t;
    const struct query *q;
    struct page *page;
    struct key_filter filter;
    struct row_key base;
    struct key_cursor cursors[CURSORS_MAX];
    size_t cursor_count;
    struct cursor_key key; /* The key that is being listed. */
    struct version last;   /* Its last version in the page, or the version to start after; zeros if none. */
    int (*list_key)(struct listing *l);
};

void list_entry_set(struct list_entry *e, const struct name_head *h) {
    CHECK(h->key_size <= NAME_KEY_MAX);
    memcpy(e->key, h->key, h->key_size);
    e->key[h->key_size] = 0;
    e->key_size = h->key_size;
    e->version = h->version;
    e->size = h->size;
    e->modified_ms = h->modified_ms;
    e->digest = h->digest;
    e->ended_ms = 0;
    e->kind = ENTRY_CURRENT;
    e->part = 0;
    e->attributes = (struct attributes){
        .mode = h->attributes.mode, .changed_ns = h->attributes.changed_ns, .system = h->attributes.system};
    e->attributes.system.details = NULL;
    e->attributes.system.details_size = 0;
}

/* ---- the page ---- */

static void put_key(struct listing *l, enum entry_kind kind) {
    struct list_entry e = {.kind = kind, .key_size = l->key.size, .version = l->last};
    memcpy(e.key, l->key.bytes, l->key.size);
    page_put_entry(l->page, &e);
}

static void end_page(struct listing *l) {
    put_key(l, ENTRY_RESUME);
    l->page->more = true;
}

/* The last row of a page of QUERY_ENTRIES is reserved for its ENTRY_RESUME. */
static bool has_space(struct listing *l) {
    if (l->q->kind == QUERY_LIST) {
        return page_has_space(l->page);
    }
    if (!l->page->more && page_is_nearly_full(l->page)) {
        end_page(l);
    }
    return !l->page->more;
}

static void put_row(struct listing *l, enum entry_kind kind, const struct name_head *head) {
    struct list_entry e;
    if (has_space(l)) {
        list_entry_set(&e, head);
        e.kind = kind;
        (l->q->kind == QUERY_LIST ? page_put_list : page_put_entry)(l->page, &e);
        l->last = head->version;
    }
}

/* ---- the rows of one key ---- */

static int read_current(const struct listing *l, struct name_head *out) {
    struct row_key key = l->base;
    struct slice value;
    row_key_name_in(cursor_key_slice(&l->key), &key);
    int rc = txn_get(l->t, TABLE_NAMES, row_key_slice(&key), &value);
    return rc == 0 && name_head_decode(value, out) != 0 ? ERR_CORRUPT : rc;
}

static int list_file(struct listing *l) {
    struct name_head head;
    const struct slice value = l->cursors[0].value;
    int rc = value.size > 0 ? name_head_decode(value, &head) : read_current(l, &head);
    if (rc == 0) {
        put_row(l, ENTRY_CURRENT, &head);
    }
    return rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc; /* The cursor found this key under a wrong row key. */
}

/* Lists the rows after `at` that belong to the key and pass the cursor's test. */
static int list_rows(struct listing *l, const struct key_cursor *c, struct row_key at, enum entry_kind first,
                     enum entry_kind others) {
    struct row_key name = c->base;
    struct slice key = {0}, value;
    struct name_head head;
    row_key_old_version_in(cursor_key_slice(&l->key), &name);
    for (enum entry_kind kind = first; !l->page->more; kind = others) {
        txn_forget(l->t);
        int rc = txn_next(l->t, c->table, row_key_slice(&at), &key, &value);
        if ((rc == 0 || rc == ERR_DAMAGED) && !slice_starts(key, row_key_slice(&name))) {
            return 0;
        }
        if (rc != 0) {
            return rc == ERR_NOT_FOUND ? 0 : rc;
        }
        if (key.size != name.size + c->tail || name_head_decode(value, &head) != 0) {
            return ERR_CORRUPT;
        }
        if (c->is_listed && !c->is_listed(key)) {
            return 0;
        }
        row_key_set(&at, key);
        put_row(l, kind, &head);
    }
    return 0;
}

static int find_retained(const struct listing *l, struct row_key *ret_key) {
    struct name name = l->q->name;
    int rc = version_is_zero(&l->last) || name_set_key(&name, l->key.bytes, l->key.size) != 0 ? ERR_NOT_FOUND : 0;
    return rc ? rc : machine_retained_find(l->t, &name, &l->last, ret_key);
}

/* If the version to begin after is gone, the key is listed from its start: a client that deletes each page before it
 * requests the next one must not miss the remaining versions. cli/lib/core/list.c drops the repeated ones. */
static int list_versions(struct listing *l) {
    const struct key_cursor *retained = &l->cursors[1];
    struct row_key at;
    struct name_head head;
    int rc = find_retained(l, &at);
    if (rc != ERR_NOT_FOUND) {
        return rc ? rc : list_rows(l, retained, at, ENTRY_OLD, ENTRY_OLD);
    }
    rc = read_current(l, &head);
    if (rc != 0 && rc != ERR_NOT_FOUND) {
        return rc;
    }
    if (rc == 0 && !name_head_is(&head, &l->last)) {
        put_row(l, ENTRY_CURRENT, &head);
    }
    at = l->base;
    row_key_old_version_in(cursor_key_slice(&l->key), &at);
    return list_rows(l, retained, at, rc == 0 ? ENTRY_OLD : ENTRY_CURRENT, ENTRY_OLD);
}

static int list_uploads(struct listing *l) {
    struct row_key at = l->base;
    row_key_upload_in(cursor_key_slice(&l->key), l->last.bytes, &at);
    return list_rows(l, &l->cursors[0], at, ENTRY_CURRENT, ENTRY_CURRENT);
}

/* ---- keys in order ---- */

static const struct key_cursor *smallest(const struct listing *l) {
    const struct key_cursor *found = NULL;
    for (size_t i = 0; i < l->cursor_count; i++) {
        const struct key_cursor *c = &l->cursors[i];
        int order = found ? slice_compare(cursor_key_slice(&c->key), cursor_key_slice(&found->key)) : -1;
        if (c->state != CURSOR_AT_END && (order < 0 || (order == 0 && c->state == CURSOR_PAUSED))) {
            found = c;
        }
    }
    return found;
}

static int seek_all(struct listing *l, const struct key_bound *bound, bool is_first) {
    const struct slice from = {(const uint8_t *)bound->bytes, bound->size};
    int rc = 0;
    for (size_t i = 0; i < l->cursor_count && rc == 0; i++) {
        struct key_cursor *c = &l->cursors[i];
        if (is_first || (c->state != CURSOR_AT_END && slice_compare(cursor_key_slice(&c->key), from) < 0)) {
            rc = key_cursor_seek(c, from);
        }
    }
    return rc;
}

static int list_from(struct listing *l, struct key_bound bound, const struct version *after) {
    const struct key_cursor *c;
    int rc = seek_all(l, &bound, true);
    for (; rc == 0 && !l->page->more && (c = smallest(l)) != NULL; after = NULL) {
        l->key = c->key;
        bool resumes = after && name_key_order(l->key.bytes, l->key.size, bound.bytes, bound.size) == 0;
        l->last = resumes ? *after : (struct version){0};
        if (c->state == CURSOR_PAUSED) {
            end_page(l);
        } else if (!l->key.is_folder) {
            rc = l->list_key(l);
        } else if (has_space(l)) {
            put_key(l, ENTRY_FOLDER);
        }
        key_bound_after(&l->filter, (struct key_bytes){l->key.bytes, l->key.size}, &bound);
        rc = rc || l->page->more ? rc : seek_all(l, &bound, false);
    }
    for (size_t i = 0; i < l->cursor_count; i++) {
        key_cursor_release(&l->cursors[i]);
    }
    return rc;
}

static struct key_cursor *add_cursor(struct listing *l, enum txn_table table, size_t indexed, size_t tail) {
    CHECK(l->cursor_count < CURSORS_MAX);
    struct key_cursor *c = &l->cursors[l->cursor_count++];
    *c = (struct key_cursor){.t = l->t,
                             .table = table,
                             .base = l->base,
                             .indexed = indexed,
                             .tail = tail,
                             .filter = &l->filter,
                             .run_max = l->page->count_max < RUN_KEYS_MAX ? l->page->count_max + 1 : RUN_KEYS_MAX};
    return c;
}

int machine_list(struct txn *t, const struct query *q, struct page *page) {
    struct listing l = {
        .t = t, .q = q, .page = page, .filter.prefix = {q->name.key, q->name.key_size}, .list_key = list_file};
    struct key_bound bound;
    row_key_bucket(q->name.bucket, q->name.bucket_size, q->partition, &l.base);
    (void)add_cursor(&l, TABLE_NAMES, NAME_INDEX_KEY, 0);
    key_bound_after(&l.filter, (struct key_bytes){q->after, q->after_size}, &bound);
    return list_from(&l, bound, NULL);
}

int machine_entries(struct txn *t, const struct query *q, struct page *page) {
    struct listing l = {.t = t, .q = q, .page = page, .filter = q->filter};
    struct key_bound bound;
    if (q->scope == LISTING_UPLOADS) {
        row_key_uploads(q->name.bucket, q->name.bucket_size, q->partition, &l.base);
        (void)add_cursor(&l, TABLE_NAMES, NAME_OLD_VERSION_KEY, UPLOAD_ID_SIZE);
        l.list_key = list_uploads;
    } else {
        row_key_bucket(q->name.bucket, q->name.bucket_size, q->partition, &l.base);
        (void)add_cursor(&l, TABLE_NAMES, NAME_INDEX_KEY, 0);
        l.list_key = q->scope == LISTING_VERSIONS ? list_versions : list_file;
    }
    if (q->scope == LISTING_VERSIONS) {
        add_cursor(&l, TABLE_OLD_VERSIONS, NAME_OLD_VERSION_KEY, OLD_VERSIONS_TAIL)->is_listed =
            old_version_key_is_retained;
    }
    key_bound_at(q->from, &bound);
    return list_from(&l, bound, &q->version);
}
