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
#include "node/machine/query_waits_internal.h"
#include "node/machine/root/root_clients_internal.h"
#include "node/machine/spaces/space_internal.h"
#include "node/machine/txns/txns_internal.h"
#include "node/machine/files/upload_internal.h"
#include "node/machine/losses.h"

#define STATUS_RESPONSE_FIELDS 1
#define NAME_RESPONSE_FIELDS 2 /* status, row */

struct query_context {
    struct txn *txn;
    const struct machine_arc *arc;
    struct machine_time applied;
    const struct query *query;
    struct buf *inodes, *out;
};

/* ERR_NOT_FOUND, from the end of a table, ends the page like 0. */
typedef int fill_page(const struct query_context *context, struct page *page);

/* A leader's read lease trusts clocks, so it must not serve a query on which a lock or a deletion may depend. */
enum query_read { BY_LEASE, BY_QUORUM };

/* The first two columns have no safe default, so a row without them does not compile. */
struct query_row {
    enum query_read read;
    enum query_wait wait;
    struct schema schema;                     /* The items after the kind. */
    bool (*valid)(const struct query *query); /* Further conditions for the decoder only; may be NULL. */
    bool (*belongs)(const struct machine_arc *arc, const struct query *query); /* NULL for a query of the root group. */
    int (*response)(const struct query_context *context); /* NULL if `fill` makes the response, which is a page. */
    fill_page *fill;
    size_t rows_max, bytes_max; /* Of that page. */
    bool is_flat;     /* It reads the names of one bucket, and fails with ERR_LAYOUT if that has a tree instead. */
    bool reads_heads; /* It needs no content of files; see txn_prefer_heads. */
};

/* ---- one row ---- */

static int response_status(const struct query_context *context, int status) {
    cbor_put_array(context->out, STATUS_RESPONSE_FIELDS);
    cbor_put_int(context->out, status);
    return context->out->error;
}

static int response_row(const struct query_context *context, int rc, struct slice value) {
    if (rc == ERR_NOT_FOUND || rc == ERR_NO_BUCKET) {
        return response_status(context, rc);
    }
    if (rc != 0) {
        return rc;
    }
    cbor_put_array(context->out, NAME_RESPONSE_FIELDS);
    cbor_put_int(context->out, 0);
    buf_append(context->out, value.bytes, value.size);
    return context->out->error;
}

static int query_name(const struct query_context *context) {
    struct row_key key;
    struct slice value = {0};
    row_key_name(&context->query->name, &key);
    int rc = txn_get(context->txn, TABLE_NAMES, row_key_slice(&key), &value);
    return response_row(context, rc, value);
}

static int query_version(const struct query_context *context) {
    struct slice value = {0};
    int rc = machine_version_find(context->txn, &context->query->name, &context->query->u.version, &value);
    return response_row(context, rc, value);
}

static int query_object(const struct query_context *context) {
    struct slice value = {0};
    int rc = machine_object_find(context->txn, &context->query->name, &context->query->u.version, &value);
    return response_row(context, rc, value);
}

static int query_put_guard(const struct query_context *context) {
    const struct name *name = &context->query->name;
    struct bucket_kind kind;
    TRY(machine_kind_get(context->txn, name->bucket, name->bucket_size, name_partition(name), &kind));
    TRY(bucket_kind_refusal(&kind, (enum bucket_operation)context->query->u.operation));
    TRY(bucket_kind_refusal(&kind, BUCKET_OP_FLAT_NAMES));

    struct row_key key;
    struct slice value;
    struct name_head head;
    row_key_name(name, &key);
    const int rc = txn_get(context->txn, TABLE_NAMES, row_key_slice(&key), &value);
    if (rc != 0) {
        return ignore_not_found(rc);
    }
    if (name_head_decode(value, &head) != 0) {
        return ERR_CORRUPT;
    }
    return bucket_file_of(&head.attributes.system, head.size).form == FORM_SSE ? ERR_EXISTS : 0;
}

int machine_name_response(const uint8_t *bytes, size_t size, struct chunk_ref *space, struct name_row *out) {
    struct cbor_reader reader;
    cbor_reader_init(&reader, bytes, size);
    uint64_t fields = cbor_get_array(&reader, NAME_RESPONSE_FIELDS);
    int status = field_get_status(&reader);
    cbor_require(&reader, fields == (status == 0 ? NAME_RESPONSE_FIELDS : STATUS_RESPONSE_FIELDS));
    if (reader.error) {
        return reader.error;
    }
    if (status != 0) {
        TRY(cbor_finish(&reader));
        return status;
    }
    return name_row_decode(bytes + reader.offset, size - reader.offset, space, out);
}

int machine_status_response(const uint8_t *bytes, size_t size) {
    struct cbor_reader reader;
    cbor_reader_init(&reader, bytes, size);
    cbor_expect_array(&reader, STATUS_RESPONSE_FIELDS);
    int status = field_get_status(&reader);
    TRY(cbor_finish(&reader));
    return status;
}

static int query_ref(const struct query_context *context) {
    struct row_key key;
    struct slice value;
    row_key_ref(&context->query->u.chunk.digest, &context->query->u.chunk.version, &key);
    int rc = txn_get(context->txn, TABLE_REFS, row_key_slice(&key), &value);
    TRY(ignore_not_found(rc));
    return response_status(context, rc);
}

static int query_used(const struct query_context *context) {
    struct row_key at;
    struct slice key = {0}, value;
    row_key_digest(&context->query->u.chunk.digest, &at);
    int rc = txn_seek(context->txn, TABLE_REFS, row_key_slice(&at), &key, &value);
    if (seek_has_row(rc) && !slice_starts(key, row_key_slice(&at))) {
        rc = ERR_NOT_FOUND;
    }
    TRY(ignore_not_found(rc));
    return response_status(context, rc);
}

/* ---- pages ---- */

