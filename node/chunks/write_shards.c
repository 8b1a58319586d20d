/* Sends each holder its shard of a chunk, and marks the chunk when all have stored theirs (CODING.md). */
#include "node/chunks/write_shards_internal.h"

#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/base/shard.h"
#include "node/chunks/copies_internal.h"
#include "node/groups/placement/slots.h"

#define SHARD_WRITE_MAGIC 0x53485744u
#define SHARD_POLL_MS 200  /* between retries, and between looks at whether the voters are reachable */
#define SHARD_LATE_MS 1000 /* the least time for which k stored shards wait for the others */
#define SHARD_MARK_MS 20000

struct shard_target {
    struct shard_write *write;
    uint32_t node;
    uint8_t slot;
    enum copy_state state;
    bool given; /* gets the bytes, and not a claim */

    /* While its shard is being cut on the pool, which is the first part of COPY_REQUESTED: */
    struct disk_op cut;
    struct blob *chunk;
    uint8_t *shard;
};

struct shard_write {
    uint32_t magic;
    struct chunks *chunks;
    TAILQ_ENTRY(shard_write) link;
    struct shard_write_params params; /* without the configuration; `report` is NULL once it has ended */
    uint64_t config_index;
    struct timer timer;
    struct run_member mark;
    uint64_t begun_ms, late_ms;
    uint32_t pending; /* callbacks; it is freed when it has ended and none is left */
    bool before;
    uint32_t count, stored;
    struct shard_target targets[RAFT_REPLICAS_MAX];
};

static void write_free(struct shard_write *w) {
    TAILQ_REMOVE(&w->chunks->shard_writes, w, link);
    timer_stop(w->chunks->params.timers, &w->timer);
    runs_leave(&w->chunks->runs, &w->mark);
    blob_unref(w->params.chunk);
    for (uint32_t i = 0; i < w->count; i++) {
        blob_unref(w->targets[i].chunk);
        free(w->targets[i].shard);
    }
    w->magic = 0;
    free(w);
}

static void write_unref(struct shard_write *w) {
    CHECK(w->magic == SHARD_WRITE_MAGIC && w->pending > 0);
    if (--w->pending == 0 && !w->params.report) {
        write_free(w);
    }
}

void shard_write_cancel(struct shard_write *w) {
    /* Take a reference, so that write_unref frees the write now unless a callback is outstanding. */
    w->pending++;
    w->params.report = NULL;
    timer_stop(w->chunks->params.timers, &w->timer);
    blob_unref(w->params.chunk);
    w->params.chunk = NULL;
    write_unref(w);
}

static void write_end(struct shard_write *w, enum shard_write_event event) {
    const struct shard_write_params params = w->params;
    shard_write_cancel(w);
    params.report(params.ctx, event);
}

static void propose_mark(struct run_member *m) {
    struct shard_write *w = CONTAINER(m, struct shard_write, mark);
    const struct shard_write_params *p = &w->params;
    const struct command mark = {
        .kind = COMMAND_CHUNK_MARK,
        .u.mark = {.digest = p->digest, .k = p->k, .config_index = w->config_index, .since = p->coded_index}};
    groups_command(w->chunks->params.groups, p->group, &mark, SHARD_MARK_MS, groups_ignore_result, NULL);
    write_unref(w);
}

/* The put need not wait for the mark: without it, the replicas rebuild whole copies from these shards. */
static void write_succeed(struct shard_write *w) {
    if (!w->params.marked) {
        w->pending++;
        w->mark.start = propose_mark;
        runs_ride(&w->chunks->runs, &w->mark);
    }
    write_end(w, w->before ? SHARDS_FOUND : SHARDS_STORED);
}

static void note_stored(struct shard_target *target, bool before) {
    struct shard_write *w = target->write;
    const struct chunks_params *p = &w->chunks->params;
    const uint64_t now = clock_now_ms(p->clock);
    target->state = COPY_STORED;
    if (before) {
        w->before = true;
    }
    if (!target->given && target->node != groups_self(p->groups)) {
        p->metrics->chunks_spared_bytes += shard_size(w->params.k, w->params.chunk->size);
    }
    if (++w->stored == w->count) {
        write_succeed(w);
        return;
    }
    if (w->stored == w->params.k) {
        /* The other voters get as long again as the first k needed, plus a margin. A fixed deadline would fail the
         * write on a link that is slow for all voters. */
        w->late_ms = now + SHARD_LATE_MS + (now - w->begun_ms);
    }
    w->params.report(w->params.ctx, SHARDS_PROGRESS);
}

static void send_shard(struct shard_target *target);

static void shard_responded(void *ctx, int status, bool before) {
    struct shard_target *target = ctx;
    struct shard_write *w = target->write;
    CHECK(w->magic == SHARD_WRITE_MAGIC && target->state == COPY_REQUESTED);
    target->state = COPY_IDLE;
    if (w->params.report && !w->chunks->stopped) {
        if (status == 0) {
            note_stored(target, before);
        } else if (status == ERR_NOT_FOUND && !target->given) {
            target->given = true;
            send_shard(target);
        } else if (status != ERR_BUSY || clock_now_ms(w->chunks->params.clock) >= w->begun_ms + CHUNKS_ATTEMPT_MS) {
            write_end(w, SHARDS_FAILED);
        }
    }
    write_unref(w);
}

