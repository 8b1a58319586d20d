/* Reads directories, a page at a time. The next page continues after the last name, so a removal skips no entry.
 * A handle keeps the names of its earlier pages, so that an offset means the same entry until a rewind. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/mount/internal.h"

#define DOTS 2                              /* the entries "." and ".." come first */
#define PASSED_BYTES_MAX ((size_t)16 << 20) /* of each buffer; beyond it, a seek counts from the start again */

struct passed_entry {
    uint64_t inode;
    uint32_t name_offset;
    uint16_t name_size, type;
};

void opendir_step(struct mount_call *call) {
    struct shoal_fs_handle *handle = calloc(1, sizeof(*handle));
    if (!handle) {
        call_finish(call, ENOMEM);
        return;
    }
    handle->directory.number = call->in.inode;
    buf_init(&handle->page, FS_PATCHES_SIZE_MAX);
    buf_init(&handle->cursor, NAME_KEY_MAX); /* in a flat bucket, it need not be a valid name */
    buf_init(&handle->passed, PASSED_BYTES_MAX);
    buf_init(&handle->passed_names, PASSED_BYTES_MAX);
    LIST_INSERT_HEAD(&call->mount->directories, handle, link);
    call->result.handle = handle;
    call_finish(call, 0);
}

static uint64_t passed_count(const struct shoal_fs_handle *handle) {
    return handle->passed.size / sizeof(struct passed_entry);
}

static void pass_page(struct shoal_fs_handle *handle) {
    struct rows_reader rows = fs_rows(&fs_entry_schema, fs_bytes_of(&handle->page), handle->page_count);
    struct fs_entry entry;
    if (passed_count(handle) != handle->page_offset) {
        return; /* an earlier page did not fit */
    }
    while (rows_next(&rows, &entry) == 0 && fs_name_valid(entry.name)) {
        const struct passed_entry passed = {.inode = entry.inode.number,
                                            .name_offset = (uint32_t)handle->passed_names.size,
                                            .name_size = (uint16_t)entry.name.size,
                                            .type = (uint16_t)(entry.inode.mode & FS_TYPE)};
        buf_append(&handle->passed_names, entry.name.bytes, entry.name.size);
        if (handle->passed_names.error) {
            return;
        }
        buf_append(&handle->passed, &passed, sizeof(passed));
    }
}

/* Caches a directory and its entries, up to the head of the next one. Returns its names if it had space for all. */
static struct cached_names *learn_entries(struct mount_call *call, const struct fs_inode *directory,
                                          struct rows_reader *rows) {
    struct mount *mount = call->mount;
    (void)call_learn(call, directory);
    struct cached_names *names = names_get(mount, directory);
    const uint64_t tick = names ? names->tick : 0;
    for (struct rows_reader next = *rows; rows->offset < rows->size; *rows = next) {
        struct fs_entry entry;
        if (rows_next(&next, &entry) != 0 || (entry.name.size > 0 && !fs_name_valid(entry.name))) {
            rows->offset = rows->size;
            return NULL;
        }
        if (entry.name.size == 0) {
            break;
        }
        (void)call_learn(call, &entry.inode);
        names_set(mount, directory, entry.name, &entry.inode);
        xattr_names_keep(mount, &entry.inode, entry.xattr_names);
        struct mount_slot *slot = slot_find(mount, entry.inode.number);
        if (slot) {
            slot->directory = directory->number;
        }
    }
    names = names_get(mount, directory);
    return names && names->tick == tick ? names : NULL;
}

uint64_t call_learn_page(struct mount_call *call, uint64_t names_tick) {
    const struct fs_response *response = call->response;
    struct rows_reader rows = fs_rows(&fs_entry_schema, response->data, UINT64_MAX);
    const bool is_first = call->sent.name.size == 0;
    struct cached_names *names = learn_entries(call, &response->inode, &rows);
    names_tick = names && (is_first || names->tick == names_tick) ? names->tick : 0;
    if (names) {
        names->is_large |= response->more || !is_first;
        names->is_complete |= names_tick != 0 && !response->more;
    }

    struct fs_entry head;
    while (rows.offset < rows.size && rows_next(&rows, &head) == 0) {
        names = learn_entries(call, &head.inode, &rows);
        if (names) {
            names->is_complete = true;
            names->misses[MISS_LISTING] = names->misses[MISS_OPEN] = AHEAD_MISSES; /* A walk is under way. */
        }
    }
    return names_tick;
}

