/* The rows and commands of the record of loss. The rows lie in CLIENTS, at the last position of their arc:
 *
 *   position, enum loss_kind, id (32)   ->  struct loss_row; the id is an event's cause and time, or a name's digest
 *   position, TAG_KEPT, digest          ->  0; the chunk has a reference of VERSION_KEPT
 *   position, TAG_BOOKMARK, slot (32)   ->  its counter */
#include "node/machine/losses.h"

#include <string.h>

#include "node/machine/command_row_internal.h"
#include "node/machine/spaces/space_internal.h"

#define TABLE_LOSSES TABLE_CLIENTS
#define TAG_AT sizeof(uint64_t)
#define ID_AT (TAG_AT + 1)
#define KEY_SIZE (TAG_AT + LOSS_ID_SIZE)
#define ACCEPT_ROWS_MAX 256 /* that one command deletes */
#define NAMED_REPEATS_MAX \
    256 /* Any reader can report a rollback of a bucket. Beyond this, the whole arc counts (I13). */

enum { TAG_KEPT = 0x40, TAG_BOOKMARK };

/* ---- rows ---- */

static struct row_key key_of(const struct machine_arc *arc, uint8_t tag, uint64_t number) {
    struct row_key key = {.size = KEY_SIZE};
    put_u64(key.bytes, arc->last);
    key.bytes[TAG_AT] = tag;
    put_u64(key.bytes + ID_AT, number);
    return key;
}

static struct row_key key_of_digest(const struct machine_arc *arc, uint8_t tag, const struct digest *digest) {
    struct row_key key = key_of(arc, tag, 0);
    memcpy(key.bytes + ID_AT, digest->bytes, DIGEST_SIZE);
    return key;
}

static struct row_key key_of_row(const struct machine_arc *arc, const struct loss_row *row) {
    struct digest digest;
    if (row->kind > LOSS_ACCEPTED) {
        digest_of(row->name.bytes, row->name.size, &digest);
        return key_of_digest(arc, row->kind, &digest);
    }
    struct row_key key = key_of(arc, row->kind, row->cause);
    if (row->kind == LOSS_ACCEPTED) {
        put_u64(key.bytes + ID_AT + sizeof(uint64_t), row->time_ms);
    }
    return key;
}

static bool has_tag_up_to(const struct machine_arc *arc, struct slice key, uint8_t tag) {
    return key.size == KEY_SIZE && get_u64(key.bytes) == arc->last && key.bytes[TAG_AT] <= tag;
}

static int decode_row(struct slice value, struct loss_row *out) {
    return schema_decode(&loss_row_schema, value.bytes, value.size, out) == 0 ? 0 : ERR_CORRUPT;
}

static int get_row(struct txn *txn, const struct row_key *key, struct loss_row *out) {
    struct slice value;
    TRY(txn_get(txn, TABLE_LOSSES, row_key_slice(key), &value));
    return decode_row(value, out);
}

static int put_row(struct txn *txn, const struct machine_arc *arc, const struct loss_row *row) {
    const struct row_key key = key_of_row(arc, row);
    struct buf value;
    buf_init(&value, MACHINE_ROW_MAX);
    schema_encode(&loss_row_schema, row, &value);
    const int rc = row_put_encoded(txn, TABLE_LOSSES, row_key_slice(&key), &value);
    buf_release(&value);
    return rc;
}

static int put_number(struct txn *txn, const struct row_key *key, uint64_t number) {
    uint8_t value[sizeof(number)];
    put_u64(value, number);
    return txn_put(txn, TABLE_LOSSES, row_key_slice(key), (struct slice){value, sizeof(value)});
}

int losses_check_row(struct slice key, struct slice value) {
    struct loss_row row;
    if (key.size != KEY_SIZE) {
        return ERR_PROTOCOL;
    }
    if (key.bytes[TAG_AT] == TAG_KEPT || key.bytes[TAG_AT] == TAG_BOOKMARK) {
        return value.size == sizeof(uint64_t) ? 0 : ERR_PROTOCOL;
    }
    TRY(schema_decode(&loss_row_schema, value.bytes, value.size, &row));
    const struct row_key expected = key_of_row(&(const struct machine_arc){.last = get_u64(key.bytes)}, &row);
    return slice_equal(key, row_key_slice(&expected)) ? 0 : ERR_PROTOCOL;
}

