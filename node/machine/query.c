/* The queries: each one's codec and handler, and the table that lists them. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/machine/fields_internal.h"
#include "node/machine/files/feed_internal.h"
#include "node/machine/files/marks_internal.h"
#include "node/machine/files/old_versions_internal.h"
#include "node/machine/fs/layout_internal.h"
#include "node/machine/root/root_clients_internal.h"
#include "node/machine/spaces/space_internal.h"
#include "node/machine/txns/txns_internal.h"
#include "node/machine/files/upload_internal.h"

#define STATUS_RESPONSE_FIELDS 1
#define NAME_RESPONSE_FIELDS 2 /* status, row */

struct query_context {
    struct txn *t;
    const struct machine_arc *arc;
    struct machine_time applied;
    const struct query *q;
    struct buf *out;
};

struct query_row {
    struct schema schema;                 /* The items after the kind. */
    bool (*valid)(const struct query *q); /* Further conditions for the decoder only; may be NULL. */
    bool (*belongs)(const struct machine_arc *arc, const struct query *q); /* NULL for a query of the root group. */
    int (*response)(const struct query_context *a);
    bool is_flat; /* It reads the names of one bucket, and fails with ERR_LAYOUT if that has a tree instead. */
};

/* ---- one row ---- */

static int response_status(const struct query_context *a, int status) {
    cbor_put_array(a->out, STATUS_RESPONSE_FIELDS);
    cbor_put_int(a->out, status);
    return a->out->error;
}

static int response_row(const struct query_context *a, int rc, struct slice value) {
    if (rc == ERR_NOT_FOUND || rc == ERR_NO_BUCKET) {
        return response_status(a, rc);
    }
    if (rc == 0) {
        cbor_put_array(a->out, NAME_RESPONSE_FIELDS);
        cbor_put_int(a->out, 0);
        buf_append(a->out, value.bytes, value.size);
        rc = a->out->error;
    }
    return rc;
}

static int query_name(const struct query_context *a) {
    struct row_key key;
    struct slice value = {0};
    row_key_name(&a->q->name, &key);
    int rc = txn_get(a->t, TABLE_NAMES, row_key_slice(&key), &value);
    return response_row(a, rc, value);
}

static int query_version(const struct query_context *a) {
    struct slice value = {0};
    int rc = machine_version_find(a->t, &a->q->name, &a->q->version, &value);
    return response_row(a, rc, value);
}

static int query_object(const struct query_context *a) {
    struct slice value = {0};
    int rc = machine_object_find(a->t, &a->q->name, &a->q->version, &value);
    return response_row(a, rc, value);
}

int machine_name_response(const uint8_t *bytes, size_t size, struct chunk_ref *space, struct name_row *out) {
    struct cbor_reader r;
    cbor_reader_init(&r, bytes, size);
    uint64_t fields = cbor_get_array(&r, NAME_RESPONSE_FIELDS);
    int status = field_get_status(&r);
    cbor_require(&r, fields == (status == 0 ? NAME_RESPONSE_FIELDS : STATUS_RESPONSE_FIELDS));
    if (r.error) {
        return r.error;
    }
    if (status != 0) {
        int rc = cbor_finish(&r);
        return rc == 0 ? status : rc;
    }
    return name_row_decode(bytes + r.offset, size - r.offset, space, out);
}

int machine_status_response(const uint8_t *bytes, size_t size) {
    struct cbor_reader r;
    cbor_reader_init(&r, bytes, size);
    cbor_expect_array(&r, STATUS_RESPONSE_FIELDS);
    int status = field_get_status(&r);
    int rc = cbor_finish(&r);
    return rc == 0 ? status : rc;
}

static int query_ref(const struct query_context *a) {
    struct row_key key;
    struct slice value;
    row_key_ref(&a->q->digest, &a->q->version, &key);
    int rc = txn_get(a->t, TABLE_REFS, row_key_slice(&key), &value);
    return rc == 0 || rc == ERR_NOT_FOUND ? response_status(a, rc) : rc;
}

static int query_used(const struct query_context *a) {
    struct row_key at;
    struct slice key = {0}, value;
    row_key_digest(&a->q->digest, &at);
    int rc = txn_seek(a->t, TABLE_REFS, row_key_slice(&at), &key, &value);
    if ((rc == 0 || rc == ERR_DAMAGED) && !slice_starts(key, row_key_slice(&at))) {
        rc = ERR_NOT_FOUND;
    }
    return rc == 0 || rc == ERR_NOT_FOUND ? response_status(a, rc) : rc;
}

/* ---- pages ---- */

