/* Reads, adds and removes retained versions and delete markers, and maintains their index; see retained_internal.h. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/retained_internal.h"
#include "node/machine/jumps.h"

/* ---- reading ---- */

/* The index is written with its row, so a missing row is corruption. */
static int read_row(struct apply_context *a, const struct row_key *key, struct slice *ret_value,
                    struct name_head *ret_head) {
    int rc = apply_get_row(a, TABLE_OLD_VERSIONS, key, ret_value);
    return rc == ERR_NOT_FOUND || (rc == 0 && name_head_decode(*ret_value, ret_head) != 0) ? ERR_CORRUPT : rc;
}

/* `rc` is the result of the search for `key`. */
static int describe(struct apply_context *a, int rc, const struct row_key *key, struct retained *out) {
    struct slice value;
    struct name_head head = {0};
    *out = (struct retained){0};
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }
    rc = read_row(a, key, &value, &head);
    *out = (struct retained){.exists = true,
                             .corrupt = apply_tolerates_corruption(a, rc),
                             .key = *key,
                             .size = head.size,
                             .modified_ms = head.modified_ms,
                             .flags = head.attributes.system.flags,
                             .lock = head.attributes.system.lock};
    memcpy(out->version.bytes, key->bytes + key->size - VERSION_SIZE, VERSION_SIZE);
    if (rc != 0 && !out->corrupt) {
        return rc;
    }
    return machine_lock_date(a, &out->lock, out->modified_ms, &out->lock_date_ms);
}

int retained_get(struct apply_context *a, const struct name *n, const struct version *v, struct retained *out) {
    struct row_key key;
    return describe(a, machine_retained_find(a->t, n, v, &key), &key, out);
}

int retained_next(struct apply_context *a, const struct name *n, const struct retained *after, struct retained *out) {
    struct row_key key;
    return describe(a, machine_retained_next(a->t, n, after ? &after->key : NULL, &key), &key, out);
}

int retained_refusal(const struct retained *row, const struct bucket_partition *s, bool bypass) {
    if (row->corrupt && s->value.record.object_lock) {
        return ERR_DAMAGED;
    }
    return object_lock_protects(&row->lock, row->lock_date_ms, bypass) ? ERR_LOCKED : 0;
}

int retained_check_all(struct apply_context *a, const struct name *n, const struct bucket_partition *s, bool bypass,
                       int *ret_status) {
    struct retained row;
    int rc = retained_next(a, n, NULL, &row);
    *ret_status = 0;
    for (uint32_t count = 0; rc == 0 && row.exists && *ret_status == 0; count++) {
        *ret_status = count < PURGE_VERSIONS_MAX ? retained_refusal(&row, s, bypass) : ERR_TOO_LARGE;
        rc = retained_next(a, n, &row, &row);
    }
    return rc;
}

/* ---- adding ---- */

static int index_put(struct apply_context *a, const struct name *n, const struct version *v,
                     const struct retained_value *entry) {
    struct row_key key;
    row_key_retained(n, v, &key);
    schema_encode(&retained_value_schema, entry, &a->row);
    return apply_put_row(a, TABLE_ABORTED, &key);
}

