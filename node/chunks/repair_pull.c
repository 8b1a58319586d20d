/* Fetches missing chunks from other nodes and stores them, within the repair budget. Repairs, new replicas and drains
 * all take this path: rebuild the whole chunk, verify its digest, and store it or this replica's shard of it. A
 * chunk that arrives compressed stays so, unless the shard is smaller.
 *
 * A shard is stored only where the disk holds nothing of the chunk. A corrupt or outdated shard is replaced by a full
 * copy, which swap.c converts later, so stale knowledge here cannot destroy one of the last k shards (CODING.md, R2).
 */
#include <inttypes.h>
#include <stdlib.h>

#include "node/base/container.h"
#include "node/chunks/repair_internal.h"
#include "node/groups/slots.h"

#define REPAIR_REFS 16 /* references of one chunk that are searched for a confirmed one */

static struct repair_item *pull_item(struct pull *p) {
    CHECK(p->magic == PULL_MAGIC);
    CHECK(p->item && p->item->magic == ITEM_MAGIC && p->item->state == ITEM_PULLING);
    return p->item;
}

void repair_log_repaired(const struct repair_item *it, bool is_fetched) {
    const struct chunks *c = it->repair->chunks;
    char hex[HEX_SIZE(SHOWN_DIGEST)];
    hex_encode(it->digest.bytes, SHOWN_DIGEST, hex);
    if (is_fetched) {
        damage_mended(c->params.damage, DAMAGE_CHUNK, "repaired chunk %s... of arc %" PRIu32 " from another node", hex,
                      it->group - 1);
    } else {
        damage_mended(c->params.damage, DAMAGE_CHUNK,
                      "the corrupt chunk %s... of arc %" PRIu32 " is no longer needed here", hex, it->group - 1);
    }
}

/* ERR_NOT_FOUND: the chunk has no reference any more. */
static void pull_over(struct pull *p, int status) {
    struct repair_item *it = pull_item(p);
    p->item = NULL;
    pace_refund(groups_pace(p->repair->chunks->params.groups), PACE_CHUNKS, CHUNK_STORED_MAX - p->size);
    if (it->gone) {
        free(it);
    } else if (status == 0 || status == ERR_NOT_FOUND) {
        if (status == 0) {
            p->repair->chunks->params.metrics->chunks_repaired++;
            p->repair->chunks->params.metrics->chunks_repaired_bytes += p->size;
            /* The mark may have changed meanwhile, and a full copy of a marked chunk must be converted. */
            it->again = it->again || groups_has_feature(p->repair->chunks->params.groups, FEATURE_CODED_CHUNKS);
        }
        if (it->bad) {
            repair_log_repaired(it, status == 0);
        }
        it->bad = false;
        repair_item_settled(it);
    } else {
        repair_item_failed(it);
    }
    p->repair->work(p->repair);
}

static void pull_stored(void *ctx, int status, bool before) {
    (void)before;
    pull_over(ctx, status);
}

static int cut_run(struct txn *t, struct disk_op *op) {
    struct pull *p = CONTAINER(op, struct pull, cut);
    (void)t;
    p->shard = malloc(shard_size(p->k, p->size));
    if (!p->shard) {
        return ERR_NOMEM;
    }
    p->shard_size = shard_cut(&p->digest, p->chunk, p->size, p->k, p->slot, p->shard);
    return 0;
}

static void shard_ready(struct disk_op *op, int status) {
    struct pull *p = CONTAINER(op, struct pull, cut);
    const struct repair_item *it = pull_item(p);
    struct chunks *c = p->repair->chunks;
    struct blob *shard = status ? NULL : blob_take(p->shard, p->shard_size);
    free(p->chunk);
    p->chunk = p->shard = NULL;
    if (c->stopped) {
        blob_unref(shard);
    } else if (status || it->gone) {
        blob_unref(shard);
        pull_over(p, status);
    } else {
        const struct store_request r = {.group = it->group, .digest = &it->digest, .form = CHUNK_SHARD, .bytes = shard};
        store_chunk_as(c, &r, pull_stored, p);
    }
}