/* Maps a row beyond the arc to ERR_NOT_FOUND, even if it is corrupt. */
static int of_arc(const struct machine_arc *arc, int rc, const struct slice *key) {
    bool row = rc == 0 || rc == ERR_DAMAGED;
    bool ours = row && key->size >= sizeof(uint64_t) && machine_arc_holds(arc, get_u64(key->bytes));
    return row && !ours ? ERR_NOT_FOUND : rc;
}

/* The first row of the page: the first of the arc, or the one strictly after `after`. */
static int first_row(const struct query_context *a, enum txn_table table, const struct row_key *after,
                     struct slice *key, struct slice *value) {
    struct row_key first, last;
    if (!a->q->from_start) {
        int rc = txn_next(a->t, table, row_key_slice(after), key, value);
        return of_arc(a->arc, rc, key);
    }
    machine_range(a->arc, &first, &last);
    int rc = txn_seek(a->t, table, row_key_slice(&first), key, value);
    return of_arc(a->arc, rc, key);
}

static uint64_t page_limit(const struct query *q, uint64_t max) {
    return q->limit > 0 && q->limit < max ? q->limit : max;
}

static int add_ref(const struct query_context *a, struct page *page, struct slice key, const struct ref_value *v) {
    struct digest d;
    struct version version;
    CHECK(a->q->kind == QUERY_REFS || a->q->kind == QUERY_PENDING);
    if (key.size != sizeof(d.bytes) + sizeof(version.bytes)) {
        return ERR_CORRUPT;
    }
    memcpy(d.bytes, key.bytes, sizeof(d.bytes));
    memcpy(version.bytes, key.bytes + sizeof(d.bytes), sizeof(version.bytes));
    uint8_t k = 0;
    int rc = v->coded_index > 0 ? machine_chunk_mark(a->t, &d, &k) : 0;
    page_put_ref(page, &d, &version, v, k);
    return rc;
}

/* A page scans at most REFS_SCAN_MAX rows. The last of them is returned even if it does not match, as the place to
 * resume. */
static int fill_refs(const struct query_context *a, struct page *page) {
    struct row_key after;
    struct slice key = {0}, value;
    uint32_t seen = 0;
    row_key_ref(&a->q->after_digest, &a->q->after_version, &after);
    int rc = first_row(a, TABLE_REFS, &after, &key, &value);
    while (rc == 0) {
        struct ref_value v;
        if (ref_value_decode(value, &v) != 0) {
            return ERR_CORRUPT;
        }
        seen++;
        bool wanted = a->q->kind == QUERY_REFS || (v.pending && v.stamp_ms < a->q->before_ms);
        if (wanted || seen == REFS_SCAN_MAX) {
            if (!page_has_space(page)) {
                return 0;
            }
            rc = add_ref(a, page, key, &v);
        }
        if (seen == REFS_SCAN_MAX) {
            page->more = true;
            return rc;
        }
        if (rc == 0) {
            rc = of_arc(a->arc, txn_next(a->t, TABLE_REFS, key, &key, &value), &key);
        }
    }
    return rc;
}

static int fill_outbox(const struct query_context *a, struct page *page) {
    struct row_key after;
    struct slice key = {0}, value;
    row_key_version(a->q->position, &a->q->version, &after);
    int rc = first_row(a, TABLE_OUTBOX, &after, &key, &value);
    while (rc == 0 && page_has_space(page)) {
        struct version version;
        if (key.size != sizeof(uint64_t) + sizeof(version.bytes) || value.size == 0) {
            return ERR_CORRUPT;
        }
        memcpy(version.bytes, key.bytes + sizeof(uint64_t), sizeof(version.bytes));
        uint64_t pinned_until_ms = 0;
        rc = machine_pinned_until(a->t, get_u64(key.bytes), &version, &pinned_until_ms);
        page_put_outbox(page, get_u64(key.bytes), &version, value, pinned_until_ms);
        rc = rc ? rc : of_arc(a->arc, txn_next(a->t, TABLE_OUTBOX, key, &key, &value), &key);
    }
    return rc;
}

static int fill_list(const struct query_context *a, struct page *page) {
    return machine_list(a->t, a->q, page);
}

static int fill_root(const struct query_context *a, struct page *page) {
    struct row_key at;
    struct slice key = {0}, value;
    struct root_value root;
    row_key_root(ROOT_SETTINGS, NULL, 0, &at);
    int rc = txn_get(a->t, TABLE_ROOT, row_key_slice(&at), &value);
    if (rc == 0 && root_value_decode(value, &root) != 0) {
        rc = ERR_CORRUPT;
    }
    if (rc != 0) {
        return rc;
    }
    page_put_settings(page, &root);
    row_key_root(ROOT_MEMBER, NULL, 0, &at);
    rc = txn_seek(a->t, TABLE_ROOT, row_key_slice(&at), &key, &value);
    while (rc == 0 && slice_starts(key, row_key_slice(&at)) && page_has_space(page)) {
        page_put_member(page, value);
        rc = txn_next(a->t, TABLE_ROOT, key, &key, &value);
    }
    return rc;
}

