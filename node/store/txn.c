/* The part of a transaction that all stores share: argument checks, row checksums and the sticky error. */
#include "node/store/txn.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/crc64.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "node/store/tables/bulk_read_internal.h"
#include "node/store/store_impl.h"

/* Estimated memory for the B-tree pages that one write modifies. It is below a page because nearby writes share one. */
#define TOUCHED_BYTES 1024
#define ROW_HEAD 3 /* checksummed before the key: table (1), key size (2) */

const char *txn_table_name(enum txn_table table) {
    static const char *const names[TABLE_COUNT] = {
#define TXN_TABLE_NAME(id, name) [TABLE_##id] = (name),
        TXN_TABLES(TXN_TABLE_NAME)
#undef TXN_TABLE_NAME
    };
    CHECK(table < TABLE_COUNT);
    return names[table];
}

static bool key_valid(struct slice key) {
    return key.size > 0 && key.size <= TXN_KEY_MAX;
}

/* Remembers an error after which nothing but an abort is allowed. */
static int txn_result(struct txn *t, int status) {
    if (status != 0 && status != ERR_NOT_FOUND && status != ERR_DAMAGED) {
        t->error = status;
    }
    return status;
}

static bool overlaps(struct slice a, struct slice b) {
    return a.size > 0 && b.size > 0 && a.bytes < b.bytes + b.size && b.bytes < a.bytes + a.size;
}

static void txn_end_loans(struct txn *t) {
    t->lent_key = (struct slice){0};
    t->lent_value = (struct slice){0};
}

/* ---- checksums --------------------------------------------------------------------------------------------------- */

/* The checksum includes the key size, so that it detects a shifted boundary between key and value. */
uint64_t store_row_sum(unsigned table, struct slice key, struct slice value) {
    uint8_t head[ROW_HEAD + TXN_KEY_MAX];
    CHECK(table <= UINT8_MAX && key.size <= TXN_KEY_MAX);
    head[0] = (uint8_t)table;
    put_u16(head + 1, (uint16_t)key.size);
    memcpy(head + ROW_HEAD, key.bytes, key.size);
    uint64_t sum = crc64_add(0, head, ROW_HEAD + key.size);
    if (value.size > 0) {
        return crc64_add(sum, value.bytes, value.size);
    }
    return sum;
}

bool store_row_is_intact(unsigned table, struct slice key, struct slice stored) {
    if (stored.size < TXN_SUM_SIZE) {
        return false;
    }
    const struct slice value = {stored.bytes, stored.size - TXN_SUM_SIZE};
    return get_u64(value.bytes + value.size) == store_row_sum(table, key, value);
}

int store_compare_keys(struct slice a, struct slice b) {
    const int order = memcmp(a.bytes, b.bytes, MIN(a.size, b.size));
    if (order != 0) {
        return order;
    }
    return (a.size > b.size) - (a.size < b.size);
}

void store_join(uint8_t *out, struct slice a, struct slice b) {
    if (a.size > 0) {
        memcpy(out, a.bytes, a.size);
    }
    if (b.size > 0) {
        memcpy(out + a.size, b.bytes, b.size);
    }
}

/* Every value that txn_get() and the seek functions return passes through this check. */
static int verify(const struct txn *t, enum txn_table table, struct slice key, struct slice stored,
                  struct slice *ret_value) {
    const struct slice *deferred = deferred_value(t, table, key);
    if (deferred) {
        *ret_value = *deferred;
        return 0;
    }
    if (!key_valid(key) || !store_row_is_intact(table, key, stored)) {
        return ERR_DAMAGED;
    }
    *ret_value = (struct slice){stored.bytes, stored.size - TXN_SUM_SIZE};
    return 0;
}

/* ---- stored bytes ------------------------------------------------------------------------------------------------ */

int txn_get_stored_into(struct txn *t, enum txn_table table, struct slice key, struct txn_destination to,
                        struct slice *ret_stored) {
    if (t->error) {
        return t->error;
    }
    t->destination = to;
    int rc = txn_result(t, t->ops->get(t, table, key, ret_stored));
    t->destination = (struct txn_destination){0};
    return rc;
}

int txn_get_stored(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_stored) {
    return txn_get_stored_into(t, table, key, (struct txn_destination){0}, ret_stored);
}

int txn_seek_stored(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key,
                    struct slice *ret_stored) {
    if (t->error) {
        return t->error;
    }
    return txn_result(t, t->ops->seek(t, table, key, ret_key, ret_stored));
}

