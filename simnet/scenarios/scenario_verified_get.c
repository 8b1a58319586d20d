/* Content that was written wrong, so that its checksums match and only its digest differs. The node sends whole files
 * unverified, and the client must notice before it delivers a byte (I8). Short ranges have no digest, so
 * the node that holds the copy must notice what it can. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "node/chunks/inspect.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/store.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/holdings.h"
#include "simnet/swarm/keyrings.h"
#include "simnet/swarm/rot.h"
#include "simnet/world/content.h"
#include "simnet/world/driver.h"

#define NODES 3
#define NAME "file"
#define INLINE_SIZE 4096
/* Two batches. The last chunk is short, so it arrives in several frames. */
#define FILE_SIZE ((DIGEST_BATCH + 2) * (uint64_t)CHUNK_PLAIN_MAX + 300000)
#define FORGED_AT ((DIGEST_BATCH - 1) * (uint64_t)CHUNK_PLAIN_MAX)
#define SHORT_SIZE 1000 /* Size of a forged chunk. */
#define SMALL_WINDOW (256 * 1024)
#define BLOCK_SIZE 65536
#define CUT_CHANCE (PRNG_MILLION / 20)
#define CUTS 2
#define GET_MS 120000
#define SETTLE_MS 5000
#define SEALED_NAME KEYRINGS_BUCKET "/file"
#define SEALED_SIZE (2 * (uint64_t)CHUNK_PLAIN_MAX + 300000)
#define SEALED_KEY 1

/* ---- a reader that compares every byte -------------------------------------------------------------------------- */

struct compared_get {
    struct script *script;
    struct client_op *op;
    uint64_t content, offset, size;
};

/* The task runs when it is waited for, which is the latest that a thread could run it. */
struct late_task {
    void (*run)(void *arg);
    void *arg;
};

static void *late_task_start(void (*run)(void *arg), void *arg) {
    struct late_task *t = malloc(sizeof(*t));
    CHECK(t);
    *t = (struct late_task){run, arg};
    return t;
}

static void late_task_wait(void *task) {
    struct late_task *t = task;
    t->run(t->arg);
    free(t);
}

static const struct client_worker late_worker = {.start = late_task_start, .wait = late_task_wait};

/* The library's hasher holds batches of chunks. This one fails every get that uses it. */
static void *costly_begin(uint64_t size) {
    (void)size;
    return malloc(1);
}

static void costly_add(void *state, const uint8_t *bytes, size_t size) {
    (void)state;
    (void)bytes;
    (void)size;
}

static int costly_finish(void *state, struct digest *out) {
    (void)out;
    free(state);
    return ERR_NOMEM;
}

static const struct client_hasher costly_hasher = {.begin = costly_begin, .add = costly_add, .finish = costly_finish};

static void compare_bytes(void *ctx, struct client_op *op) {
    struct compared_get *x = ctx;
    uint8_t expected[BLOCK_SIZE];
    const uint8_t *bytes;
    size_t size;
    while (client_get_read(op, &bytes, &size) == 0) {
        for (size_t i = 0, part; i < size; i += part) {
            part = size - i < BLOCK_SIZE ? size - i : BLOCK_SIZE;
            content_fill(x->content, x->offset + x->size + i, expected, part);
            script_expect(x->script, memcmp(bytes + i, expected, part) == 0,
                          "a get returns wrong bytes after offset %" PRIu64, x->size + i);
        }
        x->size += size;
    }
}

static bool get_ended(const void *ctx) {
    return ((const struct compared_get *)ctx)->op->status != CLIENT_PENDING;
}

/* The file, and the node that it is read through. */
struct read_file {
    uint64_t content;
    uint32_t node;
    bool kills_holder; /* The first node that gets a request for a range loses power. */
};

struct watched_reader {
    const struct compared_get *get;
    const struct chunks *chunks;
};

static bool has_requested_range(const void *ctx) {
    const struct watched_reader *r = ctx;
    return get_ended(r->get) || chunks_requested_range(r->chunks).node != 0;
}

