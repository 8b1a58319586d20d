/* Operations on all rows of an arc: export, digest, wipe, and the staging and installation of a snapshot. */
#include "node/machine/snapshot.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/machine/rows/rows_internal.h"
#include "crypto/minmax.h"

#define PIECE_ROW_FIELDS 3 /* table, key, value */
#define PIECE_ROW_HEADS 16 /* Upper bound on the CBOR overhead of one row. */
#define ROW_COST 256       /* Bytes of a step's budget for writing or deleting a row, apart from its value. */
#define STAGE_HEAD_SIZE 5  /* group, table */
#define STAGE_GROUP_SIZE 4
/* A staged row with this flag in its table is a gap: it deletes the rows from its key up to the key in its value,
 * exclusive, or to the end of the arc if that is empty. */
#define STAGE_GAP 0x80u

/* ---- walking an arc ---- */

void machine_cursor_init(struct machine_cursor *cursor) {
    *cursor = (struct machine_cursor){.table = TABLE_COUNT};
}

static enum txn_table table_at(const struct machine_arc *arc, size_t i) {
    size_t count = 0;
    const enum txn_table *tables = machine_tables(arc, &count);
    CHECK(i <= count);
    return i < count ? tables[i] : TABLE_COUNT;
}

static enum txn_table table_after(const struct machine_arc *arc, enum txn_table table) {
    size_t count = 0, i = 0;
    const enum txn_table *tables = machine_tables(arc, &count);
    while (i < count && tables[i] != table) {
        i++;
    }
    CHECK(i < count);
    return table_at(arc, i + 1);
}

static bool in_range(const struct machine_arc *arc, struct slice key) {
    return arc->root || (key.size >= sizeof(uint64_t) && machine_arc_holds(arc, get_u64(key.bytes)));
}

/* Reads the row after the cursor in its table. Returns ERR_NOT_FOUND after the arc's last row. */
static int cursor_peek(struct txn *txn, const struct machine_arc *arc, const struct machine_cursor *cursor,
                       struct slice *key, struct slice *value) {
    struct row_key first, last;
    int rc = 0;
    if (cursor->key_size > 0) {
        rc = txn_next(txn, cursor->table, (struct slice){cursor->key, cursor->key_size}, key, value);
    } else {
        machine_range(arc, &first, &last);
        rc = txn_seek(txn, cursor->table, row_key_slice(&first), key, value);
    }
    if (seek_has_row(rc) && !in_range(arc, *key)) { /* A corrupt row of the next arc is ignored too. */
        return ERR_NOT_FOUND;
    }
    return rc;
}

/* Reads the arc's next row in any table; cursor_take then moves past it. After the last row, sets cursor->done and
 * returns ERR_NOT_FOUND. */
static int cursor_next(struct txn *txn, const struct machine_arc *arc, struct machine_cursor *cursor, struct slice *key,
                       struct slice *value) {
    if (!cursor->started) {
        cursor->started = true;
        cursor->table = table_at(arc, 0);
    }
    while (!cursor->done) {
        const int rc = cursor_peek(txn, arc, cursor, key, value);
        if (rc != ERR_NOT_FOUND) {
            return rc;
        }
        cursor->table = table_after(arc, cursor->table);
        cursor->key_size = 0;
        cursor->done = cursor->table == TABLE_COUNT;
    }
    return ERR_NOT_FOUND;
}

static void cursor_take(struct machine_cursor *cursor, struct slice key) {
    CHECK(key.size > 0 && key.size <= TXN_KEY_MAX);
    memcpy(cursor->key, key.bytes, key.size);
    cursor->key_size = key.size;
}

/* ---- export and digest ---- */