/* Makes all names one page, if they are cached and fit. */
static void take_cached_names(const struct mount *mount, struct shoal_fs_handle *handle) {
    const struct cached_names *names = names_current(mount, handle->directory.number, NULL);
    if (!names || !names->is_complete) {
        return;
    }
    buf_clear(&handle->page);
    const uint64_t count = names_encode(names, &handle->page);
    if (handle->page.error) {
        return;
    }
    handle->directory.parent = names->slot->inode.parent;
    handle->page_count = count;
    handle->has_page = true;
    handle->has_more = false;
}

/* Returns false while it waits, and after a failure. */
static bool next_page(struct mount_call *call, struct shoal_fs_handle *handle) {
    const struct fs_request request = listing_request(call, handle->directory.number, fs_bytes_of(&handle->cursor));
    if (!call_get(call, &request)) {
        return false;
    }

    const struct fs_response *response = call->response;
    pass_page(handle);
    buf_clear(&handle->page);
    buf_clear(&handle->cursor);
    buf_append(&handle->page, response->data.bytes, response->data.size);
    buf_append(&handle->cursor, response->name.bytes, response->name.size);
    handle->has_page = !handle->page.error && !handle->cursor.error;
    handle->directory.parent = response->inode.parent;
    handle->page_offset += handle->page_count;
    handle->page_count = response->number;
    handle->names_tick = call_learn_page(call, handle->names_tick);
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

static void add_passed(struct mount_call *call, const struct shoal_fs_handle *handle, uint64_t first) {
    const struct passed_entry *entries = (const void *)handle->passed.bytes;
    for (uint64_t at = first; at < passed_count(handle) && call->result.number < call->in.length; at++) {
        const struct passed_entry *entry = &entries[at];
        add_entry(call, (struct space_bytes){handle->passed_names.bytes + entry->name_offset, entry->name_size},
                  &(const struct shoal_fs_stat){.inode = entry->inode, .mode = entry->type});
    }
}

static int add_entries(struct mount_call *call, const struct shoal_fs_handle *handle, uint64_t first) {
    struct mount *mount = call->mount;
    struct rows_reader rows = fs_rows(&fs_entry_schema, fs_bytes_of(&handle->page), handle->page_count);
    struct fs_entry entry;
    for (uint64_t at = call->in.offset; at < DOTS && call->result.number < call->in.length; at++) {
        const uint64_t inode = at == 0 ? handle->directory.number : handle->directory.parent;
        add_entry(call, space_bytes_from(at == 0 ? "." : ".."),
                  &(const struct shoal_fs_stat){.inode = inode, .mode = FS_DIRECTORY});
    }

    add_passed(call, handle, first);
    for (uint64_t at = DOTS + handle->page_offset; rows.left > 0 && call->result.number < call->in.length; at++) {
        if (rows_next(&rows, &entry) != 0) {
            return EIO;
        }
        if (!fs_name_valid(entry.name)) {
            return EIO;
        }
        if (at >= call->in.offset) {
            const struct mount_slot *slot = slot_find(mount, entry.inode.number);
            const struct fs_inode *inode = slot ? &slot->inode : &entry.inode;
            struct shoal_fs_stat stat;
            mount_describe(mount, inode, inode->links > 0, &stat);
            add_entry(call, entry.name, &stat);
        }
    }
    return call->out.error ? ENOMEM : 0;
}

void readdir_step(struct mount_call *call) {
    struct shoal_fs_handle *handle = call->in.handle;
    const uint64_t wanted = call->in.offset > DOTS ? call->in.offset - DOTS : 0;
    const bool is_first_step = call->stage == 0;
    const bool is_forgotten = wanted < handle->page_offset && passed_count(handle) != handle->page_offset;
    const bool rewinds = call->in.offset == 0 || !handle->has_page || is_forgotten;

    call->stage++;
    if (is_first_step && rewinds) {
        handle->has_page = false;
        handle->page_offset = handle->page_count = 0;
        buf_clear(&handle->passed);
        buf_clear(&handle->passed_names);
        buf_clear(&handle->cursor);
        take_cached_names(call->mount, handle);
    }
    while (!handle->has_page || (handle->has_more && wanted >= handle->page_offset + handle->page_count)) {
        if (!next_page(call, handle)) {
            return;
        }
    }

    int rc = add_entries(call, handle, wanted);
    call->result.entries = (const void *)call->out.bytes;
    call_finish(call, rc);
}
