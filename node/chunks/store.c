/*
 * Writes chunks to the local disk, in an order that keeps an older removal from deleting an acknowledged chunk.
 *
 * A chunk is deleted when an applied entry (index d) removes its last reference. It is needed again once an entry
 * (index a > d) adds a new one. Applied entries are reported to the loop in log order, and from the report of d on, the
 * deletion either waits in drops.c or is queued for the chunk writer. Queueing a write cancels a waiting deletion. So a
 * write that is queued after the report of a runs after every deletion with d < a.
 *
 * Either the report of a arrives while the bytes wait (EFFECT_REF_ADDED), or a was applied before they came. In the
 * second case a query finds the reference, but it may see a transaction whose reports have not all reached the loop. An
 * empty disk_read_latest therefore follows as a barrier. It completes in order with the writes, so by then every
 * transaction that the query could see has been reported.
 *
 * If a removal is reported meanwhile, the query is repeated. Otherwise the write would cancel that deletion, and the
 * chunk would take space until the next sweep.
 *
 * A claim, which states that the chunk is already stored, takes the same path: the chunk writer looks for the chunk
 * instead of writing it. A claim thus also runs after every such deletion, and the chunk is durable when it completes.
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/chunks/internal.h"
#include "node/chunks/swap_internal.h"
#include "node/store/deferred.h"
#include "node/store/store.h"

#define ARRIVAL_MAGIC 0x41525256u
#define ARRIVAL_WAIT_MS 10000 /* timeout for the reference to be applied */
#define ARRIVAL_WATCH_MS 500  /* extension of that timeout while the disk is the cause */
#define BATCHED_SIZE_MIN (128 * 1024)
#define BATCH_BYTES_MAX (19 << 20) /* A commit holds 20 MiB, and the rest of a larger batch would take another. */
#define GATHER_SHARE 2             /* of the duration of the last batch, so that a fast disk hardly waits */
#define GATHER_MS_MAX 60

/*
 * QUERYING ──▶ BARRIER or WAITING ──▶ WRITING. An arrival passes through CROWDED if the queued writes take all free
 * space. A large one first passes through GATHERED. A swap begins in WRITING.
 */
enum arrival_state {
    ARRIVAL_QUERYING,
    ARRIVAL_BARRIER,
    ARRIVAL_WAITING,
    ARRIVAL_GATHERED,
    ARRIVAL_CROWDED,
    ARRIVAL_WRITING
};

struct arrival {
    uint32_t magic;
    struct chunks *chunks;
    TAILQ_ENTRY(arrival) link;
    struct disk_op op; /* barrier, then write */
    struct timer timer;
    enum arrival_state state;
    bool is_reading; /* a query or the barrier is running */
    bool seen;       /* the reference was reported to the loop */
    bool dropped;    /* the chunk has lost its last reference since the query began */
    bool wait;
    bool is_batched; /* counted in batch.writing */
    uint32_t group;
    struct digest digest;
    struct version version;
    bool any_version;
    enum chunk_form form;
    bool replaces;
    bool swaps;         /* writes only in place of another copy */
    int refusal;        /* why the writer did not store it */
    bool before;        /* the chunk was already stored */
    struct blob *bytes; /* NULL: a claim */
    size_t size;
    store_chunk_cb *cb;
    void *ctx;
};

static struct arrival *arrival_of(struct disk_op *op) {
    struct arrival *a = CONTAINER(op, struct arrival, op);
    CHECK(a->magic == ARRIVAL_MAGIC);
    return a;
}

/* serve.c defers the hashing of chunks until the writes that were queued before them have ended. */
static void flush_deferred(struct chunks *c, size_t written) {
    if (c->deferred_behind_bytes > 0 && c->deferred_behind_bytes <= written) {
        hashing_flush(c->hashing);
    }
    c->deferred_behind_bytes -= MIN(written, c->deferred_behind_bytes);
}

static void arrival_free(struct arrival *a) {
    struct chunks *c = a->chunks;
    TAILQ_REMOVE(&c->arrivals, a, link);
    CHECK(c->waiting_bytes >= a->size);
    c->waiting_bytes -= a->size;
    if (a->state == ARRIVAL_WRITING) {
        CHECK(c->writing_bytes >= a->size);
        c->writing_bytes -= a->size;
        flush_deferred(c, a->size);
    }
    timer_stop(c->params.timers, &a->timer);
    blob_unref(a->bytes);
    a->magic = 0;
    free(a);
}