static void pull_fetched(void *ctx, int status, uint8_t *stored, size_t size) {
    struct pull *p = ctx;
    struct repair_item *it = pull_item(p);
    struct blob *frame = status ? NULL : fetch_frame(p->fetch);
    bool cuts = p->k > 0 && !it->occupied && !it->bad;
    p->fetch = NULL;
    it->nowhere = status == ERR_NOT_FOUND;
    repair_item_recount(it);
    if (status || it->gone) {
        free(stored);
        pull_over(p, status == ERR_NOT_FOUND || !status ? ERR_UNAVAILABLE : status);
    } else if (frame && (!cuts || frame->size <= shard_size(p->k, size))) {
        const struct store_request r = {
            .group = it->group, .digest = &it->digest, .form = CHUNK_ZSTD, .bytes = blob_ref(frame)};
        free(stored);
        p->size = frame->size;
        store_chunk_as(p->repair->chunks, &r, pull_stored, p);
    } else if (cuts) {
        p->size = size;
        p->chunk = stored;
        p->digest = it->digest;
        p->slot = groups_slot(p->repair->chunks->params.groups, it->group);
        p->cut = (struct disk_op){.run = cut_run, .done = shard_ready};
        disk_work(p->repair->chunks->params.disk, &p->cut);
    } else {
        p->size = size;
        store_chunk(p->repair->chunks, it->group, &it->digest, NULL, blob_take(stored, size), false, pull_stored, p);
    }
}

/* ERR_NOT_FOUND: the chunk has no reference. Only the local references show whether its write was acknowledged. A
 * peer's request does not, because the peer may be repairing the same chunk. */
static int pull_references(struct pull *p, const uint8_t *bytes, size_t size) {
    struct repair_item *it = p->item;
    struct page_reader page;
    struct ref_row row;
    bool used = false, promised = false;
    int rc = page_open(bytes, size, &page);
    while (!rc && (rc = page_ref_next(&page, &row)) == 0) {
        if (digest_equal(&row.digest, &it->digest)) {
            used = true;
            p->k = row.k;
            promised = promised || !row.pending;
        }
    }
    if (used && rc == ERR_NOT_FOUND) {
        it->promised = it->promised || promised;
        repair_item_recount(it);
        return 0;
    }
    return rc;
}

static void pull_used(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct pull *p = ctx;
    struct repair_item *it = pull_item(p);
    (void)config;
    int rc = status ? status : pull_references(p, result, size);
    if (!rc && !store_chunk_room(p->repair->chunks, CHUNK_STORED_MAX)) {
        rc = ERR_NO_SPACE;
    }
    if (rc || it->gone) {
        pull_over(p, rc);
    } else {
        p->fetch = fetch_begin(p->repair->chunks, &it->digest, FETCH_REPAIR, pull_fetched, p);
    }
}

/* The references are read first, so that an unreferenced chunk is not requested forever. */
static void pull_begin(struct pull *p, struct repair_item *it) {
    struct query q = {.kind = QUERY_REFS,
                      .limit = chunks_page_rows(p->repair->chunks, REPAIR_REFS),
                      .after_digest = it->digest}; /* no version is all zeros */
    const struct chunks *c = p->repair->chunks;
    CHECK(!p->item && it->state == ITEM_MISSING);
    pace_spend(groups_pace(c->params.groups), clock_now_ms(c->params.clock), PACE_CHUNKS, CHUNK_STORED_MAX);
    p->size = 0;
    repair_item_detach(it);
    it->state = ITEM_PULLING;
    p->item = it;
    groups_query_local(p->repair->chunks->params.groups, it->group, &q, pull_used, p);
}

void repair_pull_some(struct repair *r) {
    const struct chunks *c = r->chunks;
    uint64_t now = clock_now_ms(c->params.clock);
    for (uint32_t i = 0; i < REPAIR_PULLS && !TAILQ_EMPTY(&r->missing); i++) {
        if (r->pulls[i].item) {
            continue;
        }
        uint64_t wait_ms = pace_wait_ms(groups_pace(c->params.groups), now, PACE_CHUNKS);
        if (wait_ms > 0) {
            timer_start(c->params.timers, &r->pause, now + wait_ms);
            return;
        }
        pull_begin(&r->pulls[i], TAILQ_FIRST(&r->missing));
    }
}
