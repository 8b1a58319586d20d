/* Operations on all rows of an arc: export, digest, wipe, and the staging and installation of a snapshot. */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/rows/rows_internal.h"

#define PIECE_ROW_FIELDS 3 /* table, key, value */
#define PIECE_ROW_HEADS 16 /* Upper bound on the CBOR overhead of one row. */
#define ROW_COST 256       /* Bytes of a step's budget for writing or deleting a row, apart from its value. */
#define STAGE_HEAD_SIZE 5  /* group, table */
#define STAGE_GROUP_SIZE 4

/* ---- walking an arc ---- */

void machine_cursor_init(struct machine_cursor *c) {
    *c = (struct machine_cursor){.table = TABLE_COUNT};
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
static int cursor_peek(struct txn *t, const struct machine_arc *arc, const struct machine_cursor *c, struct slice *key,
                       struct slice *value) {
    struct row_key first, last;
    int rc = 0;
    if (c->key_size > 0) {
        rc = txn_next(t, c->table, (struct slice){c->key, c->key_size}, key, value);
    } else {
        machine_range(arc, &first, &last);
        rc = txn_seek(t, c->table, row_key_slice(&first), key, value);
    }
    bool row = rc == 0 || rc == ERR_DAMAGED; /* A corrupt row of the next arc is ignored too. */
    return row && !in_range(arc, *key) ? ERR_NOT_FOUND : rc;
}

/* Reads the arc's next row in any table; cursor_take then moves past it. After the last row, sets c->done and returns
 * ERR_NOT_FOUND. */
static int cursor_next(struct txn *t, const struct machine_arc *arc, struct machine_cursor *c, struct slice *key,
                       struct slice *value) {
    if (!c->started) {
        c->started = true;
        c->table = table_at(arc, 0);
    }
    int rc = ERR_NOT_FOUND;
    while (!c->done && rc == ERR_NOT_FOUND) {
        rc = cursor_peek(t, arc, c, key, value);
        if (rc == ERR_NOT_FOUND) {
            c->table = table_after(arc, c->table);
            c->key_size = 0;
            c->done = c->table == TABLE_COUNT;
        }
    }
    return rc;
}

static void cursor_take(struct machine_cursor *c, struct slice key) {
    CHECK(key.size > 0 && key.size <= TXN_KEY_MAX);
    memcpy(c->key, key.bytes, key.size);
    c->key_size = key.size;
}

/* ---- export and digest ---- */

int machine_export(struct txn *t, const struct machine_arc *arc, struct machine_cursor *c, size_t max_bytes,
                   struct buf *out) {
    size_t mark = out->size;
    CHECK(max_bytes > 0 && max_bytes <= MACHINE_PIECE_MAX);
    while (!c->done) {
        struct slice key, value;
        int rc = cursor_next(t, arc, c, &key, &value);
        if (rc != 0) {
            return rc == ERR_NOT_FOUND ? 0 : rc;
        }
        size_t size = out->size - mark;
        if (size > 0 && size + key.size + value.size + PIECE_ROW_HEADS > max_bytes) {
            return 0;
        }
        cbor_put_array(out, PIECE_ROW_FIELDS);
        cbor_put_uint(out, c->table);
        cbor_put_bytes(out, key.bytes, key.size);
        cbor_put_bytes(out, value.bytes, value.size);
        if (out->error) {
            return out->error;
        }
        cursor_take(c, key);
    }
    return 0;
}

int machine_export_skip(struct txn *t, const struct machine_arc *arc, struct machine_cursor *c) {
    struct slice key = {0}, value;
    int rc = cursor_next(t, arc, c, &key, &value);
    if (rc == ERR_DAMAGED) {
        cursor_take(c, key);
    }
    return rc == ERR_DAMAGED || rc == ERR_NOT_FOUND ? 0 : rc;
}

int machine_digest_some(struct txn *t, const struct machine_arc *arc, struct machine_cursor *c, size_t max_bytes,
                        struct digest *sum) {
    struct slice key, value;
    size_t bytes = 0;
    int rc = 0;
    CHECK(max_bytes > 0);
    while (rc == 0 && bytes < max_bytes) {
        rc = cursor_next(t, arc, c, &key, &value);
        if (rc != 0) {
            break;
        }
        uint8_t table = (uint8_t)c->table;
        const struct digest_part parts[] = {
            {sum->bytes, sizeof(sum->bytes)},
            {&table, sizeof(table)},
            {key.bytes, key.size},
            {value.bytes, value.size},
        };
        struct digest next;
        digest_of_parts(parts, sizeof(parts) / sizeof(parts[0]), &next);
        *sum = next;
        bytes += key.size + value.size;
        cursor_take(c, key);
    }
    CHECK(rc != ERR_NOT_FOUND || c->done);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int machine_digest(struct txn *t, const struct machine_arc *arc, struct digest *out) {
    struct machine_cursor c;
    struct digest sum = {{0}};
    machine_cursor_init(&c);
    int rc = machine_digest_some(t, arc, &c, SIZE_MAX, &sum);
    if (rc == 0) {
        CHECK(c.done);
        *out = sum;
    }
    return rc;
}

/* ---- wiping ---- */

/* The functions with a `budget` subtract their work from it, in bytes. They have finished if any of it remains. */

static int delete_range(struct txn *t, enum txn_table table, const struct row_key *first, const struct row_key *last,
                        size_t *budget) {
    const size_t most = *budget / ROW_COST + 1;
    size_t deleted = 0;
    int rc = txn_del_range(t, table, row_key_slice(first), row_key_slice(last), most, &deleted);
    *budget = deleted == most ? 0 : *budget - deleted * ROW_COST;
    return rc;
}

static int wipe_some(struct txn *t, const struct machine_arc *arc, size_t *budget) {
    struct row_key first, last;
    size_t count = 0;
    int rc = 0;
    const enum txn_table *tables = machine_tables(arc, &count);
    machine_range(arc, &first, &last);
    for (size_t i = 0; i < count && rc == 0 && *budget > 0; i++) {
        rc = delete_range(t, tables[i], &first, &last, budget);
    }
    return rc;
}

int machine_wipe(struct txn *t, const struct machine_arc *arc) {
    size_t budget = SIZE_MAX;
    return wipe_some(t, arc, &budget);
}

/* ---- staging and installing ---- */

/* This key is the prefix of the group's staged rows. By itself, it is the key of an unfinished job. */
static void stage_group(uint32_t group, struct row_key *out) {
    put_u32(out->bytes, group);
    out->size = STAGE_GROUP_SIZE;
}

static int discard_some(struct txn *t, uint32_t group, size_t *budget) {
    struct row_key at;
    stage_group(group, &at);
    return delete_range(t, TABLE_STAGE, &at, &at, budget);
}

int machine_stage_clear(struct txn *t, uint32_t group) {
    size_t budget = SIZE_MAX;
    return discard_some(t, group, &budget);
}

static int stage_row(struct txn *t, uint32_t group, enum txn_table table, struct slice key, struct slice value) {
    struct row_key staged;
    CHECK(key.size <= TXN_KEY_MAX - STAGE_HEAD_SIZE);
    stage_group(group, &staged);
    staged.bytes[STAGE_GROUP_SIZE] = (uint8_t)table;
    memcpy(staged.bytes + STAGE_HEAD_SIZE, key.bytes, key.size);
    staged.size = STAGE_HEAD_SIZE + key.size;
    return txn_put(t, TABLE_STAGE, row_key_slice(&staged), value);
}

static int stage_rows(struct txn *t, uint32_t group, const struct machine_arc *arc, struct cbor_reader *r,
                      struct chunk_ref *space) {
    int rc = 0;
    while (rc == 0 && r->offset < r->size) {
        struct slice key = {0}, value = {0};
        cbor_expect_array(r, PIECE_ROW_FIELDS);
        enum txn_table table = (enum txn_table)cbor_get_uint(r, TABLE_COUNT - 1);
        key.bytes = cbor_get_bytes(r, TXN_KEY_MAX - STAGE_HEAD_SIZE, &key.size);
        value.bytes = cbor_get_bytes(r, MACHINE_ROW_MAX, &value.size);
        rc = r->error ? r->error : machine_row_check(arc, table, key, value, space);
        if (rc == 0) {
            rc = stage_row(t, group, table, key, value);
        }
    }
    return rc;
}

int machine_stage(struct txn *t, uint32_t group, const struct machine_arc *arc, const uint8_t *piece, size_t size) {
    struct cbor_reader r;
    CHECK(piece || size == 0);
    struct chunk_ref *space = malloc(COMMAND_CHUNKS_MAX * sizeof(*space));
    if (!space) {
        return ERR_NOMEM;
    }
    cbor_reader_init(&r, piece, size);
    int rc = stage_rows(t, group, arc, &r, space);
    free(space);
    return rc;
}

/* Copies the value first, because a write may move the page that holds it. */
static int install_row(struct txn *t, const struct row_key *staged, struct slice value, struct buf *copy) {
    const struct slice key = {staged->bytes + STAGE_HEAD_SIZE, staged->size - STAGE_HEAD_SIZE};
    enum txn_table table = (enum txn_table)staged->bytes[STAGE_GROUP_SIZE];
    buf_clear(copy);
    buf_append(copy, value.bytes, value.size);
    if (copy->error) {
        return copy->error;
    }
    return txn_put(t, table, key, (struct slice){copy->bytes, copy->size});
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
        if (key.bytes[STAGE_GROUP_SIZE] == (uint8_t)tables[i]) {
            return in_range(arc, row);
        }
    }
    return false;
}

static int move_some(struct txn *t, uint32_t group, const struct machine_arc *arc, size_t *budget) {
    struct row_key at, all;
    struct slice key, value;
    struct buf copy;
    int rc = 0;
    stage_group(group, &all);
    buf_init(&copy, MACHINE_ROW_MAX);
    while (rc == 0 && *budget > 0) {
        rc = txn_seek(t, TABLE_STAGE, row_key_slice(&all), &key, &value);
        if ((rc == 0 || rc == ERR_DAMAGED) && !slice_starts(key, row_key_slice(&all))) {
            rc = ERR_NOT_FOUND;
        } else if (rc == 0 && !staged_for(arc, key)) {
            rc = ERR_CORRUPT;
        } else if (rc == 0) {
            const size_t cost = ROW_COST + value.size;
            *budget -= cost < *budget ? cost : *budget;
            memcpy(at.bytes, key.bytes, key.size);
            at.size = key.size;
            rc = install_row(t, &at, value, &copy);
            rc = rc ? rc : txn_del(t, TABLE_STAGE, row_key_slice(&at));
        }
    }
    buf_release(&copy);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* ---- jobs ---- */

int machine_job_step(struct txn *t, uint32_t group, const struct machine_arc *arc, size_t budget,
                     enum machine_job *job) {
    static const enum machine_job next[] = {[MACHINE_DISCARD] = MACHINE_DONE,
                                            [MACHINE_WIPE] = MACHINE_DISCARD,
                                            [MACHINE_MOVE] = MACHINE_DONE,
                                            [MACHINE_REPLACE] = MACHINE_MOVE};
    struct row_key key;
    CHECK(budget > 0);
    stage_group(group, &key);
    int rc = txn_del(t, TABLE_STAGE, row_key_slice(&key));
    rc = rc == ERR_NOT_FOUND ? 0 : rc;
    while (rc == 0 && budget > 0 && *job != MACHINE_DONE) {
        if (*job == MACHINE_DISCARD) {
            rc = discard_some(t, group, &budget);
        } else if (*job == MACHINE_MOVE) {
            rc = move_some(t, group, arc, &budget);
        } else {
            rc = wipe_some(t, arc, &budget);
        }
        *job = rc == 0 && budget > 0 ? next[*job] : *job;
    }
    const uint8_t stored = (uint8_t)*job;
    return rc || *job == MACHINE_DONE ? rc : txn_put(t, TABLE_STAGE, row_key_slice(&key), (struct slice){&stored, 1});
}

int machine_job_get(struct txn *t, uint32_t group, enum machine_job *ret_job) {
    struct row_key key;
    struct slice found, value;
    stage_group(group, &key);
    int rc = txn_seek(t, TABLE_STAGE, row_key_slice(&key), &found, &value);
    if (rc != 0 && rc != ERR_DAMAGED && rc != ERR_NOT_FOUND) {
        return rc;
    }
    if (rc == ERR_NOT_FOUND || !slice_starts(found, row_key_slice(&key))) {
        *ret_job = MACHINE_DONE;
    } else if (found.size > key.size) {
        *ret_job = MACHINE_DISCARD;
    } else {
        const bool valid = rc == 0 && value.size == 1 && value.bytes[0] <= MACHINE_REPLACE;
        *ret_job = valid ? (enum machine_job)value.bytes[0] : MACHINE_WIPE;
    }
    return 0;
}

int machine_install(struct txn *t, uint32_t group, const struct machine_arc *arc) {
    enum machine_job job = MACHINE_REPLACE;
    return machine_job_step(t, group, arc, SIZE_MAX, &job);
}