/* Returns the given ticket, or a page of the tickets after it. */
static int fill_tickets(const struct query_context *a, struct page *page) {
    struct row_key at, tag;
    struct slice key, value;
    struct ticket_value ticket;
    bool one = a->q->kind == QUERY_TICKET;
    row_key_root(ROOT_TICKET, NULL, 0, &tag);
    row_key_root(ROOT_TICKET, a->q->ticket, a->q->from_start ? 0 : TICKET_ID_SIZE, &at);
    int rc = one || a->q->from_start ? txn_seek(a->t, TABLE_ROOT, row_key_slice(&at), &key, &value)
                                     : txn_next(a->t, TABLE_ROOT, row_key_slice(&at), &key, &value);
    while (rc == 0 && slice_starts(key, row_key_slice(one ? &at : &tag)) && page_has_space(page)) {
        if (key.size != 1 + TICKET_ID_SIZE || ticket_value_decode(value, &ticket) != 0) {
            return ERR_CORRUPT;
        }
        page_put_ticket(page, key.bytes + 1, value);
        rc = txn_next(a->t, TABLE_ROOT, key, &key, &value);
    }
    return rc;
}

static int fill_clients(const struct query_context *a, struct page *page) {
    return machine_client_records(a->t, a->q, page);
}

static int fill_old_versions(const struct query_context *a, struct page *page) {
    return machine_old_versions_list(a->t, a->arc, a->applied, a->q, page);
}

static int fill_over(const struct query_context *a, struct page *page) {
    return machine_old_versions_expired(a->t, a->arc, a->q, page);
}

static int fill_buckets(const struct query_context *a, struct page *page) {
    return a->q->kind == QUERY_BUCKET ? machine_bucket(a->t, a->q, page) : machine_buckets(a->t, a->arc, a->q, page);
}

typedef int fill_page(const struct query_context *a, struct page *page);

static int response_page(const struct query_context *a, fill_page *fill, uint64_t count_max, size_t bytes_max) {
    struct page page;
    page_init(&page, count_max, bytes_max);
    int rc = fill(a, &page);
    if (rc == 0 || rc == ERR_NOT_FOUND) {
        /* The root group may have no settings yet, and an upload may have ended. */
        bool absent = a->q->kind == QUERY_ROOT ? page.count == 0 : a->q->kind == QUERY_PARTS && rc == ERR_NOT_FOUND;
        rc = page_finish(&page, absent ? ERR_NOT_FOUND : 0, a->out);
    }
    page_release(&page);
    return rc;
}

/* ---- handlers and arc checks ---- */

static int page_of_names(const struct query_context *a) {
    return response_page(a, fill_list, page_limit(a->q, LIST_ENTRIES_MAX), PAGE_BYTES_MAX);
}

static int page_of_refs(const struct query_context *a) {
    return response_page(a, fill_refs, page_limit(a->q, REFS_PAGE_MAX), PAGE_BYTES_MAX);
}

static int page_of_outbox(const struct query_context *a) {
    return response_page(a, fill_outbox, page_limit(a->q, OUTBOX_PAGE_MAX), PAGE_OUTBOX_BYTES_MAX);
}

static int page_of_root(const struct query_context *a) {
    return response_page(a, fill_root, 1 + MEMBERS_MAX, SIZE_MAX);
}

static int page_of_ticket(const struct query_context *a) {
    return response_page(a, fill_tickets, 1, PAGE_BYTES_MAX);
}

static int page_of_tickets(const struct query_context *a) {
    return response_page(a, fill_tickets, page_limit(a->q, TICKETS_PAGE_MAX), PAGE_BYTES_MAX);
}

static int page_of_clients(const struct query_context *a) {
    return response_page(a, fill_clients, 1 + ACCESS_PAGE_MAX, PAGE_BYTES_MAX);
}

static int page_of_old_versions(const struct query_context *a) {
    return response_page(a, fill_old_versions, page_limit(a->q, LIST_ENTRIES_MAX), PAGE_BYTES_MAX);
}

static int page_of_over(const struct query_context *a) {
    return response_page(a, fill_over, page_limit(a->q, LIST_ENTRIES_MAX), PAGE_BYTES_MAX);
}

static int page_of_buckets(const struct query_context *a) {
    return response_page(a, fill_buckets, page_limit(a->q, BUCKETS_PAGE_MAX), PAGE_BYTES_MAX);
}

static int fill_spaces(const struct query_context *a, struct page *page) {
    return machine_spaces(a->t, a->arc, a->q, page);
}

static int page_of_spaces(const struct query_context *a) {
    return response_page(a, fill_spaces, page_limit(a->q, SPACES_PAGE_MAX), PAGE_BYTES_MAX);
}

