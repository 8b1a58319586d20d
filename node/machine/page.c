/* Writes and reads the pages that queries return; see page_internal.h and command.h. */
#include "node/machine/spaces/space_internal.h"
#include "node/machine/txns/txns_internal.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/shard.h"
#include "node/wire/peer.h"

#define PAGE_HEAD_FIELDS 3 /* status, more, count */
#define PAGE_ROWS_MAX (1 + MEMBERS_MAX)
#define REF_FIELDS (5 + FIELDS_NAME) /* Plus k, if the reference is coded. */
#define CONTENT_ENTRY_FIELDS 10
#define OUTBOX_FIELDS 3
#define MEMBER_ROW_MAX 512
#define TICKET_ROW_FIELDS 2
#define BUCKET_ROW_FIELDS 2
#define LEASE_ROW_FIELDS 3

/* The longest page is the member table. */
#define PAGE_LIMIT (PAGE_ROWS_MAX * MEMBER_ROW_MAX)

/* ---- schemas of rows ---- */

static void put_key(const void *value, struct buf *out) {
    const struct list_entry *entry = value;
    cbor_put_text(out, entry->key, entry->key_size);
}

static void get_key(struct cbor_reader *reader, void *value) {
    struct list_entry *entry = value;
    fields_get_key(reader, entry->key, &entry->key_size);
    cbor_require(reader, entry->key_size > 0);
}

static const struct field_codec key_codec = {"key", 1, put_key, get_key};
static const struct field list_fields[] = {F_WHOLE(key_codec),
                                           F_FIXED(struct list_entry, version),
                                           F_UINT(struct list_entry, size),
                                           F_UINT(struct list_entry, modified_ms),
                                           F_FIXED(struct list_entry, digest),
                                           F_STRUCT(struct list_entry, attributes, attributes_schema),
                                           F_UINT(struct list_entry, ended_ms),
                                           F_STRUCT(struct list_entry, attributes.system, system_schema),
                                           F_BOOL(struct list_entry, is_history)};
static const struct schema list_schema = {SCHEMA(struct list_entry, list_fields), .later = 3};

static const struct field old_versions_fields[] = {F_OWN(struct old_version_row, name, field_any_name),
                                                   F_BOOL(struct old_version_row, over),
                                                   F_UINT(struct old_version_row, expires_ms)};
static const struct schema old_versions_schema = {SCHEMA(struct old_version_row, old_versions_fields), .later = 1};

static const struct field settings_fields[] = {F_PART(struct root_value, settings, swarm_settings_schema),
                                               F_UINT(struct root_value, epoch),
                                               F_PROTOCOL(struct root_value, settings.protocol)};
static const struct schema settings_schema = {SCHEMA(struct root_value, settings_fields), .later = 1};

struct lease_row {
    struct lease_name name;
    struct lease_value value;
};
static const struct field lease_fields[] = {F_FIXED(struct lease_row, name.space), F_UINT(struct lease_row, name.lease),
                                            F_STRUCT(struct lease_row, value, lease_value_schema)};
static const struct schema lease_schema = {SCHEMA(struct lease_row, lease_fields)};

/* ---- writing ---- */

void page_init(struct page *page, uint64_t count_max, size_t bytes_max) {
    CHECK(count_max > 0 && count_max <= PAGE_ROWS_MAX);
    *page = (struct page){.count_max = count_max, .bytes_max = bytes_max};
    buf_init(&page->rows, PAGE_LIMIT);
}

void page_release(struct page *page) {
    buf_release(&page->rows);
}

bool page_has_space(struct page *page) {
    CHECK(page->count <= page->count_max);
    if (page->count == page->count_max || page->rows.size >= page->bytes_max) {
        page->more = true;
    }
    return !page->more;
}

bool page_is_nearly_full(const struct page *page) {
    CHECK(page->count_max > 1);
    return page->count + 1 >= page->count_max || page->rows.size >= page->bytes_max;
}

