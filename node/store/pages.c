#include "node/store/pages_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "node/store/file_read_internal.h"
#include "node/store/store_impl.h"

#define META_MAGIC 0xBEEFC0DEu
#define META_VERSION 1
#define METAS 2
#define PAGE_HEAD 16
#define NODE_HEAD 8
#define KIND_BRANCH 0x01
#define KIND_LEAF 0x02
#define KIND_OVERFLOW 0x04
#define KIND_META 0x08
#define NODE_BIG 0x01     /* the value is in an overflow run */
#define NODE_TREE 0x02    /* the value is a tree header */
#define TREE_NUMBERS 0x08 /* keys are native integers */
#define NO_PAGE UINT64_MAX
#define DEPTH_MAX 32
#define PAGE_MIN 512
#define PAGE_MAX 65536
#define FREE_TREE 0
#define MAIN_TREE 1
#define READS_PER_CLOCK 64
#define HEADS_MAX 65536      /* overflow headers to rewrite; with more, the file counts as corrupt */
#define FOREIGN_PAGE_HEAD 24 /* of LMDB 1.0, which adds a transaction id */
#define SCAN_VALUE_MAX (2 * TXN_VALUE_MAX)
#define PAGES_MAX ((uint64_t)1 << 40)

/* MDB_db: the header of a tree. */
struct tree_head {
    uint32_t pad; /* in the free list's header: the page size */
    uint16_t flags, depth;
    uint64_t branches, leaves, overflows, entries, root;
};
_Static_assert(sizeof(struct tree_head) == 48, "as LMDB has it");

/* MDB_meta, which follows the page header. */
struct meta {
    uint32_t magic, version;
    uint64_t address, map_size;
    struct tree_head trees[2];
    uint64_t last_page, txn;
};
_Static_assert(sizeof(struct meta) == 136, "as LMDB has it");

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
_Static_assert(sizeof(struct page_head) == PAGE_HEAD, "as LMDB has it");

struct look {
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
    uint8_t *used;    /* bitmap of the pages claimed so far */
    uint8_t *kept;    /* bitmap of pages that a run's header includes but its value does not need */
    struct buf heads; /* struct page_head: replacements for corrupt overflow headers */
    bool corrupt;
    bool given_up;
    uint64_t until_ns, reads_max; /* 0: no limit */
    uint64_t reads, reads_at_clock;
    int error;
};

/* A tree being checked, with the pages and entries counted so far. */
struct tree {
    struct look *look;
    struct tree_head head;
    bool named; /* it is a table, and `name` is valid */
    struct slice name;
    bool is_free;
    bool partial; /* some pages were skipped, so the counts are too low */
    uint64_t branches, leaves, overflows, entries;
};

struct key_range {
    struct slice first, last; /* empty: no bound */
};

struct page_node {
    uint16_t flags;
    struct slice key;
    uint64_t child;      /* in a branch page */
    const uint8_t *data; /* in a leaf page */
    uint32_t size;
    size_t bytes; /* space that the node takes in the page */
};

static uint16_t u16_at(const uint8_t *p) {
    uint16_t v;
    memcpy(&v, p, sizeof(v));
    return v;
}

static uint64_t u64_at(const uint8_t *p) {
    uint64_t v;
    memcpy(&v, p, sizeof(v));
    return v;
}

/* ---- findings ---------------------------------------------------------------------------------------------------- */

