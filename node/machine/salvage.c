/* Reads and repairs the state of a stopped node; see salvage.h. */
#include "node/machine/salvage.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/wire/name.h"
#include "node/machine/files/marks_internal.h"
#include "node/machine/files/old_versions_internal.h"
#include "node/machine/rows/rows_internal.h"
#include "node/machine/spaces/space_internal.h"
#include "node/machine/files/upload_internal.h"

#define REF_KEY_SIZE (DIGEST_SIZE + VERSION_SIZE)

enum file_stage { STAGE_CURRENT, STAGE_OLD, STAGE_TREES };

/* Corrupt rows are skipped. */
static int next_row(struct txn *t, enum txn_table table, struct salvage_cursor *c, struct slice *ret_value) {
    int rc = ERR_DAMAGED;
    while (rc == ERR_DAMAGED) {
        struct slice after = {c->key, c->key_size}, key = {0};
        rc = c->key_size > 0 ? txn_next(t, table, after, &key, ret_value) : txn_seek(t, table, after, &key, ret_value);
        if (rc == 0 || rc == ERR_DAMAGED) {
            CHECK(key.size > 0 && key.size <= sizeof(c->key));
            memcpy(c->key, key.bytes, key.size);
            c->key_size = key.size;
        }
    }
    return rc;
}

static bool decode_file(const struct salvage_cursor *c, struct slice value, struct salvage_file *out) {
    const size_t bucket_at = sizeof(uint64_t) + 1; /* After the position and the bucket's length. */
    struct name_row row;
    out->name = (struct name){0};
    if (c->key_size <= bucket_at || c->key_size <= bucket_at + c->key[bucket_at - 1] ||
        name_row_decode(value.bytes, value.size, out->chunks, &row) != 0 ||
        name_set_bucket(&out->name, (const char *)c->key + bucket_at, c->key[bucket_at - 1]) != 0 ||
        name_set_key(&out->name, row.key, row.key_size) != 0) {
        return false;
    }
    out->version = row.version;
    out->label = (struct salvage_label){out->name, row.version};
    out->is_current = c->stage == STAGE_CURRENT;
    out->chunk_count = row.is_inline ? 0 : row.chunk_count;
    return true;
}

int salvage_next_file(struct txn *t, struct salvage_cursor *cursor, struct salvage_file *out) {
    static const enum txn_table tables[] = {
        [STAGE_CURRENT] = TABLE_NAMES, [STAGE_OLD] = TABLE_OLD_VERSIONS, [STAGE_TREES] = TABLE_FS_IN_HARD};
    out->is_block = false;
    for (;;) {
        const bool in_trees = cursor->stage == STAGE_TREES;
        struct slice value;
        int rc = next_row(t, tables[cursor->stage], cursor, &value);
        if (rc == ERR_NOT_FOUND && !in_trees) {
            *cursor = (struct salvage_cursor){.stage = (uint8_t)(cursor->stage + 1)};
        } else if (rc != 0 || (in_trees ? salvage_tree_row(t, (struct slice){cursor->key, cursor->key_size}, value, out)
                                        : decode_file(cursor, value, out))) {
            return rc;
        }
    }
}

static int next_ref(struct txn *t, struct salvage_cursor *cursor, struct ref_value *out) {
    for (;;) {
        struct slice value;
        int rc = next_row(t, TABLE_REFS, cursor, &value);
        if (rc != 0 || (cursor->key_size == REF_KEY_SIZE && ref_value_decode(value, out) == 0)) {
            return rc;
        }
    }
}

int salvage_next_ref(struct txn *t, struct salvage_cursor *cursor, struct salvage_ref *out) {
    struct ref_value value;
    int rc = next_ref(t, cursor, &value);
    if (rc == 0) {
        memcpy(out->digest.bytes, cursor->key, DIGEST_SIZE);
        memcpy(out->version.bytes, cursor->key + DIGEST_SIZE, VERSION_SIZE);
        out->name = value.name;
        out->is_pending = value.pending;
    }
    return rc;
}

static int put_ref(struct txn *t, struct slice key, const struct ref_value *value) {
    struct buf row;
    buf_init(&row, MACHINE_ROW_MAX);
    ref_value_encode(value, &row);
    int rc = row.error ? row.error : txn_put(t, TABLE_REFS, key, (struct slice){row.bytes, row.size});
    buf_release(&row);
    return rc;
}