static void shard_sent(void *ctx, int status, const uint8_t *body, size_t size) {
    struct chunk_stored stored = {0};
    const bool decoded = status == 0 && chunk_stored_decode(body, size, &stored) == 0;
    shard_responded(ctx, status, decoded && stored.before);
}

static void send_request(struct shard_target *target, struct blob *shard) {
    const struct shard_write_params *p = &target->write->params;
    struct chunk_put_request request = {.group = p->group, .digest = p->digest, .form = CHUNK_SHARD};
    memcpy(request.version, p->version.bytes, sizeof(request.version));
    if (!target->given) {
        request.k = p->k;
        request.slot = target->slot;
        request.checksum = shard_checksum(shard->bytes);
    }
    (void)chunk_put_send(target->write->chunks, target->node, request, target->given ? shard : NULL, shard_sent,
                         target);
}

/* Takes over the reference. */
static void deliver_shard(struct shard_target *target, struct blob *shard) {
    struct chunks *c = target->write->chunks;
    const struct shard_write_params *p = &target->write->params;
    if (target->given && target->node == groups_self(c->params.groups) &&
        serve_shard_refusal(c, &p->digest, shard->size) == 0) {
        const struct store_request request = {.group = p->group,
                                              .digest = &p->digest,
                                              .version = &p->version,
                                              .form = CHUNK_SHARD,
                                              .bytes = shard,
                                              .wait = true};
        store_chunk_as(c, &request, shard_responded, target);
    } else {
        send_request(target, shard);
        blob_unref(shard);
    }
}

static int cut_run(struct txn *t, struct disk_op *op) {
    struct shard_target *target = CONTAINER(op, struct shard_target, cut);
    const struct shard_write_params *p = &target->write->params;
    (void)t;
    target->shard = malloc(shard_size(p->k, target->chunk->size));
    if (!target->shard) {
        return ERR_NOMEM;
    }
    (void)shard_cut(&p->digest, target->chunk->bytes, target->chunk->size, p->k, target->slot, target->shard);
    return 0;
}

static void shard_ready(struct disk_op *op, int status) {
    struct shard_target *target = CONTAINER(op, struct shard_target, cut);
    struct shard_write *w = target->write;
    CHECK(w->magic == SHARD_WRITE_MAGIC && target->state == COPY_REQUESTED);
    const size_t size = shard_size(w->params.k, target->chunk->size);
    uint8_t *shard = target->shard;
    blob_unref(target->chunk);
    target->chunk = NULL;
    target->shard = NULL;

    const bool is_wanted = w->params.report && !w->chunks->stopped;
    if (status == 0 && is_wanted) {
        deliver_shard(target, blob_take(shard, size));
    } else {
        free(shard);
        shard_responded(target, ERR_ABORTED, false);
    }
}

/* A retry cuts the shard again, which is rare, and saves keeping all shards beside their chunk. */
static void send_shard(struct shard_target *target) {
    struct shard_write *w = target->write;
    CHECK(target->state == COPY_IDLE && !target->chunk);
    target->state = COPY_REQUESTED;
    target->chunk = blob_ref(w->params.chunk);
    target->cut = (struct disk_op){.run = cut_run, .done = shard_ready};
    w->pending++;
    disk_work(w->chunks->params.disk, &target->cut);
}

static void send_idle(struct shard_write *w) {
    const struct chunks_params *p = &w->chunks->params;
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->targets[i].state == COPY_IDLE) {
            send_shard(&w->targets[i]);
        }
    }
    timer_start(p->timers, &w->timer, clock_now_ms(p->clock) + SHARD_POLL_MS);
}

static bool has_failed(const struct shard_write *w) {
    const struct chunks_params *p = &w->chunks->params;
    if (w->chunks->stopped || clock_now_ms(p->clock) >= w->late_ms) {
        return true;
    }
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->targets[i].state != COPY_STORED && !peers_reaches(p->peers, w->targets[i].node)) {
            return true;
        }
    }
    return false;
}

static void write_fire(struct timer *timer) {
    struct shard_write *w = CONTAINER(timer, struct shard_write, timer);
    CHECK(w->magic == SHARD_WRITE_MAGIC && w->params.report);
    if (has_failed(w)) {
        write_end(w, SHARDS_FAILED);
    } else {
        send_idle(w);
    }
}

struct shard_write *shard_write_begin(struct chunks *c, const struct shard_write_params *params) {
    struct shard_write *w = calloc(1, sizeof(*w));
    CHECK(w && params->k > 0 && params->k <= groups_code_k(params->config));
    *w = (struct shard_write){.magic = SHARD_WRITE_MAGIC,
                              .chunks = c,
                              .params = *params,
                              .config_index = params->config->index,
                              .timer.fire = write_fire,
                              .begun_ms = clock_now_ms(c->params.clock),
                              .late_ms = UINT64_MAX};
    w->params.config = NULL;
    blob_ref(params->chunk);
    const struct shard_holders holders = groups_shard_holders(c->params.groups, params->group, params->config);
    CHECK(holders.count > params->k);
    for (const struct shard_holder *holder = holders.all; holder < holders.all + holders.count; holder++) {
        w->targets[w->count++] =
            (struct shard_target){.write = w, .node = holder->node, .slot = holder->slot, .given = !params->claims};
    }
    TAILQ_INSERT_TAIL(&c->shard_writes, w, link);
    send_idle(w);
    return w;
}

void shard_write_release(struct chunks *c) {
    while (!TAILQ_EMPTY(&c->shard_writes)) {
        write_free(TAILQ_FIRST(&c->shard_writes));
    }
}
