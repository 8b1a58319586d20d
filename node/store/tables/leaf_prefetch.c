/* LMDB's cursors do not reveal their path, so this descends the branch pages again. They are in memory by then. */
#include "node/store/tables/leaf_prefetch_internal.h"

#include <string.h>

#include "crypto/minmax.h"
#include "node/store/repair/pages_internal.h"
#include "node/store/tables/store_lmdb_internal.h"
#include "node/system/pages.h"

#define LEAVES_AHEAD 16
#define GROUP_PAGES 32                        /* on each side; a commit of 16 chunks changes about so many */
#define STRETCH_BYTES ((uint64_t)64 << 20)    /* A seek within it is short. */
#define STRETCH_DEPTH_MAX 4                   /* A file of chunks has no deeper tree. */
#define STRETCH_PAGES_MAX 65536               /* of a walk, which a corrupt tree might repeat */
#define SURVEY_BYTES_MAX ((uint64_t)16 << 20) /* A larger tree is too costly to walk, and to gather. */
#define ROWS_PER_PREFETCH 32                  /* fewer rows are not a scan */

struct mapped_pages {
    const uint8_t *base;
    size_t page_size;
    uint64_t last;
};

/* MDB_node in a branch page. The key follows. */
struct branch_node {
    uint32_t child_low;
    uint16_t child_high, key_size;
};

struct branch_child {
    uint64_t page;
    struct slice first_key;
};

/* Returns false if `page` is no branch with such a child. */
static bool read_child(const struct mapped_pages *pages, uint64_t page, size_t index, struct branch_child *out) {
    const uint8_t *bytes = pages->base + page * pages->page_size;
    struct page_head head;
    struct branch_node node;
    uint16_t offset;
    const size_t slot = sizeof(head) + index * sizeof(offset);
    memcpy(&head, bytes, sizeof(head));
    if (head.kind != KIND_BRANCH || slot >= MIN(head.u.free_space.lower, pages->page_size)) {
        return false;
    }
    memcpy(&offset, bytes + slot, sizeof(offset));
    if (offset + sizeof(node) > pages->page_size) {
        return false;
    }

    memcpy(&node, bytes + offset, sizeof(node));
    out->page = (uint64_t)node.child_high << 32 | node.child_low;
    out->first_key = (struct slice){bytes + offset + sizeof(node), node.key_size};
    return out->page <= pages->last && offset + sizeof(node) + node.key_size <= pages->page_size;
}

static bool is_after(struct slice a, struct slice b) {
    const int order = memcmp(a.bytes, b.bytes, MIN(a.size, b.size));
    return order > 0 || (order == 0 && a.size > b.size);
}

/* The first child of a branch has no key. */
static size_t find_child(const struct mapped_pages *pages, uint64_t page, struct slice key) {
    struct branch_child next;
    size_t index = 0;
    while (read_child(pages, page, index + 1, &next) && !is_after(next.first_key, key)) {
        index++;
    }
    return index;
}

static bool read_tree_head(MDB_txn *txn, const char *table, struct tree_head *out) {
    MDB_val name = lmdb_text(table), value;
    if (mdb_get(txn, MAIN_TREE, &name, &value) != 0 || value.mv_size != sizeof(*out)) {
        return false;
    }
    memcpy(out, value.mv_data, sizeof(*out));
    return true;
}

static bool find_tree(const struct map_read *read, MDB_txn *txn, const char *table, struct mapped_pages *ret_pages,
                      struct tree_head *ret_tree) {
    MDB_envinfo info;
    MDB_stat stat;
    if (!read->base || mdb_env_info(read->env, &info) != 0 || mdb_env_stat(read->env, &stat) != 0) {
        return false;
    }
    *ret_pages = (struct mapped_pages){read->base, stat.ms_psize, info.me_last_pgno};
    return read_tree_head(txn, table, ret_tree) && ret_tree->root <= ret_pages->last;
}

void leaf_prefetch(const struct map_read *read, MDB_txn *txn, const char *table, struct slice key, uint64_t rows) {
    struct tree_head tree;
    struct mapped_pages pages;
    if (rows % ROWS_PER_PREFETCH != 0 || !find_tree(read, txn, table, &pages, &tree)) {
        return;
    }

    struct branch_child parent = {.page = tree.root}, leaf;
    for (unsigned depth = 2; depth < tree.depth; depth++) {
        const size_t index = find_child(&pages, parent.page, key);
        if (!read_child(&pages, parent.page, index, &parent)) {
            return;
        }
    }

    /* An earlier call has requested the leaves before one that is in memory. */
    const size_t current = find_child(&pages, parent.page, key);
    for (size_t i = current + LEAVES_AHEAD; i > current; i--) {
        if (!read_child(&pages, parent.page, i, &leaf)) {
            continue;
        }
        const uint8_t *bytes = pages.base + leaf.page * pages.page_size;
        if (sys_page_is_cached(bytes)) {
            return;
        }
        map_prefetch(read, bytes, pages.page_size);
    }
}

