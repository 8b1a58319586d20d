/* Announces the stripes of a long read (node/chunks/STRIPES.md). Each block has its own row, so the digests of a stripe
 * take a query for each. They are only hints: the read of a block queries its row again. */
#include "node/chunks/stripes.h"

#include <stdlib.h>

#include "crypto/check.h"
#include "node/fs/internal.h"

#define LOOKUPS_MAX 32

struct stripe_lookup {
    LIST_ENTRY(stripe_lookup) link;
    struct fs *fs;
    struct stripe stripe;
    uint32_t pending; /* queries */
};

static void lookup_free(struct stripe_lookup *lookup) {
    LIST_REMOVE(lookup, link);
    lookup->fs->lookup_count--;
    free(lookup);
}

static void block_found(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct stripe_lookup *lookup = ctx;
    struct fs_response response = {0};
    struct fs_block block = {0};
    (void)config;
    if (status == 0 && fs_decode_block_row(result, size, &response, &block) == 0 && block.chunk.size > 0) {
        lookup->stripe.chunks[lookup->stripe.count++] = block.chunk.digest;
    }
    if (--lookup->pending == 0) {
        stripe_announce(lookup->fs->params.chunks, &lookup->stripe);
        lookup_free(lookup);
    }
}

static void look_up(const struct fs_call *call, const struct stripe *stripe) {
    struct fs *fs = call->fs;
    const uint64_t first = (stripe->start + FS_BLOCK - 1) / FS_BLOCK, end = (stripe->end + FS_BLOCK - 1) / FS_BLOCK;
    CHECK(end - first <= STRIPE_CHUNKS_MAX);
    if (first == end || fs->lookup_count == LOOKUPS_MAX) {
        return;
    }
    struct stripe_lookup *lookup = malloc(sizeof(*lookup));
    if (!lookup) {
        return;
    }
    *lookup = (struct stripe_lookup){.fs = fs, .stripe = *stripe, .pending = (uint32_t)(end - first)};
    LIST_INSERT_HEAD(&fs->lookups, lookup, link);
    fs->lookup_count++;

    const uint32_t group = groups_of(fs->params.groups, name_position(&call->name));
    struct query query = {
        .kind = QUERY_FS,
        .name = call->name,
        .u.fs = {.op = FS_BLOCK_ROW, .snapshot = call->request.snapshot, .inode = call->request.inode}};
    for (query.u.fs.offset = first; query.u.fs.offset < end; query.u.fs.offset++) {
        groups_read(fs->params.groups, group, &query, NULL, CHUNKS_ATTEMPT_MS, block_found, lookup);
    }
}

void fs_stripes_advance(const struct fs_call *call) {
    if (call->request.op != FS_READ || call->request.length != 0) {
        return;
    }
    const uint64_t start = call->request.offset * FS_BLOCK, end = start + FS_BLOCK;
    const struct read_progress progress = {.file = name_position(&call->name) ^ call->request.inode,
                                           .chunk_start = start,
                                           .chunk_end = end,
                                           .range_start = start,
                                           .range_end = end,
                                           .fetched_end = end,
                                           .known_end = call->inode.size};
    struct stripe stripe;
    if (long_read_advance(call->fs->params.chunks, call->fetch, &progress, &stripe)) {
        look_up(call, &stripe);
    }
}

void fs_stripes_release(struct fs *fs) {
    while (!LIST_EMPTY(&fs->lookups)) {
        lookup_free(LIST_FIRST(&fs->lookups));
    }
}
