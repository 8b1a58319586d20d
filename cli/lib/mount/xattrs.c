/* Extended attributes. Their names are cached, because most that are read do not exist: the kernel reads
 * security.capability before every write, and `ls -l` reads others of every file. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/mount/internal.h"

#define XATTR_BYTES_MAX ((size_t)8 << 20) /* of the mount */

struct xattr_names {
    uint64_t change; /* of the inode */
    size_t size;
    char bytes[]; /* each name is terminated */
};

void xattr_names_drop(struct mount *mount, struct mount_slot *slot) {
    if (slot->xattrs) {
        mount->now.xattr_bytes -= sizeof(*slot->xattrs) + slot->xattrs->size;
        free(slot->xattrs);
        slot->xattrs = NULL;
    }
}

void xattr_names_keep(struct mount *mount, const struct fs_inode *inode, struct space_bytes names) {
    struct mount_slot *slot = slot_find(mount, inode->number);
    if (!slot || slot->inode.change != inode->change || names.size == 0 || names.bytes[names.size - 1] != '\0') {
        return;
    }
    xattr_names_drop(mount, slot);
    if (mount->now.xattr_bytes < XATTR_BYTES_MAX) {
        slot->xattrs = malloc(sizeof(*slot->xattrs) + names.size);
    }
    if (slot->xattrs) {
        *slot->xattrs = (struct xattr_names){inode->change, names.size};
        memcpy(slot->xattrs->bytes, names.bytes, names.size);
        mount->now.xattr_bytes += sizeof(*slot->xattrs) + names.size;
    }
}

/* Returns false if the names of the inode's attributes are unknown. */
static bool find_names(const struct mount_slot *slot, struct space_bytes *ret_names) {
    *ret_names = (struct space_bytes){0};
    if (slot->xattrs && slot->xattrs->change == slot->inode.change) {
        *ret_names = (struct space_bytes){(const uint8_t *)slot->xattrs->bytes, slot->xattrs->size};
    }
    return ret_names->size > 0 || slot->inode.xattr_bytes == 0;
}

static bool has_name(struct space_bytes names, const char *name) {
    const size_t size = strlen(name) + 1;
    for (size_t at = 0; at + size <= names.size; at += strnlen((const char *)names.bytes + at, names.size - at) + 1) {
        if (memcmp(names.bytes + at, name, size) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns true if it has ended the call. */
static bool answer_from_names(struct mount_call *call, struct space_bytes names) {
    if (call->in.kind == SHOAL_FS_LISTXATTR) {
        buf_append(&call->out, names.bytes, names.size);
        call->result.data = call->out.bytes;
        call->result.data_size = call->out.size;
        call_finish(call, call->out.error ? ENOMEM : 0);
        return true;
    }
    if (has_name(names, call->in.name)) {
        return false;
    }
    call_finish(call, ENODATA);
    return true;
}

void read_xattr_step(struct mount_call *call) {
    enum { STARTING, LISTING, GETTING };
    if (call->stage == STARTING) {
        const struct mount_slot *slot = slot_current(call->mount, call->in.inode);
        struct space_bytes names;
        const bool knows_names = slot && find_names(slot, &names);
        if (knows_names && answer_from_names(call, names)) {
            return;
        }
        call->stage = call->in.kind == SHOAL_FS_LISTXATTR || (slot && !knows_names) ? LISTING : GETTING;
    }
    if (call->stage == LISTING) {
        if (!call_get(call, &(const struct fs_request){.op = FS_LISTXATTR, .inode = call->in.inode})) {
            return;
        }
        (void)call_learn(call, &call->response->inode);
        xattr_names_keep(call->mount, &call->response->inode, call->response->data);
        if (answer_from_names(call, call->response->data)) {
            return;
        }
        call->stage = GETTING;
    }

    const struct fs_request request = call_request(call, FS_GETXATTR);
    if (call_send(call, &request)) {
        (void)call_learn(call, &call->response->inode);
        call->result.data = call->response->data.bytes;
        call->result.data_size = call->response->data.size;
        call_finish(call, mount_errno(0, call->response->refusal));
    }
}

/* A file that gains the attribute also gains its bytes, so one request serves all writes until then. */
bool call_drop_capability(struct mount_call *call) {
    struct mount_file *file = call->file;
    struct fs_request request = call_request(call, FS_REMOVEXATTR);
    request.name = space_bytes_from("security.capability");
    if (!call->is_requesting && (file->inode.xattr_bytes == 0 || file->inode.xattr_bytes == file->plain_xattr_bytes)) {
        return true;
    }
    if (!call_send(call, &request)) {
        return false;
    }
    if (call->response->refusal != FS_OK && call->response->refusal != FS_NO_XATTR) {
        call_finish(call, mount_errno(0, call->response->refusal));
        return false;
    }
    (void)mount_learn(call->mount, &call->response->inode, 0);
    file->plain_xattr_bytes = call->response->inode.xattr_bytes;
    return true;
}

void change_xattr_step(struct mount_call *call) {
    struct fs_request request = call_request(call, call->in.kind == SHOAL_FS_SETXATTR ? FS_SETXATTR : FS_REMOVEXATTR);
    request.flags = call->in.flags & (FS_NO_REPLACE | FS_MUST_EXIST);
    request.data = (struct space_bytes){call->in.data, call->in.data_size};
    if (request.data.size > FS_XATTR_VALUE_MAX) {
        call_finish(call, E2BIG);
    } else if (call_get(call, &request)) {
        (void)mount_learn(call->mount, &call->response->inode, 0);
        call_finish(call, 0);
    }
}