int page_finish(struct page *page, int status, struct buf *out) {
    CHECK(err_known(status));
    if (page->rows.error) {
        return page->rows.error;
    }
    cbor_put_array(out, PAGE_HEAD_FIELDS + page->count);
    cbor_put_int(out, status);
    cbor_put_bool(out, page->more);
    cbor_put_uint(out, page->count);
    buf_append(out, page->rows.bytes, page->rows.size);
    return out->error;
}

static struct buf *begin_row(struct page *page, uint64_t fields) {
    CHECK(!page->more);
    CHECK(page->count < page->count_max);
    page->count++;
    if (fields > 0) {
        cbor_put_array(&page->rows, fields);
    }
    return &page->rows;
}

void page_put_list(struct page *page, const struct list_entry *entry) {
    schema_encode(&list_schema, entry, begin_row(page, 0));
}

static uint64_t entry_fields(enum entry_kind kind) {
    switch (kind) {
    case ENTRY_FOLDER:
        return 2; /* kind, key */
    case ENTRY_RESUME:
        return 4; /* and version, part */
    default:
        return 9; /* and size, date, digest, attributes, system part */
    }
}

void page_put_entry(struct page *page, const struct list_entry *entry) {
    struct buf *out = begin_row(page, entry->content ? CONTENT_ENTRY_FIELDS : entry_fields(entry->kind));
    cbor_put_uint(out, entry->kind);
    cbor_put_bytes(out, entry->key, entry->key_size);
    if (entry->kind != ENTRY_FOLDER) {
        fields_put_version(out, &entry->version);
        cbor_put_uint(out, entry->part);
    }
    if (entry->kind < ENTRY_FOLDER) {
        cbor_put_uint(out, entry->size);
        cbor_put_uint(out, entry->modified_ms);
        fields_put_digest(out, &entry->digest);
        fields_put_attributes(out, &entry->attributes);
        schema_encode(&system_schema, &entry->attributes.system, out);
    }
    if (entry->content) {
        cbor_put_bytes(out, entry->content, (size_t)entry->size);
    }
}

void page_put_old_version(struct page *page, const struct old_version_row *row) {
    schema_encode(&old_versions_schema, row, begin_row(page, 0));
}

void page_put_ref(struct page *page, const struct digest *digest, const struct version *version,
                  const struct ref_value *value, uint8_t k) {
    struct buf *out = begin_row(page, value->coded_index > 0 ? REF_FIELDS + 1 : REF_FIELDS);
    fields_put_digest(out, digest);
    fields_put_version(out, version);
    cbor_put_uint(out, value->size);
    cbor_put_bool(out, value->pending);
    cbor_put_uint(out, value->stamp_ms);
    fields_put_name(out, &value->name);
    if (value->coded_index > 0) {
        cbor_put_uint(out, k);
    }
}

static uint64_t outbox_fields(uint64_t pinned_until_ms) {
    return pinned_until_ms > 0 ? OUTBOX_FIELDS + 1 : OUTBOX_FIELDS;
}

void page_put_outbox(struct page *page, uint64_t position, const struct version *version, struct slice value,
                     uint64_t pinned_until_ms) {
    struct buf *out = begin_row(page, outbox_fields(pinned_until_ms));
    CHECK(value.size > 0);
    cbor_put_uint(out, position);
    fields_put_version(out, version);
    buf_append(out, value.bytes, value.size);
    if (pinned_until_ms > 0) {
        cbor_put_uint(out, pinned_until_ms);
    }
}

void page_put_settings(struct page *page, const struct root_value *root) {
    CHECK(page->count == 0);
    schema_encode(&settings_schema, root, begin_row(page, 0));
}

void page_put_member(struct page *page, struct slice value) {
    cbor_put_bytes(begin_row(page, 0), value.bytes, value.size);
}

void page_put_number(struct page *page, uint64_t number) {
    cbor_put_uint(begin_row(page, 0), number);
}

void page_put_encoded(struct page *page, struct slice value) {
    buf_append(begin_row(page, 0), value.bytes, value.size);
}