/* Maps a row beyond the arc to ERR_NOT_FOUND, even if it is corrupt. */
static int limit_to_arc(const struct machine_arc *arc, int rc, const struct slice *key) {
    if (!seek_has_row(rc)) {
        return rc;
    }
    if (key->size < sizeof(uint64_t) || !machine_arc_holds(arc, get_u64(key->bytes))) {
        return ERR_NOT_FOUND;
    }
    return rc;
}

/* The first row of the page: the first of the arc, or the one strictly after `after`. */
static int first_row(const struct query_context *context, enum txn_table table, const struct row_key *after,
                     struct slice *key, struct slice *value) {
    struct row_key first, last;
    if (!context->query->from_start) {
        int rc = txn_next(context->txn, table, row_key_slice(after), key, value);
        return limit_to_arc(context->arc, rc, key);
    }
    machine_range(context->arc, &first, &last);
    int rc = txn_seek(context->txn, table, row_key_slice(&first), key, value);
    return limit_to_arc(context->arc, rc, key);
}

static uint64_t page_limit(const struct query *query, uint64_t max) {
    return query->limit > 0 && query->limit < max ? query->limit : max;
}

static int add_ref(const struct query_context *context, struct page *page, struct slice key,
                   const struct ref_value *ref) {
    struct digest digest;
    struct version version;
    CHECK(context->query->kind == QUERY_REFS || context->query->kind == QUERY_PENDING);
    if (key.size != sizeof(digest.bytes) + sizeof(version.bytes)) {
        return ERR_CORRUPT;
    }
    memcpy(digest.bytes, key.bytes, sizeof(digest.bytes));
    memcpy(version.bytes, key.bytes + sizeof(digest.bytes), sizeof(version.bytes));
    uint8_t k = 0;
    if (ref->coded_index > 0) {
        TRY(machine_chunk_mark(context->txn, &digest, &k));
    }
    page_put_ref(page, &digest, &version, ref, k);
    return 0;
}

static bool is_ref_wanted(const struct query *query, const struct ref_value *ref) {
    return query->kind == QUERY_REFS || (ref->pending && ref->stamp_ms < query->u.refs.before_ms);
}

static int fill_single_ref(const struct query_context *context, struct page *page) {
    const struct query *query = context->query;
    struct row_key prefix;
    struct slice key = {0}, value;
    struct ref_value ref;
    if (version_is_zero(&query->u.refs.after_version)) {
        row_key_digest(&query->u.refs.after_digest, &prefix);
    } else {
        row_key_ref(&query->u.refs.after_digest, &query->u.refs.after_version, &prefix);
    }
    const int rc = txn_seek(context->txn, TABLE_REFS, row_key_slice(&prefix), &key, &value);
    if (seek_has_row(rc) && !slice_starts(key, row_key_slice(&prefix))) {
        return 0;
    }
    TRY(rc);
    if (ref_value_decode(value, &ref) != 0) {
        return ERR_CORRUPT;
    }
    if (!is_ref_wanted(query, &ref)) {
        return 0;
    }
    return add_ref(context, page, key, &ref);
}

/* A page scans at most REFS_SCAN_MAX rows. The last of them is returned even if it does not match, as the place to
 * resume. */
static int fill_refs(const struct query_context *context, struct page *page) {
    struct row_key after;
    struct slice key = {0}, value;
    if (context->query->is_single) {
        return fill_single_ref(context, page);
    }
    row_key_ref(&context->query->u.refs.after_digest, &context->query->u.refs.after_version, &after);
    TRY(first_row(context, TABLE_REFS, &after, &key, &value));
    for (uint32_t seen = 1;; seen++) {
        struct ref_value ref;
        if (ref_value_decode(value, &ref) != 0) {
            return ERR_CORRUPT;
        }
        if (is_ref_wanted(context->query, &ref) || seen == REFS_SCAN_MAX) {
            if (!page_has_space(page)) {
                return 0;
            }
            TRY(add_ref(context, page, key, &ref));
        }
        if (seen == REFS_SCAN_MAX) {
            page->more = true;
            return 0;
        }
        TRY(limit_to_arc(context->arc, txn_next(context->txn, TABLE_REFS, key, &key, &value), &key));
    }
}

static int fill_outbox(const struct query_context *context, struct page *page) {
    struct row_key after;
    struct slice key = {0}, value;
    row_key_version(context->query->u.outbox.after_position, &context->query->u.outbox.after_version, &after);
    TRY(first_row(context, TABLE_OUTBOX, &after, &key, &value));
    while (page_has_space(page)) {
        struct version version;
        if (key.size != sizeof(uint64_t) + sizeof(version.bytes) || value.size == 0) {
            return ERR_CORRUPT;
        }
        memcpy(version.bytes, key.bytes + sizeof(uint64_t), sizeof(version.bytes));
        uint64_t pinned_until_ms = 0;
        TRY(machine_pinned_until(context->txn, get_u64(key.bytes), &version, &pinned_until_ms));
        page_put_outbox(page, get_u64(key.bytes), &version, value, pinned_until_ms);
        TRY(limit_to_arc(context->arc, txn_next(context->txn, TABLE_OUTBOX, key, &key, &value), &key));
    }
    return 0;
}

static int fill_list(const struct query_context *context, struct page *page) {
    return machine_list(context->txn, context->query, page);
}

static int fill_root(const struct query_context *context, struct page *page) {
    struct row_key at;
    struct slice key = {0}, value;
    struct root_value root;
    row_key_root(ROOT_SETTINGS, NULL, 0, &at);
    TRY(txn_get(context->txn, TABLE_ROOT, row_key_slice(&at), &value));
    if (root_value_decode(value, &root) != 0) {
        return ERR_CORRUPT;
    }
    page_put_settings(page, &root);

    row_key_root(ROOT_MEMBER, NULL, 0, &at);
    TRY(txn_seek(context->txn, TABLE_ROOT, row_key_slice(&at), &key, &value));
    while (slice_starts(key, row_key_slice(&at)) && page_has_space(page)) {
        page_put_member(page, value);
        TRY(txn_next(context->txn, TABLE_ROOT, key, &key, &value));
    }
    return 0;
}