static void kill_holder(struct sim_fixture *d, uint32_t node, const struct compared_get *x) {
    const struct watched_reader r = {x, node_chunks(swarm_node(&d->stage.swarm, node)->node)};
    (void)fixture_run_until(d, GET_MS, has_requested_range, &r);
    const uint32_t holder = chunks_requested_range(r.chunks).node;
    script_require(d->script, holder != 0, "a request for a range is under way");
    if (holder != 0) {
        fixture_crash(d, copies_host(&d->stage.swarm, holder), SIM_CRASH_POWER);
    }
}

/* With a worker, the connection also breaks while chunks wait for verification. */
static void expect_get(struct sim_fixture *d, struct read_file file, struct client_get_params params, int status,
                       uint64_t size) {
    if (d->script->failed) {
        return;
    }
    const uint32_t hosts[] = {file.node};
    struct compared_get x = {.script = d->script, .content = file.content};
    const struct client_message get = {.kind = CLIENT_GET,
                                       .u.get = {.name = client_text_of(NAME), .length = CLIENT_SIZE_UNKNOWN}};
    struct sim_driver *driver = sim_driver_new(
        d->stage.swarm.sim,
        &(const struct sim_driver_params){
            .hosts = hosts, .host_count = 1, .retry_ms = CLIENT_RETRY_MS, .ready = compare_bytes, .ctx = &x});
    if (!params.request) {
        params.request = &get;
    }
    x.offset = params.request->u.get.offset;
    if (params.request->u.get.name.size == strlen(SEALED_NAME)) {
        client_set_keyring(sim_driver_client(driver), keyring_with(SEALED_KEY));
    }
    x.op = client_get(sim_driver_client(driver), NULL, &params);
    CHECK(x.op);
    sim_driver_cut(driver, CUT_CHANCE, params.worker ? CUTS : 0);
    if (file.kills_holder) {
        kill_holder(d, file.node, &x);
    }
    script_expect(d->script, fixture_run_until(d, GET_MS, get_ended, &x), "a get stalls");
    script_expect(d->script, x.op->status == status && x.size == size,
                  "a get ends with status %d after %" PRIu64 " bytes, not with %d after %" PRIu64, x.op->status, x.size,
                  status, size);
    sim_driver_free(driver);
}

/* ---- forgeries -------------------------------------------------------------------------------------------------- */

static struct read_file put_file(struct sim_fixture *d, uint64_t size) {
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, NAME, size, CLIENT_ANY);
    const bool stored = fixture_wait_response(d, put, GET_MS) && put->result.status == 0;
    script_require(d->script, stored, "the file is stored");
    fixture_run_for(d, SETTLE_MS);
    return (struct read_file){.content = stored ? put->request.content : 0, .node = 1};
}

static void remove_file(struct sim_fixture *d) {
    const struct fixture_call *removal = fixture_send(d, 1, USER_REMOVE, NAME, 0, CLIENT_ANY);
    script_expect(d->script, fixture_wait_response(d, removal, GET_MS), "the file is not removed");
}

/* Flips the last bit of the name's row, which is content, on all nodes. A second call undoes that. */
static void forge_inline_file(struct sim_fixture *d) {
    for (uint32_t node = 1; node <= NODES && !d->script->failed; node++) {
        CHECK(rot_name(&d->stage.swarm, node, NAME, CHECKER_FORGED));
    }
}

/* Replaces the copy of a node with a chunk of `plain_size` other bytes. Returns whether it was intact before. */
static bool forge_copy(struct sim_fixture *d, uint32_t node, const uint8_t *stored, const struct digest *digest,
                       size_t plain_size) {
    uint8_t *held = malloc(CHUNK_STORED_MAX);
    struct txn *t;
    size_t size;
    CHECK(held && store_begin(sim_host_store(fixture_host(d, node), DISK_CHUNKS), true, &t) == 0);
    const bool intact = chunk_get(t, digest, held, CHUNK_STORED_MAX, &size) == 0 && size == CHUNK_STORED_MAX &&
                        memcmp(held, stored, size) == 0;
    memcpy(held, stored, CHUNK_STORED_MAX);
    chunk_header_encode(held, 0, plain_size);
    held[CHUNK_HEADER_SIZE + plain_size / 2] ^= 1;
    CHECK(chunk_replace(t, digest, CHUNK_WHOLE, held, CHUNK_HEADER_SIZE + plain_size) == 0 && store_commit(t) == 0);
    swarm_note_corrupt(&d->stage.swarm, node, digest);
    free(held);
    return intact;
}

