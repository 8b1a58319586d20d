/*
 * The part of a scrub that runs inside a transaction. Reading verifies, because every row has a checksum and every
 * chunk a digest. A hook also checks the content of each row whose checksum is valid.
 */
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/chunks/copies_internal.h"
#include "node/chunks/held.h"
#include "node/chunks/scrub_internal.h"

#include <stdlib.h>
#include <string.h>

#define FAST_PAGE_BYTES ((uint64_t)DIGEST_BATCH * CHUNK_PLAIN_MAX)
#define WHOLE_FILE_MAX ((uint64_t)16 << 20) /* a tenth of a second of a hard disk */

static const struct {
    enum txn_table table;
    enum disk_env env;
    const char *name;
} STAGES[SCRUB_STAGES] = {[SCRUB_LOCAL] = {TABLE_LOCAL, DISK_LOG, "local"},
                          [SCRUB_HARD] = {TABLE_HARD, DISK_LOG, "hard"},
                          [SCRUB_LOG] = {TABLE_LOG, DISK_LOG, "log"},
                          [SCRUB_APPLIED] = {TABLE_APPLIED, DISK_META, "applied"},
                          [SCRUB_ROOT] = {TABLE_ROOT, DISK_META, "root"},
                          [SCRUB_CHUNKS] = {TABLE_CHUNKS, DISK_CHUNKS, "chunks"},
#define ARC_STAGE(id, name) [SCRUB_##id] = {TABLE_##id, DISK_META, name},
                          ARC_TABLES(ARC_STAGE)
#undef ARC_STAGE
};

enum disk_env scrub_env(enum scrub_stage stage) {
    CHECK(stage < SCRUB_STAGES);
    return STAGES[stage].env;
}

const char *scrub_table_name(enum scrub_stage stage) {
    CHECK(stage < SCRUB_STAGES);
    return STAGES[stage].name;
}

static void set_position(struct scrub_position *p, struct slice key) {
    CHECK(key.size > 0 && key.size <= sizeof(p->key));
    memmove(p->key, key.bytes, key.size);
    p->key_size = key.size;
}

void scrub_page_add_find(struct scrub_page *p, struct slice key, int status) {
    struct scrub_find *f = &p->finds[p->find_count++];
    CHECK(p->find_count <= SCRUB_FINDS && key.size <= sizeof(f->key));
    memcpy(f->key, key.bytes, key.size);
    f->key_size = key.size;
    f->status = status;
}

static bool is_full(const struct scrub_page *p) {
    return p->rows + p->chunks == p->capacity || p->bytes >= SCRUB_BYTES || p->find_count == SCRUB_FINDS;
}

/* Reads each key without its value first, so that the scan can continue after an unreadable value. */
static int read_rows(struct txn *t, struct scrub_page *p) {
    enum txn_table table = STAGES[p->from.stage].table;
    while (!is_full(p)) {
        struct slice key, value;
        int rc = txn_next(t, table, (struct slice){p->to.key, p->to.key_size}, &key, NULL);
        if (rc == ERR_NOT_FOUND) {
            p->end = true;
            return 0;
        }
        if (rc) {
            return rc;
        }
        set_position(&p->to, key);
        key = (struct slice){p->to.key, p->to.key_size};
        rc = txn_get(t, table, key, &value);
        p->rows++;
        p->bytes += key.size;
        if (rc == 0) {
            p->bytes += value.size;
            rc = p->judge(table, value);
        }
        if (rc == ERR_NOMEM) {
            return rc;
        }
        if (rc) {
            scrub_page_add_find(p, key, rc);
        }
    }
    return 0;
}

/* The full copies of a page, which are hashed together. */
struct copy_batch {
    uint32_t count;
    struct digest digests[DIGEST_BATCH];
    struct digest_input inputs[DIGEST_BATCH];
    uint8_t *bytes[DIGEST_BATCH];
};

static void add_chunk_find(struct scrub_page *p, const struct digest *d, int status) {
    scrub_page_add_find(p, (struct slice){d->bytes, sizeof(d->bytes)}, status);
}