static int fill_leases(const struct query_context *a, struct page *page) {
    return machine_leases(a->t, a->arc, a->q, page);
}

static int page_of_leases(const struct query_context *a) {
    return response_page(a, fill_leases, page_limit(a->q, LEASES_PAGE_MAX), PAGE_BYTES_MAX);
}

static int fill_txns(const struct query_context *a, struct page *page) {
    return machine_txns(a->t, a->arc, a->q, page);
}

static int page_of_txns(const struct query_context *a) {
    return response_page(a, fill_txns, page_limit(a->q, TXNS_PAGE_MAX), PAGE_BYTES_MAX);
}

static int leases_left(const struct query_context *a) {
    return machine_leases_left(a->t, a->q, a->out);
}

static int keys_of_space(const struct query_context *a) {
    return machine_space_keys(a->t, a->q, a->out);
}

static int changes_of_space(const struct query_context *a) {
    return machine_space_changes(a->t, a->q, a->out);
}

static bool name_belongs(const struct machine_arc *arc, const struct query *q) {
    return machine_arc_holds(arc, name_position(&q->name));
}

static bool partition_belongs(const struct machine_arc *arc, const struct query *q) {
    return machine_arc_holds(arc, name_partition_position(q->name.bucket, q->name.bucket_size, q->partition));
}

static bool digest_belongs(const struct machine_arc *arc, const struct query *q) {
    return machine_arc_holds(arc, ring_position(&q->digest));
}

static bool refs_belong(const struct machine_arc *arc, const struct query *q) {
    return !arc->root && (q->from_start || machine_arc_holds(arc, ring_position(&q->after_digest)));
}

static bool outbox_belongs(const struct machine_arc *arc, const struct query *q) {
    return !arc->root && (q->from_start || machine_arc_holds(arc, q->position));
}

static bool over_belongs(const struct machine_arc *arc, const struct query *q) {
    return !arc->root && (q->from_start || name_belongs(arc, q));
}

static bool space_belongs(const struct machine_arc *arc, const struct query *q) {
    struct digest id;
    space_id_of(q->space, &id);
    return machine_arc_holds(arc, ring_position(&id));
}

static bool leases_belong(const struct machine_arc *arc, const struct query *q) {
    return !arc->root && (q->from_start || machine_arc_holds(arc, ring_position(&q->after_lease.space)));
}

static bool txns_belong(const struct machine_arc *arc, const struct query *q) {
    const struct txn_intent *after = &q->after_txn;
    return !arc->root &&
           (q->from_start || machine_arc_holds(arc, q->after_decision ? after->home : after->part.position));
}

static bool renew_belongs(const struct machine_arc *arc, const struct query *q) {
    return machine_leases_belong(arc, q->leases);
}

static bool spaces_belong(const struct machine_arc *arc, const struct query *q) {
    return !arc->root && (q->from_start || machine_arc_holds(arc, ring_position(&q->after_digest)));
}

static bool buckets_belong(const struct machine_arc *arc, const struct query *q) {
    return !arc->root && (q->from_start || partition_belongs(arc, q));
}

/* ---- for backups ---- */

static bool fences_belong(const struct machine_arc *arc, const struct query *q) {
    const struct space_bytes after = q->after_fence;
    return after.size == 0 ? !arc->root : after.size >= FENCE_ID_MIN && machine_arc_holds(arc, get_u64(after.bytes));
}

static int fill_fences(const struct query_context *a, struct page *page) {
    return machine_fences(a->t, a->arc, a->q, page);
}

static int page_of_fences(const struct query_context *a) {
    return response_page(a, fill_fences, FENCES_PAGE_MAX, PAGE_BYTES_MAX);
}

static bool any_arc(const struct machine_arc *arc, const struct query *q) {
    (void)q;
    return !arc->root;
}

static int fill_era(const struct query_context *a, struct page *page) {
    uint64_t era = 0;
    int rc = space_era_get(a->t, a->arc, &era);
    page_put_number(page, era);
    return rc;
}

static int page_of_era(const struct query_context *a) {
    return response_page(a, fill_era, 1, PAGE_BYTES_MAX);
}

/* ---- listings and uploads ---- */

static int fill_entries(const struct query_context *a, struct page *page) {
    return (a->q->kind == QUERY_PARTS ? machine_parts : machine_entries)(a->t, a->q, page);
}

static int page_of_entries(const struct query_context *a) {
    return response_page(a, fill_entries, page_limit(a->q, LISTING_PAGE_MAX) + 1, PAGE_BYTES_MAX);
}

static int fill_uploads_over(const struct query_context *a, struct page *page) {
    return machine_uploads_expired(a->t, a->arc, a->q, page);
}

