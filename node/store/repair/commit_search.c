/*
 * Finds the newest commit of an LMDB file that has lost its meta pages.
 *
 * Free pages still hold the roots and leaves of older commits, and a page does not record its age. But the keys of the
 * free list are transaction ids, and every commit adds one. So the newest free list is the one with the highest last
 * key, and it contains all older roots. A free list and a main tree belong together if they use every page exactly
 * once.
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/store/file_read_internal.h"
#include "node/store/repair/page_walk_internal.h"

#define ROOTS_BYTES_MAX ((size_t)64 << 20)
#define TXN_ID_MAX ((uint64_t)1 << 40)
#define UNWRITTEN_PAGES_MAX ((uint64_t)1 << 20) /* free pages beyond the end of the file */
#define PAIRS_MAX 64                            /* each may read all tables */

struct root {
    uint64_t page;
    uint64_t txn; /* the last key, if it is that of a free list */
    uint16_t depth;
};

struct commit_search {
    struct page_walk walk;
    struct buf roots[2]; /* struct root: the candidates for FREE_TREE and MAIN_TREE */
    size_t bitmap_bytes;
    unsigned pairs;
    uint8_t page[PAGE_MAX];
};

/* Each page begins with its own number. Returns 0 if there is none. */
static uint32_t find_page_size(int fd, uint64_t file_bytes) {
    for (uint64_t offset = PAGE_MIN; offset < file_bytes; offset += PAGE_MIN) {
        struct page_head h;
        if (!file_read(fd, &h, sizeof(h), offset) || (h.kind != KIND_LEAF && h.kind != KIND_OVERFLOW)) {
            continue;
        }
        for (uint32_t size = PAGE_MIN; size <= PAGE_MAX; size *= 2) {
            if (offset % size == 0 && offset / size == h.number) {
                return size;
            }
        }
    }
    return 0;
}

static void add_candidate(struct commit_search *s, uint64_t page) {
    struct page_node last;
    struct root root = {.page = page, .depth = (uint16_t)page_walk_last_entry(&s->walk, page, s->page, &last)};
    if (root.depth == 0) {
        return;
    }
    if (last.flags == NODE_TREE) {
        buf_append(&s->roots[MAIN_TREE], &root, sizeof(root));
        return;
    }
    if (last.key.size != sizeof(root.txn)) {
        return;
    }
    memcpy(&root.txn, last.key.bytes, sizeof(root.txn));
    if (root.txn < TXN_ID_MAX) {
        buf_append(&s->roots[FREE_TREE], &root, sizeof(root));
    }
}

/* A subtree has the last key of its tree, so the deeper candidate comes first. */
static int compare_newest_first(const void *a, const void *b) {
    const struct root *left = a, *right = b;
    if (left->txn != right->txn) {
        return left->txn > right->txn ? -1 : 1;
    }
    return right->depth - left->depth;
}

/* Claims the pages of this free list alone. Returns whether it is intact. */
static bool walk_free_list(struct commit_search *s, const struct tree_head *head) {
    memset(s->walk.used, 0, s->bitmap_bytes);
    memset(s->walk.kept, 0, s->bitmap_bytes);
    s->walk.faults = 0;
    page_walk_tree(&s->walk, head, NULL, true);
    return s->walk.faults == 0;
}

/* Returns the last claimed page, or 0 if an earlier one is unclaimed. */
static uint64_t end_without_gaps(const struct page_walk *w) {
    uint64_t last = METAS - 1;
    for (uint64_t page = METAS; page <= w->last_page; page++) {
        if (!is_marked(w->used, page) && !is_marked(w->kept, page)) {
            continue;
        }
        if (page != last + 1) {
            return 0;
        }
        last = page;
    }
    return last;
}

/* Completes a commit whose free list has just been walked, if some main tree fits it. */
static void find_main_tree(struct commit_search *s, struct found_commit *commit) {
    const struct root *roots = (const void *)s->roots[MAIN_TREE].bytes;
    const size_t count = s->roots[MAIN_TREE].size / sizeof(*roots);
    for (size_t i = 0; i < count && s->pairs < PAIRS_MAX; i++) {
        const struct tree_head head = {.root = roots[i].page, .depth = roots[i].depth};
        if (is_marked(s->walk.used, head.root)) {
            continue;
        }
        s->pairs++;
        page_walk_tree(&s->walk, &head, NULL, false);
        const uint64_t last_page = end_without_gaps(&s->walk);
        if (s->walk.faults == 0 && last_page != 0) {
            commit->trees[MAIN_TREE] = head;
            commit->last_page = last_page;
            commit->is_whole = true;
            return;
        }
        (void)walk_free_list(s, &commit->trees[FREE_TREE]);
    }
}

/* LMDB keeps the commit before the newest one intact. Older ones are partly overwritten, so they are not tried. */
static void choose_commit(struct commit_search *s, struct found_commit *best) {
    struct root *roots = (void *)s->roots[FREE_TREE].bytes;
    const size_t count = s->roots[FREE_TREE].size / sizeof(*roots);
    if (count == 0) {
        return;
    }
    qsort(roots, count, sizeof(*roots), compare_newest_first);
    for (size_t i = 0; i < count && !best->is_whole && roots[i].txn + 1 >= best->txn; i++) {
        struct found_commit commit = *best;
        commit.txn = roots[i].txn;
        commit.trees[FREE_TREE].root = roots[i].page;
        commit.trees[FREE_TREE].depth = roots[i].depth;
        if (!walk_free_list(s, &commit.trees[FREE_TREE])) {
            continue;
        }
        find_main_tree(s, &commit);
        if (commit.is_whole || best->txn == 0) {
            *best = commit;
        }
    }
}

static int search_file(struct commit_search *s, struct found_commit *out) {
    struct page_walk *w = &s->walk;
    w->page_size = find_page_size(w->fd, w->file_bytes);
    if (w->page_size == 0) {
        return ERR_NOT_FOUND;
    }
    w->last_page = w->file_bytes / w->page_size + UNWRITTEN_PAGES_MAX;
    for (uint64_t page = METAS; page_walk_find(w, &page) != 0; page++) {
        add_candidate(s, page);
    }

    s->bitmap_bytes = w->last_page / 8 + 1;
    w->used = malloc(s->bitmap_bytes);
    w->kept = malloc(s->bitmap_bytes);
    if (!w->used || !w->kept || s->roots[FREE_TREE].error || s->roots[MAIN_TREE].error) {
        return ERR_NOMEM;
    }
    *out = (struct found_commit){.page_size = w->page_size,
                                 .last_page = w->last_page,
                                 .trees[FREE_TREE] = {.root = NO_PAGE, .flags = TREE_NUMBERS},
                                 .trees[MAIN_TREE] = {.root = NO_PAGE}};
    choose_commit(s, out);
    return w->error;
}

int commit_search(int fd, uint64_t file_bytes, struct found_commit *out) {
    static const struct pages_options options = {.salvages = true};
    struct commit_search *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->walk = (struct page_walk){.fd = fd, .file_bytes = file_bytes, .options = &options, .lacks_counts = true};
    buf_init(&s->roots[FREE_TREE], ROOTS_BYTES_MAX);
    buf_init(&s->roots[MAIN_TREE], ROOTS_BYTES_MAX);
    const int rc = search_file(s, out);
    buf_release(&s->roots[FREE_TREE]);
    buf_release(&s->roots[MAIN_TREE]);
    free(s->walk.used);
    free(s->walk.kept);
    free(s);
    return rc;
}
