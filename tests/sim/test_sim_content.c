/*
 * A file whose content does not match the digest in its row is never delivered, whatever the cause. The test rewrites
 * whole rows while the node is down, so that the store's checksums stay valid.
 */
#include "tests/sim/swarm_use.h"

#include "crypto/identity.h"
#include "node/base/file_digest.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/store.h"

static void found_one(struct swarm *w) {
    const struct swarm_options options = {.seed = 1, .nodes = 1, .bits = 2, .replicas = 1, .capacity = CAPACITY};
    found(w, &options);
}

static void put(struct swarm *w, uint64_t number, uint64_t size) {
    struct user_request q = {.kind = USER_PUT, .content = number, .size = size};
    name_file(&q, number);
    assert_int_equal(send_and_wait(w, 1, &q)->status, 0);
}

static const struct user_result *get(struct swarm *w, uint64_t number) {
    struct user_request q = {.kind = USER_GET};
    name_file(&q, number);
    return send_and_wait(w, 1, &q);
}

/* Changes a byte or a chunk, and keeps the file's digest. */
static void alter(struct name_row *row, uint8_t *bytes) {
    if (row->is_inline) {
        memcpy(bytes, row->bytes, row->size);
        bytes[row->size / 2] ^= 4;
        row->bytes = bytes;
    } else {
        row->chunks[row->chunk_count - 1].digest.bytes[31] ^= 1;
    }
}

static void alter_row(struct sim_host *h, uint64_t number) {
    static struct chunk_ref space[COMMAND_CHUNKS_MAX];
    static uint8_t bytes[INLINE_MAX], key[TXN_KEY_MAX];
    struct txn *t;
    struct slice at = {0}, value;
    struct user_request q;
    bool done = false;
    name_file(&q, number);
    assert_int_equal(store_begin(sim_host_store(h, DISK_META), true, &t), 0);
    for (int rc = txn_seek(t, TABLE_NAMES, at, &at, &value); rc == 0 && !done;) {
        struct name_row row;
        assert_int_equal(name_row_decode(value.bytes, value.size, space, &row), 0);
        if (strcmp(row.key, q.name) == 0) {
            struct buf b;
            memcpy(key, at.bytes, at.size);
            alter(&row, bytes);
            buf_init(&b, 2 * INLINE_MAX);
            name_row_encode(&row, &b);
            done = true;
            assert_int_equal(txn_put(t, TABLE_NAMES, (struct slice){key, at.size}, (struct slice){b.bytes, b.size}), 0);
            buf_release(&b);
        } else {
            rc = txn_next(t, TABLE_NAMES, at, &at, &value);
        }
    }
    assert_true(done);
    assert_int_equal(store_commit(t), 0);
}

TEST(altered_content_is_not_delivered) {
    static const uint64_t sizes[] = {SMALL_SIZE, CHUNK_PLAIN_MAX + 7};
    struct swarm w;
    (void)state;
    found_one(&w);
    for (uint64_t i = 0; i < 4; i++) {
        put(&w, i + 1, sizes[i / 2]);
    }
    run_ms(&w, 2000); /* the applied state is committed, so the restart applies nothing again */
    sim_host_crash(swarm_node(&w, 1)->host, SIM_CRASH_PROCESS);
    alter_row(swarm_node(&w, 1)->host, 2);
    alter_row(swarm_node(&w, 1)->host, 4);
    start(&w, 1);
    for (uint64_t i = 0; i < 4; i++) {
        const struct user_result *r = get(&w, i + 1);
        assert_int_equal(r->status, i % 2 ? ERR_CORRUPT : 0);
        if (i % 2) {
            assert_non_null(strstr(r->message, ": the stored file is corrupt: it does not match its digest"));
        } else {
            assert_true(r->content == content_identity(i + 1, sizes[i / 2]));
        }
    }
    swarm_release(&w);
}
