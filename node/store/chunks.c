#include "node/store/chunks.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/store/compress.h"
#include "node/store/bulk_read_internal.h"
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

static struct slice key_of(const struct digest *d, size_t last_byte, uint8_t out[CHUNK_KEY_SIZE]) {
    CHECK(last_byte <= UINT8_MAX);
    memcpy(out, d->bytes, DIGEST_SIZE);
    out[DIGEST_SIZE] = (uint8_t)last_byte;
    return (struct slice){out, CHUNK_KEY_SIZE};
}

static struct slice piece_key(const struct held_copy *c, size_t piece, uint8_t out[CHUNK_KEY_SIZE]) {
    CHECK(c->form < CHUNK_FORMS && piece < CHUNK_PIECES_MAX);
    return key_of(c->digest, (size_t)c->form * FORM_KEYS + piece, out);
}

static size_t piece_offset(const struct held_copy *c, size_t piece) {
    size_t head = c->form == CHUNK_WHOLE ? CHUNK_HEAD : CHUNK_SHARD_HEAD;
    return piece == 0 ? 0 : head + (piece - 1) * CHUNK_PIECE;
}

static size_t piece_size(const struct held_copy *c, size_t piece) {
    size_t end = piece_offset(c, piece + 1);
    return (end < c->size ? end : c->size) - piece_offset(c, piece);
}

/* ---- reading ---- */

/* A piece that fails its checksum, or that the disk cannot return, makes the copy corrupt. */
static int piece_get(const struct held_copy *c, size_t piece, struct txn_destination to, struct slice *ret_value) {
    uint8_t key[CHUNK_KEY_SIZE];
    int rc = txn_get_into(c->txn, TABLE_CHUNKS, piece_key(c, piece, key), to, ret_value);
    return rc == ERR_DAMAGED || rc == ERR_IO ? ERR_CORRUPT : rc;
}

/* A crash can leave two forms in a store with several files (store_span.c). The lower one counts. */
int chunk_form_of(struct txn *t, const struct digest *d, enum chunk_form *ret_form) {
    uint8_t key[CHUNK_KEY_SIZE];
    for (struct held_copy c = {.digest = d}; c.form < CHUNK_FORMS; c.form++) {
        int rc = txn_get(t, TABLE_CHUNKS, piece_key(&c, 0, key), NULL);
        if (rc != ERR_NOT_FOUND) {
            *ret_form = c.form;
            return rc;
        }
    }
    return ERR_NOT_FOUND;
}

int chunk_has(struct txn *t, const struct digest *d) {
    enum chunk_form form;
    int rc = chunk_form_of(t, d, &form);
    return rc == 0 && form == CHUNK_SHARD ? ERR_NOT_FOUND : rc;
}

/* Finds the copy in a form up to `last`, and returns its first piece. */
static int find_copy(struct txn *t, const struct digest *d, enum chunk_form last, struct held_copy *out,
                     struct slice *ret_first) {
    int rc = ERR_NOT_FOUND;
    for (enum chunk_form form = CHUNK_WHOLE; form <= last && rc == ERR_NOT_FOUND; form++) {
        *out = (struct held_copy){.txn = t, .digest = d, .form = form};
        rc = piece_get(out, 0, (struct txn_destination){0}, ret_first);
    }
    if (rc != 0) {
        return rc;
    }
    uint64_t size = ret_first->size < CHUNK_LENGTH_SIZE ? 0 : get_u64(ret_first->bytes);
    out->size = (size_t)size;
    return size == 0 || size > CHUNK_STORED_MAX ? ERR_CORRUPT : 0;
}

static void prefetch_rest(const struct held_copy *c) {
    uint8_t key[CHUNK_KEY_SIZE];
    const size_t rest = c->size > piece_offset(c, 1) ? c->size - piece_offset(c, 1) : 0;
    if (rest > CHUNK_PIECE) {
        txn_prefetch(c->txn, TABLE_CHUNKS, piece_key(c, 1, key), (rest + CHUNK_PIECE - 1) / CHUNK_PIECE);
    }
}

/* Reads every piece; `value` is the first. Copies the bytes to `out` and compares them with `expected`, unless these
 * are NULL. ERR_EXISTS: the copy is intact, but differs. */
