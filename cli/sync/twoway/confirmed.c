/* Confirmations: the deletions that a user has let through a hold, so that no other machine holds them again. Pure.
 *
 *   "SHOALCF" | format (1 byte) | keys (8 bytes each), the oldest first
 *
 * A key is a hash of a path and a digest, so it covers no later edit. It is dropped when its file returns, so it covers
 * no later loss. A version would not show that, because a restored file may have its old one. */
#include <string.h>

#include "cli/sync/twoway/merge_internal.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"

static const uint8_t header[CONFIRMED_HEADER_SIZE] = {'S', 'H', 'O', 'A', 'L', 'C', 'F', 1};

uint64_t confirmed_key(uint64_t path_key, const struct agreed_row *row) {
    return path_key ^ census_content_key(&row->digest);
}

/* ---- the record -------------------------------------------------------------------------------------------------- */

static size_t count_keys(const struct buf *record) {
    if (record->size < sizeof(header) || memcmp(record->bytes, header, sizeof(header)) != 0) {
        return 0;
    }
    return MIN((record->size - sizeof(header)) / sizeof(uint64_t), CONFIRMED_KEYS_MAX);
}

void confirmed_decode(const struct buf *record, struct key_set *out) {
    const size_t count = count_keys(record);
    for (size_t i = 0; i < count; i++) {
        key_set_add(out, get_u64(record->bytes + sizeof(header) + i * sizeof(uint64_t)));
    }
}

void confirmed_rewrite(const struct buf *record, struct key_set *keys, bool adds, struct buf *out) {
    struct key_set old = {0}, kept = {0}; /* Neither is searched, so they keep their order. */
    confirmed_decode(record, &old);
    for (size_t i = 0; i < old.count; i++) {
        if (!key_set_has(keys, old.keys[i])) {
            key_set_add(&kept, old.keys[i]);
        }
    }
    for (size_t i = 0; adds && i < keys->count; i++) {
        key_set_add(&kept, keys->keys[i]);
    }
    buf_append(out, header, sizeof(header));
    for (size_t i = saturating_sub(kept.count, CONFIRMED_KEYS_MAX); i < kept.count; i++) {
        uint8_t bytes[sizeof(uint64_t)];
        put_u64(bytes, kept.keys[i]);
        buf_append(out, bytes, sizeof(bytes));
    }
    key_set_clear(&old);
    key_set_clear(&kept);
}

/* ---- keys -------------------------------------------------------------------------------------------------------- */

static bool find_key(const struct merge *m, const struct merge_item *item, uint64_t *out) {
    struct agreed_row row;
    if (!rows_get(m->base, item->key, item_entry(item)->path, &row)) {
        return false;
    }
    *out = confirmed_key(item->key, &row);
    return true;
}

void confirmed_find_given(const struct merge *m, struct key_set *out) {
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        const bool deletes = item->state == ITEM_OPEN && step_deletes(item->step);
        uint64_t key;
        if (deletes && m->is_confirming[step_target(item->step)] && find_key(m, item, &key)) {
            key_set_add(out, key);
        }
    }
}

static void find_unchanged(const struct merge *m, const struct tree_entries *stored, struct key_set *out) {
    for (size_t i = 0; m->confirmed->count > 0 && i < stored->count; i++) {
        const char *path = stored->all[i]->path;
        struct agreed_row row;
        if (!stored->all[i]->hints.is_unchanged) {
            continue;
        }
        const uint64_t path_key = rows_key((struct row_path){path, false});
        if (rows_get(m->base, path_key, path, &row) && key_set_has(m->confirmed, confirmed_key(path_key, &row))) {
            key_set_add(out, confirmed_key(path_key, &row));
        }
    }
}

void confirmed_find_returned(const struct merge *m, const struct tree_entries *stored, struct key_set *out) {
    find_unchanged(m, stored, out);
    for (const struct merge_item *item = merge_first(m); m->confirmed->count > 0 && item != merge_end(m); item++) {
        uint64_t key;
        if (item->state == ITEM_DONE && find_key(m, item, &key) && key_set_has(m->confirmed, key)) {
            key_set_add(out, key);
        }
    }
}

struct hold_release {
    const struct merge *merge;
    bool has_released;
};

static void release_row(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    struct hold_release *r = ctx;
    if (row->is_held && key_set_has(r->merge->confirmed, confirmed_key(key, row))) {
        struct agreed_row released = *row;
        released.is_held = false;
        rows_put(r->merge->base, path, &released);
        r->has_released = true;
    }
}

bool confirmed_release(struct merge *m) {
    struct hold_release r = {.merge = m};
    rows_each(m->base, BASE_AGREED, release_row, &r);
    return r.has_released;
}
