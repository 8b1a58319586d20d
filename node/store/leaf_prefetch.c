/* LMDB's cursors do not reveal their path, so this descends the branch pages again. They are in memory by then. */
#include "node/store/leaf_prefetch_internal.h"

#include <string.h>

#include "crypto/minmax.h"
#include "node/store/pages_internal.h"
#include "node/store/store_lmdb_internal.h"

#define LEAVES_AHEAD 16
#define ROWS_PER_PREFETCH 32 /* fewer rows are not a scan */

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

void leaf_prefetch(const struct map_read *read, MDB_txn *txn, const char *table, struct slice key, uint64_t rows) {
    struct tree_head tree;
    MDB_envinfo info;
    MDB_stat stat;
    if (rows % ROWS_PER_PREFETCH != 0) {
        return;
    }
    if (!read->base || mdb_env_info(read->env, &info) != 0 || mdb_env_stat(read->env, &stat) != 0) {
        return;
    }
    const struct mapped_pages pages = {read->base, stat.ms_psize, info.me_last_pgno};
    if (!read_tree_head(txn, table, &tree) || tree.root > pages.last) {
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
        if (map_is_cached(bytes)) {
            return;
        }
        map_prefetch(read, bytes, pages.page_size);
    }
}
