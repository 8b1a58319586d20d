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
#define OUTBOX_FIELDS 3
#define MEMBER_ROW_MAX 512
#define TICKET_ROW_FIELDS 2
#define OLD_VERSIONS_ROW_FIELDS (FIELDS_NAME + 1)
#define BUCKET_ROW_FIELDS 2
#define LEASE_ROW_FIELDS 3

/* The longest page is the member table. */
#define PAGE_LIMIT (PAGE_ROWS_MAX * MEMBER_ROW_MAX)

/* ---- schemas of rows ---- */

static void put_key(const void *value, struct buf *out) {
    const struct list_entry *e = value;
    cbor_put_text(out, e->key, e->key_size);
}

static void get_key(struct cbor_reader *r, void *value) {
    struct list_entry *e = value;
    fields_get_key(r, e->key, &e->key_size);
    cbor_require(r, e->key_size > 0);
}

static const struct field_codec key_codec = {"key", 1, put_key, get_key};
static const struct field list_fields[] = {F_WHOLE(key_codec),
                                           F_FIXED(struct list_entry, version),
                                           F_UINT(struct list_entry, size),
                                           F_UINT(struct list_entry, modified_ms),
                                           F_FIXED(struct list_entry, digest),
                                           F_STRUCT(struct list_entry, attributes, attributes_schema),
                                           F_UINT(struct list_entry, ended_ms),
                                           F_STRUCT(struct list_entry, attributes.system, system_schema)};
static const struct schema list_schema = {SCHEMA(struct list_entry, list_fields), .later = 2};

static const struct field old_versions_fields[] = {F_OWN(struct old_version_row, name, field_any_name),
                                                   F_BOOL(struct old_version_row, over)};
static const struct schema old_versions_schema = {SCHEMA(struct old_version_row, old_versions_fields)};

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

void page_init(struct page *p, uint64_t count_max, size_t bytes_max) {
    CHECK(count_max > 0 && count_max <= PAGE_ROWS_MAX);
    *p = (struct page){.count_max = count_max, .bytes_max = bytes_max};
    buf_init(&p->rows, PAGE_LIMIT);
}

void page_release(struct page *p) {
    buf_release(&p->rows);
}

bool page_has_space(struct page *p) {
    CHECK(p->count <= p->count_max);
    if (p->count == p->count_max || p->rows.size >= p->bytes_max) {
        p->more = true;
    }
    return !p->more;
}

bool page_is_nearly_full(const struct page *p) {
    CHECK(p->count_max > 1);
    return p->count + 1 >= p->count_max || p->rows.size >= p->bytes_max;
}

int page_finish(struct page *p, int status, struct buf *out) {
    CHECK(err_known(status));
    if (p->rows.error) {
        return p->rows.error;
    }
    cbor_put_array(out, PAGE_HEAD_FIELDS + p->count);
    cbor_put_int(out, status);
    cbor_put_bool(out, p->more);
    cbor_put_uint(out, p->count);
    buf_append(out, p->rows.bytes, p->rows.size);
    return out->error;
}

static struct buf *begin_row(struct page *p, uint64_t fields) {
    CHECK(!p->more);
    CHECK(p->count < p->count_max);
    p->count++;
    if (fields > 0) {
        cbor_put_array(&p->rows, fields);
    }
    return &p->rows;
}

void page_put_list(struct page *p, const struct list_entry *e) {
    schema_encode(&list_schema, e, begin_row(p, 0));
}

static uint64_t entry_fields(enum entry_kind kind) {
    return kind == ENTRY_FOLDER ? 2 : kind == ENTRY_RESUME ? 4 : 9;
}

void page_put_entry(struct page *p, const struct list_entry *e) {
    struct buf *b = begin_row(p, entry_fields(e->kind));
    cbor_put_uint(b, e->kind);
    cbor_put_bytes(b, e->key, e->key_size);
    if (e->kind != ENTRY_FOLDER) {
        fields_put_version(b, &e->version);
        cbor_put_uint(b, e->part);
    }
    if (e->kind < ENTRY_FOLDER) {
        cbor_put_uint(b, e->size);
        cbor_put_uint(b, e->modified_ms);
        fields_put_digest(b, &e->digest);
        fields_put_attributes(b, &e->attributes);
        schema_encode(&system_schema, &e->attributes.system, b);
    }
}

void page_put_upload(struct page *p, const struct old_version_row *row) {
    schema_encode(&old_versions_schema, row, begin_row(p, 0));
}

void page_put_ref(struct page *p, const struct digest *d, const struct version *v, const struct ref_value *value,
                  uint8_t k) {
    struct buf *b = begin_row(p, REF_FIELDS + (value->coded_index > 0));
    fields_put_digest(b, d);
    fields_put_version(b, v);
    cbor_put_uint(b, value->size);
    cbor_put_bool(b, value->pending);
    cbor_put_uint(b, value->stamp_ms);
    fields_put_name(b, &value->name);
    if (value->coded_index > 0) {
        cbor_put_uint(b, k);
    }
}

