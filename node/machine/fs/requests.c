/* COMMAND_FS and QUERY_FS: the table of their operations, and the checks that all of them share. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/fs/fs_internal.h"
#include "node/machine/fs/layout_internal.h"
#include "node/wire/fs_path.h"

static int bucket_get(struct fs_tree *x) {
    struct bucket_value *v = &x->partition.value;
    struct slice value;
    int rc = txn_get(x->t, TABLE_BUCKETS, row_key_slice(&x->base), &value);
    v->settings = BUCKET_SETTINGS_DEFAULT;
    return rc == 0 && bucket_value_decode(value, v) != 0 ? ERR_CORRUPT : rc == ERR_NOT_FOUND ? 0 : rc;
}

static int fs_usage(struct fs_tree *x) {
    const struct bucket_value *v = &x->partition.value;
    int rc = bucket_get(x);
    const struct fs_usage usage = {.inodes = v->count.names,
                                   .bytes = v->count.bytes,
                                   .inodes_max = v->settings.names_max,
                                   .bytes_max = v->settings.bytes_max,
                                   .orphanings = x->head.orphanings};
    x->response.number = x->head.history_ms;
    schema_encode(&fs_usage_schema, &usage, &x->data);
    return rc;
}

static const struct {
    fs_handler *run;
    bool adds_bytes, keeps_bytes;
    bool minds_history; /* it changes no file, or calls history.c itself */
} operations[FS_CHANGES_END] = {
    [FS_LOOKUP] = {.run = fs_lookup},
    [FS_GETATTR] = {.run = fs_getattr},
    [FS_READDIR] = {.run = fs_readdir},
    [FS_BLOCK_ROW] = {.run = fs_block_row},
    [FS_SEEK] = {.run = fs_seek},
    [FS_GETXATTR] = {.run = fs_getxattr},
    [FS_LISTXATTR] = {.run = fs_listxattr},
    [FS_TEST_LOCK] = {.run = fs_test_lock},
    [FS_USAGE] = {.run = fs_usage},
    [FS_SNAPSHOTS] = {.run = fs_snapshots},
    [FS_PATH_READ] = {.run = fs_path_read},
    [FS_CREATE] = {.run = fs_create, .adds_bytes = true},
    [FS_LINK] = {.run = fs_link, .adds_bytes = true},
    [FS_REMOVE] = {.run = fs_remove, .keeps_bytes = true},
    [FS_RENAME] = {.run = fs_rename, .keeps_bytes = true},
    [FS_SETATTR] = {.run = fs_setattr, .keeps_bytes = true},
    [FS_WRITE] = {.run = fs_write, .adds_bytes = true},
    [FS_PUNCH] = {.run = fs_punch, .keeps_bytes = true},
    [FS_CLONE] = {.run = fs_clone, .adds_bytes = true},
    [FS_SETXATTR] = {.run = fs_setxattr, .adds_bytes = true},
    [FS_REMOVEXATTR] = {.run = fs_removexattr, .keeps_bytes = true},
    [FS_SESSION] = {.run = fs_session, .minds_history = true},
    [FS_LOCK] = {.run = fs_lock, .minds_history = true},
    [FS_KEEP] = {.run = fs_keep, .minds_history = true},
    [FS_SNAPSHOT] = {.run = fs_snapshot, .keeps_bytes = true, .minds_history = true},
    [FS_SNAPSHOT_REMOVE] = {.run = fs_snapshot_remove, .minds_history = true},
    [FS_REAP] = {.run = fs_reap, .minds_history = true},
    [FS_PATH_CHANGE] = {.run = fs_path_change, .minds_history = true},
};

/* Returns the reason why the bucket has no tree in *ret_status. */
static int check_layout(struct fs_tree *x, int *ret_status) {
    int rc = txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(&x->base), NULL);
    if (rc != ERR_NOT_FOUND || x->q->op == FS_REAP) {
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }
    rc = bucket_get(x);
    *ret_status = x->partition.value.record.created_ms != 0 ? ERR_LAYOUT : ERR_NO_BUCKET;
    return rc;
}