static int page_of_uploads_over(const struct query_context *a) {
    return response_page(a, fill_uploads_over, page_limit(a->q, LIST_ENTRIES_MAX), PAGE_BYTES_MAX);
}

/* ---- coded chunks ---- */

static int fill_mark(const struct query_context *a, struct page *page) {
    return a->q->kind == QUERY_MARK ? mark_fill_page(a->t, &a->q->digest, page)
                                    : mark_counts_fill_page(a->t, a->arc, page);
}

static int page_of_mark(const struct query_context *a) {
    return response_page(a, fill_mark, MARK_PAGE_ROWS, PAGE_BYTES_MAX);
}

/* ---- feeds ---- */

static int fill_feed(const struct query_context *a, struct page *page) {
    return feed_fill_page(a->t, a->arc, &a->q->feed, page);
}

static int page_of_feed(const struct query_context *a) {
    return response_page(a, fill_feed, 1 + FEED_PAGE_MAX, PAGE_BYTES_MAX);
}

static bool feed_belongs(const struct machine_arc *arc, const struct query *q) {
    return machine_arc_holds(arc, feed_request_position(&q->feed));
}

/* ---- file systems ---- */

static int response_of_fs(const struct query_context *a) {
    return fs_query(a->t, a->q, a->out);
}

static int fill_fs_due(const struct query_context *a, struct page *page) {
    return fs_fill_due(a->t, a->arc, a->q, page);
}

static int page_of_fs_due(const struct query_context *a) {
    return response_page(a, fill_fs_due, page_limit(a->q, BUCKETS_PAGE_MAX), PAGE_BYTES_MAX);
}

static int check_flat(const struct query_context *a, const struct query_row *row) {
    const struct name *n = &a->q->name;
    struct bucket_kind kind;
    if (!row->is_flat) {
        return 0;
    }
    const unsigned partition = row->belongs == name_belongs ? name_partition(n) : a->q->partition;
    TRY(machine_kind_get(a->t, n->bucket, n->bucket_size, partition, &kind));
    if (a->q->plain_only) {
        TRY(bucket_kind_refusal(&kind, BUCKET_OP_PLAIN_NAMES));
    }
    if (name_is_upload(n) || (a->q->kind == QUERY_ENTRIES && a->q->scope == LISTING_UPLOADS)) {
        return 0; /* Multipart uploads are flat in any bucket. */
    }
    return bucket_kind_refusal(&kind, BUCKET_OP_FLAT_NAMES);
}

/* ---- encodings ---- */

static void put_after(const void *value, struct buf *out) {
    const struct query *q = value;
    CHECK(q->after_size <= NAME_KEY_MAX);
    cbor_put_text(out, q->after, q->after_size);
}

static void get_after(struct cbor_reader *r, void *value) {
    struct query *q = value;
    fields_get_key(r, q->after, &q->after_size);
}

/* With from_start, the name or partition to start after is sent empty. */
static const struct name no_name;

static void get_empty_text(struct cbor_reader *r) {
    size_t size = 0;
    (void)cbor_get_text(r, 0, &size);
}

static void put_last_name(const void *value, struct buf *out) {
    const struct query *q = value;
    fields_put_name(out, q->from_start ? &no_name : &q->name);
}

static void get_last_name(struct cbor_reader *r, void *value) {
    struct query *q = value;
    if (q->from_start) {
        get_empty_text(r);
        get_empty_text(r);
    } else {
        fields_get_any_name(r, &q->name);
    }
}

static void put_last_bucket(const void *value, struct buf *out) {
    const struct query *q = value;
    cbor_put_text(out, q->name.bucket, q->from_start ? 0 : q->name.bucket_size);
    cbor_put_uint(out, q->from_start ? 0 : q->partition);
}

static void get_last_bucket(struct cbor_reader *r, void *value) {
    struct query *q = value;
    if (q->from_start) {
        get_empty_text(r);
    } else {
        fields_get_bucket(r, &q->name);
    }
    q->partition = (unsigned)cbor_get_uint(r, q->from_start ? 0 : NAME_PARTITIONS - 1);
}

static const struct field_codec after_codec = {"key", 1, put_after, get_after};
static const struct field_codec last_name_codec = {"name", FIELDS_NAME, put_last_name, get_last_name};
static const struct field_codec last_bucket_codec = {"partition", 2, put_last_bucket, get_last_bucket};

static const struct field name_fields[] = {F_OWN(struct query, name, field_any_name)};
static const struct field version_fields[] = {F_OWN(struct query, name, field_any_name),
                                              F_FIXED(struct query, version)};
static const struct field list_fields[] = {F_OWN(struct query, name, field_prefix), F_UINT(struct query, partition),
                                           F_WHOLE(after_codec), F_UINT(struct query, limit)};
