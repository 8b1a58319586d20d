/* Keeps the large values of names in segments, counts their use and compacts them; see heap_internal.h. */
#include "node/store/tables/heap_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "node/store/store_impl.h"
#include "node/store/tables/heads_internal.h"
#include "node/store/tables/leaf_prefetch_internal.h"
#include "node/store/tables/table_list_internal.h"

#define POINTER_SIZE 17
#define POINTER_ROW_MIN (POINTER_SIZE + TXN_SUM_SIZE)
#define POINTER_ROW_MAX (POINTER_ROW_MIN + HEAD_SIZE_MAX + TXN_SUM_SIZE)
#define RECORD_HEAD 7
#define USAGE_SIZE 8
/*
 * The table number in the checksums of usage rows; part of the format. The ordinary table with the same number has
 * longer keys, so their rows cannot be confused.
 */
#define USAGE_TABLE 13
#define KEY_SIZE 8
#define NO_SEGMENT 0   /* in the pointer of a row whose segment was lost */
#define SWEEP_MAX 1024 /* segments that one transaction examines */
#define PARTS 1024     /* the unit of the share of garbage in a segment */
#define SPARSE_PARTS (PARTS / 8 * 3)
#define SPACE_OF_MOVE 8  /* moving the smallest value copies pages of this many times its size */
#define TABLES_SHARE 256 /* the leaves of the heap's tables take about 1/N of the size of its segments */

struct heap_change {
    uint64_t segment;
    int64_t live;  /* change in the bytes that rows point to */
    int64_t bytes; /* change in size, if the segment is created or deleted */
    UT_hash_handle hh;
};

struct pointer {
    uint64_t segment;
    uint32_t offset, size;
    struct slice head; /* with its checksum; may be empty */
};

bool heap_serves(enum txn_table table) {
    return table == TABLE_NAMES || table == TABLE_OLD_VERSIONS;
}

static MDB_val segment_key(uint8_t key[KEY_SIZE], uint64_t segment) {
    put_u64(key, segment);
    return (MDB_val){.mv_size = KEY_SIZE, .mv_data = key};
}

/* LMDB takes a pointer to writable bytes and does not write to them. */
static MDB_val to_val(const uint8_t *bytes, size_t size) {
    union {
        const void *in;
        void *out;
    } u = {.in = bytes};
    return (MDB_val){.mv_size = size, .mv_data = u.out};
}

static uint32_t record_size(size_t key_size, uint32_t size) {
    return RECORD_HEAD + (uint32_t)key_size + size;
}

/* ---- transactions ------------------------------------------------------------------------------------------------ */

static struct slice slice_of(const MDB_val *v) {
    return (struct slice){v->mv_data, v->mv_size};
}

/* Verifies and decodes a row of the usage table. */
static int usage_read(const MDB_val *key, const MDB_val *value, int64_t *ret_live, int64_t *ret_bytes) {
    const uint8_t *p = value->mv_data;
    if (key->mv_size != KEY_SIZE || get_u64(key->mv_data) == UINT64_MAX) {
        return MDB_CORRUPTED;
    }
    if (value->mv_size != USAGE_SIZE + TXN_SUM_SIZE) {
        return MDB_CORRUPTED;
    }
    if (!store_row_is_intact(USAGE_TABLE, slice_of(key), slice_of(value))) {
        return MDB_CORRUPTED;
    }
    *ret_live = get_u32(p);
    *ret_bytes = get_u32(p + 4);
    if (*ret_live > *ret_bytes) {
        return MDB_CORRUPTED;
    }
    return 0;
}

/* A reader must not read h->next, which the writer's thread changes. */
void heap_begin(struct heap_txn *t, struct heap *h, MDB_txn *txn, struct map_read *read, bool write) {
    *t = (struct heap_txn){.heap = h, .txn = txn, .read = read, .next = write ? h->next : 0};
}

