/* The mount's own operation, and the table of its calls. */
#include <stdlib.h>
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "cli/lib/mount/flat_internal.h"
#include "crypto/minmax.h"

#define KEEP_EVERY_MS (FS_ORPHAN_MS / 3)

_Static_assert(SHOAL_FS_ROOT == FS_ROOT && SHOAL_FS_NAME_MAX == FS_NAME_MAX && SHOAL_FS_BLOCK == FS_BLOCK &&
                   SHOAL_FS_INODES_MAX == FS_INODES_MAX && (int)SHOAL_FS_NO_REPLACE == FS_NO_REPLACE &&
                   (int)SHOAL_FS_EXCHANGE == FS_EXCHANGE && (int)SHOAL_FS_MUST_EXIST == FS_MUST_EXIST &&
                   (int)SHOAL_FS_SIZE == FS_SET_SIZE && (int)SHOAL_FS_MODIFIED == FS_SET_MODIFIED &&
                   (int)SHOAL_FS_EXCLUSIVE == FS_EXCLUSIVE,
               "the public constants are those of the protocol");

/* ---- keeping removed files that are open ---- */

static void send_keep(struct mount *mount) {
    mount->keep.request = mount_request_on_files(mount, (struct fs_request){.op = FS_KEEP}, false);
    mount->keep.has_orphans = !mount->keep.request;
    mount->keep.listed_ms = mount_now_ms(mount);
}

/* Handles the response to either request of a round: FS_USAGE, which shows whether any inode has become an orphan, and
 * FS_KEEP, which follows only if there may be orphans. So open files alone cause no writes. */
static void keep_responded(struct mount *mount) {
    const struct fs_response *response = NULL;
    struct fs_usage usage = {0};
    int rc = mount_response(mount, mount->keep.request, &response);

    if (mount->keep.is_change && rc == 0) {
        mount->keep.has_orphans |= response->number > 0;
    } else if (mount->keep.is_change) {
        mount->keep.has_orphans |= rc != ERR_DENIED;
    } else if (rc == 0 && schema_decode(&fs_usage_schema, response->data.bytes, response->data.size, &usage) == 0) {
        mount->keep.has_orphans |= usage.orphanings != mount->keep.orphanings;
        mount->keep.orphanings = usage.orphanings;
    }

    client_op_free(mount->keep.request);
    mount->keep.request = NULL;
    mount->keep.is_change = !mount->keep.is_change && mount->keep.has_orphans && mount->now.files > 0;
    if (mount->keep.is_change) {
        send_keep(mount);
    }
}

static uint64_t keep_step(struct mount *mount) {
    const uint64_t now = mount_now_ms(mount);
    while (mount->keep.request && mount->keep.request->status != CLIENT_PENDING) {
        keep_responded(mount);
    }
    if (mount->keep.request) {
        return CLIENT_NEVER;
    }
    if (mount->now.files == 0 || mount_is_read_only(mount)) {
        mount->keep.due_ms = 0;
        return CLIENT_NEVER;
    }

    if (mount->keep.due_ms != 0 && now >= mount->keep.due_ms) {
        mount->keep.is_change = false;
        mount->keep.request = mount_request(mount, &mount->op, &(const struct fs_request){.op = FS_USAGE});
    }
    if (mount->keep.due_ms <= now) {
        mount->keep.due_ms = now + KEEP_EVERY_MS;
    }
    return mount->keep.due_ms;
}

/* ---- the mount ---- */

static void mount_run(struct client_op *op) {
    small_files_step((struct mount *)op);
    const uint64_t lease_ms = lease_step((struct mount *)op);
    const uint64_t keep_ms = keep_step((struct mount *)op);
    const uint64_t poll_ms = leases_step((struct mount *)op);
    const uint64_t check_ms = open_pages_step((struct mount *)op);
    const uint64_t renewal_ms = MIN(lease_ms, poll_ms), file_ms = MIN(keep_ms, check_ms);
    client_op_schedule_at(op, MIN(renewal_ms, file_ms));
}

static void mount_stop(struct client_op *op) {
    struct mount *mount = (struct mount *)op;
    while (!LIST_EMPTY(&mount->calls)) {
        client_op_fail(&LIST_FIRST(&mount->calls)->op, ERR_ABORTED, "the file system was closed");
    }
    for (struct shoal_fs_handle *handle = LIST_FIRST(&mount->directories), *next; handle; handle = next) {
        next = LIST_NEXT(handle, link);
        handle_free(handle);
    }
}