static const struct field old_versions_fields[] = {F_OWN(struct query, name, field_prefix),
                                                   F_UINT(struct query, partition), F_WHOLE(after_codec),
                                                   F_UINT(struct query, limit), F_FIXED(struct query, version)};
static const struct field over_fields[] = {F_UINT(struct query, limit), F_UINT(struct query, before_ms),
                                           F_BOOL(struct query, no_room), F_BOOL(struct query, from_start),
                                           F_WHOLE(last_name_codec)};
static const struct field bucket_fields[] = {F_OWN(struct query, name, field_bucket), F_UINT(struct query, partition)};
static const struct field buckets_fields[] = {F_UINT(struct query, limit), F_BOOL(struct query, from_start),
                                              F_WHOLE(last_bucket_codec)};
static const struct field refs_fields[] = {F_UINT(struct query, limit), F_UINT(struct query, before_ms),
                                           F_BOOL(struct query, from_start), F_FIXED(struct query, after_digest),
                                           F_FIXED(struct query, after_version)};
static const struct field ref_fields[] = {F_FIXED(struct query, digest), F_FIXED(struct query, version)};
static const struct field digest_fields[] = {F_FIXED(struct query, digest)};
static const struct field outbox_fields[] = {F_UINT(struct query, limit), F_BOOL(struct query, from_start),
                                             F_UINT(struct query, position), F_FIXED(struct query, version)};
static const struct field ticket_fields[] = {F_FIXED(struct query, ticket)};
static const struct field tickets_fields[] = {F_UINT(struct query, limit), F_BOOL(struct query, from_start),
                                              F_FIXED(struct query, ticket)};
static const struct field client_fields[] = {F_BOOL(struct query, from_start), F_FIXED(struct query, client)};
static const struct field space_fields[] = {
    F_TEXT(struct query, space, SPACE_NAME_MAX), F_PART(struct query, keys, space_keys_schema),
    F_TEXT(struct query, after_key, SPACE_KEY_MAX), F_UINT(struct query, revision), F_UINT(struct query, limit)};
static const struct field spaces_fields[] = {F_UINT(struct query, limit), F_BOOL(struct query, from_start),
                                             F_FIXED(struct query, after_digest)};
static const struct field leases_fields[] = {F_UINT(struct query, limit), F_BOOL(struct query, from_start),
                                             F_FIXED(struct query, after_lease.space),
                                             F_UINT(struct query, after_lease.lease)};
static const struct field renew_fields[] = {F_BYTES(struct query, leases.bytes, leases.size, MACHINE_ROW_MAX)};
static const struct field txns_fields[] = {F_UINT(struct query, limit), F_BOOL(struct query, from_start),
                                           F_BOOL(struct query, after_decision),
                                           F_PART(struct query, after_txn, txn_intent_schema)};
static const struct field fences_fields[] = {F_BYTES(struct query, after_fence.bytes, after_fence.size, FENCE_ID_MAX)};
static const struct field entries_fields[] = {F_OWN(struct query, name, field_bucket),
                                              F_UINT(struct query, partition),
                                              F_UINT(struct query, scope),
                                              F_STRUCT(struct query, filter, key_filter_schema),
                                              F_BYTES(struct query, from.bytes, from.size, KEY_BOUND_MAX),
                                              F_FIXED(struct query, version),
                                              F_UINT(struct query, limit)};
static const struct field parts_fields[] = {F_OWN(struct query, name, field_any_name), F_UINT(struct query, limit)};
static const struct field feed_fields[] = {F_PART(struct query, feed, feed_request_schema)};

static const struct field fs_fields[] = {F_OWN(struct query, name, field_name),
                                         F_PART(struct query, fs, fs_request_schema)};

static bool fs_valid(const struct query *q) {
    return fs_is_query(&q->fs) && fs_is_name_of_blocks(&q->name);
}

static bool feed_valid(const struct query *q) {
    return feed_request_valid(&q->feed);
}

static bool partition_valid(const struct query *q) {
    return q->partition < NAME_PARTITIONS;
}

static bool space_valid(const struct query *q) {
    return q->space.size > 0 && space_keys_valid(&q->keys);
}

static bool renew_valid(const struct query *q) {
    return fields_are_leases(q->leases);
}

static bool entries_valid(const struct query *q) {
    return partition_valid(q) && q->scope <= LISTING_UPLOADS && key_bytes_valid(q->from);
}

static bool parts_valid(const struct query *q) {
    return name_is_upload(&q->name) && q->name.part <= UPLOAD_PARTS_MAX;
}

#define FIELDS(list) \
    { SCHEMA(struct query, list) }

