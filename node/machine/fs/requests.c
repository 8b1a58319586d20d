/* COMMAND_FS and QUERY_FS: the table of their operations, and the checks that all of them share. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/fs/fs_internal.h"
#include "node/machine/fs/layout_internal.h"
#include "node/wire/fs_path.h"

#define COMMAND_READS_MAX 128 /* inodes; a command that reads more depends on all */

static int bucket_get(struct fs_tree *tree) {
    tree->partition.value.settings = BUCKET_SETTINGS_DEFAULT;
    return ignore_not_found(bucket_value_get(tree->txn, row_key_slice(&tree->base), &tree->partition.value));
}

/* Turns a quota into its unused part. That is at least 1, because 0 means no quota. */
static void hide_count(uint64_t *count, uint64_t *quota) {
    if (*quota != 0) {
        *quota = *quota > *count ? *quota - *count : 1;
    }
    *count = 0;
}

static int fs_usage(struct fs_tree *tree) {
    const struct bucket_value *bucket = &tree->partition.value;
    TRY(bucket_get(tree));
    struct fs_usage usage = {.inodes = bucket->count.names,
                             .bytes = bucket->count.bytes,
                             .inodes_max = bucket->settings.names_max,
                             .bytes_max = bucket->settings.bytes_max,
                             .orphanings = tree->head.orphanings};
    if (fs_has_scope(tree->request)) {
        hide_count(&usage.inodes, &usage.inodes_max);
        hide_count(&usage.bytes, &usage.bytes_max);
    }
    tree->response.number = tree->head.history_ms;
    schema_encode(&fs_usage_schema, &usage, &tree->data);
    return 0;
}

static const struct {
    fs_handler *run;
    bool adds_bytes, keeps_bytes;
    bool minds_history; /* it changes no file, or calls history.c itself */
    bool runs_in_rollback;
    bool shows_no_inode; /* its result depends on nothing that a mount caches, although it may read many inodes */
} operations[FS_CHANGES_END] = {
    [FS_LOOKUP] = {.run = fs_lookup},
    [FS_GETATTR] = {.run = fs_getattr},
    [FS_READDIR] = {.run = fs_readdir},
    [FS_BLOCK_ROW] = {.run = fs_block_row},
    [FS_SEEK] = {.run = fs_seek},
    [FS_GETXATTR] = {.run = fs_getxattr},
    [FS_LISTXATTR] = {.run = fs_listxattr},
    [FS_TEST_LOCK] = {.run = fs_test_lock},
    [FS_USAGE] = {.run = fs_usage, .runs_in_rollback = true},
    [FS_SNAPSHOTS] = {.run = fs_snapshots, .runs_in_rollback = true},
    [FS_PATH_READ] = {.run = fs_path_read},
    [FS_CONTENTS] = {.run = fs_contents},
    [FS_FIRST_APPENDER] = {.run = fs_first_appender},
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
    [FS_SESSION] = {.run = fs_session, .runs_in_rollback = true, .minds_history = true},
    [FS_REGISTER] = {.run = fs_register, .runs_in_rollback = true, .minds_history = true},
    [FS_RECLAIM] = {.run = fs_reclaim, .minds_history = true},
    [FS_READER_SESSION] = {.run = fs_session, .runs_in_rollback = true, .minds_history = true},
    [FS_READER_RECLAIM] = {.run = fs_reclaim, .minds_history = true},
    [FS_PREEMPT] = {.run = fs_lock, .minds_history = true},
    [FS_LOCK] = {.run = fs_lock, .minds_history = true},
    [FS_NARROW] = {.run = fs_lock, .minds_history = true},
    [FS_APPEND_LOCK] = {.run = fs_append_lock, .minds_history = true},
    [FS_APPEND_UNLOCK] = {.run = fs_append_unlock, .minds_history = true},
    [FS_KEEP] = {.run = fs_keep, .minds_history = true, .shows_no_inode = true},
    [FS_SNAPSHOT] = {.run = fs_snapshot, .keeps_bytes = true, .minds_history = true},
    [FS_SNAPSHOT_REMOVE] = {.run = fs_snapshot_remove, .runs_in_rollback = true, .minds_history = true},
    [FS_REAP] = {.run = fs_reap, .runs_in_rollback = true, .minds_history = true, .shows_no_inode = true},
    [FS_PATH_CHANGE] = {.run = fs_path_change, .minds_history = true},
    [FS_SET_ACL] = {.run = fs_set_acl, .keeps_bytes = true},
    [FS_INDEX] = {.run = fs_index, .adds_bytes = true, .minds_history = true},
    [FS_ROLLBACK] = {.run = fs_rollback, .adds_bytes = true},
    [FS_ROLLBACK_STEP] = {.run = fs_rollback_step,
                          .runs_in_rollback = true,
                          .keeps_bytes = true,
                          .minds_history = true},
};