int machine_export(struct txn *txn, const struct machine_arc *arc, struct machine_cursor *cursor, size_t max_bytes,
                   struct buf *out) {
    size_t mark = out->size;
    CHECK(max_bytes > 0 && max_bytes <= MACHINE_PIECE_MAX);
    while (!cursor->done) {
        struct slice key, value;
        int rc = cursor_next(txn, arc, cursor, &key, &value);
        if (rc != 0) {
            return ignore_not_found(rc);
        }
        size_t size = out->size - mark;
        if (size > 0 && size + key.size + value.size + PIECE_ROW_HEADS > max_bytes) {
            return 0;
        }

        cbor_put_array(out, PIECE_ROW_FIELDS);
        cbor_put_uint(out, cursor->table);
        cbor_put_bytes(out, key.bytes, key.size);
        cbor_put_bytes(out, value.bytes, value.size);
        if (out->error) {
            return out->error;
        }
        cursor_take(cursor, key);
    }
    return 0;
}

int machine_export_skip(struct txn *txn, const struct machine_arc *arc, struct machine_cursor *cursor) {
    struct slice key = {0}, value;
    int rc = cursor_next(txn, arc, cursor, &key, &value);
    if (rc == ERR_DAMAGED) {
        cursor_take(cursor, key);
    }
    return scan_end(rc);
}

int machine_digest_some(struct txn *txn, const struct machine_arc *arc, struct machine_cursor *cursor, size_t max_bytes,
                        struct digest *sum) {
    struct slice key, value;
    size_t bytes = 0;
    CHECK(max_bytes > 0);
    while (bytes < max_bytes) {
        const int rc = cursor_next(txn, arc, cursor, &key, &value);
        if (rc != 0) {
            CHECK(rc != ERR_NOT_FOUND || cursor->done);
            return ignore_not_found(rc);
        }

        uint8_t table = (uint8_t)cursor->table;
        const struct digest_part parts[] = {
            {sum->bytes, sizeof(sum->bytes)},
            {&table, sizeof(table)},
            {key.bytes, key.size},
            {value.bytes, value.size},
        };
        struct digest next;
        digest_of_parts(parts, COUNT_OF(parts), &next);
        *sum = next;
        bytes += key.size + value.size;
        cursor_take(cursor, key);
    }
    return 0;
}

int machine_digest(struct txn *txn, const struct machine_arc *arc, struct digest *out) {
    struct machine_cursor cursor;
    struct digest sum = {{0}};
    machine_cursor_init(&cursor);
    TRY(machine_digest_some(txn, arc, &cursor, SIZE_MAX, &sum));
    CHECK(cursor.done);
    *out = sum;
    return 0;
}

/* ---- wiping ---- */

/* The functions with a `budget` subtract their work from it, in bytes. They have finished if any of it remains.
 * A budget other than SIZE_MAX also ends with the disk space of the transaction. */

static void spend(const struct txn *txn, size_t cost, size_t *budget) {
    if (*budget == SIZE_MAX) {
        return;
    }
    if (cost < *budget && txn_space_left(txn) > 0) {
        *budget -= cost;
    } else {
        *budget = 0;
    }
}

static int delete_range(struct txn *txn, enum txn_table table, const struct row_key *first, const struct row_key *last,
                        size_t *budget) {
    while (*budget > 0) {
        size_t deleted = 0;
        TRY(txn_del_range(txn, table, row_key_slice(first), row_key_slice(last), 1, &deleted));
        if (deleted == 0) {
            break;
        }
        spend(txn, ROW_COST, budget);
    }
    return 0;
}

static int wipe_some(struct txn *txn, const struct machine_arc *arc, size_t *budget) {
    struct row_key first, last;
    size_t count = 0;
    const enum txn_table *tables = machine_tables(arc, &count);
    machine_range(arc, &first, &last);
    for (size_t i = 0; i < count; i++) {
        TRY(delete_range(txn, tables[i], &first, &last, budget));
    }
    return 0;
}

int machine_wipe(struct txn *txn, const struct machine_arc *arc) {
    size_t budget = SIZE_MAX;
    return wipe_some(txn, arc, &budget);
}

/* ---- staging and installing ---- */

