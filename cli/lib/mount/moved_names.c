/* Keeps two machines from both winning the same rename.
 *
 * The kernel looks up the source of a rename, and then the target. If another machine makes that rename in between,
 * both names lead to one file, and rename(2) succeeds without a request. The second lookup must therefore fail with
 * ESTALE. The kernel then repeats the system call, and finds that the source is gone.
 *
 * A lookup does not show its purpose, so other system calls are repeated too. The kernel repeats a call only once, and
 * neither rule below can apply to the repetition. */
#include <string.h>

#include "cli/lib/mount/internal.h"

static struct last_lookup *last_of(struct mount *mount, uint32_t thread) {
    return &mount->last_lookups[thread % MOUNT_LAST_LOOKUPS];
}

/* Calls of unknown threads share a record, and only their lookups replace it. */
void moved_names_begin(struct mount_call *call) {
    struct last_lookup *last = last_of(call->mount, call->in.thread);
    const bool is_lookup = call->in.kind == SHOAL_FS_LOOKUP;
    call->started_ms = mount_now_ms(call->mount);
    if (last->thread != call->in.thread || (call->in.thread == 0 && !is_lookup)) {
        return;
    }
    if (is_lookup && (last->directory != call->in.inode || strcmp(last->name, call->in.name) != 0)) {
        call->preceding_inode = last->inode;
    }
    last->inode = 0;
}

/* The kernel refuses a second name for a directory by itself. */
bool moved_names_check(struct mount_call *call, const struct fs_inode *inode) {
    if (!(call->in.flags & SHOAL_FS_UNMOVED) || (inode->mode & FS_TYPE) == FS_DIRECTORY) {
        return true;
    }
    if (inode->number == call->preceding_inode && inode->links == 1) {
        return false;
    }
    if (grant_expired_since(call->mount, inode->number, call->started_ms)) {
        return false; /* The kernel may have taken the source from its cache. */
    }

    struct last_lookup *last = last_of(call->mount, call->in.thread);
    *last = (struct last_lookup){.thread = call->in.thread, .inode = inode->number, .directory = call->in.inode};
    memcpy(last->name, call->in.name, strlen(call->in.name) + 1);
    return true;
}