/* Returns the given ticket, or a page of the tickets after it. */
static int fill_tickets(const struct query_context *context, struct page *page) {
    struct row_key at, tag;
    struct slice key, value;
    struct ticket_value ticket;
    const bool is_single = context->query->kind == QUERY_TICKET;
    row_key_root(ROOT_TICKET, NULL, 0, &tag);
    row_key_root(ROOT_TICKET, context->query->u.ticket, context->query->from_start ? 0 : TICKET_ID_SIZE, &at);
    if (is_single || context->query->from_start) {
        TRY(txn_seek(context->txn, TABLE_ROOT, row_key_slice(&at), &key, &value));
    } else {
        TRY(txn_next(context->txn, TABLE_ROOT, row_key_slice(&at), &key, &value));
    }

    while (slice_starts(key, row_key_slice(is_single ? &at : &tag)) && page_has_space(page)) {
        if (key.size != 1 + TICKET_ID_SIZE || ticket_value_decode(value, &ticket) != 0) {
            return ERR_CORRUPT;
        }
        page_put_ticket(page, key.bytes + 1, value);
        TRY(txn_next(context->txn, TABLE_ROOT, key, &key, &value));
    }
    return 0;
}

static int fill_clients(const struct query_context *context, struct page *page) {
    return machine_client_records(context->txn, context->query, page);
}

static int fill_old_versions(const struct query_context *context, struct page *page) {
    return machine_old_versions_list(context->txn, context->arc, context->applied, context->query, page);
}

static int fill_expired(const struct query_context *context, struct page *page) {
    return machine_old_versions_expired(context->txn, context->arc, context->query, page);
}

static int fill_buckets(const struct query_context *context, struct page *page) {
    if (context->query->kind == QUERY_BUCKET) {
        return machine_bucket(context->txn, context->query, page);
    }
    return machine_buckets(context->txn, context->arc, context->query, page);
}

static int response_page(const struct query_context *context, fill_page *fill, uint64_t count_max, size_t bytes_max) {
    struct page page;
    page_init(&page, count_max, bytes_max);
    int rc = fill(context, &page);
    if (rc == 0 || rc == ERR_NOT_FOUND) {
        /* The root group may have no settings yet, and an upload may have ended. */
        const bool lacks_root = context->query->kind == QUERY_ROOT && page.count == 0;
        const bool lacks_upload = context->query->kind == QUERY_PARTS && rc == ERR_NOT_FOUND;
        rc = page_finish(&page, lacks_root || lacks_upload ? ERR_NOT_FOUND : 0, context->out);
    }
    page_release(&page);
    return rc;
}

/* ---- handlers and arc checks ---- */

static int fill_spaces(const struct query_context *context, struct page *page) {
    return machine_spaces(context->txn, context->arc, context->query, page);
}

static int fill_leases(const struct query_context *context, struct page *page) {
    return machine_leases(context->txn, context->arc, context->query, page);
}

static int fill_txns(const struct query_context *context, struct page *page) {
    return machine_txns(context->txn, context->arc, context->query, page);
}

static int leases_left(const struct query_context *context) {
    return machine_leases_left(context->txn, context->query, context->out);
}

static int response_of_space(const struct query_context *context) {
    return machine_space_read(context->txn, context->query, context->out);
}

static int fill_space(const struct query_context *context, struct page *page) {
    return machine_space_state(context->txn, context->query, page);
}

static bool name_belongs(const struct machine_arc *arc, const struct query *query) {
    return machine_arc_holds(arc, name_position(&query->name));
}

static bool holds_partition(const struct machine_arc *arc, const struct name *bucket, unsigned partition) {
    return machine_arc_holds(arc, name_partition_position(bucket->bucket, bucket->bucket_size, partition));
}

static bool partition_belongs(const struct machine_arc *arc, const struct query *query) {
    return holds_partition(arc, &query->name, query->partition);
}

static bool digest_belongs(const struct machine_arc *arc, const struct query *query) {
    return machine_arc_holds(arc, ring_position(&query->u.chunk.digest));
}

static bool refs_belong(const struct machine_arc *arc, const struct query *query) {
    return !arc->root && (query->from_start || machine_arc_holds(arc, ring_position(&query->u.refs.after_digest)));
}

static bool outbox_belongs(const struct machine_arc *arc, const struct query *query) {
    return !arc->root && (query->from_start || machine_arc_holds(arc, query->u.outbox.after_position));
}

static bool expired_belong(const struct machine_arc *arc, const struct query *query) {
    return !arc->root && (query->from_start || machine_arc_holds(arc, name_position(&query->u.due.after)));
}

static bool space_belongs(const struct machine_arc *arc, const struct query *query) {
    struct digest id;
    space_id_of(query->u.space.name, &id);
    return machine_arc_holds(arc, ring_position(&id));
}

static bool leases_belong(const struct machine_arc *arc, const struct query *query) {
    return !arc->root && (query->from_start || machine_arc_holds(arc, ring_position(&query->u.after_lease.space)));
}

static bool txns_belong(const struct machine_arc *arc, const struct query *query) {
    const struct txn_intent *after = &query->u.txns.after;
    return !arc->root && (query->from_start ||
                          machine_arc_holds(arc, query->u.txns.after_decision ? after->home : after->part.position));
}

static bool renew_belongs(const struct machine_arc *arc, const struct query *query) {
    return machine_leases_belong(arc, query->leases);
}

static bool spaces_belong(const struct machine_arc *arc, const struct query *query) {
    return !arc->root && (query->from_start || machine_arc_holds(arc, ring_position(&query->u.after_space)));
}

static bool buckets_belong(const struct machine_arc *arc, const struct query *query) {
    return !arc->root &&
           (query->from_start || holds_partition(arc, &query->u.buckets.after, query->u.buckets.after_partition));
}

/* ---- for backups ---- */

