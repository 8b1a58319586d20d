/*
 * Checks the structure of an LMDB file with plain reads, before LMDB opens it. LMDB trusts its pages: a corrupt page
 * causes undefined behaviour, and a truncated file causes SIGBUS.
 *
 * The layout is that of LMDB 0.9 on a 64-bit machine, in host byte order. These properties are checked:
 *
 * - Meta pages: magic, version, page size and flags are valid, and the two transaction ids are consecutive.
 * - Trees: each page lies within the file, has the right number and type, and is referenced once. Its nodes are
 *   contiguous, and its keys ascend within the bounds that its parents set. The page and entry counts match the tree's
 *   header.
 * - Overflow runs, which hold large values: the header is valid, and the pages have no other use.
 * - Free list: no page in it is in use or listed twice.
 *
 * The content of values is not checked here; the row checksums cover it.
 */
#ifndef SHOAL_PAGES_INTERNAL_H
#define SHOAL_PAGES_INTERNAL_H

#include <stdbool.h>

#include "node/store/repair/pages.h"
#include "node/store/store.h"

#define KIND_BRANCH 0x01
#define KIND_LEAF 0x02
#define KIND_OVERFLOW 0x04
#define KIND_META 0x08
#define FREE_TREE 0
#define MAIN_TREE 1

/* MDB_db: the header of a tree. */
struct tree_head {
    uint32_t pad; /* in the free list's header: the page size */
    uint16_t flags, depth;
    uint64_t branches, leaves, overflows, entries, root;
};
_Static_assert(sizeof(struct tree_head) == 48, "as LMDB has it");

struct page_head {
    uint64_t number;
    uint16_t pad, kind;
    union {
        struct {
            uint16_t lower, upper;
        } free_space;
        uint32_t pages; /* length of an overflow run */
    } u;
};
_Static_assert(sizeof(struct page_head) == 16, "as LMDB has it");

struct pages_visit {
    void *ctx;
    /* Called for every row of every named table, in order. An error ends the check. */
    pages_row_cb *row;
    /*
     * Reports that rows from `first` up to but excluding `last` may be lost. An empty key is no bound, and a NULL
     * `table` means all tables. The check then continues.
     */
    void (*lost)(void *ctx, const struct slice *table, struct slice first, struct slice last);
    /* Called before the rows of a table, with the number that its header records. */
    void (*table)(void *ctx, struct slice name, uint64_t rows);
    /* Called before a page is read. False skips it, and all below it. Its number may be out of range. `recurs`: later
     * slices may read it too. */
    bool (*page)(void *ctx, uint64_t page, bool recurs);
};

struct pages_options {
    const struct pages_visit *visit; /* may be NULL */
    uint64_t timeout_ns;             /* time limit, after which unchecked pages count as intact; 0: none */
    uint64_t reads_max;              /* a limit on the pages read, with the same effect; 0: none */
    /*
     * Every overflow run of a table has exactly the pages that its value needs, so its header is redundant. A corrupt
     * header then loses no row, and is rewritten in place if the rest of the file is intact.
     */
    bool exact_runs;
    bool skips_heads;             /* with exact_runs: reads no such header, and so only the pages of the trees */
    bool allows_unreadable_heads; /* with exact_runs: a header that fails with EIO is no fault; see map_check_run() */
    /* Writes nothing, and finally visits the leaves that a corrupt page has cut off. Their rows have no table name. */
    bool salvages;
    /* With `salvages`: if it is not certain which leaves are current, finally visits all. Rows then repeat, and those
     * of older commits may have overwritten values. */
    bool takes_any_age;
};

/*
 * Checks an LMDB file. Returns ERR_CORRUPT if the structure is corrupt or a sector is unreadable, and describes the
 * first fault in *report, which may be NULL. A repaired overflow header is described there too, without an error. Other
 * results: ERR_NOT_FOUND (no such file), ERR_IO, ERR_NOMEM, ERR_NO_FILES, or the error of a callback.
 */
int pages_check(const char *file, const struct pages_options *options, struct store_report *report);

/* Checks the header, the layout and the order of the keys of one leaf of a table. */
bool pages_leaf_is_intact(const uint8_t *page, uint64_t number, uint32_t page_size);

/* These check the header of a tree: by itself, and against the header of the page that it names. */
bool pages_head_is_valid(const struct tree_head *head, uint16_t flags);
bool pages_is_root_of(const struct tree_head *head, const struct page_head *root);

/* The position of a check in slices. All zeros is the start. */
struct pages_position {
    uint8_t table[TXN_KEY_MAX], key[TXN_KEY_MAX];
    size_t table_size, key_size;
    bool done;
};

/* A read transaction of LMDB. */
struct pages_view {
    uint64_t txn;
    uint32_t page_size;
};

/*
 * Checks a file that LMDB has open: the tables from *at within the limits of `options`, and then the free list against
 * those pages. The caller must keep the read transaction open, which keeps the pages from changing. The counts of a
 * table are verified only if one slice covers it. Advances *at on success. ERR_BUSY: a commit has replaced the meta
 * page, so retry with a new transaction. Other results as for pages_check().
 */
int pages_check_slice(const char *file, const struct pages_view *view, const struct pages_options *options,
                      struct pages_position *at);

#endif