/* Returns the stored bytes of the chunk at FORGED_AT, which the caller frees. */
static uint8_t *make_chunk(struct read_file file, struct digest *ret_digest) {
    uint8_t *stored = malloc(CHUNK_STORED_MAX);
    CHECK(stored);
    chunk_header_encode(stored, 0, CHUNK_PLAIN_MAX);
    content_fill(file.content, FORGED_AT, stored + CHUNK_HEADER_SIZE, CHUNK_PLAIN_MAX);
    digest_of(stored, CHUNK_STORED_MAX, ret_digest);
    return stored;
}

static void forge_chunk(struct sim_fixture *d, uint32_t node, struct read_file file, size_t plain_size) {
    struct digest digest;
    if (d->script->failed) {
        return;
    }
    uint8_t *stored = make_chunk(file, &digest);
    script_expect(d->script, forge_copy(d, node, stored, &digest, plain_size),
                  "node %" PRIu32 " has not repaired its copy", node);
    free(stored);
}

static uint64_t hashed_chunks(struct sim_fixture *d) {
    struct metrics all = {0};
    swarm_metrics(&d->stage.swarm, &all);
    return all.digest_chunks;
}

static void expect_range(struct sim_fixture *d, struct read_file file, uint64_t offset, uint64_t length, int status,
                         uint64_t size) {
    const struct client_message get = {.kind = CLIENT_GET,
                                       .u.get = {.name = client_text_of(NAME), .offset = offset, .length = length}};
    expect_get(d, file, (struct client_get_params){.request = &get}, status, size);
}

static void expect_no_hashing(struct sim_fixture *d, struct read_file file) {
    const uint64_t hashed = hashed_chunks(d);
    expect_get(d, file, (struct client_get_params){.trusts_checksums = true}, 0, FILE_SIZE);
    expect_range(d, file, FORGED_AT - INLINE_SIZE, BLOCK_SIZE, 0, BLOCK_SIZE);
    script_expect(d->script, hashed_chunks(d) == hashed, "the node hashes copies for which checksums suffice");
}

/* The second chunk is corrupt, so the get never holds its whole range. */
static void expect_pinned_range(struct sim_fixture *d, struct read_file file) {
    const size_t rows = fixture_rows(d, 1, DISK_META, TABLE_ABORTED);
    expect_range(d, file, FORGED_AT - 1, 1 + CHUNK_PLAIN_MAX, ERR_CORRUPT, 1);
    fixture_run_for(d, 500); /* until the node has applied the pin, which lingers for a second */
    script_expect(d->script, fixture_rows(d, 1, DISK_META, TABLE_ABORTED) > rows,
                  "a get sends bytes with neither a pin nor all its chunks");
}

/* ---- an encrypted file ------------------------------------------------------------------------------------------- */

static void take_response(void *ctx, struct client_op *op) {
    const struct client_message *response;
    (void)ctx;
    (void)client_file_response(op, &response);
}

static void request_with_key(struct sim_fixture *d, const struct client_message *request, const struct buf *body) {
    static const uint32_t hosts[] = {1};
    struct sim_driver *driver = sim_driver_new(
        d->stage.swarm.sim, &(const struct sim_driver_params){
                                .hosts = hosts, .host_count = 1, .retry_ms = CLIENT_RETRY_MS, .ready = take_response});
    client_set_keyring(sim_driver_client(driver), keyring_with(SEALED_KEY));
    const struct compared_get x = {.op = client_file_request(sim_driver_client(driver), NULL, request, body)};
    CHECK(x.op);
    script_require(d->script, fixture_run_until(d, GET_MS, get_ended, &x) && x.op->status >= 0,
                   "a key changes a bucket");
    sim_driver_free(driver);
    fixture_run_for(d, SETTLE_MS);
}

