/* Keeps two machines from both winning the same rename.
 *
 * The kernel looks up the source of a rename, and then the target. If another machine makes that rename in between,
 * both names lead to one file, and rename(2) succeeds without a request. The second lookup must therefore fail with
 * ESTALE. The kernel then repeats the system call, and finds that the source is gone.
 *
 * A lookup does not show its purpose, so other system calls are repeated too. The kernel repeats a call only once. A
 * second failure needs another such rename during the repetition. */
#include <string.h>
#include <uthash.h>

#include "cli/lib/mount/internal.h"

static uint64_t name_hash(uint64_t directory, const char *name) {
    unsigned hash;
    HASH_VALUE(name, strlen(name), hash);
    return directory << 32 | hash;
}

/* Unknown threads count as one, whose record only a lookup ends. */
void moved_names_begin(struct mount_call *call) {
    const bool is_lookup = call->in.kind == SHOAL_FS_LOOKUP;
    if (call->in.thread == 0 && !is_lookup) {
        return;
    }
    for (size_t i = 0; i < MOUNT_LAST_LOOKUPS; i++) {
        struct last_lookup *last = &call->mount->lookups.ring[i];
        if (last->inode == 0 || last->thread != call->in.thread) {
            continue;
        }
        if (is_lookup && last->name_hash != name_hash(call->in.inode, call->in.name)) {
            call->preceding_inode = last->inode;
        }
        last->inode = 0;
    }
}

/* The kernel refuses a second name for a directory by itself. With further links, both names may be valid. */
bool moved_names_check(struct mount_call *call, const struct fs_inode *inode) {
    if (!(call->in.flags & SHOAL_FS_UNMOVED) || (inode->mode & FS_TYPE) == FS_DIRECTORY || inode->links != 1) {
        return true;
    }
    if (inode->number == call->preceding_inode) {
        return false;
    }

    struct last_lookup *last = &call->mount->lookups.ring[call->mount->lookups.next++ % MOUNT_LAST_LOOKUPS];
    *last = (struct last_lookup){call->in.thread, inode->number, name_hash(call->in.inode, call->in.name)};
    return true;
}