void page_put_ticket(struct page *page, const uint8_t id[TICKET_ID_SIZE], struct slice value) {
    struct buf *out = begin_row(page, TICKET_ROW_FIELDS);
    cbor_put_bytes(out, id, TICKET_ID_SIZE);
    buf_append(out, value.bytes, value.size);
}

void page_put_bucket(struct page *page, struct slice bucket, struct slice value) {
    struct buf *out = begin_row(page, BUCKET_ROW_FIELDS);
    cbor_put_text(out, (const char *)bucket.bytes, bucket.size);
    buf_append(out, value.bytes, value.size);
}

void page_put_fs_bucket(struct page *page, struct slice bucket, struct slice value, bool has_snapshots) {
    struct buf *out = begin_row(page, BUCKET_ROW_FIELDS + 1 + has_snapshots);
    cbor_put_text(out, (const char *)bucket.bytes, bucket.size);
    buf_append(out, value.bytes, value.size);
    cbor_put_uint(out, LAYOUT_FS);
    if (has_snapshots) {
        cbor_put_bool(out, true);
    }
}

void page_put_space(struct page *page, struct slice value) {
    buf_append(begin_row(page, 0), value.bytes, value.size);
}

void page_put_lease(struct page *page, const struct lease_name *name, struct slice value) {
    struct buf *out = begin_row(page, LEASE_ROW_FIELDS);
    fields_put_digest(out, &name->space);
    cbor_put_uint(out, name->lease);
    buf_append(out, value.bytes, value.size);
}

void page_put_txn(struct page *page, const struct txn_row *row) {
    schema_encode(&txn_row_schema, row, begin_row(page, 0));
}

void page_put_fence(struct page *page, const struct fence_entry *entry) {
    schema_encode(&fence_entry_schema, entry, begin_row(page, 0));
}

void page_put_feed_state(struct page *page, const struct feed_state *state) {
    schema_encode(&feed_state_schema, state, begin_row(page, 0));
}

/* ---- reading ---- */

int page_open(const uint8_t *bytes, size_t size, struct page_reader *out) {
    struct cbor_reader reader;
    cbor_reader_init(&reader, bytes, size);
    uint64_t fields = cbor_get_array(&reader, PAGE_HEAD_FIELDS + PAGE_ROWS_MAX);
    int rc = field_get_status(&reader);
    bool more = cbor_get_bool(&reader);
    uint64_t count = cbor_get_uint(&reader, PAGE_ROWS_MAX);
    cbor_require(&reader, fields == PAGE_HEAD_FIELDS + count);
    if (reader.error) {
        return reader.error;
    }
    *out = (struct page_reader){
        .bytes = bytes, .size = size, .offset = reader.offset, .left = count, .more = more, .status = rc};
    return rc;
}

static int row_begin(const struct page_reader *page, struct cbor_reader *reader) {
    CHECK(page->offset <= page->size);
    if (page->left == 0) {
        if (page->offset == page->size) {
            return ERR_NOT_FOUND;
        }
        return ERR_PROTOCOL;
    }
    cbor_reader_init(reader, page->bytes, page->size);
    reader->offset = page->offset;
    return 0;
}

/* Moves past the row just read. After an error the reader stays where it is and fails again. */
static int row_end(struct page_reader *page, const struct cbor_reader *reader) {
    if (reader->error == 0) {
        CHECK(page->left > 0);
        page->offset = reader->offset;
        page->left--;
    }
    return reader->error;
}

static int row_next(struct page_reader *page, const struct schema *schema, void *out) {
    struct rows_reader rows = {schema, page->bytes, page->size, page->offset, page->left};
    int rc = rows_next(&rows, out);
    page->offset = rows.offset;
    page->left = rows.left;
    return rc;
}

int page_list_next(struct page_reader *page, struct list_entry *out) {
    return row_next(page, &list_schema, out);
}

