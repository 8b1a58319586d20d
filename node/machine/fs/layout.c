/* Marks the partitions of a bucket with the layout `fs`, when it is created, and resets its tree when it is deleted. */
#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"
#include "node/machine/fs/layout_internal.h"

static int is_marked(struct txn *t, const struct row_key *partition, bool *ret_has) {
    int rc = txn_get(t, TABLE_FS_IN_HARD, row_key_slice(partition), NULL);
    *ret_has = rc == 0;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int fs_holds_reference(struct txn *t, const struct name *n, const struct version *id, bool *ret_holds) {
    struct row_key key;
    row_key_bucket(n->bucket, n->bucket_size, name_partition(n), &key);
    key.bytes[key.size++] = FS_TAG_HOLD;
    fs_key_add(&key, id->bytes, sizeof(id->bytes));
    int rc = txn_get(t, TABLE_FS_IN_HARD, row_key_slice(&key), NULL);
    *ret_holds = rc == 0;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Returns false if another partition holds the tree. */
static bool tree_name(const struct command *c, struct name *out) {
    const struct name *bucket = &c->u.bucket.bucket;
    return fs_name_of(bucket->bucket, bucket->bucket_size, out) == 0 && name_partition(out) == c->u.bucket.partition;
}

/* The partition's counts do not decide this alone, because they are lost with a corrupt row. */
static int check_deletion(struct txn *t, const struct name *name, int *ret_status) {
    struct fs_tree x;
    struct row_key at;
    int rc = fs_tree_init(&x, t, name, &(const struct fs_request){0});
    fs_key_of(&x, FS_TAG_ENTRY, FS_ROOT, &at);
    rc = rc ? rc : fs_plain_seek(&x, at.size, &at, NULL);
    *ret_status = rc == 0 || x.head.newest_snapshot != 0 ? ERR_IN_USE : 0;
    fs_tree_release(&x);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int fs_layout_check(struct apply_context *a, const struct command *c, const struct bucket_partition *s,
                    struct command_result *r) {
    struct name name;
    bool has = false;
    TRY(is_marked(a->t, &s->key, &has));
    if (!has || c->u.bucket.change.action != BUCKET_DELETE || !tree_name(c, &name)) {
        return 0;
    }
    return check_deletion(a->t, &name, &r->status);
}

/* The head stays, so that a later bucket of this name reuses no inode number. FS_REAP deletes the orphans. */
static int reset_tree(struct apply_context *a, const struct name *name, struct bucket_partition *s) {
    struct fs_tree x;
    struct row_key key;
    size_t deleted = 0;
    int rc = fs_tree_init(&x, a->t, name, &(const struct fs_request){0});
    x.a = a;
    x.head.first_inode = x.head.next_inode;
    x.head.history_ms = 0;
    s->value.count = (struct bucket_count){0};
    fs_key(&x, FS_TAG_HEAD, &key);
    rc = rc ? rc : fs_plain_put(&x, &key, &fs_head_schema, &x.head);
    fs_key_of(&x, FS_TAG_INODE, FS_ROOT, &key);
    rc = rc ? rc : apply_del_row(a, TABLE_FS_IN_HARD, &key);
    fs_key_of(&x, FS_TAG_LOCKS, FS_ROOT, &key);
    rc = rc ? rc : apply_del_row(a, TABLE_FS_IN_HARD, &key);
    fs_key_of(&x, FS_TAG_XATTR, FS_ROOT, &key);
    rc = rc ? rc : txn_del_range(a->t, TABLE_FS_IN_HARD, row_key_slice(&key), row_key_slice(&key), SIZE_MAX, &deleted);
    fs_tree_release(&x);
    return rc;
}

int fs_layout_apply(struct apply_context *a, const struct command *c, struct bucket_partition *s) {
    const struct bucket_change *change = &c->u.bucket.change;
    struct name name;
    bool has = false;
    if (change->kind.layout == LAYOUT_FS) {
        cbor_put_uint(&a->row, change->kind.layout);
        return apply_put_row(a, TABLE_FS_IN_HARD, &s->key);
    }
    int rc = change->action == BUCKET_DELETE ? is_marked(a->t, &s->key, &has) : 0;
    rc = rc == 0 && has && tree_name(c, &name) ? reset_tree(a, &name, s) : rc;
    return rc == 0 && has ? apply_del_row(a, TABLE_FS_IN_HARD, &s->key) : rc;
}
