/* The only place where a full copy becomes a shard.
 *
 *   QUEUED ──▶ look at the form ──▶ read the mark ──▶ verify and cut ──▶ write ──▶ gone
 *     ▲  └──▶ POSTPONED: the group is degraded, or a step failed; back to the queue after a pause
 *     └────── restarted: the node stored or confirmed the chunk, or its mark was removed
 *
 * This node may have acknowledged a full copy for a reference that its own tables do not show, because a crash or a
 * snapshot took them back. The mark is therefore read from the leader. An acknowledgement from before the swap began
 * belongs to a committed reference, so the leader has removed the mark. A later one restarts the swap, or else its
 * write is queued behind the swap's and replaces the shard. */
#include "node/chunks/swap_internal.h"

#include <stdlib.h>

#include "node/base/container.h"
#include "node/chunks/copies_internal.h"
#include "node/groups/placement/absence.h"
#include "node/groups/placement/slots.h"
#include "node/machine/files/marks.h"

#define SWAP_MAGIC 0x53574150u
#define SWAP_PURPOSE PACE_RESTORE /* Swaps free the space that decoded chunks take, so they get the same share. */
#define SWAPS_AT_ONCE 4
#define SWAP_RETRY_MS 2000

struct swap_item {
    struct digest digest;
    UT_hash_handle hh;
    TAILQ_ENTRY(swap_item) link; /* unless it is running */
    bool restarted;
};
TAILQ_HEAD(swap_items, swap_item);

struct swap_run {
    struct disk_op op;
    uint32_t magic;
    struct swaps *swaps;
    struct swap_item *item; /* NULL: idle */
    struct digest digest;
    uint8_t k, slot;
    uint8_t *shard; /* NULL after the cut: the copy is no larger than a shard */
    size_t shard_size;
};

struct swaps {
    struct chunks *chunks;
    struct swap_item *items; /* by digest */
    struct swap_items queued, postponed;
    struct timer retry, pause;
    struct swap_scan scan;
    struct swap_run runs[SWAPS_AT_ONCE];
};

enum swap_outcome { SWAP_DONE, SWAP_POSTPONED };

static void work(struct swaps *s);

static struct swap_run *run_of(void *ctx) {
    struct swap_run *run = ctx;
    CHECK(run->magic == SWAP_MAGIC && run->item);
    return run;
}

/* Returns the limit of the table. The scan continues only while the table is less than half full, so adding two pages
 * guarantees that its next page fits. */
static uint32_t swaps_max(const struct swaps *s) {
    return s->chunks->params.tuning.repair_items + 2 * SWAP_SCAN_PAGE;
}

static void postpone(struct swaps *s, struct swap_item *item) {
    const struct chunks_params *p = &s->chunks->params;
    TAILQ_INSERT_TAIL(&s->postponed, item, link);
    if (s->retry.slot == 0) {
        timer_start(p->timers, &s->retry, clock_now_ms(p->clock) + SWAP_RETRY_MS);
    }
}

static void item_free(struct swaps *s, struct swap_item *item) {
    CHECK(s->items);
    HASH_DEL(s->items, item);
    free(item);
}

static void run_end(struct swap_run *run, enum swap_outcome outcome) {
    struct swaps *s = run->swaps;
    struct swap_item *item = run->item;
    if (s->chunks->stopped) {
        return;
    }
    free(run->shard);
    run->shard = NULL;
    run->item = NULL;
    if (outcome == SWAP_POSTPONED || item->restarted) {
        postpone(s, item);
    } else {
        item_free(s, item);
    }
    work(s);
}

/* An arc that was coded while a host was out may depend on that host's full copies, until it has its voters back. If
 * one of those is a witness, it is decoded anyway. */
static bool needs_full_copy(const struct groups *g, uint32_t group) {
    struct absence_view view;
    if (!groups_absence_view(g, group, NULL, &view)) {
        return false;
    }
    return absence_bars_shard(&view, groups_self(g)) || groups_places_witness(g, group);
}

/* A full copy is worth keeping while another replica may have lost its shard. A scarce disk does not wait for replicas
 * that only miss chunks, because they may be waiting for space too. */
static bool may_swap(const struct chunks *c, const struct digest *digest, uint8_t k) {
    const struct groups *g = c->params.groups;
    const uint32_t group = chunks_group_of(c, digest);
    if (!groups_has_parity(g, group, k) || needs_full_copy(g, group)) {
        return false;
    }
    return disk_space_low(c->params.disk) || !groups_others_miss_chunks(g, group);
}