/* Verifies a shard at once. A full copy goes to `batch`, which then owns its bytes. */
static int read_chunk(struct txn *t, struct scrub_page *p, const struct digest *d, struct copy_batch *batch) {
    enum chunk_form form = CHUNK_WHOLE;
    size_t size = 0;
    uint8_t *bytes = malloc(CHUNK_STORED_MAX);
    if (!bytes) {
        return ERR_NOMEM;
    }
    int rc = held_read(t, d, bytes, &form, &size);
    if (rc) {
        goto done;
    }
    p->bytes += size;
    if (form != CHUNK_SHARD) {
        batch->digests[batch->count] = *d;
        batch->inputs[batch->count] = (struct digest_input){.bytes = bytes, .size = size};
        batch->bytes[batch->count++] = bytes;
        return 0;
    }
    rc = held_check(d, form, bytes, size);
    if (rc) {
        goto done;
    }
    p->shards[p->shard_count++] = *d;
done:
    free(bytes);
    return rc;
}

static void verify_and_free(struct scrub_page *p, struct copy_batch *batch) {
    struct digest actual[DIGEST_BATCH];
    digest_many(batch->inputs, batch->count, actual);
    for (uint32_t i = 0; i < batch->count; i++) {
        if (copies_verify_hashed(&batch->digests[i], &actual[i], batch->bytes[i], batch->inputs[i].size) != 0) {
            add_chunk_find(p, &batch->digests[i], ERR_CORRUPT);
        }
        free(batch->bytes[i]);
    }
}

/* A failed read ends the page, because a broken page of the store may have ended the transaction. Only ERR_NOMEM at the
 * first chunk is an error. */
static int read_chunks(struct txn *t, struct scrub_page *p) {
    struct copy_batch batch = {0};
    const struct digest *d;
    int rc = 0;
    for (uint32_t i = 0; i < DIGEST_BATCH && (d = scrub_order_peek(&p->order)) != NULL; i++) {
        if (p->chunk_bytes >= FAST_PAGE_BYTES) {
            scrub_order_prefetch(&p->order, t);
        }
        rc = read_chunk(t, p, d, &batch);
        if (rc == ERR_NOMEM) {
            break;
        }
        scrub_order_advance(&p->order);
        if (rc == ERR_NOT_FOUND && chunk_has_pieces(t, d) == ERR_NOT_FOUND) {
            /* It was deleted after the listing, or its key has rotted, so that no lookup finds it. */
            p->contradicts_index |= chunk_is_in_file(t, p->order.cursor.file, d);
            continue;
        }
        p->chunks++;
        if (rc) {
            add_chunk_find(p, d, rc);
        }
        if (rc || p->bytes >= p->chunk_bytes) {
            break;
        }
    }
    verify_and_free(p, &batch);
    return rc == ERR_NOMEM && p->chunks == 0 ? rc : 0;
}

/* A page either lists chunks or reads them, because an error that ends a window may also end the transaction. */
static int run_chunks(struct txn *t, struct scrub_page *p) {
    struct scrub_order *order = &p->order;
    scrub_order_resume(order, &p->from);
    if (order->is_listed) {
        TRY(read_chunks(t, p));
    } else {
        TRY(scrub_order_list(order, t, p->capacity, MIN(p->chunk_bytes, WHOLE_FILE_MAX)));
        p->contradicts_index = scrub_order_lacks_rows(order, t);
    }
    if (order->is_listed && !scrub_order_peek(order)) {
        p->end = !scrub_order_next_window(order);
    }
    scrub_order_position(order, &p->to);
    return 0;
}

int scrub_page_run(struct txn *t, struct disk_op *op) {
    struct scrub_page *p = CONTAINER(op, struct scrub_page, op);
    CHECK(p->from.stage < SCRUB_STAGES && p->capacity > 0 && p->capacity <= SCRUB_ROWS);
    p->to = p->from;
    p->end = p->contradicts_index = false;
    p->rows = p->chunks = p->find_count = p->shard_count = 0;
    p->bytes = 0;
    if (p->from.stage == SCRUB_CHUNKS) {
        return run_chunks(t, p);
    }
    return read_rows(t, p);
}