void heap_end(struct heap_txn *t, bool committed) {
    struct heap_change *change, *next;
    struct heap *h = t->heap;
    HASH_ITER(hh, t->changes, change, next) {
        if (committed) {
            h->live += (uint64_t)change->live;
            h->bytes += (uint64_t)change->bytes;
        }
        HASH_DEL(t->changes, change);
        free(change);
    }
    if (committed) {
        CHECK(t->used == 0);
        CHECK(h->live <= h->bytes);
        h->next = t->next;
    }
    free(t->filling);
    t->filling = NULL;
}

/* ---- counting ---------------------------------------------------------------------------------------------------- */

static int note_change(struct heap_txn *t, uint64_t segment, int64_t live, int64_t bytes) {
    struct heap_change *change;
    HASH_FIND(hh, t->changes, &segment, sizeof(segment), change);
    if (!change) {
        change = calloc(1, sizeof(*change));
        if (!change) {
            return ENOMEM;
        }
        change->segment = segment;
        HASH_ADD(hh, t->changes, segment, sizeof(change->segment), change);
    }
    change->live += live;
    change->bytes += bytes;
    return 0;
}

static int usage_get(const struct heap_txn *t, uint64_t segment, int64_t *ret_live, int64_t *ret_bytes) {
    uint8_t key[KEY_SIZE];
    MDB_val k = segment_key(key, segment), value;
    int rc = mdb_get(t->txn, t->heap->usage, &k, &value);
    *ret_live = *ret_bytes = 0;
    if (rc == 0) {
        return usage_read(&k, &value, ret_live, ret_bytes);
    }
    if (rc == MDB_NOTFOUND) {
        return 0;
    }
    return rc;
}

static int put_usage(struct heap_txn *t, uint64_t segment, int64_t live, int64_t bytes) {
    uint8_t key[KEY_SIZE], usage[USAGE_SIZE + TXN_SUM_SIZE];
    MDB_val k = segment_key(key, segment), v = {.mv_size = sizeof(usage), .mv_data = usage};
    if (live > bytes || bytes > UINT32_MAX) {
        return MDB_CORRUPTED;
    }
    put_u32(usage, (uint32_t)live);
    put_u32(usage + 4, (uint32_t)bytes);
    put_u64(usage + USAGE_SIZE, store_row_sum(USAGE_TABLE, slice_of(&k), (struct slice){usage, USAGE_SIZE}));
    return mdb_put(t->txn, t->heap->usage, &k, &v, 0);
}

static int delete_segment(struct heap_txn *t, uint64_t segment, bool has_usage) {
    uint8_t key[KEY_SIZE];
    MDB_val k = segment_key(key, segment);
    int rc = mdb_del(t->txn, t->heap->segments, &k, NULL);
    if (rc == 0 && has_usage) {
        rc = mdb_del(t->txn, t->heap->usage, &k, NULL);
    }
    if (rc == MDB_NOTFOUND) {
        return MDB_CORRUPTED;
    }
    return rc;
}

