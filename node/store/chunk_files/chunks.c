#include "node/store/chunk_files/chunks.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "node/store/tables/bulk_read_internal.h"
#include "node/store/chunk_files/compress.h"
#include "node/store/store.h"

#define CHUNK_LENGTH_SIZE 8
#define CHUNK_HEAD (CHUNK_PIECE - CHUNK_LENGTH_SIZE) /* bytes of a whole copy in piece 0 */
#define CHUNK_PIECES_MAX (1 + (CHUNK_STORED_MAX + CHUNK_PIECE - 1) / CHUNK_PIECE)
#define CHUNK_KEY_SIZE (DIGEST_SIZE + 1)
#define FORM_KEYS 32 /* the values of the key's last byte that belong to one form */

_Static_assert(CHUNK_PIECES_MAX <= FORM_KEYS && CHUNK_FORMS * FORM_KEYS <= UINT8_MAX, "form and piece fit one byte");

/* A chunk in one form. */
struct held_copy {
    struct txn *txn;
    const struct digest *digest;
    enum chunk_form form;
    size_t size;
};

static struct slice key_of(const struct digest *digest, size_t last_byte, uint8_t out[CHUNK_KEY_SIZE]) {
    CHECK(last_byte <= UINT8_MAX);
    memcpy(out, digest->bytes, DIGEST_SIZE);
    out[DIGEST_SIZE] = (uint8_t)last_byte;
    return (struct slice){out, CHUNK_KEY_SIZE};
}

static struct slice piece_key(const struct held_copy *c, size_t piece, uint8_t out[CHUNK_KEY_SIZE]) {
    CHECK(c->form < CHUNK_FORMS && piece < CHUNK_PIECES_MAX);
    return key_of(c->digest, (size_t)c->form * FORM_KEYS + piece, out);
}

static size_t piece_offset(const struct held_copy *c, size_t piece) {
    if (piece == 0) {
        return 0;
    }
    size_t head = c->form == CHUNK_WHOLE ? CHUNK_HEAD : CHUNK_SHARD_HEAD;
    return head + (piece - 1) * CHUNK_PIECE;
}

static size_t piece_size(const struct held_copy *c, size_t piece) {
    size_t end = piece_offset(c, piece + 1);
    return MIN(end, c->size) - piece_offset(c, piece);
}

/* ---- reading ---- */

/* A piece that fails its checksum, or that the disk cannot return, makes the copy corrupt. */
static int piece_get(const struct held_copy *c, size_t piece, struct txn_destination to, struct slice *ret_value) {
    uint8_t key[CHUNK_KEY_SIZE];
    int rc = txn_get_into(c->txn, TABLE_CHUNKS, piece_key(c, piece, key), to, ret_value);
    if (rc == ERR_DAMAGED || rc == ERR_IO) {
        return ERR_CORRUPT;
    }
    return rc;
}

/* A crash can leave two forms in a store with several files (span_txn.c). The lower one counts. */
int chunk_form_of(struct txn *txn, const struct digest *digest, enum chunk_form *ret_form) {
    uint8_t key[CHUNK_KEY_SIZE];
    for (struct held_copy c = {.digest = digest}; c.form < CHUNK_FORMS; c.form++) {
        int rc = txn_get(txn, TABLE_CHUNKS, piece_key(&c, 0, key), NULL);
        if (rc != ERR_NOT_FOUND) {
            *ret_form = c.form;
            return rc;
        }
    }
    return ERR_NOT_FOUND;
}

int chunk_has(struct txn *txn, const struct digest *digest) {
    enum chunk_form form;
    TRY(chunk_form_of(txn, digest, &form));
    if (form == CHUNK_SHARD) {
        return ERR_NOT_FOUND;
    }
    return 0;
}

int chunk_has_pieces(struct txn *txn, const struct digest *digest) {
    struct slice key;
    TRY(txn_seek(txn, TABLE_CHUNKS, (struct slice){digest->bytes, DIGEST_SIZE}, &key, NULL));
    if (key.size < DIGEST_SIZE || memcmp(key.bytes, digest->bytes, DIGEST_SIZE) != 0) {
        return ERR_NOT_FOUND;
    }
    return 0;
}

static int read_size(struct held_copy *c, struct slice first) {
    if (first.size < CHUNK_LENGTH_SIZE) {
        return ERR_CORRUPT;
    }
    uint64_t size = get_u64(first.bytes);
    c->size = (size_t)size;
    if (size == 0 || size > CHUNK_STORED_MAX) {
        return ERR_CORRUPT;
    }
    return 0;
}

