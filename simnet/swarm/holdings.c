#include "simnet/swarm/holdings.h"

#include <stdlib.h>

#include "crypto/check.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/store.h"

static struct store *store_of(struct swarm *w, uint32_t host) {
    return sim_host_store(sim_host(w->sim, host), DISK_CHUNKS);
}

static struct txn *begin_read(struct store *store) {
    struct txn *t;
    CHECK(store_begin(store, false, &t) == 0);
    return t;
}

static struct disk_holding read_form(struct swarm *w, uint32_t host, const struct digest *d) {
    struct txn *t = begin_read(store_of(w, host));
    enum chunk_form form = CHUNK_WHOLE;
    int rc = chunk_form_of(t, d, &form);
    store_abort(t);
    if (rc != 0) {
        return (struct disk_holding){.form = HOLDING_NONE};
    }
    return (struct disk_holding){.form = form == CHUNK_SHARD ? HOLDING_SHARD : HOLDING_FULL,
                                 .compressed = form == CHUNK_ZSTD};
}

enum holding_form holdings_form(struct swarm *w, uint32_t host, const struct digest *d) {
    return read_form(w, host, d).form;
}

struct disk_holding holdings_peek(struct swarm *w, uint32_t host, const struct digest *d) {
    struct disk_holding h = read_form(w, host, d);
    uint8_t head[CHUNK_SHARD_HEAD];
    size_t size = 0;
    if (h.form != HOLDING_SHARD) {
        return h;
    }
    struct txn *t = begin_read(store_of(w, host));
    struct erasure_shard shard;
    if (chunk_shard_head(t, d, head, &size) == 0 && erasure_parse(head, size, &shard)) {
        h.k = shard.k;
        h.index = shard.index;
    }
    store_abort(t);
    return h;
}

static bool has_digest(const uint8_t *bytes, size_t size, const struct digest *d) {
    struct digest found;
    digest_of(bytes, size, &found);
    return digest_equal(&found, d);
}

static bool read_full(struct store *store, const struct digest *d, uint8_t *out, size_t *ret_size) {
    struct txn *t = begin_read(store);
    int rc = chunk_get(t, d, out, CHUNK_STORED_MAX, ret_size);
    store_abort(t);
    return rc == 0 && has_digest(out, *ret_size, d);
}

/* The shard points into `space`, which has CHUNK_STORED_MAX bytes. */
static bool read_shard(struct store *store, const struct digest *d, uint8_t *space, struct erasure_shard *out) {
    struct txn *t = begin_read(store);
    enum chunk_form form = CHUNK_WHOLE;
    size_t size = 0;
    int rc = chunk_read(t, d, space, CHUNK_STORED_MAX, &form, &size);
    store_abort(t);
    return rc == 0 && form == CHUNK_SHARD && erasure_parse(space, size, out) && out->chunk_size <= CHUNK_STORED_MAX;
}

struct disk_holding holdings_read(struct swarm *w, uint32_t host, const struct digest *d) {
    struct disk_holding h = read_form(w, host, d);
    struct erasure_shard shard;
    size_t size = 0;
    uint8_t *space = malloc(CHUNK_STORED_MAX);
    CHECK(space);
    if (h.form == HOLDING_FULL) {
        h.intact = read_full(store_of(w, host), d, space, &size);
    } else if (h.form == HOLDING_SHARD && read_shard(store_of(w, host), d, space, &shard)) {
        h = (struct disk_holding){.form = HOLDING_SHARD, .intact = true, .k = shard.k, .index = shard.index};
    }
    free(space);
    return h;
}

/* Decodes the chunk from the first k distinct shards of this code, searching the stores from index `first` on. */
static bool decode(struct store *const *stores, uint32_t count, const struct digest *d, unsigned k, uint32_t first,
                   uint8_t *out, size_t *ret_size) {
    struct erasure_shard shards[ERASURE_K_MAX];
    struct erasure_tally tally = {0};
    uint8_t *space = malloc((size_t)k * CHUNK_STORED_MAX);
    CHECK(space && k <= ERASURE_K_MAX);
    for (uint32_t i = 0; i < count && tally.shards[k] < k; i++) {
        uint32_t next = tally.shards[k];
        struct erasure_shard *s = &shards[next];
        if (read_shard(stores[(first + i) % count], d, space + (size_t)next * CHUNK_STORED_MAX, s) && s->k == k &&
            s->chunk_size == shards[0].chunk_size) {
            erasure_count(&tally, k, s->index);
        }
    }
    bool decoded = tally.shards[k] == k;
    if (decoded) {
        erasure_decode(shards, out);
        *ret_size = shards[0].chunk_size;
    }
    free(space);
    return decoded && has_digest(out, *ret_size, d);
}

bool holdings_rebuild_with(struct swarm *w, struct store *const *others, uint32_t count, const struct digest *d,
                           uint8_t *out, size_t *ret_size) {
    const uint32_t all = w->count + count;
    struct store **stores = calloc(all, sizeof(*stores));
    bool found = false;
    CHECK(stores);
    for (uint32_t i = 0; i < all && !found; i++) {
        stores[i] = i < w->count ? store_of(w, i + 1) : others[i - w->count];
        found = read_full(stores[i], d, out, ret_size);
    }
    for (uint32_t first = 0; first < all && !found; first++) {
        for (unsigned k = 2; k <= ERASURE_K_MAX && !found; k++) {
            found = decode(stores, all, d, k, first, out, ret_size);
        }
    }
    free(stores);
    return found;
}

bool holdings_rebuild(struct swarm *w, const struct digest *d, uint8_t *out, size_t *ret_size) {
    return holdings_rebuild_with(w, NULL, 0, d, out, ret_size);
}

bool holdings_verify(struct swarm *w, uint32_t host, const struct digest *d) {
    struct erasure_shard shard;
    size_t size = 0;
    uint8_t *chunk = malloc(CHUNK_STORED_MAX), *space = malloc(CHUNK_STORED_MAX);
    CHECK(chunk && space);
    bool good = read_full(store_of(w, host), d, chunk, &size) ||
                (read_shard(store_of(w, host), d, space, &shard) && holdings_rebuild(w, d, chunk, &size) &&
                 erasure_matches(&shard, chunk, size));
    free(chunk);
    free(space);
    return good;
}
