/*
 * Transactions across the files of a span. The rows of a chunk lie together in one file. A transaction locates one
 * chunk at a time, and holds a view of its file until it turns to another chunk.
 *
 * A writer puts all chunks into the target, and only notes the deletions in other files. It commits the target first,
 * so a crash never deletes a copy without its replacement. It can leave both. The copy with the lowest key then counts,
 * or else the one in the lowest file, and the next write of the chunk deletes the other.
 *
 * A reader that tries the target before its commit, and the old file after its commit, finds the chunk in neither. The
 * writer counts a move between those commits, and a reader that sees the count change searches again.
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/chunk_files/span_internal.h"

#define SEARCHES_MAX 64                /* each further one needs another move, with its syncs, during a cached search */
#define CHUNK_ROWS_MAX (UINT8_MAX + 1) /* their keys differ in one byte */

struct span_txn {
    struct txn base;
    struct span_store *store;
    struct span_visit home; /* for the other tables; begun when first needed */

    /* The located chunk: */
    bool located;
    struct digest digest;
    struct buf holders;     /* uint32_t: the files that have it */
    struct span_visit copy; /* the one that counts; empty if there is none. It may be an alias of `target`. */

    /* A writer's: */
    struct span_visit target;
    struct buf deletions; /* struct span_entry */
    bool has_puts;
    bool trusted_index; /* at the beginning */
};

/* ---- the rows of a chunk in one file ---- */

/* A corrupt key may be shorter than a digest. Padding it with zeros keeps the order. */
static struct digest digest_of_key(struct slice key) {
    struct digest digest = {{0}};
    store_join(digest.bytes, (struct slice){key.bytes, MIN(key.size, DIGEST_SIZE)}, (struct slice){0});
    return digest;
}

static struct slice lowest_key(const struct digest *digest) {
    struct slice key = {digest->bytes, DIGEST_SIZE};
    while (key.size > 0 && key.bytes[key.size - 1] == 0) {
        key.size--;
    }
    return key;
}

static int compare_digests(const struct digest *a, const struct digest *b) {
    return memcmp(a->bytes, b->bytes, DIGEST_SIZE);
}

static bool belongs_to(struct slice key, const struct digest *digest) {
    const struct digest own = digest_of_key(key);
    return compare_digests(&own, digest) == 0;
}

bool span_digest_advance(struct digest *digest) {
    for (size_t i = DIGEST_SIZE; i-- > 0;) {
        digest->bytes[i]++;
        if (digest->bytes[i] != 0) {
            return true;
        }
    }
    return false;
}

int span_first_chunk(struct span_store *s, const struct span_visit *visit, const struct digest *from,
                     struct digest *out) {
    struct slice key;
    TRY(txn_seek(visit->txn, TABLE_CHUNKS, lowest_key(from), &key, NULL));
    *out = digest_of_key(key);
    if (compare_digests(out, from) < 0) {
        return span_blame(s, visit->file->number, ERR_CORRUPT);
    }
    return 0;
}

/* The chunk's first row from `from` on. */
static int seek_row(struct txn *txn, const struct digest *digest, struct slice from, struct slice *ret_key) {
    TRY(txn_seek_stored(txn, TABLE_CHUNKS, from, ret_key, NULL));
    if (ret_key->size == 0 || ret_key->size > TXN_KEY_MAX) {
        txn->error = ERR_CORRUPT; /* span_visit_end() then blames this file */
        return ERR_CORRUPT;
    }
    if (!belongs_to(*ret_key, digest)) {
        return ERR_NOT_FOUND;
    }
    return 0;
}