static const struct query_row rows[QUERY_KINDS] = {
    [QUERY_NAME] = {FIELDS(name_fields), NULL, name_belongs, .response = query_name, .is_flat = true},
    [QUERY_LIST] = {FIELDS(list_fields), partition_valid, partition_belongs, .response = page_of_names,
                    .is_flat = true},
    [QUERY_PENDING] = {FIELDS(refs_fields), NULL, refs_belong, .response = page_of_refs},
    [QUERY_REFS] = {FIELDS(refs_fields), NULL, refs_belong, .response = page_of_refs},
    [QUERY_REF] = {FIELDS(ref_fields), NULL, digest_belongs, .response = query_ref},
    [QUERY_USED] = {FIELDS(digest_fields), NULL, digest_belongs, .response = query_used},
    [QUERY_OUTBOX] = {FIELDS(outbox_fields), NULL, outbox_belongs, .response = page_of_outbox},
    [QUERY_ROOT] = {{0}, NULL, NULL, .response = page_of_root},
    [QUERY_TICKET] = {FIELDS(ticket_fields), NULL, NULL, .response = page_of_ticket},
    [QUERY_TICKETS] = {FIELDS(tickets_fields), NULL, NULL, .response = page_of_tickets},
    [QUERY_VERSION] = {FIELDS(version_fields), NULL, name_belongs, .response = query_version, .is_flat = true},
    [QUERY_ENTRIES] = {FIELDS(entries_fields), entries_valid, partition_belongs, .response = page_of_entries,
                       .is_flat = true},
    [QUERY_PARTS] = {FIELDS(parts_fields), parts_valid, name_belongs, .response = page_of_entries},
    [QUERY_UPLOADS_EXPIRED] = {FIELDS(over_fields), NULL, over_belongs, .response = page_of_uploads_over},
    [QUERY_OBJECT] = {FIELDS(version_fields), NULL, name_belongs, .response = query_object, .is_flat = true},
    [QUERY_OLD_VERSIONS] = {FIELDS(old_versions_fields), partition_valid, partition_belongs,
                            .response = page_of_old_versions, .is_flat = true},
    [QUERY_EXPIRED] = {FIELDS(over_fields), NULL, over_belongs, .response = page_of_over},
    [QUERY_BUCKET] = {FIELDS(bucket_fields), partition_valid, partition_belongs, .response = page_of_buckets},
    [QUERY_BUCKETS] = {FIELDS(buckets_fields), NULL, buckets_belong, .response = page_of_buckets},
    [QUERY_SPACE] = {FIELDS(space_fields), space_valid, space_belongs, .response = keys_of_space},
    [QUERY_CHANGES] = {FIELDS(space_fields), space_valid, space_belongs, .response = changes_of_space},
    [QUERY_SPACES] = {FIELDS(spaces_fields), NULL, spaces_belong, .response = page_of_spaces},
    [QUERY_LEASES] = {FIELDS(leases_fields), NULL, leases_belong, .response = page_of_leases},
    [QUERY_RENEW] = {FIELDS(renew_fields), renew_valid, renew_belongs, .response = leases_left},
    [QUERY_TXNS] = {FIELDS(txns_fields), NULL, txns_belong, .response = page_of_txns},
    [QUERY_CLIENT] = {FIELDS(client_fields), NULL, NULL, .response = page_of_clients},
    [QUERY_CLIENTS] = {FIELDS(client_fields), NULL, NULL, .response = page_of_clients},
    [QUERY_FENCES] = {FIELDS(fences_fields), NULL, fences_belong, .response = page_of_fences},
    [QUERY_ERA] = {{0}, NULL, any_arc, .response = page_of_era},
    [QUERY_MARK] = {FIELDS(digest_fields), NULL, digest_belongs, .response = page_of_mark},
    [QUERY_MARKS] = {{0}, NULL, any_arc, .response = page_of_mark},
    [QUERY_FEED] = {FIELDS(feed_fields), feed_valid, feed_belongs, .response = page_of_feed},
    [QUERY_FS] = {FIELDS(fs_fields), fs_valid, name_belongs, .response = response_of_fs},
    [QUERY_FS_DUE] = {FIELDS(over_fields), NULL, over_belongs, .response = page_of_fs_due},
    [QUERY_VERSION_TIMES] = {FIELDS(old_versions_fields), partition_valid, partition_belongs,
                             .response = page_of_old_versions, .is_flat = true},
};

/* ---- public functions ---- */

void query_encode(const struct query *q, struct buf *out) {
    CHECK(q->kind < QUERY_KINDS);
    const struct schema *schema = &rows[q->kind].schema;
    CHECK(!q->plain_only || rows[q->kind].is_flat);
    cbor_put_array(out, 1u + schema_items(schema) + q->plain_only);
    cbor_put_uint(out, q->kind);
    schema_put(schema, q, out);
    if (q->plain_only) {
        cbor_put_bool(out, true);
    }
}