/* Finds the copy in a form up to `last`, and returns its first piece. */
static int find_copy(struct txn *txn, const struct digest *digest, enum chunk_form last, struct held_copy *out,
                     struct slice *ret_first) {
    for (enum chunk_form form = CHUNK_WHOLE; form <= last; form++) {
        *out = (struct held_copy){.txn = txn, .digest = digest, .form = form};
        int rc = piece_get(out, 0, (struct txn_destination){0}, ret_first);
        if (rc == 0) {
            return read_size(out, *ret_first);
        }
        if (rc != ERR_NOT_FOUND) {
            return rc;
        }
    }
    return ERR_NOT_FOUND;
}

/* Announces the reading of the pieces from `first` on, up to the offset `end`. */
static void prefetch(const struct held_copy *c, size_t first, size_t end) {
    uint8_t key[CHUNK_KEY_SIZE];
    if (end <= piece_offset(c, first + 1)) {
        return;
    }
    const size_t rest = end - piece_offset(c, first);
    txn_prefetch(c->txn, TABLE_CHUNKS, piece_key(c, first, key), (rest + CHUNK_PIECE - 1) / CHUNK_PIECE);
}

/* As find_copy(), before all pieces are read. Piece 0 of a whole copy is large, and joins their disk request. */
static int find_and_prefetch(struct txn *txn, const struct digest *digest, enum chunk_form last, struct held_copy *out,
                             struct slice *ret_first) {
    prefetch(&(const struct held_copy){.txn = txn, .digest = digest, .form = CHUNK_WHOLE}, 0, CHUNK_STORED_MAX);
    TRY(find_copy(txn, digest, last, out, ret_first));
    if (out->form != CHUNK_WHOLE) {
        prefetch(out, 1, out->size);
    }
    return 0;
}

/* Reads every piece; `value` is the first. Copies the bytes to `out` and compares them with `expected`, unless these
 * are NULL. ERR_EXISTS: the copy is intact, but differs. */
static int read_pieces(const struct held_copy *c, struct slice value, uint8_t *out, const uint8_t *expected) {
    bool differs = false;
    for (size_t piece = 0; piece_offset(c, piece) < c->size; piece++) {
        size_t at = piece_offset(c, piece);
        size_t size = piece_size(c, piece);
        size_t prefix = piece == 0 ? CHUNK_LENGTH_SIZE : 0;
        struct txn_destination to = {0};
        if (out) {
            to = (struct txn_destination){out + at, c->size - at};
        }
        if (piece > 0) {
            int rc = piece_get(c, piece, to, &value);
            if (rc == ERR_NOT_FOUND) {
                return ERR_CORRUPT;
            }
            if (rc != 0) {
                return rc;
            }
        }
        if (value.size != prefix + size) {
            return ERR_CORRUPT;
        }
        if (out && value.bytes != to.bytes) {
            memcpy(out + at, value.bytes + prefix, size);
        }
        if (expected && !differs) {
            differs = memcmp(expected + at, value.bytes + prefix, size) != 0;
        }
        txn_forget(c->txn); /* the next piece is then read to the same memory, which is still in the cache */
    }
    if (differs) {
        return ERR_EXISTS;
    }
    return 0;
}

static int copy_out(const struct held_copy *c, struct slice first, uint8_t *out, size_t capacity, size_t *ret_size) {
    if (c->size > capacity) {
        return ERR_TOO_LARGE;
    }
    TRY(read_pieces(c, first, out, NULL));
    *ret_size = c->size;
    return 0;
}

static int decompress_out(const struct held_copy *c, struct slice first, uint8_t *out, size_t capacity,
                          size_t *ret_size) {
    uint8_t *frame = malloc(c->size);
    if (!frame) {
        return ERR_NOMEM;
    }
    int rc = read_pieces(c, first, frame, NULL);
    if (rc == 0) {
        rc = chunk_decompress(frame, c->size, out, capacity, ret_size);
    }
    free(frame);
    return rc;
}

int chunk_get(struct txn *txn, const struct digest *digest, uint8_t *out, size_t capacity, size_t *ret_size) {
    struct held_copy c;
    struct slice first;
    TRY(find_and_prefetch(txn, digest, CHUNK_ZSTD, &c, &first));
    if (c.form == CHUNK_ZSTD) {
        return decompress_out(&c, first, out, capacity, ret_size);
    }
    return copy_out(&c, first, out, capacity, ret_size);
}