/* This key is the prefix of the group's staged rows. By itself, it is the key of an unfinished job. */
static void stage_group(uint32_t group, struct row_key *out) {
    put_u32(out->bytes, group);
    out->size = STAGE_GROUP_SIZE;
}

static int discard_some(struct txn *txn, uint32_t group, size_t *budget) {
    struct row_key at;
    stage_group(group, &at);
    return delete_range(txn, TABLE_STAGE, &at, &at, budget);
}

int machine_stage_clear(struct txn *txn, uint32_t group) {
    size_t budget = SIZE_MAX;
    return discard_some(txn, group, &budget);
}

static int stage_row(struct txn *txn, uint32_t group, unsigned table, struct slice key, struct slice value) {
    struct row_key staged;
    CHECK(key.size <= TXN_KEY_MAX - STAGE_HEAD_SIZE);
    stage_group(group, &staged);
    staged.bytes[STAGE_GROUP_SIZE] = (uint8_t)table;
    memcpy(staged.bytes + STAGE_HEAD_SIZE, key.bytes, key.size);
    staged.size = STAGE_HEAD_SIZE + key.size;
    return txn_put(txn, TABLE_STAGE, row_key_slice(&staged), value);
}

static bool is_before(struct slice key, struct slice end) {
    return end.size == 0 || slice_compare(key, end) < 0;
}

/* Stages a gap if the state has rows between the cursor and `end`. */
static int stage_gap(struct txn *txn, uint32_t group, const struct machine_arc *arc, const struct machine_cursor *after,
                     struct slice end) {
    struct slice key, value;
    int rc = cursor_peek(txn, arc, after, &key, &value);
    if (rc != 0) {
        return ignore_not_found(rc);
    }
    if (key.size > TXN_KEY_MAX - STAGE_HEAD_SIZE) {
        return ERR_CORRUPT;
    }
    if (!is_before(key, end)) {
        return 0;
    }
    return stage_row(txn, group, after->table | STAGE_GAP, key, end);
}

static int diff_end_table(struct txn *txn, uint32_t group, const struct machine_arc *arc,
                          const struct machine_diff *diff) {
    if (!diff->last.started) {
        return 0;
    }
    return stage_gap(txn, group, arc, &diff->last, (struct slice){0});
}

/* Stages one row of a snapshot unless the state has the same row. The rows of a table must arrive in order, so that
 * local rows between two of them are known to be obsolete, and can be staged as a gap. */
static int diff_row(struct txn *txn, uint32_t group, const struct machine_arc *arc, struct machine_diff *diff,
                    enum txn_table table, struct slice key, struct slice value) {
    struct machine_cursor *last = &diff->last;
    struct slice old;
    if (!diff->has_rows[table]) {
        TRY(diff_end_table(txn, group, arc, diff));
        *last = (struct machine_cursor){.table = table, .started = true};
        diff->has_rows[table] = true;
    }
    if (table != last->table || slice_compare(key, (struct slice){last->key, last->key_size}) <= 0) {
        return ERR_PROTOCOL;
    }

    TRY(stage_gap(txn, group, arc, last, key));
    cursor_take(last, key);
    int rc = txn_get(txn, table, key, &old);
    if (rc == ERR_NOT_FOUND || (rc == 0 && !slice_equal(old, value))) {
        return stage_row(txn, group, table, key, value);
    }
    diff->equal_bytes += key.size + value.size;
    return rc;
}

int machine_diff_finish(struct txn *txn, uint32_t group, const struct machine_arc *arc,
                        const struct machine_diff *diff) {
    size_t count = 0;
    const enum txn_table *tables = machine_tables(arc, &count);
    for (size_t i = 0; i < count; i++) {
        const struct machine_cursor start = {.table = tables[i]};
        if (!diff->has_rows[tables[i]]) {
            TRY(stage_gap(txn, group, arc, &start, (struct slice){0}));
        }
    }
    return diff_end_table(txn, group, arc, diff);
}

