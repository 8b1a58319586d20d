/* Open files, and the calls on attributes. An open always asks the group, so it sees every write that was closed before
 * it began. */
#include <stdlib.h>

#include "crypto/check.h"
#include "cli/lib/mount/internal.h"

#define NAMED_MARGIN_MS 1000 /* the caller counts a name's time from when it gets the result */
#define RETRY_MS 5000        /* from an open's ESTALE to its repetition */

/* ---- files ---- */

static void file_step(struct client_op *op) {
    loads_step((struct mount_file *)op);
    flush_step((struct mount_file *)op);
}

void handle_free(struct shoal_fs_handle *h) {
    LIST_REMOVE(h, link);
    buf_release(&h->page);
    buf_release(&h->cursor);
    free(h);
}

/* It runs while the file's requests still exist, unlike a release function. */
static void file_stop(struct client_op *op) {
    struct mount_file *f = (struct mount_file *)op;
    struct mount_slot *s = slot_find(f->mount, f->inode.number);
    if (s) {
        s->paged = f->paged;
    }
    batch_clear(f, f->dirty);
    batch_clear(f, f->flushing);
    blocks_drop(f);
    for (struct shoal_fs_handle *h = LIST_FIRST(&f->handles), *next; h; h = next) {
        next = LIST_NEXT(h, link);
        handle_free(h);
    }
    for (struct lock_owner *o = LIST_FIRST(&f->owners), *next; o; o = next) {
        next = LIST_NEXT(o, link);
        free(o);
    }
    LIST_REMOVE(f, link);
    LIST_REMOVE(f, bucket_link);
    f->mount->now.files--;
}

struct mount_file *file_get(struct mount *m, const struct fs_inode *inode) {
    static const struct client_op_type type = {.step = file_step, .stop = file_stop};
    const struct mount_slot *s = slot_find(m, inode->number);
    struct mount_file *f = file_find(m, inode->number);
    if (!f && (f = client_op_new(m->op.client, &m->op, &type, sizeof(*f))) != NULL) {
        f->mount = m;
        f->inode = *inode;
        f->paged = s ? s->paged : 0;
        f->dirty = &f->batches[0];
        f->flushing = &f->batches[1];
        TAILQ_INIT(&f->dirty->blocks);
        TAILQ_INIT(&f->flushing->blocks);
        LIST_INSERT_HEAD(&m->files, f, link);
        LIST_INSERT_HEAD(&m->buckets[inode->number % MOUNT_FILE_BUCKETS], f, bucket_link);
        if (m->now.files++ == 0) {
            client_op_schedule(&m->op);
        }
    }
    if (f) {
        f->refs++;
    }
    return f;
}

void file_put(struct mount_file *f) {
    CHECK(f->refs > 0);
    if (--f->refs == 0) {
        client_op_free(&f->op);
    }
}

bool call_holds(struct mount_call *c, uint64_t number) {
    if (!c->file && (c->file = file_find(c->mount, number)) != NULL) {
        c->file->refs++;
    }
    return c->file != NULL;
}

/* ---- attributes ---- */

void mount_describe(struct mount *m, const struct fs_inode *inode, bool is_named, struct shoal_fs_stat *out) {
    const struct mount_file *f = file_find(m, inode->number);
    const struct fs_inode i = f ? file_inode(f) : *inode;
    const uint64_t now = mount_now_ms(m);
    struct mount_slot *s = slot_find(m, i.number);
    *out = (struct shoal_fs_stat){.inode = i.number,
                                  .mode = i.mode,
                                  .links = i.links,
                                  .uid = i.uid,
                                  .gid = i.gid,
                                  .device = i.device,
                                  .size = i.size,
                                  .stored = i.stored,
                                  .accessed_ns = i.accessed_ns,
                                  .modified_ns = i.modified_ns,
                                  .changed_ns = i.changed_ns,
                                  .change = i.change,
                                  .content = i.content,
                                  .xattr_bytes = i.xattr_bytes,
                                  .valid_ms = s && s->valid_until_ms > now ? (uint32_t)(s->valid_until_ms - now) : 0};
    if (is_named && out->valid_ms > 0 && (s->named_until_ms <= now || s->named_moves == i.moves)) {
        out->name_valid_ms = out->valid_ms;
        s->named_moves = i.moves;
        s->named_until_ms = s->valid_until_ms + NAMED_MARGIN_MS;
    }
}

