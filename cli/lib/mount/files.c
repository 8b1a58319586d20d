/* Open files, and the calls on attributes. An open has a lease or asks the group, so it sees every write that was
 * closed before it began. */
#include <stdlib.h>

#include "crypto/check.h"
#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"
#include "crypto/errors.h"

#define NAMED_MARGIN_MS 1000 /* the caller counts a name's time from when it gets the result */
#define REPEAT_MS 5000       /* from an open's ESTALE to the lookup of its repetition */
#define ACCESS_PARTS (FS_SET_MODE | FS_SET_UID | FS_SET_GID)

/* ---- files ---- */

static void file_step(struct client_op *op) {
    loads_step((struct mount_file *)op);
    flush_step((struct mount_file *)op);
}

void handle_free(struct shoal_fs_handle *handle) {
    LIST_REMOVE(handle, link);
    buf_release(&handle->page);
    buf_release(&handle->cursor);
    buf_release(&handle->passed);
    buf_release(&handle->passed_names);
    free(handle);
}

/* Frees the file's contents. This cannot be a release function: the blocks free their own requests, and client_op_free
 * would have freed those by then. */
static void file_stop(struct client_op *op) {
    struct mount_file *file = (struct mount_file *)op;
    struct mount_slot *slot = slot_find(file->mount, file->inode.number);
    if (slot) {
        slot->paged = file->paged;
        slot->page_losses = file->mount->page_losses;
    }
    if (file->commit) {
        leases_abandon(file->mount, file->commit_holder);
    }
    if (file->wide && (file->wide->mode != FS_UNLOCKED || file->wide->request)) {
        mount_lease_ended(file->mount, file->wide->lease); /* Its call was abandoned, and nothing would narrow it. */
    }
    batch_clear(file, file->dirty);
    batch_clear(file, file->flushing);
    blocks_drop(file);
    for (struct shoal_fs_handle *handle = LIST_FIRST(&file->handles), *next; handle; handle = next) {
        next = LIST_NEXT(handle, link);
        handle_free(handle);
    }

    for (struct lock_owner *owner = LIST_FIRST(&file->owners), *next; owner; owner = next) {
        next = LIST_NEXT(owner, link);
        free(owner);
    }
    LIST_REMOVE(file, link);
    LIST_REMOVE(file, bucket_link);
    file->mount->now.files--;
}

/* The caller has no pages of a file that was never open, and is spared their invalidation. */
static uint64_t take_paged(struct mount *mount, const struct fs_inode *inode) {
    struct mount_slot *slot = &mount->slots[inode->number % MOUNT_SLOTS];
    if (!slot->was_open) {
        slot->was_open = true;
        return inode->content;
    }
    return slot->inode.number == inode->number ? slot->paged : 0;
}

struct mount_file *file_get(struct mount *mount, const struct fs_inode *inode) {
    static const struct client_op_type type = {.step = file_step, .stop = file_stop};
    struct mount_file *file = file_find(mount, inode->number);
    if (file) {
        file->refs++;
        return file;
    }

    file = client_op_new(mount->op.client, &mount->op, &type, sizeof(*file));
    if (!file) {
        return NULL;
    }

    file->mount = mount;
    file->refs = 1;
    file->inode = *inode;
    file->paged = take_paged(mount, inode);
    file->dirty = &file->batches[0];
    file->flushing = &file->batches[1];
    TAILQ_INIT(&file->dirty->blocks);
    TAILQ_INIT(&file->flushing->blocks);
    LIST_INSERT_HEAD(&mount->files, file, link);
    LIST_INSERT_HEAD(&mount->buckets[inode->number % MOUNT_FILE_BUCKETS], file, bucket_link);
    mount->now.files++;
    if (mount->now.files == 1) {
        client_op_schedule(&mount->op);
    }
    return file;
}

void file_put(struct mount_file *file) {
    CHECK(file->refs > 0);
    file->refs--;
    if (file->refs == 0) {
        client_op_free(&file->op);
    }
}

bool call_holds(struct mount_call *call, uint64_t number) {
    if (call->file) {
        return true;
    }
    call->file = file_find(call->mount, number);
    if (!call->file) {
        return false;
    }
    call->file->refs++;
    return true;
}

/* ---- attributes ---- */

/* A root without a change has no row. A client that sets only an ACL leaves the mark. */
static bool is_unset_root(const struct mount *mount, const struct fs_inode *root) {
    const bool is_marked = root->device == FS_UNSET_ROOT && !(root->xattr_bytes & FS_ACCESS_ACL);
    return mount->flat || root->change == 0 || is_marked;
}