/* Stages every row if `diff` is NULL. */
static int stage_rows(struct txn *txn, uint32_t group, const struct machine_arc *arc, struct machine_diff *diff,
                      struct cbor_reader *reader, struct chunk_ref *space) {
    while (reader->offset < reader->size) {
        struct slice key = {0}, value = {0};
        cbor_expect_array(reader, PIECE_ROW_FIELDS);
        enum txn_table table = (enum txn_table)cbor_get_uint(reader, TABLE_COUNT - 1);
        key.bytes = cbor_get_bytes(reader, TXN_KEY_MAX - STAGE_HEAD_SIZE, &key.size);
        value.bytes = cbor_get_bytes(reader, MACHINE_ROW_MAX, &value.size);
        TRY(reader->error);
        TRY(machine_row_check(arc, table, key, value, space));
        if (diff) {
            TRY(diff_row(txn, group, arc, diff, table, key, value));
        } else {
            TRY(stage_row(txn, group, table, key, value));
        }
    }
    return 0;
}

int machine_diff_stage(struct txn *txn, uint32_t group, const struct machine_arc *arc, struct machine_diff *diff,
                       const uint8_t *piece, size_t size) {
    struct cbor_reader reader;
    CHECK(piece || size == 0);
    struct chunk_ref *space = malloc(COMMAND_CHUNKS_MAX * sizeof(*space));
    if (!space) {
        return ERR_NOMEM;
    }
    cbor_reader_init(&reader, piece, size);
    int rc = stage_rows(txn, group, arc, diff, &reader, space);
    free(space);
    return rc;
}

int machine_stage(struct txn *txn, uint32_t group, const struct machine_arc *arc, const uint8_t *piece, size_t size) {
    return machine_diff_stage(txn, group, arc, NULL, piece, size);
}

/* Deletes the first row of a gap. Returns ERR_NOT_FOUND if none is left. */
static int shrink_gap(struct txn *txn, const struct machine_arc *arc, enum txn_table table, struct slice first,
                      struct slice end) {
    struct slice key;
    TRY(txn_seek(txn, table, first, &key, NULL));
    if (!in_range(arc, key) || !is_before(key, end)) {
        return ERR_NOT_FOUND;
    }
    int rc = txn_del(txn, table, key);
    if (rc == ERR_NOT_FOUND) {
        return ERR_CORRUPT;
    }
    return rc;
}

/* Moves a staged row into the state. A gap stays staged until it is empty. Copies the value first, because a write may
 * move the page that holds it. */
static int install_row(struct txn *txn, const struct machine_arc *arc, const struct row_key *staged, struct slice value,
                       struct buf *copy) {
    const struct slice key = {staged->bytes + STAGE_HEAD_SIZE, staged->size - STAGE_HEAD_SIZE};
    enum txn_table table = (enum txn_table)(staged->bytes[STAGE_GROUP_SIZE] & ~STAGE_GAP);
    buf_clear(copy);
    buf_append(copy, value.bytes, value.size);
    TRY(copy->error);
    value.bytes = copy->bytes;

    if (staged->bytes[STAGE_GROUP_SIZE] & STAGE_GAP) {
        int rc = shrink_gap(txn, arc, table, key, value);
        if (rc != ERR_NOT_FOUND) {
            return rc;
        }
    } else {
        TRY(txn_put(txn, table, key, value));
    }
    return txn_del(txn, TABLE_STAGE, row_key_slice(staged));
}

/* Returns whether a staged row belongs to this arc. It was checked on arrival, but has been on disk since. */
static bool staged_for(const struct machine_arc *arc, struct slice key) {
    size_t count = 0;
    const enum txn_table *tables = machine_tables(arc, &count);
    if (key.size <= STAGE_HEAD_SIZE || key.size > TXN_KEY_MAX) {
        return false;
    }
    const struct slice row = {key.bytes + STAGE_HEAD_SIZE, key.size - STAGE_HEAD_SIZE};
    for (size_t i = 0; i < count; i++) {
        if ((key.bytes[STAGE_GROUP_SIZE] & ~STAGE_GAP) == (uint8_t)tables[i]) {
            return in_range(arc, row);
        }
    }
    return false;
}