static int allow_absent(int rc) {
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int delete_rows(struct txn *txn, const struct digest *digest) {
    struct slice key;
    int rc;
    while ((rc = seek_row(txn, digest, lowest_key(digest), &key)) == 0) {
        rc = txn_del(txn, TABLE_CHUNKS, key);
        if (rc == ERR_NOT_FOUND) {
            return ERR_CORRUPT; /* the page has a key that cannot be there */
        }
        TRY(rc);
    }
    return allow_absent(rc);
}

/* ---- locating a chunk ---- */

static struct span_entry *deletions_of(const struct span_txn *t, size_t *ret_count) {
    *ret_count = t->deletions.size / sizeof(struct span_entry);
    return (void *)t->deletions.bytes;
}

static bool is_target(const struct span_txn *t, uint32_t number) {
    return t->target.file && t->target.file->number == number;
}

static bool is_holder(const struct span_txn *t, uint32_t number) {
    for (size_t i = 0; i < span_list_count(&t->holders); i++) {
        if (span_list_at(&t->holders, i) == number) {
            return true;
        }
    }
    return false;
}

static bool is_deleted_in(const struct span_txn *t, uint32_t number) {
    size_t count;
    const struct span_entry *deletions = deletions_of(t, &count);
    for (size_t i = 0; i < count; i++) {
        if (deletions[i].number == number && compare_digests(&deletions[i].digest, &t->digest) == 0) {
            return true;
        }
    }
    return false;
}

/* A writer reads the target through its own transaction. */
static int begin_reading(struct span_txn *t, uint32_t number, struct span_visit *out) {
    if (is_target(t, number)) {
        *out = t->target;
        return 0;
    }
    return span_visit_begin(t->store, number, false, out);
}

static void end_reading(struct span_txn *t, struct span_visit *visit) {
    if (visit->txn != t->target.txn) {
        span_visit_end(t->store, visit);
    }
    *visit = (struct span_visit){0};
}

static void leave_chunk(struct span_txn *t) {
    end_reading(t, &t->copy);
    buf_clear(&t->holders);
    t->located = false;
    t->base.lent_key = (struct slice){0}; /* their memory may be reused now */
    t->base.lent_value = (struct slice){0};
}

/* Swaps `visit` with t->copy if it has the copy that counts. ERR_NOT_FOUND: it has none. */
static int weigh_copy(struct span_txn *t, struct span_visit *visit) {
    const struct slice lowest = lowest_key(&t->digest);
    const struct span_visit rival = t->copy;
    const uint32_t number = visit->file->number;
    struct slice key, rival_key;
    TRY(seek_row(visit->txn, &t->digest, lowest, &key));
    buf_append(&t->holders, &number, sizeof(number));
    TRY(t->holders.error);

    if (rival.txn) {
        TRY(seek_row(rival.txn, &t->digest, lowest, &rival_key));
        const int order = store_compare_keys(key, rival_key);
        if (order > 0 || (order == 0 && number > rival.file->number)) {
            return 0;
        }
    }
    t->copy = *visit;
    *visit = rival;
    return 0;
}

/* No key is lower than that of a whole copy's first piece. Only a writer needs the copies that do not count. */
static bool is_outranked(struct span_txn *t, uint32_t number) {
    struct slice key;
    if (t->base.write || !t->copy.txn || number < t->copy.file->number) {
        return false;
    }
    if (seek_row(t->copy.txn, &t->digest, lowest_key(&t->digest), &key) != 0) {
        return false;
    }
    return key.size == DIGEST_SIZE + 1 && key.bytes[DIGEST_SIZE] == 0;
}

static int try_file(struct span_txn *t, uint32_t number) {
    struct span_visit visit;
    if (is_holder(t, number) || is_deleted_in(t, number) || is_outranked(t, number)) {
        return 0;
    }
    atomic_fetch_add(&t->store->lookups, 1);
    int rc = begin_reading(t, number, &visit);
    if (rc == 0) {
        txn_group_leaves(visit.txn, t->base.groups_leaves);
        rc = weigh_copy(t, &visit);
        end_reading(t, &visit);
    }
    return allow_absent(rc);
}

/* One attempt of a search, in the listed files and perhaps the index. `from` is its input, and t->digest its output. */
typedef int search_fn(struct span_txn *t, const struct digest *from, const struct buf *files, bool uses_index);

static int try_indexed_files(struct span_txn *t) {
    for (struct span_entry entry = {.digest = t->digest};; entry.number++) {
        int rc = span_index_seek(t->store, &entry, &entry);
        if (rc != 0) {
            return allow_absent(rc);
        }
        if (compare_digests(&entry.digest, &t->digest) != 0 || entry.number > SPAN_NUMBER_MAX) {
            return 0;
        }
        TRY(try_file(t, entry.number));
    }
}

/* The index comes first, so that a reader of an older chunk need not seek for the scattered leaves of the target. */
static int find_holders(struct span_txn *t, const struct digest *from, const struct buf *files, bool uses_index) {
    t->digest = *from;
    if (uses_index) {
        TRY(try_indexed_files(t));
    }
    for (size_t i = 0; i < span_list_count(files); i++) {
        TRY(try_file(t, span_list_at(files, i)));
    }
    return 0;
}

static int first_chunk_in(struct span_txn *t, uint32_t number, const struct digest *from, struct digest *out) {
    struct span_visit visit;
    TRY(begin_reading(t, number, &visit));
    int rc = span_first_chunk(t->store, &visit, from, out);
    end_reading(t, &visit);
    return rc;
}

/* Finds the first digest from `from` on that may have a chunk. */
static int find_next(struct span_txn *t, const struct digest *from, const struct buf *files, bool uses_index) {
    struct span_entry first = {.digest = *from};
    int result = ERR_NOT_FOUND;
    if (uses_index) {
        result = span_index_seek(t->store, &first, &first);
        TRY(allow_absent(result));
    }
    for (size_t i = 0; i < span_list_count(files); i++) {
        struct digest digest;
        int rc = first_chunk_in(t, span_list_at(files, i), from, &digest);
        TRY(allow_absent(rc));
        if (rc == 0 && (result != 0 || compare_digests(&digest, &first.digest) < 0)) {
            first.digest = digest;
            result = 0;
        }
    }
    t->digest = first.digest;
    return result;
}

/* The list is taken before the index is read, because a file leaves it only after its entries are committed. */
static int search(struct span_txn *t, search_fn *attempt, struct digest from) {
    struct span_store *s = t->store;
    for (int i = 0; i < SEARCHES_MAX; i++) {
        const uint64_t moves = atomic_load(&s->moves);
        const bool index_failed = atomic_load(&s->index_failed);
        struct buf files;
        leave_chunk(t);

        buf_init(&files, SPAN_LIST_BYTES_MAX);
        int rc = span_list_files(s, index_failed, &files);
        if (rc == 0) {
            rc = attempt(t, &from, &files, !index_failed);
        }
        buf_release(&files);

        if (moves == atomic_load(&s->moves) && index_failed == atomic_load(&s->index_failed)) {
            return rc;
        }
    }
    return ERR_BUSY;
}

/* Also succeeds if no file has the chunk. */
static int locate(struct span_txn *t, struct digest digest) {
    if (t->located && compare_digests(&digest, &t->digest) == 0) {
        return 0;
    }
    TRY(search(t, find_holders, digest));
    t->located = true;
    return 0;
}

/* Locates the chunk of a key. The key may point into the view that this ends, so it is moved to `buffer`. */
static int locate_key(struct span_txn *t, struct slice *key, uint8_t buffer[TXN_KEY_MAX + 1]) {
    store_join(buffer, *key, (struct slice){0});
    key->bytes = buffer;
    return locate(t, digest_of_key(*key));
}

/* ---- reading ---- */

static struct span_txn *span_txn_of(struct txn *base) {
    return (struct span_txn *)base;
}

struct span_store *span_txn_leave(struct txn *base) {
    struct span_txn *t = span_txn_of(base);
    CHECK(!base->write);
    leave_chunk(t);
    return t->store;
}

int span_txn_next_listed(struct txn *base, const struct digest *from, struct digest *out) {
    struct span_txn *t = span_txn_of(base);
    TRY(search(t, find_next, *from));
    *out = t->digest;
    return 0;
}

static int home_txn(struct span_txn *t, struct txn **ret_txn) {
    if (is_target(t, SPAN_HOME)) {
        *ret_txn = t->target.txn;
        return 0;
    }
    if (!t->home.txn) {
        TRY(span_visit_begin(t->store, SPAN_HOME, t->base.write, &t->home));
    }
    *ret_txn = t->home.txn;
    return 0;
}

static int span_txn_get(struct txn *base, enum txn_table table, struct slice key, struct slice *ret_stored) {
    struct span_txn *t = span_txn_of(base);
    uint8_t buffer[TXN_KEY_MAX + 1];
    if (table != TABLE_CHUNKS) {
        struct txn *home;
        TRY(home_txn(t, &home));
        return txn_get_stored(home, table, key, ret_stored);
    }

    TRY(locate_key(t, &key, buffer));
    if (!t->copy.txn) {
        return ERR_NOT_FOUND;
    }
    return txn_get_stored_into(t->copy.txn, table, key, base->destination, ret_stored);
}

static int seek_in_copy(struct span_txn *t, struct slice key, struct slice *ret_key, struct slice *ret_stored) {
    if (!t->copy.txn) {
        return ERR_NOT_FOUND;
    }
    TRY(seek_row(t->copy.txn, &t->digest, key, ret_key));
    if (!ret_stored) {
        return 0;
    }
    return txn_seek_stored(t->copy.txn, TABLE_CHUNKS, key, ret_key, ret_stored);
}

static int span_txn_seek(struct txn *base, enum txn_table table, struct slice key, struct slice *ret_key,
                         struct slice *ret_stored) {
    struct span_txn *t = span_txn_of(base);
    uint8_t buffer[TXN_KEY_MAX + 1];
    if (table != TABLE_CHUNKS) {
        struct txn *home;
        TRY(home_txn(t, &home));
        return txn_seek_stored(home, table, key, ret_key, ret_stored);
    }

    TRY(locate_key(t, &key, buffer));
    int rc = seek_in_copy(t, key, ret_key, ret_stored);
    if (base->range_end.size >= DIGEST_SIZE && belongs_to(base->range_end, &t->digest)) {
        return rc; /* the next chunk would cost another file */
    }
    while (rc == ERR_NOT_FOUND) {
        struct digest from = t->digest;
        if (!span_digest_advance(&from)) {
            break;
        }
        TRY(search(t, find_next, from));
        TRY(locate(t, t->digest));
        rc = seek_in_copy(t, lowest_key(&t->digest), ret_key, ret_stored);
    }
    return rc;
}

/* The read that follows reports any error. */
static void span_txn_prefetch(struct txn *base, enum txn_table table, struct slice key, size_t count) {
    struct span_txn *t = span_txn_of(base);
    uint8_t buffer[TXN_KEY_MAX + 1];
    if (table != TABLE_CHUNKS) {
        return;
    }
    int rc = locate_key(t, &key, buffer);
    if (rc == 0 && t->copy.txn) {
        txn_prefetch(t->copy.txn, table, key, count);
    }
}

const struct span_visit *span_txn_find_grouped(struct txn *base, const struct digest *digest,
                                               struct span_store **ret_store) {
    struct span_txn *t = span_txn_of(base);
    CHECK(!base->write);
    txn_group_leaves(base, true);
    const int rc = locate(t, *digest);
    txn_group_leaves(base, false);
    *ret_store = t->store;
    return rc == 0 && t->copy.txn ? &t->copy : NULL;
}

static void span_txn_forget(struct txn *base) {
    struct span_txn *t = span_txn_of(base);
    struct txn *const all[] = {t->home.txn, t->target.txn, t->copy.txn};
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        if (all[i]) {
            txn_forget(all[i]);
        }
    }
}