int txn_put_stored(struct txn *t, enum txn_table table, struct slice key, struct slice value, struct slice sum) {
    CHECK(t->write);
    if (t->error) {
        return t->error;
    }
    txn_end_loans(t);
    t->written_bytes += TOUCHED_BYTES + key.size + value.size + sum.size;
    return txn_result(t, t->ops->put(t, table, key, value, sum));
}

/* ---- corrupt rows ------------------------------------------------------------------------------------------------ */

static void note_corrupt(struct txn *t, enum txn_table table, struct slice key) {
    CHECK(key_valid(key));
    t->corrupt.table = table;
    t->corrupt.key_size = key.size;
    memcpy(t->corrupt.key, key.bytes, key.size);
}

struct slice txn_corrupt_key(const struct txn *t, enum txn_table table) {
    return (struct slice){t->corrupt.key, t->corrupt.table == table ? t->corrupt.key_size : 0};
}

void txn_skip_corrupt(struct txn *t, bool skips) {
    t->skips_corrupt = skips;
}

bool txn_skips_corrupt(const struct txn *t) {
    return t->skips_corrupt;
}

/* ---- rows -------------------------------------------------------------------------------------------------------- */

int txn_get_into(struct txn *t, enum txn_table table, struct slice key, struct txn_destination to,
                 struct slice *ret_value) {
    struct slice stored, value;
    CHECK(table < TABLE_COUNT);
    if (!key_valid(key)) {
        return ERR_INVALID;
    }
    int rc = txn_get_stored_into(t, table, key, to, ret_value ? &stored : NULL);
    if (rc == 0 && ret_value) {
        rc = verify(t, table, key, stored, &value);
    }
    if (rc == ERR_DAMAGED && t->skips_corrupt) {
        return ERR_NOT_FOUND;
    }
    if (rc == ERR_DAMAGED) {
        note_corrupt(t, table, key);
    }
    if (rc != 0 || !ret_value) {
        return rc;
    }

    t->read_bytes += key.size + value.size;
    t->lent_value = value;
    *ret_value = value;
    return 0;
}

int txn_get(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_value) {
    return txn_get_into(t, table, key, (struct txn_destination){0}, ret_value);
}

int txn_put(struct txn *t, enum txn_table table, struct slice key, struct slice value) {
    uint8_t sum[TXN_SUM_SIZE];
    CHECK(table < TABLE_COUNT);
    /* This write may move the page that an earlier result points into. */
    CHECK(!overlaps(value, t->lent_value) && !overlaps(value, t->lent_key));
    CHECK(!overlaps(key, t->lent_value) && !overlaps(key, t->lent_key));
    if (!key_valid(key) || value.size > TXN_VALUE_MAX) {
        return ERR_INVALID;
    }
    deferred_cancel(t, table, key);
    if (deferred_takes(t, value)) {
        return deferred_put(t, table, key, value);
    }
    put_u64(sum, store_row_sum(table, key, value));
    return txn_put_stored(t, table, key, value, (struct slice){sum, sizeof(sum)});
}

int txn_del(struct txn *t, enum txn_table table, struct slice key) {
    CHECK(t->write);
    CHECK(table < TABLE_COUNT);
    if (!key_valid(key)) {
        return ERR_INVALID;
    }
    if (t->error) {
        return t->error;
    }
    txn_end_loans(t);
    deferred_cancel(t, table, key);
    t->written_bytes += TOUCHED_BYTES;
    return txn_result(t, t->ops->del(t, table, key));
}

uint64_t txn_space_left(const struct txn *t) {
    const uint64_t taken = MAX(t->page_bytes, t->written_bytes);
    if (t->space_bytes == 0) {
        return UINT64_MAX;
    }
    return t->space_bytes > taken ? t->space_bytes - taken : 0;
}

int txn_require_forms(struct txn *t) {
    CHECK(t->write);
    if (t->error) {
        return t->error;
    }
    if (!t->ops->require_forms) {
        return 0;
    }
    txn_end_loans(t);
    return txn_result(t, t->ops->require_forms(t));
}

void txn_prefer_heads(struct txn *t, bool prefers) {
    t->prefers_heads = prefers;
}

void txn_bound_scans(struct txn *t, uint64_t last) {
    t->ignored_positions = UINT64_MAX - last;
}