/* ---- recording ---- */

struct loss_row loss_row_of_name(const struct name *name, char text[NAME_TEXT_MAX + 1]) {
    if (fs_is_name_of_blocks(name) || name_is_upload(name) ||
        !cbor_is_text((const uint8_t *)name->key, name->key_size)) {
        memcpy(text, name->bucket, name->bucket_size);
        return (struct loss_row){.kind = LOSS_BUCKET, .name = {text, name->bucket_size}};
    }
    return (struct loss_row){.kind = LOSS_FILE, .name = {text, name_text(name, text)}};
}

static int add_bucket(struct txn *txn, const struct machine_arc *arc, struct space_text name, uint64_t missing) {
    const struct loss_row row = {.kind = LOSS_BUCKET, .name = name, .missing = missing};
    const struct row_key key = key_of_row(arc, &row);
    bool exists;
    TRY(row_exists(txn, TABLE_LOSSES, &key, &exists));
    if (exists && missing == 0) {
        return 0;
    }
    return put_row(txn, arc, &row);
}

static int add_event(struct txn *txn, const struct machine_arc *arc, struct loss_row event) {
    const struct space_text bucket = event.name;
    const struct row_key key = key_of_row(arc, &event);
    struct loss_row earlier;
    const int rc = get_row(txn, &key, &earlier);
    TRY(ignore_not_found(rc));
    if (rc == 0) {
        event.repeats = earlier.repeats + 1;
        event.is_whole |= earlier.is_whole || event.repeats > NAMED_REPEATS_MAX;
        event.kept_ms = MIN(event.kept_ms, earlier.kept_ms);
    }
    if (bucket.size > 0 && !event.is_whole) {
        TRY(add_bucket(txn, arc, bucket, 0));
    }
    event.name = (struct space_text){0};
    event.first = arc->first;
    event.last = arc->last;
    return put_row(txn, arc, &event);
}

int losses_add(struct txn *txn, const struct machine_arc *arc, const struct loss_row *row) {
    struct name name;
    if (row->kind == LOSS_PENDING) {
        return add_event(txn, arc, *row);
    }
    if (row->kind == LOSS_BUCKET) {
        return add_bucket(txn, arc, row->name, row->missing);
    }
    if (row->kind == LOSS_FILE && name_parse(row->name.bytes, row->name.size, &name) == 0) {
        TRY(add_bucket(txn, arc, (struct space_text){name.bucket, name.bucket_size}, 0));
    }
    return put_row(txn, arc, row);
}

int losses_pending(struct txn *txn, const struct machine_arc *arc, uint32_t *ret_causes) {
    const struct row_key first = key_of(arc, LOSS_PENDING, 0);
    struct slice key;
    *ret_causes = 0;
    int rc = txn_seek(txn, TABLE_LOSSES, row_key_slice(&first), &key, NULL);
    while (rc == 0 && has_tag_up_to(arc, key, LOSS_PENDING)) {
        *ret_causes |= 1u << get_u64(key.bytes + ID_AT) % LOSS_CAUSES;
        rc = txn_next(txn, TABLE_LOSSES, key, &key, NULL);
    }
    return ignore_not_found(rc);
}

int losses_keep_ref(struct txn *txn, const struct machine_arc *arc, const struct digest *digest,
                    const struct version *version) {
    const struct row_key index = key_of_digest(arc, TAG_KEPT, digest);
    struct row_key key;
    struct slice stored;
    struct ref_value ref;
    struct buf value;
    row_key_ref(digest, version, &key);
    TRY(txn_get(txn, TABLE_REFS, row_key_slice(&key), &stored));
    if (ref_value_decode(stored, &ref) != 0) {
        return ERR_CORRUPT;
    }
    TRY(txn_del(txn, TABLE_REFS, row_key_slice(&key)));
    TRY(put_number(txn, &index, 0));

    ref.pending = false;
    row_key_ref(digest, &VERSION_KEPT, &key);
    buf_init(&value, MACHINE_ROW_MAX);
    ref_value_encode(&ref, &value);
    const int rc = row_put_encoded(txn, TABLE_REFS, row_key_slice(&key), &value);
    buf_release(&value);
    return rc;
}

