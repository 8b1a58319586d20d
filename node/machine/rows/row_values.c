/* Encodes and decodes the values of the state machine's rows; see rows_internal.h. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/rows/rows_internal.h"
#include "node/wire/peer.h"

#define NAME_ROW_FIELDS (5 + FIELDS_CONTENT) /* The attributes, the system part and a flag may precede the content. */
#define NAME_ATTRIBUTES_FIELDS (NAME_ROW_FIELDS + 1)
#define NAME_SYSTEM_FIELDS (NAME_ROW_FIELDS + 2)
#define NAME_HISTORY_FIELDS (NAME_ROW_FIELDS + 3) /* from protocol 16 on */
#define OUTBOX_FIELDS (FIELDS_NAME + 1)
#define BUCKET_FIELDS 6
#define BUCKET_RECORD_FIELDS 9 /* Later fields are omitted while they are blank. */
#define BUCKET_STORAGE_FIELDS 10
#define BUCKET_KEY_FIELDS 11
#define BUCKET_SSE_FIELDS 12
#define TICKET_FIELDS 6
#define TICKET_CREATOR_FIELDS 7
#define TICKET_GRANT_FIELDS 8

static struct cbor_reader reader_of(struct slice value) {
    struct cbor_reader reader;
    cbor_reader_init(&reader, value.bytes, value.size);
    return reader;
}

/* Leaves `out` unchanged on failure. */
static int decode(const struct schema *schema, struct slice value, void *out) {
    union {
        struct ref_value ref;
        struct client_value client;
        struct root_value root;
    } decoded;
    CHECK(schema->size <= sizeof(decoded));
    memset(&decoded, 0, schema->size);
    TRY(schema_decode(schema, value.bytes, value.size, &decoded));
    memcpy(out, &decoded, schema->size);
    return 0;
}

/* ---- NAMES ---- */

static unsigned name_fields(const struct name_head *head) {
    if (head->is_history) {
        return NAME_HISTORY_FIELDS;
    }
    if (!system_is_blank(&head->attributes.system)) {
        return NAME_SYSTEM_FIELDS;
    }
    if (attributes_are_known(&head->attributes)) {
        return NAME_ATTRIBUTES_FIELDS;
    }
    return NAME_ROW_FIELDS;
}

static void put_head(const struct name_head *head, struct buf *out) {
    const unsigned fields = name_fields(head);
    CHECK(head->key_size > 0 && head->key_size <= NAME_KEY_MAX);
    cbor_put_array(out, fields);
    cbor_put_text(out, head->key, head->key_size);
    fields_put_version(out, &head->version);
    cbor_put_uint(out, head->size);
    cbor_put_uint(out, head->modified_ms);
    fields_put_digest(out, &head->digest);
    if (fields >= NAME_ATTRIBUTES_FIELDS) {
        fields_put_attributes(out, &head->attributes);
    }
    if (fields >= NAME_SYSTEM_FIELDS) {
        schema_encode(&system_schema, &head->attributes.system, out);
    }
    if (fields >= NAME_HISTORY_FIELDS) {
        cbor_put_bool(out, true);
    }
}

/* Reads up to the content. */
static void get_head(struct cbor_reader *reader, struct name_head *out) {
    uint64_t fields = cbor_get_array(reader, NAME_HISTORY_FIELDS);
    cbor_require(reader, fields >= NAME_ROW_FIELDS);
    *out = (struct name_head){0};
    out->key = cbor_get_text(reader, NAME_KEY_MAX, &out->key_size);
    cbor_require(reader, out->key_size > 0);
    fields_get_version(reader, &out->version);
    out->size = cbor_get_uint(reader, UINT64_MAX);
    out->modified_ms = cbor_get_uint(reader, UINT64_MAX);
    fields_get_digest(reader, &out->digest);
    if (fields > NAME_ROW_FIELDS) {
        fields_get_attributes(reader, &out->attributes);
    }
    if (fields == NAME_SYSTEM_FIELDS) {
        fields_get_system(reader, &out->attributes.system);
    }
    if (fields == NAME_HISTORY_FIELDS) {
        schema_get_array(&system_schema, reader, &out->attributes.system); /* It may be blank here. */
        out->is_history = cbor_get_bool(reader);
        cbor_require(reader, out->is_history);
    }
    cbor_require(reader, fields != NAME_ATTRIBUTES_FIELDS || attributes_are_known(&out->attributes));
}