static bool is_beyond_bound(const struct txn *t, struct slice key) {
    return key.size >= sizeof(uint64_t) && get_u64(key.bytes) > UINT64_MAX - t->ignored_positions;
}

static int seek_checked(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key,
                        struct slice *ret_value) {
    struct slice found = {0}, stored, value;
    int rc = txn_seek_stored(t, table, key, &found, ret_value ? &stored : NULL);
    if (rc != 0 && rc != ERR_DAMAGED) {
        return rc;
    }
    if (!key_valid(found)) {
        t->error = ERR_CORRUPT;
        return ERR_CORRUPT;
    }

    if (rc == 0 && ret_value) {
        rc = verify(t, table, found, stored, &value);
    }
    if (rc == ERR_DAMAGED && is_beyond_bound(t, found)) {
        return ERR_NOT_FOUND;
    }
    if (rc == ERR_DAMAGED) {
        note_corrupt(t, table, found);
    }

    t->read_bytes += found.size;
    t->lent_key = found;
    *ret_key = found;
    if (rc == 0 && ret_value) {
        t->read_bytes += value.size;
        t->lent_value = value;
        *ret_value = value;
    }
    return rc;
}

/* No key lies between k and k followed by a zero byte. */
static struct slice successor_of(struct slice key, uint8_t out[TXN_KEY_MAX + 1]) {
    memcpy(out, key.bytes, key.size);
    out[key.size] = 0;
    return (struct slice){out, key.size + 1};
}

static int seek_intact(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key,
                       struct slice *ret_value) {
    uint8_t successor[TXN_KEY_MAX + 1];
    for (;;) {
        const int rc = seek_checked(t, table, key, ret_key, ret_value);
        if (rc != ERR_DAMAGED) {
            return rc;
        }
        if (key.size > 0 && store_compare_keys(*ret_key, key) < 0) {
            return rc; /* A key that is out of order would make this loop endless. */
        }
        key = successor_of(*ret_key, successor);
    }
}

static int seek(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key, struct slice *ret_value) {
    struct slice unused;
    if (t->skips_corrupt) {
        return seek_intact(t, table, key, ret_key, ret_value ? ret_value : &unused);
    }
    return seek_checked(t, table, key, ret_key, ret_value);
}

int txn_seek(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key, struct slice *ret_value) {
    CHECK(table < TABLE_COUNT);
    if (key.size > TXN_KEY_MAX) {
        return ERR_INVALID;
    }
    return seek(t, table, key, ret_key, ret_value);
}

int txn_next(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key, struct slice *ret_value) {
    uint8_t successor[TXN_KEY_MAX + 1];
    CHECK(table < TABLE_COUNT);
    if (key.size > TXN_KEY_MAX) {
        return ERR_INVALID;
    }
    if (key.size == 0) {
        return seek(t, table, key, ret_key, ret_value);
    }
    return seek(t, table, successor_of(key, successor), ret_key, ret_value);
}

/* key <= last, or key starts with last. */
static bool within_range(struct slice key, struct slice last) {
    size_t common = MIN(key.size, last.size);
    return common == 0 || memcmp(key.bytes, last.bytes, common) <= 0;
}

int txn_del_range(struct txn *t, enum txn_table table, struct slice first, struct slice last, size_t max,
                  size_t *ret_deleted) {
    size_t deleted = 0;
    CHECK(t->write);
    if (last.size > TXN_KEY_MAX) {
        return ERR_INVALID;
    }

    while (deleted < max) {
        struct slice key;
        t->range_end = last;
        int rc = txn_seek(t, table, first, &key, NULL);
        t->range_end = (struct slice){0};
        if (rc == ERR_NOT_FOUND) {
            break;
        }
        if (rc != 0) {
            return rc;
        }
        if (!within_range(key, last)) {
            break;
        }
        TRY(txn_del(t, table, key));
        deleted++;
    }
    CHECK(deleted <= max);
    *ret_deleted = deleted;
    return 0;
}

void txn_group_leaves(struct txn *t, bool groups) {
    t->groups_leaves = groups;
}

void txn_prefetch(struct txn *t, enum txn_table table, struct slice key, size_t count) {
    CHECK(table < TABLE_COUNT && key_valid(key));
    if (t->ops->prefetch && !t->error && !t->write) {
        t->ops->prefetch(t, table, key, count);
    }
}

void txn_forget(struct txn *t) {
    txn_end_loans(t);
    if (t->ops->forget) {
        t->ops->forget(t);
    }
}
