/* What LMDB's file holds, looked at without mapping it and without LMDB, which believes its pages: a page that is not
 * what LMDB wrote may send it anywhere, and a file that is shorter than it says ends the process with SIGBUS. So an
 * environment is looked at before it is opened, page by page, by reading.
 *
 * The layout is that of LMDB 0.9 on a 64-bit machine, in the machine's own byte order. Checked are:
 *
 *   the two meta pages   magic, version, page size, flags; that one follows the other
 *   every tree           that each page is where its number says, within the file, used once, of the kind its place
 * asks for; that nodes lie within it side by side, keys ascend within the bounds that the pages above set, and the
 *                        counts of pages and entries are those that the tree's head states
 *   runs of pages        of large values: their head, and that nothing else lies there
 *   the free list        that what it names is neither used nor named twice
 *
 * What is in a value nobody here knows: that is what a row's checksum is for. */
#ifndef SHOAL_PAGES_INTERNAL_H
#define SHOAL_PAGES_INTERNAL_H

#include <stdbool.h>

#include "node/store/pages.h"
#include "node/store/store.h"

struct pages_visit {
    void *ctx;
    /* Every row of every named table, in order. An error ends the look. */
    pages_row_cb *row;
    /* Rows from `first` on and before `last` may have been there, and cannot be found. Either may be empty: no bound.
     * NULL for `table`: of any. The look goes on behind them. */
    void (*lost)(void *ctx, const struct slice *table, struct slice first, struct slice last);
};

struct pages_options {
    const struct pages_visit *visit; /* NULL: nobody */
    uint64_t patience_ns;            /* after which it is given up: what was not looked at counts as whole; 0: never */
    /* Every run of a table has just the pages that its value needs, so its head says nothing new. A damaged head then
     * loses no row, and if the rest of the file is whole it is written anew in place. */
    bool exact_runs;
};

/* Looks at an LMDB file. ERR_CORRUPT: its structure is damaged, and the first place where it is stands in *report
 * (untouched otherwise; NULL: nobody wants to know). ERR_NOT_FOUND: there is no such file. ERR_IO, ERR_NOMEM, or what a
 * visit returned. Sectors that cannot be read are damage. */
int pages_look(const char *file, const struct pages_options *options, struct store_report *report);

#endif