static void arrival_finish(struct arrival *a, int status) {
    store_chunk_cb *cb = a->cb;
    void *ctx = a->ctx;
    bool stopped = a->chunks->stopped, before = a->before;
    if (status == ERR_NO_SPACE && a->wait && a->chunks->is_yielding) {
        status = ERR_BUSY;
    }
    arrival_free(a);
    if (!stopped) {
        cb(ctx, status, before);
    }
}

static int claim_or_write(struct txn *t, const struct arrival *a) {
    enum chunk_form held;
    if (!a->bytes) {
        if (a->form == CHUNK_SHARD) {
            return chunk_form_of(t, &a->digest, &held);
        }
        return chunk_has(t, &a->digest);
    }
    if (a->swaps) {
        TRY(chunk_form_of(t, &a->digest, &held));
    }
    if (a->replaces) {
        return chunk_replace(t, &a->digest, a->form, a->bytes->bytes, a->size);
    }
    return chunk_add(t, &a->digest, a->form, a->bytes->bytes, a->size);
}

static int write_run(struct txn *t, struct disk_op *op) {
    struct arrival *a = CONTAINER(op, struct arrival, op);
    uint64_t written = store_txn_bytes(t);
    if (a->size >= BATCHED_SIZE_MIN) {
        txn_defer_values(t, (struct slice){a->bytes->bytes, a->size}); /* The arrival keeps them until write_done. */
    }
    int rc = claim_or_write(t, a);
    txn_defer_values(t, (struct slice){0});
    a->before = rc == 0 && store_txn_bytes(t) == written;
    /* These results concern only this chunk, so they reach write_done without failing the transaction. */
    if (rc == ERR_NOT_FOUND || rc == ERR_EXISTS) {
        a->refusal = rc;
        return 0;
    }
    a->refusal = 0;
    return rc;
}

static void arrival_write(struct arrival *a);
static void read_reference(struct arrival *a);
static void batch_written(struct chunks *c);

static void write_done(struct disk_op *op, int status) {
    struct arrival *a = arrival_of(op), *next;
    struct chunks *c = a->chunks;
    CHECK(status == 0 || status == ERR_NO_SPACE);
    if (status == ERR_NO_SPACE) {
        c->params.metrics->disk_refusals[DISK_CHUNKS]++;
    } else {
        status = a->refusal;
    }
    if (status == 0 && !a->before && !c->stopped) {
        repair_retry_if_lost(c, &a->digest);
    }
    if (!a->any_version && !c->stopped) {
        yield_note_client(c, a->size);
    }
    if (a->is_batched) {
        batch_written(c);
    }
    arrival_finish(a, status);
    for (a = TAILQ_FIRST(&c->arrivals); a && !c->stopped; a = next) {
        next = TAILQ_NEXT(a, link);
        if (a->state == ARRIVAL_CROWDED) {
            arrival_write(a);
        }
    }
}

bool store_chunk_fits(const struct chunks *c, uint64_t size) {
    return disk_has_space(c->params.disk, DISK_CHUNKS, size);
}

static void queue_write(struct arrival *a) {
    struct chunks *c = a->chunks;
    if (a->state == ARRIVAL_GATHERED) {
        a->is_batched = true;
        c->batch.writing++;
    }
    a->state = ARRIVAL_WRITING;
    c->writing_bytes += a->size;
    a->op = (struct disk_op){.run = write_run, .done = write_done, .refusable = a->bytes != NULL};
    disk_write(c->params.disk, DISK_CHUNKS, &a->op);
}

/*
 * The disk's free space does not reflect queued writes, which must not use up the reserve. A chunk that would fit
 * without them waits for them, because they may turn out to reuse freed space.
 */
static void arrival_write(struct arrival *a) {
    struct chunks *c = a->chunks;
    CHECK(a->state != ARRIVAL_WRITING);
    if (a->dropped) {
        read_reference(a);
        return;
    }
    if (a->bytes && !store_chunk_fits(c, c->writing_bytes + a->size)) {
        a->state = ARRIVAL_CROWDED;
        if (c->writing_bytes == 0 || !store_chunk_fits(c, a->size)) {
            c->params.metrics->disk_refusals[DISK_CHUNKS]++;
            arrival_finish(a, ERR_NO_SPACE);
        }
        return;
    }
    timer_stop(c->params.timers, &a->timer);
    witness_keep(c, &a->digest);
    sweep_spare(c, &a->digest);
    swap_restart(c, &a->digest);
    queue_write(a);
}

