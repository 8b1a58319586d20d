/* A table is complete if the copy has as many intact rows as its header counts, whichever pages were corrupt. */
#include "node/store/repair/row_salvage_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/file_read_internal.h"
#include "node/store/format.h"
#include "node/store/tables/heap_internal.h"
#include "node/store/tables/lmdb_env_internal.h"
#include "node/store/tables/table_list_internal.h"
#include "node/store/store_impl.h"

#define COMMIT_BYTES ((uint64_t)16 << 20)
#define VALUE_BYTES_MAX ((size_t)2 * TXN_VALUE_MAX)
#define BLOCK_BYTES 4096 /* the unit in which reads fail */

struct salvage_copy {
    int fd;
    bool is_bulk;
    MDB_env *to;
    MDB_txn *txn;
    uint64_t txn_bytes;
    int status; /* of the last row */
    bool has_rows;
    bool lacks_counts; /* a meta page or the list of tables is corrupt */
    uint32_t listed;   /* one bit for each tree that has a header */
    unsigned unknown_names;
    uint64_t expected[TREE_COUNT + 1]; /* the last is for an unknown name */
    uint64_t intact[TREE_COUNT];
};

/* ---- the tree of a row ---- */

static bool is_named(struct slice name, const char *text) {
    return strlen(text) == name.size && memcmp(text, name.bytes, name.size) == 0;
}

enum txn_table row_table_named(struct slice name) {
    const unsigned tree = table_list_find(name);
    return MIN(tree, TABLE_COUNT);
}

bool row_fits_table(const struct pages_row *row, enum txn_table table) {
    struct slice stored = row->stored;
    /* The checksum of a pointer covers the tag, and that of a plain value does not. */
    if (heap_serves(table) && stored.size > 0 && stored.bytes[0] == HEAP_PLAIN) {
        stored = (struct slice){stored.bytes + 1, stored.size - 1};
    }
    return store_row_is_intact(table, row->key, stored);
}

enum txn_table row_find_table(const struct pages_row *row) {
    enum txn_table table = 0;
    if (heap_is_usage(row->key, row->stored)) {
        return TABLE_COUNT;
    }
    while (table < TABLE_COUNT && !row_fits_table(row, table)) {
        table++;
    }
    return table;
}

static unsigned tree_of(const struct pages_row *row) {
    const unsigned named = table_list_find(row->table);
    if (named < TREE_COUNT) {
        return named;
    }
    const enum txn_table table = row_find_table(row);
    if (table < TABLE_COUNT) {
        return table;
    }
    if (heap_is_segment(row->key, row->stored)) {
        return TREE_SEGMENTS;
    }
    const struct slice prefix = {row->stored.bytes, MIN(row->stored.size, strlen(STORE_FORMAT_PREFIX))};
    return is_named(row->key, STORE_FORMAT_KEY) && is_named(prefix, STORE_FORMAT_PREFIX) ? TREE_FORMAT : TREE_COUNT;
}

/* ---- copying ---- */

static int commit_rows(struct salvage_copy *c) {
    struct statvfs fs;
    c->txn_bytes = 0;
    if (!c->txn) {
        return 0;
    }
    const int rc = mdb_txn_commit(c->txn);
    c->txn = NULL;
    /* LMDB reports a short write as EIO. */
    if (rc == EIO && fstatvfs(c->fd, &fs) == 0 && fs.f_bavail * fs.f_frsize < COMMIT_BYTES) {
        return ERR_NO_SPACE;
    }
    return lmdb_env_error(rc);
}

static int put_row(struct salvage_copy *c, unsigned tree, const struct pages_row *row, bool is_intact) {
    uint8_t key_bytes[TXN_KEY_MAX];
    MDB_val key = {row->key.size, key_bytes}, value = {row->stored.size, NULL};
    MDB_dbi dbi;
    if (!c->txn) {
        TRY(lmdb_env_error(mdb_txn_begin(c->to, NULL, 0, &c->txn)));
    }
    memcpy(key_bytes, row->key.bytes, row->key.size);
    TRY(lmdb_env_error(mdb_dbi_open(c->txn, table_list_name(tree), 0, &dbi)));
    const int rc = mdb_put(c->txn, dbi, &key, &value, is_intact ? MDB_RESERVE : MDB_RESERVE | MDB_NOOVERWRITE);
    if (rc == MDB_KEYEXIST) {
        return 0; /* A leaf of another age has supplied this key. */
    }
    TRY(lmdb_env_error(rc));
    memcpy(value.mv_data, row->stored.bytes, row->stored.size);

    c->has_rows = true;
    c->txn_bytes += row->key.size + row->stored.size;
    if (c->txn_bytes >= COMMIT_BYTES) {
        return commit_rows(c);
    }
    return 0;
}