int page_entry_next(struct page_reader *page, struct list_entry *out) {
    struct cbor_reader reader;
    struct list_entry entry = {0};
    TRY(row_begin(page, &reader));
    uint64_t fields = cbor_get_array(&reader, UINT8_MAX);
    entry.kind = (enum entry_kind)cbor_get_uint(&reader, ENTRY_RESUME);
    const char *key = (const char *)cbor_get_bytes(&reader, NAME_KEY_MAX, &entry.key_size);
    const bool has_content = entry.kind == ENTRY_CURRENT && fields == CONTENT_ENTRY_FIELDS;
    cbor_require(&reader, has_content || fields == entry_fields(entry.kind));
    cbor_require(&reader, key_bytes_valid((struct key_bytes){key, entry.key_size}));
    cbor_require(&reader, (entry.kind == ENTRY_RESUME) == (page->more && page->left == 1));
    cbor_require(&reader, entry.kind == ENTRY_RESUME || entry.key_size > 0);
    if (entry.key_size > 0) {
        memcpy(entry.key, key, entry.key_size);
    }

    if (entry.kind != ENTRY_FOLDER) {
        fields_get_version(&reader, &entry.version);
        entry.part = (uint32_t)cbor_get_uint(&reader, UPLOAD_PARTS_MAX);
    }
    if (entry.kind < ENTRY_FOLDER) {
        entry.size = cbor_get_uint(&reader, UINT64_MAX);
        entry.modified_ms = cbor_get_uint(&reader, UINT64_MAX);
        fields_get_digest(&reader, &entry.digest);
        fields_get_attributes(&reader, &entry.attributes);
        schema_get_array(&system_schema, &reader, &entry.attributes.system);
    }
    if (has_content) {
        size_t size = 0;
        entry.content = cbor_get_bytes(&reader, LISTING_CONTENT_MAX, &size);
        cbor_require(&reader, size == entry.size);
    }
    TRY(row_end(page, &reader));
    *out = entry;
    return 0;
}

int page_ref_next(struct page_reader *page, struct ref_row *out) {
    struct cbor_reader reader;
    struct ref_row row;
    TRY(row_begin(page, &reader));
    uint64_t fields = cbor_get_array(&reader, REF_FIELDS + 1);
    cbor_require(&reader, fields >= REF_FIELDS);
    fields_get_digest(&reader, &row.digest);
    fields_get_version(&reader, &row.version);
    row.size = field_get_u32(&reader);
    row.pending = cbor_get_bool(&reader);
    row.stamp_ms = cbor_get_uint(&reader, UINT64_MAX);
    fields_get_any_name(&reader, &row.name);
    row.coded = fields > REF_FIELDS;
    row.k = 0;
    if (row.coded) {
        row.k = (uint8_t)cbor_get_uint(&reader, SHARD_K_MAX);
    }
    TRY(row_end(page, &reader));
    *out = row;
    return 0;
}

int page_outbox_next(struct page_reader *page, struct chunk_ref *space, struct outbox_row *out) {
    struct cbor_reader reader;
    struct outbox_row row = {.chunks = space};
    TRY(row_begin(page, &reader));
    uint64_t fields = cbor_get_array(&reader, OUTBOX_FIELDS + 1);
    row.position = cbor_get_uint(&reader, UINT64_MAX);
    fields_get_version(&reader, &row.version);
    outbox_value_read(&reader, space, &row.name, &row.chunk_count);
    if (fields > OUTBOX_FIELDS) {
        row.pinned_until_ms = cbor_get_uint(&reader, UINT64_MAX);
    }
    cbor_require(&reader, fields == outbox_fields(row.pinned_until_ms));
    TRY(row_end(page, &reader));
    *out = row;
    return 0;
}

int page_root_settings(struct page_reader *page, struct swarm_settings *out, uint64_t *ret_epoch) {
    struct root_value root;
    TRY(row_next(page, &settings_schema, &root));
    *out = root.settings;
    *ret_epoch = root.epoch;
    return 0;
}