/* Returns ERR_NOT_FOUND once the group has no staged row left. */
static int move_rows(struct txn *txn, uint32_t group, const struct machine_arc *arc, struct buf *copy, size_t *budget) {
    struct row_key at, all;
    stage_group(group, &all);
    while (*budget > 0) {
        struct slice key, value;
        const int rc = txn_seek(txn, TABLE_STAGE, row_key_slice(&all), &key, &value);
        if (seek_has_row(rc) && !slice_starts(key, row_key_slice(&all))) {
            return ERR_NOT_FOUND;
        }
        if (rc != 0) {
            return rc;
        }
        if (!staged_for(arc, key)) {
            return ERR_CORRUPT;
        }
        spend(txn, ROW_COST + value.size, budget);
        row_key_set(&at, key);
        TRY(install_row(txn, arc, &at, value, copy));
    }
    return 0;
}

static int move_some(struct txn *txn, uint32_t group, const struct machine_arc *arc, size_t *budget) {
    struct buf copy;
    buf_init(&copy, MACHINE_ROW_MAX);
    const int rc = move_rows(txn, group, arc, &copy, budget);
    buf_release(&copy);
    return ignore_not_found(rc);
}

/* ---- jobs ---- */

int machine_job_step(struct txn *txn, uint32_t group, const struct machine_arc *arc, size_t budget,
                     enum machine_job *job) {
    static const enum machine_job next[] = {[MACHINE_DISCARD] = MACHINE_DONE,
                                            [MACHINE_WIPE] = MACHINE_DISCARD,
                                            [MACHINE_MOVE] = MACHINE_DONE,
                                            [MACHINE_REPLACE] = MACHINE_MOVE};
    struct row_key key;
    CHECK(budget > 0);
    stage_group(group, &key);
    /* The job's row would be taken for a staged row, so it is deleted here and written again if work remains. */
    TRY(ignore_not_found(txn_del(txn, TABLE_STAGE, row_key_slice(&key))));

    while (budget > 0 && *job != MACHINE_DONE) {
        if (*job == MACHINE_DISCARD) {
            TRY(discard_some(txn, group, &budget));
        } else if (*job == MACHINE_MOVE) {
            TRY(move_some(txn, group, arc, &budget));
        } else {
            TRY(wipe_some(txn, arc, &budget));
        }
        if (budget > 0) {
            *job = next[*job];
        }
    }

    if (*job == MACHINE_DONE) {
        return 0;
    }
    const uint8_t stored = (uint8_t)*job;
    return txn_put(txn, TABLE_STAGE, row_key_slice(&key), (struct slice){&stored, 1});
}

int machine_job_get(struct txn *txn, uint32_t group, enum machine_job *ret_job) {
    struct row_key key;
    struct slice found, value;
    stage_group(group, &key);
    int rc = txn_seek(txn, TABLE_STAGE, row_key_slice(&key), &found, &value);
    if (rc != 0 && rc != ERR_DAMAGED && rc != ERR_NOT_FOUND) {
        return rc;
    }
    if (rc == ERR_NOT_FOUND || !slice_starts(found, row_key_slice(&key))) {
        *ret_job = MACHINE_DONE;
    } else if (found.size > key.size) {
        /* Staged rows without a job are left from a snapshot whose installation never began. */
        *ret_job = MACHINE_DISCARD;
    } else {
        /* If the job is unreadable, the state may be half installed, so it must be wiped. */
        const bool valid = rc == 0 && value.size == 1 && value.bytes[0] <= MACHINE_REPLACE;
        *ret_job = valid ? (enum machine_job)value.bytes[0] : MACHINE_WIPE;
    }
    return 0;
}

int machine_install(struct txn *txn, uint32_t group, const struct machine_arc *arc) {
    enum machine_job job = MACHINE_REPLACE;
    return machine_job_step(txn, group, arc, SIZE_MAX, &job);
}
