/* Walks the pages of an LMDB file with plain reads, to check its structure or to scan its rows. */
#include "node/store/repair/pages_internal.h"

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
#include "node/base/time_units.h"
#include "node/store/file_read_internal.h"
#include "node/store/repair/page_walk_internal.h"
#include "node/store/store_impl.h"

#define NODE_HEAD 8
#define NODE_BIG 0x01 /* the value is in an overflow run */
#define READS_PER_CLOCK 64
#define HEADS_MAX 65536 /* overflow headers to rewrite; with more, the file counts as corrupt */
#define SCAN_VALUE_MAX (2 * TXN_VALUE_MAX)
#define PAGES_MAX ((uint64_t)1 << 40)

/* A tree being checked, with the pages and entries counted so far. */
struct page_tree {
    struct page_walk *walk;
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

static const struct key_range all_keys = {{0}, {0}};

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
    return (uint64_t)t.tv_sec * NS_PER_SECOND + (uint64_t)t.tv_nsec;
}

static void report_fault(struct page_walk *w, uint64_t offset, const char *reason) {
    if (w->faults == 0 && w->report) {
        store_report_set(w->report, w->file, offset, reason);
    }
    w->faults++;
}

static void report_page_fault(struct page_walk *w, uint64_t page, const char *reason) {
    report_fault(w, page * w->page_size, reason);
}

static void report_lost(const struct page_tree *t, struct key_range bounds) {
    const struct pages_visit *visit = t->walk->options->visit;
    if (visit && visit->lost && !t->is_free) {
        visit->lost(visit->ctx, t->named ? &t->name : NULL, bounds.first, bounds.last);
    }
}

static bool must_stop(struct page_walk *w) {
    if (!w->given_up && w->reads >= w->reads_at_clock + READS_PER_CLOCK) {
        const bool out_of_time = w->until_ns != 0 && now_ns() >= w->until_ns;
        const bool out_of_reads = w->reads_max != 0 && w->reads >= w->reads_max;
        w->reads_at_clock = w->reads;
        w->given_up = out_of_time || out_of_reads;
    }
    return w->given_up || w->error != 0;
}