static void put_sealed(struct sim_fixture *d, uint64_t content) {
    struct client_message create = {
        .kind = CLIENT_BUCKET_CHANGE,
        .u.bucket = {.bucket = client_text_of(KEYRINGS_BUCKET), .change.action = BUCKET_CREATE}};
    const struct client_message put = {.kind = CLIENT_PUT,
                                       .u.put = {.name = client_text_of(SEALED_NAME), .size = SEALED_SIZE}};
    struct buf body;
    memset(create.u.bucket.change.kind.key_id, SEALED_KEY, BUCKET_KEY_ID_SIZE);
    request_with_key(d, &create, NULL);
    buf_init(&body, SEALED_SIZE);
    content_fill(content, 0, buf_extend(&body, SEALED_SIZE), SEALED_SIZE);
    request_with_key(d, &put, &body);
    buf_release(&body);
}

/* Flips a bit at this offset in each chunk of a node. */
static void forge_all_chunks(struct sim_fixture *d, uint32_t node, size_t offset) {
    struct digest digest = {{0}};
    struct txn *t;
    size_t size;
    if (d->script->failed) {
        return;
    }
    uint8_t *held = malloc(CHUNK_STORED_MAX);
    CHECK(held && store_begin(sim_host_store(fixture_host(d, node), DISK_CHUNKS), true, &t) == 0);
    while (chunk_next(t, &digest, &digest) == 0) {
        CHECK(chunk_get(t, &digest, held, CHUNK_STORED_MAX, &size) == 0 && CHUNK_HEADER_SIZE + offset < size);
        held[CHUNK_HEADER_SIZE + offset] ^= 1;
        CHECK(chunk_replace(t, &digest, CHUNK_WHOLE, held, size) == 0);
        swarm_note_corrupt(&d->stage.swarm, node, &digest);
    }
    CHECK(store_commit(t) == 0);
    free(held);
}

static void expect_sealed(struct sim_fixture *d, struct read_file file, uint64_t offset, uint64_t length, int status,
                          uint64_t size) {
    const struct client_message get = {
        .kind = CLIENT_GET, .u.get = {.name = client_text_of(SEALED_NAME), .offset = offset, .length = length}};
    expect_get(d, file, (struct client_get_params){.request = &get}, status, size);
    fixture_run_for(d, SETTLE_MS);
}

/* Only the tags show that the local copies are wrong. The swarm must have no other chunks. */
static void expect_other_copy_after_wrong_tag(struct sim_fixture *d, struct read_file file) {
    const size_t in_header = 0, in_second_block = BLOCK_SIZE + BLOCK_SIZE / 2;
    put_sealed(d, file.content);
    const uint64_t hashed = hashed_chunks(d);
    expect_sealed(d, file, 0, CLIENT_SIZE_UNKNOWN, 0, SEALED_SIZE);
    expect_sealed(d, file, 0, SEALED_SIZE, 0, SEALED_SIZE);
    script_expect(d->script, hashed_chunks(d) == hashed, "the node hashes the ciphertext of a local get");

    forge_all_chunks(d, 1, in_header);
    expect_sealed(d, file, 0, CLIENT_SIZE_UNKNOWN, 0, SEALED_SIZE);
    forge_all_chunks(d, 1, in_second_block);
    expect_sealed(d, file, CHUNK_PLAIN_MAX + 1, 3 * BLOCK_SIZE, 0, 3 * BLOCK_SIZE);
    expect_sealed(d, file, 0, CLIENT_SIZE_UNKNOWN, 0, SEALED_SIZE);

    for (uint32_t node = 1; node <= NODES; node++) {
        forge_all_chunks(d, node, in_header);
    }
    expect_sealed(d, file, 0, CLIENT_SIZE_UNKNOWN, ERR_CORRUPT, 0);
    request_with_key(d,
                     &(const struct client_message){
                         .kind = CLIENT_RM, .u.put = {.name = client_text_of(SEALED_NAME), .removal = CLIENT_RM_NOW}},
                     NULL);
}

