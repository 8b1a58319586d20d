/* Iterates over the keys and folders of a bucket partition; see key_cursor_internal.h. */
#include "node/machine/files/key_cursor_internal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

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

static size_t folder_size(const struct key_cursor *cursor, struct slice key) {
    return key_filter_folder_size(cursor->filter, (const char *)key.bytes, key.size);
}

static struct slice head_of(struct slice s, size_t size_max) {
    return (struct slice){s.bytes, MIN(s.size, size_max)};
}

static struct slice prefix_of(const struct key_cursor *cursor) {
    return (struct slice){(const uint8_t *)cursor->filter->prefix.bytes, cursor->filter->prefix.size};
}

/* ---- rows ---- */

struct cursor_row {
    struct slice row_key;
    struct slice key, value;
};

/* Reads the first row from `at` on. Returns ERR_NOT_FOUND beyond the rows that begin with `within`. The row after those
 * is verified too, since the corruption may be in its key, unless it belongs to another partition. */
static int read_row(const struct key_cursor *cursor, const struct row_key *at, const struct row_key *within,
                    struct cursor_row *out) {
    struct slice value;
    struct name_head head;
    *out = (struct cursor_row){0};
    txn_forget(cursor->txn);
    int rc = txn_seek(cursor->txn, cursor->table, row_key_slice(at), &out->row_key, &value);
    if (rc == ERR_DAMAGED && !slice_starts(out->row_key, row_key_slice(&cursor->base))) {
        return ERR_NOT_FOUND;
    }
    if (rc != 0) {
        return rc;
    }
    if (!slice_starts(out->row_key, row_key_slice(within))) {
        return ERR_NOT_FOUND;
    }
    if (out->row_key.size <= cursor->base.size + cursor->tail || name_head_decode(value, &head) != 0) {
        return ERR_CORRUPT;
    }
    out->key = (struct slice){(const uint8_t *)head.key, head.key_size};
    out->value = value;
    return 0;
}

/* Returns whether the row key holds only the start of the key, followed by a digest. Such rows sort by the digest, so
 * run_read must read all that share the start, and sort them. */
static bool is_in_run(const struct key_cursor *cursor, const struct cursor_row *row) {
    const size_t terminator = cursor->tail > 0 ? 1 : 0;
    return row->row_key.size - cursor->base.size - cursor->tail > cursor->indexed + terminator;
}

/* The smallest row key after all rows of this key. */
static void row_after(const struct key_cursor *cursor, const struct cursor_row *row, struct row_key *out) {
    row_key_set(out, head_of(row->row_key, row->row_key.size - cursor->tail));
    if (cursor->tail > 0) {
        out->bytes[out->size - 1] = 1;
    } else {
        CHECK(out->size < sizeof(out->bytes));
        out->bytes[out->size++] = 0;
    }
}

static void row_from(const struct key_cursor *cursor, struct slice key, struct row_key *out) {
    const struct slice indexed = head_of(key, cursor->indexed);
    *out = cursor->base;
    if (indexed.size > 0) {
        memcpy(out->bytes + out->size, indexed.bytes, indexed.size);
    }
    out->size += indexed.size;
}

static bool is_wanted(const struct key_cursor *cursor, const struct cursor_row *row, struct slice from) {
    return slice_compare(row->key, from) >= 0 && slice_starts(row->key, prefix_of(cursor)) &&
           (!cursor->is_listed || cursor->is_listed(row->row_key));
}

/* ---- runs ---- */

/* Inserts the key, or its folder, into the sorted run. The run keeps only the `run_max` smallest distinct entries. */
static void run_add(struct key_cursor *cursor, struct slice key) {
    struct key_run *run = cursor->run;
    const size_t folder = folder_size(cursor, key);
    const struct slice entry = head_of(key, folder > 0 ? folder : key.size);
    size_t low = 0, high = run->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = slice_compare(cursor_key_slice(run->order[middle]), entry);
        if (order == 0) {
            return;
        }
        if (order < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }

    if (low == cursor->run_max) {
        return;
    }
    if (run->count < cursor->run_max) {
        run->order[run->count] = &run->keys[run->count];
        run->count++;
    }
    CHECK(low < run->count);
    struct cursor_key *slot = run->order[run->count - 1]; /* A full run drops its greatest key. */
    memmove(run->order + low + 1, run->order + low, (run->count - 1 - low) * sizeof(struct cursor_key *));
    run->order[low] = slot;
    set_key(slot, key, folder);
}

static int run_new(struct key_cursor *cursor) {
    CHECK(cursor->run_max > 0);
    cursor->run = calloc(1, sizeof(*cursor->run) + cursor->run_max * sizeof(struct cursor_key));
    if (!cursor->run) {
        return ERR_NOMEM;
    }
    cursor->run->order = calloc(cursor->run_max, sizeof(struct cursor_key *));
    if (!cursor->run->order) {
        return ERR_NOMEM;
    }
    return 0;
}