static int respond(struct fs_tree *x, struct buf *out) {
    struct fs_response *r = &x->response;
    r->data = r->data.bytes ? r->data : fs_bytes_of(&x->data);
    schema_encode(&fs_response_schema, r, out);
    return x->data.error ? x->data.error : out->error;
}

/* ---- queries ---- */

int fs_query(struct txn *t, const struct query *q, struct buf *out) {
    struct fs_tree x;
    struct row_key key;
    int status = 0, rc = fs_tree_init(&x, t, &q->name, &q->fs);
    rc = rc ? rc : check_layout(&x, &status);
    if (rc == 0 && status == 0 && q->fs.snapshot != 0) {
        fs_key_of(&x, FS_TAG_SNAPSHOT, q->fs.snapshot, &key);
        rc = txn_get(t, TABLE_FS_IN_HARD, row_key_slice(&key), NULL);
        rc = rc == ERR_NOT_FOUND ? fs_refuse(&x, FS_NO_INODE) : rc;
    }
    rc = fs_stops(&x, rc) || status ? rc : operations[q->fs.op].run(&x);
    rc = rc ? rc : status ? status : respond(&x, out);
    fs_tree_release(&x);
    return rc;
}

/* Adds the bucket of a key, and moves *at behind its rows. Only the partition with the tree can have work. */
static int add_due(struct txn *t, const struct query *q, struct slice key, struct row_key *at, struct page *page) {
    const size_t size = key.size > sizeof(uint64_t) ? key.bytes[sizeof(uint64_t)] : 0,
                 base = sizeof(uint64_t) + 1 + size;
    const struct fs_request request = {.op = FS_REAP, .flags = q->no_room ? FS_LOW_SPACE : 0};
    struct name name;
    struct fs_tree x;
    bool due = false;
    if (key.size < base || fs_name_of((const char *)key.bytes + sizeof(uint64_t) + 1, size, &name) != 0) {
        return ERR_CORRUPT;
    }
    row_key_set(at, (struct slice){key.bytes, base});
    at->bytes[at->size++] = FS_TAG_END;
    if (get_u64(at->bytes) != name_position(&name)) {
        return 0;
    }
    int rc = fs_tree_init(&x, t, &name, &request);
    rc = rc ? rc : bucket_get(&x);
    rc = rc ? rc : fs_reap_is_due(&x, q->before_ms, &due);
    fs_tree_release(&x);
    page_put_fs_due(page, &name, due);
    return rc;
}

int fs_fill_due(struct txn *t, const struct machine_arc *arc, const struct query *q, struct page *page) {
    struct row_key at, last;
    struct slice key;
    machine_range(arc, &at, &last);
    if (!q->from_start) {
        row_key_bucket(q->name.bucket, q->name.bucket_size, name_partition(&q->name), &at);
        at.bytes[at.size++] = FS_TAG_END;
    }
    int rc = txn_seek(t, TABLE_FS_IN_HARD, row_key_slice(&at), &key, NULL);
    while (rc == 0 && key.size > sizeof(uint64_t) && machine_arc_holds(arc, get_u64(key.bytes)) &&
           page_has_space(page)) {
        rc = add_due(t, q, key, &at, page);
        rc = rc ? rc : txn_seek(t, TABLE_FS_IN_HARD, row_key_slice(&at), &key, NULL);
    }
    return rc;
}

/* ---- the command ---- */

static void update_history(struct fs_tree *x, const struct fs_head *before) {
    const bool is_partial = x->response.refusal == FS_CORRUPT;
    if (x->response.refusal != FS_OK && !is_partial) {
        x->head.history_ms = before->history_ms; /* A refusal changes nothing, so it starts no history either. */
        return;
    }
    const bool writes_hidden_file = x->q->op == FS_WRITE && fs_orphan_is_discarded(&x->response.inode);
    if (is_partial || !(operations[x->q->op].minds_history || writes_hidden_file)) {
        fs_history_restart(x);
    }
}

