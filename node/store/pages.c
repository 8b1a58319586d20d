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
#include "node/base/buf.h"
#include "node/store/file_read_internal.h"

#define META_MAGIC 0xBEEFC0DEu
#define META_VERSION 1
#define METAS 2
#define PAGE_HEAD 16
#define NODE_HEAD 8
#define KIND_BRANCH 0x01
#define KIND_LEAF 0x02
#define KIND_OVERFLOW 0x04
#define KIND_META 0x08
#define NODE_BIG 0x01     /* the value is in a run of pages of its own */
#define NODE_TREE 0x02    /* the value is the head of a tree */
#define TREE_NUMBERS 0x08 /* keys are numbers */
#define NO_PAGE UINT64_MAX
#define DEPTH_MAX 32
#define PAGE_MIN 512
#define PAGE_MAX 65536
#define PAGE_USUAL 4096 /* when the first page does not say */
#define FREE_TREE 0
#define MAIN_TREE 1
#define LOOKS_PER_CLOCK 64
#define HEADS_MAX 65536 /* that are written anew; with more the file counts as damaged */
#define PAGES_MAX ((uint64_t)1 << 40)

/* MDB_db: the head of a tree. */
struct tree_head {
    uint32_t pad; /* of the free list: the size of a page */
    uint16_t flags, depth;
    uint64_t branches, leaves, overflows, entries, root;
};
_Static_assert(sizeof(struct tree_head) == 48, "as LMDB has it");

/* MDB_meta, behind the page's head. */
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
        } room;
        uint32_t pages; /* of a run */
    } u;
};
_Static_assert(sizeof(struct page_head) == PAGE_HEAD, "as LMDB has it");

struct look {
    const char *file;
    int fd;
    const struct pages_options *options;
    struct store_report *report;
    uint64_t file_bytes;
    uint32_t page_size;
    uint64_t last_page;
    uint8_t *used;    /* a bit for each page */
    uint8_t *kept;    /* the same: large values have them, and do not need them. Only the heads of the values say so */
    struct buf heads; /* of struct page_head: as the damaged ones should be */
    bool damaged;
    bool given_up;
    uint64_t until_ns, looks;
    int error;
};

/* A tree, and what was found of it so far. */
struct tree {
    struct look *look;
    struct tree_head head;
    bool named; /* of a table; name is valid then */
    struct slice name;
    bool is_free;
    uint64_t branches, leaves, overflows, entries;
};

struct key_range {
    struct slice first, last; /* empty: none */
};

