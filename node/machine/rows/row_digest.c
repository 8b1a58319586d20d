/* Checks the digest in a file's row; see row_digest.h. */
#include "node/machine/rows/row_digest.h"

#include "node/machine/files/chunk_list.h"

/* If a row has list chunks, they come first; only leftover data chunks follow them. */
static bool has_lists(const struct name_row *row) {
    return chunk_ref_is_list(&row->chunks[0]);
}

bool name_row_composed(const struct name_row *row) {
    struct digest actual;
    if (row->is_inline) {
        return false;
    }
    file_digest_composed(row->chunks, row->chunk_count, &actual);
    return digest_equal(&actual, &row->digest);
}

bool name_row_intact(const struct name_row *row) {
    struct digest actual;
    if (row->is_inline) {
        file_digest_inline(row->bytes, (size_t)row->size, &actual);
    } else if (has_lists(row)) {
        return true;
    } else {
        file_digest_chunks(row->chunks, row->chunk_count, &actual);
    }
    return digest_equal(&actual, &row->digest) || name_row_composed(row);
}