static bool fences_belong(const struct machine_arc *arc, const struct query *query) {
    const struct space_bytes after = query->u.after_fence;
    if (after.size == 0) {
        return !arc->root;
    }
    return after.size >= FENCE_ID_MIN && machine_arc_holds(arc, get_u64(after.bytes));
}

static int fill_fences(const struct query_context *context, struct page *page) {
    return machine_fences(context->txn, context->arc, context->query, page);
}

static bool any_arc(const struct machine_arc *arc, const struct query *query) {
    (void)query;
    return !arc->root;
}

static int fill_era(const struct query_context *context, struct page *page) {
    uint64_t era = 0;
    TRY(space_era_get(context->txn, context->arc, &era));
    page_put_number(page, era);
    return 0;
}

static int query_losses(const struct query_context *context) {
    return losses_read(context->txn, context->arc, context->query, context->out);
}

static int query_bookmark(const struct query_context *context) {
    return losses_read_bookmark(context->txn, context->arc, context->query->u.bookmark_slot, context->out);
}

/* ---- listings and uploads ---- */

static int fill_entries(const struct query_context *context, struct page *page) {
    if (context->query->kind == QUERY_PARTS) {
        return machine_parts(context->txn, context->query, page);
    }
    return machine_entries(context->txn, context->query, page);
}

static int page_of_entries(const struct query_context *context) {
    return response_page(context, fill_entries, page_limit(context->query, LISTING_PAGE_MAX) + 1, PAGE_BYTES_MAX);
}

static int fill_expired_uploads(const struct query_context *context, struct page *page) {
    return machine_uploads_expired(context->txn, context->arc, context->query, page);
}

/* ---- coded chunks ---- */

static int fill_mark(const struct query_context *context, struct page *page) {
    if (context->query->kind == QUERY_MARK) {
        return mark_fill_page(context->txn, &context->query->u.chunk.digest, page);
    }
    return mark_counts_fill_page(context->txn, context->arc, page);
}

/* ---- feeds ---- */

static int fill_feed(const struct query_context *context, struct page *page) {
    return feed_fill_page(context->txn, context->arc, &context->query->u.feed, page);
}

static bool feed_belongs(const struct machine_arc *arc, const struct query *query) {
    return machine_arc_holds(arc, feed_request_position(&query->u.feed));
}

/* ---- file systems ---- */

static int response_of_fs(const struct query_context *context) {
    return fs_query(context->txn, context->query, context->inodes, context->out);
}

static int fill_fs_due(const struct query_context *context, struct page *page) {
    return fs_fill_due(context->txn, context->arc, context->query, page);
}

static int check_flat(const struct query_context *context, const struct query_row *row) {
    const struct name *name = &context->query->name;
    struct bucket_kind kind;
    if (!row->is_flat) {
        return 0;
    }
    const unsigned partition = row->belongs == name_belongs ? name_partition(name) : context->query->partition;
    TRY(machine_kind_get(context->txn, name->bucket, name->bucket_size, partition, &kind));
    if (context->query->plain_only) {
        TRY(bucket_kind_refusal(&kind, BUCKET_OP_PLAIN_NAMES));
    }
    if (context->query->kind == QUERY_CHANGED) {
        return 0; /* Both layouts note their changes. */
    }
    if (name_is_upload(name) ||
        (context->query->kind == QUERY_ENTRIES && context->query->u.entries.scope == LISTING_UPLOADS)) {
        return 0; /* Multipart uploads are flat in any bucket. */
    }
    return bucket_kind_refusal(&kind, BUCKET_OP_FLAT_NAMES);
}

/* ---- encodings ---- */

static void put_after(const void *value, struct buf *out) {
    const struct query *query = value;
    CHECK(query->u.list.after_size <= NAME_KEY_MAX);
    cbor_put_text(out, query->u.list.after, query->u.list.after_size);
}

static void get_after(struct cbor_reader *reader, void *value) {
    struct query *query = value;
    fields_get_key(reader, query->u.list.after, &query->u.list.after_size);
}

/* With from_start, the name or partition to start after is sent empty. */
static const struct name no_name;

static void get_empty_text(struct cbor_reader *reader) {
    size_t size = 0;
    (void)cbor_get_text(reader, 0, &size);
}

static void put_last_name(const void *value, struct buf *out) {
    const struct query *query = value;
    fields_put_name(out, query->from_start ? &no_name : &query->u.due.after);
}

static void get_last_name(struct cbor_reader *reader, void *value) {
    struct query *query = value;
    if (query->from_start) {
        get_empty_text(reader);
        get_empty_text(reader);
    } else {
        fields_get_any_name(reader, &query->u.due.after);
    }
}

static void put_last_bucket(const void *value, struct buf *out) {
    const struct query *query = value;
    cbor_put_text(out, query->u.buckets.after.bucket, query->from_start ? 0 : query->u.buckets.after.bucket_size);
    cbor_put_uint(out, query->from_start ? 0 : query->u.buckets.after_partition);
}

static void get_last_bucket(struct cbor_reader *reader, void *value) {
    struct query *query = value;
    if (query->from_start) {
        get_empty_text(reader);
    } else {
        fields_get_bucket(reader, &query->u.buckets.after);
    }
    query->u.buckets.after_partition = (unsigned)cbor_get_uint(reader, query->from_start ? 0 : NAME_PARTITIONS - 1);
}

static const struct field_codec after_codec = {"key", 1, put_after, get_after};
static const struct field_codec last_name_codec = {"name", FIELDS_NAME, put_last_name, get_last_name};
static const struct field_codec last_bucket_codec = {"partition", 2, put_last_bucket, get_last_bucket};

typedef struct query request; /* Shortens the tables. */

static const struct field name_fields[] = {F_OWN(request, name, field_any_name)};
static const struct field put_guard_fields[] = {F_OWN(request, name, field_any_name),
                                                F_RANGE(request, u.operation, 0, BUCKET_OP_ADD_LINK)};