int salvage_doubt_refs(struct txn *t, const struct machine_arc *arc) {
    struct salvage_cursor cursor = {.key_size = sizeof(arc->first)};
    struct ref_value value;
    int rc = 0;
    put_u64(cursor.key, arc->first);
    while (!arc->root && rc == 0 && (rc = next_ref(t, &cursor, &value)) == 0 &&
           machine_arc_holds(arc, get_u64(cursor.key))) {
        value.pending = true;
        value.coded_index = 0;
        rc = put_ref(t, (struct slice){cursor.key, cursor.key_size}, &value);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int put_index(struct txn *t, const struct name *n, const struct version *v, const struct retained_value *entry) {
    struct row_key key;
    struct buf row;
    buf_init(&row, MACHINE_ROW_MAX);
    schema_encode(&retained_value_schema, entry, &row);
    row_key_retained(n, v, &key);
    int rc =
        row.error ? row.error : txn_put(t, TABLE_ABORTED, row_key_slice(&key), (struct slice){row.bytes, row.size});
    buf_release(&row);
    return rc;
}

static int index_version(struct txn *t, struct slice key) {
    struct slice value;
    struct name_head head;
    struct name n;
    if (!old_version_key_is_retained(key)) {
        return 0;
    }
    txn_forget(t);
    int rc = txn_get(t, TABLE_OLD_VERSIONS, key, &value);
    rc = rc ? rc : old_version_name_of(key, value, &n);
    rc = rc ? rc : name_head_decode(value, &head);
    if (rc != 0) {
        return rc;
    }
    const struct retained_value entry = {.ended = old_version_key_ended(key), .version = head.version};
    rc = put_index(t, &n, &entry.version, &entry);
    return rc == 0 && name_head_is(&head, &VERSION_NULL) ? put_index(t, &n, &VERSION_NULL, &entry) : rc;
}

static int delete_index(struct txn *t, struct slice key) {
    return key.size == RETAINED_KEY_SIZE ? txn_del(t, TABLE_ABORTED, key) : 0;
}

static int visit_keys(struct txn *t, const struct machine_arc *arc, enum txn_table table,
                      int (*visit)(struct txn *t, struct slice key)) {
    struct salvage_cursor cursor = {.key_size = sizeof(arc->first)};
    int rc = arc->root ? ERR_NOT_FOUND : 0;
    put_u64(cursor.key, arc->first);
    while (rc == 0 && (rc = next_row(t, table, &cursor, NULL)) == 0 && machine_arc_holds(arc, get_u64(cursor.key))) {
        rc = visit(t, (struct slice){cursor.key, cursor.key_size});
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int salvage_index_retained(struct txn *t, const struct machine_arc *arc) {
    int rc = visit_keys(t, arc, TABLE_ABORTED, delete_index);
    return rc ? rc : visit_keys(t, arc, TABLE_OLD_VERSIONS, index_version);
}

static int delete_mark(struct txn *t, struct slice key) {
    return mark_is_key(key) ? txn_del(t, TABLE_ABORTED, key) : 0;
}

/* The row of counts has the key at which the visit begins, so the visit skips it. */
int salvage_remove_marks(struct txn *t, const struct machine_arc *arc) {
    uint8_t counts_key[sizeof(arc->first)];
    put_u64(counts_key, arc->first);
    int rc = arc->root ? 0 : delete_mark(t, (struct slice){counts_key, sizeof(counts_key)});
    return rc && rc != ERR_NOT_FOUND ? rc : visit_keys(t, arc, TABLE_ABORTED, delete_mark);
}

static int abort_upload(struct txn *t, struct name *upload) {
    struct row_key key;
    struct buf row;
    buf_init(&row, MACHINE_ROW_MAX);
    upload_state_row(upload, &(const struct upload_state){.phase = UPLOAD_ABORTED}, &key, &row);
    int rc = row.error ? row.error : txn_put(t, TABLE_NAMES, row_key_slice(&key), (struct slice){row.bytes, row.size});
    buf_release(&row);
    upload->part = 0;
    row_key_name(upload, &key);
    rc = rc ? rc : txn_del(t, TABLE_NAMES, row_key_slice(&key));
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int salvage_abort_uploads(struct txn *t, const struct machine_arc *arc) {
    struct row_key at, last;
    struct slice value;
    struct name upload;
    int rc = arc->root ? ERR_NOT_FOUND : 0;
    machine_range(arc, &at, &last);
    while (rc == 0 && (rc = upload_seek(t, arc, at, &at)) == 0) {
        rc = txn_get(t, TABLE_NAMES, row_key_slice(&at), &value);
        rc = rc ? rc : upload_name_of(row_key_slice(&at), value, &upload);
        rc = rc ? rc : abort_upload(t, &upload);
        if (rc == 0) {
            row_key_part(&upload, UINT32_MAX, &at);
        }
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int salvage_put_ref(struct txn *t, const struct salvage_ref *ref, uint32_t size_bytes) {
    struct row_key key;
    row_key_ref(&ref->digest, &ref->version, &key);
    return put_ref(t, row_key_slice(&key), &(struct ref_value){.size = size_bytes, .name = ref->name});
}

int salvage_delete_ref(struct txn *t, const struct salvage_ref *ref) {
    struct row_key key;
    row_key_ref(&ref->digest, &ref->version, &key);
    int rc = txn_del(t, TABLE_REFS, row_key_slice(&key));
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int salvage_raise_number(struct txn *t, const struct machine_arc *arc, uint32_t *number) {
    struct row_key key, last;
    struct root_value root;
    struct slice value;
    uint64_t found = 0;
    if (arc->root) {
        row_key_root(ROOT_SETTINGS, NULL, 0, &key);
    } else {
        machine_range(arc, &key, &last);
    }
    int rc = txn_get(t, arc->root ? TABLE_ROOT : TABLE_SPACES, row_key_slice(&key), &value);
    if (rc == 0 && arc->root) {
        found = root_value_decode(value, &root) == 0 ? root.next_node : 0;
    } else if (rc == 0 && space_era_decode(value, &found) != 0) {
        found = 0;
    }
    *number = found > *number ? (uint32_t)found : *number;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}
