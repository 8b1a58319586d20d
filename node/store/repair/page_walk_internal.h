/* The walk of pages.c, and the layout that it shares with its neighbours. */
#ifndef SHOAL_PAGE_WALK_INTERNAL_H
#define SHOAL_PAGE_WALK_INTERNAL_H

#include "node/base/buf.h"
#include "node/store/repair/pages_internal.h"

#define META_MAGIC 0xBEEFC0DEu
#define META_VERSION 1
#define PAGE_HEAD 16
#define METAS 2
#define NODE_TREE 0x02    /* the value is a tree header */
#define TREE_NUMBERS 0x08 /* keys are native integers */
#define NO_PAGE UINT64_MAX
#define DEPTH_MAX 32
#define ROOTS_MAX 32
#define PAGE_MIN 512
#define PAGE_MAX 65536

/* MDB_meta, which follows the page header. */
struct meta {
    uint32_t magic, version;
    uint64_t address, map_size;
    struct tree_head trees[2];
    uint64_t last_page, txn;
};
_Static_assert(sizeof(struct meta) == 136, "as LMDB has it");

/* One check or scan of a file. */
struct page_walk {
    const char *file;
    int fd;
    const struct pages_options *options;
    const struct pages_range *range;   /* of a scan, which does not track page use; NULL: the whole file is checked */
    const struct pages_position *from; /* of a slice; NULL: the check starts at the first row */
    struct pages_position next;        /* of a slice: the first row that it has left out */
    uint64_t txn;                      /* of a slice: the transaction to check */
    struct store_report *report;
    uint64_t file_bytes;
    uint32_t page_size;
    uint64_t last_page;
    uint8_t *used;             /* bitmap of the pages claimed so far */
    uint8_t *kept;             /* bitmap of pages that a run's header includes but its value does not need */
    struct buf heads;          /* struct page_head: replacements for corrupt overflow headers */
    uint64_t roots[ROOTS_MAX]; /* of the tables visited so far */
    size_t root_count;
    uint64_t faults;
    bool given_up;
    bool lacks_counts;            /* of the main tree and the free list, which only a meta page has */
    uint64_t until_ns, reads_max; /* 0: no limit */
    uint64_t reads, reads_at_clock;
    int error;
};

struct page_node {
    uint16_t flags;
    struct slice key;
    uint64_t child;      /* in a branch page */
    const uint8_t *data; /* in a leaf page */
    uint32_t size;
    size_t bytes; /* space that the node takes in the page */
};

static inline void mark(uint8_t *bits, uint64_t page) {
    bits[page / 8] |= (uint8_t)(1u << page % 8);
}

static inline void unmark(uint8_t *bits, uint64_t page) {
    bits[page / 8] &= (uint8_t) ~(1u << page % 8);
}

static inline bool is_marked(const uint8_t *bits, uint64_t page) {
    return bits[page / 8] & (1u << page % 8);
}

/* pages.c */
void page_walk_tree(struct page_walk *w, const struct tree_head *head, const struct slice *name, bool is_free);
/* Advances *number to a page with the header of a branch or leaf, and returns that kind; 0 at the end of the file. */
unsigned page_walk_find(const struct page_walk *w, uint64_t *number);
/* Descends to the last entry below `root`, and leaves its leaf in `page`. Returns the depth, or 0 after a fault. */
unsigned page_walk_last_entry(const struct page_walk *w, uint64_t root, uint8_t *page, struct page_node *out);

/* commit_search.c. A tree that was not found is empty. */
struct found_commit {
    uint32_t page_size;
    uint64_t txn, last_page;
    struct tree_head trees[2];
    bool is_whole; /* both trees are intact, and account for every page */
};
/* Finds the newest commit of a file without using its meta pages. ERR_NOT_FOUND: it has no page at all. ERR_NOMEM. */
int commit_search(int fd, uint64_t file_bytes, struct found_commit *out);

#endif