void page_put_outbox(struct page *p, uint64_t position, const struct version *v, struct slice value,
                     uint64_t pinned_until_ms) {
    struct buf *b = begin_row(p, OUTBOX_FIELDS + (pinned_until_ms > 0));
    CHECK(value.size > 0);
    cbor_put_uint(b, position);
    fields_put_version(b, v);
    buf_append(b, value.bytes, value.size);
    if (pinned_until_ms > 0) {
        cbor_put_uint(b, pinned_until_ms);
    }
}

void page_put_settings(struct page *p, const struct root_value *root) {
    CHECK(p->count == 0);
    schema_encode(&settings_schema, root, begin_row(p, 0));
}

void page_put_member(struct page *p, struct slice value) {
    cbor_put_bytes(begin_row(p, 0), value.bytes, value.size);
}

void page_put_number(struct page *p, uint64_t number) {
    cbor_put_uint(begin_row(p, 0), number);
}

void page_put_encoded(struct page *p, struct slice value) {
    buf_append(begin_row(p, 0), value.bytes, value.size);
}

void page_put_ticket(struct page *p, const uint8_t id[TICKET_ID_SIZE], struct slice value) {
    struct buf *b = begin_row(p, TICKET_ROW_FIELDS);
    cbor_put_bytes(b, id, TICKET_ID_SIZE);
    buf_append(b, value.bytes, value.size);
}

void page_put_old_version(struct page *p, struct slice bucket, const struct name_head *head, bool over) {
    struct buf *b = begin_row(p, OLD_VERSIONS_ROW_FIELDS);
    cbor_put_text(b, (const char *)bucket.bytes, bucket.size);
    cbor_put_text(b, head->key, head->key_size);
    cbor_put_bool(b, over);
}

void page_put_bucket(struct page *p, struct slice bucket, struct slice value) {
    struct buf *b = begin_row(p, BUCKET_ROW_FIELDS);
    cbor_put_text(b, (const char *)bucket.bytes, bucket.size);
    buf_append(b, value.bytes, value.size);
}

void page_put_fs_bucket(struct page *p, struct slice bucket, struct slice value) {
    struct buf *b = begin_row(p, BUCKET_ROW_FIELDS + 1);
    cbor_put_text(b, (const char *)bucket.bytes, bucket.size);
    buf_append(b, value.bytes, value.size);
    cbor_put_uint(b, LAYOUT_FS);
}

void page_put_space(struct page *p, struct slice value) {
    buf_append(begin_row(p, 0), value.bytes, value.size);
}

void page_put_lease(struct page *p, const struct lease_name *name, struct slice value) {
    struct buf *b = begin_row(p, LEASE_ROW_FIELDS);
    fields_put_digest(b, &name->space);
    cbor_put_uint(b, name->lease);
    buf_append(b, value.bytes, value.size);
}

void page_put_txn(struct page *p, const struct txn_row *row) {
    schema_encode(&txn_row_schema, row, begin_row(p, 0));
}

void page_put_fence(struct page *p, const struct fence_entry *e) {
    schema_encode(&fence_entry_schema, e, begin_row(p, 0));
}

void page_put_feed_state(struct page *p, const struct feed_state *state) {
    schema_encode(&feed_state_schema, state, begin_row(p, 0));
}

struct fs_due_row {
    struct name name;
    bool due;
};
static const struct field fs_due_fields[] = {F_OWN(struct fs_due_row, name, field_name),
                                             F_BOOL(struct fs_due_row, due)};
static const struct schema fs_due_schema = {SCHEMA(struct fs_due_row, fs_due_fields)};

void page_put_fs_due(struct page *p, const struct name *name, bool due) {
    schema_encode(&fs_due_schema, &(const struct fs_due_row){*name, due}, begin_row(p, 0));
}

/* ---- reading ---- */

int page_open(const uint8_t *bytes, size_t size, struct page_reader *out) {
    struct cbor_reader r;
    cbor_reader_init(&r, bytes, size);
    uint64_t fields = cbor_get_array(&r, PAGE_HEAD_FIELDS + PAGE_ROWS_MAX);
    int rc = field_get_status(&r);
    bool more = cbor_get_bool(&r);
    uint64_t count = cbor_get_uint(&r, PAGE_ROWS_MAX);
    cbor_require(&r, fields == PAGE_HEAD_FIELDS + count);
    if (r.error) {
        return r.error;
    }
    *out = (struct page_reader){
        .bytes = bytes, .size = size, .offset = r.offset, .left = count, .more = more, .status = rc};
    return rc;
}