void name_row_encode(const struct name_row *row, struct buf *out) {
    const struct name_head head = {.key = row->key,
                                   .key_size = row->key_size,
                                   .version = row->version,
                                   .size = row->size,
                                   .modified_ms = row->modified_ms,
                                   .digest = row->digest,
                                   .attributes = row->attributes,
                                   .is_history = row->is_history};
    const struct content content = {
        .is_inline = row->is_inline,
        .bytes = row->bytes,
        .chunk_count = row->chunk_count,
        .chunks = row->chunks,
    };
    put_head(&head, out);
    fields_put_content(out, &content, row->size);
}

int name_row_decode(const uint8_t *bytes, size_t size, struct chunk_ref *space, struct name_row *out) {
    struct name_head head;
    struct content content;
    struct cbor_reader reader;
    CHECK(space);

    cbor_reader_init(&reader, bytes, size);
    get_head(&reader, &head);
    fields_get_content(&reader, head.size, space, &content);
    TRY(cbor_finish(&reader));
    *out = (struct name_row){.key_size = head.key_size,
                             .version = head.version,
                             .size = head.size,
                             .modified_ms = head.modified_ms,
                             .digest = head.digest,
                             .is_inline = content.is_inline,
                             .bytes = content.bytes,
                             .chunk_count = content.chunk_count,
                             .chunks = content.chunks,
                             .attributes = head.attributes,
                             .is_history = head.is_history};
    memcpy(out->key, head.key, head.key_size);
    return 0;
}

void name_head_encode(const struct name_head *head, struct buf *out) {
    put_head(head, out);
    buf_append(out, head->content.bytes, head->content.size);
}

int name_head_decode(struct slice value, struct name_head *out) {
    struct name_head head;
    struct cbor_reader reader = reader_of(value);
    get_head(&reader, &head);
    size_t content_at = reader.offset;
    head.is_inline = cbor_get_bool(&reader);
    cbor_require(&reader, reader.offset < reader.size);
    if (reader.error) {
        return reader.error;
    }
    head.content = (struct slice){value.bytes + content_at, value.size - content_at};
    if (!head.is_inline) {
        head.chunks = (struct slice){value.bytes + reader.offset, value.size - reader.offset};
    }
    *out = head;
    return 0;
}

/* ---- REFS ---- */

static const struct field ref_fields[] = {
    F_UINT(struct ref_value, size), F_BOOL(struct ref_value, pending), F_UINT(struct ref_value, stamp_ms),
    F_OWN(struct ref_value, name, field_any_name), F_UINT(struct ref_value, coded_index)};
static const struct schema ref_schema = {SCHEMA(struct ref_value, ref_fields), .later = 1};

void ref_value_encode(const struct ref_value *ref, struct buf *out) {
    schema_encode(&ref_schema, ref, out);
}

int ref_value_decode(struct slice value, struct ref_value *out) {
    return decode(&ref_schema, value, out);
}

/* ---- OUTBOX, ABORTED ---- */

void outbox_value_encode(const struct name *name, struct slice chunks, struct buf *out) {
    CHECK(chunks.size > 0);
    cbor_put_array(out, OUTBOX_FIELDS);
    fields_put_name(out, name);
    buf_append(out, chunks.bytes, chunks.size);
}

void outbox_value_read(struct cbor_reader *reader, struct chunk_ref *space, struct name *ret_name,
                       uint32_t *ret_count) {
    CHECK(space);
    cbor_expect_array(reader, OUTBOX_FIELDS);
    fields_get_any_name(reader, ret_name);
    *ret_count = fields_get_chunks(reader, FIELDS_ANY_SIZE, space);
    cbor_require(reader, *ret_count > 0);
}

int outbox_value_decode(struct slice value, struct chunk_ref *space, struct name *ret_name, uint32_t *ret_count) {
    struct name name;
    uint32_t count = 0;
    struct cbor_reader reader = reader_of(value);
    outbox_value_read(&reader, space, &name, &count);
    TRY(cbor_finish(&reader));
    *ret_name = name;
    *ret_count = count;
    return 0;
}

void stamp_value_encode(uint64_t stamp_ms, struct buf *out) {
    cbor_put_uint(out, stamp_ms);
}

int stamp_value_decode(struct slice value, uint64_t *ret_stamp_ms) {
    struct cbor_reader reader = reader_of(value);
    uint64_t stamp_ms = cbor_get_uint(&reader, UINT64_MAX);
    TRY(cbor_finish(&reader));
    *ret_stamp_ms = stamp_ms;
    return 0;
}

