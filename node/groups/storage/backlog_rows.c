/* Reads and writes the rows that backlog_rows_internal.h describes. */
#include "node/groups/storage/backlog_rows_internal.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/wire/peer.h"

#define KEY_SIZE 32
#define TRIM_ROWS_MAX 1024

/* Offsets in a key, which begins with the group. */
enum { KEY_REPLICA_AT = 4, KEY_LAST_AT = 12, KEY_PREVIOUS_AT = 20, KEY_ROW_SIZE_AT = 28 };

struct backlog_key {
    uint32_t group;
    uint64_t replica, last, previous;
    uint32_t size;
    uint8_t bytes[KEY_SIZE];
};

static struct slice key_encode(struct backlog_key *key) {
    put_u32(key->bytes, key->group);
    put_u64(key->bytes + KEY_REPLICA_AT, key->replica);
    put_u64(key->bytes + KEY_LAST_AT, key->last);
    put_u64(key->bytes + KEY_PREVIOUS_AT, key->previous);
    put_u32(key->bytes + KEY_ROW_SIZE_AT, key->size);
    return (struct slice){key->bytes, KEY_SIZE};
}

/* Replaces `key` with the next key of its group, or returns ERR_NOT_FOUND. `ret_value` may be NULL. */
static int next_row(struct txn *txn, struct backlog_key *key, struct slice *ret_value) {
    struct slice found;
    TRY(txn_next(txn, TABLE_LOG, key_encode(key), &found, ret_value));
    if (found.size != KEY_SIZE || get_u32(found.bytes) != key->group) {
        return ERR_NOT_FOUND;
    }
    key->replica = get_u64(found.bytes + KEY_REPLICA_AT);
    key->last = get_u64(found.bytes + KEY_LAST_AT);
    key->previous = get_u64(found.bytes + KEY_PREVIOUS_AT);
    key->size = get_u32(found.bytes + KEY_ROW_SIZE_AT);
    return 0;
}

int backlog_rows_load(struct txn *txn, uint32_t group, struct backlog_span *out) {
    struct backlog_key key = {.group = group};
    int rc;
    *out = (struct backlog_span){0};
    while ((rc = next_row(txn, &key, NULL)) == 0) {
        if (out->bytes == 0) {
            *out = (struct backlog_span){.replica = key.replica, .base = key.previous, .oldest_last = key.last};
        }
        out->last = key.last;
        out->bytes += KEY_SIZE + (uint64_t)key.size;
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static uint32_t row_count(struct raft_entry *const *entries, size_t count, size_t row_bytes) {
    const size_t most = MIN(row_bytes, RAFT_APPEND_BYTES_MAX);
    size_t bytes = entries[0]->size;
    uint32_t taken = 1;
    while (taken < count && taken < RAFT_APPEND_ENTRIES_MAX && bytes + entries[taken]->size <= most) {
        bytes += entries[taken++]->size;
    }
    return taken;
}

/* The receiver fills in the sender, the addressee and the current term. */
static void encode_row(uint32_t group, uint64_t term, struct raft_entry *const *entries, uint32_t count,
                       struct buf *out) {
    struct raft_entry *borrowed[RAFT_APPEND_ENTRIES_MAX];
    struct raft_batch batch;
    memcpy(borrowed, entries, count * sizeof(borrowed[0]));
    const struct raft_message append = {.kind = RAFT_APPEND,
                                        .from = 1,
                                        .to = 1,
                                        .term = entries[count - 1]->term,
                                        .index = entries[0]->index - 1,
                                        .log_term = term,
                                        .entry_count = count,
                                        .entries = borrowed};
    buf_clear(out);
    peer_raft_begin(&batch, out);
    bool added = peer_raft_add(&batch, group, &append);
    CHECK(added);
    peer_raft_end(&batch);
}

static int put_row(struct txn *txn, struct backlog_key *key, const struct buf *row) {
    if (row->error) {
        return row->error;
    }
    return txn_put(txn, TABLE_LOG, key_encode(key), (struct slice){row->bytes, row->size});
}

int backlog_rows_append(struct txn *txn, uint32_t group, struct backlog_span *span, uint64_t term,
                        struct raft_entry *const *entries, size_t count, size_t row_bytes) {
    struct buf row;
    int rc = 0;
    buf_init(&row, PEER_BODY_MAX);
    for (size_t at = 0; at < count;) {
        const uint32_t taken = row_count(entries + at, count - at, row_bytes);
        encode_row(group, term, entries + at, taken, &row);
        struct backlog_key key = {.group = group,
                                  .replica = span->replica,
                                  .last = entries[at + taken - 1]->index,
                                  .previous = entries[at]->index - 1,
                                  .size = (uint32_t)row.size};
        rc = put_row(txn, &key, &row);
        if (span->bytes == 0) {
            span->base = key.previous;
            span->oldest_last = key.last;
        }
        span->last = key.last;
        span->bytes += KEY_SIZE + row.size;
        if (rc) {
            break;
        }
        at += taken;
        term = entries[at - 1]->term;
    }
    buf_release(&row);
    return rc;
}

/* Deletes rows up to the floor. Leaves `key` at the first row that remains, or returns ERR_NOT_FOUND. */
static int delete_rows(struct txn *txn, struct backlog_key *key, struct backlog_span *span, uint64_t floor) {
    TRY(next_row(txn, key, NULL));
    for (int i = 0; key->last <= floor && i < TRIM_ROWS_MAX; i++) {
        const uint64_t bytes = KEY_SIZE + (uint64_t)key->size;
        span->bytes -= MIN(bytes, span->bytes);
        TRY(txn_del(txn, TABLE_LOG, key_encode(key)));
        TRY(next_row(txn, key, NULL));
    }
    return 0;
}

int backlog_rows_trim(struct txn *txn, uint32_t group, struct backlog_span *span, uint64_t floor) {
    struct backlog_key key = {.group = group};
    int rc = delete_rows(txn, &key, span, floor);
    span->base = key.previous;
    span->oldest_last = key.last;
    if (rc) {
        span->bytes = 0;
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int backlog_rows_read(struct txn *txn, uint32_t group, uint64_t replica, uint64_t after, size_t max_bytes,
                      struct buf *out, uint64_t *ret_last) {
    struct backlog_key key = {.group = group, .replica = replica, .last = after + 1};
    struct slice value;
    int rc;
    CHECK(out->size == 0);
    while ((rc = next_row(txn, &key, &value)) == 0) {
        if (out->size > 0 && out->size + value.size > max_bytes) {
            break;
        }
        buf_append(out, value.bytes, value.size);
        *ret_last = key.last;
    }
    if (out->error) {
        return out->error;
    }
    if (out->size == 0) {
        return rc;
    }
    return 0;
}