/* Applies a change to the usage table, and deletes the segment if it has no live bytes left. */
static int count_segment(struct heap_txn *t, struct heap_change *change) {
    int64_t live, bytes;
    TRY(usage_get(t, change->segment, &live, &bytes));
    int64_t left = live + change->live;
    if (left < 0) {
        return MDB_CORRUPTED;
    }
    if (left == 0) {
        change->bytes = -bytes;
        return delete_segment(t, change->segment, bytes > 0);
    }
    return put_usage(t, change->segment, left, bytes + change->bytes);
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static int put_segment(struct heap_txn *t, const MDB_val *bytes) {
    uint8_t key[KEY_SIZE];
    const uint64_t segment = t->next++;
    MDB_val k = segment_key(key, segment), v = *bytes;
    TRY(mdb_put(t->txn, t->heap->segments, &k, &v, 0));
    return note_change(t, segment, 0, (uint32_t)bytes->mv_size);
}

static int flush_filling(struct heap_txn *t) {
    const MDB_val bytes = {.mv_size = t->used, .mv_data = t->filling};
    t->used = 0;
    if (bytes.mv_size > 0) {
        return put_segment(t, &bytes);
    }
    return 0;
}

/* The content of one record in a segment. */
struct record {
    enum txn_table table;
    struct slice key, value, sum;
};

static uint32_t value_size(const struct record *record) {
    return (uint32_t)(record->value.size + record->sum.size);
}

static void write_record(uint8_t *at, const struct record *record) {
    at[0] = (uint8_t)record->table;
    put_u16(at + 1, (uint16_t)record->key.size);
    put_u32(at + 3, value_size(record));
    memcpy(at + RECORD_HEAD, record->key.bytes, record->key.size);
    store_join(at + RECORD_HEAD + record->key.size, record->value, record->sum);
}

/* A record above HEAP_SEGMENT bytes gets a segment of its own. */
static int append_large(struct heap_txn *t, const struct record *r, struct pointer *out) {
    uint32_t size = record_size(r->key.size, value_size(r));
    TRY(flush_filling(t));
    uint8_t *record = malloc(size);
    if (!record) {
        return ENOMEM;
    }
    write_record(record, r);
    *out = (struct pointer){.segment = t->next, .size = value_size(r)};
    int rc = put_segment(t, &(const MDB_val){.mv_size = size, .mv_data = record});
    free(record);
    return rc;
}

static int append(struct heap_txn *t, const struct record *record, struct pointer *out) {
    uint32_t size = record_size(record->key.size, value_size(record));
    if (size > HEAP_SEGMENT) {
        TRY(append_large(t, record, out));
        return note_change(t, out->segment, size, 0);
    }

    if (t->used + size > HEAP_SEGMENT) {
        TRY(flush_filling(t));
    }
    if (!t->filling) {
        t->filling = malloc(HEAP_SEGMENT);
    }
    if (!t->filling) {
        return ENOMEM;
    }

    write_record(t->filling + t->used, record);
    *out = (struct pointer){.segment = t->next, .offset = t->used, .size = value_size(record)};
    t->used += size;
    return note_change(t, out->segment, size, 0);
}

/* The head may point into the row that this replaces. */
static int put_pointer(MDB_cursor *cursor, enum txn_table table, MDB_val *key, const struct pointer *pointer) {
    uint8_t stored[POINTER_ROW_MAX];
    const size_t size = POINTER_SIZE + pointer->head.size;
    MDB_val v = {.mv_size = size + TXN_SUM_SIZE, .mv_data = stored};
    CHECK(v.mv_size <= sizeof(stored));
    stored[0] = HEAP_POINTER;
    put_u64(stored + 1, pointer->segment);
    put_u32(stored + 9, pointer->offset);
    put_u32(stored + 13, pointer->size);
    store_join(stored + POINTER_SIZE, pointer->head, (struct slice){0});
    put_u64(stored + size, store_row_sum(table, slice_of(key), (struct slice){stored, size}));
    return mdb_cursor_put(cursor, key, &v, 0);
}

/* The head gets a checksum of its own, so `value` must be known to be intact. */
static int put_with_head(MDB_cursor *cursor, enum txn_table table, MDB_val *key, struct pointer pointer,
                         struct slice value) {
    uint8_t stored[HEAD_SIZE_MAX + TXN_SUM_SIZE];
    const struct slice head = head_of_value(value);
    if (head.size > 0) {
        memcpy(stored, head.bytes, head.size);
        put_u64(stored + head.size, store_row_sum(table, slice_of(key), head));
        pointer.head = (struct slice){stored, head.size + TXN_SUM_SIZE};
    }
    return put_pointer(cursor, table, key, &pointer);
}

static int put_plain(MDB_cursor *cursor, MDB_val *key, struct slice value, struct slice sum) {
    MDB_val v = {.mv_size = 1 + value.size + sum.size};
    TRY(mdb_cursor_put(cursor, key, &v, MDB_RESERVE));
    *(uint8_t *)v.mv_data = HEAP_PLAIN;
    store_join((uint8_t *)v.mv_data + 1, value, sum);
    return 0;
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

/* Decodes a row's tag and pointer. *ret_is is false if the value is in the row. The only error is HEAP_ROW_CORRUPT. */
static int read_pointer(enum txn_table table, const MDB_val *key, const MDB_val *stored, bool *ret_is,
                        struct pointer *out) {
    const uint8_t *bytes = stored->mv_data;
    if (stored->mv_size == 0 || bytes[0] > HEAP_POINTER) {
        return HEAP_ROW_CORRUPT;
    }
    *ret_is = bytes[0] == HEAP_POINTER;
    if (!*ret_is) {
        return 0;
    }
    if (stored->mv_size < POINTER_ROW_MIN || stored->mv_size > POINTER_ROW_MAX) {
        return HEAP_ROW_CORRUPT;
    }
    if (!store_row_is_intact(table, slice_of(key), slice_of(stored))) {
        return HEAP_ROW_CORRUPT;
    }
    *out = (struct pointer){.segment = get_u64(bytes + 1),
                            .offset = get_u32(bytes + 9),
                            .size = get_u32(bytes + 13),
                            .head = {bytes + POINTER_SIZE, stored->mv_size - POINTER_ROW_MIN}};
    return 0;
}

static int segment_bytes(const struct heap_txn *t, uint64_t segment, MDB_val *out) {
    uint8_t key[KEY_SIZE];
    MDB_val k = segment_key(key, segment);
    if (segment == t->next && t->filling) {
        *out = (MDB_val){.mv_size = t->used, .mv_data = t->filling};
        return 0;
    }
    int rc = mdb_get(t->txn, t->heap->segments, &k, out);
    if (rc == MDB_NOTFOUND) {
        return HEAP_ROW_CORRUPT;
    }
    return rc;
}

static bool is_record_of(const uint8_t *record, enum txn_table table, const MDB_val *key, uint32_t size) {
    return record[0] == table && get_u16(record + 1) == key->mv_size && get_u32(record + 3) == size &&
           memcmp(record + RECORD_HEAD, key->mv_data, key->mv_size) == 0;
}

int heap_follow(struct heap_txn *t, enum txn_table table, const MDB_val *key, const MDB_val *stored, bool prefers_head,
                struct slice *ret_value) {
    struct pointer p;
    MDB_val segment;
    bool is_pointer;
    TRY(read_pointer(table, key, stored, &is_pointer, &p));
    if (!is_pointer) {
        *ret_value = (struct slice){(const uint8_t *)stored->mv_data + 1, stored->mv_size - 1};
        return 0;
    }
    if (prefers_head && p.head.size > 0) {
        *ret_value = p.head;
        return 0;
    }

    TRY(segment_bytes(t, p.segment, &segment));
    uint64_t size = (uint64_t)RECORD_HEAD + key->mv_size + p.size;
    if (p.offset + size > segment.mv_size) {
        return HEAP_ROW_CORRUPT;
    }
    const uint8_t *record;
    TRY(map_read(t->read, (const uint8_t *)segment.mv_data + p.offset, (size_t)size, &record));
    if (!is_record_of(record, table, key, p.size)) {
        return HEAP_ROW_CORRUPT;
    }
    *ret_value = (struct slice){record + RECORD_HEAD + key->mv_size, p.size};
    return 0;
}

/* ---- rows -------------------------------------------------------------------------------------------------------- */

int heap_forget(struct heap_txn *t, enum txn_table table, const MDB_val *key, const MDB_val *stored) {
    struct pointer p;
    MDB_val segment;
    bool is_pointer;
    /* A row with a bad pointer or a missing segment can be deleted too. */
    if (read_pointer(table, key, stored, &is_pointer, &p) != 0 || !is_pointer) {
        return 0;
    }
    t->dropped += p.size;
    int rc = segment_bytes(t, p.segment, &segment);
    if (rc == HEAP_ROW_CORRUPT) {
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    return note_change(t, p.segment, -(int64_t)record_size(key->mv_size, p.size), 0);
}

int heap_put(struct heap_txn *t, enum txn_table table, MDB_cursor *cursor, MDB_val *key, struct slice value,
             struct slice sum) {
    struct pointer p;
    MDB_val stored;
    int rc = mdb_cursor_get(cursor, key, &stored, MDB_SET);
    if (rc == 0) {
        TRY(heap_forget(t, table, key, &stored));
    } else if (rc != MDB_NOTFOUND) {
        return rc;
    }

    if (value.size < HEAP_VALUE_MIN) {
        return put_plain(cursor, key, value, sum);
    }
    t->appended += value.size;
    TRY(append(t, &(const struct record){table, slice_of(key), value, sum}, &p));
    const bool is_verified = sum.size > 0; /* otherwise these are stored bytes, as they were read */
    if (t->writes_heads && is_verified) {
        return put_with_head(cursor, table, key, p, value);
    }
    return put_pointer(cursor, table, key, &p);
}

bool heap_lacks_head(const MDB_val *stored) {
    return stored->mv_size == POINTER_ROW_MIN && *(const uint8_t *)stored->mv_data == HEAP_POINTER;
}

int heap_add_head(struct heap_txn *t, enum txn_table table, MDB_cursor *cursor, MDB_val *key, const MDB_val *stored) {
    struct pointer p;
    struct slice value;
    bool is_pointer;
    CHECK(t->writes_heads);
    if (read_pointer(table, key, stored, &is_pointer, &p) != 0 || !is_pointer) {
        return 0;
    }
    int rc = heap_follow(t, table, key, stored, false, &value);
    if (rc == 0 && store_row_is_intact(table, slice_of(key), value)) {
        value.size -= TXN_SUM_SIZE;
        rc = put_with_head(cursor, table, key, p, value);
    }
    map_read_end(t->read);
    return rc == HEAP_ROW_CORRUPT ? 0 : rc;
}

/* ---- compaction -------------------------------------------------------------------------------------------------- */

/* Whether the row still points to this record. If so, *ret_head points into the row. */
static int points_here(MDB_cursor *cursor, enum txn_table table, MDB_val *key, uint64_t segment, uint32_t offset,
                       bool *ret_yes, struct slice *ret_head) {
    struct pointer p;
    MDB_val stored;
    bool is_pointer = false;
    int rc = mdb_cursor_get(cursor, key, &stored, MDB_SET);
    *ret_yes = false;
    if (rc == MDB_NOTFOUND) {
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    if (read_pointer(table, key, &stored, &is_pointer, &p) != 0) {
        return 0;
    }
    *ret_yes = is_pointer && p.segment == segment && p.offset == offset;
    if (*ret_yes) {
        *ret_head = p.head;
    }
    return 0;
}

/* Parses the record at offset `at`. Returns false if it is malformed or truncated. */
static bool record_at(const MDB_val *segment, size_t at, struct record *out) {
    const uint8_t *p = (const uint8_t *)segment->mv_data + at;
    size_t left = segment->mv_size - at;
    if (left < RECORD_HEAD || p[0] >= TABLE_COUNT || !heap_serves(p[0])) {
        return false;
    }
    *out = (struct record){.table = p[0], .key = {p + RECORD_HEAD, get_u16(p + 1)}};
    out->value = (struct slice){p + RECORD_HEAD + out->key.size, get_u32(p + 3)};
    left -= RECORD_HEAD;
    return out->key.size > 0 && out->key.size <= left && out->value.size <= left - out->key.size;
}

bool heap_is_usage(struct slice key, struct slice stored) {
    return key.size == KEY_SIZE && store_row_is_intact(USAGE_TABLE, key, stored);
}

bool heap_is_segment(struct slice key, struct slice stored) {
    const MDB_val segment = to_val(stored.bytes, stored.size);
    struct record first;
    if (key.size != KEY_SIZE || !record_at(&segment, 0, &first)) {
        return false;
    }
    return store_row_is_intact(first.table, first.key, first.value);
}

/*
 * Reads a segment of an earlier transaction from the file, because the disk may fail to read it. The caller may free
 * all read buffers right afterwards: the transaction is committing, so none of its earlier results are in use.
 */
static int segment_read(const struct heap_txn *t, MDB_val *segment) {
    const uint8_t *bytes;
    TRY(map_read(t->read, segment->mv_data, segment->mv_size, &bytes));
    *segment = to_val(bytes, segment->mv_size);
    return 0;
}

static int move_live_records(struct heap_txn *t, MDB_cursor *const *cursors, uint64_t segment, uint64_t *ret_moved) {
    MDB_val bytes;
    struct record record;
    TRY(segment_bytes(t, segment, &bytes));
    TRY(segment_read(t, &bytes));
    size_t at = 0;
    while (at < bytes.mv_size && record_at(&bytes, at, &record)) {
        MDB_val key = {.mv_size = record.key.size, .mv_data = (uint8_t *)bytes.mv_data + at + RECORD_HEAD};
        uint32_t size = record_size(record.key.size, value_size(&record));
        struct pointer p;
        struct slice head = {0};
        bool live;
        TRY(points_here(cursors[record.table], record.table, &key, segment, (uint32_t)at, &live, &head));
        if (live) {
            *ret_moved += size;
            TRY(append(t, &record, &p));
            p.head = head;
            TRY(put_pointer(cursors[record.table], record.table, &key, &p));
            TRY(note_change(t, segment, -(int64_t)size, 0));
        }
        at += size;
    }
    return 0;
}

/*
 * Appends the live records of a segment again. A value keeps its checksum, so a corrupt one stays detectable. Records
 * after a malformed one, or in an unreadable segment, cannot be enumerated. The segment then stays, because their rows
 * can still locate them.
 */
static int move_segment(struct heap_txn *t, MDB_cursor *const *cursors, uint64_t segment, uint64_t *ret_moved) {
    int rc = move_live_records(t, cursors, segment, ret_moved);
    map_read_end(t->read);
    if (rc == HEAP_ROW_CORRUPT) {
        return 0; /* reads of the affected rows report the corruption */
    }
    return rc;
}

/* Whether more than `parts` of a segment from an earlier transaction are garbage, after this transaction's changes. */
static int test_sparse(const struct heap_txn *t, const MDB_val *key, const MDB_val *usage, int64_t parts,
                       uint64_t *ret_segment, bool *ret_sparse) {
    struct heap_change *c;
    int64_t live, bytes;
    TRY(usage_read(key, usage, &live, &bytes));
    uint64_t segment = get_u64(key->mv_data);
    HASH_FIND(hh, t->changes, &segment, sizeof(segment), c);
    if (c) {
        live += c->live;
    }
    *ret_segment = segment;
    *ret_sparse = live > 0 && (bytes - live) * PARTS > bytes * parts; /* count_segment() deletes an empty one */
    return 0;
}

/* The bytes that this transaction may compact. Deletions count too, because a full disk admits no other writes. */
static uint64_t moves_max(const struct heap_txn *t, uint64_t space_bytes) {
    uint64_t dropped = MIN(t->dropped, HEAP_DROPPED_MAX);
    uint64_t earned = MAX(t->appended, dropped);
    return MIN(earned, space_bytes / SPACE_OF_MOVE);
}

/* Compacts sparse segments. Each transaction continues where the previous one stopped, and wraps around. */
static int sweep(struct heap_txn *t, MDB_cursor *const *cursors, uint64_t most, int64_t parts) {
    struct heap *h = t->heap;
    uint8_t from[KEY_SIZE];
    uint64_t moved = 0;
    MDB_cursor *cursor;
    int rc = 0;
    TRY(mdb_cursor_open(t->txn, h->usage, &cursor));
    for (uint32_t i = 0; i < SWEEP_MAX && moved < most; i++) {
        MDB_val key = segment_key(from, h->sweep), usage;
        bool is_sparse;
        rc = mdb_cursor_get(cursor, &key, &usage, MDB_SET_RANGE);
        if (rc == MDB_NOTFOUND) {
            h->sweep = 0;
            rc = 0;
            break;
        }

        uint64_t segment = 0;
        if (rc == 0) {
            rc = test_sparse(t, &key, &usage, parts, &segment, &is_sparse);
        }
        h->sweep = segment + 1;
        if (rc != 0) {
            break;
        }
        if (!is_sparse) {
            continue;
        }
        rc = move_segment(t, cursors, segment, &moved);
        if (rc != 0) {
            break;
        }
    }
    mdb_cursor_close(cursor);
    return rc;
}

bool heap_has_garbage(const struct heap *h, uint64_t allowed_bytes) {
    const uint64_t garbage = h->bytes - h->live;
    return garbage > allowed_bytes && !(h->stuck && garbage == h->swept_garbage);
}

/* The segments with more than half of the average share hold at least half of the garbage. */
int heap_reclaim(struct heap_txn *t, MDB_cursor *const *cursors, uint64_t step_bytes) {
    struct heap *h = t->heap;
    const uint64_t garbage = h->bytes - h->live;
    CHECK(garbage > 0 && garbage <= h->bytes);
    int rc = sweep(t, cursors, step_bytes, (int64_t)(garbage * (PARTS / 2) / h->bytes));
    h->stuck = h->sweep == 0 && !t->changes && garbage == h->swept_garbage;
    if (h->sweep == 0) {
        h->swept_garbage = garbage;
    }
    return rc;
}

uint64_t heap_copied_bytes(const struct heap_txn *t, size_t page_size) {
    const uint64_t scattered = (uint64_t)HASH_COUNT(t->changes) * HEAP_DBS * page_size;
    const uint64_t all = t->heap->bytes / TABLES_SHARE;
    return MIN(scattered, all);
}

int heap_prepare(struct heap_txn *t, MDB_cursor *const *cursors, uint64_t space_bytes) {
    const uint64_t most = moves_max(t, space_bytes);
    struct heap *h = t->heap;
    struct heap_change *change, *next;
    CHECK(h->live <= h->bytes);
    if (most > 0 && h->bytes - h->live > h->live + HEAP_GARBAGE_MIN) {
        TRY(sweep(t, cursors, most, SPARSE_PARTS));
    }
    TRY(flush_filling(t));
    HASH_ITER(hh, t->changes, change, next) {
        TRY(count_segment(t, change));
    }
    return 0;
}

/* ---- opening ----------------------------------------------------------------------------------------------------- */

static int count_all(struct heap *h, MDB_txn *txn, const struct map_read *read) {
    MDB_cursor *cursor;
    MDB_val key, value;
    *h = (struct heap){.segments = h->segments, .usage = h->usage, .next = NO_SEGMENT + 1};
    TRY(mdb_cursor_open(txn, h->usage, &cursor));
    int rc = mdb_cursor_get(cursor, &key, &value, MDB_FIRST);
    for (uint64_t count = 1; rc == 0; count++) {
        int64_t live, bytes;
        leaf_prefetch(read, txn, HEAP_USAGE_NAME, slice_of(&key), count);
        rc = usage_read(&key, &value, &live, &bytes);
        if (rc != 0) {
            break;
        }
        h->next = get_u64(key.mv_data) + 1;
        h->live += (uint64_t)live;
        h->bytes += (uint64_t)bytes;
        rc = mdb_cursor_get(cursor, &key, &value, MDB_NEXT);
    }
    mdb_cursor_close(cursor);
    if (rc == MDB_NOTFOUND) {
        return 0;
    }
    return rc;
}

/* Whether the pointer leads to the row's record. After a read error, the record is assumed to be there. */
static bool pointer_is_valid(const struct heap_txn *t, enum txn_table table, const MDB_val *key,
                             const struct pointer *p) {
    MDB_val segment;
    const uint8_t *record;
    size_t head = RECORD_HEAD + key->mv_size;
    if (segment_bytes(t, p->segment, &segment) != 0 || p->offset + head + p->size > segment.mv_size) {
        return false;
    }
    bool unread = map_read(t->read, (const uint8_t *)segment.mv_data + p->offset, head, &record) != 0;
    bool is_valid = unread || is_record_of(record, table, key, p->size);
    map_read_end(t->read);
    return is_valid;
}

/*
 * Counts a row's record as live. If the record is lost, the pointer is set to NO_SEGMENT, because a future segment may
 * get the same number.
 */
static int recount_row(struct heap_txn *t, enum txn_table table, MDB_cursor *cursor, const MDB_val *key,
                       const MDB_val *stored) {
    uint8_t own[TXN_KEY_MAX];
    struct pointer p;
    bool is_pointer;
    int rc = read_pointer(table, key, stored, &is_pointer, &p);
    if (rc != 0 || !is_pointer || p.segment == NO_SEGMENT) {
        return 0;
    }
    if (pointer_is_valid(t, table, key, &p)) {
        return note_change(t, p.segment, record_size(key->mv_size, p.size), 0);
    }

    MDB_val k = {.mv_size = key->mv_size, .mv_data = own};
    memcpy(own, key->mv_data, key->mv_size);
    p.segment = NO_SEGMENT;
    return put_pointer(cursor, table, &k, &p);
}

static int recount_rows(struct heap_txn *t, enum txn_table table, MDB_dbi rows) {
    MDB_cursor *cursor;
    MDB_val key, stored;
    TRY(mdb_cursor_open(t->txn, rows, &cursor));
    int rc = mdb_cursor_get(cursor, &key, &stored, MDB_FIRST);
    for (uint64_t count = 1; rc == 0; count++) {
        leaf_prefetch(t->read, t->txn, txn_table_name(table), slice_of(&key), count);
        rc = recount_row(t, table, cursor, &key, &stored);
        if (rc != 0) {
            break;
        }
        rc = mdb_cursor_get(cursor, &key, &stored, MDB_NEXT);
    }
    mdb_cursor_close(cursor);
    if (rc == MDB_NOTFOUND) {
        return 0;
    }
    return rc;
}

/* Writes the usage rows, and deletes the segments that no row points into. */
static int recount_segments(struct heap_txn *t) {
    MDB_cursor *cursor;
    MDB_val key, bytes;
    TRY(mdb_cursor_open(t->txn, t->heap->segments, &cursor));
    int rc = mdb_cursor_get(cursor, &key, &bytes, MDB_FIRST);
    for (uint64_t count = 1; rc == 0; count++) {
        leaf_prefetch(t->read, t->txn, HEAP_SEGMENTS_NAME, slice_of(&key), count);
        struct heap_change *change = NULL;
        uint64_t segment = key.mv_size == KEY_SIZE ? get_u64(key.mv_data) : NO_SEGMENT;
        HASH_FIND(hh, t->changes, &segment, sizeof(segment), change);
        if (change) {
            rc = put_usage(t, segment, change->live, (int64_t)bytes.mv_size);
        } else {
            rc = mdb_cursor_del(cursor, 0);
        }
        if (rc != 0) {
            break;
        }
        rc = mdb_cursor_get(cursor, &key, &bytes, MDB_NEXT);
    }
    mdb_cursor_close(cursor);
    if (rc == MDB_NOTFOUND) {
        return 0;
    }
    return rc;
}

static int recount_tables(struct heap_txn *t, const MDB_dbi *tables) {
    TRY(mdb_drop(t->txn, t->heap->usage, 0));
    for (enum txn_table table = 0; table < TABLE_COUNT; table++) {
        if (heap_serves(table)) {
            TRY(recount_rows(t, table, tables[table]));
        }
    }
    return recount_segments(t);
}

static int recount(struct heap *h, MDB_txn *txn, struct map_read *read, const MDB_dbi *tables) {
    struct heap_txn t = {.heap = h, .txn = txn, .read = read};
    int rc = recount_tables(&t, tables);
    heap_end(&t, false);
    return rc;
}

static int open_tables(struct heap *h, MDB_txn *txn) {
    TRY(table_list_open(txn, TREE_SEGMENTS, &h->segments));
    return table_list_open(txn, TREE_USAGE, &h->usage);
}

int heap_open(struct heap *h, MDB_txn *txn, struct map_read *read, const MDB_dbi *tables, bool again) {
    TRY(open_tables(h, txn));
    if (!again) {
        const int rc = count_all(h, txn, read);
        if (rc != MDB_CORRUPTED) {
            return rc;
        }
    }
    TRY(recount(h, txn, read, tables));
    return count_all(h, txn, read);
}