/* No client sees a tree that is partly rolled back. */
static bool awaits_rollback(const struct fs_tree *tree) {
    const struct fs_request *request = tree->request;
    if (!fs_is_rolling_back(tree) || request->snapshot != 0) {
        return false;
    }
    return !operations[request->op].runs_in_rollback;
}

/* Returns the reason why the bucket has no usable tree in *ret_status. The node retries after ERR_BUSY. */
static int check_layout(struct fs_tree *tree, int *ret_status) {
    bool is_marked;
    TRY(row_exists(tree->txn, TABLE_FS_IN_HARD, &tree->base, &is_marked));
    if (is_marked || tree->request->op == FS_REAP) {
        *ret_status = awaits_rollback(tree) ? ERR_BUSY : 0;
        return 0;
    }
    TRY(bucket_get(tree));
    *ret_status = tree->partition.value.record.created_ms != 0 ? ERR_LAYOUT : ERR_NO_BUCKET;
    return 0;
}

/* Moves a refusal into the response. Returns any other error. */
static int record_refusal(struct fs_tree *tree, int rc) {
    CHECK(tree->response.refusal == FS_OK);
    if (!fs_is_refusal(rc)) {
        return rc;
    }
    CHECK(ERR_FS_BASE - rc < FS_REFUSAL_KINDS);
    tree->response.refusal = (uint8_t)(ERR_FS_BASE - rc);
    return 0;
}

/* The node that responds lowers the figure to the space of the disks. */
static void report_space(struct fs_tree *tree) {
    const struct bucket_value *bucket = &tree->partition.value;
    const uint64_t left = saturating_sub(bucket->settings.bytes_max, bucket->count.bytes);
    if (tree->response.refusal == FS_OK) {
        tree->response.number = bucket->settings.bytes_max == 0 ? UINT64_MAX : 1 + MIN(left, UINT64_MAX - 1);
    }
}

static int respond(struct fs_tree *tree, struct buf *out) {
    if (!tree->response.data.bytes) {
        tree->response.data = fs_bytes_of(&tree->data);
    }
    schema_encode(&fs_response_schema, &tree->response, out);
    TRY(tree->data.error);
    return out->error;
}

/* ---- queries ---- */

static int run_query(struct fs_tree *tree) {
    CHECK(fs_is_query(tree->request));
    if (tree->request->snapshot != 0) {
        struct row_key key;
        bool exists;
        fs_key_of(tree, FS_TAG_SNAPSHOT, tree->request->snapshot, &key);
        TRY(row_exists(tree->txn, TABLE_FS_IN_HARD, &key, &exists));
        if (!exists) {
            return ERR_FS_NO_INODE;
        }
    }
    return operations[tree->request->op].run(tree);
}

static int serve_query(struct fs_tree *tree, struct buf *out) {
    int status = 0;
    TRY(check_layout(tree, &status));
    if (status != 0) {
        return status;
    }
    const int rc = run_query(tree);
    TRY(record_refusal(tree, rc));
    if (fs_reports_space(tree->request->op) && bucket_get(tree) == 0) {
        report_space(tree);
    }
    return respond(tree, out);
}

int fs_query(struct txn *txn, const struct query *query, struct buf *inodes, struct buf *out) {
    struct fs_tree tree;
    TRY(fs_tree_init(&tree, txn, &query->name, &query->u.fs));
    tree.reads = inodes;
    const int rc = serve_query(&tree, out);
    fs_tree_release(&tree);
    return rc;
}