/* ERR_NOT_FOUND: the copy was deleted meanwhile. */
static enum swap_outcome outcome_of(int status) {
    if (status == 0 || status == ERR_NOT_FOUND) {
        return SWAP_DONE;
    }
    return SWAP_POSTPONED;
}

static void shard_stored(void *ctx, int status, bool before) {
    struct swap_run *run = run_of(ctx);
    (void)before;
    if (status == 0) {
        run->swaps->chunks->params.metrics->chunks_swapped++;
    }
    run_end(run, outcome_of(status));
}

static int verify_and_cut(struct txn *t, struct swap_run *run, uint8_t chunk[CHUNK_STORED_MAX]) {
    enum chunk_form form;
    size_t size = 0, held = 0;
    TRY(chunk_get(t, &run->digest, chunk, CHUNK_STORED_MAX, &size));
    TRY(copies_verify(&run->digest, chunk, size));
    TRY(chunk_held_size(t, &run->digest, &form, &held));
    if (held <= shard_size(run->k, size)) {
        return 0;
    }
    run->shard = malloc(shard_size(run->k, size));
    if (!run->shard) {
        return ERR_NOMEM;
    }
    run->shard_size = shard_cut(&run->digest, chunk, size, run->k, run->slot, run->shard);
    return 0;
}

static int cut_run(struct txn *t, struct disk_op *op) {
    uint8_t *chunk = malloc(CHUNK_STORED_MAX);
    if (!chunk) {
        return ERR_NOMEM;
    }
    int rc = verify_and_cut(t, CONTAINER(op, struct swap_run, op), chunk);
    free(chunk);
    return rc;
}

/* Repair replaces a corrupt copy, and then adds the chunk again. */
static void cut_done(struct disk_op *op, int status) {
    struct swap_run *run = run_of(op);
    struct chunks *c = run->swaps->chunks;
    if (c->stopped) {
        return;
    }
    if (status == ERR_CORRUPT) {
        repair_note_read(c, &run->digest, status, true);
        run_end(run, SWAP_DONE);
    } else if (!run->shard) {
        run_end(run, outcome_of(status));
    } else if (run->item->restarted || !may_swap(c, &run->digest, run->k)) {
        run_end(run, SWAP_POSTPONED);
    } else {
        struct blob *shard = blob_take(run->shard, run->shard_size);
        run->shard = NULL;
        store_swap(c, &run->digest, CHUNK_SHARD, shard, shard_stored, run);
    }
}

static void mark_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct swap_run *run = run_of(ctx);
    struct chunks *c = run->swaps->chunks;
    struct chunk_mark mark;
    (void)config;
    int rc = status;
    if (rc == 0) {
        rc = machine_mark_response(result, size, &mark);
    }
    if (rc == 0 && mark.k == 0) {
        run_end(run, SWAP_DONE);
    } else if (rc != 0 || c->stopped || !may_swap(c, &run->digest, mark.k)) {
        run_end(run, SWAP_POSTPONED);
    } else {
        pace_spend(groups_pace(c->params.groups), clock_now_ms(c->params.clock), PACE_CHUNKS, SWAP_PURPOSE,
                   CHUNK_STORED_MAX);
        run->k = mark.k;
        run->slot = groups_slot(c->params.groups, chunks_group_of(c, &run->digest));
        run->op = (struct disk_op){.run = cut_run, .done = cut_done};
        disk_read(c->params.disk, DISK_CHUNKS, &run->op);
    }
}

static int find_copy_run(struct txn *t, struct disk_op *op) {
    return chunk_has(t, &CONTAINER(op, struct swap_run, op)->digest);
}

static void copy_found(struct disk_op *op, int status) {
    struct swap_run *run = run_of(op);
    struct chunks *c = run->swaps->chunks;
    const struct query q = {.kind = QUERY_MARK, .u.chunk.digest = run->digest};
    if (status != 0 || c->stopped) {
        run_end(run, status == ERR_NOT_FOUND ? SWAP_DONE : SWAP_POSTPONED);
    } else {
        groups_query(c->params.groups, chunks_group_of(c, &run->digest), &q, CHUNKS_ATTEMPT_MS, mark_read, run);
    }
}