void scenario_verified_get(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .unique = true});
    const struct client_get_params alone = {0}, threaded = {.worker = &late_worker},
                                   small = {.hasher = &costly_hasher, .window = SMALL_WINDOW};
    struct read_file file = put_file(d, INLINE_SIZE);
    expect_other_copy_after_wrong_tag(d, file);
    forge_inline_file(d);
    expect_get(d, file, alone, ERR_CORRUPT, 0);
    expect_get(d, file, small, ERR_CORRUPT, 0);
    forge_inline_file(d);
    expect_get(d, file, alone, 0, INLINE_SIZE);
    expect_get(d, file, small, 0, INLINE_SIZE);

    file = put_file(d, FILE_SIZE);
    expect_get(d, file, threaded, 0, FILE_SIZE);
    expect_get(d, file, small, 0, FILE_SIZE);
    expect_no_hashing(d, file);
    for (int round = 0; round < 3; round++) {
        forge_chunk(d, 1, file, round < 2 ? CHUNK_PLAIN_MAX : SHORT_SIZE);
        expect_get(d, file, round == 0 ? alone : threaded, 0, FILE_SIZE);
        fixture_run_for(d, SETTLE_MS);
    }

    /* The local copy lacks the piece, so the range comes from the other nodes. */
    forge_chunk(d, 1, file, SHORT_SIZE);
    expect_range(d, file, FORGED_AT + CHUNK_PLAIN_MAX / 2, 1, 0, 1);
    fixture_run_for(d, SETTLE_MS);
    for (uint32_t node = 1; node <= NODES; node++) {
        forge_chunk(d, node, file, node == 1 ? SHORT_SIZE : CHUNK_PLAIN_MAX);
    }
    expect_range(d, file, FORGED_AT + CHUNK_PLAIN_MAX / 2, 1, ERR_CORRUPT, 0);
    remove_file(d);

    file = put_file(d, FILE_SIZE);
    for (uint32_t node = 1; node <= NODES; node++) {
        forge_chunk(d, node, file, CHUNK_PLAIN_MAX);
    }
    expect_get(d, file, threaded, ERR_CORRUPT, FORGED_AT);
    expect_get(d, file, (struct client_get_params){.trusts_checksums = true}, ERR_CORRUPT, FORGED_AT);
    fixture_run_for(d, SETTLE_MS);
    expect_pinned_range(d, file);
    remove_file(d);
    fixture_end(d);
}

/* ---- ranges from other nodes ------------------------------------------------------------------------------------ */

#define PEER_NODES 4 /* One of them has no replica of the only arc. */
#define RANGE_SIZE 4096
#define RANGE_TRAFFIC_MAX 8192
#define MIDDLE (CHUNK_PLAIN_MAX / 2) /* forge_copy changes this byte of the chunk. */
#define QUARTER (CHUNK_PLAIN_MAX / 4)
#define RANDOM_BYTES 2 /* See content_sparse(). */

struct spread_file {
    struct read_file file; /* Its node holds none of its chunks. */
    struct digest digest;  /* Of the chunk at FORGED_AT. */
    uint32_t holders[NODES];
};

static struct spread_file put_spread(struct sim_fixture *d) {
    struct spread_file f = {.file = put_file(d, FORGED_AT + CHUNK_PLAIN_MAX + SHORT_SIZE)};
    uint32_t count = 0;
    free(make_chunk(f.file, &f.digest));
    for (uint32_t node = 1; node <= PEER_NODES; node++) {
        if (holdings_form(&d->stage.swarm, node, &f.digest) == HOLDING_NONE) {
            f.file.node = node;
        } else if (count++ < NODES) {
            f.holders[count - 1] = node;
        }
    }
    script_require(d->script, count == NODES, "three of four nodes hold the chunk");
    return f;
}

static uint64_t bulk_bytes(struct sim_fixture *d) {
    struct metrics all = {0};
    swarm_metrics(&d->stage.swarm, &all);
    return all.peer_sent_bytes[LANE_BULK];
}

static void expect_cheap_range(struct sim_fixture *d, struct read_file file, uint64_t offset, uint64_t length) {
    const uint64_t before = bulk_bytes(d);
    expect_range(d, file, offset, length, 0, length);
    const uint64_t sent = bulk_bytes(d) - before;
    script_expect(d->script, sent >= length && sent <= length + RANGE_TRAFFIC_MAX - RANGE_SIZE,
                  "the nodes send %" PRIu64 " bytes for a range of %" PRIu64, sent, length);
}

