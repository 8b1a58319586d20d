/* Reads directories, a page at a time. The next page continues after the last name, so a removal skips no entry. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/mount/internal.h"

#define DOTS 2 /* the entries "." and ".." come first */

void opendir_step(struct mount_call *call) {
    struct shoal_fs_handle *handle = calloc(1, sizeof(*handle));
    if (!handle) {
        call_finish(call, ENOMEM);
        return;
    }
    handle->directory.number = call->in.inode;
    buf_init(&handle->page, FS_PATCHES_SIZE_MAX);
    buf_init(&handle->cursor, NAME_KEY_MAX); /* in a flat bucket, it need not be a valid name */
    LIST_INSERT_HEAD(&call->mount->directories, handle, link);
    call->result.handle = handle;
    call_finish(call, 0);
}

/* Returns false while it waits, and after a failure. */
static bool next_page(struct mount_call *call, struct shoal_fs_handle *handle) {
    const struct fs_request request = {
        .op = FS_READDIR, .inode = handle->directory.number, .name = fs_bytes_of(&handle->cursor)};
    if (!call->is_requesting) {
        call->done = call->mount->changes;
    }
    if (!call_get(call, &request)) {
        return false;
    }

    const struct fs_response *response = call->response;
    buf_clear(&handle->page);
    buf_clear(&handle->cursor);
    buf_append(&handle->page, response->data.bytes, response->data.size);
    buf_append(&handle->cursor, response->name.bytes, response->name.size);
    handle->has_page = !handle->page.error && !handle->cursor.error;
    handle->directory.parent = response->inode.parent;
    handle->page_offset += handle->page_count;
    handle->page_count = response->number;
    handle->page_ms = call->sent_ms;
    handle->page_changes = call->done;
    handle->has_more = response->more;
    if (!handle->has_page) {
        call_finish(call, ENOMEM);
    }
    return handle->has_page;
}

static void add_entry(struct mount_call *call, struct space_bytes name, const struct shoal_fs_stat *stat) {
    struct shoal_fs_entry entry = {.stat = *stat};
    memcpy(entry.name, name.bytes, name.size);
    buf_append(&call->out, &entry, sizeof(entry));
    call->result.number++;
}

/* A page from before one of the mount's own changes must not restore a name or an attribute in the caller's cache. */
static int add_entries(struct mount_call *call, const struct shoal_fs_handle *handle) {
    struct mount *mount = call->mount;
    struct rows_reader rows = fs_rows(&fs_entry_schema, fs_bytes_of(&handle->page), handle->page_count);
    struct fs_entry entry;
    for (uint64_t at = call->in.offset; at < DOTS && call->result.number < call->in.length; at++) {
        const uint64_t inode = at == 0 ? handle->directory.number : handle->directory.parent;
        add_entry(call, space_bytes_from(at == 0 ? "." : ".."),
                  &(const struct shoal_fs_stat){.inode = inode, .mode = FS_DIRECTORY});
    }

    for (uint64_t at = DOTS + handle->page_offset; rows.left > 0 && call->result.number < call->in.length; at++) {
        if (rows_next(&rows, &entry) != 0) {
            return EIO;
        }
        if (!fs_name_valid(entry.name)) {
            return EIO;
        }
        if (at >= call->in.offset) {
            struct shoal_fs_stat stat = {.inode = entry.inode.number, .mode = entry.inode.mode};
            if (handle->page_changes == mount->changes) {
                const struct fs_inode inode = mount_learn(mount, &entry.inode, handle->page_ms, 0);
                mount_describe(mount, &inode, inode.moves == entry.inode.moves, &stat);
            }
            add_entry(call, entry.name, &stat);
        }
    }
    return call->out.error ? ENOMEM : 0;
}

void readdir_step(struct mount_call *call) {
    struct shoal_fs_handle *handle = call->in.handle;
    const uint64_t wanted = call->in.offset > DOTS ? call->in.offset - DOTS : 0;
    const bool is_first_step = call->stage == 0;
    const bool rewinds = call->in.offset == 0 || !handle->has_page || wanted < handle->page_offset;

    call->stage++;
    if (is_first_step && rewinds) {
        handle->has_page = false;
        handle->page_offset = handle->page_count = 0;
        buf_clear(&handle->cursor);
    }
    while (!handle->has_page || (handle->has_more && wanted >= handle->page_offset + handle->page_count)) {
        if (!next_page(call, handle)) {
            return;
        }
    }

    int rc = add_entries(call, handle);
    call->result.entries = (const void *)call->out.bytes;
    call_finish(call, rc);
}