static int row_begin(const struct page_reader *p, struct cbor_reader *r) {
    CHECK(p->offset <= p->size);
    if (p->left == 0) {
        return p->offset == p->size ? ERR_NOT_FOUND : ERR_PROTOCOL;
    }
    cbor_reader_init(r, p->bytes, p->size);
    r->offset = p->offset;
    return 0;
}

/* Moves past the row just read. After an error the reader stays where it is and fails again. */
static int row_end(struct page_reader *p, const struct cbor_reader *r) {
    if (r->error == 0) {
        CHECK(p->left > 0);
        p->offset = r->offset;
        p->left--;
    }
    return r->error;
}

static int row_next(struct page_reader *p, const struct schema *s, void *out) {
    struct rows_reader rows = {s, p->bytes, p->size, p->offset, p->left};
    int rc = rows_next(&rows, out);
    p->offset = rows.offset;
    p->left = rows.left;
    return rc;
}

int page_list_next(struct page_reader *p, struct list_entry *out) {
    return row_next(p, &list_schema, out);
}

int page_entry_next(struct page_reader *p, struct list_entry *out) {
    struct cbor_reader r;
    struct list_entry e = {0};
    int rc = row_begin(p, &r);
    if (rc != 0) {
        return rc;
    }
    uint64_t fields = cbor_get_array(&r, UINT8_MAX);
    e.kind = (enum entry_kind)cbor_get_uint(&r, ENTRY_RESUME);
    const char *key = (const char *)cbor_get_bytes(&r, NAME_KEY_MAX, &e.key_size);
    cbor_require(&r, fields == entry_fields(e.kind) && key_bytes_valid((struct key_bytes){key, e.key_size}));
    cbor_require(&r, (e.kind == ENTRY_RESUME) == (p->more && p->left == 1));
    cbor_require(&r, e.kind == ENTRY_RESUME || e.key_size > 0);
    if (e.key_size > 0) {
        memcpy(e.key, key, e.key_size);
    }
    if (e.kind != ENTRY_FOLDER) {
        fields_get_version(&r, &e.version);
        e.part = (uint32_t)cbor_get_uint(&r, UPLOAD_PARTS_MAX);
    }
    if (e.kind < ENTRY_FOLDER) {
        e.size = cbor_get_uint(&r, UINT64_MAX);
        e.modified_ms = cbor_get_uint(&r, UINT64_MAX);
        fields_get_digest(&r, &e.digest);
        fields_get_attributes(&r, &e.attributes);
        schema_get_array(&system_schema, &r, &e.attributes.system);
    }
    rc = row_end(p, &r);
    if (rc == 0) {
        *out = e;
    }
    return rc;
}

int page_ref_next(struct page_reader *p, struct ref_row *out) {
    struct cbor_reader r;
    struct ref_row row;
    int rc = row_begin(p, &r);
    if (rc != 0) {
        return rc;
    }
    uint64_t fields = cbor_get_array(&r, REF_FIELDS + 1);
    cbor_require(&r, fields >= REF_FIELDS);
    fields_get_digest(&r, &row.digest);
    fields_get_version(&r, &row.version);
    row.size = field_get_u32(&r);
    row.pending = cbor_get_bool(&r);
    row.stamp_ms = cbor_get_uint(&r, UINT64_MAX);
    fields_get_any_name(&r, &row.name);
    row.coded = fields > REF_FIELDS;
    row.k = row.coded ? (uint8_t)cbor_get_uint(&r, SHARD_K_MAX) : 0;
    rc = row_end(p, &r);
    if (rc == 0) {
        *out = row;
    }
    return rc;
}

int page_outbox_next(struct page_reader *p, struct chunk_ref *space, struct outbox_row *out) {
    struct cbor_reader r;
    struct outbox_row row = {.chunks = space};
    int rc = row_begin(p, &r);
    if (rc != 0) {
        return rc;
    }
    uint64_t fields = cbor_get_array(&r, OUTBOX_FIELDS + 1);
    row.position = cbor_get_uint(&r, UINT64_MAX);
    fields_get_version(&r, &row.version);
    outbox_value_read(&r, space, &row.name, &row.chunk_count);
    row.pinned_until_ms = fields > OUTBOX_FIELDS ? cbor_get_uint(&r, UINT64_MAX) : 0;
    cbor_require(&r, fields == OUTBOX_FIELDS + (row.pinned_until_ms > 0));
    rc = row_end(p, &r);
    if (rc == 0) {
        *out = row;
    }
    return rc;
}

int page_root_settings(struct page_reader *p, struct swarm_settings *out, uint64_t *ret_epoch) {
    struct root_value root;
    int rc = row_next(p, &settings_schema, &root);
    if (rc == 0) {
        *out = root.settings;
        *ret_epoch = root.epoch;
    }
    return rc;
}

