/* The input is a list of struct fs_request for a new bucket with the layout `fs`. Each must be served without an error,
 * and leave only rows that a peer accepts. The operation PEER_ROW installs a row as a snapshot would, if it passes the
 * check: `name` is its key after the bucket, and `data` its value. From then on, requests may also find corruption. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"
#include "node/store/store.h"

#define REQUESTS_MAX 64
#define PEER_ROW UINT8_MAX
#define STEP_MS 1000000 /* between requests, so that orphans become due */

struct fuzzed {
    struct txn *t;
    struct machine_arc arc;
    struct name name;
    struct machine_effects effects;
    struct buf in, out;
    uint64_t index;
    struct chunk_ref space[COMMAND_CHUNKS_MAX];
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void apply(struct fuzzed *f, const struct command *c) {
    const uint64_t index = ++f->index;
    struct command_result result;
    struct fs_response response;
    command_encode(c, &f->in);
    CHECK(machine_apply(f->t, &f->arc, (struct machine_time){index * STEP_MS, index * STEP_MS},
                        (struct machine_place){.index = index}, f->in.bytes, f->in.size, &f->out, &f->effects) == 0);
    CHECK(command_result_decode(f->out.bytes, f->out.size, &result) == 0);
    CHECK(result.response.size == 0 ||
          schema_decode(&fs_response_schema, result.response.bytes, result.response.size, &response) == 0);
}

static void query(struct fuzzed *f, const struct query *q) {
    query_encode(q, &f->in);
    const int rc = machine_query(f->t, &f->arc, f->in.bytes, f->in.size, &f->out);
    const bool meets_wide_lock = rc == ERR_BUSY && q->u.fs.op == FS_TEST_LOCK;
    CHECK(rc == 0 || meets_wide_lock || (rc == ERR_CORRUPT && f->effects.alone));
}

static void install(struct fuzzed *f, const struct fs_request *q) {
    const struct slice value = {q->data.bytes, q->data.size};
    struct row_key key;
    row_key_bucket(f->name.bucket, f->name.bucket_size, name_partition(&f->name), &key);
    fs_key_add(&key, q->name.bytes, q->name.size);
    if (machine_row_check(&f->arc, TABLE_FS_IN_HARD, row_key_slice(&key), value, f->space) == 0) {
        CHECK(txn_put(f->t, TABLE_FS_IN_HARD, row_key_slice(&key), value) == 0);
        f->effects.alone = true;
    }
}

static void serve(struct fuzzed *f, const struct fs_request *q) {
    buf_clear(&f->in);
    buf_clear(&f->out);
    f->effects.count = 0;
    if (q->op == PEER_ROW) {
        install(f, q);
    } else if (fs_is_query(q)) {
        query(f, &(const struct query){.kind = QUERY_FS, .name = f->name, .u.fs = *q});
    } else if (fs_is_change(q)) {
        apply(f, &(const struct command){.kind = COMMAND_FS,
                                         .u.fs = {.name = f->name,
                                                  .request = *q,
                                                  .has_records = q->now_ns % 2 == 0,
                                                  .has_mount_rules = q->now_ns % 3 != 1}});
    } else {
        query(f, &(const struct query){.kind = QUERY_FS_DUE, .from_start = true, .u.due.now_ms = q->offset});
    }
}

static void check_rows(struct fuzzed *f) {
    struct slice key = {0}, value;
    for (int rc = txn_seek(f->t, TABLE_FS_IN_HARD, key, &key, &value); rc == 0;
         rc = txn_next(f->t, TABLE_FS_IN_HARD, key, &key, &value)) {
        CHECK(machine_row_check(&f->arc, TABLE_FS_IN_HARD, key, value, f->space) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static struct fuzzed f;
    struct rows_reader rows = fs_rows(&fs_request_schema, (struct space_bytes){data, size}, REQUESTS_MAX);
    struct command create = {.kind = COMMAND_BUCKET_CHANGE,
                             .u.bucket.change = {.record.created_ms = 1, .kind.layout = LAYOUT_FS}};
    struct store *store = NULL;
    f.arc.last = UINT64_MAX;
    f.index = 0;
    buf_init(&f.in, MACHINE_PIECE_MAX);
    buf_init(&f.out, MACHINE_PIECE_MAX);
    CHECK(store_open_mem(&store) == 0 && store_begin(store, true, &f.t) == 0);
    CHECK(fs_name_of("home", strlen("home"), &f.name) == 0);
    create.u.bucket.bucket = f.name;
    create.u.bucket.partition = name_partition(&f.name);
    apply(&f, &create);
    for (struct fs_request q; rows_next(&rows, &q) == 0;) {
        serve(&f, &q);
    }
    if (!f.effects.alone) {
        check_rows(&f);
    }
    store_abort(f.t);
    store_close(store);
    machine_effects_release(&f.effects);
    buf_release(&f.in);
    buf_release(&f.out);
    return 0;
}