/* Adds the bucket of a key, and moves *at behind its rows. Only the partition with the tree can have work. */
static int add_due(struct txn *txn, const struct query *query, struct slice key, struct row_key *at,
                   struct page *page) {
    const struct fs_request request = {.op = FS_REAP, .flags = query->u.due.no_room ? FS_LOW_SPACE : 0};
    struct old_version_row row = {0};
    struct fs_tree tree;
    CHECK(key.size > sizeof(uint64_t));
    const size_t size = key.bytes[sizeof(uint64_t)];
    const size_t base = sizeof(uint64_t) + 1 + size;
    if (key.size < base) {
        return ERR_CORRUPT;
    }
    if (fs_name_of((const char *)key.bytes + sizeof(uint64_t) + 1, size, &row.name) != 0) {
        return ERR_CORRUPT;
    }

    row_key_set(at, (struct slice){key.bytes, base});
    at->bytes[at->size++] = FS_TAG_END;
    if (get_u64(at->bytes) != name_position(&row.name)) {
        return 0;
    }

    TRY(fs_tree_init(&tree, txn, &row.name, &request));
    tree.shortened_ms = query->u.due.shortened_ms;
    int rc = bucket_get(&tree);
    if (rc != 0) {
        goto done;
    }
    rc = fs_reap_is_due(&tree, query->u.due.now_ms, &row.over, &row.expires_ms);
    page_put_old_version(page, &row);
done:
    fs_tree_release(&tree);
    return rc;
}

int fs_fill_due(struct txn *txn, const struct machine_arc *arc, const struct query *query, struct page *page) {
    struct row_key at, last;
    struct slice key;
    machine_range(arc, &at, &last);
    if (!query->from_start) {
        row_key_bucket(query->u.due.after.bucket, query->u.due.after.bucket_size, name_partition(&query->u.due.after),
                       &at);
        at.bytes[at.size++] = FS_TAG_END;
    }
    for (;;) {
        TRY(txn_seek(txn, TABLE_FS_IN_HARD, row_key_slice(&at), &key, NULL));
        const bool is_in_arc = key.size > sizeof(uint64_t) && machine_arc_holds(arc, get_u64(key.bytes));
        if (!is_in_arc || !page_has_space(page)) {
            return 0;
        }
        TRY(add_due(txn, query, key, &at, page));
    }
}

/* ---- the command ---- */

static void update_history(struct fs_tree *tree, const struct fs_head *before) {
    const bool is_partial = tree->response.refusal == FS_CORRUPT;
    if (tree->response.refusal != FS_OK && !is_partial) {
        tree->head.history_ms = before->history_ms; /* A refusal changes nothing, so it starts no history either. */
        return;
    }
    const bool writes_hidden_file = tree->request->op == FS_WRITE && fs_orphan_is_discarded(&tree->response.inode);
    const bool keeps_history = operations[tree->request->op].minds_history || writes_hidden_file;
    if (is_partial || !keeps_history) {
        fs_history_restart(tree);
    }
}

static int run_under_lease(struct fs_tree *tree) {
    CHECK(fs_is_change(tree->request));
    if (tree->request->lease != 0) {
        bool exists;
        TRY(fs_lease_exists(tree, tree->request->lease, &exists));
        if (!exists) {
            return ERR_FS_LEASE_ENDED;
        }
    }
    return operations[tree->request->op].run(tree);
}