int page_member_next(struct page_reader *p, struct member *out) {
    struct cbor_reader r;
    struct member row = {0};
    size_t size = 0;
    int rc = row_begin(p, &r);
    if (rc != 0) {
        return rc;
    }
    const uint8_t *bytes = cbor_get_bytes(&r, MEMBER_ROW_MAX, &size);
    cbor_require(&r, !r.error && member_row_decode(bytes, size, &row) == 0);
    cbor_require(&r, !r.error && row.node != 0);
    rc = row_end(p, &r);
    if (rc == 0) {
        *out = row;
    }
    return rc;
}

int page_number_next(struct page_reader *p, uint64_t *ret_number) {
    struct cbor_reader r;
    int rc = row_begin(p, &r);
    if (rc != 0) {
        return rc;
    }
    *ret_number = cbor_get_uint(&r, UINT64_MAX);
    return row_end(p, &r);
}

int page_access_next(struct page_reader *p, struct access_record *out) {
    return row_next(p, &access_record_schema, out);
}

int page_ticket_next(struct page_reader *p, struct ticket_row *out) {
    struct cbor_reader r;
    struct ticket_row row;
    int rc = row_begin(p, &r);
    if (rc != 0) {
        return rc;
    }
    cbor_expect_array(&r, TICKET_ROW_FIELDS);
    cbor_get_fixed(&r, row.id, sizeof(row.id));
    ticket_value_read(&r, &row.value);
    rc = row_end(p, &r);
    if (rc == 0) {
        *out = row;
    }
    return rc;
}

int page_old_version_next(struct page_reader *p, struct old_version_row *out) {
    return row_next(p, &old_versions_schema, out);
}

int page_bucket_next(struct page_reader *p, struct bucket_row *out) {
    struct cbor_reader r;
    struct name name = {0};
    struct bucket_value value = {0};
    int rc = row_begin(p, &r);
    if (rc != 0) {
        return rc;
    }
    const uint64_t items = cbor_get_array(&r, BUCKET_ROW_FIELDS + 1);
    cbor_require(&r, items >= BUCKET_ROW_FIELDS);
    fields_get_bucket(&r, &name);
    bucket_value_read(&r, &value);
    const bool is_fs = items > BUCKET_ROW_FIELDS;
    cbor_require(&r, !is_fs || cbor_get_uint(&r, LAYOUT_FS) == LAYOUT_FS);
    rc = row_end(p, &r);
    if (rc == 0) {
        *out = (struct bucket_row){.bucket_size = name.bucket_size,
                                   .partition = value.partition,
                                   .settings = value.settings,
                                   .count = value.count,
                                   .record = value.record,
                                   .storage = value.storage,
                                   .kind = value.kind};
        out->kind.layout = is_fs ? LAYOUT_FS : LAYOUT_FLAT;
        memcpy(out->bucket, name.bucket, sizeof(out->bucket));
    }
    return rc;
}

int page_space_next(struct page_reader *p, struct space_entry *out) {
    struct cbor_reader r;
    struct space_entry e = {0};
    int rc = row_begin(p, &r);
    if (rc != 0) {
        return rc;
    }
    uint64_t least = 1 + schema_items(&space_state_schema), items = cbor_get_array(&r, least + 1);
    cbor_require(&r, items >= least);
    const char *name = cbor_get_text(&r, SPACE_NAME_MAX, &e.name_size);
    schema_get(&space_state_schema, &r, &e.state);
    e.state.late_ends = items > least ? cbor_get_uint(&r, UINT64_MAX) : 0;
    rc = row_end(p, &r);
    if (rc == 0) {
        memcpy(e.name, name, e.name_size);
        *out = e;
    }
    return rc;
}

int page_lease_next(struct page_reader *p, struct lease_entry *out) {
    struct lease_row row;
    int rc = row_next(p, &lease_schema, &row);
    if (rc == 0) {
        *out = (struct lease_entry){row.name, row.value.lasts_ms, row.value.doubted_ms};
    }
    return rc;
}

int page_txn_next(struct page_reader *p, struct txn_row *out) {
    return row_next(p, &txn_row_schema, out);
}

int page_fence_next(struct page_reader *p, struct fence_entry *out) {
    return row_next(p, &fence_entry_schema, out);
}

int page_feed_state(struct page_reader *p, struct feed_state *out) {
    return row_next(p, &feed_state_schema, out);
}

int page_feed_next(struct page_reader *p, struct feed_change *out) {
    return row_next(p, &feed_change_schema, out);
}

int page_fs_due_next(struct page_reader *p, struct name *ret_name, bool *ret_due) {
    struct fs_due_row row;
    int rc = row_next(p, &fs_due_schema, &row);
    if (rc == 0) {
        *ret_name = row.name;
        *ret_due = row.due;
    }
    return rc;
}