static const struct field version_fields[] = {F_OWN(request, name, field_any_name), F_FIXED(request, u.version)};
static const struct field list_fields[] = {F_OWN(request, name, field_prefix), F_UINT(request, partition),
                                           F_WHOLE(after_codec), F_UINT(request, limit)};
static const struct field old_versions_fields[] = {F_OWN(request, name, field_prefix), F_UINT(request, partition),
                                                   F_WHOLE(after_codec), F_UINT(request, limit),
                                                   F_FIXED(request, u.list.after_version)};
static const struct field expired_fields[] = {F_UINT(request, limit), F_UINT(request, u.due.now_ms),
                                              F_BOOL(request, u.due.no_room), F_BOOL(request, from_start),
                                              F_WHOLE(last_name_codec)};
static const struct field expired_names_fields[] = {
    F_UINT(request, limit),      F_UINT(request, u.due.now_ms),      F_BOOL(request, u.due.no_room),
    F_BOOL(request, from_start), F_WHOLE(last_name_codec),           F_UINT(request, u.due.before_ms),
    F_BOOL(request, is_single),  F_UINT(request, u.due.shortened_ms)};
static const struct field fs_due_fields[] = {F_UINT(request, limit),         F_UINT(request, u.due.now_ms),
                                             F_BOOL(request, u.due.no_room), F_BOOL(request, from_start),
                                             F_WHOLE(last_name_codec),       F_UINT(request, u.due.shortened_ms)};
static const struct field bucket_fields[] = {F_OWN(request, name, field_bucket), F_UINT(request, partition)};
static const struct field buckets_fields[] = {F_UINT(request, limit), F_BOOL(request, from_start),
                                              F_WHOLE(last_bucket_codec), F_BOOL(request, u.buckets.finds_snapshots)};
static const struct field refs_fields[] = {F_UINT(request, limit),
                                           F_UINT(request, u.refs.before_ms),
                                           F_BOOL(request, from_start),
                                           F_FIXED(request, u.refs.after_digest),
                                           F_FIXED(request, u.refs.after_version),
                                           F_BOOL(request, is_single)};
static const struct field ref_fields[] = {F_FIXED(request, u.chunk.digest), F_FIXED(request, u.chunk.version)};
static const struct field digest_fields[] = {F_FIXED(request, u.chunk.digest)};
static const struct field outbox_fields[] = {F_UINT(request, limit), F_BOOL(request, from_start),
                                             F_UINT(request, u.outbox.after_position),
                                             F_FIXED(request, u.outbox.after_version)};
static const struct field ticket_fields[] = {F_FIXED(request, u.ticket)};
static const struct field tickets_fields[] = {F_UINT(request, limit), F_BOOL(request, from_start),
                                              F_FIXED(request, u.ticket)};
static const struct field client_fields[] = {F_BOOL(request, from_start), F_FIXED(request, u.client)};
static const struct field space_fields[] = {
    F_TEXT(request, u.space.name, SPACE_NAME_MAX), F_PART(request, u.space.keys, space_keys_schema),
    F_TEXT(request, u.space.after_key, SPACE_KEY_MAX), F_UINT(request, u.space.revision), F_UINT(request, limit)};
static const struct field space_page_fields[] = {F_TEXT(request, u.space.name, SPACE_NAME_MAX),
                                                 F_PART(request, u.space.keys, space_keys_schema),
                                                 F_TEXT(request, u.space.after_key, SPACE_KEY_MAX),
                                                 F_UINT(request, u.space.revision),
                                                 F_UINT(request, limit),
                                                 F_PART(request, u.space.options, space_options_schema),
                                                 F_BOOL(request, u.space.ignores_intents),
                                                 F_UINT(request, u.space.position)};
static const struct field lease_fields[] = {F_TEXT(request, u.space.name, SPACE_NAME_MAX),
                                            F_UINT(request, u.space.lease), F_BOOL(request, u.space.options.counts)};
static const struct field space_state_fields[] = {F_TEXT(request, u.space.name, SPACE_NAME_MAX)};
static const struct field spaces_fields[] = {F_UINT(request, limit), F_BOOL(request, from_start),
                                             F_FIXED(request, u.after_space)};
static const struct field leases_fields[] = {F_UINT(request, limit), F_BOOL(request, from_start),
                                             F_FIXED(request, u.after_lease.space),
                                             F_UINT(request, u.after_lease.lease)};
static const struct field renew_fields[] = {F_BYTES(request, leases.bytes, leases.size, MACHINE_ROW_MAX)};
static const struct field txns_fields[] = {F_UINT(request, limit), F_BOOL(request, from_start),
                                           F_BOOL(request, u.txns.after_decision),
                                           F_PART(request, u.txns.after, txn_intent_schema)};
static const struct field fences_fields[] = {F_BYTES(request, u.after_fence.bytes, u.after_fence.size, FENCE_ID_MAX)};
static const struct field entries_fields[] = {
    F_OWN(request, name, field_bucket),
    F_UINT(request, partition),
    F_UINT(request, u.entries.scope),
    F_STRUCT(request, u.entries.filter, key_filter_schema),
    F_BYTES(request, u.entries.from.bytes, u.entries.from.size, KEY_BOUND_MAX),
    F_FIXED(request, u.entries.after_version),
    F_UINT(request, limit)};
static const struct field losses_fields[] = {F_TEXT(request, u.losses.bucket, NAME_BUCKET_MAX),
                                             F_FIXED(request, u.losses.from),
                                             F_RANGE(request, u.losses.last_kind, 0, LOSS_KINDS - 1)};
static const struct field bookmark_fields[] = {F_UINT(request, u.bookmark_slot)};
static const struct field parts_fields[] = {F_OWN(request, name, field_any_name), F_UINT(request, limit)};
static const struct field feed_fields[] = {F_PART(request, u.feed, feed_request_schema)};
static const struct field changed_fields[] = {F_OWN(request, name, field_prefix), F_UINT(request, partition),
                                              F_UINT(request, u.changed_after.era),
                                              F_UINT(request, u.changed_after.index)};