void call_describe(struct mount_call *c, const struct fs_inode *inode, bool is_named) {
    struct mount_file *f = file_find(c->mount, inode->number);
    mount_describe(c->mount, inode, is_named, &c->result.stat);
    if (f) {
        c->result.is_changed = f->paged != f->inode.content;
        f->paged = f->inode.content;
    }
}

void getattr_step(struct mount_call *c) {
    const struct fs_request q = call_request(c, FS_GETATTR);
    const struct mount_slot *s = c->is_asking ? NULL : slot_find(c->mount, q.inode);
    if (s && s->valid_until_ms > mount_now_ms(c->mount)) {
        call_describe(c, &s->inode, false);
        call_finish(c, 0);
    } else if (call_get(c, &q)) {
        const struct fs_inode inode = mount_learn(c->mount, &c->response->inode, c->asked_ms, 0);
        call_describe(c, &inode, false);
        call_finish(c, 0);
    }
}

static struct fs_set set_of(const struct mount_call *c) {
    const struct shoal_fs_stat *to = &c->in.to;
    if (c->in.kind == SHOAL_FS_ALLOCATE) {
        const uint64_t end = c->in.length < UINT64_MAX - c->in.offset ? c->in.offset + c->in.length : UINT64_MAX;
        return (struct fs_set){.parts = FS_SET_SIZE | FS_SET_AT_LEAST, .size = end};
    }
    return (struct fs_set){.parts = (uint8_t)(c->in.parts & (FS_SET_PARTS & ~FS_SET_AT_LEAST)),
                           .mode = to->mode,
                           .uid = to->uid,
                           .gid = to->gid,
                           .size = to->size,
                           .accessed_ns = to->accessed_ns,
                           .modified_ns = to->modified_ns};
}

/* The change joins the buffered writes, whose time would otherwise replace the one that is set here. */
static void set_with_writes(struct mount_file *f, const struct fs_set *set, int64_t now_ns) {
    struct fs_inode inode = file_inode(f);
    fs_set_apply(set, &inode);
    f->dirty->set = (struct fs_set){.parts = f->dirty->set.parts | set->parts,
                                    .mode = inode.mode,
                                    .uid = inode.uid,
                                    .gid = inode.gid,
                                    .accessed_ns = inode.accessed_ns,
                                    .modified_ns = inode.modified_ns};
    f->dirty->now_ns = now_ns;
}

void setattr_step(struct mount_call *c) {
    struct fs_request q = call_request(c, FS_SETATTR);
    struct mount_file *f = call_holds(c, q.inode) ? c->file : NULL;
    q.set = set_of(c);
    const bool has_size = q.set.parts & FS_SET_SIZE;
    if (f && !has_size && !c->request && f->dirty->count > 0) {
        set_with_writes(f, &q.set, q.now_ns);
        call_describe(c, &f->inode, false);
        call_finish(c, 0);
        return;
    }
    q.lease = f && has_size ? f->lease : 0;
    while ((!f || c->request || call_sync(c, f)) && call_get(c, &q)) {
        const bool is_own = has_size && !(q.set.parts & FS_SET_AT_LEAST); /* which may have changed nothing */
        const struct fs_inode inode = mount_learn(c->mount, &c->response->inode, c->asked_ms, is_own);
        if (f && has_size) {
            blocks_drop(f);
        }
        if (!c->response->more) {
            call_describe(c, &inode, false);
            call_finish(c, 0);
            return;
        }
    }
}

/* ---- opening ---- */

void mount_end_retry(struct mount *m, uint32_t thread) {
    if (m->retries[thread % MOUNT_RETRIES].thread == thread) {
        m->retries[thread % MOUNT_RETRIES].until_ms = 0;
    }
}

/* Whether the caller may have reached the inode by a name that it has lost. The kernel repeats an open only once, but
 * looks up all names for that, so the repetition always passes. */
