/* SQLite in WAL mode and LMDB coordinate through a mapping of one file, which two kernels cannot share. FUSE does not
 * report mappings, so the mount knows that file by its name. Both programs keep a lock on it while they use the
 * database, and the group gives such locks to only one mount at a time. They also cover the other files of the
 * directory, which the programs do not lock. */
#include <string.h>

#include "cli/lib/mount/internal.h"

static bool has_suffix(const char *name, const char *suffix) {
    const size_t size = strlen(name), suffix_size = strlen(suffix);
    return size >= suffix_size && strcmp(name + size - suffix_size, suffix) == 0;
}

void shared_memory_named(struct mount *mount, uint64_t number, const char *name) {
    const bool is_shared = has_suffix(name, "-shm") || has_suffix(name, ".mdb-lock") || strcmp(name, "lock.mdb") == 0;
    struct mount_slot *slot = slot_find(mount, number);
    struct mount_file *file = file_find(mount, number);
    if (slot) {
        slot->is_shared_memory = is_shared;
    }
    if (file) {
        file->is_shared_memory |= is_shared;
    }
}

bool shared_memory_is_foreign(const struct mount_call *call) {
    const struct fs_lock *held = &call->response->lock;
    const bool is_own = call->mount->lease.id != 0 && held->lease == call->mount->lease.group_id;
    return (call->sent.flags & FS_ONE_MOUNT) && held->mode != FS_UNLOCKED && !is_own;
}

/* LMDB waits for a shared lock, and then trusts the memory as the other machine has left it. So that wait fails. */
void shared_memory_refuse(struct mount_call *call) {
    call->result.message = "another machine has opened this SQLite or LMDB database, whose shared memory works only "
                           "on one; close it there, or use SQLite's default journal mode";
    call_finish(call, call->in.flags & SHOAL_FS_WAIT ? EBUSY : EAGAIN);
}

/* A file whose directory is forgotten may be one. */
static bool is_sibling(const struct mount_file *file, const struct mount_file *other) {
    const struct mount_slot *slot = slot_find(file->mount, file->inode.number);
    const struct mount_slot *other_slot = slot_find(file->mount, other->inode.number);
    if (!slot || !other_slot || slot->directory == 0 || other_slot->directory == 0) {
        return other != file;
    }
    return other != file && slot->directory == other_slot->directory;
}

void shared_memory_taken(const struct mount_file *file) {
    struct mount_file *other;
    LIST_FOREACH(other, &file->mount->files, link) {
        if (is_sibling(file, other) && !slot_current(file->mount, other->inode.number)) {
            open_pages_drop(other);
        }
    }
}

/* SQLite closes its shared memory before its log. */
bool shared_memory_may_leave(struct mount_call *call) {
    struct mount_file *other;
    LIST_FOREACH(other, &call->mount->files, link) {
        if (!is_sibling(call->file, other)) {
            continue;
        }
        if (!call->has_flushed_siblings) {
            other->owed = want_flush(other);
        }
        call->waits |= other->ended < other->owed;
    }
    call->has_flushed_siblings = true;
    return !call->waits;
}
