/* Reads the rows of multipart uploads. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/upload_internal.h"

#define STATE_SIZE_MAX 128
#define UPLOADS_SCAN_MAX 1024 /* Number of uploads that one query scans. */

/* ---- the state ---- */

static const struct field state_fields[] = {F_RANGE(struct upload_state, phase, 0, UPLOAD_COMPLETED),
                                            F_UINT(struct upload_state, deadline_ms),
                                            F_FIXED(struct upload_state, pieces),
                                            F_FIXED(struct upload_state, version),
                                            F_UINT(struct upload_state, size),
                                            F_UINT(struct upload_state, modified_ms),
                                            F_RANGE(struct upload_state, flags, 0, SYSTEM_FLAGS)};
static const struct schema state_schema = {SCHEMA(struct upload_state, state_fields)};

int upload_state_of(const struct name_row *row, struct upload_state *out) {
    *out = (struct upload_state){0};
    return row->is_inline ? schema_decode(&state_schema, row->bytes, (size_t)row->size, out) : ERR_PROTOCOL;
}

bool upload_is_completed_by(const struct upload_state *state, const struct digest *pieces) {
    return state->phase == UPLOAD_COMPLETED && digest_equal(&state->pieces, pieces);
}

static void state_key(const struct name *n, struct row_key *out) {
    struct name state = *n;
    state.part = UPLOAD_STATE_PART;
    row_key_name(&state, out);
}

int upload_state_get(struct txn *t, const struct name *n, struct upload_state *out) {
    struct row_key key;
    struct slice value;
    struct name_head head;
    struct name_row row;
    state_key(n, &key);
    int rc = txn_get(t, TABLE_NAMES, row_key_slice(&key), &value);
    if (rc != 0) {
        return rc;
    }
    struct chunk_ref unused; /* An inline row has no chunks. */
    bool valid = name_head_decode(value, &head) == 0 && head.is_inline &&
                 name_row_decode(value.bytes, value.size, &unused, &row) == 0 && upload_state_of(&row, out) == 0;
    return valid ? 0 : ERR_CORRUPT;
}

void upload_state_row(const struct name *n, const struct upload_state *state, struct row_key *ret_key,
                      struct buf *out) {
    struct name_row row = {.key_size = n->key_size, .is_inline = true};
    struct buf content;
    buf_init(&content, STATE_SIZE_MAX);
    schema_encode(&state_schema, state, &content);
    memcpy(row.key, n->key, n->key_size);
    memcpy(row.version.bytes, n->upload, sizeof(row.version.bytes));
    row.bytes = content.bytes;
    row.size = content.size;
    file_digest_inline(content.bytes, content.size, &row.digest);
    name_row_encode(&row, out);
    out->error = out->error ? out->error : content.error;
    buf_release(&content);
    state_key(n, ret_key);
}

/* ---- names ---- */

int upload_name_of(struct slice key, struct slice value, struct name *out) {
    const size_t bucket_at = sizeof(uint64_t) + 1;
    struct name_head head;
    struct row_key expected;
    *out = (struct name){0};
    const uint8_t region = row_key_region(key);
    const size_t tail = UPLOAD_ID_SIZE + (region == REGION_PARTS ? PART_NUMBER_SIZE : 0);
    /* The byte before the bucket's name holds the region plus the size of that name. */
    const size_t bucket_size = region == REGION_FILES ? 0 : (size_t)(key.bytes[bucket_at - 1] - region);
    if (key.size < bucket_at + bucket_size + tail || name_head_decode(value, &head) != 0 ||
        name_set_bucket(out, (const char *)key.bytes + bucket_at, bucket_size) != 0 ||
        name_set_key(out, head.key, head.key_size) != 0) {
        return ERR_PROTOCOL;
    }
    const uint8_t *id = key.bytes + key.size - tail;
    if (name_set_upload(out, id, region == REGION_PARTS ? get_u32(id + UPLOAD_ID_SIZE) : 0) != 0) {
        return ERR_PROTOCOL;
    }
    row_key_name(out, &expected);
    return slice_equal(key, row_key_slice(&expected)) ? 0 : ERR_PROTOCOL;
}