static int run_change(struct fs_tree *x, bool starts_history) {
    const struct fs_head head = x->head;
    const struct bucket_count count = x->partition.value.count;
    struct row_key key;
    bool has_lease = true;
    if (starts_history && !fs_has_history(x)) {
        x->head.history_ms = x->a->wall_ms;
    }
    int rc = x->q->lease != 0 ? fs_lease_exists(x, x->q->lease, &has_lease) : 0;
    rc = rc ? rc : has_lease ? operations[x->q->op].run(x) : fs_refuse(x, FS_LEASE_ENDED);
    if (apply_tolerates_corruption(x->a, rc)) { /* Earlier writes of the command stay, so the head must follow them. */
        buf_clear(&x->a->row);
        rc = 0;
        x->response = (struct fs_response){.refusal = FS_CORRUPT};
    }
    update_history(x, &head);
    fs_key(x, FS_TAG_HEAD, &key);
    rc = rc == 0 && memcmp(&head, &x->head, sizeof(head)) != 0 ? fs_plain_put(x, &key, &fs_head_schema, &x->head) : rc;
    const bool has_counted = memcmp(&count, &x->partition.value.count, sizeof(count)) != 0;
    return rc == 0 && has_counted ? machine_partition_put(x->a, &x->partition) : rc;
}

static int fs_apply(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct name *n = &c->u.fs.name;
    struct fs_tree x;
    CHECK(c->kind == COMMAND_FS);
    int rc = fs_tree_init(&x, a->t, n, &c->u.fs.request);
    x.a = a;
    r->status = a->embedded ? ERR_INVALID : 0;
    rc = rc ? rc : check_layout(&x, &r->status);
    if (rc == 0 && r->status == 0) {
        rc = machine_partition_get(a, n->bucket, n->bucket_size, name_partition(n), &x.partition);
        rc = rc ? rc : run_change(&x, c->u.fs.starts_history);
        rc = rc ? rc : respond(&x, &a->row);
        r->response = fs_bytes_of(&a->row); /* The caller encodes it before a->row is reused. */
        r->live = x.response.more;
    }
    fs_tree_release(&x);
    return rc;
}

static const struct field fields[] = {F_OWN(struct command, u.fs.name, field_name),
                                      F_PART(struct command, u.fs.request, fs_request_schema)};
static const struct command_optional later_fields[] = {{F_BOOL(struct command, u.fs.starts_history), NULL},
                                                       COMMAND_LATER_END};

static bool valid(const struct command *c) {
    return fs_is_change(&c->u.fs.request) && c->u.fs.request.snapshot == 0 && fs_is_name_of_blocks(&c->u.fs.name);
}

static bool belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, name_position(&c->u.fs.name));
}

static bool adds_bytes(const struct command *c) {
    const struct fs_request *q = &c->u.fs.request;
    struct fs_path_request p;
    if (q->op == FS_PATH_CHANGE && schema_decode(&fs_path_request_schema, q->data.bytes, q->data.size, &p) == 0) {
        return p.action == FS_PATH_BEGIN || p.action == FS_PATH_PUT;
    }
    return operations[q->op].adds_bytes;
}

static bool keeps_bytes(const struct command *c) {
    const struct fs_request *q = &c->u.fs.request;
    struct fs_path_request p;
    if (q->op == FS_PATH_CHANGE && schema_decode(&fs_path_request_schema, q->data.bytes, q->data.size, &p) == 0) {
        const bool has_version = memcmp(&p.version, &(const struct fs_version){0}, sizeof(p.version)) != 0;
        return p.action != FS_PATH_REMOVE || !(p.is_final || has_version);
    }
    return operations[q->op].keeps_bytes;
}

/* The tree must not change while the deletion of its bucket is prepared. */
static void claim(const struct command *c, struct claims *out) {
    claims_bucket(&c->u.fs.name, name_partition(&c->u.fs.name), false, out);
}

const struct command_row command_fs = {
    COMMAND_FIELDS(fields),     .later = later_fields, .valid = valid,
    .belongs = belongs,         .apply = fs_apply,     .adds_bytes = adds_bytes,
    .keeps_bytes = keeps_bytes, .claims = claim,       .traits = COMMAND_KEEPS_PRECEDENTS};