static bool is_stale(struct mount_call *c, const struct fs_inode *inode) {
    struct mount *m = c->mount;
    const uint32_t at = c->in.thread % MOUNT_RETRIES;
    const bool repeats = m->retries[at].thread == c->in.thread && m->retries[at].until_ms > c->asked_ms;
    mount_end_retry(m, c->in.thread);
    if (repeats || c->done >= inode->moves) {
        return false;
    }
    m->retries[at].thread = c->in.thread;
    m->retries[at].until_ms = mount_now_ms(m) + RETRY_MS;
    return true;
}

int call_open(struct mount_call *c, const struct fs_inode *inode) {
    struct mount *m = c->mount;
    if (m->now.files >= FS_KEEP_MAX && !file_find(m, inode->number)) {
        return ENFILE;
    }
    struct shoal_fs_handle *h = calloc(1, sizeof(*h));
    struct mount_file *f = h ? file_get(m, inode) : NULL;
    if (!f) {
        free(h);
        return ENOMEM;
    }
    h->file = f;
    h->writes = c->in.kind == SHOAL_FS_CREATE || (c->in.flags & SHOAL_FS_WRITES);
    LIST_INSERT_HEAD(&f->handles, h, link);
    /* The file may have been removed after this response was sent, and before the last list was made. */
    m->keep.has_orphans |= inode->links == 0 || c->asked_ms <= m->keep.listed_ms;
    c->result.handle = h;
    return 0;
}

static void keep_content(struct mount_file *f, const struct fs_response *r) {
    const bool is_current = !r->more && r->inode.content == f->inode.content && fs_patches_valid(r->data);
    struct cached_block *b = is_current && r->data.size > 0 && !block_find(f, 0) ? block_new(f, 0, r->data.size) : NULL;
    if (b) {
        buf_append(&b->copy, r->data.bytes, r->data.size);
        b->patches = fs_bytes_of(&b->copy);
        b->is_loaded = true;
        block_free(b->copy.error ? b : NULL);
    }
}

void open_step(struct mount_call *c) {
    struct fs_request q = call_request(c, FS_GETATTR);
    q.flags = FS_WITH_DATA;
    if (!c->is_asking) { /* While it waits, the caller may learn another name of the inode. */
        const struct mount_slot *s = slot_find(c->mount, q.inode);
        c->done = s && s->named_until_ms > mount_now_ms(c->mount) ? s->named_moves : UINT64_MAX;
    }
    if (!call_get(c, &q)) {
        return;
    }
    const struct fs_inode inode = mount_learn(c->mount, &c->response->inode, c->asked_ms, 0);
    const bool is_refused = c->response->number != 0 && !(c->in.flags & SHOAL_FS_RAW);
    int rc = (inode.mode & FS_TYPE) != FS_FILE  ? EINVAL
             : is_stale(c, &c->response->inode) ? ESTALE
             : is_refused                       ? EACCES
                                                : call_open(c, &inode);
    if (rc == 0) {
        keep_content(c->result.handle->file, c->response);
        call_describe(c, &inode, false);
    }
    call_finish(c, rc);
}

/* ---- syncing ---- */

/* A close keeps the error, because it may be that of a copy of the descriptor, as in a child process. */
void fsync_step(struct mount_call *c) {
    struct shoal_fs_handle *h = c->in.handle;
    if (call_sync(c, c->file)) {
        const int error = h->error ? h->error : h->has_lost_locks ? EIO : 0;
        c->result.status = h->status;
        if (c->in.kind == SHOAL_FS_FSYNC) {
            h->error = h->status = 0;
        }
        call_finish(c, error);
    }
}

int file_error(const struct mount_file *f) {
    const struct shoal_fs_handle *h = LIST_FIRST(&f->handles);
    while (h && h->error == 0) {
        h = LIST_NEXT(h, link);
    }
    return h ? h->error : 0;
}

void sync_step(struct mount_call *c) {
    struct mount_file *f;
    bool is_done = true;
    int error = 0;
    LIST_FOREACH(f, &c->mount->files, link) {
        c->batch = 0;
        is_done = call_sync(c, f) && is_done;
        error = error ? error : file_error(f);
    }
    c->waits = !is_done;
    if (is_done) {
        call_finish(c, error);
    }
}