/* Returns NULL if every queued chunk has to wait, or belongs to a group that has left. */
static struct swap_item *take_item(struct swaps *s) {
    struct swap_item *item;
    while ((item = TAILQ_FIRST(&s->queued)) != NULL) {
        struct groups_summary replica;
        TAILQ_REMOVE(&s->queued, item, link);
        groups_summary(s->chunks->params.groups, chunks_group_of(s->chunks, &item->digest), &replica);
        if (!replica.raft) {
            item_free(s, item);
        } else if (may_swap(s->chunks, &item->digest, 0)) {
            return item;
        } else {
            postpone(s, item);
        }
    }
    return NULL;
}

static void work(struct swaps *s) {
    const struct chunks_params *p = &s->chunks->params;
    const uint64_t now = clock_now_ms(p->clock);
    uint64_t wait_ms = 0;
    if (!TAILQ_EMPTY(&s->queued)) {
        wait_ms = yield_wait_ms(s->chunks, PACE_CHUNKS, SWAP_PURPOSE, 0);
    }
    if (wait_ms > 0) {
        timer_start(p->timers, &s->pause, now + wait_ms);
        return;
    }
    for (struct swap_run *run = s->runs; run < s->runs + SWAPS_AT_ONCE; run++) {
        if (run->item) {
            continue;
        }
        run->item = take_item(s);
        if (run->item) {
            run->item->restarted = false;
            run->digest = run->item->digest;
            run->op = (struct disk_op){.run = find_copy_run, .done = copy_found};
            disk_read(p->disk, DISK_CHUNKS, &run->op);
        }
    }
    if (HASH_COUNT(s->items) < swaps_max(s) / 2) {
        swap_scan_step(&s->scan);
    }
}

static void pause_fire(struct timer *t) {
    work(CONTAINER(t, struct swaps, pause));
}

static void retry_fire(struct timer *t) {
    struct swaps *s = CONTAINER(t, struct swaps, retry);
    TAILQ_CONCAT(&s->queued, &s->postponed, link);
    work(s);
}

void swap_add(struct chunks *c, const struct digest *digest) {
    struct swaps *s = c->swaps;
    struct swap_item *item;
    HASH_FIND(hh, s->items, digest, sizeof(*digest), item);
    if (item) {
        item->restarted = true; /* a running swap may have seen an older state */
    } else if (HASH_COUNT(s->items) >= swaps_max(s)) {
        s->scan.wanted = true;
    } else if (!c->stopped) {
        item = calloc(1, sizeof(*item));
        CHECK(item);
        item->digest = *digest;
        HASH_ADD(hh, s->items, digest, sizeof(item->digest), item);
        TAILQ_INSERT_TAIL(&s->queued, item, link);
        if (s->pause.slot == 0) {
            timer_start(c->params.timers, &s->pause, clock_now_ms(c->params.clock));
        }
    }
}

void swap_restart(struct chunks *c, const struct digest *digest) {
    for (struct swap_run *run = c->swaps->runs; run < c->swaps->runs + SWAPS_AT_ONCE; run++) {
        if (run->item && (!digest || digest_equal(&run->digest, digest))) {
            run->item->restarted = true;
        }
    }
}

bool chunks_are_swapping(const struct chunks *c, uint32_t group) {
    for (const struct swap_item *item = c->swaps->items; item; item = item->hh.next) {
        if (chunks_group_of(c, &item->digest) == group) {
            return true;
        }
    }
    return false;
}

void swap_add_page(struct chunks *c, const struct digest *digests, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        swap_add(c, &digests[i]);
    }
    work(c->swaps);
}

int swap_new(struct chunks *c) {
    struct swaps *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->chunks = c;
    s->scan = (struct swap_scan){.chunks = c};
    s->retry.fire = retry_fire;
    s->pause.fire = pause_fire;
    TAILQ_INIT(&s->queued);
    TAILQ_INIT(&s->postponed);
    for (unsigned i = 0; i < SWAPS_AT_ONCE; i++) {
        s->runs[i] = (struct swap_run){.magic = SWAP_MAGIC, .swaps = s};
    }
    c->swaps = s;
    return 0;
}

void swap_stop(struct chunks *c) {
    timer_stop(c->params.timers, &c->swaps->retry);
    timer_stop(c->params.timers, &c->swaps->pause);
}

void swap_free(struct chunks *c) {
    struct swaps *s = c->swaps;
    struct swap_item *item, *next;
    if (!s) {
        return;
    }
    swap_stop(c);
    HASH_ITER(hh, s->items, item, next) {
        item_free(s, item);
    }
    for (unsigned i = 0; i < SWAPS_AT_ONCE; i++) {
        free(s->runs[i].shard);
    }
    free(s);
    c->swaps = NULL;
}