/* ---- batches of large chunks ---- */

/* The oldest gathered arrival of this version, or else of any. */
static struct arrival *next_gathered(const struct chunks *c, const struct version *version) {
    struct arrival *a, *oldest = NULL;
    TAILQ_FOREACH(a, &c->arrivals, link) {
        if (a->state != ARRIVAL_GATHERED) {
            continue;
        }
        if (memcmp(&a->version, version, sizeof(*version)) == 0) {
            return a;
        }
        if (!oldest) {
            oldest = a;
        }
    }
    return oldest;
}

/* References are applied in any order. A batch restores that of each file, so that a get reads the disk in sequence. */
static void batch_due(struct timer *t) {
    struct chunks *c = CONTAINER(t, struct chunks, batch.timer);
    struct version version = {0};
    struct arrival *a;
    while (!c->stopped && (a = next_gathered(c, &version)) != NULL) {
        version = a->version;
        arrival_write(a);
        if (c->batch.writing > 0 && c->writing_bytes >= BATCH_BYTES_MAX) {
            break;
        }
    }
    timer_stop(c->params.timers, t); /* The callback of a refused chunk may have started it. */
    c->batch.count = c->batch.writing;
    c->batch.began_ms = clock_now_ms(c->params.clock);
}

static uint32_t count_gathered(const struct chunks *c) {
    const struct arrival *a;
    uint32_t count = 0;
    TAILQ_FOREACH(a, &c->arrivals, link) {
        count += a->state == ARRIVAL_GATHERED;
    }
    return count;
}

/* The chunks of a run become ready within moments, and the first must not take a commit for itself. So a batch waits
 * in proportion to the part of the last one that it lacks. Chunks that come one at a time do not wait. */
static void schedule_batch(struct chunks *c) {
    if (c->batch.writing > 0 || c->stopped) {
        return;
    }
    const uint32_t count = count_gathered(c);
    if (count == 0) {
        return;
    }
    uint64_t at_ms = clock_now_ms(c->params.clock);
    if (count < c->batch.count) {
        at_ms += c->batch.gather_ms * (c->batch.count - count) / c->batch.count;
    }
    if (c->batch.timer.slot == 0 || at_ms < c->batch.timer.at_ms) {
        c->batch.timer.fire = batch_due;
        timer_start(c->params.timers, &c->batch.timer, at_ms);
    }
}

static void batch_written(struct chunks *c) {
    const uint64_t took_ms = clock_now_ms(c->params.clock) - c->batch.began_ms;
    CHECK(c->batch.writing > 0);
    c->batch.writing--;
    c->batch.gather_ms = MIN(took_ms / GATHER_SHARE, GATHER_MS_MAX);
    schedule_batch(c);
}

static void arrival_referenced(struct arrival *a) {
    if (a->size < BATCHED_SIZE_MIN) {
        arrival_write(a);
        return;
    }
    a->state = ARRIVAL_GATHERED;
    schedule_batch(a->chunks);
}

/* ---- waiting for the reference ---- */

static void barrier_done(struct disk_op *op, int status) {
    struct arrival *a = arrival_of(op);
    a->is_reading = false;
    if (a->chunks->stopped) {
        arrival_free(a);
    } else if (status) {
        arrival_finish(a, status);
    } else {
        arrival_referenced(a);
    }
}

static void reference_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                           size_t size) {
    struct arrival *a = ctx;
    (void)config;
    CHECK(a->magic == ARRIVAL_MAGIC);
    a->is_reading = false;
    if (a->seen) {
        arrival_referenced(a);
        return;
    }
    int rc = status;
    if (rc == 0) {
        rc = machine_status_response(result, size);
    }
    if (rc == 0) {
        a->state = ARRIVAL_BARRIER;
        a->is_reading = true;
        a->op = (struct disk_op){.run = disk_barrier, .done = barrier_done};
        disk_read_latest(a->chunks->params.disk, DISK_META, &a->op);
    } else if (rc == ERR_NOT_FOUND && a->wait) {
        a->state = ARRIVAL_WAITING;
    } else {
        arrival_finish(a, rc);
    }
}