/* ---- writing ---- */

/* Makes the target the only file of the located chunk. It keeps its rows only if they are the copy that counts. */
static int claim_for_target(struct span_txn *t) {
    for (size_t i = 0; i < span_list_count(&t->holders); i++) {
        const struct span_entry entry = {t->digest, span_list_at(&t->holders, i)};
        if (!is_target(t, entry.number)) {
            buf_append(&t->deletions, &entry, sizeof(entry));
        } else if (t->copy.txn != t->target.txn) {
            TRY(delete_rows(t->target.txn, &t->digest));
        }
    }
    buf_clear(&t->holders);
    end_reading(t, &t->copy);
    t->copy = t->target;
    return t->deletions.error;
}

static int put_in_target(struct span_txn *t, struct slice key, struct slice value, struct slice sum) {
    TRY(claim_for_target(t));
    t->has_puts = true;
    return span_target_result(t->store, txn_put_stored(t->target.txn, TABLE_CHUNKS, key, value, sum));
}

static int span_txn_put(struct txn *base, enum txn_table table, struct slice key, struct slice value,
                        struct slice sum) {
    struct span_txn *t = span_txn_of(base);
    if (table != TABLE_CHUNKS) {
        struct txn *home;
        TRY(home_txn(t, &home));
        return txn_put_stored(home, table, key, value, sum);
    }

    TRY(locate(t, digest_of_key(key)));
    if (base->deferred.first && t->trusted_index && atomic_load(&t->store->index_failed)) {
        /* An older copy may count now. Claiming the chunk again would delete the rows that were not deferred. */
        return ERR_CORRUPT;
    }
    return put_in_target(t, key, value, sum);
}

