/* The input is a list of shards, each after a length byte. If some of them decode, cutting the result again must give
 * shards that pass their check and decode to the same bytes. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/identity.h"
#include "node/base/shard.h"

#define SHARDS_MAX 8

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void cut_and_rebuild(const uint8_t *chunk, size_t size, unsigned k, uint8_t *out) {
    uint8_t bytes[SHARD_K_MAX][UINT8_MAX];
    struct shard shards[SHARD_K_MAX];
    struct shard_info info;
    struct digest digest;
    size_t rebuilt;
    digest_of(chunk, size, &digest);
    for (unsigned i = 0; i < k; i++) {
        shards[i] = (struct shard){bytes[i], shard_cut(&digest, chunk, size, k, 3 * i + 1, bytes[i])};
        CHECK(shard_check(&digest, shards[i].bytes, shards[i].size, &info) == 0);
        CHECK(shard_matches(&digest, chunk, size, shards[i], out));
    }
    CHECK(shard_rebuild(&digest, shards, k, out, &rebuilt) == 0);
    CHECK(rebuilt == size && memcmp(out, chunk, size) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static uint8_t chunk[CHUNK_STORED_MAX], out[CHUNK_STORED_MAX];
    const struct digest unknown = {{0}};
    struct shard shards[SHARDS_MAX] = {0};
    struct shard_info info;
    unsigned count = 0;
    size_t chunk_size;
    CHECK(crypto_init() == 0);
    (void)shard_check(&unknown, data, size, &info);
    for (size_t at = 0; count < SHARDS_MAX && at < size && data[at] < size - at; at += 1 + (size_t)data[at]) {
        shards[count++] = (struct shard){data + at + 1, data[at]};
    }
    CHECK(shard_rebuild(&unknown, shards, count, out, &chunk_size) != 0);
    if (shard_join(shards, count, chunk, &chunk_size) == 0) {
        CHECK(shard_parse(shards[0].bytes, shards[0].size, &info) == 0);
        cut_and_rebuild(chunk, chunk_size, info.k, out);
    }
    return 0;
}
