/* Validates LMDB's list of tables, and detects later changes of it. */
#include "node/store/tables/table_list_internal.h"

#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/base/crc64.h"
#include "node/store/file_read_internal.h"
#include "node/store/tables/store_lmdb_internal.h"

#define MAP_ALIGNMENT 4096
#define TABLE_NAME_SIZE 32

const char *table_list_name(unsigned tree) {
    switch (tree) {
    case TREE_SEGMENTS:
        return HEAP_SEGMENTS_NAME;
    case TREE_FORMAT:
        return STORE_FORMAT_TABLE;
    case TREE_USAGE:
        return HEAP_USAGE_NAME;
    default:
        return txn_table_name(tree);
    }
}

unsigned table_list_find(struct slice name) {
    for (unsigned tree = 0; tree < TREE_COUNT; tree++) {
        const char *text = table_list_name(tree);
        if (strlen(text) == name.size && memcmp(text, name.bytes, name.size) == 0) {
            return tree;
        }
    }
    return TREE_COUNT;
}

void table_census_add(struct table_census *c, struct slice name, uint64_t rows) {
    const unsigned tree = table_list_find(name);
    if (tree < TREE_COUNT) {
        c->known |= 1u << tree;
    } else {
        c->unknown_count++;
        c->unknown_rows += rows;
    }
}

unsigned table_census_misnamed(const struct table_census *c) {
    const uint32_t missing = TREES_ALL & ~c->known;
    const bool is_unused = c->unknown_rows == 0 && !(missing & (1u << TABLE_CHUNKS | 1u << TREE_FORMAT));
    if (c->unknown_count != 1 || __builtin_popcount(missing) != 1 || !is_unused) {
        return TREE_COUNT;
    }
    return (unsigned)__builtin_ctz(missing);
}

/* Returns NULL if the list has no such header. */
static const uint8_t *find_head(MDB_txn *txn, const char *text) {
    MDB_val name = lmdb_text(text), head;
    if (mdb_get(txn, MAIN_TREE, &name, &head) != 0 || head.mv_size != sizeof(struct tree_head)) {
        return NULL;
    }
    return head.mv_data;
}

static const char *stored_name(MDB_txn *txn, unsigned tree, char unknown[TABLE_NAME_SIZE]) {
    const char *right = table_list_name(tree);
    struct table_census census = {0};
    struct tree_head head;
    MDB_cursor *cursor;
    MDB_val key, value;
    if (find_head(txn, right) || mdb_cursor_open(txn, MAIN_TREE, &cursor) != 0) {
        return right;
    }
    while (mdb_cursor_get(cursor, &key, &value, MDB_NEXT) == 0) {
        if (key.mv_size >= TABLE_NAME_SIZE || value.mv_size != sizeof(head)) {
            break;
        }
        const struct slice name = {key.mv_data, key.mv_size};
        memcpy(&head, value.mv_data, sizeof(head));
        table_census_add(&census, name, head.entries);
        if (table_list_find(name) == TREE_COUNT) {
            (void)snprintf(unknown, TABLE_NAME_SIZE, "%.*s", (int)name.size, (const char *)name.bytes);
        }
    }
    mdb_cursor_close(cursor);
    return table_census_misnamed(&census) == tree ? unknown : right;
}

int table_list_open(MDB_txn *txn, unsigned tree, MDB_dbi *ret_dbi) {
    char name[TABLE_NAME_SIZE] = "";
    return mdb_dbi_open(txn, stored_name(txn, tree, name), 0, ret_dbi);
}

static bool matches_root(const struct tree_head *head, int fd, uint32_t page_size) {
    struct page_head root;
    if (!pages_head_is_valid(head, 0)) {
        return false;
    }
    if (head->depth == 0) {
        return head->entries == 0;
    }
    return file_read(fd, &root, sizeof(root), head->root * page_size) && pages_is_root_of(head, &root);
}

/* The format of a chunk file is never read, so its root is not worth a seek. */
int table_list_validate(MDB_txn *txn, uint32_t page_size) {
    mdb_filehandle_t fd;
    TRY(mdb_env_get_fd(mdb_txn_env(txn), &fd));
    for (unsigned tree = 0; tree < TREE_COUNT; tree++) {
        char name[TABLE_NAME_SIZE] = "";
        const uint8_t *stored = find_head(txn, stored_name(txn, tree, name));
        struct tree_head head;
        if (!stored) {
            return MDB_CORRUPTED;
        }
        memcpy(&head, stored, sizeof(head));
        if (tree != TREE_FORMAT && !matches_root(&head, fd, page_size)) {
            return MDB_CORRUPTED;
        }
    }
    return 0;
}

/* The entries lie in the last block of their page. A file from another machine may have larger pages than the map. */
static const uint8_t *find_page(MDB_txn *txn, uint32_t page_size) {
    const uint8_t *head = find_head(txn, table_list_name(TABLE_CHUNKS));
    if (!head) {
        return NULL;
    }
    return head - (uintptr_t)head % MAP_ALIGNMENT + MAP_ALIGNMENT - page_size;
}

/* Leaves out the free space in the middle of the page. */
static int sum_page(const uint8_t *page, uint32_t page_size, uint64_t *ret_sum) {
    struct page_head head;
    memcpy(&head, page, sizeof(head));
    const uint32_t lower = head.u.free_space.lower, upper = head.u.free_space.upper;
    if (lower > upper || upper > page_size) {
        return MDB_CORRUPTED;
    }
    *ret_sum = crc64_add(crc64_add(0, page, lower), page + upper, page_size - upper);
    return 0;
}

int table_list_verify(const struct table_list *list, uint32_t page_size) {
    uint64_t sum;
    TRY(sum_page(list->page, page_size, &sum));
    return sum == list->sum ? 0 : MDB_CORRUPTED;
}

bool table_list_is_used(const struct table_list *list, MDB_txn *txn, uint32_t page_size) {
    return find_page(txn, page_size) == list->page;
}

static int read_list(MDB_txn *txn, uint64_t commit, uint32_t page_size, struct table_list *out) {
    *out = (struct table_list){.commit = commit, .page = find_page(txn, page_size)};
    if (!out->page) {
        return MDB_CORRUPTED;
    }
    return sum_page(out->page, page_size, &out->sum);
}

/* A reader gets its id first, and then copies the meta page. Later commits may have replaced that page in between. */
static bool is_overtaken(const struct table_list *last, MDB_txn *txn) {
    MDB_envinfo info;
    return mdb_env_info(mdb_txn_env(txn), &info) == 0 && info.me_last_txnid > last->commit;
}

/* LMDB may crash on a corrupt list, so the checksum comes first. A corrupt meta page can lead to an older list. */
int table_list_begin(const struct table_list *last, MDB_txn *txn, bool write, uint32_t page_size,
                     struct table_list *out) {
    const uint64_t commit = mdb_txn_id(txn) - (write ? 1 : 0);
    if (!last->page || commit > last->commit) {
        return read_list(txn, commit, page_size, out);
    }
    TRY(table_list_verify(last, page_size));
    if (table_list_is_used(last, txn, page_size)) {
        *out = *last;
        return 0;
    }
    if (!is_overtaken(last, txn)) {
        return MDB_CORRUPTED;
    }
    return read_list(txn, commit, page_size, out);
}