/* Reads the run that begins with `row`, and leaves `at` after it. */
static int run_read(struct key_cursor *cursor, struct slice from, struct cursor_row *row, struct row_key *at) {
    if (!cursor->run) {
        TRY(run_new(cursor));
    }
    struct key_run *run = cursor->run;
    run->count = run->next = 0;
    row_key_set(&run->shared, head_of(row->row_key, cursor->base.size + cursor->indexed));
    for (;;) {
        if (is_wanted(cursor, row, from)) {
            run_add(cursor, row->key);
        }
        row_after(cursor, row, at);
        const int rc = read_row(cursor, at, &run->shared, row);
        if (rc != 0) {
            return ignore_not_found(rc);
        }
    }
}

/* Takes the next key from the last run that was read. Returns false if no key is left of those that were kept. */
static bool run_take(struct key_cursor *cursor, struct slice from) {
    struct key_run *run = cursor->run;
    if (!run) {
        return false;
    }
    for (; run->next < run->count; run->next++) {
        if (slice_compare(cursor_key_slice(run->order[run->next]), from) >= 0) {
            cursor->key = *run->order[run->next];
            return true;
        }
    }
    return false;
}

/* ---- the cursor ---- */

/* Finds a folder without reading any value. Verifying a key's checksum would need its value, which may be large; two
 * row keys that agree on the folder are sufficient evidence instead. */
static bool find_full_folder(struct key_cursor *cursor, const struct row_key *at, const struct row_key *within) {
    struct slice first = {0}, second = {0};
    int rc = txn_seek(cursor->txn, cursor->table, row_key_slice(at), &first, NULL);
    if (rc != 0 || !slice_starts(first, row_key_slice(within))) {
        return false;
    }
    const struct slice indexed =
        head_of((struct slice){first.bytes + cursor->base.size, first.size - cursor->base.size}, cursor->indexed);
    const size_t folder = folder_size(cursor, indexed);
    if (folder == 0) {
        return false;
    }

    struct row_key shared;
    row_key_set(&shared, head_of(first, cursor->base.size + folder));
    set_key(&cursor->key, indexed, folder);
    rc = txn_next(cursor->txn, cursor->table, first, &second, NULL);
    return rc == 0 && slice_starts(second, row_key_slice(&shared));
}

static int find_key(struct key_cursor *cursor, struct slice from) {
    struct row_key at, within;
    struct cursor_row row;
    row_from(cursor, from, &at);
    row_from(cursor, prefix_of(cursor), &within);
    const bool is_indexed = from.size <= cursor->indexed && prefix_of(cursor).size <= cursor->indexed;
    const bool may_skip_values = is_indexed && cursor->tail == 0 && cursor->filter->delimiter.size > 0;
    if (may_skip_values && find_full_folder(cursor, &at, &within)) {
        return 0;
    }
    for (;;) {
        TRY(read_row(cursor, &at, &within, &row));
        const size_t folder = folder_size(cursor, row.key);
        const bool is_ordered = !is_in_run(cursor, &row) || (folder > 0 && folder <= cursor->indexed);
        if (is_ordered && is_wanted(cursor, &row, from)) {
            set_key(&cursor->key, row.key, folder);
            cursor->value = row.value;
            return 0;
        }

        const struct slice indexed = head_of(row.key, cursor->indexed);
        if (cursor->is_listed) {
            cursor->skipped++;
        }
        /* Pause only at a position beyond `from`, or the next query would make no progress. */
        if (cursor->skipped > SKIPPED_MAX && slice_compare(indexed, from) > 0) {
            set_key(&cursor->key, indexed, 0);
            cursor->state = CURSOR_PAUSED;
            return 0;
        }

        if (!is_in_run(cursor, &row)) {
            row_after(cursor, &row, &at);
            continue;
        }
        TRY(run_read(cursor, from, &row, &at));
        if (cursor->run->count > 0) {
            cursor->key = *cursor->run->order[0];
            return 0;
        }
    }
}

int key_cursor_seek(struct key_cursor *cursor, struct slice from) {
    if (slice_compare(from, prefix_of(cursor)) <= 0) {
        from = prefix_of(cursor);
    }
    cursor->state = CURSOR_AT_KEY;
    cursor->value = (struct slice){0};
    if (run_take(cursor, from)) {
        return 0;
    }
    const int rc = find_key(cursor, from);
    if (rc != 0) {
        cursor->state = CURSOR_AT_END;
    }
    return ignore_not_found(rc);
}

void key_cursor_release(struct key_cursor *cursor) {
    if (cursor->run) {
        free(cursor->run->order);
    }
    free(cursor->run);
    cursor->run = NULL;
}