int page_member_next(struct page_reader *page, struct member *out) {
    struct cbor_reader reader;
    struct member row = {0};
    size_t size = 0;
    TRY(row_begin(page, &reader));
    const uint8_t *bytes = cbor_get_bytes(&reader, MEMBER_ROW_MAX, &size);
    cbor_require(&reader, !reader.error && member_row_decode(bytes, size, &row) == 0);
    cbor_require(&reader, !reader.error && row.node != 0);
    TRY(row_end(page, &reader));
    *out = row;
    return 0;
}

int page_number_next(struct page_reader *page, uint64_t *ret_number) {
    struct cbor_reader reader;
    TRY(row_begin(page, &reader));
    *ret_number = cbor_get_uint(&reader, UINT64_MAX);
    return row_end(page, &reader);
}

int page_access_next(struct page_reader *page, struct access_record *out) {
    return row_next(page, &access_record_schema, out);
}

int page_ticket_next(struct page_reader *page, struct ticket_row *out) {
    struct cbor_reader reader;
    struct ticket_row row;
    TRY(row_begin(page, &reader));
    cbor_expect_array(&reader, TICKET_ROW_FIELDS);
    cbor_get_fixed(&reader, row.id, sizeof(row.id));
    ticket_value_read(&reader, &row.value);
    TRY(row_end(page, &reader));
    *out = row;
    return 0;
}

int page_old_version_next(struct page_reader *page, struct old_version_row *out) {
    return row_next(page, &old_versions_schema, out);
}

int page_bucket_next(struct page_reader *page, struct bucket_row *out) {
    struct cbor_reader reader;
    struct name name = {0};
    struct bucket_value value = {0};
    TRY(row_begin(page, &reader));
    const uint64_t items = cbor_get_array(&reader, BUCKET_ROW_FIELDS + 2);
    cbor_require(&reader, items >= BUCKET_ROW_FIELDS);
    fields_get_bucket(&reader, &name);
    bucket_value_read(&reader, &value);
    const bool is_fs = items > BUCKET_ROW_FIELDS;
    if (is_fs) {
        cbor_require(&reader, cbor_get_uint(&reader, LAYOUT_FS) == LAYOUT_FS);
    }
    const bool has_snapshots = items > BUCKET_ROW_FIELDS + 1;
    if (has_snapshots) {
        cbor_require(&reader, cbor_get_bool(&reader));
    }
    TRY(row_end(page, &reader));

    *out = (struct bucket_row){.bucket_size = name.bucket_size,
                               .partition = value.partition,
                               .settings = value.settings,
                               .count = value.count,
                               .record = value.record,
                               .storage = value.storage,
                               .kind = value.kind,
                               .has_snapshots = has_snapshots};
    out->kind.layout = is_fs ? LAYOUT_FS : LAYOUT_FLAT;
    memcpy(out->bucket, name.bucket, sizeof(out->bucket));
    return 0;
}

int page_space_next(struct page_reader *page, struct space_entry *out) {
    struct space_head head;
    TRY(row_next(page, &space_head_schema, &head));
    *out = (struct space_entry){.name_size = head.name.size, .state = head.state};
    memcpy(out->name, head.name.bytes, head.name.size);
    return 0;
}

int page_lease_next(struct page_reader *page, struct lease_entry *out) {
    struct lease_row row;
    TRY(row_next(page, &lease_schema, &row));
    *out = (struct lease_entry){row.name, row.value.lasts_ms, row.value.doubted_ms};
    return 0;
}

int page_txn_next(struct page_reader *page, struct txn_row *out) {
    return row_next(page, &txn_row_schema, out);
}

int page_fence_next(struct page_reader *page, struct fence_entry *out) {
    return row_next(page, &fence_entry_schema, out);
}

int page_feed_state(struct page_reader *page, struct feed_state *out) {
    return row_next(page, &feed_state_schema, out);
}

int page_feed_next(struct page_reader *page, struct feed_change *out) {
    return row_next(page, &feed_change_schema, out);
}
