/*
 * Takes missing chunks back from the originals of corrupt files (originals.h), because a read may fail only for a
 * while. A chunk never changes, so the age of an original does not matter. The sweep deletes chunks that were removed
 * meanwhile.
 *
 * A salvage copies only intact pieces. Keys alone therefore show which chunks are worth reading.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crypto/errors.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/file_read_internal.h"
#include "node/store/repair/originals.h"
#include "node/store/chunk_files/span_internal.h"

#define KEPT_LIST_BYTES_MAX ((size_t)1 << 30) /* lists a file of more than 1 TiB */
#define COMMIT_BYTES ((uint64_t)4 << 20)
#define SPACE_ADVICE \
    "add space or move %.160s to another disk, restart the node, and keep that file until the status is ok"

struct kept_piece {
    uint8_t key[DIGEST_SIZE + 1];
    uint32_t size;
    uint64_t offset;
};

struct refill {
    struct span_store *store;
    int fd;
    struct buf pieces; /* struct kept_piece */
    struct txn *txn;
    uint64_t txn_bytes;
    struct store *scratch; /* in memory, to assemble a chunk */
    uint8_t bytes[CHUNK_STORED_MAX];
};

/* A row of another table fails its checksum later. */
static int list_piece(void *ctx, const struct pages_row *row) {
    struct refill *r = ctx;
    struct kept_piece piece = {.size = (uint32_t)row->stored.size, .offset = row->offset};
    if (row->key.size == sizeof(piece.key) && row->stored.size <= CHUNK_PIECE + TXN_SUM_SIZE) {
        memcpy(piece.key, row->key.bytes, sizeof(piece.key));
        buf_append(&r->pieces, &piece, sizeof(piece));
    }
    return r->pieces.error;
}

static int compare_digests(const void *a, const void *b) {
    const struct kept_piece *left = a, *right = b;
    return memcmp(left->key, right->key, DIGEST_SIZE);
}

static struct slice key_of(const struct kept_piece *piece) {
    return (struct slice){piece->key, sizeof(piece->key)};
}

static bool has_pieces(struct txn *txn, const struct kept_piece *pieces, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (txn_get(txn, TABLE_CHUNKS, key_of(&pieces[i]), NULL) != 0) {
            return false;
        }
    }
    return true;
}

/* Leaves of different ages may list one key. Its checksum shows which of them is right. */
static int load_pieces(struct refill *r, struct txn *scratch, const struct kept_piece *pieces, size_t count) {
    for (const struct kept_piece *piece = pieces; piece < pieces + count; piece++) {
        const struct slice stored = {r->bytes, piece->size};
        if (has_pieces(scratch, piece, 1) || !file_read(r->fd, r->bytes, piece->size, piece->offset)) {
            continue;
        }
        if (store_row_is_intact(TABLE_CHUNKS, key_of(piece), stored)) {
            TRY(txn_put_stored(scratch, TABLE_CHUNKS, key_of(piece), stored, (struct slice){0}));
        }
    }
    return 0;
}

static int refill_chunk(struct refill *r, const struct kept_piece *pieces, size_t count) {
    struct digest digest;
    struct txn *scratch;
    enum chunk_form form;
    size_t size;
    memcpy(digest.bytes, pieces->key, DIGEST_SIZE);
    if (has_pieces(r->txn, pieces, count)) {
        return 0;
    }
    if (chunk_read(r->txn, &digest, r->bytes, sizeof(r->bytes), &form, &size) == 0) {
        return 0; /* the store has it in another form */
    }

    TRY(store_begin(r->scratch, true, &scratch));
    int rc = load_pieces(r, scratch, pieces, count);
    if (rc == 0) {
        rc = chunk_read(scratch, &digest, r->bytes, sizeof(r->bytes), &form, &size);
    }
    store_abort(scratch);
    if (rc != 0) {
        return 0; /* it is still unreadable */
    }

    r->txn_bytes += size;
    if (span_free_bytes(r->store) < r->txn_bytes) {
        return ERR_NO_SPACE;
    }
    return chunk_replace(r->txn, &digest, form, r->bytes, size);
}

/* Runs one transaction, and advances *next. */
static int refill_some(struct refill *r, const struct kept_piece **next, const struct kept_piece *end) {
    TRY(store_begin(&r->store->base, true, &r->txn));
    for (r->txn_bytes = 0; *next < end && r->txn_bytes < COMMIT_BYTES;) {
        const struct kept_piece *first = *next;
        while (*next < end && compare_digests(first, *next) == 0) {
            (*next)++;
        }
        const int rc = refill_chunk(r, first, (size_t)(*next - first));
        if (rc != 0) {
            store_abort(r->txn);
            return rc;
        }
    }
    return store_commit(r->txn);
}

static int refill_all(struct refill *r, const char *file) {
    const struct pages_visit visit = {.ctx = r, .row = list_piece};
    const struct pages_options options = {.visit = &visit, .exact_runs = true, .salvages = true, .takes_any_age = true};
    const int rc = pages_check(file, &options, NULL);
    if (rc != 0 && rc != ERR_CORRUPT) {
        return rc;
    }
    const size_t count = r->pieces.size / sizeof(struct kept_piece);
    if (count == 0) {
        return 0;
    }

    struct kept_piece *pieces = (void *)r->pieces.bytes;
    qsort(pieces, count, sizeof(*pieces), compare_digests);
    TRY(store_open_mem(&r->scratch));
    for (const struct kept_piece *next = pieces; next < pieces + count;) {
        TRY(refill_some(r, &next, pieces + count));
    }
    return 0;
}

static int refill_from(struct span_store *s, const char *file) {
    struct refill *r = calloc(1, sizeof(*r));
    if (!r) {
        return ERR_NOMEM;
    }
    r->store = s;
    buf_init(&r->pieces, KEPT_LIST_BYTES_MAX);
    r->fd = open(file, O_RDONLY | O_CLOEXEC);
    int rc = ERR_IO;
    if (r->fd >= 0) {
        rc = refill_all(r, file);
        (void)close(r->fd);
    }
    store_close(r->scratch);
    buf_release(&r->pieces);
    free(r);
    return rc;
}

struct refill_pass {
    struct span_store *store;
    struct store_report *report;
};

/* The store works without these chunks, so a failure is only reported. */
static int original_found(void *ctx, const char *file) {
    const struct refill_pass *pass = ctx;
    char *text = pass->report->text;
    const int rc = refill_from(pass->store, file);
    if (rc == ERR_NO_SPACE) { /* This needs the operator, so it replaces any other text. */
        (void)snprintf(text, STORE_REPORT_TEXT, "no space to restore the chunks of a corrupt file: " SPACE_ADVICE,
                       file);
        return 0;
    }
    if (text[0] != '\0') {
        return 0;
    }
    if (rc == 0) {
        (void)snprintf(text, STORE_REPORT_TEXT,
                       "an earlier start kept a corrupt file; if the disk is full, " SPACE_ADVICE, file);
    } else {
        (void)snprintf(text, STORE_REPORT_TEXT, "cannot restore the chunks of %.200s: %s; the next start tries again",
                       file, err_text(rc));
    }
    return 0;
}

int span_refill(struct span_store *s, struct store_report *report) {
    return originals_visit(s->path, original_found, &(struct refill_pass){s, report});
}