static int loss_add(struct apply_context *context, const struct command *command, struct command_result *result) {
    (void)result;
    TRY(losses_add(context->txn, context->arc, &command->u.loss));
    if (command->u.loss.kind != LOSS_PENDING) {
        return 0;
    }
    return apply_add_effect(context, EFFECT_LOSS, NULL, NULL);
}

/* ---- accepting ---- */

static int release_chunk(struct apply_context *context, const struct row_key *index) {
    struct chunk_ref chunk = {0};
    const struct command del = {.kind = COMMAND_REF_DEL,
                                .u.refs = {.version = VERSION_KEPT, .chunk_count = 1, .chunks = &chunk}};
    memcpy(chunk.digest.bytes, index->bytes + ID_AT, DIGEST_SIZE);
    if (!command_ref_del.belongs(context->arc, &del)) {
        return 0;
    }
    return command_ref_del.apply(context, &del, &(struct command_result){0});
}

/* Deletes one name, or releases one chunk. ERR_NOT_FOUND if none is left. */
static int delete_detail(struct apply_context *context) {
    struct row_key at = key_of(context->arc, LOSS_BUCKET, 0);
    struct slice key;
    TRY(txn_seek(context->txn, TABLE_LOSSES, row_key_slice(&at), &key, NULL));
    if (!has_tag_up_to(context->arc, key, TAG_KEPT)) {
        return ERR_NOT_FOUND;
    }
    row_key_set(&at, key);
    if (at.bytes[TAG_AT] == TAG_KEPT) {
        TRY(release_chunk(context, &at));
    }
    return apply_del_row(context, TABLE_LOSSES, &at);
}

static int accept_event(struct apply_context *context, enum loss_cause cause) {
    const struct row_key key = key_of(context->arc, LOSS_PENDING, cause);
    struct loss_row event;
    const int rc = get_row(context->txn, &key, &event);
    TRY(apply_ignore_corruption(context, rc));
    if (rc == 0) {
        event.kind = LOSS_ACCEPTED;
        TRY(put_row(context->txn, context->arc, &event));
    }
    TRY(apply_del_row(context, TABLE_LOSSES, &key));
    return apply_add_effect(context, EFFECT_LOSS, NULL, NULL);
}

/* The events go last, so that an interrupted acceptance still shows. */
static int loss_accept(struct apply_context *context, const struct command *command, struct command_result *result) {
    int rc = 0;
    (void)command;
    for (unsigned i = 0; i < ACCEPT_ROWS_MAX && rc == 0; i++) {
        rc = delete_detail(context);
    }
    if (rc != ERR_NOT_FOUND) {
        result->must_repeat = true;
        return rc;
    }
    for (enum loss_cause cause = 0; cause < LOSS_CAUSES; cause++) {
        TRY(ignore_not_found(accept_event(context, cause)));
    }
    return 0;
}

/* ---- reading ---- */

static int is_bucket_named(struct txn *txn, const struct machine_arc *arc, struct space_text bucket, bool *ret_named) {
    const struct row_key key = key_of_row(arc, &(const struct loss_row){.kind = LOSS_BUCKET, .name = bucket});
    return row_exists(txn, TABLE_LOSSES, &key, ret_named);
}