/* Skips the subtree that starts at `first`. The next slice begins at the first such subtree. */
static void leave_out(struct page_tree *t, struct slice first) {
    struct pages_position *next = &t->walk->next;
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

static bool skips_page(struct page_tree *t, uint64_t page, bool is_branch) {
    const struct pages_visit *visit = t->walk->options->visit;
    if (!visit || !visit->page || visit->page(visit->ctx, page, is_branch || !t->named)) {
        return false;
    }
    t->partial = true;
    return true;
}

/* Marks pages as used. Returns false if they are out of range or already used. */
static bool claim(struct page_walk *w, uint64_t page, uint64_t count) {
    if (page < METAS || page > w->last_page || count > w->last_page - page + 1) {
        return false;
    }
    /* A scan ends without the bitmap too: the depth is limited, and the key ranges of siblings do not overlap. */
    for (uint64_t i = page; i < page + count && w->used; i++) {
        if (is_marked(w->used, i)) {
            return false;
        }
        mark(w->used, i);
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
static const char *head_fault(const struct page_walk *w, const uint8_t *page, uint64_t number, bool leaf) {
    const struct page_head h = head_of(page);
    if (h.number != number) {
        return "the page has the wrong page number";
    }
    if (h.kind != (leaf ? KIND_LEAF : KIND_BRANCH)) {
        return "the page has the wrong type";
    }

    const uint32_t lower = h.u.free_space.lower, upper = h.u.free_space.upper;
    const bool within_page = PAGE_HEAD <= lower && lower <= upper && upper <= w->page_size;
    const size_t nodes_min = leaf ? 1 : 2;
    if (!within_page || lower % 2 != 0 || node_count(&h) < nodes_min) {
        return "the page has invalid free space bounds";
    }
    return NULL;
}

/* Parses node `index`. Returns false if it extends beyond the page or has unknown flags. */
static bool node_at(const struct page_walk *w, const uint8_t *page, size_t index, bool leaf, struct page_node *out) {
    const struct page_head h = head_of(page);
    uint32_t at = u16_at(page + PAGE_HEAD + index * sizeof(uint16_t));
    if (at < h.u.free_space.upper || at % 2 != 0 || at + NODE_HEAD > w->page_size) {
        return false;
    }

    /* MDB_node has four 16-bit fields: the two halves of a size or page number, the flags, and the key size. */
    const uint8_t *p = page + at;
    uint32_t low = u16_at(p), high = u16_at(p + 2), key_size = u16_at(p + 6);
#if __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__
    uint32_t swapped = low;
    low = high;
    high = swapped;
#endif
    size_t left = w->page_size - at - NODE_HEAD;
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

static bool has_valid_size(const struct page_tree *t, struct slice key) {
    if (t->head.flags & TREE_NUMBERS) {
        return key.size == sizeof(uint64_t);
    }
    return key.size > 0 && key.size <= TXN_KEY_MAX;
}

static int compare(const struct page_tree *t, struct slice a, struct slice b) {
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
static const char *nodes_fault(const struct page_tree *t, const uint8_t *page, bool leaf, struct key_range bounds) {
    const struct page_walk *w = t->walk;
    const struct page_head h = head_of(page);
    struct slice before = bounds.first;
    size_t bytes = 0;
    for (size_t i = 0; i < node_count(&h); i++) {
        struct page_node node;
        bool first = i == 0;
        if (!node_at(w, page, i, leaf, &node)) {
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
    if (bytes != (size_t)(w->page_size - h.u.free_space.upper)) {
        return "the entries of the page overlap or leave gaps";
    }
    return NULL;
}

bool pages_leaf_is_intact(const uint8_t *page, uint64_t number, uint32_t page_size) {
    struct page_walk walk = {.page_size = page_size};
    const struct page_tree table = {.walk = &walk};
    return !head_fault(&walk, page, number, true) && !nodes_fault(&table, page, true, all_keys);
}

/* ---- trees ------------------------------------------------------------------------------------------------------- */

/*
 * Queues a corrupt overflow header for rewriting. That removes the time limit, because only a complete check shows that
 * the page has no other use. An unreadable page is not rewritten here, because a later read may succeed (I23).
 */
static void check_exact_head(struct page_walk *w, uint64_t first, uint64_t count) {
    const struct page_head right = {.number = first, .kind = KIND_OVERFLOW, .u.pages = (uint32_t)count};
    struct page_head h;
    errno = 0;
    if (!file_read(w->fd, &h, sizeof(h), first * w->page_size)) {
        if (errno != EIO || !w->options->allows_unreadable_heads) {
            report_page_fault(w, first, "the disk returned a read error");
        }
        return;
    }
    if (h.number == first && h.kind == right.kind && h.u.pages == count) {
        return;
    }
    w->until_ns = w->reads_max = 0;
    buf_append(&w->heads, &right, sizeof(right));
    if (w->heads.error) {
        report_page_fault(w, first, "too many overflow page headers are invalid");
    }
}

/*
 * Checks the overflow run of a large value, and returns false if the value is lost. A run may be longer than its value
 * needs, because LMDB keeps the pages when a smaller value overwrites a larger one.
 */
static bool check_overflow_run(struct page_tree *t, uint64_t leaf, const struct page_node *node,
                               struct pages_row *row) {
    struct page_walk *w = t->walk;
    struct page_head h;
    uint64_t first = u64_at(node->data), count = ((uint64_t)PAGE_HEAD - 1 + node->size) / w->page_size + 1;
    row->offset = first * w->page_size + PAGE_HEAD;
    if (first > w->last_page || (first + count) * w->page_size > w->file_bytes) {
        report_page_fault(w, leaf, "the file is truncated within a large value");
        return false;
    }
    if (!claim(w, first, count)) {
        report_page_fault(w, leaf, "an entry refers to pages that are out of range or already in use");
        return false;
    }

    w->reads++;
    if (w->options->exact_runs && t->named) {
        if (!w->options->salvages && !w->options->skips_heads) {
            check_exact_head(w, first, count);
        }
        t->overflows += count;
        return true;
    }
    if (skips_page(t, first, false)) {
        return false;
    }
    const bool is_readable = file_read(w->fd, &h, sizeof(h), first * w->page_size);
    if (!is_readable || h.number != first || h.kind != KIND_OVERFLOW || h.u.pages < count) {
        report_page_fault(w, first,
                          is_readable ? "an overflow page header is invalid" : "the disk returned a read error");
        row->has_bad_header = true;
        return w->options->salvages && t->named;
    }
    for (uint64_t page = first + count; page < first + h.u.pages && page <= w->last_page && w->used; page++) {
        mark(w->kept, page);
    }
    t->overflows += h.u.pages;
    return true;
}

/* A table whose root is a free page may be an older version of itself, with as many rows. */
static void doubt_root(struct page_walk *w, uint64_t free_page) {
    for (size_t i = 0; i < w->root_count; i++) {
        if (w->roots[i] == free_page) {
            report_lost(&(const struct page_tree){.walk = w}, all_keys);
        }
    }
}

/* Checks a free list record: a count, followed by page numbers. */
static void check_free_list(struct page_tree *t, uint64_t leaf, const uint8_t *data, size_t size) {
    struct page_walk *w = t->walk;
    if (size % sizeof(uint64_t) != 0 || size < sizeof(uint64_t) || u64_at(data) > size / sizeof(uint64_t) - 1) {
        report_page_fault(w, leaf, "the free page list is invalid");
        return;
    }
    const uint64_t count = u64_at(data);
    for (uint64_t i = 1; i <= count; i++) {
        uint64_t page = u64_at(data + i * sizeof(uint64_t));
        if (!claim(w, page, 1) || is_marked(w->kept, page)) {
            report_page_fault(w, leaf, "the free page list contains a page that is in use");
            doubt_root(w, page);
        }
    }
}

static void check_free_run(struct page_tree *t, uint64_t leaf, uint64_t offset, uint32_t size) {
    uint8_t *data = malloc(size);
    if (!data) {
        t->walk->error = ERR_NOMEM;
    } else if (!file_read(t->walk->fd, data, size, offset)) {
        report_fault(t->walk, offset, "the disk returned a read error");
    } else {
        check_free_list(t, leaf, data, size);
    }
    free(data);
}

/* Whether earlier slices have covered all keys up to `limit`. */
static bool is_behind(const struct page_tree *t, struct slice limit) {
    const struct pages_position *from = t->walk->from;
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
static bool is_wanted(const struct page_tree *t, struct slice first, struct slice limit) {
    const struct pages_range *r = t->walk->range;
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
static void visit_row(struct page_walk *w, struct pages_row *row) {
    const struct pages_visit *visit = w->options->visit;
    if (row->stored.bytes || !w->range) {
        w->error = visit->row(visit->ctx, row);
        return;
    }
    if (row->stored.size == 0 || row->stored.size > SCAN_VALUE_MAX) {
        report_fault(w, row->offset, "a large value has an invalid size");
        return;
    }
    uint8_t *value = malloc(row->stored.size);
    if (!value) {
        w->error = ERR_NOMEM;
    } else if (!file_read(w->fd, value, row->stored.size, row->offset)) {
        report_fault(w, row->offset, "the disk returned a read error");
    } else {
        row->stored.bytes = value;
        w->error = visit->row(visit->ctx, row);
    }
    free(value);
}

/* An entry of the main tree is the header of a table. */
static void check_table(struct page_tree *t, uint64_t leaf, const struct page_node *node) {
    const struct pages_visit *visit = t->walk->options->visit;
    struct tree_head head;
    if (node->flags != NODE_TREE || node->size != sizeof(head)) {
        report_page_fault(t->walk, leaf, "a table has no header");
        report_lost(t, all_keys);
        return;
    }
    memcpy(&head, node->data, sizeof(head));
    if (t->walk->root_count < ROOTS_MAX) {
        t->walk->roots[t->walk->root_count++] = head.root;
    }
    if (visit && visit->table) {
        visit->table(visit->ctx, node->key, head.entries);
    }
    page_walk_tree(t->walk, &head, &node->key, false);
}

static void check_entry(struct page_tree *t, const uint8_t *page, uint64_t number, const struct page_node *node) {
    struct page_walk *w = t->walk;
    const struct pages_visit *visit = w->options->visit;
    const bool overflows = node->flags & NODE_BIG;
    struct pages_row row = {.table = t->name, .key = node->key, .stored = {node->data, node->size}};

    t->entries++;
    row.offset = number * w->page_size + (uint64_t)(node->data - page);
    if (overflows) {
        if (!check_overflow_run(t, number, node, &row)) {
            report_lost(t, (struct key_range){node->key, {0}});
            return;
        }
        row.stored.bytes = NULL;
    }

    if (t->is_free && overflows) {
        check_free_run(t, number, row.offset, node->size);
    } else if (t->is_free) {
        check_free_list(t, number, node->data, node->size);
    } else if (!t->named) {
        check_table(t, number, node);
    } else if (visit && visit->row) {
        visit_row(w, &row);
    }
}

/* The key bounds of child `index` of a branch page. */
static struct key_range bounds_of(const struct page_walk *w, const uint8_t *page, size_t index,
                                  struct key_range bounds) {
    const struct page_head h = head_of(page);
    struct page_node node;
    if (index > 0) {
        CHECK(node_at(w, page, index, false, &node));
        bounds.first = node.key;
    }
    if (index + 1 < node_count(&h)) {
        CHECK(node_at(w, page, index + 1, false, &node));
        bounds.last = node.key;
    }
    return bounds;
}

static void check_page(struct page_tree *t, uint64_t number, unsigned depth, struct key_range bounds);

static void check_nodes(struct page_tree *t, const uint8_t *page, uint64_t number, unsigned depth,
                        struct key_range bounds) {
    const struct page_head h = head_of(page);
    bool leaf = depth == t->head.depth;
    if (leaf) {
        t->leaves++;
    } else {
        t->branches++;
    }

    for (size_t i = 0; i < node_count(&h) && t->walk->error == 0; i++) {
        struct page_node node;
        CHECK(node_at(t->walk, page, i, leaf, &node));
        struct key_range keys = {node.key, node.key};
        if (!leaf) {
            keys = bounds_of(t->walk, page, i, bounds);
        }
        if (!is_wanted(t, keys.first, keys.last)) {
            t->partial = true;
        } else if (leaf) {
            check_entry(t, page, number, &node);
        } else if (must_stop(t->walk)) {
            leave_out(t, keys.first);
        } else {
            check_page(t, node.child, depth + 1, keys);
        }
    }
}

/* Reads and validates a tree page. Returns a description of the fault, or NULL. */
static const char *load_page(const struct page_tree *t, uint64_t number, bool leaf, struct key_range bounds,
                             uint8_t *page) {
    const struct page_walk *w = t->walk;
    if ((number + 1) * w->page_size > w->file_bytes) {
        return "the file is truncated";
    }
    if (!file_read(w->fd, page, w->page_size, number * w->page_size)) {
        return "the disk returned a read error";
    }
    const char *fault = head_fault(w, page, number, leaf);
    if (fault) {
        return fault;
    }
    return nodes_fault(t, page, leaf, bounds);
}

static void check_page(struct page_tree *t, uint64_t number, unsigned depth, struct key_range bounds) {
    struct page_walk *w = t->walk;
    w->reads++;
    if (skips_page(t, number, depth < t->head.depth)) {
        return;
    }
    bool claimed = claim(w, number, 1);
    uint8_t *page = calloc(1, w->page_size);
    if (!page) {
        w->error = ERR_NOMEM;
        return;
    }
    const char *fault = "the page is out of range or referenced twice";
    if (claimed) {
        fault = load_page(t, number, depth == t->head.depth, bounds, page);
    }
    const struct page_head h = head_of(page);
    if (!fault && depth == 1 && t->name.size > 0 && !pages_is_root_of(&t->head, &h)) {
        fault = "the root of a table does not match its header";
    }
    /* A corrupt header may lead to an intact page. Its own table, or the search for unclaimed leaves, must find it. */
    const bool may_be_misled = depth == 1 || (h.kind == KIND_LEAF && depth < t->head.depth);
    if (fault && claimed && may_be_misled && t->name.size > 0 && w->used) {
        unmark(w->used, number);
    }
    if (fault) {
        report_page_fault(w, number, fault);
        report_lost(t, bounds);
    } else {
        check_nodes(t, page, number, depth, bounds);
    }
    free(page);
}

void page_walk_tree(struct page_walk *w, const struct tree_head *head, const struct slice *name, bool is_free) {
    struct page_tree t = {.walk = w, .head = *head, .named = name != NULL, .is_free = is_free};
    const uint64_t faults_before = w->faults;
    if (name) {
        t.name = *name;
    } else {
        t.partial = w->lacks_counts;
    }

    if (!pages_head_is_valid(head, is_free ? TREE_NUMBERS : 0)) {
        report_fault(w, 0, "a table header is invalid");
        report_lost(&t, all_keys);
        return;
    }

    if (head->root != NO_PAGE) {
        check_page(&t, head->root, 1, all_keys);
    }

    bool counted = t.branches == head->branches && t.leaves == head->leaves && t.entries == head->entries;
    bool whole = !t.partial && w->error == 0 && w->faults == faults_before;
    if (whole && (!counted || t.overflows != head->overflows)) {
        report_fault(w, 0, "the page or row counts of a table do not match its header");
        if (!counted) {
            report_lost(&t, all_keys);
        }
    }
}

/* ---- pages outside the trees ------------------------------------------------------------------------------------- */

/* Claimed pages are skipped. So are overflow runs, because a user's data may look like a leaf. */
unsigned page_walk_find(const struct page_walk *w, uint64_t *number) {
    const uint64_t end = MIN(w->last_page + 1, w->file_bytes / w->page_size);
    for (uint64_t page = *number; page < end; page++) {
        struct page_head h;
        if (w->used && (is_marked(w->used, page) || is_marked(w->kept, page))) {
            continue;
        }
        if (!file_read(w->fd, &h, sizeof(h), page * w->page_size) || h.number != page) {
            continue;
        }
        if (h.kind == KIND_LEAF || h.kind == KIND_BRANCH) {
            *number = page;
            return h.kind;
        }
        if (h.kind == KIND_OVERFLOW && h.u.pages > 0) {
            page += h.u.pages - 1;
        }
    }
    return 0;
}

unsigned page_walk_last_entry(const struct page_walk *w, uint64_t root, uint8_t *page, struct page_node *out) {
    uint64_t number = root;
    for (unsigned depth = 1; depth <= DEPTH_MAX; depth++) {
        if (number > w->last_page || !file_read(w->fd, page, w->page_size, number * w->page_size)) {
            return 0;
        }
        const struct page_head h = head_of(page);
        const bool leaf = h.kind == KIND_LEAF;
        if (head_fault(w, page, number, leaf) || !node_at(w, page, node_count(&h) - 1, leaf, out)) {
            return 0;
        }
        if (leaf) {
            return depth;
        }
        number = out->child;
    }
    return 0;
}

/* Every page of a commit is in a tree or on the free list. A leaf that neither has claimed therefore lies below a
 * corrupt page, and is no older version. */
static void visit_unclaimed_leaves(struct page_walk *w) {
    struct page_tree nameless = {.walk = w, .head.depth = 1, .named = true};
    for (uint64_t page = METAS; w->error == 0; page++) {
        const unsigned kind = page_walk_find(w, &page);
        if (kind == 0) {
            return;
        }
        if (kind == KIND_LEAF) {
            check_page(&nameless, page, 1, all_keys);
        }
    }
}

/* ---- the file ---------------------------------------------------------------------------------------------------- */

static const char *meta_fault(const struct page_head *h, const struct meta *m, uint64_t number) {
    if (h->number != number || h->kind != KIND_META || m->magic != META_MAGIC || m->version != META_VERSION) {
        return "the page is not an LMDB meta page";
    }
    uint32_t size = m->trees[FREE_TREE].pad;
    const bool is_page_size = size >= PAGE_MIN && size <= PAGE_MAX && (size & (size - 1)) == 0;
    const bool has_valid_flags = m->trees[FREE_TREE].flags == TREE_NUMBERS && m->trees[MAIN_TREE].flags == 0;
    if (!is_page_size || !has_valid_flags) {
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

static bool read_meta(struct page_walk *w, uint64_t number, uint64_t offset, struct meta *out) {
    uint8_t bytes[PAGE_HEAD + sizeof(struct meta)];
    if (!file_read(w->fd, bytes, sizeof(bytes), offset)) {
        if (offset + sizeof(bytes) > w->file_bytes) {
            report_fault(w, offset, "the file is truncated within a meta page");
        } else {
            report_fault(w, offset, "the disk returned a read error");
        }
        return false;
    }
    const struct page_head h = head_of(bytes);
    memcpy(out, bytes + PAGE_HEAD, sizeof(*out));
    const char *fault = meta_fault(&h, out, number);
    if (fault) {
        report_fault(w, offset, fault);
    }
    return fault == NULL;
}

/* Without the first meta page, the second one is searched at every page size. It records its own offset. */
static uint32_t find_page_size(const struct page_walk *w) {
    uint8_t bytes[PAGE_HEAD + sizeof(struct meta)];
    struct meta meta;
    for (uint32_t size = PAGE_MIN; size <= PAGE_MAX; size *= 2) {
        if (file_read(w->fd, bytes, sizeof(bytes), size)) {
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
static bool read_metas(struct page_walk *w, struct meta *out) {
    struct meta metas[METAS];
    bool valid[METAS];
    valid[0] = read_meta(w, 0, 0, &metas[0]);
    if (valid[0]) {
        w->page_size = metas[0].trees[FREE_TREE].pad;
    } else {
        w->page_size = find_page_size(w);
    }

    valid[1] = read_meta(w, 1, w->page_size, &metas[1]);
    if (valid[1] && metas[1].trees[FREE_TREE].pad != w->page_size) {
        report_fault(w, w->page_size, "the two meta pages have different page sizes");
        valid[1] = false;
    }

    size_t newer = 0, older = 1;
    if (valid[1] && (!valid[0] || metas[1].txn > metas[0].txn)) {
        newer = 1;
        older = 0;
    }
    if (valid[older] && metas[newer].txn > 0 && metas[newer].txn != metas[older].txn + 1) {
        report_page_fault(w, newer, "the two meta pages are not from consecutive transactions");
    }
    *out = metas[newer];
    w->last_page = out->last_page;
    return valid[newer];
}

/*
 * Reads the meta page of w->txn while a writer may commit. The commit after the next one overwrites that page, so the
 * result is intact if the other page still predates it afterwards.
 */
static bool read_live_meta(struct page_walk *w, struct meta *out) {
    struct meta other = {.txn = 0};
    uint64_t own = w->txn % METAS;
    bool valid = read_meta(w, own, own * w->page_size, out);
    if (!file_read(w->fd, &other, sizeof(other), (1 - own) * w->page_size + PAGE_HEAD)) {
        report_fault(w, 0, "a meta page is unreadable");
    } else if (other.txn > w->txn || (valid && out->txn != w->txn)) {
        w->error = ERR_BUSY;
    }
    w->last_page = valid ? out->last_page : 0;
    return w->faults == 0 && w->error == 0;
}

/* The corrupt meta page may have been the newer one. Returns whether *meta is valid now. */
static bool replace_meta(struct page_walk *w, bool is_valid, struct meta *meta) {
    struct found_commit commit;
    const int rc = commit_search(w->fd, w->file_bytes, &commit);
    if (rc == ERR_NOT_FOUND) {
        return is_valid;
    }
    if (rc != 0) {
        w->error = rc;
        return false;
    }
    if (is_valid && (!commit.is_whole || commit.txn <= meta->txn)) {
        return true;
    }
    memcpy(meta->trees, commit.trees, sizeof(meta->trees));
    w->page_size = commit.page_size;
    w->last_page = commit.last_page;
    w->lacks_counts = true;
    return true;
}

/* Without the bitmaps, no page is claimed. */
static void visit_all_leaves(struct page_walk *w) {
    free(w->used);
    w->used = NULL;
    w->last_page = w->file_bytes / w->page_size;
    visit_unclaimed_leaves(w);
}

static void check_trees(struct page_walk *w) {
    static const struct slice none = {0};
    const struct pages_visit *visit = w->options->visit;
    struct meta meta = {0};
    bool found;
    if (w->from) {
        found = read_live_meta(w, &meta);
    } else {
        found = read_metas(w, &meta);
    }
    const bool has_intact_metas = w->faults == 0;
    if (!has_intact_metas && visit && visit->lost) {
        visit->lost(visit->ctx, NULL, none, none);
    }
    if (!has_intact_metas && w->options->salvages) {
        found = replace_meta(w, found, &meta);
    }
    if (!found) {
        return;
    }

    /*
     * Free pages may lie beyond the end of the file, because LMDB writes them only when it uses them. Their numbers are
     * stored in the file, though, which limits how many there can be.
     */
    uint64_t pages = w->file_bytes / w->page_size, numbers = w->file_bytes / sizeof(uint64_t);
    if (w->last_page > pages + numbers) {
        report_fault(w, 0, "the file is much shorter than its page count");
        w->last_page = pages + numbers;
    }
    if (w->range) {
        page_walk_tree(w, &meta.trees[MAIN_TREE], NULL, false);
        return;
    }

    if (w->lacks_counts && meta.trees[FREE_TREE].root == NO_PAGE) {
        visit_all_leaves(w); /* An older leaf must not claim the pages that were once its values. */
        return;
    }

    w->used = calloc(1, w->last_page / 8 + 1);
    w->kept = calloc(1, w->last_page / 8 + 1);
    if (!w->used || !w->kept) {
        w->error = ERR_NOMEM;
        return;
    }
    page_walk_tree(w, &meta.trees[MAIN_TREE], NULL, false);

    /* A slice always checks the free list, however long the tables took. */
    if (w->from) {
        w->until_ns = w->reads_max = 0;
        w->given_up = false;
    }
    if (must_stop(w)) {
        return;
    }
    const uint64_t table_faults = w->faults;
    page_walk_tree(w, &meta.trees[FREE_TREE], NULL, true);
    const bool knows_free_pages = w->faults == table_faults;
    if (!w->options->salvages || table_faults == 0) {
        return;
    }
    if (knows_free_pages) {
        visit_unclaimed_leaves(w);
    }
    if (w->options->takes_any_age && !(knows_free_pages && has_intact_metas)) {
        visit_all_leaves(w);
    }
}

static void rewrite_heads(struct page_walk *w) {
    int fd = open(w->file, O_WRONLY | O_CLOEXEC);
    bool written = fd >= 0;
    uint64_t offset = 0;
    CHECK(w->faults == 0 && !w->given_up);
    for (size_t at = 0; at < w->heads.size && written; at += PAGE_HEAD) {
        offset = head_of(w->heads.bytes + at).number * w->page_size;
        written = pwrite(fd, w->heads.bytes + at, PAGE_HEAD, (off_t)offset) == PAGE_HEAD;
    }

    if (!written || fdatasync(fd) != 0) {
        report_fault(w, offset, "an overflow page header is invalid");
    } else if (w->report) {
        store_report_set(w->report, w->file, offset, "an overflow page header was invalid and has been repaired");
    }
    if (fd >= 0) {
        (void)close(fd);
    }
}

static int check_file(struct page_walk *w) {
    struct stat st;
    buf_init(&w->heads, HEADS_MAX * PAGE_HEAD);
    w->fd = open(w->file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (w->fd < 0) {
        if (errno == ENOENT) {
            return ERR_NOT_FOUND;
        }
        if (errno == EMFILE || errno == ENFILE) {
            return ERR_NO_FILES;
        }
        if (errno == ENOMEM) {
            return ERR_NOMEM;
        }
        return ERR_IO;
    }

    if (fstat(w->fd, &st) != 0 || !S_ISREG(st.st_mode)) {
        w->error = ERR_IO;
    } else {
        w->file_bytes = (uint64_t)st.st_size;
        if (w->options->timeout_ns > 0) {
            w->until_ns = now_ns() + w->options->timeout_ns;
        }
        w->reads_max = w->options->reads_max;
        check_trees(w);
    }
    if (w->heads.size > 0 && w->faults == 0 && !w->given_up && w->error == 0) {
        rewrite_heads(w);
    }

    buf_release(&w->heads);
    (void)close(w->fd);
    free(w->used);
    free(w->kept);
    if (w->error != 0) {
        return w->error;
    }
    if (w->faults > 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

int pages_check(const char *file, const struct pages_options *options, struct store_report *report) {
    return check_file(&(struct page_walk){.file = file, .options = options, .report = report});
}

int pages_check_slice(const char *file, const struct pages_view *view, const struct pages_options *options,
                      struct pages_position *at) {
    struct page_walk w = {.file = file,
                          .options = options,
                          .from = at,
                          .next.done = true,
                          .txn = view->txn,
                          .page_size = view->page_size};
    TRY(check_file(&w));
    *at = w.next;
    return 0;
}

int pages_scan(const char *file, const struct pages_range *range, pages_row_cb *row, void *ctx) {
    const struct pages_visit visit = {.ctx = ctx, .row = row};
    const struct pages_options options = {.visit = &visit};
    CHECK(range->table && row);
    struct page_walk w = {.file = file, .options = &options, .range = range};
    TRY(check_file(&w));
    return w.root_count > 0 ? 0 : ERR_CORRUPT;
}