struct page_node {
    uint16_t flags;
    struct slice key;
    uint64_t child;      /* of a branch */
    const uint8_t *data; /* of a leaf */
    uint32_t size;
    size_t bytes; /* in the page */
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

static void damaged(struct look *l, uint64_t offset, const char *what) {
    if (!l->damaged && l->report) {
        store_report_set(l->report, l->file, offset, what);
    }
    l->damaged = true;
}

static void page_damaged(struct look *l, uint64_t page, const char *what) {
    damaged(l, page * l->page_size, what);
}

static void lost(const struct tree *t, struct key_range b) {
    const struct pages_visit *v = t->look->options->visit;
    if (v && v->lost && !t->is_free) {
        v->lost(v->ctx, t->named ? &t->name : NULL, b.first, b.last);
    }
}

static bool over(struct look *l) {
    if (l->until_ns != 0 && !l->given_up && ++l->looks % LOOKS_PER_CLOCK == 0) {
        l->given_up = now_ns() >= l->until_ns;
    }
    return l->given_up || l->error != 0;
}

/* ---- pages ------------------------------------------------------------------------------------------------------- */

static bool is_marked(const uint8_t *bits, uint64_t page) {
    return bits[page / 8] & (1u << page % 8);
}

static void mark(uint8_t *bits, uint64_t page) {
    bits[page / 8] |= (uint8_t)(1u << page % 8);
}

/* Claims pages for one use. */
static bool claim(struct look *l, uint64_t page, uint64_t count) {
    if (page < METAS || page > l->last_page || count > l->last_page - page + 1) {
        return false;
    }
    for (uint64_t i = page; i < page + count; i++) {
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
    return (h->u.room.lower - PAGE_HEAD) / sizeof(uint16_t);
}

/* What is wrong with a page of a tree, its nodes aside; NULL: nothing. */
static const char *head_fault(const struct look *l, const uint8_t *page, uint64_t number, bool leaf) {
    const struct page_head h = head_of(page);
    if (h.number != number) {
        return "this page is another one";
    }
    if (h.kind != (leaf ? KIND_LEAF : KIND_BRANCH)) {
        return "this page is of another kind";
    }
    if (h.u.room.lower < PAGE_HEAD || h.u.room.lower > h.u.room.upper || h.u.room.upper > l->page_size ||
        h.u.room.lower % 2 != 0 || node_count(&h) < (leaf ? 1 : 2)) {
        return "the room in this page makes no sense";
    }
    return NULL;
}

/* The node with an index. False: it does not lie within the page. */
static bool node_at(const struct look *l, const uint8_t *page, size_t index, bool leaf, struct page_node *out) {
    const struct page_head h = head_of(page);
    uint32_t at = u16_at(page + PAGE_HEAD + index * sizeof(uint16_t));
    if (at < h.u.room.upper || at % 2 != 0 || at + NODE_HEAD > l->page_size) {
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

static int compare(const struct tree *t, struct slice a, struct slice b) {
    if (t->head.flags & TREE_NUMBERS) {
        uint64_t left = a.size == 8 ? u64_at(a.bytes) : 0, right = b.size == 8 ? u64_at(b.bytes) : 0;
        return (left > right) - (left < right);
    }
    size_t common = a.size < b.size ? a.size : b.size;
    int order = common > 0 ? memcmp(a.bytes, b.bytes, common) : 0;
    return order != 0 ? order : (a.size > b.size) - (a.size < b.size);
}

/* Nodes fill the page from its upper end without a gap, and their keys ascend within the bounds. The first key of a
 * branch is not looked at by LMDB, and stands for the lower bound. */
static const char *nodes_fault(const struct tree *t, const uint8_t *page, bool leaf, struct key_range b) {
    const struct look *l = t->look;
    const struct page_head h = head_of(page);
    struct slice before = b.first;
    size_t bytes = 0;
    for (size_t i = 0; i < node_count(&h); i++) {
        struct page_node n;
        bool first = i == 0;
        if (!node_at(l, page, i, leaf, &n)) {
            return "an entry of this page does not lie within it";
        }
        bytes += n.bytes;
        if (first && !leaf) {
            continue;
        }
        bool sized = t->head.flags & TREE_NUMBERS ? n.key.size == 8 : n.key.size > 0 && n.key.size <= TXN_KEY_MAX;
        int order = before.size > 0 ? compare(t, before, n.key) : -1;
        if (!sized || (first ? order > 0 : order >= 0) || (b.last.size > 0 && compare(t, n.key, b.last) >= 0)) {
            return "the keys of this page are not in order";
        }
        before = n.key;
    }
    return bytes == (size_t)(l->page_size - h.u.room.upper) ? NULL : "the entries of this page leave gaps or overlap";
}

/* ---- trees ------------------------------------------------------------------------------------------------------- */

static void look_at_tree(struct look *l, const struct tree_head *head, const struct slice *name, bool is_free);

/* Only a look at all pages shows that nothing else lies where the head is to be written. */
static void look_at_exact_head(struct look *l, uint64_t first, uint64_t count) {
    const struct page_head right = {.number = first, .kind = KIND_OVERFLOW, .u.pages = (uint32_t)count};
    struct page_head h;
    if (file_read(l->fd, &h, sizeof(h), first * l->page_size) && h.number == first && h.kind == right.kind &&
        h.u.pages == count) {
        return;
    }
    l->until_ns = 0;
    buf_append(&l->heads, &right, sizeof(right));
    if (l->heads.error) {
        page_damaged(l, first, "the heads of many large values are not what was written");
    }
}

/* False: the value is not to be had. A run may have more pages than its value needs: it keeps them when a smaller value
 * takes the place of the one that it was made for. */
static bool look_at_run(struct tree *t, uint64_t leaf, const struct page_node *n, uint64_t *ret_offset) {
    struct look *l = t->look;
    struct page_head h;
    uint64_t first = u64_at(n->data), count = ((uint64_t)PAGE_HEAD - 1 + n->size) / l->page_size + 1;
    *ret_offset = first * l->page_size + PAGE_HEAD;
    if (first > l->last_page || (first + count) * l->page_size > l->file_bytes) {
        page_damaged(l, leaf, "the file ends before a value of this page does");
        return false;
    }
    if (!claim(l, first, count)) {
        page_damaged(l, leaf, "an entry of this page leads to pages that are used for something else");
        return false;
    }
    if (l->options->exact_runs && t->named) {
        look_at_exact_head(l, first, count);
        t->overflows += count;
        return true;
    }
    if (!file_read(l->fd, &h, sizeof(h), first * l->page_size)) {
        page_damaged(l, first, "the disk cannot read this place");
        return false;
    }
    if (h.number != first || h.kind != KIND_OVERFLOW || h.u.pages < count) {
        page_damaged(l, first, "the head of a large value is not what was written");
        return false;
    }
    for (uint64_t page = first + count; page < first + h.u.pages && page <= l->last_page; page++) {
        mark(l->kept, page);
    }
    t->overflows += h.u.pages;
    return true;
}

/* Numbers of pages: how many, then each. */
static void look_at_free(struct tree *t, uint64_t leaf, const uint8_t *data, size_t size) {
    struct look *l = t->look;
    uint64_t count = size >= sizeof(uint64_t) ? u64_at(data) : 0;
    if (size % sizeof(uint64_t) != 0 || size < sizeof(uint64_t) || count > size / sizeof(uint64_t) - 1) {
        page_damaged(l, leaf, "the list of free pages makes no sense");
        return;
    }
    for (uint64_t i = 1; i <= count; i++) {
        uint64_t page = u64_at(data + i * sizeof(uint64_t));
        if (!claim(l, page, 1) || is_marked(l->kept, page)) {
            page_damaged(l, leaf, "a page that is used is in the list of free pages");
            return;
        }
    }
}

static void look_at_free_run(struct tree *t, uint64_t leaf, uint64_t offset, uint32_t size) {
    uint8_t *data = malloc(size);
    if (!data) {
        t->look->error = ERR_NOMEM;
    } else if (!file_read(t->look->fd, data, size, offset)) {
        damaged(t->look, offset, "the disk cannot read this place");
    } else {
        look_at_free(t, leaf, data, size);
    }
    free(data);
}

static void look_at_entry(struct tree *t, const uint8_t *page, uint64_t number, const struct page_node *n) {
    struct look *l = t->look;
    const struct pages_visit *v = l->options->visit;
    struct pages_row row = {.table = t->name, .key = n->key, .stored = {n->data, n->size}};
    t->entries++;
    row.offset = number * l->page_size + (uint64_t)(n->data - page);
    if (n->flags & NODE_BIG) {
        if (!look_at_run(t, number, n, &row.offset)) {
            lost(t, (struct key_range){n->key, {0}});
            return;
        }
        row.stored.bytes = NULL;
    }
    if (t->is_free) {
        if (n->flags & NODE_BIG) {
            look_at_free_run(t, number, row.offset, n->size);
        } else {
            look_at_free(t, number, n->data, n->size);
        }
    } else if (!t->named) {
        struct tree_head head;
        if (n->flags != NODE_TREE || n->size != sizeof(head)) {
            page_damaged(l, number, "a table has no head");
            lost(t, (struct key_range){{0}, {0}});
            return;
        }
        memcpy(&head, n->data, sizeof(head));
        look_at_tree(l, &head, &n->key, false);
    } else if (v && v->row) {
        l->error = v->row(v->ctx, &row);
    }
}

/* The bounds of a child. */
static struct key_range bounds_of(const struct look *l, const uint8_t *page, size_t index, struct key_range b) {
    const struct page_head h = head_of(page);
    struct page_node n;
    if (index > 0) {
        CHECK(node_at(l, page, index, false, &n));
        b.first = n.key;
    }
    if (index + 1 < node_count(&h)) {
        CHECK(node_at(l, page, index + 1, false, &n));
        b.last = n.key;
    }
    return b;
}

static void look_at_page(struct tree *t, uint64_t number, unsigned depth, struct key_range b);

static void look_below(struct tree *t, const uint8_t *page, uint64_t number, unsigned depth, struct key_range b) {
    const struct page_head h = head_of(page);
    bool leaf = depth == t->head.depth;
    t->branches += !leaf;
    t->leaves += leaf;
    for (size_t i = 0; i < node_count(&h) && t->look->error == 0; i++) {
        struct page_node n;
        CHECK(node_at(t->look, page, i, leaf, &n));
        if (leaf) {
            look_at_entry(t, page, number, &n);
        } else if (!over(t->look)) {
            look_at_page(t, n.child, depth + 1, bounds_of(t->look, page, i, b));
        }
    }
}

static void look_at_page(struct tree *t, uint64_t number, unsigned depth, struct key_range b) {
    struct look *l = t->look;
    bool leaf = depth == t->head.depth;
    const char *fault = claim(l, number, 1) ? NULL : "this page is used for something else, too";
    uint8_t *page = malloc(l->page_size);
    if (!page) {
        l->error = ERR_NOMEM;
        return;
    }
    if (!fault && (number + 1) * l->page_size > l->file_bytes) {
        fault = "the file ends before this place";
    }
    if (!fault && !file_read(l->fd, page, l->page_size, number * l->page_size)) {
        fault = "the disk cannot read this place";
    }
    fault = fault ? fault : head_fault(l, page, number, leaf);
    fault = fault ? fault : nodes_fault(t, page, leaf, b);
    if (fault) {
        page_damaged(l, number, fault);
        lost(t, b);
    } else {
        look_below(t, page, number, depth, b);
    }
    free(page);
}

static void look_at_tree(struct look *l, const struct tree_head *head, const struct slice *name, bool is_free) {
    struct tree t = {.look = l, .head = *head, .named = name != NULL, .is_free = is_free};
    bool before = l->damaged;
    t.name = name ? *name : (struct slice){0};
    if (head->flags != (is_free ? TREE_NUMBERS : 0) || head->depth > DEPTH_MAX ||
        (head->root == NO_PAGE) != (head->depth == 0)) {
        damaged(l, 0, "the head of a table makes no sense");
        lost(&t, (struct key_range){{0}, {0}});
        return;
    }
    if (head->root != NO_PAGE) {
        look_at_page(&t, head->root, 1, (struct key_range){{0}, {0}});
    }
    bool counted = t.branches == head->branches && t.leaves == head->leaves && t.entries == head->entries;
    if ((!counted || t.overflows != head->overflows) && !over(l) && l->damaged == before) {
        damaged(l, 0, "a table has more or less in it than its head says");
        if (!counted) {
            lost(&t, (struct key_range){{0}, {0}});
        }
    }
}

/* ---- the file ---------------------------------------------------------------------------------------------------- */

static const char *meta_fault(const struct page_head *h, const struct meta *m, uint64_t number) {
    if (h->number != number || h->kind != KIND_META || m->magic != META_MAGIC || m->version != META_VERSION) {
        return "this is no page of LMDB's that says what the file holds";
    }
    uint32_t size = m->trees[FREE_TREE].pad;
    if (size < PAGE_MIN || size > PAGE_MAX || (size & (size - 1)) != 0 || m->trees[FREE_TREE].flags != TREE_NUMBERS ||
        m->trees[MAIN_TREE].flags != 0) {
        return "what the file holds makes no sense";
    }
    /* Each transaction is written to the page that the one before did not use. */
    if (m->txn != 0 && m->txn % METAS != number) {
        return "this page is of another transaction";
    }
    return m->last_page < METAS - 1 || m->last_page > PAGES_MAX ? "the number of pages makes no sense" : NULL;
}

static bool read_meta(struct look *l, uint64_t number, uint64_t offset, struct meta *out) {
    uint8_t bytes[PAGE_HEAD + sizeof(struct meta)];
    if (!file_read(l->fd, bytes, sizeof(bytes), offset)) {
        damaged(l, offset,
                offset + sizeof(bytes) > l->file_bytes ? "the file ends before its head does"
                                                       : "the disk cannot read this place");
        return false;
    }
    const struct page_head h = head_of(bytes);
    memcpy(out, bytes + PAGE_HEAD, sizeof(*out));
    const char *fault = meta_fault(&h, out, number);
    if (fault) {
        damaged(l, offset, fault);
    }
    return fault == NULL;
}

/* The newer of the two. Both must be whole, and one the successor of the other; where that is not so, what is there may
 * be of an earlier transaction, and is better than nothing. */
static bool read_metas(struct look *l, struct meta *out) {
    struct meta metas[METAS];
    bool whole[METAS];
    whole[0] = read_meta(l, 0, 0, &metas[0]);
    l->page_size = whole[0] ? metas[0].trees[FREE_TREE].pad : PAGE_USUAL;
    whole[1] = read_meta(l, 1, l->page_size, &metas[1]);
    if (whole[1] && metas[1].trees[FREE_TREE].pad != l->page_size) {
        damaged(l, l->page_size, "the size of a page is another one here");
        whole[1] = false;
    }
    bool newer = whole[1] && (!whole[0] || metas[1].txn > metas[0].txn);
    if (whole[0] && whole[1]) {
        uint64_t apart = newer ? metas[1].txn - metas[0].txn : metas[0].txn - metas[1].txn;
        if (metas[newer].txn > 0 && apart != 1) {
            damaged(l, newer ? l->page_size : 0, "the two pages that say what the file holds do not belong together");
        }
    }
    *out = metas[newer];
    l->last_page = out->last_page;
    return whole[newer];
}

static void look_at_all(struct look *l) {
    static const struct slice none = {0};
    const struct pages_visit *v = l->options->visit;
    struct meta meta;
    bool found = read_metas(l, &meta);
    if (l->damaged && v && v->lost) {
        v->lost(v->ctx, NULL, none, none);
    }
    if (!found) {
        return;
    }
    /* Pages that are free may lie behind the end of the file: they are written when they are used. But the file has
     * their numbers in it. */
    uint64_t pages = l->file_bytes / l->page_size, numbers = l->file_bytes / sizeof(uint64_t);
    if (l->last_page > pages + numbers) {
        damaged(l, 0, "the file is far shorter than it says");
        l->last_page = pages + numbers;
    }
    l->used = calloc(1, l->last_page / 8 + 1);
    l->kept = calloc(1, l->last_page / 8 + 1);
    if (!l->used || !l->kept) {
        l->error = ERR_NOMEM;
        return;
    }
    look_at_tree(l, &meta.trees[MAIN_TREE], NULL, false);
    if (!over(l)) {
        look_at_tree(l, &meta.trees[FREE_TREE], NULL, true);
    }
}

/* Whole pages are written, since only that replaces a sector which cannot be read. The checksum of the value judges the
 * rest of the page. */
static void rewrite_heads(struct look *l) {
    uint8_t page[PAGE_MAX];
    int fd = open(l->file, O_WRONLY | O_CLOEXEC);
    bool written = fd >= 0;
    uint64_t offset = 0;
    CHECK(!l->damaged && !l->given_up);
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
        damaged(l, offset, "the head of a large value is not what was written");
    } else if (l->report && l->error == 0) {
        store_report_set(l->report, l->file, offset, "the head of a large value was wrong, and is written anew");
    }
    if (fd >= 0) {
        (void)close(fd);
    }
}

int pages_look(const char *file, const struct pages_options *options, struct store_report *report) {
    struct look l = {.file = file, .options = options, .report = report};
    struct stat st;
    buf_init(&l.heads, HEADS_MAX * PAGE_HEAD);
    l.fd = open(file, O_RDONLY | O_CLOEXEC);
    if (l.fd < 0) {
        return errno == ENOENT ? ERR_NOT_FOUND : errno == ENOMEM ? ERR_NOMEM : ERR_IO;
    }
    if (fstat(l.fd, &st) != 0 || !S_ISREG(st.st_mode)) {
        l.error = ERR_IO;
    } else {
        l.file_bytes = (uint64_t)st.st_size;
        l.until_ns = options->patience_ns > 0 ? now_ns() + options->patience_ns : 0;
        look_at_all(&l);
    }
    if (l.heads.size > 0 && !l.damaged && !l.given_up && l.error == 0) {
        rewrite_heads(&l);
    }
    buf_release(&l.heads);
    (void)close(l.fd);
    free(l.used);
    free(l.kept);
    return l.error ? l.error : l.damaged ? ERR_CORRUPT : 0;
}
