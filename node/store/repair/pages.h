/* Reads rows from an LMDB file without LMDB: no lock, no memory map, and no write. Every page is checked before it is
 * used, so the file may be corrupt or untrusted. pages_internal.h lists the checks. */
#ifndef SHOAL_PAGES_H
#define SHOAL_PAGES_H

#include <stdbool.h>

#include "node/store/repair/store_report.h"

/* A row of a leaf page. The slices are valid during the callback. */
struct pages_row {
    struct slice table, key;
    struct slice stored; /* pages_check() does not read overflow pages: bytes is NULL for such a value */
    uint64_t offset;     /* of the stored value in the file */
    bool has_bad_header; /* of its overflow run; only a salvage visits such a row */
};

/* The keys from `first` to `last` of one table, including the keys that start with `last`. An empty key is no bound. */
struct pages_range {
    const char *table;
    struct slice first, last;
};

/* A result other than 0 ends the scan. */
typedef int pages_row_cb(void *ctx, const struct pages_row *row);

/* Calls `row` for each row of the range, in key order, and reads only the pages that lead to these rows. The scan
 * continues after a corrupt page and then returns ERR_CORRUPT, as it does for a missing table. Other results: the
 * callback's, ERR_NOT_FOUND (no such file), ERR_IO, ERR_NOMEM. Any thread may call it, and so may the callback. */
int pages_scan(const char *file, const struct pages_range *range, pages_row_cb *row, void *ctx);

/* Whether the file starts like one of an LMDB release with another page format, such as LMDB 1.0. */
bool pages_format_is_foreign(const char *file);

#endif