static const struct field fs_fields[] = {F_OWN(request, name, field_name), F_PART(request, u.fs, fs_request_schema)};
static const struct field fs_leased_fields[] = {F_OWN(request, name, field_name),
                                                F_PART(request, u.fs, fs_request_schema), F_UINT(request, u.fs.holder),
                                                F_STRING(request, u.fs.scope)};
static const struct field fs_poll_fields[] = {F_OWN(request, name, field_name),
                                              F_NONZERO(request, u.fs.holder),
                                              F_UINT(request, u.fs.flags),
                                              F_UINT(request, u.fs.offset),
                                              F_BYTES(request, leases.bytes, leases.size, MACHINE_ROW_MAX),
                                              F_BYTES(request, u.fs.name.bytes, u.fs.name.size, FS_CALLER_MAX)};

static bool fs_valid(const struct query *query) {
    return fs_is_query(&query->u.fs) && fs_is_name_of_blocks(&query->name);
}

static bool feed_valid(const struct query *query) {
    return feed_request_valid(&query->u.feed);
}

static bool partition_valid(const struct query *query) {
    return query->partition < NAME_PARTITIONS;
}

static bool space_valid(const struct query *query) {
    return query->u.space.name.size > 0 && space_keys_valid(&query->u.space.keys);
}

static bool renew_valid(const struct query *query) {
    return fields_are_leases(query->leases);
}

static bool entries_valid(const struct query *query) {
    return partition_valid(query) && query->u.entries.scope <= LISTING_UPLOADS &&
           key_bytes_valid(query->u.entries.from);
}

static bool place_valid(const struct query *query) {
    return !query->is_single || !query->from_start;
}

static bool parts_valid(const struct query *query) {
    return name_is_upload(&query->name) && query->name.part <= UPLOAD_PARTS_MAX;
}

#define PAGE(function, most) .fill = (function), .rows_max = (most), .bytes_max = PAGE_BYTES_MAX
#define FIELDS(list) \
    { SCHEMA(struct query, list) }
#define LATER_FIELDS(list, count) \
    { SCHEMA(struct query, list), .later = (count) }
#define NO_FIELDS \
    { 0 }

