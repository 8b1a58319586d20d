/* Finds chunks through the index and the files of a span; see chunk_places.h. */
#include "node/store/chunk_files/chunk_places.h"

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/chunk_files/span_internal.h"

int chunk_next_listed(struct txn *txn, const struct digest *after, struct digest *ret_digest) {
    struct digest from = {{0}};
    if (!txn->span) {
        return chunk_next(txn, after, ret_digest);
    }
    if (after) {
        from = *after;
    }
    if (after && !span_digest_advance(&from)) {
        return ERR_NOT_FOUND;
    }
    return span_txn_next_listed(txn->span, &from, ret_digest);
}

uint32_t chunk_file_of(struct txn *txn, const struct digest *digest) {
    struct span_entry entry = {.digest = *digest};
    if (!txn->span || span_index_seek(span_txn_leave(txn->span), &entry, &entry) != 0) {
        return 0;
    }
    return digest_equal(&entry.digest, digest) ? entry.number : 0;
}

/* ---- reads of clients ---- */

void chunk_announce_read(struct txn *txn, const struct digest *digest) {
    const struct slice prefix = {digest->bytes, DIGEST_SIZE};
    struct span_store *s;
    if (!txn->span) {
        return;
    }
    const struct span_visit *visit = span_txn_find_grouped(txn->span, digest, &s);
    if (visit) {
        span_read_ahead(s, visit, store_lmdb_extent(visit->txn, TABLE_CHUNKS, prefix));
    }
}

void chunk_announce_preload(struct txn *txn, const struct digest *first) {
    struct span_store *s;
    if (!txn->span) {
        return;
    }
    const struct span_visit *visit = span_txn_find_grouped(txn->span, first, &s);
    if (visit) {
        span_begin_preload(s, visit);
    }
}

/* ---- summaries ---- */

static bool file_lacks(struct span_store *s, uint32_t number, const struct digest *digest) {
    struct span_visit visit;
    struct digest found;
    if (span_visit_begin(s, number, false, &visit) != 0) {
        return false;
    }
    const int rc = span_first_chunk(s, &visit, digest, &found);
    span_visit_end(s, &visit);
    return rc == ERR_NOT_FOUND || (rc == 0 && !digest_equal(&found, digest));
}

/* A second copy may be the one that counts (span_txn.c). */
static bool is_only_copy(struct span_store *s, const struct span_entry *entry) {
    struct span_entry next = {entry->digest, entry->number + 1};
    struct buf files;
    const int rc = span_index_seek(s, &next, &next);
    if (rc != ERR_NOT_FOUND && (rc != 0 || digest_equal(&next.digest, &entry->digest))) {
        return false;
    }

    buf_init(&files, SPAN_LIST_BYTES_MAX);
    bool is_only = span_list_files(s, false, &files) == 0;
    for (size_t i = 0; is_only && i < span_list_count(&files); i++) {
        is_only = file_lacks(s, span_list_at(&files, i), &entry->digest);
    }
    buf_release(&files);
    return is_only;
}

/* A deletion changes the file first, so the index must be read first. */
static bool matches_summaries(struct span_store *s, uint32_t number) {
    struct span_tally tally;
    struct span_outline file;
    struct chunk_summary first;
    if (span_index_tally(s, number, &tally) != 0 || tally.commit_id == 0) {
        return false;
    }
    if (span_file_outline(s, number, &file) != 0) {
        return false;
    }
    if (file.commit_id < tally.commit_id) {
        return false; /* an older copy has replaced it */
    }
    if (span_index_summary(s, &(const struct span_entry){file.first, number}, &first) != 0) {
        return false; /* another file has replaced it; full files tend to have equally many rows */
    }
    return file.rows == tally.rows;
}

bool chunk_is_indexed(struct txn *txn, const struct digest *digest, struct chunk_summary *out) {
    struct span_entry entry = {.digest = *digest};
    if (!txn->span) {
        return false;
    }
    struct span_store *s = span_txn_leave(txn->span);
    if (atomic_load(&s->index_failed) || span_index_seek(s, &entry, &entry) != 0) {
        return false;
    }
    if (!digest_equal(&entry.digest, digest) || span_index_summary(s, &entry, out) != 0) {
        return false;
    }
    return matches_summaries(s, entry.number) && is_only_copy(s, &entry);
}

/* ---- the order of the files ---- */

int chunk_file_find(struct txn *txn, uint32_t number_max, struct chunk_file *out) {
    struct buf files;
    *out = (struct chunk_file){.number = SPAN_HOME, .count = 1};
    if (!txn->span) {
        return 0;
    }
    buf_init(&files, SPAN_LIST_BYTES_MAX);
    const int rc = span_list_files(span_txn_leave(txn->span), true, &files);
    for (size_t i = 0; i < span_list_count(&files); i++) {
        const uint32_t number = span_list_at(&files, i);
        if (number != SPAN_HOME) {
            out->count++;
        }
        if (number != SPAN_HOME && number <= number_max) {
            out->number = MAX(out->number, number);
            out->rank++;
        }
    }
    buf_release(&files);
    return rc;
}

/* The listing that follows reports any error. */
bool chunk_file_warm(struct txn *txn, uint32_t file, uint64_t whole_bytes_max, uint64_t *at_bytes) {
    struct span_visit visit;
    if (!txn->span) {
        return false;
    }
    struct span_store *s = span_txn_leave(txn->span);
    if (span_visit_begin(s, file, false, &visit) != 0) {
        return false;
    }
    const bool has_more = store_lmdb_read_leaves(visit.txn, TABLE_CHUNKS, whole_bytes_max, at_bytes);
    if (!has_more) {
        atomic_store(&visit.file->is_warm, true);
    }
    span_visit_end(s, &visit);
    return has_more;
}

static void describe_place(struct txn *file, struct chunk_place *place) {
    place->offset = store_lmdb_extent(file, TABLE_CHUNKS, (struct slice){place->digest.bytes, DIGEST_SIZE}).offset;
    (void)span_count_chunk_rows(file, &place->digest, &place->rows); /* The next listing meets the same error. */
}

int chunk_next_in_file(struct txn *txn, uint32_t file, const struct digest *after, struct chunk_place *out) {
    struct digest from = *after;
    struct span_visit visit;
    out->offset = out->rows = 0;
    if (!txn->span) {
        return chunk_next(txn, after, &out->digest);
    }
    if (!span_digest_advance(&from)) {
        return ERR_NOT_FOUND;
    }
    struct span_store *s = span_txn_leave(txn->span);
    TRY(span_visit_begin(s, file, false, &visit));
    const int rc = span_first_chunk(s, &visit, &from, &out->digest);
    if (rc == 0) {
        describe_place(visit.txn, out);
    }
    span_visit_end(s, &visit);
    return rc;
}

bool chunk_is_in_file(struct txn *txn, uint32_t file, const struct digest *digest) {
    return txn->span && !file_lacks(span_txn_leave(txn->span), file, digest);
}

/* An indexed file only loses rows, so a deletion during the listing cannot make it look incomplete. */
bool chunk_file_lacks_rows(struct txn *txn, uint32_t file, uint64_t found_rows) {
    struct span_outline outline;
    if (!txn->span || span_file_outline(span_txn_leave(txn->span), file, &outline) != 0) {
        return false;
    }
    return found_rows < outline.rows;
}
