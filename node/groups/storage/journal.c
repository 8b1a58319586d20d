/* Writes, reads and indexes the journal's batches. journal.h describes the format. */
#include "node/groups/storage/journal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"

#define KEY_SIZE 10
#define RUN_HEAD 32
#define ENTRY_HEAD 13
#define RUNS_MIN 4
/* Largest batch that can be read. A batch is closed only after it reaches JOURNAL_BATCH_BYTES, so one Raft step can
 * take it beyond that size. */
#define BATCH_READ_MAX (256u * 1024 * 1024)

/* Offsets of the fields after the first: in a key, in the head of a run, and in that of an entry. */
enum { KEY_PART_AT = 8 };
enum { RUN_REPLICA_AT = 4, RUN_CUT_AT = 12, RUN_FIRST_AT = 20, RUN_COUNT_AT = 28 };
enum { ENTRY_KIND_AT = 8, ENTRY_SIZE_AT = 9 };

_Static_assert(BATCH_READ_MAX / JOURNAL_PART < UINT16_MAX, "a part has a number of two bytes");

void journal_init(struct journal *j) {
    *j = (struct journal){.next = 1};
    STAILQ_INIT(&j->batches);
}

void journal_drop_oldest(struct journal *j) {
    struct journal_batch *batch = STAILQ_FIRST(&j->batches);
    CHECK(batch && j->bytes >= batch->bytes);
    STAILQ_REMOVE_HEAD(&j->batches, link);
    j->bytes -= batch->bytes;
    free(batch->runs);
    free(batch);
}

void journal_release(struct journal *j) {
    while (!STAILQ_EMPTY(&j->batches)) {
        journal_drop_oldest(j);
    }
}

struct journal_batch *journal_add(struct journal *j, uint64_t number) {
    struct journal_batch *batch = calloc(1, sizeof(*batch));
    CHECK(batch && number >= j->next);
    batch->number = number;
    j->next = number + 1;
    STAILQ_INSERT_TAIL(&j->batches, batch, link);
    return batch;
}

void journal_add_run(struct journal *j, struct journal_batch *batch, const struct journal_run *run, uint64_t bytes) {
    CHECK(run->last + 1 >= run->first);
    if (batch->count == batch->capacity) {
        batch->capacity = batch->capacity ? batch->capacity * 2 : RUNS_MIN;
        batch->runs = realloc(batch->runs, batch->capacity * sizeof(batch->runs[0]));
        CHECK(batch->runs); /* A batch with unknown contents could never be deleted. */
    }
    batch->runs[batch->count++] = *run;
    batch->bytes += bytes;
    j->bytes += bytes;
}

void journal_earn(struct journal *j, uint64_t bytes) {
    j->credit += MIN(bytes, JOURNAL_KEEP_BYTES - j->credit);
}

bool journal_is_sparse(const struct journal *j, uint64_t needed, uint64_t slack) {
    return j->bytes > slack && (j->bytes - slack) / 2 > needed;
}

bool journal_spend(struct journal *j, uint64_t bytes) {
    CHECK(j->credit <= JOURNAL_KEEP_BYTES);
    if (bytes > j->credit) {
        return false;
    }
    j->credit -= bytes;
    return true;
}