int query_decode(const uint8_t *bytes, size_t size, struct query *out) {
    struct cbor_reader r;
    struct query q = {0};
    cbor_reader_init(&r, bytes, size);
    uint64_t count = cbor_get_array(&r, UINT8_MAX);
    q.kind = (enum query_kind)cbor_get_uint(&r, QUERY_KINDS - 1);
    const struct query_row *row = &rows[q.kind];
    const uint64_t required = 1u + schema_items(&row->schema);
    q.plain_only = row->is_flat && count == required + 1;
    cbor_require(&r, count == required || q.plain_only);
    schema_get(&row->schema, &r, &q);
    cbor_require(&r, !q.plain_only || cbor_get_bool(&r));
    cbor_require(&r, !r.error && (!row->valid || row->valid(&q)));
    int rc = cbor_finish(&r);
    if (rc == 0) {
        *out = q;
    }
    return rc;
}

static uint64_t kind_of(const uint8_t *bytes, size_t size) {
    struct cbor_reader r;
    cbor_reader_init(&r, bytes, size);
    (void)cbor_get_array(&r, UINT8_MAX);
    uint64_t kind = cbor_get_uint(&r, UINT64_MAX);
    return r.error ? QUERY_KINDS : kind;
}

bool query_needs_quorum(const uint8_t *bytes, size_t size) {
    uint64_t kind = kind_of(bytes, size);
    return kind == QUERY_SPACE || kind == QUERY_CHANGES || kind == QUERY_LEASES || kind == QUERY_RENEW ||
           kind == QUERY_CLIENT || kind == QUERY_MARK;
}

bool query_renews(const uint8_t *bytes, size_t size, struct space_bytes *ret_leases) {
    struct query q;
    bool renews = kind_of(bytes, size) == QUERY_RENEW && query_decode(bytes, size, &q) == 0;
    *ret_leases = renews ? q.leases : (struct space_bytes){0};
    return renews;
}

int machine_query_at(struct txn *t, const struct machine_arc *arc, struct machine_time applied, const uint8_t *query,
                     size_t size, struct buf *out) {
    struct query q;
    CHECK(arc->root || arc->first <= arc->last);
    if (query_decode(query, size, &q) != 0) {
        return ERR_INVALID;
    }
    const struct query_row *row = &rows[q.kind];
    if (row->belongs ? !row->belongs(arc, &q) : !arc->root) {
        return ERR_INVALID;
    }
    const struct query_context a = {.t = t, .arc = arc, .applied = applied, .q = &q, .out = out};
    txn_bound_scans(t, arc->root ? UINT64_MAX : arc->last);
    int rc = check_flat(&a, row);
    rc = rc ? rc : row->response(&a);
    txn_bound_scans(t, UINT64_MAX);
    CHECK(rc != ERR_NOT_FOUND);
    return rc;
}

int machine_query(struct txn *t, const struct machine_arc *arc, const uint8_t *query, size_t size, struct buf *out) {
    return machine_query_at(t, arc, (struct machine_time){0}, query, size, out);
}

/* ---- conflicts with prepared transactions ---- */

static bool claims_of_query(const struct query *q, struct claims *out) {
    struct digest id;
    if (q->kind == QUERY_NAME || q->kind == QUERY_OBJECT) {
        claims_name(&q->name, false, out);
        return true;
    }
    if (q->kind == QUERY_BUCKET || q->kind == QUERY_FS) {
        claims_bucket(&q->name, q->kind == QUERY_FS ? name_partition(&q->name) : q->partition, false, out);
        return true;
    }
    if (q->kind == QUERY_FEED) { /* A bucket whose creation is only prepared here must not appear as deleted. */
        struct name bucket;
        CHECK(name_set_bucket(&bucket, q->feed.bucket, strlen(q->feed.bucket)) == 0);
        claims_bucket(&bucket, q->feed.partition, false, out);
        return true;
    }
    if (q->kind != QUERY_SPACE || q->revision != 0) {
        return false; /* Other queries, and reads of an old revision, never wait. */
    }
    space_id_of(q->space, &id);
    out->position = ring_position(&id);
    out->count = 1;
    out->of[0] = (struct claim){.keys = q->keys};
    return true;
}

int machine_query_waits(struct txn *t, const struct machine_arc *arc, const uint8_t *query, size_t size) {
    struct claims mine;
    struct query q;
    struct txn_intent holder;
    bool held = false;
    int rc = machine_has_rows(t, arc, TABLE_TXNS, &held);
    if (rc != 0 || !held || query_decode(query, size, &q) != 0 || !claims_of_query(&q, &mine)) {
        return rc;
    }
    held = false;
    txn_bound_scans(t, arc->last);
    rc = machine_find_holder(t, &mine, &holder, &held);
    txn_bound_scans(t, UINT64_MAX);
    return rc == 0 && held ? ERR_BUSY : rc;
}