static int run_change(struct fs_tree *tree, bool starts_history) {
    const struct fs_head head = tree->head;
    const struct bucket_count count = tree->partition.value.count;
    if (starts_history && !fs_has_history(tree)) {
        tree->head.history_ms = tree->context->wall_ms;
    }
    const int rc = run_under_lease(tree);
    if (apply_tolerates_corruption(tree->context,
                                   rc)) { /* Earlier writes of the command stay, so the head must follow them. */
        buf_clear(&tree->context->row);
        tree->response = (struct fs_response){.refusal = FS_CORRUPT};
        TRY(fs_inode_report(tree, FS_ALL_INODES));
    } else {
        TRY(record_refusal(tree, rc));
    }
    update_history(tree, &head);

    const bool head_changed = memcmp(&head, &tree->head, sizeof(head)) != 0;
    const bool count_changed = memcmp(&count, &tree->partition.value.count, sizeof(count)) != 0;
    /* A change by path runs several handlers, and inconsistent rows can make a later one refuse. */
    if (fs_is_refusal(rc) && tree->request->op != FS_PATH_CHANGE) {
        CHECK(!head_changed && !count_changed);
    }
    if (head_changed) {
        struct row_key key;
        fs_key(tree, FS_TAG_HEAD, &key);
        TRY(fs_plain_put(tree, &key, &fs_head_schema, &tree->head));
    }
    if (count_changed) {
        TRY(machine_partition_put(tree->context, &tree->partition));
    }
    return 0;
}

static int report_read(struct fs_tree *tree, uint64_t inode) {
    struct digest position = {0};
    struct version which = {0};
    put_u64(position.bytes, name_position(tree->name));
    put_u64(which.bytes, inode);
    return apply_add_effect(tree->context, EFFECT_INODE_READ, &position, &which);
}

/* A command without any effect would pass for a repeated one, so it reports a number that nothing changes. */
static int report_reads(struct fs_tree *tree) {
    const struct buf *reads = tree->reads;
    if (operations[tree->request->op].shows_no_inode || (reads->size == 0 && !reads->error)) {
        return report_read(tree, FS_PATH_LEASE);
    }
    if (reads->error) {
        return report_read(tree, FS_ALL_INODES);
    }
    for (size_t at = 0; at < reads->size; at += sizeof(uint64_t)) {
        TRY(report_read(tree, get_u64(reads->bytes + at)));
    }
    return 0;
}

static int serve_change(struct fs_tree *tree, bool starts_history, struct command_result *result) {
    const struct name *name = tree->name;
    TRY(check_layout(tree, &result->status));
    if (result->status != 0) {
        result->backs_off = result->status == ERR_BUSY;
        return 0;
    }
    TRY(machine_partition_get(tree->context, name->bucket, name->bucket_size, name_partition(name), &tree->partition));
    const int rc = run_change(tree, starts_history);
    if (rc == ERR_BUSY) { /* A wide lock has blocked it, so the proposer retries. */
        result->status = rc;
        return 0;
    }
    TRY(rc);
    if (tree->has_mount_rules && fs_reports_space(tree->request->op)) {
        report_space(tree);
    }
    TRY(report_reads(tree));
    TRY(respond(tree, &tree->context->row));
    result->response = fs_bytes_of(&tree->context->row); /* The caller encodes it before the buffer is reused. */
    result->must_repeat = tree->response.more;
    return 0;
}

/* A coordinator reads only the status, and takes ERR_BUSY for a conflict with another transaction. */
static int status_of_part(const struct fs_tree *tree, int status) {
    if (status != 0) {
        return status == ERR_BUSY ? ERR_TIMEOUT : status;
    }
    if (tree->response.refusal == FS_CORRUPT) {
        return ERR_DAMAGED;
    }
    return tree->response.refusal == FS_OK ? 0 : ERR_PRECONDITION;
}

static int fs_apply(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct fs_tree tree;
    struct buf reads;
    CHECK(command->kind == COMMAND_FS);
    if (command->u.fs.is_part != (context->phase != APPLY_STANDALONE)) {
        result->status = ERR_INVALID;
        return 0;
    }
    TRY(fs_tree_init(&tree, context->txn, &command->u.fs.name, &command->u.fs.request));
    buf_init(&reads, COMMAND_READS_MAX * sizeof(uint64_t));
    tree.reads = &reads;
    tree.context = context;
    tree.has_records = command->u.fs.has_records;
    tree.has_mount_rules = command->u.fs.has_mount_rules;
    tree.saves_space = command->u.fs.saves_space;
    tree.shortened_ms = command->u.fs.shortened_ms;
    const int rc = serve_change(&tree, command->u.fs.starts_history, result);
    if (command->u.fs.is_part) {
        result->status = status_of_part(&tree, result->status);
    }
    fs_tree_release(&tree);
    buf_release(&reads);
    return rc;
}

