/* Iterates over the keys and folders of a bucket partition; see key_cursor_internal.h. */
#include "node/machine/files/key_cursor_internal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"

#define SKIPPED_MAX 4096 /* Number of keys that one query skips before it pauses. */

struct key_run {
    struct row_key shared;
    struct cursor_key **order; /* Ascending. */
    size_t count, next;
    struct cursor_key keys[];
};

static void set_key(struct cursor_key *out, struct slice key, size_t folder_size) {
    out->is_folder = folder_size > 0;
    out->size = out->is_folder ? folder_size : key.size;
    CHECK(out->size <= NAME_KEY_MAX);
    memcpy(out->bytes, key.bytes, out->size);
    out->bytes[out->size] = '\0';
}

static size_t folder_size(const struct key_cursor *c, struct slice key) {
    return key_filter_folder_size(c->filter, (const char *)key.bytes, key.size);
}

static struct slice head_of(struct slice s, size_t size_max) {
    return (struct slice){s.bytes, s.size < size_max ? s.size : size_max};
}

static struct slice prefix_of(const struct key_cursor *c) {
    return (struct slice){(const uint8_t *)c->filter->prefix.bytes, c->filter->prefix.size};
}

/* ---- rows ---- */

struct cursor_row {
    struct slice row_key;
    struct slice key, value;
};

/* Reads the first row from `at` on. Returns ERR_NOT_FOUND beyond the rows that begin with `within`. The row after those
 * is verified too, since the corruption may be in its key, unless it belongs to another partition. */
static int read_row(const struct key_cursor *c, const struct row_key *at, const struct row_key *within,
                    struct cursor_row *out) {
    struct slice value;
    struct name_head head;
    *out = (struct cursor_row){0};
    txn_forget(c->t);
    int rc = txn_seek(c->t, c->table, row_key_slice(at), &out->row_key, &value);
    if (rc == ERR_DAMAGED && !slice_starts(out->row_key, row_key_slice(&c->base))) {
        return ERR_NOT_FOUND;
    }
    if (rc != 0 || !slice_starts(out->row_key, row_key_slice(within))) {
        return rc ? rc : ERR_NOT_FOUND;
    }
    if (out->row_key.size <= c->base.size + c->tail || name_head_decode(value, &head) != 0) {
        return ERR_CORRUPT;
    }
    out->key = (struct slice){(const uint8_t *)head.key, head.key_size};
    out->value = value;
    return 0;
}

static bool is_in_run(const struct key_cursor *c, const struct cursor_row *row) {
    return row->row_key.size - c->base.size - c->tail > c->indexed + (c->tail > 0);
}

/* The smallest row key after all rows of this key. */
static void row_after(const struct key_cursor *c, const struct cursor_row *row, struct row_key *out) {
    row_key_set(out, head_of(row->row_key, row->row_key.size - c->tail));
    if (c->tail > 0) {
        out->bytes[out->size - 1] = 1;
    } else {
        CHECK(out->size < sizeof(out->bytes));
        out->bytes[out->size++] = 0;
    }
}

static void row_from(const struct key_cursor *c, struct slice key, struct row_key *out) {
    const struct slice indexed = head_of(key, c->indexed);
    *out = c->base;
    if (indexed.size > 0) {
        memcpy(out->bytes + out->size, indexed.bytes, indexed.size);
    }
    out->size += indexed.size;
}

static bool is_wanted(const struct key_cursor *c, const struct cursor_row *row, struct slice from) {
    return slice_compare(row->key, from) >= 0 && slice_starts(row->key, prefix_of(c)) &&
           (!c->is_listed || c->is_listed(row->row_key));
}

/* ---- runs ---- */

static void run_add(struct key_cursor *c, struct slice key) {
    struct key_run *run = c->run;
    const size_t folder = folder_size(c, key);
    const struct slice entry = head_of(key, folder > 0 ? folder : key.size);
    size_t low = 0, high = run->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = slice_compare(cursor_key_slice(run->order[middle]), entry);
        if (order == 0) {
            return;
        }
        low = order < 0 ? middle + 1 : low;
        high = order < 0 ? high : middle;
    }
    const bool full = run->count == c->run_max;
    if (low == c->run_max) {
        return;
    }
    struct cursor_key *slot = full ? run->order[run->count - 1] : &run->keys[run->count];
    run->count += !full;
    memmove(run->order + low + 1, run->order + low, (run->count - 1 - low) * sizeof(struct cursor_key *));
    run->order[low] = slot;
    set_key(slot, key, folder);
}

