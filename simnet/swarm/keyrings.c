#include "simnet/swarm/keyrings.h"

#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"

/* ---- a hasher for files of a few chunks ---- */

#define HASHED_BYTES_MAX (4 * (size_t)CHUNK_PLAIN_MAX)

static void *hasher_begin(uint64_t size) {
    struct buf *content = malloc(sizeof(*content));
    (void)size;
    CHECK(content);
    buf_init(content, HASHED_BYTES_MAX);
    return content;
}

static void hasher_add(void *state, const uint8_t *bytes, size_t size) {
    buf_append(state, bytes, size);
}

/* A reader authenticates each block, and only reports this digest, so it need not be that of a stored file. */
static int hasher_finish(void *state, struct digest *out) {
    struct buf *content = state;
    CHECK(!content->error);
    if (out) {
        digest_of(content->bytes, content->size, out);
    }
    buf_release(content);
    free(content);
    return 0;
}

/* ---- keys ---- */

static int load(uint8_t key, const char *bucket, struct bucket_key *out, char error[CLIENT_ERROR_MAX]) {
    error[0] = '\0';
    if (strcmp(bucket, KEYRINGS_BUCKET) != 0) {
        return ERR_NOT_FOUND;
    }
    memset(out, key, sizeof(*out));
    return 0;
}

static int load_first(const char *bucket, struct bucket_key *out, char error[CLIENT_ERROR_MAX]) {
    return load(1, bucket, out, error);
}

static int load_second(const char *bucket, struct bucket_key *out, char error[CLIENT_ERROR_MAX]) {
    return load(2, bucket, out, error);
}

const struct client_keyring *keyring_with(uint8_t key) {
    static const struct client_hasher hasher = {hasher_begin, hasher_add, hasher_finish};
    static const struct client_keyring keyrings[1 + KEYRINGS_KEYS] = {
        {0}, {.load = load_first, .hasher = &hasher}, {.load = load_second, .hasher = &hasher}};
    CHECK(key <= KEYRINGS_KEYS);
    return &keyrings[key];
}