int upload_seek(struct txn *t, const struct machine_arc *arc, struct row_key from, struct row_key *ret_key) {
    for (;;) {
        struct slice key = {0};
        int rc = txn_seek(t, TABLE_NAMES, row_key_slice(&from), &key, NULL);
        if (rc != 0 || key.size <= sizeof(uint64_t) || !machine_arc_holds(arc, get_u64(key.bytes))) {
            return rc ? rc : ERR_NOT_FOUND;
        }
        if (row_key_region(key) >= REGION_PARTS) {
            row_key_set(ret_key, key);
            return 0;
        }
        row_key_set(&from, (struct slice){key.bytes, sizeof(uint64_t)});
        from.bytes[from.size++] = REGION_PARTS;
    }
}

/* ---- queries ---- */

int machine_parts(struct txn *t, const struct query *q, struct page *page) {
    struct upload_state state;
    struct row_key at;
    int rc = upload_state_get(t, &q->name, &state);
    if (rc != 0 || state.phase != UPLOAD_OPEN) {
        return rc ? rc : ERR_NOT_FOUND;
    }
    row_key_part(&q->name, q->name.part, &at);
    for (uint32_t last = q->name.part;;) {
        struct slice key = {0}, value;
        struct name_head head;
        struct list_entry e = {.kind = ENTRY_RESUME, .part = last};
        txn_forget(t);
        rc = txn_next(t, TABLE_NAMES, row_key_slice(&at), &key, &value);
        if (rc != 0 || key.size != at.size || name_head_decode(value, &head) != 0) {
            return rc == 0 || rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc; /* The state's row must follow the parts. */
        }
        last = get_u32(key.bytes + key.size - PART_NUMBER_SIZE);
        if (last == UPLOAD_STATE_PART) {
            return 0;
        }
        if (page_is_nearly_full(page)) {
            page_put_entry(page, &e);
            page->more = true;
            return 0;
        }
        row_key_set(&at, key);
        list_entry_set(&e, &head);
        e.part = last;
        page_put_entry(page, &e);
    }
}

/* Reads the upload whose first row has this key, and sets out->over if it needs an UPLOAD_END. Returns false if that
 * row cannot be read or decoded. */
static bool judge_upload(struct txn *t, const struct row_key *key, uint64_t now_ms, struct old_version_row *out) {
    struct upload_state state;
    struct slice value;
    txn_forget(t);
    if (txn_get(t, TABLE_NAMES, row_key_slice(key), &value) != 0 ||
        upload_name_of(row_key_slice(key), value, &out->name) != 0) {
        return false;
    }
    const bool has_parts = out->name.part != UPLOAD_STATE_PART;
    out->name.part = 0;
    out->over = upload_state_get(t, &out->name, &state) != 0 || state.deadline_ms <= now_ms ||
                (state.phase != UPLOAD_OPEN && has_parts);
    return true;
}

int machine_uploads_expired(struct txn *t, const struct machine_arc *arc, const struct query *q, struct page *page) {
    struct row_key at, last;
    struct old_version_row row;
    machine_range(arc, &at, &last);
    if (!q->from_start) {
        row_key_part(&q->name, UINT32_MAX, &at);
    }
    for (uint32_t seen = 1;; seen++) {
        int rc = upload_seek(t, arc, at, &at);
        if (rc != 0 || !page_has_space(page)) {
            return rc;
        }
        if (!judge_upload(t, &at, q->before_ms, &row)) {
            if (at.size == sizeof(at.bytes)) {
                return ERR_CORRUPT;
            }
            at.bytes[at.size++] = 0; /* Skips the row: this is the smallest key after it. */
            continue;
        }
        if (row.over || seen >= UPLOADS_SCAN_MAX) {
            page_put_upload(page, &row);
            page->more = seen >= UPLOADS_SCAN_MAX;
        }
        row_key_part(&row.name, UINT32_MAX, &at);
    }
}