static int read_rows(struct txn *txn, const struct machine_arc *arc, const struct query *query, struct buf *rows,
                     struct loss_page *page) {
    struct row_key from = key_of(arc, 0, 0);
    struct slice key = {0}, value;
    bool takes_all = true;
    if (query->u.losses.bucket.size > 0) {
        TRY(is_bucket_named(txn, arc, query->u.losses.bucket, &takes_all));
    }
    memcpy(from.bytes + TAG_AT, query->u.losses.from, LOSS_ID_SIZE);
    int rc = txn_seek(txn, TABLE_LOSSES, row_key_slice(&from), &key, &value);
    while (seek_has_row(rc) && has_tag_up_to(arc, key, query->u.losses.last_kind)) {
        struct loss_row row;
        TRY(rc);
        TRY(decode_row(value, &row));
        if (rows->size + value.size > LOSS_ARC_PAGE_MAX) {
            page->more = true;
            memcpy(page->next.from, key.bytes + TAG_AT, LOSS_ID_SIZE);
            break;
        }
        if (takes_all || row.is_whole) {
            buf_append(rows, value.bytes, value.size);
        }
        rc = txn_next(txn, TABLE_LOSSES, key, &key, &value);
    }
    TRY(scan_end(rc));
    return rows->error;
}

int losses_read(struct txn *txn, const struct machine_arc *arc, const struct query *query, struct buf *out) {
    struct loss_page page = {0};
    struct buf rows;
    buf_init(&rows, LOSS_ARC_PAGE_MAX);
    int rc = read_rows(txn, arc, query, &rows, &page);
    if (rc == 0) {
        page.rows = (struct space_bytes){rows.bytes, rows.size};
        schema_encode(&loss_page_schema, &page, out);
        rc = out->error;
    }
    buf_release(&rows);
    return rc;
}

/* ---- bookmarks ---- */

static int get_serial(struct txn *txn, const struct row_key *key, uint64_t *ret_serial) {
    struct slice value;
    *ret_serial = 0;
    const int rc = txn_get(txn, TABLE_LOSSES, row_key_slice(key), &value);
    if (rc != 0) {
        return ignore_not_found(rc);
    }
    if (value.size != sizeof(*ret_serial)) {
        return ERR_CORRUPT;
    }
    *ret_serial = get_u64(value.bytes);
    return 0;
}

int losses_read_bookmark(struct txn *txn, const struct machine_arc *arc, uint64_t slot, struct buf *out) {
    const struct row_key key = key_of(arc, TAG_BOOKMARK, slot);
    struct bookmark bookmark = {.slot = slot};
    TRY(space_era_get(txn, arc, &bookmark.era));
    TRY(get_serial(txn, &key, &bookmark.serial));
    schema_encode(&bookmark_schema, &bookmark, out);
    return out->error;
}

static int bookmark_raise(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct row_key key = key_of(context->arc, TAG_BOOKMARK, command->u.bookmark.slot);
    uint64_t serial;
    (void)result;
    TRY(get_serial(context->txn, &key, &serial));
    return put_number(context->txn, &key, MAX(serial, command->u.bookmark.serial));
}

/* ---- encodings and command rows ---- */

static bool is_arc(const struct machine_arc *arc, const struct command *command) {
    (void)command;
    return !arc->root;
}

/* A full disk still takes an event, and the move of an existing bookmark (I21). */
static bool adds_name(const struct command *command) {
    return command->u.loss.kind != LOSS_PENDING;
}

static bool adds_bookmark(const struct command *command) {
    return command->u.bookmark.serial == 1;
}

static const struct field add_fields[] = {F_PART(struct command, u.loss, loss_row_schema)};
static const struct field bookmark_fields[] = {F_RANGE(struct command, u.bookmark.slot, 0, BOOKMARK_SLOTS - 1),
                                               F_UINT(struct command, u.bookmark.serial)};

const struct command_row command_loss_add = {COMMAND_FIELDS(add_fields), .belongs = is_arc, .apply = loss_add,
                                             .adds_bytes = adds_name};
const struct command_row command_loss_accept = {.belongs = is_arc, .apply = loss_accept};
const struct command_row command_bookmark = {COMMAND_FIELDS(bookmark_fields), .belongs = is_arc,
                                             .apply = bookmark_raise, .adds_bytes = adds_bookmark,
                                             .traits = COMMAND_KEEPS_PRECEDENTS};
