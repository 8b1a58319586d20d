/* Reads directories, a page at a time. The next page continues after the last name, so a removal skips no entry. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/mount/internal.h"

#define DOTS 2 /* the entries "." and ".." come first */

void opendir_step(struct mount_call *c) {
    struct shoal_fs_handle *h = calloc(1, sizeof(*h));
    if (h) {
        h->directory.number = c->in.inode;
        buf_init(&h->page, FS_PATCHES_SIZE_MAX);
        buf_init(&h->cursor, NAME_KEY_MAX); /* in a flat bucket, it need not be a valid name */
        LIST_INSERT_HEAD(&c->mount->directories, h, link);
    }
    c->result.handle = h;
    call_finish(c, h ? 0 : ENOMEM);
}

/* Returns false while it waits, and after a failure. */
static bool next_page(struct mount_call *c, struct shoal_fs_handle *h) {
    const struct fs_request q = {.op = FS_READDIR, .inode = h->directory.number, .name = fs_bytes_of(&h->cursor)};
    c->done = c->is_asking ? c->done : c->mount->changes;
    if (!call_get(c, &q)) {
        return false;
    }
    const struct fs_response *r = c->response;
    buf_clear(&h->page);
    buf_clear(&h->cursor);
    buf_append(&h->page, r->data.bytes, r->data.size);
    buf_append(&h->cursor, r->name.bytes, r->name.size);
    h->has_page = !h->page.error && !h->cursor.error;
    h->directory.parent = r->inode.parent;
    h->page_offset += h->page_count;
    h->page_count = r->number;
    h->page_ms = c->asked_ms;
    h->page_changes = c->done;
    h->has_more = r->more;
    if (!h->has_page) {
        call_finish(c, ENOMEM);
    }
    return h->has_page;
}

static void add_entry(struct mount_call *c, struct space_bytes name, const struct shoal_fs_stat *stat) {
    struct shoal_fs_entry e = {.stat = *stat};
    memcpy(e.name, name.bytes, name.size);
    buf_append(&c->out, &e, sizeof(e));
    c->result.number++;
}

/* A page from before one of the mount's own changes must not restore a name or an attribute in the caller's cache. */
static int add_entries(struct mount_call *c, const struct shoal_fs_handle *h) {
    struct mount *m = c->mount;
    struct rows_reader rows = fs_rows(&fs_entry_schema, fs_bytes_of(&h->page), h->page_count);
    struct fs_entry e;
    for (uint64_t at = c->in.offset; at < DOTS && c->result.number < c->in.length; at++) {
        const uint64_t inode = at == 0 ? h->directory.number : h->directory.parent;
        add_entry(c, space_bytes_from(at == 0 ? "." : ".."),
                  &(const struct shoal_fs_stat){.inode = inode, .mode = FS_DIRECTORY});
    }
    for (uint64_t at = DOTS + h->page_offset; rows.left > 0 && c->result.number < c->in.length; at++) {
        if (rows_next(&rows, &e) != 0 || !fs_name_valid(e.name)) {
            return EIO;
        }
        if (at >= c->in.offset) {
            struct shoal_fs_stat stat = {.inode = e.inode.number, .mode = e.inode.mode};
            if (h->page_changes == m->changes) {
                const struct fs_inode inode = mount_learn(m, &e.inode, h->page_ms, 0);
                mount_describe(m, &inode, inode.moves == e.inode.moves, &stat);
            }
            add_entry(c, e.name, &stat);
        }
    }
    return c->out.error ? ENOMEM : 0;
}

void readdir_step(struct mount_call *c) {
    struct shoal_fs_handle *h = c->in.handle;
    const uint64_t wanted = c->in.offset > DOTS ? c->in.offset - DOTS : 0;
    if (c->stage++ == 0 && (c->in.offset == 0 || !h->has_page || wanted < h->page_offset)) {
        h->has_page = false;
        h->page_offset = h->page_count = 0;
        buf_clear(&h->cursor);
    }
    while (!h->has_page || (h->has_more && wanted >= h->page_offset + h->page_count)) {
        if (!next_page(c, h)) {
            return;
        }
    }
    int rc = add_entries(c, h);
    c->result.entries = (const void *)c->out.bytes;
    call_finish(c, rc);
}