static const struct query_row rows[QUERY_KINDS] = {
    [QUERY_NAME] = {BY_LEASE, FOR_NAME, FIELDS(name_fields), NULL, name_belongs, .response = query_name,
                    .is_flat = true},
    [QUERY_LIST] = {BY_LEASE, NO_WAIT, FIELDS(list_fields), partition_valid, partition_belongs,
                    PAGE(fill_list, LIST_ENTRIES_MAX), .reads_heads = true, .is_flat = true},
    [QUERY_PENDING] = {BY_LEASE, NO_WAIT, LATER_FIELDS(refs_fields, 1), place_valid, refs_belong,
                       PAGE(fill_refs, REFS_PAGE_MAX)},
    [QUERY_REFS] = {BY_LEASE, NO_WAIT, LATER_FIELDS(refs_fields, 1), place_valid, refs_belong,
                    PAGE(fill_refs, REFS_PAGE_MAX)},
    [QUERY_REF] = {BY_LEASE, NO_WAIT, FIELDS(ref_fields), NULL, digest_belongs, .response = query_ref},
    [QUERY_USED] = {BY_LEASE, NO_WAIT, FIELDS(digest_fields), NULL, digest_belongs, .response = query_used},
    [QUERY_OUTBOX] = {BY_LEASE, NO_WAIT, FIELDS(outbox_fields), NULL, outbox_belongs, .fill = fill_outbox,
                      .rows_max = OUTBOX_PAGE_MAX, .bytes_max = PAGE_OUTBOX_BYTES_MAX},
    [QUERY_ROOT] = {BY_LEASE, NO_WAIT, NO_FIELDS, NULL, NULL, .fill = fill_root, .rows_max = 1 + MEMBERS_MAX,
                    .bytes_max = SIZE_MAX},
    [QUERY_TICKET] = {BY_LEASE, NO_WAIT, FIELDS(ticket_fields), NULL, NULL, PAGE(fill_tickets, 1)},
    [QUERY_TICKETS] = {BY_LEASE, NO_WAIT, FIELDS(tickets_fields), NULL, NULL, PAGE(fill_tickets, TICKETS_PAGE_MAX)},
    [QUERY_VERSION] = {BY_LEASE, NO_WAIT, FIELDS(version_fields), NULL, name_belongs, .response = query_version,
                       .is_flat = true},
    [QUERY_ENTRIES] = {BY_LEASE, NO_WAIT, FIELDS(entries_fields), entries_valid, partition_belongs,
                       .response = page_of_entries, .reads_heads = true, .is_flat = true},
    [QUERY_CONTENTS] = {BY_LEASE, NO_WAIT, FIELDS(entries_fields), entries_valid, partition_belongs,
                        .response = page_of_entries, .reads_heads = true, .is_flat = true},
    [QUERY_PARTS] = {BY_LEASE, NO_WAIT, FIELDS(parts_fields), parts_valid, name_belongs, .response = page_of_entries},
    [QUERY_UPLOADS_EXPIRED] = {BY_LEASE, NO_WAIT, FIELDS(expired_fields), NULL, expired_belong,
                               PAGE(fill_expired_uploads, LIST_ENTRIES_MAX)},
    [QUERY_OBJECT] = {BY_LEASE, FOR_NAME, FIELDS(version_fields), NULL, name_belongs, .response = query_object,
                      .is_flat = true},
    [QUERY_OLD_VERSIONS] = {BY_LEASE, NO_WAIT, FIELDS(old_versions_fields), partition_valid, partition_belongs,
                            PAGE(fill_old_versions, LIST_ENTRIES_MAX), .reads_heads = true, .is_flat = true},
    [QUERY_EXPIRED] = {BY_LEASE, NO_WAIT, LATER_FIELDS(expired_names_fields, 3), place_valid, expired_belong,
                       PAGE(fill_expired, LIST_ENTRIES_MAX)},
    [QUERY_BUCKET] = {BY_LEASE, FOR_BUCKET, FIELDS(bucket_fields), partition_valid, partition_belongs,
                      PAGE(fill_buckets, BUCKETS_PAGE_MAX)},
    [QUERY_BUCKETS] = {BY_LEASE, NO_WAIT, LATER_FIELDS(buckets_fields, 1), NULL, buckets_belong,
                       PAGE(fill_buckets, BUCKETS_PAGE_MAX)},
    [QUERY_SPACE] = {BY_QUORUM, FOR_KEYS, FIELDS(space_fields), space_valid, space_belongs,
                     .response = response_of_space},
    [QUERY_CHANGES] = {BY_QUORUM, NO_WAIT, FIELDS(space_fields), space_valid, space_belongs,
                       .response = response_of_space},
    [QUERY_SPACE_PAGE] = {BY_QUORUM, FOR_KEYS, LATER_FIELDS(space_page_fields, 1), space_valid, space_belongs,
                          .response = response_of_space},
    [QUERY_CHANGES_PAGE] = {BY_QUORUM, FOR_CHANGES, LATER_FIELDS(space_page_fields, 1), space_valid, space_belongs,
                            .response = response_of_space},
    [QUERY_LEASE] = {BY_QUORUM, NO_WAIT, FIELDS(lease_fields), NULL, space_belongs, .response = response_of_space},
    [QUERY_SPACE_STATE] = {BY_QUORUM, NO_WAIT, FIELDS(space_state_fields), NULL, space_belongs, PAGE(fill_space, 1)},
    [QUERY_SPACES] = {BY_LEASE, NO_WAIT, FIELDS(spaces_fields), NULL, spaces_belong,
                      PAGE(fill_spaces, SPACES_PAGE_MAX)},
    [QUERY_LEASES] = {BY_QUORUM, NO_WAIT, FIELDS(leases_fields), NULL, leases_belong,
                      PAGE(fill_leases, LEASES_PAGE_MAX)},
    [QUERY_RENEW] = {BY_QUORUM, NO_WAIT, FIELDS(renew_fields), renew_valid, renew_belongs, .response = leases_left},
    [QUERY_TXNS] = {BY_LEASE, NO_WAIT, FIELDS(txns_fields), NULL, txns_belong, PAGE(fill_txns, TXNS_PAGE_MAX)},
    [QUERY_CLIENT] = {BY_QUORUM, NO_WAIT, FIELDS(client_fields), NULL, NULL, PAGE(fill_clients, 1 + ACCESS_PAGE_MAX)},
    [QUERY_CLIENTS] = {BY_LEASE, NO_WAIT, FIELDS(client_fields), NULL, NULL, PAGE(fill_clients, 1 + ACCESS_PAGE_MAX)},
    [QUERY_FENCES] = {BY_LEASE, NO_WAIT, FIELDS(fences_fields), NULL, fences_belong,
                      PAGE(fill_fences, FENCES_PAGE_MAX)},
    [QUERY_PUT_GUARD] = {BY_LEASE, FOR_NAME, FIELDS(put_guard_fields), NULL, name_belongs, .response = query_put_guard},
    [QUERY_LOSSES] = {BY_QUORUM, NO_WAIT, FIELDS(losses_fields), NULL, any_arc, .response = query_losses},
    [QUERY_BOOKMARK] = {BY_QUORUM, NO_WAIT, FIELDS(bookmark_fields), NULL, any_arc, .response = query_bookmark},
    [QUERY_ERA] = {BY_LEASE, NO_WAIT, NO_FIELDS, NULL, any_arc, PAGE(fill_era, 1)},
    [QUERY_MARK] = {BY_QUORUM, NO_WAIT, FIELDS(digest_fields), NULL, digest_belongs, PAGE(fill_mark, MARK_PAGE_ROWS)},
    [QUERY_MARKS] = {BY_LEASE, NO_WAIT, NO_FIELDS, NULL, any_arc, PAGE(fill_mark, MARK_PAGE_ROWS)},
    [QUERY_FEED] = {BY_LEASE, FOR_FEED, FIELDS(feed_fields), feed_valid, feed_belongs,
                    PAGE(fill_feed, 1 + FEED_PAGE_MAX)},
    [QUERY_CHANGED] = {BY_LEASE, NO_WAIT, FIELDS(changed_fields), partition_valid, partition_belongs, PAGE(fill_era, 1),
                       .is_flat = true},
    [QUERY_FS] = {BY_LEASE, FOR_TREE, FIELDS(fs_fields), fs_valid, name_belongs, .response = response_of_fs},
    [QUERY_FS_LEASED] = {BY_LEASE, FOR_TREE, FIELDS(fs_leased_fields), fs_valid, name_belongs,
                         .response = response_of_fs},
    [QUERY_FS_POLL] = {BY_QUORUM, NO_WAIT, LATER_FIELDS(fs_poll_fields, 1), renew_valid, renew_belongs,
                       .response = leases_left},
    [QUERY_FS_DUE] = {BY_LEASE, NO_WAIT, LATER_FIELDS(fs_due_fields, 1), NULL, expired_belong,
                      PAGE(fill_fs_due, BUCKETS_PAGE_MAX)},
    [QUERY_VERSION_TIMES] = {BY_LEASE, NO_WAIT, FIELDS(old_versions_fields), partition_valid, partition_belongs,
                             PAGE(fill_old_versions, LIST_ENTRIES_MAX), .reads_heads = true, .is_flat = true},
};

/* ---- public functions ---- */

#define KIND_SKIPS_CORRUPT 0x80u /* a flag in the encoded kind */
_Static_assert(QUERY_KINDS <= KIND_SKIPS_CORRUPT, "the flag is no part of a kind");