/* An aborted version is a bare stamp, and a kept one is a stamp in an array. */
void version_value_encode(const struct version_value *value, struct buf *out) {
    if (value->kept) {
        cbor_put_array(out, 1);
    }
    cbor_put_uint(out, value->stamp_ms);
}

int version_value_decode(struct slice value, struct version_value *out) {
    struct cbor_reader reader = reader_of(value);
    if (stamp_value_decode(value, &out->stamp_ms) == 0) {
        out->kept = false;
        return 0;
    }
    cbor_expect_array(&reader, 1);
    out->kept = true;
    out->stamp_ms = cbor_get_uint(&reader, UINT64_MAX);
    return cbor_finish(&reader);
}

static const struct field retained_fields[] = {F_RANGE(struct retained_value, ended, 1, OLD_VERSIONS_ENDED_MAX),
                                               F_FIXED(struct retained_value, version.bytes)};
const struct schema retained_value_schema = {SCHEMA(struct retained_value, retained_fields)};

/* ---- BUCKETS ---- */

static unsigned bucket_fields(const struct bucket_value *bucket) {
    if (bucket->kind.sse != BUCKET_SSE_OFF) {
        return BUCKET_SSE_FIELDS;
    }
    if (bucket_key_id_is_set(bucket->kind.key_id)) {
        return BUCKET_KEY_FIELDS;
    }
    if (bucket->storage.changed_ms != 0) {
        return BUCKET_STORAGE_FIELDS;
    }
    if (bucket->record.created_ms != 0 || bucket->count.retained != 0) {
        return BUCKET_RECORD_FIELDS;
    }
    return BUCKET_FIELDS;
}

void bucket_value_encode(const struct bucket_value *bucket, struct buf *out) {
    const unsigned fields = bucket_fields(bucket);
    cbor_put_array(out, fields);
    cbor_put_uint(out, bucket->partition);
    schema_encode(&bucket_settings_schema, &bucket->settings, out);
    cbor_put_uint(out, bucket->count.names);
    cbor_put_uint(out, bucket->count.bytes);
    cbor_put_uint(out, bucket->count.old_versions);
    cbor_put_uint(out, bucket->count.old_bytes);
    if (fields >= BUCKET_RECORD_FIELDS) {
        cbor_put_uint(out, bucket->count.retained);
        cbor_put_uint(out, bucket->count.retained_bytes);
        schema_encode(&bucket_record_schema, &bucket->record, out);
    }
    if (fields >= BUCKET_STORAGE_FIELDS) {
        schema_encode(&storage_policy_schema, &bucket->storage, out);
    }
    if (fields >= BUCKET_KEY_FIELDS) {
        cbor_put_bytes(out, bucket->kind.key_id, sizeof(bucket->kind.key_id));
    }
    if (fields >= BUCKET_SSE_FIELDS) {
        cbor_put_uint(out, bucket->kind.sse);
    }
}

void bucket_value_read(struct cbor_reader *reader, struct bucket_value *out) {
    uint64_t fields = cbor_get_array(reader, BUCKET_SSE_FIELDS);
    *out = (struct bucket_value){0};
    out->partition = (unsigned)cbor_get_uint(reader, NAME_PARTITIONS - 1);
    schema_get_array(&bucket_settings_schema, reader, &out->settings);
    out->count.names = cbor_get_uint(reader, UINT64_MAX);
    out->count.bytes = cbor_get_uint(reader, UINT64_MAX);
    out->count.old_versions = cbor_get_uint(reader, UINT64_MAX);
    out->count.old_bytes = cbor_get_uint(reader, UINT64_MAX);
    if (fields > BUCKET_FIELDS) {
        out->count.retained = cbor_get_uint(reader, UINT64_MAX);
        out->count.retained_bytes = cbor_get_uint(reader, UINT64_MAX);
        schema_get_array(&bucket_record_schema, reader, &out->record);
    }
    if (fields > BUCKET_RECORD_FIELDS) {
        schema_get_array(&storage_policy_schema, reader, &out->storage);
    }
    if (fields > BUCKET_STORAGE_FIELDS) {
        cbor_get_fixed(reader, out->kind.key_id, sizeof(out->kind.key_id));
    }
    if (fields > BUCKET_KEY_FIELDS) {
        out->kind.sse = (uint8_t)cbor_get_uint(reader, BUCKET_SSE_REQUIRED);
    }
    cbor_require(reader, fields == bucket_fields(out));
}