static int span_txn_del(struct txn *base, enum txn_table table, struct slice key) {
    struct span_txn *t = span_txn_of(base);
    uint8_t buffer[TXN_KEY_MAX + 1];
    if (table != TABLE_CHUNKS) {
        struct txn *home;
        TRY(home_txn(t, &home));
        return txn_del(home, table, key);
    }

    TRY(locate_key(t, &key, buffer));
    TRY(span_txn_get(base, table, key, NULL));
    TRY(claim_for_target(t));
    return allow_absent(txn_del(t->target.txn, table, key));
}

/* The target's record commits with the row. That of the home file is the one that is read before a store is opened. */
static int span_txn_require_forms(struct txn *base) {
    struct span_txn *t = span_txn_of(base);
    struct txn *home;
    if (t->store->is_indexed) {
        return 0;
    }
    TRY(span_target_result(t->store, txn_require_forms(t->target.txn)));
    TRY(home_txn(t, &home));
    return txn_require_forms(home);
}

/* ---- moving ---- */

struct chunk_rows {
    size_t count;
    struct slice keys[CHUNK_ROWS_MAX], values[CHUNK_ROWS_MAX];
};

/* Verifies the checksums, so that a read error that may pass does not become permanent. */
static int read_rows(struct txn *txn, const struct digest *digest, struct chunk_rows *out) {
    struct slice key;
    out->count = 0;
    int rc = txn_seek(txn, TABLE_CHUNKS, lowest_key(digest), &key, NULL);
    while (rc == 0 && belongs_to(key, digest)) {
        if (out->count == CHUNK_ROWS_MAX) {
            return ERR_DAMAGED;
        }
        TRY(txn_seek(txn, TABLE_CHUNKS, key, &out->keys[out->count], &out->values[out->count]));
        out->count++;
        rc = txn_next(txn, TABLE_CHUNKS, key, &key, NULL);
    }
    return allow_absent(rc);
}