static int copy_piece(const struct held_copy *c, size_t piece, uint8_t *out) {
    const size_t at = piece_offset(c, piece);
    const size_t prefix = piece == 0 ? CHUNK_LENGTH_SIZE : 0;
    struct slice value;
    const int rc = piece_get(c, piece, (struct txn_destination){out + at, c->size - at}, &value);
    if (rc == ERR_NOT_FOUND) {
        return ERR_CORRUPT;
    }
    if (rc != 0) {
        return rc;
    }
    if (value.size != prefix + piece_size(c, piece)) {
        return ERR_CORRUPT;
    }
    if (value.bytes + prefix != out + at) {
        memmove(out + at, value.bytes + prefix, value.size - prefix);
    }
    txn_forget(c->txn);
    return 0;
}

int chunk_read_range(struct txn *txn, const struct digest *digest, struct chunk_range range, uint8_t *out,
                     size_t size) {
    const struct held_copy c = {txn, digest, CHUNK_WHOLE, size};
    CHECK(range.start < range.end && range.end <= size && size <= CHUNK_STORED_MAX);
    size_t piece = (CHUNK_LENGTH_SIZE + range.start) / CHUNK_PIECE;
    prefetch(&c, piece, range.end);
    for (; piece_offset(&c, piece) < range.end; piece++) {
        TRY(copy_piece(&c, piece, out));
    }
    return 0;
}

int chunk_held_size(struct txn *txn, const struct digest *digest, enum chunk_form *ret_form, size_t *ret_size) {
    struct held_copy c;
    struct slice first;
    int rc = find_copy(txn, digest, CHUNK_SHARD, &c, &first);
    *ret_form = c.form;
    *ret_size = c.size;
    txn_forget(txn);
    return rc;
}

int chunk_shard_head(struct txn *txn, const struct digest *digest, uint8_t out[CHUNK_SHARD_HEAD], size_t *ret_size) {
    struct held_copy c;
    struct slice first;
    int rc = chunk_has(txn, digest);
    if (rc == 0) {
        return ERR_NOT_FOUND;
    }
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }
    TRY(find_copy(txn, digest, CHUNK_SHARD, &c, &first));
    if (first.size != CHUNK_LENGTH_SIZE + CHUNK_SHARD_HEAD) {
        return ERR_CORRUPT;
    }
    memcpy(out, first.bytes + CHUNK_LENGTH_SIZE, CHUNK_SHARD_HEAD);
    *ret_size = c.size;
    return 0;
}

void chunk_prefetch(struct txn *txn, const struct digest *digest) {
    struct held_copy c = {.txn = txn, .digest = digest};
    if (chunk_form_of(txn, digest, &c.form) == 0) {
        prefetch(&c, 0, CHUNK_STORED_MAX);
    }
}

/* Piece 0 may lie in a leaf, so it would not show that the others are arriving. */
static void await_content(struct txn *txn, const struct digest *digest) {
    struct held_copy c = {.txn = txn, .digest = digest};
    struct slice piece;
    if (chunk_form_of(txn, digest, &c.form) == 0) {
        (void)piece_get(&c, 1, (struct txn_destination){0}, &piece);
        txn_forget(txn);
    }
}

/* The leaves come first, because each would take the disk's head away from the values. */
void chunk_preload(struct txn *txn, const struct digest *digests, size_t count) {
    txn_group_leaves(txn, true);
    for (size_t i = 0; i < count; i++) {
        (void)chunk_has_pieces(txn, &digests[i]);
    }
    txn_group_leaves(txn, false);
    for (size_t i = 0; i < count; i++) {
        chunk_prefetch(txn, &digests[i]);
    }
    for (size_t i = 0; i < count; i++) {
        await_content(txn, &digests[i]);
    }
}

int chunk_read(struct txn *txn, const struct digest *digest, uint8_t *out, size_t capacity, enum chunk_form *ret_form,
               size_t *ret_size) {
    struct held_copy c;
    struct slice first;
    int rc = find_and_prefetch(txn, digest, CHUNK_SHARD, &c, &first);
    *ret_form = c.form;
    if (rc != 0) {
        return rc;
    }
    return copy_out(&c, first, out, capacity, ret_size);
}

/* ---- writing ---- */

