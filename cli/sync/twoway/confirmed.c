/* Confirmations: the deletions that a user has let through a hold, so that no other machine holds them again. Pure.
 *
 *   "SHOALCF" | format (1 byte) | deleter (8) | left (8) | keys (8 each), the oldest first
 *
 * A key is a hash of a path and a digest, so it covers no later edit. It is dropped when its file returns, so it covers
 * no later loss. A version would not show that, because a restored file may have its old one. */
#include <string.h>

#include "cli/sync/twoway/merge_internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"

static const uint8_t magic[] = {'S', 'H', 'O', 'A', 'L', 'C', 'F', 1};

#define DELETER_AT sizeof(magic)
#define LEFT_AT (DELETER_AT + sizeof(uint64_t))
_Static_assert(LEFT_AT + sizeof(uint64_t) == CONFIRMED_HEADER_SIZE, "the keys follow the header");

uint64_t confirmed_key(uint64_t path_key, const struct agreed_row *row) {
    return path_key ^ census_content_key(&row->digest);
}

/* ---- the record -------------------------------------------------------------------------------------------------- */

void confirmed_decode(const struct buf *record, struct confirmations *out) {
    *out = (struct confirmations){0};
    if (record->size < CONFIRMED_HEADER_SIZE || memcmp(record->bytes, magic, sizeof(magic)) != 0) {
        return;
    }
    out->deleter = get_u64(record->bytes + DELETER_AT);
    out->left = get_u64(record->bytes + LEFT_AT);
    const size_t count = MIN((record->size - CONFIRMED_HEADER_SIZE) / sizeof(uint64_t), CONFIRMED_KEYS_MAX);
    for (size_t i = 0; i < count; i++) {
        key_set_add(&out->keys, get_u64(record->bytes + CONFIRMED_HEADER_SIZE + i * sizeof(uint64_t)));
    }
}

static void append_number(struct buf *out, uint64_t number) {
    uint8_t bytes[sizeof(number)];
    put_u64(bytes, number);
    buf_append(out, bytes, sizeof(bytes));
}

static void encode(const struct confirmations *c, struct buf *out) {
    buf_append(out, magic, sizeof(magic));
    append_number(out, c->deleter);
    append_number(out, c->left);
    for (size_t i = saturating_sub(c->keys.count, CONFIRMED_KEYS_MAX); i < c->keys.count; i++) {
        append_number(out, c->keys.keys[i]);
    }
}

/* A search would sort the keys of the record, so only those of the change are searched. */
void confirmed_rewrite(const struct buf *record, struct confirmations *change, bool adds, struct buf *out) {
    struct confirmations old;
    confirmed_decode(record, &old);
    struct confirmations result = {.left = adds ? change->left : old.left, .deleter = change->deleter};
    for (size_t i = 0; i < old.keys.count; i++) {
        if (!key_set_has(&change->keys, old.keys.keys[i])) {
            key_set_add(&result.keys, old.keys.keys[i]);
        }
    }
    for (size_t i = 0; adds && i < change->keys.count; i++) {
        key_set_add(&result.keys, change->keys.keys[i]);
    }
    encode(&result, out);
    key_set_clear(&old.keys);
    key_set_clear(&result.keys);
}

/* ---- keys -------------------------------------------------------------------------------------------------------- */

static bool find_key(const struct merge *m, const struct tree_entry *entry, uint64_t *out) {
    const uint64_t path_key = rows_key((struct row_path){entry->path, entry->is_directory});
    struct agreed_row row;
    if (!rows_get(m->base, path_key, entry->path, &row)) {
        return false;
    }
    *out = confirmed_key(path_key, &row);
    return true;
}

void confirmed_find_given(const struct merge *m, struct key_set *out) {
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        const bool deletes = item->state == ITEM_OPEN && step_deletes(item->step);
        uint64_t key;
        if (deletes && m->is_confirming[step_target(item->step)] && find_key(m, item_entry(item), &key)) {
            key_set_add(out, key);
        }
    }
}

static bool is_confirmed(const struct merge *m, const struct tree_entry *entry, uint64_t *ret_key) {
    return m->confirmed->keys.count > 0 && find_key(m, entry, ret_key) && key_set_has(&m->confirmed->keys, *ret_key);
}

void confirmed_find_returned(const struct merge *m, const struct tree_entries *stored, struct key_set *out) {
    uint64_t key;
    for (size_t i = 0; i < stored->count; i++) {
        if (stored->all[i]->hints.is_unchanged && is_confirmed(m, stored->all[i], &key)) {
            key_set_add(out, key);
        }
    }
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        if (item->state == ITEM_DONE && is_confirmed(m, item_entry(item), &key)) {
            key_set_add(out, key);
        }
    }
}

void confirmed_release(struct merge *m) {
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        struct agreed_row row;
        uint64_t key;
        if (!item->entry[SIDE_STORED] && is_confirmed(m, item_entry(item), &key)) {
            CHECK(rows_get(m->base, item->key, item_entry(item)->path, &row));
            row.is_held = false;
            rows_put(m->base, item_path(item), &row);
        }
    }
}

struct hold_search {
    struct key_set *confirmed;
    bool is_found;
};

static void find_hold(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    struct hold_search *search = ctx;
    (void)path;
    search->is_found |= row->is_held && key_set_has(search->confirmed, confirmed_key(key, row));
}

bool confirmed_covers_holds(const struct merge *m) {
    struct hold_search search = {.confirmed = &m->confirmed->keys};
    rows_each(m->base, BASE_AGREED, find_hold, &search);
    return search.is_found;
}