static void arrival_fire(struct timer *t) {
    struct arrival *a = CONTAINER(t, struct arrival, timer);
    CHECK(a->magic == ARRIVAL_MAGIC);
    if (a->is_reading || a->state == ARRIVAL_GATHERED) {
        timer_start(a->chunks->params.timers, &a->timer, clock_now_ms(a->chunks->params.clock) + ARRIVAL_WATCH_MS);
    } else {
        arrival_finish(a, ERR_TIMEOUT);
    }
}

static void read_reference(struct arrival *a) {
    struct query q = {.kind = a->any_version ? QUERY_USED : QUERY_REF, .u.chunk = {a->digest, a->version}};
    a->state = ARRIVAL_QUERYING;
    a->seen = a->dropped = false;
    a->is_reading = true;
    groups_query_local(a->chunks->params.groups, a->group, &q, reference_read, a);
}

static struct arrival *arrival_new(struct chunks *c, const struct store_request *r, store_chunk_cb *cb, void *ctx) {
    struct arrival *a = calloc(1, sizeof(*a));
    size_t size = r->bytes ? r->bytes->size : 0;
    CHECK(a && size <= CHUNK_STORED_MAX && r->form < CHUNK_FORMS);
    a->magic = ARRIVAL_MAGIC;
    a->chunks = c;
    a->group = r->group;
    a->digest = *r->digest;
    a->any_version = r->version == NULL;
    if (r->version) {
        a->version = *r->version;
    }
    a->form = r->form;
    a->replaces = r->replaces;
    a->bytes = r->bytes;
    a->size = size;
    a->wait = r->wait;
    a->cb = cb;
    a->ctx = ctx;
    a->timer.fire = arrival_fire;
    c->waiting_bytes += size;
    TAILQ_INSERT_TAIL(&c->arrivals, a, link);
    return a;
}

void store_chunk_as(struct chunks *c, const struct store_request *request, store_chunk_cb *cb, void *ctx) {
    struct arrival *a = arrival_new(c, request, cb, ctx);
    timer_start(c->params.timers, &a->timer,
                clock_now_ms(c->params.clock) + groups_timeout_ms(c->params.groups, a->group, ARRIVAL_WAIT_MS));
    read_reference(a);
}

void store_chunk(struct chunks *c, uint32_t group, const struct digest *digest, const struct version *version,
                 struct blob *bytes, bool wait, store_chunk_cb *cb, void *ctx) {
    const struct store_request r = {.group = group, .digest = digest, .version = version, .bytes = bytes, .wait = wait};
    store_chunk_as(c, &r, cb, ctx);
}

/* A swap needs no reference and leaves a waiting deletion alone, because it never brings back a deleted chunk. */
void store_swap(struct chunks *c, const struct digest *digest, enum chunk_form form, struct blob *bytes,
                store_chunk_cb *cb, void *ctx) {
    CHECK(bytes);
    CHECK(form != CHUNK_WHOLE);
    const struct store_request r = {.digest = digest, .form = form, .bytes = bytes, .replaces = true};
    struct arrival *a = arrival_new(c, &r, cb, ctx);
    a->swaps = true;
    queue_write(a);
}

static bool waits_for(const struct arrival *a, const struct machine_effect *effect) {
    if (a->state >= ARRIVAL_GATHERED || !digest_equal(&a->digest, &effect->digest)) {
        return false;
    }
    return a->any_version || memcmp(&a->version, &effect->version, sizeof(a->version)) == 0;
}

/* A reference was applied, so the chunks that wait for it may be written. */
void store_chunk_effect(struct chunks *c, const struct machine_effect *effect) {
    struct arrival *a, *next;
    for (a = TAILQ_FIRST(&c->arrivals); a; a = next) {
        next = TAILQ_NEXT(a, link);
        if (waits_for(a, effect)) {
            a->seen = true;
            if (!a->is_reading) {
                arrival_referenced(a);
            }
        }
    }
}

void store_chunk_dropped(struct chunks *c, const struct digest *digest) {
    struct arrival *a;
    TAILQ_FOREACH(a, &c->arrivals, link) {
        if (digest_equal(&a->digest, digest)) {
            a->dropped = true;
        }
    }
}

void store_chunk_release(struct chunks *c) {
    timer_stop(c->params.timers, &c->batch.timer);
    while (!TAILQ_EMPTY(&c->arrivals)) {
        arrival_free(TAILQ_FIRST(&c->arrivals));
    }
}