/* A corrupt row is copied, so that a read reports it. A corrupt piece of a chunk is not: see span_refill.c. */
static int copy_row(struct salvage_copy *c, const struct pages_row *row, bool is_fully_read) {
    const unsigned tree = tree_of(row);
    if (tree == TREE_COUNT || tree == TREE_USAGE) { /* The opening recounts the usage. */
        return 0;
    }
    bool is_intact = is_fully_read && !row->has_bad_header;
    if (tree < TABLE_COUNT) {
        is_intact = row_fits_table(row, tree);
    }
    if (is_intact) {
        c->intact[tree]++;
    } else if (c->is_bulk) {
        return 0;
    }
    return put_row(c, tree, row, is_intact);
}

/* Returns false if zeros stand for some unreadable blocks. The rest of a segment still holds other files. */
static bool read_value(int fd, uint8_t *out, size_t size, uint64_t offset) {
    bool is_fully_read = true;
    if (file_read(fd, out, size, offset)) {
        return true;
    }
    for (size_t at = 0; at < size;) {
        const size_t step = MIN(size - at, BLOCK_BYTES - (offset + at) % BLOCK_BYTES);
        if (!file_read(fd, out + at, step, offset + at)) {
            memset(out + at, 0, step);
            is_fully_read = false;
        }
        at += step;
    }
    return is_fully_read;
}

static int copy_large_row(struct salvage_copy *c, struct pages_row row) {
    if (row.stored.size == 0 || row.stored.size > VALUE_BYTES_MAX) {
        return 0;
    }
    uint8_t *value = malloc(row.stored.size);
    if (!value) {
        return ERR_NOMEM;
    }
    const bool is_fully_read = read_value(c->fd, value, row.stored.size, row.offset);
    row.stored.bytes = value;
    const int rc = copy_row(c, &row, is_fully_read);
    free(value);
    return rc;
}

static int row_visited(void *ctx, const struct pages_row *row) {
    struct salvage_copy *c = ctx;
    if (row->stored.bytes) {
        c->status = copy_row(c, row, true);
    } else {
        c->status = copy_large_row(c, *row);
    }
    return c->status;
}

/* ---- losses ---- */

static void table_visited(void *ctx, struct slice name, uint64_t rows) {
    struct salvage_copy *c = ctx;
    const unsigned tree = table_list_find(name);
    c->expected[tree] = rows;
    if (tree < TREE_COUNT) {
        c->listed |= 1u << tree;
    } else {
        c->unknown_names++;
    }
}

static void range_skipped(void *ctx, const struct slice *table, struct slice first, struct slice last) {
    struct salvage_copy *c = ctx;
    (void)first;
    (void)last;
    if (!table) {
        c->lacks_counts = true;
        return;
    }
    /* An empty table has no page to skip, so its count is corrupt too. */
    const unsigned tree = table_list_find(*table);
    if (tree < TREE_COUNT && tree != TREE_USAGE && c->expected[tree] == 0) {
        c->lacks_counts = true;
    }
}

/* A table without a header is not empty, but of unknown size (I11). */
static bool is_complete(const struct salvage_copy *c, unsigned tree) {
    if (c->lacks_counts) {
        return false;
    }
    if (c->listed & 1u << tree) {
        return c->intact[tree] == c->expected[tree];
    }
    const bool is_renamed = c->unknown_names == 1 && (c->listed | 1u << tree) == TREES_ALL;
    return is_renamed && c->intact[tree] == c->expected[TREE_COUNT];
}

static void report_losses(const struct salvage_copy *c, struct store_report *report) {
    const struct slice none = {0};
    report->range_count = 0;
    report->more = false;
    for (enum txn_table table = 0; table < TABLE_COUNT; table++) {
        const bool lacks_values = heap_serves(table) && !is_complete(c, TREE_SEGMENTS);
        if (lacks_values || !is_complete(c, table)) {
            store_report_lost(report, table, none, none);
        }
    }
    report->incomplete = report->range_count > 0;
}

static int copy_file(struct salvage_copy *c, const char *file) {
    const struct pages_visit visit = {.ctx = c, .row = row_visited, .lost = range_skipped, .table = table_visited};
    const struct pages_options options = {.visit = &visit, .exact_runs = c->is_bulk, .salvages = true};
    const int rc = pages_check(file, &options, NULL);
    TRY(c->status);
    if (rc != 0 && rc != ERR_CORRUPT) {
        return rc;
    }
    if (!c->has_rows) {
        return ERR_NOT_FOUND;
    }
    return commit_rows(c);
}

int row_salvage(const char *file, bool is_bulk, MDB_env *to, struct store_report *report) {
    struct salvage_copy c = {.fd = open(file, O_RDONLY | O_CLOEXEC), .is_bulk = is_bulk, .to = to};
    if (c.fd < 0) {
        return lmdb_env_error(errno);
    }
    const int rc = copy_file(&c, file);
    if (rc == 0) {
        report_losses(&c, report);
    } else if (c.txn) {
        mdb_txn_abort(c.txn);
    }
    (void)close(c.fd);
    return rc;
}