static void mount_release(struct client_op *op) {
    struct mount *mount = (struct mount *)op;
    acls_release(mount);
    flat_release(mount);
    names_drop_all(mount);
    for (size_t i = 0; i < MOUNT_SLOTS && mount->now.xattr_bytes > 0; i++) {
        xattr_names_drop(mount, &mount->slots[i]);
    }
    free(mount->slots);
    free(mount->incomplete);
    free(mount->grants.table);
}

static bool set_scope(struct mount *mount, const char *directory) {
    const size_t size = strlen(directory);
    if (mount->options.is_flat || size >= FS_SCOPE_MAX || !cbor_is_text((const uint8_t *)directory, size)) {
        return false;
    }
    memcpy(mount->scope, directory, size + 1);
    mount->scope[size] = '/';
    return true;
}

struct client_op *mount_new(struct client *client, const char *bucket, const struct shoal_fs_options *options) {
    static const struct client_op_type type = {.step = mount_run, .stop = mount_stop, .release = mount_release};
    struct name name;
    struct mount *mount = client_op_new(client, NULL, &type, sizeof(*mount));
    if (!mount) {
        return NULL;
    }
    TAILQ_INIT(&mount->cached);
    TAILQ_INIT(&mount->names);
    mount->options = *options;
    if (options->snapshot != 0 && options->caches) {
        mount->leases.until_ms = UINT64_MAX; /* It never changes, and so needs no holder. */
    }
    mount->slots = calloc(MOUNT_SLOTS, sizeof(*mount->slots));
    mount->incomplete = calloc(MOUNT_SLOTS, sizeof(*mount->incomplete));
    bool has_memory = mount->slots && mount->incomplete;
    if (has_memory && options->drop_attributes && !mount_is_read_only(mount)) {
        mount->grants.table = calloc(MOUNT_SLOTS, sizeof(*mount->grants.table));
        has_memory = mount->grants.table != NULL;
    }
    if (has_memory && options->is_flat) {
        has_memory = flat_init(mount);
    }

    if (!has_memory) {
        client_op_fail_as(&mount->op, NULL);
    } else if (name_set_bucket(&name, bucket, strlen(bucket)) != 0) {
        client_op_fail(&mount->op, ERR_INVALID, "invalid bucket name: use at most 63 of a-z, 0-9, '.' and '-'");
    } else if (options->directory && !set_scope(mount, options->directory)) {
        client_op_fail(&mount->op, ERR_INVALID, "invalid directory: use at most 254 bytes of UTF-8, and the layout fs");
    } else {
        memcpy(mount->bucket, name.bucket, name.bucket_size);
    }
    return &mount->op;
}

uint64_t mount_buffered(const struct client_op *mount) {
    return ((const struct mount *)mount)->now.dirty_bytes;
}

/* ---- calls ---- */

enum call_need {
    NEEDS_WRITE = 1,  /* it is refused in a snapshot and in a flat bucket */
    NEEDS_HANDLE = 2, /* of any kind */
    NEEDS_FILE = 4 | NEEDS_HANDLE,
    NEEDS_LOCKS = 8 | NEEDS_FILE,   /* it is refused once the file's locks have expired */
    NEEDS_RECALL = 16 | NEEDS_WRITE /* it changes an inode that may not be open, and so may have grants */
};

