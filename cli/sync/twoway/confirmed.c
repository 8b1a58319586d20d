/* Confirmations: the deletions that a user has let through a hold, so that no other machine holds them again. Pure.
 *
 *   "SHOALCF" | format (1 byte) | keys (8 bytes each), the oldest first
 *
 * A key is a hash of a path, a digest and a stored version. So it covers neither a later edit, nor a later loss of a
 * file that has been restored. */
#include <string.h>

#include "cli/sync/twoway/merge_internal.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"

static const uint8_t header[CONFIRMED_HEADER_SIZE] = {'S', 'H', 'O', 'A', 'L', 'C', 'F', 1};

uint64_t confirmed_key(uint64_t path_key, const struct agreed_row *row) {
    uint8_t bytes[2 * sizeof(uint64_t) + DIGEST_SIZE];
    struct digest digest;
    put_u64(bytes, path_key);
    put_u64(bytes + sizeof(uint64_t), row->stamp[SIDE_STORED]);
    memcpy(bytes + 2 * sizeof(uint64_t), row->digest.bytes, DIGEST_SIZE);
    digest_of(bytes, sizeof(bytes), &digest);
    return get_u64(digest.bytes);
}

/* ---- the record -------------------------------------------------------------------------------------------------- */

static size_t count_keys(const struct buf *record) {
    if (record->size < sizeof(header) || memcmp(record->bytes, header, sizeof(header)) != 0) {
        return 0;
    }
    return MIN((record->size - sizeof(header)) / sizeof(uint64_t), CONFIRMED_KEYS_MAX);
}

static uint64_t key_at(const struct buf *record, size_t index) {
    return get_u64(record->bytes + sizeof(header) + index * sizeof(uint64_t));
}

void confirmed_decode(const struct buf *record, struct key_set *out) {
    const size_t count = count_keys(record);
    for (size_t i = 0; i < count; i++) {
        key_set_add(out, key_at(record, i));
    }
}

static void append_key(struct buf *record, uint64_t key) {
    uint8_t bytes[sizeof(key)];
    put_u64(bytes, key);
    buf_append(record, bytes, sizeof(bytes));
}

void confirmed_extend(const struct buf *record, const struct key_set *keys, struct buf *out) {
    const size_t old_count = count_keys(record), new_count = MIN(keys->count, CONFIRMED_KEYS_MAX);
    buf_append(out, header, sizeof(header));
    for (size_t i = saturating_sub(old_count + new_count, CONFIRMED_KEYS_MAX); i < old_count; i++) {
        append_key(out, key_at(record, i));
    }
    for (size_t i = 0; i < new_count; i++) {
        append_key(out, keys->keys[i]);
    }
}

/* ---- giving and taking ------------------------------------------------------------------------------------------- */

void confirmed_collect(const struct merge *m, struct key_set *out) {
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        struct agreed_row row;
        if (item->state != ITEM_OPEN || !step_deletes(item->step) || !m->is_confirming[step_target(item->step)]) {
            continue;
        }
        if (rows_get(m->base, item->key, item_entry(item)->path, &row)) {
            key_set_add(out, confirmed_key(item->key, &row));
        }
    }
}

struct hold_release {
    struct sync_base *base;
    struct key_set *confirmed;
    bool takes_directories, keeps_files;
};

static void release_row(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    struct hold_release *r = ctx;
    if (!row->is_held || path.is_directory != r->takes_directories) {
        return;
    }
    if (!key_set_has(r->confirmed, confirmed_key(key, row))) {
        r->keeps_files = true;
        return;
    }
    struct agreed_row released = *row;
    released.is_held = false;
    rows_put(r->base, path, &released);
}

/* The key of a directory names no version, so it could cover a later loss. It counts only once no file is held. */
void confirmed_release(struct sync_base *base, struct key_set *confirmed) {
    struct hold_release r = {.base = base, .confirmed = confirmed};
    rows_each(base, BASE_AGREED, release_row, &r);
    if (!r.keeps_files) {
        r.takes_directories = true;
        rows_each(base, BASE_AGREED, release_row, &r);
    }
}

static void note_hold(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    bool *has_holds = ctx;
    (void)key;
    (void)path;
    *has_holds |= row->is_held;
}

bool confirmed_is_awaited(struct sync_base *base) {
    bool has_holds = false;
    rows_each(base, BASE_AGREED, note_hold, &has_holds);
    return has_holds;
}
