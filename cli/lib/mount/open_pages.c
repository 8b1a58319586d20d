/* The kernel serves an open file from its pages without a call. So the mount keeps a read lease on each open file that
 * may have pages, and drops them at its recall. While such a file has no lease, the mount checks it, and drops them if
 * its content has changed. A file without pages costs nothing until its next read. */
#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"

#define BUSY_CHECK_MS 100 /* for a file that is recalled too often to get a lease */
#define CHECK_MS 1000

void open_pages_add(struct mount_file *file) {
    struct mount *mount = file->mount;
    if (file->pages.exist || !file->pages.are_read || !mount->options.drop_pages || mount_is_read_only(mount)) {
        return;
    }
    file->pages.exist = true;
    file->pages.content = file->inode.content;
    file->pages.checked_ms = mount_now_ms(mount);
    file->pages.leased_ms = 0;
    if (!slot_current(mount, file->inode.number)) {
        client_op_schedule(&mount->op); /* Otherwise the next poll is early enough. */
    }
}

void open_pages_drop(struct mount_file *file) {
    if (!file || !file->pages.exist) {
        return;
    }
    file->pages.exist = false;
    blocks_drop(file);
    file->mount->options.drop_pages(file->mount->options.context, file->inode.number);
}

static void check_ended(struct mount *mount, struct page_check *check) {
    const struct fs_response *response = NULL;
    struct mount_file *file = file_find(mount, check->inode);
    if (mount_take_response(mount, check->request, &response) == 0 && response->refusal == FS_OK) {
        (void)mount_learn_leased(mount, &response->inode, check->holder, check->tick);
    }
    if (file) {
        file->pages.is_checking = false;
    }
    client_op_free(check->request);
    check->request = NULL;
}

/* Without a free place, the end of another check runs the step again. */
static void check_begin(struct mount_file *file) {
    struct mount *mount = file->mount;
    struct page_check *check = mount->page_checks;
    while (check->request) {
        if (++check == mount->page_checks + MOUNT_PAGE_CHECKS) {
            return;
        }
    }
    check->inode = file->inode.number;
    check->holder = lease_is_wanted(mount, check->inode) ? mount->leases.holder : 0;
    check->tick = ++mount->leases.tick;
    const struct fs_request request = {.op = FS_GETATTR, .inode = check->inode, .holder = check->holder};
    check->request = mount_request(mount, &mount->op, &request);
    file->pages.is_checking = check->request != NULL;
    file->pages.checked_ms = mount_now_ms(mount);
    if (check->holder != 0) {
        file->pages.leased_ms = file->pages.checked_ms;
    }
}

static uint64_t check_due_ms(const struct mount_file *file) {
    const struct mount *mount = file->mount;
    if (file->pages.is_checking || slot_current(mount, file->inode.number)) {
        return CLIENT_NEVER;
    }
    if (lease_is_wanted(mount, file->inode.number)) {
        return file->pages.leased_ms == 0 ? 0 : file->pages.leased_ms + CHECK_MS;
    }
    return file->pages.checked_ms + (leases_are_valid(mount) ? BUSY_CHECK_MS : CHECK_MS);
}

/* Returns the time of its next work. During a commit, a new `content` may be that commit's. */
static uint64_t watch(struct mount_file *file) {
    const uint64_t now = mount_now_ms(file->mount);
    if (file->inode.content > file->pages.content + (file->commit ? 1 : 0)) {
        open_pages_drop(file);
        return CLIENT_NEVER;
    }
    leases_want(file->mount);
    const uint64_t due_ms = check_due_ms(file);
    if (now < due_ms) {
        return due_ms;
    }
    check_begin(file);
    return CLIENT_NEVER;
}

uint64_t open_pages_step(struct mount *mount) {
    uint64_t due_ms = CLIENT_NEVER;
    struct mount_file *file;
    for (struct page_check *check = mount->page_checks; check < mount->page_checks + MOUNT_PAGE_CHECKS; check++) {
        if (check->request && check->request->status != CLIENT_PENDING) {
            check_ended(mount, check);
        }
    }
    LIST_FOREACH(file, &mount->files, link) {
        if (file->pages.exist && mount->options.caches) {
            const uint64_t file_ms = watch(file);
            due_ms = MIN(due_ms, file_ms);
        }
    }
    return due_ms;
}