static int write_pieces(const struct held_copy *c, const uint8_t *bytes) {
    uint8_t key[CHUNK_KEY_SIZE], first[CHUNK_PIECE];
    CHECK(c->size > 0 && c->size <= CHUNK_STORED_MAX);
    put_u64(first, c->size);
    memcpy(first + CHUNK_LENGTH_SIZE, bytes, piece_size(c, 0));
    struct slice value = {first, CHUNK_LENGTH_SIZE + piece_size(c, 0)};
    if (c->form != CHUNK_WHOLE) {
        TRY(txn_require_forms(c->txn));
    }
    TRY(txn_put(c->txn, TABLE_CHUNKS, piece_key(c, 0, key), value));
    for (size_t piece = 1; piece_offset(c, piece) < c->size; piece++) {
        value = (struct slice){bytes + piece_offset(c, piece), piece_size(c, piece)};
        TRY(txn_put(c->txn, TABLE_CHUNKS, piece_key(c, piece, key), value));
    }
    return 0;
}

int chunk_replace(struct txn *txn, const struct digest *digest, enum chunk_form form, const uint8_t *bytes,
                  size_t size) {
    int rc = chunk_del(txn, digest);
    if (rc != 0 && rc != ERR_NOT_FOUND) {
        return rc;
    }
    return write_pieces(&(const struct held_copy){txn, digest, form, size}, bytes);
}

/* The next three return 0 if the held copy makes the new one unnecessary, and ERR_CORRUPT if it is to be replaced. */

static int weigh_decompressed(const struct held_copy *held, struct slice first, const uint8_t *stored, size_t size) {
    size_t found_size;
    uint8_t *found = malloc(size);
    if (!found) {
        return ERR_CORRUPT;
    }
    int rc = decompress_out(held, first, found, size, &found_size);
    bool equal = rc == 0 && found_size == size && memcmp(found, stored, size) == 0;
    free(found);
    if (!equal) {
        return ERR_CORRUPT;
    }
    return 0;
}

static int weigh_full_copy(const struct held_copy *held, struct slice first, const struct held_copy *c,
                           const uint8_t *bytes) {
    if (held->form == CHUNK_ZSTD && c->form == CHUNK_WHOLE) {
        return weigh_decompressed(held, first, bytes, c->size);
    }
    if (held->form != c->form || held->size != c->size) {
        return ERR_CORRUPT;
    }
    int rc = read_pieces(held, first, NULL, bytes);
    if (rc == ERR_EXISTS) {
        return ERR_CORRUPT;
    }
    return rc;
}

static int weigh_shard(const struct held_copy *held, struct slice first, const struct held_copy *c,
                       const uint8_t *bytes) {
    if (held->form != CHUNK_SHARD) {
        return read_pieces(held, first, NULL, NULL);
    }
    if (held->size == c->size) {
        return read_pieces(held, first, NULL, bytes);
    }
    TRY(read_pieces(held, first, NULL, NULL));
    return ERR_EXISTS;
}

int chunk_add(struct txn *txn, const struct digest *digest, enum chunk_form form, const uint8_t *bytes, size_t size) {
    const struct held_copy c = {txn, digest, form, size};
    struct held_copy held;
    struct slice first;
    int rc = find_and_prefetch(txn, digest, CHUNK_SHARD, &held, &first);
    if (rc == ERR_NOT_FOUND) {
        return write_pieces(&c, bytes);
    }
    if (rc == 0 && form == CHUNK_SHARD) {
        rc = weigh_shard(&held, first, &c, bytes);
    } else if (rc == 0) {
        rc = weigh_full_copy(&held, first, &c, bytes);
    }
    if (rc == ERR_CORRUPT) {
        return chunk_replace(txn, digest, form, bytes, size);
    }
    return rc;
}

int chunk_put(struct txn *txn, const struct digest *digest, const uint8_t *stored, size_t size) {
    CHECK(size >= CHUNK_HEADER_SIZE);
    return chunk_add(txn, digest, CHUNK_WHOLE, stored, size);
}

int chunk_del(struct txn *txn, const struct digest *digest) {
    struct slice prefix = {digest->bytes, DIGEST_SIZE};
    size_t deleted = 0;
    int rc = txn_del_range(txn, TABLE_CHUNKS, prefix, prefix, UINT8_MAX + 1, &deleted);
    if (rc == 0 && deleted == 0) {
        return ERR_NOT_FOUND;
    }
    return rc;
}

int chunk_next(struct txn *txn, const struct digest *after, struct digest *ret_digest) {
    uint8_t last[CHUNK_KEY_SIZE];
    struct slice from = {0};
    if (after) {
        from = key_of(after, UINT8_MAX, last);
    }
    struct slice key;
    TRY(txn_next(txn, TABLE_CHUNKS, from, &key, NULL));
    if (key.size != CHUNK_KEY_SIZE) {
        return ERR_CORRUPT;
    }
    memcpy(ret_digest->bytes, key.bytes, DIGEST_SIZE);
    return 0;
}