int bucket_value_decode(struct slice value, struct bucket_value *out) {
    struct bucket_value bucket;
    struct cbor_reader reader = reader_of(value);
    bucket_value_read(&reader, &bucket);
    TRY(cbor_finish(&reader));
    *out = bucket;
    return 0;
}

/* ---- CLIENTS ---- */

static const struct field client_fields[] = {F_UINT(struct client_value, ack_below),
                                             F_UINT(struct client_value, stamp_ms)};
static const struct schema client_schema = {SCHEMA(struct client_value, client_fields)};

void client_value_encode(const struct client_value *client, struct buf *out) {
    schema_encode(&client_schema, client, out);
}

int client_value_decode(struct slice value, struct client_value *out) {
    return decode(&client_schema, value, out);
}

/* ---- ROOT ---- */

static const struct field root_fields[] = {F_PART(struct root_value, settings, swarm_settings_schema),
                                           F_UINT(struct root_value, epoch), F_NONZERO(struct root_value, next_node),
                                           F_PROTOCOL(struct root_value, settings.protocol)};
static const struct schema root_schema = {SCHEMA(struct root_value, root_fields), .later = 1};

void root_value_encode(const struct root_value *root, struct buf *out) {
    schema_encode(&root_schema, root, out);
}

int root_value_decode(struct slice value, struct root_value *out) {
    return decode(&root_schema, value, out);
}

static bool ticket_has_creator(const uint8_t creator[ACCESS_KEY_SIZE]) {
    static const uint8_t none[ACCESS_KEY_SIZE];
    return memcmp(creator, none, sizeof(none)) != 0;
}

static unsigned ticket_fields(const struct ticket_value *ticket) {
    if (ticket->for_client) {
        return TICKET_GRANT_FIELDS;
    }
    if (ticket_has_creator(ticket->creator)) {
        return TICKET_CREATOR_FIELDS;
    }
    return TICKET_FIELDS;
}

void ticket_value_encode(const struct ticket_value *ticket, struct buf *out) {
    const unsigned fields = ticket_fields(ticket);
    cbor_put_array(out, fields);
    cbor_put_bytes(out, ticket->key, sizeof(ticket->key));
    cbor_put_uint(out, ticket->by);
    cbor_put_uint(out, ticket->made_ms);
    cbor_put_uint(out, ticket->lasts_ms);
    cbor_put_uint(out, ticket->expires_ms);
    cbor_put_uint(out, ticket->uses);
    if (fields >= TICKET_CREATOR_FIELDS) {
        cbor_put_bytes(out, ticket->creator, sizeof(ticket->creator));
    }
    if (ticket->for_client) {
        schema_encode(&access_grant_schema, &ticket->grant, out);
    }
}

void ticket_value_read(struct cbor_reader *reader, struct ticket_value *out) {
    uint64_t fields = cbor_get_array(reader, TICKET_GRANT_FIELDS);
    cbor_require(reader, fields >= TICKET_FIELDS);
    *out = (struct ticket_value){.for_client = fields == TICKET_GRANT_FIELDS};
    cbor_get_fixed(reader, out->key, sizeof(out->key));
    out->by = field_get_u32(reader);
    out->made_ms = cbor_get_uint(reader, UINT64_MAX);
    out->lasts_ms = cbor_get_uint(reader, UINT64_MAX);
    out->expires_ms = cbor_get_uint(reader, UINT64_MAX);
    out->uses = field_get_u32(reader);
    if (fields > TICKET_FIELDS) {
        cbor_get_fixed(reader, out->creator, sizeof(out->creator));
        cbor_require(reader, out->for_client || ticket_has_creator(out->creator));
    }
    if (out->for_client) {
        schema_get_array(&access_grant_schema, reader, &out->grant);
    }
}

int ticket_value_decode(struct slice value, struct ticket_value *out) {
    struct ticket_value ticket;
    struct cbor_reader reader = reader_of(value);
    ticket_value_read(&reader, &ticket);
    TRY(cbor_finish(&reader));
    *out = ticket;
    return 0;
}

/* ---- reading ---- */

int name_head_get(struct txn *txn, enum txn_table table, struct slice key, struct slice *ret_value,
                  struct name_head *ret_head) {
    CHECK(table == TABLE_NAMES || table == TABLE_OLD_VERSIONS);
    TRY(txn_get(txn, table, key, ret_value));
    if (name_head_decode(*ret_value, ret_head) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

int bucket_value_get(struct txn *txn, struct slice key, struct bucket_value *out) {
    struct slice value;
    TRY(txn_get(txn, TABLE_BUCKETS, key, &value));
    if (bucket_value_decode(value, out) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}