uint64_t journal_run_bytes(struct raft_entry *const *entries, uint32_t count) {
    uint64_t bytes = RUN_HEAD;
    for (uint32_t i = 0; i < count; i++) {
        bytes += ENTRY_HEAD + entries[i]->size;
    }
    return bytes;
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static struct slice key_of(uint8_t key[KEY_SIZE], uint64_t batch, uint16_t part) {
    put_u64(key, batch);
    put_u16(key + KEY_PART_AT, part);
    return (struct slice){.bytes = key, .size = KEY_SIZE};
}

void journal_write_begin(struct journal_writer *w, struct txn *txn, uint64_t batch) {
    *w = (struct journal_writer){.txn = txn, .batch = batch, .bytes = malloc(JOURNAL_PART)};
    if (!w->bytes) {
        w->error = ERR_NOMEM;
    }
}

static void flush_part(struct journal_writer *w) {
    uint8_t key[KEY_SIZE];
    CHECK(w->part < UINT16_MAX);
    struct slice value = {.bytes = w->bytes, .size = w->used};
    w->error = txn_put(w->txn, TABLE_LOG, key_of(key, w->batch, w->part), value);
    w->part++;
    w->used = 0;
}

static void write_bytes(struct journal_writer *w, const uint8_t *bytes, size_t size) {
    while (size > 0 && !w->error) {
        size_t free_space = JOURNAL_PART - w->used;
        size_t n = MIN(size, free_space);
        memcpy(w->bytes + w->used, bytes, n);
        w->used += (uint32_t)n;
        bytes += n;
        size -= n;
        if (w->used == JOURNAL_PART) {
            flush_part(w);
        }
    }
}

void journal_write_run(struct journal_writer *w, uint32_t group, uint64_t replica, uint64_t cut, uint64_t first,
                       struct raft_entry *const *entries, uint32_t count) {
    uint8_t head[RUN_HEAD];
    put_u32(head, group);
    put_u64(head + RUN_REPLICA_AT, replica);
    put_u64(head + RUN_CUT_AT, cut);
    put_u64(head + RUN_FIRST_AT, first);
    put_u32(head + RUN_COUNT_AT, count);
    write_bytes(w, head, sizeof(head));
    for (uint32_t i = 0; i < count; i++) {
        const struct raft_entry *e = entries[i];
        uint8_t entry[ENTRY_HEAD];
        CHECK(e->index == first + i);
        put_u64(entry, e->term);
        entry[ENTRY_KIND_AT] = e->kind;
        put_u32(entry + ENTRY_SIZE_AT, e->size);
        write_bytes(w, entry, sizeof(entry));
        write_bytes(w, e->data, e->size);
    }
}

int journal_write_end(struct journal_writer *w) {
    if (w->used > 0 && !w->error) {
        flush_part(w);
    }
    free(w->bytes);
    w->bytes = NULL;
    return w->error;
}

int journal_delete(struct txn *txn, uint64_t first_batch, uint64_t last_batch) {
    uint8_t first[KEY_SIZE], last[KEY_SIZE];
    size_t deleted;
    CHECK(first_batch <= last_batch);
    return txn_del_range(txn, TABLE_LOG, key_of(first, first_batch, 0), key_of(last, last_batch, UINT16_MAX), SIZE_MAX,
                         &deleted);
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

struct reading {
    struct journal *journal;
    const struct journal_visitor *visitor;
    struct buf bytes; /* The parts of the current batch that were read so far. */
    uint64_t batch;
    uint32_t parts;
    bool batch_lost; /* A part of the current batch is lost, so its other parts are useless. */
};

static int read_entry(const struct reading *r, const struct journal_run *run, uint64_t index, size_t *at) {
    const uint8_t *head = r->bytes.bytes + *at;
    if (r->bytes.size - *at < ENTRY_HEAD) {
        return ERR_CORRUPT;
    }
    uint32_t size = get_u32(head + ENTRY_SIZE_AT);
    if (head[ENTRY_KIND_AT] > RAFT_ENTRY_CONFIG || size > RAFT_ENTRY_MAX || size > r->bytes.size - *at - ENTRY_HEAD) {
        return ERR_CORRUPT;
    }
    struct raft_entry *entry =
        raft_entry_new(index, get_u64(head), (enum raft_entry_kind)head[ENTRY_KIND_AT], head + ENTRY_HEAD, size);
    *at += ENTRY_HEAD + size;
    if (!entry) {
        return ERR_NOMEM;
    }
    return r->visitor->entry(r->visitor->ctx, run, entry);
}

static int read_run(const struct reading *r, struct journal_batch *batch, size_t *at) {
    const uint8_t *head = r->bytes.bytes + *at;
    size_t begin = *at;
    if (r->bytes.size - begin < RUN_HEAD) {
        return ERR_CORRUPT;
    }
    uint32_t count = get_u32(head + RUN_COUNT_AT);
    uint64_t cut = get_u64(head + RUN_CUT_AT);
    struct journal_run run = {
        .group = get_u32(head), .replica = get_u64(head + RUN_REPLICA_AT), .first = get_u64(head + RUN_FIRST_AT)};
    if (run.first == 0 || run.first > UINT64_MAX - count) {
        return ERR_CORRUPT;
    }
    run.last = run.first + count - 1;
    *at += RUN_HEAD;

    TRY(r->visitor->run(r->visitor->ctx, &run, cut));
    for (uint32_t i = 0; i < count; i++) {
        TRY(read_entry(r, &run, run.first + i, at));
    }
    journal_add_run(r->journal, batch, &run, *at - begin);
    return 0;
}

static int read_batch(struct reading *r) {
    if (r->parts == 0) {
        return 0;
    }
    struct journal_batch *batch = journal_add(r->journal, r->batch);
    size_t at = 0;
    if (r->bytes.error) {
        return r->bytes.error;
    }
    while (at < r->bytes.size) {
        TRY(read_run(r, batch, &at));
    }
    buf_clear(&r->bytes);
    r->parts = 0;
    return 0;
}

/* Indexes a corrupt batch without runs, so that it will be deleted. */
static void lose_batch(struct reading *r) {
    if (!r->batch_lost) {
        (void)journal_add(r->journal, r->batch);
    }
    buf_clear(&r->bytes);
    r->parts = 0;
    r->batch_lost = r->journal->lost = true;
}

/* `part` is NULL if the row failed its checksum. */
static int read_part(struct reading *r, struct slice key, const struct slice *part) {
    if (key.size != KEY_SIZE) {
        return ERR_CORRUPT;
    }
    uint64_t batch = get_u64(key.bytes);
    if (r->parts > 0 && batch != r->batch) {
        TRY(read_batch(r));
    }
    if (batch != r->batch) {
        r->batch_lost = false;
    }
    if (batch == UINT64_MAX || (!r->batch_lost && batch < r->journal->next)) {
        return ERR_CORRUPT;
    }

    r->batch = batch;
    if (r->batch_lost || !part || get_u16(key.bytes + KEY_PART_AT) != r->parts) {
        lose_batch(r);
        return 0;
    }
    r->parts++;
    buf_append(&r->bytes, part->bytes, part->size);
    return r->bytes.error;
}

static int read_parts(struct txn *txn, struct reading *r) {
    uint8_t last[KEY_SIZE];
    struct slice key, value;
    int rc = txn_seek(txn, TABLE_LOG, key_of(last, r->journal->next, 0), &key, &value);
    while (rc == 0 || rc == ERR_DAMAGED) {
        TRY(read_part(r, key, rc == 0 ? &value : NULL));
        memcpy(last, key.bytes, KEY_SIZE);
        rc = txn_next(txn, TABLE_LOG, (struct slice){last, KEY_SIZE}, &key, &value);
    }
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }
    return read_batch(r);
}

int journal_load(struct txn *txn, struct journal *j, const struct journal_visitor *visitor) {
    struct reading r = {.journal = j, .visitor = visitor};
    buf_init(&r.bytes, BATCH_READ_MAX);
    int rc = read_parts(txn, &r);
    buf_release(&r.bytes);
    return rc;
}