static void show_root(struct mount *mount, struct fs_inode *root) {
    const struct shoal_fs_options *options = &mount->options;
    const bool is_unset = is_unset_root(mount, root);
    mount->shows_own_root = is_unset && options->root_mode != 0;
    root->device = is_unset && !mount->shows_own_root ? FS_UNSET_ROOT : 0;
    if (mount->shows_own_root) {
        root->mode = FS_DIRECTORY | (options->root_mode & FS_PERMISSIONS);
        root->uid = options->root_uid;
        root->gid = options->root_gid;
    }
}

void mount_describe(struct mount *mount, const struct fs_inode *inode, bool is_named, struct shoal_fs_stat *out) {
    const struct mount_file *file = file_find(mount, inode->number);
    struct fs_inode current;
    if (file) {
        current = file_inode(file);
        current.stored = file_stored(file);
    } else {
        current = *inode;
    }
    if (current.number == FS_ROOT) {
        show_root(mount, &current);
    }

    const uint64_t now = mount_now_ms(mount);
    struct mount_slot *slot = slot_find(mount, current.number);
    *out = (struct shoal_fs_stat){.inode = current.number,
                                  .mode = current.mode,
                                  .links = current.links,
                                  .uid = current.uid,
                                  .gid = current.gid,
                                  .device = current.device,
                                  .size = current.size,
                                  .stored = current.stored,
                                  .accessed_ns = current.accessed_ns,
                                  .modified_ns = current.modified_ns,
                                  .changed_ns = current.changed_ns,
                                  .change = current.change,
                                  .content = current.content,
                                  .xattr_bytes = current.xattr_bytes & ~FS_ACL_FLAGS};
    if (!slot || slot->valid_until_ms <= now) {
        return;
    }

    out->valid_ms = (uint32_t)MIN(slot->valid_until_ms - now, MOUNT_VALID_MS);
    if (is_named && ((current.mode & FS_TYPE) != FS_FILE || now >= mount->unnamed_until_ms)) {
        out->name_valid_ms = out->valid_ms;
        slot->named_until_ms = now + out->valid_ms + NAMED_MARGIN_MS;
    }
}

/* The caller drops its pages for this report. A second drop for the same change could overtake the kernel's next
 * request for the attributes, and the kernel would then keep the old size. */
static void report_change(struct mount_call *call, struct mount_file *file) {
    if (!file) {
        return;
    }
    call->result.is_changed = file->paged != file->inode.content;
    file->paged = file->inode.content;
    file->shown_size = call->result.stat.size;
    if (call->result.is_changed) {
        file->pages.content = file->inode.content;
    }
}

void call_describe(struct mount_call *call, const struct fs_inode *inode) {
    mount_describe(call->mount, inode, false, &call->result.stat);
    report_change(call, file_find(call->mount, inode->number));
}

/* The kernel drops the pages of a shorter file by itself, and would ignore its size after an invalidation. It also
 * ignores a result that drops the ACLs, and takes the size from the next one. */
void call_report_growth(struct mount_call *call) {
    struct mount_file *file = file_find(call->mount, call->result.stat.inode);
    if (!file || call->result.stat.size >= file->shown_size) {
        report_change(call, file);
    } else if (!call->result.is_acl_changed) {
        file->shown_size = call->result.stat.size;
    }
}

static void finish_getattr(struct mount_call *call, const struct fs_inode *inode) {
    mount_describe(call->mount, inode, false, &call->result.stat);
    call_report_growth(call);
    grant_attributes(call);
    call_finish(call, 0);
}

void getattr_step(struct mount_call *call) {
    const struct fs_request request = call_request(call, FS_GETATTR);
    const struct fs_inode *cached = call_cached_inode(call);
    if (cached) {
        finish_getattr(call, cached);
    } else if (call_get(call, &request)) {
        const struct fs_inode inode = call_learn(call, &call->response->inode);
        finish_getattr(call, &inode);
    }
}

static struct fs_set set_of(const struct mount_call *call) {
    const struct shoal_fs_stat *to = &call->in.to;
    if (call->in.kind == SHOAL_FS_ALLOCATE) {
        const uint64_t end = call->in.offset + MIN(call->in.length, UINT64_MAX - call->in.offset);
        return (struct fs_set){.parts = FS_SET_SIZE | FS_SET_AT_LEAST, .size = end};
    }
    return (struct fs_set){.parts = (uint8_t)(call->in.parts & (FS_SET_PARTS & ~FS_SET_AT_LEAST)),
                           .mode = to->mode,
                           .uid = to->uid,
                           .gid = to->gid,
                           .size = to->size,
                           .accessed_ns = to->accessed_ns,
                           .modified_ns = to->modified_ns};
}