static const struct {
    mount_step *step;
    unsigned needs;
} kinds[] = {
    [SHOAL_FS_LOOKUP] = {lookup_step, 0},
    [SHOAL_FS_GETATTR] = {getattr_step, 0},
    [SHOAL_FS_SETATTR] = {setattr_step, NEEDS_RECALL},
    [SHOAL_FS_READLINK] = {readlink_step, 0},
    [SHOAL_FS_MAKE] = {make_step, NEEDS_RECALL},
    [SHOAL_FS_CREATE] = {create_step, NEEDS_RECALL},
    [SHOAL_FS_LINK] = {link_step, NEEDS_RECALL},
    [SHOAL_FS_UNLINK] = {remove_step, NEEDS_RECALL},
    [SHOAL_FS_RMDIR] = {remove_step, NEEDS_RECALL},
    [SHOAL_FS_RENAME] = {rename_step, NEEDS_RECALL},
    [SHOAL_FS_OPEN] = {open_step, 0},
    [SHOAL_FS_READ] = {read_step, NEEDS_LOCKS},
    [SHOAL_FS_WRITE] = {write_step, NEEDS_WRITE | NEEDS_LOCKS},
    [SHOAL_FS_FSYNC] = {fsync_step, NEEDS_FILE},
    [SHOAL_FS_CLOSE] = {close_step, NEEDS_FILE},
    [SHOAL_FS_RELEASE] = {release_step, NEEDS_HANDLE},
    [SHOAL_FS_ALLOCATE] = {setattr_step, NEEDS_WRITE | NEEDS_LOCKS},
    [SHOAL_FS_PUNCH] = {punch_step, NEEDS_WRITE | NEEDS_LOCKS},
    [SHOAL_FS_COPY] = {copy_step, NEEDS_WRITE | NEEDS_LOCKS},
    [SHOAL_FS_SEEK] = {seek_step, NEEDS_FILE},
    [SHOAL_FS_OPENDIR] = {opendir_step, 0},
    [SHOAL_FS_READDIR] = {readdir_step, NEEDS_HANDLE},
    [SHOAL_FS_GETXATTR] = {read_acl_or_xattr_step, 0},
    [SHOAL_FS_LISTXATTR] = {read_xattr_step, 0},
    [SHOAL_FS_SETXATTR] = {change_acl_or_xattr_step, NEEDS_RECALL},
    [SHOAL_FS_REMOVEXATTR] = {change_acl_or_xattr_step, NEEDS_RECALL},
    [SHOAL_FS_TEST_LOCK] = {test_lock_step, NEEDS_FILE},
    [SHOAL_FS_LOCK] = {lock_step, NEEDS_WRITE | NEEDS_FILE},
    [SHOAL_FS_USAGE] = {usage_step, 0},
    [SHOAL_FS_SYNC] = {sync_step, 0},
    [SHOAL_FS_SNAPSHOT] = {fs_snapshot_step, NEEDS_WRITE},
    [SHOAL_FS_SNAPSHOT_REMOVE] = {fs_snapshot_step, NEEDS_WRITE},
    [SHOAL_FS_SNAPSHOTS] = {fs_snapshots_step, 0},
    [SHOAL_FS_HISTORY] = {history_step, 0},
    [SHOAL_FS_UNCACHE] = {uncache_step, 0},
    [SHOAL_FS_ATTACH] = {attach_step, 0},
    [SHOAL_FS_ROLLBACK] = {rollback_step, NEEDS_WRITE},
};

static bool needs(const struct shoal_fs_call *in, enum call_need need) {
    return (kinds[in->kind].needs & need) == need;
}

static const struct shoal_fs_handle *target_of(const struct shoal_fs_call *in) {
    return in->kind == SHOAL_FS_COPY ? in->to_handle : in->handle;
}

static bool has_valid_handles(const struct shoal_fs_call *in) {
    const struct shoal_fs_handle *target = target_of(in);
    if (!in->handle || !target) {
        return false;
    }
    if (needs(in, NEEDS_FILE)) {
        return in->handle->file && target->file;
    }
    return in->kind != SHOAL_FS_READDIR || !in->handle->file;
}

static bool is_too_long(const char *name) {
    return name && strlen(name) > FS_NAME_MAX;
}

/* A call that changes the size may name the handle through which it does so. */
static bool lacks_locks(const struct shoal_fs_call *in) {
    const struct shoal_fs_handle *target = target_of(in);
    return (needs(in, NEEDS_LOCKS) || in->kind == SHOAL_FS_SETATTR) && target && target->has_lost_locks;
}

/* Returns a value of errno. */
static int check_call(const struct mount *mount, const struct shoal_fs_call *in) {
    if (in->kind >= COUNT_OF(kinds) || in->lock.mode > SHOAL_FS_EXCLUSIVE) {
        return EINVAL;
    }
    if (in->data_size > 0 && !in->data) {
        return EINVAL;
    }
    if (needs(in, NEEDS_HANDLE) && !has_valid_handles(in)) {
        return EBADF;
    }
    if (is_too_long(in->name) || is_too_long(in->to_name)) {
        return ENAMETOOLONG;
    }
    if (in->kind == SHOAL_FS_MAKE && in->data_size > FS_TARGET_MAX) {
        return ENAMETOOLONG;
    }
    if (mount_is_read_only(mount) && (needs(in, NEEDS_WRITE) || (in->flags & SHOAL_FS_WRITES))) {
        return EROFS;
    }
    return 0;
}

