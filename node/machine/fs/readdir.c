/* FS_READDIR: a page of a directory, and the directories that a walk through the tree is likely to need next. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"

#define READDIR_ROWS_MAX 4096 /* a snapshot's page skips the entries that were added later */

struct entry_page {
    uint32_t seeks, entries;
    struct buf xattr_names;
    uint64_t stack[FS_SUBTREES_MAX + FS_PAGE_MAX]; /* the directories that are still to be listed */
    uint32_t depth;
};

/* A corrupt attribute must not hide the entry. */
static void add_entry(struct fs_tree *tree, struct entry_page *page, struct fs_entry *entry) {
    buf_clear(&page->xattr_names);
    const bool has_names = (tree->request->flags & FS_WITH_XATTR_NAMES) && entry->inode.xattr_bytes != 0;
    if (has_names && fs_xattr_names(tree, entry->inode.number, &page->xattr_names) == 0) {
        entry->xattr_names = fs_bytes_of(&page->xattr_names);
    }
    schema_encode(&fs_entry_schema, entry, &tree->data);
    page->entries++;
}

/* Adds the entries after *at until the page is full. ERR_NOT_FOUND at the end of the directory. */
static int add_entries(struct fs_tree *tree, struct entry_page *page, size_t prefix, struct row_key *at) {
    for (; page->seeks < READDIR_ROWS_MAX && page->entries < FS_PAGE_MAX; page->seeks++) {
        fs_key_add(at, "\1", 1); /* the least later name */
        TRY(fs_row_seek(tree, prefix, at));
        struct fs_entry entry = {.name = {at->bytes + prefix, at->size - prefix}};
        if (entry.name.size > sizeof(tree->cursor)) {
            return ERR_CORRUPT;
        }
        if (at->bytes[at->size - 1] == '/') {
            entry.name.size--;
        }

        const int rc = fs_entry_get(tree, at, &entry.inode);
        TRY(ignore_not_found(rc));
        if (rc == 0) {
            add_entry(tree, page, &entry);
        }
        if (rc == 0 && fs_is_directory(&entry.inode)) {
            page->stack[page->depth++] = entry.inode.number;
        }
    }
    return 0;
}

/* Puts the first of the directories from `bottom` on at the top of the stack. */
static void reverse_from(struct entry_page *page, uint32_t bottom) {
    for (uint32_t top = page->depth; bottom + 1 < top; bottom++, top--) {
        const uint64_t directory = page->stack[bottom];
        page->stack[bottom] = page->stack[top - 1];
        page->stack[top - 1] = directory;
    }
}

/* Returns false if the directory does not fit or cannot be read. The client then lists it by itself. */
static bool add_next_directory(struct fs_tree *tree, struct entry_page *page) {
    const uint32_t bottom = --page->depth;
    struct fs_entry head = {0};
    struct row_key at;
    if (fs_directory_get(tree, page->stack[bottom], &head.inode) != 0) {
        return false;
    }
    add_entry(tree, page, &head);
    fs_key_of(tree, FS_TAG_ENTRY, head.inode.number, &at);
    const int rc = add_entries(tree, page, at.size, &at);
    reverse_from(page, bottom);
    return rc == ERR_NOT_FOUND;
}

static void add_subtrees(struct fs_tree *tree, struct entry_page *page) {
    const struct space_bytes further = tree->request->to_name;
    for (size_t at = 0; at + sizeof(uint64_t) <= further.size; at += sizeof(uint64_t)) {
        page->stack[page->depth++] = get_u64(further.bytes + at);
    }
    reverse_from(page, 0);
    while (page->depth > 0 && page->entries < FS_PAGE_MAX) {
        const size_t size = tree->data.size, reads_size = fs_reads_size(tree);
        if (!add_next_directory(tree, page)) {
            tree->data.size = size;
            fs_keep_reads(tree, reads_size);
            return;
        }
    }
}

static int add_page(struct fs_tree *tree, struct entry_page *page) {
    struct fs_response *response = &tree->response;
    struct row_key at;
    TRY(fs_directory_get(tree, tree->request->inode, &response->inode));
    fs_key_of(tree, FS_TAG_ENTRY, tree->request->inode, &at);
    const size_t prefix = at.size;
    fs_key_add(&at, tree->request->name.bytes, tree->request->name.size);
    const int rc = add_entries(tree, page, prefix, &at);
    response->number = page->entries;
    if (rc != 0) {
        return ignore_not_found(rc);
    }

    CHECK(at.size - prefix <= sizeof(tree->cursor));
    memcpy(tree->cursor, at.bytes + prefix, at.size - prefix);
    response->name = (struct space_bytes){tree->cursor, at.size - prefix};
    response->more = true;
    return 0;
}

int fs_readdir(struct fs_tree *tree) {
    struct entry_page page = {0};
    CHECK(tree->request->to_name.size <= FS_NAME_MAX);
    buf_init(&page.xattr_names, FS_ENTRY_XATTR_NAMES_MAX);
    const int rc = add_page(tree, &page);
    if (rc == 0 && !tree->response.more && (tree->request->flags & FS_WITH_SUBTREES)) {
        add_subtrees(tree, &page);
    }
    buf_release(&page.xattr_names);
    return rc;
}