/* Each row keeps its checksum, which follows its value. */
static int put_rows(struct span_txn *t, const struct chunk_rows *rows) {
    for (size_t i = 0; i < rows->count; i++) {
        const struct slice value = rows->values[i];
        TRY(put_in_target(t, rows->keys[i], value, (struct slice){value.bytes + value.size, TXN_SUM_SIZE}));
        t->base.written_bytes += value.size;
    }
    return 0;
}

int span_txn_move(struct txn *base, const struct span_entry *entry) {
    struct span_txn *t = span_txn_of(base);
    struct chunk_rows rows;
    TRY(locate(t, entry->digest));
    TRY(try_file(t, entry->number)); /* in case the index lacks it */
    if (!t->copy.txn || t->copy.txn == t->target.txn) {
        return claim_for_target(t);
    }
    TRY(read_rows(t->copy.txn, &t->digest, &rows));

    struct span_visit source = t->copy; /* the rows point into it */
    t->copy = (struct span_visit){0};
    int rc = put_rows(t, &rows);
    span_visit_end(t->store, &source);
    return rc;
}

/* ---- beginning and ending ---- */

static int by_file(const void *a, const void *b) {
    const struct span_entry *left = a, *right = b;
    return (left->number > right->number) - (left->number < right->number);
}

static int delete_in_file(struct span_store *s, const struct span_entry *entries, size_t count) {
    struct span_visit visit;
    int rc = span_visit_begin(s, entries[0].number, true, &visit);
    if (rc != 0) {
        return allow_absent(rc);
    }
    for (size_t i = 0; i < count; i++) {
        rc = delete_rows(visit.txn, &entries[i].digest);
        if (rc != 0) {
            span_visit_end(s, &visit);
            return span_blame(s, entries[i].number, rc);
        }
    }
    if (visit.file->drain == SPAN_DRAIN_BLOCKED) {
        visit.file->drain = SPAN_DRAIN_NONE;
    }
    atomic_fetch_add(&s->deletion_commits, 1);
    return span_visit_commit(s, &visit);
}

