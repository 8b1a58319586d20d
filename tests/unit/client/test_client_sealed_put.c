/* An encrypted upload whose node fails. This file takes the place of put.c, and records each attempt. */
#include <string.h>

#include "cli/lib/core/files/keyring.h"
#include "cli/lib/core/encryption/sealed_internal.h"
#include "tests/unit/test.h"

static struct {
    struct buf sent;
    uint8_t seal[SEAL_SIZE];
    bool fails; /* at the next call */
} node;

static void idle(struct client_op *op) {
    (void)op;
}
static const struct client_op_type idle_type = {.step = idle};

static bool restarts(void) {
    const bool fails = node.fails;
    node.fails = false;
    if (fails) {
        buf_clear(&node.sent);
    }
    return fails;
}

struct client_op *stored_put(struct client *c, struct client_op *parent, const struct client_message *request,
                             bool rewindable) {
    assert_true(rewindable && request->u.put.attributes.mode == 0);
    return client_op_new(c, parent, &idle_type, sizeof(struct client_op));
}

int stored_put_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size) {
    (void)op;
    const int rc = restarts() ? CLIENT_RESTART : 0;
    *ret_size = rc ? 0 : size;
    buf_append(&node.sent, bytes, *ret_size);
    return rc;
}

int stored_put_end(struct client_op *op, const struct system_part *system) {
    (void)op;
    memcpy(node.seal, system->summary, sizeof(node.seal));
    return restarts() ? CLIENT_RESTART : 0;
}

int stored_put_result(struct client_op *op, const struct client_message **ret_result) {
    (void)op;
    *ret_result = NULL;
    return restarts() ? CLIENT_RESTART : CLIENT_PENDING;
}

static void *begin_hash(uint64_t size) {
    (void)size;
    return &node;
}

static void add_to_hash(void *state, const uint8_t *bytes, size_t size) {
    assert_true(state && (bytes || size == 0));
}

static int finish_hash(void *state, struct digest *out) {
    (void)out;
    return state ? 0 : -1;
}

static const struct client_hasher hasher = {begin_hash, add_to_hash, finish_hash};

/* Writes a block of this byte, and checks that the node has got it alone, under the nonce of its header. */
static void write_block(struct client_op *put, const struct bucket_key *key, uint8_t byte, struct seal *ret_seal) {
    static uint8_t block[SEALED_BLOCK_PLAIN], plain[SEALED_BLOCK_PLAIN];
    size_t size;
    memset(block, byte, sizeof(block));
    assert_int_equal(sealed_put_write(put, block, sizeof(block), &size), 0);
    assert_int_equal(node.sent.size, sealed_stored_size(sizeof(block)));
    memcpy(ret_seal->nonce, node.sent.bytes + SEALED_HEADER_SIZE - SEALED_NONCE_SIZE, SEALED_NONCE_SIZE);
    assert_true(sealed_block_decrypt(key, ret_seal, 0, node.sent.bytes + SEALED_HEADER_SIZE, size, plain));
    assert_memory_equal(plain, block, size);
}

TEST(every_attempt_has_a_new_nonce) {
    static const struct client_keyring keyring = {.hasher = &hasher};
    const struct client_message request = {.kind = CLIENT_PUT,
                                           .u.put = {.name = client_text_of("b/name"), .attributes.mode = 0644}};
    const struct client_event work = {.kind = CLIENT_EVENT_WORK};
    const struct client_endpoint endpoint = {.address = "node"};
    const struct bucket_key key = {.id = {1}};
    const struct client_message *result;
    struct seal first, second, third, sealed;
    struct client *c;
    size_t size;
    (void)state;
    buf_init(&node.sent, SIZE_MAX);
    assert_int_equal(client_new(&(const struct client_params){.endpoints = &endpoint, .endpoint_count = 1}, &c), 0);
    client_set_keyring(c, &keyring);
    struct client_op *gate = client_op_new(c, NULL, &idle_type, sizeof(*gate));
    struct client_op *put = sealed_put(gate, &key, &request, NULL, true);

    write_block(put, &key, 'a', &first);
    node.fails = true; /* while it is written */
    assert_int_equal(sealed_put_write(put, (const uint8_t *)"x", 1, &size), CLIENT_RESTART);

    write_block(put, &key, 'b', &second);
    assert_int_equal(sealed_put_end(put, NULL), 0);
    client_step(c, &work);
    node.fails = true; /* after its end */
    client_op_schedule(put);
    client_step(c, &work);
    assert_int_equal(sealed_put_result(put, &result), CLIENT_RESTART);

    write_block(put, &key, 'c', &third);
    assert_int_equal(sealed_put_end(put, NULL), 0);
    client_step(c, &work);
    assert_true(seal_open(&key, node.seal, sizeof(node.seal), "name", &sealed));
    assert_true(sealed.size == SEALED_BLOCK_PLAIN && sealed.mode == 0644);
    assert_memory_equal(sealed.nonce, third.nonce, SEALED_NONCE_SIZE);
    /* A block's index is added to the low half. */
    assert_memory_not_equal(first.nonce + 12, second.nonce + 12, 12);
    assert_memory_not_equal(first.nonce + 12, third.nonce + 12, 12);
    assert_memory_not_equal(second.nonce + 12, third.nonce + 12, 12);
    client_free(c);
    buf_release(&node.sent);
}

static void count_as_entropy(uint8_t out[KEYRING_ENTROPY_SIZE]) {
    static uint8_t calls;
    memset(out, ++calls, KEYRING_ENTROPY_SIZE);
}

/* Two clients with one seed stand for the clones of a virtual machine. */
static bool clones_share_a_nonce(const struct client_keyring *keyring) {
    const struct client_message request = {.kind = CLIENT_PUT, .u.put.name = client_text_of("b/name")};
    const struct client_endpoint endpoint = {.address = "node"};
    const struct bucket_key key = {.id = {1}};
    struct seal seals[2];
    for (size_t i = 0; i < 2; i++) {
        struct client *c;
        buf_init(&node.sent, SIZE_MAX);
        assert_int_equal(client_new(&(const struct client_params){.endpoints = &endpoint, .endpoint_count = 1}, &c), 0);
        client_set_keyring(c, keyring);
        struct client_op *gate = client_op_new(c, NULL, &idle_type, sizeof(*gate));
        write_block(sealed_put(gate, &key, &request, NULL, true), &key, 'a', &seals[i]);
        client_free(c);
        buf_release(&node.sent);
    }
    return memcmp(seals[0].nonce, seals[1].nonce, SEALED_NONCE_SIZE) == 0;
}

TEST(fresh_entropy_keeps_clones_apart) {
    assert_true(clones_share_a_nonce(&(const struct client_keyring){.hasher = &hasher}));
    assert_false(
        clones_share_a_nonce(&(const struct client_keyring){.hasher = &hasher, .get_entropy = count_as_entropy}));
}