/* The change joins the buffered writes, whose time would otherwise replace the one that is set here. */
static void set_with_writes(struct mount_file *file, const struct fs_set *set, int64_t now_ns) {
    struct fs_inode inode = file_inode(file);
    fs_set_apply(set, &inode);
    file->dirty->set = (struct fs_set){.parts = file->dirty->set.parts | set->parts,
                                       .mode = inode.mode,
                                       .uid = inode.uid,
                                       .gid = inode.gid,
                                       .accessed_ns = inode.accessed_ns,
                                       .modified_ns = inode.modified_ns};
    file->dirty->now_ns = now_ns;
}

/* Other clients must not read any content under an old mode or owner, so only an empty file saves this request. A
 * failed commit drops the change, so it must not take a permission away. */
static bool may_set_with_writes(const struct mount_file *file, const struct fs_set *set) {
    if ((set->parts & FS_SET_MODE) && (file->inode.mode & ~set->mode & FS_PERMISSIONS)) {
        return false;
    }
    const bool is_current = !file->mount->options.caches || slot_current(file->mount, file->inode.number);
    return file->dirty->count > 0 && file->flushing->count == 0 && file->inode.size == 0 && is_current;
}

bool call_set(struct mount_call *call, const struct fs_set *set) {
    struct fs_request request = call_request(call, FS_SETATTR);
    struct mount_file *file = call_holds(call, request.inode) ? call->file : NULL;
    const bool has_size = set->parts & FS_SET_SIZE;
    request.set = *set;
    if (file && has_size) {
        request.lease = file->lease;
    }
    if (file && !call->request && !call_sync(call, file)) {
        return false;
    }

    while (call_get(call, &request)) {
        const bool is_own = has_size && !(request.set.parts & FS_SET_AT_LEAST); /* which may have changed nothing */
        const struct fs_inode inode = mount_learn(call->mount, &call->response->inode, is_own);
        if (file && has_size) {
            blocks_drop(file);
        }
        if (!call->response->more) {
            call_describe(call, &inode);
            return true;
        }
    }
    return false;
}

/* Adds the parts that the root only shows, which would otherwise fall back to those of the group. */
static struct fs_set with_shown_root(const struct mount_call *call, struct fs_set set) {
    const struct shoal_fs_options *options = &call->mount->options;
    if (call->in.inode != FS_ROOT || !call->mount->shows_own_root) {
        return set;
    }
    set.mode = set.parts & FS_SET_MODE ? set.mode : options->root_mode;
    set.uid = set.parts & FS_SET_UID ? set.uid : options->root_uid;
    set.gid = set.parts & FS_SET_GID ? set.gid : options->root_gid;
    set.parts |= ACCESS_PARTS;
    return set;
}

bool call_keep_root(struct mount_call *call) {
    const struct fs_set set = with_shown_root(call, (struct fs_set){0});
    return (set.parts == 0 && !call->is_requesting) || call_set(call, &set);
}

void setattr_step(struct mount_call *call) {
    const struct fs_set set = call->in.parts & ACCESS_PARTS ? with_shown_root(call, set_of(call)) : set_of(call);
    const bool is_open = call_holds(call, call->in.inode);
    if (is_open && !(set.parts & FS_SET_SIZE) && !call->request && may_set_with_writes(call->file, &set)) {
        set_with_writes(call->file, &set, call->in.now_ns);
        call_describe(call, &call->file->inode);
        call_finish(call, 0);
    } else if (call_set(call, &set)) {
        call_finish(call, 0);
    }
}

/* ---- opening ---- */

int call_open(struct mount_call *call, const struct fs_inode *inode) {
    struct mount *mount = call->mount;
    if (mount->now.files >= FS_KEEP_MAX && !file_find(mount, inode->number)) {
        return ENFILE;
    }
    struct shoal_fs_handle *handle = calloc(1, sizeof(*handle));
    if (!handle) {
        return ENOMEM;
    }
    struct mount_file *file = file_get(mount, inode);
    if (!file) {
        free(handle);
        return ENOMEM;
    }

    handle->file = file;
    handle->writes = call->in.kind == SHOAL_FS_CREATE || (call->in.flags & SHOAL_FS_WRITES);
    LIST_INSERT_HEAD(&file->handles, handle, link);
    const struct mount_slot *slot = slot_find(mount, inode->number);
    file->is_shared_memory |= slot && slot->is_shared_memory;
    handle->reads = !(call->in.flags & SHOAL_FS_WRITE_ONLY);
    file->pages.are_read |= handle->reads;
    open_pages_add(file);

    /* The file may have been removed after this response was sent, and before the last list was made. */
    mount->keep.has_orphans |= inode->links == 0 || call->sent_ms <= mount->keep.listed_ms;
    call->result.handle = handle;
    return 0;
}