static void expect_hashed_range(struct sim_fixture *d, struct read_file file, uint64_t offset, uint64_t length,
                                uint64_t chunks, const char *kind) {
    const uint64_t before = hashed_chunks(d);
    expect_range(d, file, offset, length, 0, length);
    script_expect(d->script, hashed_chunks(d) - before >= chunks, "no digest verifies %s", kind);
}

static void check_lengths(struct sim_fixture *d, struct read_file file) {
    expect_cheap_range(d, file, 0, 1);
    expect_cheap_range(d, file, CHUNK_PIECE - RANGE_SIZE / 2, RANGE_SIZE);
    expect_cheap_range(d, file, FORGED_AT - RANGE_SIZE / 2, RANGE_SIZE);
    expect_cheap_range(d, file, FORGED_AT + CHUNK_PLAIN_MAX + SHORT_SIZE - 1, 1);
    expect_cheap_range(d, file, FORGED_AT + 1, QUARTER);
    expect_hashed_range(d, file, FORGED_AT + 1, QUARTER + 1, 1, "a range above a quarter of a chunk");
    expect_hashed_range(d, file, FORGED_AT - 1, MIDDLE, 2, "the ends of a long range");
}

/* Only the holders that a read has tried can notice their corruption. */
static void check_corrupt_holders(struct sim_fixture *d, const struct spread_file *f) {
    struct swarm *w = &d->stage.swarm;
    uint32_t repaired = 0;
    for (uint32_t i = 0; i < NODES - 1 && !d->script->failed; i++) {
        CHECK(sim_disk_rot_byte(fixture_host(d, f->holders[i]), &f->digest, CHUNK_HEADER_SIZE + MIDDLE));
        swarm_note_corrupt(w, f->holders[i], &f->digest);
    }
    fixture_hang_one(d, f->holders[NODES - 1], DISK_CHUNKS, SETTLE_MS / 2);
    expect_range(d, f->file, FORGED_AT + MIDDLE, RANGE_SIZE, 0, RANGE_SIZE);
    fixture_run_for(d, SETTLE_MS);
    for (uint32_t i = 0; i < NODES - 1 && !d->script->failed; i++) {
        repaired += holdings_read(w, f->holders[i], &f->digest).intact;
    }
    script_expect(d->script, repaired == NODES - 1, "a holder does not repair the copy that a range shows corrupt");
}

static void check_dying_holder(struct sim_fixture *d, struct read_file file) {
    file.kills_holder = true;
    expect_range(d, file, FORGED_AT + MIDDLE, RANGE_SIZE, 0, RANGE_SIZE);
    for (uint32_t node = 1; node <= PEER_NODES; node++) {
        fixture_start(d, node);
    }
    fixture_wait_healthy(d);
}

/* The get of the whole file shows each holder that its copy is wrong, though the checksums are valid. */
static void check_forged_holders(struct sim_fixture *d, const struct spread_file *f) {
    for (uint32_t i = 0; i < NODES; i++) {
        forge_chunk(d, f->holders[i], f->file, CHUNK_PLAIN_MAX);
    }
    expect_get(d, f->file, (struct client_get_params){.trusts_checksums = true}, ERR_CORRUPT, FORGED_AT);
    expect_range(d, f->file, FORGED_AT + MIDDLE, 1, ERR_CORRUPT, 0);
}

static void check_other_form(struct sim_fixture *d, const struct storage_policy *policy, const char *kind) {
    script_expect(d->script, fixture_storage(d, 1, "default", policy) == 0, "the storage policy cannot be set");
    fixture_run_for(d, SETTLE_MS);
    const struct spread_file f = put_spread(d);
    expect_hashed_range(d, f.file, FORGED_AT + 1, RANGE_SIZE, 1, kind);
    remove_file(d);
}

void scenario_peer_ranges(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = PEER_NODES, .unique = true});
    const struct spread_file f = put_spread(d);
    check_lengths(d, f.file);
    check_corrupt_holders(d, &f);
    check_dying_holder(d, f.file);
    check_forged_holders(d, &f);
    remove_file(d);

    check_other_form(d, &(const struct storage_policy){.storage_class = STORAGE_CODED}, "a range of shards");
    d->random_bytes = RANDOM_BYTES;
    check_other_form(d, &(const struct storage_policy){.compression = COMPRESSION_ZSTD}, "a compressed range");
    fixture_end(d);
}