/* Takes one file at a time, so that a transaction needs few descriptors. */
static int commit_deletions(struct span_txn *t) {
    size_t count;
    struct span_entry *entries = deletions_of(t, &count);
    if (count == 0) {
        return 0;
    }
    if (t->has_puts) {
        atomic_fetch_add(&t->store->moves, 1);
    }

    qsort(entries, count, sizeof(*entries), by_file);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && entries[end].number == entries[first].number) {
            end++;
        }
        TRY(delete_in_file(t->store, entries + first, end - first));
    }

    int rc = span_index_remove(t->store, entries, count);
    if (rc == ERR_NO_SPACE) {
        return 0; /* a deletion must not depend on space for the index (I21) */
    }
    return rc;
}

/* LMDB writes and syncs nothing for a file that was only read. */
static int commit_target_first(struct span_txn *t) {
    const uint64_t written_bytes = store_txn_bytes(&t->base);
    leave_chunk(t);
    TRY(span_target_result(t->store, span_visit_commit(t->store, &t->target)));
    span_target_committed(t->store, written_bytes);
    TRY(span_visit_commit(t->store, &t->home));
    return commit_deletions(t);
}

static void span_txn_abort(struct txn *base) {
    struct span_txn *t = span_txn_of(base);
    leave_chunk(t);
    span_visit_end(t->store, &t->target);
    span_visit_end(t->store, &t->home);
    buf_release(&t->holders);
    buf_release(&t->deletions);
    free(t);
}

static int span_txn_commit(struct txn *base) {
    int rc = 0;
    if (base->write) {
        rc = commit_target_first(span_txn_of(base));
    }
    span_txn_abort(base);
    return rc;
}

static const struct txn_ops span_txn_ops = {
    .get = span_txn_get,
    .put = span_txn_put,
    .del = span_txn_del,
    .seek = span_txn_seek,
    .commit = span_txn_commit,
    .abort = span_txn_abort,
    .forget = span_txn_forget,
    .prefetch = span_txn_prefetch,
    .require_forms = span_txn_require_forms,
};

int span_begin(struct store *base, bool write, struct txn **ret_txn) {
    struct span_store *s = (struct span_store *)base;
    struct span_visit target = {0};
    if (write && s->options.read_only) {
        return ERR_IO;
    }
    if (write) {
        TRY(span_choose_target(s));
        TRY(span_visit_begin(s, s->target->number, true, &target));
    }

    struct span_txn *t = malloc(sizeof(*t));
    if (!t) {
        span_visit_end(s, &target);
        return ERR_NOMEM;
    }
    *t = (struct span_txn){.base = {.ops = &span_txn_ops, .span = &t->base, .write = write},
                           .store = s,
                           .target = target,
                           .trusted_index = !atomic_load(&s->index_failed)};
    buf_init(&t->holders, SPAN_LIST_BYTES_MAX);
    buf_init(&t->deletions, SPAN_LIST_BYTES_MAX);
    *ret_txn = &t->base;
    return 0;
}