static int read_pieces(const struct held_copy *c, struct slice value, uint8_t *out, const uint8_t *expected) {
    bool differs = false;
    prefetch_rest(c);
    for (size_t piece = 0; piece_offset(c, piece) < c->size; piece++) {
        size_t at = piece_offset(c, piece), size = piece_size(c, piece), prefix = piece == 0 ? CHUNK_LENGTH_SIZE : 0;
        const struct txn_destination to = {out ? out + at : NULL, out ? c->size - at : 0};
        int rc = piece == 0 ? 0 : piece_get(c, piece, to, &value);
        if (rc != 0 || value.size != prefix + size) {
            return rc == 0 || rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc;
        }
        if (out && value.bytes != to.bytes) {
            memcpy(out + at, value.bytes + prefix, size);
        }
        differs = differs || (expected && memcmp(expected + at, value.bytes + prefix, size) != 0);
        txn_forget(c->txn); /* the next piece is then read to the same memory, which is still in the cache */
    }
    return differs ? ERR_EXISTS : 0;
}

static int copy_out(const struct held_copy *c, struct slice first, uint8_t *out, size_t capacity, size_t *ret_size) {
    int rc = c->size > capacity ? ERR_TOO_LARGE : read_pieces(c, first, out, NULL);
    if (rc == 0) {
        *ret_size = c->size;
    }
    return rc;
}

static int decompress_out(const struct held_copy *c, struct slice first, uint8_t *out, size_t capacity,
                          size_t *ret_size) {
    uint8_t *frame = malloc(c->size);
    int rc = frame ? read_pieces(c, first, frame, NULL) : ERR_NOMEM;
    rc = rc ? rc : chunk_decompress(frame, c->size, out, capacity, ret_size);
    free(frame);
    return rc;
}

int chunk_get(struct txn *t, const struct digest *d, uint8_t *out, size_t capacity, size_t *ret_size) {
    struct held_copy c;
    struct slice first;
    int rc = find_copy(t, d, CHUNK_ZSTD, &c, &first);
    return rc ? rc : (c.form == CHUNK_ZSTD ? decompress_out : copy_out)(&c, first, out, capacity, ret_size);
}

int chunk_held_size(struct txn *t, const struct digest *d, enum chunk_form *ret_form, size_t *ret_size) {
    struct held_copy c;
    struct slice first;
    int rc = find_copy(t, d, CHUNK_SHARD, &c, &first);
    *ret_form = c.form;
    *ret_size = c.size;
    txn_forget(t);
    return rc;
}

int chunk_shard_head(struct txn *t, const struct digest *d, uint8_t out[CHUNK_SHARD_HEAD], size_t *ret_size) {
    struct held_copy c;
    struct slice first;
    int rc = chunk_has(t, d);
    if (rc != ERR_NOT_FOUND) {
        return rc == 0 ? ERR_NOT_FOUND : rc;
    }
    rc = find_copy(t, d, CHUNK_SHARD, &c, &first);
    if (rc != 0 || first.size != CHUNK_LENGTH_SIZE + CHUNK_SHARD_HEAD) {
        return rc ? rc : ERR_CORRUPT;
    }
    memcpy(out, first.bytes + CHUNK_LENGTH_SIZE, CHUNK_SHARD_HEAD);
    *ret_size = c.size;
    return 0;
}

int chunk_read(struct txn *t, const struct digest *d, uint8_t *out, size_t capacity, enum chunk_form *ret_form,
               size_t *ret_size) {
    struct held_copy c;
    struct slice first;
    int rc = find_copy(t, d, CHUNK_SHARD, &c, &first);
    *ret_form = c.form;
    return rc ? rc : copy_out(&c, first, out, capacity, ret_size);
}

/* ---- writing ---- */