static uint64_t now_ns(void) {
    struct timespec t;
    CHECK(clock_gettime(CLOCK_MONOTONIC, &t) == 0);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static void corrupt(struct look *l, uint64_t offset, const char *reason) {
    if (!l->corrupt && l->report) {
        store_report_set(l->report, l->file, offset, reason);
    }
    l->corrupt = true;
}

static void page_corrupt(struct look *l, uint64_t page, const char *reason) {
    corrupt(l, page * l->page_size, reason);
}

static void lost(const struct tree *t, struct key_range bounds) {
    const struct pages_visit *v = t->look->options->visit;
    if (v && v->lost && !t->is_free) {
        v->lost(v->ctx, t->named ? &t->name : NULL, bounds.first, bounds.last);
    }
}

static bool must_stop(struct look *l) {
    if (!l->given_up && l->reads >= l->reads_at_clock + READS_PER_CLOCK) {
        l->reads_at_clock = l->reads;
        l->given_up = (l->until_ns != 0 && now_ns() >= l->until_ns) || (l->reads_max != 0 && l->reads >= l->reads_max);
    }
    return l->given_up || l->error != 0;
}

/* Skips the subtree that starts at `first`. The next slice begins at the first such subtree. */
static void leave_out(struct tree *t, struct slice first) {
    struct pages_position *next = &t->look->next;
    struct slice table = first, key = {0};
    if (t->named) {
        table = t->name;
        key = first;
    }
    t->partial = true;
    if (next->done) {
        *next = (struct pages_position){.table_size = table.size, .key_size = key.size};
        store_join(next->table, table, (struct slice){0});
        store_join(next->key, key, (struct slice){0});
    }
}

/* ---- pages ------------------------------------------------------------------------------------------------------- */

static bool is_marked(const uint8_t *bits, uint64_t page) {
    return bits[page / 8] & (1u << page % 8);
}

static void mark(uint8_t *bits, uint64_t page) {
    bits[page / 8] |= (uint8_t)(1u << page % 8);
}

/* Marks pages as used. Returns false if they are out of range or already used. */
static bool claim(struct look *l, uint64_t page, uint64_t count) {
    if (page < METAS || page > l->last_page || count > l->last_page - page + 1) {
        return false;
    }
    /* A scan ends without the bitmap too: the depth is limited, and the key ranges of siblings do not overlap. */
    for (uint64_t i = page; i < page + count && !l->range; i++) {
        if (is_marked(l->used, i)) {
            return false;
        }
        mark(l->used, i);
    }
    return true;
}

static struct page_head head_of(const uint8_t *page) {
    struct page_head h;
    memcpy(&h, page, sizeof(h));
    return h;
}

static size_t node_count(const struct page_head *h) {
    return (h->u.free_space.lower - PAGE_HEAD) / sizeof(uint16_t);
}

/* Checks the header of a tree page. Returns a description of the fault, or NULL. */
static const char *head_fault(const struct look *l, const uint8_t *page, uint64_t number, bool leaf) {
    const struct page_head h = head_of(page);
    if (h.number != number) {
        return "the page has the wrong page number";
    }
    if (h.kind != (leaf ? KIND_LEAF : KIND_BRANCH)) {
        return "the page has the wrong type";
    }
    if (h.u.free_space.lower < PAGE_HEAD || h.u.free_space.lower > h.u.free_space.upper ||
        h.u.free_space.upper > l->page_size || h.u.free_space.lower % 2 != 0 || node_count(&h) < (leaf ? 1 : 2)) {
        return "the page has invalid free space bounds";
    }
    return NULL;
}

/* Parses node `index`. Returns false if it extends beyond the page or has unknown flags. */
static bool node_at(const struct look *l, const uint8_t *page, size_t index, bool leaf, struct page_node *out) {
    const struct page_head h = head_of(page);
    uint32_t at = u16_at(page + PAGE_HEAD + index * sizeof(uint16_t));
    if (at < h.u.free_space.upper || at % 2 != 0 || at + NODE_HEAD > l->page_size) {
        return false;
    }
    const uint8_t *p = page + at;
    uint32_t low = u16_at(p), high = u16_at(p + 2), key_size = u16_at(p + 6);
#if __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__
    uint32_t swapped = low;
    low = high;
    high = swapped;
#endif
    size_t left = l->page_size - at - NODE_HEAD;
    *out = (struct page_node){.flags = u16_at(p + 4), .key = {p + NODE_HEAD, key_size}};
    if (key_size > left) {
        return false;
    }
    left -= key_size;
    out->bytes = NODE_HEAD + key_size;
    if (!leaf) {
        out->child = low | (uint64_t)high << 16 | (uint64_t)out->flags << 32;
    } else {
        out->data = p + NODE_HEAD + key_size;
        out->size = low | high << 16;
        size_t here = out->flags & NODE_BIG ? sizeof(uint64_t) : out->size;
        if ((out->flags & ~(NODE_BIG | NODE_TREE)) != 0 || here > left) {
            return false;
        }
        out->bytes += here;
    }
    out->bytes += out->bytes % 2;
    return true;
}

static uint64_t key_number(struct slice key) {
    if (key.size != sizeof(uint64_t)) {
        return 0;
    }
    return u64_at(key.bytes);
}

static bool has_valid_size(const struct tree *t, struct slice key) {
    if (t->head.flags & TREE_NUMBERS) {
        return key.size == sizeof(uint64_t);
    }
    return key.size > 0 && key.size <= TXN_KEY_MAX;
}

static int compare(const struct tree *t, struct slice a, struct slice b) {
    if (t->head.flags & TREE_NUMBERS) {
        uint64_t left = key_number(a), right = key_number(b);
        return (left > right) - (left < right);
    }
    size_t common = MIN(a.size, b.size);
    if (common > 0) {
        int order = memcmp(a.bytes, b.bytes, common);
        if (order != 0) {
            return order;
        }
    }
    return (a.size > b.size) - (a.size < b.size);
}

/*
 * Checks that the nodes fill the page from its upper end without gaps, and that their keys ascend within the bounds.
 * LMDB ignores the first key of a branch page, which stands for the lower bound.
 */
static const char *nodes_fault(const struct tree *t, const uint8_t *page, bool leaf, struct key_range bounds) {
    const struct look *l = t->look;
    const struct page_head h = head_of(page);
    struct slice before = bounds.first;
    size_t bytes = 0;
    for (size_t i = 0; i < node_count(&h); i++) {
        struct page_node node;
        bool first = i == 0;
        if (!node_at(l, page, i, leaf, &node)) {
            return "an entry extends beyond its page";
        }
        bytes += node.bytes;
        if (first && !leaf) {
            continue;
        }
        int order = -1;
        if (before.size > 0) {
            order = compare(t, before, node.key);
        }
        bool ascends = order < 0 || (first && order == 0);
        bool below_limit = bounds.last.size == 0 || compare(t, node.key, bounds.last) < 0;
        if (!has_valid_size(t, node.key) || !ascends || !below_limit) {
            return "the keys of the page are out of order";
        }
        before = node.key;
    }
    if (bytes != (size_t)(l->page_size - h.u.free_space.upper)) {
        return "the entries of the page overlap or leave gaps";
    }
    return NULL;
}

/* ---- trees ------------------------------------------------------------------------------------------------------- */

static void check_tree(struct look *l, const struct tree_head *head, const struct slice *name, bool is_free);

/*
 * Queues a corrupt overflow header for rewriting. That removes the time limit, because only a complete check shows that
 * the page has no other use.
 */
static void check_exact_head(struct look *l, uint64_t first, uint64_t count) {
    const struct page_head right = {.number = first, .kind = KIND_OVERFLOW, .u.pages = (uint32_t)count};
    struct page_head h;
    if (file_read(l->fd, &h, sizeof(h), first * l->page_size) && h.number == first && h.kind == right.kind &&
        h.u.pages == count) {
        return;
    }
    l->until_ns = l->reads_max = 0;
    buf_append(&l->heads, &right, sizeof(right));
    if (l->heads.error) {
        page_corrupt(l, first, "too many overflow page headers are invalid");
    }
}

/*
 * Checks the overflow run of a large value, and returns false if the value is lost. A run may be longer than its value
 * needs, because LMDB keeps the pages when a smaller value overwrites a larger one.
 */
static bool check_overflow_run(struct tree *t, uint64_t leaf, const struct page_node *node, uint64_t *ret_offset) {
    struct look *l = t->look;
    struct page_head h;
    uint64_t first = u64_at(node->data), count = ((uint64_t)PAGE_HEAD - 1 + node->size) / l->page_size + 1;
    *ret_offset = first * l->page_size + PAGE_HEAD;
    if (first > l->last_page || (first + count) * l->page_size > l->file_bytes) {
        page_corrupt(l, leaf, "the file is truncated within a large value");
        return false;
    }
    if (!claim(l, first, count)) {
        page_corrupt(l, leaf, "an entry refers to pages that are out of range or already in use");
        return false;
    }
    l->reads++;
    if (l->options->exact_runs && t->named) {
        check_exact_head(l, first, count);
        t->overflows += count;
        return true;
    }
    if (!file_read(l->fd, &h, sizeof(h), first * l->page_size)) {
        page_corrupt(l, first, "the disk returned a read error");
        return false;
    }
    if (h.number != first || h.kind != KIND_OVERFLOW || h.u.pages < count) {
        page_corrupt(l, first, "an overflow page header is invalid");
        return false;
    }
    for (uint64_t page = first + count; page < first + h.u.pages && page <= l->last_page && !l->range; page++) {
        mark(l->kept, page);
    }
    t->overflows += h.u.pages;
    return true;
}

/* Checks a free list record: a count, followed by page numbers. */
static void check_free_list(struct tree *t, uint64_t leaf, const uint8_t *data, size_t size) {
    struct look *l = t->look;
    if (size % sizeof(uint64_t) != 0 || size < sizeof(uint64_t) || u64_at(data) > size / sizeof(uint64_t) - 1) {
        page_corrupt(l, leaf, "the free page list is invalid");
        return;
    }
    const uint64_t count = u64_at(data);
    for (uint64_t i = 1; i <= count; i++) {
        uint64_t page = u64_at(data + i * sizeof(uint64_t));
        if (!claim(l, page, 1) || is_marked(l->kept, page)) {
            page_corrupt(l, leaf, "the free page list contains a page that is in use");
            return;
        }
    }
}

static void check_free_run(struct tree *t, uint64_t leaf, uint64_t offset, uint32_t size) {
    uint8_t *data = malloc(size);
    if (!data) {
        t->look->error = ERR_NOMEM;
    } else if (!file_read(t->look->fd, data, size, offset)) {
        corrupt(t->look, offset, "the disk returned a read error");
    } else {
        check_free_list(t, leaf, data, size);
    }
    free(data);
}

/* Whether earlier slices have covered all keys up to `limit`. */
static bool is_behind(const struct tree *t, struct slice limit) {
    const struct pages_position *from = t->look->from;
    if (!from || t->is_free || limit.size == 0) {
        return false;
    }
    const struct slice table = {from->table, from->table_size}, key = {from->key, from->key_size};
    if (t->named) {
        return compare(t, t->name, table) == 0 && compare(t, limit, key) < 0;
    }
    return compare(t, limit, table) < 0;
}

/* Whether the check needs any key from `first` on and below `limit`. A single key is passed as both. */
static bool is_wanted(const struct tree *t, struct slice first, struct slice limit) {
    const struct pages_range *r = t->look->range;
    if (!r) {
        return !is_behind(t, limit);
    }
    const struct slice table = {(const uint8_t *)r->table, strlen(r->table)};
    struct slice low = table, high = table;
    if (t->named) {
        low = r->first;
        high = r->last;
        first.size = MIN(first.size, high.size);
    }
    return (limit.size == 0 || compare(t, limit, low) >= 0) && (high.size == 0 || compare(t, first, high) <= 0);
}

/* Calls the row callback. For a scan, a large value is first read into memory. */
static void visit_row(struct look *l, struct pages_row *row) {
    const struct pages_visit *v = l->options->visit;
    if (row->stored.bytes || !l->range) {
        l->error = v->row(v->ctx, row);
        return;
    }
    if (row->stored.size == 0 || row->stored.size > SCAN_VALUE_MAX) {
        corrupt(l, row->offset, "a large value has an invalid size");
        return;
    }
    uint8_t *value = malloc(row->stored.size);
    if (!value) {
        l->error = ERR_NOMEM;
    } else if (!file_read(l->fd, value, row->stored.size, row->offset)) {
        corrupt(l, row->offset, "the disk returned a read error");
    } else {
        row->stored.bytes = value;
        l->error = v->row(v->ctx, row);
    }
    free(value);
}

static void check_entry(struct tree *t, const uint8_t *page, uint64_t number, const struct page_node *node) {
    struct look *l = t->look;
    const struct pages_visit *v = l->options->visit;
    struct pages_row row = {.table = t->name, .key = node->key, .stored = {node->data, node->size}};
    t->entries++;
    row.offset = number * l->page_size + (uint64_t)(node->data - page);
    if (node->flags & NODE_BIG) {
        if (!check_overflow_run(t, number, node, &row.offset)) {
            lost(t, (struct key_range){node->key, {0}});
            return;
        }
        row.stored.bytes = NULL;
    }
    if (t->is_free) {
        if (node->flags & NODE_BIG) {
            check_free_run(t, number, row.offset, node->size);
        } else {
            check_free_list(t, number, node->data, node->size);
        }
    } else if (!t->named) {
        struct tree_head head;
        if (node->flags != NODE_TREE || node->size != sizeof(head)) {
            page_corrupt(l, number, "a table has no header");
            lost(t, (struct key_range){{0}, {0}});
            return;
        }
        memcpy(&head, node->data, sizeof(head));
        check_tree(l, &head, &node->key, false);
    } else if (v && v->row) {
        visit_row(l, &row);
    }
}

/* The key bounds of child `index` of a branch page. */
static struct key_range bounds_of(const struct look *l, const uint8_t *page, size_t index, struct key_range bounds) {
    const struct page_head h = head_of(page);
    struct page_node node;
    if (index > 0) {
        CHECK(node_at(l, page, index, false, &node));
        bounds.first = node.key;
    }
    if (index + 1 < node_count(&h)) {
        CHECK(node_at(l, page, index + 1, false, &node));
        bounds.last = node.key;
    }
    return bounds;
}

static void check_page(struct tree *t, uint64_t number, unsigned depth, struct key_range bounds);

static void check_nodes(struct tree *t, const uint8_t *page, uint64_t number, unsigned depth, struct key_range bounds) {
    const struct page_head h = head_of(page);
    bool leaf = depth == t->head.depth;
    t->branches += !leaf;
    t->leaves += leaf;
    for (size_t i = 0; i < node_count(&h) && t->look->error == 0; i++) {
        struct page_node node;
        CHECK(node_at(t->look, page, i, leaf, &node));
        struct key_range keys = {node.key, node.key};
        if (!leaf) {
            keys = bounds_of(t->look, page, i, bounds);
        }
        if (!is_wanted(t, keys.first, keys.last)) {
            t->partial = true;
        } else if (leaf) {
            check_entry(t, page, number, &node);
        } else if (must_stop(t->look)) {
            leave_out(t, keys.first);
        } else {
            check_page(t, node.child, depth + 1, keys);
        }
    }
}

/* Reads and validates a tree page. Returns a description of the fault, or NULL. */
static const char *load_page(const struct tree *t, uint64_t number, bool leaf, struct key_range bounds, uint8_t *page) {
    const struct look *l = t->look;
    if ((number + 1) * l->page_size > l->file_bytes) {
        return "the file is truncated";
    }
    if (!file_read(l->fd, page, l->page_size, number * l->page_size)) {
        return "the disk returned a read error";
    }
    const char *fault = head_fault(l, page, number, leaf);
    if (fault) {
        return fault;
    }
    return nodes_fault(t, page, leaf, bounds);
}

static void check_page(struct tree *t, uint64_t number, unsigned depth, struct key_range bounds) {
    struct look *l = t->look;
    bool claimed = claim(l, number, 1);
    uint8_t *page = malloc(l->page_size);
    if (!page) {
        l->error = ERR_NOMEM;
        return;
    }
    l->reads++;
    const char *fault = "the page is out of range or referenced twice";
    if (claimed) {
        fault = load_page(t, number, depth == t->head.depth, bounds, page);
    }
    if (fault) {
        page_corrupt(l, number, fault);
        lost(t, bounds);
    } else {
        check_nodes(t, page, number, depth, bounds);
    }
    free(page);
}

static void check_tree(struct look *l, const struct tree_head *head, const struct slice *name, bool is_free) {
    struct tree t = {.look = l, .head = *head, .named = name != NULL, .is_free = is_free};
    bool before = l->corrupt;
    if (name) {
        t.name = *name;
    }
    if (head->flags != (is_free ? TREE_NUMBERS : 0) || head->depth > DEPTH_MAX ||
        (head->root == NO_PAGE) != (head->depth == 0)) {
        corrupt(l, 0, "a table header is invalid");
        lost(&t, (struct key_range){{0}, {0}});
        return;
    }
    if (head->root != NO_PAGE) {
        check_page(&t, head->root, 1, (struct key_range){{0}, {0}});
    }
    bool counted = t.branches == head->branches && t.leaves == head->leaves && t.entries == head->entries;
    bool whole = !l->range && !t.partial && l->error == 0 && l->corrupt == before;
    if (whole && (!counted || t.overflows != head->overflows)) {
        corrupt(l, 0, "the page or row counts of a table do not match its header");
        if (!counted) {
            lost(&t, (struct key_range){{0}, {0}});
        }
    }
}

/* ---- the file ---------------------------------------------------------------------------------------------------- */

static const char *meta_fault(const struct page_head *h, const struct meta *m, uint64_t number) {
    if (h->number != number || h->kind != KIND_META || m->magic != META_MAGIC || m->version != META_VERSION) {
        return "the page is not an LMDB meta page";
    }
    uint32_t size = m->trees[FREE_TREE].pad;
    if (size < PAGE_MIN || size > PAGE_MAX || (size & (size - 1)) != 0 || m->trees[FREE_TREE].flags != TREE_NUMBERS ||
        m->trees[MAIN_TREE].flags != 0) {
        return "the meta page has an invalid page size or flags";
    }
    /* Transactions alternate between the two meta pages. */
    if (m->txn != 0 && m->txn % METAS != number) {
        return "the meta page has the wrong transaction id";
    }
    if (m->last_page < METAS - 1 || m->last_page > PAGES_MAX) {
        return "the meta page has an invalid page count";
    }
    return NULL;
}

static bool read_meta(struct look *l, uint64_t number, uint64_t offset, struct meta *out) {
    uint8_t bytes[PAGE_HEAD + sizeof(struct meta)];
    if (!file_read(l->fd, bytes, sizeof(bytes), offset)) {
        if (offset + sizeof(bytes) > l->file_bytes) {
            corrupt(l, offset, "the file is truncated within a meta page");
        } else {
            corrupt(l, offset, "the disk returned a read error");
        }
        return false;
    }
    const struct page_head h = head_of(bytes);
    memcpy(out, bytes + PAGE_HEAD, sizeof(*out));
    const char *fault = meta_fault(&h, out, number);
    if (fault) {
        corrupt(l, offset, fault);
    }
    return fault == NULL;
}

/* Without the first meta page, the second one is searched at every page size. It records its own offset. */
static uint32_t find_page_size(const struct look *l) {
    uint8_t bytes[PAGE_HEAD + sizeof(struct meta)];
    struct meta meta;
    for (uint32_t size = PAGE_MIN; size <= PAGE_MAX; size *= 2) {
        if (file_read(l->fd, bytes, sizeof(bytes), size)) {
            const struct page_head h = head_of(bytes);
            memcpy(&meta, bytes + PAGE_HEAD, sizeof(meta));
            if (!meta_fault(&h, &meta, 1) && meta.trees[FREE_TREE].pad == size) {
                return size;
            }
        }
    }
    return PAGE_MIN;
}

/*
 * Returns the newer valid meta page, or false if neither is valid. The file is corrupt unless both are valid and
 * consecutive. The result may then be from an earlier transaction, but still allows rows to be salvaged.
 */
static bool read_metas(struct look *l, struct meta *out) {
    struct meta metas[METAS];
    bool whole[METAS];
    whole[0] = read_meta(l, 0, 0, &metas[0]);
    if (whole[0]) {
        l->page_size = metas[0].trees[FREE_TREE].pad;
    } else {
        l->page_size = find_page_size(l);
    }
    whole[1] = read_meta(l, 1, l->page_size, &metas[1]);
    if (whole[1] && metas[1].trees[FREE_TREE].pad != l->page_size) {
        corrupt(l, l->page_size, "the two meta pages have different page sizes");
        whole[1] = false;
    }
    bool newer = whole[1] && (!whole[0] || metas[1].txn > metas[0].txn);
    if (whole[0] && whole[1]) {
        uint64_t apart = metas[newer].txn - metas[!newer].txn;
        if (metas[newer].txn > 0 && apart != 1) {
            corrupt(l, newer ? l->page_size : 0, "the two meta pages are not from consecutive transactions");
        }
    }
    *out = metas[newer];
    l->last_page = out->last_page;
    return whole[newer];
}

/*
 * Reads the meta page of l->txn while a writer may commit. The commit after the next one overwrites that page, so the
 * result is intact if the other page still predates it afterwards.
 */
static bool read_live_meta(struct look *l, struct meta *out) {
    struct meta other = {.txn = 0};
    uint64_t own = l->txn % METAS;
    bool valid = read_meta(l, own, own * l->page_size, out);
    if (!file_read(l->fd, &other, sizeof(other), (1 - own) * l->page_size + PAGE_HEAD)) {
        corrupt(l, 0, "a meta page is unreadable");
    } else if (other.txn > l->txn || (valid && out->txn != l->txn)) {
        l->error = ERR_BUSY;
    }
    l->last_page = valid ? out->last_page : 0;
    return !l->corrupt && l->error == 0;
}

static void check_trees(struct look *l) {
    static const struct slice none = {0};
    const struct pages_visit *v = l->options->visit;
    struct meta meta;
    bool found;
    if (l->from) {
        found = read_live_meta(l, &meta);
    } else {
        found = read_metas(l, &meta);
    }
    if (l->corrupt && v && v->lost) {
        v->lost(v->ctx, NULL, none, none);
    }
    if (!found) {
        return;
    }
    /*
     * Free pages may lie beyond the end of the file, because LMDB writes them only when it uses them. Their numbers are
     * stored in the file, though, which limits how many there can be.
     */
    uint64_t pages = l->file_bytes / l->page_size, numbers = l->file_bytes / sizeof(uint64_t);
    if (l->last_page > pages + numbers) {
        corrupt(l, 0, "the file is much shorter than its page count");
        l->last_page = pages + numbers;
    }
    if (l->range) {
        check_tree(l, &meta.trees[MAIN_TREE], NULL, false);
        return;
    }
    l->used = calloc(1, l->last_page / 8 + 1);
    l->kept = calloc(1, l->last_page / 8 + 1);
    if (!l->used || !l->kept) {
        l->error = ERR_NOMEM;
        return;
    }
    check_tree(l, &meta.trees[MAIN_TREE], NULL, false);
    if (l->from) {
        l->until_ns = 0;
        l->given_up = false;
    }
    if (!must_stop(l)) {
        check_tree(l, &meta.trees[FREE_TREE], NULL, true);
    }
}

/*
 * Writes whole pages, because only that replaces an unreadable sector. The value's checksum covers the rest of the
 * page.
 */
static void rewrite_heads(struct look *l) {
    uint8_t page[PAGE_MAX];
    int fd = open(l->file, O_WRONLY | O_CLOEXEC);
    bool written = fd >= 0;
    uint64_t offset = 0;
    CHECK(!l->corrupt && !l->given_up);
    for (size_t at = 0; at < l->heads.size && written; at += PAGE_HEAD) {
        offset = head_of(l->heads.bytes + at).number * l->page_size;
        errno = 0;
        if (!file_read(l->fd, page, l->page_size, offset)) {
            if (errno != EIO) {
                l->error = ERR_IO; /* the sector may be good */
                break;
            }
            memset(page, 0, l->page_size);
        }
        memcpy(page, l->heads.bytes + at, PAGE_HEAD);
        written = pwrite(fd, page, l->page_size, (off_t)offset) == (ssize_t)l->page_size;
    }
    if (!written || fdatasync(fd) != 0) {
        corrupt(l, offset, "an overflow page header is invalid");
    } else if (l->report && l->error == 0) {
        store_report_set(l->report, l->file, offset, "an overflow page header was invalid and has been repaired");
    }
    if (fd >= 0) {
        (void)close(fd);
    }
}

static int check_file(struct look *l) {
    struct stat st;
    buf_init(&l->heads, HEADS_MAX * PAGE_HEAD);
    l->fd = open(l->file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (l->fd < 0) {
        if (errno == ENOENT) {
            return ERR_NOT_FOUND;
        }
        if (errno == ENOMEM) {
            return ERR_NOMEM;
        }
        return ERR_IO;
    }
    if (fstat(l->fd, &st) != 0 || !S_ISREG(st.st_mode)) {
        l->error = ERR_IO;
    } else {
        l->file_bytes = (uint64_t)st.st_size;
        if (l->options->timeout_ns > 0) {
            l->until_ns = now_ns() + l->options->timeout_ns;
        }
        l->reads_max = l->options->reads_max;
        check_trees(l);
    }
    if (l->heads.size > 0 && !l->corrupt && !l->given_up && l->error == 0) {
        rewrite_heads(l);
    }
    buf_release(&l->heads);
    (void)close(l->fd);
    free(l->used);
    free(l->kept);
    if (l->error != 0) {
        return l->error;
    }
    if (l->corrupt) {
        return ERR_CORRUPT;
    }
    return 0;
}

int pages_check(const char *file, const struct pages_options *options, struct store_report *report) {
    return check_file(&(struct look){.file = file, .options = options, .report = report});
}

int pages_check_slice(const char *file, const struct pages_snapshot *snapshot, uint64_t timeout_ns,
                      struct pages_position *at) {
    const struct pages_options options = {.timeout_ns = timeout_ns};
    struct look l = {.file = file,
                     .options = &options,
                     .from = at,
                     .next.done = true,
                     .txn = snapshot->txn,
                     .page_size = snapshot->page_size};
    TRY(check_file(&l));
    *at = l.next;
    return 0;
}

int pages_scan(const char *file, const struct pages_range *range, pages_row_cb *row, void *ctx) {
    const struct pages_visit visit = {.ctx = ctx, .row = row};
    const struct pages_options options = {.visit = &visit};
    CHECK(range->table && row);
    return check_file(&(struct look){.file = file, .options = &options, .range = range});
}

/* One corrupt version number does not count, so both meta pages must have the same one. */
static bool has_other_version(int fd) {
    struct meta first, second;
    if (!file_read(fd, &first, sizeof(first), PAGE_HEAD)) {
        return false;
    }
    const uint64_t page_size = first.trees[FREE_TREE].pad;
    if (first.magic != META_MAGIC || first.version == META_VERSION || page_size < PAGE_MIN) {
        return false;
    }
    if (!file_read(fd, &second, sizeof(second), page_size + PAGE_HEAD)) {
        return false;
    }
    return second.magic == META_MAGIC && second.version == first.version;
}

/* In an LMDB 0.9 file, the offset FOREIGN_PAGE_HEAD holds a map address, which is 0. */
bool pages_format_is_foreign(const char *file) {
    uint32_t magic = 0;
    int fd = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return false;
    }
    bool moved = file_read(fd, &magic, sizeof(magic), FOREIGN_PAGE_HEAD) && magic == META_MAGIC;
    bool renumbered = has_other_version(fd);
    (void)close(fd);
    return moved || renumbered;
}