void leaf_prefetch_group(const struct map_read *read, MDB_txn *txn, const char *table, struct slice key) {
    struct tree_head tree;
    struct mapped_pages pages;
    if (key.size == 0 || !find_tree(read, txn, table, &pages, &tree) || tree.depth > STRETCH_DEPTH_MAX) {
        return;
    }
    struct branch_child at = {.page = tree.root};
    for (unsigned depth = 1; depth <= tree.depth; depth++) {
        if (sys_page_is_absent(pages.base + at.page * pages.page_size)) {
            const uint64_t first = at.page - MIN(at.page, GROUP_PAGES);
            const uint64_t last = MIN(at.page + GROUP_PAGES, pages.last);
            map_prefetch(read, pages.base + first * pages.page_size, (last + 1 - first) * pages.page_size);
        }
        if (depth < tree.depth && !read_child(&pages, at.page, find_child(&pages, at.page, key), &at)) {
            return;
        }
    }
}

/* ---- in the order of the file ---- */

struct stretch {
    const struct map_read *read;
    struct mapped_pages pages;
    uint64_t start_bytes;
    uint32_t visited;
    const uint8_t *last_leaf; /* the requested one with the highest address, or NULL */
};

static void request_leaves(struct stretch *s, uint64_t page, unsigned depth) {
    const uint64_t at = page * s->pages.page_size;
    struct branch_child child;
    s->visited++;
    if (depth == 1 && at >= s->start_bytes && at < s->start_bytes + STRETCH_BYTES) {
        map_prefetch(s->read, s->pages.base + at, s->pages.page_size);
        if (!s->last_leaf || s->pages.base + at > s->last_leaf) {
            s->last_leaf = s->pages.base + at;
        }
    }
    for (size_t i = 0; depth > 1 && s->visited < STRETCH_PAGES_MAX && read_child(&s->pages, page, i, &child); i++) {
        request_leaves(s, child.page, depth - 1);
    }
}

bool leaf_read_stretch(const struct map_read *read, MDB_txn *txn, const char *table, uint64_t whole_bytes_max,
                       uint64_t *at_bytes) {
    struct stretch s = {.read = read, .start_bytes = *at_bytes};
    struct tree_head tree;
    if (!find_tree(read, txn, table, &s.pages, &tree) || tree.depth > STRETCH_DEPTH_MAX) {
        return false;
    }
    const uint64_t size = (s.pages.last + 1) * s.pages.page_size;
    if (size <= whole_bytes_max) {
        map_prefetch_range(read, 0, size);
        return false;
    }
    request_leaves(&s, tree.root, tree.depth);
    if (s.last_leaf) { /* The wait keeps the disk's queue short. */
        uint8_t byte;
        const uint8_t *copy;
        (void)map_read_into(read, s.last_leaf, sizeof(byte), &byte, &copy);
    }
    *at_bytes += STRETCH_BYTES;
    return *at_bytes < size;
}

/* ---- how scattered the leaves are ---- */

struct leaf_walk {
    struct mapped_pages pages;
    uint32_t visited;
    uint64_t previous, last, jumps;
};

static void count_jumps(struct leaf_walk *w, uint64_t page, unsigned depth) {
    struct branch_child child;
    w->visited++;
    if (depth == 1) {
        w->jumps += MAX(page, w->previous) - MIN(page, w->previous) > GROUP_PAGES;
        w->previous = page;
        w->last = MAX(w->last, page);
    }
    for (size_t i = 0; depth > 1 && w->visited < STRETCH_PAGES_MAX && read_child(&w->pages, page, i, &child); i++) {
        count_jumps(w, child.page, depth - 1);
    }
}

struct leaf_survey leaf_survey(const struct map_read *read, MDB_txn *txn, const char *table) {
    struct leaf_walk w = {0};
    struct tree_head tree;
    if (!find_tree(read, txn, table, &w.pages, &tree) || tree.depth > STRETCH_DEPTH_MAX) {
        return (struct leaf_survey){0};
    }
    const uint64_t tree_bytes = (tree.leaves + tree.branches) * w.pages.page_size;
    if (tree_bytes > SURVEY_BYTES_MAX) {
        return (struct leaf_survey){0};
    }
    count_jumps(&w, tree.root, tree.depth);
    return (struct leaf_survey){
        .count = tree.leaves, .tree_bytes = tree_bytes, .jumps = w.jumps, .end_at = (w.last + 1) * w.pages.page_size};
}