void file_keep_content(struct mount_file *file, struct space_bytes patches) {
    if (patches.size == 0 || !fs_patches_valid(patches) || block_find(file, 0, FS_BLOCK)) {
        return;
    }
    struct cached_block *block = block_new(file, 0, patches.size);
    if (!block) {
        return;
    }

    buf_append(&block->copy, patches.bytes, patches.size);
    block->patches = fs_bytes_of(&block->copy);
    block->is_loaded = true;
    if (block->copy.error) {
        block_free(block);
    }
}

/* Returns a value of errno. */
static int open_responded(struct mount_call *call) {
    const struct fs_inode inode = call_learn(call, &call->response->inode);
    struct mount_slot *slot = slot_find(call->mount, inode.number);
    if ((inode.mode & FS_TYPE) != FS_FILE) {
        return EINVAL;
    }
    /* In a flat bucket, a cached name may lead to a replaced version. The kernel repeats an open only once, so the name
     * that it then finds must not be cached. */
    if (inode.links == 0 && slot && slot->named_until_ms > call->sent_ms) {
        call->mount->unnamed_until_ms = mount_now_ms(call->mount) + REPEAT_MS;
        return ESTALE;
    }
    if (call->response->number != 0 && !(call->in.flags & SHOAL_FS_RAW)) {
        return EACCES;
    }
    if (slot && call->response->number == 0) {
        slot->opened = call->response->inode.change;
    }

    TRY(call_open(call, &inode));
    if (!call->response->more && call->response->inode.content == call->result.handle->file->inode.content) {
        file_keep_content(call->result.handle->file, call->response->data);
    }
    call_describe(call, &inode);
    return 0;
}

/* Whether a request would add nothing: neither the file's encryption, nor content that the caller lacks. */
static bool opens_from_cache(const struct mount *mount, const struct fs_inode *inode) {
    const struct mount_slot *slot = slot_find(mount, inode->number);
    if (mount->flat || (inode->mode & FS_TYPE) != FS_FILE) {
        return false;
    }
    if (slot->opened != 0 && slot->opened == inode->change) {
        return true;
    }
    const bool is_small = inode->size > 0 && inode->size <= FS_PATCH_BYTES;
    return inode->xattr_bytes == 0 && (!is_small || slot->paged == inode->content);
}

/* Returns a value of errno. */
static int open_cached(struct mount_call *call, const struct fs_inode *inode, struct space_bytes patches) {
    call->sent_ms = mount_now_ms(call->mount);
    slot_find(call->mount, inode->number)->opened = inode->change;
    TRY(call_open(call, inode));
    file_keep_content(call->result.handle->file, patches);
    call_describe(call, inode);
    return 0;
}

void open_step(struct mount_call *call) {
    enum { READING_AHEAD, OPENING };
    if (call->stage == READING_AHEAD && !call_read_ahead(call)) {
        return;
    }
    call->stage = OPENING;
    const struct fs_inode *cached = call_cached_inode(call);
    struct space_bytes patches = {0};
    if (cached && (small_file_find(call->mount, cached, &patches) || opens_from_cache(call->mount, cached))) {
        const int error = open_cached(call, cached, patches);
        call_finish(call, error);
        return;
    }
    struct fs_request request = call_request(call, FS_GETATTR);
    request.flags = FS_WITH_DATA;
    if (call_get(call, &request)) {
        const int error = open_responded(call);
        call_finish(call, error);
    }
}

/* ---- syncing ---- */

void fsync_step(struct mount_call *call) {
    struct shoal_fs_handle *handle = call->in.handle;
    if (call_sync(call, call->file)) {
        int error = handle->error != 0 ? handle->error : call->dropped_error;
        if (error == 0 && handle->has_lost_locks) {
            error = EIO;
        }
        call->result.status = handle->status;
        /* Only an fsync or a durable write clears the error. A close may be that of a copy of the descriptor, as in a
         * child process, and the writer would then never see the error. */
        if (call->in.kind == SHOAL_FS_FSYNC || (call->in.flags & SHOAL_FS_DURABLE)) {
            handle->error = handle->status = 0;
        }
        call_finish(call, error);
    }
}

int file_error(const struct mount_file *file) {
    const struct shoal_fs_handle *handle;
    LIST_FOREACH(handle, &file->handles, link) {
        if (handle->error != 0) {
            return handle->error;
        }
    }
    return 0;
}

void sync_step(struct mount_call *call) {
    struct mount_file *file;
    bool is_done = true;
    int error = 0;
    LIST_FOREACH(file, &call->mount->files, link) {
        call->batch = 0;
        if (!call_sync(call, file)) {
            is_done = false;
        }
        if (!error) {
            error = file_error(file);
        }
    }

    call->waits = !is_done;
    if (is_done) {
        call_finish(call, error);
    }
}