static int run_new(struct key_cursor *c) {
    CHECK(c->run_max > 0);
    c->run = calloc(1, sizeof(*c->run) + c->run_max * sizeof(struct cursor_key));
    if (c->run) {
        c->run->order = calloc(c->run_max, sizeof(struct cursor_key *));
    }
    return c->run && c->run->order ? 0 : ERR_NOMEM;
}

/* Reads the run that begins with `row`, and leaves `at` after it. */
static int run_read(struct key_cursor *c, struct slice from, struct cursor_row *row, struct row_key *at) {
    int rc = c->run ? 0 : run_new(c);
    if (rc != 0) {
        return rc;
    }
    struct key_run *run = c->run;
    run->count = run->next = 0;
    row_key_set(&run->shared, head_of(row->row_key, c->base.size + c->indexed));
    while (rc == 0) {
        if (is_wanted(c, row, from)) {
            run_add(c, row->key);
        }
        row_after(c, row, at);
        rc = read_row(c, at, &run->shared, row);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Takes the next key from the last run that was read. Returns false if no key is left of those that were kept. */
static bool run_take(struct key_cursor *c, struct slice from) {
    struct key_run *run = c->run;
    while (run && run->next < run->count && slice_compare(cursor_key_slice(run->order[run->next]), from) < 0) {
        run->next++;
    }
    if (run && run->next < run->count) {
        c->key = *run->order[run->next];
    }
    return run && run->next < run->count;
}

/* ---- the cursor ---- */

/* Finds a folder without reading any value. Verifying a key's checksum would need its value, which may be large; two
 * row keys that agree on the folder are sufficient evidence instead. */
static bool find_full_folder(struct key_cursor *c, const struct row_key *at, const struct row_key *within) {
    struct slice first = {0}, second = {0};
    if (txn_seek(c->t, c->table, row_key_slice(at), &first, NULL) != 0 || !slice_starts(first, row_key_slice(within))) {
        return false;
    }
    const struct slice indexed =
        head_of((struct slice){first.bytes + c->base.size, first.size - c->base.size}, c->indexed);
    const size_t folder = folder_size(c, indexed);
    if (folder == 0) {
        return false;
    }
    struct row_key shared;
    row_key_set(&shared, head_of(first, c->base.size + folder));
    set_key(&c->key, indexed, folder);
    return txn_next(c->t, c->table, first, &second, NULL) == 0 && slice_starts(second, row_key_slice(&shared));
}

static int find_key(struct key_cursor *c, struct slice from) {
    struct row_key at, within;
    struct cursor_row row;
    row_from(c, from, &at);
    row_from(c, prefix_of(c), &within);
    if (c->tail == 0 && c->filter->delimiter.size > 0 && from.size <= c->indexed && prefix_of(c).size <= c->indexed &&
        find_full_folder(c, &at, &within)) {
        return 0;
    }
    for (;;) {
        int rc = read_row(c, &at, &within, &row);
        if (rc != 0) {
            return rc;
        }
        const size_t folder = folder_size(c, row.key);
        const bool is_ordered = !is_in_run(c, &row) || (folder > 0 && folder <= c->indexed);
        if (is_ordered && is_wanted(c, &row, from)) {
            set_key(&c->key, row.key, folder);
            c->value = row.value;
            return 0;
        }
        const struct slice indexed = head_of(row.key, c->indexed);
        if (c->is_listed && ++c->skipped > SKIPPED_MAX && slice_compare(indexed, from) > 0) {
            set_key(&c->key, indexed, 0);
            c->state = CURSOR_PAUSED;
            return 0;
        }
        if (!is_in_run(c, &row)) {
            row_after(c, &row, &at);
            continue;
        }
        rc = run_read(c, from, &row, &at);
        if (rc == 0 && c->run->count > 0) {
            c->key = *c->run->order[0];
        }
        if (rc != 0 || c->run->count > 0) {
            return rc;
        }
    }
}

int key_cursor_seek(struct key_cursor *c, struct slice from) {
    from = slice_compare(from, prefix_of(c)) > 0 ? from : prefix_of(c);
    c->state = CURSOR_AT_KEY;
    c->value = (struct slice){0};
    int rc = run_take(c, from) ? 0 : find_key(c, from);
    c->state = rc != 0 ? CURSOR_AT_END : c->state;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

void key_cursor_release(struct key_cursor *c) {
    if (c->run) {
        free(c->run->order);
    }
    free(c->run);
    c->run = NULL;
}
