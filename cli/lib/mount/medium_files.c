/* Reads ahead the files that are too large for FS_CONTENTS, and have one block. small_files.c chooses them. Each
 * content is used only with the `change` counter at which it was read, and so needs no lease. */
#include "cli/lib/mount/internal.h"

bool is_medium_file(const struct mount *mount, const struct fs_inode *inode) {
    const bool has_size = inode->size > FS_PATCH_BYTES && inode->size <= FS_BLOCK;
    return (inode->mode & FS_TYPE) == FS_FILE && has_size && !mount->flat;
}

static void forget(struct mount *mount, struct medium_file *medium) {
    if (medium->is_loading) {
        mount_wake(mount);
    }
    client_op_free(medium->request);
    *medium = (struct medium_file){0};
}

void medium_file_load(struct mount *mount, uint64_t number) {
    struct medium_file *medium = &mount->medium.files[mount->medium.next++ % MOUNT_MEDIUM_FILES];
    forget(mount, medium);
    medium->inode = number;
    medium->request = mount_request(mount, &mount->op, &(const struct fs_request){.op = FS_READ, .inode = number});
    medium->is_loading = medium->request && medium->request->status == CLIENT_PENDING;
}

void medium_files_step(struct mount *mount) {
    for (struct medium_file *medium = mount->medium.files; medium < mount->medium.files + MOUNT_MEDIUM_FILES;
         medium++) {
        if (medium->is_loading && medium->request->status != CLIENT_PENDING) {
            medium->is_loading = false;
            mount_wake(mount);
        }
    }
}

static bool has_content(const struct fs_response *response, const struct fs_inode *inode) {
    const bool is_current = response->inode.number == inode->number && response->inode.change == inode->change;
    return response->refusal == FS_OK && !response->more && is_current;
}

/* After a failure, the read sends its own request. */
bool medium_file_take(struct mount_file *file) {
    struct mount *mount = file->mount;
    struct medium_file *medium = mount->medium.files;
    const struct fs_response *response = NULL;
    while (medium->inode != file->inode.number) {
        if (++medium == mount->medium.files + MOUNT_MEDIUM_FILES) {
            return true;
        }
    }
    if (medium->is_loading) {
        return false;
    }
    if (mount_take_response(mount, medium->request, &response) == 0 && has_content(response, &file->inode)) {
        file_keep_content(file, response->data);
    }
    forget(mount, medium);
    return true;
}