/* Every step checks the locks, because they may expire while the call waits; its next request would carry no lease. */
static void call_run(struct client_op *op) {
    struct mount_call *call = (struct mount_call *)op;
    call->waits = false;
    if (lacks_locks(&call->in)) {
        call_finish(call, EIO);
    } else {
        kinds[call->in.kind].step(call);
    }
    if (call->has_late_root) {
        call->has_late_root = false;
        root_forget(call->mount);
    }
}

static void call_stop(struct client_op *op) {
    struct mount_call *call = (struct mount_call *)op;
    struct shoal_fs_handle *const handles[] = {call->in.handle, call->in.to_handle};
    LIST_REMOVE(call, link);
    if (call->blocks_grants) {
        call->mount->grants.changes--;
    }
    if (call->is_requesting && fs_is_change(&call->sent)) {
        leases_abandon(call->mount, call->sent.holder);
    }
    for (size_t i = 0; i < COUNT_OF(handles); i++) {
        if (!handles[i]) {
            continue;
        }
        handles[i]->calls--;
        if (handles[i]->calls == 1) {
            mount_wake(call->mount); /* the other call may be the handle's release */
        }
    }

    if (call->in.kind == SHOAL_FS_LOCK || call->in.kind == SHOAL_FS_RELEASE || call->in.kind == SHOAL_FS_READ) {
        mount_wake(call->mount); /* another one may have waited for its turn */
    }
    if (call->file) {
        file_put(call->file);
    }
}

static void call_release(struct client_op *op) {
    buf_release(&((struct mount_call *)op)->data);
    buf_release(&((struct mount_call *)op)->out);
}

static void call_take(struct mount_call *call, const struct shoal_fs_call *in) {
    call->in = *in;
    call->in.to_handle = in->kind == SHOAL_FS_COPY ? in->to_handle : NULL;
    call->in.name = call->names[0];
    call->in.to_name = call->names[1];
    if (in->name) {
        memcpy(call->names[0], in->name, strlen(in->name) + 1);
    }
    if (in->to_name) {
        memcpy(call->names[1], in->to_name, strlen(in->to_name) + 1);
    }
    if (call->in.to_handle) {
        call->in.to_handle->calls++;
    }
    if (in->handle) {
        in->handle->calls++;
    }
    if (in->handle && in->handle->file) {
        call->in.inode = in->handle->file->inode.number;
        (void)call_holds(call, call->in.inode);
    }
}

/* The first step runs at once, so most writes need no copy of their data. */
struct client_op *mount_call(struct client_op *mount, const struct shoal_fs_call *call) {
    static const struct client_op_type type = {.step = call_run, .stop = call_stop, .release = call_release};
    struct mount *m = (struct mount *)mount;
    struct mount_call *c = client_op_new(mount->client, NULL, &type, sizeof(*c));
    if (!c) {
        return NULL;
    }

    c->mount = m;
    LIST_INSERT_HEAD(&m->calls, c, link);
    buf_init(&c->data, SIZE_MAX);
    buf_init(&c->out, SIZE_MAX);

    int rc = check_call(m, call);
    if (mount->status != CLIENT_PENDING) {
        client_op_fail_as(&c->op, mount);
    } else if (rc != 0) {
        call_finish(c, rc);
    } else {
        leases_want(m);
        call_take(c, call);
        moved_names_begin(c);
        if (call->kind == SHOAL_FS_OPEN || call->kind == SHOAL_FS_OPENDIR) {
            grants_open(m, call->inode);
        }
        if (needs(call, NEEDS_RECALL) || (call->flags & SHOAL_FS_WRITES)) {
            call_recall_grants(c);
        }
        call_run(&c->op);
    }
    if (c->op.status == CLIENT_PENDING && call->data_size > 0) {
        buf_append(&c->data, call->data, call->data_size);
        c->in.data = c->data.bytes;
        if (c->data.error) {
            call_finish(c, ENOMEM);
        }
    }
    return &c->op;
}

const struct shoal_fs_result *mount_result(const struct client_op *call) {
    return &((const struct mount_call *)call)->result;
}

void mount_interrupt(struct client_op *call) {
    ((struct mount_call *)call)->is_interrupted = true;
    client_op_schedule(call);
}