static const struct field fields[] = {F_OWN(struct command, u.fs.name, field_name),
                                      F_PART(struct command, u.fs.request, fs_request_schema)};
static const struct command_optional later_fields[] = {{F_BOOL(struct command, u.fs.starts_history), NULL},
                                                       {F_UINT(struct command, u.fs.request.holder), NULL},
                                                       {F_STRING(struct command, u.fs.request.scope), NULL},
                                                       {F_BOOL(struct command, u.fs.has_records), NULL},
                                                       {F_BOOL(struct command, u.fs.is_part), NULL},
                                                       {F_BOOL(struct command, u.fs.saves_space), NULL},
                                                       {F_UINT(struct command, u.fs.shortened_ms), NULL},
                                                       {F_BOOL(struct command, u.fs.has_mount_rules), NULL},
                                                       COMMAND_LATER_END};

static bool valid(const struct command *command) {
    if (command->u.fs.is_part && command->u.fs.request.op != FS_PATH_CHANGE) {
        return false;
    }
    return fs_is_change(&command->u.fs.request) && command->u.fs.request.snapshot == 0 &&
           fs_is_name_of_blocks(&command->u.fs.name);
}

static bool belongs(const struct machine_arc *arc, const struct command *command) {
    return machine_arc_holds(arc, name_position(&command->u.fs.name));
}

/* Returns false if the request is not a valid change by path. */
static bool decode_path_change(const struct fs_request *request, struct fs_path_request *out) {
    if (request->op != FS_PATH_CHANGE) {
        return false;
    }
    return schema_decode(&fs_path_request_schema, request->data.bytes, request->data.size, out) == 0;
}

static bool adds_bytes(const struct command *command) {
    const struct fs_request *request = &command->u.fs.request;
    struct fs_path_request by_path;
    if (decode_path_change(request, &by_path)) {
        return by_path.action == FS_PATH_BEGIN || by_path.action == FS_PATH_PUT;
    }
    return operations[request->op].adds_bytes || (request->op == FS_SET_ACL && request->data.size > 0);
}

static bool keeps_bytes(const struct command *command) {
    const struct fs_request *request = &command->u.fs.request;
    struct fs_path_request by_path;
    if (decode_path_change(request, &by_path)) {
        const bool has_version = memcmp(&by_path.version, &(const struct fs_version){0}, sizeof(by_path.version)) != 0;
        return by_path.action != FS_PATH_REMOVE || !(by_path.is_final || has_version);
    }
    return operations[request->op].keeps_bytes;
}

static uint64_t since_ms(const struct command *command) {
    const struct fs_request *request = &command->u.fs.request;
    if (request->op != FS_WRITE) {
        return 0;
    }
    struct rows_reader rows = fs_rows(&fs_extent_schema, request->data, FS_PAGE_MAX);
    struct fs_extent extent;
    uint64_t oldest_ms = 0;
    while (rows.offset < rows.size && rows_next(&rows, &extent) == 0) {
        if (extent.since_ms != 0 && (oldest_ms == 0 || extent.since_ms < oldest_ms)) {
            oldest_ms = extent.since_ms;
        }
    }
    return oldest_ms;
}

/* The tree must not change while the deletion of its bucket or a move is prepared. A request by inode names no key, so
 * a move claims the whole tree. */
static void claim(const struct command *command, struct claims *out) {
    claims_bucket(&command->u.fs.name, name_partition(&command->u.fs.name), command->u.fs.is_part, out);
}

const struct command_row command_fs = {COMMAND_FIELDS(fields),
                                       .later = later_fields,
                                       .valid = valid,
                                       .belongs = belongs,
                                       .apply = fs_apply,
                                       .adds_bytes = adds_bytes,
                                       .keeps_bytes = keeps_bytes,
                                       .since_ms = since_ms,
                                       .claims = claim,
                                       .traits = COMMAND_KEEPS_PRECEDENTS};