static int write_pieces(const struct held_copy *c, const uint8_t *bytes) {
    uint8_t key[CHUNK_KEY_SIZE], first[CHUNK_PIECE];
    CHECK(c->size > 0 && c->size <= CHUNK_STORED_MAX);
    put_u64(first, c->size);
    memcpy(first + CHUNK_LENGTH_SIZE, bytes, piece_size(c, 0));
    struct slice value = {first, CHUNK_LENGTH_SIZE + piece_size(c, 0)};
    int rc = c->form == CHUNK_WHOLE ? 0 : txn_require_forms(c->txn);
    rc = rc ? rc : txn_put(c->txn, TABLE_CHUNKS, piece_key(c, 0, key), value);
    for (size_t piece = 1; piece_offset(c, piece) < c->size && rc == 0; piece++) {
        value = (struct slice){bytes + piece_offset(c, piece), piece_size(c, piece)};
        rc = txn_put(c->txn, TABLE_CHUNKS, piece_key(c, piece, key), value);
    }
    return rc;
}

int chunk_replace(struct txn *t, const struct digest *d, enum chunk_form form, const uint8_t *bytes, size_t size) {
    int rc = chunk_del(t, d);
    return rc == 0 || rc == ERR_NOT_FOUND ? write_pieces(&(const struct held_copy){t, d, form, size}, bytes) : rc;
}

/* The next three return 0 if the held copy makes the new one unnecessary, and ERR_CORRUPT if it is to be replaced. */

static int weigh_decompressed(const struct held_copy *held, struct slice first, const uint8_t *stored, size_t size) {
    size_t found_size;
    uint8_t *found = malloc(size);
    int rc = found ? decompress_out(held, first, found, size, &found_size) : ERR_NOMEM;
    bool equal = rc == 0 && found_size == size && memcmp(found, stored, size) == 0;
    free(found);
    return equal ? 0 : ERR_CORRUPT;
}

static int weigh_full_copy(const struct held_copy *held, struct slice first, const struct held_copy *c,
                           const uint8_t *bytes) {
    if (held->form == CHUNK_ZSTD && c->form == CHUNK_WHOLE) {
        return weigh_decompressed(held, first, bytes, c->size);
    }
    int rc = held->form == c->form && held->size == c->size ? read_pieces(held, first, NULL, bytes) : ERR_EXISTS;
    return rc == ERR_EXISTS ? ERR_CORRUPT : rc;
}

static int weigh_shard(const struct held_copy *held, struct slice first, const struct held_copy *c,
                       const uint8_t *bytes) {
    bool comparable = held->form == CHUNK_SHARD && held->size == c->size;
    int rc = read_pieces(held, first, NULL, comparable ? bytes : NULL);
    return rc == 0 && held->form == CHUNK_SHARD && !comparable ? ERR_EXISTS : rc;
}

int chunk_add(struct txn *t, const struct digest *d, enum chunk_form form, const uint8_t *bytes, size_t size) {
    const struct held_copy c = {t, d, form, size};
    struct held_copy held;
    struct slice first;
    int rc = find_copy(t, d, CHUNK_SHARD, &held, &first);
    if (rc == ERR_NOT_FOUND) {
        return write_pieces(&c, bytes);
    }
    rc = rc ? rc : (form == CHUNK_SHARD ? weigh_shard : weigh_full_copy)(&held, first, &c, bytes);
    return rc == ERR_CORRUPT ? chunk_replace(t, d, form, bytes, size) : rc;
}

int chunk_put(struct txn *t, const struct digest *d, const uint8_t *stored, size_t size) {
    CHECK(size >= CHUNK_HEADER_SIZE);
    return chunk_add(t, d, CHUNK_WHOLE, stored, size);
}

int chunk_del(struct txn *t, const struct digest *d) {
    struct slice prefix = {d->bytes, DIGEST_SIZE};
    size_t deleted = 0;
    int rc = txn_del_range(t, TABLE_CHUNKS, prefix, prefix, UINT8_MAX + 1, &deleted);
    if (rc == 0 && deleted == 0) {
        return ERR_NOT_FOUND;
    }
    return rc;
}

int chunk_next(struct txn *t, const struct digest *after, struct digest *ret_digest) {
    uint8_t last[CHUNK_KEY_SIZE];
    struct slice from = after ? key_of(after, UINT8_MAX, last) : (struct slice){0};
    struct slice key;
    int rc = txn_next(t, TABLE_CHUNKS, from, &key, NULL);
    if (rc != 0) {
        return rc;
    }
    if (key.size != CHUNK_KEY_SIZE) {
        return ERR_CORRUPT;
    }
    memcpy(ret_digest->bytes, key.bytes, DIGEST_SIZE);
    return 0;
}