/* The result is above that of every retained row of the name. */
static int next_ended(struct apply_context *a, const struct name *n, uint64_t *ret_ended) {
    struct row_key newest;
    int rc = machine_retained_next(a->t, n, NULL, &newest);
    uint64_t last = rc == 0 ? old_version_key_ended(row_key_slice(&newest)) : 0;
    *ret_ended = a->stamp_ms > last ? a->stamp_ms : last + 1;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int retained_add(struct apply_context *a, const struct name *n, const struct name_head *head,
                 struct bucket_partition *s) {
    struct bucket_count *count = &s->value.count;
    struct retained_value entry = {.version = head->version};
    struct row_key key;
    bool is_null = name_head_is(head, &VERSION_NULL);
    int rc = next_ended(a, n, &entry.ended);
    if (rc != 0) {
        return rc;
    }
    count->old_versions++;
    count->retained++;
    count->old_bytes += head->size;
    count->retained_bytes += head->size;
    row_key_old_version(n, entry.ended | OLD_VERSIONS_RETAINED, &entry.version, &key);
    name_head_encode(head, &a->row);
    rc = apply_put_row(a, TABLE_OLD_VERSIONS, &key);
    rc = rc ? rc : index_put(a, n, &entry.version, &entry);
    return rc == 0 && is_null ? index_put(a, n, &VERSION_NULL, &entry) : rc;
}

/* Every replica must derive the same id, and the removal commands of older clients bring none. */
static void marker_id(const struct apply_context *a, const struct name *n, struct version *out) {
    uint8_t place[3 * sizeof(uint64_t)];
    const struct digest_part parts[] = {{place, sizeof(place)}, {n->key, n->key_size}};
    struct digest d;
    put_u64(place, name_position(n));
    put_u64(place + sizeof(uint64_t), a->index);
    put_u64(place + 2 * sizeof(uint64_t), a->wall_ms);
    digest_of_parts(parts, sizeof(parts) / sizeof(parts[0]), &d);
    memcpy(out->bytes, d.bytes, sizeof(out->bytes));
}

int retained_add_marker(struct apply_context *a, const struct name *n, struct bucket_partition *s,
                        struct version *ret_version) {
    static const uint8_t empty[] = {0xf5, 0x40}; /* Encoded content: inline, with no bytes. */
    bool enabled = s->value.record.versioning == VERSIONING_ENABLED;
    struct name_head head = {.key = n->key,
                             .key_size = n->key_size,
                             .modified_ms = a->wall_ms,
                             .attributes.system.flags = SYSTEM_MARKER | (enabled ? SYSTEM_VERSIONED : 0),
                             .content = {empty, sizeof(empty)}};
    marker_id(a, n, &head.version);
    file_digest_inline(NULL, 0, &head.digest);
    *ret_version = head.version;
    return retained_add(a, n, &head, s);
}

/* ---- removing ---- */

static int index_del(struct apply_context *a, const struct name *n, const struct version *v) {
    struct row_key key;
    row_key_retained(n, v, &key);
    return apply_del_row(a, TABLE_ABORTED, &key);
}

static bool is_null(struct apply_context *a, const struct name *n, const struct retained *row) {
    struct row_key key;
    if (!row->corrupt) {
        return !(row->flags & SYSTEM_VERSIONED);
    }
    return machine_retained_find(a->t, n, &VERSION_NULL, &key) == 0 &&
           slice_equal(row_key_slice(&key), row_key_slice(&row->key));
}

static int remove_row(struct apply_context *a, const struct name *n, const struct retained *row,
                      struct bucket_partition *s) {
    struct bucket_count *count = &s->value.count;
    CHECK(row->exists);
    machine_count_subtract(&count->old_versions, 1);
    machine_count_subtract(&count->retained, 1);
    machine_count_subtract(&count->old_bytes, row->size);
    machine_count_subtract(&count->retained_bytes, row->size);
    s->unsure = s->unsure || row->corrupt;
    int rc = is_null(a, n, row) ? index_del(a, n, &VERSION_NULL) : 0;
    rc = rc ? rc : index_del(a, n, &row->version);
    return rc ? rc : apply_del_row(a, TABLE_OLD_VERSIONS, &row->key);
}

/* The chunks of a corrupt row are unknown, so they stay. */
int retained_drop(struct apply_context *a, const struct name *n, const struct retained *row,
                  struct bucket_partition *s) {
    struct slice value;
    struct name_head head = {.is_inline = true};
    int rc = row->corrupt ? 0 : read_row(a, &row->key, &value, &head);
    if (rc == 0 && !head.is_inline) {
        rc = machine_outbox_add(a, n, &head.version, head.chunks);
    }
    return rc ? rc : remove_row(a, n, row, s);
}

int retained_drop_all(struct apply_context *a, const struct name *n, struct bucket_partition *s) {
    struct retained row;
    int rc = retained_next(a, n, NULL, &row);
    while (rc == 0 && row.exists) {
        rc = retained_drop(a, n, &row, s);
        rc = rc ? rc : retained_next(a, n, NULL, &row);
    }
    return rc;
}

int retained_take(struct apply_context *a, const struct name *n, const struct retained *row, struct bucket_partition *s,
                  struct buf *ret_value) {
    struct slice value;
    struct name_head head;
    int rc = read_row(a, &row->key, &value, &head);
    if (rc != 0) {
        return rc;
    }
    buf_append(ret_value, value.bytes, value.size);
    return ret_value->error ? ret_value->error : remove_row(a, n, row, s);
}