void query_encode(const struct query *query, struct buf *out) {
    CHECK(query->kind < QUERY_KINDS);
    const struct schema *schema = &rows[query->kind].schema;
    CHECK(query->kind != QUERY_FS || !fs_has_scope(&query->u.fs)); /* The query would escape from it. */
    CHECK(!query->plain_only || rows[query->kind].is_flat);
    const unsigned omitted = schema_omitted(schema, query);
    cbor_put_array(out, 1u + schema_items(schema) - omitted + (query->plain_only ? 1u : 0u));
    cbor_put_uint(out, query->kind | (query->skips_corrupt ? KIND_SKIPS_CORRUPT : 0));
    schema_put_without(schema, query, omitted, out);
    if (query->plain_only) {
        cbor_put_bool(out, true);
    }
}

int query_decode(const uint8_t *bytes, size_t size, struct query *out) {
    struct cbor_reader reader;
    struct query query = {0};
    cbor_reader_init(&reader, bytes, size);
    uint64_t count = cbor_get_array(&reader, UINT8_MAX);
    const uint64_t kind = cbor_get_uint(&reader, UINT8_MAX);
    query.skips_corrupt = kind & KIND_SKIPS_CORRUPT;
    query.kind = (enum query_kind)(kind & ~KIND_SKIPS_CORRUPT);
    if (query.kind >= QUERY_KINDS) {
        return ERR_PROTOCOL;
    }
    const struct query_row *row = &rows[query.kind];
    const uint64_t required = 1u + schema_items(&row->schema);
    query.plain_only = row->is_flat && count == required + 1;
    const unsigned omitted =
        count < required && required - count <= row->schema.later ? (unsigned)(required - count) : 0;
    cbor_require(&reader, count + omitted == required || query.plain_only);

    schema_get_without(&row->schema, &reader, omitted, &query);
    if (query.plain_only) {
        cbor_require(&reader, cbor_get_bool(&reader));
    }
    cbor_require(&reader, !reader.error && (!row->valid || row->valid(&query)));
    TRY(cbor_finish(&reader));
    *out = query;
    return 0;
}

static uint64_t kind_of(const uint8_t *bytes, size_t size) {
    struct cbor_reader reader;
    cbor_reader_init(&reader, bytes, size);
    (void)cbor_get_array(&reader, UINT8_MAX);
    uint64_t kind = cbor_get_uint(&reader, UINT8_MAX);
    return reader.error ? QUERY_KINDS : kind & ~KIND_SKIPS_CORRUPT;
}

bool query_needs_quorum(const uint8_t *bytes, size_t size) {
    const uint64_t kind = kind_of(bytes, size);
    return kind < QUERY_KINDS && rows[kind].read == BY_QUORUM;
}

enum query_wait query_wait_of(enum query_kind kind) {
    CHECK(kind < QUERY_KINDS);
    return rows[kind].wait;
}

bool query_of_tree(const uint8_t *bytes, size_t size, struct query *out) {
    const uint64_t kind = kind_of(bytes, size);
    if (kind != QUERY_FS && kind != QUERY_FS_LEASED && kind != QUERY_FS_POLL) {
        return false;
    }
    return query_decode(bytes, size, out) == 0;
}

bool query_of_changed(const uint8_t *bytes, size_t size, struct query *out) {
    return kind_of(bytes, size) == QUERY_CHANGED && query_decode(bytes, size, out) == 0;
}

bool query_of_spaces(const uint8_t *bytes, size_t size, struct query *out) {
    const uint64_t kind = kind_of(bytes, size);
    if (kind != QUERY_CHANGES_PAGE && kind != QUERY_LEASE) {
        return false;
    }
    return query_decode(bytes, size, out) == 0;
}

bool query_renews(const uint8_t *bytes, size_t size, struct space_bytes *ret_leases) {
    struct query query;
    *ret_leases = (struct space_bytes){0};
    const uint64_t kind = kind_of(bytes, size);
    if ((kind != QUERY_RENEW && kind != QUERY_FS_POLL) || query_decode(bytes, size, &query) != 0) {
        return false;
    }
    *ret_leases = query.leases;
    return true;
}

static bool belongs(const struct machine_arc *arc, const struct query *query) {
    if (!rows[query->kind].belongs) {
        return arc->root;
    }
    return rows[query->kind].belongs(arc, query);
}

int machine_query_at(struct txn *txn, const struct machine_arc *arc, struct machine_time applied, const uint8_t *query,
                     size_t size, struct buf *inodes, struct buf *out) {
    struct query decoded;
    CHECK(arc->root || arc->first <= arc->last);
    if (query_decode(query, size, &decoded) != 0) {
        return ERR_INVALID;
    }
    const struct query_row *row = &rows[decoded.kind];
    if (!belongs(arc, &decoded)) {
        return ERR_INVALID;
    }

    const struct query_context context = {
        .txn = txn, .arc = arc, .applied = applied, .query = &decoded, .inodes = inodes, .out = out};
    txn_bound_scans(txn, arc->root ? UINT64_MAX : arc->last);
    txn_skip_corrupt(txn, decoded.skips_corrupt);
    int rc = check_flat(&context, row);
    if (rc == 0) {
        txn_prefer_heads(txn, row->reads_heads);
        rc = row->response ? row->response(&context)
                           : response_page(&context, row->fill, page_limit(&decoded, row->rows_max), row->bytes_max);
        txn_prefer_heads(txn, false);
    }
    txn_bound_scans(txn, UINT64_MAX);
    txn_skip_corrupt(txn, false);
    if (rc == ERR_NOT_FOUND && decoded.skips_corrupt) {
        return ERR_DAMAGED; /* The query cannot do without a skipped row. */
    }
    CHECK(rc != ERR_NOT_FOUND);
    return rc;
}

int machine_query(struct txn *txn, const struct machine_arc *arc, const uint8_t *query, size_t size, struct buf *out) {
    return machine_query_at(txn, arc, (struct machine_time){0}, query, size, NULL, out);
}
